//! All kept versions of all keys, in the order in which they were written.
//!
//! Watches and compactions walk this order. It is in chunks that a snapshot shares with the store,
//! so taking one copies no item.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::item::{Item, Revision};

/// A chunk ends after this many bytes.
const CHUNK_BYTES: u64 = 128 << 10;

/// A revision, and the number of an event in it.
pub(super) type Position = (Revision, u64);

/// An item, and the number of its event in its revision.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Version(pub Item, pub u64);

impl Version {
    pub const fn position(&self) -> Position {
        (self.0.modified, self.1)
    }
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    versions: Arc<Vec<Arc<Version>>>,
    bytes: u64,
}

/// Each chunk stands under a position that is at most that of its first version.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks(BTreeMap<Position, Chunk>);

impl Chunks {
    /// Adds a version after all others.
    pub fn push(&mut self, version: Arc<Version>) {
        let last = self.0.last_key_value().filter(|(_, last)| last.bytes < CHUNK_BYTES);
        let chunk = self.0.entry(last.map_or(version.position(), |(first, _)| *first)).or_default();
        chunk.bytes += version.0.bytes();
        Arc::make_mut(&mut chunk.versions).push(version);
    }

    /// Removes a version. A chunk that has become small joins the one before it, so that the chunks
    /// stay few.
    pub fn remove(&mut self, version: &Version) {
        let mut chunks = self.0.range_mut(..=version.position()).rev();
        let Some((&first, chunk)) = chunks.next() else { return };
        let Ok(at) =
            chunk.versions.binary_search_by_key(&version.position(), |version| version.position())
        else {
            return;
        };

        Arc::make_mut(&mut chunk.versions).remove(at);
        chunk.bytes -= version.0.bytes();
        if let Some((_, before)) =
            chunks.next().filter(|(_, before)| before.bytes + chunk.bytes <= CHUNK_BYTES / 2)
        {
            Arc::make_mut(&mut before.versions).extend(chunk.versions.iter().cloned());
            before.bytes += std::mem::take(&mut chunk.bytes);
        }

        if chunk.bytes == 0 {
            self.0.remove(&first);
        }
    }

    /// The versions at a position and after it.
    pub fn from(&self, position: Position) -> impl Iterator<Item = &Arc<Version>> {
        let first = self.0.range(..=position).next_back().map_or(position, |(first, _)| *first);
        self.0.range(first..).flat_map(move |(_, Chunk { versions, .. })| {
            &versions[versions.partition_point(|version| version.position() < position)..]
        })
    }

    pub fn last(&self) -> Option<Position> {
        self.0.last_key_value()?.1.versions.last().map(|version| version.position())
    }

    /// Splits the chunks into values of one chunk each.
    pub fn split(&self) -> impl Iterator<Item = Self> {
        self.0.iter().map(|(first, chunk)| Self([(*first, chunk.clone())].into()))
    }
}
