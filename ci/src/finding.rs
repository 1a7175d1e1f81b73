//! A violation of a rule: its place, the found text, and the expected one.
//!
//! Read next: `tree`, the input of the rules.

use std::fmt;

/// A place that breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// Path below the root of the repository, with `/` on every platform.
    pub path: String,
    /// Line, counted from 1.
    pub line: usize,
    /// The text or state at this place.
    pub found: String,
    /// The expected text or state, and the reason.
    pub expected: String,
}

impl Finding {
    /// A finding at a line of a file.
    pub fn new(
        path: &str,
        line: usize,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> Self {
        Self { path: path.to_owned(), line, found: found.into(), expected: expected.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: found {}, expected {}", self.path, self.line, self.found, self.expected)
    }
}
