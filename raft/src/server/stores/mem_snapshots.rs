//! Two snapshot stores for tests: one in memory, and one that keeps nothing.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read, Write};
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use super::{SnapshotSink, SnapshotStore};
use crate::server::env::tasks::lock;
use crate::types::LogId;

/// A [`SnapshotStore`] in memory. Clones share the content, so a server can be started again from
/// it.
#[derive(Clone, Debug, Default)]
pub struct MemSnapshots(Arc<Mutex<BTreeMap<LogId, Bytes>>>);

impl MemSnapshots {
    /// An empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }
}

impl SnapshotStore for MemSnapshots {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        Ok(Box::new(MemSink { store: self.clone(), last, bytes: Vec::new() }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        Ok(lock(&self.0).iter().rev().map(|(last, bytes)| (*last, bytes.len() as u64)).collect())
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        let mut bytes =
            Cursor::new(lock(&self.0).get(&last).ok_or(io::ErrorKind::NotFound)?.clone());
        bytes.set_position(offset);
        Ok(Box::new(bytes))
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        lock(&self.0).remove(&last);
        Ok(())
    }
}

struct MemSink {
    store: MemSnapshots,
    last: LogId,
    bytes: Vec<u8>,
}

impl Write for MemSink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotSink for MemSink {
    fn publish(self: Box<Self>) -> io::Result<()> {
        lock(&self.store.0).insert(self.last, self.bytes.into());
        Ok(())
    }
}

/// A [`SnapshotStore`] that accepts every snapshot and keeps none, for tests and benchmarks. It
/// breaks the contract on purpose.
///
/// The log is purged all the same. So the node cannot send its state to a follower, nor start again
/// without another member's help.
#[derive(Clone, Copy, Debug, Default)]
pub struct DiscardSnapshots;

impl SnapshotStore for DiscardSnapshots {
    fn create(&mut self, _: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        Ok(Box::new(io::sink()))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        Ok(Vec::new())
    }

    fn open(&mut self, _: LogId, _: u64) -> io::Result<Box<dyn Read + Send>> {
        Err(io::Error::new(io::ErrorKind::NotFound, "this store discards all snapshots"))
    }

    fn remove(&mut self, _: LogId) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotSink for io::Sink {
    fn publish(self: Box<Self>) -> io::Result<()> {
        Ok(())
    }
}
