//! A snapshot store in a folder of its own.
//!
//! Whole snapshots have the same names and bytes as in a node's folder. Not here: the contract
//! ([`crate::server::stores`]).

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek as _, SeekFrom, Write};
use std::path::{Path, PathBuf};

use super::{SnapshotSink, SnapshotStore};
use crate::server::env::os;
use crate::server::files::folder::{open_folder, sync_above};
use crate::server::files::real::list;
use crate::server::files::{Failure, failed, private};
use crate::store::snapshot::{draft_name, file_name, parse_draft, parse_name};
use crate::types::LogId;

/// A [`SnapshotStore`] in a folder, for example on another volume than the log. It leaves other
/// files there alone.
#[derive(Clone, Debug)]
pub struct FolderSnapshots {
    path: PathBuf,
}

impl FolderSnapshots {
    /// Opens a folder, and makes it first if it is missing. Unfinished snapshots are removed. If
    /// another process is writing one, it cannot publish it.
    ///
    /// # Errors
    /// If the folder cannot be made, listed or synced.
    pub fn new(path: impl AsRef<Path>) -> Result<Self, Failure> {
        let path = path.as_ref();
        private::folder().recursive(true).create(path).map_err(failed(path, "made"))?;
        // The working directory may change later.
        let path = fs::canonicalize(path).map_err(failed(path, "found"))?;
        for (file, _) in list(&path).map_err(failed(&path, "listed"))? {
            if file
                .0
                .rsplit_once('-')
                .is_some_and(|(draft, _)| parse_draft(&draft.into()).is_some())
            {
                // The next start tries again.
                let _ = fs::remove_file(path.join(&*file.0));
            }
        }

        // A process may have died between a rename and its sync.
        sync(&path)?;
        sync_above(&path)?;
        Ok(Self { path })
    }

    fn path_of(&self, last: LogId) -> PathBuf {
        self.path.join(&*file_name(last).0)
    }
}

impl SnapshotStore for FolderSnapshots {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        // Members that share the folder may write a snapshot of the same entry at the same time.
        let path = self.path.join(format!("{}-{:016x}", draft_name(last), os::entropy()));
        let file =
            private::file().create_new(true).open(&path).map_err(failed(&path, "created"))?;
        Ok(Box::new(Draft { store: self.clone(), last, path, file }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        let files = list(&self.path).map_err(failed(&self.path, "listed"))?;
        Ok(files
            .into_iter()
            .rev()
            .filter_map(|(file, bytes)| Some((parse_name(&file)?, bytes)))
            .collect())
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        let path = self.path_of(last);
        let mut file = File::open(&path).map_err(failed(&path, "opened"))?;
        file.seek(SeekFrom::Start(offset)).map_err(failed(&path, "read"))?;
        Ok(Box::new(file))
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        let path = self.path_of(last);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(failed(&path, "removed")(error).into())
            }
            _ => Ok(()),
        }
    }
}

/// An unfinished snapshot. Its file is removed with this value.
struct Draft {
    store: FolderSnapshots,
    last: LogId,
    path: PathBuf,
    file: File,
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(self.file.write(bytes).map_err(failed(&self.path, "written"))?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotSink for Draft {
    fn publish(self: Box<Self>) -> io::Result<()> {
        self.file.sync_all().map_err(failed(&self.path, "synced"))?;
        fs::rename(&self.path, self.store.path_of(self.last))
            .map_err(failed(&self.path, "renamed"))?;
        Ok(sync(&self.store.path)?)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // It is gone already if it was published.
        let _ = fs::remove_file(&self.path);
    }
}

fn sync(folder: &Path) -> Result<(), Failure> {
    open_folder(folder)?.sync_all().map_err(failed(folder, "synced"))
}
