//! The marks that need the logs of all nodes.
//!
//! Not here: the marks of any system ([`crate::run::sight::marks`]).

use squall_checkers::raft::Observation;
use squall_raft::shared::SharedVec;

use crate::run::sight::{Sight, position};
use crate::scenario::Mark;

/// The term and the prefix hash of each entry, for each node. Entries that a node knows only from a
/// snapshot have the term 0.
#[derive(Clone, Debug)]
pub struct Logs(Vec<SharedVec<(u64, u64)>>);

impl Logs {
    pub fn new(nodes: u64) -> Self {
        Self((0..nodes).map(|_| SharedVec::default()).collect())
    }

    /// The last index of a node's log.
    pub fn last_index(&self, node: u64) -> u64 {
        self.0.get(position(node)).map_or(0, |log| log.len() as u64)
    }

    /// Returns whether a node's log is known to have another hash at an index.
    pub fn contradicts(&self, node: u64, index: u64, hash: u64) -> bool {
        self.0[position(node)].get(position(index)).is_some_and(|(_, own)| ![0, hash].contains(own))
    }

    #[inline(always)] // The caller knows the kind of the observation, so a single arm remains.
    pub fn see(&mut self, seen: &Observation, sight: &mut Sight) {
        match *seen {
            Observation::Append { node, term, hash, .. } => self.push(node, (term, hash)),
            Observation::Started { node, last_index, .. }
            | Observation::StartedDamaged { node, last_index, .. } => {
                self.shorten(node, last_index);
            }
            Observation::Truncate { node, last_index } => self.truncated(node, last_index, sight),
            Observation::Replace { node, index, hash } => {
                sight.marks.hit(Mark::LogReplaced);
                self.shorten(node, index - 1);
                (self.last_index(node) + 1..index).for_each(|_| self.push(node, (0, 0)));
                self.push(node, (0, hash));
            }
            _ => {}
        }
    }

    #[inline]
    fn push(&mut self, node: u64, entry: (u64, u64)) {
        if let Some(log) = self.0.get_mut(position(node)) {
            log.push(entry);
        }
    }

    fn shorten(&mut self, node: u64, last_index: u64) {
        if let Some(log) = self.0.get_mut(position(node)) {
            log.truncate(usize::try_from(last_index).unwrap_or(usize::MAX));
        }
    }

    #[cold]
    fn truncated(&mut self, node: u64, last_index: u64, sight: &mut Sight) {
        let term = sight.cluster.get(node).map_or(0, |view| view.term);
        let overwritten = (last_index + 1..=self.last_index(node))
            .any(|index| self.is_old_and_on_majority(node, index, term));
        sight.marks.hit(Mark::ConflictTruncated);
        sight.marks.hit_if(overwritten, Mark::OlderTermEntryOnMajorityOverwritten);
        self.shorten(node, last_index);
    }

    /// Returns whether a node's entry is from an earlier term than this one, and is on a majority
    /// of the logs.
    fn is_old_and_on_majority(&self, node: u64, index: u64, term: u64) -> bool {
        let entry = |log: &SharedVec<(u64, u64)>| log.get(position(index)).copied();
        let Some(own) = self.0.get(position(node)).and_then(entry) else { return false };
        own.0 < term
            && self.0.iter().filter(|log| entry(log) == Some(own)).count() * 2 > self.0.len()
    }
}
