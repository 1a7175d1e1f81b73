//! Reads and writes of any descriptor, and counters. Not here: files, TCP, pipes and the terminal.

use bytes::{Buf as _, Bytes};
use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::{Id, Kind};
use super::pipes::{Message, SharedChannel};
use super::{Answer, Break, Kernel, NEVER, Wait, fail, known_flags, require};
use crate::tracer::{field, words};

/// One call moves no more, and one `sendfile` no more than the second number.
const TRANSFER_BYTES_MAX: u64 = 1 << 30;
const SENT_BYTES_MAX: u64 = 4 << 20;

/// The arguments of a read or a write.
#[derive(Default)]
pub(super) struct Transfer {
    /// Addresses and lengths.
    buffers: Vec<(u64, u64)>,
    /// Set if the addresses are places in these bytes, and not in the program's memory.
    source: Option<Bytes>,
    pub offset: Option<u64>,
    /// Flags of `open` that hold for this call.
    pub file_flags: i32,
    /// Flags of `send` and `recv`.
    pub message_flags: i32,
    /// For a Unix socket: the receiver of a datagram, and the objects that are sent along.
    pub to: Option<SharedChannel>,
    pub rights: Vec<Id>,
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

impl Kernel {
    pub(super) fn vectors(&self, address: u64, count: u64) -> Answer<Transfer> {
        require(count <= UIO_MAXIOV as u64, Errno::EINVAL)?;
        let buffers = self
            .guest()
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
            known_flags(flags, RWF_DSYNC | RWF_SYNC | RWF_APPEND | RWF_NOWAIT)?,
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
            let part = match &transfer.source {
                Some(source) => source[address as usize..][..len as usize].to_vec(),
                None => self.guest().read(address, len)?,
            };
            if bytes.is_empty() { bytes = part } else { bytes.extend_from_slice(&part) }
        }
        Ok(bytes)
    }

    /// Passes on the next bytes of a read. Returns the number of all its bytes so far.
    pub(super) fn scatter(&mut self, transfer: &Transfer, mut bytes: &[u8]) -> Answer {
        for (address, len) in transfer.parts(self.call.done, bytes.len() as u64) {
            self.guest().write(address, &bytes[..len as usize])?;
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
        let object = self.object(descriptor)?;
        if object.flags & O_NONBLOCK != 0 || message_flags & MSG_DONTWAIT != 0 {
            return Ok(());
        }
        let limit_ns = self.options_of(descriptor).map_or(0, |it| it.get((SOL_SOCKET, timeout)));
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
        let object = self.object(descriptor)?;
        require(object.flags & O_ACCMODE != O_WRONLY, Errno::EBADF)?;
        if let Kind::File(_) = object.kind {
            return self.read_file(descriptor, transfer);
        }
        require(transfer.offset.is_none(), Errno::ESPIPE)?;
        if transfer.len() > 0 {
            let last = self.read_stream(descriptor, transfer)?;
            last.rights.into_iter().for_each(|object| self.release(object));
        }
        Ok(self.call.done)
    }

    /// Reads from anything but a file. Returns the last piece; the call has the number of all
    /// bytes.
    pub(super) fn read_stream(&mut self, descriptor: u64, transfer: &Transfer) -> Answer<Message> {
        let flags = transfer.message_flags;
        let error = loop {
            let piece = match self.read_some(
                descriptor,
                transfer.len().saturating_sub(self.call.done),
                flags,
            ) {
                Err(Break::Error(error)) => break error,
                piece => piece?,
            };
            let is_complete = self.scatter(transfer, &piece.bytes)? == transfer.len();
            let waits_for_all = flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL;
            if is_complete || !waits_for_all || piece.bytes.is_empty() || !piece.rights.is_empty() {
                return Ok(piece);
            }
        };

        if error == Errno::EAGAIN {
            self.block(descriptor, flags, SO_RCVTIMEO)?;
        }
        self.done_or(error).map(|_| Message::default())
    }

    fn read_some(&mut self, descriptor: u64, most: u64, flags: i32) -> Answer<Message> {
        let (id, plain) = (self.id(descriptor)?, |bytes| Message { bytes, ..Message::default() });
        let number = match &mut self.objects.get(id).kind {
            &mut Kind::Socket(socket) => {
                self.tcp_only(socket)?;
                return self.network.read(socket, most, flags, self.now_ns).map(plain);
            }
            Kind::Local(_) => return self.read_end(id, most, flags),
            &mut Kind::Signals(set) => return Ok(plain(self.read_signals(set, most)?.into())),
            Kind::Counter { value, is_semaphore } if most >= 8 => {
                let taken = if *is_semaphore { 1.min(*value) } else { *value };
                *value -= taken;
                taken
            }
            Kind::Timer if most >= 8 => self
                .objects
                .timers
                .get_mut(&id)
                .map_or(0, |timer| std::mem::take(&mut timer.expiries)),
            _ => return fail(Errno::EINVAL),
        };

        require(number > 0, Errno::EAGAIN)?;
        self.changed(id, EPOLLOUT);
        Ok(plain(words(&[number]).into()))
    }

    pub(super) fn write(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let object = self.object(descriptor)?;
        require(object.flags & O_ACCMODE != O_RDONLY, Errno::EBADF)?;
        let written = match object.kind {
            Kind::File(_) => return self.write_file(descriptor, transfer),
            _ if transfer.offset.is_some() => return fail(Errno::ESPIPE),
            Kind::Counter { .. } if transfer.len() == 8 => {
                self.add_to_counter(descriptor, transfer)
            }
            Kind::Local(_) => self.write_end(self.id(descriptor)?, transfer),
            Kind::Socket(socket) => self.write_to_socket(socket, transfer),
            _ => return fail(Errno::EINVAL),
        };

        if let Err(Break::Error(error)) = written {
            if error == Errno::EPIPE && transfer.message_flags & MSG_NOSIGNAL == 0 {
                self.raise(SIGPIPE);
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

    pub(super) fn send_file(&mut self, to: u64, from: u64, offset_at: u64, most: u64) -> Answer {
        let (node, source) = (self.content_of(from)?, self.object(from)?);
        require(source.flags & O_ACCMODE != O_WRONLY, Errno::EBADF)?;
        let [offset] =
            if offset_at == 0 { [source.position] } else { self.guest().read_words(offset_at)? };
        require(offset as i64 >= 0 && self.object(to)?.flags & O_APPEND == 0, Errno::EINVAL)?;
        if self.thread().carried.is_none() {
            self.thread().carried = Some(self.bytes_of(&node, offset, most.min(SENT_BYTES_MAX))?);
            self.end_disk_turn();
        }

        let source = self.thread().carried.clone();
        let whole = Transfer::of(0, source.as_ref().map_or(0, Bytes::len) as u64);
        let len = match self.write(to, &Transfer { source, ..whole }) {
            // A signal must find no progress of which the offset does not know.
            Err(Break::Wait(..)) if self.call.done > 0 => self.call.done,
            written => written?,
        };
        self.object(from)?.position += if offset_at == 0 { len } else { 0 };
        self.put(offset_at, &words(&[offset + len])).map(|_| len)
    }

    pub(super) fn new_counter(&mut self, value: u32, flags: u64) -> Answer {
        let flags = known_flags(flags, O_CLOEXEC | O_NONBLOCK | EFD_SEMAPHORE)?;
        self.install(
            Kind::Counter { value: value.into(), is_semaphore: flags & EFD_SEMAPHORE != 0 },
            O_RDWR | flags & !EFD_SEMAPHORE,
        )
    }

    fn add_to_counter(&mut self, descriptor: u64, transfer: &Transfer) -> Answer {
        let added = field(&self.gather(transfer, 8)?, 0, 8);
        require(added < u64::MAX, Errno::EINVAL)?;
        match &mut self.object(descriptor)?.kind {
            Kind::Counter { value, .. } if value.saturating_add(added) < u64::MAX => {
                *value += added
            }
            _ => return Ok(0),
        }
        self.changed(self.id(descriptor)?, EPOLLIN);
        Ok(8)
    }
}
