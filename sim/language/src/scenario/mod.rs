//! Scenarios: descriptions of a cluster, its clients and its faults, written by people in RON.
//!
//! A scenario allows ranges of values. A seed draws a [`crate::plan::Plan`] from it, which has
//! fixed values. The guide for writers is `sim/docs/scenarios.md`. This module handles only plain
//! numbers and knows neither arenas nor runs.
//! Read next: [`schema`], the format of a file; [`fault`], the faults; [`validate`], the rules.

pub mod capability;
pub mod check;
pub mod choices;
pub mod engine;
pub mod error;
pub mod fault;
mod general;
mod hints;
pub mod lint;
mod lists;
pub mod marks;
pub mod nanos;
pub mod path;
pub mod property;
pub mod range;
pub mod schema;
mod source;
pub mod template;
#[doc(hidden)]
pub mod text;
pub mod validate;
#[doc(hidden)]
pub mod vocabulary;
mod words;

#[expect(deprecated, reason = "they stay for those who use them")]
pub use crate::deprecated::{Means, means};
pub use capability::Capability;
pub use choices::Choices;
pub use error::ScenarioError;
pub use fault::{
    Cut, Defect, DiskFailure, Event, Family, Join, MessageKind, Mishap, OpKind, Quiet, Target,
    What, When,
};
pub use general::GENERAL;
pub use marks::Mark;
pub use nanos::Nanos;
pub use path::{Invalid, Path};
pub use property::Property;
pub use range::Range;
pub(crate) use range::given;
pub use schema::{
    Clock, Disk, Engine, Expect, Fault, Kv, Limits, Load, Mix, Network, Scenario, Whose,
};
pub use source::Source;

impl Scenario {
    /// Parses and validates the text of a scenario file. `file` is its name in errors.
    ///
    /// # Errors
    /// The first problem, with its position.
    pub fn parse(file: &str, text: &str) -> Result<Self, ScenarioError> {
        let (scenario, text) = choices::read(file, text)?;
        scenario.validate().map_err(|invalid| ScenarioError::locate(file, &text, &invalid))?;
        Ok(scenario)
    }

    /// Checks all rules for its values.
    ///
    /// # Errors
    /// The first rule that does not hold.
    pub fn validate(&self) -> Result<(), Invalid> {
        validate::problems(self).first()
    }
}
