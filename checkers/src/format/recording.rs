//! The content of a file: histories, each with the data beside it.

use super::{Annotation, Format};
use crate::history::History;

/// A history with the data that its file has beside it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded<I, O> {
    /// The operations, in the order of their invocations.
    pub history: History<I, O>,
    /// For each operation its place in the order in which the system applied them, if the file has
    /// it.
    pub witness: Vec<Option<u64>>,
    /// For each operation the line of its invocation.
    pub lines: Vec<usize>,
    /// The number of lines or maps that are not operations of clients, such as those of the
    /// nemesis.
    pub skipped: usize,
}

/// A history of a model.
pub type RecordedOf<M> =
    Recorded<<M as crate::model::Model>::Input, <M as crate::model::Model>::Output>;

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
    /// The skipped lines that look like an operation, or like a part of one. The history may lack
    /// something.
    pub suspect_lines: Vec<usize>,
}

/// One run of a model's objects, as a file has it.
pub type RecordingOf<M> =
    Recording<<M as crate::model::Model>::Input, <M as crate::model::Model>::Output>;
