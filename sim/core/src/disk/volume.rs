//! A simulated disk for code that waits for each operation, such as a state machine with files of
//! its own.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::{self, Disk as _};

use super::{Disk, Stamp, device};
use crate::entropy::Stream;
use crate::entropy::v1::mix;

/// A simulated folder that knows what was synced. Clones share the files.
#[derive(Clone, Debug, Default)]
pub struct Volume(Arc<Mutex<Content>>);

#[derive(Clone, Debug, Default)]
struct Content {
    disk: Disk,
    stamp: Stamp,
    /// True if a fault has filled it since the last power loss.
    was_filled: bool,
    has_rotted: bool,
}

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

    /// Another folder with the files that a power loss would leave now. The seed draws which
    /// unsynced changes are kept, torn or lost.
    #[must_use]
    pub fn after_power_loss(&self, seed: u64) -> Self {
        let (copy, key) = (self.after_kill(), mix(seed, 0, 0, 0, 0));
        let Content { disk, was_filled, .. } = &mut *copy.content();
        disk.lose_power(key, &|stamp, sector, field| device::draw(key, stamp, sector, field));
        *was_filled &= disk.capacity_bytes.is_some();
        copy.clone()
    }

    /// Limits the total length of all files. `None` lifts the limit.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.content().disk.capacity_bytes = bytes;
    }

    /// Leaves room for this many more bytes.
    #[doc(hidden)]
    pub fn fill(&self, free_bytes: u64) {
        let Content { disk, was_filled, .. } = &mut *self.content();
        *was_filled = true;
        disk.capacity_bytes = Some(disk.used_bytes() + free_bytes);
    }

    /// Changes one byte or a run of bytes, from one that is not zero on. Returns `None` if there is
    /// none.
    #[doc(hidden)]
    pub fn rot(&mut self, draws: &mut Stream) -> Option<()> {
        let Ok(DiskReply::Files(files)) = self.execute(&DiskOp::List) else { return None };
        let read = |(file, len): (FileName, u64)| match self.execute(&DiskOp::Read {
            file: file.clone(),
            offset: 0,
            len,
        }) {
            Ok(DiskReply::Bytes(bytes)) => Some((file, bytes)),
            _ => None,
        };

        let files = Vec::from_iter(files.into_iter().filter_map(read));
        let mut places = files.iter().flat_map(|(file, bytes)| {
            (0..bytes.len()).filter(|at| bytes[*at] != 0).map(move |at| (file, bytes, at))
        });
        let mut below =
            |count: usize| usize::try_from(draws.below(count.max(1) as u64)).unwrap_or(0);
        let (file, bytes, at) = places.nth(below(places.clone().count()))?;
        let (len, bit) = (1 + below(2) * below(512), 1 << below(8));
        let bytes = bytes[at..].iter().take(len).map(|byte| byte ^ bit).collect();
        self.content().has_rotted = true;
        self.execute(&DiskOp::WriteSync { file: file.clone(), offset: at as u64, bytes })
            .ok()
            .map(drop)
    }

    /// See [`Excuse::SpoiltVolume`](crate::fault_model::Excuse::SpoiltVolume).
    #[doc(hidden)]
    pub fn is_spoilt(&self) -> bool {
        let content = self.content();
        content.was_filled || content.has_rotted
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl files::Disk for Volume {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let Content { disk, stamp, .. } = &mut *self.content();
        stamp.ordinal += 1;
        disk.execute(op, *stamp)
    }

    fn room(&self) -> Option<(u64, u64)> {
        let disk = &self.content().disk;
        disk.capacity_bytes.map(|all| (all.saturating_sub(disk.used_bytes()), all))
    }
}
