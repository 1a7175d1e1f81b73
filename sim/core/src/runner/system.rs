//! The system under test, as campaigns and records know it.
//!
//! The trait hides the type of the system, so that all code above it is compiled once.

use std::sync::Arc;

use squall_checkers::violation::Property;

use super::crashpoints::{Part, Walk, walk};
use super::probes::{Followed, Follower};
use super::single::{Accounted, How, Ran, follow, judge_telling};
use crate::arena::ArenaKind;
use crate::extras::ScenarioExtras;
use crate::plan::{Client, Plan};
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::scenario::{Capability, Invalid, Path, Scenario, ScenarioError, Source};
use crate::system::System;

/// A scenario with its name.
#[derive(Clone, Debug)]
pub struct Named {
    /// The name, as summaries show it.
    pub name: String,
    /// The scenario itself.
    pub scenario: Scenario,
}

/// The arenas, faults and reports that a system supports. The default is that of the engine.
#[derive(Clone, Debug)]
pub struct Support {
    /// The arenas in which it runs.
    pub arenas: &'static [ArenaKind],
    /// The faults and conditions that it cannot meet in any arena.
    pub cannot: Vec<Capability>,
    /// Set if [`MessageKind`](crate::scenario::MessageKind) lists this system's message kinds.
    /// Otherwise a kind is known only once it is sent.
    pub has_listed_kinds: bool,
    /// Set if a run sees its leaders. Otherwise the user's code must report them.
    pub shows_leaders: bool,
    /// Set if a walk over crash points counts its segments, votes and commits.
    pub surveys_log: bool,
}

impl Default for Support {
    fn default() -> Self {
        Self {
            arenas: &ArenaKind::ALL,
            cannot: Vec::new(),
            has_listed_kinds: true,
            shows_leaders: true,
            surveys_log: true,
        }
    }
}

/// Turns scenarios into plans, and plans into verdicts.
#[doc(hidden)]
pub trait AnySystem: Sync {
    /// Takes the fields that only this system knows out of a scenario's text. Lines and columns
    /// stay as they are.
    fn split(
        &self,
        source: &Source,
        _is_bundled: bool,
    ) -> Result<(String, ScenarioExtras), ScenarioError> {
        Ok((source.text.clone(), ScenarioExtras::default()))
    }

    /// Draws the plan of a seed.
    fn plan(&self, named: &Named, _extras: &ScenarioExtras, seed: u64) -> Plan {
        Plan::draw(&named.name, &named.scenario, seed)
    }

    /// Checks that it can run the operations of a record or a script. The list of clients stands at
    /// `path`.
    fn admit(&self, _clients: &[Client], _path: &Path) -> Result<(), Invalid> {
        Ok(())
    }

    /// The arenas, faults and reports that it supports.
    fn support(&self) -> Support {
        Support::default()
    }

    /// Returns whether a plan with the fault `Deploy` runs handles. Otherwise the faults of a
    /// deployment are left out.
    fn has_handles(&self) -> bool {
        false
    }

    /// Returns whether it has a user's code, whose values the simulator knows only as text.
    fn is_of_user(&self) -> bool {
        false
    }

    /// Returns whether its nodes are executables.
    fn has_programs(&self) -> bool {
        false
    }

    /// A sentence for people about a run that has failed. It may cost some more runs.
    fn remark_on(&self, _plan: &Arc<Plan>) -> Option<String> {
        None
    }

    /// The properties that are judged in an arena, and those that cannot be judged there.
    fn properties(&self, arena: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        Property::judged_by(arena.provides())
    }

    /// Runs a plan and judges it. It may call `failed` for a failure whose evidence is still being
    /// written.
    fn judge_with_account(
        &self,
        plan: Arc<Plan>,
        how: How,
        failed: &dyn Fn(&Ran),
    ) -> Result<Accounted, SettingsError>;

    /// Judges a run, and drops its account.
    fn judge(
        &self,
        plan: Arc<Plan>,
        how: How,
        failed: &dyn Fn(&Ran),
    ) -> Result<Ran, SettingsError> {
        Ok(self.judge_with_account(plan, how, failed)?.0)
    }

    /// Runs a plan once for an observer. Only a run with steering keeps its course.
    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError>;

    /// Runs a plan up to the step with an event, and calls `wait` with the names and the process
    /// ids of its stopped programs.
    fn stop_before(
        &self,
        _plan: &Arc<Plan>,
        _event: u64,
        _wait: fn(&[(String, i32)]),
    ) -> Result<(), String> {
        Err("found a run inside of this process, expected one of programs; start this command in a \
             debugger instead"
            .to_owned())
    }

    /// Walks the crash points of a run, as [`walk`] does.
    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError>;
}

impl dyn AnySystem + '_ {
    /// Reads a scenario.
    pub fn read(
        &self,
        source: &Source,
        is_bundled: bool,
    ) -> Result<(Named, ScenarioExtras), ScenarioError> {
        let (text, extras) = self.split(source, is_bundled)?;
        let scenario = Scenario::parse(&source.file, &text)?;
        let locate = |invalid| ScenarioError::locate(&source.file, &text, &invalid);
        let script = Path::new().field("clients").item(0).field("load").item(0);
        self.admit(scenario.script().unwrap_or_default(), &script).map_err(locate)?;
        if self.support().has_listed_kinds {
            crate::scenario::fault::check_kinds(scenario.faults.iter().map(|fault| &fault.what))
                .map_err(locate)?;
        }
        Ok((Named { name: source.name.clone(), scenario }, extras))
    }
}

impl<S: System + Sync> AnySystem for S {
    fn judge_with_account(
        &self,
        plan: Arc<Plan>,
        how: How,
        failed: &dyn Fn(&Ran),
    ) -> Result<Accounted, SettingsError> {
        judge_telling(plan, self, how, failed)
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        follow(plan, self, how, steering, follower)
    }

    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError> {
        walk(plan, self, how, part, told)
    }
}
