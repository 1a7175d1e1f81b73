//! The command `wal` of both programs: inspects and repairs the log of a server, and begins a new
//! cluster with it.
//!
//! Not here: the format of a log, and the plan for its repair (`squall_raft::store`). Read next:
//! `survey` reads a log, `text` describes it, and `repair` changes it. A repair also covers the
//! files `around` the log. It is a list of steps (`work`), and `cut` keeps copies of the data that
//! they remove. `revive` writes the folder of a new cluster.

mod around;
mod cut;
pub(crate) mod messages;
pub(crate) mod new_folder;
mod records;
mod repair;
mod revive;
mod survey;
#[cfg(test)]
mod tests;
mod text;
mod work;

use std::path::{Path, PathBuf};

use squall_raft::server::files::Place;
use squall_raft::types::{ClusterId, LogIndex};

use crate::Refused;

/// Exit code for a log that is damaged, or that a boot refuses.
const DAMAGED: u8 = 17;

/// The commands.
#[derive(Debug, clap::Subcommand)]
pub enum Wal {
    /// Print the content of a log and the result of a boot. Changes nothing. Exit 0 if the log is
    /// complete, 17 if not.
    #[command(after_help = "Example:\n  squallctl wal inspect /var/lib/counter")]
    Inspect {
        /// The server's folder, or the log's folder in it.
        dir: PathBuf,
        /// Every record.
        #[arg(long)]
        records: bool,
        /// One object of JSON on standard output; with `--records`, one more line for each frame
        /// before it.
        #[arg(long)]
        json: bool,
    },
    /// Repair a log so that a boot accepts it. No server may run. Exit 0 if a boot accepts it, 17
    /// if not.
    #[command(after_help = "Example:\n  squallctl wal repair /var/lib/counter --yes")]
    Repair {
        /// The server's folder, or the log's folder in it.
        dir: PathBuf,
        /// Carry out the repair. Without this, it is only described.
        #[arg(long)]
        yes: bool,
        /// End the log before its damage, although acknowledged entries and votes may be lost. The
        /// node must not vote again.
        #[arg(long)]
        discard_acknowledged: bool,
        /// The place for the folder with the removed data [default: beside the log].
        #[arg(long, value_name = "DIR")]
        keep_in: Option<PathBuf>,
    },
    /// Begin a new cluster with the folder of one member, if most others are lost for ever. Exit 0
    /// if that is possible, 17 if not.
    #[command(
        after_help = "Example:\n  squallctl wal revive /var/lib/counter --out /var/lib/revived"
    )]
    Revive {
        /// The server's folder, or the log's folder in it. It is not changed.
        dir: PathBuf,
        /// The folder for the only member of the new cluster. It must be new or empty.
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        /// The id of the new cluster [default: drawn].
        #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..))]
        cluster: Option<u64>,
        /// End the log before this entry, such as one whose command panics. It is left out, and so
        /// are all later ones.
        #[arg(long, value_name = "INDEX")]
        before: Option<u64>,
        /// Write the new folder. Without this, the result is only described. Acknowledged entries
        /// may be lost, and if the old members return, there are two clusters.
        #[arg(long)]
        unsafe_new_cluster: bool,
        /// End the log before its first damaged entry, although acknowledged entries are lost by
        /// this.
        #[arg(long)]
        discard_acknowledged: bool,
        /// One object of JSON on standard output.
        #[arg(long)]
        json: bool,
    },
}

/// Carries a command out, and returns its exit code.
pub fn wal(command: &Wal) -> Result<u8, Refused> {
    match command {
        Wal::Inspect { dir, records, json } => inspect(dir, *records, *json),
        Wal::Repair { dir, yes, discard_acknowledged, keep_in } => repair::repair(repair::Wanted {
            dir,
            yes: *yes,
            discard_acknowledged: *discard_acknowledged,
            keep_in: keep_in.as_deref(),
        }),
        Wal::Revive {
            dir,
            out,
            cluster,
            before,
            unsafe_new_cluster,
            discard_acknowledged,
            json,
        } => revive::revive(revive::Wanted {
            dir,
            out,
            cluster: cluster.map(ClusterId),
            before: before.map(LogIndex),
            unsafe_new_cluster: *unsafe_new_cluster,
            discard_acknowledged: *discard_acknowledged,
            json: *json,
        }),
    }
}

fn inspect(dir: &Path, records: bool, json: bool) -> Result<u8, Refused> {
    let place = Place::find(dir).map_err(|error| messages::refused(&error))?;
    let survey = survey::survey(&place, |file, frame| match (records, json) {
        (false, _) => Ok(()),
        (true, true) => messages::json(&survey::FrameJson::new(file, frame)),
        (true, false) => text::frame(file, frame),
    })?;
    if json {
        messages::json(&survey)?
    } else {
        text::survey(&survey, dir)?
    }
    Ok(if survey.is_fine() { 0 } else { DAMAGED })
}
