//! Encodes messages into bytes and decodes them, for the writer and the reader of a connection.
//!
//! A message that fits in [`Limits::part_bytes`] travels in one frame of its own kind. A longer one
//! travels in several frames of kind `Part` and a final `Last`. Other frames may stand between
//! them, so a megabyte of entries delays a heartbeat by at most one part. At most one long message
//! is in flight per direction.
//!
//! ```text
//!  payload of a part:   0         4      5
//!                       | ordinal | kind | piece ..
//!                       | u32 LE  |  1   |            kind: of the whole; ordinal: 0, 1, 2 ..
//! ```
//!
//! The total length is not announced, because the receiver could only trust it.
//!
//! Not here: sockets, and which side may send which message when. Read next: `parts`, then
//! `receiver`.

mod parts;

mod receiver;

use bytes::BytesMut;
pub use parts::Parts;
pub use receiver::{Heard, Incoming, Receiver};
use thiserror::Error;

use super::frame::{self, FrameError, Kind};
use super::{
    Abilities, ENTRIES_MAX, ENTRY_BYTES, ENVELOPE_BYTES, Hello, HelloMirror, Introduction,
    MessageMirror, ReplyMirror, RequestMirror, WireError,
};
pub use super::{KINDS, KINDS_AT_FIRST};
#[doc(hidden)]
pub use super::{
    KINDS_WITH_CHANGES, KINDS_WITH_DETAILS, KINDS_WITH_GREETINGS, KINDS_WITH_WITNESSES,
};
use crate::config::{self, ConfigError};
use crate::entry::Payload;
use crate::message::{Carried, Message};
use crate::node::request::{Reply, Request};

/// Bytes of a part before its piece: ordinal and kind.
const PART_HEADER_LEN: usize = 5;

/// The minimum of [`Limits::part_bytes`].
pub const PART_BYTES_MIN: u32 = 256;

const _: () = assert!(
    PART_BYTES_MIN as u64 >= ENVELOPE_BYTES,
    "every message without entries fits in a frame"
);

/// Upper bounds on the sizes that are sent and accepted. The limits of two members may differ, as
/// long as each accepts what the other sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Longest payload of a frame that is accepted. Default 64 KiB.
    pub frame_bytes_max: u32,
    /// Longest message, request or reply, sent or accepted. Default 16 MiB.
    pub message_bytes_max: u32,
    /// Longest payload of a frame that is sent. A heartbeat may have to wait for one such frame.
    /// Default 16 KiB.
    pub part_bytes: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self { frame_bytes_max: 64 << 10, message_bytes_max: 16 << 20, part_bytes: 16 << 10 }
    }
}

impl Limits {
    /// Checks the relations between the limits.
    ///
    /// # Errors
    /// Names the first field that breaks one.
    pub fn validate(&self) -> Result<(), ConfigError> {
        require(self.part_bytes >= PART_BYTES_MIN, "codec.part_bytes", self.part_bytes, || {
            format!("at least {PART_BYTES_MIN}, so that a control message has no parts")
        })?;
        require(
            self.frame_bytes_max >= self.part_bytes,
            "codec.frame_bytes_max",
            self.frame_bytes_max,
            || format!("at least the length of a part, {} bytes", self.part_bytes),
        )?;
        require(
            self.message_bytes_max >= self.part_bytes,
            "codec.message_bytes_max",
            self.message_bytes_max,
            || format!("at least the length of a part, {} bytes", self.part_bytes),
        )?;
        require(
            self.message_bytes_max <= 1 << 30,
            "codec.message_bytes_max",
            self.message_bytes_max,
            || "at most 1 GiB".into(),
        )
    }

    /// Checks that an engine with these limits creates only appends and commands that can be sent.
    ///
    /// # Errors
    /// Names the codec's field that is too small, or the engine's field that is too large.
    ///
    /// ```
    /// use squall_raft::config;
    /// use squall_raft::server::codec::Limits;
    ///
    /// let limits = Limits::default();
    /// assert!(limits.carry(&config::Limits::default()).is_ok());
    /// let large = config::Limits { append_bytes_max: 1 << 30, ..config::Limits::default() };
    /// assert_eq!(limits.carry(&large).unwrap_err().field, "codec.message_bytes_max");
    /// ```
    pub fn carry(&self, engine: &config::Limits) -> Result<(), ConfigError> {
        let entries = engine.append_entries_max;
        require(entries as usize <= ENTRIES_MAX, "limits.append_entries_max", entries, || {
            format!("at most {ENTRIES_MAX}")
        })?;
        let payload_bytes = engine.append_bytes_max.max(engine.command_bytes_max);
        let needed =
            payload_bytes.saturating_add(ENTRY_BYTES * u64::from(entries) + ENVELOPE_BYTES);
        require(
            u64::from(self.message_bytes_max) >= needed,
            "codec.message_bytes_max",
            self.message_bytes_max,
            || format!("at least the longest append, {needed} bytes"),
        )
    }
}

fn require(
    holds: bool,
    field: &'static str,
    found: u32,
    expected: impl FnOnce() -> String,
) -> Result<(), ConfigError> {
    if holds {
        Ok(())
    } else {
        Err(ConfigError { field, found: found.into(), expected: expected() })
    }
}

/// A message is longer than [`Limits::message_bytes_max`]. Such a message is neither sent nor
/// accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("message: found {found} bytes, expected at most {max}")]
pub struct TooLong {
    /// The message's length so far, in bytes.
    pub found: u64,
    /// The limit in bytes.
    pub max: u32,
}

/// A violation of the protocol by the other side. It ends the connection.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CodecError {
    /// The stream is not a valid sequence of frames.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A payload is intact, but not a valid value of its frame's kind.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// A part is not the next one, or belongs to another kind of message than the parts before it.
    #[error(
        "part: found number {found} of a {found_kind:?}, expected number {expected} of a \
         {expected_kind:?}"
    )]
    UnexpectedPart {
        /// The part's ordinal.
        found: u32,
        /// The kind of the message that the part belongs to.
        found_kind: Kind,
        /// The ordinal of the next part.
        expected: u32,
        /// The kind of the message in flight, or the part's own kind if there is none.
        expected_kind: Kind,
    },
    /// A part has no content, or belongs to a kind that is never sent in parts.
    #[error(
        "part of {found_kind}: found {found} bytes, expected a piece of a message, request or reply"
    )]
    InvalidPart {
        /// The kind of the whole, as the part says.
        found_kind: u8,
        /// The part's length in bytes.
        found: usize,
    },
    /// The parts together are longer than the limit.
    #[error(transparent)]
    TooLong(#[from] TooLong),
    /// The stream ended between two parts.
    #[error("end of the stream inside of a message: found {found} parts, expected more")]
    CutOff {
        /// Parts that arrived.
        found: u32,
    },
}

impl CodecError {
    /// The name of the kind, for counters.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Frame(error) => error.kind(),
            Self::Wire(error) => error.kind(),
            Self::UnexpectedPart { .. } => "unexpected-part",
            Self::InvalidPart { .. } => "invalid-part",
            Self::TooLong(_) => "too-long",
            Self::CutOff { .. } => "cut-off",
        }
    }
}

/// Returns whether a message certainly fits in one frame. Any other one is sent as [`Parts`], which
/// allow other frames in between.
#[must_use]
pub fn fits_a_frame(message: &Message, limits: &Limits) -> bool {
    let (is_plain, entries) = match message.body.carried() {
        Carried::Nothing => return true,
        Carried::Command(_) => (true, 0),
        // The payload does not tell how long the encoded configuration is.
        Carried::Entries(entries) => (
            entries.iter().all(|entry| !matches!(entry.payload, Payload::Configuration(_))),
            entries.len(),
        ),
    };
    is_plain
        && message.payload_bytes() + ENTRY_BYTES * entries as u64 + ENVELOPE_BYTES
            <= u64::from(limits.part_bytes)
}

/// Appends a whole message to `into`, in one frame if it fits.
///
/// For a long message, [`Parts`] allows other frames in between.
///
/// # Errors
/// If the message is too long. Then `into` is unchanged.
///
/// ```
/// use squall_raft::message::{Body, Envelope, Message};
/// use squall_raft::server::codec::{Incoming, Limits, Receiver, encode_message};
/// use squall_raft::types::{LogIndex, Term};
///
/// let envelope = Envelope { term: Term(3), ..Envelope::default() };
/// let message = Message { envelope, body: Body::Heartbeat { commit: LogIndex(7) } };
/// let limits = Limits::default();
/// let mut receiver = Receiver::new(limits);
/// encode_message(&message, &limits, receiver.buffer()).unwrap();
/// assert_eq!(receiver.next(), Ok(Some(Incoming::Message(message))));
/// ```
pub fn encode_message(
    message: &Message,
    limits: &Limits,
    into: &mut BytesMut,
) -> Result<(), TooLong> {
    parts::encode_whole(Kind::Message, &MessageMirror::from(message), limits, into)
}

/// Appends a client's request to `into`.
///
/// # Errors
/// If the request is too long. Then `into` is unchanged.
pub fn encode_request(
    id: u64,
    request: &Request,
    limits: &Limits,
    into: &mut BytesMut,
) -> Result<(), TooLong> {
    parts::encode_whole(Kind::Request, &RequestMirror::new(id, request), limits, into)
}

/// Appends the reply to the request with this id to `into`.
///
/// # Errors
/// If the reply is too long. Then `into` is unchanged.
pub fn encode_reply(
    id: u64,
    reply: &Reply,
    limits: &Limits,
    into: &mut BytesMut,
) -> Result<(), TooLong> {
    parts::encode_whole(Kind::Reply, &ReplyMirror::new(id, reply), limits, into)
}

/// Appends a handshake to `into`. It fits in any frame.
pub fn encode_hello(hello: &Hello, into: &mut BytesMut) {
    parts::encode_frame(Kind::Hello, &HelloMirror::from(hello), into);
}

/// Like [`encode_hello`], with the abilities of the sender. The first release does not send them.
pub(in crate::server) fn encode_hello_with(
    abilities: Abilities,
    hello: &Hello,
    into: &mut BytesMut,
) {
    let Abilities { answers_pings, kinds, are_members, address, told, reads_second_format } =
        abilities;
    let mut mirror = HelloMirror::from(hello);
    mirror.address = address;
    mirror.reads_second_format = reads_second_format.then_some(true);
    mirror.answers_pings = answers_pings.then_some(true);
    mirror.told = Some(told).filter(|told| *told != Introduction::default());
    mirror.kinds = Some(kinds).filter(|kinds| *kinds > KINDS_AT_FIRST);
    mirror.are_members = (are_members && kinds >= KINDS_WITH_GREETINGS).then_some(true);
    parts::encode_frame(Kind::Hello, &mirror, into);
}

/// Like [`encode_hello`], for a client of this release.
pub(in crate::server) fn encode_client_hello(
    hello: &Hello,
    is_privileged: bool,
    into: &mut BytesMut,
) {
    let told = Introduction { is_privileged, ..Introduction::default() };
    encode_hello_with(
        Abilities { reads_second_format: true, told, ..Abilities::default() },
        hello,
        into,
    );
}

/// Like [`encode_hello`], for a member that answers the client's pings.
pub fn encode_welcome(hello: &Hello, into: &mut BytesMut) {
    encode_hello_with(Abilities { answers_pings: true, ..Abilities::default() }, hello, into);
}

/// Appends a ping to `into`.
pub fn encode_ping(into: &mut BytesMut) {
    frame::encode(Kind::Ping, into, 0, |_| {});
}
