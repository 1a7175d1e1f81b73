//! The calls that open and close connections. The network has only IPv4, so a socket of IPv6 takes
//! `::`, `::1` and mapped addresses.

use core::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc::*;

use super::Socket;
use super::tcp::State;
use crate::kernel::descriptors::{Id, Kind};
use crate::kernel::streams::Transfer;
use crate::kernel::{Answer, Kernel, decline, fail, known_flags, require};
use crate::tracer::field;

/// Stands for `::1`.
pub(super) const LOOPBACK_6: Ipv4Addr = Ipv4Addr::new(127, 6, 6, 6);

const TYPE_BITS: i32 = 15;

pub(super) enum AnySocket {
    /// By its number in the network.
    Internet(u64),
    Local(Id),
}

/// An address as a `sockaddr`.
pub(super) fn encoded(family: i32, address: SocketAddrV4) -> Vec<u8> {
    let head = [(family as u16).to_le_bytes(), address.port().to_be_bytes()].concat();
    let long = match *address.ip() {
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
        let bytes = self.guest().read(from, u64::from(len as u32))?;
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
            self.put(to, &bytes[..bytes.len().min(self.guest().read_int(len_at)? as usize)])?;
            self.put(len_at, &(bytes.len() as u32).to_le_bytes())?;
        }
        Ok(0)
    }

    pub(super) fn any_socket(&self, descriptor: u64) -> Answer<AnySocket> {
        let id = self.id(descriptor)?;
        match &self.objects.all[&id].kind {
            Kind::Socket(socket) => Ok(AnySocket::Internet(*socket)),
            Kind::Local(end) if end.socket.is_some() => Ok(AnySocket::Local(id)),
            _ => fail(Errno::ENOTSOCK),
        }
    }

    pub(in crate::kernel) fn tcp_only(&self, socket: u64) -> Answer<()> {
        if self.network.sockets[&socket].is_udp {
            self.unsupported("on a UDP socket")
        } else {
            Ok(())
        }
    }

    pub(in crate::kernel) fn new_socket(
        &mut self,
        family: i32,
        kind: u64,
        protocol: i32,
    ) -> Answer {
        let flags = known_flags(kind, TYPE_BITS | O_CLOEXEC | O_NONBLOCK)?;
        let local_kind = match (family, flags & TYPE_BITS) {
            (AF_INET | AF_INET6, SOCK_STREAM | SOCK_DGRAM) => None,
            (AF_UNIX, kind @ (SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET)) => Some(kind),
            (AF_NETLINK, _) if protocol == NETLINK_ROUTE => Some(SOCK_DGRAM),
            (_, kind) => {
                return decline(
                    Errno::EAFNOSUPPORT,
                    format_args!("for the family {family} and the type {kind}"),
                );
            }
        };
        if let Some(kind) = local_kind {
            return self.install(
                Kind::Local(self.new_local_socket(family, kind)),
                O_RDWR | flags & !TYPE_BITS,
            );
        }

        require([0, IPPROTO_TCP, IPPROTO_UDP].contains(&protocol), Errno::EPROTONOSUPPORT)?;
        let socket = self.network.add(Socket {
            family,
            options: self.network.first_options.clone(),
            is_udp: flags & TYPE_BITS == SOCK_DGRAM,
            ..Socket::default()
        });
        self.install(Kind::Socket(socket), O_RDWR | flags & !TYPE_BITS)
    }

    pub(in crate::kernel) fn socket_pair(&mut self, family: i32, kind: u64, to: u64) -> Answer {
        require(family == AF_UNIX, Errno::EOPNOTSUPP)?;
        let flags = known_flags(kind, TYPE_BITS | O_CLOEXEC | O_NONBLOCK)?;
        require(
            [SOCK_STREAM, SOCK_DGRAM, SOCK_SEQPACKET].contains(&(flags & TYPE_BITS)),
            Errno::ESOCKTNOSUPPORT,
        )?;
        self.install_pair(
            to,
            self.new_local_pair(flags & TYPE_BITS).map(|end| (end, O_RDWR | flags & !TYPE_BITS)),
        )
    }

    pub(in crate::kernel) fn bind(&mut self, descriptor: u64, from: u64, len: u64) -> Answer {
        let socket = match self.any_socket(descriptor)? {
            AnySocket::Internet(socket) => socket,
            AnySocket::Local(id) => return self.bind_local(id, [from, len]),
        };
        self.tcp_only(socket)?;
        self.network.bind(socket, self.address(from, len)?.ok_or(Errno::EADDRNOTAVAIL)?).map(|_| 0)
    }

    pub(in crate::kernel) fn listen(&mut self, descriptor: u64, backlog: u32) -> Answer {
        let socket = match self.any_socket(descriptor)? {
            AnySocket::Internet(socket) => socket,
            AnySocket::Local(id) => return self.listen_local(id),
        };
        require(!self.network.socket(socket).is_udp, Errno::EOPNOTSUPP)?;
        require(self.network.socket(socket).tcp.is_none(), Errno::EINVAL)?;
        let (address, socket) = (self.network.bound(socket)?, self.network.socket(socket));
        socket.backlog.get_or_insert_default();
        socket.backlog_max = super::BACKLOG_MAX.min(backlog as usize);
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
            (self.any_socket(descriptor)?, known_flags(flags, O_CLOEXEC | O_NONBLOCK)?);
        self.free_descriptor(0)?;
        let backlog = match listener {
            AnySocket::Internet(socket) => {
                self.network.socket(socket).backlog.as_mut().map(|it| &mut it.0)
            }
            AnySocket::Local(id) => self.local_socket(id)?.backlog.as_mut(),
        };
        let Some(next) = backlog.ok_or(Errno::EINVAL)?.pop_front() else {
            return self.block(descriptor, 0, SO_RCVTIMEO).and(fail(Errno::EAGAIN));
        };

        let (remote, object) = if let AnySocket::Local(_) = listener {
            (self.local_name(next, true)?, next)
        } else {
            let new = self.network.socket(next);
            new.listener = None;
            let remote = new.tcp.as_ref().map(|tcp| encoded(new.family, tcp.remote));
            (remote.unwrap_or_default(), self.objects.add(Kind::Socket(next), O_RDWR))
        };
        self.objects.get(object).flags |= flags & O_NONBLOCK;
        let new = self.hand_over(object, flags & O_CLOEXEC != 0)?;
        self.put_sized(to, len_at, &remote).map(|_| new)
    }

    pub(in crate::kernel) fn connect(&mut self, descriptor: u64, from: u64, len: u64) -> Answer {
        let number = match self.any_socket(descriptor)? {
            AnySocket::Internet(socket) => socket,
            AnySocket::Local(id) => return self.connect_local(id, [from, len]),
        };
        let socket = self.network.socket(number);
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
                    || self.object(descriptor)?.flags & O_NONBLOCK == 0,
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
        let (socket, now_ns) = (self.any_socket(descriptor)?, self.now_ns);
        require((SHUT_RD..=SHUT_RDWR).contains(&how), Errno::EINVAL)?;
        self.changed(self.id(descriptor)?, EPOLLIN | EPOLLOUT);
        let number = match socket {
            AnySocket::Internet(socket) => socket,
            AnySocket::Local(id) => return self.shut_down_local(id, how),
        };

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
        let of_peer = self.call.number == SYS_getpeername;
        let name = match self.any_socket(descriptor)? {
            AnySocket::Local(id) => self.local_name(id, of_peer)?,
            AnySocket::Internet(socket) => match &self.network.sockets[&socket] {
                socket if !of_peer => encoded(socket.family, socket.local.unwrap_or(nowhere)),
                Socket { family, tcp: Some(tcp), .. } if tcp.state == State::Open => {
                    encoded(*family, tcp.remote)
                }
                _ => return fail(Errno::ENOTCONN),
            },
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
}
