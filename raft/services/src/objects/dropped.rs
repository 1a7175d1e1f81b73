//! The latest events that compaction has dropped. They carry a watch over a compaction that has
//! overtaken it by a moment.
//!
//! This is a member's own cache, and no part of the replicated state. Snapshots lack it, and no
//! command reads it.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::chunks::Version;
use super::item::{Revision, bytes_of};
use super::keys::{Keys, shared_length};

/// The size of the cache.
const BYTES_MAX: u64 = 16 << 20;

/// A revision with more deletions keeps only ranges around their keys.
const DELETIONS_MAX: usize = 16;

/// The maximum number of ranges of one revision.
const RANGES_MAX: usize = 1_024;

/// A version, and the one that it has replaced.
pub(super) type Written = (Arc<Version>, Option<Arc<Version>>);

/// The remains of one revision.
#[derive(Debug)]
pub(super) struct Remains {
    pub revision: Revision,
    pub events: Vec<Written>,
    /// Ranges in ascending order. They include the keys of all other events, which are deletions.
    pub deleted: Vec<Keys>,
}

#[derive(Debug, Default)]
pub(super) struct Dropped {
    /// The revisions right before the compacted one, the oldest first.
    revisions: VecDeque<Remains>,
    bytes: u64,
    /// The last revision that has taken more than half of the history's bytes.
    pub last_large: Revision,
}

impl Dropped {
    /// Adds the next revision.
    pub fn push(&mut self, revision: Revision, mut events: Vec<Written>) {
        let mut deleted = Vec::new();
        if events.iter().filter(|(version, _)| version.0.is_deletion()).count() > DELETIONS_MAX {
            let deletions = events.extract_if(.., |(version, _)| version.0.is_deletion());
            deleted = ranges_around(deletions.map(|(version, _)| version.0.key.clone()).collect());
            events.shrink_to_fit();
        }
        let remains = Remains { revision, events, deleted };
        self.bytes += remains.bytes();
        self.revisions.push_back(remains);
        while let Some(oldest) = self.revisions.pop_front_if(|_| self.bytes > BYTES_MAX) {
            self.bytes -= oldest.bytes();
        }
    }

    /// Returns whether the cache reaches back to a revision.
    pub fn reaches(&self, revision: Revision) -> bool {
        self.revisions.front().is_some_and(|oldest| oldest.revision <= revision)
    }

    /// The remains of a revision, and of all later ones.
    pub fn from(&self, revision: Revision) -> impl Iterator<Item = &Remains> {
        self.revisions
            .range(self.revisions.partition_point(|remains| remains.revision < revision)..)
    }
}

impl Remains {
    /// Returns whether an event of these keys may be missing.
    pub fn may_lack(&self, keys: &Keys) -> bool {
        let following = self.deleted.partition_point(|range| range.first() < keys.first());
        self.deleted[following.saturating_sub(1)..].iter().take(2).any(|range| range.overlaps(keys))
    }

    fn bytes(&self) -> u64 {
        let versions =
            self.events.iter().flat_map(|(version, replaced)| replaced.iter().chain([version]));
        versions
            .map(|version| version.0.bytes())
            .chain(self.deleted.iter().map(|range| bytes_of(range.length())))
            .sum()
    }
}

/// Cuts the keys between those neighbours that share the shortest prefixes, because other keys are
/// most likely there.
fn ranges_around(mut keys: Vec<Bytes>) -> Vec<Keys> {
    keys.sort();
    let mut gaps =
        Vec::from_iter((1..keys.len()).map(|at| (shared_length(&keys[at - 1], &keys[at]), at)));
    gaps.sort_unstable();
    let mut cuts = Vec::from_iter(
        gaps.into_iter().take(RANGES_MAX - 1).map(|(_, at)| at).chain([0, keys.len()]),
    );
    cuts.sort_unstable();
    cuts.windows(2)
        .map(|cut| Keys::between(&keys[cut[0]], [&keys[cut[1] - 1][..], &[0]].concat()))
        .collect()
}
