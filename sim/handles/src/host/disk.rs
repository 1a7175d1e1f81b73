//! A member's folder and stores on the machine's disk.
//!
//! The stores work behind the adapters of production. Each of their calls waits for a disk
//! operation that changes nothing, and fails if that one does. So a plan's disk faults make a store
//! slow, stall it, and let it fail.
//!
//! Not here: the disk and its faults ([`crate::disk`]). Read next: [`super::stores`].

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files::Disk;
use squall_raft::server::stores::{GivenStores, LogOp, LogReply, RestoredFolder, move_into_stores};
use tokio::sync::oneshot;

use super::stores::Store;
use super::{DiskResult, Draw, Host, MS, Queued};
use crate::disk::annex::Mounted;
use crate::entropy::v1::below;

/// One of so many operations in the queue of snapshots is late, so that the log overtakes it.
const LATE_ONE_IN: u64 = 8;

/// The longest delay of such an operation.
const LATE_NS_MAX: u64 = 10 * MS;

/// The file of the operations that stand for the calls of a store. It is durable before the first
/// call, so a sync hides no bug.
const STAND_IN: &str = "member";

/// The stores that a member has of its own.
#[derive(Clone, Copy, Debug)]
pub struct OwnStores {
    /// A store for log and vote.
    pub log: bool,
    /// A store for snapshots.
    pub snapshots: bool,
}

/// The folder, from one start of a member until its end.
pub(super) struct Folder {
    host: Arc<Host>,
    pub(super) store: Store,
    pub(super) given: GivenStores,
    is_released: AtomicBool,
}

impl Folder {
    pub(super) fn new(host: Arc<Host>, annex: Mounted) -> Self {
        Self {
            store: Store::new(Arc::clone(&host), annex),
            host,
            given: GivenStores::default(),
            is_released: false.into(),
        }
    }

    /// Moves a restored folder into the stores, and then uses them.
    ///
    /// The move blocks on its disk. So it runs again for each operation, with the results of those
    /// before.
    pub(super) async fn open_stores(&self, own: OwnStores) -> io::Result<()> {
        let log = || own.log.then(|| Box::new(self.store.clone()) as _);
        let snapshots = || own.snapshots.then(|| Box::new(self.store.clone()) as _);
        let (before, mut results) = (self.store.annex.with(|stored| stored.clone()), Vec::new());
        loop {
            let mut replay = Replay { results: results.iter(), next: None };
            let moved =
                move_into_stores(&mut replay, self.host.boot.number, &mut log(), &mut snapshots());
            let Some(op) = replay.next else { break moved? };
            results.push(self.at_disk(op).await);
            self.store.annex.with(|stored| stored.clone_from(&before));
        }
        log().into_iter().for_each(|store| self.given.give_log(store));
        snapshots().into_iter().for_each(|store| self.given.give_snapshots(store));
        Ok(())
    }

    pub(super) async fn execute(&self, op: DiskOp, is_for_snapshots: bool) -> DiskResult {
        if is_for_snapshots && self.host.draw(Draw::Disk).is_multiple_of(LATE_ONE_IN) {
            self.host.sleep(below(self.host.draw(Draw::Disk), LATE_NS_MAX)).await;
        }
        if self.given.takes(&op) {
            Box::pin(self.at_snapshot_store(op)).await
        } else {
            self.at_disk(op).await
        }
    }

    fn at_disk(&self, op: DiskOp) -> impl Future<Output = DiskResult> + use<> {
        let (done, result) = oneshot::channel();
        if !self.is_released.load(Relaxed) {
            self.host.queue(Queued::Disk(op, done));
        }
        async { result.await.unwrap_or(Err(DiskError::Io)) }
    }

    async fn at_snapshot_store(&self, op: DiskOp) -> DiskResult {
        let listed =
            if op == DiskOp::List { self.at_disk(DiskOp::List).await? } else { DiskReply::Done };
        let (file, files) = (
            STAND_IN.into(),
            if let DiskReply::Files(files) = listed { files } else { Vec::new() },
        );
        let stand_in = match op {
            DiskOp::Read { .. } | DiskOp::List => DiskOp::Read { file, offset: 0, len: 0 },
            // Otherwise a single error would always hit the first step of a snapshot.
            DiskOp::Create { .. } | DiskOp::Write { .. } | DiskOp::WriteSync { .. }
                if self.host.draw(Draw::Disk).is_multiple_of(2) =>
            {
                DiskOp::Read { file, offset: 0, len: 0 }
            }
            _ => DiskOp::Allocate { file, len: 0 },
        };
        let fails = self.fails(stand_in).await;
        self.store.failing(fails, || self.given.execute(&op, files))
    }

    pub(super) async fn at_log_store(&self, op: LogOp) -> io::Result<LogReply> {
        let file = STAND_IN.into();
        let stand_in = match op.batch().filter(|_| self.given.is_log_open()) {
            Some(batch) => {
                self.store.tear(batch);
                DiskOp::Sync { file }
            }
            None => DiskOp::Read { file, offset: 0, len: 0 },
        };
        let fails = self.fails(stand_in).await;
        self.store.failing(fails, || self.given.run(&op))
    }

    async fn fails(&self, stand_in: DiskOp) -> bool {
        self.at_disk(stand_in).await.is_err_and(|error| error != DiskError::NotFound)
    }

    pub(super) fn release(&self) {
        self.is_released.store(true, Relaxed);
        self.given.close();
    }
}

/// A disk that knows the results of the first operations. It notes the next one, and fails from
/// there on.
struct Replay<'a> {
    results: std::slice::Iter<'a, DiskResult>,
    next: Option<DiskOp>,
}

impl Disk for Replay<'_> {
    fn execute(&mut self, op: &DiskOp) -> DiskResult {
        self.results.next().cloned().unwrap_or_else(|| {
            self.next.get_or_insert_with(|| op.clone());
            Err(DiskError::Io)
        })
    }
}

impl RestoredFolder for Replay<'_> {}
