//! The keys at each revision since the last compaction.
//!
//! The history has every event from the compacted revision on, and the items of the revision before
//! it. Only [`Chunks`] are saved. The index by key and the counts of bytes are made again when they
//! are restored.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use super::chunks::{Chunks, Position, Version};
use super::dropped::{Dropped, Written};
use super::error::Error;
use super::item::{Item, Revision};
use super::keys::Keys;
use crate::mutants::mutant;

/// A watch finds its events by their keys if it has at most this many keys, and this many new
/// versions.
const FEW_KEYS: usize = 32;
const FEW_VERSIONS: usize = 1_024;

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
    pub dropped: Dropped,
}

impl Default for History {
    fn default() -> Self {
        let (chunks, by_key, dropped) = Default::default();
        Self {
            revision: Revision(1),
            compacted: Revision(0),
            chunks,
            by_key,
            keys: 0,
            present_bytes: 0,
            past_bytes: 0,
            dropped,
        }
    }
}

impl History {
    /// Adds a version after all others, and returns the one that it replaces.
    pub fn push(&mut self, version: Arc<Version>) -> Option<Arc<Version>> {
        let item = &version.0;
        // Most keys have one version, and a growing queue would begin with room for four.
        let versions =
            self.by_key.entry(item.key.clone()).or_insert_with(|| VecDeque::with_capacity(1));
        let replaced = versions.back().filter(|last| !last.0.is_deletion()).cloned();
        if let Some(replaced) = &replaced {
            (self.keys, self.present_bytes) =
                (self.keys - 1, self.present_bytes - replaced.0.bytes());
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

    /// The item of a key at a revision that is kept.
    pub fn get_at(&self, key: &[u8], revision: Revision) -> Option<&Item> {
        item_at(self.by_key.get(key)?, revision)
    }

    /// The versions of some keys from a position on, in their order. `None` if a walk along all
    /// versions may be quicker.
    pub fn few_versions(&self, keys: &Keys, from: Position) -> Option<Vec<&Version>> {
        let mut found = Vec::new();
        for (count, (_, versions)) in self.by_key.range::<[u8], _>(keys.bounds()).enumerate() {
            let new =
                versions.range(versions.partition_point(|version| version.position() < from)..);
            if count == FEW_KEYS || found.len() + new.len() > FEW_VERSIONS {
                return None;
            }
            found.extend(new.map(|version| &**version));
        }
        found.sort_by_key(|version| version.position());
        Some(found)
    }

    /// The items of some keys at a revision that is kept. `None` includes the transaction in
    /// flight.
    pub fn range(
        &self,
        keys: &Keys,
        revision: Option<Revision>,
    ) -> impl DoubleEndedIterator<Item = &Item> {
        let revision = revision.unwrap_or(Revision(u64::MAX));
        self.by_key
            .range::<[u8], _>(keys.bounds())
            .filter_map(move |(_, versions)| item_at(versions, revision))
    }

    /// Checks that a revision can be read.
    pub fn keeps(&self, found: Revision) -> Result<(), Error> {
        match found {
            _ if found > self.revision => {
                Err(Error::FutureRevision { found, newest: self.revision })
            }
            _ if found < self.compacted => Err(self.too_old(found)),
            _ => Ok(()),
        }
    }

    pub fn too_old(&self, found: Revision) -> Error {
        Error::Compacted { found, oldest: self.compacted.max(Revision(1)), newest: self.revision }
    }

    /// Drops the versions that only revisions before `oldest` need. Its cost grows with each event
    /// since the last compaction.
    pub fn compact(&mut self, oldest: Revision) {
        let passed =
            self.chunks.from((self.compacted, 0)).take_while(|version| version.0.modified < oldest);
        for versions in Vec::from_iter(passed.cloned())
            .chunk_by(|one, other| one.0.modified == other.0.modified)
        {
            let events = versions.iter().map(|version| self.pass(version)).collect();
            self.dropped.push(versions[0].0.modified, events);
        }
        self.compacted = oldest;
    }

    /// Drops the version before this one, and a deletion itself.
    fn pass(&mut self, passed: &Arc<Version>) -> Written {
        let Some(versions) = self.by_key.get_mut(&passed.0.key) else {
            return (Arc::clone(passed), None);
        };
        let replaced = versions.pop_front_if(|first| first.position() < passed.position());
        for needless in replaced.iter().chain(&versions.pop_front_if(|first| first.0.is_deletion()))
        {
            self.past_bytes -= needless.0.bytes();
            self.chunks.remove(needless);
        }
        if versions.is_empty() {
            self.by_key.remove(&passed.0.key);
        } else if versions.capacity() >= 4 * versions.len() {
            versions.shrink_to_fit();
        }
        (Arc::clone(passed), replaced)
    }

    /// Continues at a later revision. No read and no watch gets across the gap.
    pub fn jump_to(&mut self, revision: Revision) {
        self.revision = revision;
        self.compact(revision);
        if !mutant!(WatchCrossesARestore) {
            self.dropped = Dropped::default();
        }
    }
}

fn item_at(versions: &VecDeque<Arc<Version>>, revision: Revision) -> Option<&Item> {
    let later = match versions.back() {
        Some(last) if last.0.modified <= revision => versions.len(),
        _ => versions.partition_point(|version| version.0.modified <= revision),
    };
    versions.get(later.checked_sub(1)?).map(|version| &version.0).filter(|item| !item.is_deletion())
}
