//! A node's disk: files and a folder, each with its state on the medium and its changes in the page
//! cache.
//!
//! The medium changes when a sync succeeds and when the power fails. A power loss writes a drawn
//! part of the unsynced changes to the medium and loses the rest (`power`). A killed process loses
//! nothing, because the page cache belongs to the machine.
//!
//! Data is *promised* if a sync returned Ok for it, or if it survived a power loss. On an honest
//! device the promised data equals the content of the medium. [`Disk::promised`] returns the
//! promised data even after the medium has lost it. [`Disk::is_intact`] tells whether anything was
//! lost.
//!
//! A failed sync marks its unwritten changes clean, as Linux does. The page cache may show them
//! until the power fails, but no later sync writes or promises them.
//!
//! Not here: the timing of operations (`device`), their faults (`fault`), and the sharing of pages
//! between clones (`content`). Read next: `file`.

#[doc(hidden)]
pub mod annex;
mod content;
mod damage;
#[doc(hidden)]
pub mod device;
mod directory;
mod fault;
mod file;
mod journal;
#[doc(hidden)]
pub mod mount;
mod order;
mod page_cache;
mod power;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod tree;
mod volume;
pub(crate) mod words;

use std::sync::Arc;

pub use content::Content;
use device::Field;
pub use device::{Crash, DiskWeather};
use directory::{Change, FileId, Folder};
pub use fault::{DiskAnomaly, DiskFault, FaultOutcome, Kinds, SlipKind};
use file::File;
pub use power::{PowerLoss, WriteFate};
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};
pub use volume::Volume;

#[expect(deprecated, reason = "they stay for those who use them")]
pub use crate::deprecated::{Dealt, Touch};

/// The identity of an operation: its boot and its ordinal within that boot. Draws depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    /// The boot's number.
    pub boot: u32,
    /// Counts the boot's disk operations from 0.
    pub ordinal: u64,
}

/// The bytes that a device writes at once.
const SECTOR: u64 = 512;

/// Draws bits for an operation. The arguments are its stamp, a sector or another number, and the
/// purpose of the draw.
type Draw<'a> = dyn Fn(Stamp, u64, Field) -> u64 + 'a;

/// A disk that holds one folder.
///
/// ```
/// # use squall_core as squall_sim;
/// use squall_raft::process::{DiskOp, FileName};
/// use squall_sim::disk::{Disk, Stamp};
///
/// let mut disk = Disk::default();
/// let file = FileName::from("log");
/// let at = |ordinal| Stamp { boot: 1, ordinal };
/// disk.execute(&DiskOp::Create { file: file.clone() }, at(0)).unwrap();
/// disk.execute(&DiskOp::SyncDir, at(1)).unwrap();
/// disk.execute(&DiskOp::Write { file: file.clone(), offset: 0, bytes: "abc".into() }, at(2))
///     .unwrap();
/// assert_eq!(disk.promised(&file).unwrap().len(), 0);
/// disk.execute(&DiskOp::Sync { file: file.clone() }, at(3)).unwrap();
/// assert_eq!(disk.promised(&file).unwrap().len(), 3);
/// assert!(disk.is_intact());
/// ```
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// Clones share each file until it changes, because the arena `madsim` clones the disk at each
    /// sync.
    files: Vec<Option<Arc<File>>>,
    folder: Folder,
    /// The first place in `files` that may be free.
    free_from: usize,
    /// True if a file has lost a name and may have no other.
    has_nameless: bool,
    /// The limit for the total size of all files, if there is one.
    capacity_bytes: Option<u64>,
    /// The first byte that the last sync changed in its file.
    synced_from: u64,
    #[doc(hidden)]
    pub annex: annex::Annex,
    /// Set if a simulated Linux uses it. Its names then stand for nested folders.
    mount: Option<Box<mount::Mount>>,
}

impl Disk {
    /// Executes an operation, at once and completely.
    ///
    /// # Errors
    ///
    /// If a file is missing or already exists, if a name is not plain, or if a file would grow past
    /// 1 GiB or beyond the free space.
    pub fn execute(&mut self, op: &DiskOp, stamp: Stamp) -> Result<DiskReply, DiskError> {
        self.execute_taking(&mut op.clone(), stamp)
    }

    /// Like [`Self::execute`], but moves the bytes of a write out of `op`. A clone would allocate a
    /// reference counter, and there is a write for each entry on each node.
    fn execute_taking(&mut self, op: &mut DiskOp, stamp: Stamp) -> Result<DiskReply, DiskError> {
        if self.capacity_bytes.is_some() && self.journal_salt().is_none() {
            self.check_room_for(op)?;
        }
        if self.mount.is_some()
            && let Some(reply) = self.execute_mounted(op, stamp)?
        {
            return Ok(reply);
        }

        match op {
            DiskOp::Write { file, offset, bytes } => {
                self.file_mut(file)?.write(stamp, *offset, std::mem::take(bytes))?
            }
            DiskOp::WriteSync { file, offset, bytes } => {
                self.synced_from =
                    self.file_mut(file)?.write_sync(stamp, *offset, std::mem::take(bytes))?;
            }
            DiskOp::Allocate { file, len } => self.file_mut(file)?.allocate(stamp, *len)?,
            DiskOp::Sync { file } => self.synced_from = self.file_mut(file)?.sync(),
            DiskOp::Read { file, offset, len } => {
                return Ok(DiskReply::Bytes(self.file(file)?.read(*offset, *len)));
            }
            DiskOp::Create { file } => self.create(file, stamp)?,
            DiskOp::SyncDir => {
                self.folder.sync();
                // Collecting visits every file, and a log may have thousands. Most changes remove
                // no name.
                if self.has_nameless {
                    self.collect();
                }
            }
            DiskOp::Rename { from, to } => self.rename(from, to, stamp)?,
            DiskOp::Remove { file } => self.remove(file, stamp)?,
            DiskOp::Truncate { file, len } => self.file_mut(file)?.truncate(stamp, *len)?,
            DiskOp::List => return Ok(DiskReply::Files(self.list())),
        }
        Ok(DiskReply::Done)
    }

    fn check_room_for(&self, op: &DiskOp) -> Result<(), DiskError> {
        match op {
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes }
                if !bytes.is_empty() =>
            {
                self.check_room(file, offset.saturating_add(bytes.len() as u64))
            }
            DiskOp::Allocate { file, len } | DiskOp::Truncate { file, len } => {
                self.check_room(file, *len)
            }
            _ => Ok(()),
        }
    }

    /// Cuts the power of a disk without a device. The key draws what survives. Each write that does
    /// not survive is torn, with garbage in a quarter of its sectors or more.
    pub(crate) fn tear_unsynced(&mut self, key: u64) {
        self.lose_power(key, &|stamp, sector, field| match (
            field,
            device::draw(key, stamp, sector, field),
        ) {
            (Field::CutAt, bits) => bits & !3 | power::TORN_IN_SECTORS,
            (Field::Garbage, bits) if bits & 8 == 0 => bits & !7,
            (_, bits) => bits,
        });
    }

    /// Cuts the power of a disk without a device. No unsynced change survives.
    #[doc(hidden)]
    pub fn lose_unsynced(&mut self) {
        self.lose_power(0, &|_, _, _| 0);
    }

    /// A copy that is never full.
    #[doc(hidden)]
    pub fn with_room(&self) -> Self {
        Self { capacity_bytes: None, ..self.clone() }
    }

    /// The names of all files, as a running process sees them, in ascending order.
    pub fn names(&self) -> impl Iterator<Item = &FileName> {
        self.folder.live.iter().map(|(name, _)| name)
    }

    /// The promised content of a file; `None` if its name is not promised.
    #[must_use]
    pub fn promised(&self, file: &FileName) -> Option<&Content> {
        self.folder
            .promised()
            .get(file)
            .and_then(|id| self.files[id.at()].as_deref())
            .map(File::promised)
    }

    /// True if the promised file of this name equals the one that a process sees, though it may be
    /// an earlier one.
    pub(crate) fn has_equal_promise(&self, file: &FileName) -> bool {
        self.promised(file)
            .zip(self.file(file).ok())
            .is_some_and(|(promised, file)| promised.same(&file.seen()))
    }

    /// Every promised file in ascending order of names.
    pub fn promised_files(&self) -> impl Iterator<Item = (&FileName, &Content)> {
        self.folder
            .promised()
            .iter()
            .filter_map(|(name, id)| Some((name, self.files[id.at()].as_deref()?.promised())))
    }

    /// The content of a file on the medium, promised or not; `None` if the medium does not have its
    /// name.
    #[must_use]
    pub fn media(&self, file: &FileName) -> Option<&Content> {
        self.folder
            .media
            .get(file)
            .and_then(|id| self.files[id.at()].as_deref())
            .map(|file| &file.media)
    }

    /// The number of changes to files and the folder that a power loss could undo.
    #[must_use]
    pub fn unsynced(&self) -> usize {
        self.folder.changes.len()
            + self.files.iter().flatten().map(|file| file.edits.len()).sum::<usize>()
            + self.mounted_inodes().iter().filter(|it| it.cache.unsynced_bytes() > 0).count()
    }

    /// Returns whether a sync has promised a file's name, and no change of its content waits for
    /// one.
    pub(crate) fn is_synced(&self, name: &FileName) -> bool {
        let waits = |file: &File| {
            file.edits.iter().any(|edit| edit.hold == file::Hold::Dirty && !edit.promised)
        };
        self.folder.promised().get(name) == self.folder.live.get(name)
            && !self.file(name).is_ok_and(waits)
    }

    /// The first byte that the last [`DiskOp::Sync`] or [`DiskOp::WriteSync`] changed in its file's
    /// promised image; `u64::MAX` if it changed none. A reader that follows a file can skip the
    /// bytes before it.
    #[must_use]
    pub fn synced_from(&self) -> u64 {
        self.synced_from
    }

    fn file(&self, name: &FileName) -> Result<&File, DiskError> {
        let id = self.folder.live.get(name).ok_or(DiskError::NotFound)?;
        self.files[id.at()].as_deref().ok_or(DiskError::NotFound)
    }

    #[inline]
    fn file_mut(&mut self, name: &FileName) -> Result<&mut File, DiskError> {
        let id = self.folder.live.get(name).ok_or(DiskError::NotFound)?;
        self.files[id.at()].as_mut().map(Arc::make_mut).ok_or(DiskError::NotFound)
    }

    fn create(&mut self, name: &FileName, stamp: Stamp) -> Result<(), DiskError> {
        if self.folder.live.get(name).is_some() {
            return Err(DiskError::Exists);
        }
        if !name.is_plain() && self.mount.is_none() {
            return Err(DiskError::Io);
        }
        let free = (self.free_from..self.files.len())
            .find(|at| self.files[*at].is_none())
            .unwrap_or(self.files.len());
        self.free_from = free + 1;
        if free == self.files.len() {
            self.files.push(None);
        }
        self.files[free] = Some(Arc::default());
        self.mount.iter_mut().for_each(|mount| mount.created(free));
        self.folder.change(stamp, Change::Link { name: name.clone(), file: FileId::new(free) });
        Ok(())
    }

    fn rename(&mut self, from: &FileName, to: &FileName, stamp: Stamp) -> Result<(), DiskError> {
        let file = self.folder.live.get(from).ok_or(DiskError::NotFound)?;
        if !to.is_plain() && self.mount.is_none() {
            return Err(DiskError::Io);
        }
        if from != to {
            self.has_nameless |= self.folder.live.get(to).is_some();
            self.folder.change(stamp, Change::Rename { from: from.clone(), to: to.clone(), file });
        }
        Ok(())
    }

    fn remove(&mut self, name: &FileName, stamp: Stamp) -> Result<(), DiskError> {
        let file = self.folder.live.get(name).ok_or(DiskError::NotFound)?;
        self.has_nameless = true;
        self.folder.change(stamp, Change::Unlink { name: name.clone(), file });
        Ok(())
    }

    /// Frees the files that no version of the folder refers to.
    fn collect(&mut self) {
        let mut is_named = vec![false; self.files.len()];
        self.folder.files().for_each(|id| is_named[id.at()] = true);
        for at in (0..self.files.len()).filter(|at| !is_named[*at]) {
            self.files[at] = None;
            self.mount.iter_mut().for_each(|mount| mount.inodes[at] = mount::Inode::default());
        }
        self.free_from = 0;
        // Pending changes and a separate promised version still refer to files that may become free
        // later.
        self.has_nameless = !self.folder.changes.is_empty() || self.folder.parted.is_some();
    }

    fn list(&self) -> Vec<(FileName, u64)> {
        let len = |id: FileId| self.files[id.at()].as_deref().map_or(0, |file| file.len);
        self.folder.live.iter().map(|(name, id)| (name.clone(), len(id))).collect()
    }
}
