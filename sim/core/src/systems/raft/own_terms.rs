//! A leader commits an entry of an earlier term only together with one of its own (paper, figure
//! 8).
//!
//! A leader that breaks this rule loses data only after a rare sequence of elections. Not here: the
//! quorum of a commit.

use squall_checkers::raft::{Observation, Role};
use squall_checkers::violation::{Property, Violation};

use crate::run::sight::position;
use crate::system::{At, Check};

/// The record of each node.
#[derive(Clone, Debug)]
pub struct OwnTerms(Vec<OwnTerm>);

#[derive(Clone, Copy, Debug, Default)]
struct OwnTerm {
    leads: bool,
    /// The last term in which the node has appended anything, and the first index of that term.
    first: (u64, u64),
}

impl OwnTerms {
    pub fn new(nodes: u64) -> Self {
        Self((0..nodes).map(|_| OwnTerm::default()).collect())
    }
}

impl Check<&Observation, ()> for OwnTerms {
    #[inline(always)] // The caller knows the kind of the observation, so a single arm remains.
    fn judge(&mut self, _: At, seen: &Observation, (): &()) -> Option<Box<Violation>> {
        let own = self.0.get_mut(position(seen.node()))?;
        match *seen {
            Observation::Role { role, .. } => own.leads = role == Role::Leader,
            Observation::Stopped { .. } => own.leads = false,
            Observation::Append { term, index, .. } if own.first.0 != term => {
                own.first = (term, index)
            }
            Observation::Commit { node, term, index }
                if own.leads && (own.first.0 != term || index < own.first.1) =>
            {
                let found = format!(
                    "node {node} leads term {term}, and commits index {index} of an earlier term"
                );
                return Some(Violation::new(Property::LeaderCompleteness, found));
            }
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_of_a_leader_reaches_an_entry_of_its_own_term() {
        let mut terms = OwnTerms::new(1);
        let mut is_wrong =
            |seen| terms.judge(At { ns: 0, event: 1, node: 1 }, &seen, &()).is_some();
        let commit = |index| Observation::Commit { node: 1, term: 4, index };
        is_wrong(Observation::Append { node: 1, index: 5, term: 2, hash: 0 });
        assert!(!is_wrong(commit(5)), "a follower believes its leader");
        is_wrong(Observation::Role { node: 1, term: 4, role: Role::Leader });
        assert!(is_wrong(commit(5)));
        (6..9).for_each(|index| {
            _ = is_wrong(Observation::Append { node: 1, index, term: 4, hash: 0 })
        });
        assert_eq!([5, 6, 7].map(|index| is_wrong(commit(index))), [true, false, false]);
    }
}
