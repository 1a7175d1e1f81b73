//! Sending: a message becomes one frame, or several parts.
//!
//! Not here: putting parts together again (`receiver`, read next).

use bytes::{BufMut, Bytes, BytesMut};

use super::{Limits, PART_HEADER_LEN, TooLong};
use crate::message::Message;
use crate::node::request::{Reply, Request};
use crate::server::wire::frame::{self, Kind};
use crate::server::wire::{MessageMirror, ReplyMirror, RequestMirror};

/// An encoded message that is sent frame by frame, so that a writer can send control messages in
/// between.
///
/// ```
/// use bytes::{Bytes, BytesMut};
/// use squall_raft::node::request::Request;
/// use squall_raft::server::codec::{Incoming, Limits, Parts, Receiver, encode_ping};
///
/// let limits = Limits::default();
/// let request = Request::Query { query: Bytes::from(vec![7; 20_000]) };
/// let mut parts = Parts::of_request(1, &request, &limits).unwrap();
/// let mut receiver = Receiver::new(limits);
/// assert!(parts.next_into(receiver.buffer()), "two frames");
/// encode_ping(receiver.buffer());
/// assert!(!parts.next_into(receiver.buffer()));
/// assert_eq!(receiver.next(), Ok(Some(Incoming::Ping)), "it does not wait for the second");
/// assert_eq!(receiver.next(), Ok(Some(Incoming::Request { id: 1, request })));
/// ```
#[derive(Clone, Debug)]
pub struct Parts {
    kind: Kind,
    rest: Bytes,
    /// The next part's number, or `None` if everything fits in one frame of its own kind.
    ordinal: Option<u32>,
    piece_bytes: usize,
}

impl Parts {
    /// Encodes a message.
    ///
    /// # Errors
    /// If it is too long.
    pub fn new(message: &Message, limits: &Limits) -> Result<Self, TooLong> {
        Self::of(Kind::Message, &MessageMirror::from(message), limits)
    }

    /// Encodes a client's request.
    ///
    /// # Errors
    /// If it is too long.
    pub fn of_request(id: u64, request: &Request, limits: &Limits) -> Result<Self, TooLong> {
        Self::of(Kind::Request, &RequestMirror::new(id, request), limits)
    }

    /// Encodes a reply.
    ///
    /// # Errors
    /// If it is too long.
    pub fn of_reply(id: u64, reply: &Reply, limits: &Limits) -> Result<Self, TooLong> {
        Self::of(Kind::Reply, &ReplyMirror::new(id, reply), limits)
    }

    fn of(kind: Kind, mirror: &impl prost::Message, limits: &Limits) -> Result<Self, TooLong> {
        let len = checked_len(mirror, limits)?;
        let mut encoded = BytesMut::zeroed(len);
        mirror.encode_raw(&mut &mut encoded[..]);
        let fits = len <= limits.part_bytes as usize;
        // At least one byte per part, so that absurd limits make sending slow and not endless.
        let piece_bytes = (limits.part_bytes as usize).saturating_sub(PART_HEADER_LEN).max(1);
        Ok(Self { kind, rest: encoded.freeze(), ordinal: (!fits).then_some(0), piece_bytes })
    }

    /// Appends the next frame to `into`, and returns whether more follow. After the last frame it
    /// appends nothing.
    pub fn next_into(&mut self, into: &mut BytesMut) -> bool {
        let (kind, ordinal) = match self.ordinal {
            None => {
                self.put_whole(into);
                return false;
            }
            Some(ordinal) if self.rest.len() > self.piece_bytes => (Kind::Part, ordinal),
            Some(_) if self.rest.is_empty() => return false,
            Some(ordinal) => (Kind::Last, ordinal),
        };

        let piece = self.rest.split_to(self.piece_bytes.min(self.rest.len()));
        frame::encode(kind, into, PART_HEADER_LEN + piece.len(), |mut payload| {
            payload.put_u32_le(ordinal);
            payload.put_u8(self.kind as u8);
            payload.put_slice(&piece);
        });
        self.ordinal = Some(ordinal + 1);
        kind == Kind::Part
    }

    fn put_whole(&mut self, into: &mut BytesMut) {
        let payload = std::mem::take(&mut self.rest);
        if !payload.is_empty() {
            frame::encode(self.kind, into, payload.len(), |into| into.copy_from_slice(&payload));
        }
    }
}

/// Encodes all frames at once. A single frame is encoded in place, without a second copy.
pub(super) fn encode_whole(
    kind: Kind,
    mirror: &impl prost::Message,
    limits: &Limits,
    into: &mut BytesMut,
) -> Result<(), TooLong> {
    let len = checked_len(mirror, limits)?;
    if len <= limits.part_bytes as usize {
        put_frame(kind, mirror, len, into);
        return Ok(());
    }
    let mut parts = Parts::of(kind, mirror, limits)?;
    while parts.next_into(into) {}
    Ok(())
}

pub(super) fn encode_frame(kind: Kind, mirror: &impl prost::Message, into: &mut BytesMut) {
    put_frame(kind, mirror, mirror.encoded_len(), into);
}

/// Encodes into a slice, because a buffer that can grow checks its capacity at every byte.
fn put_frame(kind: Kind, mirror: &impl prost::Message, len: usize, into: &mut BytesMut) {
    frame::encode(kind, into, len, |mut payload| mirror.encode_raw(&mut payload));
}

fn checked_len(mirror: &impl prost::Message, limits: &Limits) -> Result<usize, TooLong> {
    let (len, max) = (mirror.encoded_len(), limits.message_bytes_max);
    if len > max as usize { Err(TooLong { found: len as u64, max }) } else { Ok(len) }
}
