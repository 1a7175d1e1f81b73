//! The options of `squall hunt`.

use std::path::PathBuf;

use clap::Args;

use crate::arena::ArenaKind;
use crate::campaign::shard::Shard;
use crate::cli::arguments::{arenas, time};

#[derive(Debug, Args)]
pub(in crate::cli) struct Hunt {
    /// Bundled names, files or folders; all bundled scenarios if none is given.
    pub scenarios: Vec<String>,
    /// Stop after this time, such as 10m. Without any limit, the hunt ends with Ctrl-C.
    #[arg(long, value_name = "T", value_parser = time)]
    pub time_limit: Option<u64>,
    /// Stop after this many runs.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub runs: Option<u64>,
    /// Stop after this many failed runs.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub failures: Option<u64>,
    /// The seed that decides all runs [default: drawn and printed].
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// The number of runs at a time [default: the number of cores]. Verdicts do not depend on it,
    /// but the choice among alike failures for a record may.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub jobs: Option<u16>,
    /// The arena in which scenarios run [default: one of eight runs in madsim, the others in
    /// world].
    #[arg(long, value_parser = arenas())]
    pub arena: Option<ArenaKind>,
    /// The folder for records of failures [default: seeds].
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// A record, or a folder of records. Failures with the cause of an open one are counted, but
    /// neither recorded nor part of the exit code.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["merge", "failures"])]
    pub known: Option<PathBuf>,
    #[command(flatten)]
    pub aftermath: crate::cli::aftermath::Aftermath,
    /// Keep the state of the hunt in this file. If the file exists, the hunt continues from there.
    #[arg(long, value_name = "FILE")]
    pub state: Option<PathBuf>,
    /// Run only one part of the hunt, such as 3/64 for the third of 64. All parts need the same
    /// seed.
    #[arg(long, value_name = "PART/PARTS", value_parser = shard, requires = "seed")]
    pub shard: Option<Shard>,
    /// Run nothing, and add up the state files of all parts.
    #[arg(
        long,
        value_name = "FILE",
        num_args = 1..,
        conflicts_with_all = [
            "scenarios", "time_limit", "runs", "failures", "seed", "jobs", "arena", "out", "state",
            "shard"
        ]
    )]
    pub merge: Vec<PathBuf>,
    /// Run this mutant in every node.
    #[cfg(feature = "mutants")]
    #[arg(long, value_name = "ID", conflicts_with_all = ["merge", "state"])]
    pub bug: Option<String>,
    /// Print a row for each scenario. Without this, more than 10 scenarios are summed up by folder.
    #[arg(long)]
    pub verbose: bool,
    /// One line of JSON on standard output.
    #[arg(long)]
    pub json: bool,
}

fn shard(text: &str) -> Result<Shard, String> {
    text.parse().map_err(|expected| format!("found {text:?}, expected {expected}"))
}
