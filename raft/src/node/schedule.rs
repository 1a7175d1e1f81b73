//! When a node's next snapshot is due.
//!
//! Not here: its operations ([`super::snapshots`]).

use super::NodeConfig;
use super::reserve::ENTRY_BYTES;
use crate::config::{Config, Snapshots};
use crate::core::Core;
use crate::store::wal::Wal;
use crate::types::LogIndex;

/// The time of a node's next snapshot.
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    /// The last entry of the latest snapshot that was begun or restored. That snapshot may have
    /// failed.
    latest: LogIndex,
    /// The applied index at which it is this node's turn.
    turn: LogIndex,
    /// The applied index at which a snapshot is needed for another reason.
    needed: LogIndex,
    /// Payload bytes since the latest snapshot, and those at which the next one is taken.
    bytes: u64,
    bytes_max: u64,
    /// The bytes of entries before which no snapshot is due by the settings.
    pub bytes_min: u64,
    /// The index of the members by which the turn was found.
    members_since: Option<LogIndex>,
}

const NEVER: LogIndex = LogIndex(u64::MAX);

impl Schedule {
    /// The schedule of the settings, after a snapshot up to `latest`.
    pub fn after<S>(config: &NodeConfig<S>, latest: LogIndex) -> Self {
        let bytes_max =
            Some(config.raft.snapshots.bytes).filter(|bytes| *bytes > 0).unwrap_or(u64::MAX);
        Self {
            latest,
            turn: due_after(config, latest),
            needed: NEVER,
            bytes: 0,
            bytes_max,
            bytes_min: 0,
            members_since: None,
        }
    }

    /// Finds this node's turn among the present members. They take their snapshots at different
    /// times, so that they are never all busy with it.
    #[inline]
    pub fn follow_members(&mut self, config: &Config, core: &Core, applied: LogIndex) {
        if self.members_since != Some(core.present_members().0) {
            self.find_turn(config, core, applied);
        }
    }

    #[cold]
    fn find_turn(&mut self, config: &Config, core: &Core, applied: LogIndex) {
        let (since, members) = core.present_members();
        // The members of a change must not all find that their new turn has passed.
        let from = if self.members_since.replace(since).is_some() {
            applied.max(self.latest)
        } else {
            self.latest
        };
        let (members, Snapshots { entries, bytes, .. }) = (members.members(), config.snapshots);
        let Some(position) = members.iter().position(|node| *node == config.me.node) else {
            return;
        };

        let share = |whole: u64| whole.saturating_mul(position as u64) / members.len() as u64;
        if self.turn != NEVER && !self.is_due(from) {
            let shift = share(entries);
            let periods = from.0.saturating_sub(shift) / entries + u64::from(from.0 >= shift);
            self.turn = LogIndex(
                shift
                    .saturating_add(periods.saturating_mul(entries))
                    .min(self.latest.0.saturating_add(entries)),
            );
        }

        // No member knows the bytes before its latest snapshot. So each one has a period of its own
        // length.
        if bytes > 0 {
            self.bytes_max = bytes - share(bytes) / 4;
        }
    }

    /// Returns whether a snapshot of the state at an index should be taken.
    #[inline]
    pub fn is_due(&self, applied: LogIndex) -> bool {
        applied >= self.needed || applied >= self.turn && self.log_bytes(applied) >= self.bytes_min
    }

    /// The bytes of the entries between the latest snapshot and an applied index.
    pub const fn log_bytes(&self, applied: LogIndex) -> u64 {
        self.bytes
            .saturating_add(applied.0.saturating_sub(self.latest.0).saturating_mul(ENTRY_BYTES))
    }

    /// The last entry of the latest snapshot that was begun or restored.
    pub const fn latest(&self) -> LogIndex {
        self.latest
    }

    /// Lets the next snapshot be taken as soon as anything is applied.
    pub const fn take_soon(&mut self) {
        self.needed = LogIndex(1);
    }

    /// Lets the next snapshot be taken once this index is applied, at the latest.
    pub fn take_by(&mut self, index: LogIndex) {
        self.needed = self.needed.min(index);
    }

    /// Lets the next snapshot be taken as soon as it frees a further segment of the log.
    #[cold]
    pub fn free_a_segment(&mut self, store: &Wal) {
        store.segment_end_after(self.latest).into_iter().for_each(|end| self.take_by(end));
    }

    /// Lets no further snapshot become due by its entries.
    pub const fn take_no_more(&mut self) {
        (self.turn, self.needed) = (NEVER, NEVER);
    }

    /// Notes the payload of an applied entry.
    #[inline]
    pub const fn note_applied(&mut self, bytes: u64) {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes >= self.bytes_max && self.bytes >= self.bytes_min {
            self.take_soon();
        }
    }
}

/// The applied index by which the next snapshot is taken, whatever the node's turn.
pub(super) const fn due_after<S>(config: &NodeConfig<S>, last: LogIndex) -> LogIndex {
    match config.raft.snapshots.entries {
        0 => NEVER,
        entries => LogIndex(last.0.saturating_add(entries)),
    }
}
