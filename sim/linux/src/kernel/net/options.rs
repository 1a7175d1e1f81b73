//! The options of sockets. Those that only tune the speed are kept, and have no effect.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::Socket;
use super::calls::AnySocket;
use super::tcp::Settings;
use crate::kernel::identity::USER;
use crate::kernel::{Answer, Kernel, MS, NEVER, SECOND, decline, names, require};
use crate::tracer::words;

/// The bounds of Linux for the size of a buffer. It doubles the size that a program asks for.
const BUFFER_BYTES_MIN: u64 = 4_608;
const BUFFER_BYTES_MAX: u64 = 416 << 10;

/// A level and a name.
pub(in crate::kernel) type Key = (i32, i32);

#[derive(Clone, Default)]
pub(in crate::kernel) struct Options(BTreeMap<Key, u64>);

/// The first value of an option. `None` if the option is unknown.
const fn default(key: Key) -> Option<u64> {
    Some(match key {
        (
            SOL_SOCKET,
            SO_REUSEADDR | SO_REUSEPORT | SO_KEEPALIVE | SO_LINGER | SO_RCVTIMEO | SO_SNDTIMEO
            | SO_BROADCAST | SO_PRIORITY | SO_OOBINLINE,
        )
        | (
            IPPROTO_TCP,
            TCP_NODELAY | TCP_CORK | TCP_QUICKACK | TCP_DEFER_ACCEPT | TCP_FASTOPEN
            | TCP_USER_TIMEOUT | TCP_NOTSENT_LOWAT,
        )
        | (IPPROTO_IP, IP_TOS | IP_BIND_ADDRESS_NO_PORT)
        | (IPPROTO_IPV6, IPV6_V6ONLY | IPV6_TCLASS) => 0,
        (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => BUFFER_BYTES_MAX / 2,
        (IPPROTO_TCP, TCP_KEEPIDLE) => 7_200,
        (IPPROTO_TCP, TCP_KEEPINTVL) => 75,
        (IPPROTO_TCP, TCP_KEEPCNT) => 9,
        (IPPROTO_IP, IP_TTL) => 64,
        _ => return None,
    })
}

impl Options {
    pub fn with_buffers(send_bytes: u64, receive_bytes: u64) -> Self {
        Self(
            [((SOL_SOCKET, SO_SNDBUF), send_bytes), ((SOL_SOCKET, SO_RCVBUF), receive_bytes)]
                .into(),
        )
    }

    pub fn get(&self, key: Key) -> u64 {
        self.0.get(&key).copied().or(default(key)).unwrap_or(0)
    }

    /// Returns whether `close` resets the connection: it lingers, but for no time.
    pub fn aborts(&self) -> bool {
        (1..1 << 32).contains(&self.get((SOL_SOCKET, SO_LINGER)))
    }

    pub(super) fn settings(&self) -> Settings {
        let [idle, interval, count, limit] =
            [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT, TCP_USER_TIMEOUT]
                .map(|it| self.get((IPPROTO_TCP, it)));
        let probe_ns =
            if self.get((SOL_SOCKET, SO_KEEPALIVE)) == 0 { NEVER } else { idle * SECOND };
        let silence_ns = probe_ns.saturating_add((interval * count).saturating_mul(SECOND));
        Settings {
            send_bytes: self.get((SOL_SOCKET, SO_SNDBUF)),
            receive_bytes: self.get((SOL_SOCKET, SO_RCVBUF)),
            probe_ns,
            silence_ns,
            unanswered_ns: if limit == 0 { 127 * SECOND } else { limit * MS },
        }
    }
}

impl Kernel {
    pub(in crate::kernel) fn options_of(&mut self, descriptor: u64) -> Answer<&mut Options> {
        Ok(match self.any_socket(descriptor)? {
            AnySocket::Internet(socket) => &mut self.network.socket(socket).options,
            AnySocket::Local(id) => &mut self.local_socket(id)?.options,
        })
    }

    pub(in crate::kernel) fn set_option(
        &mut self,
        descriptor: u64,
        key: Key,
        from: u64,
        len: u64,
    ) -> Answer {
        let socket = self.any_socket(descriptor)?;
        require(
            key.0 == SOL_SOCKET || matches!(socket, AnySocket::Internet(_)),
            Errno::EOPNOTSUPP,
        )?;
        require(len as u32 >= 4, Errno::EINVAL)?;
        let value = match key {
            _ if default(key).is_none() => {
                return decline(Errno::ENOPROTOOPT, names::socket_option(key));
            }
            (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => {
                (2 * u64::from(self.guest().read_int(from)? as u32))
                    .clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX)
            }
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => self.span_ns(from, 1_000)?,
            (SOL_SOCKET, SO_LINGER) => self.guest().read_words::<1>(from)?[0],
            _ => u64::from(self.guest().read_int(from)? as u32),
        };

        self.options_of(descriptor)?.0.insert(key, value);
        if let AnySocket::Internet(socket) = socket {
            let Socket { options, tcp, .. } = self.network.socket(socket);
            tcp.iter_mut().for_each(|tcp| tcp.settings = options.settings());
        }
        Ok(0)
    }

    pub(in crate::kernel) fn get_option(
        &mut self,
        descriptor: u64,
        key: Key,
        to: u64,
        len_at: u64,
    ) -> Answer {
        let (int, value) =
            (|value: i32| value.to_le_bytes().to_vec(), self.options_of(descriptor)?.get(key));
        let (family, (kind, protocol), listens, tcp, peer) = match self.any_socket(descriptor)? {
            AnySocket::Internet(socket) => {
                let it = self.network.socket(socket);
                let kind =
                    if it.is_udp { (SOCK_DGRAM, IPPROTO_UDP) } else { (SOCK_STREAM, IPPROTO_TCP) };
                (it.family, kind, it.backlog.is_some(), it.tcp.as_mut(), 0)
            }
            AnySocket::Local(id) => {
                let it = self.local_socket(id)?;
                (it.family, (it.kind, 0), it.backlog.is_some(), None, it.peer)
            }
        };

        let mut bytes = match key {
            (SOL_SOCKET, SO_ERROR) => {
                int(tcp.and_then(|tcp| tcp.error.take()).map_or(0, |error| error as i32))
            }
            (SOL_SOCKET, SO_TYPE) => int(kind),
            (SOL_SOCKET, SO_DOMAIN) => int(family),
            (SOL_SOCKET, SO_PROTOCOL) => int(protocol),
            (SOL_SOCKET, SO_ACCEPTCONN) => int(listens.into()),
            (SOL_SOCKET, SO_PEERCRED) => [peer, USER, USER].map(|id| int(id as i32)).concat(),
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => {
                words(&[value / SECOND, value % SECOND / 1_000])
            }
            (SOL_SOCKET, SO_LINGER) => words(&[value]),
            _ if default(key).is_none() => {
                return decline(Errno::ENOPROTOOPT, names::socket_option(key));
            }
            _ => int(value as i32),
        };
        bytes.truncate(self.guest().read_int(len_at)? as usize);
        self.put_sized(to, len_at, &bytes)
    }
}
