//! Locks of files. Those of POSIX belong to a process, and all others to an open file.

use std::ops::Range;

use nix::errno::Errno;
use nix::libc::*;

use super::Node;
use crate::kernel::descriptors::{Id, Kind};
use crate::kernel::processes::ProcessId;
use crate::kernel::{Answer, Break, Kernel, NEVER, Wait, fail};
use crate::tracer::words;

/// The end of a lock that has none.
const END: u64 = i64::MAX as u64;

/// The locks of `flock` are apart from all others, so they have a place after the end.
const WHOLE_FILE: Range<u64> = END..END + 1;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Object(Id),
    Process(ProcessId),
}

#[derive(Clone)]
pub(super) struct Lock {
    inode: usize,
    owner: Owner,
    bytes: Range<u64>,
    kind: i32,
}

impl Lock {
    const fn overlaps(&self, other: &Self) -> bool {
        self.inode == other.inode
            && self.bytes.start < other.bytes.end
            && other.bytes.start < self.bytes.end
    }

    fn conflicts(&self, held: &Self) -> bool {
        self.kind != F_UNLCK
            && self.owner != held.owner
            && self.overlaps(held)
            && (self.kind == F_WRLCK || held.kind == F_WRLCK)
    }
}

impl Kernel {
    pub(in crate::kernel) fn lock_file(&mut self, descriptor: u64, operation: i32) -> Answer {
        let kind = match operation & !LOCK_NB {
            LOCK_SH => F_RDLCK,
            LOCK_EX => F_WRLCK,
            LOCK_UN => F_UNLCK,
            _ => return fail(Errno::EINVAL),
        };
        let Node::Inode(inode) = self.node_of(descriptor)? else { return Ok(0) };
        let lock =
            Lock { inode, owner: Owner::Object(self.id(descriptor)?), bytes: WHOLE_FILE, kind };
        // Linux gives the old lock up first.
        self.lock(Lock { kind: F_UNLCK, ..lock.clone() }, false)?;
        self.lock(lock, operation & LOCK_NB == 0)
    }

    pub(in crate::kernel) fn lock_range(
        &mut self,
        descriptor: u64,
        command: i32,
        at: u64,
    ) -> Answer {
        let ([head, start, len], node) = (self.guest().read_words(at)?, self.node_of(descriptor)?);
        let origin = [0, self.object(descriptor)?.position, self.len_of(&node)]
            .get(usize::from((head >> 16) as u16))
            .copied();
        let start = origin
            .and_then(|origin| origin.checked_add_signed(start as i64))
            .ok_or(Errno::EINVAL)?;
        let end = if len == 0 {
            END
        } else {
            start.checked_add_signed(len as i64).ok_or(Errno::EINVAL)?.min(END)
        };
        let (&Node::Inode(inode), kind @ F_RDLCK..=F_UNLCK) = (&node, i32::from(head as i16))
        else {
            return fail(Errno::EINVAL);
        };

        let is_of_posix = matches!(command, F_GETLK | F_SETLK | F_SETLKW);
        let mode = self.object(descriptor)?.flags & O_ACCMODE;
        let lock = Lock {
            inode,
            owner: if is_of_posix {
                Owner::Process(self.pid)
            } else {
                Owner::Object(self.id(descriptor)?)
            },
            bytes: start.min(end)..start.max(end),
            kind,
        };

        match (command, self.files.locks.iter().find(|held| lock.conflicts(held))) {
            (F_GETLK | F_OFD_GETLK, None) => self.put(at, &(F_UNLCK as i16).to_le_bytes()),
            (F_GETLK | F_OFD_GETLK, Some(Lock { bytes, kind, owner, .. })) => {
                let pid = if let Owner::Process(pid) = owner { *pid } else { u32::MAX.into() };
                let len = if bytes.end == END { 0 } else { bytes.end - bytes.start };
                self.put(at, &words(&[*kind as u64, bytes.start, len, pid]))
            }
            _ if matches!((kind, mode), (F_RDLCK, O_WRONLY) | (F_WRLCK, O_RDONLY)) => {
                fail(Errno::EBADF)
            }
            _ => self.lock(lock, matches!(command, F_SETLKW | F_OFD_SETLKW)),
        }
    }

    /// Replaces the owner's locks in a range.
    fn lock(&mut self, new: Lock, waits: bool) -> Answer {
        if self.files.locks.iter().any(|held| new.conflicts(held)) {
            return if waits { Err(Break::Wait(Wait::Change, NEVER)) } else { fail(Errno::EAGAIN) };
        }
        for old in Vec::from_iter(
            self.files.locks.extract_if(.., |held| held.owner == new.owner && held.overlaps(&new)),
        ) {
            let rests = [old.bytes.start..new.bytes.start, new.bytes.end..old.bytes.end]
                .into_iter()
                .filter(|bytes| !bytes.is_empty());
            self.files.locks.extend(rests.map(|bytes| Lock { bytes, ..old }));
            self.wake(Wait::Change);
        }
        self.files.locks.extend((new.kind != F_UNLCK).then_some(new));
        Ok(0)
    }

    /// A process loses its locks of a file when it closes any descriptor of it.
    pub(in crate::kernel) fn unlock_for_process(&mut self, closed: Id) {
        if let Kind::File(Node::Inode(inode)) = self.objects.get(closed).kind {
            self.unlock_all(inode, Owner::Process(self.pid));
        }
    }

    pub(super) fn unlock_all(&mut self, inode: usize, owner: Owner) {
        if self
            .files
            .locks
            .extract_if(.., |lock| (lock.inode, lock.owner) == (inode, owner))
            .count()
            > 0
        {
            self.wake(Wait::Change);
        }
    }
}
