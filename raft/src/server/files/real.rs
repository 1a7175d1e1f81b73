//! Disk operations on a folder of the operating system.
//!
//! Not here: who may use the folder (`folder`), which files are open (`open`).

use std::fs::{self, File};
use std::io::{self, ErrorKind};
#[cfg(target_os = "linux")]
use std::num::NonZeroU64;
use std::os::unix::fs::{FileExt, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use rustix::buffer::spare_capacity;
#[cfg(target_os = "linux")]
use rustix::fs::Advice;
use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use super::direct::Direct;
use super::folder::Lock;
use super::open::{OpenFile, OpenFiles};
use super::{Disk, Failure};
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::store::names::Owner;

/// The largest offset in a file. The operating system's offsets are signed.
const FILE_LEN_MAX: u64 = i64::MAX.unsigned_abs();

/// A durable write that is longer than this is written back in pieces of [`WRITE_BACK_BYTES`] while
/// the rest is copied. So 16 MiB take 16 ms instead of 20, of which the copy takes 4. Shorter
/// writes gain nothing on a device with a delay for each request. Some of them bypass the page
/// cache instead (`direct`).
const WRITE_BACK_FROM_BYTES: usize = 8 << 20;
const WRITE_BACK_BYTES: usize = 2 << 20;

/// A write of this length without a sync is written back at once if it extends the file, as a part
/// of a snapshot does. So a later sync has little left to do. Within a file it may be the space
/// ahead of a log, whose pages are needed again.
const LONG_WRITE_BYTES: usize = 256 << 10;

/// The files of a locked folder. Dropping this value releases the lock.
#[derive(Debug)]
pub struct Files {
    path: PathBuf,
    folder: File,
    open: OpenFiles,
    /// True after a failed sync. The kernel forgets data that it could not write back, so the next
    /// sync would succeed without it.
    has_lost_writes: bool,
    failure: Option<Failure>,
    direct: Direct,
    /// The last field, because fields are dropped in this order and the locks must be released
    /// last.
    locks: Arc<[Lock]>,
}

impl Files {
    /// `path` is the absolute path of a folder, and `folder` is that folder, opened.
    pub(super) fn new(path: PathBuf, folder: File, locks: Vec<Lock>) -> Self {
        debug_assert!(path.is_absolute(), "another working directory must not lead to other files");
        Self {
            path,
            folder,
            open: OpenFiles::default(),
            has_lost_writes: false,
            failure: None,
            direct: Direct::default(),
            locks: locks.into(),
        }
    }

    /// The same files for another thread. Each file must be used by one of them only.
    pub(in crate::server) fn beside(&self) -> io::Result<Self> {
        let files = Self::new(self.path.clone(), self.folder.try_clone()?, Vec::new());
        Ok(Self { locks: Arc::clone(&self.locks), ..files })
    }

    /// The path of the folder.
    pub(in crate::server) fn folder(&self) -> &Path {
        &self.path
    }

    /// The operating system's error of the last operation that failed.
    #[must_use]
    pub const fn last_failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    fn carry_out(&mut self, op: &DiskOp) -> io::Result<DiskReply> {
        match op {
            DiskOp::Create { file } => self.create(file)?,
            DiskOp::Write { file, offset, bytes } => {
                if bytes.len() >= LONG_WRITE_BYTES
                    && self.file(file)?.reader().metadata()?.len() <= *offset
                {
                    self.write_in_pieces(file, *offset, bytes)?;
                } else {
                    self.write(file, *offset, bytes, false)?;
                }
            }
            DiskOp::Read { file, offset, len } => {
                return Ok(DiskReply::Bytes(self.read(file, *offset, *len)?));
            }
            DiskOp::WriteSync { file, offset, bytes } => {
                if bytes.len() > WRITE_BACK_FROM_BYTES {
                    self.write_in_pieces(file, *offset, bytes)?;
                } else {
                    self.write(file, *offset, bytes, true)?;
                }
                self.sync(file)?;
            }
            DiskOp::Allocate { file, len } => self.allocate(file, *len)?,
            DiskOp::Sync { file } => self.sync(file)?,
            DiskOp::SyncDir => {
                let synced = self.folder.sync_all();
                self.synced(synced)?;
            }
            DiskOp::Rename { from, to } => self.rename(from, to)?,
            DiskOp::Remove { file } => {
                fs::remove_file(self.path_of(file)?)?;
                self.open.remove(file);
            }
            DiskOp::Truncate { file, len } => {
                self.file(file)?.writer().set_len(within_max(Some(*len))?)?
            }
            DiskOp::List => return Ok(DiskReply::Files(list(&self.path)?)),
        }
        Ok(DiskReply::Done)
    }

    fn create(&mut self, name: &FileName) -> io::Result<()> {
        if !name.is_plain() {
            return Err(ErrorKind::InvalidFilename.into());
        }
        self.open.create(name, &self.path_of(name)?)
    }

    /// Writes bytes. It bypasses the page cache if `may_be_direct` is set and the file system can
    /// do it.
    fn write(
        &mut self,
        name: &FileName,
        offset: u64,
        bytes: &[u8],
        may_be_direct: bool,
    ) -> io::Result<()> {
        let path = self.path_of(name)?;
        let file = self.open.file(name, &path)?;
        if bytes.is_empty() {
            return Ok(());
        }
        within_max(offset.checked_add(bytes.len() as u64))?;
        let file = file.writer();
        if may_be_direct && self.direct.write(file, offset, bytes)? {
            Ok(())
        } else {
            file.write_all_at(bytes, offset)
        }
    }

    fn write_in_pieces(
        &mut self,
        name: &FileName,
        mut offset: u64,
        bytes: &[u8],
    ) -> io::Result<()> {
        within_max(offset.checked_add(bytes.len() as u64))?;
        for piece in bytes.chunks(WRITE_BACK_BYTES) {
            self.write(name, offset, piece, false)?;
            begin_write_back(self.file(name)?.writer(), offset, piece.len() as u64);
            offset += piece.len() as u64;
        }
        Ok(())
    }

    fn read(&mut self, name: &FileName, offset: u64, len: u64) -> io::Result<Bytes> {
        if len == 0 {
            self.follow_name(name)?;
        }
        let file = self.file(name)?.reader();
        // A length beyond the end of the file must not allocate memory.
        let there = file.metadata()?.len().saturating_sub(offset).min(len);
        read_at_most(file, offset, there)
    }

    /// Checks that a name still leads to the open file, which outlives its removal. A read of no
    /// bytes serves as this probe.
    fn follow_name(&mut self, name: &FileName) -> io::Result<()> {
        let named = fs::metadata(self.path_of(name)?)?;
        if named.ino() != self.file(name)?.reader().metadata()?.ino() {
            // A copy of a segment lacks the batches that were written since.
            if matches!(Owner::of(name), Owner::Segment(_)) {
                return Err(ErrorKind::NotFound.into());
            }
            self.open.remove(name);
        }
        Ok(())
    }

    fn rename(&mut self, from: &FileName, to: &FileName) -> io::Result<()> {
        let path = self.path_of(from)?;
        if !to.is_plain() {
            fs::symlink_metadata(path)?;
            return Err(ErrorKind::InvalidFilename.into());
        }
        fs::rename(path, self.path_of(to)?)?;
        self.open.rename(from, to);
        Ok(())
    }

    fn file(&mut self, name: &FileName) -> io::Result<&mut OpenFile> {
        let path = self.path_of(name)?;
        self.open.file(name, &path)
    }

    /// The path of a file. No file in this folder can have a name that is not plain, so such a name
    /// is not found.
    fn path_of(&self, name: &FileName) -> io::Result<PathBuf> {
        if name.is_plain() { Ok(self.path.join(&*name.0)) } else { Err(ErrorKind::NotFound.into()) }
    }

    /// Syncs the bytes, and the metadata that is needed to read them back, above all the length
    /// (fdatasync).
    fn sync(&mut self, name: &FileName) -> io::Result<()> {
        let synced = self.file(name)?.sync();
        // Nothing depends on an unfinished file. The node gives it up, and the next attempt begins
        // anew.
        let is_unfinished = matches!(
            Owner::of(name),
            Owner::Unfinished(_) | Owner::UnfinishedSnapshot(_) | Owner::PartOfSnapshot(_)
        );
        if is_unfinished && synced.is_err() { synced } else { self.synced(synced) }
    }

    /// Reserves space for a file. If the file system cannot reserve, the file only grows, and a
    /// full device is reported later.
    fn allocate(&mut self, name: &FileName, len: u64) -> io::Result<()> {
        let file = self.file(name)?.writer();
        let len = within_max(Some(len))?;
        if len == 0 {
            return Ok(()); // the operating system refuses to reserve 0 bytes
        }
        // Some systems truncate a file that is longer than the reserved length.
        let len = len.max(file.metadata()?.len());
        match reserve(|| rustix::fs::fallocate(file, FallocateFlags::empty(), 0, len))? {
            Reserved::Yes => Ok(()),
            Reserved::Unsupported => file.set_len(len),
        }
    }

    fn synced(&mut self, result: io::Result<()>) -> io::Result<()> {
        if result.is_ok() && self.has_lost_writes {
            return Err(io::Error::other("a sync failed before, so nobody knows what is durable"));
        }
        self.has_lost_writes |= result.is_err();
        result
    }
}

impl Disk for Files {
    fn room(&self) -> Option<(u64, u64)> {
        super::place::room_of(self.folder())
    }

    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        self.carry_out(op).map_err(|source| {
            let error = disk_error(op, source.kind());
            let (doing, file) = describe(op);
            let path = file.map_or_else(|| self.path.clone(), |file| self.path.join(&*file.0));
            self.failure = Some(Failure { path, doing, source });
            error
        })
    }
}

/// All entries of a folder, including those that are no files. The store decides whether they
/// matter.
pub(in crate::server) fn list(folder: &Path) -> io::Result<Vec<(FileName, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let metadata = match fs::metadata(entry.path()).or_else(|_| entry.metadata()) {
            // The entry was not ours, and it was removed meanwhile.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            other => other?,
        };
        let len = if metadata.is_dir() { 0 } else { metadata.len() };
        files.push((FileName::from(&*entry.file_name().to_string_lossy()), len));
    }
    files.sort();
    Ok(files)
}

fn within_max(len: Option<u64>) -> io::Result<u64> {
    len.filter(|len| *len <= FILE_LEN_MAX).ok_or_else(|| ErrorKind::FileTooLarge.into())
}

/// Asks for a part of a file to be written back, and does not wait. Pages in flight stay in memory.
/// The result of the request does not matter, because the sync reports all errors.
#[cfg(target_os = "linux")]
fn begin_write_back(file: &File, offset: u64, len: u64) {
    let _ = rustix::fs::fadvise(file, offset, NonZeroU64::new(len), Advice::DontNeed);
}

/// On other systems the sync writes everything.
#[cfg(not(target_os = "linux"))]
fn begin_write_back(_: &File, _: u64, _: u64) {}

/// The answers of file systems that cannot reserve space. ZFS on FreeBSD answers `EINVAL`, which
/// means nothing else here because the length is checked before. `ENOTSUP` differs from
/// `EOPNOTSUPP` on macOS.
const UNSUPPORTED: [Errno; 4] = [Errno::OPNOTSUPP, Errno::NOTSUP, Errno::NOSYS, Errno::INVAL];

/// The result of reserving space, if nothing failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reserved {
    Yes,
    Unsupported,
}

/// Repeats a call that a signal has interrupted, because the standard library does not wrap this
/// call.
pub(super) fn reserve(mut attempt: impl FnMut() -> Result<(), Errno>) -> io::Result<Reserved> {
    loop {
        match attempt() {
            Ok(()) => return Ok(Reserved::Yes),
            Err(Errno::INTR) => {}
            Err(error) if UNSUPPORTED.contains(&error) => return Ok(Reserved::Unsupported),
            Err(error) => return Err(error.into()),
        }
    }
}

/// A source that can be read at an offset.
pub(super) trait ReadAt {
    /// Appends bytes to the vector, at most its spare capacity, and returns their number.
    fn read_after(&self, bytes: &mut Vec<u8>, offset: u64) -> io::Result<usize>;
}

impl ReadAt for File {
    /// Reads into memory that was not filled with zeros first.
    fn read_after(&self, bytes: &mut Vec<u8>, offset: u64) -> io::Result<usize> {
        Ok(rustix::io::pread(self, spare_capacity(bytes), offset)?)
    }
}

pub(super) fn read_at_most(file: &impl ReadAt, offset: u64, len: u64) -> io::Result<Bytes> {
    let len = usize::try_from(len).map_err(|_| ErrorKind::OutOfMemory)?;
    let mut bytes = Vec::new();
    // A damaged file system may report an absurd length, which must not end the process.
    bytes.try_reserve_exact(len).map_err(|_| ErrorKind::OutOfMemory)?;
    while bytes.len() < len {
        let at = offset + bytes.len() as u64;
        match file.read_after(&mut bytes, at) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    bytes.truncate(len); // the vector may have had more room
    Ok(bytes.into())
}

pub(super) fn disk_error(op: &DiskOp, kind: ErrorKind) -> DiskError {
    match (kind, op) {
        // The missing object is the folder itself.
        (ErrorKind::NotFound, DiskOp::Create { .. } | DiskOp::List | DiskOp::SyncDir) => {
            DiskError::Io
        }
        (ErrorKind::NotFound, _) => DiskError::NotFound,
        (ErrorKind::AlreadyExists, DiskOp::Create { .. }) => DiskError::Exists,
        (ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge, _) => {
            DiskError::NoSpace
        }
        _ => DiskError::Io,
    }
}

pub(super) fn describe(op: &DiskOp) -> (&'static str, Option<&FileName>) {
    match op {
        DiskOp::Create { file } => ("created", Some(file)),
        DiskOp::Write { file, .. } => ("written", Some(file)),
        DiskOp::WriteSync { file, .. } => ("written and synced", Some(file)),
        DiskOp::Allocate { file, .. } => ("reserved", Some(file)),
        DiskOp::Read { file, .. } => ("read", Some(file)),
        DiskOp::Sync { file } => ("synced", Some(file)),
        DiskOp::SyncDir => ("synced", None),
        DiskOp::Rename { from, .. } => ("renamed", Some(from)),
        DiskOp::Remove { file } => ("removed", Some(file)),
        DiskOp::Truncate { file, .. } => ("truncated", Some(file)),
        DiskOp::List => ("listed", None),
    }
}
