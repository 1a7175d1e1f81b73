//! Log lines for operators: the present leader, the reason for a missing one, unreachable members,
//! and why a node has halted.
//!
//! Lines go to `tracing` with the target `squall`. The level `error` is for problems that need a
//! person, and `warn` for those that keep the cluster from serving. The level `info` is for
//! membership changes that serve. So `RUST_LOG=info` is quiet while all is well.
//!
//! Not here: single observations, for developers ([`crate::server::tap::Tracing`]); counters
//! ([`crate::server::stats`]).

use std::fmt;

use crate::core::Core;
use crate::membership::Configuration;
use crate::message::SnapshotPart;
use crate::observation::{Audience, Observation};
use crate::server::connecting::dialling::Trouble;
use crate::status::Member;
use crate::types::{LocalTime, LogIndex, NodeId, Term};

/// The time without a leader before a warning, in longest election timeouts. Most elections need
/// one or two.
const WAIT_TIMEOUTS: u64 = 5;

/// Tracks the leader, as one node sees it.
#[derive(Debug)]
pub(in crate::server) struct Leadership {
    leads: Option<(Term, NodeId)>,
    /// The time since which there is no leader, if there is none.
    lost_at: LocalTime,
    /// The time without a leader before the next warning. It doubles with each warning.
    told_after_ns: u64,
    timeout_ns: u64,
}

/// A change that is worth a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum LeaderEvent {
    /// There is a new leader, or the leader has a new term.
    Leads {
        leader: NodeId,
        term: Term,
        /// The time without a leader before.
        after_ns: u64,
    },
    /// There has been no leader for longer than elections take.
    Leaderless,
}

impl Leadership {
    pub(in crate::server) const fn new(now: LocalTime, election_timeout_max_ns: u64) -> Self {
        let timeout_ns = election_timeout_max_ns.saturating_mul(WAIT_TIMEOUTS);
        Self { leads: None, lost_at: now, told_after_ns: timeout_ns, timeout_ns }
    }

    /// The time since which there is no leader; `None` if there is one.
    pub(super) const fn lost_at(&self) -> Option<LocalTime> {
        if self.leads.is_none() { Some(self.lost_at) } else { None }
    }

    /// Compares the node's present leader with the last one. Cheap if nothing has changed, because
    /// it is called after each input.
    #[inline]
    pub(in crate::server) fn look(
        &mut self,
        now: LocalTime,
        term: Term,
        leader: Option<NodeId>,
    ) -> Option<LeaderEvent> {
        match (self.leads, leader) {
            (Some(known), Some(leader)) if known == (term, leader) => None,
            (None, None) if now < self.lost_at.plus_ns(self.told_after_ns) => None,
            _ => self.change(now, term, leader),
        }
    }

    #[cold]
    fn change(
        &mut self,
        now: LocalTime,
        term: Term,
        leader: Option<NodeId>,
    ) -> Option<LeaderEvent> {
        let is_lost = leader.is_none() && self.leads.is_none();
        if self.leads.is_some() {
            (self.lost_at, self.told_after_ns) = (now, self.timeout_ns);
        }
        self.leads = leader.map(|leader| (term, leader));
        if is_lost {
            self.told_after_ns = self.told_after_ns.saturating_mul(2);
            return Some(LeaderEvent::Leaderless);
        }
        let after_ns = now.0.saturating_sub(self.lost_at.0);
        leader.map(|leader| LeaderEvent::Leads { leader, term, after_ns })
    }
}

/// Failed attempts to reach a member since it was reached last.
#[derive(Debug)]
pub(in crate::server) struct Outage {
    since: LocalTime,
    attempts: u32,
    /// The number of failed attempts before a warning. Members that start together reach each other
    /// at the second or third attempt.
    told_after: u32,
}

impl Outage {
    pub(in crate::server) const fn new(since: LocalTime, told_after: u32) -> Self {
        Self { since, attempts: 0, told_after }
    }

    /// Notes a failed attempt.
    pub(in crate::server) fn failed(&mut self, (node, peer): (NodeId, NodeId), trouble: &Trouble) {
        self.attempts = self.attempts.saturating_add(1);
        if self.attempts == self.told_after {
            tracing::warn!(
                target: "squall", node = node.0, "node {peer} cannot be reached: {trouble}"
            );
        }
    }

    /// Notes that the member was reached.
    pub(in crate::server) fn ended(&self, (node, peer): (NodeId, NodeId), now: LocalTime) {
        if self.attempts >= self.told_after {
            let (attempts, span) = (self.attempts, Span(now.0.saturating_sub(self.since.0)));
            tracing::info!(
                target: "squall",
                node = node.0,
                "node {peer} is reached again, after {span} and {attempts} attempts"
            );
        }
    }
}

/// Logs a node's observation about itself, if it is meant for operators.
pub(in crate::server) fn log_observation(node: NodeId, observation: &Observation) {
    let node = node.0;
    match observation.audience() {
        Audience::Operators(text) => {
            tracing::info!(target: "squall", node, node_says = %observation, "{text}")
        }
        Audience::Warned(text) => {
            tracing::warn!(target: "squall", node, node_says = %observation, "{text}")
        }
        Audience::Alarmed(text) => {
            tracing::error!(target: "squall", node, node_says = %observation, "{text}")
        }
        Audience::Requests | Audience::Developers => {}
    }
}

/// Logs damage that a start has found. The node observes only the damage that it finds later.
#[cold]
pub(super) fn log_damage(node: NodeId, core: Option<&Core>) {
    if let Some(id) = core.and_then(|core| core.log().lost_behind(LogIndex(0))) {
        log_observation(node, &Observation::RotFound { id });
    }
}

/// Logs the first and the last part of a snapshot that a node sends.
#[cold]
pub(super) fn log_transfer((node, peer): (NodeId, NodeId), part: &SnapshotPart) {
    let (node, last, bytes) = (node.0, part.last, part.file_bytes);
    if part.offset == 0 {
        tracing::info!(
            target: "squall",
            node,
            "begins to send node {peer} the snapshot up to {last}, {bytes} bytes"
        );
    } else if part.end() == bytes && !part.bytes.is_empty() {
        tracing::info!(
            target: "squall", node, "sends node {peer} the last part of the snapshot up to {last}"
        );
    }
}

/// Logs the members by which a node acts.
#[cold]
pub(super) fn log_members(node: NodeId, since: LogIndex, members: &Configuration) {
    let list = || Vec::from_iter(Member::all_of(members).iter().map(Member::to_string)).join(", ");
    tracing::info!(
        target: "squall", node = node.0, "the members from entry {since} on: {}", list()
    );
}

/// Logs that a node knows of its removal.
#[cold]
pub(in crate::server) fn log_removal(node: NodeId, since: LogIndex) {
    tracing::warn!(target: "squall", node = node.0, "node {node} was removed from the cluster: it \
                                                     is no member from entry {since} on, and can \
                                                     be shut down");
}

/// Logs that the address of a member in the log does not lead to that member.
pub(in crate::server) fn log_wrong_address(
    (node, peer): (NodeId, NodeId),
    address: &str,
    trouble: &Trouble,
) {
    tracing::warn!(
        target: "squall",
        node = node.0,
        "the log names {address} as the address of node {peer}, which is not there: {trouble}; \
         move the node, or correct its `advertise` (without a handle: send `Change::at`)"
    );
}

/// A span of time in readable units.
#[derive(Clone, Copy, Debug)]
pub(in crate::server) struct Span(pub(in crate::server) u64);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.0 / 1_000_000;
        if ms < 10_000 { write!(f, "{ms} ms") } else { write!(f, "{} s", ms / 1_000) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn each_leader_is_told_once_and_its_absence_while_it_lasts() {
        let mut leadership = Leadership::new(LocalTime(0), 300 * MS);
        let mut look = |ms: u64, term, leader: Option<u64>| {
            leadership.look(LocalTime(ms * MS), Term(term), leader.map(NodeId))
        };
        let leads = |leader, term, after_ms| {
            Some(LeaderEvent::Leads {
                leader: NodeId(leader),
                term: Term(term),
                after_ns: after_ms * MS,
            })
        };
        assert_eq!(look(1_499, 1, None), None);
        assert_eq!(look(1_500, 1, None), Some(LeaderEvent::Leaderless));
        assert_eq!(look(2_999, 2, None), None);
        assert_eq!(look(3_000, 2, None), Some(LeaderEvent::Leaderless));
        assert_eq!(look(5_999, 2, None), None);
        assert_eq!(look(6_000, 3, Some(2)), leads(2, 3, 6_000));
        assert_eq!(look(20_000, 3, Some(2)), None);
        assert_eq!(look(20_100, 4, Some(2)), leads(2, 4, 0), "again, in another term");
        assert_eq!(look(20_200, 4, None), None);
        assert_eq!(look(20_700, 5, Some(1)), leads(1, 5, 500));
        assert_eq!(look(30_000, 5, None), None);
        assert_eq!(look(31_500, 6, None), Some(LeaderEvent::Leaderless), "each absence anew");
    }
}
