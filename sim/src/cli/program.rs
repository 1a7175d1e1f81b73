//! The system that this process tests. `squall` tests the key-value store, and a user's test target
//! tests the user's system.

use std::ffi::OsString;
use std::path::Path;
use std::sync::OnceLock;

use crate::campaign::key_value;
use crate::campaign::system::{AnySystem, Named};
use crate::extras::ScenarioExtras;
use crate::programs::{self, Options};
use crate::scenario::error::read_file;
use crate::scenario::{self, ScenarioError, Source};
use crate::seeds::record::{self, Record};

/// The argument in front of a command in a user's test target. Without it, arguments choose tests.
#[cfg(feature = "harness")]
pub(crate) const PREFIX: &str = "squall";

static PROGRAM: OnceLock<Program> = OnceLock::new();

/// The settings that a program brings along.
pub(crate) struct Program {
    /// The name of a user's system; `None` in `squall` itself.
    pub name: Option<String>,
    /// The arguments that come before a command when this program starts another copy of itself.
    pub prefix: Vec<String>,
    pub system: &'static dyn AnySystem,
    /// Finds the scenarios that run if a command names none.
    pub scenarios: Box<dyn Fn() -> Result<Vec<Source>, ScenarioError> + Send + Sync>,
}

impl Program {
    /// Makes it the program of this process. The first call counts.
    pub fn install(self) {
        PROGRAM.get_or_init(|| self);
    }

    /// Reads a scenario.
    pub fn read(&self, source: &Source) -> Result<(Named, ScenarioExtras), ScenarioError> {
        let explain = |error| match record::is_record(&source.text) {
            true => ScenarioError::of_file(
                &*source.file,
                "a record",
                "a scenario; `replay` without `--seed` runs a record",
            ),
            false => error,
        };
        self.system.read(source, scenario::load::is_bundled(source)).map_err(explain)
    }

    /// Reads a record, which must be one of this system.
    pub fn record(&self, path: &Path) -> Result<Record, ScenarioError> {
        self.parse_record(&path.display().to_string(), &read_file(path)?)
    }

    pub fn parse_record(&self, file: &str, text: &str) -> Result<Record, ScenarioError> {
        let record = Record::parse_of(self.name.as_deref(), file, text)?;
        let locate =
            |invalid: scenario::Invalid| ScenarioError::locate(file, text, &invalid.within("plan"));
        self.system
            .admit(&record.plan.clients, &scenario::Path::new().field("clients"))
            .map_err(locate)?;
        if self.system.support().has_listed_kinds {
            scenario::fault::check_kinds(record.plan.faults.iter().map(|fault| &fault.what))
                .map_err(locate)?;
        }
        Ok(record)
    }

    /// The one to blame for a fault that was left out: a system that cannot meet all faults, or
    /// else the arena.
    pub fn lacking(&self, arena: &str) -> String {
        let name =
            if self.system.has_programs() { Some("a program") } else { self.name.as_deref() };
        name.filter(|_| !self.system.support().cannot.is_empty()).unwrap_or(arena).to_owned()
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
        prefix: Vec::new(),
        system: key_value(),
        scenarios: Box::new(|| Ok(scenario::bundled())),
    })
}

/// Takes the options for programs out of a command line, or from a record that it names, and makes
/// them the system of this process. Returns the text that other commands must repeat.
pub(super) fn choose_programs(line: &mut Vec<OsString>) -> Result<Option<String>, String> {
    let recorded = Options::recorded(line).find(|name| name.starts_with("--"));
    let mut words = Options::take_words(line, recorded.is_some());
    if let Some(recorded) = &recorded {
        let kept = Options::with_file_system(
            shlex::split(recorded).unwrap_or_default(),
            programs::ORDERED,
        );
        let kept = Vec::from_iter(
            kept.chunks(2).filter(|option| words.chunks(2).all(|given| given[0] != option[0])),
        );
        words.extend(kept.concat());
        eprintln!("the record runs: {}", Options::text(&words));
    }

    if words.is_empty() {
        return Ok(None);
    }
    let (options, text) = (Options::read(&words)?, Options::text(&words));
    let own_name = Options::text(&Options::with_file_system(words.clone(), programs::LINUX));
    let (name, system) = (recorded.or(Some(own_name)), Box::leak(programs::system(options)?));
    Program { name, prefix: words, system, scenarios: Box::new(|| Ok(programs::scenarios())) }
        .install();
    Ok(Some(text))
}
