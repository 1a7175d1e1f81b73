//! A segment of TCP, as a message of the world.

use core::net::{Ipv4Addr, SocketAddrV4};
use std::fmt;

use bytes::Bytes;
use squall_core::story::excerpt;
use squall_raft::process::{HashEncode, Label, Lane, MessageLabel, Sink};
use squall_raft::types::NodeId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Connect,
    Accept,
    Data,
    /// The last bytes, if there are any.
    Close,
    Ack,
    /// Asks for an acknowledgement.
    Probe,
    Reset,
}

/// A segment of TCP, or a whole message of Maelstrom.
#[derive(Clone, Debug)]
pub struct Segment {
    pub(super) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    /// One drawn number of each end, so that a late copy never fits a later connection. The second
    /// one is 0 until it is known.
    pub(super) connection: [u64; 2],
    pub(super) kind: Kind,
    /// The place of its bytes in the stream. The end of a stream takes one place, too.
    pub(super) offset: u64,
    pub(crate) bytes: Bytes,
    /// The sender has received all before this place, and has room up to the second one.
    pub(super) received: u64,
    pub(super) window_end: u64,
    /// Set for a message of Maelstrom.
    pub(crate) message_type: Option<&'static str>,
}

impl Segment {
    pub(crate) fn message(ends: [Ipv4Addr; 2], kind: &'static str, line: String) -> Self {
        let [from, to] = ends.map(|end| SocketAddrV4::new(end, 0));
        // Its length picks its lane, so that messages overtake each other.
        let (connection, message_type) = ([line.len() as u64, 0], Some(kind));
        Self {
            from,
            to,
            connection,
            kind: Kind::Data,
            offset: 0,
            bytes: line.into(),
            received: 0,
            window_end: 0,
            message_type,
        }
    }

    /// The number of the client that it is sent to, if that is not a node.
    #[must_use]
    pub const fn client(&self) -> Option<u8> {
        if let [127, 1, 1, client @ 1..=u8::MAX] = self.to.ip().octets() {
            Some(client)
        } else {
            None
        }
    }

    /// Returns whether a client has sent it.
    #[must_use]
    pub const fn is_from_client(&self) -> bool {
        matches!(self.from.ip().octets(), [127, 1, 1, _])
    }

    /// The node of the world that has its receiver, among this many servers. It is 0 if none has.
    #[must_use]
    pub const fn node(&self, servers: u64) -> NodeId {
        NodeId(match self.to.ip().octets() {
            [127, 1, 0, node] if node as u64 <= servers => node as u64,
            _ if self.client().is_some() => servers + 1,
            _ => 0,
        })
    }

    /// The answer of a machine that has no socket for it.
    pub(super) fn refusal(&self) -> Option<Self> {
        let reset =
            Self { from: self.to, to: self.from, kind: Kind::Reset, bytes: Bytes::new(), ..*self };
        (self.kind != Kind::Reset && self.message_type.is_none()).then_some(reset)
    }
}

impl Label for Segment {
    fn label(&self) -> MessageLabel {
        let kind = match self.kind {
            Kind::Connect => "connect",
            Kind::Accept => "accept",
            Kind::Data => self.message_type.unwrap_or("data"),
            Kind::Close => "close",
            Kind::Ack => "ack",
            Kind::Probe => "probe",
            Kind::Reset => "reset",
        };
        MessageLabel { kind, term: 0, last_index: 0 }
    }

    /// Each lane of a link keeps its order. With both in use, one connection can overtake another.
    fn lane(&self) -> Lane {
        if self.connection[0].is_multiple_of(2) { Lane::Control } else { Lane::Bulk }
    }
}

impl HashEncode for Segment {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.pair(self.connection[0], self.kind as u64);
        sink.bytes(&self.bytes);
    }
}

impl fmt::Display for Segment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(kind) = self.message_type {
            return write!(f, "{kind}{}", crate::maelstrom::fields_of(&self.bytes));
        }
        write!(f, "{} from port {} to {}", self.label().kind, self.from.port(), self.to.port())?;
        match (self.bytes.len(), excerpt(&self.bytes)) {
            (0, _) => Ok(()),
            (len, Some(text)) => write!(f, ", {len} bytes: {text}"),
            (len, None) => write!(f, ", {len} bytes"),
        }
    }
}
