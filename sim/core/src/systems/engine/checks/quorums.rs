//! Counts each quorum again, by the messages that a node has taken. A wrong count does harm only in
//! a rare partition.
//!
//! | step | a quorum of the node's members has |
//! | --- | --- |
//! | a node becomes leader | voted for it in this term |
//! | a leader commits an entry | acknowledged it |
//! | a leader sends a heartbeat, with check-quorum on | been heard within the longest election timeout |
//! | a leader removes voters | been heard within the longest election timeout |
//! | a leader serves reads | answered their round |
//! | a leader gives a follower a read index | answered a round that began after the question |
//! | a leader reads by lease | answered a round that began within the shortest election timeout |
//!
//! A lease also needs a commit in its term. A new voter must have been heard within an election
//! timeout, and have acknowledged all that was committed before that time. A witness stays one, and
//! leads only for some election timeouts. Between a change and the next look at a node, nothing is
//! judged.
//! Not here: commits, which the checkers compare with the disks; the times of elections
//! ([`super::elections`]).

use std::collections::VecDeque;

use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::message::{Body, Message};
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::NodeId;

use super::stability::longest;
use super::{At, Check, Fact, broken, position};
use crate::plan::Plan;
use crate::systems::engine::settings;

/// The counts of all nodes.
#[derive(Clone, Debug)]
pub struct Quorums {
    nodes: Vec<Count>,
    /// The longest lease; 0 if nobody reads by lease.
    lease_ns: u64,
    /// The longest time for which a leader may continue without a quorum.
    alone_ns: u64,
    /// The time after which a leader knows that a follower is silent.
    timeout_ns: u64,
    /// The longest time for which a witness may lead.
    witness_ns: u64,
    /// The last node with a state machine.
    replicas: u64,
    has_regrouped: bool,
}

/// The count of a node in its present role.
#[derive(Clone, Debug, Default)]
struct Count {
    /// `None` if they may have changed since the last look.
    members: Option<Configuration>,
    term: u64,
    leads: bool,
    /// Three of its commits with their times: the last one, and two that are at least an election
    /// timeout apart.
    commits: [(u64, u64); 3],
    has_committed: bool,
    /// Its last heartbeat round.
    round: u64,
    /// The rounds that may still give a lease, with their beginnings.
    recent: VecDeque<(u64, u64)>,
    /// The last time at which the role or the members changed, or the clock could not be followed.
    since_ns: u64,
    /// The same without membership changes.
    listens_since_ns: u64,
    peers: Vec<Peer>,
    /// The nodes that the leader's last change must not have made voters.
    unready: Vec<NodeId>,
    /// The voters before the leader's last change, if the leader has had the time to notice silent
    /// ones.
    voters_before: Vec<NodeId>,
}

/// The messages from one other node.
#[derive(Clone, Copy, Debug, Default)]
struct Peer {
    has_voted: bool,
    heard_ns: u64,
    round: u64,
    matched: u64,
    /// The number of its last question for a read index, and the leader's round at that time.
    question: (u64, u64),
}

impl Count {
    /// Returns whether the node and some of its peers are certainly no quorum.
    fn lacks_quorum(&self, node: u64, counts: impl Fn(&Peer) -> bool) -> bool {
        let counts = |voter: &&NodeId| {
            voter.0 == node || self.peers.get(position(voter.0)).is_some_and(&counts)
        };
        let lacks =
            |set: &[NodeId]| !set.is_empty() && set.iter().filter(counts).count() * 2 <= set.len();
        self.members
            .as_ref()
            .is_some_and(|members| lacks(members.voters()) || lacks(members.outgoing()))
    }

    fn begin_role(&mut self, at_ns: u64, term: u64, leads: bool) {
        (self.since_ns, self.term, self.leads, self.round, self.has_committed) =
            (at_ns, term, leads, 0, false);
        self.listens_since_ns = at_ns;
        self.peers.fill(Peer::default());
        self.recent.clear();
        self.unready.clear();
        self.voters_before.clear();
    }

    fn commit(&mut self, at_ns: u64, index: u64, timeout_ns: u64) {
        let [last, newer, older] = &mut self.commits;
        *last = (index, at_ns);
        if newer.1.saturating_add(timeout_ns) < at_ns {
            *older = std::mem::replace(newer, *last);
        }
        self.has_committed = true;
    }

    fn change_members(&mut self, at_ns: u64, node: u64, timeout_ns: u64) {
        let before = self.members.take().filter(|_| self.leads);
        let is_calm = |before: &&Configuration| {
            !before.is_joint() && self.listens_since_ns + timeout_ns < at_ns
        };
        self.voters_before = before
            .as_ref()
            .filter(is_calm)
            .map_or_else(Vec::new, |before| before.voters().to_vec());

        let is_old = |then_ns: u64| then_ns.saturating_add(timeout_ns) < at_ns;
        let due = self
            .commits
            .iter()
            .filter(|(_, then_ns)| is_old(*then_ns))
            .map(|(index, _)| *index)
            .fold(1, u64::max);
        let is_silent = |peer: &Peer| is_old(peer.heard_ns.max(self.listens_since_ns));
        let behind = (1..)
            .zip(&self.peers)
            .filter(|(id, peer)| *id != node && (peer.matched < due || is_silent(peer)));
        let had_no_vote = |id: &NodeId| before.as_ref().is_some_and(|before| !before.is_voter(*id));
        (self.unready, self.since_ns) =
            (behind.map(|(id, _)| NodeId(id)).filter(had_no_vote).collect(), at_ns);
    }
}

impl Check<Fact<'_>, ()> for Quorums {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        (): &(),
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(ns, node, message),
            Fact::Took { from, message, .. } => self.took(ns, node, from, message),
            Fact::Observed(observation) => return self.observed(ns, node, observation),
            Fact::Members(members) => return self.know_members(node, members),
            Fact::LostTrack => self.lost_track(ns, node),
            _ => {}
        }
        None
    }
}

impl Quorums {
    pub fn new(plan: &Plan) -> Self {
        let nodes = usize::try_from(plan.nodes).unwrap_or_default();
        let count = Count {
            members: settings::members(plan).ok(),
            peers: vec![Peer::default(); nodes],
            ..Count::default()
        };
        let lease_ns =
            if plan.engine.lease_reads { longest(plan.engine.election_timeout.low.0) } else { 0 };
        let timeout_ns = longest(
            plan.engine
                .election_timeout
                .high
                .0
                .saturating_add(plan.engine.heartbeat.0.saturating_mul(3)),
        );

        let alone_ns = if plan.engine.check_quorum { timeout_ns } else { u64::MAX };
        Self {
            nodes: vec![count; nodes],
            lease_ns,
            alone_ns,
            timeout_ns,
            witness_ns: timeout_ns.saturating_mul(4),
            replicas: settings::replicas(plan),
            has_regrouped: false,
        }
    }

    /// Judges the members that a node acts by, and counts by them.
    fn know_members(&mut self, node: u64, members: &Configuration) -> Option<Box<Violation>> {
        let count = self.nodes.get_mut(position(node))?;
        count.members = Some(members.clone());
        if let Some(voter) = count.unready.drain(..).find(|id| members.is_voter(*id)) {
            return broken(
                Property::Liveness,
                node,
                &format!("gives node {voter} a vote, which is silent or lacks committed entries"),
            );
        }

        let (before, voters) = (std::mem::take(&mut count.voters_before), members.voters());
        let is_heard = |id: &&NodeId| {
            id.0 == node
                || count
                    .peers
                    .get(position(id.0))
                    .is_some_and(|peer| peer.heard_ns + self.timeout_ns >= count.since_ns)
        };

        let removes = before.iter().any(|id| !voters.contains(id));
        if removes && voters.iter().filter(is_heard).count() * 2 <= voters.len() {
            return broken(
                Property::Liveness,
                node,
                "removes a voter, and hears no quorum of the rest",
            );
        }

        if let Some(other) = members
            .members()
            .into_iter()
            .find(|id| members.is_witness(*id) != (id.0 > self.replicas))
        {
            return broken(
                Property::Liveness,
                node,
                &format!("is wrong about whether node {other} is a witness"),
            );
        }

        if members.voters().iter().filter(|voter| members.is_witness(**voter)).count() * 2
            > members.voters().len()
        {
            return broken(
                Property::Liveness,
                node,
                "acts by members of whose voters most are witnesses",
            );
        }
        None
    }

    /// Notes a node that was paused, or whose clock has jumped.
    fn lost_track(&mut self, at_ns: u64, node: u64) {
        let Some(count) = self.nodes.get_mut(position(node)) else { return };
        (count.since_ns, count.listens_since_ns) = (at_ns, at_ns);
        count.commits.iter_mut().for_each(|(_, then_ns)| *then_ns = at_ns);
    }

    /// The term and the round of a node's last heartbeats.
    pub fn round(&self, node: u64) -> (u64, u64) {
        self.nodes.get(position(node)).map_or((0, 0), |count| (count.term, count.round))
    }

    /// Notes a message that a running node takes.
    #[inline]
    fn took(&mut self, at_ns: u64, node: u64, from: u64, message: &Message) {
        let Some(count) = self
            .nodes
            .get_mut(position(node))
            .filter(|count| count.term == message.envelope.term.0)
        else {
            return;
        };

        let Some(peer) = count.peers.get_mut(position(from)) else { return };
        peer.heard_ns = at_ns;
        match message.body {
            Body::Appended { matched } | Body::HeartbeatAck { matched, .. } => {
                (peer.round, peer.matched) =
                    (peer.round.max(message.envelope.round), peer.matched.max(matched.0));
            }
            Body::SnapshotAck { .. } => peer.round = peer.round.max(message.envelope.round),
            Body::Vote { granted: true } => peer.has_voted = true,
            Body::RequestReadIndex { number } if number > peer.question.0 => {
                peer.question = (number, count.round)
            }
            _ => {}
        }
    }

    /// Judges a message that leaves a node.
    #[inline]
    fn sent(&mut self, at_ns: u64, node: u64, message: &Message) -> Option<Box<Violation>> {
        let count = self.nodes.get_mut(position(node))?;
        match message.body {
            Body::Heartbeat { .. } if message.envelope.round > count.round => {
                count.round = message.envelope.round;
                count.recent.push_back((count.round, at_ns));
                while count
                    .recent
                    .pop_front_if(|(_, began_ns)| *began_ns + self.lease_ns < at_ns)
                    .is_some()
                {}
                let led_ns = at_ns.saturating_sub(count.since_ns);
                if led_ns > self.alone_ns
                    && count.lacks_quorum(node, |peer| {
                        at_ns.saturating_sub(peer.heard_ns) <= self.alone_ns
                    })
                {
                    return broken(
                        Property::Liveness,
                        node,
                        "leads on, and has heard no quorum for an election timeout",
                    );
                }
                if led_ns > self.witness_ns && node > self.replicas {
                    return broken(
                        Property::Liveness,
                        node,
                        "is a witness, and leads on though nobody takes over",
                    );
                }
            }
            Body::ReadIndex { number, .. } => {
                let (asked, round) =
                    count.peers.get(position(message.envelope.to.node.0))?.question;
                if asked == number && count.lacks_quorum(node, |peer| peer.round > round) {
                    return broken(
                        Property::Linearizability,
                        node,
                        "gives a read index, and no quorum has confirmed it since the question",
                    );
                }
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
        let count = self.nodes.get_mut(position(node))?;
        match *observation {
            Observation::Committed { index, .. }
                if count.leads && count.lacks_quorum(node, |peer| peer.matched >= index.0) =>
            {
                return broken(
                    Property::AcknowledgedDurable,
                    node,
                    &format!("commits index {index}, and no quorum has acknowledged it"),
                );
            }
            Observation::Committed { index, .. } => count.commit(at_ns, index.0, self.timeout_ns),
            Observation::MembersChanged { .. } => {
                self.has_regrouped = true;
                count.change_members(at_ns, node, self.timeout_ns);
            }
            Observation::RoleChanged { role: RoleKind::Leader, .. }
                if count.lacks_quorum(node, |peer| peer.has_voted) =>
            {
                return broken(
                    Property::ElectionSafety,
                    node,
                    "leads, and no quorum has voted for it",
                );
            }
            Observation::RoleChanged { term, role: RoleKind::Leader } => {
                count.begin_role(at_ns, term.0, true)
            }
            Observation::RoleChanged { term, .. } | Observation::Recovered { term, .. } => {
                count.begin_role(at_ns, term.0, false);
                count.members.take_if(|_| self.has_regrouped);
            }
            Observation::ReadsServed { round, .. }
                if count.lacks_quorum(node, |peer| peer.round >= round) =>
            {
                return broken(
                    Property::Linearizability,
                    node,
                    "serves reads, and no quorum has answered their round",
                );
            }
            Observation::ReadByLease { .. } if !count.has_committed => {
                return broken(
                    Property::Linearizability,
                    node,
                    "relies on its lease, and has committed nothing in its term",
                );
            }
            Observation::ReadByLease { .. } if count.since_ns + self.lease_ns < at_ns => {
                let oldest =
                    count.recent.iter().find(|(_, began_ns)| began_ns + self.lease_ns >= at_ns);
                if count.lacks_quorum(node, |peer| {
                    oldest.is_some_and(|(round, _)| peer.round >= *round)
                }) {
                    return broken(
                        Property::Linearizability,
                        node,
                        "relies on its lease, and no quorum has answered a recent round",
                    );
                }
            }
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogIndex, Term};

    use super::*;
    use crate::scenario::Scenario;

    const MS: u64 = 1_000_000;
    const TERM: Term = Term(4);
    const HEARTBEAT: Body = Body::Heartbeat { commit: LogIndex(0) };

    fn message(round: u64, body: Body) -> Message {
        Message { envelope: Envelope { round, term: TERM, ..Envelope::default() }, body }
    }

    #[test]
    fn each_step_of_a_leader_needs_a_quorum_of_voters() {
        let text =
            r#"Scenario(nodes: 5, safety: "2s", clients: [Kv()], engine: (lease_reads: true))"#;
        let mut quorums = Quorums::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", text).expect("a valid scenario"),
            7,
        ));
        quorums.observed(0, 1, &Observation::RoleChanged { term: TERM, role: RoleKind::Candidate });
        quorums.know_members(
            1,
            &Configuration::of_voters([1, 2, 3, 4].map(NodeId)).expect("four voters"),
        );
        let leads = Observation::RoleChanged { term: TERM, role: RoleKind::Leader };
        for from in [2, 2, 5, 3] {
            assert!(quorums.observed(0, 1, &leads).is_some());
            quorums.took(0, 1, from, &message(0, Body::Vote { granted: true }));
        }
        assert!(quorums.observed(0, 1, &leads).is_none());

        let index = LogIndex(1);
        for from in [2, 5, 3] {
            assert!(
                quorums.observed(0, 1, &Observation::Committed { term: TERM, index }).is_some()
            );
            quorums.took(0, 1, from, &message(0, Body::Appended { matched: index }));
        }
        assert!(quorums.observed(0, 1, &Observation::Committed { term: TERM, index }).is_none());
        quorums.sent(500 * MS, 1, &message(1, HEARTBEAT));
        let allowed = |mut quorums: Quorums, at_ms: u64| {
            let served =
                quorums.observed(at_ms * MS, 1, &Observation::ReadsServed { round: 1, index });
            let leased = quorums.observed(at_ms * MS, 1, &Observation::ReadByLease { index });
            [served, leased, quorums.sent(at_ms * MS, 1, &message(2, HEARTBEAT))]
                .map(|broken| broken.is_none())
        };
        for from in [2, 5, 3] {
            assert_eq!(allowed(quorums.clone(), 600), [false; 3]);
            quorums.took(590 * MS, 1, from, &message(1, Body::Appended { matched: index }));
        }
        assert_eq!(allowed(quorums.clone(), 600), [true; 3]);
        assert_eq!(
            allowed(quorums, 700),
            [true, false, true],
            "the lease counts from the beginning of the round"
        );
    }
}
