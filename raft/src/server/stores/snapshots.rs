//! The contract of a store for snapshots.
//!
//! Not here: the bytes of a snapshot ([`crate::store::snapshot`]). Read next: `snapshot_files`,
//! through which a node uses a store.

use std::io::{self, Read, Write};

use bytes::Bytes;

use crate::applier::snapshot::{is_last, is_of_witness};
use crate::store::snapshot::{Records, SnapshotFault, SnapshotHeader};
use crate::types::{ClusterId, LogId};

/// A store for one node's snapshots. Each is a run of opaque bytes, and is named by the last entry
/// that it covers.
///
/// Calls come one after the other, and may block. The node removes old snapshots itself, by
/// [`Snapshots::retained`](crate::config::Snapshots::retained). After an error, the node drops the
/// affected snapshot. A panic halts the node, and so does a store that cannot be listed at a start.
pub trait SnapshotStore: Send + 'static {
    /// Begins a snapshot. It is not listed before it is published.
    ///
    /// # Errors
    /// If the store cannot take one now.
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>>;

    /// The published snapshots with their lengths in bytes, the newest first.
    ///
    /// # Errors
    /// If they cannot be listed. That must not look like an empty store.
    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>>;

    /// The bytes of a published snapshot from an offset on, which is at most its length.
    /// [`open_snapshot`] also verifies them.
    ///
    /// # Errors
    /// [`NotFound`](io::ErrorKind::NotFound) if there is no such snapshot.
    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>>;

    /// Removes a published snapshot, if there is one.
    ///
    /// # Errors
    /// If it stays.
    fn remove(&mut self, last: LogId) -> io::Result<()>;

    /// Called when a node of this cluster has just begun its log. The store may publish a snapshot
    /// of that cluster from elsewhere, and the node then starts from it. By default it does
    /// nothing.
    ///
    /// # Errors
    /// If that fails. The node then starts empty.
    fn seed(&mut self, cluster: ClusterId) -> io::Result<()> {
        let _ = cluster;
        Ok(())
    }
}

/// A snapshot that is being written. If it is dropped, or its process dies, it is never listed.
pub trait SnapshotSink: Write + Send {
    /// Makes the snapshot durable, and lists it. It replaces any other with the same last entry. A
    /// crash leaves all of it or nothing.
    ///
    /// # Errors
    /// If it may not be durable.
    fn publish(self: Box<Self>) -> io::Result<()>;

    /// Gives the snapshot up, and frees its space. By default it is dropped.
    fn cancel(self: Box<Self>) {}
}

impl<S: SnapshotStore + ?Sized> SnapshotStore for Box<S> {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        (**self).create(last)
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        (**self).list()
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        (**self).open(last, offset)
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        (**self).remove(last)
    }

    fn seed(&mut self, cluster: ClusterId) -> io::Result<()> {
        (**self).seed(cluster)
    }
}

/// Verifies all checksums of a snapshot, and then opens it at its beginning. A node verifies them
/// while it restores one.
///
/// # Errors
/// [`InvalidData`](io::ErrorKind::InvalidData) if it is damaged or cut short, or if it is that of a
/// witness, which has no state. Also the errors of the store.
pub fn open_snapshot(
    store: &mut dyn SnapshotStore,
    last: LogId,
) -> io::Result<(SnapshotHeader, Box<dyn Read + Send>)> {
    let mut reader = RecordReader::open(store, last)?;
    let header = reader.header()?;
    loop {
        let part = reader.record()?;
        if is_of_witness(&part) {
            return Err(
                reader.invalid("found the snapshot of a witness, expected one with a state")
            );
        }
        if is_last(&part) {
            return Ok((header, store.open(last, 0)?));
        }
    }
}

/// Reads and verifies the records of a snapshot.
pub(super) struct RecordReader {
    last: LogId,
    bytes: Box<dyn Read + Send>,
    records: Records,
}

impl RecordReader {
    pub(super) fn open(store: &mut dyn SnapshotStore, last: LogId) -> io::Result<Self> {
        Ok(Self { last, bytes: store.open(last, 0)?, records: Records::default() })
    }

    /// Reads the first record.
    pub(super) fn header(&mut self) -> io::Result<SnapshotHeader> {
        let header =
            SnapshotHeader::decode(&self.record()?).map_err(|fault| self.invalid(fault))?;
        if header.last != self.last {
            return Err(self.invalid(format_args!(
                "found the snapshot up to {}, expected that of its name",
                header.last
            )));
        }
        Ok(header)
    }

    fn record(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(record) = self.records.take_record().map_err(|fault| self.invalid(fault))? {
                return Ok(record);
            }
            let piece = read_at_most(&mut self.bytes, 64 << 10)?;
            if piece.is_empty() {
                return Err(self.invalid(SnapshotFault::Damaged));
            }
            self.records.add_shared(piece);
        }
    }

    fn invalid(&self, finding: impl std::fmt::Display) -> io::Error {
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!("snapshot up to {}: {finding}", self.last),
        )
    }
}

/// Reads `len` bytes, or fewer at the end.
pub(super) fn read_at_most(reader: impl Read, len: u64) -> io::Result<Bytes> {
    let mut bytes = Vec::new();
    reader.take(len).read_to_end(&mut bytes)?;
    Ok(bytes.into())
}
