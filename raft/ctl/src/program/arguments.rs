//! The command line of `squallctl`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};

use crate::wal::Wal;

/// Operates a Squall cluster. A member is named by its id or by its address.
#[derive(Debug, Parser)]
#[command(name = "squallctl", version, max_term_width = 100, after_help = AFTER_HELP)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub command: Command,
    #[command(flatten)]
    pub cluster: Cluster,
    /// One line of JSON on standard output.
    #[arg(long, global = true)]
    pub json: bool,
}

const AFTER_HELP: &str = "\
Example:
  squallctl status --at 10.0.0.4:7000

Exit codes:
  0   done
  1   refused without an effect, or a cluster with problems
  2   wrong usage, or a bad file
  3   nobody can tell whether it took effect
  17  a damaged log";

/// The way to the cluster.
#[derive(Debug, Args)]
pub(super) struct Cluster {
    /// The address of any member, or several with commas between them.
    #[arg(long, global = true, value_name = "HOST:PORT")]
    pub at: Vec<String>,
    /// The time limit, such as 500ms, 30s or 5m [default: 30s, or 60 election timeouts if that is
    /// more].
    #[arg(long, global = true, value_name = "T", value_parser = time)]
    pub timeout: Option<Duration>,
    /// For TLS: the certificates of the cluster's CA, in PEM.
    #[arg(long, global = true, value_name = "FILE", requires_all = ["certificate", "key"])]
    pub authority: Option<PathBuf>,
    /// For TLS: the operator's certificate.
    #[arg(long, global = true, value_name = "FILE", requires = "authority")]
    pub certificate: Option<PathBuf>,
    /// For TLS: its private key.
    #[arg(long, global = true, value_name = "FILE", requires = "authority")]
    pub key: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Ask each given address and each member how it is, and name the problems. It needs no leader.
    #[command(after_help = "Example:\n  squallctl status --at 10.0.0.4:7000,10.0.0.5:7000")]
    Status,
    #[command(flatten)]
    Online(Online),
    /// Write the folder of a new cluster's first member from a backup.
    #[command(after_help = "Example:\n  squallctl restore monday.backup --out /var/lib/counter")]
    Restore {
        /// The backup.
        file: PathBuf,
        /// The folder. It must be new or empty.
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
    },
    /// Inspect or repair the log in a member's folder.
    #[command(after_help = "Example:\n  squallctl wal inspect /var/lib/counter")]
    Wal {
        #[command(subcommand)]
        command: Wal,
    },
}

/// The commands that talk to one cluster.
#[derive(Debug, Subcommand)]
pub(super) enum Online {
    /// List the members as the leader sees them.
    #[command(after_help = "Example:\n  squallctl members --at 10.0.0.4:7000")]
    Members,
    /// Make the node at an address a voter: one that waits to be added, or a learner.
    #[command(after_help = "Example:\n  squallctl add 10.0.0.7:7000 --at 10.0.0.4:7000")]
    Add {
        /// The address at which the members reach it.
        address: String,
        /// Give it no vote, or take its vote away.
        #[arg(long)]
        learner: bool,
    },
    /// Remove a member.
    #[command(after_help = "Example:\n  squallctl remove 10.0.0.6:7000 --at 10.0.0.4:7000")]
    Remove {
        /// Its id or address.
        member: String,
    },
    /// Put the node at an address in the place of a member, in one change.
    #[command(
        after_help = "Example:\n  squallctl replace 10.0.0.6:7000 10.0.0.7:7000 --at 10.0.0.4:7000"
    )]
    Replace {
        /// The id or address of the old member.
        member: String,
        /// The address of the new node.
        address: String,
    },
    /// Transfer leadership to another member.
    #[command(after_help = "Example:\n  squallctl hand-over 10.0.0.5:7000 --at 10.0.0.4:7000")]
    HandOver {
        /// Its id or address [default: the first one that is ready].
        to: Option<String>,
    },
    /// Let a member take a snapshot and shorten its log.
    #[command(after_help = "Example:\n  squallctl snapshot --at 10.0.0.4:7000")]
    Snapshot {
        /// Its id or address [default: one member after the other].
        member: Option<String>,
    },
    /// Write a backup of the running cluster into a new file.
    #[command(after_help = "Example:\n  squallctl backup monday.backup --at 10.0.0.4:7000")]
    Backup {
        /// The file.
        file: PathBuf,
    },
}

/// A time above zero. A number without a unit stands for seconds.
fn time(text: &str) -> Result<Duration, String> {
    let (number, unit) =
        text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let units_ms = [("ms", 1), ("", 1_000), ("s", 1_000), ("m", 60_000), ("h", 3_600_000)];
    let unit_ms = units_ms.into_iter().find(|(name, _)| *name == unit).map(|(_, ms)| ms);
    let ms = number
        .parse::<u32>()
        .ok()
        .filter(|number| *number > 0)
        .zip(unit_ms)
        .map(|(number, ms)| u64::from(number) * ms);
    ms.map(Duration::from_millis)
        .ok_or_else(|| format!("found {text:?}, expected a time such as 500ms, 30s or 5m"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_of_each_command_fits_and_has_an_example() {
        assert_eq!(crate::help::faults::<Cli>(), Vec::<String>::new());
    }

    #[test]
    fn a_time_has_a_unit_or_is_in_seconds() {
        let ms = |text| time(text).ok().map(|time| time.as_millis());
        assert_eq!(
            ["500ms", "2s", "2", "5m", "1h"].map(ms),
            [500, 2_000, 2_000, 300_000, 3_600_000].map(Some)
        );
        assert_eq!(["", "0", "s", "-1", "1.5s", "2 s", "99999999999h"].map(ms), [None; 7]);
    }
}
