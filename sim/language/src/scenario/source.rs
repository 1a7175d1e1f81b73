//! The text of a scenario, before it is parsed.

use super::error::ScenarioError;
use super::schema::Scenario;

/// The text of a scenario, with its names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// Its name in summaries and records: the path without folder and extension.
    pub name: String,
    /// Its name in errors.
    pub file: String,
    /// Its text.
    pub text: String,
}

impl Source {
    /// Parses and validates it.
    ///
    /// # Errors
    /// The same as those of [`Scenario::parse`].
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        Scenario::parse(&self.file, &self.text)
    }
}
