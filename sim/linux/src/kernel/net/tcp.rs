//! One end of a TCP connection. It numbers, acknowledges and repeats bytes, because links lose,
//! copy and reorder segments.
//!
//! It has no congestion control. Not here: ports and listeners ([`super`]).

use core::net::SocketAddrV4;
use std::collections::BTreeMap;

use bytes::{Buf as _, Bytes, BytesMut};
use nix::errno::Errno;

use super::segment::{Kind, Segment};
use crate::kernel::polling::Edges;
use crate::kernel::{MS, NEVER, SECOND};

/// The payload of a packet on Ethernet.
pub(super) const PACKET_BYTES: usize = 1_448;
const SEGMENT_BYTES: u64 = 32 << 10;

const ACK_DELAY_NS: u64 = 40 * MS;

/// The first pause before a repetition, and how often it doubles. Linux keeps doubling up to two
/// minutes, which no run lasts.
const REPEAT_NS: u64 = 200 * MS;
const DOUBLINGS_MAX: u64 = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Dialing,
    /// The listener has answered, and waits for the third step of the handshake.
    Accepting,
    Open,
    /// It was refused, reset, or has timed out.
    Broken,
}

/// The buffers of an end, and the times after which it doubts the other one.
#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub send_bytes: u64,
    pub receive_bytes: u64,
    /// The silence before a keepalive, and before the connection breaks.
    pub probe_ns: u64,
    pub silence_ns: u64,
    /// The longest wait for an acknowledgement.
    pub unanswered_ns: u64,
}

#[derive(Clone)]
pub(super) struct Tcp {
    pub state: State,
    pub local: SocketAddrV4,
    pub remote: SocketAddrV4,
    connection: [u64; 2],
    /// The error that the next call reports.
    pub error: Option<Errno>,
    pub edges: Edges,
    pub settings: Settings,
    /// The written bytes from the place `acknowledged` on.
    pub unacknowledged: BytesMut,
    acknowledged: u64,
    sent: u64,
    /// The place of the end of the outgoing stream, once it is shut.
    pub end: Option<u64>,
    window_end: u64,
    pub unread: BytesMut,
    received: u64,
    /// Segments after a gap.
    early: BTreeMap<u64, Segment>,
    pub has_ended: bool,
    /// The end of the window in the last segment from here.
    offered: u64,
    heard_ns: u64,
    ack_ns: u64,
    /// The place that the last segment from here has acknowledged.
    confirmed: u64,
    repeat_ns: u64,
    repetitions: u64,
    waits_since_ns: u64,
}

impl Tcp {
    /// A new end. It dials if the connection has no second number.
    pub fn new(
        [local, remote]: [SocketAddrV4; 2],
        connection: [u64; 2],
        settings: Settings,
        now_ns: u64,
    ) -> Self {
        Self {
            state: if connection[1] == 0 { State::Dialing } else { State::Accepting },
            local,
            remote,
            connection,
            error: None,
            edges: Edges::default(),
            settings,
            unacknowledged: BytesMut::new(),
            acknowledged: 0,
            sent: 0,
            end: None,
            window_end: 0,
            unread: BytesMut::new(),
            received: 0,
            early: BTreeMap::new(),
            has_ended: false,
            offered: 0,
            heard_ns: now_ns,
            ack_ns: NEVER,
            confirmed: 0,
            repeat_ns: now_ns + SECOND,
            repetitions: 0,
            waits_since_ns: now_ns,
        }
    }

    pub fn fits(&self, segment: &Segment) -> bool {
        let is_known = segment.connection[1] == self.connection[1]
            || self.state == State::Dialing
            || segment.kind == Kind::Connect;
        segment.connection[0] == self.connection[0]
            && is_known
            && segment.to == self.local
            && self.state != State::Broken
    }

    /// A segment without bytes. It acknowledges all that has arrived.
    pub fn signal(&mut self, kind: Kind) -> Segment {
        (self.ack_ns, self.confirmed, self.offered) = (NEVER, self.received, self.own_window_end());
        let Self {
            local: from,
            remote: to,
            connection,
            sent: offset,
            received,
            offered: window_end,
            ..
        } = *self;
        Segment {
            from,
            to,
            connection,
            kind,
            offset,
            bytes: Bytes::new(),
            received,
            window_end,
            message_type: None,
        }
    }

    fn own_window_end(&self) -> u64 {
        self.offered.max(self.received - self.unread.len() as u64 + self.settings.receive_bytes)
    }

    pub fn room(&self) -> u64 {
        if self.state == State::Open {
            self.settings.send_bytes.saturating_sub(self.unacknowledged.len() as u64)
        } else {
            0
        }
    }

    pub fn shut(&mut self) {
        self.end.get_or_insert(self.acknowledged + self.unacknowledged.len() as u64);
    }

    /// Returns whether it will never send again.
    pub fn is_over(&self) -> bool {
        self.state == State::Broken
            || self.has_ended && self.end.is_some_and(|end| end < self.acknowledged)
    }

    pub fn break_with(&mut self, error: Errno) {
        self.error = match self.state {
            State::Broken => return,
            State::Dialing if error == Errno::ECONNRESET => Some(Errno::ECONNREFUSED),
            _ if self.has_ended => self.end.is_none().then_some(Errno::EPIPE),
            _ => Some(error),
        };
        (self.state, self.edges) =
            (State::Broken, Edges { input: self.edges.input + 1, output: self.edges.output + 1 });
    }

    /// Sends all that the other end has room for, and tells it of new room here.
    pub fn flush(&mut self, now_ns: u64, out: &mut Vec<Segment>) {
        if self.state != State::Open {
            return;
        }
        let written = self.acknowledged + self.unacknowledged.len() as u64;
        while self.sent < written.min(self.window_end) || self.end == Some(self.sent) {
            let until = written.min(self.window_end).min(self.sent + SEGMENT_BYTES);
            let bytes = &self.unacknowledged
                [(self.sent - self.acknowledged) as usize..(until - self.acknowledged) as usize];
            let (bytes, is_last) = (Bytes::copy_from_slice(bytes), self.end == Some(until));
            out.push(Segment {
                bytes,
                ..self.signal(if is_last { Kind::Close } else { Kind::Data })
            });
            self.sent = until + u64::from(is_last);
        }

        if self.repeat_ns == NEVER && self.acknowledged < self.sent.max(written) {
            (self.repeat_ns, self.repetitions, self.waits_since_ns) =
                (now_ns + REPEAT_NS, 0, now_ns);
        }

        let worth_telling = SEGMENT_BYTES.min(self.settings.receive_bytes / 2);
        if self.ack_ns <= now_ns || self.own_window_end() >= self.offered + worth_telling {
            out.push(self.signal(Kind::Ack));
        }
    }

    /// Takes a segment that [fits](Self::fits).
    pub fn take(&mut self, segment: Segment, now_ns: u64, out: &mut Vec<Segment>) {
        match (segment.kind, self.state) {
            (Kind::Reset, _) => return self.break_with(Errno::ECONNRESET),
            (Kind::Connect, State::Accepting) => return out.push(self.signal(Kind::Accept)),
            (Kind::Connect, _) => return,
            (_, State::Dialing | State::Accepting) => {
                (self.state, self.connection) = (State::Open, segment.connection);
                self.edges.output += 1;
            }
            _ => {}
        }

        (self.heard_ns, self.waits_since_ns, self.window_end) =
            (now_ns, now_ns, self.window_end.max(segment.window_end));
        let news = segment.received.saturating_sub(self.acknowledged);
        if news > 0 || self.sent == self.acknowledged && self.unacknowledged.is_empty() {
            self.edges.output += u64::from(self.room() == 0);
            self.unacknowledged.advance(self.unacknowledged.len().min(news as usize));
            (self.acknowledged, self.repeat_ns) = (self.acknowledged + news, NEVER);
        }

        match segment.kind {
            Kind::Accept | Kind::Probe => self.ack_ns = now_ns,
            Kind::Data | Kind::Close => self.take_bytes(segment, now_ns),
            _ => {}
        }
        self.flush(now_ns, out);
    }

    fn take_bytes(&mut self, segment: Segment, now_ns: u64) {
        let is_plain =
            segment.kind == Kind::Data && segment.offset == self.received && self.early.is_empty();
        // As on Linux, two full packets are acknowledged at once.
        let is_short =
            (self.received - self.confirmed) as usize + segment.bytes.len() < 2 * PACKET_BYTES;
        self.ack_ns =
            self.ack_ns.min(if is_plain && is_short { now_ns + ACK_DELAY_NS } else { now_ns });
        self.early.insert(segment.offset, segment);
        while let Some(next) = self.early.first_entry().filter(|next| *next.key() <= self.received)
        {
            let Segment { offset, bytes, kind, .. } = next.remove();
            if let Some(new) =
                bytes.get((self.received - offset) as usize..).filter(|_| !self.has_ended)
            {
                self.unread.extend_from_slice(new);
                self.has_ended = kind == Kind::Close;
                self.received += new.len() as u64 + u64::from(self.has_ended);
                self.edges.input += 1;
            }
        }
    }

    pub fn deadline_ns(&self) -> u64 {
        match self.repeat_ns {
            _ if self.is_over() => NEVER,
            NEVER => self.ack_ns.min(self.heard_ns.saturating_add(self.settings.probe_ns)),
            repeat_ns => self.ack_ns.min(repeat_ns),
        }
    }

    /// Acts at its deadline.
    pub fn expire(&mut self, now_ns: u64, out: &mut Vec<Segment>) {
        if self.ack_ns <= now_ns {
            return self.flush(now_ns, out);
        }
        let is_idle = self.state == State::Open && self.sent == self.acknowledged;
        if now_ns - self.waits_since_ns
            >= if is_idle { self.settings.silence_ns } else { self.settings.unanswered_ns }
        {
            return self.break_with(Errno::ETIMEDOUT);
        }

        self.repetitions += 1;
        (self.repeat_ns, self.sent) =
            (now_ns + (REPEAT_NS << self.repetitions.min(DOUBLINGS_MAX)), self.acknowledged);
        match self.state {
            State::Dialing => out.push(self.signal(Kind::Connect)),
            State::Accepting => out.push(self.signal(Kind::Accept)),
            _ if is_idle => out.push(self.signal(Kind::Probe)),
            _ => self.flush(now_ns, out),
        }
    }
}
