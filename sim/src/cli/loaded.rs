//! The scenarios of a command, as the program's system has read them.

use super::program::program;
use super::run::argument;
use super::shell;
use crate::arena::ArenaKind;
use crate::campaign::sweep::{Job, Named, Tested};
use crate::extras::ScenarioExtras;
use crate::plan::Plan;
use crate::scenario::{ScenarioError, Source};

/// Each list has one item for each scenario. They are apart because a sweep takes a slice of
/// [`Named`].
#[derive(Default)]
pub(crate) struct Scenarios {
    pub named: Vec<Named>,
    extras: Vec<ScenarioExtras>,
    pub sources: Vec<Source>,
    /// For each scenario, the argument that names it on a command line.
    arguments: Vec<String>,
}

impl Scenarios {
    /// Reads a single scenario.
    pub fn of(source: &Source) -> Result<Self, ScenarioError> {
        let mut scenarios = Self::default();
        scenarios.add(source.clone())?;
        Ok(scenarios)
    }

    /// Reads one more scenario.
    pub fn add(&mut self, source: Source) -> Result<(), ScenarioError> {
        let (named, extras) = program().read(&source)?;
        self.named.push(named);
        self.extras.push(extras);
        self.arguments.push(argument(&source));
        self.sources.push(source);
        Ok(())
    }

    /// The program's system, for a sweep of these scenarios.
    pub fn tested(&self) -> Tested<'_> {
        Tested { system: program().system, extras: &self.extras }
    }

    /// Draws a plan of the first scenario.
    pub fn plan(&self, seed: u64) -> Plan {
        program().system.plan(&self.named[0], &self.extras[0], seed)
    }

    /// The command that runs a job again.
    pub fn replay(&self, job: &Job, arena: ArenaKind) -> String {
        let (scenario, seed) = (&self.arguments[job.scenario], job.seed);
        let arena =
            if arena == ArenaKind::default() { String::new() } else { format!(" --arena {arena}") };
        format!("{} replay {scenario} --seed {seed}{arena}", shell::command())
    }
}
