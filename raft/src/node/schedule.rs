//! When a node's next snapshot is due.
//!
//! Not here: its operations ([`super::snapshots`]).

use super::NodeConfig;
use crate::store::wal::Wal;
use crate::types::LogIndex;

/// The time of a node's next snapshot.
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    /// The last entry of the latest snapshot that was begun or restored. That snapshot may have failed.
    latest: LogIndex,
    /// The applied index at which the next one is taken.
    due: LogIndex,
    /// Payload bytes until the next one is taken.
    bytes_left: u64,
}

impl Schedule {
    /// The schedule of the settings, behind a snapshot up to `latest`.
    pub fn behind<S>(config: &NodeConfig<S>, latest: LogIndex) -> Self {
        let bytes = config.raft.snapshots.bytes;
        Self { latest, due: due_behind(config, latest), bytes_left: if bytes == 0 { u64::MAX } else { bytes } }
    }

    /// Returns whether a snapshot of the state at an index should be taken.
    #[inline]
    pub fn is_due(&self, applied: LogIndex) -> bool {
        applied >= self.due
    }

    /// Lets the next snapshot be taken as soon as anything is applied.
    pub const fn take_soon(&mut self) {
        self.due = LogIndex(1);
    }

    /// Lets the next snapshot be taken once this index is applied, at the latest.
    pub fn take_by(&mut self, index: LogIndex) {
        self.due = self.due.min(index);
    }

    /// Lets the next snapshot be taken as soon as it frees a further segment of the log.
    #[cold]
    pub fn free_a_segment(&mut self, store: &Wal) {
        store.segment_end_behind(self.latest).into_iter().for_each(|end| self.take_by(end));
    }

    /// Lets no further snapshot become due by its entries.
    pub const fn take_no_more(&mut self) {
        self.due = LogIndex(u64::MAX);
    }

    /// Notes the payload of an applied entry.
    #[inline]
    pub const fn note_applied(&mut self, bytes: u64) {
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        if self.bytes_left == 0 {
            self.take_soon();
        }
    }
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
