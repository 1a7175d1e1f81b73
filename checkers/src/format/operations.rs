//! Collects the operations of a file in the types of their model.
//!
//! Readers handle only names and values, and are compiled once. [`OperationsOf`] is compiled once for each model.
//! Not here: the names of operations (`spelling`), and matching returns to invocations (`events`).

use super::error::{Misplaced, Wrong};
use super::spelling::{Asked, Named, Spelling};
use super::value::Value;
use super::{Annotation, Format, Recorded, Recording, RecordingOf};
use crate::history::{Operation, Outcome};

/// The data beside the operations of a run. `witness` and `lines` have one item for each operation.
pub(super) struct Beside {
    pub format: Format,
    pub witness: Vec<Option<u64>>,
    pub lines: Vec<usize>,
    pub skipped: usize,
    pub suspect_lines: Vec<usize>,
    pub annotations: Vec<Annotation>,
}

/// Collects the operations of one run after the other. Within a run their positions name them.
pub(super) trait Operations {
    /// See [`Spelling::OPERATIONS`].
    fn names(&self) -> &'static [Named];

    /// See [`Spelling::EMPTY_IS_ABSENT`].
    fn empty_is_absent(&self) -> bool;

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

    /// Ends the run.
    fn end_run(&mut self, beside: Beside) -> Result<(), Misplaced>;

    /// Adds the lines that were skipped behind the last run to that run.
    fn skip_behind(&mut self, skipped: usize, suspect_lines: &[usize]);

    /// Returns an operation of the last run that ended, with its line; `None` after the last operation.
    fn ended(&self, place: usize) -> Option<(Operation<(), ()>, usize)>;
}

/// The operations of a model.
pub(super) struct OperationsOf<'m, M: Spelling> {
    model: &'m M,
    operations: Vec<Operation<M::Input, M::Output>>,
    pub runs: Vec<RecordingOf<M>>,
}

impl<'m, M: Spelling> OperationsOf<'m, M> {
    pub fn new(model: &'m M) -> Self {
        Self { model, operations: Vec::new(), runs: Vec::new() }
    }
}

impl<M: Spelling> Operations for OperationsOf<'_, M> {
    fn names(&self) -> &'static [Named] {
        M::OPERATIONS
    }

    fn empty_is_absent(&self) -> bool {
        M::EMPTY_IS_ABSENT
    }

    fn count(&self) -> usize {
        self.operations.len()
    }

    fn reserve(&mut self, count: usize) {
        self.operations.reserve(count);
    }

    fn invoke(&mut self, id: u64, client: u64, asked: &Asked, at: u64) -> Result<(), Wrong> {
        let input = self.model.input_of(client, asked)?;
        self.operations.push(Operation { id, client, input, outcome: Outcome::Unknown, invoked_at: at, returned_at: at });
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

    fn end_run(&mut self, beside: Beside) -> Result<(), Misplaced> {
        let Beside { format, witness, lines, skipped, suspect_lines, annotations } = beside;
        let recorded = Recorded::new(std::mem::take(&mut self.operations), witness, lines, skipped)?;
        self.runs.push(Recording { format, recorded, annotations, suspect_lines });
        Ok(())
    }

    fn skip_behind(&mut self, skipped: usize, suspect_lines: &[usize]) {
        if let Some(last) = self.runs.last_mut() {
            last.recorded.skipped += skipped;
            last.suspect_lines.extend(suspect_lines);
        }
    }

    fn ended(&self, place: usize) -> Option<(Operation<(), ()>, usize)> {
        let recorded = &self.runs.last()?.recorded;
        Some((recorded.history.operations().get(place)?.bare(), *recorded.lines.get(place)?))
    }
}
