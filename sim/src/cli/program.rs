//! The system that this process tests. `squall` tests the key-value store, and a user's test target tests the user's system.

use squall_core::systems::key_value;
use std::path::Path;
use std::sync::OnceLock;

use crate::campaign::system::{AnySystem, Named};
use crate::extras::ScenarioExtras;
use crate::scenario::error::read_file;
use crate::scenario::{self, ScenarioError, Source};
use crate::seeds::record::Record;

/// The argument in front of a command in a user's test target. Without it, arguments choose tests.
pub(crate) const PREFIX: &str = "squall";

static PROGRAM: OnceLock<Program> = OnceLock::new();

/// The settings that a program brings along.
pub(crate) struct Program {
    /// The name of a user's system; `None` in `squall` itself.
    pub name: Option<String>,
    pub system: &'static dyn AnySystem,
    /// Finds the scenarios that run if a command names none.
    pub scenarios: Box<dyn Fn() -> Result<Vec<Source>, ScenarioError> + Send + Sync>,
}

impl Program {
    /// Makes it the program of this process. The first call counts.
    #[cfg(feature = "harness")]
    pub fn install(self) {
        PROGRAM.get_or_init(|| self);
    }

    /// The argument that comes before a command when this program starts another copy of itself.
    pub fn prefix(&self) -> Option<&'static str> {
        self.name.as_ref().map(|_| PREFIX)
    }

    /// Reads a scenario.
    pub fn read(&self, source: &Source) -> Result<(Named, ScenarioExtras), ScenarioError> {
        self.system.read(source, scenario::load::is_bundled(source))
    }

    /// Reads a record, which must be one of this system.
    pub fn record(&self, path: &Path) -> Result<Record, ScenarioError> {
        self.parse_record(&path.display().to_string(), &read_file(path)?)
    }

    pub fn parse_record(&self, file: &str, text: &str) -> Result<Record, ScenarioError> {
        let record = Record::parse_of(self.name.as_deref(), file, text)?;
        let locate = |invalid: scenario::Invalid| ScenarioError::locate(file, text, &invalid.within("plan"));
        self.system.admit(&record.plan.clients, &scenario::Path::new().field("clients")).map_err(locate)?;
        if self.system.support().has_listed_kinds {
            scenario::fault::check_kinds(record.plan.faults.iter().map(|fault| &fault.what)).map_err(locate)?;
        }
        Ok(record)
    }

    /// The one to blame for a fault that was left out: a system that cannot meet all faults, or else the arena.
    pub fn lacking(&self, arena: &str) -> String {
        self.name.as_deref().filter(|_| !self.system.support().cannot.is_empty()).unwrap_or(arena).to_owned()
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
    PROGRAM.get_or_init(|| Program { name: None, system: key_value(), scenarios: Box::new(|| Ok(scenario::bundled())) })
}
