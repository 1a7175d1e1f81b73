//! The command line of `squallctl`.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use crate::wal::Wal;

/// Operates a Squall cluster. A member is named by its id or by its address.
#[derive(Debug, Parser)]
#[command(name = "squallctl", version, after_help = EXIT_CODES)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub command: Command,
    #[command(flatten)]
    pub cluster: Cluster,
    /// One line of JSON on standard output.
    #[arg(long, global = true)]
    pub json: bool,
}

const EXIT_CODES: &str = "Exit codes: 0 done; 1 refused without an effect, or a cluster with problems; 2 wrong usage or a bad file; \
                          3 nobody can tell whether it took effect; 17 a damaged log.";

/// The way to the cluster.
#[derive(Debug, Args)]
pub(super) struct Cluster {
    /// The address of any member, or several with commas between them.
    #[arg(long, global = true, value_name = "HOST:PORT")]
    pub at: Vec<String>,
    /// The time limit, in seconds.
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    pub timeout: u64,
    /// For TLS: the certificates of the cluster's authority, in PEM.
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
    #[command(flatten)]
    Online(Online),
    /// Write the folder of a new cluster's first member from a backup.
    Restore {
        /// The backup.
        file: PathBuf,
        /// The folder. It must be new or empty.
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
    },
    /// Inspect or repair the log in a member's folder.
    Wal {
        #[command(subcommand)]
        command: Wal,
    },
}

/// The commands that talk to a cluster.
#[derive(Debug, Subcommand)]
pub(super) enum Online {
    /// Ask each member how it is, and name the problems. It needs no leader.
    Status,
    /// List the members as the leader sees them.
    Members,
    /// Make the node at an address a voter: one that waits to be added, or a learner.
    Add {
        /// The address at which the members reach it.
        address: String,
        /// Give it no vote, or take its vote away.
        #[arg(long)]
        learner: bool,
    },
    /// Remove a member.
    Remove {
        /// Its id or address.
        member: String,
    },
    /// Put the node at an address in the place of a member, in one change.
    Replace {
        /// The id or address of the old member.
        member: String,
        /// The address of the new node.
        address: String,
    },
    /// Let another member lead.
    HandOver {
        /// Its id or address [default: the first one that is ready].
        to: Option<String>,
    },
    /// Let a member take a snapshot and shorten its log.
    Snapshot {
        /// Its id or address [default: one member after the other].
        member: Option<String>,
    },
    /// Write a backup of the running cluster into a new file.
    Backup {
        /// The file.
        file: PathBuf,
    },
}
