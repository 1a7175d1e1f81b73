//! The status of files. Their modes, times and link targets are durable at once.

use nix::errno::Errno;
use nix::libc::*;
use squall_core::disk::tree::Entry;

use super::{Node, SHARED_MEMORY};
use crate::kernel::descriptors::Kind;
use crate::kernel::identity::USER;
use crate::kernel::{Answer, Kernel, SECOND, fail, require};
use crate::tracer::words;

const BLOCK_BYTES: u64 = 4_096;
const VOLUME_BLOCKS: u64 = 16 << 20;

#[derive(Clone, Default)]
pub(in crate::kernel) struct Attributes {
    /// With the bits of its type.
    pub(super) mode: u32,
    /// The seconds and nanoseconds of its last access, modification and change. Reads set none.
    pub(super) times: [[u64; 2]; 3],
    /// If it is a symbolic link.
    pub(super) target: Option<String>,
}

impl Attributes {
    pub(super) const fn new(mode: u32, wall_ns: u64) -> Self {
        Self { mode, times: [[wall_ns / SECOND, wall_ns % SECOND]; 3], target: None }
    }
}

impl Kernel {
    pub(in crate::kernel) fn mode_of(&self, node: &Node) -> u32 {
        match node {
            Node::Inode(inode) => self.files.inodes[*inode].attributes.mode,
            Node::Real(real) => real.mode,
            Node::MadeUp(_) => S_IFREG | 0o444,
            Node::Folder(..) => S_IFDIR | 0o555,
            Node::Link(_) => S_IFLNK | 0o777,
            Node::Open(id) => match self.objects.all.get(id).map(|object| &object.kind) {
                Some(Kind::Local(end)) if end.socket.is_none() => S_IFIFO | 0o600,
                Some(Kind::Local(_) | Kind::Socket(_)) => S_IFSOCK | 0o777,
                _ => 0o600,
            },
            Node::Null | Node::Zero | Node::Random | Node::Terminal(_) => S_IFCHR | 0o666,
        }
    }

    fn put_status(&self, node: &Node, to: u64) -> Answer {
        let (mut links, mut times) = (1, [[0; 2]; 3]);
        let [device, number] = match node {
            Node::Inode(number) => {
                let inode = &self.files.inodes[*number];
                // A folder's count says nothing about its subfolders, as on Btrfs.
                links = inode.names.iter().filter_map(Entry::of).count() as u64
                    + u64::from(*number == 0);
                times = inode.attributes.times;
                // A database takes a file on that folder's device for persistent memory.
                let is_in_memory = inode.names.iter().any(|name| name.0.starts_with(SHARED_MEMORY));
                [if is_in_memory { 3 } else { 1 }, *number as u64 + 1]
            }
            Node::Real(real) => {
                times = [[real.modified_s, 0]; 3];
                [2, real.number]
            }
            Node::Open(id) => [4, *id],
            // `grep` prints nothing if it takes its output for this file.
            Node::Null => [5, 1],
            Node::Terminal(_) => [5, 2],
            _ => [5, 3],
        };

        let (mode, len) = (u64::from(self.mode_of(node)) | USER << 32, self.len_of(node));
        let head =
            [device, number, links, mode, USER, 0, len, BLOCK_BYTES, len.div_ceil(BLOCK_BYTES) * 8];
        Ok(self
            .guest()
            .write(to, &words(&[&head[..], times.as_flattened(), &[0; 3]].concat()))
            .map(|()| 0)?)
    }

    pub(in crate::kernel) fn status(&mut self, descriptor: u64, to: u64) -> Answer {
        self.id(descriptor).and_then(|_| self.status_at(descriptor, 0, to, AT_EMPTY_PATH as u64))
    }

    pub(in crate::kernel) fn status_at(
        &mut self,
        from: u64,
        path_at: u64,
        to: u64,
        flags: u64,
    ) -> Answer {
        self.existing(from, path_at, flags).and_then(|node| self.put_status(&node, to))
    }

    pub(in crate::kernel) fn access(
        &mut self,
        from: u64,
        path_at: u64,
        wanted: i32,
        flags: u64,
    ) -> Answer {
        let node = self.existing(from, path_at, flags)?;
        require(wanted & W_OK == 0 || !matches!(node, Node::Real(_)), Errno::EROFS)?;
        let may_execute = self.is_folder(&node) || self.mode_of(&node) & 0o111 != 0;
        require(wanted & X_OK == 0 || may_execute, Errno::EACCES).map(|()| 0)
    }

    /// Lends the attributes of an inode that is being changed.
    pub(super) fn change(&mut self, inode: usize) -> &mut Attributes {
        let (its, wall_ns) = (&mut self.files.inodes[inode], self.now_ns + self.wall_offset_ns);
        (its.has_synced_attributes, its.attributes.times[2]) =
            (false, [wall_ns / SECOND, wall_ns % SECOND]);
        &mut its.attributes
    }

    /// A full disk comes without warning, as if another process had just filled it.
    pub(in crate::kernel) fn volume_status(&self, to: u64) -> Answer {
        let files = self.files.inodes.iter().filter(|inode| !inode.names.is_empty());
        let free =
            VOLUME_BLOCKS.saturating_sub(files.map(|inode| inode.len.div_ceil(BLOCK_BYTES)).sum());
        let head = [
            EXT4_SUPER_MAGIC as u64,
            BLOCK_BYTES,
            VOLUME_BLOCKS,
            free,
            free,
            VOLUME_BLOCKS,
            free,
            1,
            NAME_MAX as u64,
        ];
        self.put(to, &words(&[&head[..], &[BLOCK_BYTES, 0x20, 0, 0, 0, 0]].concat()))
    }

    pub(in crate::kernel) fn set_mode(&mut self, node: &Node, mode: u64) -> Answer {
        let Node::Inode(inode) = node else { return fail(Errno::EROFS) };
        let its = self.change(*inode);
        its.mode = its.mode & S_IFMT | mode as u32 & 0o7777;
        Ok(0)
    }

    pub(in crate::kernel) fn set_times(
        &mut self,
        from: u64,
        path_at: u64,
        times: u64,
        flags: u64,
    ) -> Answer {
        let node =
            if path_at == 0 { self.node_of(from) } else { self.existing(from, path_at, flags) };
        let Node::Inode(inode) = node? else { return fail(Errno::EROFS) };
        let new: [u64; 4] =
            if times == 0 { [UTIME_NOW as u64; 4] } else { self.guest().read_words(times)? };
        let times = &mut self.change(inode).times;
        for (at, &[seconds, ns]) in new.as_chunks().0.iter().enumerate() {
            times[at] = match ns as i64 {
                UTIME_OMIT => continue,
                UTIME_NOW => times[2],
                _ => require(ns < SECOND, Errno::EINVAL).map(|()| [seconds, ns])?,
            };
        }
        Ok(0)
    }
}
