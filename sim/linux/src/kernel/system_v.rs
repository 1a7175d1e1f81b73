//! The shared memory of System V. A segment lasts until the machine's first process ends.

use std::rc::Rc;

use nix::errno::Errno;
use nix::libc::*;

use super::identity::USER;
use super::memory::{Mapping, Space};
use super::processes::ProcessId;
use super::{Answer, Kernel, decline, fail, known_flags, require};
use crate::tracer::{MemoryFile, words};

/// `kernel.shmmni` and `kernel.shmmax`.
const SEGMENTS_MAX: usize = 64;
const SEGMENT_BYTES_MAX: u64 = 1 << 30;

pub(super) struct Segment {
    key: i32,
    mode: u64,
    len: u64,
    creator: ProcessId,
    is_removed: bool,
    memory: Rc<MemoryFile>,
}

impl Kernel {
    fn attachments(&self, id: u64) -> u64 {
        let mappings = self.processes.values().flat_map(|process| &process.inherited.mappings);
        mappings.filter(|mapping| mapping.space == Some(Space::Shared(id))).count() as u64
    }

    /// Frees the removed segments that nobody has attached.
    fn collect_segments(&mut self) {
        let mut segments = std::mem::take(&mut self.segments);
        segments.retain(|id, segment| !segment.is_removed || self.attachments(*id) > 0);
        self.segments = segments;
    }

    fn segment(&mut self, id: u64) -> Answer<&mut Segment> {
        self.collect_segments();
        Ok(self.segments.get_mut(&id).ok_or(Errno::EINVAL)?)
    }

    pub(super) fn find_segment(&mut self, key: i32, len: u64, flags: u64) -> Answer {
        let flags = known_flags(flags, 0o777 | IPC_CREAT | IPC_EXCL | SHM_NORESERVE)?;
        match self.segments.iter().find(|(_, it)| key != IPC_PRIVATE && it.key == key) {
            Some(_) if flags & (IPC_CREAT | IPC_EXCL) == IPC_CREAT | IPC_EXCL => {
                return fail(Errno::EEXIST);
            }
            Some((id, known)) => return require(len <= known.len, Errno::EINVAL).map(|()| *id),
            None => require(key == IPC_PRIVATE || flags & IPC_CREAT != 0, Errno::ENOENT)?,
        }

        self.collect_segments();
        require((1..=SEGMENT_BYTES_MAX).contains(&len), Errno::EINVAL)?;
        require(self.segments.len() < SEGMENTS_MAX, Errno::ENOSPC)?;
        let (mode, memory) = (flags as u64 & 0o777, Rc::new(MemoryFile::new(len, &[])?));
        let segment = Segment { key, mode, len, creator: self.pid, is_removed: false, memory };
        self.segments.insert(self.scheduler.steps, segment);
        Ok(self.scheduler.steps)
    }

    pub(super) fn attach_segment(&mut self, id: u64, address: u64, flags: u64) -> Answer {
        let access = PROT_READ | if known_flags(flags, SHM_RDONLY)? == 0 { PROT_WRITE } else { 0 };
        let flags = MAP_SHARED | if address == 0 { 0 } else { MAP_FIXED_NOREPLACE };
        let (current, segment) = (self.current, self.segment(id)?);
        let (len, memory) = (segment.len, Rc::clone(&segment.memory));
        let arguments = [address, len, access as u64, flags as u64, 0, 0];
        let address = self.guest_mut().map_memory(current, (&memory, O_RDWR), arguments)??;
        self.add_mapping(Mapping {
            space: Some(Space::Shared(id)),
            object: None,
            address,
            offset: 0,
            len,
        });
        Ok(address)
    }

    pub(super) fn detach_segment(&mut self, address: u64) -> Answer {
        let (Space::Shared(id), 0) = self.shared_place(address) else { return fail(Errno::EINVAL) };
        let len = self.segment(id)?.len;
        self.unmap(address, len)
    }

    pub(super) fn control_segment(&mut self, id: u64, command: i32, to: u64) -> Answer {
        let (attachments, segment) = (self.attachments(id), self.segment(id)?);
        match command {
            IPC_RMID => (segment.key, segment.is_removed) = (IPC_PRIVATE, true),
            IPC_STAT => {
                let key = u64::from(segment.key as u32);
                let owner =
                    [key | USER << 32, USER | USER << 32, USER | segment.mode << 32, 0, 0, 0];
                let rest = [segment.len, 0, 0, 0, segment.creator, attachments, 0, 0];
                self.put(to, &[words(&owner), words(&rest)].concat())?;
            }
            _ => return decline(Errno::EINVAL, format_args!("with the command {command}")),
        }
        Ok(0)
    }
}
