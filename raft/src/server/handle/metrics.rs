//! A member's figures for the crate `metrics`. `raft/docs/operating.md` lists them.

use metrics::{counter, gauge};

use crate::server::stats::Stats;
use crate::status::{Breaker, Status};

/// Sets all gauges and counters.
pub(super) fn publish(status: &Status, stats: &Stats) {
    let node = status.id.to_string();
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
        ("squall_differing_replicas", status.members.iter().filter(|member| member.differs_at.is_some()).count() as u64),
    ];
    gauges.into_iter().for_each(|(name, value)| gauge!(name, "node" => node.clone()).set(value as f64));
    let counters = [
        ("squall_sent_bytes_total", stats.bytes_sent),
        ("squall_received_bytes_total", stats.bytes_received),
        ("squall_reconnects_total", stats.reconnects),
        ("squall_dial_failures_total", stats.dial_failures),
        ("squall_refused_connections_total", stats.strangers_refused + stats.malformed),
        ("squall_dropped_messages_total", stats.dropped_full + stats.dropped_open),
    ];
    counters.into_iter().for_each(|(name, value)| counter!(name, "node" => node.clone()).absolute(value));
    for peer in status.members.iter().filter(|member| member.id != status.id) {
        let labels = [("node", node.clone()), ("peer", peer.id.to_string())];
        gauge!("squall_peer_lag_entries", &labels).set(peer.lag.unwrap_or_default() as f64);
        gauge!("squall_peer_last_contact_seconds", &labels).set(peer.last_contact.unwrap_or_default());
        gauge!("squall_peer_breaker_open", &labels).set(u8::from(peer.breaker != Some(Breaker::Closed)));
    }
}
