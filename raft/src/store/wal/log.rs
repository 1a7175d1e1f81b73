//! A recovered log: its queue, the write in flight, and its files.
//!
//! Decides on the next operation and handles the completion of one. Not here: the ids of
//! operations, the boot ([`super`]).

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;

use super::BATCH_BYTES;
use super::zeroing::Zeroing;
use crate::entry::{HardState, Persist};
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::store::fetch::Fetch;
use crate::store::format::{
    Cursor, FileHeader, RECORD_HEADER_BYTES, SECTOR_BYTES, SegmentId, frame_bytes,
};
use crate::store::payload_repair::Repairs;
use crate::store::places::{Place, Places};
use crate::store::recovery::Open;
use crate::store::segments::{self, Segments, zeros};
use crate::store::writer::{FrameWriter, body_bytes_at_most};
use crate::store::{Options, Recovered, SECTOR, StoreError, StoreEvent, payload_repair};
use crate::types::{BootNumber, IoId, LogId, LogIndex};

#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) closed: Segments,
    pub(super) places: Places,
    pub(super) fetch: Fetch,
    segment: SegmentId,
    pub(super) file: FileName,
    cursor: Cursor,
    zeroing: Zeroing,
    /// Unique id of the next segment that this boot makes.
    unique: u64,
    /// The log's state after all written frames.
    written: Written,
    /// The last id and the last index that were queued.
    queued: (IoId, LogIndex),
    pub(super) queue: Vec<(IoId, Item)>,
    pub(super) task: Option<Task>,
    writer: FrameWriter,
    /// Set while payloads that the disk has lost are being written.
    pub(super) repairs: Option<Box<Repairs>>,
    /// True if another segment must begin, although this one has room.
    pub(super) must_close: bool,
    /// True if batches wait while they need another segment.
    pub(super) holds_rotation: bool,
    /// True if batches also wait when the disk has no room for that segment. Otherwise the store
    /// fails.
    pub(super) waits_for_room: bool,
    pub(super) lacks_room: bool,
    /// The segment that names the newest snapshot.
    published: Option<SegmentId>,
}

#[derive(Clone, Copy, Debug)]
struct Written {
    io: IoId,
    hard_state: HardState,
    purged: LogId,
    last: LogIndex,
}

/// A value in the stream.
#[derive(Clone, Debug)]
pub(in crate::store) enum Item {
    Persist(Persist),
    /// A purge, with the first record of the snapshot that covers the removed entries, if it is
    /// known.
    Purge {
        through: LogId,
        snapshot: Bytes,
    },
}

/// The task that the operation in flight belongs to.
#[derive(Clone, Debug)]
pub(super) enum Task {
    /// A frame: the last id that it covers, and its offset.
    Batch { io: IoId, offset: u64 },
    /// Several operations in a fixed order.
    Chore { rest: VecDeque<DiskOp>, then: Then },
}

#[derive(Clone, Debug)]
pub(super) enum Then {
    /// A segment was made, and the one before it sealed.
    Rotated { header: FileHeader, file: FileName },
    /// The segment was zeroed up to `end`.
    Zeroed { end: u64 },
    /// A segment without room was removed before it had its name.
    Refused,
    /// Old segments were removed.
    Reclaimed,
    /// An unacknowledged frame was erased, as far as that is possible. The store fails with this
    /// error.
    Fail(StoreError),
}

/// The event and the next operation after the end of an operation.
pub(super) type Done = (Option<StoreEvent>, Option<DiskOp>);

impl Log {
    pub(super) fn new(boot: BootNumber, open: Open) -> (Self, Recovered) {
        let Open {
            recovered,
            closed,
            places,
            segment,
            reserved_bytes,
            file,
            cursor,
            last,
            published,
        } = open;

        let io = IoId { boot, seq: 0 };
        let log = Self {
            closed,
            places,
            fetch: Fetch::default(),
            segment,
            file,
            cursor,
            zeroing: Zeroing::new(reserved_bytes),
            unique: SegmentId::first_unique(boot).max(segment.unique.saturating_add(1)),
            written: Written {
                io,
                hard_state: recovered.hard_state,
                purged: recovered.purged,
                last,
            },
            queued: (io, last),
            queue: Vec::new(),
            task: None,
            writer: FrameWriter::default(),
            repairs: None,
            must_close: false,
            holds_rotation: false,
            waits_for_room: false,
            lacks_room: false,
            published,
        };
        (log, recovered)
    }

    #[cfg(feature = "mutants")]
    pub(super) fn forgetting_truncations(mut self) -> Self {
        self.writer.forgets_truncations = true;
        self
    }

    #[cfg(feature = "mutants")]
    fn write_without_sync(&mut self, count: usize, options: &Options) -> DiskOp {
        let mut batch = self.queue[..count].iter();
        let has_hard_state =
            batch.any(|(_, item)| matches!(item, Item::Persist(Persist::HardState(_))));
        let write = self.write_batch(count);
        crate::store::mutants::write(write, options, has_hard_state, self.cursor.offset)
    }

    #[inline(always)]
    pub(super) fn note_queued(&mut self, id: IoId, item: &Item) {
        let (before, mut last) = self.queued;
        assert!(id > before, "ids ascend: {id} came after {before}");
        match item {
            Item::Persist(Persist::HardState(_)) => {}
            Item::Persist(Persist::Truncate { last: end }) => last = last.min(*end),
            Item::Persist(Persist::Append(entries)) => {
                for entry in entries.iter() {
                    assert_eq!(entry.id.index, last.next(), "entries follow each other");
                    last = entry.id.index;
                }
            }
            Item::Purge { through, .. } => last = last.max(through.index),
        }
        self.queued = (id, last);
    }

    /// The end of the last segment's content.
    pub(super) const fn end(&self) -> u64 {
        self.cursor.offset
    }

    /// The number of durable batches since the log began. Frames are numbered from 1.
    pub(super) const fn batches(&self) -> u64 {
        let is_open =
            matches!(self.task, Some(Task::Batch { .. } | Task::Chore { then: Then::Fail(_), .. }));
        self.cursor.sequence.saturating_sub(1 + is_open as u64)
    }

    /// The last purged index and the last index, after all written frames.
    pub(super) const fn written_entries(&self) -> (LogIndex, LogIndex) {
        (self.written.purged.index, self.written.last)
    }

    pub(super) fn purged_segments(&self) -> usize {
        self.closed.purged(self.written.purged.index)
    }

    /// Returns whether an operation may have to begin. It is a cheap test, because most inputs
    /// write nothing or find a write in flight.
    #[inline]
    pub(super) fn has_work(&self) -> bool {
        let may_write = !self.queue.is_empty()
            || self.must_close
            || self.closed.has_purged(self.written.purged.index);
        self.task.is_none() && may_write || self.fetch.is_wanted() || self.repairs.is_some()
    }

    /// The next operation, if there is something to do. No other write may be in flight.
    pub(super) fn next(&mut self, options: &Options) -> Option<DiskOp> {
        debug_assert!(self.task.is_none(), "one operation at a time");

        // All written data is durable now, so purged segments may be removed, unless one of them is
        // in use. Reads of other segments do not count, because they may follow each other without
        // a break.
        let purged = self.written.purged.index;
        let is_read = || self.fetch.file().is_some_and(|file| self.closed.is_purged(&file, purged));
        if self.closed.has_purged(purged) && !is_read() && !self.is_repairing() {
            return self.reclaim();
        }

        // The first sector is the header. A segment without frames is never rotated, or a large
        // frame would fit into none.
        let has_frames = self.cursor.offset > SECTOR;
        if std::mem::take(&mut self.must_close) && has_frames {
            return self.rotate(SECTOR, options);
        }
        if self.queue.is_empty() {
            return None;
        }

        // Group commit: the values that were queued during the last write share one frame and one
        // fsync.
        let (count, bytes_max) = self.measure_batch(options);
        let end = self.cursor.offset + bytes_max + SECTOR; // with room for a seal
        if end > options.segment_bytes && has_frames {
            return if self.holds_rotation { None } else { self.rotate(bytes_max, options) };
        }

        let frame = self.cursor.offset..self.cursor.offset + bytes_max;
        if let Some(range) = self.zeroing.ahead_of(frame, options.zero_ahead_bytes) {
            return self.zero(range);
        }

        mutant!(
            options,
            EntriesNotSynced | LastFrameNotSynced,
            return Some(self.write_without_sync(count, options))
        );
        Some(self.write_batch(count))
    }

    fn is_repairing(&self) -> bool {
        self.repairs.as_ref().is_some_and(|repairs| repairs.is_in_flight())
    }

    /// The next operation that writes lost payloads, if none is in flight.
    pub(super) fn next_repair(&mut self, options: &Options) -> Option<DiskOp> {
        match self.repairs.as_mut()?.next(
            &self.places,
            &self.closed,
            self.segment,
            options.piece_bytes,
        ) {
            payload_repair::Next::Do(op) => Some(op),
            payload_repair::Next::Close => {
                self.must_close = true;
                None
            }
            payload_repair::Next::Nothing => {
                self.repairs.take_if(|repairs| repairs.is_done());
                None
            }
        }
    }

    /// The number of queued values in the next frame, at least one, and an upper bound of the
    /// frame's length.
    fn measure_batch(&self, options: &Options) -> (usize, u64) {
        // A frame that grows while its segment is made must still fit into the reserved room.
        let bytes_max = if self.waits_for_room {
            BATCH_BYTES.min(options.segment_bytes / 2)
        } else {
            BATCH_BYTES
        };

        let (mut count, mut body_bytes) = (0, 0);
        for (_, item) in &self.queue {
            // A purge has a frame of its own; it is rare.
            let Item::Persist(what) = item else { break };
            let with_it = body_bytes + body_bytes_at_most(what);
            if count > 0 && with_it > bytes_max {
                break;
            }
            (count, body_bytes) = (count + 1, with_it);
        }

        if let (0, Some((_, Item::Purge { snapshot, .. }))) = (count, self.queue.first()) {
            (count, body_bytes) = (1, (RECORD_HEADER_BYTES + snapshot.len()) as u64);
        }
        (count, frame_bytes(usize::try_from(body_bytes).unwrap_or(usize::MAX)) as u64)
    }

    fn write_batch(&mut self, count: usize) -> DiskOp {
        let io = self.queue[count - 1].0;
        let at = self.cursor;
        let offset = at.offset;
        let bytes = if let Item::Purge { through, snapshot } = &self.queue[0].1 {
            (self.written.purged, self.written.last) =
                (*through, self.written.last.max(through.index));
            self.published = (!snapshot.is_empty()).then_some(self.segment);
            self.places.purge(through.index);
            self.writer.encode_publication(&mut self.cursor, io, *through, snapshot)
        } else {
            let persisted = self.queue[..count].iter().filter_map(|(_, item)| match item {
                Item::Persist(what) => Some(what),
                Item::Purge { .. } => None,
            });
            persisted.clone().for_each(|what| note(what, &mut self.written, &mut self.closed));
            let bytes = self.writer.encode(&mut self.cursor, io, persisted.clone());
            self.places.note(
                Place { segment: self.segment, cursor: at, len: bytes.len() as u64 },
                persisted,
            );
            bytes
        };

        self.written.io = io;
        self.queue.drain(..count);
        assert!(
            !self.queue.is_empty() || self.written.last == self.queued.1,
            "the frames end where the queue ended"
        );
        self.task = Some(Task::Batch { io, offset });
        DiskOp::WriteSync { file: self.file.clone(), offset, bytes }
    }

    /// Removes the segments that hold only purged entries.
    #[cold]
    fn reclaim(&mut self) -> Option<DiskOp> {
        let gone =
            self.closed.take_purged(self.written.purged.index).map(|file| DiskOp::Remove { file });
        let ops = gone.chain([DiskOp::SyncDir]).collect();
        self.begin_chore(ops, Then::Reclaimed)
    }

    /// Writes zeros ahead of the next frame. Nothing else is being written, so a crash can only
    /// damage bytes after the durable frames.
    #[cold]
    fn zero(&mut self, range: Range<u64>) -> Option<DiskOp> {
        let Range { start, end } = range;
        // These are plain writes and one sync. A `WriteSync` might bypass the page cache, and then
        // each frame would have to read its block from the disk first.
        let sync = DiskOp::Sync { file: self.file.clone() };
        let ops = zeros(&self.file, start, end - start).chain([sync]).collect();
        self.begin_chore(ops, Then::Zeroed { end })
    }

    /// Makes the next segment, with room for a frame of `frame_bytes` bytes, and seals the current
    /// one.
    #[cold]
    fn rotate(&mut self, frame_bytes: u64, options: &Options) -> Option<DiskOp> {
        if self.lacks_room {
            return None;
        }
        let Written { io, hard_state, purged, last } = self.written;
        mutant!(options, SegmentForgetsVote, hard_state = HardState { vote: None, ..hard_state });
        let room = 2 * SECTOR + frame_bytes;
        let header = FileHeader {
            identity: options.identity,
            segment: SegmentId { base: last.next(), unique: self.unique },
            previous: self.segment.unique,
            chain: self.cursor.chain,
            sequence: self.cursor.sequence,
            hard_state,
            purged,
            file_bytes: if options.preallocate { options.segment_bytes.max(room) } else { 0 },
        };

        let seal = self.writer.encode_seal(self.cursor, io, self.unique);
        let file = header.segment.file_name();
        let mut ops = segments::make(&header, &file);
        ops.push_back(DiskOp::WriteSync {
            file: self.file.clone(),
            offset: self.cursor.offset,
            bytes: seal,
        });
        mutant!(
            options,
            SegmentNamedEarly | FolderNotSynced,
            ops = crate::store::mutants::make(ops, options)
        );
        self.begin_chore(ops, Then::Rotated { header, file })
    }

    fn begin_chore(&mut self, mut ops: VecDeque<DiskOp>, then: Then) -> Option<DiskOp> {
        let first = ops.pop_front();
        self.task = Some(Task::Chore { rest: ops, then });
        first
    }

    /// Handles the completion of a batch if it is durable now, as nearly every operation is.
    /// Returns the last id that it covers.
    #[inline(always)]
    pub(super) fn take_written(&mut self, result: &Result<DiskReply, DiskError>) -> Option<IoId> {
        let Some(Task::Batch { io, .. }) = self.task else { return None };
        matches!(result, Ok(DiskReply::Done)).then(|| {
            self.task = None;
            io
        })
    }

    /// Handles the completion of any other operation that is in flight.
    #[cold]
    pub(super) fn done(
        &mut self,
        result: &Result<DiskReply, DiskError>,
        options: &Options,
    ) -> Result<Done, StoreError> {
        let doing = self.doing();
        let result = match result {
            Ok(DiskReply::Done) => Ok(()),
            Ok(_) => Err(StoreError::UnexpectedReply { doing }),
            Err(error) => Err(StoreError::Disk { doing, error: *error }),
        };

        match (self.task.take().expect("an operation was under way"), result) {
            (Task::Batch { .. }, Ok(())) => unreachable!("a batch that was written was taken"),
            (Task::Batch { io, .. }, Err(_)) if mutant!(options, FailedAppendIgnored) => {
                Ok((Some(StoreEvent::Durable(io)), None))
            }
            (batch @ Task::Batch { .. }, Err(_)) if mutant!(options, FsyncRetried) => {
                self.task = Some(batch);
                Ok((None, Some(DiskOp::Sync { file: self.file.clone() })))
            }
            (Task::Batch { offset, .. }, Err(error)) => Ok((None, self.take_back(offset, error))),
            (
                Task::Chore { rest, then: Then::Rotated { .. } },
                Err(StoreError::Disk { error: DiskError::NoSpace, .. }),
            ) if self.waits_for_room
                && let Some(removal) = rest.iter().find_map(instead_of_rename) =>
            {
                Ok((None, self.begin_chore([removal].into(), Then::Refused)))
            }
            (
                Task::Chore { then: Then::Refused, .. },
                Err(StoreError::Disk { error: DiskError::NotFound, .. }),
            ) => {
                self.finish(Then::Refused);
                Ok((None, None))
            }
            // The store fails with this error, whether the frame could be erased or not.
            (Task::Chore { then: Then::Fail(error), .. }, _) | (Task::Chore { .. }, Err(error)) => {
                Err(error)
            }
            (Task::Chore { mut rest, then }, Ok(())) => match rest.pop_front() {
                Some(next) => {
                    self.task = Some(Task::Chore { rest, then });
                    Ok((None, Some(next)))
                }
                None => {
                    self.finish(then);
                    // The node flushes after an event. A chore has none, so the next operation
                    // starts here.
                    Ok((None, self.next(options)))
                }
            },
        }
    }

    /// Erases the header of a frame whose write failed. The frame may or may not be durable, and it
    /// was never acknowledged. Without the header, a process that starts on the same page cache
    /// neither finds the frame nor writes it again. After a power loss, the medium decides as
    /// always.
    fn take_back(&mut self, offset: u64, error: StoreError) -> Option<DiskOp> {
        let header = Bytes::from_static(&[0; SECTOR_BYTES]);
        let erase = DiskOp::Write { file: self.file.clone(), offset, bytes: header };
        self.begin_chore([erase].into(), Then::Fail(error))
    }

    fn finish(&mut self, then: Then) {
        match then {
            Then::Rotated { header, file } => {
                self.closed.close_at(
                    std::mem::replace(&mut self.file, file),
                    self.written.last,
                    self.cursor.offset,
                );
                if self.published == Some(self.segment) {
                    self.closed.keep_publication(self.written.purged.index);
                }
                self.segment = header.segment;
                self.cursor = Cursor::first(&header);
                self.zeroing = Zeroing::new(header.file_bytes);
                self.unique = self.unique.saturating_add(1);
            }
            Then::Zeroed { end } => self.zeroing.note_zeroed_to(end),
            Then::Refused => self.lacks_room = true,
            Then::Reclaimed | Then::Fail(_) => {}
        }
    }

    fn doing(&self) -> &'static str {
        match self.task {
            Some(Task::Batch { .. }) => "writing and syncing the log",
            Some(Task::Chore { then: Then::Rotated { .. } | Then::Refused, .. }) => {
                "making a segment"
            }
            Some(Task::Chore { then: Then::Zeroed { .. }, .. }) => "zeroing ahead of the log",
            Some(Task::Chore { then: Then::Reclaimed, .. }) => "removing old segments",
            Some(Task::Chore { then: Then::Fail(_), .. }) | None => "taking back what failed",
        }
    }
}

fn instead_of_rename(op: &DiskOp) -> Option<DiskOp> {
    if let DiskOp::Rename { from, .. } = op {
        Some(DiskOp::Remove { file: from.clone() })
    } else {
        None
    }
}

fn note(what: &Persist, written: &mut Written, closed: &mut Segments) {
    match what {
        Persist::HardState(state) => written.hard_state = *state,
        Persist::Truncate { last } => {
            written.last = written.last.min(*last);
            closed.truncate(*last);
        }
        Persist::Append(entries) => {
            if let Some(entry) = entries.last() {
                written.last = entry.id.index;
            }
        }
    }
}
