//! Election safety (paper, §5.2): one leader per term, one vote per node and term, across
//! crashes.
//!
//! A vote binds a node once it has left the node. A vote that was only decided may be forgotten in
//! a crash, and decided differently afterwards. Within one boot it binds as well.

use super::mirror::{Ballot, Mirror, Sighting};
use super::observation::{Observation, Role};
use super::shared::SharedMap;
use crate::violation::{Property, Verdict, Violation};

/// All leaders and all votes so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    leaders: SharedMap<u64, Sighting>,
    /// Votes that left their node, by (node, life, term).
    sent: SharedMap<(u64, u64, u64), Ballot>,
}

impl Elections {
    /// Judges and records a leader of a term.
    pub(super) fn leads(&mut self, term: u64, by: Sighting) -> Verdict {
        match self.leaders.get(&term) {
            Some(first) if first.node != by.node => Err(second_leader(term, *first, by)),
            Some(_) => Ok(()),
            None => {
                self.leaders.insert(term, by);
                Ok(())
            }
        }
    }

    /// Judges and records a node's decision about a vote.
    pub(super) fn votes(&mut self, mirror: &mut Mirror, vote: Ballot) -> Verdict {
        self.judge(mirror, vote)?;
        if mirror.ballot.is_none_or(|earlier| earlier.term != vote.term) {
            mirror.ballot = Some(vote);
        }
        Ok(())
    }

    /// Judges and records a vote that left its node.
    pub(super) fn sends(&mut self, mirror: &Mirror, vote: Ballot) -> Verdict {
        self.judge(mirror, vote)?;
        let key = (mirror.id, mirror.life, vote.term);
        if self.sent.get(&key).is_none() {
            self.sent.insert(key, vote);
        }
        Ok(())
    }

    fn judge(&self, mirror: &Mirror, vote: Ballot) -> Verdict {
        let decided = mirror.ballot.filter(|decided| decided.term == vote.term);
        let sent = self.sent.get(&(mirror.id, mirror.life, vote.term)).copied();
        match [sent, decided]
            .into_iter()
            .flatten()
            .find(|earlier| earlier.candidate != vote.candidate)
        {
            Some(earlier) => Err(second_vote(mirror.id, earlier, vote.candidate)),
            None => Ok(()),
        }
    }
}

#[cold]
fn second_leader(term: u64, first: Sighting, second: Sighting) -> Box<Violation> {
    let message =
        format!("nodes {} and {} both became leader in term {term}", first.node, second.node);
    let became = Observation::Role { node: first.node, term, role: Role::Leader };
    Violation::new(Property::ElectionSafety, message).because([first.says(became)])
}

#[cold]
fn second_vote(node: u64, earlier: Ballot, candidate: u64) -> Box<Violation> {
    let Ballot { term, candidate: first, by, .. } = earlier;
    let message = format!(
        "node {node} voted for node {candidate} in term {term}, in which it had voted for node \
         {first}"
    );
    let voted = Observation::Vote { node, term, candidate: first };
    Violation::new(Property::ElectionSafety, message).because([by.says(voted)])
}
