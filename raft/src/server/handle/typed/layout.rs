//! The bytes around the values of a [`Machine`].
//!
//! ```text
//!  a command or query:   4 bytes CRC-32C of the name | 4 bytes version | the value
//!  an answer:            0 | the value,  or  1 | the reason why there is none
//!  a snapshot:           a first part with that beginning and 8 bytes of digest; further parts with the state
//!  one in pieces:        the same first part and a byte 1; each further part is one piece
//! ```
//!
//! Numbers are little-endian. Commands and snapshots stay on disks, so this layout never changes.
//! Not here: the bytes of a value (`handle/encoding`).

use std::any::TypeId;

use bytes::Bytes;

use super::type_name::{former_name_of, name_of};
use crate::checksum::crc32c;
use crate::server::handle::Machine;
use crate::server::handle::encoding::skipped::skipped_field;
use crate::server::handle::encoding::{
    Format, decode, decode_command, encode, encode_as, encoded_len,
};
use crate::server::handle::survey::Level;

/// Most commands fit in this many bytes, so their buffer need not grow. It lives only as long as
/// the call.
const COMMAND_CAPACITY: usize = 512;

/// The same for an answer, which its session keeps for longer.
const ANSWER_CAPACITY: usize = 24;

/// The answer `()`. Its null would otherwise be decoded on trial for each command.
const UNIT_ANSWER: &[u8] = &[0, 0xf6];

/// The beginning of a command or a snapshot.
pub fn stamp(name: &str, version: u32) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(COMMAND_CAPACITY);
    bytes.extend_from_slice([tag_of(name), version.to_le_bytes()].as_flattened());
    bytes
}

/// The bytes that stand for the name of a state machine.
pub type NameTag = [u8; 4];

pub fn tag_of(name: &str) -> NameTag {
    crc32c(name.as_bytes()).to_le_bytes()
}

/// The same command or snapshot under another name.
pub fn retagged(bytes: &[u8], tag: NameTag) -> Bytes {
    [&tag, bytes.get(tag.len()..).unwrap_or_default()].concat().into()
}

/// Returns whether an answer refuses a query for its name. Released members use the same words.
pub fn refuses_name(answer: &[u8]) -> bool {
    answer.starts_with(b"\x01found a command of another state machine")
}

/// The version of a command or snapshot, and its other bytes. `None` if it belongs to another state
/// machine.
pub(super) fn split_version<M: Machine>(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let rest = bytes
        .strip_prefix(&tag_of(name_of::<M>()))
        .or_else(|| bytes.strip_prefix(&tag_of(&former_name_of::<M>()?)))?;
    rest.split_first_chunk().map(|(version, rest)| (u32::from_le_bytes(*version), rest))
}

/// Checks the name and the version at the beginning, and returns the version and the rest.
pub(super) fn open<'a, M: Machine>(bytes: &'a [u8], what: &str) -> Result<(u32, &'a [u8]), String> {
    let name = name_of::<M>;
    match split_version::<M>(bytes) {
        None => Err(format!("found a {what} of another state machine, expected one of {}", name())),
        Some((version, _)) if version > M::VERSION => Err(format!(
            "found a {what} of version {version} of {}, expected at most {}",
            name(),
            M::VERSION
        )),
        Some(opened) => Ok(opened),
    }
}

/// A command that this member can carry out.
pub(super) struct Decoded<M: Machine> {
    pub command: M::Command,
    /// The level that its readers need.
    pub level: Level,
    /// The length of its value.
    len: usize,
}

impl<M: Machine> Decoded<M> {
    /// Returns whether it has this member's version, and this member would write it in fewer bytes.
    fn shrinks(&self) -> bool {
        self.level.version == M::VERSION
            && encoded_len(self.level.format, &self.command).is_ok_and(|again| again < self.len)
    }
}

pub(super) fn read_command<M: Machine>(bytes: &[u8]) -> Result<Decoded<M>, String> {
    let (version, value) = open::<M>(bytes, "command")?;
    let unreadable = |why: &str| {
        format!(
            "found a command that version {} of {} cannot read ({why})",
            M::VERSION,
            name_of::<M>()
        )
    };
    let (command, may_have_skipped) = decode_command(value).map_err(|why| unreadable(&why))?;
    let level = Level { version, format: Format::of(value) };
    let decoded = Decoded { command, level, len: value.len() };

    // Serde skips fields that it does not know, so members with different fields and one version
    // would part in silence. A shorter encoding is only a suspicion: an alias or a local time has
    // one, too.
    if may_have_skipped
        && decoded.shrinks()
        && let Some(field) = skipped_field(value, &decoded.command)
    {
        return Err(unreadable(&unknown_field(&field)));
    }
    Ok(decoded)
}

fn unknown_field(name: &str) -> String {
    // The name comes from outside, and may be as long as a command.
    let name = String::from_iter(name.chars().take(64));
    format!(
        "it has the unknown field {name:?}; a release that adds or removes a field needs a higher \
         `VERSION`"
    )
}

/// Returns the level of a command that a leader may append. Members up to 0.1.3 halt at each one
/// that shrinks.
pub(super) fn admit_command<M: Machine>(bytes: &[u8]) -> Result<Level, String> {
    const SHRINKS: &str = "found a command that gets shorter when it is decoded and encoded again, \
                           expected the same length; a filled field with `skip_deserializing` does \
                           that";
    read_command::<M>(bytes).and_then(|decoded| {
        if decoded.shrinks() { Err(SHRINKS.to_owned()) } else { Ok(decoded.level) }
    })
}

#[expect(clippy::disallowed_methods, reason = "the ids of types are only compared for equality")]
pub(super) fn answer<M: Machine>(value: &M::Answer) -> Bytes {
    if TypeId::of::<M::Answer>() == TypeId::of::<()>() {
        return Bytes::from_static(UNIT_ANSWER);
    }
    let mut prefix = Vec::with_capacity(ANSWER_CAPACITY);
    prefix.push(0);
    encode(value, prefix)
        .map_or_else(|why| no_answer(&format!("its answer cannot be encoded: {why}")), Bytes::from)
}

pub fn no_answer(why: &str) -> Bytes {
    [&[1], why.as_bytes()].concat().into()
}

pub(super) fn read_answer<M: Machine>(answer: &[u8]) -> Result<M::Answer, String> {
    match answer.split_first() {
        Some((0, value)) => {
            decode(value).map_err(|why| format!("its answer cannot be decoded: {why}"))
        }
        Some((1, why)) => Err(String::from_utf8_lossy(why).into_owned()),
        _ => Err(format!(
            "found an answer of another state machine, expected one of {}",
            name_of::<M>()
        )),
    }
}

/// Rewrites an answer as a release with only the first format would have given it.
pub(super) fn to_first_format<M: Machine>(answer: &mut Bytes) {
    if matches!(answer.split_first(), Some((0, value)) if Format::of(value) != Format::First) {
        let first =
            read_answer::<M>(answer).and_then(|value| encode_as(Format::First, &value, vec![0]));
        *answer = first.map_or_else(|why| no_answer(&why), Bytes::from);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members of other releases compare digests of answers.
    #[test]
    fn the_constant_for_a_unit_is_its_encoding() {
        assert_eq!(encode(&(), vec![0]).as_deref(), Ok(UNIT_ANSWER));
    }
}
