//! Collects the operations of a file in the types of their model.
//!
//! Readers handle only names and values, and are compiled once. [`OperationsOf`] is compiled once
//! for each model.
//! Not here: the names of operations (`spelling`), and matching returns to invocations (`events`).

use super::error::{Misplaced, Place, Wrong};
use super::spelling::{Asked, Named, Spelling};
use super::value::Value;
use super::{Annotation, Format, Recorded, Recording, RecordingOf};
use crate::history::{History, HistoryError, Operation, Outcome};
use crate::sort::Swaps;

/// The data beside the operations of a run. `witness` and `lines` have one item for each operation.
pub(super) struct Beside {
    pub format: Format,
    pub witness: Vec<Option<u64>>,
    pub lines: Vec<usize>,
    pub skipped: usize,
    pub suspect_lines: Vec<usize>,
    pub annotations: Vec<Annotation>,
}

impl Beside {
    /// Converts an error in the history to one in the file.
    fn locate(&self, error: &HistoryError) -> Misplaced {
        match *error {
            HistoryError::DuplicateId { id, first_at, found_at } => {
                let line = |at: usize| self.lines.get(at).copied().unwrap_or_default();
                let (first, again) =
                    (line(first_at).min(line(found_at)), line(first_at).max(line(found_at)));
                Wrong::new(
                    format!("operation id {id} again"),
                    format!("unique ids; line {first} has it"),
                )
                .at(Place::line(again))
            }
            HistoryError::ReturnBeforeInvocation { id, invoked_at, returned_at, .. } => Wrong::new(
                format!("operation {id} returning at {returned_at}"),
                format!("{invoked_at} or later"),
            )
            .at(Place::line(1)),
        }
    }
}

/// Collects the operations of one run after the other. Within a run their positions name them.
pub(super) trait Operations {
    /// See [`Spelling::OPERATIONS`].
    fn names(&self) -> &'static [Named];

    /// See [`Spelling::EMPTY_IS_ABSENT`].
    fn empty_is_absent(&self) -> bool;

    /// Returns the size of an operation.
    fn each_bytes(&self) -> usize;

    /// Returns the number of operations in this run.
    fn count(&self) -> usize;

    /// Reserves room for this many, because a growing list would move millions of operations.
    fn reserve(&mut self, count: usize);

    /// Adds an operation that has no answer yet.
    fn invoke(&mut self, id: u64, client: u64, asked: &Asked, at: u64) -> Result<(), Wrong>;

    /// Stores the answer of an operation.
    fn answer(&mut self, place: usize, answer: Option<&Value>, at: u64) -> Result<(), Wrong>;

    /// Ends an operation without an answer: it failed, or its outcome is unknown.
    fn end(&mut self, place: usize, has_failed: bool, at: u64);

    /// Sorts the operations of this run by invocation. Returns the swaps, if any were needed.
    fn sort(&mut self) -> Option<Swaps>;

    /// Makes a history of the operations of this run, and begins the next run.
    fn seal(&mut self) -> Result<(), HistoryError>;

    /// Returns an operation of the last history; `None` after the last operation.
    fn sealed(&self, place: usize) -> Option<Operation<(), ()>>;

    /// Returns the data beside each run that has ended.
    fn besides(&mut self) -> &mut Vec<Beside>;
}

impl dyn Operations + '_ {
    /// Ends the run. It must have an operation.
    pub fn end_run(&mut self, mut beside: Beside) -> Result<(), Misplaced> {
        if self.count() == 0 {
            return Err(Wrong::new("no operation", "at least one").at(Place::line(1)));
        }
        if let Some(swaps) = self.sort() {
            swaps.apply(&mut beside.witness);
            swaps.apply(&mut beside.lines);
        }
        self.seal().map_err(|error| beside.locate(&error))?;
        self.besides().push(beside);
        Ok(())
    }

    /// Adds the lines that were skipped after the last run to that run.
    pub fn skip_after(&mut self, skipped: usize, suspect_lines: &[usize]) {
        if let Some(last) = self.besides().last_mut() {
            last.skipped += skipped;
            last.suspect_lines.extend(suspect_lines);
        }
    }

    /// Returns an operation of the last run that ended, with its line; `None` after the last
    /// operation.
    pub fn ended(&mut self, place: usize) -> Option<(Operation<(), ()>, usize)> {
        Some((self.sealed(place)?, *self.besides().last()?.lines.get(place)?))
    }
}

/// The operations of a model.
pub(super) struct OperationsOf<'m, M: Spelling> {
    pub model: &'m M,
    operations: Vec<Operation<M::Input, M::Output>>,
    pub histories: Vec<History<M::Input, M::Output>>,
    besides: Vec<Beside>,
}

impl<'m, M: Spelling> OperationsOf<'m, M> {
    pub fn new(model: &'m M) -> Self {
        Self { model, operations: Vec::new(), histories: Vec::new(), besides: Vec::new() }
    }

    /// Returns the runs that have ended.
    pub fn into_runs(self) -> Vec<RecordingOf<M>> {
        let mut runs = Vec::new();
        for (history, beside) in self.histories.into_iter().zip(self.besides) {
            let Beside { format, witness, lines, skipped, suspect_lines, annotations } = beside;
            runs.push(Recording {
                format,
                recorded: Recorded { history, witness, lines, skipped },
                annotations,
                suspect_lines,
            });
        }
        runs
    }
}

impl<M: Spelling> Operations for OperationsOf<'_, M> {
    fn names(&self) -> &'static [Named] {
        M::OPERATIONS
    }

    fn empty_is_absent(&self) -> bool {
        M::EMPTY_IS_ABSENT
    }

    fn each_bytes(&self) -> usize {
        size_of::<Operation<M::Input, M::Output>>()
    }

    fn count(&self) -> usize {
        self.operations.len()
    }

    fn reserve(&mut self, count: usize) {
        self.operations.reserve(count);
    }

    fn invoke(&mut self, id: u64, client: u64, asked: &Asked, at: u64) -> Result<(), Wrong> {
        let input = self.model.input_of(client, asked)?;
        self.operations.push(Operation {
            id,
            client,
            input,
            outcome: Outcome::Unknown,
            invoked_at: at,
            returned_at: at,
        });
        Ok(())
    }

    fn answer(&mut self, place: usize, answer: Option<&Value>, at: u64) -> Result<(), Wrong> {
        let operation = &mut self.operations[place];
        operation.outcome = Outcome::Ok(self.model.output(&operation.input, answer)?);
        operation.returned_at = at;
        Ok(())
    }

    fn end(&mut self, place: usize, has_failed: bool, at: u64) {
        let operation = &mut self.operations[place];
        operation.outcome = if has_failed { Outcome::Fail } else { Outcome::Unknown };
        operation.returned_at = at;
    }

    fn sort(&mut self) -> Option<Swaps> {
        let (count, invoked_at) = (self.count(), |at: usize| self.operations[at].invoked_at);
        if (1..count).all(|at| invoked_at(at - 1) <= invoked_at(at)) {
            return None;
        }
        let swaps = Swaps::by_number(count, &invoked_at);
        swaps.apply(&mut self.operations);
        Some(swaps)
    }

    fn seal(&mut self) -> Result<(), HistoryError> {
        self.histories.push(History::new(std::mem::take(&mut self.operations))?);
        Ok(())
    }

    fn sealed(&self, place: usize) -> Option<Operation<(), ()>> {
        Some(self.histories.last()?.operations().get(place)?.bare())
    }

    fn besides(&mut self) -> &mut Vec<Beside> {
        &mut self.besides
    }
}
