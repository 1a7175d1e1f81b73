//! Reads and writes of any descriptor, with pipes, counters and the terminal. Not here: files and
//! TCP.

use bytes::{Buf as _, Bytes, BytesMut};
use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::{Id, Kind};
use super::{Answer, Break, Kernel, NEVER, Output, Wait, fail, require};
use crate::Exit;
use crate::tracer::{field, words};

pub(super) const PIPE_BYTES: usize = 64 << 10;

/// One call moves no more.
const TRANSFER_BYTES_MAX: u64 = 1 << 30;

/// Output beyond one of these limits counts as endless.
const LINES_IN_A_ROW_MAX: u64 = 10_000;
const PRINTED_BYTES_MAX: usize = 32 << 20;

/// The arguments of a read or a write.
#[derive(Default)]
pub(super) struct Transfer {
    /// Addresses and lengths.
    buffers: Vec<(u64, u64)>,
    pub offset: Option<u64>,
    /// Flags of `open` that hold for this call.
    pub file_flags: i32,
    /// Flags of `send` and `recv`.
    pub message_flags: i32,
}

/// An end of a pipe, or of a pair of sockets.
#[derive(Default)]
pub(super) struct Pipe {
    pub peer: Id,
    pub unread: BytesMut,
    /// True if it writes no more.
    pub is_shut: bool,
}

#[derive(Default)]
pub(super) struct Terminal {
    /// The unfinished lines of the standard output and of standard error.
    begun: [Vec<u8>; 2],
    bytes: usize,
    /// The lines since all threads have waited.
    pub lines_in_a_row: u64,
}

impl Transfer {
    pub fn of(address: u64, len: u64) -> Self {
        Self { buffers: vec![(address, len)], ..Self::default() }
    }

    pub fn at(self, offset: u64) -> Answer<Self> {
        require(offset as i64 >= 0, Errno::EINVAL).map(|()| Self { offset: Some(offset), ..self })
    }

    pub fn len(&self) -> u64 {
        self.buffers.iter().fold(0, |sum, (_, len)| len.saturating_add(sum)).min(TRANSFER_BYTES_MAX)
    }

    /// Checks the alignment that `O_DIRECT` demands.
    pub fn suits(&self, flags: i32, offset: u64) -> Answer<()> {
        let all = self.buffers.iter().fold(offset, |bits, (address, len)| bits | address | len);
        require(flags & O_DIRECT == 0 || all.is_multiple_of(512), Errno::EINVAL)
    }

    /// The parts of its buffers that hold some of its bytes.
    fn parts(&self, mut skip: u64, mut most: u64) -> impl Iterator<Item = (u64, u64)> {
        self.buffers.iter().filter_map(move |&(address, len)| {
            let skipped = skip.min(len);
            let taken = most.min(len - skipped);
            (skip, most) = (skip - skipped, most - taken);
            (taken > 0).then_some((address.wrapping_add(skipped), taken))
        })
    }
}

/// Takes the first bytes of a stream, or only copies them.
pub(super) fn take(unread: &mut BytesMut, most: u64, flags: i32) -> Bytes {
    let bytes = Bytes::copy_from_slice(&unread[..unread.len().min(most as usize)]);
    if flags & MSG_PEEK == 0 {
        unread.advance(bytes.len());
    }
    bytes
}

impl Kernel {
    pub(super) fn vectors(&self, address: u64, count: u64) -> Answer<Transfer> {
        require(count <= UIO_MAXIOV as u64, Errno::EINVAL)?;
        let buffers = self
            .guest
            .read(address, 16 * count)?
            .chunks(16)
            .map(|it| (field(it, 0, 8), field(it, 8, 8)))
            .collect();
        Ok(Transfer { buffers, ..Transfer::default() })
    }

    pub(super) fn flagged_vectors(
        &self,
        address: u64,
        count: u64,
        offset: u64,
        flags: u64,
    ) -> Answer<Transfer> {
        let (mut transfer, flags) = (
            self.vectors(address, count)?,
            self.flags(flags, RWF_DSYNC | RWF_SYNC | RWF_APPEND | RWF_NOWAIT)?,
        );
        require(flags & RWF_NOWAIT == 0, Errno::EOPNOTSUPP)?;
        transfer.file_flags = if flags & RWF_APPEND == 0 { 0 } else { O_APPEND }
            | if flags & !RWF_APPEND == 0 { 0 } else { O_DSYNC };
        if offset == u64::MAX { Ok(transfer) } else { transfer.at(offset) }
    }

    /// The next bytes of a write.
    pub(super) fn gather(&self, transfer: &Transfer, most: u64) -> Answer<Vec<u8>> {
        let mut bytes = Vec::new();
        for (address, len) in transfer.parts(self.call.done, most) {
            let part = self.guest.read(address, len)?;
            if bytes.is_empty() { bytes = part } else { bytes.extend_from_slice(&part) }
        }
        Ok(bytes)
    }

    /// Passes on the next bytes of a read. Returns the number of all its bytes so far.
    pub(super) fn scatter(&mut self, transfer: &Transfer, mut bytes: &[u8]) -> Answer {
        for (address, len) in transfer.parts(self.call.done, bytes.len() as u64) {
            self.guest.write(address, &bytes[..len as usize])?;
            bytes.advance(len as usize);
            self.call.done += len;
        }
        Ok(self.call.done)
    }

    /// Lets a call wait for its descriptor, if it may. `timeout` is the option of a socket that
    /// limits the wait.
    pub(super) fn block(
        &mut self,
        descriptor: u64,
        message_flags: i32,
        timeout: i32,
    ) -> Answer<()> {
        let object = self.table.get(descriptor)?;
        if object.flags & O_NONBLOCK != 0 || message_flags & MSG_DONTWAIT != 0 {
            return Ok(());
        }
        let limit_ns = if let Kind::Socket(socket) = object.kind {
            self.network.option(socket, (SOL_SOCKET, timeout))
        } else {
            0
        };
        self.wait_until(
            Wait::Change,
            if limit_ns == 0 { NEVER } else { self.call.began_ns.saturating_add(limit_ns) },
        )
    }

    /// The result of a transfer that cannot continue.
    const fn done_or(&self, error: Errno) -> Answer {
        if self.call.done > 0 { Ok(self.call.done) } else { fail(error) }
    }

    pub(super) fn read(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let (object, flags) = (self.table.get(descriptor)?, transfer.message_flags);
        require(object.flags & O_ACCMODE != O_WRONLY, Errno::EBADF)?;
        if let Kind::File(_) = object.kind {
            return self.read_file(descriptor, transfer);
        }

        require(transfer.offset.is_none(), Errno::ESPIPE)?;
        loop {
            match self.read_some(descriptor, transfer.len().saturating_sub(self.call.done), flags) {
                Err(Break::Error(Errno::EAGAIN)) => break,
                Err(Break::Error(error)) => return self.done_or(error),
                bytes => {
                    let (before, done) = (self.call.done, self.scatter(transfer, &bytes?)?);
                    if flags & (MSG_WAITALL | MSG_PEEK) != MSG_WAITALL
                        || done == before
                        || done == transfer.len()
                    {
                        return Ok(done);
                    }
                }
            }
        }
        self.block(descriptor, flags, SO_RCVTIMEO)?;
        self.done_or(Errno::EAGAIN)
    }

    fn read_some(&mut self, descriptor: u64, most: u64, flags: i32) -> Answer<Bytes> {
        let id = self.table.id(descriptor)?;
        let number = match &mut self.table.get(descriptor)?.kind {
            Kind::Socket(_) | Kind::Pipe(_) if most == 0 => return Ok(Bytes::new()),
            &mut Kind::Socket(socket) => {
                return self
                    .tcp_only(socket)
                    .and_then(|()| self.network.read(socket, most, flags, self.now_ns));
            }
            Kind::Pipe(pipe) => {
                let (peer, bytes) = (pipe.peer, take(&mut pipe.unread, most, flags));
                require(
                    !bytes.is_empty() || self.pipe_end(peer).is_none_or(|peer| peer.is_shut),
                    Errno::EAGAIN,
                )?;
                self.changed(peer, EPOLLOUT);
                return Ok(bytes);
            }
            Kind::Counter { value, is_semaphore } if most >= 8 => {
                let taken = if *is_semaphore { 1.min(*value) } else { *value };
                *value -= taken;
                taken
            }
            Kind::Timer if most >= 8 => self
                .table
                .timers
                .get_mut(&id)
                .map_or(0, |timer| std::mem::take(&mut timer.expiries)),
            _ => return fail(Errno::EINVAL),
        };

        require(number > 0, Errno::EAGAIN)?;
        self.changed(id, EPOLLOUT);
        Ok(words(&[number]).into())
    }

    pub(super) fn write(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let object = self.table.get(descriptor)?;
        require(object.flags & O_ACCMODE != O_RDONLY, Errno::EBADF)?;
        let written = match object.kind {
            Kind::File(_) => return self.write_file(descriptor, transfer),
            _ if transfer.offset.is_some() => return fail(Errno::ESPIPE),
            Kind::Counter { .. } if transfer.len() == 8 => {
                self.add_to_counter(descriptor, transfer)
            }
            Kind::Pipe(Pipe { is_shut: true, .. }) => fail(Errno::EPIPE),
            Kind::Pipe(Pipe { peer, .. }) => self.write_to_pipe(peer, transfer),
            Kind::Socket(socket) => self.write_to_socket(socket, transfer),
            _ => return fail(Errno::EINVAL),
        };

        if let Err(Break::Error(error)) = written {
            if error == Errno::EPIPE && transfer.message_flags & MSG_NOSIGNAL == 0 {
                self.signal(Some(self.current), SIGPIPE);
            }
            return self.done_or(error);
        }

        self.call.done += written?;
        if self.call.done >= transfer.len() {
            return Ok(self.call.done);
        }
        self.block(descriptor, transfer.message_flags, SO_SNDTIMEO)?;
        self.done_or(Errno::EAGAIN)
    }

    pub(super) fn new_counter(&mut self, value: u32, flags: u64) -> Answer {
        let flags = self.flags(flags, O_CLOEXEC | O_NONBLOCK | EFD_SEMAPHORE)?;
        self.install(
            Kind::Counter { value: value.into(), is_semaphore: flags & EFD_SEMAPHORE != 0 },
            O_RDWR | flags & !EFD_SEMAPHORE,
        )
    }

    fn add_to_counter(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let added = field(&self.gather(transfer, 8)?, 0, 8);
        require(added < u64::MAX, Errno::EINVAL)?;
        match &mut self.table.get(descriptor)?.kind {
            Kind::Counter { value, .. } if value.saturating_add(added) < u64::MAX => {
                *value += added
            }
            _ => return Ok(0),
        }
        self.changed(self.table.id(descriptor)?, EPOLLIN);
        Ok(8)
    }

    pub(super) fn pipe(&mut self, to: u64, flags: u64) -> Answer {
        let flags = self.flags(flags, O_CLOEXEC | O_NONBLOCK)?;
        self.pair(to, [flags | O_RDONLY, flags | O_WRONLY])
    }

    pub(super) fn pair(&mut self, to: u64, flags: [i32; 2]) -> Answer {
        self.free_descriptor(self.free_descriptor(0)? + 1)?;
        let (first, end) = (self.table.next, |peer| Kind::Pipe(Pipe { peer, ..Pipe::default() }));
        let descriptors =
            self.install(end(first + 1), flags[0])? | self.install(end(first), flags[1])? << 32;
        self.put(to, &descriptors.to_le_bytes())
    }

    pub(super) fn pipe_end(&self, id: Id) -> Option<&Pipe> {
        if let Kind::Pipe(pipe) = &self.table.objects.get(&id)?.kind { Some(pipe) } else { None }
    }

    fn write_to_pipe(&mut self, peer: Id, transfer: &Transfer) -> Answer {
        let room = (PIPE_BYTES - self.pipe_end(peer).ok_or(Errno::EPIPE)?.unread.len()) as u64;
        // A short write is never split.
        if room < transfer.len().min(PIPE_BUF as u64) {
            return Ok(0);
        }
        let bytes = self.gather(transfer, room)?;
        if let Some(Kind::Pipe(pipe)) =
            self.table.objects.get_mut(&peer).map(|object| &mut object.kind)
        {
            pipe.unread.extend_from_slice(&bytes);
        }
        self.changed(peer, EPOLLIN);
        Ok(bytes.len() as u64)
    }

    pub(super) fn print(&mut self, stream: usize, transfer: &Transfer) -> Answer {
        let endless = |limit| {
            Err(Break::Exit(Exit::Unsupported(format!("prints without end: more than {limit}"))))
        };
        self.terminal.bytes += transfer.len() as usize;
        if self.terminal.bytes > PRINTED_BYTES_MAX {
            return endless(format!("{} MiB", PRINTED_BYTES_MAX >> 20));
        }

        let bytes = self.gather(transfer, transfer.len())?;
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let line = &mut self.terminal.begun[stream];
            let _ = std::io::BufRead::read_until(&mut rest, b'\n', line);
            if line.ends_with(b"\n") {
                self.end_line(stream);
            }
            if self.terminal.lines_in_a_row > LINES_IN_A_ROW_MAX {
                return endless(format!("{LINES_IN_A_ROW_MAX} lines without a pause"));
            }
        }
        Ok(transfer.len())
    }

    fn end_line(&mut self, stream: usize) {
        let line = std::mem::take(&mut self.terminal.begun[stream]);
        self.terminal.lines_in_a_row += 1;
        if !line.trim_ascii().is_empty() {
            self.outputs.push(Output::Line(without_colours(&String::from_utf8_lossy(
                line.trim_ascii_end(),
            ))));
        }
    }

    pub(super) fn flush_terminal(&mut self) {
        (0..2).for_each(|stream| self.end_line(stream));
    }
}

fn without_colours(line: &str) -> String {
    let mut parts = line.split('\x1b');
    let first = parts.next();
    first
        .into_iter()
        .chain(parts.map(|part| {
            part.split_once(|c: char| c.is_ascii_alphabetic()).map_or("", |(_, rest)| rest)
        }))
        .collect()
}
