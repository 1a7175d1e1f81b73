//! The content of a file: histories, each with the data beside it.

use super::error::{Misplaced, Place, Wrong};
use super::{Annotation, Format};
use crate::history::{History, HistoryError, Operation};

/// A history with the data that its file has beside it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded<I, O> {
    /// The operations, in the order of their invocations.
    pub history: History<I, O>,
    /// For each operation its place in the order in which the system applied them, if the file has it.
    pub witness: Vec<Option<u64>>,
    /// For each operation the line of its invocation.
    pub lines: Vec<usize>,
    /// The number of lines or maps that are not operations of clients, such as those of the nemesis.
    pub skipped: usize,
}

/// A history of a model.
pub type RecordedOf<M> = Recorded<<M as crate::model::Model>::Input, <M as crate::model::Model>::Output>;

/// One run of a system, as a file has it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recording<I, O> {
    /// The format of the file.
    pub format: Format,
    /// The operations of clients.
    pub recorded: Recorded<I, O>,
    /// The events beside the operations, in the order of the file.
    pub annotations: Vec<Annotation>,
    /// The skipped lines that look like an operation, or like a part of one. The history may lack something.
    pub suspect_lines: Vec<usize>,
}

/// One run of a model's objects, as a file has it.
pub type RecordingOf<M> = Recording<<M as crate::model::Model>::Input, <M as crate::model::Model>::Output>;

impl<I, O> Recorded<I, O> {
    /// Sorts the operations by invocation and checks them. There must be at least one.
    pub(super) fn new(
        mut operations: Vec<Operation<I, O>>,
        mut witness: Vec<Option<u64>>,
        mut lines: Vec<usize>,
        skipped: usize,
    ) -> Result<Self, Misplaced> {
        if operations.is_empty() {
            return Err(Wrong::new("no operation", "at least one").at(Place::line(1)));
        }
        if !operations.is_sorted_by_key(|operation| operation.invoked_at) {
            let mut order: Vec<usize> = (0..operations.len()).collect();
            order.sort_by_key(|at| operations[*at].invoked_at);
            arrange(&mut operations, &order);
            arrange(&mut witness, &order);
            arrange(&mut lines, &order);
        }
        match History::new(operations) {
            Ok(history) => Ok(Self { history, witness, lines, skipped }),
            Err(HistoryError::DuplicateId { id, first_at, found_at }) => {
                let line = |at: usize| lines.get(at).copied().unwrap_or_default();
                let (first, again) = (line(first_at).min(line(found_at)), line(first_at).max(line(found_at)));
                let wrong = Wrong::new(format!("operation id {id} again"), format!("unique ids; line {first} has it"));
                Err(wrong.at(Place::line(again)))
            }
            Err(HistoryError::ReturnBeforeInvocation { id, invoked_at, returned_at, .. }) => {
                let wrong = Wrong::new(format!("operation {id} returning at {returned_at}"), format!("{invoked_at} or later"));
                Err(wrong.at(Place::line(1)))
            }
        }
    }
}

/// Sorts items in place, because a copy of millions might not fit into the memory. `order` has the present position of each.
fn arrange<T>(items: &mut [T], order: &[usize]) {
    for at in 0..items.len() {
        let mut from = order[at];
        // The item that was at `from` has been swapped to `order[from]`.
        while from < at {
            from = order[from];
        }
        items.swap(at, from);
    }
}

#[cfg(test)]
mod tests {
    use super::arrange;

    #[test]
    fn items_are_put_in_order_in_place() {
        for length in 0..6_usize {
            for permutation in 0..length.pow(u32::try_from(length).unwrap()) {
                let order: Vec<usize> =
                    (0..length).map(|at| permutation / length.pow(u32::try_from(at).unwrap()) % length).collect();
                if (0..length).all(|at| order.contains(&at)) {
                    let mut items: Vec<usize> = (10..10 + length).collect();
                    arrange(&mut items, &order);
                    assert_eq!(items, order.iter().map(|from| 10 + from).collect::<Vec<_>>());
                }
            }
        }
    }
}
