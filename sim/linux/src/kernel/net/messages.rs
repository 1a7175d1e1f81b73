//! `send` and `recv` in all their forms, with names and passed descriptors.

use nix::errno::Errno;
use nix::libc::*;

use super::calls::AnySocket;
use crate::kernel::descriptors::Id;
use crate::kernel::pipes::Message;
use crate::kernel::streams::Transfer;
use crate::kernel::{Answer, Kernel, decline, fail, require};
use crate::tracer::{field, words};

/// The level and the type of a control message with descriptors, and the length of its header.
const RIGHTS: u64 = SOL_SOCKET as u64 | (SCM_RIGHTS as u64) << 32;
const HEADER_BYTES: u64 = 16;

/// `net.core.optmem_max`.
const CONTROL_BYTES_MAX: u64 = 20_480;

impl Kernel {
    pub(in crate::kernel) fn send(
        &mut self,
        descriptor: u64,
        mut transfer: Transfer,
        flags: u64,
        to: [u64; 2],
    ) -> Answer {
        if let AnySocket::Local(id) = self.any_socket(descriptor)?
            && self.local_socket(id).is_ok_and(|it| (it.family, it.kind) == (AF_UNIX, SOCK_DGRAM))
            && to[0] != 0
        {
            transfer.to = Some(self.receiver(to)?);
        }
        if flags as i32 & MSG_FASTOPEN != 0 {
            return decline(Errno::EOPNOTSUPP, "MSG_FASTOPEN");
        }
        let harmless = MSG_MORE | MSG_EOR | MSG_DONTROUTE | MSG_CONFIRM | MSG_ZEROCOPY;
        transfer.message_flags =
            self.supported_flags(flags, MSG_NOSIGNAL | MSG_DONTWAIT | harmless)?;
        self.write(descriptor, &transfer)
    }

    pub(in crate::kernel) fn send_message(
        &mut self,
        descriptor: u64,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [name, name_len, vectors, count, control, control_len] =
            self.guest().read_words(header)?;
        let mut transfer = self.vectors(vectors, count)?;
        if control_len > 0 && self.call.done == 0 {
            require(control_len <= CONTROL_BYTES_MAX, Errno::ENOBUFS)?;
            transfer.rights = self.rights_in(&self.guest().read(control, control_len)?)?;
        }
        self.send(descriptor, transfer, flags, [name, name_len])
    }

    fn rights_in(&self, mut control: &[u8]) -> Answer<Vec<Id>> {
        let mut rights = Vec::new();
        while control.len() as u64 >= HEADER_BYTES {
            let len = field(control, 0, 8) as usize;
            let descriptors = control.get(HEADER_BYTES as usize..len).ok_or(Errno::EINVAL)?;
            if field(control, 8, 8) != RIGHTS {
                return decline(Errno::EINVAL, "with control data other than descriptors");
            }
            for descriptor in descriptors.chunks_exact(4) {
                rights.push(self.id(field(descriptor, 0, 4))?);
            }
            control = control.get(len.next_multiple_of(8)..).unwrap_or_default();
        }
        Ok(rights)
    }

    /// Returns the call's result, and the last piece that it has read.
    fn receive(
        &mut self,
        descriptor: u64,
        mut transfer: Transfer,
        flags: u64,
        [name, len_at]: [u64; 2],
    ) -> Answer<(u64, Message)> {
        let is_stream = match self.any_socket(descriptor)? {
            AnySocket::Local(id) => self.end(id)?.kind() == SOCK_STREAM,
            AnySocket::Internet(_) => true,
        };
        // No socket has a queue of errors, and nobody can send urgent data.
        if flags as i32 & (MSG_ERRQUEUE | MSG_OOB) != 0 {
            return fail(if flags as i32 & MSG_OOB == 0 { Errno::EAGAIN } else { Errno::EINVAL });
        }
        let known = MSG_PEEK | MSG_DONTWAIT | MSG_WAITALL | MSG_NOSIGNAL | MSG_CMSG_CLOEXEC;
        let flags =
            self.supported_flags(flags, if is_stream { known } else { known | MSG_TRUNC })?;
        transfer.message_flags = if is_stream { flags } else { flags & !MSG_WAITALL };

        let piece = self.read_stream(descriptor, &transfer)?;
        self.put_sized(name, len_at, &piece.from)?;
        Ok((if flags & MSG_TRUNC == 0 { self.call.done } else { piece.bytes.len() as u64 }, piece))
    }

    pub(in crate::kernel) fn receive_from(
        &mut self,
        descriptor: u64,
        transfer: Transfer,
        flags: u64,
        from: [u64; 2],
    ) -> Answer {
        let (len, piece) = self.receive(descriptor, transfer, flags, from)?;
        piece.rights.into_iter().for_each(|object| self.release(object));
        Ok(len)
    }

    pub(in crate::kernel) fn receive_message(
        &mut self,
        descriptor: u64,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [name, _, vectors, count, control_at, room] = self.guest().read_words(header)?;
        let (len, piece) =
            self.receive(descriptor, self.vectors(vectors, count)?, flags, [name, header + 8])?;
        let mut found = if piece.bytes.len() as u64 > self.call.done { MSG_TRUNC } else { 0 };

        let mut control = Vec::new();
        for object in piece.rights {
            let fits = HEADER_BYTES + control.len() as u64 + 4 <= room;
            match fits.then(|| self.duplicate(object, 0, flags as i32 & MSG_CMSG_CLOEXEC != 0)) {
                Some(Ok(descriptor)) => control.extend((descriptor as u32).to_le_bytes()),
                _ => found |= MSG_CTRUNC,
            }
            self.release(object);
        }
        if !control.is_empty() {
            control = [words(&[HEADER_BYTES + control.len() as u64, RIGHTS]), control].concat();
            self.put(control_at, &control)?;
        }

        let control_len = room.min(control.len().next_multiple_of(8) as u64);
        self.put(header + 40, &words(&[control_len, found as u64])[..12]).map(|_| len)
    }
}
