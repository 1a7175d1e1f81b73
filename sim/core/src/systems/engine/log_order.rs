//! Judges a history by the order of the log, without a search.
//!
//! The log names the one order in which commands took effect, and each read names the state that it
//! saw. So the history is linearizable if that order respects real time, and a model gives the same
//! answers in it. This takes linear time, also for a state that cannot be split by keys.
//!
//! Not here: the search for any order ([`crate::run::live`]), which needs nothing from the system
//! under test.

use squall_checkers::history::{Operation, Outcome};
use squall_checkers::model::Model;
use squall_checkers::violation::{Property, Violation};

use crate::run::text::Seconds;

/// An operation at its place in the log.
pub struct Placed<'a, M: Model> {
    /// The index of a command's entry, or of the state from which a read was answered.
    pub index: u64,
    /// True if it has no entry of its own.
    pub is_read: bool,
    /// The operation.
    pub operation: &'a Operation<M::Input, M::Output>,
}

/// A violation, and the place in the list of the operation that shows it.
pub type Wrong = (usize, Box<Violation>);

/// Judges the answers to operations that are sorted by their places.
pub trait LogJudge<M: Model> {
    /// # Errors
    /// The first wrong answer, or the first state that breaks a rule.
    fn judge(&self, log: &[Placed<'_, M>]) -> Result<(), Wrong>;
}

/// Checks that no operation began after a later one had ended, and that no refused command took
/// effect.
pub(crate) fn respects_real_time<M: Model>(model: &M, log: &[Placed<'_, M>]) -> Result<(), Wrong> {
    let say = |Placed { index, is_read, operation }: &Placed<'_, M>| {
        let place = if *is_read { "which saw the state after entry" } else { "entry" };
        format!(
            "{} of client {} ({place} {index})",
            model.describe(&operation.input, None),
            operation.client
        )
    };

    let wrong = |at, message| Err((at, Violation::new(Property::Linearizability, message)));
    // The operation that began last among all so far, and among those that must come before a read
    // at this place. Reads between the same two commands have no order among themselves.
    let (mut of_all, mut before_reads) = (None::<usize>, None);
    for (at, placed) in log.iter().enumerate() {
        let Operation { outcome, invoked_at, returned_at, .. } = placed.operation;
        if matches!(outcome, Outcome::Fail) {
            return wrong(at, format!("{} was refused, but it took effect", say(placed)));
        }

        let earlier = if placed.is_read { before_reads } else { of_all };
        let began_later = |earlier: &usize| log[*earlier].operation.invoked_at > *returned_at;
        if let Some(earlier) =
            earlier.filter(began_later).filter(|_| matches!(outcome, Outcome::Ok(_)))
        {
            let (first, ended) = (say(&log[earlier]), Seconds(*returned_at));
            return wrong(
                earlier,
                format!(
                    "{first} began after {} had ended at {ended}, but comes before it",
                    say(placed)
                ),
            );
        }

        if of_all.is_none_or(|latest| log[latest].operation.invoked_at < *invoked_at) {
            of_all = Some(at);
        }
        if !placed.is_read {
            before_reads = of_all;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use squall_checkers::model::kv::{Input, Kv, Output};

    use super::*;

    /// Returns the place of the wrong operation. Each one is given as: is a read, invoked at,
    /// returned at, outcome.
    fn wrong(log: &[(bool, u64, u64, Outcome<Output>)]) -> Option<usize> {
        let operation = |(_, invoked_at, returned_at, outcome): (bool, u64, u64, _)| Operation {
            id: 0,
            client: 1,
            input: Input::Get { key: "k".into() },
            outcome,
            invoked_at,
            returned_at,
        };
        let operations = Vec::from_iter(log.iter().cloned().map(operation));
        let placed = log.iter().zip(&operations).map(|(given, operation)| Placed {
            index: 1,
            is_read: given.0,
            operation,
        });
        respects_real_time(&Kv, &Vec::from_iter(placed)).err().map(|(at, _)| at)
    }

    #[test]
    fn the_order_of_the_log_must_respect_real_time() {
        let (write, read) = (
            |from, to| (false, from, to, Outcome::Ok(Output::Done)),
            |from, to| (true, from, to, Outcome::Ok(Output::Done)),
        );
        assert_eq!(wrong(&[write(2, 5), write(1, 2), read(0, 9)]), None, "they overlap");
        assert_eq!(wrong(&[write(3, 5), write(1, 2)]), Some(0), "writes are swapped");
        assert_eq!(
            wrong(&[write(0, 1), read(5, 6), write(2, 4)]),
            Some(1),
            "a read misses a write"
        );
        assert_eq!(
            wrong(&[read(5, 6), write(0, 9), read(1, 2)]),
            Some(0),
            "a read goes back behind another one"
        );
        assert_eq!(wrong(&[write(5, 6), read(1, 2)]), Some(0), "a read sees the future");
        assert_eq!(
            wrong(&[write(0, 1), read(5, 6), read(2, 3)]),
            None,
            "reads of one state have no order"
        );
        assert_eq!(
            wrong(&[write(3, 5), (false, 1, 2, Outcome::Unknown)]),
            None,
            "an unknown write may take effect at any time"
        );
        assert_eq!(
            wrong(&[write(0, 1), (false, 1, 2, Outcome::Fail)]),
            Some(1),
            "a refused write takes effect"
        );
    }
}
