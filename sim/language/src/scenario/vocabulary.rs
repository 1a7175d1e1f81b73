//! The names that a user's protocol adds to the language: its kinds of messages and its marks.
//!
//! A process tests one system, so it has one vocabulary. Serde passes no context, and scenarios with choices are read again for
//! each seed. With a static vocabulary, every reader refuses a misspelt name at its place.

use std::sync::OnceLock;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::error::suggest;
use super::{Event, MessageKind};

static VOCABULARY: OnceLock<Vocabulary> = OnceLock::new();

/// The names of a protocol.
#[derive(Clone, Copy, Debug)]
pub struct Vocabulary {
    /// Its kinds of messages. Without any, those of the engine stay.
    pub kinds: &'static [&'static str],
    /// Its marks.
    pub marks: &'static [&'static str],
    /// The engine's events that it has too.
    pub events: &'static [Event],
}

impl Vocabulary {
    /// Makes it the vocabulary of this process. The first call counts.
    pub fn install(self) {
        VOCABULARY.get_or_init(|| self);
    }

    /// The vocabulary of this process, if it tests a protocol.
    pub(super) fn installed() -> Option<&'static Self> {
        VOCABULARY.get()
    }

    /// The same, if the protocol lists its kinds.
    pub(super) fn with_kinds() -> Option<&'static Self> {
        Self::installed().filter(|own| !own.kinds.is_empty())
    }

    fn for_trigger<E: serde::de::Error>() -> Result<&'static Self, E> {
        Self::installed().ok_or_else(|| E::custom("another event: only a protocol of your own has `Sent`, `Received` and `Mark`"))
    }
}

/// The events from which [`Event::Anything`] is drawn.
pub(crate) fn events() -> Vec<Event> {
    let Some(own) = Vocabulary::with_kinds() else { return Event::ALL.to_vec() };
    let mut events = own.events.to_vec();
    MessageKind::all().for_each(|kind| events.extend_from_slice(&[Event::Sent(kind), Event::Received(kind)]));
    own.marks.iter().for_each(|name| events.push(Event::Mark(OwnMark(name))));
    events
}

/// Reads the kind of message in a trigger.
pub(super) fn kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<MessageKind, D::Error> {
    let kind = MessageKind::deserialize(deserializer)?;
    Vocabulary::for_trigger().map(|_| kind)
}

/// A mark of a user's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct OwnMark(#[doc(hidden)] pub &'static str);

impl<'de> Deserialize<'de> for OwnMark {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (name, marks) = (String::deserialize(deserializer)?, Vocabulary::for_trigger()?.marks);
        let expected = || format!("one of the protocol's `MARKS`, which are {marks:?}{}", suggest(&name, marks.iter().copied()));
        marks.iter().find(|known| **known == name).map(|known| Self(known)).ok_or_else(|| D::Error::custom(expected()))
    }
}
