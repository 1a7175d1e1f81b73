//! The state file of a hunt. A hunt continues from it, and the files of all shards can be added up.
//!
//! A file that does not fit is refused and stays as it is. Not here: the decisions of a hunt
//! ([`crate::campaign::exploration`]).

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;

use ron::ser::{PrettyConfig, to_string_pretty};
use serde::{Deserialize, Serialize};

use crate::arena::ArenaKind;
use crate::arena::kind::Arenas;
use crate::campaign::exploration::{Exploration, Explored};
use crate::campaign::pairs::Pairs;
use crate::cli::output::PanicJson;
use crate::run::account::Account;
use crate::scenario::error::{parse_own, read_file};
use crate::scenario::{Invalid, Path as FieldPath, ScenarioError};
use crate::seeds::FINGERPRINT;
use crate::seeds::folder::write_whole;
use crate::seeds::record::check_format;

/// The format that this build writes.
const FORMAT: u32 = 1;

/// The maximum number of scenarios that an error names.
const NAMED_MAX: usize = 3;

/// The content of a state file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename = "Hunt")]
pub(super) struct HuntState {
    format: u32,
    /// The fingerprint of the sources that ran it.
    fingerprint: String,
    arena: String,
    /// The CPU time of all runs.
    pub cpu_ns: u64,
    /// The first record of each cause.
    pub records: BTreeMap<String, String>,
    /// By the name of a scenario: its runs in which no progress was demanded, though it does not
    /// expect that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unavailable: BTreeMap<String, u64>,
    /// By the name of a scenario.
    #[serde(default)]
    pub accounts: BTreeMap<String, Account>,
    /// Panics of squall itself. Their runs count as ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub panics: Vec<PanicJson>,
    /// The features that have met.
    #[serde(default)]
    pub pairs: Pairs,
    pub exploration: Exploration,
}

impl HuntState {
    pub fn new(arenas: Arenas, exploration: Exploration) -> Self {
        let (fingerprint, arena) = (FINGERPRINT.to_owned(), arenas.name().to_owned());
        Self {
            format: FORMAT,
            fingerprint,
            arena,
            cpu_ns: 0,
            records: BTreeMap::new(),
            unavailable: BTreeMap::new(),
            accounts: BTreeMap::new(),
            panics: Vec::new(),
            pairs: Pairs::default(),
            exploration,
        }
    }

    /// The arenas. [`StateFile::read`] accepts no unknown ones.
    pub fn arenas(&self) -> Arenas {
        Arenas::from_name(&self.arena).unwrap_or(Arenas::One(ArenaKind::World))
    }

    /// The facts that are the same in all states of a hunt, each with its place in the file.
    fn identity(&self) -> Vec<(FieldPath, String)> {
        let exploration = FieldPath::new().field("exploration");
        let scenarios = exploration.field("scenarios");
        let mut facts = vec![
            (FieldPath::new().field("fingerprint"), format!("build {}", self.fingerprint)),
            (FieldPath::new().field("arena"), self.arena.clone()),
            (exploration.field("base_seed"), self.exploration.base_seed.to_string()),
            (exploration.field("shard"), format!("one of {}", self.exploration.shard.count())),
            (scenarios.clone(), names(&self.exploration.scenarios)),
        ];
        facts.extend(self.exploration.scenarios.iter().enumerate().map(|(place, scenario)| {
            (
                scenarios.item(place).field("text_hash"),
                format!("text {} of {}", scenario.text_hash, scenario.name),
            )
        }));
        facts
    }

    /// Adds the state of another shard. The sum is for a summary, and no hunt continues from it.
    pub fn merge(&mut self, other: &Self) {
        self.cpu_ns = self.cpu_ns.saturating_add(other.cpu_ns);
        for (cause, file) in &other.records {
            self.records.entry(cause.clone()).or_insert_with(|| file.clone());
        }
        for (name, runs) in &other.unavailable {
            let sum = self.unavailable.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*runs);
        }
        other.accounts.iter().for_each(|(name, account)| {
            self.accounts.entry(name.clone()).or_default().add(account)
        });
        self.panics.extend_from_slice(&other.panics);
        self.pairs.add(&other.pairs);
        self.exploration.merge(&other.exploration);
    }

    /// Writes the file. A reader sees the old content or the new one.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        // The scenarios and the causes have a line each.
        let config = PrettyConfig::new().depth_limit(3).new_line("\n").escape_strings(true);
        let text = to_string_pretty(self as &dyn squall_language::erased::Serialize, config)
            .map_err(io::Error::other)?;
        let name = path.file_name().ok_or(ErrorKind::InvalidFilename)?.to_string_lossy();
        let folder = path.parent().unwrap_or(Path::new(""));
        if !folder.as_os_str().is_empty() {
            std::fs::create_dir_all(folder)?;
        }
        write_whole(
            path,
            &folder.join(format!(".{name}.partial")),
            &format!("// `squall hunt --state` continues from here.\n{text}\n"),
        )
    }
}

/// A state with the text from which it was read, so that errors have a place.
pub(super) struct StateFile {
    file: String,
    text: String,
    pub state: HuntState,
}

impl StateFile {
    pub fn read(path: &Path) -> Result<Self, ScenarioError> {
        let (file, text) = (path.display().to_string(), read_file(path)?);
        check_format(&file, &text, FORMAT, "this hunt")?;
        let state: HuntState = parse_own(&file, &text, "the state of a hunt")?;
        let read = Self { file, text, state };
        if Arenas::from_name(&read.state.arena).is_none() {
            let all = ArenaKind::ALL.map(Arenas::One).into_iter().chain([Arenas::Both]);
            let names: Vec<_> = all.map(|arenas| format!("{:?}", arenas.name())).collect();
            return Err(read.invalid(
                FieldPath::new().field("arena"),
                format!("{:?}", read.state.arena),
                names.join(" or "),
            ));
        }
        Ok(read)
    }

    /// Checks that this state belongs to the same hunt as another one. `whose` says where the other
    /// one is from.
    pub fn belongs_to(&self, other: &HuntState, whose: &str) -> Result<(), ScenarioError> {
        let mut pairs = self.state.identity().into_iter().zip(other.identity());
        match pairs.find(|((_, mine), (_, theirs))| mine != theirs) {
            Some(((path, found), (_, expected))) => {
                Err(self.invalid(path, found, format!("{expected}, as in {whose}")))
            }
            None => Ok(()),
        }
    }

    /// An error about a value of the file.
    pub fn invalid(&self, path: FieldPath, found: String, expected: String) -> ScenarioError {
        ScenarioError::locate(&self.file, &self.text, &Invalid { path, found, expected })
    }
}

fn names(scenarios: &[Explored]) -> String {
    let names: Vec<_> =
        scenarios.iter().take(NAMED_MAX).map(|scenario| scenario.name.as_str()).collect();
    let rest = scenarios.len().saturating_sub(NAMED_MAX);
    if rest == 0 { names.join(", ") } else { format!("{} and {rest} more", names.join(", ")) }
}
