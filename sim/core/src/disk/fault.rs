//! Disk faults other than power loss: errors, a full device, lying syncs, misdirected operations
//! and bit rot.
//!
//! A lasting fault is registered under a number until it is cleared. Without active faults, an
//! operation pays only one comparison. The effect of a fault on an operation is reported as a
//! [`DiskAnomaly`], beside the result.
//!
//! Not here: the effects of lies and errors on a file (`file`), the limits of damage (`damage`).

use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::store::format::SegmentId;

use super::device::{Field, Issued};
use super::journal::Chances;
use super::tree::FileSystem;
use super::{Disk, Draw};
use crate::entropy::v1::{below, mix};

/// Kinds of operations that may fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kinds {
    /// Writes.
    pub write: bool,
    /// Syncs of files and of the folder, and the sync half of a [`DiskOp::WriteSync`].
    pub sync: bool,
    /// Reads and listings.
    pub read: bool,
    /// Creations, renames, removals, truncations and allocations.
    pub meta: bool,
}

impl Kinds {
    /// All of them.
    pub const ALL: Self = Self { write: true, sync: true, read: true, meta: true };

    /// As a word, for hashes.
    #[must_use]
    pub const fn bits(self) -> u64 {
        self.write as u64
            | (self.sync as u64) << 1
            | (self.read as u64) << 2
            | (self.meta as u64) << 3
    }
}

/// A disk fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskFault {
    /// The next operations of these kinds fail.
    Errors {
        /// The kinds of operations that fail.
        on: Kinds,
        /// The error that they return.
        error: DiskError,
        /// The number of operations that fail; all of them if absent.
        times: Option<u64>,
        /// Has no effect, because errors never damage promised data. The field exists because a
        /// plan may set it for every fault.
        outside_atlas: bool,
    },
    /// The device has little space left.
    Full {
        /// The number of bytes by which files may still grow.
        free_bytes: u64,
    },
    /// Syncs return Ok, but make nothing durable.
    Lying {
        /// True if the data that they promised may be lost.
        outside_atlas: bool,
    },
    /// The next operations hit a wrong place.
    Misdirect {
        /// The number of reads.
        reads: u64,
        /// The number of writes.
        writes: u64,
        /// True if they may damage the end of a log, so that the log seems to end elsewhere.
        outside_atlas: bool,
    },
    /// Operations complete in any order that respects their dependencies.
    Reorder,
    /// Bits on the medium flip, once.
    Rot {
        /// The key for the draws of this fault.
        key: u64,
        /// The number of bits.
        bits: u64,
        /// The part of each file in which bits may flip, in millionths of its data.
        within_ppm: (u32, u32),
        /// True if several bits may flip at the end of a log.
        outside_atlas: bool,
    },
    /// Bits in a part of one segment of a log flip, once.
    RotIn {
        /// The key for the draws of this fault.
        key: u64,
        /// The number of bits.
        bits: u64,
        /// The segment.
        segment: SegmentId,
        /// The first byte in which bits may flip, and the byte after the last one.
        bytes: (u64, u64),
        /// True if several bits may flip at the end of a log.
        outside_atlas: bool,
    },
    /// All files are deleted, once.
    Wipe,
    /// The disk is replaced by a new, empty one, once. Nobody expects the data of the old one on
    /// it.
    Replace,
    /// The node starts with another folder or other settings than it had. This only reports it: the
    /// run has made the change.
    Slip(SlipKind),
}

/// A mistake of an operator or a drive, which the node itself cannot see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SlipKind {
    /// The log lacks its last batch.
    LostTail,
    /// The folder is an older copy.
    Backup,
    /// The folder is empty, and the settings let a log begin there.
    EmptyFolder,
    /// A clone replaces the machine.
    Clone,
    /// The original replaces its clone.
    Original,
    /// The settings name other first members.
    FirstMembers,
}

impl DiskFault {
    /// True if the fault stays until it is cleared. The others happen once.
    pub(crate) const fn lasts(&self) -> bool {
        match self {
            Self::Errors { .. }
            | Self::Full { .. }
            | Self::Lying { .. }
            | Self::Misdirect { .. }
            | Self::Reorder => true,
            Self::Rot { .. } | Self::RotIn { .. } | Self::Wipe | Self::Replace | Self::Slip(_) => {
                false
            }
        }
    }
}

/// The outcome of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultOutcome {
    /// The fault is active, or it happened.
    Done,
    /// The fault had no effect.
    Nothing,
    /// Some bits flipped. Others were spared, because the atlas forbids their damage.
    Rotted {
        /// The number of flipped bits.
        flipped: u64,
        /// The number of spared bits.
        spared: u64,
    },
    /// The atlas forbids the fault.
    Suppressed,
}

/// The effect of a fault on one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAnomaly {
    /// The operation failed because of a [`DiskFault::Errors`].
    Failed(DiskError),
    /// The device had no room for it.
    NoRoom,
    /// The operation returned Ok, but made nothing durable.
    Lied,
    /// The operation read from a wrong place.
    ReadAstray,
    /// The operation wrote to a wrong place.
    WroteAstray,
    /// The operation would have been misdirected, but the atlas forbids it.
    Spared,
    /// The operation completed before an operation that was issued earlier.
    OutOfOrder,
}

/// The lasting disk faults that are active.
#[derive(Clone, Debug, Default)]
pub(super) struct InForce(Vec<(u32, DiskFault)>);

impl InForce {
    #[inline]
    pub(super) fn is_calm(&self) -> bool {
        self.0.is_empty()
    }

    /// Begins a fault. The free space of a [`DiskFault::Full`] is kept as that of the empty device,
    /// so that it stays the same.
    pub(super) fn begin(&mut self, id: u32, mut fault: DiskFault, used_bytes: u64) {
        if let DiskFault::Full { free_bytes } = &mut fault {
            *free_bytes = free_bytes.saturating_add(used_bytes);
        }
        self.0.push((id, fault));
    }

    pub(super) fn end(&mut self, id: u32) -> bool {
        let before = self.0.len();
        self.0.retain(|(other, _)| *other != id);
        self.0.len() < before
    }

    pub(super) fn reorders(&self) -> bool {
        self.0.iter().any(|(_, fault)| *fault == DiskFault::Reorder)
    }

    /// The total size of files that the strictest [`DiskFault::Full`] allows.
    pub(super) fn capacity_bytes(&self) -> Option<u64> {
        let free = |(_, fault): &(u32, DiskFault)| {
            if let DiskFault::Full { free_bytes } = fault { Some(*free_bytes) } else { None }
        };
        self.0.iter().filter_map(free).min()
    }

    fn lies(&self) -> Option<bool> {
        let lies = |fault: &DiskFault| {
            if let DiskFault::Lying { outside_atlas } = fault { Some(*outside_atlas) } else { None }
        };
        self.0.iter().filter_map(|(_, fault)| lies(fault)).reduce(|one, other| one && other)
    }

    /// The error of the first active fault that hits one of these kinds. Counts the hit.
    fn fails(&mut self, kinds: Kinds) -> Option<DiskError> {
        self.0.iter_mut().find_map(|(_, fault)| {
            let DiskFault::Errors { on, error, times, .. } = fault else { return None };
            let left = times.is_none_or(|times| times > 0);
            if !left || on.bits() & kinds.bits() == 0 {
                return None;
            }
            *times = times.map(|times| times - 1);
            Some(*error)
        })
    }

    /// The number of reads or writes that are still to be misdirected, and the fault's
    /// `outside_atlas`.
    fn astray(&mut self, is_read: bool) -> Option<(&mut u64, bool)> {
        self.0.iter_mut().find_map(|(_, fault)| {
            let DiskFault::Misdirect { reads, writes, outside_atlas } = fault else { return None };
            let left = if is_read { reads } else { writes };
            (*left > 0).then_some((left, *outside_atlas))
        })
    }
}

/// The result of an operation under faults, and its anomaly.
pub(super) type Suffered = (Result<DiskReply, DiskError>, Option<DiskAnomaly>);

impl Disk {
    /// Executes an operation while faults are active.
    pub(super) fn suffer(
        &mut self,
        issued: &mut Issued,
        faults: &mut InForce,
        draw: &Draw<'_>,
    ) -> Suffered {
        if let Some(error) = faults.fails(first_kind(&issued.what)) {
            self.fail(issued, draw);
            return (Err(error), Some(DiskAnomaly::Failed(error)));
        }
        if let DiskOp::WriteSync { .. } = &issued.what
            && let Some(error) = faults.fails(Kinds { sync: true, ..Kinds::default() })
        {
            return self.fail_half(issued, error, draw);
        }
        if let Some(ended) = self.go_astray(issued, faults, draw) {
            return ended;
        }
        if let Some(outside_atlas) = faults.lies()
            && issued.what.is_sync()
        {
            return self.lie(issued, outside_atlas);
        }

        let (what, stamp) = (issued.what.clone(), issued.stamp);
        let result = self.execute_taking(&mut issued.what, stamp);
        let is_full = result == Err(DiskError::NoSpace);
        if is_full {
            self.write_in_part(&what, issued, draw);
        }
        (result, is_full.then_some(DiskAnomaly::NoRoom))
    }

    /// Executes the write half of a [`DiskOp::WriteSync`], and lets its sync half fail.
    fn fail_half(&mut self, issued: &Issued, error: DiskError, draw: &Draw<'_>) -> Suffered {
        let DiskOp::WriteSync { file, offset, bytes } = &issued.what else {
            return (Err(error), None);
        };
        let mut write = DiskOp::Write { file: file.clone(), offset: *offset, bytes: bytes.clone() };
        let written = self.execute_taking(&mut write, issued.stamp);
        if written.is_err() {
            return (written, Some(DiskAnomaly::NoRoom));
        }
        self.forget(file, issued, draw);
        (Err(error), Some(DiskAnomaly::Failed(error)))
    }

    /// Applies the partial effects of a failed operation.
    fn fail(&mut self, issued: &Issued, draw: &Draw<'_>) {
        match &issued.what {
            DiskOp::Sync { file } => self.forget(file, issued, draw),
            DiskOp::SyncDir if self.mount.is_none() => self.folder.sync_failing(draw),
            DiskOp::Write { .. } | DiskOp::WriteSync { .. } => {
                self.write_in_part(&issued.what, issued, draw)
            }
            _ => {}
        }
    }

    /// Applies the effects of a failed sync to a file.
    fn forget(&mut self, file: &FileName, issued: &Issued, draw: &Draw<'_>) {
        if let Some(salt) = self.journal_salt() {
            return self.fail_with_journal(file, &Chances { kept_ppm: 250_000, salt, draw });
        }
        if self.abstract_model().is_some_and(FileSystem::is_ordered) {
            return;
        }
        let reverts = draw(issued.stamp, 0, Field::Reverts) & 1 == 1;
        if let Ok(file) = self.file_mut(file) {
            file.sync_failing(reverts, draw);
        }
    }

    /// Writes a drawn part of the bytes of a failed write into the page cache, if there is room.
    fn write_in_part(&mut self, what: &DiskOp, issued: &Issued, draw: &Draw<'_>) {
        let (DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes }) =
            what
        else {
            return;
        };
        // A program is told of a short write instead.
        if self.mount.is_some() {
            return;
        }
        let kept = below(draw(issued.stamp, 0, Field::FailedWrite), bytes.len() as u64);
        let part = bytes.slice(..usize::try_from(kept).unwrap_or(0));
        let mut write = DiskOp::Write { file: file.clone(), offset: *offset, bytes: part };
        // If the part does not fit, nothing is written.
        let _ = self.execute_taking(&mut write, issued.stamp);
    }

    fn go_astray(
        &mut self,
        issued: &mut Issued,
        faults: &mut InForce,
        draw: &Draw<'_>,
    ) -> Option<Suffered> {
        match &issued.what {
            DiskOp::Read { file, offset, len } => {
                let (left, outside_atlas) = faults.astray(true)?;
                let wrong =
                    self.read_astray((file, *offset, *len), issued.stamp, outside_atlas, draw)?;
                *left -= 1;
                Some((Ok(DiskReply::Bytes(wrong)), Some(DiskAnomaly::ReadAstray)))
            }
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
                let (left, outside_atlas) = faults.astray(false)?;
                match self.write_astray((file, *offset, bytes), issued.stamp, outside_atlas, draw) {
                    Ok(true) => {
                        *left -= 1;
                        if let DiskOp::WriteSync { file, .. } = &issued.what
                            && let Ok(file) = self.file_mut(file)
                        {
                            self.synced_from = file.sync();
                        }
                        Some((Ok(DiskReply::Done), Some(DiskAnomaly::WroteAstray)))
                    }
                    Ok(false) => {
                        let result = self.execute_taking(&mut issued.what, issued.stamp);
                        let anomaly =
                            if result.is_err() { DiskAnomaly::NoRoom } else { DiskAnomaly::Spared };
                        Some((result, Some(anomaly)))
                    }
                    Err(error) => Some((Err(error), Some(DiskAnomaly::NoRoom))),
                }
            }
            _ => None,
        }
    }

    fn lie(&mut self, issued: &mut Issued, outside_atlas: bool) -> Suffered {
        if let DiskOp::WriteSync { file, offset, bytes } = &mut issued.what {
            let mut write =
                DiskOp::Write { file: file.clone(), offset: *offset, bytes: std::mem::take(bytes) };
            if let Err(error) = self.execute_taking(&mut write, issued.stamp) {
                return (Err(error), Some(DiskAnomaly::NoRoom));
            }
        }
        match issued.what.synced_file().map(|file| self.file_mut(file)) {
            Some(Ok(file)) => self.synced_from = file.sync_lying(outside_atlas),
            Some(Err(error)) => return (Err(error), None),
            None => self.folder.sync_lying(outside_atlas),
        }
        (Ok(DiskReply::Done), Some(DiskAnomaly::Lied))
    }

    /// Applies a fault that happens only once.
    pub(super) fn befall(&mut self, disk_key: u64, fault: DiskFault) -> FaultOutcome {
        match fault {
            DiskFault::Rot { key, bits, within_ppm, outside_atlas } => {
                let draw = |n: u64| mix(disk_key, key, n, 0, Field::Rot as u64);
                self.rot(bits, |disk| disk.spans(within_ppm).collect(), outside_atlas, draw)
            }
            DiskFault::RotIn { key, bits, segment, bytes, outside_atlas } => {
                let draw = |n: u64| mix(disk_key, key, n, 0, Field::Rot as u64);
                self.rot(
                    bits,
                    |disk| disk.span_in(&segment.file_name(), bytes).into_iter().collect(),
                    outside_atlas,
                    draw,
                )
            }
            DiskFault::Wipe => {
                self.wipe();
                if self.is_wiped() { FaultOutcome::Done } else { FaultOutcome::Nothing }
            }
            DiskFault::Replace => {
                *self = Self { capacity_bytes: self.capacity_bytes, ..Self::default() };
                FaultOutcome::Done
            }
            DiskFault::Errors { .. }
            | DiskFault::Full { .. }
            | DiskFault::Lying { .. }
            | DiskFault::Misdirect { .. }
            | DiskFault::Reorder
            | DiskFault::Slip(_) => FaultOutcome::Done,
        }
    }
}

/// The kind of an operation. A [`DiskOp::WriteSync`] has the kind of its write half.
const fn first_kind(op: &DiskOp) -> Kinds {
    let none = Kinds { write: false, sync: false, read: false, meta: false };
    match op {
        DiskOp::Write { .. } | DiskOp::WriteSync { .. } => Kinds { write: true, ..none },
        DiskOp::Sync { .. } | DiskOp::SyncDir => Kinds { sync: true, ..none },
        DiskOp::Read { .. } | DiskOp::List => Kinds { read: true, ..none },
        DiskOp::Create { .. }
        | DiskOp::Rename { .. }
        | DiskOp::Remove { .. }
        | DiskOp::Truncate { .. }
        | DiskOp::Allocate { .. } => Kinds { meta: true, ..none },
    }
}
