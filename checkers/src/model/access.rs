//! The effect of an operation on an object that holds one value, in a form that the checker
//! understands.
//!
//! A model of such objects implements [`super::Model::access`]. Histories in which every written
//! value is unique can then be judged in polynomial time.
//! Not here: the algorithm (`linearizability::unique`).

/// A value that can be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Value<'a> {
    /// There is no value.
    Absent,
    /// A number.
    Number(i64),
    /// Some bytes.
    Bytes(&'a [u8]),
}

/// The effect of an operation.
///
/// An operation of unknown outcome is described by the effect that it has if it happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access<'a> {
    /// The value was this one.
    Read(Value<'a>),
    /// The value is this one from now on.
    Write(Value<'a>),
    /// The value is longer by these bytes. If there was no value before, they are the value.
    Append(&'a [u8]),
    /// If the value was the expected one, it is the new one from now on.
    Swap {
        /// The expected value.
        expected: Value<'a>,
        /// The new value.
        new: Value<'a>,
        /// True if the value was the expected one; `None` if that is unknown.
        done: Option<bool>,
    },
}
