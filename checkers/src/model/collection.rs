//! The effect of an operation on a collection, in a form that the checker understands.
//!
//! A model of such objects implements [`super::Model::queueing`] or [`super::Model::membership`].
//! Histories in which nothing is put in twice can then be judged in polynomial time.
//! Not here: the algorithm (`linearizability::decrease`).

use super::Value;

/// The effect of an operation on a queue that is empty at first.
///
/// An operation of unknown outcome is described by the effect that it has if it happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Queueing<'a> {
    /// This value is the newest from now on.
    Enqueue(Value<'a>),
    /// This value was the oldest, and was removed.
    Dequeue(Value<'a>),
    /// There was no value.
    Empty,
    /// The oldest value was removed, if there was one. It is unknown which value that was.
    DequeueUnknown,
}

/// The effect of an operation on a set that is empty at first.
///
/// An operation of unknown outcome is described by the effect that it has if it happens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Membership<'a> {
    /// The element is in the set from now on.
    Add {
        /// The element.
        element: Value<'a>,
        /// True if it was not in the set before; `None` if that is unknown.
        changed: Option<bool>,
    },
    /// The element is not in the set from now on.
    Remove {
        /// The element.
        element: Value<'a>,
        /// True if it was in the set before; `None` if that is unknown.
        changed: Option<bool>,
    },
    /// Nothing changes. The operation saw whether one element is in the set.
    Contains {
        /// The element.
        element: Value<'a>,
        /// True if it was in the set.
        answer: bool,
    },
    /// Nothing changes. These were all elements, each named once.
    All(Vec<Value<'a>>),
}
