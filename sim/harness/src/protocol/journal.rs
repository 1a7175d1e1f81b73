//! The journal of a node of a user's protocol: one file on the simulated disk, with a frame for
//! each record.
//!
//! A frame begins with a checksum, which also covers all frames before it, and a length. A start
//! keeps the frames up to the first wrong one, and writes them to a new file. So it relies on
//! nothing that an earlier process has failed to sync. One operation is in flight at a time. Not
//! here: the meaning of the records.

use std::collections::VecDeque;

use bytes::{Buf, BufMut, Bytes};
use squall_raft::digest::Digest;
use squall_raft::process::{DiskError, DiskOp, DiskReply};

const FILE: &str = "journal";
const NEW_FILE: &str = "journal.new";

/// The result of a disk operation for the node.
pub(super) enum Progress {
    Nothing,
    /// The start is over, and these records are durable.
    Recovered(Vec<Bytes>),
    /// These records have become durable.
    Written(Vec<Bytes>),
}

#[derive(Clone)]
pub(super) struct Journal {
    /// The operations of the start that have not ended. The first one is in flight.
    starting: VecDeque<DiskOp>,
    is_busy: bool,
    /// The records that the start has found, or that the present operation writes.
    in_flight: Vec<Bytes>,
    waiting: Vec<Bytes>,
    /// The length of the file and the last checksum, with the records in flight.
    end: (u64, u64),
}

impl Journal {
    pub fn new() -> Self {
        let starting = [
            DiskOp::Remove { file: NEW_FILE.into() },
            DiskOp::Read { file: FILE.into(), offset: 0, len: u64::MAX },
        ];
        Self {
            starting: starting.into(),
            is_busy: false,
            in_flight: Vec::new(),
            waiting: Vec::new(),
            end: (0, 0),
        }
    }

    pub fn append(&mut self, record: Bytes) {
        self.waiting.push(record);
    }

    /// The operation that must begin now, if there is one.
    pub fn next_op(&mut self) -> Option<DiskOp> {
        if self.is_busy || self.starting.is_empty() && self.waiting.is_empty() {
            return None;
        }
        self.is_busy = true;
        self.starting.front().cloned().or_else(|| {
            self.in_flight = std::mem::take(&mut self.waiting);
            Some(self.write(FILE))
        })
    }

    /// Handles the result of the operation that is in flight. After an error the node must halt.
    pub fn done(&mut self, result: Result<DiskReply, DiskError>) -> Result<Progress, DiskError> {
        self.is_busy = false;
        match (self.starting.pop_front(), result) {
            (Some(DiskOp::Remove { .. }), Err(DiskError::NotFound)) => {}
            (Some(DiskOp::Read { .. }), Err(DiskError::NotFound)) => self.rewrite(Bytes::new()),
            (Some(DiskOp::Read { .. }), Ok(DiskReply::Bytes(bytes))) => self.rewrite(bytes),
            (_, Err(error)) => return Err(error),
            (Some(DiskOp::SyncDir), Ok(_)) => {
                return Ok(Progress::Recovered(std::mem::take(&mut self.in_flight)));
            }
            (Some(_), Ok(_)) => {}
            (None, Ok(_)) => return Ok(Progress::Written(std::mem::take(&mut self.in_flight))),
        }
        Ok(Progress::Nothing)
    }

    /// Plans the new file with the intact frames of the old one.
    fn rewrite(&mut self, mut bytes: Bytes) {
        let mut sum = 0;
        let intact = || {
            let (written, length) =
                (bytes.try_get_u64().ok()?, usize::try_from(bytes.try_get_u64().ok()?).ok()?);
            let record = (1..=bytes.len()).contains(&length).then(|| bytes.split_to(length))?;
            sum = Digest::of(sum, &record);
            (written == sum).then_some(record)
        };
        self.in_flight = std::iter::from_fn(intact).collect();
        let (write, rename) =
            (self.write(NEW_FILE), DiskOp::Rename { from: NEW_FILE.into(), to: FILE.into() });
        self.starting =
            [DiskOp::Create { file: NEW_FILE.into() }, write, rename, DiskOp::SyncDir].into();
    }

    /// The operation that appends the records in flight to a file.
    fn write(&mut self, file: &str) -> DiskOp {
        let (offset, mut sum) = self.end;
        let mut bytes = Vec::new();
        for record in &self.in_flight {
            sum = Digest::of(sum, record);
            bytes.put_u64(sum);
            bytes.put_u64(record.len() as u64);
            bytes.put_slice(record);
        }
        self.end = (offset + bytes.len() as u64, sum);
        DiskOp::WriteSync { file: file.into(), offset, bytes: bytes.into() }
    }
}
