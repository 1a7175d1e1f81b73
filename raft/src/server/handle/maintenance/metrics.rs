//! A member's figures for the crate `metrics`. `raft/docs/operating.md` lists them.

use std::collections::BTreeSet;

use metrics::{counter, gauge};

use crate::server::stats::Stats;
use crate::status::{Breaker, Member, ProblemKind, Status};
use crate::types::NodeId;

/// The peers that have gauges. A recorder keeps a gauge's last value, so those of a former peer
/// must be set to 0.
#[derive(Default)]
pub(in crate::server::handle) struct Figures(BTreeSet<NodeId>);

impl Figures {
    /// Sets all gauges and counters.
    pub fn publish(&mut self, status: &Status, stats: &Stats) {
        publish_own(status, stats);
        let takes_part = status.role.is_some() && !status.is_removed;
        self.0.extend(status.members.iter().map(|member| member.id).filter(|id| *id != status.id));
        self.0.retain(|id| {
            let peer = status.member(*id).filter(|_| takes_part);
            publish_peer(status.id, *id, peer);
            peer.is_some()
        });
    }
}

fn publish_own(status: &Status, stats: &Stats) {
    let node = status.id.to_string();
    let has_stopped = status.role.is_none() && status.halted.is_none();
    let has = |kind| !has_stopped && status.problems.iter().any(|problem| problem.kind == kind);
    let differing =
        status.members.iter().filter(|member| member.differs_at.is_some()).count() as u64;
    let gauges = [
        ("squall_term", status.term.0),
        ("squall_is_leader", status.is_leader().into()),
        ("squall_has_leader", status.leader.is_some().into()),
        ("squall_is_halted", status.halted.is_some().into()),
        ("squall_members", status.members.len() as u64),
        ("squall_first_index", status.first_index.0),
        ("squall_last_index", status.last_index.0),
        ("squall_commit_index", status.commit_index.0),
        ("squall_applied_index", status.applied_index.0),
        ("squall_snapshot_index", status.snapshot.index.0),
        (
            "squall_differing_replicas",
            if has(ProblemKind::Diverged) { differing.max(1) } else { 0 },
        ),
        ("squall_version", status.version.unwrap_or_default().into()),
        ("squall_cluster_version", status.cluster_version.unwrap_or_default().into()),
    ];

    gauges
        .into_iter()
        .for_each(|(name, value)| gauge!(name, "node" => node.clone()).set(value as f64));
    let counters = [
        ("squall_sent_bytes_total", stats.bytes_sent),
        ("squall_received_bytes_total", stats.bytes_received),
        ("squall_reconnects_total", stats.reconnects),
        ("squall_dial_failures_total", stats.dial_failures),
        ("squall_refused_connections_total", stats.strangers_refused + stats.malformed),
        ("squall_dropped_messages_total", stats.dropped_full + stats.dropped_open),
    ];

    counters
        .into_iter()
        .for_each(|(name, value)| counter!(name, "node" => node.clone()).absolute(value));
    for kind in ProblemKind::ALL {
        gauge!("squall_problem", "node" => node.clone(), "kind" => kind.name())
            .set(u8::from(has(*kind)));
    }
}

fn publish_peer(node: NodeId, id: NodeId, peer: Option<&Member>) {
    let labels = [("node", node.to_string()), ("peer", id.to_string())];
    gauge!("squall_peer_lag_entries", &labels)
        .set(peer.and_then(|peer| peer.lag).unwrap_or_default() as f64);
    gauge!("squall_peer_last_contact_seconds", &labels)
        .set(peer.and_then(|peer| peer.last_contact).unwrap_or_default());
    gauge!("squall_peer_breaker_open", &labels)
        .set(u8::from(peer.is_some_and(|peer| peer.breaker != Some(Breaker::Closed))));
}
