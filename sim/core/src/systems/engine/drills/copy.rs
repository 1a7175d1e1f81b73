//! A copy of a node's disk. Its operations end at once, and have no faults.

use std::collections::VecDeque;

use bytes::Bytes;
use squall_raft::entry::Persist;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName, OpId};
use squall_raft::store::names::reserve_name;
use squall_raft::store::wal::Wal;
use squall_raft::store::{Options, Recovered, StoreError, StoreEvent};
use squall_raft::types::{BootNumber, IoId};

use crate::disk::{Disk, Stamp};

/// No node starts so often.
pub(super) const FIRST_BOOT: u32 = 1 << 24;

/// The copy, and the settings of its node.
#[derive(Clone, Debug)]
pub(super) struct DiskCopy {
    pub disk: Disk,
    pub options: Options,
    stamp: Stamp,
}

impl DiskCopy {
    pub fn of(disk: &Disk, options: Options) -> Self {
        Self { disk: disk.with_room(), options, stamp: Stamp { boot: FIRST_BOOT, ordinal: 0 } }
    }

    pub fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        self.stamp.ordinal += 1;
        self.disk.execute(op, self.stamp)
    }

    /// Executes an operation as far as the page cache.
    pub fn execute_unsynced(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        match op.clone() {
            DiskOp::WriteSync { file, offset, bytes } => {
                self.execute(&DiskOp::Write { file, offset, bytes })
            }
            DiskOp::Sync { .. } | DiskOp::SyncDir => Ok(DiskReply::Done),
            op => self.execute(&op),
        }
    }

    /// Executes an operation that must succeed.
    pub fn demand(&mut self, op: &DiskOp) -> Result<DiskReply, String> {
        self.execute(op).map_err(|error| {
            format!("found a disk operation that ends with {error:?}, expected a valid one")
        })
    }

    /// The content of a file; nothing if it is missing.
    pub fn read(&mut self, file: &FileName) -> Bytes {
        match self.execute(&DiskOp::Read { file: file.clone(), offset: 0, len: u64::MAX }) {
            Ok(DiskReply::Bytes(bytes)) => bytes,
            _ => Bytes::new(),
        }
    }

    /// Recovers the log, with all payloads. Then it repeats term and vote, so that the loss of the
    /// last frame changes nothing.
    pub fn start(&mut self) -> Result<Recovered, StoreError> {
        self.start_and_skip(0)
    }

    /// As [`Self::start`]. Before the repetition, one frame repeats the old term, and one has a
    /// term that is higher by this many.
    pub fn start_and_skip(&mut self, terms: u64) -> Result<Recovered, StoreError> {
        self.stamp.boot += 1;
        let (boot, mut ops) = (BootNumber(self.stamp.boot), Vec::new());
        let mut wal = Wal::boot(Options { cache_bytes: u64::MAX, ..self.options }, boot, &mut ops);
        let Some(StoreEvent::Recovered(mut recovered)) = self.work(&mut wal, &mut ops)? else {
            unreachable!("a boot ends with the log");
        };
        let steps: &[u64] = if terms == 0 { &[0] } else { &[0, terms, 0] };
        for (seq, step) in (1..).zip(steps) {
            recovered.hard_state.term.0 += step;
            wal.persist(IoId { boot, seq }, Persist::HardState(recovered.hard_state));
            wal.flush(&mut ops);
            self.work(&mut wal, &mut ops)?;
        }
        Ok(recovered)
    }

    /// The number of operations so far.
    pub const fn operations(&self) -> u64 {
        self.stamp.ordinal
    }

    /// Recovers the log as far as that is possible if the operation with this number fails.
    pub fn start_with_error(&mut self, failing: u64) {
        let mut number = 0;
        self.start_by(|copy, what| {
            number += 1;
            Some(if number == failing { Err(DiskError::Io) } else { copy.execute(what) })
        });
    }

    /// Recovers the log up to the change with this number, and cuts the power before that change is
    /// synced.
    pub fn start_until(&mut self, mut changes: u64, key: u64) {
        self.start_by(|copy, what| {
            (changes > 0).then(|| {
                changes -= u64::from(matches!(
                    what,
                    DiskOp::Write { .. } | DiskOp::WriteSync { .. } | DiskOp::Rename { .. }
                ));
                if changes == 0 { copy.execute_unsynced(what) } else { copy.execute(what) }
            })
        });
        self.disk.tear_unsynced(key);
    }

    /// Recovers the log until it makes a file. Returns whether the room that was set aside is still
    /// taken then.
    pub fn writes_beside_reserve(mut self) -> bool {
        let mut makes_file = false;
        self.start_by(|copy, what| {
            makes_file = matches!(what, DiskOp::Create { .. });
            (!makes_file).then(|| copy.execute(what))
        });
        makes_file && self.disk.names().any(|file| *file == reserve_name())
    }

    /// Recovers the log for as long as `execute` has results.
    fn start_by(
        &mut self,
        mut execute: impl FnMut(&mut Self, &DiskOp) -> Option<Result<DiskReply, DiskError>>,
    ) {
        self.stamp.boot += 1;
        let mut ops = Vec::new();
        let mut wal = Wal::boot(self.options, BootNumber(self.stamp.boot), &mut ops);
        while !ops.is_empty() {
            let (op, what) = ops.remove(0);
            let Some(result) = execute(self, &what) else { return };
            wal.disk_done(op, result, &mut ops);
        }
    }

    /// Executes operations until the store has none left. Returns its last event.
    fn work(
        &mut self,
        wal: &mut Wal,
        ops: &mut Vec<(OpId, DiskOp)>,
    ) -> Result<Option<StoreEvent>, StoreError> {
        let (mut queue, mut last) = (VecDeque::new(), None);
        loop {
            queue.extend(ops.drain(..));
            let Some((op, what)) = queue.pop_front() else { return Ok(last) };
            match wal.disk_done(op, self.execute(&what), ops) {
                Some(StoreEvent::Failed(error)) => return Err(error),
                event => last = event.or(last),
            }
        }
    }
}
