//! The calls that read, write and sync the bytes of a file.

use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use bytes::Bytes;
use nix::errno::Errno;
use nix::libc::*;
use squall_raft::process::{DiskOp, DiskReply, FileName};

use super::{Inode, Node, WHOLE_FILE};
use crate::kernel::descriptors::Kind;
use crate::kernel::streams::Transfer;
use crate::kernel::{Answer, Break, Kernel, decline, fail, require};

/// The longest file of the simulated disk.
const FILE_BYTES_MAX: u64 = 1 << 30;

impl Kernel {
    /// The name on the disk of a file that is open, or was found by a path.
    fn file(&self, inode: usize) -> FileName {
        self.files.inodes[inode].names[0].clone()
    }

    /// Lends an inode whose content is being changed.
    pub(super) fn touch(&mut self, inode: usize) -> &mut Inode {
        let times = &mut self.change(inode).times;
        times[1] = times[2];
        &mut self.files.inodes[inode]
    }

    pub(in crate::kernel) fn len_of(&self, node: &Node) -> u64 {
        if let Some(target) = self.target_of(node) {
            return target.len() as u64;
        }
        match node {
            _ if self.is_folder(node) => 4_096,
            Node::Inode(inode) => self.files.inodes[*inode].len,
            Node::Real(real) => real.len,
            Node::MadeUp(bytes) => bytes.len() as u64,
            _ => 0,
        }
    }

    pub(in crate::kernel) fn bytes_of(
        &mut self,
        node: &Node,
        offset: u64,
        most: u64,
    ) -> Answer<Bytes> {
        require(!self.is_folder(node), Errno::EISDIR)?;
        let len = most.min(self.len_of(node).saturating_sub(offset));
        Ok(match node {
            Node::Zero => vec![0; most as usize].into(),
            Node::Random => self.random_bytes(most).into(),
            Node::MadeUp(bytes) if len > 0 => bytes.slice(offset as usize..(offset + len) as usize),
            Node::Real(real) => {
                let mut bytes = vec![0; len as usize];
                let read = std::fs::File::open(&real.path)
                    .and_then(|file| file.read_exact_at(&mut bytes, offset));
                read.map_err(|_| Errno::EIO)?;
                bytes.into()
            }
            Node::Inode(inode) if len > 0 => {
                match self.disk(|kernel| {
                    kernel.collect_stores(*inode, offset..offset + len);
                    Ok(vec![DiskOp::Read { file: kernel.file(*inode), offset, len }])
                })? {
                    DiskReply::Bytes(bytes) => bytes,
                    _ => Bytes::new(),
                }
            }
            _ => Bytes::new(),
        })
    }

    pub(in crate::kernel) fn read_file(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let (node, object) = (self.content_of(descriptor)?, self.object(descriptor)?);
        let offset = transfer.offset.unwrap_or(object.position);
        if let (flags, true) = (object.flags, offset < self.len_of(&node)) {
            transfer.suits(flags, offset)?;
        }
        let bytes = self.bytes_of(&node, offset, transfer.len())?;
        let len = self.scatter(transfer, &bytes)?;
        if transfer.offset.is_none() {
            self.object(descriptor)?.position += len;
        }
        Ok(len)
    }

    pub(in crate::kernel) fn write_file(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let (inode, len) = match self.node_of(descriptor)? {
            Node::Terminal(stream) => return self.print(stream, transfer),
            Node::Inode(inode) if transfer.len() > 0 => {
                (inode, transfer.len() >> self.call.halvings)
            }
            _ => return Ok(transfer.len()),
        };

        let (end, object) = (self.files.inodes[inode].len, self.object(descriptor)?);
        let flags = object.flags | transfer.file_flags;
        let offset =
            if flags & O_APPEND == 0 { transfer.offset.unwrap_or(object.position) } else { end };
        transfer.suits(flags, offset)?;
        let len = len.min(self.limit(RLIMIT_FSIZE)[0].saturating_sub(offset).max(1));
        self.check_length(offset + len)?;

        let written = self.disk(|kernel| {
            let (file, bytes) = (kernel.file(inode), kernel.gather(transfer, len)?.into());
            kernel.collect_stores(inode, offset..offset + len);
            Ok(vec![if flags & O_DSYNC == 0 {
                DiskOp::Write { file, offset, bytes }
            } else {
                kernel.set_details(WHOLE_FILE, flags & O_SYNC == O_SYNC);
                DiskOp::WriteSync { file, offset, bytes }
            }])
        });

        if matches!(written, Err(Break::Error(Errno::ENOSPC))) && len > 1 {
            self.end_disk_turn();
            self.call.halvings += 1;
            return self.write_file(descriptor, transfer);
        }

        written?;
        self.touch(inode).wrote_up_to(offset + len);
        if transfer.offset.is_none() {
            self.object(descriptor)?.position = offset + len;
        }
        if self.files.mapped.contains_key(&inode) {
            self.show_write(inode, offset, &self.gather(transfer, len)?)?;
        }
        Ok(len)
    }

    fn check_length(&mut self, len: u64) -> Answer<()> {
        if len > self.limit(RLIMIT_FSIZE)[0] {
            self.raise(SIGXFSZ);
            fail(Errno::EFBIG)
        } else if len > FILE_BYTES_MAX {
            self.unsupported("for a file of more than 1 GiB")
        } else {
            Ok(())
        }
    }

    pub(in crate::kernel) fn seek(&mut self, descriptor: u64, offset: i64, whence: i32) -> Answer {
        let object = self.object(descriptor)?;
        require(
            matches!(&object.kind, Kind::File(node) if !matches!(node, Node::Terminal(_))),
            Errno::ESPIPE,
        )?;

        let (position, node) = (object.position, self.node_of(descriptor)?);
        // Another thread's read or write may be about to move the position.
        if matches!(node, Node::Inode(_)) && self.files.turn.is_some() {
            return Err(super::WAIT);
        }

        let new = match whence {
            SEEK_DATA | SEEK_HOLE if offset as u64 >= self.len_of(&node) => {
                return fail(Errno::ENXIO);
            }
            SEEK_SET | SEEK_DATA => Some(offset),
            SEEK_CUR => offset.checked_add_unsigned(position),
            SEEK_END => offset.checked_add_unsigned(self.len_of(&node)),
            SEEK_HOLE => Some(self.len_of(&node) as i64),
            _ => None,
        };

        let new = new.and_then(|new| u64::try_from(new).ok()).ok_or(Errno::EINVAL)?;
        self.object(descriptor)?.position = new;
        Ok(new)
    }

    pub(in crate::kernel) fn sync(&mut self, descriptor: u64) -> Answer {
        let Node::Inode(inode) = self.content_of(descriptor)? else { return fail(Errno::EINVAL) };
        self.sync_range(inode, WHOLE_FILE, self.call.number == SYS_fsync).map(|()| 0)
    }

    pub(in crate::kernel) fn sync_range(
        &mut self,
        inode: usize,
        range: Range<u64>,
        with_attributes: bool,
    ) -> Answer<()> {
        let file = self.files.inodes[inode]
            .key
            .as_ref()
            .map_or_else(|| self.file(inode), |key| format!("{key}/.").as_str().into());
        self.disk(|kernel| {
            kernel.collect_stores(inode, range.clone());
            kernel.set_details(
                range,
                with_attributes && !kernel.files.inodes[inode].has_synced_attributes,
            );
            Ok(vec![DiskOp::Sync { file }])
        })?;
        self.files.inodes[inode].has_synced_attributes |= with_attributes;
        Ok(())
    }

    pub(in crate::kernel) fn sync_all(&mut self) -> Answer {
        let syncs = |kernel: &mut Self| {
            kernel.collect_all_stores();
            kernel.set_details(WHOLE_FILE, true);
            let files = kernel
                .files
                .inodes
                .iter()
                .filter(|inode| inode.key.is_none())
                .filter_map(|inode| inode.names.first());
            Ok(files
                .map(|file| DiskOp::Sync { file: file.clone() })
                .chain([DiskOp::SyncDir])
                .collect())
        };
        self.disk(syncs).map(|_| 0)
    }

    /// The file of a descriptor that may write. Otherwise the call fails with this error.
    pub(in crate::kernel) fn writable(&mut self, descriptor: u64, error: Errno) -> Answer<Node> {
        require(self.object(descriptor)?.flags & O_ACCMODE != O_RDONLY, error)?;
        self.node_of(descriptor)
    }

    pub(in crate::kernel) fn truncate(&mut self, node: &Node, len: u64) -> Answer {
        require(!self.is_folder(node), Errno::EISDIR)?;
        let (&Node::Inode(inode), 0..) = (node, len as i64) else { return fail(Errno::EINVAL) };
        self.check_length(len)?;
        self.disk(|kernel| Ok(vec![DiskOp::Truncate { file: kernel.file(inode), len }]))?;
        Ok(self.set_len(inode, len).map(|()| 0)?)
    }

    pub(in crate::kernel) fn allocate(
        &mut self,
        descriptor: u64,
        mode: u64,
        offset: i64,
        len: i64,
    ) -> Answer {
        let Node::Inode(inode) = self.writable(descriptor, Errno::EBADF)? else {
            return fail(Errno::ENODEV);
        };
        require(offset >= 0 && len > 0, Errno::EINVAL)?;
        // Many file systems have no other mode.
        if mode as i32 & !FALLOC_FL_KEEP_SIZE != 0 {
            return decline(Errno::EOPNOTSUPP, format_args!("with the mode {mode:#x}"));
        }

        let end = offset as u64 + len as u64;
        let len = self.files.inodes[inode].len.max(if mode as i32 == 0 { end } else { 0 });
        self.check_length(len)?;
        self.disk(|kernel| {
            kernel.set_details(offset as u64..end.min(FILE_BYTES_MAX), false);
            Ok(vec![DiskOp::Allocate { file: kernel.file(inode), len }])
        })?;
        Ok(self.set_len(inode, len).map(|()| 0)?)
    }
}
