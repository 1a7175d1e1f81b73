//! A user's stores, which take all liberties of their contracts, and the file `peers`.
//!
//! Reads end early, removals are put off, and a call that fails may have had a part of its effect,
//! or all of it.
//! Not here: the time of a call, and the cause of a failure ([`super::disk`]).

use std::io::{self, Read, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use squall_raft::server::files::PeersPlace;
use squall_raft::server::stores::{LogBatch, LogStore, SnapshotSink, SnapshotStore};
use squall_raft::types::LogId;

use super::{Draw, Host, position};
use crate::disk::annex::{Mounted, Stored};

/// Any of the three. Clones share the content.
#[derive(Clone)]
pub(super) struct Store {
    host: Arc<Host>,
    pub(super) annex: Mounted,
    fails: Arc<AtomicBool>,
}

impl Store {
    pub(super) fn new(host: Arc<Host>, annex: Mounted) -> Self {
        Self { host, annex, fails: Arc::default() }
    }

    /// Runs code whose calls of this store fail or succeed.
    pub(super) fn failing<T>(&self, fails: bool, calls: impl FnOnce() -> T) -> T {
        self.fails.store(fails, Relaxed);
        let result = calls();
        self.fails.store(false, Relaxed);
        result
    }

    /// Takes the first steps of a write, perhaps none or all. They stay if the process dies now, or
    /// the write fails.
    pub(super) fn tear(&self, batch: &LogBatch) {
        self.take_steps(batch, self.below(batch.records().count() + 3));
    }

    /// The steps are each record, the state, and the removal.
    fn take_steps(&self, batch: &LogBatch, steps: usize) {
        let (count, kept) = (batch.records().count(), batch.kept());
        self.annex.with(|Stored { state, records, .. }| {
            records
                .extend(batch.records().take(steps).map(|(index, record)| (index, record.clone())));
            if steps > count {
                *state = Some(batch.state().clone());
            }
            if steps > count + 1 {
                while let Some(&index) = records
                    .keys()
                    .next()
                    .into_iter()
                    .chain(records.keys().next_back())
                    .find(|at| !kept.contains(at))
                {
                    records.remove(&index);
                }
            }
        });
    }

    fn below(&self, count: usize) -> usize {
        position(self.host.draw(Draw::Disk), count)
    }

    /// Draws how many of `count` items are returned: all, or at least one.
    fn some_of(&self, count: usize) -> usize {
        (self.below(2 * count + 1) + 1).min(count)
    }

    fn check(&self) -> io::Result<()> {
        if self.fails.load(Relaxed) {
            Err(io::Error::other("the disk of the store has failed"))
        } else {
            Ok(())
        }
    }
}

impl LogStore for Store {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        self.check().map(|()| self.annex.with(|stored| stored.state.clone()))
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        self.check()?;
        let (count, mut bytes) = (self.some_of(indexes.clone().count()), 0);
        let records = indexes.take(count).map_while(|index| {
            let record = self.annex.with(|stored| stored.records.get(&index).cloned());
            record
                .filter(|_| bytes < bytes_max.max(1))
                .inspect(|record| bytes += record.len() as u64)
        });
        Ok(records.collect())
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        self.check().map(|()| self.take_steps(batch, batch.records().count() + 1 + self.below(2)))
    }
}

impl SnapshotStore for Store {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        self.check()?;
        Ok(Box::new(Draft { store: self.clone(), last, bytes: Vec::new() }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        self.check()?;
        Ok(self.annex.with(|stored| {
            stored.snapshots.iter().map(|(last, bytes)| (*last, bytes.len() as u64)).collect()
        }))
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        self.check()?;
        let found = self
            .annex
            .with(|stored| stored.snapshots.iter().find(|(known, _)| *known == last).cloned());
        let mut bytes = io::Cursor::new(found.ok_or(io::ErrorKind::NotFound)?.1);
        bytes.set_position(offset);
        Ok(Box::new(Reader(self.clone(), bytes)))
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        self.check().map(|()| {
            self.annex.with(|stored| stored.snapshots.retain(|(known, _)| *known != last))
        })
    }
}

struct Reader(Store, io::Cursor<Bytes>);

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.check()?;
        let len = self.0.some_of(buffer.len().min(self.1.get_ref().len()));
        self.1.read(&mut buffer[..len])
    }
}

struct Draft {
    store: Store,
    last: LogId,
    bytes: Vec<u8>,
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.store.check()?;
        self.bytes.write(&bytes[..self.store.some_of(bytes.len())])
    }

    fn flush(&mut self) -> io::Result<()> {
        self.store.check()
    }
}

impl SnapshotSink for Draft {
    fn publish(self: Box<Self>) -> io::Result<()> {
        let Self { store, last, bytes } = *self;
        if store.check().is_ok() || store.below(2) == 0 {
            store.annex.with(|Stored { snapshots, .. }| {
                snapshots.retain(|(known, _)| *known != last);
                snapshots.insert(
                    snapshots.partition_point(|(known, _)| *known > last),
                    (last, bytes.into()),
                );
            });
        }
        store.check()
    }
}

impl PeersPlace for Store {
    fn path(&self) -> &Path {
        Path::new("peers")
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        Ok(self.annex.with(|stored| stored.peers.clone().into()))
    }

    fn replace(&self, text: String) -> io::Result<()> {
        self.annex.with(|stored| stored.peers = text);
        Ok(())
    }

    fn begin(&self, work: Box<dyn FnOnce() + Send>) {
        self.host.spawn(Box::pin(async move { work() }));
    }
}
