//! A packet of a connection, as a message of the world.
//!
//! Its label and its words are those of the driver's frames in it. They are decoded only if a fault
//! or a trace asks.

use std::fmt;

use bytes::Bytes;
use squall_raft::hash_encoding::{HashEncode, Sink, tagged_pair_with};
use squall_raft::process::{Label, Lane, MessageLabel};
use squall_raft::server::codec::{Incoming, Limits, Receiver};

use super::stream::End;
use crate::systems::engine::words::{Answered, Payloads, Requested};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Connect,
    Accept,
    /// Without bytes, it signals that the sender has room again.
    Data,
    /// The last bytes, if there are any.
    Close,
    /// Stands for all packets up to its number.
    Retransmit,
    /// Has no number, and is never sent again.
    Reset,
}

/// A packet of TCP.
#[derive(Clone)]
pub struct Packet {
    pub(super) to: End,
    pub(super) kind: Kind,
    /// Counts from 1 in each direction.
    pub(super) number: u64,
    pub(super) bytes: Bytes,
}

impl Packet {
    /// The bytes of the stream in it.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// The whole messages at its beginning.
    fn items(&self) -> impl Iterator<Item = Incoming> {
        let mut receiver = Receiver::new(Limits::default());
        receiver.buffer().extend_from_slice(&self.bytes);
        std::iter::from_fn(move || receiver.next().ok()?)
    }

    const fn name(&self) -> &'static str {
        match self.kind {
            Kind::Connect => "connect",
            Kind::Accept => "accept",
            Kind::Data => "data",
            Kind::Close => "close",
            Kind::Retransmit => "retransmit",
            Kind::Reset => "reset",
        }
    }
}

impl Label for Packet {
    fn label(&self) -> MessageLabel {
        match self.items().next() {
            Some(Incoming::Message(message)) => message.label(),
            _ => MessageLabel { kind: self.name(), term: 0, last_index: 0 },
        }
    }

    /// Each lane of a link keeps its order. With both in use, one connection can overtake another.
    fn lane(&self) -> Lane {
        if self.to.connection.number.is_multiple_of(2) { Lane::Control } else { Lane::Bulk }
    }
}

/// Without the bytes, because an application may encode equal values in different ways.
impl HashEncode for Packet {
    fn encode<S: Sink>(&self, sink: &mut S) {
        tagged_pair_with(
            sink,
            self.kind as u64,
            self.to.connection.number,
            self.number,
            self.payload_bytes(),
        );
    }
}

impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::from_iter(self.items().map(|item| match item {
            Incoming::Message(message) => message.to_string(),
            Incoming::Request { id, request } => {
                format!("request {id}: {}", Requested(&request, Payloads::Length))
            }
            Incoming::Reply { id, reply } => {
                format!("reply {id}: {}", Answered(&reply, Payloads::Length))
            }
            Incoming::Hello(_) => "hello".to_owned(),
            Incoming::Ping => "ping".to_owned(),
            _ => "an unknown message".to_owned(),
        }));

        match self.kind {
            Kind::Connect => parts.push(format!("connect to {}", self.to.connection.address)),
            Kind::Data if parts.is_empty() => {
                parts.push(format!("data of {} bytes", self.bytes.len()))
            }
            Kind::Data => {}
            _ => parts.push(self.name().to_owned()),
        }
        write!(f, "{} (connection {})", parts.join("; "), self.to.connection.number)
    }
}

impl fmt::Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
