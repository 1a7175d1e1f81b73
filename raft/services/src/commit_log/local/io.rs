//! The operations of a [`Disk`] as methods, with errors that name the file.

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
use squall_raft::server::files::Disk;

use super::LogError;

pub(crate) struct Io<D>(pub D);

impl<D: Disk> Io<D> {
    fn run(&mut self, op: &DiskOp, file: &str, doing: &'static str) -> Result<DiskReply, LogError> {
        self.0.execute(op).map_err(|error| LogError::Disk { file: file.to_owned(), doing, error })
    }

    pub fn list(&mut self) -> Result<Vec<(FileName, u64)>, LogError> {
        match self.run(&DiskOp::List, ".", "listed")? {
            DiskReply::Files(files) => Ok(files),
            _ => {
                Err(LogError::Disk { file: ".".to_owned(), doing: "listed", error: DiskError::Io })
            }
        }
    }

    /// Returns `None` if there is no such file.
    pub fn read(
        &mut self,
        file: &FileName,
        offset: u64,
        len: u64,
    ) -> Result<Option<Bytes>, LogError> {
        match self.run(&DiskOp::Read { file: file.clone(), offset, len }, &file.0, "read") {
            Ok(DiskReply::Bytes(bytes)) => Ok(Some(bytes)),
            Ok(_) => {
                Err(LogError::Disk { file: file.to_string(), doing: "read", error: DiskError::Io })
            }
            Err(LogError::Disk { error: DiskError::NotFound, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Makes an empty file, also in place of one that a failed attempt has left.
    pub fn create(&mut self, file: &FileName) -> Result<(), LogError> {
        self.remove(file)?;
        self.run(&DiskOp::Create { file: file.clone() }, &file.0, "created").map(drop)
    }

    pub fn write(
        &mut self,
        file: &FileName,
        offset: u64,
        bytes: impl Into<Bytes>,
    ) -> Result<(), LogError> {
        self.run(
            &DiskOp::Write { file: file.clone(), offset, bytes: bytes.into() },
            &file.0,
            "written",
        )
        .map(drop)
    }

    pub fn allocate(&mut self, file: &FileName, len: u64) -> Result<(), LogError> {
        self.run(&DiskOp::Allocate { file: file.clone(), len }, &file.0, "reserved").map(drop)
    }

    pub fn truncate(&mut self, file: &FileName, len: u64) -> Result<(), LogError> {
        self.run(&DiskOp::Truncate { file: file.clone(), len }, &file.0, "truncated").map(drop)
    }

    pub fn sync(&mut self, file: &FileName) -> Result<(), LogError> {
        self.run(&DiskOp::Sync { file: file.clone() }, &file.0, "synced").map(drop)
    }

    pub fn sync_folder(&mut self) -> Result<(), LogError> {
        self.run(&DiskOp::SyncDir, ".", "synced").map(drop)
    }

    pub fn rename(&mut self, from: &FileName, to: &FileName) -> Result<(), LogError> {
        self.run(&DiskOp::Rename { from: from.clone(), to: to.clone() }, &from.0, "renamed")
            .map(drop)
    }

    /// Removes a file if it is there.
    pub fn remove(&mut self, file: &FileName) -> Result<(), LogError> {
        match self.run(&DiskOp::Remove { file: file.clone() }, &file.0, "removed") {
            Ok(_) | Err(LogError::Disk { error: DiskError::NotFound, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
