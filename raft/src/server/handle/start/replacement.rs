//! Decides which members leave in the change that completes a join.
//!
//! A dead voter and one that is cut off look alike. So a silent voter leaves only in the change
//! that gives its successor a vote, one for one, and the voters never become fewer. A wrong guess
//! costs the silent member its place. A dead voter that stays would cost the cluster its quorum
//! when the next machine is replaced.
//!
//! Not here: the questions and the change itself ([`super::join`]).

use std::time::Duration;

use crate::scale::Scale;
use crate::server::handle::nanos;
use crate::status::Kind;
use crate::types::NodeId;

/// The time that a silent member has for a restart, beyond that of the elections.
const RESTART: Duration = Duration::from_secs(10);

/// The silence after which a member counts as lost, given the longest election timeout.
pub(in crate::server::handle) fn long_silence(scale: Scale) -> Duration {
    Duration::from_nanos(scale.0).saturating_mul(2).saturating_add(scale.time(RESTART))
}

/// A member that the leader has not heard since the joining node caught up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server::handle) struct Absent {
    pub id: NodeId,
    pub kind: Kind,
    pub silent_for: Duration,
    pub at_its_address: Occupant,
}

/// The node that answers at the address of an absent member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server::handle) enum Occupant {
    /// The joining node, in any spelling of the address.
    Joiner,
    /// The member itself. It reads its disk, or cannot reach the leader.
    Itself,
    /// Nobody, a stranger, or a member that has halted.
    Neither,
}

/// The facts about a node that has caught up as a learner.
#[derive(Clone, Copy, Debug)]
pub(in crate::server::handle) struct Joiner {
    pub gets_vote: bool,
    /// True if the cluster has fewer voters than [the
    /// setting](crate::server::handle::Builder::voters) of this node.
    pub is_growth: bool,
    /// True if as many members answer at its list as the cluster has voters, and the list has no
    /// other address. The deployment then expects no silent voter back.
    pub has_full_list: bool,
    /// The longest election timeout.
    pub silence: Duration,
}

impl Joiner {
    /// The longest silence for which a join waits.
    pub fn grace(self) -> Duration {
        long_silence(Scale(nanos(self.silence)))
    }

    /// The members that leave, or one that the join must wait for.
    pub fn succeeds(self, absent: &[Absent]) -> Result<Vec<NodeId>, Absent> {
        let is_former = |member: &&Absent| member.at_its_address == Occupant::Joiner;
        if let Some(recent) =
            absent.iter().filter(is_former).find(|member| member.silent_for < self.silence)
        {
            return Err(*recent);
        }

        let (learners, voters): (Vec<_>, Vec<_>) =
            absent.iter().partition(|member| member.kind == Kind::Learner);
        let voter = if self.gets_vote { self.predecessor(&voters)? } else { None };

        // Earlier machines may have failed to fill this place, and each has left a learner.
        let is_new_machine = voter.is_some_and(|voter| !is_former(&voter));
        let leaves = |learner: &&Absent| {
            is_former(learner) || is_new_machine && learner.is_gone_for(self.grace())
        };
        Ok(voter
            .into_iter()
            .chain(learners.into_iter().filter(leaves))
            .map(|member| member.id)
            .collect())
    }

    fn predecessor<'a>(self, voters: &[&'a Absent]) -> Result<Option<&'a Absent>, Absent> {
        let voters = || voters.iter().copied();
        let enough = if self.has_full_list { self.silence.saturating_mul(2) } else { self.grace() };
        let former = voters().find(|voter| voter.at_its_address == Occupant::Joiner);
        if self.is_growth {
            return Ok(former);
        }
        let gone = voters()
            .filter(|voter| voter.is_gone_for(enough) && !mutant!(SilentVoterNotReplaced))
            .max_by_key(|voter| (voter.kind == Kind::Voter, voter.silent_for));
        match (former.or(gone), voters().find(|voter| voter.silent_for < self.grace())) {
            (None, Some(undecided)) => Err(*undecided),
            (found, _) => Ok(found),
        }
    }
}

impl Absent {
    fn is_gone_for(&self, span: Duration) -> bool {
        self.at_its_address == Occupant::Neither && self.silent_for >= span
    }
}

#[cfg(test)]
mod tests {
    use super::Occupant::{Itself, Neither};
    use super::*;
    use crate::status::Kind::{Learner, Voter, Witness};

    const VOTER: Joiner = Joiner {
        gets_vote: true,
        is_growth: false,
        has_full_list: false,
        silence: Duration::from_secs(1),
    };
    const HERE: Occupant = Occupant::Joiner;

    /// Each member's id is its position. Its silence is in seconds.
    fn leaving(joiner: Joiner, absent: &[(Kind, u64, Occupant)]) -> Result<Vec<u64>, u64> {
        let member = |(id, &(kind, seconds, at_its_address))| Absent {
            id: NodeId(id),
            kind,
            silent_for: Duration::from_secs(seconds),
            at_its_address,
        };
        let leaving = joiner.succeeds(&Vec::from_iter((0..).zip(absent).map(member)));
        leaving.map(|all| all.iter().map(|id| id.0).collect()).map_err(|awaited| awaited.id.0)
    }

    #[test]
    fn a_silent_voter_has_time_for_a_restart_unless_the_list_is_full_without_it() {
        assert_eq!(leaving(VOTER, &[]), Ok(vec![]));
        assert_eq!(
            [0, 11, 12].map(|span| leaving(VOTER, &[(Voter, span, Neither)])),
            [Err(0), Err(0), Ok(vec![0])]
        );
        let listed = Joiner { has_full_list: true, ..VOTER };
        assert_eq!(
            [1, 2].map(|span| leaving(listed, &[(Voter, span, Neither)])),
            [Err(0), Ok(vec![0])]
        );
    }

    #[test]
    fn a_voter_that_answers_at_its_address_stays() {
        assert_eq!(
            [11, 99].map(|span| leaving(VOTER, &[(Voter, span, Itself)])),
            [Err(0), Ok(vec![])]
        );
    }

    #[test]
    fn growth_replaces_only_the_former_member_of_its_address() {
        let grows = Joiner { is_growth: true, ..VOTER };
        assert_eq!(
            leaving(grows, &[(Voter, 99, Neither), (Voter, 0, Neither), (Learner, 99, Neither)]),
            Ok(vec![])
        );
        assert_eq!(leaving(grows, &[(Voter, 99, Neither), (Voter, 1, HERE)]), Ok(vec![1]));
    }

    #[test]
    fn one_vote_replaces_one_voter() {
        assert_eq!(
            leaving(VOTER, &[(Voter, 20, Neither), (Voter, 30, Neither), (Witness, 40, Neither)]),
            Ok(vec![1])
        );
        assert_eq!(
            leaving(VOTER, &[(Voter, 99, Neither), (Voter, 1, HERE), (Voter, 1, HERE)]),
            Ok(vec![1])
        );
        assert_eq!(leaving(VOTER, &[(Voter, 99, Neither), (Voter, 0, HERE)]), Err(1));
        let learner = Joiner { gets_vote: false, ..VOTER };
        assert_eq!(
            leaving(learner, &[(Voter, 99, HERE), (Voter, 0, Neither), (Learner, 1, HERE)]),
            Ok(vec![2])
        );
    }

    #[test]
    fn dead_learners_leave_only_when_a_new_machine_replaces_a_voter() {
        assert_eq!(leaving(VOTER, &[(Learner, 99, Neither)]), Ok(vec![]));
        assert_eq!(leaving(VOTER, &[(Learner, 99, Neither), (Voter, 99, HERE)]), Ok(vec![1]));
        assert_eq!(
            leaving(VOTER, &[(Voter, 99, Neither), (Learner, 12, Neither), (Learner, 11, Neither)]),
            Ok(vec![0, 1])
        );
    }
}
