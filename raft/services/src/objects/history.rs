//! The keys at each revision since the last compaction.
//!
//! The history has every event from the compacted revision on, and the items of the revision before it. Only [`Chunks`] are saved.
//! The index by key and the counts of bytes are made again when they are restored.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::chunks::{Chunks, Position, Version};
use super::error::Error;
use super::item::{Event, Item, Revision};
use super::keys::Keys;
use crate::mutants;

/// A page of a watch ends behind so many bytes of events.
const PAGE_BYTES: u64 = 256 << 10;

/// It also ends when so many events were looked at, because commands wait meanwhile.
const PAGE_LOOKS: u64 = 4_096;

/// All pages of one answer together end behind so many times that.
const PAGES_AT_ONCE: u64 = 16;

#[derive(Debug)]
pub(super) struct History {
    pub revision: Revision,
    /// The oldest revision that can be read or watched; 0 before the first compaction.
    pub compacted: Revision,
    pub chunks: Chunks,
    /// The versions of each key, the oldest first.
    by_key: BTreeMap<Bytes, VecDeque<Arc<Version>>>,
    /// The number and the bytes of the present items.
    pub keys: u64,
    pub present_bytes: u64,
    /// The bytes of all other versions.
    pub past_bytes: u64,
}

impl Default for History {
    fn default() -> Self {
        let (chunks, by_key) = Default::default();
        Self { revision: Revision(1), compacted: Revision(0), chunks, by_key, keys: 0, present_bytes: 0, past_bytes: 0 }
    }
}

/// The events that a watch needs next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Want {
    pub keys: Keys,
    pub from: Position,
    pub with_previous: bool,
}

/// Some events for a watch. The last revision goes on in the next page if `next` lies within it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Page {
    pub events: Vec<Event>,
    pub next: Position,
    /// True if the member has no event from `next` on.
    pub is_last: bool,
}

impl History {
    /// Adds a version behind all others, and returns the one that it replaces.
    pub fn push(&mut self, version: Arc<Version>) -> Option<Arc<Version>> {
        let item = &version.0;
        // Most keys have one version, and a growing queue would begin with room for four.
        let versions = self.by_key.entry(item.key.clone()).or_insert_with(|| VecDeque::with_capacity(1));
        let replaced = versions.back().filter(|last| !last.0.is_deletion()).cloned();
        if let Some(replaced) = &replaced {
            (self.keys, self.present_bytes) = (self.keys - 1, self.present_bytes - replaced.0.bytes());
            self.past_bytes += replaced.0.bytes();
        }
        if item.is_deletion() {
            self.past_bytes += item.bytes();
        } else {
            (self.keys, self.present_bytes) = (self.keys + 1, self.present_bytes + item.bytes());
        }
        versions.push_back(Arc::clone(&version));
        self.chunks.push(version);
        replaced
    }

    /// The present item of a key.
    pub fn get(&self, key: &[u8]) -> Option<&Item> {
        self.by_key.get(key)?.back().map(|version| &version.0).filter(|item| !item.is_deletion())
    }

    /// The items of some keys at a revision that is kept. `None` includes the transaction under way.
    pub fn range(&self, keys: &Keys, revision: Option<Revision>) -> impl DoubleEndedIterator<Item = &Item> {
        let revision = revision.unwrap_or(Revision(u64::MAX));
        self.by_key.range::<[u8], _>(keys.bounds()).filter_map(move |(_, versions)| item_at(versions, revision))
    }

    /// Checks that a revision can be read.
    pub fn keeps(&self, found: Revision) -> Result<(), Error> {
        match found {
            _ if found > self.revision => Err(Error::FutureRevision { found, newest: self.revision }),
            _ if found < self.compacted => Err(self.too_old(found)),
            _ => Ok(()),
        }
    }

    pub fn too_old(&self, found: Revision) -> Error {
        Error::Compacted { found, oldest: self.compacted.max(Revision(1)), newest: self.revision }
    }

    /// Drops the versions that only revisions before `oldest` need. It takes time for each event since the last compaction.
    pub fn compact(&mut self, oldest: Revision) {
        let passed = self.chunks.from((self.compacted, 0)).take_while(|version| version.0.modified < oldest);
        for passed in Vec::from_iter(passed.cloned()) {
            let Some(versions) = self.by_key.get_mut(&passed.0.key) else { continue };
            let is_needless = |first: &mut Arc<Version>| {
                first.position() < passed.position() || first.position() == passed.position() && first.0.is_deletion()
            };
            while let Some(first) = versions.pop_front_if(is_needless) {
                self.past_bytes -= first.0.bytes();
                self.chunks.remove(&first);
            }
            if versions.is_empty() {
                self.by_key.remove(&passed.0.key);
            } else if versions.capacity() >= 4 * versions.len() {
                versions.shrink_to_fit();
            }
        }
        self.compacted = oldest;
    }

    /// The next page for each of the first watches, as far as one answer goes.
    pub fn pages(&self, wants: &[Want]) -> Vec<Result<Page, Error>> {
        let (mut pages, mut bytes, mut looks) = (Vec::new(), 0, 0);
        for want in wants {
            if bytes >= PAGES_AT_ONCE * PAGE_BYTES || looks >= PAGES_AT_ONCE * PAGE_LOOKS {
                break;
            }
            let is_kept = want.from.0 >= self.compacted || mutants::is_on("objects/watch-skips-compacted-events");
            pages.push(if is_kept { Ok(self.page(want, &mut bytes, &mut looks)) } else { Err(self.too_old(want.from.0)) });
        }
        pages
    }

    fn page(&self, want: &Want, bytes: &mut u64, looks: &mut u64) -> Page {
        let (mut events, bytes_max, looks_max) = (Vec::new(), *bytes + PAGE_BYTES, *looks + PAGE_LOOKS);
        for version in self.chunks.from(want.from) {
            let item = &version.0;
            if *bytes >= bytes_max || *looks >= looks_max {
                return Page { events, next: version.position(), is_last: false };
            }
            *looks += 1;
            if want.keys.contains(&item.key) {
                let before = Revision(item.modified.0.saturating_sub(1));
                let previous = want.with_previous.then(|| item_at(self.by_key.get(&item.key)?, before)).flatten();
                *bytes += item.bytes() + previous.map_or(0, Item::bytes);
                events.push(Event { item: item.clone(), previous: previous.cloned() });
            }
        }
        Page { events, next: want.from.max((self.revision.next(), 0)), is_last: true }
    }
}

fn item_at(versions: &VecDeque<Arc<Version>>, revision: Revision) -> Option<&Item> {
    let later = match versions.back() {
        Some(last) if last.0.modified <= revision => versions.len(),
        _ => versions.partition_point(|version| version.0.modified <= revision),
    };
    versions.get(later.checked_sub(1)?).map(|version| &version.0).filter(|item| !item.is_deletion())
}
