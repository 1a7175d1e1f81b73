//! A member's answers to watches.
//!
//! | query | version | answer |
//! | --- | --- | --- |
//! | `Pull` | 1 | the next page of each watch |
//! | `Follow` | 2 | the same, with the help of the index by key and of the [dropped](super::dropped) events |
//! | `Touched` | 2 | the keys that have changed, so that a client need not ask for its quiet watches |
//!
//! Not here: the client's side ([`super::pump`]).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::chunks::{Position, Version};
use super::error::Error;
use super::history::History;
use super::item::{Event, Item, Revision};
use super::keys::Keys;
use crate::mutants::mutant;

/// A page of a watch ends after this many bytes of events.
const PAGE_BYTES: u64 = 256 << 10;

/// A page also ends after this many events were examined, because commands wait meanwhile.
const PAGE_LOOKS: u64 = 4_096;

/// One answer may cost as much as this many full pages.
const PAGES_AT_ONCE: u64 = 16;

/// The maximum number of events, and of bytes of their keys, for which the touched keys are listed.
const TOUCHED_MAX: usize = 16_384;
const TOUCHED_BYTES_MAX: usize = 1 << 20;

/// The events that a watch needs next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Want {
    pub keys: Keys,
    pub from: Position,
    pub with_previous: bool,
}

/// Some events for a watch. The last revision continues in the next page if `next` is within it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Page {
    pub events: Vec<Event>,
    pub next: Position,
    /// True if the member has no event from `next` on.
    pub is_last: bool,
}

/// The work for one page, or for one answer.
#[derive(Default)]
struct Work {
    bytes: u64,
    looks: u64,
}

impl Work {
    const fn fills(&self, pages: u64) -> bool {
        self.bytes >= pages * PAGE_BYTES || self.looks >= pages * PAGE_LOOKS
    }
}

/// The next page for as many watches as fit into one response.
fn pages(
    wants: &[Want],
    page: impl Fn(&Want, &mut Work) -> Result<Page, Error>,
) -> Vec<Result<Page, Error>> {
    let (mut pages, mut all) = (Vec::new(), Work::default());
    for want in wants {
        let mut work = Work::default();
        pages.push(page(want, &mut work));
        all = Work { bytes: all.bytes + work.bytes, looks: all.looks + work.looks };
        if all.fills(PAGES_AT_ONCE) {
            break;
        }
    }
    pages
}

impl History {
    pub fn pull(&self, wants: &[Want]) -> Vec<Result<Page, Error>> {
        pages(wants, |want, work| {
            if want.from.0 < self.compacted && !mutant!(WatchSkipsCompactedEvents) {
                return Err(self.too_old(want.from.0));
            }
            Ok(self.page(want, self.chunks.from(want.from).map(|version| (&**version, None)), work))
        })
    }

    /// `are_current` is true for watches that had all events at their client's last request.
    pub fn follow(&self, wants: &[Want], are_current: bool) -> Vec<Result<Page, Error>> {
        pages(wants, |want, work| {
            if want.from.0 < self.compacted && !self.may_catch_up(want, are_current) {
                return Err(self.too_old(want.from.0));
            }
            let dropped = self.dropped.from(want.from.0).flat_map(|remains| &remains.events);
            // The dropped events of other keys end no page, because the watch might not get a
            // second one.
            let mut looks = 0;
            let dropped = dropped.inspect(|_| looks += 1);
            let dropped = dropped.filter(|(version, _)| {
                version.position() >= want.from && want.keys.contains(&version.0.key)
            });
            let dropped = dropped.map(|(version, replaced)| (&**version, replaced.as_deref()));
            let from = want.from.max((self.compacted, 0));
            let page = match self.few_versions(&want.keys, from) {
                Some(few) => self.page(
                    want,
                    dropped.chain(few.into_iter().map(|version| (version, None))),
                    work,
                ),
                None => self.page(
                    want,
                    dropped.chain(self.chunks.from(from).map(|version| (&**version, None))),
                    work,
                ),
            };
            work.looks += looks;
            Ok(page)
        })
    }

    /// Returns whether a watch gets dropped events. A slow reader gets them only if a large
    /// revision has cut the history short.
    fn may_catch_up(&self, Want { keys, from: (from, _), .. }: &Want, is_current: bool) -> bool {
        if !self.dropped.reaches(*from) || mutant!(LargeDeletionEndsOtherWatches) {
            return false;
        }
        // A key that is older than these revisions was deleted in none of them.
        let is_older = matches!(
            keys, Keys::One(key) if self.get(key).is_some_and(|item| item.created < *from)
        );
        let is_whole =
            || is_older || !self.dropped.from(*from).any(|remains| remains.may_lack(keys));
        (is_current || *from <= self.dropped.last_large)
            && (is_whole() || mutant!(WatchMissesALargeDeletion))
    }

    /// A dropped version comes with the one that it has replaced.
    fn page<'a>(
        &self,
        want: &Want,
        versions: impl Iterator<Item = (&'a Version, Option<&'a Version>)>,
        work: &mut Work,
    ) -> Page {
        let mut events = Vec::new();
        for (version @ Version(item, _), replaced) in versions {
            if work.fills(1) {
                return Page { events, next: version.position(), is_last: false };
            }
            work.looks += 1;
            if want.keys.contains(&item.key) {
                let kept = || self.get_at(&item.key, Revision(item.modified.0.saturating_sub(1)));
                let previous = want
                    .with_previous
                    .then(|| replaced.map(|version| &version.0).or_else(kept))
                    .flatten();
                work.bytes += item.bytes() + previous.map_or(0, Item::bytes);
                events.push(Event { item: item.clone(), previous: previous.cloned() });
            }
        }
        Page { events, next: want.from.max((self.revision.next(), 0)), is_last: true }
    }

    /// Ranges that include each key with an event from a revision on. `None` if they are too many,
    /// or not known.
    pub fn touched(&self, from: Revision) -> Option<Vec<Keys>> {
        if from < self.compacted && !self.dropped.reaches(from) {
            return None;
        }
        let dropped =
            self.dropped.from(from).flat_map(|remains| &remains.events).map(|(version, _)| version);
        let written = dropped
            .chain(self.chunks.from((from.max(self.compacted), 0)))
            .map(|version| Keys::One(version.0.key.clone()));
        let deleted = self.dropped.from(from).flat_map(|remains| &remains.deleted).cloned();
        let all = Vec::from_iter(written.chain(deleted).take(TOUCHED_MAX));
        let are_few = all.len() < TOUCHED_MAX
            && all.iter().map(Keys::length).sum::<usize>() <= TOUCHED_BYTES_MAX;
        are_few.then(|| BTreeSet::from_iter(all).into_iter().collect())
    }
}
