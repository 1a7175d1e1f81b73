//! The files around a log: the lock, and the number of the server's last boot. A start checks them
//! before the log.
//!
//! *A new boot number* must be greater than every number that was ever used. The log orders its
//! writes by boot number, and peers recognize late messages of an earlier boot by it. The greatest
//! number in the log may not be the last one. Damage may hide a later one, segments may be missing,
//! and a boot that wrote nothing left no trace. So a repair skips [`HIDDEN_BOOTS`] numbers.
//!
//! Not here: the checks of a start (`squall_raft::server::files`).

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use squall_raft::process::FileName;
use squall_raft::server::files::{OpenError, Place};
use squall_raft::store::format::SegmentId;
use squall_raft::types::BootNumber;

use super::messages;
use super::work::Work;
use crate::shell;

/// The boot numbers that a repair skips: one boot per minute for two years. There is room for 4,095
/// such repairs.
const HIDDEN_BOOTS: u32 = 1 << 20;

/// The name of the boot file in the server's folder.
const BOOT: &str = "boot";

/// A problem around the log, and its repair. Either a start would refuse the folder, or the log
/// would be harmed later.
#[derive(Debug)]
pub(super) struct FolderRepair {
    pub against: String,
    /// True if a start refuses the folder because of it.
    pub is_refused: bool,
    pub what: What,
}

#[derive(Debug)]
pub(super) enum What {
    /// Write this number into the boot file.
    LastBoot(BootNumber),
    /// Remove a folder that is in place of a file.
    Remove(PathBuf),
    /// Change nothing. The advice is for people.
    Nothing(&'static str),
}

/// The greatest boot number that a segment's name shows.
pub(super) fn boot_of(file: &FileName) -> u32 {
    let segment = SegmentId::parse(file).or_else(|| SegmentId::parse_unfinished(file));
    segment.map_or(0, |segment| boot_of_unique(segment.unique))
}

/// The number of the boot that made the segment with this unique id.
pub(super) fn boot_of_unique(unique: u64) -> u32 {
    u32::try_from(unique >> 32).unwrap_or(u32::MAX)
}

/// The repairs that are needed around the log. `greatest` is the greatest boot number that the log
/// shows.
pub(super) fn folder_repairs(place: &Place, greatest: u32) -> Vec<FolderRepair> {
    let Some(server) = &place.server else { return Vec::new() };
    let new = greatest.checked_add(HIDDEN_BOOTS).map(BootNumber);
    let mut folder_repairs: Vec<_> = place
        .obstacles()
        .into_iter()
        .map(|obstacle| folder_repair(server, &obstacle, new))
        .collect();

    if let (Ok(Some(last)), Some(new)) = (place.last_boot(), new)
        && last.0 < greatest
    {
        let path = shell::quoted(server.join(BOOT));
        let against = format!(
            "{path}: found boot number {last}, expected at least {greatest}, which the log was \
             written with"
        );
        folder_repairs.push(FolderRepair { against, is_refused: false, what: What::LastBoot(new) });
    }
    folder_repairs
}

/// The kind of an obstacle, in a few fixed words.
pub(super) const fn reason(obstacle: &OpenError) -> &'static str {
    match obstacle {
        OpenError::NotAFolder { .. } => "a file is in the place of a folder",
        OpenError::Locked { .. } => "a server runs",
        OpenError::BootDamaged { .. } => "the boot number is damaged",
        OpenError::BootMissing { .. } => "the boot number is missing",
        OpenError::BootsExhausted { .. } => "the boot numbers are used up",
        OpenError::Failed(_) => "a file cannot be used",
    }
}

/// The path that an obstacle is about.
pub(super) fn path_of(obstacle: &OpenError) -> &Path {
    match obstacle {
        OpenError::NotAFolder { path, .. }
        | OpenError::Locked { path }
        | OpenError::BootDamaged { path, .. }
        | OpenError::BootMissing { path, .. }
        | OpenError::BootsExhausted { path } => path,
        OpenError::Failed(failure) => &failure.path,
    }
}

fn folder_repair(server: &Path, obstacle: &OpenError, new: Option<BootNumber>) -> FolderRepair {
    let number = || {
        new.map_or(
            What::Nothing(
                "no number is left: let the node join as a new member, in a folder of its own",
            ),
            What::LastBoot,
        )
    };

    let what = match obstacle {
        OpenError::BootMissing { .. } | OpenError::BootDamaged { .. } => number(),
        OpenError::BootsExhausted { .. } => {
            What::Nothing("let the node join as a new member, in a folder of its own")
        }
        OpenError::NotAFolder { .. } | OpenError::Locked { .. } => {
            What::Nothing("take it away, if it is not needed")
        }
        OpenError::Failed(failure) if failure.source.kind() != ErrorKind::IsADirectory => {
            What::Nothing("see that the volume is mounted, and that the server may write there")
        }
        OpenError::Failed(failure) if failure.path == server.join(BOOT) => number(),
        // Not removed here. A process that has it open would keep a lock that no later start sees.
        OpenError::Failed(failure)
            if failure.path.parent() == Some(server) && failure.path.ends_with("lock") =>
        {
            What::Nothing("take it away, when no server runs")
        }
        OpenError::Failed(failure) => What::Remove(failure.path.clone()),
    };

    FolderRepair {
        against: messages::at(path_of(obstacle), &obstacle.to_string()),
        is_refused: true,
        what,
    }
}

impl FolderRepair {
    /// Adds the steps of this repair to `work`.
    pub fn add_to(&self, work: &mut Work, server: &Path) {
        match &self.what {
            What::LastBoot(last) => work.set_last_boot(&server.join(BOOT), *last, &self.against),
            What::Remove(path) => work.remove(path.clone(), &self.against),
            What::Nothing(_) => {}
        }
    }

    /// Describes the repair in words.
    pub fn does(&self) -> String {
        match &self.what {
            What::LastBoot(last) => format!("write boot number {last}, which no boot had before"),
            What::Remove(path) => format!("take {} out", shell::quoted(path)),
            What::Nothing(advice) => format!("not for this command: {advice}"),
        }
    }
}
