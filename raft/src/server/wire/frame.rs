//! Frames: pieces of a byte stream. Damage to a frame is detected at once.
//!
//! ```text
//!  0     2         3      4                8            12
//!  | Sq  | version | kind | payload length | checksum   | payload ..
//!  |  2  |    1    |   1  |     u32 LE     |   u32 LE   |
//! ```
//!
//! The checksum is CRC32C of the eight bytes before it and of the payload, so a flipped bit
//! anywhere in a frame is detected. TCP's own checksum is too weak to rely on, and damage that it
//! misses would be replicated.
//!
//! A payload is returned as a part of the receive buffer, and never copied.
//!
//! Not here: the meaning of payloads (`wire`), and how frames form a message (`codec`, read next).

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

use crate::checksum::{crc32c, crc32c_append};

/// The version of the frame layout in this release.
pub const VERSION: u8 = 1;

/// Bytes before the payload.
pub const HEADER_LEN: usize = 12;

pub(in crate::server) const MAGIC: [u8; 2] = *b"Sq";

/// Bytes of the header that the checksum covers. The checksum follows them.
const COVERED_LEN: usize = 8;

/// The free space that the buffer gets when it has too little.
const ROOM_BYTES: usize = 16 << 10;

/// The room after a read has filled the buffer. Requests that are read together share one sync.
const BUSY_ROOM_BYTES: usize = 64 << 10;

/// The room for reading within a long message, whose parts do not keep the memory alive. So a
/// snapshot needs few calls.
const LONG_ROOM_BYTES: usize = 256 << 10;

/// Less free space than this is too little. It is far below [`ROOM_BYTES`], because returned
/// payloads may keep the old memory alive. New memory for each small frame would keep 16 KiB alive
/// per frame.
const ROOM_BYTES_MIN: usize = 2 << 10;

/// The kind of a frame's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Kind {
    /// A handshake, the first frame of a connection.
    Hello = 1,
    /// A message between members.
    Message = 2,
    /// A part of a message that is longer than a frame. More parts follow.
    Part = 3,
    /// The last part.
    Last = 4,
    /// A client's request.
    Request = 5,
    /// A reply to a client.
    Reply = 6,
    /// Shows that a silent connection is alive.
    Ping = 7,
}

impl Kind {
    /// Every kind.
    pub const ALL: [Self; 7] = [
        Self::Hello,
        Self::Message,
        Self::Part,
        Self::Last,
        Self::Request,
        Self::Reply,
        Self::Ping,
    ];

    /// The kind with this number, if there is one.
    #[must_use]
    pub fn of_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind as u8 == number)
    }
}

/// One intact frame of the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The kind of the payload.
    pub kind: Kind,
    /// The payload. It shares the memory of the receive buffer.
    pub payload: Bytes,
}

/// The stream is not a valid sequence of frames. Nothing after the error can be trusted, so the
/// connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum FrameError {
    /// The other side speaks another protocol.
    #[error("frame magic: found {found:02x?}, expected {MAGIC:02x?}")]
    Magic {
        /// The first two bytes.
        found: [u8; 2],
    },
    /// The other side uses another version, perhaps of a later release.
    #[error("frame version: found {found}, expected {supported}")]
    Version {
        /// The other side's version.
        found: u8,
        /// Our version.
        supported: u8,
    },
    /// No kind has this number.
    #[error("frame kind: found {found}, expected 1 to 7")]
    Kind {
        /// The number.
        found: u8,
    },
    /// The payload would exceed the limit. Nothing was allocated for it.
    #[error("frame payload: found {found} bytes, expected at most {max}")]
    TooLong {
        /// The length in the header, in bytes.
        found: u32,
        /// The limit in bytes.
        max: u32,
    },
    /// Some bits were flipped on the way.
    #[error("frame checksum: found {found:08x}, expected {expected:08x}")]
    Checksum {
        /// The checksum in the header.
        found: u32,
        /// The checksum of the received bytes.
        expected: u32,
    },
    /// The stream ended inside of a frame.
    #[error(
        "end of the stream inside of a frame: found {found} bytes, expected at least {expected}"
    )]
    CutOff {
        /// Bytes of the frame that arrived.
        found: usize,
        /// The least number of bytes that the frame has.
        expected: usize,
    },
}

impl FrameError {
    /// The name of the kind, for counters.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Magic { .. } => "frame-magic",
            Self::Version { .. } => "frame-version",
            Self::Kind { .. } => "frame-kind",
            Self::TooLong { .. } => "frame-too-long",
            Self::Checksum { .. } => "frame-checksum",
            Self::CutOff { .. } => "frame-cut-off",
        }
    }
}

/// Appends a frame to `into`. The function `payload` gets the payload's bytes, all zero, and writes
/// them in place. So they are not copied again.
///
/// # Panics
/// If the payload is longer than `u32::MAX` bytes. Senders have smaller limits.
///
/// ```
/// use bytes::BytesMut;
/// use squall_raft::server::frame::{Decoder, HEADER_LEN, Kind, encode};
///
/// let mut decoder = Decoder::new(1_024);
/// encode(Kind::Ping, decoder.buffer(), 3, |payload| payload.copy_from_slice(b"abc"));
/// let frame = decoder.next().unwrap().unwrap();
/// assert_eq!((frame.kind, &frame.payload[..]), (Kind::Ping, &b"abc"[..]));
/// assert_eq!(decoder.next(), Ok(None));
/// ```
pub fn encode(
    kind: Kind,
    into: &mut BytesMut,
    payload_len: usize,
    payload: impl FnOnce(&mut [u8]),
) {
    let len = u32::try_from(payload_len).expect("senders limit payloads to far less than 4 GiB");
    let start = into.len();
    into.resize(start + HEADER_LEN + payload_len, 0);
    let (header, bytes) = into[start..].split_at_mut(HEADER_LEN);
    payload(bytes);
    header[..4].copy_from_slice(&[MAGIC[0], MAGIC[1], VERSION, kind as u8]);
    header[4..COVERED_LEN].copy_from_slice(&len.to_le_bytes());
    let checksum = checksum(header, bytes);
    header[COVERED_LEN..].copy_from_slice(&checksum.to_le_bytes());
}

/// The kind and the payload of the frame with which these bytes begin; `None` if it is incomplete.
pub(super) fn first(bytes: &[u8]) -> Result<Option<(Kind, &[u8])>, FrameError> {
    Ok(Decoder::new(u32::MAX).look(bytes)?.map(|(kind, len)| (kind, &bytes[HEADER_LEN..][..len])))
}

fn checksum(header: &[u8], payload: &[u8]) -> u32 {
    crc32c_append(crc32c(&header[..COVERED_LEN]), payload)
}

/// Splits a stream that arrives in arbitrary pieces into frames.
///
/// After an error, every call returns that error, because the decoder no longer knows where a frame
/// begins.
#[derive(Clone, Debug)]
pub struct Decoder {
    received: BytesMut,
    /// True after a part of a message, if another one follows.
    is_within_message: bool,
    payload_bytes_max: u32,
    failed: Option<FrameError>,
}

impl Decoder {
    /// A decoder at the beginning of a stream. A frame with a longer payload is refused as soon as
    /// its header has arrived.
    #[must_use]
    pub fn new(payload_bytes_max: u32) -> Self {
        Self {
            received: BytesMut::new(),
            is_within_message: false,
            payload_bytes_max,
            failed: None,
        }
    }

    /// The buffer to which the reader appends received bytes.
    ///
    /// It has free space for the rest of the frame in flight, and always for a few small frames. So
    /// a reader that fills the spare capacity reads a frame with few calls.
    pub fn buffer(&mut self) -> &mut BytesMut {
        let rest = self.frame_len().saturating_sub(self.received.len());
        // An empty buffer begins anew, so that its end does not cut the next batch in two.
        if self.received.is_empty() {
            _ = self.received.try_reclaim(self.received.capacity() + 1);
        }

        let free = self.received.capacity() - self.received.len();
        if free < rest.max(ROOM_BYTES_MIN) {
            let room = if self.is_within_message {
                LONG_ROOM_BYTES
            } else if free == 0 && !self.received.is_empty() {
                BUSY_ROOM_BYTES
            } else {
                ROOM_BYTES
            };
            self.received.reserve(rest.max(room));
        }
        &mut self.received
    }

    /// Returns the next frame, or `None` if more bytes are needed.
    ///
    /// # Errors
    /// If the stream is invalid. Every later call returns the same error.
    #[expect(
        clippy::should_implement_trait,
        reason = "an iterator's `None` is an end; here more may follow"
    )]
    pub fn next(&mut self) -> Result<Option<Frame>, FrameError> {
        let Some((kind, payload_len)) = self.ready()? else { return Ok(None) };
        self.received.advance(HEADER_LEN);
        self.is_within_message = kind == Kind::Part;
        Ok(Some(Frame { kind, payload: self.received.split_to(payload_len).freeze() }))
    }

    /// Reads the next frame in place, if it is complete, is no part, and has a payload of at most
    /// `len_max` bytes. Then nothing shares the buffer, and it can be used again.
    ///
    /// # Errors
    /// The same as of [`Self::next`].
    pub(super) fn read_short<R>(
        &mut self,
        len_max: usize,
        read: impl FnOnce(Kind, &[u8]) -> R,
    ) -> Result<Option<R>, FrameError> {
        let announced =
            self.received.first_chunk::<HEADER_LEN>().and_then(|header| self.check(header).ok());
        if announced
            .is_none_or(|(kind, len)| len > len_max || matches!(kind, Kind::Part | Kind::Last))
        {
            return Ok(None);
        }
        let Some((kind, payload_len)) = self.ready()? else { return Ok(None) };
        let whole = HEADER_LEN + payload_len;
        let read = read(kind, &self.received[HEADER_LEN..whole]);
        self.received.advance(whole);
        Ok(Some(read))
    }

    /// Kind and payload length of the next frame, if it is complete.
    fn ready(&mut self) -> Result<Option<(Kind, usize)>, FrameError> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        self.look(&self.received).inspect_err(|error| self.failed = Some(*error))
    }

    /// Checks that the stream may end here, between two frames.
    ///
    /// # Errors
    /// The earlier error, or an error that says that a frame is incomplete.
    pub fn end(&self) -> Result<(), FrameError> {
        match self.failed {
            Some(error) => Err(error),
            None if self.received.is_empty() => Ok(()),
            None => {
                Err(FrameError::CutOff { found: self.received.len(), expected: self.frame_len() })
            }
        }
    }

    fn look(&self, received: &[u8]) -> Result<Option<(Kind, usize)>, FrameError> {
        let Some((header, rest)) = received.split_first_chunk::<HEADER_LEN>() else {
            return Ok(None);
        };
        let (kind, payload_len) = self.check(header)?;
        let Some(payload) = rest.get(..payload_len) else { return Ok(None) };
        let (found, expected) = (u32_at(header, COVERED_LEN), checksum(header, payload));
        if found != expected {
            return Err(FrameError::Checksum { found, expected });
        }
        Ok(Some((kind, payload_len)))
    }

    /// Checks the header alone. The version comes before the other fields, because they mean
    /// something else in another version.
    fn check(&self, header: &[u8; HEADER_LEN]) -> Result<(Kind, usize), FrameError> {
        let found = [header[0], header[1]];
        if found != MAGIC {
            return Err(FrameError::Magic { found });
        }
        if header[2] != VERSION {
            return Err(FrameError::Version { found: header[2], supported: VERSION });
        }
        let kind = Kind::of_number(header[3]).ok_or(FrameError::Kind { found: header[3] })?;
        let (found, max) = (u32_at(header, 4), self.payload_bytes_max);
        if found > max {
            return Err(FrameError::TooLong { found, max });
        }
        Ok((kind, found as usize))
    }

    /// The length of the frame in flight, as far as it is known and allowed.
    fn frame_len(&self) -> usize {
        match self.received.first_chunk::<HEADER_LEN>().map(|header| self.check(header)) {
            Some(Ok((_, payload_len))) => HEADER_LEN + payload_len,
            Some(Err(_)) | None => HEADER_LEN,
        }
    }
}

fn u32_at(header: &[u8; HEADER_LEN], at: usize) -> u32 {
    u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
}
