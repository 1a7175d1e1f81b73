//! A simulated disk for code that waits for each operation, such as a state machine with files of its own.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files;

use super::{Disk, Stamp, device};
use crate::entropy::v1::mix;

/// A simulated folder that knows what was synced. Clones share the files.
#[derive(Clone, Debug, Default)]
pub struct Volume(Arc<Mutex<(Disk, Stamp)>>);

impl Volume {
    /// An empty folder.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Another folder with the same files, as a process finds them after it was killed now.
    #[must_use]
    pub fn after_kill(&self) -> Self {
        Self(Arc::new(Mutex::new(self.content().clone())))
    }

    /// Another folder with the files that a power loss would leave now. The seed draws which unsynced changes are kept, torn or lost.
    #[must_use]
    pub fn after_power_loss(&self, seed: u64) -> Self {
        let (copy, key) = (self.after_kill(), mix(seed, 0, 0, 0, 0));
        copy.content().0.lose_power(key, &|stamp, sector, field| device::draw(key, stamp, sector, field));
        copy
    }

    /// Limits the total length of all files. `None` lifts the limit.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.content().0.capacity_bytes = bytes;
    }

    fn content(&self) -> MutexGuard<'_, (Disk, Stamp)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl files::Disk for Volume {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let (disk, stamp) = &mut *self.content();
        stamp.ordinal += 1;
        disk.execute(op, *stamp)
    }
}
