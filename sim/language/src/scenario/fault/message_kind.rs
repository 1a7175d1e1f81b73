//! The kinds of messages between nodes, by the names that the engine's table gives them.
//!
//! Traces show the same names. Not here: the messages themselves ([`squall_raft::message`]).

use std::fmt;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::message::Body;

use crate::scenario::error::suggest;
use crate::scenario::vocabulary::Vocabulary;

/// The kinds of those packets between handles that begin with no message. Shrinking may name them.
const PACKET_KINDS: [&str; 6] = ["connect", "accept", "data", "close", "retransmit", "reset"];

/// A kind of message between nodes, such as `"vote"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageKind(&'static str);

impl MessageKind {
    /// Every kind, in the order of the engine's table. The test target of a protocol that lists its
    /// own kinds has those instead.
    pub fn all() -> impl ExactSizeIterator<Item = Self> {
        Vocabulary::with_kinds().map_or(Body::KINDS, |own| own.kinds).iter().map(|name| Self(name))
    }

    /// The kind of this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|kind| kind.0 == name)
    }

    /// Its name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }
}

impl fmt::Display for MessageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl Serialize for MessageKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0)
    }
}

impl<'de> Deserialize<'de> for MessageKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(MessageKindVisitor)
    }
}

struct MessageKindVisitor;

/// The valid names, in quotes.
fn names() -> String {
    let names: Vec<_> = MessageKind::all().map(|kind| format!("\"{kind}\"")).collect();
    names.join(", ")
}

impl Visitor<'_> for MessageKindVisitor {
    type Value = MessageKind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a kind of message: {}", names())
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<MessageKind, E> {
        MessageKind::from_name(name)
            .ok_or_else(|| E::invalid_value(Unexpected::Str(name), &&*expected_kind(name)))
    }
}

/// Checks that faults of single messages name known kinds. A protocol that lists none may have any.
#[doc(hidden)]
pub fn check_kinds<'a>(
    faults: impl Iterator<Item = &'a super::What>,
) -> Result<(), crate::scenario::Invalid> {
    let faults = Vec::from_iter(faults);
    let has_packets = faults.iter().any(|what| what.is_of_deployment());
    for (n, what) in faults.into_iter().enumerate() {
        if let super::What::Message { kind: Some(kind), .. } = what
            && !(has_packets && PACKET_KINDS.contains(&kind.as_str()))
            && MessageKind::from_name(kind).is_none()
        {
            let path =
                crate::scenario::Path::new().field("faults").item(n).field("what").field("kind");
            return Err(crate::scenario::Invalid {
                path,
                found: format!("{kind:?}"),
                expected: expected_kind(kind),
            });
        }
    }
    Ok(())
}

pub(crate) fn expected_kind(found: &str) -> String {
    let is_unlisted = Vocabulary::installed().is_some_and(|own| own.kinds.is_empty());
    let own = if is_unlisted { ", or one that the protocol lists in `KINDS`" } else { "" };
    format!(
        "a kind of message: {}{own}{}",
        names(),
        suggest(found, MessageKind::all().map(MessageKind::name))
    )
}
