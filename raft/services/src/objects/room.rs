//! The room on a member's volume, and the commands that it refuses for lack of it.
//!
//! Room is freed only by a new snapshot, which must fit beside the old one. So a member has two
//! limits: its state takes at most a third of the volume, and a *margin* stays free beside the next
//! snapshot. Deletions and commands in flight use that margin.
//!
//! Not here: the measurements ([`super::maintenance`]), the room of the others ([`crate::peers`]).

use std::any::Any;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_raft::config::{Config, Log};
use squall_raft::server::env::DiskUsage;
use squall_raft::server::handle::{Replicated as _, Space};
use tokio::sync::Notify;

use super::{Command, Objects, Op};
use crate::lock;
use crate::peers::{Budget, STANDING, Standing};

/// The state may take this part of the volume. Raft keeps a snapshot, and reserves a quarter more
/// than that for the next one.
const STATE_PART: u64 = 3;

/// A segment of Raft's log has this part of the volume, in these steps, because room is freed in
/// segments.
const SEGMENT_PART: u64 = 128;
const SEGMENT_STEP_BYTES: u64 = 512 << 10;

/// The margin holds the commands in flight four times. By Raft's defaults, those have at most 64
/// MiB.
const MARGIN_SEGMENTS: u64 = 8;
const MARGIN_BYTES_MAX: u64 = 256 << 20;

/// The volume is measured again after this many bytes of commands at the latest, because other
/// programs may fill it.
const UNMEASURED_BYTES_MAX: u64 = 16 << 20;

/// The credit of a state that needs a revision. Other commands count too, and must leave some for a
/// put.
const REVISION_BYTES: u64 = 64 << 10;

#[derive(Default)]
pub(super) struct Room {
    /// `None` if the volume tells no size. Nothing is refused then.
    level: Mutex<Option<Level>>,
    pub runs_low: Notify,
    pub budget: Arc<Budget>,
}

/// The last measurement.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Level {
    disk: DiskUsage,
    pub state: State,
    margin: u64,
    /// The bytes of the commands that were admitted since.
    admitted: u64,
    /// False until the member has joined, because only then is it measured again.
    is_tended: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct State {
    /// An upper bound of its length in a snapshot.
    pub bytes: u64,
    /// True if only a further revision lets a large deletion be compacted. One put must be admitted
    /// then.
    pub needs_revision: bool,
}

impl Level {
    /// The bytes that stay free beside a next snapshot of this length.
    const fn free_beside(&self, snapshot_bytes: u64) -> u64 {
        self.disk.free.saturating_sub(snapshot_bytes.saturating_sub(self.disk.reserved))
    }

    /// The bytes of puts that leave so much room. Each is stored twice: in the log, and in the next
    /// snapshot.
    const fn puts_leaving(&self, margin: u64) -> u64 {
        self.free_beside(self.state.bytes).saturating_sub(margin) / 2
    }

    const fn state_bytes_max(&self) -> u64 {
        self.disk.capacity() / STATE_PART
    }

    /// The bytes of puts that may still be proposed for this member.
    pub fn credit(&self) -> u64 {
        let measured = self
            .puts_leaving(self.margin)
            .min(self.state_bytes_max().saturating_sub(self.state.bytes));
        measured
            .max(if self.state.needs_revision { REVISION_BYTES } else { 0 })
            .saturating_sub(self.admitted)
    }

    /// Returns whether room is short, and a snapshot both fits and would free some.
    pub fn needs_snapshot(&self) -> bool {
        let (free, capacity) = (self.free_beside(self.state.bytes), self.disk.capacity());
        let is_short = free < self.margin + self.margin.max(capacity / 8);
        // A snapshot leaves itself, Raft's reserve, the trailing entries and a few segments.
        let used_afterwards = self.state.bytes / 4 * 9 + capacity / 32 + self.margin / 2;
        is_short && free > 0 && capacity - free > used_afterwards
    }
}

impl Room {
    pub fn level(&self) -> Option<Level> {
        *lock(&self.level)
    }

    /// Replaces the level. The commands that were admitted since the level `before` the measurement
    /// still count.
    pub fn note(&self, before: &Level, disk: DiskUsage, state: State) -> Level {
        let (measured, level) = (
            Level { disk, state, admitted: 0, is_tended: true, ..*before },
            &mut *lock(&self.level),
        );
        *level = level.map(|now| Level { admitted: now.admitted - before.admitted, ..measured });
        measured
    }

    /// Counts a command, unless it needs room and there is none. Only a member without room decodes
    /// it.
    fn admit(&self, command: &[u8], has_room: impl FnOnce(&Level) -> bool) -> bool {
        let Some(level) = &mut *lock(&self.level) else { return true };
        let is_admitted = has_room(level) || !needs_room(command);
        level.admitted += if is_admitted { command.len() as u64 } else { 0 };
        if level.admitted > (level.credit() / 8).min(UNMEASURED_BYTES_MAX) {
            self.runs_low.notify_one();
        }
        is_admitted
    }
}

fn needs_room(command: &[u8]) -> bool {
    match Objects::command(command) {
        Some(Command::Txn(txn) | Command::Exchange(txn)) => {
            txn.then.iter().chain(&txn.otherwise).any(|op| matches!(op, Op::Put { .. }))
        }
        other => matches!(other, Some(Command::Grant(_))),
    }
}

impl Space for Room {
    fn may_propose(&self, command: &[u8]) -> bool {
        self.admit(command, |level| level.credit() > 0 && self.budget.spend(command.len() as u64))
    }

    fn may_store(&self, command: &[u8]) -> bool {
        self.admit(command, |level| {
            !level.is_tended
                || level.credit() > 0
                || level.puts_leaving(level.margin / 2) > level.admitted
        })
    }

    fn may_receive(&self, snapshot_bytes: u64) -> bool {
        // The snapshot replaces the reserve.
        let fits = |Level { disk, margin, .. }| {
            (disk.free + disk.reserved).saturating_sub(snapshot_bytes) > margin / 4
        };
        self.level().is_none_or(fits)
    }

    fn fit(&self, disk: &DiskUsage, Config { log, limits, .. }: &mut Config) {
        let segment_bytes =
            (disk.capacity() / SEGMENT_PART / SEGMENT_STEP_BYTES).max(1) * SEGMENT_STEP_BYTES;
        let margin = (MARGIN_SEGMENTS * segment_bytes).min(MARGIN_BYTES_MAX);
        if log.segment_bytes == Log::default().segment_bytes {
            log.segment_bytes = log.segment_bytes.min(segment_bytes);
        }
        limits.uncommitted_bytes_max =
            limits.uncommitted_bytes_max.min(2 * segment_bytes).max(limits.command_bytes_max);
        limits.inflight_bytes_max =
            limits.inflight_bytes_max.min(2 * segment_bytes).max(limits.append_bytes_max);

        let state = State { bytes: disk.snapshot, needs_revision: false };
        lock(&self.level).get_or_insert(Level { disk: *disk, state, margin, ..Level::default() });
    }

    fn query(&self, query: &[u8]) -> Option<Bytes> {
        let credit = self.level().filter(|_| query == STANDING)?.credit();
        Some(Standing { credit, lowest: 0 }.encode())
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

impl std::fmt::Debug for Room {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.level.fmt(f)
    }
}
