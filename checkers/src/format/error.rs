//! Errors in a history's file, in one form: `FILE:LINE:COLUMN: found X, expected Y`.

use super::value::Value;
use crate::printable::printable;

/// A place in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
}

impl Place {
    /// The beginning of a line.
    pub(super) const fn line(line: usize) -> Self {
        Self { line, column: 1 }
    }
}

/// The reason why a file is not a valid history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[
    error(
        "{}:{}:{}: found {}, expected {}",
        printable(.file),
        .place.line,
        .place.column,
        printable(.found),
        printable(.expected)
    )
]
pub struct FormatError {
    /// The file's name, as it was given.
    pub file: String,
    /// The place in the file.
    pub place: Place,
    /// The found text or value.
    pub found: String,
    /// The expected text or value.
    pub expected: String,
}

/// An error whose place is not known yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wrong {
    /// The found text or value.
    pub found: String,
    /// The expected text or value.
    pub expected: String,
}

impl Wrong {
    /// An error from a description of what was found and what was expected.
    pub fn new(found: impl Into<String>, expected: impl Into<String>) -> Self {
        Self { found: found.into(), expected: expected.into() }
    }

    /// A value of the wrong kind.
    pub fn value(found: &Value, expected: impl Into<String>) -> Self {
        Self::new(found.describe(), expected)
    }

    /// Adds the place of the error.
    pub(super) fn at(self, place: Place) -> Misplaced {
        Misplaced { place, wrong: self }
    }
}

/// An error with its place, but without the name of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Misplaced {
    pub place: Place,
    pub wrong: Wrong,
}

impl Misplaced {
    pub(super) fn in_file(self, file: &str) -> FormatError {
        let Self { place, wrong: Wrong { found, expected } } = self;
        FormatError { file: file.to_owned(), place, found, expected }
    }
}
