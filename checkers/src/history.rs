//! The operations of clients: caller, request, times and outcome.
//!
//! Not here: the meaning of the operations (`model`) and whether the answers are possible
//! (`linearizability`). This module does not record either: a run collects its operations as it
//! likes and builds a [`History`] when it wants to be judged.
//! Read next: `model`, then `linearizability`.

/// The outcome of an operation, as far as its client knows.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome<O> {
    /// It was answered.
    Ok(O),
    /// It had no effect and never will have one (refused before it was proposed).
    Fail,
    /// The outcome is unknown: it may take effect at any time after its invocation, or never.
    Unknown,
}

impl<O> Outcome<O> {
    /// The answer, if there was one.
    pub fn output(&self) -> Option<&O> {
        match self {
            Self::Ok(output) => Some(output),
            Self::Fail | Self::Unknown => None,
        }
    }
}

/// One call of one client.
///
/// Times only need an order; virtual nanoseconds are usual. An operation precedes another one only
/// if it returned *strictly* before the other was invoked. Equal times count as concurrent, because
/// a coarse clock must not invent an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation<I, O> {
    /// Unique within the history.
    pub id: u64,
    /// The caller. It is only reported: a client may have several calls in flight.
    pub client: u64,
    /// The request.
    pub input: I,
    /// The outcome.
    pub outcome: Outcome<O>,
    /// The time at which the client sent the request.
    pub invoked_at: u64,
    /// The time at which the client had its answer. For [`Outcome::Unknown`] it is the time at
    /// which the client gave up. That bounds nothing: the operation may still take effect later.
    pub returned_at: u64,
}

impl<I, O> Operation<I, O> {
    /// The operation without its input and output.
    pub(crate) fn bare(&self) -> Operation<(), ()> {
        let Self { id, client, invoked_at, returned_at, .. } = *self;
        let outcome = match self.outcome {
            Outcome::Ok(_) => Outcome::Ok(()),
            Outcome::Fail => Outcome::Fail,
            Outcome::Unknown => Outcome::Unknown,
        };
        Operation { id, client, input: (), outcome, invoked_at, returned_at }
    }
}

/// The reason why a list of operations is not a valid history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// Two operations carry one id.
    #[error(
        "operation {id}: found the id again at position {found_at} (first at {first_at}), expected \
         unique ids"
    )]
    DuplicateId {
        /// The id that occurs twice.
        id: u64,
        /// Position of its first use in the list.
        first_at: usize,
        /// Position of its second use in the list.
        found_at: usize,
    },
    /// An operation ended before it began.
    #[error(
        "operation {id} of client {client}: found its return at {returned_at}, expected a time not \
         before its invocation at {invoked_at}"
    )]
    ReturnBeforeInvocation {
        /// The operation.
        id: u64,
        /// Its client.
        client: u64,
        /// The reported time of the invocation.
        invoked_at: u64,
        /// The reported time of the return.
        returned_at: u64,
    },
}

/// Operations with unique ids, none of which returned before it was invoked.
///
/// ```
/// use squall_checkers::history::{History, HistoryError, Operation, Outcome};
///
/// let read = Operation {
///     id: 1, client: 7, input: "get", outcome: Outcome::Ok(42), invoked_at: 10, returned_at: 12
/// };
/// let history = History::new(vec![read.clone()])?;
/// assert_eq!(history.operations(), [read.clone()]);
///
/// let backwards = Operation { returned_at: 9, ..read };
/// let error = History::new(vec![backwards]).unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     "operation 1 of client 7: found its return at 9, expected a time not before its invocation at 10",
/// );
/// # Ok::<(), HistoryError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History<I, O> {
    operations: Vec<Operation<I, O>>,
}

impl<I, O> History<I, O> {
    /// Takes operations in any order.
    ///
    /// # Errors
    ///
    /// [`HistoryError`] names the first operation that does not fit.
    pub fn new(operations: Vec<Operation<I, O>>) -> Result<Self, HistoryError> {
        let backwards =
            operations.iter().position(|operation| operation.returned_at < operation.invoked_at);
        match (duplicate(&operations), backwards) {
            (Some((found_at, first_at)), backwards)
                if backwards.is_none_or(|at| found_at <= at) =>
            {
                Err(HistoryError::DuplicateId { id: operations[found_at].id, first_at, found_at })
            }
            (_, Some(at)) => {
                let Operation { id, client, invoked_at, returned_at, .. } = operations[at];
                Err(HistoryError::ReturnBeforeInvocation { id, client, invoked_at, returned_at })
            }
            _ => Ok(Self { operations }),
        }
    }

    /// The operations in the order in which they were given.
    pub fn operations(&self) -> &[Operation<I, O>] {
        &self.operations
    }
}

/// Returns the position of the first operation whose id was used before, and the position of that
/// first use.
fn duplicate<I, O>(operations: &[Operation<I, O>]) -> Option<(usize, usize)> {
    // Most histories number their operations in ascending order. Only others need a list of all
    // ids.
    if operations.is_sorted_by(|one, next| one.id < next.id) {
        return None;
    }
    first_repeated(operations.len(), &|at| operations[at].id)
}

/// The same for ids in any order.
fn first_repeated(count: usize, id: &dyn Fn(usize) -> u64) -> Option<(usize, usize)> {
    let mut ids: Vec<(u64, u32)> = (0..count).map(id).zip(0..).collect();
    crate::sort::numbered(&mut ids);
    ids.windows(2)
        .filter(|pair| pair[0].0 == pair[1].0)
        .map(|pair| (pair[1].1 as usize, pair[0].1 as usize))
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation(id: u64, invoked_at: u64, returned_at: u64) -> Operation<(), ()> {
        Operation { id, client: 3, input: (), outcome: Outcome::Unknown, invoked_at, returned_at }
    }

    #[test]
    fn an_id_used_twice_is_refused_with_both_places() {
        let error = History::new(vec![operation(4, 0, 1), operation(5, 0, 1), operation(4, 2, 3)])
            .unwrap_err();
        assert_eq!(error, HistoryError::DuplicateId { id: 4, first_at: 0, found_at: 2 });
        assert_eq!(
            error.to_string(),
            "operation 4: found the id again at position 2 (first at 0), expected unique ids"
        );
    }

    #[test]
    fn a_return_before_the_invocation_is_refused_and_an_instant_operation_is_not() {
        let error = History::new(vec![operation(4, 5, 4)]).unwrap_err();
        assert_eq!(
            error,
            HistoryError::ReturnBeforeInvocation {
                id: 4,
                client: 3,
                invoked_at: 5,
                returned_at: 4
            }
        );
        assert_eq!(History::new(vec![operation(4, 5, 5)]).unwrap().operations().len(), 1);
    }

    #[test]
    fn only_an_answered_operation_has_an_output() {
        assert_eq!(Outcome::Ok(1).output(), Some(&1));
        assert_eq!(Outcome::<u8>::Fail.output(), None);
        assert_eq!(Outcome::<u8>::Unknown.output(), None);
    }
}
