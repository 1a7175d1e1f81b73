//! The descriptors of a process, and the open objects of the machine to which they refer.
//!
//! An object lives while a descriptor, a mapping, a message or a waiting call refers to it. They
//! share its position and its flags.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::files::Node;
use super::net::UnixAddress;
use super::pipes::End;
use super::polling::{Edges, Interest};
use super::processes::ProcessId;
use super::time::Timer;
use super::{Answer, Kernel, decline, fail, known_flags, names, require};

/// The flags that `F_SETFL` changes.
const CHANGEABLE: i32 = O_APPEND | O_NONBLOCK | O_ASYNC | O_DIRECT | O_NOATIME;

/// The number of an object. It is never used again.
pub(super) type Id = u64;

pub(super) type Descriptors = BTreeMap<u32, Slot>;

#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub object: Id,
    pub closes_on_exec: bool,
}

pub(super) enum Kind {
    File(Node),
    /// A socket of the [network](super::net), by its number there.
    Socket(u64),
    /// An end of a pipe, or a socket that stays within the machine.
    Local(End),
    /// An eventfd.
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer,
    /// A signalfd, with its set.
    Signals(u64),
    Epoll(Vec<Interest>),
}

pub(super) struct Object {
    pub kind: Kind,
    pub flags: i32,
    pub position: u64,
    pub edges: Edges,
    /// The entries that a folder had when its listing began.
    pub entries: Vec<Vec<u8>>,
    references: usize,
}

#[derive(Default)]
pub(super) struct Objects {
    pub all: BTreeMap<Id, Object>,
    pub timers: BTreeMap<Id, Timer>,
    /// The Unix sockets that were bound. Some may be closed.
    pub bound: BTreeMap<UnixAddress, Id>,
    /// The process that gets an object's SIGIO, and the inputs that it knows of.
    pub owners: BTreeMap<Id, (ProcessId, u64)>,
    last: Id,
}

impl Objects {
    /// Adds an object with one reference.
    pub fn add(&mut self, kind: Kind, flags: i32) -> Id {
        let (edges, entries) = Default::default();
        self.last += 1;
        self.all.insert(
            self.last,
            Object { kind, flags: flags & !O_CLOEXEC, position: 0, edges, entries, references: 1 },
        );
        self.last
    }

    pub fn get(&mut self, id: Id) -> &mut Object {
        self.all.get_mut(&id).expect("an object lives as long as its references")
    }
}

impl Kernel {
    pub(super) fn open_standard_streams(&mut self) {
        for (node, descriptor) in
            [Node::Null, Node::Terminal(0), Node::Terminal(1)].into_iter().zip(0..)
        {
            let object = self.objects.add(Kind::File(node), O_RDWR);
            self.set_slot(descriptor, object, false);
        }
    }

    /// Passes one reference to a free descriptor.
    fn set_slot(&mut self, descriptor: u64, object: Id, closes_on_exec: bool) {
        self.own_mut().descriptors.insert(descriptor as u32, Slot { object, closes_on_exec });
    }

    fn slot(&mut self, descriptor: u64) -> Answer<&mut Slot> {
        Ok(self.own_mut().descriptors.get_mut(&(descriptor as u32)).ok_or(Errno::EBADF)?)
    }

    pub(super) fn id(&self, descriptor: u64) -> Answer<Id> {
        match self.call.held {
            Some((held, object)) if held == descriptor as u32 => Ok(object),
            _ => Ok(self.own().descriptors.get(&(descriptor as u32)).ok_or(Errno::EBADF)?.object),
        }
    }

    pub(super) fn object(&mut self, descriptor: u64) -> Answer<&mut Object> {
        Ok(self.objects.get(self.id(descriptor)?))
    }

    pub(super) fn retain(&mut self, id: Id) {
        self.objects.get(id).references += 1;
    }

    pub(super) fn release(&mut self, id: Id) {
        self.objects.get(id).references -= 1;
        if self.objects.get(id).references > 0 {
            return;
        }
        match self.objects.all.remove(&id).map(|object| object.kind) {
            Some(Kind::File(node)) => self.closed_file(id, &node),
            Some(Kind::Socket(socket)) => self.network.close(socket, self.now_ns),
            Some(Kind::Local(end)) => self.close_end(end),
            _ => drop(self.objects.timers.remove(&id)),
        }
    }

    /// Keeps the object of a call that begins to wait.
    pub(super) fn hold_descriptor(&mut self) {
        if let (None, Some(descriptor)) = (self.call.held, self.descriptor_of_call())
            && let Ok(object) = self.id(descriptor)
        {
            self.retain(object);
            self.call.held = Some((descriptor as u32, object));
        }
    }

    /// The lowest free descriptor from some number on.
    pub(super) fn free_descriptor(&self, from: u64) -> Answer {
        let all = &self.own().descriptors;
        let has_gap = all.last_key_value().is_some_and(|(last, _)| *last as usize >= all.len());
        let from = if has_gap { from } else { from.max(all.len() as u64) };
        let used = all.range(from as u32..).zip(from..);
        let free =
            from + used.take_while(|((used, _), next)| u64::from(**used) == *next).count() as u64;
        require(free < self.limit(RLIMIT_NOFILE)[0], Errno::EMFILE).map(|()| free)
    }

    pub(super) fn install(&mut self, kind: Kind, flags: i32) -> Answer {
        let object = self.objects.add(kind, flags);
        self.hand_over(object, flags & O_CLOEXEC != 0)
    }

    /// Turns a reference into a descriptor, or drops it.
    pub(super) fn hand_over(&mut self, object: Id, closes_on_exec: bool) -> Answer {
        let descriptor = self.duplicate(object, 0, closes_on_exec);
        self.release(object);
        descriptor
    }

    pub(super) fn close(&mut self, descriptor: u64) -> Answer {
        let slot = self.own_mut().descriptors.remove(&(descriptor as u32)).ok_or(Errno::EBADF)?;
        self.unlock_for_process(slot.object);
        self.release(slot.object);
        Ok(0)
    }

    pub(super) fn close_where(&mut self, is_chosen: &dyn Fn(u32, Slot) -> bool) {
        for (descriptor, slot) in self.own().descriptors.clone() {
            if is_chosen(descriptor, slot) {
                let _ = self.close(descriptor.into());
            }
        }
    }

    pub(super) fn close_range(&mut self, first: u32, last: u32, flags: u64) -> Answer {
        require(first <= last, Errno::EINVAL)?;
        if known_flags(flags, CLOSE_RANGE_CLOEXEC as i32)? == 0 {
            self.close_where(&|descriptor, _| (first..=last).contains(&descriptor));
        }
        self.own_mut()
            .descriptors
            .range_mut(first..=last)
            .for_each(|(_, it)| it.closes_on_exec = true);
        Ok(0)
    }

    pub(super) fn duplicate(&mut self, object: Id, from: u64, closes_on_exec: bool) -> Answer {
        let new = self.free_descriptor(from)?;
        self.retain(object);
        self.set_slot(new, object, closes_on_exec);
        Ok(new)
    }

    pub(super) fn duplicate_to(&mut self, descriptor: u64, new: u64, flags: u64) -> Answer {
        let (object, flags, new) =
            (self.id(descriptor)?, known_flags(flags, O_CLOEXEC)?, u64::from(new as u32));
        require(new < self.limit(RLIMIT_NOFILE)[0], Errno::EBADF)?;
        if new == u64::from(descriptor as u32) {
            return Ok(new);
        }
        let _ = self.close(new);
        self.duplicate(object, new, flags != 0)
    }

    pub(super) fn control(&mut self, descriptor: u64, command: i32, argument: u64) -> Answer {
        let id = self.id(descriptor)?;
        match command {
            F_DUPFD | F_DUPFD_CLOEXEC => {
                return self.duplicate(id, u64::from(argument as u32), command != F_DUPFD);
            }
            F_GETFD => return Ok(self.slot(descriptor)?.closes_on_exec.into()),
            F_SETFD => self.slot(descriptor)?.closes_on_exec = argument as i32 & FD_CLOEXEC != 0,
            F_GETFL => return Ok(self.objects.get(id).flags as u64),
            F_SETFL => {
                let (new, flags) = (argument as i32, &mut self.objects.get(id).flags);
                *flags = *flags & !CHANGEABLE | new & CHANGEABLE;
            }
            F_GETLK | F_SETLK | F_SETLKW | F_OFD_GETLK | F_OFD_SETLK | F_OFD_SETLKW => {
                return self.lock_range(descriptor, command, argument);
            }
            F_GETOWN => return Ok(self.objects.owners.get(&id).map_or(0, |(owner, _)| *owner)),
            F_SETOWN
                if argument as i32 >= 0
                    && matches!(self.objects.get(id).kind, Kind::Local(_) | Kind::Socket(_)) =>
            {
                self.objects.owners.insert(id, (u64::from(argument as u32), 0));
            }
            F_GETPIPE_SZ => return self.pipe_size(id, None),
            F_SETPIPE_SZ => return self.pipe_size(id, Some(argument as u32)),
            _ => return decline(Errno::EINVAL, names::command(command)),
        }
        Ok(0)
    }

    pub(super) fn control_device(
        &mut self,
        descriptor: u64,
        request: u64,
        argument: u64,
    ) -> Answer {
        let object = &self.objects.all[&self.id(descriptor)?];
        let put_count = |count: u64| self.put(argument, &(count as u32).to_le_bytes());
        match (request, &object.kind) {
            (FIONBIO | FIOASYNC, _) => {
                let flag = if request == FIONBIO { O_NONBLOCK } else { O_ASYNC };
                let new = if self.guest().read_int(argument)? == 0 { 0 } else { flag };
                self.control(descriptor, F_SETFL, (object.flags & !flag | new) as u64)
            }
            (FIOCLEX | FIONCLEX, _) => {
                self.control(descriptor, F_SETFD, (request == FIOCLEX).into())
            }
            (FIONREAD, Kind::Local(end)) => put_count(end.unread() as u64),
            (FIONREAD, Kind::Socket(socket)) => put_count(self.network.unread(*socket) as u64),
            (FIONREAD, Kind::File(node)) => {
                put_count(self.len_of(node).saturating_sub(object.position))
            }
            // Libraries write each line at once to a terminal. An operation that is printed late
            // would get a wrong time.
            (TCGETS | TCGETS2, Kind::File(Node::Terminal(_))) => self.put(argument, &[0; 36]),
            (TCSETS..=TCSETSF | TCSETS2..=TCSETSF2, Kind::File(Node::Terminal(_))) => Ok(0),
            (TCGETS..=TCSETSF | TCGETS2 | TIOCGWINSZ | TIOCGPGRP | TIOCGPTN, _) => {
                fail(Errno::ENOTTY)
            }
            (SIOCGIFNAME..=SIOCGIFINDEX, Kind::Socket(_) | Kind::Local(_)) => {
                self.ask_interface(request, argument)
            }
            (FICLONE, _) => fail(Errno::EOPNOTSUPP),
            _ => decline(Errno::ENOTTY, names::request(request)),
        }
    }
}
