//! The disk of a real server: a folder that only one process uses at a time.
//!
//! ```text
//! <folder>/          what the configuration names; made if it is missing
//!     lock           locked as long as a server lives
//!     boot           the number of the last boot: `squall boot <number> crc32c <checksum>`
//!     boot.new       the next one while it is written
//!     log/           where operations act; only the store decides what lies in here
//! ```
//!
//! Not here: the data and the time of each write (`store`), and the thread that waits for
//! operations, which block. Only Unix is supported, for reads and writes at offsets and for syncs
//! of folders.
//!
//! Read next: the modules in the order of their declaration.

pub(super) mod folder;

// Shared with `squallctl`.
#[doc(hidden)]
pub mod private;

mod leaving;

mod direct;

mod open;

pub(super) mod real;

mod recorder;

mod place;

mod peers;

pub(super) mod work_thread;

#[cfg(test)]
mod tests;

use std::io;
use std::path::{Path, PathBuf};

pub(super) use folder::obstacle_to_start;
pub use folder::{Folder, OpenError};
pub(super) use leaving::{Leaving, wait_for};
pub(super) use peers::PeersFile;
#[doc(hidden)]
pub use place::{Held, Place, ReadOnly};
pub use real::Files;
#[doc(hidden)]
pub use recorder::{Executed, Recorder};

#[doc(hidden)]
pub use super::env::peers_file::PeersPlace;
pub use super::stores::folder_snapshots::FolderSnapshots;
use crate::process::{DiskError, DiskOp, DiskReply};

/// The maximum number of files that a folder has open at the same time: the idle ones, one or two
/// that wait for a sync, the folder and the lock. The queue for snapshots has the folder open as
/// well, and a few snapshots.
pub(super) const OPEN_FILES_MAX: usize = open::IDLE_MAX + 4 + 4;

/// A disk that carries out the operations of a [`Process`](crate::process::Process).
pub trait Disk {
    /// Carries out one operation, and returns when it has ended.
    ///
    /// # Errors
    ///
    /// The errors that [`DiskError`] lists. A failed write may have left a part of its bytes.
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError>;

    /// The free bytes of its volume and all of them, if it can tell. The default cannot.
    fn room(&self) -> Option<(u64, u64)> {
        None
    }
}

impl<D: Disk + ?Sized> Disk for &mut D {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        (**self).execute(op)
    }

    fn room(&self) -> Option<(u64, u64)> {
        (**self).room()
    }
}

/// An error of the operating system at a path. It is meant for people, and [`DiskError`] for
/// programs.
#[derive(Debug, thiserror::Error)]
#[error("{path}: cannot be {doing}: {source}")]
pub struct Failure {
    /// The path of the file or folder.
    pub path: PathBuf,
    /// The attempted action, as a participle.
    pub doing: &'static str,
    /// The operating system's error.
    pub source: io::Error,
}

impl Failure {
    /// Returns whether no file could be opened because too many are open, in this process or on
    /// this machine. Then nothing was done.
    pub(super) fn is_of_too_many_files(&self) -> bool {
        open::is_of_too_many_files(&self.source)
    }
}

impl From<Failure> for io::Error {
    fn from(failure: Failure) -> Self {
        Self::new(failure.source.kind(), failure)
    }
}

/// Turns an error of the operating system into a [`Failure`], for `map_err`.
pub(in crate::server) fn failed(
    path: &Path,
    doing: &'static str,
) -> impl FnOnce(io::Error) -> Failure {
    move |source| Failure { path: path.to_owned(), doing, source }
}
