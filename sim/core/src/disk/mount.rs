//! The disk of a simulated Linux, beyond what [`DiskOp`] can say: the numbers of inodes, stores
//! through mappings, and write-back without a sync.
//!
//! Not here: the names of nested folders (`tree`), and the model `linux` (`journal`).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

use super::journal::WHOLE_FILE;
use super::page_cache::PageCache;
use super::tree::FileSystem;
use super::{Disk, Stamp};

/// The time between two [`Note::Tick`]s: ext4's `commit`, and `vm.dirty_writeback_centisecs`.
pub const TICK_NS: u64 = 5_000_000_000;

/// A file is written back once it has been dirty for more ticks: `vm.dirty_expire_centisecs`.
const DIRTY_TICKS_MAX: u64 = 6;

/// All files are written back once their unsynced changes take more memory, as at `vm.dirty_bytes`.
const UNSYNCED_BYTES_MAX: u64 = 128 << 20;

/// The data that a disk may hold. Zeros take no memory, and do not count.
pub const DATA_BYTES_MAX: u64 = 1 << 30;

/// Those two bounds are checked after this many written bytes.
const CHECK_BYTES: u64 = 8 << 20;

/// The promises of a file system about a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Model {
    /// Those of ext4 and XFS. Each salt gives other draws for one seed.
    Linux {
        salt: u64,
    },
    Abstract(FileSystem),
}

/// Something that takes no time, and cannot fail.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Note {
    /// A process has changed a file through a mapping.
    Store {
        inode: usize,
        offset: u64,
        bytes: Bytes,
    },
    /// These hold for the following operations.
    Details(Details),
    Tick,
    /// The pages that a failed sync has marked clean leave the cache.
    Evict,
}

/// Further arguments of an operation. Only the model `linux` reads them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Details {
    /// The bytes that a sync or an allocation concerns.
    pub range: Option<Range<u64>>,
    /// True if a sync includes changed attributes, as `fsync` does and `fdatasync` does not.
    pub has_attributes: bool,
}

/// A name on a disk.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Listed {
    pub name: FileName,
    /// Files and folders count from 1, in the order of their creation.
    pub inode: usize,
    pub len: u64,
    /// The file has only zeros after this length.
    pub data_len: u64,
}

/// All that a kernel reads from its disk at its start.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Listing {
    pub names: Vec<Listed>,
    pub last_inode: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Mount {
    pub model: Model,
    /// One for each place of [`Disk::files`].
    pub inodes: Vec<Inode>,
    last_inode: usize,
    last_stamp: Stamp,
    details: Details,
    unchecked_bytes: u64,
    is_too_large: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Inode {
    number: usize,
    /// It stays empty under an abstract model.
    pub cache: PageCache,
    dirty_ticks: u64,
    /// Its stores reach the disk only after their sync has begun, so it never counts as clean.
    has_had_stores: bool,
}

impl Mount {
    pub fn new(model: Model) -> Self {
        let (inodes, last_stamp, details) = Default::default();
        Self {
            model,
            inodes,
            last_inode: 0,
            last_stamp,
            details,
            unchecked_bytes: 0,
            is_too_large: false,
        }
    }

    pub fn created(&mut self, at: usize) {
        self.last_inode += 1;
        self.inodes.resize_with(self.inodes.len().max(at + 1), Inode::default);
        self.inodes[at].number = self.last_inode;
    }
}

impl Disk {
    pub(super) fn mounted_inodes(&self) -> &[Inode] {
        self.mount.as_ref().map_or(&[], |mount| &mount.inodes)
    }

    /// The salt of the model `linux`, if it has that one.
    pub(super) fn journal_salt(&self) -> Option<u64> {
        if let Model::Linux { salt } = self.mount.as_ref()?.model { Some(salt) } else { None }
    }

    pub(super) fn abstract_model(&self) -> Option<FileSystem> {
        if let Model::Abstract(model) = self.mount.as_ref()?.model { Some(model) } else { None }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn listing(&self) -> Listing {
        let names = self.folder.live.iter().filter_map(|(name, id)| {
            let (file, inode) =
                (self.files[id.at()].as_ref()?, self.mounted_inodes().get(id.at())?);
            let data_len = file.seen().data_len().max(inode.cache.data_len()).min(file.len);
            Some(Listed { name: name.clone(), inode: inode.number, len: file.len, data_len })
        });
        Listing {
            names: names.collect(),
            last_inode: self.mount.as_ref().map_or(0, |it| it.last_inode),
        }
    }

    /// Returns whether its data has passed [`DATA_BYTES_MAX`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_too_large(&self) -> bool {
        self.mount.as_ref().is_some_and(|mount| mount.is_too_large)
    }

    #[doc(hidden)]
    pub fn take_note(&mut self, note: Note) {
        let Some(mount) = &mut self.mount else { return };
        let (stamp, has_journal) = (mount.last_stamp, matches!(mount.model, Model::Linux { .. }));
        match note {
            Note::Details(details) => mount.details = details,
            Note::Store { inode, offset, mut bytes } => {
                let Some(at) = mount.inodes.iter().position(|it| it.number == inode) else {
                    return;
                };
                let Some(file) = self.files[at].as_mut().filter(|it| offset < it.len) else {
                    return;
                };
                bytes.truncate(usize::try_from(file.len - offset).unwrap_or(usize::MAX));
                mount.inodes[at].has_had_stores = true;
                if has_journal {
                    self.change_cached(at, &mut |cache, media| {
                        cache.write(media, stamp, offset, &bytes)
                    });
                } else {
                    // The bytes lie within the file.
                    let _ = Arc::make_mut(file).write(stamp, offset, bytes.clone());
                }
                self.check_bounds(bytes.len());
            }
            // POSIX promises no write-back.
            Note::Tick if mount.model == Model::Abstract(FileSystem::Posix) => {}
            Note::Tick => self.write_back(DIRTY_TICKS_MAX),
            Note::Evict => {
                for at in (0..self.files.len()).filter(|_| has_journal) {
                    self.change_cached(at, &mut |cache, media| cache.evict(media));
                }
            }
        }
    }

    /// Carries out the part of an operation that only a mounted disk has. Returns its reply if that
    /// is all of it.
    #[cold]
    pub(super) fn execute_mounted(
        &mut self,
        op: &DiskOp,
        stamp: Stamp,
    ) -> Result<Option<DiskReply>, DiskError> {
        let Some(mount) = &mut self.mount else { return Ok(None) };
        mount.last_stamp = stamp;
        let details = mount.details.clone();
        if let DiskOp::Write { bytes, .. } | DiskOp::WriteSync { bytes, .. } = op {
            self.check_bounds(bytes.len());
        }

        if self.journal_salt().is_some()
            && let Some(reply) = self.execute_with_journal(op, stamp, &details)?
        {
            return Ok(Some(reply));
        }
        Ok(self.execute_in_tree(op, stamp)?.then_some(DiskReply::Done))
    }

    /// Returns whether an operation syncs a file that has nothing to write. That is quick, and
    /// PostgreSQL syncs a thousand such files after a crash.
    #[cold]
    pub(super) fn syncs_clean_file(&self, op: &DiskOp) -> bool {
        let (DiskOp::Sync { file }, Some(_)) = (op, self.journal_salt()) else { return false };
        let is_clean =
            |at| self.unsynced_bytes_at(at) == 0 && !self.mounted_inodes()[at].has_had_stores;
        self.folder.live.get(file).is_some_and(|id| is_clean(id.at()))
    }

    fn unsynced_bytes_at(&self, at: usize) -> u64 {
        let edits = self.files[at].iter().flat_map(|file| &file.edits);
        edits.map(|edit| 1 + edit.what.len()).sum::<u64>()
            + self.mounted_inodes()[at].cache.unsynced_bytes()
    }

    /// Writes back the files that have been dirty for more than this many ticks.
    fn write_back(&mut self, ticks_max: u64) {
        if self.journal_salt().is_some() || ticks_max == 0 {
            self.commit_journal();
        }

        for at in 0..self.files.len() {
            let is_dirty = self.unsynced_bytes_at(at) > 0;
            let Some(mount) = &mut self.mount else { return };
            let ticks = &mut mount.inodes[at].dirty_ticks;
            *ticks = if is_dirty { *ticks + 1 } else { 0 };
            if *ticks <= ticks_max {
                continue;
            }

            *ticks = 0;
            if self.journal_salt().is_some() {
                self.change_cached(at, &mut |cache, media| cache.sync(media, &WHOLE_FILE));
            } else if let Some(file) = &mut self.files[at] {
                Arc::make_mut(file).sync();
            }
        }
    }

    fn check_bounds(&mut self, written: usize) {
        let Some(mount) = &mut self.mount else { return };
        // A short write may take a whole page.
        mount.unchecked_bytes += written as u64 + 4_096;
        if mount.unchecked_bytes < CHECK_BYTES {
            return;
        }

        let stored = |disk: &Self| {
            disk.files.iter().flatten().map(|it| it.media.stored_bytes()).sum::<u64>()
        };
        let unsynced: u64 = (0..self.files.len()).map(|at| self.unsynced_bytes_at(at)).sum();
        if unsynced > UNSYNCED_BYTES_MAX || unsynced + stored(self) > DATA_BYTES_MAX {
            self.write_back(0);
        }

        let is_too_large = stored(self) > DATA_BYTES_MAX;
        if let Some(mount) = &mut self.mount {
            (mount.unchecked_bytes, mount.is_too_large) = (0, is_too_large);
        }
    }
}
