//! The write-ahead log: queues values, writes them in batches, and reports when they are durable.
//!
//! At most one write is in flight, hence at most one frame. So only the last frame of the newest
//! segment may be not yet durable, and recovery relies on that. All values that are queued
//! meanwhile go into the next frame together (group commit), with one sync. One read of durable
//! frames may run in parallel.
//!
//! ```text
//!            a batch that fits: write and sync -> durable
//!            |
//! nothing ---+ one that does not: make a segment, seal the old one -> the batch
//! in flight  |
//!            + a small one, and what is reserved was never written there: zero ahead, sync -> the batch
//!            |
//!            + full segments without entries that count: remove them, sync the folder
//! ```
//!
//! Not here: the choice of the next write (`log`), the bytes ([`super::format`]), the boot
//! ([`super::recovery`]), a user's store in place of the segments (`outside`).

mod audit;
#[cfg(feature = "driver")]
mod files;
mod folder_syncs;
mod log;
mod outside;
mod zeroing;

use std::collections::VecDeque;

use bytes::Bytes;

pub(super) use self::log::Item;
use self::log::Log;
use self::outside::Outside;
use super::fetch::Fetched;
use super::recovery::{Next, Open, Recovery};
use super::{Options, Output, StoreError, StoreEvent};
use crate::entry::{Entry, Persist};
use crate::process::{DiskError, DiskOp, DiskReply, OpId};
use crate::types::{BootNumber, IoId, LogId, LogIndex};

/// Size at which a batch closes. A single value may be larger; it is never split.
pub const BATCH_BYTES: u64 = 16 << 20;

/// A write-ahead log of one node, for one boot.
///
/// ```
/// use squall_raft::process::{DiskOp, DiskReply};
/// use squall_raft::store::{Options, StoreEvent, wal::Wal};
/// use squall_raft::types::BootNumber;
///
/// let mut out = Vec::new();
/// let mut wal = Wal::boot(Options::new(Default::default()), BootNumber(1), &mut out);
/// let (op, what) = out.pop().unwrap();
/// assert_eq!(what, DiskOp::List);
/// // The folder is empty, so the log is begun: a file with a header is made, synced, and given its
/// // name.
/// let mut event = wal.disk_done(op, Ok(DiskReply::Files(Vec::new())), &mut out);
/// while let Some((op, _)) = out.pop() {
///     event = wal.disk_done(op, Ok(DiskReply::Done), &mut out);
/// }
/// assert!(matches!(event, Some(StoreEvent::Recovered(found)) if found.log.is_empty()));
/// ```
#[derive(Clone, Debug)]
pub struct Wal {
    options: Options,
    boot: BootNumber,
    ops: u64,
    waiting_for: Option<OpId>,
    /// The read of entries that runs in parallel.
    reading: Option<OpId>,
    /// The operation that writes lost payloads, also in parallel.
    repairs: Option<OpId>,
    /// The operation that a recovery will request next, started early.
    ahead: Option<Ahead>,
    /// Syncs of the folder. Only the first one is in flight.
    folder_syncs: VecDeque<OpId>,
    state: WalState,
}

/// An operation that was started before the recovery requested it.
#[derive(Clone, Debug)]
struct Ahead {
    op: OpId,
    what: DiskOp,
    /// Its result, if it has ended.
    result: Option<Result<DiskReply, DiskError>>,
}

#[derive(Clone, Debug)]
enum WalState {
    Recovering(Box<Recovery>),
    Open(Box<Log>),
    /// The log is in a user's store.
    Outside(Box<Outside>),
    /// Stopped for good.
    Poisoned,
}

impl Wal {
    /// Starts to read the folder. The node must not act before [`StoreEvent::Recovered`].
    pub fn boot(options: Options, boot: BootNumber, out: &mut impl Output) -> Self {
        let (recovery, first) = Recovery::start(options, boot);
        Self::begin(options, boot, WalState::Recovering(Box::new(recovery)), first, out)
    }

    fn begin(
        options: Options,
        boot: BootNumber,
        state: WalState,
        first: DiskOp,
        out: &mut impl Output,
    ) -> Self {
        let mut wal = Self {
            options,
            boot,
            ops: 0,
            waiting_for: None,
            reading: None,
            repairs: None,
            ahead: None,
            folder_syncs: VecDeque::new(),
            state,
        };
        wal.start(first, out);
        wal
    }

    /// Queues a value after all others. Nothing is written before [`Self::flush`].
    ///
    /// A poisoned store drops the value, because the node was told to stop.
    ///
    /// # Panics
    /// Before [`StoreEvent::Recovered`]; if ids do not ascend or entries do not follow each other.
    #[inline(always)] // Callers know the variant, so inlining removes the match.
    pub fn persist(&mut self, id: IoId, what: Persist) {
        self.push(id, Item::Persist(what));
    }

    /// Queues the removal of the log's head, up to and including `through`, after all other values.
    /// Segments that hold nothing else are removed some time after the purge is durable. A log that
    /// ends before `through` begins anew after it.
    ///
    /// # Panics
    /// As [`Self::persist`].
    pub fn purge(&mut self, id: IoId, through: LogId) {
        self.publish(id, through, Bytes::new());
    }

    /// As [`Self::purge`], and names the snapshot that has the removed entries. `snapshot` is the
    /// [first record](super::snapshot::SnapshotHeader::encode) of its file.
    ///
    /// # Panics
    /// As [`Self::persist`].
    pub fn publish(&mut self, id: IoId, through: LogId, snapshot: Bytes) {
        self.push(id, Item::Purge { through, snapshot });
    }

    #[inline(always)]
    fn push(&mut self, id: IoId, item: Item) {
        assert_eq!(id.boot, self.boot, "an id of this boot");
        match &mut self.state {
            WalState::Open(log) => {
                log.note_queued(id, &item);
                log.queue.push((id, item));
            }
            WalState::Outside(outside) => outside.push(id, item),
            WalState::Poisoned => {}
            WalState::Recovering(_) => {
                panic!("nothing can be persisted before the log is recovered")
            }
        }
    }

    /// Requests an entry's payload that is not in memory. Some time after [`Self::flush`], a
    /// [`StoreEvent::Fetched`] returns it.
    ///
    /// The entry must be durable. The store remembers a limited number of requests. Beyond that,
    /// the request must be repeated.
    ///
    /// # Panics
    /// Before [`StoreEvent::Recovered`].
    pub fn fetch(&mut self, id: LogId) {
        match &mut self.state {
            WalState::Open(log) => log.fetch.want(id),
            WalState::Outside(outside) => {
                outside.log_mut().into_iter().for_each(|log| log.want(id.index))
            }
            WalState::Poisoned => {}
            WalState::Recovering(_) => {
                panic!("nothing can be read back before the log is recovered")
            }
        }
    }

    /// Takes payloads that the disk has lost. Some time after [`Self::flush`], they are durable,
    /// and a [`StoreEvent::Fetched`] returns them.
    pub fn mend(&mut self, entries: Vec<Entry>) {
        if let WalState::Open(log) = &mut self.state {
            log.repairs.get_or_insert_default().add(entries);
        }
    }

    /// Starts to write the queued values, unless an operation is in flight, and to read the
    /// requested entries. Must be called at the end of each input.
    #[inline]
    pub fn flush(&mut self, out: &mut impl Output) {
        match &self.state {
            WalState::Open(log) if log.has_work() => self.start_next(out),
            WalState::Outside(_) => self.flush_outside(),
            WalState::Open(_) | WalState::Recovering(_) | WalState::Poisoned => {}
        }
    }

    fn start_next(&mut self, out: &mut impl Output) {
        if self.repairs.is_none()
            && let WalState::Open(log) = &mut self.state
            && log.repairs.is_some()
            && let Some(op) = log.next_repair(&self.options)
        {
            self.repairs = Some(self.start_background_op(op, out));
        }

        if let WalState::Open(log) = &mut self.state
            && log.task.is_none()
            && let Some(write) = log.next(&self.options)
        {
            self.start(write, out);
        }

        if let WalState::Open(log) = &mut self.state
            && log.fetch.is_wanted()
            && let Some(read) = log.fetch.next(&log.places, log.written_entries().1)
        {
            self.start_reading(read, out);
        }
    }

    /// Lets batches wait while they need another segment, or lets them continue with the next
    /// [`Self::flush`].
    pub(crate) const fn hold_rotation(&mut self, holds: bool) {
        if let WalState::Open(log) = &mut self.state {
            log.holds_rotation = holds;
        }
    }

    /// Returns whether batches wait while they need another segment.
    #[inline]
    pub(crate) const fn holds_rotation(&self) -> bool {
        matches!(&self.state, WalState::Open(log) if log.holds_rotation || log.lacks_room)
    }

    /// Lets batches wait if the disk has no room for their segment, until the next call. Returns
    /// whether they have waited.
    pub(crate) const fn try_room(&mut self) -> bool {
        let WalState::Open(log) = &mut self.state else { return false };
        log.waits_for_room = true;
        std::mem::replace(&mut log.lacks_room, false)
    }

    /// Starts an operation that is not the log's. Its end is the caller's, after
    /// [`Self::note_end`].
    pub(crate) fn start_background_op(&mut self, what: DiskOp, out: &mut impl Output) -> OpId {
        let op = self.next_op();
        self.issue(op, what, out);
        op
    }

    /// Returns whether values wait for a batch.
    #[must_use]
    pub fn has_queued(&self) -> bool {
        matches!(&self.state, WalState::Open(log) if !log.queue.is_empty())
            || self.outside_log().is_some_and(|log| !log.queue.is_empty())
    }

    /// Returns whether the operation is the write in flight, or a part of it.
    #[must_use]
    pub fn is_writing(&self, op: OpId) -> bool {
        self.waiting_for == Some(op)
    }

    /// The write in flight, or the present part of it.
    #[must_use]
    pub(crate) const fn in_flight(&self) -> Option<OpId> {
        self.waiting_for
    }

    /// The end of the log, as an offset in its last segment; 0 before it is recovered.
    pub(crate) fn end(&self) -> u64 {
        if let WalState::Open(log) = &self.state {
            log.end()
        } else {
            self.outside_log().map_or(0, |log| log.written_bytes)
        }
    }

    /// The number of durable batches since the log began; 0 before it is recovered.
    pub(crate) fn batches(&self) -> u64 {
        if let WalState::Open(log) = &self.state {
            log.batches()
        } else {
            self.outside_log().map_or(0, |log| log.batches())
        }
    }

    /// Number of segments in the log; 0 before it is recovered.
    #[must_use]
    pub fn segments(&self) -> usize {
        if let WalState::Open(log) = &self.state { log.closed.len() + 1 } else { 0 }
    }

    /// Number of segments that are still there, though the log no longer needs them.
    pub(crate) fn purged_segments(&self) -> usize {
        if let WalState::Open(log) = &self.state { log.purged_segments() } else { 0 }
    }

    /// Number of segments that a purge up to an index would free.
    pub(crate) fn segments_up_to(&self, index: LogIndex) -> usize {
        if let WalState::Open(log) = &self.state { log.closed.purged(index) } else { 0 }
    }

    /// The last index of the first full segment that reaches beyond an index.
    pub(crate) fn segment_end_after(&self, index: LogIndex) -> Option<LogIndex> {
        if let WalState::Open(log) = &self.state { log.closed.end_after(index) } else { None }
    }

    /// Handles the completion of an operation if it is the batch in flight and succeeded, which is
    /// nearly always the case. Returns the last id that is durable now. All other ends are left to
    /// [`Self::disk_done`], which also accepts this one.
    #[inline(always)]
    pub fn take_durable(
        &mut self,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
    ) -> Option<IoId> {
        let WalState::Open(log) = &mut self.state else { return None };
        let io =
            if self.waiting_for == Some(op) { log.take_written(result)? } else { return None };
        self.waiting_for = None;
        Some(io)
    }

    /// Handles the completion of an operation. A completion from another boot, or one that is not
    /// awaited, changes nothing.
    pub fn disk_done(
        &mut self,
        op: OpId,
        result: Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        if let Some(failed) = self.note_end(op, &result, out) {
            return Some(failed);
        }
        if self.reading == Some(op) {
            return self.read_done(result, out);
        }
        if self.repairs == Some(op) {
            return self.repaired(result, out);
        }
        if let Some(io) = self.take_durable(op, &result) {
            return Some(StoreEvent::Durable(io));
        }
        if self.waiting_for != Some(op) {
            if let Some(ahead) = self.ahead.as_mut().filter(|ahead| ahead.op == op) {
                ahead.result = Some(result);
            }
            return None;
        }

        self.waiting_for = None;
        let outcome = match &mut self.state {
            WalState::Recovering(_) => self.recover(result, out),
            WalState::Open(log) => log.done(&result, &self.options).map(|(event, next)| {
                if let Some(next) = next {
                    self.start(next, out);
                }
                event
            }),
            WalState::Outside(_) => Ok(self.folder_done(result, out)),
            WalState::Poisoned => Ok(None),
        };
        outcome.unwrap_or_else(|error| Some(self.fail(error)))
    }

    #[cold]
    fn read_done(
        &mut self,
        result: Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        self.reading = None;
        let WalState::Open(log) = &mut self.state else { return None };
        let doing = "reading an entry back";
        let bytes = match result {
            Ok(DiskReply::Bytes(bytes)) => bytes,
            Ok(_) => return Some(self.fail(StoreError::UnexpectedReply { doing })),
            Err(error) => return Some(self.fail(StoreError::Disk { doing, error })),
        };
        match log.fetch.done(&bytes) {
            Fetched::Entries(entries) => Some(StoreEvent::Fetched(entries)),
            Fetched::Again(read) => {
                self.start_reading(read, out);
                None
            }
        }
    }

    #[cold]
    fn repaired(
        &mut self,
        result: Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        self.repairs = None;
        let WalState::Open(log) = &mut self.state else { return None };
        match log.repairs.as_mut()?.done(result, &log.places) {
            Ok(op) => {
                self.repairs = Some(self.start_background_op(op, out));
                None
            }
            Err(entries) => (!entries.is_empty()).then_some(StoreEvent::Fetched(entries)),
        }
    }

    #[cold]
    fn fail(&mut self, error: StoreError) -> StoreEvent {
        self.state = WalState::Poisoned;
        StoreEvent::Failed(error)
    }

    fn start(&mut self, what: DiskOp, out: &mut impl Output) {
        assert!(self.waiting_for.is_none(), "one operation at a time");
        let op = self.next_op();
        self.waiting_for = Some(op);
        self.issue(op, what, out);
    }

    fn start_reading(&mut self, what: DiskOp, out: &mut impl Output) {
        let op = self.next_op();
        self.reading = Some(op);
        out.start(op, what);
    }

    const fn next_op(&mut self) -> OpId {
        self.ops += 1;
        OpId { boot: self.boot, seq: self.ops }
    }

    /// Handles the result of a recovery's operation. Also handles the results of operations that
    /// ended before the recovery requested them.
    fn recover(
        &mut self,
        mut result: Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Result<Option<StoreEvent>, StoreError> {
        while let WalState::Recovering(recovery) = &mut self.state {
            let reply =
                result.map_err(|error| StoreError::Disk { doing: recovery.doing(), error })?;
            match recovery.step(reply)? {
                Next::Do { op: what, ahead } => {
                    let begun = self.ahead.take().filter(|begun| begun.what == what);
                    if begun.is_none() {
                        self.start(what, out);
                    }
                    self.ahead = ahead.map(|what| self.start_ahead(what, out));
                    match begun {
                        Some(Ahead { result: Some(ended), .. }) => result = ended,
                        Some(Ahead { op, .. }) => {
                            self.waiting_for = Some(op);
                            break;
                        }
                        None => break,
                    }
                }
                Next::Done(open) => return Ok(Some(self.open(*open))),
            }
        }
        Ok(None)
    }

    fn start_ahead(&mut self, what: DiskOp, out: &mut impl Output) -> Ahead {
        let op = self.next_op();
        out.start(op, what.clone());
        Ahead { op, what, result: None }
    }

    fn open(&mut self, open: Open) -> StoreEvent {
        let (log, recovered) = Log::new(self.boot, open);
        mutant!(self.options, TruncationNotLogged, log = log.forgetting_truncations());
        self.state = WalState::Open(Box::new(log));
        StoreEvent::Recovered(recovered)
    }
}
