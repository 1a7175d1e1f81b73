//! Syncs of the folder, one at a time.
//!
//! The log, its repairs and the snapshots share a folder. A failed sync may forget the new names of
//! all of them, and the next one succeeds without those. So a sync begins only when the one before
//! it has succeeded, and each failure stops the store.
//! Not here: the operations that give the names ([`super::log`], [`crate::store::payload_repair`],
//! [`crate::node`]).

use super::Wal;
use crate::process::{DiskError, DiskOp, DiskReply, OpId};
use crate::store::{Output, StoreError, StoreEvent};

impl Wal {
    /// Passes an operation to the disk, unless it is a sync of the folder and must wait for another
    /// one.
    #[inline]
    pub(super) fn issue(&mut self, op: OpId, what: DiskOp, out: &mut impl Output) {
        if matches!(what, DiskOp::SyncDir) {
            self.folder_syncs.push_back(op);
            if self.folder_syncs.len() > 1 {
                return;
            }
        }
        out.start(op, what);
    }

    /// Looks at the end of any operation, before its owner does. Returns a failure if the store
    /// must stop.
    pub(crate) fn note_end(
        &mut self,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        self.folder_syncs.pop_front_if(|first| *first == op)?;
        if let Err(error) = *result {
            // The log reports its own failure, and says what it was doing.
            return (!self.is_writing(op))
                .then(|| self.fail(StoreError::Disk { doing: "syncing the folder", error }));
        }
        if let Some(next) = self.folder_syncs.front() {
            out.start(*next, DiskOp::SyncDir);
        }
        None
    }
}
