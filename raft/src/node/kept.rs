//! The whole snapshots in a node's folder, and which of them are damaged.
//!
//! A damaged snapshot stays until another one takes its place, and is not sent meanwhile.
//! Not here: writing, reading and removing the files ([`super::snapshots`]).

use std::collections::BTreeSet;

use crate::types::{LogId, LogIndex};

/// A snapshot that followers have rejected is sent again so often, if no other one can be taken.
const RETRIES_MAX: u32 = 3;

/// The last entries and the lengths of some snapshots.
pub(super) type Files = Vec<(LogId, u64)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Kept {
    /// The snapshot files, in the order of their last entries.
    files: Files,
    /// Snapshots that a follower or this node could not read.
    damaged: BTreeSet<LogId>,
    /// The last one that a follower could not read, and how often.
    rejected: (LogId, u32),
}

impl Kept {
    pub fn new(mut files: Files) -> Self {
        files.sort_unstable();
        Self { files, ..Self::default() }
    }

    pub const fn count(&self) -> usize {
        self.files.len()
    }

    /// The number of those that cover no entry after an index.
    pub fn count_up_to(&self, index: LogIndex) -> usize {
        self.files.iter().filter(|(last, _)| last.index <= index).count()
    }

    /// The last entry and the length of the newest one.
    #[inline]
    pub fn newest(&self) -> Option<(LogId, u64)> {
        self.files.last().copied()
    }

    pub fn len_of(&self, last: LogId) -> Option<u64> {
        self.files.iter().find(|(kept, _)| *kept == last).map(|(_, bytes)| *bytes)
    }

    /// The snapshots that are not known to be damaged, the newest first.
    pub fn undamaged(&self) -> impl Iterator<Item = (LogId, u64)> + '_ {
        self.files.iter().rev().copied().filter(|(last, _)| !self.damaged.contains(last))
    }

    /// Adds a snapshot, in place of one of the same state.
    pub fn add(&mut self, last: LogId, bytes: u64) {
        self.damaged.retain(|damaged| *damaged > last);
        self.forget(last);
        self.files.push((last, bytes));
        self.files.sort_unstable();
    }

    pub fn forget(&mut self, last: LogId) {
        self.files.retain(|(kept, _)| *kept != last);
    }

    /// Notes that this node could not read a snapshot.
    pub fn note_damaged(&mut self, last: LogId) {
        self.damaged.extend(self.len_of(last).map(|_| last));
    }

    /// Notes that it could after all.
    pub fn note_whole(&mut self, last: LogId) {
        self.damaged.remove(&last);
    }

    /// Notes that a follower could not read a snapshot.
    pub fn note_rejected(&mut self, last: LogId) {
        self.damaged.insert(last);
        self.rejected =
            (last, if self.rejected.0 == last { self.rejected.1.saturating_add(1) } else { 1 });
    }

    /// Lets the last rejected snapshot be sent again. A read may have gone wrong although the file
    /// is intact.
    pub fn retry_rejected(&mut self) {
        let (last, times) = self.rejected;
        if times <= RETRIES_MAX {
            self.damaged.remove(&last);
        }
    }

    /// Takes out the damaged snapshots that are newer than this one.
    pub fn take_damaged_after(&mut self, last: LogId) -> Vec<LogId> {
        let damaged = Vec::from_iter(self.damaged.extract_if(.., |damaged| *damaged > last));
        damaged.iter().for_each(|damaged| self.forget(*damaged));
        damaged
    }

    /// Takes out those of the `oldest` snapshots that are useless, by their last entries and
    /// lengths.
    pub fn take_useless(
        &mut self,
        oldest: usize,
        is_useless: impl Fn(LogId, u64) -> bool,
    ) -> Vec<LogId> {
        self.files
            .extract_if(..oldest, |(last, bytes)| is_useless(*last, *bytes))
            .map(|(last, _)| last)
            .collect()
    }
}
