//! Translates messages, refusals and answers into claims. The checkers compare these with what they know of the nodes.
//!
//! # Refusals
//! All members are honest, so some refusals must not occur. A defence hides their harm, and a retry hides the defence.
//!
//! | refusal | can honest members cause it? |
//! | --- | --- |
//! | `WrongCluster`, `Absurd` | No. Nothing changes a message under way. |
//! | `WrongReceiver`, `UnknownSender` | Only after a change of the members, if an earlier incarnation is meant. |
//! | `Malformed` | No. A sender's own log and term give all numbers in a message. Two leaders in one term break election safety. |
//! | `ContradictsCommitted` | No. Each leader has all entries that were committed before its term. |
//! | `Unasked`, for a vote | No. A candidate's vote for itself is durable before it asks, so it remembers after a crash that it asked. Only an older copy of its folder does not. |
//! | `Unasked`, for an answer to a leader | Only if the receiver no longer leads this term. It may have stepped down or restarted. |
//! | `NotLeader` | Only then, too. The sender has not heard of it yet. |
//! | `StaleTerm`, `StaleSession` | Yes, by a message that was late, repeated or overtaken. |
//! | `LeaderIsAlive`, `JustStarted` | Yes. A partition, a slow clock or a restart is enough. |
//!
//! Disks that lie or lose data change nothing here. A node without its promised data stays out, and the atlas prevents all
//! losses that a node cannot notice. Not here: the comparison (`squall_checkers::raft`, `honesty`).

use squall_checkers::raft::{Claim, Refusal as Why};
use squall_checkers::violation::Property;
use squall_raft::message::{Body, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::{Refusal, RoleKind};

use super::{Judge, broken};
use crate::scenario::Mark;
use crate::world::{ClientId, RequestHandle};

/// The last message that any running node has taken. All that it leads to, such as its refusal, comes before the next message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Taken {
    /// The time and the number of the event.
    pub at: (u64, u64),
    pub by: u64,
    from: u64,
    term: u64,
    kind: &'static str,
    is_vote: bool,
}

impl Taken {
    #[inline]
    pub fn new(at: (u64, u64), by: u64, from: u64, message: &Message) -> Self {
        let is_vote = matches!(message.body, Body::Vote { .. } | Body::PreVote { .. });
        Self { at, by, from, term: message.envelope.term.0, kind: message.body.kind(), is_vote }
    }

    /// The claim of a node that has not refused the message.
    #[inline]
    pub const fn handled(&self) -> Claim {
        let Self { by: node, from, term, kind: what, .. } = *self;
        Claim::Handled { node, from, term, what }
    }

    /// The claim of a node that refuses the message. `None` if the message was only late.
    #[cold]
    pub fn refused(&self, reason: Refusal) -> Option<Claim> {
        let why = match reason {
            Refusal::WrongCluster | Refusal::WrongReceiver | Refusal::UnknownSender | Refusal::Absurd | Refusal::Malformed => {
                Why::Impossible
            }
            Refusal::Unasked if self.is_vote => Why::Impossible,
            Refusal::Unasked | Refusal::NotLeader => Why::ForTheLeader,
            Refusal::ContradictsCommitted => Why::ContradictsCommitted,
            Refusal::StaleTerm | Refusal::StaleSession | Refusal::LeaderIsAlive | Refusal::JustStarted => return None,
        };
        let Self { by: node, from, term, kind: what, .. } = *self;
        Some(Claim::Refused { node, from, term, what, why })
    }
}

impl Judge {
    #[inline(always)] // As `RaftChecker::judge_claim`.
    pub(super) fn claimed(&mut self, at_ns: u64, number: u64, claim: Option<Claim>) {
        if let Some(claim) = claim
            && self.violation.is_none()
            && let Err(violation) = self.checker.judge_claim(number, at_ns, &claim)
        {
            self.violation = Some(violation);
        }
    }

    /// Judges what a running node did with the message before, and notes the new one.
    #[inline]
    pub(super) fn took(&mut self, (at_ns, number): (u64, u64), node: u64, from: u64, message: &Message) {
        // A node that was refused drops all messages while it notes that on its disk.
        if let Some(taken) = self.taken.take().filter(|taken| !self.disks.is_impostor(taken.by)) {
            self.claimed(taken.at.0, taken.at.1, Some(taken.handled()));
        }
        if self.admissions.hears(node, from, message) {
            self.heard((at_ns, number), node, from, message);
        }
    }

    /// Notes a message of a start that the node hears.
    #[inline]
    pub(super) fn heard(&mut self, (at_ns, number): (u64, u64), node: u64, from: u64, message: &Message) {
        // A node with another disk does not hear what was meant for it before.
        let is_meant = self.lives.get(super::position(node)).is_none_or(|life| message.envelope.to.incarnation >= *life);
        if let Some(view) = self.cluster.get(node).filter(|view| view.running && is_meant) {
            self.stability.took(at_ns, node, view.term, from, message);
            self.elections.took(at_ns, node, view.term, from, message);
            self.pipelines.took(node, from, message);
            self.quorums.took(at_ns, node, from, message);
            self.compaction.took(node, message);
            self.shipments.took(node, from, message);
            self.tails.took(node, message);
            if let Some(boot) =
                self.boots.get(super::position(from)).filter(|_| self.admissions.is_of_present_start(from, message))
            {
                self.releases.took(node, from, *boot);
            }
            if view.role != RoleKind::Leader && self.violation.is_none() {
                self.violation = self.obligations.follows(node);
            }
            self.taken = Some(Taken::new((at_ns, number), node, from, message));
        }
    }

    pub(super) fn refused(&mut self, at_ns: u64, number: u64, reason: Refusal) {
        self.marks.hit_if(reason == Refusal::LeaderIsAlive, Mark::VoteRequestIgnored);
        self.marks.hit_if(reason == Refusal::JustStarted, Mark::GrantWithheldAfterStart);
        let is_of_earlier_life = self.has_regrouped && matches!(reason, Refusal::WrongReceiver | Refusal::UnknownSender);
        // An older copy of a folder does not know what the real member has asked for.
        let has_forgotten = |taken: &Taken| reason == Refusal::Unasked && self.disks.is_impostor(taken.by);
        let taken = self.taken.take().filter(|taken| !is_of_earlier_life && !has_forgotten(taken));
        let claim = taken.and_then(|taken| taken.refused(reason));
        self.claimed(at_ns, number, claim);
    }

    /// Notes a request that a node takes.
    pub(super) fn asked(&mut self, at_ns: u64, node: u64, (client, handle): (ClientId, RequestHandle), request: &Request) {
        if (client, handle) == (ClientId(0), RequestHandle(0)) {
            self.operators.asked(at_ns, node, request);
        }
        match request {
            Request::Command { session, sequence, .. } => {
                self.commands.took(at_ns, (node, client, handle), (*session, *sequence))
            }
            Request::Query { .. } => {
                self.reads.took(node, client, handle, self.checker.last_committed());
                self.reads.needs_round(node, client, handle, self.quorums.round(node));
            }
            Request::LeaseQuery { .. } | Request::FollowerQuery { .. } => {
                self.reads.took(node, client, handle, self.checker.last_committed())
            }
            Request::Change(change) => {
                self.changes.members(node).into_iter().for_each(|before| self.orders.took(at_ns, node, change, before));
            }
            _ => self.operators.took(at_ns, node, request, self.checker.last_applied(node)),
        }
    }

    /// Judges an answer to a client.
    pub(super) fn replied(&mut self, at: (u64, u64), node: u64, request: (ClientId, RequestHandle), reply: &Reply) {
        if matches!(reply, Reply::Answered { .. }) && self.reads.is_unconfirmed(node, request.0, request.1) {
            self.found(broken(
                Property::Linearizability,
                node,
                "answers a read, and no round has confirmed it since its arrival",
            ));
        }
        let unordered = match reply {
            Reply::Changed { index } if index.0 > self.checker.last_committed() => {
                broken(Property::AcknowledgedDurable, node, "reports a change of the members, and its entry is not committed")
            }
            Reply::Changed { index } => self.changes.members_at(node, index.0).and_then(|after| self.orders.done(node, after)),
            Reply::NotChanged(why) => self.orders.refused(at.0, node, why),
            _ => None,
        };
        self.found(unordered);
        match reply {
            Reply::SessionExpired => self.sessions.ended(),
            Reply::Registered { session } => self.sessions.registered(session.0),
            _ => {}
        }
        let refused = self.commands.answered(at.0, (node, request.0, request.1), reply);
        self.found(refused);
        let due = self.reads.answered(node, request.0, request.1);
        self.claimed(at.0, at.1, of_reply(node, reply, due));
        if request == (ClientId(0), RequestHandle(0))
            && let Some(broken) = self.operators.refused_late(at.0, node, reply).or_else(|| self.operators.answered(node, reply))
        {
            self.violation.get_or_insert(broken);
        }
    }
}

/// The claim in a message that leaves a node.
#[inline(always)] // It has a single call site, on the way of each message.
pub(super) fn of_message(node: u64, message: &Message) -> Option<Claim> {
    let (to, term) = (message.envelope.to.node.0, message.envelope.term.0);
    match message.body {
        Body::Append { commit, .. } => Some(Claim::Append { node, to, term, commit: commit.0 }),
        Body::Heartbeat { commit } => Some(Claim::Heartbeat { node, to, term, commit: commit.0 }),
        Body::Appended { matched } | Body::HeartbeatAck { matched, .. } => {
            (matched.0 > 0).then_some(Claim::LogsMatch { node, to, term, index: matched.0 })
        }
        Body::Rejected { prev, hint } => {
            let (hint_term, hint_index) = (hint.term.0, hint.index.0);
            Some(Claim::LogsDiffer { node, to, term, index: prev.0, hint_term, hint_index })
        }
        Body::RequestPreVote { last, .. } => {
            Some(Claim::PreVoteRequest { node, to, last_term: last.term.0, last_index: last.index.0 })
        }
        Body::RequestVote { last } | Body::RequestHandedVote { last } => {
            Some(Claim::VoteRequest { node, to, term, last_term: last.term.0, last_index: last.index.0 })
        }
        Body::Vote { granted } => granted.then_some(Claim::VoteGranted { node, to, term }),
        // A pre-vote binds nobody, and a forwarded command says nothing about its sender.
        Body::PreVote { .. } | Body::Forward { .. } => None,
        // The parts of a snapshot are judged together, when a log is replaced by it.
        Body::Snapshot { .. } | Body::SnapshotAck { .. } | Body::SnapshotRoom { .. } => None,
        // The log's hash and the disk's checksums judge a payload that was mended.
        Body::RequestEntries { .. } | Body::Entries { .. } | Body::TakeOver {} => None,
        // The answers to the readers are judged.
        Body::RequestReadIndex { .. } | Body::ReadIndex { .. } => None,
        _ => unreachable!("found `{}`, expected a kind of message that the judge knows", message.body.kind()),
    }
}

/// The claim in an answer to a client. `due` is the last entry that it must reflect.
fn of_reply(node: u64, reply: &Reply, due: u64) -> Option<Claim> {
    match reply {
        Reply::Applied { index, .. } => Some(Claim::Answered { node, applied: index.0, due: 0 }),
        // A session is named after the entry that opened it.
        Reply::Registered { session } => Some(Claim::Answered { node, applied: session.0, due: 0 }),
        Reply::Answered { applied, .. } => Some(Claim::Answered { node, applied: applied.0, due }),
        Reply::Refused(_) | Reply::Unknown | Reply::SessionExpired | Reply::Forgotten | Reply::Campaigning => None,
        // An operator's answers say nothing about an entry that clients see.
        Reply::SnapshotTaken { .. } | Reply::NothingNew { .. } | Reply::Changed { .. } | Reply::NotChanged(_) => None,
        Reply::HandedOver { .. } | Reply::NotHandedOver(_) | Reply::Members { .. } => None,
        other => unreachable!("found {other:?}, expected an answer that the judge knows"),
    }
}

#[cfg(test)]
mod tests {
    use squall_checkers::violation::Property;
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogIndex, Term};

    use super::*;
    use crate::arena::Watch;
    use crate::plan::Plan;
    use crate::scenario::Scenario;

    fn of_term_4(body: Body) -> Message {
        Message { envelope: Envelope { term: Term(4), ..Envelope::default() }, body }
    }

    fn taken(body: Body) -> Taken {
        Taken::new((0, 1), 2, 3, &of_term_4(body))
    }

    #[test]
    fn only_refusals_that_are_not_about_lateness_are_claims() {
        let answer = taken(Body::Appended { matched: LogIndex(7) });
        let refused = |why| Some(Claim::Refused { node: 2, from: 3, term: 4, what: "appended", why });
        assert_eq!(answer.refused(Refusal::Malformed), refused(Why::Impossible));
        assert_eq!(answer.refused(Refusal::Unasked), refused(Why::ForTheLeader));
        assert_eq!(answer.refused(Refusal::StaleTerm), None);
        let vote = taken(Body::Vote { granted: true }).refused(Refusal::Unasked);
        assert_eq!(vote, Some(Claim::Refused { node: 2, from: 3, term: 4, what: "vote", why: Why::Impossible }));
    }

    #[test]
    fn a_running_node_heeds_each_message_or_has_a_reason() {
        let scenario =
            Scenario::parse("brief.ron", r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()])"#).expect("a valid scenario");
        let mut judge = Judge::new(&Plan::draw("brief", &scenario, 7), Watch { checks: true, ..Watch::default() });
        let heartbeat = of_term_4(Body::Heartbeat { commit: LogIndex(0) });
        let property = |judge: &Judge| judge.violation().map(|violation| violation.property);
        judge.took((1, 1), 2, 3, &heartbeat);
        judge.took((2, 2), 1, 3, &heartbeat);
        assert_eq!(property(&judge), None, "nodes that read their disks heed nothing");
        judge.cluster.came_up(2, 0);
        judge.took((2, 2), 2, 3, &heartbeat);
        judge.took((2, 2), 1, 3, &heartbeat);
        assert_eq!(property(&judge), None, "a start that has not greeted is not heard");
        judge.admissions.admitted(2, 3, Some(heartbeat.envelope.boot));
        judge.took((3, 3), 2, 3, &heartbeat);
        let mut other = judge.clone();
        other.refused(3, 4, Refusal::JustStarted);
        other.took((5, 5), 1, 3, &heartbeat);
        assert_eq!(property(&other), None);
        let mut other = judge.clone();
        other.refused(3, 4, Refusal::Malformed);
        assert_eq!(property(&other), Some(Property::Liveness));
        judge.took((5, 5), 1, 3, &heartbeat);
        assert_eq!(property(&judge), Some(Property::Liveness), "it stays in term 0");
    }
}
