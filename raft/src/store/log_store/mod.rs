//! A user's own store for the log and the vote, in place of the segments.
//!
//! The store keeps opaque bytes: one *record* for each entry, and one *state*. The state has the
//! owner, term and vote, and the range of the records that count. So the write of the state commits
//! a batch, and a store needs no transactions. The node checks all that it reads. It performs no
//! I/O here either: it hands out a [`LogOp`], and a driver runs it.
//!
//! Not here: the stores themselves and the check of the contract (`server::stores`).
//! Read next: `format` for the bytes, `boot` for a start, `log` for batches and reads.

pub(super) mod boot;
#[cfg(feature = "driver")]
pub(crate) mod export;
mod format;
pub(super) mod log;

use std::any::Any;
use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;

use super::StoreError;
use crate::process::DiskError;

/// The name of an empty file in a folder whose log is in a [`LogStore`]. The built-in log of every
/// release refuses it as unknown.
pub(crate) const MARKER: &str = "log-store.v1";

/// A store for one node's log and vote. Calls come one after the other, and may block. An error or
/// a panic halts the node.
///
/// A store that was opened again must return only data that are durable.
pub trait LogStore: Send + 'static {
    /// The [state](LogBatch::state) of the last batch; `None` if there never was one.
    ///
    /// # Errors
    /// If it cannot be read. That must not look like an empty store.
    fn state(&mut self) -> io::Result<Option<Bytes>>;

    /// The records at these indexes, in order. The range is not empty, and the last batch has
    /// [kept](LogBatch::kept) all of it. The list may end after any record. It must end once the
    /// records have `bytes_max` bytes together.
    ///
    /// # Errors
    /// If they cannot be read.
    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>>;

    /// Stores a batch in three steps, and returns when the first two are durable:
    ///
    /// 1. Put the [records](LogBatch::records), in place of any others with the same indexes.
    /// 2. Replace the [state](LogBatch::state), atomically.
    /// 3. Remove the records that are not [kept](LogBatch::kept). A store may put this off, and
    ///    remove whole files later.
    ///
    /// No step may become durable before an earlier one. One transaction for all of them is the
    /// simplest way.
    ///
    /// # Errors
    /// If a step fails. The batch is not tried again.
    fn write(&mut self, batch: &LogBatch) -> io::Result<()>;
}

impl<L: LogStore + ?Sized> LogStore for Box<L> {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        (**self).state()
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        (**self).read(indexes, bytes_max)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        (**self).write(batch)
    }
}

/// The changes for one [`LogStore::write`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// The last ones of those that are kept.
    pub(crate) records: Vec<Bytes>,
    pub(crate) state: Bytes,
    pub(crate) kept: Range<u64>,
}

impl LogBatch {
    /// The first batch of a log that begins after a snapshot.
    #[cfg(feature = "driver")]
    pub(crate) fn after_snapshot(
        owner: super::Identity,
        header: &super::snapshot::SnapshotHeader,
    ) -> Self {
        let (purged, snapshot) = (header.last, header.encode().into());
        let hard_state = crate::entry::HardState { term: purged.term.next(), vote: None };
        let state =
            format::State { owner, batches: 1, hard_state, purged, last: purged.index, snapshot };
        Self { records: Vec::new(), state: state.encode(), kept: state.kept() }
    }

    /// The new records with their indexes. They follow the last record that the batch before has
    /// kept. There may be none.
    pub fn records(&self) -> impl Iterator<Item = (u64, &Bytes)> {
        (self.kept.end - self.records.len() as u64..).zip(&self.records)
    }

    /// The new state. It is short, unless the cluster has very many members.
    #[must_use]
    pub const fn state(&self) -> &Bytes {
        &self.state
    }

    /// The indexes of the records that are needed from now on. The range may be empty, and may
    /// begin beyond all earlier records.
    #[must_use]
    pub fn kept(&self) -> Range<u64> {
        self.kept.clone()
    }
}

/// One call of a [`LogStore`], as a value.
#[derive(Clone, Debug)]
pub struct LogOp(Call);

#[derive(Clone, Debug)]
enum Call {
    State,
    Read(Range<u64>),
    Write(LogBatch),
}

/// The result of a [`LogOp`] that has succeeded.
#[derive(Clone, Debug)]
pub struct LogReply(Answer);

#[derive(Clone, Debug)]
enum Answer {
    State(Option<Bytes>),
    Records(Vec<Bytes>),
    Written,
}

/// The bytes at which a read ends. An append carries as much by default.
const READ_BYTES: u64 = 1 << 20;

/// The maximum number of records in a read.
const READ_RECORDS: u64 = 8_192;

impl LogOp {
    /// Reads the first records of a range.
    fn read(indexes: Range<u64>) -> Self {
        Self(Call::Read(indexes.start..indexes.end.min(indexes.start + READ_RECORDS)))
    }

    /// The batch, if this is a write.
    #[must_use]
    pub const fn batch(&self) -> Option<&LogBatch> {
        if let Call::Write(batch) = &self.0 { Some(batch) } else { None }
    }

    /// Makes the call, and returns when it has ended.
    ///
    /// # Errors
    /// The error of the store, or the message of its panic. The store must not be used again then.
    pub fn run(&self, store: &mut dyn LogStore) -> io::Result<LogReply> {
        let call = || match &self.0 {
            Call::State => store.state().map(Answer::State),
            Call::Read(indexes) => store.read(indexes.clone(), READ_BYTES).map(Answer::Records),
            Call::Write(batch) => store.write(batch).map(|()| Answer::Written),
        };
        without_panic(call)?.map(LogReply)
    }
}

/// Runs a user's code, and turns its panic into an error.
pub(crate) fn without_panic<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic: Box<dyn Any + Send>| {
        let text = panic
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        io::Error::other(format!("it panicked: {}", text.unwrap_or("no message")))
    })
}

/// The reason why a node cannot continue with its log store.
#[derive(Clone, Debug)]
pub(crate) struct Stop {
    /// The kind of failure, in a few fixed words.
    pub reason: &'static str,
    /// The finding and the expectation, for operators.
    pub cause: String,
    /// The nearest error of the built-in log, for programs.
    pub error: StoreError,
}

impl Stop {
    fn new(reason: &'static str, cause: String) -> Self {
        Self {
            reason,
            cause,
            error: StoreError::Disk { doing: "using the log store", error: DiskError::Io },
        }
    }

    fn failed(doing: &str, error: &io::Error) -> Self {
        Self::new("the log store failed", format!("{doing}: {error}"))
    }

    fn damaged(cause: String) -> Self {
        Self::new("the log store is damaged", cause)
    }
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        Self { reason: error.reason(), cause: error.to_string(), error }
    }
}
