//! The disk operations that a power loss has undone. The harm often shows much later, so no chain
//! of events leads to them.

use std::collections::BTreeMap;

use squall_raft::process::{DiskOp, FileName};

use crate::disk::{PowerLoss, Stamp, WriteFate};

/// The maximum number of files of which a power loss names an operation.
const FILES_MAX: usize = 3;

/// The operations of one disk since its last power loss.
#[derive(Default)]
pub(super) struct Issued {
    boot: u32,
    ordinal: u64,
    /// By boot and ordinal, as the disk counts them: the event with which a change has begun, and
    /// its file.
    changes: BTreeMap<(u32, u64), (u64, FileName)>,
    /// The paths of the files that a program has opened, by their handles.
    paths: BTreeMap<FileName, FileName>,
}

impl Issued {
    pub fn booted(&mut self, boot: u32) {
        (self.boot, self.ordinal) = (boot, 0);
    }

    pub fn began(&mut self, event: u64, what: &DiskOp) {
        let is_path = |name: &FileName| name.0.starts_with('/');
        match what {
            DiskOp::Rename { from, to } if is_path(from) && !is_path(to) => {
                drop(self.paths.insert(to.clone(), from.clone()))
            }
            DiskOp::Create { file }
            | DiskOp::Write { file, .. }
            | DiskOp::WriteSync { file, .. }
            | DiskOp::Allocate { file, .. }
            | DiskOp::Truncate { file, .. }
            | DiskOp::Remove { file }
            | DiskOp::Rename { to: file, .. } => {
                self.changes.insert(
                    (self.boot, self.ordinal),
                    (event, self.paths.get(file).unwrap_or(file).clone()),
                );
            }
            DiskOp::Read { .. } | DiskOp::Sync { .. } | DiskOp::SyncDir | DiskOp::List => {}
        }
        self.ordinal += 1;
    }

    /// The first lost operation of each file, as its event. The oldest ones come first, because
    /// they most likely lack a sync.
    pub fn lost(self, loss: &PowerLoss) -> Vec<(u64, FileName)> {
        let writes = loss.writes.iter().map(|(stamp, fate)| (*stamp, *fate == WriteFate::Kept));
        let stamps = writes.chain(loss.changes.iter().copied()).filter(|(_, is_kept)| !is_kept);
        let by_event = BTreeMap::from_iter(stamps.filter_map(|(Stamp { boot, ordinal }, _)| {
            self.changes.get(&(boot, ordinal)).cloned()
        }));
        let mut lost: Vec<(u64, FileName)> = Vec::new();
        for (event, file) in by_event {
            if lost.len() < FILES_MAX && lost.iter().all(|(_, known)| *known != file) {
                lost.push((event, file));
            }
        }
        lost
    }
}
