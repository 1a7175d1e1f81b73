//! A node whose disk is short of room.
//!
//! It takes a snapshot whenever that frees a segment. Its log begins no segment meanwhile: a
//! follower that catches up would fill the snapshot's room, and could never start again. The room
//! is tried anew after each snapshot, so the shortage ends by itself.
//!
//! Not here: the file that tries the room ([`super::reserve`]).

use super::Running;
use super::reserve::Room;
use crate::applier::StateMachine;
use crate::store::wal::Wal;
use crate::types::LogIndex;

impl<S: StateMachine> Running<S> {
    /// Plans the room for the next snapshot. If the disk is short of room, plans the snapshot that
    /// frees the next segment.
    #[inline]
    pub(super) fn plan_for_room(&mut self, store: &Wal) {
        let snapshots = &mut self.snapshots;
        snapshots.follow_log(self.core.log(), store);
        if snapshots.room() == Room::Short && !snapshots.is_taking() && !snapshots.is_trying_room()
        {
            snapshots.schedule.free_a_segment(store);
        }
    }

    /// Returns whether a snapshot up to `last` should leave the purge to the next snapshot. A start
    /// knows no commits yet, so its first snapshot may free next to nothing. The record of that
    /// purge could take the last room for a segment.
    pub(super) fn purges_later(&self, store: &Wal, last: LogIndex) -> bool {
        let is_waiting = self.snapshots.room() == Room::Short
            && self.core.leader().is_none()
            && !self.core.log().is_damaged();
        is_waiting && store.segments_up_to(last) <= 1 && store.segment_end_after(last).is_some()
    }

    /// Returns whether the log must wait before it begins a segment. It waits only for work that
    /// needs no further write of the log.
    pub(super) fn holds_rotation(&self) -> bool {
        match self.snapshots.room() {
            Room::Enough => false,
            Room::Unknown => self.snapshots.is_trying_room(),
            Room::Short => self.snapshots.is_trying_room() || self.awaits_snapshot(),
        }
    }

    fn awaits_snapshot(&self) -> bool {
        let Self { core, snapshots, seat, .. } = self;
        let reachable = if core.log().is_damaged() || core.lacks_state() {
            seat.applied()
        } else {
            core.commit_index()
        };
        // A snapshot beyond the durable log frees all segments. A leader may take one after the
        // other, because others commit for it.
        let frees_more = core.snapshot().index <= core.durable_log().index;
        frees_more && (snapshots.is_taking() || snapshots.schedule.is_due(reachable))
    }
}
