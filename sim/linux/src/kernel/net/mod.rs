//! The sockets of a machine: ports, listeners, and the way of each segment to its connection.
//!
//! Read next: `tcp`, one connection, and `calls`, which translates the arguments of calls.

mod calls;
mod interfaces;
mod messages;
mod options;
mod segment;
mod tcp;
mod unix;

use core::net::{Ipv4Addr, SocketAddrV4};
use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf as _, Bytes};
use nix::errno::Errno;
use nix::libc::*;
use squall_entropy::Stream;

use self::options::Options;
use self::segment::Kind;
pub use self::segment::Segment;
use self::tcp::{PACKET_BYTES, State, Tcp};
pub(super) use self::unix::{LocalSocket, UnixAddress};
use super::polling::{Edges, when};
use super::scheduler::one_of;
use super::{Answer, Kernel, NEVER, fail, require};

/// A start draws one of each for its sockets. Linux begins with 16 KiB and 128 KiB, and lets
/// buffers grow with the traffic.
const SEND_BYTES: [u64; 4] = [16 << 10, 45 << 10, 85 << 10, 1 << 20];
const RECEIVE_BYTES: [u64; 3] = [64 << 10, 128 << 10, 1 << 20];

/// `net.core.somaxconn`.
pub(super) const BACKLOG_MAX: usize = 4_096;

/// Half of the writes of more than a packet arrive in two parts. In a third of the starts, one of
/// this many shorter writes does too.
const SPLIT_ONE_IN: u64 = 16;

#[derive(Clone, Default)]
struct Socket {
    family: i32,
    /// Resolvers connect such a socket to sort addresses. It can do nothing else.
    is_udp: bool,
    local: Option<SocketAddrV4>,
    options: Options,
    tcp: Option<Tcp>,
    /// If it listens: the connections that wait for `accept`, and the number of all so far.
    backlog: Option<(VecDeque<u64>, u64)>,
    backlog_max: usize,
    /// The listener that has made it, until it is accepted.
    listener: Option<u64>,
    /// True once `connect` has reported its success.
    is_connected: bool,
    reads_no_more: bool,
    is_closed: bool,
}

#[derive(Clone)]
pub(super) struct Network {
    pub address: Ipv4Addr,
    pub nodes: u64,
    draws: Stream,
    splits: bool,
    first_options: Options,
    sockets: BTreeMap<u64, Socket>,
    made: u64,
    pub outgoing: Vec<Segment>,
    /// True if a socket may have become ready.
    pub has_changed: bool,
}

impl Socket {
    /// Returns whether it is bound so that it takes segments for an address.
    fn has(&self, address: SocketAddrV4) -> bool {
        let takes_it = self.options.get((IPPROTO_IPV6, IPV6_V6ONLY)) == 0
            || *address.ip() == calls::LOOPBACK_6;
        self.local.is_some_and(|local| {
            local == address
                || local.port() == address.port() && local.ip().is_unspecified() && takes_it
        })
    }
}

impl Network {
    /// The connections of the last start continue until they have delivered their bytes.
    pub fn new(address: Ipv4Addr, nodes: u64, mut draws: Stream, last: Option<Self>) -> Self {
        let (sockets, made, outgoing) =
            last.map(|it| (it.sockets, it.made, it.outgoing)).unwrap_or_default();
        let first_options = Options::with_buffers(
            one_of(&mut draws, &SEND_BYTES),
            one_of(&mut draws, &RECEIVE_BYTES),
        );
        let splits = draws.below(3) == 0;
        Self {
            address,
            nodes,
            draws,
            splits,
            first_options,
            sockets,
            made,
            outgoing,
            has_changed: false,
        }
    }

    fn add(&mut self, socket: Socket) -> u64 {
        self.made += 1;
        self.sockets.insert(self.made, socket);
        self.made
    }

    fn socket(&mut self, number: u64) -> &mut Socket {
        self.sockets.get_mut(&number).expect("a socket lives at least as long as its descriptor")
    }

    fn is_own(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() && address.octets()[1] != self.address.octets()[1]
            || address == self.address
    }

    /// Works on a connection. Its segments for this machine arrive at once.
    fn with_tcp(
        &mut self,
        number: u64,
        now_ns: u64,
        work: &mut dyn FnMut(&mut Tcp, &mut Vec<Segment>),
    ) {
        let Some(Socket { tcp: Some(tcp), is_closed, listener, .. }) =
            self.sockets.get_mut(&number)
        else {
            return;
        };

        let (mut out, (state, edges), listener) = (Vec::new(), (tcp.state, tcp.edges), *listener);
        work(tcp, &mut out);
        self.has_changed |= edges != tcp.edges;
        if *is_closed && tcp.state == State::Open && !tcp.unread.is_empty() {
            out = vec![tcp.signal(Kind::Reset)];
            tcp.state = State::Broken;
        }

        if (*is_closed || state == State::Accepting) && tcp.is_over() {
            self.sockets.remove(&number);
        } else if (state, tcp.state) == (State::Accepting, State::Open)
            && let Some((waiting, all)) =
                listener.and_then(|listener| self.sockets.get_mut(&listener)?.backlog.as_mut())
        {
            waiting.push_back(number);
            *all += 1;
        }
        out.into_iter().for_each(|segment| self.send(segment, now_ns));
    }

    fn send(&mut self, segment: Segment, now_ns: u64) {
        if self.is_own(*segment.to.ip()) {
            self.receive(&segment, now_ns)
        } else {
            self.outgoing.push(segment)
        }
    }

    pub fn receive(&mut self, segment: &Segment, now_ns: u64) {
        let known = self
            .sockets
            .iter()
            .find(|(_, socket)| socket.tcp.as_ref().is_some_and(|tcp| tcp.fits(segment)));
        let number = match known.map(|(number, _)| *number) {
            Some(known) => Some(known),
            None => match self.listener_for(segment) {
                Some(listener) => self.admit(listener, segment, now_ns),
                None => {
                    return segment
                        .refusal()
                        .into_iter()
                        .for_each(|reset| self.send(reset, now_ns));
                }
            },
        };
        if let Some(number) = number {
            self.with_tcp(number, now_ns, &mut |tcp, out| tcp.take(segment.clone(), now_ns, out));
        }
    }

    /// With `SO_REUSEPORT`, several listeners share the connections.
    fn listener_for(&self, segment: &Segment) -> Option<u64> {
        let all = self.numbers(&|it| {
            segment.kind == Kind::Connect && it.backlog.is_some() && it.has(segment.to)
        });
        all.get(((segment.connection[0] >> 1) as usize).checked_rem(all.len())?).copied()
    }

    /// Makes a socket for a new connection. With a full backlog, the other end has to try again.
    fn admit(&mut self, number: u64, segment: &Segment, now_ns: u64) -> Option<u64> {
        let listener = &self.sockets[&number];
        listener.backlog.as_ref().filter(|(waiting, _)| waiting.len() <= listener.backlog_max)?;
        let (connection, options) =
            ([segment.connection[0], self.draws.u64() | 1], listener.options.clone());
        let tcp =
            Some(Tcp::new([segment.to, segment.from], connection, options.settings(), now_ns));
        let (family, local, listener) = (listener.family, Some(segment.to), Some(number));
        Some(self.add(Socket {
            family,
            local,
            options,
            tcp,
            listener,
            is_connected: true,
            ..Socket::default()
        }))
    }

    fn bind(&mut self, number: u64, mut address: SocketAddrV4) -> Answer<SocketAddrV4> {
        require(self.socket(number).local.is_none(), Errno::EINVAL)?;
        require(address.ip().is_unspecified() || self.is_own(*address.ip()), Errno::EADDRNOTAVAIL)?;
        while address.port() == 0 {
            let port = self.draws.between(32_768, 60_999) as u16;
            if self
                .sockets
                .values()
                .filter_map(|socket| socket.local)
                .all(|used| used.port() != port)
            {
                address.set_port(port);
            }
        }

        let new = Socket { local: Some(address), ..self.sockets[&number].clone() };
        let collides = |old: &Socket| {
            let are_alike = |key| old.options.get(key) == new.options.get(key);
            let shares = are_alike((SOL_SOCKET, SO_REUSEPORT))
                && new.options.get((SOL_SOCKET, SO_REUSEPORT)) != 0;
            let overlaps = old.has(address) || old.local.is_some_and(|local| new.has(local));
            old.tcp.is_none() && overlaps && are_alike((IPPROTO_IPV6, IPV6_V6ONLY)) && !shares
        };

        require(!self.sockets.values().any(collides), Errno::EADDRINUSE)?;
        self.sockets.insert(number, new);
        Ok(address)
    }

    /// The address of a socket. It gets a free port if it has none.
    fn bound(&mut self, number: u64) -> Answer<SocketAddrV4> {
        self.socket(number)
            .local
            .map_or_else(|| self.bind(number, SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0)), Ok)
    }

    fn dial(&mut self, number: u64, mut remote: SocketAddrV4, now_ns: u64) -> Answer<()> {
        if remote.ip().is_unspecified() {
            remote.set_ip(Ipv4Addr::LOCALHOST);
        }
        require(remote.ip().is_loopback(), Errno::ENETUNREACH)?;
        let local = SocketAddrV4::new(
            if self.is_own(*remote.ip()) { *remote.ip() } else { self.address },
            self.bound(number)?.port(),
        );
        let (connection, socket) = ([self.draws.u64(), 0], self.socket(number));
        socket.local = Some(local);
        socket.tcp = (!socket.is_udp)
            .then(|| Tcp::new([local, remote], connection, socket.options.settings(), now_ns));
        self.with_tcp(number, now_ns, &mut |tcp, out| out.push(tcp.signal(Kind::Connect)));
        Ok(())
    }

    pub fn read(&mut self, number: u64, most: u64, flags: i32, now_ns: u64) -> Answer<Bytes> {
        let Socket { tcp: Some(tcp), reads_no_more, .. } = self.socket(number) else {
            return fail(Errno::ENOTCONN);
        };
        if tcp.unread.is_empty() && !tcp.has_ended {
            tcp.error.take().map_or(Ok(()), fail)?;
            require(tcp.state == State::Broken || *reads_no_more, Errno::EAGAIN)?;
        }
        let bytes = Bytes::copy_from_slice(&tcp.unread[..tcp.unread.len().min(most as usize)]);
        if flags & MSG_PEEK == 0 {
            tcp.unread.advance(bytes.len());
        }
        self.with_tcp(number, now_ns, &mut |tcp, out| tcp.flush(now_ns, out));
        Ok(bytes)
    }

    /// The bytes that a socket takes now.
    fn room(&mut self, number: u64) -> Answer {
        let tcp = self.socket(number).tcp.as_mut().ok_or(Errno::EPIPE)?;
        tcp.error.take().map_or(Ok(()), fail)?;
        require(tcp.state != State::Broken && tcp.end.is_none(), Errno::EPIPE).map(|()| tcp.room())
    }

    fn write(&mut self, number: u64, bytes: &[u8], now_ns: u64) {
        let is_split = if bytes.len() > PACKET_BYTES {
            self.draws.below(2) == 0
        } else {
            self.splits && self.draws.below(SPLIT_ONE_IN) == 0
        };
        let (first, rest) = bytes.split_at(if is_split {
            self.draws.below(bytes.len() as u64) as usize
        } else {
            0
        });
        self.with_tcp(number, now_ns, &mut |tcp, out| {
            for part in [first, rest].into_iter().filter(|part| !part.is_empty()) {
                tcp.unacknowledged.extend_from_slice(part);
                tcp.flush(now_ns, out);
            }
        });
    }

    /// Closes a socket. Its connection stays until the other end has all bytes.
    pub fn close(&mut self, number: u64, now_ns: u64) {
        let Some(socket) = self.sockets.get_mut(&number) else { return };
        let aborts = socket.listener.is_some() || socket.options.aborts();
        socket.is_closed = true;
        if socket.tcp.is_none() {
            self.sockets.remove(&number);
            return self
                .numbers(&|it| it.listener == Some(number))
                .into_iter()
                .for_each(|waiting| self.close(waiting, now_ns));
        }

        self.with_tcp(number, now_ns, &mut |tcp, out| {
            if tcp.state == State::Dialing || aborts && tcp.state != State::Broken {
                out.extend(aborts.then(|| tcp.signal(Kind::Reset)));
                tcp.state = State::Broken;
            }
            tcp.shut();
            tcp.flush(now_ns, out);
        });
    }

    fn numbers(&self, is_chosen: &dyn Fn(&Socket) -> bool) -> Vec<u64> {
        self.sockets
            .iter()
            .filter(|(_, socket)| is_chosen(socket))
            .map(|(number, _)| *number)
            .collect()
    }

    pub fn close_all(&mut self, now_ns: u64) {
        self.numbers(&|it| !it.is_closed).into_iter().for_each(|number| self.close(number, now_ns));
    }

    pub fn unread(&self, number: u64) -> usize {
        self.sockets[&number].tcp.as_ref().map_or(0, |tcp| tcp.unread.len())
    }

    /// The events for which a socket is ready. Its edges are added to those of its descriptor.
    pub fn readiness(&self, number: u64, edges: &mut Edges) -> i32 {
        match &self.sockets[&number] {
            Socket { backlog: Some((waiting, all)), .. } => {
                edges.input += all;
                when(!waiting.is_empty(), EPOLLIN)
            }
            Socket { tcp: Some(tcp), reads_no_more, .. } => {
                *edges = Edges {
                    input: edges.input + tcp.edges.input,
                    output: edges.output + tcp.edges.output,
                };
                let is_broken = tcp.state == State::Broken;
                let (has_ended, is_shut) =
                    (is_broken || tcp.has_ended || *reads_no_more, is_broken || tcp.end.is_some());
                when(!tcp.unread.is_empty(), EPOLLIN)
                    | when(has_ended, EPOLLIN | EPOLLRDHUP)
                    | when(is_shut || tcp.room() > 0, EPOLLOUT)
                    | when(has_ended && is_shut, EPOLLHUP)
                    | when(tcp.error.is_some(), EPOLLERR)
            }
            _ => EPOLLOUT | EPOLLHUP,
        }
    }

    pub fn deadline_ns(&self) -> u64 {
        self.sockets.values().fold(NEVER, |first, socket| {
            socket.tcp.as_ref().map_or(first, |tcp| tcp.deadline_ns().min(first))
        })
    }

    pub fn fire_timers(&mut self, now_ns: u64) {
        for number in self
            .numbers(&|socket| socket.tcp.as_ref().is_some_and(|tcp| tcp.deadline_ns() <= now_ns))
        {
            self.with_tcp(number, now_ns, &mut |tcp, out| {
                // An earlier one may just have answered it.
                if tcp.deadline_ns() <= now_ns {
                    tcp.expire(now_ns, out);
                }
            });
        }
    }
}

impl Kernel {
    pub fn take_segment(&mut self, segment: &Segment) {
        self.network.receive(segment, self.now_ns);
    }

    /// Resets this end of all connections with an address.
    pub fn reset_connections(&mut self, with: Ipv4Addr) {
        for number in self
            .network
            .numbers(&|socket| socket.tcp.as_ref().is_some_and(|tcp| *tcp.remote.ip() == with))
        {
            self.network
                .with_tcp(number, self.now_ns, &mut |tcp, _| tcp.break_with(Errno::ECONNRESET));
        }
    }
}
