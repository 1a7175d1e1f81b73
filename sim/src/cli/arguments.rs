//! The command line, as types.

use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Parser, Subcommand};
use squall_checkers::format::{self, Format, UnknownModel};

use super::program::program;
use crate::arena::ArenaKind;
use crate::campaign::crashpoints::Point;
use crate::run::record::trace::Filter;

const AFTER_HELP: &str = "\
Examples:
  squall run leader-crash --seeds 100
  squall replay leader-crash --seed 7 --from 2s --until 3s

Exit codes:
  0    all runs ended as expected       13   two runs of one seed differ
  2    wrong usage, or a bad file       14   a checker gave up
  10   a safety property is violated    15   a scenario missed a coverage mark, so it proves little
  11   an outage, or no recovery        16   a run is stuck
  12   the system under test panicked   17   a log is damaged
  70   squall itself failed             18   a program is not supported
  130  interrupted";

/// Runs consensus clusters under simulated faults. One seed decides everything.
#[derive(Debug, Parser)]
#[
    command(
        name = "squall",
        version,
        arg_required_else_help = true,
        max_term_width = 100,
        after_help = AFTER_HELP
    )
]
pub(super) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Run scenarios over seeds and judge every run.
    #[command(args = programs_help())]
    #[command(
        after_help = "Examples:\n  squall run\n  squall run leader-crash my-storm.ron --seeds 100"
    )]
    Run(Run),
    /// Explore scenarios until a budget is spent. Scenarios that still show something new run more
    /// often.
    #[command(args = programs_help())]
    #[command(after_help = "Example:\n  squall hunt --time-limit 10m --state hunt.ron")]
    Hunt(super::hunt::Hunt),
    /// Run a recorded failure or one seed of a scenario again, and compare two such runs.
    #[command(after_help = "Examples:
  squall replay seeds/some-failure.ron --story
  squall replay leader-crash --seed 7 --from 2s --until 3s")]
    Replay(Replay),
    /// Reduce a recorded failure to the few faults and operations that it needs.
    #[command(after_help = "Example:\n  squall shrink seeds/some-failure.ron --time-limit 30s")]
    Shrink(super::shrink::Shrink),
    /// Draw a recorded failure as a page for a browser.
    #[command(after_help = "Example:\n  squall report seeds/some-failure.ron --out failure.html")]
    Report(super::report::Report),
    /// Crash a node at each disk operation of a run, and again at each operation of the recovery.
    #[command(args = programs_help())]
    #[command(after_help = "Example:\n  squall crashpoints disks/crash-points --every 10")]
    Crashpoints(Crashpoints),
    /// Judge recorded histories of clients. Exit 0 if each is linearizable, 10 if one is not, 14 if
    /// a limit was reached.
    #[command(after_help = "Example:\n  squall check history.edn --model cas-register")]
    Check(Check),
    /// Find the first difference between two runs or traces (exit 1 if there is one).
    #[command(after_help = "Example:\n  squall diff leader-crash@7 leader-crash@8")]
    Diff {
        /// A trace file, a record, or NAME@SEED.
        a: String,
        /// Likewise.
        b: String,
    },
    /// Inspect or repair the write-ahead log of a server, or begin a new cluster with it.
    #[command(after_help = "Example:\n  squall wal inspect /var/lib/counter")]
    Wal {
        #[command(subcommand)]
        command: squall_ctl::wal::Wal,
    },
    /// List, check or create scenario files.
    #[command(after_help = "Example:\n  squall scenario new my-storm")]
    Scenario {
        #[command(subcommand)]
        command: Scenario,
    },
    /// Print a script that completes commands in a shell.
    #[command(after_help = "Example:\n  squall completions bash")]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Names the seeds of a campaign whose process was killed.
    #[command(hide = true)]
    #[command(name = "witness")]
    Watchdog,
    /// List the mutants, or hunt one.
    #[cfg(feature = "mutants")]
    #[command(after_help = "Example:\n  squall bugs list")]
    Bugs {
        #[command(subcommand)]
        command: Bugs,
    },
}

#[derive(Debug, Args)]
pub(super) struct Run {
    /// Bundled names, files or folders; all scenarios if none is given.
    pub scenarios: Vec<String>,
    /// The number of seeds of each scenario. The first one is drawn, unless SQUALL_SEED sets it.
    #[
        arg(
            long,
            value_name = "N",
            default_value_t = 20,
            value_parser = clap::value_parser!(u64).range(1..=10_000_000)
        )
    ]
    pub seeds: u64,
    /// Run only this seed of each scenario.
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    pub seed: Option<u64>,
    /// The number of runs at a time [default: the number of cores]. Verdicts do not depend on it,
    /// but the choice among alike failures for a record may.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub jobs: Option<u16>,
    /// Do not run the first seed twice to compare the two runs.
    #[arg(long)]
    pub once: bool,
    /// Stop at the first failure.
    #[arg(long)]
    pub fail_fast: bool,
    /// Stop after this time, such as 10m, and print the summary.
    #[arg(long, value_name = "T", value_parser = time)]
    pub time_limit: Option<u64>,
    /// Fail with exit code 15 if a fault took effect in no run, or if a demand was not judged.
    #[arg(long)]
    pub strict: bool,
    /// Write the result of each scenario into this file, as JUnit XML.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// The folder for records of failures [default: seeds].
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub aftermath: super::aftermath::Aftermath,
    /// Write the clients' history of each run into this folder, for `squall check`.
    #[arg(long, value_name = "DIR")]
    pub history_out: Option<PathBuf>,
    /// The arena in which scenarios run.
    #[arg(long, default_value = "world", value_parser = arenas())]
    pub arena: ArenaKind,
    /// Print a row for each scenario, with its coverage marks and notes. Without this, more than 10
    /// scenarios are summed up by folder.
    #[arg(long)]
    pub verbose: bool,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

#[derive(Clone, Debug, Args)]
pub(super) struct Replay {
    /// A record, or a scenario.
    pub what: String,
    /// The seed of a scenario's run [default: drawn and printed].
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// The arena in which a scenario runs. A record names its own.
    #[arg(long, value_parser = arenas())]
    pub arena: Option<ArenaKind>,
    /// Print the events that have led to the failure on standard output.
    #[arg(long, conflicts_with = "against")]
    pub story: bool,
    /// Print every event.
    #[arg(long)]
    pub trace: bool,
    /// Write every event into a file.
    #[arg(long, value_name = "FILE")]
    pub trace_out: Option<PathBuf>,
    /// Print events from this virtual time on, such as 1.5s. Implies --trace.
    #[arg(long, value_name = "T", value_parser = time)]
    pub from: Option<u64>,
    /// Print events until this virtual time. Implies --trace.
    #[arg(long, value_name = "T", value_parser = time)]
    pub until: Option<u64>,
    /// Print only events of this node, with all that it sends and receives. May be repeated.
    /// Implies --trace.
    #[arg(long, value_name = "N", value_parser = node)]
    pub node: Vec<u64>,
    /// Print only messages between two nodes, such as 1-3. May be repeated. Implies --trace.
    #[arg(long, value_name = "A-B", value_parser = link)]
    pub link: Vec<[u64; 2]>,
    /// Print only events of this kind. May be repeated. Implies --trace.
    #[arg(long, value_name = "KIND", value_parser = kinds())]
    pub kind: Vec<String>,
    /// Leave out requests and answers of clients. Implies --trace.
    #[arg(long)]
    pub no_clients: bool,
    /// Print what each node believes at this virtual time, such as 1.5s. A printed trace has it
    /// between the events.
    #[arg(long, value_name = "T", value_parser = time, conflicts_with = "against")]
    pub state_at: Option<u64>,
    /// Stop all programs before this event of the trace, so that a debugger can attach.
    #[arg(long, value_name = "EVENT", conflicts_with_all = ["against", "json"])]
    pub debug_at: Option<u64>,
    /// Run the same with another build of `squall`, and print only the first difference between
    /// both traces. Exit 1 if there is one.
    #[arg(long, value_name = "BINARY", conflicts_with_all = ["trace_out", "json"])]
    pub against: Option<PathBuf>,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(super) struct Crashpoints {
    /// A bundled name or a file.
    pub scenario: String,
    /// The seed of the run [default: drawn and printed].
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// Take only every N-th disk operation of each node, but all operations of the recoveries.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub every: u64,
    /// Take only this point, as a failure names it: NODE:OPERATION:DEATH, followed by
    /// :OPERATION:DEATH for one in a recovery.
    #[arg(long, value_name = "POINT", value_parser = <Point as std::str::FromStr>::from_str)]
    pub only: Option<Point>,
    /// Run this mutant in every node.
    #[cfg(feature = "mutants")]
    #[arg(long, value_name = "ID")]
    pub bug: Option<String>,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(super) struct Check {
    /// Histories: JSON lines, Jepsen's EDN, or Jepsen's log.
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<String>,
    /// The model of the object. A JSONL file may name it in its meta line instead.
    #[arg(long, value_parser = models())]
    pub model: Option<String>,
    /// The format of the files [default: found by their content].
    #[arg(long, value_parser = formats())]
    pub format: Option<Format>,
    /// The state of an object before the first operation, such as 0 for a register or ["a","b"] for
    /// a queue [default: empty].
    #[arg(long, value_name = "STATE", allow_negative_numbers = true)]
    pub initial: Option<String>,
    /// Assume that a compare-and-set with :fail found another value. By default it only did not
    /// happen.
    #[arg(long)]
    pub failed_cas_saw_another_value: bool,
    /// The order of events, if invocations and returns have lines of their own: that of the lines,
    /// or that of their times.
    #[arg(long, value_name = "BY", value_parser = ["lines", "times"], default_value = "lines")]
    pub order: String,
    /// Refuse a file whose operations take more than this many MiB [default: 4096].
    #[arg(long, value_name = "MIB")]
    pub read_memory: Option<u64>,
    /// Draw the operations, their order and the violation as a page for a browser.
    #[arg(long, value_name = "OUT")]
    pub html: Option<PathBuf>,
    /// Give up on a file after this time, such as 60s.
    #[arg(long, value_name = "T", value_parser = time)]
    pub time_limit: Option<u64>,
    /// Give up on a key when its search takes this many MiB.
    #[arg(long, value_name = "MIB")]
    pub memory_limit: Option<u64>,
    /// Give up on a key after this many configurations.
    #[arg(long, value_name = "N")]
    pub configurations: Option<u64>,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub(super) enum Scenario {
    /// List the bundled scenarios, each with its first sentence.
    #[command(after_help = "Example:\n  squall scenario list")]
    List {
        /// A JSON array on standard output.
        #[arg(long)]
        json: bool,
    },
    /// Check scenario files and give advice (exit 2 if one is wrong).
    #[command(after_help = "Example:\n  squall scenario lint my-storm.ron")]
    Lint {
        /// Bundled names, files or folders.
        #[arg(required = true)]
        scenarios: Vec<String>,
    },
    /// Write a commented example into NAME.ron in this folder.
    #[command(
        after_help = "Example:\n  squall scenario new my-storm --from seeds/some-failure.ron"
    )]
    New {
        /// Its name.
        name: String,
        /// Take the settings, faults and operations of this record instead.
        #[arg(long, value_name = "RECORD")]
        from: Option<PathBuf>,
    },
}

#[cfg(feature = "mutants")]
#[derive(Debug, Subcommand)]
pub(super) enum Bugs {
    /// List the mutants.
    #[command(after_help = "Example:\n  squall bugs list")]
    List,
    /// Run the general scenarios with a mutant until a checker finds it.
    #[command(after_help = "Example:\n  squall bugs hunt E05 --seed 1")]
    Hunt(Hunt),
}

#[cfg(feature = "mutants")]
#[derive(Debug, Args)]
pub(super) struct Hunt {
    /// The mutant's id, or `none` for a control run, in which nothing may be found.
    pub bug: String,
    /// The first seed [default: drawn].
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// The arena [default: that of the mutant; for `none`, the world].
    #[arg(long, value_name = "ARENA", value_parser = arenas())]
    pub arena: Option<ArenaKind>,
    /// Give up after this time [default: 60s, unless --executions is given].
    #[arg(long, value_name = "T", value_parser = time, conflicts_with = "executions")]
    pub budget: Option<u64>,
    /// Give up after this many runs.
    #[arg(long, value_name = "N")]
    pub executions: Option<u64>,
    /// The folder for the reproducer.
    #[arg(long, value_name = "DIR", default_value = "seeds/mutants")]
    pub out: PathBuf,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

/// The options for programs. Those of a valid command line are gone before it is read, so they
/// serve only for help and errors.
fn programs_help() -> Vec<clap::Arg> {
    let refuse = |found: &str| {
        Err::<String, _>(format!(
            "found {found:?}, expected the command line of a program; a test target has its own"
        ))
    };
    let options = <crate::programs::Options as clap::CommandFactory>::command()
        .mut_arg("node", |node| node.value_parser(refuse));
    options.get_arguments().cloned().collect()
}

pub(super) fn arenas() -> impl clap::builder::TypedValueParser<Value = ArenaKind> {
    let names = PossibleValuesParser::new(
        program().system.support().arenas.iter().map(|arena| arena.name()),
    );
    names.try_map(|name| ArenaKind::from_name(&name).ok_or("an arena without a name"))
}

/// The kinds of events. Those of a protocol's messages are known only when they are sent.
fn kinds() -> clap::builder::ValueParser {
    let is_known = program().system.support().has_listed_kinds;
    if is_known {
        PossibleValuesParser::new(Filter::kinds()).into()
    } else {
        clap::builder::ValueParser::string()
    }
}

/// The names of models. Names of transactional models are known too, so that the refusal can name
/// another checker.
pub(crate) fn models() -> impl clap::builder::TypedValueParser<Value = String> {
    let refused = format::TRANSACTIONAL.iter().map(|name| PossibleValue::new(*name).hide(true));
    let names = format::MODELS.iter().map(PossibleValue::new).chain(refused);
    PossibleValuesParser::new(names).try_map(|name| match format::TRANSACTIONAL.contains(&&*name) {
        true => Err(UnknownModel::Name(name)),
        false => Ok(name),
    })
}

fn formats() -> impl clap::builder::TypedValueParser<Value = Format> {
    let names = PossibleValuesParser::new(Format::ALL.map(Format::name));
    names.try_map(|name| Format::from_name(&name).ok_or("a format without a name"))
}

pub(super) fn time(text: &str) -> Result<u64, String> {
    crate::scenario::Nanos::parse(text)
        .map(|time| time.0)
        .ok_or_else(|| format!("found {text:?}, expected a time with a unit, such as 1.5s"))
}

/// A node by its number, or as a trace spells it.
fn node(text: &str) -> Result<u64, String> {
    text.strip_prefix('n')
        .unwrap_or(text)
        .parse()
        .map_err(|_| format!("found {text:?}, expected a node, such as 2 or n2"))
}

/// Two nodes, such as `1-3`.
fn link(text: &str) -> Result<[u64; 2], String> {
    let ends =
        text.split_once('-').and_then(|(one, other)| Some([node(one).ok()?, node(other).ok()?]));
    ends.ok_or_else(|| format!("found {text:?}, expected two nodes, such as 1-3"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_help_of_each_command_fits_and_has_an_example() {
        assert_eq!(squall_ctl::help::faults::<super::Cli>(), Vec::<String>::new());
    }
}
