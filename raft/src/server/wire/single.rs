//! One message as bytes, for the transport of a `RawNode`. `docs/without-the-driver.md` has the
//! format.
//!
//! Not here: streams, and messages in parts (`codec`).

use bytes::{Bytes, BytesMut};
use prost::Message as _;
use thiserror::Error;

use super::frame::{self, FrameError, HEADER_LEN, Kind};
use super::{MessageMirror, decode_message};
use crate::message::Message;

/// The reason why bytes are no [`Message`]. Drop them: Raft repeats lost messages.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The bytes are not one intact frame.
    #[error("{0}")]
    Damaged(String),
    /// The checksum is right, but the content is no valid message.
    #[error("{0}")]
    Invalid(String),
    /// This release does not know the version of the frame, or the kind of the message.
    #[error("found a message of a later release, expected one that this release knows")]
    Newer,
}

impl Message {
    /// Encodes the message as Protobuf after a header with a checksum. Later releases read these
    /// bytes.
    ///
    /// # Panics
    /// If the message has 4 GiB or more.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        let (mirror, mut bytes) = (MessageMirror::from(self), BytesMut::new());
        frame::encode(Kind::Message, &mut bytes, mirror.encoded_len(), |mut payload| {
            mirror.encode_raw(&mut payload)
        });
        bytes.freeze()
    }

    /// Decodes the result of one [`Self::to_bytes`]. It never panics. The checksum does not
    /// authenticate the sender.
    ///
    /// # Errors
    /// See [`DecodeError`]. A message with more than 65,536 entries is invalid.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let frame = frame::first(bytes).map_err(|error| match error {
            FrameError::Version { found, supported } if found > supported => DecodeError::Newer,
            other => DecodeError::Damaged(other.to_string()),
        })?;
        let Some((kind, payload)) =
            frame.filter(|(_, payload)| HEADER_LEN + payload.len() == bytes.len())
        else {
            return Err(DecodeError::Damaged(format!(
                "found {} bytes, expected exactly one frame",
                bytes.len()
            )));
        };

        if kind != Kind::Message {
            return Err(DecodeError::Invalid(format!(
                "found a frame of kind {}, expected a message",
                kind as u8
            )));
        }

        decode_message(payload)
            .map_err(|error| DecodeError::Invalid(error.to_string()))?
            .ok_or(DecodeError::Newer)
    }
}
