//! The system that this process tests. `squall` tests the key-value store, and a user's test target tests the user's system.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use super::Refused;
use super::trace::Tracer;
use crate::campaign::crashpoints::{Part, Walk, walk};
use crate::campaign::probes::Prober;
use crate::campaign::single::{How, watch};
use crate::campaign::system::AnySystem;
use crate::plan::Plan;
use crate::run::record::state_at::{Glance, StateAt, StepCount};
use crate::run::settings::SettingsError;
use crate::run::subject::KvSubject;
use crate::scenario::error::read_file;
use crate::scenario::{self, ScenarioError, Source};
use crate::seeds::record::Record;
use crate::system::System;

/// The argument in front of a command in a user's test target. Without it, arguments choose tests.
pub(crate) const PREFIX: &str = "squall";

static PROGRAM: OnceLock<Program> = OnceLock::new();

/// The settings that a program brings along.
pub(crate) struct Program {
    /// The name of a user's system; `None` in `squall` itself.
    pub name: Option<String>,
    pub system: Box<dyn AnySystem + Send>,
    pub inspector: Box<dyn Inspector>,
    /// Finds the scenarios that run if a command names none.
    pub scenarios: Box<dyn Fn() -> Result<Vec<Source>, ScenarioError> + Send + Sync>,
}

impl Program {
    /// Makes it the program of this process. The first call counts.
    #[cfg(feature = "harness")]
    pub fn install(self) {
        PROGRAM.get_or_init(|| self);
    }

    pub fn system(&self) -> &dyn AnySystem {
        &*self.system
    }

    /// The argument that comes before a command when this program starts another copy of itself.
    pub fn prefix(&self) -> Option<&'static str> {
        self.name.as_ref().map(|_| PREFIX)
    }

    /// Reads a record, which must be one of this system.
    pub fn record(&self, path: &Path) -> Result<Record, ScenarioError> {
        self.parse_record(&path.display().to_string(), &read_file(path)?)
    }

    pub fn parse_record(&self, file: &str, text: &str) -> Result<Record, ScenarioError> {
        let record = Record::parse_of(self.name.as_deref(), file, text)?;
        let locate = |invalid: scenario::Invalid| ScenarioError::locate(file, text, &invalid.within("plan"));
        self.system.admit(&record.plan.clients, &scenario::Path::new().field("clients")).map_err(locate)?;
        if self.system.is_engine() {
            scenario::fault::check_kinds(record.plan.faults.iter().map(|fault| &fault.what)).map_err(locate)?;
        }
        Ok(record)
    }

    /// The one to blame for a fault that was left out: a user's protocol, or else the arena.
    pub fn lacking(&self, arena: &str) -> String {
        self.name.as_deref().filter(|_| !self.system.is_engine()).unwrap_or(arena).to_owned()
    }

    /// Describes a panic outside of a run.
    pub fn blame(&self, said: &str) -> String {
        match self.name {
            Some(_) => format!("a panic outside of a run: {said}"),
            None => format!("squall panicked, which is a bug of squall itself: {said}"),
        }
    }
}

/// The program of this process.
pub(crate) fn program() -> &'static Program {
    PROGRAM.get_or_init(|| Program {
        name: None,
        system: Box::new(KvSubject),
        inspector: Box::new(KvSubject),
        scenarios: Box::new(|| Ok(scenario::bundled())),
    })
}

/// A trace with any destination.
pub(crate) type AnyTracer = Tracer<Box<dyn Write + Send>>;

/// Runs a plan again in order to look into it. Each `None` stands for a run that hangs.
pub(crate) trait Inspector: Prober + Send {
    fn trace(&self, plan: &Arc<Plan>, how: How, tracer: AnyTracer) -> Result<Option<AnyTracer>, Refused>;

    /// The whole trace, in memory.
    fn text(&self, plan: &Arc<Plan>, how: How) -> Result<Option<Vec<u8>>, Refused>;

    /// The state of all nodes at a time.
    fn state_at(&self, plan: &Arc<Plan>, how: How, at_ns: u64) -> Result<Option<StateAt>, Refused>;

    fn walk(&self, plan: &Arc<Plan>, how: How, part: Part, told: &mut dyn FnMut(u64, &Walk)) -> Result<Walk, SettingsError>;
}

impl<S: System + Sync> Inspector for S {
    fn trace(&self, plan: &Arc<Plan>, how: How, tracer: AnyTracer) -> Result<Option<AnyTracer>, Refused> {
        Ok(watch(plan, self, how, tracer)?)
    }

    fn text(&self, plan: &Arc<Plan>, how: How) -> Result<Option<Vec<u8>>, Refused> {
        let tracer = watch(plan, self, how, Tracer::new(plan, Some(Vec::new()), 0, u64::MAX))?;
        Ok(tracer.map_or(Ok(None), Tracer::finish)?)
    }

    fn state_at(&self, plan: &Arc<Plan>, how: How, at_ns: u64) -> Result<Option<StateAt>, Refused> {
        let counted = watch(plan, self, how, StepCount::until(at_ns))?;
        let glance = counted.map_or(Ok(None), |counted| watch(plan, self, how, Glance::after(counted)))?;
        Ok(glance.and_then(Glance::seen))
    }

    fn walk(&self, plan: &Arc<Plan>, how: How, part: Part, told: &mut dyn FnMut(u64, &Walk)) -> Result<Walk, SettingsError> {
        walk(plan, self, how, part, told)
    }
}
