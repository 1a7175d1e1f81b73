//! The clients' history in the order of the log.
//!
//! Not here: the search for an order ([`crate::run::finish`]).

use squall_checkers::history::History;

use super::judge::Judge;
use super::log_order::{Placed, respects_real_time};
use super::subject::Subject;
use crate::run::clients::Source;
use crate::run::clients::all::Clients;
use crate::system::WrongAnswer;

/// Judges the history by the order of the log, if the subject can. That makes a search needless.
pub(super) fn judge<S: Subject>(
    subject: &S,
    judge: &Judge,
    clients: &Clients<S>,
) -> Option<WrongAnswer> {
    let log_judge = subject.log_judge()?;
    let log = Vec::from_iter(in_log_order(judge, clients).into_iter().map(|(_, placed)| placed));
    let (at, violation) =
        respects_real_time(&subject.model(), &log).and_then(|()| log_judge.judge(&log)).err()?;
    Some(WrongAnswer::new(violation, Some(log[at].operation.returned_at)))
}

/// The history as text. Its witness is the order of the operations in the log.
pub(super) fn text<S: Subject>(subject: &S, judge: &Judge, clients: &Clients<S>) -> Option<String> {
    let mut witness = vec![None; clients.history().len()];
    for (place, (position, _)) in (0..).zip(in_log_order(judge, clients)) {
        witness[position] = Some(place);
    }
    subject
        .write_history(&History::new(clients.history().iter().cloned().collect()).ok()?, &witness)
}

/// The operations that have a place in the log, in its order, each with its position in the
/// history. Reads of a state follow the write that made it, in the order in which they began.
fn in_log_order<'a, S: Subject>(
    judge: &Judge,
    clients: &'a Clients<S>,
) -> Vec<(usize, Placed<'a, S::Model>)> {
    let mut places = Vec::new();
    for (position, (source, operation)) in
        clients.sources().zip(clients.history().iter()).enumerate()
    {
        let place = match *source {
            Source::Command { session, sequence } => {
                judge.applied_at.get(&(session.0, sequence)).map(|index| (*index, false))
            }
            Source::Applied(index) => Some((index.0, false)),
            Source::Answered(index) => Some((index.0, true)),
            Source::Nowhere => None,
        };
        places
            .extend(place.map(|(index, is_read)| (position, Placed { index, is_read, operation })));
    }
    places.sort_by_key(|(_, placed)| (placed.index, placed.is_read, placed.operation.invoked_at));
    places
}
