//! The options of sockets. Those that only tune the speed are kept, and have no effect.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::Socket;
use super::tcp::{BUFFER_BYTES, Timeouts};
use crate::kernel::{Answer, Kernel, MS, NEVER, SECOND, require};
use crate::tracer::words;

/// A level and a name.
pub(in crate::kernel) type Key = (i32, i32);

#[derive(Clone, Default)]
pub(super) struct Options(BTreeMap<Key, u64>);

/// The first value of an option. `None` if the option is unknown.
const fn default(key: Key) -> Option<u64> {
    Some(match key {
        (
            SOL_SOCKET,
            SO_REUSEADDR | SO_REUSEPORT | SO_KEEPALIVE | SO_LINGER | SO_RCVTIMEO | SO_SNDTIMEO
            | SO_BROADCAST | SO_PRIORITY,
        )
        | (
            IPPROTO_TCP,
            TCP_NODELAY | TCP_CORK | TCP_QUICKACK | TCP_DEFER_ACCEPT | TCP_FASTOPEN
            | TCP_USER_TIMEOUT | TCP_NOTSENT_LOWAT,
        )
        | (IPPROTO_IP, IP_TOS | IP_BIND_ADDRESS_NO_PORT)
        | (IPPROTO_IPV6, IPV6_V6ONLY | IPV6_TCLASS) => 0,
        (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => BUFFER_BYTES,
        (IPPROTO_TCP, TCP_KEEPIDLE) => 7_200,
        (IPPROTO_TCP, TCP_KEEPINTVL) => 75,
        (IPPROTO_TCP, TCP_KEEPCNT) => 9,
        (IPPROTO_IP, IP_TTL) => 64,
        _ => return None,
    })
}

impl Options {
    pub fn get(&self, key: Key) -> u64 {
        self.0.get(&key).copied().or(default(key)).unwrap_or(0)
    }

    /// Returns whether `close` resets the connection: it lingers, but for no time.
    pub fn aborts(&self) -> bool {
        (1..1 << 32).contains(&self.get((SOL_SOCKET, SO_LINGER)))
    }

    pub fn timeouts(&self) -> Timeouts {
        let [idle, interval, count, limit] =
            [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT, TCP_USER_TIMEOUT]
                .map(|it| self.get((IPPROTO_TCP, it)));
        let probe_ns =
            if self.get((SOL_SOCKET, SO_KEEPALIVE)) == 0 { NEVER } else { idle * SECOND };
        let silence_ns = probe_ns.saturating_add((interval * count).saturating_mul(SECOND));
        Timeouts {
            probe_ns,
            silence_ns,
            unanswered_ns: if limit == 0 { 127 * SECOND } else { limit * MS },
        }
    }
}

impl Kernel {
    fn unknown_option<T>(&self, (level, name): Key) -> Answer<T> {
        self.unsupported(format_args!("with the option {name} of level {level}"))
    }

    pub(in crate::kernel) fn set_option(
        &mut self,
        descriptor: u64,
        key: Key,
        from: u64,
        len: u64,
    ) -> Answer {
        let socket = self.socket_or_pair(descriptor)?;
        require(len as u32 >= 4, Errno::EINVAL)?;
        let value = match key {
            _ if default(key).is_none() => return self.unknown_option(key),
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) if socket.is_none() => {
                return self.unsupported("for a timeout on a pair of sockets");
            }
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => self.span_ns(from, 1_000)?,
            (SOL_SOCKET, SO_LINGER) => self.guest.read_words::<1>(from)?[0],
            _ => u64::from(self.guest.read_int(from)? as u32),
        };

        if let Some(Socket { options, tcp, .. }) = socket.map(|socket| self.network.socket(socket))
        {
            options.0.insert(key, value);
            tcp.iter_mut().for_each(|tcp| tcp.timeouts = options.timeouts());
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
        let of_pair = &mut Socket { family: AF_UNIX, ..Socket::default() };
        let socket =
            self.socket_or_pair(descriptor)?.map_or(of_pair, |socket| self.network.socket(socket));
        let (int, value) = (|value: i32| value.to_le_bytes().to_vec(), socket.options.get(key));
        let mut bytes = match key {
            (SOL_SOCKET, SO_ERROR) => int(socket
                .tcp
                .as_mut()
                .and_then(|tcp| tcp.error.take())
                .map_or(0, |error| error as i32)),
            (SOL_SOCKET, SO_TYPE) => int(SOCK_STREAM),
            (SOL_SOCKET, SO_DOMAIN) => int(socket.family),
            (SOL_SOCKET, SO_PROTOCOL) => {
                int(if socket.family == AF_UNIX { 0 } else { IPPROTO_TCP })
            }
            (SOL_SOCKET, SO_ACCEPTCONN) => int(socket.backlog.is_some().into()),
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => {
                words(&[value / SECOND, value % SECOND / 1_000])
            }
            (SOL_SOCKET, SO_LINGER) => words(&[value]),
            _ if default(key).is_none() => return self.unknown_option(key),
            _ => int(value as i32),
        };
        bytes.truncate(self.guest.read_int(len_at)? as usize);
        self.put_sized(to, len_at, &bytes)
    }
}
