//! An index of the log that tasks can wait for.
//!
//! Tokio's `watch` would do, but it draws random numbers that no seed decides.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use crate::types::LogIndex;

#[derive(Default)]
pub(in crate::server) struct Progress {
    index: AtomicU64,
    changed: Notify,
}

impl Progress {
    pub fn index(&self) -> LogIndex {
        LogIndex(self.index.load(Ordering::Acquire))
    }

    /// Raises the index. A lower one has no effect.
    pub fn reach(&self, index: LogIndex) {
        if index > self.index() {
            self.index.fetch_max(index.0, Ordering::AcqRel);
            self.changed.notify_waiters();
        }
    }

    pub async fn wait_for(&self, index: LogIndex) {
        loop {
            let changed = self.changed.notified();
            if self.index() >= index {
                return;
            }
            changed.await;
        }
    }
}
