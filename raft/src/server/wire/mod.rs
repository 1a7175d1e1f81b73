//! Payloads: the encoding of values as bytes. The format is Protobuf, declared only in Rust.
//! [`frame`] and [`codec`] put them into a stream.
//!
//! Private mirror types have the structure of the bytes. `TryFrom` is the only way from them to the
//! engine's types, and it accepts only valid values. No field is missing or out of range, entries
//! follow each other, and a configuration is valid. Checks that depend on a node's state are made
//! later, by the node.
//!
//! | rule of the format | because |
//! | --- | --- |
//! | numbers of 32 bits are encoded as 64 | the decoder truncates narrower ones without an error |
//! | every field has presence, zeros are written | a missing field can be told from a zero |
//! | unknown fields are skipped | a later release may add some |
//! | an unknown alternative counts as missing; a message of an unknown kind is skipped | a later release must not be misunderstood |
//! | tags are never reused | releases of different age talk to each other |
//!
//! Long byte strings share the memory of an owned payload and keep it alive. All others are copied.
//! Not here: frames (`frame`); the encoding that traces fold ([`crate::hash_encoding`]).
//! Read next: `message`.

pub mod frame;

pub mod codec;

mod message;

mod single;

mod client;

mod hello;

mod status;

mod scan;

use bytes::{Buf, Bytes};
pub(super) use client::{ReplyMirror, RequestMirror};
pub use hello::Hello;
pub(super) use hello::{Abilities, HelloMirror, Introduction, decode_hello};
pub use message::{
    ENTRIES_MAX, ENTRY_BYTES, ENVELOPE_BYTES, KINDS, KINDS_AT_FIRST, KINDS_WITH_CHANGES,
    KINDS_WITH_DETAILS, KINDS_WITH_GREETINGS, KINDS_WITH_WITNESSES, MEMBERS_MAX,
};
pub(super) use message::{MessageMirror, decode_message, kind_of};
use prost::Message as _;
pub use single::DecodeError;
use thiserror::Error;

/// A payload does not match the kind of its frame. The bytes arrived as they were sent. So the
/// sender has an error, or its release is incompatible with ours.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    /// The payload is not Protobuf.
    #[error("malformed payload: {0}")]
    Malformed(String),
    /// A required field is missing.
    #[error("{field}: found nothing, expected a value")]
    Missing {
        /// The field, as a path.
        field: &'static str,
    },
    /// A field is out of range, or does not fit the others.
    #[error("{field}: found {found}, expected {expected}")]
    Invalid {
        /// The field, as a path.
        field: &'static str,
        /// Its value, or its number of values.
        found: u64,
        /// The valid values.
        expected: String,
    },
}

impl WireError {
    /// The name of the kind, for counters.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Malformed(_) => "wire-malformed",
            Self::Missing { .. } => "wire-missing",
            Self::Invalid { .. } => "wire-invalid",
        }
    }
}

impl From<prost::DecodeError> for WireError {
    fn from(error: prost::DecodeError) -> Self {
        Self::Malformed(error.to_string())
    }
}

/// An alternative without content. Fields may be added to it.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(super) struct Nothing {}

/// Decodes a payload into its mirror, and converts the mirror into a value.
pub(super) fn decode<Mirror, Value>(payload: impl Payload) -> Result<Value, WireError>
where
    Mirror: prost::Message + Default,
    Value: TryFrom<Mirror, Error = WireError>,
{
    Value::try_from(Mirror::decode(payload)?)
}

/// A payload to decode. The kept parts of a borrowed payload are copied, and those of an owned one
/// are shared.
pub(super) trait Payload: Buf + AsRef<[u8]> + Clone {}

impl<P: Buf + AsRef<[u8]> + Clone> Payload for P {}

/// Checks a ping. It has no content, but must be valid Protobuf all the same.
pub(super) fn decode_ping(payload: impl Buf) -> Result<(), WireError> {
    Nothing::decode(payload)?;
    Ok(())
}

fn present<T>(field: &'static str, value: Option<T>) -> Result<T, WireError> {
    value.ok_or(WireError::Missing { field })
}

fn narrow(field: &'static str, value: Option<u64>) -> Result<u32, WireError> {
    let found = present(field, value)?;
    u32::try_from(found).map_err(|_| invalid(field, found, format!("at most {}", u32::MAX)))
}

fn invalid(field: &'static str, found: u64, expected: impl Into<String>) -> WireError {
    WireError::Invalid { field, found, expected: expected.into() }
}

/// A payload that is shorter than this is copied out of the receive buffer.
const COPIED_BYTES_MAX: usize = 1_024;

/// Returns a payload that may be kept for long. A short one is copied, unless it has its own memory
/// already. Otherwise one command would keep the whole receive buffer alive.
fn own(payload: Bytes) -> Bytes {
    if payload.len() < COPIED_BYTES_MAX && !payload.is_unique() {
        Bytes::copy_from_slice(&payload)
    } else {
        payload
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_payload_keeps_the_receive_buffer_alive() {
        let buffer = Bytes::from(vec![7; 4 * COPIED_BYTES_MAX]);
        let shares = |len: usize| own(buffer.slice(..len)).as_ptr() == buffer.as_ptr();
        assert_eq!([1, COPIED_BYTES_MAX - 1, COPIED_BYTES_MAX].map(shares), [false, false, true]);
    }
}
