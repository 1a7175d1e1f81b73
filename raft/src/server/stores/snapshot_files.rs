//! A node's operations on the files of snapshots, carried out in a [`SnapshotStore`].
//!
//! | the node | the store |
//! | --- | --- |
//! | creates a draft, writes it, gives it its name | create, write, publish |
//! | removes a draft | cancel |
//! | reads or removes a whole snapshot | open, remove |
//! | lists its folder | list, beside the other files |
//!
//! Drafts are never listed, so a transfer begins anew after a restart. Not here: the thread
//! ([`crate::server::native::disk_thread`]).

use std::io::{self, ErrorKind, Read};

use bytes::Bytes;

use super::snapshots::{RecordReader, read_at_most};
use super::{SnapshotSink, SnapshotStore};
use crate::process::{DiskOp, DiskReply, FileName};
use crate::store::log_store::{MARKER, without_panic};
use crate::store::names::Owner;
use crate::store::snapshot::file_name;
use crate::types::{ClusterId, LogId};

/// A store, and its snapshots that are open.
pub(super) struct SnapshotFiles {
    store: Box<dyn SnapshotStore>,
    /// The draft, and its length so far. A node writes one at a time.
    draft: Option<(FileName, u64, Box<dyn SnapshotSink>)>,
    /// The snapshot that was read last, and the offset after that read.
    reader: Option<(LogId, u64, Box<dyn Read + Send>)>,
    /// True if the folder had no log when it was listed last.
    was_fresh: bool,
}

/// The file of an operation, if it is one of a snapshot, and the last entry of that snapshot.
pub(super) fn snapshot_of(op: &DiskOp) -> Option<(&FileName, LogId)> {
    let file = match op {
        DiskOp::Create { file }
        | DiskOp::Write { file, .. }
        | DiskOp::WriteSync { file, .. }
        | DiskOp::Allocate { file, .. }
        | DiskOp::Read { file, .. }
        | DiskOp::Sync { file }
        | DiskOp::Rename { from: file, .. }
        | DiskOp::Remove { file }
        | DiskOp::Truncate { file, .. } => file,
        DiskOp::SyncDir | DiskOp::List => return None,
    };
    Some((file, last_of(file)?))
}

fn last_of(file: &FileName) -> Option<LogId> {
    match Owner::of(file) {
        Owner::Snapshot(last)
        | Owner::UnfinishedSnapshot(last)
        | Owner::PartOfSnapshot(last)
        | Owner::SnapshotAside(last) => Some(last),
        _ => None,
    }
}

impl SnapshotFiles {
    pub(super) fn new(store: Box<dyn SnapshotStore>) -> Self {
        Self { store, draft: None, reader: None, was_fresh: false }
    }

    /// Carries out an operation on a file of the snapshot up to `last`.
    pub(super) fn execute(
        &mut self,
        op: &DiskOp,
        file: &FileName,
        last: LogId,
    ) -> io::Result<DiskReply> {
        match (op, Owner::of(file)) {
            (DiskOp::Create { .. }, _) => {
                self.cancel();
                self.draft = Some((file.clone(), 0, self.store.create(last)?));
            }
            (DiskOp::Write { offset, bytes, .. } | DiskOp::WriteSync { offset, bytes, .. }, _) => {
                let draft =
                    self.draft.as_mut().filter(|(name, len, _)| name == file && len == offset);
                let (_, len, sink) = draft.ok_or_else(given_up)?;
                *len += bytes.len() as u64;
                sink.write_all(bytes).inspect_err(|_| self.cancel())?;
            }
            // A start renames snapshots to make their names durable, and those in a store are.
            (DiskOp::Rename { .. }, Owner::Snapshot(_) | Owner::SnapshotAside(_))
            | (DiskOp::Sync { .. }, _) => {}
            (DiskOp::Rename { .. }, _) => {
                self.reader = None;
                let (_, _, sink) =
                    self.draft.take_if(|(name, ..)| name == file).ok_or_else(given_up)?;
                sink.publish()?;
            }
            (DiskOp::Read { offset, len, .. }, Owner::Snapshot(_)) => {
                return self.read(last, *offset, *len).map(DiskReply::Bytes);
            }
            (DiskOp::Remove { .. }, Owner::Snapshot(_)) => {
                self.reader = None;
                self.store.remove(last)?;
            }
            (DiskOp::Remove { .. }, _)
                if self.draft.as_ref().is_some_and(|(name, ..)| name == file) =>
            {
                self.cancel()
            }
            (DiskOp::Remove { .. }, _) => {}
            _ => return Err(ErrorKind::Unsupported.into()),
        }
        Ok(DiskReply::Done)
    }

    /// Adds the store's snapshots to the files of the folder.
    pub(super) fn list(
        &mut self,
        mut files: Vec<(FileName, u64)>,
        cluster: Option<ClusterId>,
    ) -> io::Result<DiskReply> {
        if let Some((file, _)) = files.iter().find(|(file, _)| last_of(file).is_some()) {
            return Err(io::Error::other(format!(
                "found {file} in the node's folder, expected no snapshot beside a snapshot store; \
                 start the node without the store, or move whole snapshots into it and remove the \
                 others"
            )));
        }

        let is_fresh = !files
            .iter()
            .any(|(file, _)| &*file.0 == MARKER || matches!(Owner::of(file), Owner::Segment(_)));
        let has_begun = std::mem::replace(&mut self.was_fresh, is_fresh) && !is_fresh;
        if let Some(Err(error)) =
            cluster.filter(|_| has_begun).map(|cluster| self.store.seed(cluster))
        {
            tracing::warn!(target: "squall", %error, "the new node starts without a snapshot");
        }

        for (last, bytes) in self.store.list()? {
            cluster.map_or(Ok(()), |cluster| self.check_cluster(last, cluster))?;
            files.push((file_name(last), bytes));
        }
        files.sort();
        files.dedup_by(|one, other| one.0 == other.0);
        Ok(DiskReply::Files(files))
    }

    /// Refuses a snapshot of another cluster, because the node would take it for a damaged one and
    /// remove it.
    fn check_cluster(&mut self, last: LogId, cluster: ClusterId) -> io::Result<()> {
        match RecordReader::open(&mut self.store, last).and_then(|mut reader| reader.header()) {
            Ok(header) if header.cluster != cluster => Err(io::Error::other(format!(
                "found a snapshot of cluster {} up to {last}, expected only those of cluster \
                 {cluster}",
                header.cluster
            ))),
            Err(error) if error.kind() != ErrorKind::InvalidData => Err(error),
            _ => Ok(()),
        }
    }

    fn read(&mut self, last: LogId, offset: u64, len: u64) -> io::Result<Bytes> {
        let mut reader = match self.reader.take() {
            Some((open, at, reader)) if (open, at) == (last, offset) => reader,
            _ => self.store.open(last, offset)?,
        };
        let bytes = read_at_most(&mut reader, len)?;
        self.reader =
            (bytes.len() as u64 == len).then(|| (last, offset.saturating_add(len), reader));
        Ok(bytes)
    }

    fn cancel(&mut self) {
        if let Some((_, _, sink)) = self.draft.take() {
            sink.cancel();
        }
    }
}

impl Drop for SnapshotFiles {
    fn drop(&mut self) {
        // The server has ended, so nobody is left to be told.
        let _ = without_panic(|| self.cancel());
    }
}

fn given_up() -> io::Error {
    io::Error::other("the snapshot was given up before")
}
