//! When a node's next snapshot is due by its settings.
//!
//! Not here: other reasons for one, and its operations ([`super::snapshots`]).

use super::NodeConfig;
use crate::types::LogIndex;

/// The payload bytes between two snapshots.
pub(super) const fn bytes_between<S>(config: &NodeConfig<S>) -> u64 {
    if config.raft.snapshots.bytes == 0 { u64::MAX } else { config.raft.snapshots.bytes }
}

/// The applied index at which the next snapshot is taken. The nodes of a cluster take theirs at different times, so that
/// they are never all busy with it.
pub(super) fn due_behind<S>(config: &NodeConfig<S>, last: LogIndex) -> LogIndex {
    let entries = config.raft.snapshots.entries;
    if entries == 0 {
        return LogIndex(u64::MAX);
    }
    let members = config.raft.membership.members();
    let position = members.iter().position(|node| *node == config.raft.me.node).unwrap_or_default() as u64;
    let shift = entries.saturating_mul(position) / members.len() as u64;
    let periods = last.0.saturating_sub(shift) / entries + u64::from(last.0 >= shift);
    LogIndex(shift.saturating_add(periods.saturating_mul(entries)).max(last.0.saturating_add(1)))
}
