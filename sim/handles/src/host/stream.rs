//! A TCP connection as its two processes see it.
//!
//! Both ends share one value. Written bytes wait there, and the reader gets them once their packet
//! and all earlier ones have arrived. The sender sees there what has arrived, so no acknowledgement
//! costs an event. No end ever wakes a task of the other.
//!
//! Not here: listeners, retransmissions and resets ([`super::sockets`]).

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::{Buf as _, Bytes, BytesMut};
use squall_raft::types::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::packet::{Kind, Packet};
use super::sockets::FREE_PORTS;
use super::{Draw, Host, MS, Queued, lock, position};

/// The maximum number of bytes that are written and not read.
const WINDOW_BYTES: usize = 256 << 10;

/// Small packets share allocations of this size.
const CHUNK_BYTES: usize = 1 << 10;

/// One in this many reads returns only a part of the available bytes.
const SHORT_READ_ONE_IN: u64 = 32;

/// The time until a dial fails if no machine has the address: at a router, or after the attempts of
/// ARP.
const UNREACHABLE_NS: [u64; 2] = [MS, 3_000 * MS];

/// The state of both ends. The end that has dialled comes first in each pair.
pub(super) struct Connection {
    pub(super) number: u64,
    pub(super) address: String,
    machines: [NodeId; 2],
    /// The number of packets that have reached each end without a gap.
    arrived: [AtomicU64; 2],
    sockets: Mutex<[Socket; 2]>,
}

#[derive(Default)]
struct Socket {
    unsent: BytesMut,
    /// True if a flush waits among the outputs.
    is_queued: bool,
    /// The number of the last packet from this end.
    sent: u64,
    /// The bytes for this end with the numbers of their packets, also of those that have not
    /// arrived.
    incoming: VecDeque<(u64, Bytes)>,
    /// The bytes that the other end has written and this one has not read.
    unread: usize,
    /// The highest number that has arrived, perhaps after a gap.
    highest: u64,
    /// The number of the packet that ends the incoming bytes.
    last: Option<u64>,
    is_shut: bool,
    /// True if packets for this end are answered by a reset.
    is_gone: bool,
    is_reset: bool,
    reader: Option<Waker>,
    /// The task that waits for room.
    writer: Option<Waker>,
}

impl Socket {
    fn wake(&mut self) {
        self.reader.iter().chain(&self.writer.take()).for_each(Waker::wake_by_ref);
    }

    fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        self.reader.get_or_insert_with(|| context.waker().clone()).clone_from(context.waker());
        Poll::Pending
    }

    /// Moves the bytes of the packets up to `arrived` into a buffer. Returns whether there were
    /// any.
    fn read(&mut self, host: &Host, arrived: u64, buffer: &mut ReadBuf<'_>) -> bool {
        let before = self.unread;
        while let Some((_, bytes)) =
            self.incoming.front_mut().filter(|(number, _)| *number <= arrived)
        {
            let bits = host.draw(Draw::Schedule);
            let len = if bits.is_multiple_of(SHORT_READ_ONE_IN) {
                position(bits, bytes.len()) + 1
            } else {
                bytes.len()
            };
            let len = len.min(buffer.remaining());
            buffer.put_slice(&bytes[..len]);
            self.unread -= len;
            if len < bytes.len() {
                bytes.advance(len);
                return true;
            }
            self.incoming.pop_front();
        }
        self.unread < before
    }
}

impl Connection {
    pub(super) fn new(number: u64, machines: [NodeId; 2], address: &str) -> Self {
        Self {
            number,
            address: address.to_owned(),
            machines,
            arrived: Default::default(),
            sockets: Mutex::default(),
        }
    }

    pub(super) fn break_between(&self, one: NodeId, other: NodeId) {
        if self.machines == [one, other] || self.machines == [other, one] {
            lock(&self.sockets).iter_mut().for_each(|socket| socket.is_gone = true);
        }
    }
}

/// One end of a connection.
#[derive(Clone)]
pub(super) struct End {
    pub(super) connection: Arc<Connection>,
    side: usize,
}

impl PartialEq for End {
    fn eq(&self, other: &Self) -> bool {
        (self.connection.number, self.side) == (other.connection.number, other.side)
    }
}

impl End {
    pub(super) fn other(&self) -> Self {
        Self { connection: Arc::clone(&self.connection), side: 1 - self.side }
    }

    pub(super) fn machine(&self) -> NodeId {
        self.connection.machines[self.side]
    }

    pub(super) fn arrived(&self) -> u64 {
        self.connection.arrived[self.side].load(Relaxed)
    }

    /// The number of this end's packets that have arrived at the other one.
    pub(super) fn delivered(&self) -> u64 {
        self.connection.arrived[1 - self.side].load(Relaxed)
    }

    /// Returns whether the next packet for this end asks for a new connection.
    pub(super) fn is_new(&self) -> bool {
        self.side == 1 && self.arrived() == 0
    }

    pub(super) fn is_gone(&self) -> bool {
        self.with(|own, _| own.is_gone)
    }

    /// Lends the sockets of this end and of the other one.
    fn with<T>(&self, act: impl FnOnce(&mut Socket, &mut Socket) -> T) -> T {
        let [first, second] = &mut *lock(&self.connection.sockets);
        let (own, other) = if self.side == 0 { (first, second) } else { (second, first) };
        act(own, other)
    }

    /// A packet from this end without new bytes.
    pub(super) fn signal(&self, kind: Kind) -> Packet {
        Packet { to: self.other(), kind, number: self.with(|own, _| own.sent), bytes: Bytes::new() }
    }

    /// The packet with all that this end has written since the last one, unless nobody needs it.
    pub(super) fn flush(&self) -> Option<Packet> {
        self.with(|own, other| {
            own.is_queued = false;
            if own.is_reset || own.is_gone && own.is_shut && other.is_gone && other.is_shut {
                return None;
            }
            own.sent += 1;
            let (number, bytes) = (own.sent, own.unsent.split().freeze());
            if !bytes.is_empty() {
                other.incoming.push_back((number, bytes.clone()));
            }
            let kind = match number {
                _ if own.is_shut && other.last.is_none() => {
                    other.last = Some(number);
                    Kind::Close
                }
                1 => [Kind::Connect, Kind::Accept][self.side],
                _ => Kind::Data,
            };
            Some(Packet { to: self.other(), kind, number, bytes })
        })
    }

    /// Takes a packet for this end. Returns false if the end is gone.
    pub(super) fn take(&self, kind: Kind, number: u64) -> bool {
        self.with(|own, _| {
            own.highest = own.highest.max(number);
            let closes_gap =
                number == self.arrived() + 1 || kind == Kind::Retransmit && number > self.arrived();
            if closes_gap && !own.is_gone {
                self.connection.arrived[self.side].store(own.highest, Relaxed);
                own.wake();
            }
            !own.is_gone
        })
    }

    /// Lets all calls at this end fail, once the bytes that have arrived are read.
    pub(super) fn reset(&self) {
        self.with(|own, _| {
            (own.is_reset, own.is_gone) = (true, true);
            own.wake();
        });
    }
}

/// A process's end of a connection.
pub struct Stream {
    host: Arc<Host>,
    end: End,
}

impl Stream {
    /// Sends the first packet of an end.
    pub(super) fn open(host: &Arc<Host>, end: End) -> Self {
        let stream = Self { host: Arc::clone(host), end };
        stream.end.with(|own, _| {
            own.unsent = BytesMut::with_capacity(CHUNK_BYTES);
            stream.queue_flush(own);
        });
        stream
    }

    pub(super) async fn dial(host: &Arc<Host>, address: &str) -> io::Result<Self> {
        let (address, bits) =
            (host.directory.look_up(address)?.swap_remove(0), host.draw(Draw::Network));
        let Some(connection) = host.directory.connect(host.me, &address, bits) else {
            host.sleep(UNREACHABLE_NS[position(bits, UNREACHABLE_NS.len())]).await;
            return Err(ErrorKind::HostUnreachable.into());
        };
        let stream = Self::open(host, End { connection, side: 0 });
        let is_open = || stream.end.arrived() > 0;
        poll_fn(|context| {
            stream.end.with(|own, _| {
                if is_open() || own.is_reset { Poll::Ready(()) } else { own.wait(context) }
            })
        })
        .await;
        if is_open() { Ok(stream) } else { Err(ErrorKind::ConnectionRefused.into()) }
    }

    /// The address of the other end. An end that has dialled has a port of its own.
    pub(super) fn remote(&self) -> Option<String> {
        let Connection { number, address, machines, .. } = &*self.end.connection;
        if self.end.side == 0 {
            return Some(address.clone());
        }
        let port = u64::from(FREE_PORTS.start) + number % FREE_PORTS.len() as u64;
        Some(format!("{}:{port}", self.host.directory.ip_of(machines[0])?))
    }

    fn queue_flush(&self, own: &mut Socket) {
        if !std::mem::replace(&mut own.is_queued, true) {
            self.host.queue(Queued::Flush(self.end.clone()));
        }
    }

    fn shut(&self, own: &mut Socket) {
        if !std::mem::replace(&mut own.is_shut, true) {
            self.queue_flush(own);
        }
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.end.with(|own, other| {
            (own.is_gone, own.reader, own.writer) = (true, None, None);
            // A writer that waits for room must try again, so that it gets its reset.
            own.unread = 0;
            if other.writer.is_some() {
                self.queue_flush(own);
            }
            self.shut(own);
        });
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let arrived = self.end.arrived();
        self.end.with(|own, other| {
            let was_full = own.unread == WINDOW_BYTES;
            if own.read(&self.host, arrived, buffer) || own.last.is_some_and(|last| last <= arrived)
            {
                if was_full && other.writer.is_some() {
                    self.queue_flush(own);
                }
                return Poll::Ready(Ok(()));
            }
            if own.is_reset {
                Poll::Ready(Err(ErrorKind::ConnectionReset.into()))
            } else {
                own.wait(context)
            }
        })
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.end.with(|own, other| {
            if own.is_reset || own.is_shut {
                return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
            }
            if other.unread == WINDOW_BYTES {
                own.writer = Some(context.waker().clone());
                return Poll::Pending;
            }
            let len = bytes.len().min(WINDOW_BYTES - other.unread);
            own.unsent.extend_from_slice(&bytes[..len]);
            other.unread += len;
            self.queue_flush(own);
            Poll::Ready(Ok(len))
        })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.with(|own, _| self.shut(own));
        Poll::Ready(Ok(()))
    }
}
