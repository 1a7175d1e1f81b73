//! Hunts a mutant: runs the general scenarios, seed after seed, until a checker finds a violation.
//!
//! No scenario is written for a mutant. A hunt measures the scenarios that everybody runs.

use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_raft::mutants::Mutant;

use super::key_value;
use super::single::How;
use super::sweep::cpu_ns;
use super::turns::{Turns, has_handles};
use crate::arena::ArenaKind;
use crate::run::settings::SettingsError;
use crate::scenario::{Source, bundled};
use crate::seeds::record::Record;

/// Scenarios that are about one mutant only. They do not show how well general scenarios find that
/// one.
const ABOUT: [(Mutant, &str); 2] =
    [(Mutant::L01, "figure-8"), (Mutant::M01, "members/unfinished-changes")];

/// Faults of a release. Several scenarios script their cases, so only those with `swarm: true` hunt
/// them.
const RELEASED: [Mutant; 7] =
    [Mutant::L24, Mutant::L25, Mutant::I01, Mutant::I02, Mutant::I05, Mutant::H01, Mutant::W02];

/// The target of a hunt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quarry {
    /// The mutant. `None` is the control, in which nothing may be found.
    pub bug: Option<Mutant>,
    /// The seed from which the runs' seeds are made.
    pub base_seed: u64,
    /// The arena of the runs.
    pub arena: ArenaKind,
}

impl Quarry {
    /// A mutant in an arena that can find it, or the control in the default arena.
    #[must_use]
    pub fn new(bug: Option<Mutant>, base_seed: u64) -> Self {
        let in_driver = bug.is_some_and(Mutant::is_in_driver);
        Self { bug, base_seed, arena: if in_driver { ArenaKind::Madsim } else { ArenaKind::World } }
    }
}

/// The limits of a hunt.
pub struct Budget<'a> {
    /// The maximum number of runs.
    pub executions_max: u64,
    /// Ends the hunt when it returns true.
    pub spent: &'a dyn Fn() -> bool,
}

/// The result of a hunt.
#[derive(Clone, Debug)]
pub struct Hunted {
    /// The violation that was found, if there is one.
    pub found: Option<Found>,
    /// The number of runs.
    pub executions: u64,
    /// The virtual time of the runs.
    pub virtual_ns: u64,
    /// The CPU time of the runs.
    pub cpu_ns: u64,
}

/// A run in which a checker found a violation.
#[derive(Clone, Debug)]
pub struct Found {
    /// The record that repeats the run.
    pub record: Record,
    /// The property that was violated first.
    pub property: Property,
}

/// Runs until something is found or the budget is spent.
///
/// # Errors
/// If the engine rejects a bundled scenario's settings.
pub fn hunt(quarry: Quarry, budget: &Budget<'_>) -> Result<Hunted, SettingsError> {
    let is_released = quarry.bug.is_some_and(|bug| RELEASED.contains(&bug));
    let is_script = |source: &Source| {
        let is_about =
            ABOUT.iter().any(|(bug, about)| quarry.bug == Some(*bug) && source.name == *about);
        is_about || is_released && !source.scenario().is_ok_and(|scenario| scenario.swarm)
    };
    let scripts: Vec<Source> = bundled().into_iter().filter(is_script).collect();
    let runs_it = |name: &str| quarry.bug.is_none_or(|bug| bug.is_in_handle() == has_handles(name));
    let turns = Turns::of(quarry.base_seed, |name| {
        runs_it(name) && scripts.iter().all(|script| script.name != name)
    });
    let how = How { arena: quarry.arena, bug: quarry.bug, ..How::default() };
    let (began, mut cpu_ns_apart) = (cpu_ns(), 0);
    let mut hunted = Hunted { found: None, executions: 0, virtual_ns: 0, cpu_ns: 0 };
    while hunted.found.is_none() && hunted.executions < budget.executions_max && !(budget.spent)() {
        let judged =
            key_value().judge(Arc::new(turns.plan(hunted.executions)), how, &|_| ())?.judged;
        hunted.executions += 1;
        cpu_ns_apart += judged.cpu_ns_apart;
        hunted.virtual_ns += judged.outcome.as_ref().map_or(0, |outcome| outcome.virtual_ns);
        hunted.found = Record::of(&judged, quarry.bug.map(Mutant::id))
            .zip(judged.failure)
            .map(|(record, failure)| Found { record, property: failure.property });
    }
    hunted.cpu_ns = cpu_ns().saturating_sub(began) + cpu_ns_apart;
    Ok(hunted)
}
