//! The mappings of a process. Linux carries them out, and the kernel keeps those that others can
//! see.
//!
//! Not here: the way of a store to the disk (`files::mapped`).

use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::Id;
use super::files::Node;
use super::processes::ProcessId;
use super::{Answer, Kernel, fail, known_flags, require};
use crate::tracer::{MemoryFile, succeeded};

pub(super) const PAGE_BYTES: u64 = 4_096;

/// The owner of some memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Space {
    Process(ProcessId),
    File(usize),
    /// Anonymous memory or a segment of System V, by the step that has made it.
    Shared(u64),
}

/// A mapping that is shared, or is one of a simulated file.
#[derive(Clone, Copy)]
pub(super) struct Mapping {
    /// `None` if it is private.
    pub space: Option<Space>,
    /// The file, which it keeps open.
    pub object: Option<Id>,
    pub address: u64,
    pub offset: u64,
    pub len: u64,
}

impl Mapping {
    /// Its part between two addresses.
    fn between(self, from: u64, to: u64) -> Option<Self> {
        let (address, end) = (self.address.max(from), (self.address + self.len).min(to));
        (address < end).then(|| Self {
            address,
            offset: self.offset + (address - self.address),
            len: end - address,
            ..self
        })
    }
}

fn end_of(address: u64, len: u64) -> u64 {
    address.saturating_add(len.checked_next_multiple_of(PAGE_BYTES).unwrap_or(u64::MAX))
}

impl Kernel {
    pub(super) fn mappings_in(&self, address: u64, len: u64) -> Vec<Mapping> {
        self.own()
            .mappings
            .iter()
            .filter_map(|it| it.between(address, end_of(address, len)))
            .collect()
    }

    /// The identity of a futex that other processes may share.
    pub(super) fn shared_place(&self, address: u64) -> (Space, u64) {
        let mapping = self
            .own()
            .mappings
            .iter()
            .find_map(|it| it.between(address, address.saturating_add(1)));
        mapping
            .and_then(|it| Some((it.space?, it.offset)))
            .unwrap_or((Space::Process(self.pid), address))
    }

    pub(super) fn map(&mut self) -> Answer {
        let (mut arguments, current) = (self.call.arguments, self.current);
        let [_, len, access, flags, descriptor, offset] = arguments;
        let (access, is_shared) = (access as i32, flags as i32 & MAP_SHARED != 0);
        let (node, mode) = match flags as i32 & MAP_ANONYMOUS {
            0 => (self.content_of(descriptor)?, self.object(descriptor)?.flags & O_ACCMODE),
            _ => (Node::Zero, O_RDWR),
        };
        require(mode != O_WRONLY, Errno::EACCES)?;
        require(!self.is_folder(&node), Errno::ENODEV)?;
        // The real machine may have huge pages or not.
        require(flags as i32 & MAP_HUGETLB == 0, Errno::ENOMEM)?;

        let (address, space, object) = match node {
            Node::Real(real) => {
                let address = self.guest_mut().map_real(current, &real.path, arguments)?;
                if access & PROT_EXEC != 0 && !is_shared {
                    self.guest().patch_library(&real.path, [address, offset, len])?;
                }
                (address, None, None)
            }
            Node::Zero => {
                arguments[3] |= MAP_ANONYMOUS as u64;
                let address = succeeded(self.guest_mut().call(current, SYS_mmap, &arguments)?)?;
                (address, Some(Space::Shared(self.scheduler.steps)), None)
            }
            Node::MadeUp(bytes) => {
                let copy = MemoryFile::new(0, &bytes)?;
                (self.guest_mut().map_memory(current, (&copy, O_RDONLY), arguments)??, None, None)
            }
            Node::Inode(inode) => {
                let memory = self.memory_of(inode)?;
                let address =
                    self.guest_mut().map_memory(current, (&memory, mode), arguments)??;
                if is_shared && access & PROT_WRITE != 0 {
                    self.expect_stores(inode)?;
                }
                (address, Some(Space::File(inode)), Some(self.id(descriptor)?))
            }
            _ => return fail(Errno::ENODEV),
        };
        self.add_mapping(Mapping {
            space: space.filter(|_| is_shared),
            object,
            address,
            offset,
            len,
        });
        Ok(address)
    }

    pub(super) fn add_mapping(&mut self, mapping: Mapping) {
        mapping.object.into_iter().for_each(|object| self.retain(object));
        self.forget_mappings(mapping.address, mapping.len);
        if mapping.space.is_some() || mapping.object.is_some() {
            self.own_mut().mappings.push(Mapping { len: end_of(0, mapping.len), ..mapping });
        }
    }

    pub(super) fn forget_mappings(&mut self, address: u64, len: u64) {
        for old in std::mem::take(&mut self.own_mut().mappings) {
            let rests = [old.between(0, address), old.between(end_of(address, len), u64::MAX)];
            for rest in rests.into_iter().flatten() {
                rest.object.into_iter().for_each(|object| self.retain(object));
                self.own_mut().mappings.push(rest);
            }
            old.object.into_iter().for_each(|object| self.release(object));
        }
    }

    pub(super) fn unmap(&mut self, address: u64, len: u64) -> Answer {
        let current = self.current;
        succeeded(self.guest_mut().call(current, SYS_munmap, &[address, len])?)?;
        self.forget_mappings(address, len);
        Ok(0)
    }

    pub(super) fn remap(&mut self, old: u64, old_len: u64, len: u64) -> Answer {
        let address = self.pass_on()?;
        if let Some(moved) = self.mappings_in(old, 1).pop() {
            // The file stays open in between.
            moved.object.into_iter().for_each(|object| self.retain(object));
            self.forget_mappings(old, old_len);
            self.add_mapping(Mapping { address, len, ..moved });
            moved.object.into_iter().for_each(|object| self.release(object));
        }
        Ok(address)
    }

    /// The filter shows only a protection that allows stores.
    pub(super) fn protect(&mut self, address: u64, len: u64) -> Answer {
        for mapping in self.mappings_in(address, len) {
            if let Some(Space::File(inode)) = mapping.space {
                self.expect_stores(inode)?;
            }
        }
        self.pass_on()
    }

    /// `msync`. Without `MS_SYNC`, it promises nothing.
    pub(super) fn sync_mappings(&mut self, address: u64, len: u64, flags: u64) -> Answer {
        let flags = known_flags(flags, MS_SYNC | MS_ASYNC | MS_INVALIDATE)?;
        // Linux checks the addresses. No real file is writable, so it syncs nothing.
        self.pass_on()?;
        let mappings = self.mappings_in(address, len).into_iter().filter(|_| flags & MS_SYNC != 0);
        for mapping in mappings.skip(self.call.done as usize) {
            if let Some(Space::File(inode)) = mapping.space {
                self.sync_range(inode, mapping.offset..mapping.offset + mapping.len, false)?;
                self.end_disk_turn();
            }
            self.call.done += 1;
        }
        Ok(0)
    }
}
