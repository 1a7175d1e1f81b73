//! Descriptors, and the open objects to which they refer. Several descriptors may share an object,
//! with its position and flags.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::files::Node;
use super::polling::{Edges, Interest};
use super::streams::Pipe;
use super::time::Timer;
use super::{Answer, Kernel, fail, require};

/// The flags that `F_SETFL` changes.
const CHANGEABLE: i32 = O_APPEND | O_NONBLOCK | O_DIRECT | O_NOATIME;

/// The number of an object. It is never used again.
pub(super) type Id = u64;

pub(super) enum Kind {
    File(Node),
    /// A socket of the [network](super::net), by its number there.
    Socket(u64),
    Pipe(Pipe),
    /// An eventfd.
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer,
    Epoll(Vec<Interest>),
}

pub(super) struct Object {
    pub kind: Kind,
    pub flags: i32,
    pub position: u64,
    pub edges: Edges,
    /// The entries that a folder had when its listing began.
    pub entries: Vec<Vec<u8>>,
}

pub(super) struct Table {
    /// By descriptor: its object, and whether it has `FD_CLOEXEC`.
    slots: Vec<Option<(Id, bool)>>,
    pub objects: BTreeMap<Id, Object>,
    pub timers: BTreeMap<Id, Timer>,
    pub next: Id,
}

impl Table {
    /// A table with the three standard descriptors.
    pub fn new() -> Self {
        let mut table =
            Self { slots: Vec::new(), objects: BTreeMap::new(), timers: BTreeMap::new(), next: 0 };
        for (node, descriptor) in
            [Node::Null, Node::Terminal(0), Node::Terminal(1)].into_iter().zip(0..)
        {
            table.add(descriptor, Kind::File(node), O_RDWR);
        }
        table
    }

    fn add(&mut self, descriptor: u64, kind: Kind, flags: i32) {
        let object = Object {
            kind,
            flags: flags & !O_CLOEXEC,
            position: 0,
            edges: Edges::default(),
            entries: Vec::new(),
        };
        self.objects.insert(self.next, object);
        self.set(descriptor, Some((self.next, flags & O_CLOEXEC != 0)));
        self.next += 1;
    }

    fn set(&mut self, descriptor: u64, slot: Option<(Id, bool)>) {
        let at = descriptor as u32 as usize;
        self.slots.resize(self.slots.len().max(at + 1), None);
        self.slots[at] = slot;
    }

    fn slot(&self, descriptor: u64) -> Answer<(Id, bool)> {
        if let Some(Some(slot)) = self.slots.get(descriptor as u32 as usize) {
            Ok(*slot)
        } else {
            fail(Errno::EBADF)
        }
    }

    pub fn id(&self, descriptor: u64) -> Answer<Id> {
        Ok(self.slot(descriptor)?.0)
    }

    pub fn get(&mut self, descriptor: u64) -> Answer<&mut Object> {
        Ok(self
            .objects
            .get_mut(&self.id(descriptor)?)
            .expect("an object lives as long as its descriptors"))
    }
}

impl Kernel {
    /// The lowest free descriptor from some number on.
    pub(super) fn free_descriptor(&self, from: u64) -> Answer {
        Ok((from..self.limit(RLIMIT_NOFILE)[0])
            .find(|descriptor| self.table.id(*descriptor).is_err())
            .ok_or(Errno::EMFILE)?)
    }

    pub(super) fn install(&mut self, kind: Kind, flags: i32) -> Answer {
        let descriptor = self.free_descriptor(0)?;
        self.table.add(descriptor, kind, flags);
        Ok(descriptor)
    }

    pub(super) fn close(&mut self, descriptor: u64) -> Answer {
        let id = self.table.id(descriptor)?;
        self.table.set(descriptor, None);
        if self.table.slots.iter().flatten().all(|(other, _)| *other != id) {
            match self.table.objects.remove(&id).map(|object| object.kind) {
                Some(Kind::File(node)) => self.closed_file(id, &node),
                Some(Kind::Socket(socket)) => self.network.close(socket, self.now_ns),
                Some(Kind::Pipe(pipe)) => self.changed(pipe.peer, EPOLLIN | EPOLLOUT),
                _ => drop(self.table.timers.remove(&id)),
            }
        }
        Ok(0)
    }

    pub(super) fn duplicate(&mut self, descriptor: u64, from: u64, closes_on_exec: bool) -> Answer {
        let (id, new) = (self.table.id(descriptor)?, self.free_descriptor(from)?);
        self.table.set(new, Some((id, closes_on_exec)));
        Ok(new)
    }

    pub(super) fn duplicate_to(&mut self, descriptor: u64, new: u64, flags: u64) -> Answer {
        let (id, flags) = (self.table.id(descriptor)?, self.flags(flags, O_CLOEXEC)?);
        require(new < self.limit(RLIMIT_NOFILE)[0], Errno::EBADF)?;
        if new != u64::from(descriptor as u32) {
            let _ = self.close(new);
            self.table.set(new, Some((id, flags != 0)));
        }
        Ok(new)
    }

    pub(super) fn control(&mut self, descriptor: u64, command: i32, argument: u64) -> Answer {
        let (id, closes_on_exec) = self.table.slot(descriptor)?;
        match command {
            F_DUPFD | F_DUPFD_CLOEXEC => {
                return self.duplicate(descriptor, u64::from(argument as u32), command != F_DUPFD);
            }
            F_GETFD => return Ok(closes_on_exec.into()),
            F_SETFD => self.table.set(descriptor, Some((id, argument as i32 & FD_CLOEXEC != 0))),
            F_GETFL => return Ok(self.table.get(descriptor)?.flags as u64),
            F_SETFL => {
                let (new, flags) =
                    (self.flags(argument, !O_ASYNC)?, &mut self.table.get(descriptor)?.flags);
                *flags = *flags & !CHANGEABLE | new & CHANGEABLE;
            }
            F_GETLK | F_SETLK | F_SETLKW | F_OFD_GETLK | F_OFD_SETLK | F_OFD_SETLKW => {
                return self.lock_range(descriptor, command, argument);
            }
            _ => return self.unsupported(format_args!("with the command {command}")),
        }
        Ok(0)
    }

    pub(super) fn control_device(
        &mut self,
        descriptor: u64,
        request: u64,
        argument: u64,
    ) -> Answer {
        let object = self.table.get(descriptor)?;
        match (request, &object.kind) {
            (FIONBIO, _) => {
                object.flags = object.flags & !O_NONBLOCK
                    | if self.guest.read_int(argument)? == 0 { 0 } else { O_NONBLOCK };
                Ok(0)
            }
            (FIOCLEX | FIONCLEX, _) => {
                self.control(descriptor, F_SETFD, (request == FIOCLEX).into())
            }
            (FIONREAD, Kind::Pipe(pipe)) => Ok(self
                .guest
                .write(argument, &(pipe.unread.len() as u32).to_le_bytes())
                .map(|()| 0)?),
            (FIONREAD, &Kind::Socket(socket)) => {
                self.put(argument, &(self.network.unread(socket) as u32).to_le_bytes())
            }
            // Libraries write each line at once to a terminal. An operation that is printed late
            // would get a wrong time.
            (TCGETS | TCGETS2, Kind::File(Node::Terminal(_))) => self.put(argument, &[0; 36]),
            (TCGETS | TCGETS2 | TIOCGWINSZ | TIOCGPGRP, _) => fail(Errno::ENOTTY),
            (FICLONE, _) => fail(Errno::EOPNOTSUPP),
            _ => self.unsupported(format_args!("with the request {request:#x}")),
        }
    }
}
