//! The system under test, as campaigns and records know it.
//!
//! The trait hides the type of the state machine, so that all code above it is compiled once.

use std::sync::Arc;

use super::single::{How, Judged, Ran, judge_telling};
use super::sweep::Named;
use crate::plan::Plan;
use crate::run::settings::SettingsError;
use crate::run::subject::Subject;
use crate::scenario::choices::Own;
use crate::scenario::{Invalid, ScenarioError, Source};

/// Turns scenarios into plans, and plans into verdicts.
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the command line reads files"))]
pub(crate) trait System: Sync {
    /// Takes the fields that only this system knows out of a scenario's text. Lines and columns stay as they are.
    fn split(&self, source: &Source) -> Result<(String, Own), ScenarioError> {
        Ok((source.text.clone(), Own::default()))
    }

    /// Draws the plan of a seed.
    fn plan(&self, named: &Named, seed: u64) -> Plan {
        Plan::draw(&named.name, &named.scenario, seed)
    }

    /// Checks that it can run the operations of a recorded plan.
    fn admit(&self, _plan: &Plan) -> Result<(), Invalid> {
        Ok(())
    }

    /// Runs a plan and judges it. It may call `failed` for a failure whose evidence is still being written.
    fn judge(&self, plan: Arc<Plan>, how: How, failed: &dyn Fn(&Judged)) -> Result<Ran, SettingsError>;
}

#[cfg(feature = "cli")]
impl dyn System + '_ {
    /// Reads a scenario.
    pub(crate) fn read(&self, source: &Source) -> Result<Named, ScenarioError> {
        let (text, own) = self.split(source)?;
        let mut scenario = crate::Scenario::parse(&source.file, &text)?;
        scenario.disk.choices.own = own;
        Ok(Named { name: source.name.clone(), scenario })
    }
}

impl<S: Subject + Sync> System for S {
    fn judge(&self, plan: Arc<Plan>, how: How, failed: &dyn Fn(&Judged)) -> Result<Ran, SettingsError> {
        judge_telling(plan, self, how, failed)
    }
}
