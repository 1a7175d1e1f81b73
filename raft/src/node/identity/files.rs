//! The two identity files of a folder. They are written in turns, so a torn write leaves the other
//! one whole.
//!
//! A start lists the folder, reads both files, and writes its own record. The node says nothing
//! before that is durable, because the others would remember a start that the folder may forget.
//! Both files are [read again](crate::store::rereads) until they are whole or known to be damaged.
//! Their memory of the other members is all that keeps a restored folder from electing a leader
//! without committed entries.
//! Not here: the content ([`super::record`]).

use std::collections::VecDeque;

use bytes::Bytes;

use super::record::{OnDisk, Record};
use crate::process::{DiskError, DiskOp, DiskReply, FileName, OpId};
use crate::store::names::IDENTITY_NAMES;
use crate::store::rereads::{BadRead, Condition, Rereads};
use crate::store::wal::Wal;
use crate::store::{Output, Recovered, StoreError};
use crate::types::LocalTime;

/// No record is longer. A longer file is read up to here.
const FILE_BYTES_MAX: u64 = 1 << 20;

fn name(which: usize) -> FileName {
    IDENTITY_NAMES[which].into()
}

/// Updates that are not urgent may use a twentieth of the disk's time.
const SHARE: u64 = 20;

/// A write in flight.
#[derive(Clone, Copy, Debug)]
struct Write {
    op: OpId,
    began: LocalTime,
    /// The log operation that was in flight when this write began.
    after: Option<OpId>,
}

/// The writer of the files.
#[derive(Clone, Debug, Default)]
pub(super) struct Files {
    /// The file that does not hold the newest durable record.
    older: usize,
    in_flight: Option<Write>,
    /// Updates that can wait are not written before this time.
    rests_until: LocalTime,
    /// True if the record has changed since the last write began, or if that write failed.
    pub is_behind: bool,
}

impl Files {
    fn next_write(&mut self, record: &mut Record) -> DiskOp {
        record.generation = record.generation.saturating_add(1);
        self.is_behind = false;
        DiskOp::WriteSync { file: name(self.older), offset: 0, bytes: record.encode() }
    }

    /// Begins to write the record, if it has changed and no write is in flight.
    pub fn save(
        &mut self,
        now: LocalTime,
        record: &mut Record,
        store: &mut Wal,
        out: &mut impl Output,
    ) {
        if self.is_behind && self.in_flight.is_none() {
            record.batches = store.batches();
            let write = self.next_write(record);
            self.in_flight = Some(Write {
                after: store.in_flight(),
                op: store.start_background_op(write, out),
                began: now,
            });
        }
    }

    /// Lets the next write go to a damaged file. If one is in flight, it or its successor goes
    /// there anyway.
    #[cfg(feature = "driver")]
    pub fn write_again(&mut self, file: &FileName) {
        self.is_behind = true;
        if self.in_flight.is_none() {
            self.older = usize::from(*file == name(1));
        }
    }

    /// Returns whether the disk has had enough time for other work since the last write.
    pub fn has_rested(&self, now: LocalTime) -> bool {
        now >= self.rests_until
    }

    pub fn is_writing(&self, op: OpId) -> bool {
        self.in_flight.is_some_and(|write| write.op == op)
    }

    /// Handles the completion of the write. After a failure, the next write goes to the same file.
    /// Returns whether it shows that the disk works for the log, whose present operation may have
    /// waited for it.
    pub fn written(&mut self, now: LocalTime, is_ok: bool, store: &Wal) -> bool {
        let Some(Write { began, after, .. }) = self.in_flight.take() else { return false };
        self.rests_until = began.plus_ns(now.0.saturating_sub(began.0).saturating_mul(SHARE));
        if is_ok {
            self.turn();
        }
        self.is_behind |= !is_ok;
        is_ok && after != store.in_flight()
    }

    const fn turn(&mut self) {
        self.older = 1 - self.older;
    }

    /// Returns whether the disk has the present record.
    pub const fn is_saved(&self) -> bool {
        !self.is_behind && self.in_flight.is_none()
    }
}

/// The part of a start that reads and writes the files.
#[derive(Clone, Debug)]
pub(in crate::node) struct Opening {
    pub recovered: Recovered,
    in_flight: (OpId, DiskOp),
    rest: VecDeque<DiskOp>,
    /// The length of each file that exists.
    lengths: [Option<u64>; 2],
    /// The results of the present round of reads, each with the number of its file.
    reads: Vec<(usize, Result<DiskReply, DiskError>)>,
    rereads: Rereads,
    /// The error with which the start ends, once a failed write is taken back.
    failed: Option<DiskError>,
    pub(super) files: Files,
    /// The content of the identity files, once they are read.
    pub(super) record: Option<Record>,
}

impl Opening {
    pub fn begin(recovered: Recovered, store: &mut Wal, out: &mut impl Output) -> Self {
        let in_flight = (store.start_background_op(DiskOp::List, out), DiskOp::List);
        let (reads, rereads, files) = Default::default();
        Self {
            recovered,
            in_flight,
            rest: VecDeque::new(),
            lengths: [None; 2],
            reads,
            rereads,
            failed: None,
            files,
            record: None,
        }
    }

    pub fn is_in_flight(&self, op: OpId) -> bool {
        self.in_flight.0 == op
    }

    /// Handles the completion of the operation in flight, and starts the next one. Returns true
    /// when the record of this start is durable. `make` makes that record.
    pub(super) fn disk_done(
        &mut self,
        result: &Result<DiskReply, DiskError>,
        make: impl FnOnce(OnDisk, &Recovered) -> Record,
        store: &mut Wal,
        out: &mut impl Output,
    ) -> Result<bool, StoreError> {
        let fail = |error| {
            Err(StoreError::Disk { doing: "noting this start in the identity files", error })
        };
        if let Some(error) = self.failed {
            return fail(error);
        }

        match (&self.in_flight.1, result) {
            (DiskOp::List, Ok(DiskReply::Files(files))) => self.listed(files),
            (DiskOp::Read { file, .. }, _) => {
                self.reads.push((usize::from(*file == name(1)), result.clone()))
            }
            (_, Ok(_)) => {}
            // The page cache may show a record that no sync will write. The next start must not
            // rely on it.
            (DiskOp::WriteSync { file, .. }, Err(error)) => {
                self.failed = Some(*error);
                self.rest.push_front(DiskOp::Write {
                    file: file.clone(),
                    offset: 0,
                    bytes: Bytes::from_static(&[0]),
                });
            }
            (_, Err(error)) => return fail(*error),
        }

        if self.rest.is_empty() && self.record.is_none() {
            match self.judge_reads()? {
                Some(found) => self.plan_write(found, make),
                None => self.plan_reads(),
            }
        }
        let Some(next) = self.rest.pop_front() else {
            self.files.turn();
            return Ok(true);
        };
        self.in_flight = (store.start_background_op(next.clone(), out), next);
        Ok(false)
    }

    fn listed(&mut self, files: &[(FileName, u64)]) {
        self.recovered.adopt_seed(files);
        self.lengths = [0, 1]
            .map(|which| files.iter().find(|(file, _)| *file == name(which)).map(|(_, len)| *len));
        self.plan_reads();
    }

    fn plan_reads(&mut self) {
        for which in 0..2 {
            if let Some(len) = self.lengths[which].filter(|len| *len > 0) {
                self.rest.push_back(DiskOp::Read {
                    file: name(which),
                    offset: 0,
                    len: len.min(FILE_BYTES_MAX),
                });
            }
        }
    }

    /// Ends a round of reads. Returns `None` if another one must follow.
    fn judge_reads(&mut self) -> Result<Option<OnDisk>, StoreError> {
        let (mut found, mut all_bytes, mut failure) = (OnDisk::default(), Vec::new(), None);
        for (which, result) in std::mem::take(&mut self.reads) {
            failure = failure.or(result.as_ref().err().copied());
            let bytes = if let Ok(DiskReply::Bytes(bytes)) = result { bytes } else { Bytes::new() };
            self.add(&mut found, which, Record::decode(&bytes));
            all_bytes.extend_from_slice(&bytes);
        }
        if !found.is_damaged {
            return Ok(Some(found));
        }

        // A file that fails in each round, while the disk reads the other one, has a bad sector. It
        // counts like a torn write.
        let failure = failure.filter(|_| found.record.is_none());
        match self
            .rereads
            .judge(failure.map_or_else(|| BadRead::wrong(&all_bytes), BadRead::Failed))
        {
            None => Ok(None),
            Some(Condition::Damaged) => Ok(Some(found)),
            Some(Condition::Unreadable(error)) => {
                Err(StoreError::Disk { doing: "reading the identity files", error })
            }
        }
    }

    fn add(&mut self, found: &mut OnDisk, which: usize, record: Option<Record>) {
        let Some(record) = record else {
            found.is_damaged = true;
            return;
        };
        // The same write in both files means that the disk has mixed them up. Two folders mean that
        // a start which found both damaged has replaced one. A record that may be newer is then
        // gone.
        let contradicts = |other: &Record| {
            other.generation == record.generation || other.history.folder != record.history.folder
        };
        found.is_damaged |= found.record.as_ref().is_some_and(contradicts);
        if found.record.as_ref().is_none_or(|other| other.generation < record.generation) {
            self.files.older = 1 - which;
            found.record = Some(record);
        }
    }

    fn plan_write(&mut self, mut found: OnDisk, make: impl FnOnce(OnDisk, &Recovered) -> Record) {
        let is_incomplete = self.lengths.iter().any(|len| len.is_none_or(|len| len == 0));
        found.is_damaged |= is_incomplete && found.record.is_some();
        // A file that could not be read may be readable at the next start, and must not win against
        // this record then. If it stays unreadable, the other one must not yield the number of this
        // start again.
        let writes_both = is_incomplete || found.is_damaged || found.record.is_none();
        if found.record.is_some() {
            // A killed process may have left the newer file unsynced. A power loss during the next
            // write could then tear both.
            self.rest.push_back(DiskOp::Sync { file: name(1 - self.files.older) });
        }

        let mut record = make(found, &self.recovered);
        // A file gets content only when its name is durable. An empty one is made anew, because no
        // later sync of the folder makes up for one that has failed.
        for (which, len) in
            self.lengths.into_iter().enumerate().filter(|(_, len)| len.is_none_or(|len| len == 0))
        {
            self.rest.extend(len.map(|_| DiskOp::Remove { file: name(which) }));
            self.rest.push_back(DiskOp::Create { file: name(which) });
        }

        self.rest.extend(is_incomplete.then_some(DiskOp::SyncDir));
        if writes_both {
            // New files take their room now, because the disk may be full later.
            self.rest.push_back(self.files.next_write(&mut record));
            self.files.turn();
        }
        self.rest.push_back(self.files.next_write(&mut record));
        self.record = Some(record);
    }
}
