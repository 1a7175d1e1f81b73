//! A TCP connection of madsim with realistic faults: resets, short reads and writes, and extra
//! latency.
//!
//! Madsim's streams deliver each flush in one piece, break only when a process ends, and have one
//! latency for all links. Real streams split frames anywhere, are reset, and differ in latency.
//! Rarely they change bytes. This type draws such behaviour.
//!
//! Not here: cuts and the latency of all links, which madsim simulates.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::{Buf as _, Bytes, BytesMut};
use madsim::net::TcpStream;
use madsim::time::Sleep;
use squall_raft::types::LocalTime;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::shared::{Shared, lock};
use crate::entropy::v1::{between, chance_ppm, mix};

/// Reads per million that return only a part of the available bytes.
const SHORT_READ_PPM: u32 = 150_000;

/// The longest of these parts.
const SHORT_READ_BYTES_MAX: u64 = 64;

/// Writes per million that find room for only a part of their bytes, on a machine that has such
/// writes.
const SHORT_WRITE_PPM: u32 = 20_000;

/// The longest time until there is room again.
const FULL_NS_MAX: u64 = 10_000_000;

/// The number of bytes that are read at once from madsim's stream if they must be kept.
const READ_BYTES: usize = 64 << 10;

/// The purpose of a draw.
#[derive(Clone, Copy)]
#[repr(u64)]
enum Field {
    Short = 1,
    ShortLen = 2,
    Latency = 3,
    Garbled = 4,
    GarbledBit = 5,
    Write = 6,
}

/// One end of a connection as the arena sees it.
#[derive(Debug)]
pub(super) struct End {
    is_reset: AtomicBool,
    reader: Mutex<Option<Waker>>,
    /// The time when bytes were read last, on the clock of this machine.
    heard_ns: AtomicU64,
}

impl End {
    fn new(now: LocalTime) -> Self {
        Self {
            is_reset: AtomicBool::new(false),
            reader: Mutex::default(),
            heard_ns: AtomicU64::new(now.0),
        }
    }

    /// The time since the last bytes were read.
    pub(super) fn silent_ns(&self, now: LocalTime) -> u64 {
        now.0.saturating_sub(self.heard_ns.load(Relaxed))
    }

    /// Resets the connection at this end.
    pub(super) fn reset(&self) {
        self.is_reset.store(true, Relaxed);
        if let Some(reader) = lock(&self.reader).take() {
            reader.wake();
        }
    }

    fn check(&self) -> io::Result<()> {
        if self.is_reset.load(Relaxed) {
            Err(io::ErrorKind::ConnectionReset.into())
        } else {
            Ok(())
        }
    }

    fn watch(&self, reader: &Waker) {
        *lock(&self.reader) = Some(reader.clone());
    }
}

/// One end of a connection.
pub(super) struct Stream {
    inner: TcpStream,
    end: Arc<End>,
    /// The waker that `end` holds. It rarely changes, so `end` rarely needs an update.
    watching: Option<Waker>,
    shared: Arc<Shared>,
    /// Positions of the machines at this end and at the other.
    here: usize,
    there: usize,
    /// The key of this end's draws.
    key: u64,
    reads: u64,
    /// The maximum number of bytes that the next read returns.
    len_max: usize,
    /// Received bytes that were not read yet.
    rest: Bytes,
    /// The sleep until `rest` may be read.
    late: Option<Sleep>,
    /// The number of writes, if some of them are short.
    writes: Option<u64>,
    /// The sleep until the stream takes more, after a short write.
    full: Option<Sleep>,
    /// The number of writes that it still takes, if the other side reads nothing.
    room: Option<u32>,
}

impl Stream {
    pub(super) fn new(
        inner: TcpStream,
        shared: Arc<Shared>,
        here: usize,
        there: usize,
        key: u64,
    ) -> Self {
        let end = Arc::new(End::new(shared.local_now(here)));
        shared.add_end(here, there, &end);
        let writes = shared.machine(here).has_flaky_sockets.then_some(0);
        let room = shared.machine(here).has_deaf_peers.then_some(1);
        let mut stream = Self {
            inner,
            end,
            watching: None,
            shared,
            here,
            there,
            key,
            reads: 0,
            len_max: 0,
            rest: Bytes::new(),
            late: None,
            writes,
            full: None,
            room,
        };
        stream.len_max = stream.draw_len_max();
        stream
    }

    fn draw(&self, field: Field) -> u64 {
        mix(self.key, self.reads, 0, 0, field as u64)
    }

    /// Takes the next piece from madsim's stream and keeps it until it is due.
    fn poll_late(&mut self, cx: &mut Context<'_>, extra_ns: u64) -> Poll<io::Result<()>> {
        let mut space = BytesMut::zeroed(READ_BYTES);
        let mut buffer = ReadBuf::new(&mut space);
        std::task::ready!(Pin::new(&mut self.inner).poll_read(cx, &mut buffer))?;
        let len = buffer.filled().len();
        space.truncate(len);
        self.rest = space.freeze();
        let until_ns = self.shared.now_ns().saturating_add(extra_ns);
        self.late = (len > 0).then(|| self.shared.sleep_until(until_ns));
        Poll::Ready(Ok(()))
    }

    /// Draws the maximum length of a read. A few reads return only some of the available bytes.
    fn draw_len_max(&self) -> usize {
        if chance_ppm(self.draw(Field::Short), SHORT_READ_PPM) {
            usize::try_from(between(self.draw(Field::ShortLen), 1, SHORT_READ_BYTES_MAX))
                .unwrap_or(usize::MAX)
        } else {
            usize::MAX
        }
    }

    /// Draws how many bytes a write takes. After a short one, the stream is full for a while.
    fn draw_write(&mut self, len: usize) -> usize {
        let Some(writes) = self.writes.filter(|_| len > 1) else { return len };
        self.writes = Some(writes + 1);
        let draw = |part| mix(self.key, writes, part, 0, Field::Write as u64);
        if !chance_ppm(draw(0), SHORT_WRITE_PPM) {
            return len;
        }
        self.full =
            Some(self.shared.sleep_until(self.shared.now_ns() + between(draw(1), 1, FULL_NS_MAX)));
        usize::try_from(between(draw(2), 1, len as u64 - 1)).unwrap_or(len)
    }

    fn poll_read_now(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let len_max = self.len_max.min(buffer.remaining());
        let extra_ns =
            self.shared.extra_latency_ns(self.there, self.here, || self.draw(Field::Latency));
        if self.rest.is_empty() && extra_ns == 0 {
            if len_max == buffer.remaining() {
                return Pin::new(&mut self.inner).poll_read(cx, buffer);
            }
            let mut part = ReadBuf::new(buffer.initialize_unfilled_to(len_max));
            std::task::ready!(Pin::new(&mut self.inner).poll_read(cx, &mut part))?;
            let len = part.filled().len();
            buffer.advance(len);
            return Poll::Ready(Ok(()));
        }

        if self.rest.is_empty() {
            std::task::ready!(self.poll_late(cx, extra_ns))?;
        }
        if let Some(late) = &mut self.late {
            std::task::ready!(Pin::new(late).poll(cx));
            self.late = None;
        }

        let len = self.rest.len().min(len_max);
        buffer.put_slice(&self.rest[..len]);
        self.rest.advance(len);
        Poll::Ready(Ok(()))
    }

    /// Changes a bit of what the other side wrote at once, if the link does so now. It may be part
    /// of a frame's length.
    fn garble(&self, buffer: &mut ReadBuf<'_>, new: usize) {
        let is_end =
            new > 0 && new < self.len_max && buffer.remaining() > 0 && self.rest.is_empty();
        if is_end && self.shared.garbles(self.there, self.here, || self.draw(Field::Garbled)) {
            let bit = self.draw(Field::GarbledBit);
            let place = usize::try_from(bit / 8 % new as u64).unwrap_or(0);
            if let Some(byte) = buffer.filled_mut().iter_mut().rev().nth(place) {
                *byte ^= 1 << (bit % 8);
            }
            self.shared.machine(self.here).garbled += 1;
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.end.check()?;
        let before = buffer.filled().len();
        let read = this.poll_read_now(cx, buffer);
        if read.is_pending() {
            if this.watching.as_ref().is_none_or(|waker| !waker.will_wake(cx.waker())) {
                this.end.watch(cx.waker());
                this.watching = Some(cx.waker().clone());
            }
        } else {
            let new = buffer.filled().len() - before;
            if new > 0 {
                this.end.heard_ns.store(this.shared.local_now(this.here).0, Relaxed);
            }
            this.garble(buffer, new);
            this.reads += 1;
            this.len_max = this.draw_len_max();
        }
        read
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.end.check()?;
        match &mut self.room {
            Some(0) => return Poll::Pending,
            Some(writes) => *writes -= 1,
            None => {}
        }
        if let Some(full) = &mut self.full {
            std::task::ready!(Pin::new(full).poll(cx));
            self.full = None;
        }
        let len = self.draw_write(bytes.len());
        Pin::new(&mut self.inner).poll_write(cx, &bytes[..len])
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.check()?;
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
