//! The status of files. The disk keeps no modes and times, so they last only as long as the
//! process.

use nix::errno::Errno;
use nix::libc::*;
use squall_core::disk::tree::Entry;
use squall_entropy::v1::Fold;
use squall_raft::process::Sink as _;

use super::Node;
use crate::kernel::descriptors::Kind;
use crate::kernel::identity::USER;
use crate::kernel::{Answer, Kernel, SECOND, fail};
use crate::tracer::words;

const BLOCK_BYTES: u64 = 4_096;
const VOLUME_BLOCKS: u64 = 16 << 20;

#[derive(Default)]
struct Status {
    device: u64,
    number: u64,
    links: u64,
    mode: u32,
    len: u64,
    modified_ns: u64,
}

impl Kernel {
    fn status_of(&self, node: &Node) -> Status {
        let (kind, usual) = if self.is_folder(node) { (S_IFDIR, 0o700) } else { (S_IFREG, 0o600) };
        let plain =
            Status { links: 1, mode: kind | 0o555, len: self.len_of(node), ..Status::default() };
        match node {
            Node::Inode(number) => {
                let inode = &self.files.inodes[*number];
                let links = inode.names.iter().filter_map(Entry::of).count() as u64
                    + u64::from(kind == S_IFDIR);
                let (mode, modified_ns) = (
                    kind | inode.mode.unwrap_or(usual) as u32,
                    inode.modified_ns.unwrap_or(self.started_ns),
                );
                Status { device: 1, number: *number as u64 + 1, links, mode, modified_ns, ..plain }
            }
            Node::Real(real) => {
                // The loader tells libraries apart by their numbers.
                let mut number = Fold::new();
                number.bytes(real.path.as_bytes());
                Status {
                    device: 2,
                    number: number.value(),
                    modified_ns: real.modified_s.saturating_mul(SECOND),
                    ..plain
                }
            }
            Node::MadeUp(_) => plain,
            _ => Status { mode: S_IFCHR | 0o666, ..plain },
        }
    }

    fn put_status(
        &self,
        to: u64,
        Status { device, number, links, mode, len, modified_ns }: Status,
    ) -> Answer {
        let head = [
            device,
            number,
            links,
            u64::from(mode) | USER << 32,
            USER,
            0,
            len,
            BLOCK_BYTES,
            len.div_ceil(BLOCK_BYTES) * 8,
        ];
        let times = [modified_ns / SECOND, modified_ns % SECOND].repeat(3);
        Ok(self.guest.write(to, &words(&[&head[..], &times, &[0; 3]].concat())).map(|()| 0)?)
    }

    pub(in crate::kernel) fn status(&mut self, descriptor: u64, to: u64) -> Answer {
        let object = self.table.get(descriptor)?;
        let kind = match object.kind {
            Kind::File(_) => {
                return self
                    .node_of(descriptor)
                    .and_then(|node| self.put_status(to, self.status_of(&node)));
            }
            Kind::Pipe(_) if object.flags & O_ACCMODE != O_RDWR => S_IFIFO,
            Kind::Pipe(_) | Kind::Socket(_) => S_IFSOCK,
            _ => 0,
        };

        self.put_status(
            to,
            Status {
                number: self.table.id(descriptor)?,
                links: 1,
                mode: kind | 0o600,
                ..Status::default()
            },
        )
    }

    pub(in crate::kernel) fn status_at(
        &mut self,
        from: u64,
        path_at: u64,
        to: u64,
        flags: u64,
    ) -> Answer {
        if flags as i32 & AT_EMPTY_PATH != 0
            && (path_at == 0 || self.guest.read(path_at, 1)? == [0])
        {
            return self.status(from, to);
        }
        let node = self.existing(from, path_at, flags)?;
        self.put_status(to, self.status_of(&node))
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
        self.files.inodes[*inode].mode = Some(mode & 0o7777);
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
        match if times == 0 { UTIME_NOW } else { self.guest.read_words::<4>(times)?[3] as i64 } {
            UTIME_OMIT => {}
            UTIME_NOW => _ = self.touch(inode),
            _ => self.files.inodes[inode].modified_ns = Some(self.span_ns(times + 16, 1)?),
        }
        Ok(0)
    }
}
