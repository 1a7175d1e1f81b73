//! The stores of this crate keep their contracts, and the checks catch stores with bugs.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_raft::server::stores::{
    DiscardSnapshots, FolderSnapshots, LogBatch, LogStore, MemLog, MemSnapshots, SharedSnapshots,
    SnapshotSink, SnapshotStore, check_log_store, check_snapshot_store,
};
use squall_raft::types::LogId;

use crate::kit::unused_path;
use crate::stores::watched::Watched;

#[test]
fn our_stores_keep_their_contracts() {
    let log = Watched::<MemLog>::default();
    assert_eq!(check_log_store(|| Ok(log.clone())), Ok(()));
    let snapshots = MemSnapshots::new();
    assert_eq!(check_snapshot_store(|| Ok(snapshots.clone())), Ok(()));
    let path = unused_path("contract");
    assert_eq!(check_snapshot_store(|| Ok(FolderSnapshots::new(&path)?)), Ok(()));
    assert_eq!(std::fs::read_dir(&path).unwrap().count(), 3, "no draft is left");
}

#[test]
fn a_shared_store_that_fails_does_not_harm_the_own_one() {
    for method in ["", "create", "write", "publish", "remove"] {
        let (mut own, shared) = (MemSnapshots::new(), Watched::<MemSnapshots>::default());
        shared.notes().fails = method;
        assert_eq!(
            check_snapshot_store(|| Ok(SharedSnapshots::new(own.clone(), shared.clone()))),
            Ok(()),
            "{method}"
        );
        assert_eq!(
            shared.inner.clone().list().unwrap() == own.list().unwrap(),
            method.is_empty(),
            "{method}"
        );
    }
}

type Content = (Option<Bytes>, BTreeMap<u64, Bytes>);

/// A log store with a bug.
struct BuggyLog {
    bug: &'static str,
    durable: Arc<Mutex<Content>>,
    content: Content,
}

impl LogStore for BuggyLog {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        Ok(self
            .content
            .0
            .clone()
            .or_else(|| (self.bug == "empty bytes for no state").then(Bytes::new)))
    }

    fn read(&mut self, Range { start, end }: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        let end = end + u64::from(self.bug == "an inclusive range");
        let mut found: Vec<_> = self.content.1.range(start..end).collect();
        if self.bug == "little-endian keys" {
            found.sort_by_key(|(index, _)| index.to_le_bytes());
        }

        let mut bytes = 0;
        let fits = |record: &Bytes| {
            let before = bytes;
            bytes += record.len() as u64;
            match self.bug {
                "no limit of a read" => true,
                "no record beyond the limit" => bytes <= bytes_max,
                "one record at a time, which is allowed" => before == 0,
                _ => before < bytes_max,
            }
        };
        Ok(found.into_iter().map(|(_, record)| record.clone()).take_while(fits).collect())
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        let ((state, records), kept) = (&mut self.content, batch.kept());
        for (index, record) in batch.records() {
            match self.bug {
                "truncated records stay and win" if records.contains_key(&index) => None,
                "32 bits for an index" => {
                    records.insert(index & u64::from(u32::MAX), record.clone())
                }
                "records of at most a MiB" => {
                    records.insert(index, record.slice(..record.len().min(1 << 20)))
                }
                "a panic at a gap" if index > 1 << 32 => panic!("a gap"),
                _ => records.insert(index, record.clone()),
            };
        }

        let old = state
            .take()
            .filter(|_| self.bug == "the tail of a longer state stays")
            .unwrap_or_default();
        *state = Some(
            [batch.state(), old.get(batch.state().len()..).unwrap_or_default()].concat().into(),
        );

        match self.bug {
            "truncated records stay and win" | "removals are put off, which is allowed" => {}
            "a purge of one too many" => records.retain(|index, _| {
                kept.contains(index) && (kept.start == 1 || *index > kept.start)
            }),
            "a truncation of one too many" if batch.records().next().is_none() => {
                records.retain(|index, _| index + 1 < kept.end)
            }
            _ => records.retain(|index, _| kept.contains(index)),
        }

        if self.bug != "no commit without records" || batch.records().next().is_some() {
            self.durable.lock().unwrap().clone_from(&self.content);
        }
        Ok(())
    }
}

#[test]
fn the_check_catches_log_stores_with_bugs() {
    for (bug, step) in [
        ("none", None),
        ("one record at a time, which is allowed", None),
        ("removals are put off, which is allowed", None),
        ("empty bytes for no state", Some("in an empty store")),
        ("no commit without records", Some("opened again after the first state")),
        ("a truncation of one too many", Some("after a vote without records")),
        ("an inclusive range", Some("after many records")),
        ("little-endian keys", Some("after many records")),
        ("no limit of a read", Some("after many records")),
        ("no record beyond the limit", Some("after the first record")),
        ("the tail of a longer state stays", Some("after many records")),
        (
            "truncated records stay and win",
            Some("after shorter records in the place of truncated ones"),
        ),
        ("a purge of one too many", Some("after a purge")),
        ("records of at most a MiB", Some("after long records")),
        ("32 bits for an index", Some("after records after a gap")),
        ("a panic at a gap", Some("writing records after a gap")),
    ] {
        let durable = Arc::<Mutex<Content>>::default();
        let open = || {
            Ok(BuggyLog {
                bug,
                content: durable.lock().unwrap().clone(),
                durable: Arc::clone(&durable),
            })
        };
        let error = check_log_store(open).err();
        assert_eq!(error.as_ref().map(|error| &*error.step), step, "{bug}: {error:?}");
    }
}

/// A snapshot store with a bug.
#[derive(Clone)]
struct BuggySnapshots(&'static str, MemSnapshots);

struct BuggySink(&'static str, Box<dyn SnapshotSink>);

impl SnapshotStore for BuggySnapshots {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        match self.0 {
            "a draft is listed" => self.1.create(last)?.publish()?,
            "a draft destroys the published one" => self.1.remove(last)?,
            "the first snapshot of an entry wins" if self.1.open(last, 0).is_ok() => {
                return DiscardSnapshots.create(last);
            }
            _ => {}
        }
        Ok(Box::new(BuggySink(self.0, self.1.create(last)?)))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        let mut list = self.1.list()?;
        if self.0 == "names are sorted as text" {
            list.sort_by_key(|(last, _)| std::cmp::Reverse(last.term.to_string()));
        }
        Ok(list)
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        match self.0 {
            "the offset is ignored" => self.1.open(last, 0),
            "a missing snapshot is empty" => {
                Ok(self.1.open(last, offset).unwrap_or_else(|_| Box::new(io::empty())))
            }
            _ => self.1.open(last, offset),
        }
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        if self.0 == "nothing is removed" { Ok(()) } else { self.1.remove(last) }
    }
}

impl Write for BuggySink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotSink for BuggySink {
    fn publish(self: Box<Self>) -> io::Result<()> {
        self.1.publish()
    }

    fn cancel(self: Box<Self>) {
        if self.0 == "cancelling publishes" {
            self.1.publish().unwrap();
        }
    }
}

#[test]
fn the_check_catches_snapshot_stores_with_bugs() {
    for (bug, step) in [
        ("none", None),
        ("a missing snapshot is empty", Some("in an empty store")),
        ("a draft is listed", Some("during a cancelled snapshot")),
        ("cancelling publishes", Some("after a cancelled snapshot")),
        ("the offset is ignored", Some("after the first snapshot")),
        ("names are sorted as text", Some("after an older snapshot")),
        ("nothing is removed", Some("after the removal of the newest snapshot")),
        (
            "a draft destroys the published one",
            Some("during a cancelled snapshot of a published entry"),
        ),
        (
            "the first snapshot of an entry wins",
            Some("after a shorter snapshot of a published entry"),
        ),
    ] {
        let store = BuggySnapshots(bug, MemSnapshots::new());
        let error = check_snapshot_store(|| Ok(store.clone())).err();
        assert_eq!(error.as_ref().map(|error| &*error.step), step, "{bug}: {error:?}");
    }
    let forgetful = check_snapshot_store(|| Ok(MemSnapshots::new())).unwrap_err();
    assert_eq!(forgetful.step, "opened again after the first snapshot");
}
