//! The calls on sockets. The network has only IPv4, so a socket of IPv6 takes `::`, `::1` and
//! mapped addresses.

use core::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc::*;

use super::Socket;
use super::tcp::State;
use crate::kernel::descriptors::Kind;
use crate::kernel::streams::Transfer;
use crate::kernel::{Answer, Kernel, fail, require};
use crate::tracer::field;

/// Stands for `::1`.
pub(super) const LOOPBACK_6: Ipv4Addr = Ipv4Addr::new(127, 6, 6, 6);

const TYPE_BITS: i32 = 15;

/// An address as a `sockaddr`.
fn encoded(family: i32, address: SocketAddrV4) -> Vec<u8> {
    let head = [(family as u16).to_le_bytes(), address.port().to_be_bytes()].concat();
    let long = match *address.ip() {
        _ if family == AF_UNIX => return head[..2].to_vec(),
        short if family == AF_INET => return [&head[..], &short.octets(), &[0; 8]].concat(),
        Ipv4Addr::UNSPECIFIED => Ipv6Addr::UNSPECIFIED,
        LOOPBACK_6 => Ipv6Addr::LOCALHOST,
        short => short.to_ipv6_mapped(),
    };
    [&head[..], &[0; 4], &long.octets(), &[0; 4]].concat()
}

impl Kernel {
    /// Reads a `sockaddr`. `None` if the network cannot have it.
    fn address(&self, from: u64, len: u64) -> Answer<Option<SocketAddrV4>> {
        require((16..=128).contains(&(len as u32)), Errno::EINVAL)?;
        let bytes = self.guest.read(from, u64::from(len as u32))?;
        let host = match (
            field(&bytes, 0, 2) as i32,
            bytes[8..].first_chunk::<16>().copied().map(Ipv6Addr::from),
        ) {
            (AF_INET, _) => Some(Ipv4Addr::new(bytes[4], bytes[5], bytes[6], bytes[7])),
            (AF_INET6, Some(Ipv6Addr::UNSPECIFIED)) => Some(Ipv4Addr::UNSPECIFIED),
            (AF_INET6, Some(Ipv6Addr::LOCALHOST)) => Some(LOOPBACK_6),
            (AF_INET6, Some(long)) => long.to_ipv4_mapped(),
            _ => return fail(Errno::EAFNOSUPPORT),
        };
        Ok(host.map(|host| SocketAddrV4::new(host, u16::from_be_bytes([bytes[2], bytes[3]]))))
    }

    /// Writes as much as the length at `len_at` allows, and replaces that by the whole length.
    pub(super) fn put_sized(&self, to: u64, len_at: u64, bytes: &[u8]) -> Answer {
        if to != 0 {
            self.put(to, &bytes[..bytes.len().min(self.guest.read_int(len_at)? as usize)])?;
            self.put(len_at, &(bytes.len() as u32).to_le_bytes())?;
        }
        Ok(0)
    }

    /// The socket of a descriptor. `None` for an end of a pair.
    pub(super) fn socket_or_pair(&mut self, descriptor: u64) -> Answer<Option<u64>> {
        let object = self.table.get(descriptor)?;
        match object.kind {
            Kind::Socket(socket) => Ok(Some(socket)),
            Kind::Pipe(_) if object.flags & O_ACCMODE == O_RDWR => Ok(None),
            _ => fail(Errno::ENOTSOCK),
        }
    }

    pub(in crate::kernel) fn tcp_only(&self, socket: u64) -> Answer<()> {
        match &self.network.sockets[&socket] {
            Socket { family: AF_UNIX, .. } => self.unsupported("on a Unix socket"),
            Socket { is_udp: true, .. } => self.unsupported("on a UDP socket"),
            _ => Ok(()),
        }
    }

    fn tcp_socket(&mut self, descriptor: u64) -> Answer {
        let socket = self.socket_or_pair(descriptor)?.ok_or(Errno::EINVAL)?;
        self.tcp_only(socket).map(|()| socket)
    }

    pub(in crate::kernel) fn new_socket(
        &mut self,
        family: i32,
        kind: u64,
        protocol: i32,
    ) -> Answer {
        let flags = self.flags(kind, TYPE_BITS | O_CLOEXEC | O_NONBLOCK)?;
        match (family, flags & TYPE_BITS) {
            (AF_INET | AF_INET6 | AF_UNIX, SOCK_STREAM | SOCK_DGRAM) => {}
            // The C library asks there for the addresses of the machine, and can do without.
            (AF_NETLINK, _) => return fail(Errno::EAFNOSUPPORT),
            (_, kind) => {
                return self
                    .unsupported(format_args!("for the family {family} and the type {kind}"));
            }
        }

        require([0, IPPROTO_TCP, IPPROTO_UDP].contains(&protocol), Errno::EPROTONOSUPPORT)?;
        self.free_descriptor(0)?;
        let socket = self.network.add(Socket {
            family,
            is_udp: flags & TYPE_BITS == SOCK_DGRAM,
            ..Socket::default()
        });
        self.install(Kind::Socket(socket), O_RDWR | flags & !TYPE_BITS)
    }

    pub(in crate::kernel) fn socket_pair(&mut self, family: i32, kind: u64, to: u64) -> Answer {
        require(family == AF_UNIX, Errno::EOPNOTSUPP)?;
        if kind as i32 & TYPE_BITS != SOCK_STREAM {
            return self.unsupported("for datagrams");
        }
        self.pair(
            to,
            [O_RDWR | self.flags(kind, SOCK_STREAM | O_CLOEXEC | O_NONBLOCK)? & !TYPE_BITS; 2],
        )
    }

    pub(in crate::kernel) fn bind(&mut self, descriptor: u64, from: u64, len: u64) -> Answer {
        // The clients of a journal ask for any name of a Unix socket, before they find that there
        // is no journal.
        if len as usize <= size_of::<sa_family_t>() + 1
            && self.guest.read(from, 1)? == [AF_UNIX as u8]
        {
            return Ok(0);
        }
        let socket = self.tcp_socket(descriptor)?;
        self.network.bind(socket, self.address(from, len)?.ok_or(Errno::EADDRNOTAVAIL)?).map(|_| 0)
    }

    pub(in crate::kernel) fn listen(&mut self, descriptor: u64) -> Answer {
        let socket = self.tcp_socket(descriptor)?;
        require(self.network.socket(socket).tcp.is_none(), Errno::EINVAL)?;
        let address = self.network.bound(socket)?;
        self.network.socket(socket).backlog.get_or_insert_default();
        self.outputs.push(crate::kernel::Output::Listens(address));
        Ok(0)
    }

    pub(in crate::kernel) fn accept(
        &mut self,
        descriptor: u64,
        to: u64,
        len_at: u64,
        flags: u64,
    ) -> Answer {
        let (listener, flags) =
            (self.tcp_socket(descriptor)?, self.flags(flags, O_CLOEXEC | O_NONBLOCK)?);
        self.free_descriptor(0)?;
        let Some(socket) =
            self.network.socket(listener).backlog.as_mut().ok_or(Errno::EINVAL)?.0.pop_front()
        else {
            return self.block(descriptor, 0, SO_RCVTIMEO).and(fail(Errno::EAGAIN));
        };
        let new = self.network.socket(socket);
        new.listener = None;
        let remote =
            new.tcp.as_ref().map(|tcp| encoded(new.family, tcp.remote)).unwrap_or_default();
        self.put_sized(to, len_at, &remote)?;
        self.install(Kind::Socket(socket), O_RDWR | flags)
    }

    pub(in crate::kernel) fn connect(&mut self, descriptor: u64, from: u64, len: u64) -> Answer {
        let number = self.socket_or_pair(descriptor)?.ok_or(Errno::EISCONN)?;
        let socket = self.network.socket(number);
        // No other process is there to listen, such as the daemon for names or for logs.
        require(socket.family != AF_UNIX, Errno::ENOENT)?;
        require(!socket.is_connected && socket.backlog.is_none(), Errno::EISCONN)?;
        if socket.tcp.is_none() {
            self.network.dial(
                number,
                self.address(from, len)?.ok_or(Errno::ENETUNREACH)?,
                self.now_ns,
            )?;
            self.call.done = 1;
            require(
                self.network.socket(number).is_udp
                    || self.table.get(descriptor)?.flags & O_NONBLOCK == 0,
                Errno::EINPROGRESS,
            )?;
        }

        let socket = self.network.socket(number);
        match socket.tcp.as_ref().map(|tcp| tcp.state) {
            Some(State::Dialing) => {
                self.block(descriptor, 0, SO_SNDTIMEO)?;
                fail(if self.call.done == 0 { Errno::EALREADY } else { Errno::EINPROGRESS })
            }
            Some(State::Broken) => {
                fail(socket.tcp.take().and_then(|tcp| tcp.error).unwrap_or(Errno::ECONNABORTED))
            }
            state => {
                socket.is_connected = state.is_some();
                Ok(0)
            }
        }
    }

    pub(in crate::kernel) fn shut_down(&mut self, descriptor: u64, how: i32) -> Answer {
        let (number, now_ns) = (self.socket_or_pair(descriptor)?, self.now_ns);
        require((SHUT_RD..=SHUT_RDWR).contains(&how), Errno::EINVAL)?;
        self.changed(self.table.id(descriptor)?, EPOLLIN | EPOLLOUT);
        if let Kind::Pipe(pipe) = &mut self.table.get(descriptor)?.kind {
            pipe.is_shut |= how != SHUT_RD;
            let peer = pipe.peer;
            self.changed(peer, EPOLLIN);
        }
        let Some(number) = number else { return Ok(0) };

        let socket = self.network.socket(number);
        let has_listened = socket.backlog.take_if(|_| how != SHUT_WR).is_some();
        require(
            has_listened || socket.tcp.as_ref().is_some_and(|tcp| !tcp.is_over()),
            Errno::ENOTCONN,
        )?;
        socket.reads_no_more |= how != SHUT_WR;
        if how != SHUT_RD {
            self.network.with_tcp(number, now_ns, &mut |tcp, out| {
                tcp.shut();
                tcp.flush(now_ns, out);
            });
        }
        Ok(0)
    }

    pub(in crate::kernel) fn socket_name(
        &mut self,
        descriptor: u64,
        to: u64,
        len_at: u64,
    ) -> Answer {
        let nowhere = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
        let name =
            match self.socket_or_pair(descriptor)?.map(|socket| &self.network.sockets[&socket]) {
                None => encoded(AF_UNIX, nowhere),
                Some(socket) if self.call.number == SYS_getsockname => {
                    encoded(socket.family, socket.local.unwrap_or(nowhere))
                }
                Some(Socket { family, tcp: Some(tcp), .. }) if tcp.state == State::Open => {
                    encoded(*family, tcp.remote)
                }
                Some(_) => return fail(Errno::ENOTCONN),
            };
        self.put_sized(to, len_at, &name)
    }

    pub(in crate::kernel) fn write_to_socket(
        &mut self,
        socket: u64,
        transfer: &Transfer,
    ) -> Answer {
        let room = self.tcp_only(socket).and_then(|()| self.network.room(socket))?;
        let bytes = self.gather(transfer, room)?;
        self.network.write(socket, &bytes, self.now_ns);
        Ok(bytes.len() as u64)
    }

    pub(in crate::kernel) fn send(
        &mut self,
        descriptor: u64,
        mut transfer: Transfer,
        flags: u64,
    ) -> Answer {
        self.socket_or_pair(descriptor)?;
        transfer.message_flags =
            self.flags(flags, MSG_NOSIGNAL | MSG_DONTWAIT | MSG_MORE | MSG_EOR)?;
        self.write(descriptor, &transfer)
    }

    pub(in crate::kernel) fn receive(
        &mut self,
        descriptor: u64,
        mut transfer: Transfer,
        flags: u64,
        name_len_at: u64,
    ) -> Answer {
        self.socket_or_pair(descriptor)?;
        transfer.message_flags = self.flags(
            flags,
            MSG_PEEK | MSG_DONTWAIT | MSG_WAITALL | MSG_NOSIGNAL | MSG_CMSG_CLOEXEC,
        )?;
        let len = self.read(descriptor, &transfer)?;
        self.put(name_len_at, &[0; 4]).map(|_| len)
    }

    pub(in crate::kernel) fn send_message(
        &mut self,
        descriptor: u64,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [_, _, vectors, count, _, 0] = self.guest.read_words(header)? else {
            return self.unsupported("with control data");
        };
        self.send(descriptor, self.vectors(vectors, count)?, flags)
    }

    pub(in crate::kernel) fn receive_message(
        &mut self,
        descriptor: u64,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [_, _, vectors, count] = self.guest.read_words(header)?;
        let len = self.receive(descriptor, self.vectors(vectors, count)?, flags, header + 8)?;
        // It has no control data and no flags.
        self.put(header + 40, &[0; 12]).map(|_| len)
    }
}
