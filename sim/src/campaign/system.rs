//! The system under test, as campaigns and records know it.
//!
//! The trait hides the type of the system, so that all code above it is compiled once.

use std::sync::Arc;

use squall_checkers::violation::Property;

use super::single::{How, Judged, Ran, judge_telling};
use super::sweep::Named;
use crate::arena::ArenaKind;
use crate::plan::{Client, Plan};
use crate::run::settings::SettingsError;
use crate::scenario::choices::Own;
use crate::scenario::{Capability, Invalid, Path, ScenarioError, Source};
use crate::system::System;

/// Turns scenarios into plans, and plans into verdicts.
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the command line reads files"))]
pub(crate) trait AnySystem: Sync {
    /// Takes the fields that only this system knows out of a scenario's text. Lines and columns stay as they are.
    fn split(&self, source: &Source) -> Result<(String, Own), ScenarioError> {
        Ok((source.text.clone(), Own::default()))
    }

    /// Draws the plan of a seed.
    fn plan(&self, named: &Named, seed: u64) -> Plan {
        Plan::draw(&named.name, &named.scenario, seed)
    }

    /// Checks that it can run the operations of a record or a script. The list of clients stands at `path`.
    fn admit(&self, _clients: &[Client], _path: &Path) -> Result<(), Invalid> {
        Ok(())
    }

    /// Returns whether its nodes are our engine. Only that one runs in the arena `madsim`, and has messages of known kinds.
    fn is_engine(&self) -> bool {
        true
    }

    /// The faults and conditions that it cannot meet in any arena.
    fn cannot(&self) -> Vec<Capability> {
        Vec::new()
    }

    /// The properties that are judged in an arena, and those that cannot be judged there.
    fn properties(&self, arena: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        Property::judged_by(arena.provides())
    }

    /// Runs a plan and judges it. It may call `failed` for a failure whose evidence is still being written.
    fn judge(&self, plan: Arc<Plan>, how: How, failed: &dyn Fn(&Judged)) -> Result<Ran, SettingsError>;
}

#[cfg(feature = "cli")]
impl dyn AnySystem + '_ {
    /// Reads a scenario.
    pub(crate) fn read(&self, source: &Source) -> Result<Named, ScenarioError> {
        let (text, own) = self.split(source)?;
        let mut scenario = crate::Scenario::parse(&source.file, &text)?;
        let locate = |invalid| ScenarioError::locate(&source.file, &text, &invalid);
        let script = Path::new().field("clients").item(0).field("load").item(0);
        self.admit(scenario.script().unwrap_or_default(), &script).map_err(locate)?;
        if self.is_engine() {
            crate::scenario::fault::check_kinds(scenario.faults.iter().map(|fault| &fault.what)).map_err(locate)?;
        }
        scenario.disk.choices.own = own;
        Ok(Named { name: source.name.clone(), scenario })
    }
}

impl<S: System + Sync> AnySystem for S {
    fn judge(&self, plan: Arc<Plan>, how: How, failed: &dyn Fn(&Judged)) -> Result<Ran, SettingsError> {
        judge_telling(plan, self, how, failed)
    }
}
