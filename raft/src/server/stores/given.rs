//! The stores that a user has given to [`Native`](crate::Native). They work on the threads of its
//! folder, and end with its lock.
//!
//! So a start that has got the folder also finds the stores closed. Not here: those threads
//! ([`crate::server::native::disk_thread`]).

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use super::snapshot_files::{SnapshotFiles, snapshot_of};
use super::{LogOp, LogReply, LogStore, SnapshotStore};
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::server::env::tasks::lock;
use crate::store::log_store::without_panic;
use crate::types::ClusterId;

/// The stores of one thread. Their locks are held while they work, so the other fields are apart.
#[derive(Default)]
#[doc(hidden)]
pub struct GivenStores {
    log: Mutex<Option<Box<dyn LogStore>>>,
    snapshots: Mutex<Option<SnapshotFiles>>,
    has_log: AtomicBool,
    has_snapshots: AtomicBool,
    cluster: OnceLock<ClusterId>,
    /// The cause of a panic of the snapshot store, or of its last operation if that was a listing
    /// and has failed.
    failure: Mutex<Option<String>>,
}

impl fmt::Debug for GivenStores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GivenStores")
            .field("log", &self.has_log)
            .field("snapshots", &self.has_snapshots)
            .finish()
    }
}

impl GivenStores {
    pub fn give_log(&self, store: Box<dyn LogStore>) {
        *lock(&self.log) = Some(store);
        self.has_log.store(true, Ordering::Release);
    }

    pub fn give_snapshots(&self, store: Box<dyn SnapshotStore>) {
        *lock(&self.snapshots) = Some(SnapshotFiles::new(store));
        self.has_snapshots.store(true, Ordering::Release);
    }

    pub fn has_log(&self) -> bool {
        self.has_log.load(Ordering::Acquire)
    }

    /// Returns whether the next call would reach the log store. This waits for a call in flight.
    pub fn is_log_open(&self) -> bool {
        lock(&self.log).is_some()
    }

    /// Returns whether an operation needs the snapshot store.
    pub fn takes(&self, op: &DiskOp) -> bool {
        self.has_snapshots.load(Ordering::Acquire)
            && (*op == DiskOp::List || snapshot_of(op).is_some())
    }

    pub fn serve(&self, cluster: ClusterId) {
        self.cluster.get_or_init(|| cluster);
    }

    pub fn failure(&self) -> Option<String> {
        lock(&self.failure).clone()
    }

    /// Runs an operation of the log store. A store that has failed is closed, so that a call after
    /// it does not reach it.
    pub fn run(&self, op: &LogOp) -> io::Result<LogReply> {
        let log = &mut *lock(&self.log);
        let store = log.as_mut().ok_or_else(|| io::Error::other("it is closed"))?;
        op.run(store).inspect_err(|_| close(log))
    }

    /// Carries out an operation that the snapshot store [takes](Self::takes). `files` are those of
    /// the folder, for a listing.
    pub fn execute(
        &self,
        op: &DiskOp,
        files: Vec<(FileName, u64)>,
    ) -> Result<DiskReply, DiskError> {
        let snapshots = &mut *lock(&self.snapshots);
        let store = snapshots.as_mut().ok_or(DiskError::Io)?;
        let snapshot = snapshot_of(op);
        let ended = without_panic(|| match snapshot {
            Some((file, last)) => store.execute(op, file, last),
            None => store.list(files, self.cluster.get().copied()),
        });
        let halts = ended.is_err() || snapshot.is_none();
        let result = ended.inspect_err(|_| close(snapshots)).and_then(|result| result);
        *lock(&self.failure) = result.as_ref().err().filter(|_| halts).map(ToString::to_string);
        result.map_err(|error| {
            let file = snapshot.map_or("all", |(file, _)| &file.0);
            tracing::error!(
                target: "squall", file, %error, "an operation of the snapshot store failed"
            );
            if error.kind() == io::ErrorKind::NotFound {
                DiskError::NotFound
            } else {
                DiskError::Io
            }
        })
    }

    /// Drops the stores. No operation may be in flight.
    pub fn close(&self) {
        close(&mut lock(&self.log));
        close(&mut lock(&self.snapshots));
    }
}

fn close<T>(store: &mut Option<T>) {
    if let Err(error) = without_panic(|| drop(store.take())) {
        tracing::error!(target: "squall", %error, "a store cannot be closed");
    }
}
