//! A leader commits an entry of an earlier term only together with one of its own (paper, figure 8).
//!
//! A leader that breaks this rule loses data only after a rare sequence of elections. Not here: the quorum of a commit
//! ([`super::quorums`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::types::{LogId, LogIndex, Term};

use super::{broken, position};

/// For each node, the first entry of the last term in which it has appended any.
#[derive(Clone, Debug)]
pub(super) struct OwnTerms(Vec<LogId>);

impl OwnTerms {
    pub fn new(nodes: u64) -> Self {
        Self((0..nodes).map(|_| LogId::default()).collect())
    }

    /// Notes an entry that a node appends.
    #[inline]
    pub fn appended(&mut self, node: u64, id: LogId) {
        if let Some(first) = self.0.get_mut(position(node)).filter(|first| first.term != id.term) {
            *first = id;
        }
    }

    /// Judges a commit of the leader of a term.
    #[inline]
    pub fn committed(&self, leader: u64, term: Term, index: LogIndex) -> Option<Box<Violation>> {
        let first = self.0.get(position(leader))?;
        if first.term == term && first.index <= index {
            return None;
        }
        broken(Property::LeaderCompleteness, leader, &format!("leads term {term}, and commits index {index} of an earlier term"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_reaches_an_entry_of_the_own_term() {
        let mut terms = OwnTerms::new(1);
        terms.appended(1, LogId::new(2, 5));
        assert!(terms.committed(1, Term(4), LogIndex(5)).is_some());
        (6..9).for_each(|index| terms.appended(1, LogId::new(4, index)));
        assert_eq!([5, 6, 7].map(|index| terms.committed(1, Term(4), LogIndex(index)).is_some()), [true, false, false]);
    }
}
