//! The real files of a store, with faults: skipped syncs and failed syncs.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::{Disk, Executed, Files, Recorder};

/// The operations that a disk pretends to carry out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lie {
    None,
    Sync,
    SyncDir,
    /// The folder is synced only during boots.
    SyncDirLater,
    /// Syncs of files do nothing until the log of an earlier boot is recovered.
    SyncAtBoot,
    /// Writes do nothing after a failed sync, so the failed batch is not taken back.
    NothingTakenBack,
    /// In addition, a write does nothing if the page cache already shows its bytes.
    NothingWrittenAgain,
}

/// A disk whose syncs fail on demand.
struct Faulty {
    files: Files,
    fails: Rc<Cell<bool>>,
}

impl Disk for Faulty {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        match op {
            DiskOp::WriteSync { file, offset, bytes } if self.fails.get() => {
                let write =
                    DiskOp::Write { file: file.clone(), offset: *offset, bytes: bytes.clone() };
                self.files.execute(&write).and(Err(DiskError::Io))
            }
            DiskOp::Sync { .. } | DiskOp::SyncDir if self.fails.get() => Err(DiskError::Io),
            _ => self.files.execute(op),
        }
    }
}

/// A disk that skips some operations. Skipped operations are missing from the record.
pub struct Lying {
    disk: Recorder<Faulty>,
    fails: Rc<Cell<bool>>,
    lie: Lie,
    is_booting: bool,
    is_later_boot: bool,
}

impl Lying {
    pub fn new(files: Files, lie: Lie, is_later_boot: bool) -> Self {
        let fails = Rc::new(Cell::new(false));
        let disk = Recorder::new(Faulty { files, fails: Rc::clone(&fails) });
        Self { disk, fails, lie, is_booting: true, is_later_boot }
    }

    /// From now on, every sync fails.
    pub fn fail(&self) {
        self.fails.set(true);
    }

    /// Ends the boot phase.
    pub fn recovered(&mut self) {
        self.is_booting = false;
    }

    fn shows(&mut self, file: &FileName, offset: u64, bytes: &Bytes) -> bool {
        let read = DiskOp::Read { file: file.clone(), offset, len: bytes.len() as u64 };
        self.disk.execute(&read).is_ok_and(|reply| reply == DiskReply::Bytes(bytes.clone()))
    }

    pub fn executed(&self) -> &[Executed] {
        self.disk.executed()
    }

    pub fn into_executed(self) -> Vec<Executed> {
        self.disk.into_parts().1
    }
}

impl Disk for Lying {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let skips_sync = self.lie == Lie::Sync
            || self.lie == Lie::SyncAtBoot && self.is_booting && self.is_later_boot;
        let skips_sync_dir =
            self.lie == Lie::SyncDir || self.lie == Lie::SyncDirLater && !self.is_booting;
        let keeps_failed = matches!(self.lie, Lie::NothingTakenBack | Lie::NothingWrittenAgain);
        match op {
            DiskOp::Sync { .. } if skips_sync => Ok(DiskReply::Done),
            DiskOp::SyncDir if skips_sync_dir => Ok(DiskReply::Done),
            DiskOp::Write { .. } if keeps_failed && self.fails.get() => Ok(DiskReply::Done),
            DiskOp::Write { file, offset, bytes }
                if self.lie == Lie::NothingWrittenAgain && self.shows(file, *offset, bytes) =>
            {
                Ok(DiskReply::Done)
            }
            DiskOp::WriteSync { file, offset, bytes } if skips_sync => {
                self.disk.execute(&DiskOp::Write {
                    file: file.clone(),
                    offset: *offset,
                    bytes: bytes.clone(),
                })
            }
            _ => self.disk.execute(op),
        }
    }
}
