//! The time that a node may take to catch up: a model of the entries that wait for it.
//!
//! Each write adds to the backlog of every node, and each snapshot to that of its receiver. A
//! healthy node works its backlog off at half the speed that its link and the limits of the engine
//! allow. The model never asks how far a node really is, so an engine that wastes its link gets no
//! more time.
//!
//! Not here: which nodes are healthy ([`crate::fault_model::outages`]).

use squall_raft::node::{Node, Work};
use squall_raft::types::{LogId, NodeId};

use crate::run::clique::holds_quorum;
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::systems::engine::hooks::EngineHooks;

/// The entries and the bytes that wait for a node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backlog {
    entries: u64,
    bytes: u64,
    /// The last snapshot whose bytes were added.
    snapshot: LogId,
}

impl<S: Subject> EngineHooks<S> {
    /// Adds the new writes to the backlogs, and takes off what each node could get in a span of
    /// time.
    pub(super) fn work_off_backlogs(&mut self, cx: &Context<'_, S>, new: (u64, u64), span_ns: u64) {
        let leader = cx.judge.sight.cluster.leader().map(NodeId);
        let members = leader
            .filter(|_| cx.judge.nodes.has_regrouped)
            .map(|leader| self.members_of(cx, leader));
        let snapshots = leader
            .and_then(|leader| cx.with_process(leader, Node::snapshots_under_way))
            .unwrap_or_default();

        for node in (1..=cx.plan.nodes).map(NodeId) {
            let is_fed = members.as_ref().is_none_or(|members| members.contains(node))
                && self.is_healthy(cx, node);
            let (entries, bytes) =
                if is_fed { self.capacity(cx, leader, node, span_ns / 2) } else { (0, 0) };
            let backlog = self.backlogs.entry(node).or_default();
            if let Some(sent) = snapshots
                .iter()
                .find(|it| it.work == Work::Sending { to: node } && it.last != backlog.snapshot)
            {
                (backlog.snapshot, backlog.bytes) =
                    (sent.last, backlog.bytes + sent.total_bytes.unwrap_or(0));
            }
            backlog.entries = (backlog.entries + new.0).saturating_sub(entries);
            backlog.bytes = backlog.bytes.saturating_add(new.1).saturating_sub(bytes);
        }
    }

    /// The entries and the bytes that a node can get in a span of time. Without a leader, the
    /// narrowest link of a healthy node counts.
    fn capacity(
        &self,
        cx: &Context<'_, S>,
        leader: Option<NodeId>,
        to: NodeId,
        span_ns: u64,
    ) -> (u64, u64) {
        if leader == Some(to) {
            return (u64::MAX, u64::MAX);
        }
        let is_sender = |from: &NodeId| {
            *from != to
                && leader.map_or_else(|| self.is_healthy(cx, *from), |leader| leader == *from)
        };
        let senders = (1..=cx.plan.nodes)
            .map(NodeId)
            .filter(is_sender)
            .filter(|from| self.outages.is_healthy_link(cx, *from, to));
        senders.map(|from| capacity_of_link(cx, from, to, span_ns)).min().unwrap_or_default()
    }

    /// Returns whether those of some nodes that should have caught up are a quorum.
    pub(super) fn can_continue_without_backlog(
        &self,
        cx: &Context<'_, S>,
        nodes: &[NodeId],
    ) -> bool {
        let backlogs = &self.backlogs;
        let has_none =
            |node: &NodeId| backlogs.get(node).is_some_and(|it| it.entries == 0 && it.bytes == 0);
        let ready: Vec<NodeId> = nodes.iter().copied().filter(has_none).collect();
        self.configurations(cx).iter().all(|members| holds_quorum(members, &ready))
    }
}

fn capacity_of_link<S: Subject>(
    cx: &Context<'_, S>,
    from: NodeId,
    to: NodeId,
    span_ns: u64,
) -> (u64, u64) {
    let (limits, latency_ns) =
        (&cx.plan.engine.limits, cx.faults().link_weather(from.0, to.0).latency.high.0);
    let round_trip_ns =
        latency_ns.saturating_mul(2).saturating_add(cx.plan.disk.fsync.high.0).max(1);
    let in_span = |amount: u64, each_ns: u64| amount.saturating_mul(span_ns).div_ceil(each_ns);
    let entries = limits.inflight_appends_max.saturating_mul(limits.append_entries_max);
    let bytes = limits
        .inflight_appends_max
        .saturating_mul(limits.append_bytes_max)
        .min(limits.inflight_bytes_max);
    let passed = cx
        .faults()
        .link_faults(from.0, to.0)
        .bytes_per_second
        .map_or(u64::MAX, |rate| in_span(rate, 1_000_000_000));
    (in_span(entries, round_trip_ns), in_span(bytes, round_trip_ns).min(passed))
}
