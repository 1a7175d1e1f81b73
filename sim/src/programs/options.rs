//! The options that name programs. They fit any command, so they are taken out of a command line
//! before it is read.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, Parser};
use squall_core::disk::mount::Model;
use squall_core::disk::tree::FileSystem;

use crate::scenario::error::read_file;
use crate::seeds::record::split_system;

const FILE_SYSTEM: &str = "--file-system";
const SYSTEM: &str = "--system";

pub(super) const ECHO: &str = "echo";

/// The default file system, and that of a record which names none.
pub(crate) const LINUX: &str = "linux";
pub(crate) const ORDERED: &str = "ordered";

#[derive(Clone, Debug, Parser)]
#[
    command(
        name = "squall",
        no_binary_name = true,
        about = None,
        next_help_heading = "Programs (see sim/docs/programs.md)"
    )
]
pub(crate) struct Options {
    /// Take these options from a RON file (see sim/docs/systems.md). Flags replace its fields.
    #[arg(long, value_name = "FILE")]
    pub system: Option<PathBuf>,
    /// Run this command line on each node, such as './shop data {address} {addresses}'. Repeat it
    /// to give each node its own.
    #[arg(long, value_name = "COMMAND")]
    pub node: Vec<String>,
    /// Run this command line as each client, such as './shopper {addresses}'. May be repeated.
    #[arg(long, value_name = "COMMAND", requires = "node", group = "callers")]
    pub client: Vec<String>,
    /// The nodes speak Maelstrom's protocol on their standard streams, and get this workload.
    #[arg(long, value_name = "WORKLOAD", requires = "node", group = "callers")]
    #[arg(conflicts_with = "model", value_parser = [ECHO, "lin-kv"])]
    pub maelstrom: Option<String>,
    /// Judge the operations that the programs print by this model.
    #[arg(long, requires = "node", value_parser = crate::cli::arguments::models())]
    pub model: Option<String>,
    /// The state of an object before the first operation, as for `squall check`.
    #[arg(long, value_name = "STATE", requires = "model", allow_negative_numbers = true)]
    pub initial: Option<String>,
    /// The number of nodes [default: 1 if their command names no others, else that of the
    /// scenario].
    #[
        arg(
            long,
            value_name = "N",
            requires = "node",
            value_parser = clap::value_parser!(u64).range(1..=9)
        )
    ]
    pub nodes: Option<u64>,
    /// The number of clients [default: that of the scenario].
    #[
        arg(
            long,
            value_name = "N",
            requires = "callers",
            value_parser = clap::value_parser!(u64).range(1..=100)
        )
    ]
    pub clients: Option<u64>,
    /// Copy this file or folder onto each disk, to the same path or to another one. May be
    /// repeated.
    #[arg(long, value_name = "PATH[=TO]", requires = "node")]
    pub file: Vec<String>,
    /// Let programs read this real folder, such as one with libraries. May be repeated.
    #[arg(long, value_name = "DIR", requires = "node")]
    pub share: Vec<String>,
    /// The promises of the file system about a power loss [default: linux, which does what ext4 or
    /// XFS can do].
    #[arg(long, value_name = "KIND", requires = "node")]
    #[arg(value_parser = [LINUX, "posix", ORDERED, "journaled"])]
    pub file_system: Option<String>,
    /// Restart a node that exits with this code, instead of failing the run. May be repeated.
    #[arg(long, value_name = "CODE", requires = "node")]
    pub may_exit: Vec<u8>,
    /// A line with this text says that its node leads.
    #[arg(long, value_name = "TEXT", requires = "node")]
    pub leader_text: Option<String>,
    /// A line with this text fails the run. May be repeated.
    #[arg(long, value_name = "TEXT", requires = "node")]
    pub fail_text: Vec<String>,
    /// The day on which each run begins.
    #[
        arg(
            long,
            value_name = "YYYY-MM-DD",
            default_value = "2027-06-01",
            requires = "node",
            value_parser = midnight_ns
        )
    ]
    pub date: u64,
    /// The command line with which nodes begin if a scenario has the fault Upgrade.
    #[arg(long, value_name = "COMMAND", requires = "node")]
    pub older_node: Vec<String>,
    /// Run this command line once on each node's disk. All runs begin with what it leaves.
    #[arg(long, value_name = "COMMAND", requires = "node")]
    pub set_up: Option<String>,
    /// Write a file with placeholders onto each disk. May be repeated.
    #[arg(long, value_name = "PATH=TEXT", requires = "node")]
    pub write: Vec<String>,
    /// Stretch the times of faults. 100 suits timeouts of about half a second.
    #[arg(long, value_name = "N", default_value = "100", requires = "node")]
    #[arg(value_parser = clap::value_parser!(u64).range(20..=5_000))]
    pub time_scale_percent: u64,
    /// Let most faults wait for the first success [default: with --system or --maelstrom].
    #[arg(long, value_name = "BOOL", requires = "node")]
    warm_up: Option<bool>,
    /// Do not demand that each node answers again after the healing [default: unless with
    /// --system].
    #[arg(long, value_name = "BOOL", requires = "node")]
    only_leaders_answer: Option<bool>,
    /// Pause and kill clients [default: with --system].
    #[arg(long, value_name = "BOOL", requires = "node")]
    client_faults: Option<bool>,
    /// Kill nodes and cut their power, instead of pausing them [default: unless with --maelstrom].
    #[arg(long, value_name = "BOOL", requires = "node")]
    crashes: Option<bool>,
    /// The folders that have a relative path, before the working folder.
    #[arg(skip)]
    pub folders: Vec<PathBuf>,
}

impl Options {
    /// Reads flags, and the system file that they may name.
    pub fn read(words: &[String]) -> Result<Self, String> {
        #[cfg(programs)]
        if let Some(path) =
            words.iter().flat_map(|it| it.splitn(2, '=')).skip_while(|it| *it != SYSTEM).nth(1)
        {
            return super::system_file::read(Path::new(path), words);
        }
        Self::of_flags(words)
    }

    pub(super) fn of_flags(words: &[String]) -> Result<Self, String> {
        Self::try_parse_from(words).map_err(|error| error.to_string())
    }

    /// The real place of a path in an option.
    pub(super) fn find(&self, path: &str) -> PathBuf {
        self.folders
            .iter()
            .map(|it| it.join(path))
            .find(|it| it.exists())
            .unwrap_or_else(|| path.into())
    }

    pub(super) fn warms_up(&self) -> bool {
        self.warm_up.unwrap_or(self.system.is_some() || self.maelstrom.is_some())
    }

    pub(super) fn demands_each_node(&self) -> bool {
        !self.only_leaders_answer.unwrap_or(self.system.is_none() || self.maelstrom.is_some())
    }

    pub(super) fn has_client_faults(&self) -> bool {
        self.maelstrom.is_none() && self.client_faults.unwrap_or(self.system.is_some())
    }

    pub(super) fn has_crashes(&self) -> bool {
        self.crashes.unwrap_or(self.maelstrom.is_none())
    }

    pub fn disk_model(&self) -> Model {
        Model::Abstract(match self.file_system.as_deref() {
            Some("posix") => FileSystem::Posix,
            Some(ORDERED) => FileSystem::Ordered,
            Some("journaled") => FileSystem::Journaled,
            _ => return Model::Linux { salt: 0 },
        })
    }

    /// Adds a file system to the words of options, unless they name one or a system file.
    pub fn with_file_system(mut words: Vec<String>, kind: &str) -> Vec<String> {
        if words.iter().all(|word| word != FILE_SYSTEM && word != SYSTEM) {
            words.extend([FILE_SYSTEM, kind].map(str::to_owned));
        }
        words
    }

    /// The name in the records of a test target that has the default file system. Earlier releases
    /// had another default, and wrote only the target's name.
    #[cfg(feature = "harness")]
    pub fn name_with_default(target: &str) -> String {
        format!("{target} {FILE_SYSTEM} {LINUX}")
    }

    /// Takes the words of these options out of a command line, if it names a program or a record of
    /// one.
    pub fn take_words(line: &mut Vec<OsString>, has_record: bool) -> Vec<String> {
        let (command, mut ours, mut others) = (Self::command(), Vec::new(), Vec::new());
        let mut rest = line.iter().peekable();
        while let Some(word) = rest.next() {
            let text = word.to_str().unwrap_or_default();
            let (name, attached) =
                text.split_once('=').map_or((text, None), |(name, value)| (name, Some(value)));
            let is_ours =
                command.get_arguments().any(|it| it.get_long() == name.strip_prefix("--"));
            match attached.or_else(|| rest.peek()?.to_str()) {
                // `replay --node 2` and `--node n2` choose events.
                Some(value)
                    if is_ours
                        && (name != "--node"
                            || value.trim_start_matches('n').parse::<u64>().is_err()) =>
                {
                    ours.extend([name.to_owned(), value.to_owned()]);
                    rest.next_if(|_| attached.is_none());
                }
                _ => others.push(word.clone()),
            }
        }

        if !has_record
            && ours.iter().all(|word| !["--node", "--maelstrom", SYSTEM].contains(&word.as_str()))
        {
            return Vec::new();
        }
        *line = others;
        ours
    }

    /// The words as one text. Records know programs by it.
    pub fn text(words: &[String]) -> String {
        shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
    }

    /// The systems of the records that a command line names.
    pub fn recorded(line: &[OsString]) -> impl Iterator<Item = String> {
        let files = line
            .iter()
            .map(Path::new)
            .filter(|path| path.extension().is_some_and(|it| it == "ron") && path.is_file());
        files.filter_map(|path| Some(split_system(&read_file(path).ok()?)?.0))
    }
}

/// The beginning of a day, since 1970.
fn midnight_ns(date: &str) -> Result<u64, String> {
    let days_of = |year: u64, month: u64| match month {
        2 => 28 + u64::from(year.is_multiple_of(4)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    match Vec::from_iter(date.split('-').map(|part| part.parse().unwrap_or(0)))[..] {
        [year @ 1971..2100, month @ 1..=12, day @ 1..=31] if day <= days_of(year, month) => {
            let before: u64 =
                (1970 * 12..year * 12 + month - 1).map(|n| days_of(n / 12, n % 12 + 1)).sum();
            Ok((before + day - 1) * 86_400 * 1_000_000_000)
        }
        _ => Err(format!("found {date:?}, expected a day from 1971 to 2099, such as 2027-06-01")),
    }
}
