//! The kinds of messages between nodes, by the names that the engine's table gives them.
//!
//! Traces show the same names. Not here: the messages themselves ([`squall_raft::message`]).

use std::fmt;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::message::Body;

use crate::scenario::error::suggest;

/// A kind of message between nodes, such as `"vote"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageKind(&'static str);

impl MessageKind {
    /// Every kind, in the order of the engine's table.
    pub fn all() -> impl ExactSizeIterator<Item = Self> {
        Body::KINDS.iter().map(|name| Self(name))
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
        MessageKind::from_name(name).ok_or_else(|| E::invalid_value(Unexpected::Str(name), &&*expected(name)))
    }
}

/// Checks that faults of single messages name kinds of our engine. A protocol may have any kinds.
#[doc(hidden)]
pub fn check_kinds<'a>(faults: impl Iterator<Item = &'a super::What>) -> Result<(), crate::scenario::Invalid> {
    for (n, what) in faults.enumerate() {
        if let super::What::Message { kind: Some(kind), .. } = what
            && MessageKind::from_name(kind).is_none()
        {
            let path = crate::scenario::Path::new().field("faults").item(n).field("what").field("kind");
            return Err(crate::scenario::Invalid { path, found: format!("{kind:?}"), expected: expected(kind) });
        }
    }
    Ok(())
}

fn expected(found: &str) -> String {
    format!("a kind of message: {}{}", names(), suggest(found, MessageKind::all().map(MessageKind::name)))
}
