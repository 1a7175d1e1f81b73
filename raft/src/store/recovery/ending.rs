//! The last steps of a recovery, after everything was read. They repair the end of the log, and
//! write again the data that may be in the page cache only.
//!
//! ```text
//! the newest segment holds -+- no frame -> the segment is made anew under its name, the one before it sealed
//!                           |
//!                           +- frames   -> a backup of the last one, zeros behind it, that frame once more, the backup goes
//! ```
//!
//! Not here: the reasons (see the doc of [`super`]), the bytes of a backup ([`super::backup`]).

use std::collections::VecDeque;

use bytes::Bytes;

use super::backup::{Backup, Says};
use super::chain::Link;
use super::last_frame::{LastFrame, State};
use super::tail::{Suspect, Tail};
use super::{Next, Recovery, RecoveryPhase};
use crate::entry::Persist;
use crate::process::DiskOp;
use crate::store::format::SegmentId;
use crate::store::names::Owner;
use crate::store::places::Place;
use crate::store::reader::Step;
use crate::store::rereads::{BadRead, Condition, Rereads};
use crate::store::segments::{self, zeros};
use crate::store::snapshot::{aside_name, file_name};
use crate::store::writer::FrameWriter;
use crate::store::{SECTOR, StoreError};
use crate::types::LogId;

/// The smallest number of bytes that shows whether a file is a backup.
pub(super) const BACKUP_BYTES_MIN: u64 = 2 * SECTOR;

impl Recovery {
    /// Returns whether everything was read and decided. The next operation is then the first
    /// change.
    pub(super) const fn is_decided(&self) -> bool {
        matches!(self.phase, RecoveryPhase::Repairing { .. })
    }

    /// Continues with the other files, because the segments were read to their end.
    pub(super) fn end(&mut self, tail: Tail) -> Result<Next, StoreError> {
        self.look_for_backup(tail, 0, BACKUP_BYTES_MIN)
    }

    /// Reads `asked` bytes of the unfinished file at `at`, or the beginning of the next one if that
    /// file is shorter. Decides after all files were read.
    pub(super) fn look_for_backup(
        &mut self,
        tail: Tail,
        mut at: usize,
        mut asked: u64,
    ) -> Result<Next, StoreError> {
        while !self.knows_backups
            && let Some((file, bytes)) = self.folder.unfinished.get(at)
        {
            if *bytes >= asked {
                let read = DiskOp::Read { file: file.clone(), offset: 0, len: asked };
                self.phase = RecoveryPhase::ReadingBackup { tail, at, asked };
                return Ok(Next::only(read));
            }
            (at, asked) = (at + 1, BACKUP_BYTES_MIN);
        }
        self.knows_backups = true;
        if tail.is_followed && !self.was_erasing(&tail) {
            self.judge_followed(tail)
        } else {
            self.decide(&tail)
        }
    }

    /// Returns whether a recovery was writing zeros over the suspect when the power failed. Then
    /// torn zeros are after it.
    fn was_erasing(&self, tail: &Tail) -> bool {
        // `TornTailKept` never erases, and knows nothing of it.
        mutant!(self.options, TornTailKept, return false);
        let Some((last, boot)) = self.last_frame.as_ref().zip(tail.written_by) else {
            return false;
        };
        self.backups.iter().any(|backup| backup.erases(&last.place.cursor, boot))
    }

    pub(super) fn read_backup(
        &mut self,
        tail: Tail,
        at: usize,
        asked: u64,
        bytes: &Bytes,
    ) -> Result<Next, StoreError> {
        let file = &self.folder.unfinished[at].0;
        let found = bytes.len() as u64;
        if found != asked {
            return Err(StoreError::ShortRead {
                file: file.clone(),
                offset: 0,
                found,
                expected: asked,
            });
        }
        let backup = match Backup::read(file, bytes, &self.chain.current().header) {
            Says::Needs(needed) => return self.look_for_backup(tail, at, needed),
            Says::Holds(backup) => Some(backup),
            Says::Nothing => None,
        };

        // A power loss may have torn an acknowledged frame while a start wrote it again. Its backup
        // is then the only copy.
        let may_be_only_copy =
            tail.end > self.reader.offset() && matches!(Owner::of(file), Owner::Unfinished(_));
        if may_be_only_copy && backup.as_ref().is_none_or(|backup| backup.is_damaged) {
            match self.rereads.judge(BadRead::wrong(bytes)) {
                None => return self.look_for_backup(tail, at, asked),
                Some(Condition::Unreadable(error)) => {
                    return Err(StoreError::Disk { doing: "reading the log", error });
                }
                Some(Condition::Damaged) => {}
            }
        }

        self.backups.extend(backup);
        self.rereads = Rereads::default();
        self.look_for_backup(tail, at + 1, BACKUP_BYTES_MIN)
    }

    /// Decides on the changes, after everything was read. Nothing was changed before this step, and
    /// nothing is refused after it.
    fn decide(&mut self, tail: &Tail) -> Result<Next, StoreError> {
        self.take_vouched(tail)?;
        self.take_backup()?;
        let newest = self.listed_now().file.clone();
        if let Some(missing) = self.replay.sealed {
            return Err(StoreError::MissingSegment {
                file: newest,
                what: "is followed by",
                missing,
            });
        }

        if !self.replay.is_complete() {
            let Link { listed, header } = &self.chain.links()[0];
            return Err(StoreError::MissingSegment {
                file: listed.file.clone(),
                what: "follows",
                missing: header.previous,
            });
        }

        self.torn_end = tail.end;
        self.torn_bytes = tail.end.saturating_sub(self.reader.offset());
        match &mut self.last_frame {
            Some(LastFrame { state: State::NeedsWitness, .. }) => self.add_witness(),
            Some(LastFrame { state: State::Damaged, .. }) | None => {}
            Some(last) => last.restore_stamps(),
        }
        mutant!(self.options, RecoveryOnlySyncs, {
            let ops = self.changes();
            return Ok(self.repair(ops));
        });
        let ops = match &self.last_frame {
            Some(last) => self.renew_end(last),
            None => self.renew_segment(),
        };
        Ok(self.repair(ops))
    }

    /// Replays a frame with a damaged payload if a backup holds the frame after it. That proves
    /// that the damaged frame was synced.
    fn take_vouched(&mut self, tail: &Tail) -> Result<(), StoreError> {
        if let Suspect::Payload(frame) = &tail.suspect
            && self.backups.iter().any(|backup| backup.vouches_for(frame))
        {
            self.reader.skip(frame);
            self.replay(frame.clone())?;
        }
        Ok(())
    }

    /// Replays the frame that a recovery was writing again when the power failed. Returns whether
    /// there is one.
    pub(super) fn take_backup(&mut self) -> Result<bool, StoreError> {
        let here = self.reader.cursor();
        // A power loss may bring back an older backup of the same frame, which has rotted since.
        let fitting = self.backups.iter().filter(|backup| backup.is_of(&here));
        let Some(backup) = fitting.min_by_key(|backup| backup.is_damaged) else { return Ok(false) };
        let bytes = backup.frame.clone();
        match self.read_frame(&bytes) {
            Step::Complete(frame) => self.replay(frame)?,
            Step::Damaged(frame) => {
                self.reader.skip(&frame);
                self.replay(frame)?;
            }
            Step::Invalid(_) | Step::Incomplete { .. } => unreachable!("a backup holds a frame"),
        }
        self.last_frame = self.last_frame.take().map(|last| LastFrame::missing(last.place, bytes));
        Ok(true)
    }

    /// Adds a witness after the last frame. That frame cannot prove by itself that it was synced,
    /// and the data that proves it will be overwritten.
    fn add_witness(&mut self) {
        let cursor = self.reader.cursor();
        let state = [Persist::HardState(self.replay.hard_state)];
        let bytes =
            FrameWriter::default().encode(&mut self.reader.cursor(), self.last_io, state.iter());
        let is_read = matches!(self.reader.next(&bytes), Step::Complete(_));
        assert!(is_read, "what was just encoded is intact");
        let place = Place { segment: self.listed_now().segment, cursor, len: bytes.len() as u64 };
        self.last_frame = Some(LastFrame::missing(place, bytes));
    }

    /// The operations that change the content of the folder. They would be enough if no sync had
    /// ever failed.
    pub(super) fn changes(&self) -> VecDeque<DiskOp> {
        let file = || self.listed_now().file.clone();
        // A backup may be removed once its frame is durable elsewhere.
        let is_missing = matches!(self.last_frame, Some(LastFrame { state: State::Missing, .. }));
        let kept = if is_missing { &self.backups[..] } else { &[] };
        let mut ops = self.removals(kept);
        ops.extend(self.folder.aside.iter().copied().map(bring_back));

        // This comes first, because a seal must not be durable before the name of the segment that
        // it refers to.
        ops.push_back(DiskOp::SyncDir);
        match &self.last_frame {
            None => ops.extend(self.seal()),
            Some(last @ LastFrame { state: State::Missing | State::Unstamped, .. }) => {
                ops.push_back(last.write_sync(file()))
            }
            Some(_) => {}
        }

        ops.extend(self.zeros_to(self.torn_end));
        ops.push_back(DiskOp::Sync { file: file() });
        ops
    }

    /// Makes the newest segment anew, because it holds no frame yet, and seals the one before it
    /// again. The seal must not be durable before the name of the segment that it refers to.
    fn renew_segment(&self) -> VecDeque<DiskOp> {
        let Link { listed, header } = self.chain.current();
        let mut ops = self.removals(&[]);
        ops.extend(self.renew_snapshots());
        ops.extend(segments::make_of(header, &listed.file, listed.bytes));
        ops.extend(self.seal());
        ops
    }

    /// Writes the last frame again, and zeros after it.
    fn renew_end(&self, last: &LastFrame) -> VecDeque<DiskOp> {
        let Link { listed, header } = self.chain.current();
        let (place, offset, bytes) = (last.place, last.place.cursor.offset, || last.bytes.clone());
        let file = || listed.file.clone();
        // Zeros in the page cache may hide other data. The backups tell how far earlier recoveries
        // began to write zeros. One sector is always in doubt, because a failed batch is erased by
        // its first sector.
        let begun = self
            .backups
            .iter()
            .filter(|backup| backup.is_of(&place.cursor))
            .map(|backup| backup.zeros_to);
        let zeros_to =
            begun.chain([self.torn_end, offset + place.len + SECTOR]).max().unwrap_or_default();
        let zeros_to = zeros_to.next_multiple_of(SECTOR).min(listed.bytes);

        let id = self.free_id(header.segment);
        let backup = Backup::new(id, &place.cursor, bytes(), zeros_to);
        let mut ops = self.removals(&self.backups);
        ops.extend(backup.make(id, header));
        ops.extend(self.renew_snapshots());
        ops.push_back(DiskOp::SyncDir);
        if last.state == State::Missing {
            ops.push_back(last.write_sync(file()));
        }
        let zeros = self.zeros_to(zeros_to);
        if !zeros.is_empty() {
            ops.extend(zeros.into_iter().chain([DiskOp::Sync { file: file() }]));
        }
        // Damaged bytes were read from the disk, so none of them are in doubt. Writing them again
        // would confirm the damage.
        if matches!(last.state, State::Intact | State::Unstamped) {
            // A plain write goes through the page cache, whose pages are in doubt.
            ops.extend([
                DiskOp::Write { file: file(), offset, bytes: bytes() },
                DiskOp::Sync { file: file() },
            ]);
        }
        ops.extend(
            self.backups
                .iter()
                .chain([&backup])
                .map(|backup| DiskOp::Remove { file: backup.file.clone() }),
        );
        ops
    }

    /// Names the snapshots anew whose names may not be durable. A sync of the folder must follow.
    ///
    /// The name of the snapshot that the log names is durable, unless a database had that state
    /// first. Older ones can be spared. After a crash between the two renames, the next boot does
    /// the second one.
    fn renew_snapshots(&self) -> impl Iterator<Item = DiskOp> {
        let certain = self.replay.published.as_ref().map(|(_, header)| header.last);
        let all = self.folder.snapshots.iter().map(|(last, _)| *last);
        let doubtful =
            all.filter(move |last| Some(*last) > certain && !self.folder.aside.contains(last));
        let renewed = doubtful.flat_map(|last| {
            [DiskOp::Rename { from: file_name(last), to: aside_name(last) }, bring_back(last)]
        });
        self.folder.aside.iter().copied().map(bring_back).chain(renewed)
    }

    /// Overwrites everything between the log's end and `end`. The file is not truncated, because
    /// that would release reserved space.
    fn zeros_to(&self, end: u64) -> Vec<DiskOp> {
        mutant!(self.options, TornTailKept, return Vec::new());
        let from = self.reader.offset();
        zeros(&self.listed_now().file, from, end.saturating_sub(from)).collect()
    }

    /// Seals the segment before the newest one.
    fn seal(&self) -> Option<DiskOp> {
        let next = self.listed_now().segment.unique;
        let (file, end) = self.before.as_ref()?;
        let bytes = FrameWriter::default().encode_seal(*end, self.last_io, next);
        Some(DiskOp::WriteSync { file: file.clone(), offset: end.offset, bytes })
    }

    /// The removal of all files that a crash has left beside the chain, except the backups in
    /// `but`.
    pub(super) fn removals(&self, but: &[Backup]) -> VecDeque<DiskOp> {
        let left = self.folder.segments.iter().map(|listed| &listed.file);
        let unfinished = self.folder.unfinished.iter().map(|(file, _)| file);
        let unfinished = unfinished.filter(|file| but.iter().all(|backup| backup.file != **file));
        left.chain(unfinished).map(|file| DiskOp::Remove { file: file.clone() }).collect()
    }

    /// An id that gives a new file its name and belongs to no segment.
    fn free_id(&self, newest: SegmentId) -> SegmentId {
        let id = |unique| SegmentId { unique, ..newest };
        let is_free = |id: &SegmentId| {
            self.folder.unfinished.iter().all(|(file, _)| *file != id.unfinished_name())
        };
        (self.unique..)
            .map(id)
            .find(is_free)
            .expect("a folder has fewer files than there are numbers")
    }
}

/// Gives a snapshot that was moved aside its name again.
fn bring_back(last: LogId) -> DiskOp {
    DiskOp::Rename { from: aside_name(last), to: file_name(last) }
}
