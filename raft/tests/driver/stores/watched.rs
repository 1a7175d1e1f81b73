//! Stores that a test watches or breaks.

use std::io::{self, Read};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use squall_raft::server::stores::{
    LogBatch, LogStore, MemLog, MemSnapshots, SnapshotSink, SnapshotStore,
};
use squall_raft::types::LogId;

/// A store that notes its calls, and fails on demand.
#[derive(Clone, Default)]
pub struct Watched<S> {
    pub inner: S,
    notes: Arc<Mutex<Notes>>,
}

pub type Garble = fn(&mut Vec<Bytes>);

#[derive(Default)]
pub struct Notes {
    /// The name of the method that fails.
    pub fails: &'static str,
    /// The name of the method that panics.
    pub panics: &'static str,
    /// Changes the records of each read.
    pub garbles: Option<Garble>,
    pub calls: Vec<&'static str>,
    pub batches: Vec<LogBatch>,
    pub kept: Range<u64>,
    pub truncations: u32,
}

impl<S> Watched<S> {
    pub fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().expect("no panic under the lock")
    }

    pub fn count(&self, method: &str) -> usize {
        self.notes().calls.iter().filter(|call| **call == method).count()
    }

    fn call(&self, method: &'static str) -> io::Result<()> {
        self.notes().calls.push(method);
        let panics = self.notes().panics == method;
        assert!(!panics, "a bug in {method}");
        if self.notes().fails == method {
            Err(io::Error::other(format!("no luck in {method}")))
        } else {
            Ok(())
        }
    }
}

impl LogStore for Watched<MemLog> {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        self.call("state")?;
        self.inner.state()
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        self.call("read")?;
        let kept = self.notes().kept.clone();
        assert!(
            kept.start <= indexes.start && indexes.start < indexes.end && indexes.end <= kept.end,
            "{indexes:?} of {kept:?}"
        );
        let mut records = self.inner.read(indexes, bytes_max)?;
        self.notes().garbles.into_iter().for_each(|garble| garble(&mut records));
        Ok(records)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        self.call("write")?;
        let before = self.notes().kept.clone();
        // A store without transactions relies on this.
        assert!(
            batch.records().next().is_none_or(|(first, _)| first == before.end),
            "{batch:?} behind {before:?}"
        );
        self.inner.write(batch)?;
        let notes = &mut *self.notes();
        notes.truncations += u32::from(batch.kept().end < before.end);
        notes.kept = batch.kept();
        notes.batches.push(batch.clone());
        Ok(())
    }
}

impl SnapshotStore for Watched<MemSnapshots> {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        self.call("create")?;
        Ok(Box::new(Watched { inner: self.inner.create(last)?, notes: Arc::clone(&self.notes) }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        self.call("list")?;
        self.inner.list()
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        self.call("open")?;
        self.inner.open(last, offset)
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        self.call("remove")?;
        self.inner.remove(last)
    }
}

impl io::Write for Watched<Box<dyn SnapshotSink>> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.call("write")?;
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl SnapshotSink for Watched<Box<dyn SnapshotSink>> {
    fn publish(self: Box<Self>) -> io::Result<()> {
        self.call("publish")?;
        self.inner.publish()
    }

    fn cancel(self: Box<Self>) {
        self.notes().calls.push("cancel");
    }
}
