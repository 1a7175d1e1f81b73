//! The names that a user's protocol adds to the language: its kinds of messages and its marks.
//!
//! A process tests one system, so it has one vocabulary. Serde passes no context, and scenarios
//! with choices are read again for each seed. With a static vocabulary, every reader refuses a
//! misspelt name at its place.

use std::sync::OnceLock;

use super::error::suggest;
use super::fault::expected_kind;
use super::path::Problems;
use super::{Event, MessageKind, Path, Target};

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
    /// Set if the nodes are programs. They may print any mark, and they are a deployment without
    /// the fault `Deploy`.
    pub has_programs: bool,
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
}

/// The events from which [`Event::Anything`] is drawn, each with the target at which it counts.
pub(crate) fn events(who: &Target) -> Vec<(Event, Target)> {
    let plain = |events: &[Event]| Vec::from_iter(events.iter().map(|event| (*event, who.clone())));
    let Some(own) = Vocabulary::with_kinds() else { return plain(&Event::ALL) };
    let mut events = plain(own.events);
    for (event, names) in
        [(Event::Sent, own.kinds), (Event::Received, own.kinds), (Event::Mark, own.marks)]
    {
        events.extend(
            names
                .iter()
                .map(|name| (event, Target::With((*name).to_owned(), Box::new(who.clone())))),
        );
    }
    events
}

/// Checks the event of a trigger, and its name. Returns the target without that name, and its path.
pub(crate) fn check_trigger<'a>(
    problems: &mut Problems,
    path: &Path,
    event: Event,
    who: &'a Target,
) -> (&'a Target, Path) {
    let (is_own, own) =
        (matches!(event, Event::Sent | Event::Received | Event::Mark), Vocabulary::installed());
    let expected = "another event: only a protocol of your own has `Sent`, `Received` and `Mark`";
    problems.require(
        !is_own || own.is_some(),
        &path.field("event"),
        format!("{event:?}"),
        expected,
    );

    let path = path.field("who");
    let (Target::With(name, inner), Some(Vocabulary { marks, has_programs, .. }), true) =
        (who, own, is_own)
    else {
        return (who, path);
    };

    let (is_known, expected) = if event == Event::Mark {
        let hint = suggest(name, marks.iter().copied());
        (
            *has_programs || marks.contains(&name.as_str()),
            format!("one of the protocol's `MARKS`, which are {marks:?}{hint}"),
        )
    } else {
        (MessageKind::from_name(name).is_some(), expected_kind(name))
    };
    problems.require(is_known, &path.item(0), format!("{name:?}"), expected);
    (inner, path.item(1))
}
