//! A member's folder on the machine's disk.
//!
//! Not here: the disk and its faults ([`crate::disk`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use squall_raft::process::{DiskError, DiskOp};
use tokio::sync::oneshot;

use super::{DiskResult, Draw, Host, MS, Queued};
use crate::entropy::v1::below;

/// One of so many operations in the queue of snapshots is late, so that the log overtakes it.
const LATE_ONE_IN: u64 = 8;

/// The longest delay of such an operation.
const LATE_NS_MAX: u64 = 10 * MS;

/// The folder, from one start of a member until its end.
#[derive(Default)]
pub(super) struct Folder {
    is_released: AtomicBool,
}

impl Folder {
    pub(super) async fn execute(&self, host: &Arc<Host>, op: DiskOp, is_beside: bool) -> DiskResult {
        if is_beside && host.draw(Draw::Disk).is_multiple_of(LATE_ONE_IN) {
            host.sleep(below(host.draw(Draw::Disk), LATE_NS_MAX)).await;
        }
        if self.is_released.load(Relaxed) {
            return Err(DiskError::Io);
        }
        let (done, result) = oneshot::channel();
        host.queue(Queued::Disk(op, done));
        result.await.unwrap_or(Err(DiskError::Io))
    }

    pub(super) fn release(&self) {
        self.is_released.store(true, Relaxed);
    }
}
