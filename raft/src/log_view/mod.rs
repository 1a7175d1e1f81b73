//! The log in memory, for consensus and for a recovery. Identifiers are always available; payloads
//! may not be.
//!
//! Every payload has a state: ready, only on the disk (`Pending`), or lost to rot (`Damaged`).
//! Votes and conflicts depend on identifiers alone. So a node with a damaged payload can still take
//! part, but it serves nothing from that entry on.
//!
//! Not here: the cache of payloads (`cache`), the disk ([`crate::store`]). Read next:
//! [`crate::core::replication`].

mod audit;
mod cache;
mod hashes;
#[cfg(feature = "mutants")]
mod mutants;
mod payloads;

use self::cache::Cache;
use self::payloads::Payloads;
use crate::digest::{Digest, prefix_hash};
use crate::entry::{Entries, Entry, Payload, StoredEntry};
use crate::shared::SharedVec;
use crate::types::{LogId, LogIndex, Term};

/// The result of a look-up in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum View<T> {
    /// The value is in memory.
    Ready(T),
    /// The value is on the disk and must be read first; ask again later.
    Pending,
    /// The value was stored and is lost. This is the first entry without a payload.
    Damaged(LogId),
}

/// The data that is always in memory for an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Slot {
    term: Term,
    hash: u64,
    /// Length of the payload, in memory or not; [`LOST`] if the payload is lost.
    payload_bytes: u64,
}

/// The length that marks a lost payload. No payload is as long.
const LOST: u64 = u64::MAX;

// Each entry needs a slot, and the limit on payloads does not bound the number of entries.
const _: () = assert!(size_of::<Slot>() <= 24);

/// The replicated log of one node, or the part of it after its head. Index 1 is the first entry of
/// a whole log.
///
/// ```
/// use squall_raft::log_view::{LogView, View};
/// use squall_raft::entry::{Entry, Payload};
/// use squall_raft::types::{LogId, LogIndex, Term};
///
/// let mut log = LogView::default();
/// log.append(&Entry { id: LogId::new(1, 1), payload: Payload::Noop });
/// assert_eq!(log.last(), LogId::new(1, 1));
/// assert_eq!(log.term_at(LogIndex(2)), None);
/// assert_eq!(log.payload(LogIndex(1)), View::Ready(&Payload::Noop));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogView {
    /// The entry before the first one.
    head: LogId,
    /// Hash of the log up to the head.
    head_hash: u64,
    /// The exclusive or of the hash in each slot and the hash of the log up to there.
    correction: u64,
    /// Hashes are right from this index on, whatever is lost before it: [`Self::know_hash`].
    known_from: Option<LogIndex>,
    /// An earlier index whose hash is right too, with lost entries between the two.
    known_before: Option<LogIndex>,
    slots: SharedVec<Slot>,
    /// The payloads in memory, with one place for each slot.
    payloads: Payloads,
    last: LogId,
    /// The entries whose payload is lost, in order.
    lost: Vec<LogIndex>,
    /// The damaged entries that may be configurations. Some may have been repaired since.
    lost_members: Vec<LogIndex>,
    cache: Cache,
}

impl LogView {
    /// An empty log that begins after the entry `head`. Its term is 0 if it is not known.
    #[must_use]
    pub fn behind(head: LogId) -> Self {
        Self { head, last: head, cache: Cache::new(head.index), ..Self::default() }
    }

    /// The entry before the first one; term 0 and index 0 at the beginning of all logs.
    #[must_use]
    pub const fn head(&self) -> LogId {
        self.head
    }

    /// The last entry; [`Self::head`] if there is none.
    #[must_use]
    pub const fn last(&self) -> LogId {
        self.last
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns whether there are no entries.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// The term of the entry at an index, which may be that of the head. `None` before the head and
    /// after the end.
    #[must_use]
    #[inline]
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        if index == self.last.index {
            return Some(self.last.term);
        }
        if index == self.head.index {
            return Some(self.head.term);
        }
        self.slot(index).map(|slot| slot.term)
    }

    /// The id of the entry at an index; `None` where there is no term.
    #[must_use]
    pub fn id_at(&self, index: LogIndex) -> Option<LogId> {
        self.term_at(index).map(|term| LogId { term, index })
    }

    /// Hash of the log up to an index, including the entries that were purged since. `None` before
    /// the head and after the end. A log that began after a head leaves everything before it out,
    /// until [`Self::know_hash`].
    #[must_use]
    pub fn hash_at(&self, index: LogIndex) -> Option<u64> {
        if index == self.head.index {
            Some(self.head_hash)
        } else {
            self.slot(index).map(|slot| slot.hash ^ self.correction)
        }
    }

    /// Returns whether the log holds exactly this entry.
    #[must_use]
    pub fn holds(&self, id: LogId) -> bool {
        self.term_at(id.index) == Some(id.term)
    }

    /// The payload of the entry at an index; `Pending` if there is no entry.
    #[must_use]
    #[inline]
    pub fn payload(&self, index: LogIndex) -> View<&Payload> {
        let Some(position) = self.position(index) else { return View::Pending };
        self.payloads.get(position).map_or_else(|| self.hole(index, position), View::Ready)
    }

    /// All entries in order, with their payloads.
    pub fn iter(&self) -> impl Iterator<Item = (LogId, View<&Payload>)> {
        (self.head.index.0 + 1..).zip(self.slots.iter()).map(|(index, slot)| {
            let index = LogIndex(index);
            (LogId { term: slot.term, index }, self.payload(index))
        })
    }

    /// The reason why a payload is not in memory.
    #[cold]
    fn hole<T>(&self, index: LogIndex, position: usize) -> View<T> {
        match self.slots.get(position) {
            Some(Slot { term, payload_bytes: LOST, .. }) => {
                View::Damaged(LogId { term: *term, index })
            }
            _ => View::Pending,
        }
    }

    /// Length of the payload at an index, in memory or not; 0 if it is lost.
    #[must_use]
    pub fn payload_bytes(&self, index: LogIndex) -> u64 {
        self.slot(index)
            .map_or(0, |slot| if slot.payload_bytes == LOST { 0 } else { slot.payload_bytes })
    }

    /// Returns whether any entry has lost its payload.
    #[must_use]
    pub const fn is_damaged(&self) -> bool {
        !self.lost.is_empty()
    }

    /// The first entry after an index whose payload is lost.
    #[must_use]
    pub fn lost_behind(&self, index: LogIndex) -> Option<LogId> {
        let at = self.lost.partition_point(|lost| *lost <= index);
        self.lost.get(at).and_then(|lost| self.id_at(*lost))
    }

    /// Notes that the last entry, which is damaged, may have named the members.
    pub fn doubt_members(&mut self) {
        self.lost_members.push(self.last.index);
    }

    /// Returns whether a damaged entry may name other members.
    #[must_use]
    pub fn has_lost_members(&self) -> bool {
        self.lost_members.iter().any(|index| self.lost.binary_search(index).is_ok())
    }

    /// Notes that the disk has the payloads of some entries again. Returns those that were lost
    /// here.
    #[doc(alias = "repair")]
    pub fn mend(&mut self, entries: &[StoredEntry]) -> Vec<LogId> {
        let mut repaired = Vec::new();
        for StoredEntry { id, payload } in entries {
            let (Some(payload), Ok(at)) = (payload, self.lost.binary_search(&id.index)) else {
                continue;
            };
            let Some(position) = self.position(id.index).filter(|_| self.holds(*id)) else {
                continue;
            };
            self.lost.remove(at);
            self.correct_hashes(*id, payload);
            self.take_back(position, *id, payload);
            repaired.push(*id);
        }
        repaired
    }

    fn take_back(&mut self, position: usize, id: LogId, payload: &Payload) {
        if let Some(slot) = self.slots.get_mut(position) {
            slot.payload_bytes = payload.len_bytes();
        }
        // The newest payloads in memory have no gaps. An older command is read back when it is
        // needed.
        if !(self.cache.is_fetched(id.index.0) && matches!(payload, Payload::Command(_))) {
            self.cache.bytes += payload.len_bytes();
            self.payloads.set(position, Some(payload.clone()));
        }
    }

    /// Adds the entry after the last one. Returns the hash of the log up to it.
    ///
    /// # Panics
    /// If its index or term does not follow. The caller must check both.
    #[inline]
    pub fn append(&mut self, entry: &Entry) -> u64 {
        self.take(entry.clone())
    }

    /// As [`Self::append`], for callers that do not need the entry afterwards.
    #[inline(always)]
    pub(crate) fn take(&mut self, Entry { id, payload }: Entry) -> u64 {
        let hash = self.note(self.last_hash(), id, &payload);
        self.payloads.push(payload);
        hash
    }

    /// As [`Self::append`] for each entry, but the log shares the batch. `each` gets the hashes.
    #[inline]
    pub(crate) fn append_batch(&mut self, batch: &Entries, mut each: impl FnMut(&Entry, u64)) {
        let mut hash = self.last_hash();
        for entry in batch.iter() {
            hash = self.note(hash, entry.id, &entry.payload);
            each(entry, hash);
        }
        self.payloads.push_batch(batch);
    }

    /// Adds the slot of an entry whose payload will be in memory. Takes and returns the hash of the
    /// whole log.
    #[inline(always)]
    fn note(&mut self, before: u64, id: LogId, payload: &Payload) -> u64 {
        let (hash, payload_bytes) =
            (prefix_hash(before, id, payload.digest()), payload.len_bytes());
        self.cache.bytes += payload_bytes;
        self.push(id, payload_bytes, hash);
        hash
    }

    /// Adds an entry with a damaged payload and an intact identifier.
    ///
    /// # Panics
    /// If its index or term does not follow.
    pub fn append_damaged(&mut self, id: LogId) {
        self.payloads.push_absent();
        self.push(id, LOST, self.last_hash() ^ Digest::of(1, &id));
        self.lost.push(id.index);
    }

    /// Adds an entry whose payload is only on the disk, by its length and [its
    /// digest](Payload::digest).
    ///
    /// # Panics
    /// If its index or term does not follow.
    pub fn append_stored(&mut self, id: LogId, payload_bytes: u64, digest: u64) {
        self.cache.begin_after(id.index);
        let hash = prefix_hash(self.last_hash(), id, digest);
        self.payloads.push_absent();
        self.push(id, payload_bytes, hash);
    }

    #[inline(always)]
    fn push(&mut self, id: LogId, payload_bytes: u64, hash: u64) {
        if id.index != self.last.index.next() || id.term < self.last.term {
            self.refuse(id.term, id.index);
        }
        self.last = id;
        self.slots.push_with(|| Slot {
            term: id.term,
            hash: hash ^ self.correction,
            payload_bytes,
        });
    }

    /// The id is passed as two numbers, so that the caller keeps them in registers.
    #[cold]
    #[inline(never)]
    fn refuse(&self, term: Term, index: LogIndex) -> ! {
        assert_eq!(index, self.last.index.next(), "entries are consecutive");
        panic!("terms never fall along a log: {} after {}", LogId { term, index }, self.last)
    }

    /// Removes every entry after `last`, with its payload. If the head is after `last`, all entries
    /// are removed.
    pub fn truncate(&mut self, last: LogIndex) {
        let last = last.max(self.head.index);
        for index in last.0 + 1..=self.last.index.0 {
            let bytes = self.cached_bytes_of(LogIndex(index));
            self.cache.forget(index, bytes);
        }
        while self.lost.pop_if(|lost| *lost > last).is_some() {}
        self.lost_members.retain(|lost| *lost <= last);
        self.cache.truncate(last);
        let len = self.position(last).map_or(0, |position| position + 1);
        self.slots.truncate(len);
        self.payloads.truncate(len);
        let index = LogIndex(self.head.index.0 + self.slots.len() as u64);
        self.last =
            LogId { term: self.slots.last().map_or(self.head.term, |slot| slot.term), index };
    }

    /// Removes every entry up to and including `through`, and copies the others once. A log that
    /// ends before `through` begins anew there. A log that begins later stays as it is.
    pub fn purge(&mut self, through: LogId) {
        let Some(gone) = through.index.0.checked_sub(self.head.index.0) else { return };
        let gone = usize::try_from(gone).unwrap_or(usize::MAX);
        let (head_hash, correction) =
            (self.hash_at(through.index).unwrap_or_default(), self.correction);
        let mut rest = Self {
            head_hash,
            correction,
            known_from: self.known_from,
            known_before: self.known_before,
            ..Self::behind(through)
        };

        for slot in self.slots.iter().skip(gone) {
            rest.last = LogId { term: slot.term, index: rest.last.index.next() };
            rest.slots.push(slot.clone());
        }
        rest.payloads = self.payloads.after(gone);
        rest.lost_members.clone_from(&self.lost_members);
        rest.lost = self.lost.iter().copied().filter(|lost| *lost > through.index).collect();
        rest.cache = self.cache.after(
            through.index,
            rest.payloads.iter().map(|payload| payload.map_or(0, Payload::len_bytes)),
        );
        *self = rest;
    }

    /// Length of an entry's payload; 0 if it is not in memory.
    fn cached_bytes_of(&self, index: LogIndex) -> u64 {
        if let View::Ready(payload) = self.payload(index) { payload.len_bytes() } else { 0 }
    }

    /// Entries from an index on, as many as both limits allow, but at least one.
    ///
    /// A payload that is not ready ends the run. If it is the first one, its state is returned
    /// instead.
    #[must_use]
    pub fn entries(&self, from: LogIndex, bytes_max: u64, entries_max: u32) -> View<Entries> {
        if from == self.last.index {
            // The common case: one new entry, without an intermediate vector.
            return self
                .payload(from)
                .map(|payload| Entries::from([Entry { id: self.last, payload: payload.clone() }]));
        }
        match self.payload(from) {
            View::Damaged(id) => View::Damaged(id),
            View::Pending if from <= self.last.index => View::Pending,
            _ => View::Ready(
                self.run(from, self.last.index, bytes_max).take(entries_max as usize).collect(),
            ),
        }
    }

    /// The entries between two indexes, both included. The run ends at a payload that is not ready
    /// or exceeds the limit. The first entry may exceed the limit.
    #[inline]
    pub fn run(
        &self,
        from: LogIndex,
        to: LogIndex,
        bytes_max: u64,
    ) -> impl Iterator<Item = Entry> + '_ {
        let mut bytes = 0u64;
        (from.0..to.0.saturating_add(1)).map_while(move |index| {
            let position = self.position(LogIndex(index))?;
            let (slot, payload) = (self.slots.get(position)?, self.payloads.get(position)?);
            bytes = bytes.saturating_add(slot.payload_bytes);
            let id = LogId { term: slot.term, index: LogIndex(index) };
            (index == from.0 || bytes <= bytes_max).then(|| Entry { id, payload: payload.clone() })
        })
    }

    /// The last entry at or before `bound.index` whose term is not above `bound.term`.
    ///
    /// Two logs that disagree at `bound` cannot agree after the returned entry, because terms never
    /// fall along a log. So whole terms are skipped at once.
    #[must_use]
    pub fn last_not_above(&self, bound: LogId) -> LogId {
        let (mut low, mut high) = (self.head.index.0, bound.index.0.min(self.last.index.0));
        if let Some(term) = self.term_at(LogIndex(high)).filter(|term| *term <= bound.term) {
            return LogId { term, index: LogIndex(high) }; // The common case.
        }
        while low < high {
            let middle = low + (high - low).div_ceil(2);
            if self.term_at(LogIndex(middle)).is_some_and(|term| term <= bound.term) {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        let index = LogIndex(low);
        LogId { term: self.term_at(index).unwrap_or_default(), index }
    }

    fn last_hash(&self) -> u64 {
        self.slots.last().map_or(self.head_hash, |slot| slot.hash ^ self.correction)
    }

    #[inline]
    fn slot(&self, index: LogIndex) -> Option<&Slot> {
        self.slots.get(self.position(index)?)
    }

    /// Position of the slot for an index; `None` up to the head.
    #[inline]
    #[expect(
        clippy::cast_possible_truncation,
        reason = "a log in memory is shorter than the address space"
    )]
    const fn position(&self, index: LogIndex) -> Option<usize> {
        match index.0.checked_sub(self.head.index.0) {
            None | Some(0) => None,
            Some(distance) => Some(distance as usize - 1),
        }
    }
}

impl<T> View<T> {
    fn map<U>(self, f: impl FnOnce(T) -> U) -> View<U> {
        match self {
            Self::Ready(value) => View::Ready(f(value)),
            Self::Pending => View::Pending,
            Self::Damaged(id) => View::Damaged(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    pub(super) fn log(terms: &[u64]) -> LogView {
        let mut log = LogView::default();
        for (term, index) in terms.iter().zip(1..) {
            log.append(&Entry {
                id: LogId::new(*term, index),
                payload: Payload::Command(Bytes::from_static(b"1234")),
            });
        }
        log
    }

    #[test]
    fn whole_terms_are_skipped() {
        let log = log(&[1, 1, 4, 4, 6]);
        for (bound, found) in [
            ((5, 9), (4, 4)),
            ((3, 4), (1, 2)),
            ((0, 3), (0, 0)),
            ((9, 3), (4, 3)),
            ((6, 5), (6, 5)),
        ] {
            assert_eq!(
                log.last_not_above(LogId::new(bound.0, bound.1)),
                LogId::new(found.0, found.1),
                "{bound:?}"
            );
        }
    }

    #[test]
    fn a_batch_holds_at_least_one_entry_and_obeys_both_limits() {
        let log = log(&[1; 6]);
        let count = |from, bytes, entries| match log.entries(LogIndex(from), bytes, entries) {
            View::Ready(run) => run.len(),
            hole => panic!("{hole:?}"),
        };
        assert_eq!(count(1, 0, 9), 1);
        assert_eq!(count(1, 8, 9), 2);
        assert_eq!(count(1, 99, 4), 4);
        assert_eq!(count(6, 0, 1), 1);
        assert_eq!(count(7, 99, 9), 0);
    }

    #[test]
    fn a_hole_ends_a_run_and_is_named_when_it_is_first() {
        let mut log = log(&[1, 1]);
        assert!(!log.is_damaged());
        log.append_damaged(LogId::new(2, 3));
        assert!(log.is_damaged());
        log.append_stored(LogId::new(2, 4), 4, 7);
        assert!(matches!(log.entries(LogIndex(1), 99, 9), View::Ready(run) if run.len() == 2));
        assert_eq!(log.entries(LogIndex(3), 99, 9), View::Damaged(LogId::new(2, 3)));
        assert_eq!(log.payload(LogIndex(4)), View::Pending);
        assert_eq!(log.term_at(LogIndex(3)), Some(Term(2)));
    }

    #[test]
    fn the_prefix_hash_covers_everything_before_it() {
        let (one, mut other) = (log(&[1, 1, 2]), log(&[1, 1]));
        assert_eq!(one.hash_at(LogIndex(2)), other.hash_at(LogIndex(2)));
        other.truncate(LogIndex(0));
        other.append(&Entry { id: LogId::new(1, 1), payload: Payload::Noop });
        other.append(&Entry {
            id: LogId::new(1, 2),
            payload: Payload::Command(Bytes::from_static(b"1234")),
        });
        assert_ne!(one.hash_at(LogIndex(2)), other.hash_at(LogIndex(2)));
    }

    /// Every index is tested, also those before the head and after the end.
    #[test]
    fn a_log_that_begins_later_answers_as_the_whole_one() {
        let mut whole = log(&[1, 1, 2, 2, 3, 3]);
        whole.append_damaged(LogId::new(3, 7));
        whole.append_stored(LogId::new(4, 8), 4, 9);
        whole.append(&Entry { id: LogId::new(4, 9), payload: Payload::Noop });
        for through in 0..=9 {
            let head = whole.id_at(LogIndex(through)).unwrap();
            let mut rest = whole.clone();
            rest.purge(head);
            rest.purge(whole.id_at(LogIndex(through / 2)).unwrap());
            assert_eq!(
                (rest.head(), rest.last(), rest.len() as u64),
                (head, whole.last(), 9 - through),
                "behind {through}"
            );

            for index in (through + 1..=9).map(LogIndex) {
                let all = |log: &LogView| {
                    (log.id_at(index), log.hash_at(index), log.payload_bytes(index))
                };
                assert_eq!((all(&rest), rest.payload(index)), (all(&whole), whole.payload(index)));
            }

            assert_eq!(
                (rest.term_at(head.index), rest.hash_at(head.index)),
                (Some(head.term), whole.hash_at(head.index))
            );
            assert_eq!(
                through.checked_sub(1).and_then(|before| rest.term_at(LogIndex(before))),
                None
            );
            assert_eq!(
                (rest.term_at(LogIndex(10)), rest.payload(LogIndex(10))),
                (None, View::Pending)
            );
            assert_eq!(rest.is_damaged(), through < 7);
            assert_eq!(rest.cached_bytes(), 4 * 6_u64.saturating_sub(through));
            assert_eq!(
                rest.last_not_above(LogId::new(0, 9)),
                head,
                "nobody goes back behind the head"
            );
            assert!(
                rest.iter()
                    .map(|(id, _)| id)
                    .eq((through + 1..=9).filter_map(|index| whole.id_at(LogIndex(index))))
            );

            rest.truncate(LogIndex(through + 1));
            assert_eq!(rest.len(), usize::from(through < 9));
            rest.truncate(LogIndex(0));
            assert_eq!((rest.last(), rest.cached_bytes(), rest.is_damaged()), (head, 0, false));
        }
        whole.purge(LogId::new(7, 20));
        assert_eq!((whole.last(), whole.len(), whole.cached_bytes()), (LogId::new(7, 20), 0, 0));
    }

    #[test]
    fn one_known_hash_corrects_all_others() {
        let whole = log(&[1, 1, 2, 2, 3]);
        let mut rest = LogView::behind(LogId::new(1, 2));
        whole.run(LogIndex(3), LogIndex(4), 99).for_each(|entry| _ = rest.append(&entry));
        assert_ne!(rest.hash_at(LogIndex(3)), whole.hash_at(LogIndex(3)));
        rest.know_hash(LogIndex(4), whole.hash_at(LogIndex(4)).unwrap());
        whole.run(LogIndex(5), LogIndex(5), 99).for_each(|entry| _ = rest.append(&entry));
        for index in 2..=5 {
            assert_eq!(rest.hash_at(LogIndex(index)), whole.hash_at(LogIndex(index)), "{index}");
        }
        let known = rest.clone();
        rest.know_hash(LogIndex(9), 7);
        assert_eq!(rest, known, "it does not reach so far");
    }

    /// The first log was damaged when the node started, so its hashes lack something, until one of
    /// them is known. The second one was damaged later.
    #[test]
    fn a_mended_log_equals_one_that_was_never_damaged() {
        let whole = log(&[1, 1, 2, 2, 3]);
        let stored = |index| {
            let Some(Entry { id, payload }) =
                whole.run(LogIndex(index), LogIndex(index), 99).next()
            else {
                panic!("{index}")
            };
            StoredEntry { id, payload: Some(payload) }
        };

        let lost = |index| StoredEntry { payload: None, ..stored(index) };
        let mut early = LogView::default();
        for (id, payload) in whole.iter() {
            match payload {
                View::Ready(payload) if ![2, 4].contains(&id.index.0) => {
                    _ = early.append(&Entry { id, payload: payload.clone() })
                }
                _ => early.append_damaged(id),
            }
        }

        let mut late = whole.clone();
        late.evict(LogIndex(4), 4);
        late.fill(vec![lost(4)], |_| ());
        late.fill(vec![lost(1), lost(2)], |_| ());
        assert_eq!(late.lost_behind(LogIndex(1)), Some(LogId::new(1, 2)));

        let known = (1..=25_u64).map(|both| {
            let mut log = early.clone();
            for index in [both % 5 + 1, both.div_ceil(5)].map(LogIndex) {
                log.know_hash(index, whole.hash_at(index).unwrap());
            }
            log
        });

        for mut log in known.chain([early.clone(), late]) {
            assert_eq!(
                (log.lost_behind(LogIndex(2)), log.lost_behind(LogIndex(4))),
                (Some(LogId::new(2, 4)), None)
            );
            let other = StoredEntry { id: LogId::new(9, 2), ..stored(2) };
            assert_eq!(log.mend(&[other, stored(3), lost(4)]), [], "none of these helps");
            assert_eq!(log.mend(&[stored(1), stored(2)]).last(), Some(&LogId::new(1, 2)));
            assert_eq!((log.mend(&[stored(4)]), log.is_damaged()), (vec![LogId::new(2, 4)], false));
            for index in (1..=5).map(LogIndex) {
                let known = |log: &LogView| (log.hash_at(index), log.payload_bytes(index));
                assert_eq!(known(&log), known(&whole), "{index}");
                assert!([View::Pending, whole.payload(index)].contains(&log.payload(index)));
            }
            log.audit().expect("sums that are right");
        }
    }
}
