//! A repair as a list of steps, and the data that each of them removes.
//!
//! The operations alone determine the copies: every byte that an operation removes or overwrites is
//! kept. So this file needs no knowledge about damage. Nothing is changed before all copies are
//! made ([`super::cut`]).
//!
//! Not here: the choice of changes (`squall_raft::store::repair`, [`super::around`]).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use squall_raft::process::{DiskOp, FileName};
use squall_raft::server::files::{Disk, Files, Place};
use squall_raft::store::names::Owner;
use squall_raft::store::repair::{Change, Plan};
use squall_raft::types::BootNumber;

use super::cut::{Cut, NotKept};
use super::messages;
use crate::{Refused, shell};

/// The number of bytes that are read at a time.
const PIECE_BYTES: usize = 1 << 20;

/// One step of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Removes a file or folder, of which a copy is kept.
    Remove(PathBuf),
    /// Sets the number of the last boot.
    LastBoot(BootNumber),
    /// Changes or syncs the log.
    Log(DiskOp),
}

/// Everything that a repair does, in order.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub steps: Vec<Step>,
    /// Files and folders to copy as a whole, with the reasons.
    whole: Vec<(PathBuf, String)>,
    /// Overwritten parts of files that stay, with the reasons.
    parts: BTreeMap<PathBuf, Vec<(Range<u64>, String)>>,
}

impl Work {
    /// Adds the removal of a file or folder.
    pub fn remove(&mut self, path: PathBuf, why: &str) {
        self.whole.push((path.clone(), why.to_owned()));
        self.steps.push(Step::Remove(path));
    }

    /// Adds a new number of the last boot. The old boot file is kept as a copy.
    pub fn set_last_boot(&mut self, file: &Path, last: BootNumber, why: &str) {
        match fs::symlink_metadata(file) {
            // The file is replaced as a whole, so that one exists at any time.
            Ok(there) if !there.is_dir() => self.whole.push((file.to_owned(), why.to_owned())),
            Ok(_) => self.remove(file.to_owned(), why),
            Err(_) => {}
        }
        // The number is first written to this file. A start that was killed may have left one,
        // which is overwritten.
        let next = file.with_extension("new");
        if next.is_file() {
            self.whole.push((next, why.to_owned()));
        }
        self.steps.push(Step::LastBoot(last));
    }

    /// Adds the changes of a plan, and then the changes that a boot would make.
    pub fn follow(&mut self, log: &Path, plan: &Plan) -> Result<(), Refused> {
        let names = Names::of(log).map_err(messages::about(log))?;
        let reasons = reasons(plan);
        let removed = as_a_boot(plan).filter_map(|op| match op {
            DiskOp::Remove { file } => Some((file.clone(), "the log does not need it")),
            _ => None,
        });
        let changes = plan.changes();
        let aside = changes.iter().filter(|change| matches!(change, Change::SetAside { .. }));
        let aside = aside.map(|change| (change.file().clone(), reasons[change.file()].as_str()));
        for (file, why) in aside.chain(removed) {
            names.paths(log, &file).into_iter().for_each(|path| self.remove(path, why));
        }
        self.steps.push(Step::Log(DiskOp::SyncDir));

        for change in &changes {
            let path = log.join(&*change.file().0);
            match change {
                Change::SetAside { .. } => {}
                Change::Lengthen { .. } => {
                    self.steps.extend(change.ops(0).into_iter().map(Step::Log))
                }
                // Most of a file is zeros already, so only the part before them is overwritten.
                Change::Zero { file, from } => {
                    let ops = change.ops(end_of_bytes(&path, *from)?);
                    ops.into_iter().try_for_each(|op| self.write(log, op, &reasons[file]))?;
                }
            }
        }
        let rest = as_a_boot(plan).filter(|op| !matches!(op, DiskOp::Remove { .. }));
        rest.cloned().try_for_each(|op| self.write(log, op, "a write that the power failed in"))
    }

    /// Adds an operation, and the bytes that it overwrites, unless they stay the same.
    fn write(&mut self, log: &Path, op: DiskOp, why: &str) -> Result<(), Refused> {
        if let DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } =
            &op
        {
            let path = log.join(&*file.0);
            let there = read(&path, *offset, bytes.len())?;
            if !there.is_empty() && there != *bytes {
                let part = *offset..*offset + there.len() as u64;
                self.parts.entry(path).or_default().push((part, why.to_owned()));
            }
        }
        self.steps.push(Step::Log(op));
        Ok(())
    }

    /// Checks that the log's volume has room for files that get their lengths back. Overwritten
    /// parts need no new space.
    pub fn check_room(&self, log: &Path) -> Result<(), Refused> {
        let mut needed = 0_u64;
        for step in &self.steps {
            if let Step::Log(DiskOp::Allocate { file, len }) = step {
                let path = log.join(&*file.0);
                let taken = fs::metadata(&path)
                    .map_err(messages::about(&path))?
                    .blocks()
                    .saturating_mul(512);
                needed = needed.saturating_add(len.saturating_sub(taken));
            }
        }

        let volume =
            rustix::fs::statvfs(log).map_err(|error| messages::about(log)(error.into()))?;
        let free = volume.f_bavail.saturating_mul(volume.f_frsize);
        if needed <= free {
            return Ok(());
        }

        let log = shell::quoted(log);
        Err(Refused(format!(
            "{log}: found {free} bytes free on this volume, expected {needed}; nothing was changed"
        )))
    }

    /// Copies all data that the steps remove or overwrite; `None` if there are none. After an
    /// error, no copies are left.
    pub fn keep(&self, above: &Path, log: &Path) -> Result<Option<Cut>, NotKept> {
        if self.whole.is_empty() && self.parts.is_empty() {
            return Ok(None);
        }
        let mut cut = Cut::make(above, log)?;
        match self.keep_in(&mut cut) {
            Ok(()) => Ok(Some(cut)),
            Err(error) => {
                cut.discard();
                Err(error)
            }
        }
    }

    fn keep_in(&self, cut: &mut Cut) -> Result<(), NotKept> {
        self.whole.iter().try_for_each(|(path, why)| cut.keep(path, why))?;
        for (path, parts) in &self.parts {
            joined(parts).iter().try_for_each(|(part, why)| cut.keep_part(path, part, why))?;
        }
        cut.seal()
    }

    /// Carries out all steps. After an interruption, a new plan is needed.
    pub fn carry_out(&self, place: &Place, files: &mut Files) -> Result<(), Refused> {
        self.steps.iter().try_for_each(|step| carry_out(step, place, files))
    }
}

/// The changes of a boot that a repair makes, too. Unfinished files are left to the boot. One may
/// be the only durable copy of the last frame, and a copy of the others would take the room that
/// the boot needs.
pub(super) fn as_a_boot(plan: &Plan) -> impl Iterator<Item = &DiskOp> {
    let is_unfinished = |file| {
        matches!(
            Owner::of(file),
            Owner::Unfinished(_) | Owner::UnfinishedSnapshot(_) | Owner::Reserve
        )
    };
    plan.forecast
        .ops
        .iter()
        .filter(move |op| !matches!(op, DiskOp::Remove { file } if is_unfinished(file)))
}

/// Carries out one step.
pub(super) fn carry_out(step: &Step, place: &Place, files: &mut Files) -> Result<(), Refused> {
    match step {
        Step::Remove(path) => {
            let is_folder = fs::symlink_metadata(path).is_ok_and(|there| there.is_dir());
            let removed = if is_folder { fs::remove_dir_all(path) } else { fs::remove_file(path) };
            removed.map_err(|error| {
                Refused(format!("{}: cannot be removed: {error}", shell::quoted(path)))
            })
        }
        Step::LastBoot(last) => {
            place.set_last_boot(files, *last).map_err(|failure| messages::failed(&failure))
        }
        Step::Log(op) => files.execute(op).map(drop).map_err(|error| {
            files.last_failure().map_or_else(|| Refused(error.to_string()), messages::failed)
        }),
    }
}

/// For each file that a plan changes, the error that makes the change necessary.
fn reasons(plan: &Plan) -> BTreeMap<FileName, String> {
    let mut reasons: BTreeMap<FileName, String> = BTreeMap::new();
    for remedy in &plan.remedies {
        let why = remedy.against.to_string();
        for change in &remedy.changes {
            reasons.entry(change.file().clone()).or_insert_with(|| why.clone());
        }
    }
    reasons
}

/// The paths of the log's files, by their names in a listing. A listing converts names to UTF-8, so
/// several files may share a name there.
struct Names(BTreeMap<String, Vec<PathBuf>>);

impl Names {
    fn of(log: &Path) -> io::Result<Self> {
        let mut names: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in fs::read_dir(log)? {
            let entry = entry?;
            names
                .entry(entry.file_name().to_string_lossy().into_owned())
                .or_default()
                .push(entry.path());
        }
        Ok(Self(names))
    }

    fn paths(&self, log: &Path, file: &FileName) -> Vec<PathBuf> {
        self.0.get(&*file.0).cloned().unwrap_or_else(|| vec![log.join(&*file.0)])
    }
}

/// Joins parts that touch each other. The reason of the first one is kept.
fn joined(parts: &[(Range<u64>, String)]) -> Vec<(Range<u64>, String)> {
    let mut sorted = parts.to_vec();
    sorted.sort_by_key(|(part, _)| part.start);
    let mut joined: Vec<(Range<u64>, String)> = Vec::new();
    for (part, why) in sorted {
        match joined.last_mut() {
            Some((last, _)) if part.start <= last.end => last.end = last.end.max(part.end),
            _ => joined.push((part, why)),
        }
    }
    joined
}

/// Reads bytes of a file. Returns fewer if the file ends there.
fn read(path: &Path, offset: u64, len: usize) -> Result<Vec<u8>, Refused> {
    let read = || {
        let file = File::open(path)?;
        let there = file.metadata()?.len().saturating_sub(offset);
        let mut bytes = vec![0; usize::try_from(there).map_or(len, |there| there.min(len))];
        file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    };
    read().map_err(messages::about(path))
}

/// The offset after the file's last byte that is not zero. Only bytes at `from` or later count;
/// `from` if there is none.
fn end_of_bytes(path: &Path, from: u64) -> Result<u64, Refused> {
    let (mut at, mut end) = (from, from);
    loop {
        let piece = read(path, at, PIECE_BYTES)?;
        if piece.is_empty() {
            return Ok(end);
        }
        if let Some(last) = piece.iter().rposition(|byte| *byte != 0) {
            end = at + last as u64 + 1;
        }
        at += piece.len() as u64;
    }
}
