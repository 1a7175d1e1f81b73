//! A history with its model, without the types of that model.
//!
//! [`HistoryOf`] is compiled once for each model, so it holds only the code that needs those types.
//! Checks, explanations and files use [`AnyHistory`], and are compiled only once.
//! Read next: `keys`, `object`.

use super::keys::{Grouping, OfKey};
use super::object::{Bare, Object, ObjectOf, OperationOf};
use crate::history::{History, Outcome};
use crate::model::Model;

/// A history of any model. Operations are named by their positions.
pub(crate) trait AnyHistory {
    /// Returns the number of operations.
    fn len(&self) -> usize;

    /// Returns an operation without its input and output.
    fn bare(&self, place: usize) -> Bare;

    /// Describes the input and output of an operation for people.
    fn describe(&self, place: usize) -> String;

    /// Returns the operations of each key, with keys in ascending order.
    fn by_key(&self) -> Vec<OfKey>;

    /// Returns the object with these operations. They must have the same key.
    fn object(&self, places: &[u32]) -> Box<dyn Object + '_>;

    /// Returns whether an operation can have its answer if only `source` took effect before, or
    /// nothing did.
    fn is_possible_after(&self, source: Option<usize>, place: usize) -> bool;
}

/// A history of one model.
pub(crate) struct HistoryOf<'a, M: Model> {
    pub model: &'a M,
    pub operations: &'a [OperationOf<M>],
}

impl<'a, M: Model> HistoryOf<'a, M> {
    pub(crate) fn new(model: &'a M, history: &'a History<M::Input, M::Output>) -> Self {
        Self { model, operations: history.operations() }
    }
}

impl<M: Model> AnyHistory for HistoryOf<'_, M> {
    fn len(&self) -> usize {
        self.operations.len()
    }

    fn bare(&self, place: usize) -> Bare {
        self.operations[place].bare()
    }

    fn describe(&self, place: usize) -> String {
        let operation = &self.operations[place];
        self.model.describe(&operation.input, operation.outcome.output())
    }

    fn by_key(&self) -> Vec<OfKey> {
        let mut grouping = Grouping::new();
        for operation in self.operations {
            grouping.add(
                self.model.partition_key(&operation.input),
                matches!(operation.outcome, Outcome::Fail),
            );
        }
        grouping.sorted()
    }

    fn object(&self, places: &[u32]) -> Box<dyn Object + '_> {
        ObjectOf::at(self.model, self.operations, places)
    }

    fn is_possible_after(&self, source: Option<usize>, place: usize) -> bool {
        let operation = &self.operations[place];
        let mut state = self.model.init_of(&self.model.partition_key(&operation.input));
        if let Some(source) = source {
            let Some(after) = self.model.advance(state, &self.operations[source].input, None)
            else {
                return false;
            };
            state = after;
        }
        self.model.advance(state, &operation.input, operation.outcome.output()).is_some()
    }
}
