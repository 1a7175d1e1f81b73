//! Mappings of files. Linux maps a real file. A simulated one is copied, and a shared copy gets
//! each later write.

use nix::errno::Errno;
use nix::libc::*;

use super::Node;
use crate::kernel::{Answer, Kernel, require};

const PAGE_BYTES: u64 = 4_096;

/// A shared mapping of a simulated file.
#[derive(Clone, Copy)]
pub(in crate::kernel) struct Mapping {
    inode: usize,
    address: u64,
    offset: u64,
    len: u64,
}

impl Kernel {
    pub(in crate::kernel) fn map(
        &mut self,
        len: u64,
        access: i32,
        flags: i32,
        descriptor: u64,
        offset: u64,
    ) -> Answer {
        let (node, is_shared, mut arguments) =
            (self.node_of(descriptor)?, flags & MAP_SHARED != 0, self.call.arguments);
        if is_shared && access & PROT_WRITE != 0 {
            let name = match node {
                Node::Inode(inode) => self.files.inodes[inode].names.first(),
                _ => None,
            };
            return self.unsupported(format_args!(
                "for a shared writable mapping of {}",
                name.map_or("a file", |name| &name.0)
            ));
        }

        require(self.table.get(descriptor)?.flags & O_ACCMODE != O_WRONLY, Errno::EACCES)?;
        if let Node::Real(real) = &node {
            arguments[4] = self.real_descriptor(&real.path)?;
            return Ok(self.guest.call(self.current, SYS_mmap, &arguments)? as u64);
        }

        let len = len.checked_next_multiple_of(PAGE_BYTES).ok_or(Errno::ENOMEM)?;
        let bytes = self.bytes_of(&node, offset, len.min(self.len_of(&node)))?;
        arguments[3] = (flags & (MAP_FIXED | MAP_FIXED_NOREPLACE)
            | MAP_PRIVATE
            | MAP_ANONYMOUS
            | MAP_NORESERVE) as u64;

        let address = self.guest.call(self.current, SYS_mmap, &arguments)? as u64;
        if address as i64 > 0 {
            self.forget_mappings(address, len);
            self.guest.patch(address, &bytes)?;
            if let (Node::Inode(inode), true) = (node, is_shared) {
                self.files.mappings.push(Mapping { inode, address, offset, len });
            }
        }
        Ok(address)
    }

    /// A descriptor of Linux for a real file. A library has several mappings in a row, so the last
    /// one stays open.
    fn real_descriptor(&mut self, path: &str) -> Answer {
        if let Some((_, old)) = self.files.mapped.take_if(|(open, _)| open != path) {
            self.guest.call(self.current, SYS_close, &[old])?;
        }
        match &self.files.mapped {
            Some((_, descriptor)) => Ok(*descriptor),
            None => Ok(self
                .files
                .mapped
                .insert((path.to_owned(), self.guest.open(self.current, path)?))
                .1),
        }
    }

    pub(in crate::kernel) fn unmap(&mut self, address: u64, len: u64) -> Answer {
        let result = self.pass_on()?;
        if result == 0 {
            self.forget_mappings(address, len.next_multiple_of(PAGE_BYTES));
        }
        Ok(result)
    }

    /// Lets Linux move memory, unless it is a copy that later writes must find.
    pub(in crate::kernel) fn remap(&mut self, address: u64) -> Answer {
        let is_shared = self
            .files
            .mappings
            .iter()
            .any(|it| (it.address..it.address + it.len).contains(&address));
        if is_shared { self.unsupported("for a shared mapping of a file") } else { self.pass_on() }
    }

    fn forget_mappings(&mut self, address: u64, len: u64) {
        for old in std::mem::take(&mut self.files.mappings) {
            let [before, gone] =
                [address, address + len].map(|edge| edge.saturating_sub(old.address).min(old.len));
            let after = Mapping {
                address: old.address + gone,
                offset: old.offset + gone,
                len: old.len - gone,
                ..old
            };
            self.files.mappings.extend(
                [Mapping { len: before, ..old }, after].into_iter().filter(|rest| rest.len > 0),
            );
        }
    }

    /// Copies the new bytes of a file into its shared mappings.
    pub(super) fn update_mappings(
        &self,
        inode: usize,
        offset: u64,
        bytes: &dyn Fn() -> Answer<Vec<u8>>,
    ) -> Answer<()> {
        for mapping in self.files.mappings.iter().filter(|mapping| mapping.inode == inode) {
            let bytes = bytes()?;
            let (from, to) = (
                offset.max(mapping.offset),
                (offset + bytes.len() as u64).min(mapping.offset + mapping.len),
            );
            if from < to {
                self.guest.patch(
                    mapping.address + from - mapping.offset,
                    &bytes[(from - offset) as usize..(to - offset) as usize],
                )?;
            }
        }
        Ok(())
    }
}
