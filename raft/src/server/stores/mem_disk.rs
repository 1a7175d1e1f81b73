//! A node's folder in memory.
//!
//! Not here: the real one ([`crate::server::files`]), and disks that fail or forget (the
//! simulator).

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::server::env::tasks::lock;
use crate::server::files::{Disk, wait_for};
use crate::store::zeros;
use crate::types::BootNumber;

/// An allocator reuses blocks of this size. It would map new pages for each whole file.
const BLOCK_BYTES: usize = 32 << 10;

/// A folder in memory, for [`Native::in_memory`](crate::Native::in_memory). Clones share the
/// content, so a server can be started again from it. Only one server may use it at a time.
/// Reserved space takes no memory.
#[derive(Clone, Default)]
pub struct MemDisk(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    boots: u32,
    capacity: Option<u64>,
    files: BTreeMap<FileName, File>,
}

#[derive(Default)]
struct File {
    /// The first bytes of each block, by its offset. All other bytes are zeros.
    blocks: BTreeMap<u64, Vec<u8>>,
    len: u64,
}

impl MemDisk {
    /// An empty folder.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Counts a start, and returns its number for
    /// [`ServerConfig::boot`](crate::ServerConfig::boot). If a server was dropped during an
    /// operation of its disk or its stores, this waits for the end of that operation.
    #[must_use]
    pub fn next_boot(&self) -> BootNumber {
        wait_for(&self.name());
        let content = &mut *lock(&self.0);
        content.boots = content.boots.saturating_add(1);
        BootNumber(content.boots)
    }

    /// Limits the total length of the files, as a volume does. `None` lifts the limit.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        lock(&self.0).capacity = bytes;
    }

    /// The bytes of memory that the content of the files takes.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        let content = lock(&self.0);
        let blocks = content.files.values().flat_map(|file| file.blocks.values());
        blocks.map(|block| block.capacity() as u64).sum()
    }

    /// A name that no other folder has. Those of real folders are absolute.
    pub(in crate::server) fn name(&self) -> PathBuf {
        format!("{:p}", self.0).into()
    }
}

impl fmt::Debug for MemDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(lock(&self.0).list()).finish()
    }
}

impl Disk for MemDisk {
    fn room(&self) -> Option<(u64, u64)> {
        lock(&self.0).room()
    }

    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        let content = &mut *lock(&self.0);
        match op {
            DiskOp::Create { file } if !file.is_plain() => return Err(DiskError::Io),
            DiskOp::Create { file } if content.files.contains_key(file) => {
                return Err(DiskError::Exists);
            }
            DiskOp::Create { file } => _ = content.files.insert(file.clone(), File::default()),
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
                content
                    .growing(file, offset.saturating_add(bytes.len() as u64))?
                    .write(*offset, bytes)
                    .ok_or(DiskError::NoSpace)?;
            }
            DiskOp::Allocate { file, len } => {
                let file = content.growing(file, *len)?;
                file.len = file.len.max(*len);
            }
            DiskOp::Read { file, offset, len } => {
                return content
                    .file(file)?
                    .read(*offset, *len)
                    .map(DiskReply::Bytes)
                    .ok_or(DiskError::Io);
            }
            DiskOp::Sync { file } => _ = content.file(file)?,
            DiskOp::SyncDir => {}
            DiskOp::Rename { from, to } if !to.is_plain() => {
                return content.file(from).and(Err(DiskError::Io));
            }
            DiskOp::Rename { from, to } => {
                let file = content.files.remove(from).ok_or(DiskError::NotFound)?;
                content.files.insert(to.clone(), file);
            }
            DiskOp::Remove { file } => _ = content.files.remove(file).ok_or(DiskError::NotFound)?,
            DiskOp::Truncate { file, len } => {
                content.growing(file, *len)?.truncate(*len);
            }
            DiskOp::List => return Ok(DiskReply::Files(content.list())),
        }
        Ok(DiskReply::Done)
    }
}

impl Content {
    fn file(&mut self, name: &FileName) -> Result<&mut File, DiskError> {
        self.files.get_mut(name).ok_or(DiskError::NotFound)
    }

    /// A file, if it has room to reach this length.
    fn growing(&mut self, name: &FileName, len: u64) -> Result<&mut File, DiskError> {
        let (room, file) = (self.room(), self.file(name)?);
        if room.is_some_and(|(free, _)| len.saturating_sub(file.len) > free) {
            Err(DiskError::NoSpace)
        } else {
            Ok(file)
        }
    }

    fn room(&self) -> Option<(u64, u64)> {
        self.capacity.map(|all| {
            (self.files.values().fold(all, |free, file| free.saturating_sub(file.len)), all)
        })
    }

    fn list(&self) -> Vec<(FileName, u64)> {
        self.files.iter().map(|(name, file)| (name.clone(), file.len)).collect()
    }
}

impl File {
    /// Returns `None` if there is no memory for the bytes.
    fn write(&mut self, mut offset: u64, mut bytes: &[u8]) -> Option<()> {
        // No file is longer than the address space.
        isize::try_from(offset.checked_add(bytes.len() as u64)?).ok()?;
        while !bytes.is_empty() {
            let (start, within) = locate(offset);
            let piece = bytes.split_off(..bytes.len().min(BLOCK_BYTES - within))?;
            offset += piece.len() as u64;
            self.len = self.len.max(offset);

            let block = self.blocks.entry(start).or_default();
            // A log writes zeros ahead of its frames.
            if within < block.len() || zeros::last_nonzero(piece).is_some() {
                block.try_reserve_exact(BLOCK_BYTES - block.len()).ok()?;
                block.resize(block.len().max(within), 0);
                let (over, after) = piece.split_at(piece.len().min(block.len() - within));
                block[within..][..over.len()].copy_from_slice(over);
                block.extend_from_slice(after);
            }
        }
        Some(())
    }

    /// Returns `None` if there is no memory for the bytes.
    fn read(&self, offset: u64, len: u64) -> Option<Bytes> {
        let len = usize::try_from(self.len.saturating_sub(offset).min(len)).ok()?;
        let blocks = self.blocks.range(locate(offset).0..offset + len as u64);
        if let Some(zeros) = zeros::shared(len)
            && blocks.clone().all(|(_, block)| block.is_empty())
        {
            return Some(zeros);
        }

        let mut bytes = Vec::new();
        bytes.try_reserve_exact(len).ok()?;
        for (&start, block) in blocks {
            bytes.resize(usize::try_from(start.saturating_sub(offset)).ok()?, 0);
            let written = block.get(locate(offset.max(start)).1..).unwrap_or_default();
            bytes.extend_from_slice(&written[..written.len().min(len - bytes.len())]);
        }
        bytes.resize(len, 0);
        Some(bytes.into())
    }

    fn truncate(&mut self, len: u64) {
        let (start, within) = locate(len);
        drop(self.blocks.split_off(&len));
        self.blocks.entry(start).and_modify(|block| block.truncate(within));
        self.len = len;
    }
}

/// The offset of the block that has a byte, and the byte's place in it.
#[expect(clippy::cast_possible_truncation, reason = "the place is below `BLOCK_BYTES`")]
const fn locate(offset: u64) -> (u64, usize) {
    let within = offset % BLOCK_BYTES as u64;
    (offset - within, within as usize)
}
