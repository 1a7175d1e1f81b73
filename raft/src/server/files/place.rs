//! The place of a log, for tools that inspect or repair it while no server runs.
//!
//! Not here: opening the folder as a server, which counts a boot (`folder`).

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path, PathBuf};

use rustix::fs::{Access, AtFlags, CWD, accessat};
use rustix::io::Errno;

use super::folder::{self, BOOT, BOOT_NEXT, LOCK, LOG, Lock, PROBE, lock, lock_log, open_folder};
use super::real::{describe, disk_error, list, read_at_most};
use super::{Disk, Failure, Files, OpenError, failed};
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::types::BootNumber;

/// A folder with a log in it.
///
/// ```
/// use squall_raft::server::files::{Folder, Place};
///
/// let path = std::env::temp_dir().join(format!("squall-place-{}", std::process::id()));
/// # let _ = std::fs::remove_dir_all(&path);
/// let server = Folder::open(&path)?;
/// let place = Place::find(&path)?;
/// assert_eq!(place, Place::find(&path.join("log"))?);
/// assert!(place.is_locked()? && place.lock().is_err());
/// drop(server);
/// assert!(!place.is_locked()? && place.lock().is_ok());
/// # std::fs::remove_dir_all(&path).unwrap();
/// # Ok::<(), squall_raft::server::files::OpenError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The folder in which the log's files lie.
    pub log: PathBuf,
    /// The server's folder around it; `None` for a copy that no server can use.
    pub server: Option<PathBuf>,
}

impl Place {
    /// Finds the log of a server's folder. Any other folder counts as a log itself. Creates
    /// nothing.
    ///
    /// # Errors
    /// If there is no such folder.
    pub fn find(path: &Path) -> Result<Self, OpenError> {
        let named = path::absolute(path).map_err(failed(path, "found"))?;
        let path = fs::canonicalize(path).map_err(failed(path, "found"))?;
        if !path.is_dir() {
            return Err(OpenError::NotAFolder { path, found: "a file" });
        }

        let is_server = |path: &Path| path.join(LOCK).exists() || path.join(BOOT).exists();
        if path.join(LOG).is_dir() || is_server(&path) {
            return Ok(Self { log: path.join(LOG), server: Some(path) });
        }

        // If the log is a link to another volume, the server's folder is above the link.
        let above = |log: &Path| {
            log.parent().filter(|above| log.ends_with(LOG) && is_server(above)).map(Path::to_owned)
        };
        let Some(server) = above(&named).or_else(|| above(&path)) else {
            return Ok(Self { log: path, server: None });
        };
        let server = fs::canonicalize(&server).map_err(failed(&server, "found"))?;
        Ok(Self { log: server.join(LOG), server: Some(server) })
    }

    /// The number of the last boot; `None` if there was none, or the log is a copy.
    ///
    /// # Errors
    /// The errors of a start that reads the number.
    pub fn last_boot(&self) -> Result<Option<BootNumber>, OpenError> {
        self.server.as_ref().map_or(Ok(None), |server| folder::last_boot(server, &self.log))
    }

    /// The obstacles that a start would meet before it reads the log, in that order. A running
    /// server is not included. Changes nothing.
    #[must_use]
    pub fn obstacles(&self) -> Vec<OpenError> {
        let Some(server) = &self.server else { return Vec::new() };
        let look = |path: PathBuf, doing| {
            may_write(&path).map_err(failed(&path, doing)).map_err(OpenError::from)
        };
        match fs::metadata(&self.log) {
            Ok(log) if !log.is_dir() => {
                return vec![OpenError::NotAFolder { path: self.log.clone(), found: "a file" }];
            }
            // The log is a link to a missing target, perhaps a volume that is not mounted. A start
            // makes a log that is missing altogether.
            Err(error) if fs::symlink_metadata(&self.log).is_ok() => {
                return vec![failed(&self.log, "found")(error).into()];
            }
            _ => {}
        }

        let boot = self.last_boot().and_then(|last| folder::next_boot(server, last));
        let looks = [
            look(server.join(LOCK), "opened for writing"),
            look(self.log.join(PROBE), "written"),
            boot.map(drop),
            look(server.join(BOOT_NEXT), "written"),
        ];
        looks.into_iter().filter_map(Result::err).collect()
    }

    /// Sets the number of the last boot, so that the next start takes the number after it. The
    /// change is durable on return.
    ///
    /// # Errors
    /// If the number cannot be written. Then the old or the new number is in effect.
    pub fn set_last_boot(&self, _locked: &Files, last: BootNumber) -> Result<(), Failure> {
        let Some(server) = &self.server else { return Ok(()) };
        folder::write_boot(server, &open_folder(server)?, last)
    }

    /// Returns whether a server uses the folder. Creates no file. If no server does, it holds a
    /// shared lock for a moment.
    ///
    /// # Errors
    /// If the lock file exists and the lock cannot be tried.
    pub fn is_locked(&self) -> Result<bool, Failure> {
        match self.hold() {
            Ok(_held) => Ok(false),
            Err(OpenError::Failed(failure)) => Err(failure),
            Err(_) => Ok(true),
        }
    }

    /// Keeps servers from using the folder as long as the returned value lives. Creates no file.
    ///
    /// # Errors
    /// If a server runs, or the lock file exists and the lock cannot be tried.
    pub fn hold(&self) -> Result<Held, OpenError> {
        let server = self.server.as_deref().map(share_lock).transpose()?.flatten();
        let log =
            self.log.is_dir().then(|| lock_log(&self.log, File::try_lock_shared)).transpose()?;
        Ok(Held { _locks: [server, log] })
    }

    /// Read-only access to the log's files.
    #[must_use]
    pub fn read_only(&self) -> ReadOnly {
        ReadOnly { log: self.log.clone(), has_server: self.server.is_some(), failure: None }
    }

    /// Write access to the log's files. It holds the server's lock as long as the returned value
    /// lives. No boot is counted.
    ///
    /// # Errors
    /// If a server runs, or the lock cannot be taken.
    pub fn lock(&self) -> Result<Files, OpenError> {
        let folder = open_folder(&self.log)?;
        let mut locks: Vec<Lock> =
            self.server.as_deref().map(lock).into_iter().collect::<Result<_, _>>()?;
        locks.push(lock_log(&self.log, File::try_lock)?);
        Ok(Files::new(self.log.clone(), folder, locks))
    }
}

/// A folder that no server can use as long as this value lives.
#[derive(Debug)]
pub struct Held {
    _locks: [Option<Lock>; 2],
}

/// Takes a shared lock on the lock file of a server's folder, if there is one.
fn share_lock(server: &Path) -> Result<Option<Lock>, OpenError> {
    let path = server.join(LOCK);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(&path, "opened")(error).into()),
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(Lock(file))),
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked { path }),
        Err(TryLockError::Error(error)) => Err(failed(&path, "tried")(error).into()),
    }
}

/// The error that writing a file would cause, as far as it can be known without writing.
fn may_write(path: &Path) -> io::Result<()> {
    let above = path.parent().unwrap_or(path);
    let (there, access) = match fs::metadata(path) {
        Ok(there) if there.is_dir() => return Err(Errno::ISDIR.into()),
        Ok(_) => (path, Access::WRITE_OK),
        // A start makes the file and the folder above it.
        Err(error) if error.kind() == ErrorKind::NotFound && !above.exists() => return Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            (above, Access::WRITE_OK | Access::EXEC_OK)
        }
        Err(error) => return Err(error),
    };

    match accessat(CWD, there, access, AtFlags::EACCESS) {
        // The folder belongs to another user. The server may run as that user and have more rights.
        Err(Errno::ACCESS) if fs::metadata(above)?.uid() != rustix::process::geteuid().as_raw() => {
            Ok(())
        }
        result => Ok(result?),
    }
}

/// Read-only access to a log's folder. Every other operation fails. No file stays open.
#[derive(Debug)]
pub struct ReadOnly {
    log: PathBuf,
    /// True for a log in a server's folder. A start makes it if it is missing, and removes the
    /// probe of an earlier start.
    has_server: bool,
    failure: Option<Failure>,
}

impl ReadOnly {
    /// The operating system's error of the last operation that failed.
    #[must_use]
    pub const fn last_failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    fn carry_out(&self, op: &DiskOp) -> io::Result<DiskReply> {
        match op {
            DiskOp::List => self.list(),
            DiskOp::Read { file, offset, len } => {
                let file = File::open(self.path_of(file)?)?;
                let there = file.metadata()?.len().saturating_sub(*offset).min(*len);
                Ok(DiskReply::Bytes(read_at_most(&file, *offset, there)?))
            }
            _ => Err(ErrorKind::ReadOnlyFilesystem.into()),
        }
    }

    fn list(&self) -> io::Result<DiskReply> {
        if self.has_server && !self.log.exists() {
            return Ok(DiskReply::Files(Vec::new())); // a start makes the folder
        }
        let mut files = list(&self.log)?;
        files.retain(|(file, _)| !(self.has_server && &*file.0 == PROBE));
        Ok(DiskReply::Files(files))
    }

    fn path_of(&self, name: &FileName) -> io::Result<PathBuf> {
        if name.is_plain() { Ok(self.log.join(&*name.0)) } else { Err(ErrorKind::NotFound.into()) }
    }
}

/// See [`Disk::room`]. Some file systems tell no size.
pub(super) fn room_of(folder: &Path) -> Option<(u64, u64)> {
    let volume = rustix::fs::statvfs(folder).ok().filter(|volume| volume.f_blocks > 0)?;
    Some((
        volume.f_bavail.saturating_mul(volume.f_frsize),
        volume.f_blocks.saturating_mul(volume.f_frsize),
    ))
}

impl Disk for ReadOnly {
    fn room(&self) -> Option<(u64, u64)> {
        room_of(&self.log)
    }

    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        self.carry_out(op).map_err(|source| {
            let error = disk_error(op, source.kind());
            let (doing, file) = describe(op);
            let path = file.map_or_else(|| self.log.clone(), |file| self.log.join(&*file.0));
            self.failure = Some(Failure { path, doing, source });
            error
        })
    }
}
