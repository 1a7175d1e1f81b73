//! Receiving: takes bytes in arbitrary pieces, and returns whole messages.
//!
//! Every input leads to a message, an error or a request for more bytes, and never to a panic. The
//! memory in use is bounded by the limits and by the number of bytes that really arrived.
//! Not here: the reaction of a connection to an error (it ends).

use bytes::{Bytes, BytesMut};

use super::{CodecError, Limits, PART_HEADER_LEN, TooLong};
use crate::message::Message;
use crate::node::request::{Reply, Request};
use crate::server::wire::frame::{Decoder, Frame, Kind};
use crate::server::wire::{self, Abilities, Hello, ReplyMirror, RequestMirror};

/// Payloads up to this length are decoded in the read buffer, and the parts that are kept are
/// copied. The log's cache counts only their length, and a shared one would keep a buffer of up to
/// 256 KiB alive. A longer payload is a large share of its buffer.
const SHORT_BYTES_MAX: usize = 128 << 10;

/// A message of this length is copied as a whole, so that its entries share one allocation.
const SHARED_BYTES_MIN: usize = 512;

/// An item that the other side has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Incoming {
    /// The handshake of the other side.
    Hello(Hello),
    /// A message between members.
    Message(Message),
    /// A message between members, of a kind that only later releases know.
    UnknownMessage,
    /// A client's request.
    Request {
        /// The client's number for it; the reply has the same.
        id: u64,
        /// The request itself.
        request: Request,
    },
    /// A reply to a client.
    Reply {
        /// The number of the request.
        id: u64,
        /// The reply itself.
        reply: Reply,
    },
    /// A sign that the other side is alive.
    Ping,
}

/// The receiving end of a connection, without the connection itself. After an error, every call
/// returns that error.
#[derive(Clone, Debug)]
pub struct Receiver {
    frames: Decoder,
    message_bytes_max: u32,
    in_flight: Option<Assembly>,
    /// The length of the longest message in parts. The next one gets as much memory, because memory
    /// that grows is copied.
    longest: usize,
    abilities: Abilities,
    failed: Option<CodecError>,
}

/// A long message of which some parts have arrived.
#[derive(Clone, Debug)]
struct Assembly {
    kind: Kind,
    parts: u32,
    bytes: BytesMut,
}

impl Receiver {
    /// A receiver at the beginning of a stream.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        let frames = Decoder::new(limits.frame_bytes_max);
        Self {
            frames,
            message_bytes_max: limits.message_bytes_max,
            in_flight: None,
            longest: 0,
            abilities: Abilities::default(),
            failed: None,
        }
    }

    /// The buffer to which the reader appends received bytes; see [`Decoder::buffer`].
    pub fn buffer(&mut self) -> &mut BytesMut {
        self.frames.buffer()
    }

    /// Returns the next item, or `None` if more bytes are needed.
    ///
    /// # Errors
    /// If the stream is invalid. Every later call returns the same error.
    #[expect(
        clippy::should_implement_trait,
        reason = "an iterator's `None` is an end; here more may follow"
    )]
    pub fn next(&mut self) -> Result<Option<Incoming>, CodecError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let taken = self.take();
        if let Err(error) = &taken {
            self.failed = Some(error.clone());
            self.in_flight = None;
        }
        taken
    }

    /// Returns whether a long message has arrived in part.
    #[must_use]
    pub fn is_assembling(&self) -> bool {
        self.in_flight.is_some()
    }

    /// The abilities of the other side, from its handshake.
    pub(in crate::server) const fn abilities(&self) -> &Abilities {
        &self.abilities
    }

    /// Checks that the stream may end here, between two messages.
    ///
    /// # Errors
    /// The earlier error, or an error that says what is incomplete.
    pub fn end(&self) -> Result<(), CodecError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        self.frames.end()?;
        self.in_flight
            .as_ref()
            .map_or(Ok(()), |assembly| Err(CodecError::CutOff { found: assembly.parts }))
    }

    fn take(&mut self) -> Result<Option<Incoming>, CodecError> {
        loop {
            if let Some(incoming) = self.frames.read_short(SHORT_BYTES_MAX, |kind, payload| {
                if kind == Kind::Message && payload.len() >= SHARED_BYTES_MIN {
                    decode(kind, Bytes::copy_from_slice(payload), &mut self.abilities)
                } else {
                    decode(kind, payload, &mut self.abilities)
                }
            })? {
                return incoming.map(Some);
            }
            let Some(Frame { kind, payload }) = self.frames.next()? else { return Ok(None) };
            let whole = match kind {
                Kind::Part | Kind::Last => self.assemble(kind, &payload)?,
                kind => Some((kind, payload)),
            };
            if let Some((kind, payload)) = whole {
                return decode(kind, payload, &mut self.abilities).map(Some);
            }
        }
    }

    /// Adds a part. The last part returns the whole message.
    fn assemble(
        &mut self,
        part: Kind,
        payload: &[u8],
    ) -> Result<Option<(Kind, Bytes)>, CodecError> {
        let (kind, ordinal, piece) = open_part(payload)?;
        let begin = || Assembly { kind, parts: 0, bytes: BytesMut::with_capacity(self.longest) };
        let assembly = self.in_flight.get_or_insert_with(begin);
        if (ordinal, kind) != (assembly.parts, assembly.kind) {
            let (expected, expected_kind) = (assembly.parts, assembly.kind);
            return Err(CodecError::UnexpectedPart {
                found: ordinal,
                found_kind: kind,
                expected,
                expected_kind,
            });
        }

        let (found, max) =
            (assembly.bytes.len() as u64 + piece.len() as u64, self.message_bytes_max);
        if found > u64::from(max) {
            return Err(TooLong { found, max }.into());
        }
        assembly.bytes.extend_from_slice(piece);
        assembly.parts += 1;
        if part == Kind::Part {
            return Ok(None);
        }

        self.longest = self.longest.max(assembly.bytes.len());
        // The log's cache may keep the bytes, and counts only their length.
        let fit = |bytes: BytesMut| {
            if bytes.len() < self.longest / 2 {
                Bytes::copy_from_slice(&bytes)
            } else {
                bytes.freeze()
            }
        };
        Ok(self.in_flight.take().map(|assembly| (assembly.kind, fit(assembly.bytes))))
    }
}

fn open_part(payload: &[u8]) -> Result<(Kind, u32, &[u8]), CodecError> {
    let invalid = |found_kind| CodecError::InvalidPart { found_kind, found: payload.len() };
    let ([ordinal @ .., number], piece) =
        payload.split_first_chunk::<PART_HEADER_LEN>().ok_or(invalid(0))?;
    match Kind::of_number(*number) {
        // With empty pieces, a sender could send any number of parts without reaching the length
        // limit.
        Some(kind @ (Kind::Message | Kind::Request | Kind::Reply)) if !piece.is_empty() => {
            Ok((kind, u32::from_le_bytes(*ordinal), piece))
        }
        _ => Err(invalid(*number)),
    }
}

fn decode(
    kind: Kind,
    payload: impl wire::Payload,
    abilities: &mut Abilities,
) -> Result<Incoming, CodecError> {
    Ok(match kind {
        Kind::Hello => {
            let hello;
            (hello, *abilities) = wire::decode_hello(payload)?;
            Incoming::Hello(hello)
        }
        Kind::Message => {
            wire::decode_message(payload)?.map_or(Incoming::UnknownMessage, Incoming::Message)
        }
        Kind::Request => {
            let (id, request) = wire::decode::<RequestMirror, _>(payload)?;
            Incoming::Request { id, request }
        }
        Kind::Reply => {
            let (id, reply) = wire::decode::<ReplyMirror, _>(payload)?;
            Incoming::Reply { id, reply }
        }
        Kind::Ping => {
            wire::decode_ping(payload)?;
            Incoming::Ping
        }
        // Never reached: parts are assembled before, and `open_part` refuses a part inside of a
        // part.
        Kind::Part | Kind::Last => {
            return Err(CodecError::InvalidPart {
                found_kind: kind as u8,
                found: payload.remaining(),
            });
        }
    })
}

/// All items that a connection receives before its stream ends, and the state at that end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heard {
    /// The items, in order.
    pub incoming: Vec<Incoming>,
    /// `Ok` if the stream ended between two messages.
    pub end: Result<(), CodecError>,
}

impl Heard {
    /// Feeds a receiver as a connection would: piece by piece, each as a read returned it.
    ///
    /// ```
    /// use squall_raft::server::codec::{Heard, Limits};
    ///
    /// let heard = Heard::from_pieces(Limits::default(), [&b"GET / HT"[..], b"TP/1.1"]);
    /// assert_eq!(heard.end.unwrap_err().kind(), "frame-magic");
    /// ```
    #[must_use]
    pub fn from_pieces<'a>(limits: Limits, pieces: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut receiver = Receiver::new(limits);
        let mut incoming = Vec::new();
        for piece in pieces {
            receiver.buffer().extend_from_slice(piece);
            loop {
                match receiver.next() {
                    Ok(Some(said)) => incoming.push(said),
                    Ok(None) => break,
                    Err(error) => return Self { incoming, end: Err(error) },
                }
            }
        }
        Self { incoming, end: receiver.end() }
    }
}
