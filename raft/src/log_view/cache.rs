//! The payloads in memory: a cache of bounded size.
//!
//! Each payload has a place beside the slot of its entry. A truncation removes both. A payload that
//! is read back is accepted only if the slot has its term and index. So no payload can outlive its
//! entry. The newest payloads form a window that ends with the log. Payloads that were read back
//! are kept apart from it. So a follower far behind does not evict the payloads that all others
//! need.
//!
//! Not here: the decisions to evict and to read back ([`crate::core::fetching`]).

use std::collections::VecDeque;

use super::{LOST, LogView, Slot};
use crate::entry::StoredEntry;
use crate::shared::CHUNK;
use crate::types::{LogId, LogIndex};

/// The part of the cache for payloads that were read back: one of this many.
const FETCHED_SHARE: u64 = 4;

/// Sizes and ranges of the payloads in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Cache {
    /// Total length of these payloads.
    pub(super) bytes: u64,
    /// Index of the last entry before the window. Payloads in the window were never evicted.
    before_window: u64,
    /// The runs that were read back, oldest first: the first and the last index of each. All of
    /// them are before the window.
    fetched: VecDeque<(LogIndex, LogIndex)>,
    /// Total length of the payloads that were read back.
    fetched_bytes: u64,
}

impl Cache {
    /// The cache of a log that begins after an index.
    pub(super) fn new(head: LogIndex) -> Self {
        Self { before_window: head.0, ..Self::default() }
    }

    /// The cache after the log was purged up to `head`. `lengths` has one value for each remaining
    /// entry: the length of its payload in memory.
    pub(super) fn after(&self, head: LogIndex, lengths: impl Iterator<Item = u64>) -> Self {
        let before_window = self.before_window.max(head.0);
        let mut fetched = self.fetched.clone();
        fetched.retain_mut(|(first, end)| {
            *first = (*first).max(head.next());
            first <= end
        });
        let (mut bytes, mut fetched_bytes) = (0, 0);
        for (index, length) in (head.0 + 1..).zip(lengths) {
            bytes += length;
            fetched_bytes += if index <= before_window { length } else { 0 };
        }
        Self { bytes, before_window, fetched, fetched_bytes }
    }

    /// Begins a new window after an entry at the log's end. Its payload is not in memory, and the
    /// window has no gaps.
    pub(super) fn begin_after(&mut self, index: LogIndex) {
        if self.bytes > self.fetched_bytes {
            self.fetched.push_back((LogIndex(self.before_window + 1), index.prev()));
            self.fetched_bytes = self.bytes;
        }
        self.before_window = index.0;
    }

    /// Subtracts a payload that is removed.
    pub(super) const fn forget(&mut self, index: u64, bytes: u64) {
        self.bytes -= bytes;
        if index <= self.before_window {
            self.fetched_bytes -= bytes;
        }
    }

    /// True if the payload at an index is before the window, so that it was read back if it is in
    /// memory.
    pub(super) const fn is_fetched(&self, index: u64) -> bool {
        index <= self.before_window
    }

    /// Total length of the payloads that were read back.
    pub(super) const fn fetched_bytes(&self) -> u64 {
        self.fetched_bytes
    }

    /// Notes that the log was truncated to `last`. The removed payloads must be subtracted before.
    pub(super) fn truncate(&mut self, last: LogIndex) {
        self.before_window = self.before_window.min(last.0);
        self.fetched.retain_mut(|(first, end)| {
            *end = (*end).min(last);
            first <= end
        });
    }
}

#[doc(hidden)]
impl LogView {
    /// Total length of all payloads in memory.
    #[must_use]
    pub const fn cached_bytes(&self) -> u64 {
        self.cache.bytes
    }

    /// Evicts payloads until at most `bytes_max` bytes are in memory, or until no durable payload
    /// is left. `durable` is the last entry that can be read back. Returns whether anything was
    /// evicted.
    #[inline]
    pub fn evict(&mut self, durable: LogIndex, bytes_max: u64) -> bool {
        self.cache.bytes > bytes_max && self.evict_down_to(durable, bytes_max)
    }

    #[inline(never)]
    fn evict_down_to(&mut self, durable: LogIndex, bytes_max: u64) -> bool {
        let before = self.cache.bytes;
        while self.cache.fetched_bytes > bytes_max / FETCHED_SHARE
            && let Some((first, end)) = self.cache.fetched.pop_front()
        {
            (first.0..=end.0).for_each(|index| self.let_go(index));
            self.position(end).into_iter().for_each(|position| self.payloads.compact(position));
        }
        while self.cache.bytes > bytes_max
            && self.cache.before_window < durable.0.min(self.last.index.0)
        {
            self.let_go(self.cache.before_window + 1);
            self.cache.before_window += 1;
        }
        self.cache.bytes < before
    }

    /// Evicts a payload if it is a command. Other payloads take hardly any memory.
    fn let_go(&mut self, index: u64) {
        let bytes = self.cached_bytes_of(LogIndex(index));
        let Some(position) = self.position(LogIndex(index)) else { return };
        if bytes > 0 {
            self.payloads.set(position, None);
            self.cache.forget(index, bytes);
        }
        if (position + 1).is_multiple_of(CHUNK) {
            self.payloads.compact(position);
        }
    }

    /// Stores the payloads of consecutive entries that were read back. Payloads in memory stay as
    /// they are, and so do entries that were replaced meanwhile. Calls `lost` for each entry whose
    /// payload turns out to be lost.
    pub fn fill(&mut self, entries: Vec<StoredEntry>, mut lost: impl FnMut(LogId)) {
        let (Some(first), Some(end)) = (
            entries.first().map(|entry| entry.id.index),
            entries.last().map(|entry| entry.id.index),
        ) else {
            return;
        };

        let before = self.cache.bytes;
        for StoredEntry { id, payload } in entries {
            let Some(position) = self.position(id.index) else { continue };
            let is_missing = |slot: &Slot| slot.term == id.term && slot.payload_bytes != LOST;
            if !self.slots.get(position).is_some_and(is_missing)
                || self.payloads.get(position).is_some()
            {
                continue;
            }

            if let Some(payload) = payload {
                self.cache.bytes += payload.len_bytes();
                self.payloads.set(position, Some(payload));
            } else {
                if let Some(slot) = self.slots.get_mut(position) {
                    slot.payload_bytes = LOST;
                }
                let at = self.lost.partition_point(|lost| *lost < id.index);
                self.lost.insert(at, id.index);
                lost(id);
            }
        }

        let bytes = self.cache.bytes - before;
        if bytes > 0 {
            self.cache.fetched_bytes += bytes;
            // Payloads in the window were never evicted, and may not be durable.
            self.cache.fetched.push_back((first, end.min(LogIndex(self.cache.before_window))));
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::super::View;
    use super::super::tests::log;
    use super::*;
    use crate::entry::{Entry, Payload};

    fn stored(
        log: &LogView,
        indexes: std::ops::RangeInclusive<u64>,
        byte: &'static [u8],
    ) -> Vec<StoredEntry> {
        let entry = |index| StoredEntry {
            id: log.id_at(LogIndex(index)).expect("in the log"),
            payload: Some(Payload::Command(Bytes::from_static(byte))),
        };
        indexes.map(entry).collect()
    }

    fn ready(log: &LogView) -> Vec<u64> {
        (1..=log.last().index.0)
            .filter(|index| matches!(log.payload(LogIndex(*index)), View::Ready(_)))
            .collect()
    }

    #[test]
    fn only_what_is_durable_is_let_go_and_the_oldest_first() {
        let mut log = log(&[1; 6]);
        assert_eq!(log.cached_bytes(), 24);
        assert!(!log.evict(LogIndex(6), 24));
        assert!(log.evict(LogIndex(6), 19));
        assert_eq!((ready(&log), log.cached_bytes()), (vec![3, 4, 5, 6], 16));
        assert!(log.evict(LogIndex(4), 0));
        assert_eq!((ready(&log), log.payload_bytes(LogIndex(4))), (vec![5, 6], 4));
        assert!(!log.evict(LogIndex(4), 0));
    }

    #[test]
    fn what_was_read_back_has_a_share_of_its_own() {
        let mut log = log(&[1; 9]);
        log.evict(LogIndex(9), 16);
        assert_eq!(ready(&log), [6, 7, 8, 9]);
        log.fill(stored(&log, 1..=1, b"1234"), |_| ());
        log.fill(stored(&log, 2..=2, b"1234"), |_| ());
        assert_eq!((ready(&log), log.cached_bytes()), (vec![1, 2, 6, 7, 8, 9], 24));
        // The run that was read first is evicted first. The run that was read last stays beside the
        // newest entries.
        log.evict(LogIndex(9), 16);
        assert_eq!((ready(&log), log.cached_bytes()), (vec![2, 7, 8, 9], 16));
        log.evict(LogIndex(9), 0);
        assert_eq!((ready(&log), log.cached_bytes()), (vec![], 0));
    }

    /// A piece of a segment may end with frames that are not durable yet.
    #[test]
    fn what_is_read_beside_the_window_lets_nothing_of_it_go() {
        let mut log = log(&[1; 6]);
        log.evict(LogIndex(3), 0);
        log.fill(stored(&log, 1..=6, b"1234"), |_| ());
        assert_eq!((ready(&log), log.cached_bytes()), (vec![1, 2, 3, 4, 5, 6], 24));
        log.evict(LogIndex(3), 0);
        assert_eq!((ready(&log), log.cached_bytes()), (vec![4, 5, 6], 12));
    }

    /// `StalePayloads`, a bug of other engines: an entry that was replaced while it was read came
    /// back in place of its successor.
    #[test]
    fn what_was_truncated_is_not_served() {
        let mut log = log(&[1; 6]);
        log.evict(LogIndex(6), 0);
        let (late, other) = (stored(&log, 3..=6, b"late"), stored(&log, 1..=3, b"1234"));
        log.fill(other, |_| ());
        log.truncate(LogIndex(2));
        assert_eq!((ready(&log), log.cached_bytes()), (vec![1, 2], 8));

        log.append(&Entry {
            id: LogId::new(2, 3),
            payload: Payload::Command(Bytes::from_static(b"new")),
        });
        log.append_stored(LogId::new(2, 4), 4, 0);
        log.fill(late, |_| ());
        assert_eq!(
            log.payload(LogIndex(3)),
            View::Ready(&Payload::Command(Bytes::from_static(b"new")))
        );
        assert_eq!(log.payload(LogIndex(4)), View::Pending);
        assert_eq!(log.cached_bytes(), 11);
        log.truncate(LogIndex(0));
        assert_eq!((log.cached_bytes(), log.clone()), (0, LogView::default()));
    }

    #[test]
    fn what_cannot_be_read_back_is_told_once() {
        let mut log = log(&[1; 3]);
        log.evict(LogIndex(3), 0);
        let read = vec![StoredEntry { id: LogId::new(1, 2), payload: None }];
        let mut lost = Vec::new();
        log.fill(read.clone(), |id| lost.push(id));
        log.fill(read, |id| lost.push(id));
        assert_eq!(lost, [LogId::new(1, 2)]);
        assert_eq!(log.payload(LogIndex(2)), View::Damaged(LogId::new(1, 2)));
        assert!(log.is_damaged());
        log.truncate(LogIndex(1));
        assert!(!log.is_damaged());
    }

    #[test]
    fn a_purge_keeps_the_order_of_eviction() {
        for head in 0..=9 {
            let mut log = log(&[1; 8]);
            log.evict(LogIndex(6), 0);
            log.fill(stored(&log, 5..=6, b"1234"), |_| ());
            log.fill(stored(&log, 2..=3, b"1234"), |_| ());
            log.purge(LogId::new(head.min(1), head));
            assert_eq!(log.audit(), Ok(()));
            let runs: Vec<_> =
                log.cache.fetched.iter().flat_map(|(first, end)| first.0..=end.0).collect();
            assert_eq!(
                runs,
                [5, 6, 2, 3].into_iter().filter(|index| *index > head).collect::<Vec<_>>(),
                "after {head}"
            );
            log.evict(log.last().index, 0);
            assert_eq!((log.cached_bytes(), log.audit()), (0, Ok(())), "after {head}");
        }
    }

    /// A start may add millions of such entries.
    #[test]
    fn entries_that_stay_on_the_disk_take_no_room_in_the_cache() {
        let mut log = log(&[1; 3]);
        log.evict(LogIndex(1), 0);
        (4..=9).for_each(|index| log.append_stored(LogId::new(1, index), 4, 0));
        log.append(&Entry {
            id: LogId::new(1, 10),
            payload: Payload::Command(Bytes::from_static(b"1234")),
        });
        assert_eq!(log.cache.fetched, [(LogIndex(2), LogIndex(3))]);
        assert_eq!((ready(&log), log.audit()), (vec![2, 3, 10], Ok(())));
        log.evict(LogIndex(10), 4);
        assert_eq!(
            (ready(&log), log.audit()),
            (vec![10], Ok(())),
            "the old window is evicted first"
        );
    }
}
