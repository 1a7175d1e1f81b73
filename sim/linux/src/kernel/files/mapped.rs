//! Simulated files that processes map.
//!
//! Such a file has a copy in shared memory, which gets each write. A store makes no call, so the
//! kernel compares that copy with the disk's bytes: before each operation on them, at each tick of
//! write-back, and at each crash. The differences become unsynced writes.
//!
//! Not here: the addresses of mappings (`kernel::memory`).

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use squall_core::disk::mount::Note;

use super::Node;
use crate::Exit;
use crate::kernel::memory::PAGE_BYTES;
use crate::kernel::{Answer, Kernel};
use crate::tracer::MemoryFile;

/// The bound for all mapped files of a machine, each up to its last written byte.
const MAPPED_BYTES_MAX: u64 = 256 << 20;

const CHUNK_BYTES: u64 = 16 * PAGE_BYTES;

pub(super) const WHOLE_FILE: Range<u64> = 0..u64::MAX;

pub(super) struct Mapped {
    memory: Rc<MemoryFile>,
    /// Once a process can store into it: the pages that the disk has, by their start. A missing one
    /// has only zeros.
    known: Option<BTreeMap<u64, Vec<u8>>>,
}

impl Mapped {
    /// Brings the known pages in a range up to date. Returns the changed bytes of each.
    fn compare(&mut self, range: Range<u64>, len: u64) -> Result<Vec<(u64, Bytes)>, Exit> {
        let (Some(known), mut changes) = (&mut self.known, Vec::new()) else {
            return Ok(Vec::new());
        };
        let end = range.end.min(len).next_multiple_of(PAGE_BYTES).min(len);
        let mut at = range.start - range.start % PAGE_BYTES;
        loop {
            let next_known = known.range(at..).next().map_or(u64::MAX, |(start, _)| *start);
            at = if next_known == at { at } else { next_known.min(self.memory.next_data(at)) };
            if at >= end {
                return Ok(changes);
            }

            for new in self.memory.read(at..end.min(at + CHUNK_BYTES))?.chunks(PAGE_BYTES as usize)
            {
                let old = known.get(&at).map_or(&[0; PAGE_BYTES as usize][..], Vec::as_slice);
                if *new != old[..new.len()] {
                    let differs = |at: &usize| new[*at] != old[*at];
                    let first = (0..new.len()).find(differs).unwrap_or(0);
                    let last = (0..new.len()).rfind(differs).unwrap_or(0);
                    changes.push((at + first as u64, Bytes::copy_from_slice(&new[first..=last])));
                    remember(known, at, new);
                    check_bound(known.len() as u64 * PAGE_BYTES)?;
                }
                at += PAGE_BYTES;
            }
        }
    }
}

fn check_bound(mapped_bytes: u64) -> Result<(), Exit> {
    let what = || format!("maps files with more than {} MiB of data", MAPPED_BYTES_MAX >> 20);
    if mapped_bytes > MAPPED_BYTES_MAX { Err(Exit::Unsupported(what())) } else { Ok(()) }
}

fn remember(known: &mut BTreeMap<u64, Vec<u8>>, mut offset: u64, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        let within = offset % PAGE_BYTES;
        let (now, later) = bytes.split_at(bytes.len().min((PAGE_BYTES - within) as usize));
        let page = known.entry(offset - within).or_insert_with(|| vec![0; PAGE_BYTES as usize]);
        page[within as usize..][..now.len()].copy_from_slice(now);
        (offset, bytes) = (offset + now.len() as u64, later);
    }
}

impl Kernel {
    fn check_mapped_bytes(&self, more: u64) -> Result<(), Exit> {
        let bytes: u64 =
            self.files.mapped.keys().map(|inode| self.files.inodes[*inode].data_len).sum();
        check_bound(bytes + more)
    }

    /// The copy of a file. The first mapping reads it from the disk.
    pub(in crate::kernel) fn memory_of(&mut self, inode: usize) -> Answer<Rc<MemoryFile>> {
        if !self.files.mapped.contains_key(&inode) {
            let (len, data_len) = (self.files.inodes[inode].len, self.files.inodes[inode].data_len);
            self.check_mapped_bytes(data_len)?;
            let memory = MemoryFile::new(len, &self.bytes_of(&Node::Inode(inode), 0, data_len)?)?;
            self.files.mapped.insert(inode, Mapped { memory: Rc::new(memory), known: None });
        }
        Ok(Rc::clone(&self.files.mapped[&inode].memory))
    }

    /// Notes that a process can store into a file from now on.
    pub(in crate::kernel) fn expect_stores(&mut self, inode: usize) -> Answer<()> {
        if let Some(mapped) = self.files.mapped.get_mut(&inode).filter(|it| it.known.is_none()) {
            mapped.known = Some(BTreeMap::new());
            mapped.compare(WHOLE_FILE, self.files.inodes[inode].len)?;
        }
        Ok(())
    }

    /// Turns the stores into some bytes of a file into notes for the disk.
    pub(super) fn collect_stores(&mut self, inode: usize, range: Range<u64>) {
        let Some(mapped) = self.files.mapped.get_mut(&inode) else { return };
        let collected = mapped.compare(range, self.files.inodes[inode].len).and_then(|changes| {
            for (offset, bytes) in changes {
                self.touch(inode).wrote_up_to(offset + bytes.len() as u64);
                self.notes.push(Note::Store { inode, offset, bytes });
            }
            self.check_mapped_bytes(0)
        });
        self.files.refusal = self.files.refusal.take().or(collected.err());
    }

    pub fn collect_all_stores(&mut self) {
        for inode in Vec::from_iter(self.files.mapped.keys().copied()) {
            self.collect_stores(inode, WHOLE_FILE);
        }
    }

    /// Shows a write in the mappings of its file.
    pub(super) fn show_write(
        &mut self,
        inode: usize,
        offset: u64,
        bytes: &[u8],
    ) -> Result<(), Exit> {
        let Some(Mapped { memory, known }) = self.files.mapped.get_mut(&inode) else {
            return Ok(());
        };
        known.iter_mut().for_each(|known| remember(known, offset, bytes));
        memory.write(offset, bytes)
    }

    /// Changes the length of a file, once the disk has done so.
    pub(super) fn set_len(&mut self, inode: usize, len: u64) -> Result<(), Exit> {
        let its = self.touch(inode);
        (its.len, its.data_len) = (len, its.data_len.min(len));
        let Some(Mapped { memory, known }) = self.files.mapped.get_mut(&inode) else {
            return Ok(());
        };
        if let Some(known) = known {
            known.split_off(&len);
            remember(known, len, &vec![0; (len.next_multiple_of(PAGE_BYTES) - len) as usize]);
        }
        memory.set_len(len)
    }
}
