//! The rules of elections and leases that only rare timings turn into harm. Each one is judged by
//! itself:
//!
//! | step | condition |
//! | --- | --- |
//! | a node campaigns unasked | It has neither heard a leader nor voted for the shortest election timeout. |
//! | a node raises its term, with pre-vote on | A majority has granted its pre-vote, or it was told to take over. |
//! | a candidate campaigns again | Its requests for votes have left it. |
//! | a node takes over | It has heard no later heartbeat round than that of the leader's message to take over. |
//! | a candidate says that it is the target of a transfer | It was told to take over in the term before. |
//! | a node grants a pre-vote, or a vote outside of a transfer | It has not restarted for the shortest election timeout. |
//! | a leader reads by lease | It has told nobody to take over, and nobody leads a later term. |
//!
//! Majorities are judged until the members first change. Spans allow for clocks as in
//! [`super::stability`].
//! Not here: needless elections beside a leader that works (`stability`).

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::observation::{Observation, RoleKind};

use super::stability::shortest;
use super::{At, Check, Fact, Known, broken, position};
use crate::plan::Plan;
use crate::run::cluster::Cluster;

/// The part of each node in elections.
#[derive(Clone, Debug)]
pub struct Elections {
    voters: Vec<Voter>,
    /// The other nodes that a node needs for a majority; 0 once the members have changed.
    needed: usize,
    has_pre_vote: bool,
    timeout_min_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Voter {
    /// The time before which its election timeout cannot end.
    waits_until_ns: u64,
    /// The time before which it must grant nothing.
    grants_from_ns: u64,
    /// The nodes that granted its last pre-vote.
    granted: Vec<u64>,
    is_transferred: bool,
    /// The terms in which it took over.
    took_over: Vec<u64>,
    /// True if it is a candidate whose requests wait for its disk.
    must_ask: bool,
    /// The term and the round of the latest heartbeat, and of the last order to take over.
    rounds: [(u64, u64); 2],
    /// True if the last request for its vote came after a leadership transfer.
    is_asked_by_successor: bool,
    has_given_up_lease: bool,
}

impl Check<Fact<'_>, Known<'_>> for Elections {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(ns, node, message),
            Fact::Took { from, term, message } => self.took(ns, node, term, from, message),
            Fact::Observed(observation @ Observation::ReadByLease { .. }) => {
                return self
                    .observed(ns, node, observation)
                    .or_else(|| outlasted_lease(node, &known.sight.cluster));
            }
            Fact::Observed(observation) => return self.observed(ns, node, observation),
            Fact::Restarted => self.restarted(ns, node),
            Fact::LostTrack => self.lost_track(node),
            _ => {}
        }
        None
    }
}

impl Elections {
    pub fn new(plan: &Plan) -> Self {
        let (engine, nodes) = (&plan.engine, usize::try_from(plan.nodes).unwrap_or_default());
        Self {
            voters: vec![Voter::default(); nodes],
            needed: nodes / 2,
            has_pre_vote: engine.pre_vote,
            timeout_min_ns: engine.election_timeout.low.0,
        }
    }

    /// Notes that a node takes part again. It may have forgotten a leader that relies on it.
    fn restarted(&mut self, at_ns: u64, node: u64) {
        let Some(voter) = self.voters.get_mut(position(node)) else { return };
        *voter =
            Voter { grants_from_ns: at_ns + shortest(self.timeout_min_ns), ..Voter::default() };
    }

    /// Forgets all times of a node that was paused, or whose clock has jumped.
    fn lost_track(&mut self, node: u64) {
        let Some(voter) = self.voters.get_mut(position(node)) else { return };
        (voter.waits_until_ns, voter.grants_from_ns) = (0, 0);
    }

    /// Notes a message that a running node of the term `term` takes.
    #[inline]
    fn took(&mut self, at_ns: u64, node: u64, term: u64, from: u64, message: &Message) {
        let Some(voter) = self.voters.get_mut(position(node)) else { return };
        let round = (message.envelope.term.0, message.envelope.round);
        match message.body {
            _ if round.0 < term => {}
            Body::Append { .. } | Body::Snapshot { .. } => {
                voter.waits_until_ns = at_ns + shortest(self.timeout_min_ns)
            }
            Body::Heartbeat { .. } => {
                voter.waits_until_ns = at_ns + shortest(self.timeout_min_ns);
                voter.rounds[0] = voter.rounds[0].max(round);
            }
            Body::TakeOver {} => voter.rounds[1] = round,
            Body::RequestVote { .. } => voter.is_asked_by_successor = false,
            Body::RequestHandedVote { .. } => voter.is_asked_by_successor = true,
            Body::PreVote { proposed, granted: true }
                if proposed.0 == term + 1 && !voter.granted.contains(&from) =>
            {
                voter.granted.push(from);
            }
            _ => {}
        }
    }

    /// Judges a message that leaves a node.
    #[inline]
    fn sent(&mut self, at_ns: u64, node: u64, message: &Message) -> Option<Box<Violation>> {
        let voter = self.voters.get_mut(position(node))?;
        match message.body {
            Body::TakeOver {} => voter.has_given_up_lease = true,
            Body::RequestHandedVote { .. }
                if !voter.took_over.contains(&(message.envelope.term.0 - 1)) =>
            {
                return broken(
                    Property::Linearizability,
                    node,
                    "asks for votes as a successor, and nobody has transferred leadership to it",
                );
            }
            Body::RequestVote { .. } | Body::RequestHandedVote { .. } => voter.must_ask = false,
            Body::PreVote { granted: true, .. } if at_ns < voter.grants_from_ns => {
                return broken(
                    Property::Liveness,
                    node,
                    "grants a pre-vote, and has just restarted",
                );
            }
            _ => {}
        }
        None
    }

    /// Judges what a node reports.
    #[inline]
    fn observed(
        &mut self,
        at_ns: u64,
        node: u64,
        observation: &Observation,
    ) -> Option<Box<Violation>> {
        let voter = self.voters.get_mut(position(node))?;
        match *observation {
            Observation::MembersChanged { .. } => self.needed = 0,
            Observation::CampaignOrdered { .. } => voter.waits_until_ns = 0,
            Observation::TookOver { .. } if voter.rounds[1] < voter.rounds[0] => {
                return broken(
                    Property::Liveness,
                    node,
                    "takes over, and has heard a later round than that of the transfer",
                );
            }
            Observation::TookOver { term } => {
                voter.is_transferred = true;
                voter.took_over.push(term.0);
            }
            Observation::Voted { .. }
                if at_ns < voter.grants_from_ns
                    && !voter.is_asked_by_successor
                    && !voter.is_transferred =>
            {
                return broken(Property::Liveness, node, "votes, and has just restarted");
            }
            Observation::Voted { .. } => {
                (voter.waits_until_ns, voter.is_transferred) =
                    (at_ns + shortest(self.timeout_min_ns), false)
            }
            Observation::RoleChanged { role, .. } => return self.became(at_ns, node, role),
            Observation::ReadByLease { .. } if voter.has_given_up_lease => {
                return broken(
                    Property::Linearizability,
                    node,
                    "relies on its lease, and has told another node to take over",
                );
            }
            _ => {}
        }
        None
    }

    #[cold]
    fn became(&mut self, at_ns: u64, node: u64, role: RoleKind) -> Option<Box<Violation>> {
        let voter = self.voters.get_mut(position(node))?;
        let granted = std::mem::take(&mut voter.granted).len();
        (voter.has_given_up_lease, voter.rounds[0]) = (false, (0, 0));
        let had_to_ask = std::mem::replace(&mut voter.must_ask, role == RoleKind::Candidate);
        match role {
            RoleKind::PreCandidate | RoleKind::Candidate if had_to_ask && self.needed > 0 => {
                broken(Property::Liveness, node, "campaigns again, and has asked nobody for a vote")
            }
            RoleKind::Candidate if voter.is_transferred => None,
            RoleKind::Candidate if self.has_pre_vote && granted < self.needed => broken(
                Property::Liveness,
                node,
                "raises its term, and no majority has granted its pre-vote",
            ),
            RoleKind::PreCandidate | RoleKind::Candidate if at_ns < voter.waits_until_ns => broken(
                Property::Liveness,
                node,
                "campaigns before its election timeout can have passed",
            ),
            RoleKind::Follower
            | RoleKind::PreCandidate
            | RoleKind::Candidate
            | RoleKind::Leader => None,
        }
    }
}

/// Judges a leader that answers a read by its lease: nobody may lead a later term by then.
fn outlasted_lease(node: u64, cluster: &Cluster) -> Option<Box<Violation>> {
    let term = cluster.get(node)?.term;
    let leads = |id: &u64| {
        cluster.get(*id).is_some_and(|view| view.role == RoleKind::Leader && view.term > term)
    };
    let what = format!(
        "relies on its lease of term {term}, and node {} leads already",
        cluster.ids().find(leads)?
    );
    broken(Property::Linearizability, node, &what)
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogId, LogIndex, NodeId, Term};

    use super::*;
    use crate::scenario::Scenario;

    const MS: u64 = 1_000_000;
    const TERM: Term = Term(4);
    const HEARTBEAT: Body = Body::Heartbeat { commit: LogIndex(0) };

    fn elections() -> Elections {
        let text = r#"Scenario(nodes: 5, safety: "2s", clients: [Kv()], engine: (election_timeout: ("100ms", "200ms")))"#;
        Elections::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", text).expect("a valid scenario"),
            7,
        ))
    }

    fn message(round: u64, body: Body) -> Message {
        Message { envelope: Envelope { round, term: TERM, ..Envelope::default() }, body }
    }

    const fn role(role: RoleKind) -> Observation {
        Observation::RoleChanged { term: TERM, role }
    }

    /// Returns whether node 1 may report this.
    fn allows(elections: &Elections, at_ms: u64, observation: Observation) -> bool {
        elections.clone().observed(at_ms * MS, 1, &observation).is_none()
    }

    #[test]
    fn a_campaign_needs_a_timeout_and_a_majority_of_pre_votes() {
        let mut elections = elections();
        elections.took(100 * MS, 1, 4, 2, &message(1, HEARTBEAT));
        assert!(
            !allows(&elections, 179, role(RoleKind::PreCandidate))
                && allows(&elections, 180, role(RoleKind::PreCandidate))
        );

        for (from, granted) in [(2, true), (2, true), (3, false), (4, true)] {
            assert!(!allows(&elections, 200, role(RoleKind::Candidate)));
            elections.took(
                200 * MS,
                1,
                4,
                from,
                &message(0, Body::PreVote { proposed: Term(5), granted }),
            );
        }
        assert!(allows(&elections, 200, role(RoleKind::Candidate)));
    }

    #[test]
    fn only_a_recent_order_lets_a_node_take_over() {
        let mut elections = elections();
        elections.took(0, 1, 4, 2, &message(7, HEARTBEAT));
        elections.took(0, 1, 4, 2, &message(6, Body::TakeOver {}));
        assert!(!allows(&elections, 0, Observation::TookOver { term: TERM }));
        elections.took(0, 1, 4, 2, &message(7, Body::TakeOver {}));
        assert!(elections.observed(0, 1, &Observation::TookOver { term: TERM }).is_none());
        assert!(allows(&elections, 0, role(RoleKind::Candidate)));
    }

    #[test]
    fn a_restarted_node_votes_only_for_a_successor() {
        let (mut elections, voted) =
            (elections(), Observation::Voted { term: TERM, candidate: NodeId(2) });
        elections.restarted(100 * MS, 1);
        assert!(!allows(&elections, 179, voted) && allows(&elections, 180, voted));
        elections.took(
            110 * MS,
            1,
            4,
            2,
            &message(0, Body::RequestHandedVote { last: LogId::default() }),
        );
        assert!(allows(&elections, 110, voted));
    }

    #[test]
    fn a_lease_ends_with_the_order_to_take_over() {
        let (mut elections, read) = (elections(), Observation::ReadByLease { index: LogIndex(1) });
        assert!(allows(&elections, 900, read));
        elections.sent(900 * MS, 1, &message(2, Body::TakeOver {}));
        assert!(!allows(&elections, 900, read));
    }
}
