//! The checker's copy of one node: its log, the promises of its disk, and its state. All checks
//! share these mirrors, which judge nothing themselves.
//!
//! Read next: [`super::log_matching`], for the entries that all nodes together have written.

use std::fmt;

use super::log_matching::Ledger;
use super::observation::Observation;
use super::shared::SharedVec;
use crate::violation::Evidence;

/// The number and the time of an event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    pub(super) event: u64,
    pub(super) at_ns: u64,
}

impl Moment {
    #[inline]
    pub(super) const fn on(self, node: u64) -> Sighting {
        Sighting { event: self.event, at_ns: self.at_ns, node }
    }
}

/// An event on a node. The place where it is stored tells what happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sighting {
    pub(super) event: u64,
    pub(super) at_ns: u64,
    pub(super) node: u64,
}

impl Sighting {
    pub(super) fn says(self, what: Observation) -> Evidence {
        Evidence { event: self.event, at_ns: self.at_ns, node: self.node, what: what.to_string() }
    }
}

/// An entry in a log: its term, the hash of the log up to it, and the event that added it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    pub(super) term: u64,
    pub(super) hash: u64,
    pub(super) by: Sighting,
}

impl Slot {
    pub(super) fn evidence(self, index: u64) -> Evidence {
        let Self { term, hash, by } = self;
        by.says(Observation::Append { node: by.node, index, term, hash })
    }
}

/// The last entry of a log, in the order in which elections compare logs (paper, §5.4.1). The empty
/// log ends in zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEnd {
    pub(super) term: u64,
    pub(super) index: u64,
}

impl fmt::Display for LogEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "index {} of term {}", self.index, self.term)
    }
}

/// A log, as far as it is known. Its content before the first observation is unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    /// The index before the first slot.
    base: u64,
    /// Hash of the log up to the base, if it is known and not empty.
    base_hash: Option<u64>,
    slots: SharedVec<Slot>,
}

impl Log {
    /// A log of which nothing is known. It counts as right in all checks.
    pub(super) fn unknown() -> Self {
        Self::ending_at(u64::MAX, None)
    }

    /// A log of which only the end is known.
    pub(super) fn ending_at(index: u64, hash: Option<u64>) -> Self {
        Self { base: index, base_hash: hash, slots: SharedVec::default() }
    }

    #[inline]
    pub(super) fn last_index(&self) -> u64 {
        self.base.saturating_add(self.slots.len() as u64)
    }

    /// Returns the first index whose hash is known.
    pub(super) fn first_known(&self) -> u64 {
        if self.base > 0 && self.base_hash.is_some() {
            self.base
        } else {
            self.base.saturating_add(1)
        }
    }

    #[inline]
    pub(super) fn slot(&self, index: u64) -> Option<&Slot> {
        let position = index.checked_sub(self.base)?.checked_sub(1)?;
        self.slots.get(usize::try_from(position).ok()?)
    }

    /// Returns the hash of the log up to an index, if the log reaches it and the hash is known.
    #[inline]
    pub(super) fn hash_at(&self, index: u64) -> Option<u64> {
        match index {
            0 => Some(0),
            _ if index == self.base => self.base_hash,
            _ => self.slot(index).map(|slot| slot.hash),
        }
    }

    /// Returns the term of an entry, or 0 if it is unknown.
    pub(super) fn term_at(&self, index: u64) -> u64 {
        self.slot(index).map_or(0, |slot| slot.term)
    }

    #[inline]
    pub(super) fn last_term(&self) -> u64 {
        self.slots.last().map_or(0, |slot| slot.term)
    }

    /// Returns the last entry, if its term is known.
    pub(super) fn end(&self) -> Option<LogEnd> {
        match self.slots.last() {
            Some(slot) => Some(LogEnd { term: slot.term, index: self.last_index() }),
            None if self.base == 0 => Some(LogEnd { term: 0, index: 0 }),
            None => None,
        }
    }

    /// Returns whether the log has an entry of this term at an index. An unknown term counts as
    /// right.
    pub(super) fn may_have(&self, entry: LogEnd) -> bool {
        match self.slot(entry.index) {
            Some(slot) => slot.term == entry.term,
            None if entry.index == 0 => entry.term == 0,
            None => entry.index <= self.base,
        }
    }

    #[inline]
    pub(super) fn last_hash(&self) -> Option<u64> {
        match self.slots.last() {
            Some(slot) => Some(slot.hash),
            None if self.base == 0 => Some(0),
            None => self.base_hash,
        }
    }

    /// Returns whether the log has this hash at an index. An unknown hash counts as right.
    #[inline]
    pub(super) fn may_hold(&self, index: u64, hash: u64) -> bool {
        match self.hash_at(index) {
            Some(held) => held == hash,
            None => self.is_unknown(index),
        }
    }

    /// Returns whether an index is in the log, but was never observed.
    #[inline]
    pub(super) fn is_unknown(&self, index: u64) -> bool {
        index < self.base || index == self.base && index > 0 && self.base_hash.is_none()
    }

    /// Adds an entry after the last one. The caller has checked its index.
    #[inline]
    pub(super) fn push(&mut self, slot: Slot) {
        self.slots.push(slot);
    }

    pub(super) fn truncate(&mut self, last_index: u64) {
        match last_index.checked_sub(self.base) {
            Some(len) => self.slots.truncate(usize::try_from(len).unwrap_or(usize::MAX)),
            None => *self = Self::ending_at(last_index, None),
        }
    }
}

/// A log that was read back from a disk.
pub(super) struct Recovered {
    pub(super) log: Log,
    /// True if any node ever had such a log.
    pub(super) known: bool,
}

impl Recovered {
    /// Finds the log with this end, in the node's own logs and among the entries of all nodes.
    pub(super) fn find(own: [&Log; 2], ledger: &Ledger, last_index: u64, last_hash: u64) -> Self {
        let (mut index, mut hash, mut newer) = (last_index, last_hash, Vec::new());
        let mut log = loop {
            if index == 0 {
                break Log::default();
            }
            if let Some(log) = own.into_iter().find(|log| log.hash_at(index) == Some(hash)) {
                let mut log = log.clone();
                log.truncate(index);
                break log;
            }
            let Some(written) = ledger.find(index, hash) else {
                break Log::ending_at(index, Some(hash));
            };
            newer.push(written.slot);
            index -= 1;
            match written.before {
                Some(before) => hash = before,
                None => break Log::ending_at(index, None),
            }
        };

        let known = last_index == 0
            || !newer.is_empty()
            || own.into_iter().any(|log| log.hash_at(last_index) == Some(last_hash));
        newer.into_iter().rev().for_each(|slot| log.push(slot));
        Self { log, known }
    }
}

/// The state that was read from a disk at a boot.
#[derive(Clone, Debug)]
pub(super) struct OnDisk {
    pub(super) log: Log,
    pub(super) term: u64,
    pub(super) vote: Option<u64>,
}

/// The state that a disk has promised to hold.
#[derive(Clone, Debug, Default)]
pub(super) struct Promised {
    pub(super) log: Log,
    pub(super) term: u64,
    pub(super) vote: Option<u64>,
    /// The state that was recovered at this boot. It becomes promised with the next completed sync.
    pub(super) recovered: Option<OnDisk>,
    /// The number of cuts of this boot that are not durable yet.
    pub(super) pending_cuts: u64,
    /// The last certain index. A crash may complete any of the cuts in flight, so entries after it
    /// are uncertain.
    pub(super) certain_to: Option<u64>,
    /// The promised log before a recovery overwrote part of it. The next start must have all of it.
    pub(super) taken_away: Option<Log>,
}

/// A vote that was decided in the present boot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ballot {
    pub(super) term: u64,
    pub(super) candidate: u64,
    pub(super) by: Sighting,
    /// The end of the voter's log at the decision, if it is known.
    pub(super) log_end: Option<LogEnd>,
}

/// The voters by which a node counts quorums.
#[derive(Clone, Debug)]
pub(super) enum Voters {
    /// All nodes that the checker was made for.
    Fixed,
    /// They have just changed.
    Unknown,
    /// A majority of each set is needed.
    Sets(Vec<Vec<u64>>),
}

/// One node, as observed from outside.
#[derive(Clone, Debug)]
pub(super) struct Mirror {
    pub(super) id: u64,
    /// How often the node has lost its disk. It counts as a new node each time.
    pub(super) life: u64,
    /// True if the node counts in quorums.
    pub(super) voter: bool,
    pub(super) voters: Voters,
    /// True if the log or the disk of the node was observed already.
    pub(super) seen: bool,
    /// True from a stop to the next start. Disk operations in between belong to a recovery.
    pub(super) stopped: bool,
    pub(super) log: Log,
    /// True if the log in memory is damaged. Then nothing that the node reports about it is judged.
    pub(super) blind: bool,
    pub(super) promised: Promised,
    pub(super) term: u64,
    pub(super) term_at: Sighting,
    pub(super) commit: u64,
    pub(super) commit_term: u64,
    pub(super) commit_at: Sighting,
    pub(super) applied: u64,
    pub(super) applied_digest: u64,
    pub(super) applied_at: Sighting,
    /// The term in which it became leader, while it still is in that term.
    pub(super) leads: Option<(u64, Sighting)>,
    /// The last term in which it became a candidate, and the end of its log at that moment, if it
    /// is known.
    pub(super) stood: (u64, Option<LogEnd>),
    pub(super) ballot: Option<Ballot>,
    /// The latest term in which it acknowledged entries, and the last of them.
    pub(super) acked: (u64, u64),
    /// The same, when its disk last went back to an earlier state.
    pub(super) acked_before_loss: (u64, u64),
    /// The last promise of its disk, and its last acknowledgement. They are only evidence.
    pub(super) last_durable: Option<(Sighting, Observation)>,
    pub(super) last_ack: Option<(Sighting, Observation)>,
}

impl Mirror {
    pub(super) fn new(id: u64, voter: bool) -> Self {
        let nothing_yet = Sighting { event: 0, at_ns: 0, node: id };
        Self {
            id,
            life: 0,
            voter,
            voters: Voters::Fixed,
            seen: false,
            stopped: false,
            log: Log::default(),
            blind: false,
            promised: Promised::default(),
            term: 0,
            term_at: nothing_yet,
            commit: 0,
            commit_term: 0,
            commit_at: nothing_yet,
            applied: 0,
            applied_digest: 0,
            applied_at: nothing_yet,
            leads: None,
            stood: (0, None),
            ballot: None,
            acked: (0, 0),
            acked_before_loss: (0, 0),
            last_durable: None,
            last_ack: None,
        }
    }

    /// Returns the term that it leads now, if any.
    #[inline]
    pub(super) fn leads_now(&self) -> Option<(u64, Sighting)> {
        self.leads.filter(|(term, _)| *term == self.term)
    }

    /// Returns the end of its log when it became a candidate in a term, if that is known.
    pub(super) fn stood_with(&self, term: u64) -> Option<LogEnd> {
        let (stood, end) = self.stood;
        end.filter(|_| stood == term)
    }

    /// Cuts the log in memory; the disk will follow.
    pub(super) fn cut(&mut self, last_index: u64) {
        self.log.truncate(last_index);
        self.promised.pending_cuts = self.promised.pending_cuts.saturating_add(1);
        self.promised.certain_to =
            Some(self.promised.certain_to.map_or(last_index, |certain| certain.min(last_index)));
    }

    /// Returns the last promise of the disk and the last acknowledgement, if there are any.
    pub(super) fn disk_evidence(&self) -> impl Iterator<Item = Evidence> {
        [self.last_durable, self.last_ack].into_iter().flatten().map(|(by, what)| by.says(what))
    }

    /// Drops the state that a crash erases. `log` is the recovered log.
    pub(super) fn restart(&mut self, now: Moment, term: u64, vote: Option<u64>, log: Log) {
        let (by, log_end) = (now.on(self.id), log.end());
        self.log = log;
        (self.term, self.term_at) = (term, by);
        (self.commit, self.commit_at) = (0, by);
        (self.applied, self.applied_at) = (0, by);
        self.leads = None;
        self.ballot = vote.map(|candidate| Ballot { term, candidate, by, log_end });
        (self.seen, self.stopped) = (true, false);
        self.promised.taken_away = None;
    }
}
