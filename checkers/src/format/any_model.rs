//! The bundled models without their types.
//!
//! This is the one place where the library compiles generic code for each of them.
//! Not here: their names (`names`). Read next: `untyped`.

use super::operations::{Operations, OperationsOf};
use super::spelling::{Spelled, Spelling, spell};
use super::{ModelVisitor, UnknownModel, with_model};
use crate::linearizability::{AnyHistory, HistoryOf};
use crate::model::Call;
use bytes::Bytes;

/// A model that collects operations, and hands them back as histories.
pub(super) trait AnyModel: Operations {
    /// Returns a history that was sealed, by its number.
    fn history(&self, run: usize) -> Box<dyn SpelledHistory + '_>;
}

/// A history that can be shown and written. Operations are named by their positions.
pub(super) trait SpelledHistory: AnyHistory {
    /// Returns an operation as files spell it.
    fn spell(&self, place: usize) -> Spelled;

    /// Describes the key of an operation for people.
    fn describe_key(&self, place: usize) -> String;

    /// Returns whether an operation changes nothing.
    fn is_read_only(&self, place: usize) -> bool;
}

/// Calls `work` once with the model of this name, as [`with_model`] does.
pub(super) fn with_any_model(
    name: &str,
    initial: Option<Bytes>,
    work: &mut dyn FnMut(&mut dyn AnyModel),
) -> Result<(), UnknownModel> {
    with_model(name, initial, Eraser(work))
}

struct Eraser<'a>(&'a mut dyn FnMut(&mut dyn AnyModel));

impl ModelVisitor for Eraser<'_> {
    type Out = ();

    fn judge<M: Spelling>(self, model: &M) {
        (self.0)(&mut OperationsOf::new(model));
    }
}

impl<M: Spelling> AnyModel for OperationsOf<'_, M> {
    fn history(&self, run: usize) -> Box<dyn SpelledHistory + '_> {
        Box::new(HistoryOf::new(self.model, &self.histories[run]))
    }
}

impl<M: Spelling> SpelledHistory for HistoryOf<'_, M> {
    fn spell(&self, place: usize) -> Spelled {
        spell(self.model, &self.operations[place])
    }

    fn describe_key(&self, place: usize) -> String {
        self.model.describe_key(&self.model.partition_key(&self.operations[place].input))
    }

    fn is_read_only(&self, place: usize) -> bool {
        let operation = &self.operations[place];
        self.model
            .is_read_only(Call { input: &operation.input, output: operation.outcome.output() })
    }
}
