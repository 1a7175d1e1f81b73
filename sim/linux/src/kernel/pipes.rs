//! Channels within a machine. A pipe is one, and a pair of Unix sockets has two.
//!
//! Not here: the names and connections of those sockets (`net::unix`).

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use bytes::{Buf as _, Bytes};
use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::{Id, Kind};
use super::net::LocalSocket;
use super::polling::{Edges, when};
use super::streams::Transfer;
use super::{Answer, Break, Kernel, NEVER, Wait, fail, known_flags, require};

/// The defaults of Linux, and `fs.pipe-max-size`.
const PIPE_BYTES: usize = 64 << 10;
const SOCKET_BYTES: usize = 208 << 10;
const PIPE_BYTES_MAX: usize = 1 << 20;

pub(super) type SharedChannel = Rc<RefCell<Channel>>;

#[derive(Default)]
pub(super) struct Channel {
    messages: VecDeque<Message>,
    len: usize,
    capacity: usize,
    /// The ends that have it open, and the number of all so far.
    readers: [u64; 2],
    writers: [u64; 2],
    is_shut: bool,
    /// True if a socket that wrote to it was closed with unread bytes. One read reports that.
    is_reset: bool,
    edges: Edges,
}

/// The bytes of one write.
#[derive(Clone, Default)]
pub(super) struct Message {
    pub bytes: Bytes,
    /// The name of the socket that has sent it.
    pub from: Vec<u8>,
    /// The objects that travel with it.
    pub rights: Vec<Id>,
}

#[derive(Default)]
pub(super) struct End {
    pub input: Option<SharedChannel>,
    pub output: Option<SharedChannel>,
    pub socket: Option<Box<LocalSocket>>,
}

impl Channel {
    pub fn of_pipe() -> SharedChannel {
        Rc::new(Self { capacity: PIPE_BYTES, ..Self::default() }.into())
    }

    pub fn of_socket() -> SharedChannel {
        Rc::new(Self { capacity: SOCKET_BYTES, ..Self::default() }.into())
    }

    pub fn push(&mut self, message: Message) {
        (self.len, self.edges.input) = (self.len + message.bytes.len(), self.edges.input + 1);
        self.messages.push_back(message);
    }

    pub const fn shut(&mut self) {
        self.is_shut = true;
        self.changed();
    }

    const fn changed(&mut self) {
        self.edges = Edges { input: self.edges.input + 1, output: self.edges.output + 1 };
    }

    const fn is_broken(&self) -> bool {
        self.is_shut || self.readers[0] == 0
    }

    /// The first bytes of a stream. They end after a message with objects.
    fn peek(&self, most: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        for message in &self.messages {
            bytes.extend_from_slice(&message.bytes[..message.bytes.len().min(most - bytes.len())]);
            if bytes.len() == most || !message.rights.is_empty() {
                break;
            }
        }
        bytes
    }

    /// Removes the first bytes, and returns the objects that came with them.
    fn advance(&mut self, mut len: usize) -> Vec<Id> {
        let mut rights = Vec::new();
        (self.len, self.edges.output) = (self.len - len, self.edges.output + 1);
        while let Some(first) = self.messages.front_mut() {
            let taken = len.min(first.bytes.len());
            first.bytes.advance(taken);
            rights.append(&mut first.rights);
            self.messages.pop_front_if(|first| first.bytes.is_empty());
            len -= taken;
            if len == 0 {
                break;
            }
        }
        rights
    }
}

impl End {
    pub fn read_from(&mut self, channel: &SharedChannel) {
        channel.borrow_mut().readers.iter_mut().for_each(|count| *count += 1);
        self.input = Some(Rc::clone(channel));
    }

    pub fn write_to(&mut self, channel: &SharedChannel) {
        channel.borrow_mut().writers.iter_mut().for_each(|count| *count += 1);
        self.output = Some(Rc::clone(channel));
    }

    /// An end of a pipe, for the flags of `open`.
    pub fn of_pipe(channel: &SharedChannel, flags: i32) -> Self {
        let mut end = Self::default();
        if flags & O_ACCMODE != O_WRONLY {
            end.read_from(channel);
        }
        if flags & O_ACCMODE != O_RDONLY {
            end.write_to(channel);
        }
        end
    }

    /// A pipe counts as `SOCK_STREAM`.
    pub fn kind(&self) -> i32 {
        self.socket.as_ref().map_or(SOCK_STREAM, |socket| socket.kind)
    }

    pub fn unread(&self) -> usize {
        self.input.as_ref().map_or(0, |input| input.borrow().len)
    }

    fn has_ended(&self, input: &Channel) -> bool {
        input.is_shut || input.writers[0] == 0 && self.kind() != SOCK_DGRAM
    }

    /// The events for which it is ready. Its edges are added to those of its object.
    pub fn readiness(&self, edges: &mut Edges) -> i32 {
        if let Some(backlog) = self.socket.as_ref().and_then(|socket| socket.backlog.as_ref()) {
            return when(!backlog.is_empty(), EPOLLIN);
        }

        let (mut events, mut has_ended, mut is_broken) = (0, false, false);
        if let Some(input) = self.input.as_ref().map(|it| it.borrow()) {
            edges.input += input.edges.input;
            events |= when(!input.messages.is_empty(), EPOLLIN) | when(input.is_reset, EPOLLERR);
            has_ended = self.has_ended(&input) && input.writers[1] > 0;
        }
        if let Some(output) = self.output.as_ref().map(|it| it.borrow()) {
            edges.output += output.edges.output;
            is_broken = output.is_broken();
            events |= when(is_broken || output.len + PIPE_BUF <= output.capacity, EPOLLOUT);
        }

        if self.socket.is_none() {
            return events | when(has_ended, EPOLLHUP) | when(is_broken, EPOLLERR);
        }
        events
            | when(has_ended, EPOLLIN | EPOLLRDHUP)
            | when(self.output.is_none(), EPOLLOUT)
            | when(self.input.is_none() || has_ended && is_broken, EPOLLHUP)
    }
}

impl Kernel {
    pub(super) fn end(&mut self, id: Id) -> Answer<&mut End> {
        if let Kind::Local(end) = &mut self.objects.get(id).kind {
            Ok(end)
        } else {
            fail(Errno::EBADF)
        }
    }

    pub(super) fn pipe(&mut self, to: u64, flags: u64) -> Answer {
        let (flags, channel) = (known_flags(flags, O_CLOEXEC | O_NONBLOCK)?, Channel::of_pipe());
        self.install_pair(
            to,
            [O_RDONLY, O_WRONLY].map(|mode| (End::of_pipe(&channel, mode), flags | mode)),
        )
    }

    pub(super) fn install_pair(&mut self, to: u64, [one, other]: [(End, i32); 2]) -> Answer {
        self.free_descriptor(self.free_descriptor(0)? + 1)?;
        let descriptors = self.install(Kind::Local(one.0), one.1)?
            | self.install(Kind::Local(other.0), other.1)? << 32;
        self.put(to, &descriptors.to_le_bytes())
    }

    /// Opens a named pipe, and waits until somebody has opened its other end.
    pub(super) fn open_pipe(&mut self, channel: &SharedChannel, flags: i32) -> Answer {
        let (mode, blocks) = (flags & O_ACCMODE, flags & O_NONBLOCK == 0);
        let [others, ever] =
            if mode == O_RDONLY { channel.borrow().writers } else { channel.borrow().readers };
        require(blocks || mode != O_WRONLY || others > 0, Errno::ENXIO)?;
        let object = match self.call.held {
            Some((_, object)) => object,
            None => {
                let object = self.objects.add(Kind::Local(End::of_pipe(channel, flags)), flags);
                (self.call.held, self.call.done) = (Some((u32::MAX, object)), ever);
                self.wake(Wait::Change);
                object
            }
        };

        if blocks && mode != O_RDWR && others == 0 && ever == self.call.done {
            return Err(Break::Wait(Wait::Change, NEVER));
        }
        self.duplicate(object, 0, flags & O_CLOEXEC != 0)
    }

    pub(super) fn pipe_size(&mut self, id: Id, new: Option<u32>) -> Answer {
        self.wake(Wait::Change);
        let End { input, output, socket: None } = self.end(id)? else { return fail(Errno::EBADF) };
        let mut channel = input.as_ref().or(output.as_ref()).ok_or(Errno::EBADF)?.borrow_mut();
        if let Some(new) = new.map(|new| PIPE_BUF.max(new as usize).next_power_of_two()) {
            require(new <= PIPE_BYTES_MAX, Errno::EPERM)?;
            require(new >= channel.len, Errno::EBUSY)?;
            channel.capacity = new;
        }
        Ok(channel.capacity as u64)
    }

    pub(super) fn close_end(&mut self, End { input, output, socket }: End) {
        let has_unread = input.as_ref().is_some_and(|it| it.borrow().len > 0);
        let resets = has_unread && socket.as_ref().is_some_and(|it| it.kind != SOCK_DGRAM);
        let mut unreachable = socket.and_then(|socket| socket.backlog).unwrap_or_default();
        if let Some(mut input) = input.as_ref().map(|it| it.borrow_mut()) {
            input.readers[0] -= 1;
            input.changed();
            unreachable
                .extend(input.messages.iter_mut().flat_map(|message| message.rights.drain(..)));
        }
        if let Some(mut output) = output.as_ref().map(|it| it.borrow_mut()) {
            output.writers[0] -= 1;
            output.is_reset |= resets;
            output.changed();
        }
        unreachable.into_iter().for_each(|object| self.release(object));
        self.wake(Wait::Change);
    }

    /// Reads some bytes of a stream, or a whole datagram.
    pub(super) fn read_end(&mut self, id: Id, most: u64, flags: i32) -> Answer<Message> {
        let end = &*self.end(id)?;
        let mut input = end.input.as_ref().ok_or(Errno::ENOTCONN)?.borrow_mut();
        let Some(first) = input.messages.front() else {
            require(!std::mem::take(&mut input.is_reset), Errno::ECONNRESET)?;
            return require(end.has_ended(&input), Errno::EAGAIN).map(|()| Message::default());
        };

        let bytes = if end.kind() == SOCK_STREAM {
            input.peek(most as usize).into()
        } else {
            first.bytes.clone()
        };
        let from = first.from.clone();
        let rights = if flags & MSG_PEEK == 0 { input.advance(bytes.len()) } else { Vec::new() };
        drop(input);
        self.wake(Wait::Change);
        Ok(Message { bytes, from, rights })
    }

    /// Returns the number of written bytes.
    pub(super) fn write_end(&mut self, id: Id, transfer: &Transfer) -> Answer {
        let end = self.end(id)?;
        let (kind, from) =
            (end.kind(), end.socket.as_ref().map(|it| it.name.clone()).unwrap_or_default());
        if let (Some(AF_NETLINK), Some(input)) =
            (end.socket.as_ref().map(|it| it.family), end.input.clone())
        {
            return self.answer_netlink(&self.gather(transfer, transfer.len())?, &input);
        }

        let output = transfer.to.clone().or_else(|| end.output.clone()).ok_or(Errno::ENOTCONN)?;
        let (mut output, len) = (output.borrow_mut(), transfer.len() as usize);
        require(
            !output.is_broken(),
            if kind == SOCK_DGRAM { Errno::ECONNREFUSED } else { Errno::EPIPE },
        )?;
        require(kind == SOCK_STREAM || len <= output.capacity, Errno::EMSGSIZE)?;
        // A datagram and a short write are never split.
        let (room, least) = (
            output.capacity - output.len,
            if kind == SOCK_STREAM { len.min(PIPE_BUF) } else { len },
        );
        if room < least || len == 0 && kind == SOCK_STREAM {
            return Ok(0);
        }

        let bytes = Bytes::from(self.gather(transfer, room as u64)?);
        let rights = if self.call.done == 0 { transfer.rights.clone() } else { Vec::new() };
        rights.iter().for_each(|object| self.retain(*object));
        output.push(Message { bytes: bytes.clone(), from, rights });
        self.wake(Wait::Change);
        Ok(bytes.len() as u64)
    }
}
