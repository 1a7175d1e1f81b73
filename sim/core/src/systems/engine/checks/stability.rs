//! The stability of leaderships: a leader that works stays in office.
//!
//! An election costs every client some time, and clients that ask again hide a needless one. So
//! each step towards an election needs its reason:
//!
//! | step | reason |
//! | --- | --- |
//! | a leader has lost its quorum | No majority of the other nodes has answered a new heartbeat for the longest election timeout. |
//! | a disk counts as stalled | It has ended no write for `disk_stall`. |
//! | a node grants a pre-vote or a vote, or adopts a candidate's term | It has heard no leader, of whatever term, for the shortest election timeout. A leader has not heard its quorum for this long. |
//! | a node campaigns because an operator says so | It has neither heard its leader nor restarted for the shortest election timeout. |
//! | a leader is silent | Never. It sends heartbeats at least once in each interval. |
//! | a leader continues without a vote | Its removal is not committed yet. |
//!
//! All times are true time. A clock may be a fifth too fast or too slow, so spans are shortened or
//! lengthened by a quarter. After a pause or a jump of its clock, a node is judged by what happens
//! from then on. Not here: progress of the cluster ([`squall_checkers::liveness`]), a leader that
//! stays although it must go ([`super::obligations`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::message::{Body, Message};
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::NodeId;

use super::obligations::{is_write, writes_identity};
use super::{At, Check, Fact, Known};
use crate::plan::Plan;
use crate::run::clique::holds_quorum;

/// The knowledge of each node about leaderships, with the time at which it learnt it.
#[derive(Clone, Debug)]
pub struct Stability {
    nodes: Vec<Record>,
    spans: Spans,
}

/// The engine's spans as shortest or longest true times.
#[derive(Clone, Copy, Debug)]
struct Spans {
    alive_ns: u64,
    quorum_ns: u64,
    disk_ns: u64,
    silence_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Record {
    /// The leader that the node heard last, and the time.
    leader: Option<(u64, u64)>,
    /// The term that the node leads, if it does.
    leads: Option<u64>,
    /// For each node, the highest round that it has answered to this leader, and the time.
    answered: Vec<(u64, u64)>,
    /// The time of the last heartbeat as leader.
    beat_ns: Option<u64>,
    /// The time at which the disk ended the last write.
    wrote_ns: Option<u64>,
    /// The time of the start, unless it was the first one.
    restarted_ns: Option<u64>,
    /// The sender of the last message, if it asked for a vote, or for entries as a candidate does.
    candidate: Option<u64>,
    /// The members, if they have ever changed.
    members: Option<Configuration>,
    /// True if they have changed again. Some arenas show the new ones only after a long step.
    are_outdated: bool,
    /// The index of the entry that names them.
    since: u64,
    /// The time from which this leader knows that it has no vote any more.
    removed_ns: Option<u64>,
}

impl Check<Fact<'_>, Known<'_>> for Stability {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        _: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(ns, node, message),
            Fact::Took { from, term, message } => self.took(ns, node, term, from, message),
            Fact::Observed(observation) => return self.observed(ns, node, observation),
            // The write of an identity file may pass one of the log that hangs.
            Fact::DiskEnded { what, is_ok: true } if is_write(what) && !writes_identity(what) => {
                self.wrote(ns, node)
            }
            Fact::Members(members) => self.know_members(node, members),
            Fact::Restarted => self.restarted(ns, node),
            Fact::LostTrack => self.lost_track(node),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Stability {
    pub fn new(plan: &Plan) -> Self {
        let (election, engine) = (plan.engine.election_timeout, &plan.engine);
        let spans = Spans {
            alive_ns: shortest(election.low.0),
            quorum_ns: shortest(election.high.0),
            disk_ns: shortest(engine.disk_stall.0),
            silence_ns: longest(engine.heartbeat.0.saturating_mul(2)),
        };
        let known =
            Record { answered: (0..plan.nodes).map(|_| (0, 0)).collect(), ..Record::default() };
        Self { nodes: (0..plan.nodes).map(|_| known.clone()).collect(), spans }
    }

    #[inline]
    fn of(&mut self, node: u64) -> Option<&mut Record> {
        self.nodes.get_mut(super::position(node))
    }

    /// Notes that the node acts by other members. It may have been alone until now, so its silence
    /// has begun anew.
    fn know_members(&mut self, node: u64, members: &Configuration) {
        if let Some(known) = self.of(node) {
            (known.members, known.are_outdated, known.beat_ns) =
                (Some(members.clone()), false, None);
        }
    }

    /// Notes that a node takes part again. It may have forgotten a leader that relies on it.
    fn restarted(&mut self, at_ns: u64, node: u64) {
        if let Some(known) = self.of(node) {
            known.restarted_ns = Some(at_ns);
        }
    }

    /// Notes a message that a running node of the term `term` takes.
    #[inline]
    fn took(&mut self, at_ns: u64, node: u64, term: u64, from: u64, message: &Message) {
        let (of, round) = (message.envelope.term.0, message.envelope.round);
        let Some(known) = self.of(node) else { return };
        let is_candidate = matches!(
            message.body,
            Body::RequestPreVote { .. } | Body::RequestVote { .. } | Body::RequestEntries { .. }
        );
        known.candidate = is_candidate.then_some(from);

        match message.body {
            Body::Append { .. } | Body::Heartbeat { .. } if of >= term => {
                known.leader = Some((from, at_ns))
            }
            Body::Appended { .. } | Body::HeartbeatAck { .. } if known.leads == Some(of) => {
                if let Some(answered) =
                    known.answered.get_mut(super::position(from)).filter(|(last, _)| *last < round)
                {
                    *answered = (round, at_ns);
                }
            }
            _ => {}
        }
    }

    /// Judges a message that leaves a node.
    #[inline]
    fn sent(&mut self, at_ns: u64, node: u64, message: &Message) -> Option<Box<Violation>> {
        let (to, spans) = (message.envelope.to.node.0, self.spans);
        match message.body {
            Body::Heartbeat { .. } => {
                let known = self.of(node)?;
                if let Some(since_ns) = known.removed_ns.filter(|since_ns| *since_ns < at_ns) {
                    let found = format!(
                        "node {node} leads on, and its removal is committed since {since_ns} ns"
                    );
                    return Some(Violation::new(Property::Liveness, found));
                }
                let before_ns = known.beat_ns.replace(at_ns)?;
                (at_ns - before_ns > spans.silence_ns).then(|| silent(node, at_ns - before_ns))
            }
            Body::PreVote { granted: true, .. } => {
                self.of(node)?.deserts(at_ns, node, to, spans.alive_ns)
            }
            _ => None,
        }
    }

    /// Judges what a node reports.
    fn observed(
        &mut self,
        at_ns: u64,
        node: u64,
        observation: &Observation,
    ) -> Option<Box<Violation>> {
        let spans = self.spans;
        let known = self.of(node)?;
        match *observation {
            Observation::TermAdopted { .. } => {
                let candidate = known.candidate;
                let deserted = candidate
                    .and_then(|candidate| known.deserts(at_ns, node, candidate, spans.alive_ns));
                let heard = candidate.and_then(|_| known.quorum_heard(at_ns, node, spans.alive_ns));
                return deserted.or_else(|| {
                    let (candidate, heard) = (candidate?, heard?);
                    let found = format!(
                        "node {node} gives way to node {candidate}, and {heard} other nodes answer \
                         it"
                    );
                    Some(Violation::new(Property::Liveness, found))
                });
            }
            Observation::Voted { candidate, .. } if known.candidate == Some(candidate.0) => {
                return known.deserts(at_ns, node, candidate.0, spans.alive_ns);
            }
            Observation::RoleChanged { term, role } => {
                (known.leader, known.beat_ns, known.removed_ns) = (None, None, None);
                known.leads = (role == RoleKind::Leader).then_some(term.0);
                known.answered.fill((0, at_ns));
            }
            Observation::Committed { index, .. }
                if known.leads.is_some() && !known.are_outdated && index.0 >= known.since =>
            {
                let is_removed =
                    known.members.as_ref().is_some_and(|members| !members.is_voter(NodeId(node)));
                known.removed_ns = known.removed_ns.or_else(|| is_removed.then_some(at_ns));
            }
            Observation::MembersChanged { index, .. } => {
                (known.since, known.are_outdated, known.removed_ns) = (index.0, true, None);
                // The rounds stay, because a repeated answer proves nothing after a change either.
                known.beat_ns = None;
                known.answered.iter_mut().for_each(|(_, at_ns)| *at_ns = 0);
            }
            Observation::QuorumLost { term } => {
                if let Some(heard) = known.quorum_heard(at_ns, node, spans.quorum_ns) {
                    let found = format!(
                        "node {node} gives up term {term} for want of a quorum, and {heard} other \
                         nodes answer it"
                    );
                    return Some(Violation::new(Property::Liveness, found));
                }
            }
            Observation::CampaignOrdered { .. } => {
                let ago_ns = known
                    .restarted_ns
                    .map(|restarted_ns| at_ns - restarted_ns)
                    .filter(|ago_ns| *ago_ns < spans.alive_ns);
                return known.deserts(at_ns, node, node, spans.alive_ns).or_else(|| {
                    let found =
                        format!("node {node} campaigns, and has restarted {} ns before", ago_ns?);
                    Some(Violation::new(Property::Liveness, found))
                });
            }
            Observation::LeaderDiskStalled { term } | Observation::CampaignWithheld { term } => {
                let ago_ns = at_ns - known.wrote_ns?;
                if ago_ns < spans.disk_ns {
                    let found = format!(
                        "node {node} takes its disk for stalled in term {term}, and the disk has \
                         ended a write {ago_ns} ns before"
                    );
                    return Some(Violation::new(Property::Liveness, found));
                }
            }
            _ => {}
        }
        None
    }

    /// Notes that the disk of a node has ended a write.
    #[inline]
    fn wrote(&mut self, at_ns: u64, node: u64) {
        if let Some(known) = self.of(node) {
            known.wrote_ns = Some(at_ns);
        }
    }

    /// Forgets all times of a node that was paused, or whose clock has jumped.
    fn lost_track(&mut self, node: u64) {
        if let Some(known) = self.of(node) {
            (known.leader, known.beat_ns, known.wrote_ns, known.restarted_ns) =
                (None, None, None, None);
            known.answered.iter_mut().for_each(|(_, at_ns)| *at_ns = 0);
        }
    }

    /// Forgets all that a process knew.
    fn ended(&mut self, node: u64) {
        if let Some(known) = self.of(node) {
            *known = Record {
                answered: known.answered.iter().map(|_| (0, 0)).collect(),
                ..Record::default()
            };
        }
    }
}

impl Record {
    /// The number of other nodes that have answered this leader within a span, if they are a
    /// quorum.
    fn quorum_heard(&self, at_ns: u64, node: u64, span_ns: u64) -> Option<usize> {
        self.leads.filter(|_| !self.are_outdated)?;
        let others = self.answered.iter().zip(1..).filter(|(_, of)| *of != node);
        // The time 0 stands for one that was forgotten.
        let heard: Vec<NodeId> = others
            .filter(|((_, last_ns), _)| *last_ns > 0 && at_ns - last_ns < span_ns)
            .map(|(_, of)| NodeId(of))
            .collect();
        let is_quorum = match &self.members {
            Some(members) => holds_quorum(members, &heard),
            None => heard.len() > self.answered.len() / 2,
        };
        is_quorum.then_some(heard.len())
    }

    /// Judges a step of the node towards the election of a candidate.
    fn deserts(
        &self,
        at_ns: u64,
        node: u64,
        candidate: u64,
        alive_ns: u64,
    ) -> Option<Box<Violation>> {
        let (leader, heard_ns) = self.leader.filter(|(leader, _)| *leader != candidate)?;
        let ago_ns = at_ns - heard_ns;
        (ago_ns < alive_ns).then(|| {
            let found = format!(
                "node {node} supports node {candidate} as a candidate, and has heard its leader \
                 node {leader} {ago_ns} ns before"
            );
            Violation::new(Property::Liveness, found)
        })
    }
}

/// The shortest true time that a span of a node's clock can take.
pub(super) const fn shortest(span_ns: u64) -> u64 {
    span_ns / 5 * 4
}

/// The longest one.
pub(super) const fn longest(span_ns: u64) -> u64 {
    span_ns.saturating_add(span_ns / 4)
}

#[cold]
fn silent(node: u64, span_ns: u64) -> Box<Violation> {
    Violation::new(
        Property::Liveness,
        format!("node {node} leads and sends no heartbeat for {span_ns} ns"),
    )
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogId, LogIndex, Peer, Term};

    use super::*;
    use crate::scenario::Scenario;

    const MS: u64 = 1_000_000;
    const TERM: Term = Term(4);

    fn stability() -> Stability {
        let engine =
            r#"(election_timeout: ("100ms", "200ms"), heartbeat: "40ms", disk_stall: "500ms")"#;
        let text =
            format!(r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], engine: {engine})"#);
        Stability::new(&Plan::draw(
            "brief",
            &Scenario::parse("brief.ron", &text).expect("a valid scenario"),
            7,
        ))
    }

    fn message(to: u64, round: u64, body: Body) -> Message {
        let to = Peer { node: NodeId(to), ..Peer::default() };
        Message { envelope: Envelope { to, round, term: TERM, ..Envelope::default() }, body }
    }

    fn heartbeat(to: u64) -> Message {
        message(to, 1, Body::Heartbeat { commit: LogIndex(0) })
    }

    #[test]
    fn a_voter_is_bound_to_the_leader_that_it_has_just_heard() {
        let answer = |to, granted| message(to, 0, Body::PreVote { proposed: Term(5), granted });
        let adopted = Observation::TermAdopted { term: Term(5) };
        let mut stability = stability();
        stability.took(100 * MS, 2, 4, 1, &heartbeat(2));
        assert!(
            stability.sent(170 * MS, 2, &answer(1, true)).is_none(),
            "the leader itself may ask"
        );
        assert!(stability.sent(170 * MS, 2, &answer(3, true)).is_some());
        assert!(stability.sent(170 * MS, 2, &answer(3, false)).is_none());
        assert!(stability.sent(185 * MS, 2, &answer(3, true)).is_none(), "its clock may be fast");
        assert!(
            stability.clone().observed(170 * MS, 2, &adopted).is_none(),
            "no candidate brought the term"
        );

        stability.took(
            170 * MS,
            2,
            4,
            3,
            &message(2, 0, Body::RequestVote { last: LogId::default() }),
        );

        assert!(stability.observed(170 * MS, 2, &adopted).is_some());
        assert!(
            stability.sent(170 * MS, 2, &answer(3, true)).is_some(),
            "the lease outlasts the term"
        );
    }

    #[test]
    fn a_node_that_has_just_started_does_not_campaign() {
        let ordered = Observation::CampaignOrdered { term: TERM };
        let mut stability = stability();
        assert!(stability.observed(10 * MS, 2, &ordered).is_none(), "it starts for the first time");
        stability.restarted(100 * MS, 2);
        assert!(stability.observed(170 * MS, 2, &ordered).is_some());
        assert!(stability.observed(185 * MS, 2, &ordered).is_none());
        stability.took(185 * MS, 2, 4, 1, &heartbeat(2));
        assert!(stability.observed(200 * MS, 2, &ordered).is_some(), "it hears its leader");
    }

    #[test]
    fn a_leader_that_a_quorum_answers_has_its_quorum() {
        let lost = Observation::QuorumLost { term: TERM };
        let acknowledged = |round| {
            message(1, round, Body::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) })
        };
        let mut stability = stability();
        stability.observed(0, 1, &Observation::RoleChanged { term: TERM, role: RoleKind::Leader });
        stability.lost_track(1);
        assert!(
            stability.clone().observed(50 * MS, 1, &lost).is_none(),
            "its clock has jumped, early in the run"
        );

        stability.took(300 * MS, 1, 4, 2, &acknowledged(7));
        stability.took(350 * MS, 1, 4, 3, &acknowledged(6));
        assert!(stability.clone().observed(400 * MS, 1, &lost).is_some());
        assert!(stability.clone().observed(470 * MS, 1, &lost).is_none(), "node 2 is silent");

        stability.took(460 * MS, 1, 4, 2, &acknowledged(7));
        assert!(
            stability.clone().observed(470 * MS, 1, &lost).is_none(),
            "a repeated answer proves nothing"
        );

        let mut changed = stability.clone();
        changed.observed(
            460 * MS,
            1,
            &Observation::MembersChanged { index: LogIndex(9), is_joint: false },
        );

        let mut unseen = changed.clone();
        let three = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
        [2, 3].into_iter().for_each(|from| unseen.took(460 * MS, 1, 4, from, &acknowledged(8)));
        assert!(unseen.observed(470 * MS, 1, &lost).is_none(), "the new members may need others");

        unseen.know_members(1, &three);
        assert!(unseen.observed(470 * MS, 1, &lost).is_some());
        changed.know_members(1, &three);
        changed.took(460 * MS, 1, 4, 2, &acknowledged(7));
        changed.took(460 * MS, 1, 4, 3, &acknowledged(6));
        assert!(
            changed.observed(470 * MS, 1, &lost).is_none(),
            "also not after a change of the members"
        );
        stability.lost_track(1);
        assert!(stability.observed(470 * MS, 1, &lost).is_none());
    }

    #[test]
    fn a_leader_is_removed_only_by_members_that_the_judge_has_seen() {
        let committed = Observation::Committed { index: LogIndex(9), term: TERM };
        let mut stability = stability();
        stability.observed(0, 1, &Observation::RoleChanged { term: TERM, role: RoleKind::Leader });
        stability.know_members(1, &Configuration::of_voters([NodeId(2)]).expect("a voter"));
        let mut promoted = stability.clone();
        promoted.observed(
            0,
            1,
            &Observation::MembersChanged { index: LogIndex(9), is_joint: false },
        );
        promoted.observed(0, 1, &committed);
        assert!(promoted.sent(MS, 1, &heartbeat(2)).is_none());
        stability.observed(0, 1, &committed);
        assert!(stability.sent(MS, 1, &heartbeat(2)).is_some());
    }

    #[test]
    fn a_disk_that_ends_writes_is_not_stalled() {
        let stalled = Observation::LeaderDiskStalled { term: TERM };
        let mut stability = stability();
        assert!(stability.observed(900 * MS, 1, &stalled).is_none());
        stability.wrote(900 * MS, 1);
        assert!(stability.observed(1_299 * MS, 1, &stalled).is_some());
        assert!(stability.observed(1_301 * MS, 1, &stalled).is_none());
    }

    #[test]
    fn a_leader_does_not_fall_silent() {
        let mut stability = stability();
        assert!(
            stability.sent(0, 1, &heartbeat(2)).is_none()
                && stability.sent(100 * MS, 1, &heartbeat(2)).is_none()
        );
        assert!(stability.clone().sent(201 * MS, 1, &heartbeat(2)).is_some());
        stability.observed(
            150 * MS,
            1,
            &Observation::RoleChanged { term: TERM, role: RoleKind::Follower },
        );
        assert!(stability.sent(201 * MS, 1, &heartbeat(2)).is_none());
    }
}
