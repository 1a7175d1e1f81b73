//! A snapshot on its way to one follower: the parts in flight, their losses, and the follower's
//! catching up afterwards.
//!
//! Not here: the messages of a transfer ([`crate::core::snapshots`]), and the stream of appends
//! ([`super`]).

use super::{Mode, Progress};
use crate::message::SnapshotPart;
use crate::types::{LocalTime, LogId, LogIndex};

/// A snapshot on its way to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SnapshotTransfer {
    pub(super) last: LogId,
    /// The offset up to which the follower has answered.
    offset: u64,
    /// The offset of the next part to read. The parts before it are in flight.
    next: u64,
    /// The length of the file, once a part was read.
    file_bytes: u64,
    /// The length of the longest part.
    part_bytes: u64,
    /// The maximum number of bytes in flight, unless a single part is longer. The follower reports
    /// it. Older releases take one part at a time. It is halved with each loss, because the link
    /// may have no room for this many parts.
    room_bytes: u64,
    is_reading: bool,
    /// The number of heartbeats that were answered since a part last made progress.
    heartbeats: u32,
    /// The number of answered heartbeats after which the parts in flight count as lost. It doubles
    /// with each loss, because a part takes long on a slow link. For the same reason, it begins at
    /// twice the number that the part before has taken.
    resend_after: u32,
    /// True if the follower has asked for a snapshot. The log may have all entries that it lacks.
    is_repair: bool,
    /// The answers to heartbeats that may still come without a new request for this snapshot; 0 if
    /// the follower did not ask for it.
    asked_for: u32,
    /// The highest offset that the follower has reached.
    furthest: u64,
    /// The losses of parts since it reached that offset.
    losses: u32,
    /// How often it has begun anew since then.
    restarts: u32,
    /// The heartbeats that it has answered since then, while parts were in flight.
    waited: u32,
    /// The time of the last heartbeat that counts.
    counted_at: LocalTime,
}

impl SnapshotTransfer {
    const fn new(last: LogId) -> Self {
        Self {
            last,
            offset: 0,
            next: 0,
            file_bytes: u64::MAX,
            part_bytes: 0,
            room_bytes: 0,
            is_reading: false,
            heartbeats: 0,
            resend_after: TIMEOUT.0,
            is_repair: false,
            asked_for: 0,
            furthest: 0,
            losses: 0,
            restarts: 0,
            waited: 0,
            counted_at: LocalTime(0),
        }
    }

    /// Returns whether the next part may be read. One part may be in flight in any case.
    const fn may_read(&self) -> bool {
        let in_flight = self.next - self.offset;
        let fits = self.next < self.file_bytes && in_flight + self.part_bytes <= self.room_bytes;
        !self.is_reading && (in_flight == 0 || fits)
    }

    /// Counts the answer to a heartbeat. True if the parts in flight count as lost now.
    pub(super) fn heartbeat_answered(&mut self) -> bool {
        if self.next == self.offset {
            return false; // The part is still being read.
        }
        self.heartbeats += 1;
        self.waited = self.waited.saturating_add(1);
        let lost = self.heartbeats >= self.resend_after;
        if lost {
            self.go_to(self.offset);
            self.resend_after = (2 * self.resend_after).min(TIMEOUT.1);
            self.room_bytes /= 2;
            self.losses = self.losses.saturating_add(1);
            if self.losses >= REPAIR_LOSSES_MAX {
                self.asked_for = 0;
            }
        }
        lost
    }

    /// Continues at an offset. Messages in flight no longer count.
    const fn go_to(&mut self, offset: u64) {
        (self.offset, self.next, self.is_reading, self.heartbeats) = (offset, offset, false, 0);
    }
}

/// The first value of [`SnapshotTransfer::resend_after`], and the last.
const TIMEOUT: (u32, u32) = (4, 1_024);

/// The longest timeout that a slow part teaches. It may have been slow because of a fault that is
/// over, and the next loss must be noticed.
const LEARNED_TIMEOUT_MAX: u32 = 128;

/// A repair ends after this many losses without an advance, because the follower gets no entries
/// meanwhile. It then asks again. [`SnapshotTransfer::resend_after`] reaches its last value before.
const REPAIR_LOSSES_MAX: u32 = 10;

/// A follower that begins anew so often without an advance cannot store the snapshot. The leader
/// keeps no entries for it any more, and a repair ends. Losses do not count here, because a slow
/// disk causes them too.
const RESTARTS_MAX: u32 = 10;

/// The same holds after this many heartbeats without an advance, which are minutes. A follower
/// never begins anew if its disk hangs, or if it cannot store a snapshot of a single part.
pub(super) const WAITED_MAX: u32 = 4 * TIMEOUT.1;

impl Progress {
    /// The last entry of the snapshot that is on its way to the follower, if there is one.
    #[must_use]
    pub fn snapshot(&self) -> Option<LogId> {
        self.shipment().map(|(last, _)| last)
    }

    /// The last entry of the snapshot that is on its way to the follower, and the bytes that have
    /// arrived.
    #[must_use]
    pub const fn shipment(&self) -> Option<(LogId, u64)> {
        if let Mode::Snapshot(shipment) = &self.mode {
            Some((shipment.last, shipment.offset))
        } else {
            None
        }
    }

    /// Begins to send the follower a snapshot, in a new session.
    pub fn feed_snapshot(&mut self, last: LogId) {
        let is_repair =
            matches!(self.mode, Mode::Snapshot(SnapshotTransfer { is_repair: true, .. }));
        self.probe_behind(last.index);
        self.covered = self.covered.max(last.index);
        (self.mode, self.lag) =
            (Mode::Snapshot(SnapshotTransfer { is_repair, ..SnapshotTransfer::new(last) }), None);
    }

    /// Begins to send a snapshot to a follower that asks for it, because it has lost its state or a
    /// payload.
    pub(in crate::core) fn begin_repair(&mut self, last: LogId) {
        self.feed_snapshot(last);
        self.mode = Mode::Snapshot(SnapshotTransfer {
            is_repair: true,
            asked_for: TIMEOUT.0,
            ..SnapshotTransfer::new(last)
        });
    }

    /// Notes that the follower still asks for the snapshot that repairs it.
    pub(in crate::core) const fn asks_again(&mut self) {
        if let Mode::Snapshot(SnapshotTransfer { asked_for: asked_for @ 1.., .. }) = &mut self.mode
        {
            *asked_for = TIMEOUT.0;
        }
    }

    /// Counts an answer to a heartbeat, and returns whether a repair continues. Such a follower has
    /// all entries that the snapshot covers, so its answer would end the transfer. That is right
    /// once it asks no more, or the snapshot cannot be read.
    #[inline]
    pub(in crate::core) const fn continues_repair(&mut self) -> bool {
        let Mode::Snapshot(SnapshotTransfer { asked_for: asked_for @ 1.., .. }) = &mut self.mode
        else {
            return false;
        };
        *asked_for -= 1;
        true
    }

    /// Goes back to appends if a repair is over. The follower's answers do not end it if its log
    /// ends before the snapshot.
    #[inline]
    pub(in crate::core) fn end_repair_if_over(&mut self) {
        if let Mode::Snapshot(SnapshotTransfer { last, is_repair: true, asked_for: 0, .. }) =
            self.mode
        {
            self.probe_behind(last.index);
        }
    }

    /// Returns whether the follower has got no further with a snapshot for long.
    #[must_use]
    pub const fn is_stuck(&self) -> bool {
        matches!(
            self.mode,
            Mode::Snapshot(
                SnapshotTransfer { restarts: RESTARTS_MAX.., .. }
                    | SnapshotTransfer { waited: WAITED_MAX.., .. }
            )
        )
    }

    pub(in crate::core) const fn ignores_snapshot(&self) -> bool {
        matches!(
            self.mode,
            Mode::Snapshot(SnapshotTransfer { furthest: 0, room_bytes: 0, losses: 2.., .. })
        )
    }

    /// Returns whether the follower has got a snapshot, and has gained on the log ever since.
    #[must_use]
    pub const fn catches_up(&self) -> bool {
        self.lag.is_some()
    }

    /// Notes a purge up to `through` in a log that ends at `last`. A follower that has just got a
    /// snapshot is furthest behind. It would need one snapshot after the other if its entries were
    /// purged, so they stay as long as its lag shrinks.
    pub(in crate::core) fn compare_lag(&mut self, through: LogIndex, last: LogIndex) {
        let lag = last.0.saturating_sub(self.matched.0);
        self.lag = self.lag.filter(|before| lag < *before && self.matched < through).map(|_| lag);
    }

    /// Takes the next part of the snapshot that must be read, if there is one.
    pub fn take_wanted_part(&mut self) -> Option<(LogId, u64)> {
        let Mode::Snapshot(shipment) = &mut self.mode else { return None };
        if !shipment.may_read() {
            return None;
        }
        shipment.is_reading = true;
        Some((shipment.last, shipment.next))
    }

    /// Notes how many bytes of a snapshot may be in flight to the follower.
    pub fn has_room(&mut self, last: LogId, bytes: u64) {
        if let Mode::Snapshot(shipment) = &mut self.mode
            && shipment.last == last
            && shipment.offset == 0
        {
            shipment.room_bytes = bytes;
            // The first part has arrived. If it was sent again, the follower's disk was the cause,
            // and no slow link.
            shipment.resend_after = (shipment.resend_after / 2).max(TIMEOUT.0);
        }
    }

    /// Notes that a part was read. False if it is not the one that the follower needs now.
    pub fn part_leaves(&mut self, part: &SnapshotPart) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return false };
        let is_wanted =
            shipment.is_reading && (shipment.last, shipment.next) == (part.last, part.offset);
        if is_wanted {
            (shipment.next, shipment.file_bytes) = (part.end(), part.file_bytes);
            shipment.part_bytes = shipment.part_bytes.max(part.bytes.len() as u64);
            (shipment.is_reading, shipment.heartbeats) = (false, 0);
            self.checkpoint = None;
        }
        is_wanted
    }

    /// Notes that the follower wants the part at an offset. Returns false if that was known.
    pub fn part_arrived(&mut self, offset: u64) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return false };
        if shipment.offset == offset {
            return false;
        }

        if (shipment.offset..=shipment.next).contains(&offset) {
            (shipment.offset, shipment.heartbeats) = (offset, 0);
        } else {
            // The follower was restarted, could not write a part, or has more parts from an earlier
            // attempt.
            shipment.restarts = shipment.restarts.saturating_add(u32::from(offset == 0));
            if shipment.restarts >= RESTARTS_MAX {
                shipment.asked_for = 0;
            }
            shipment.go_to(offset);
        }

        shipment.resend_after = TIMEOUT.0;
        if offset > shipment.furthest {
            shipment.resend_after =
                shipment.waited.saturating_mul(2).clamp(TIMEOUT.0, LEARNED_TIMEOUT_MAX);
            (shipment.furthest, shipment.losses, shipment.restarts, shipment.waited) =
                (offset, 0, 0, 0);
        }
        true
    }

    /// Returns whether a heartbeat that leaves now may show a loss. For a snapshot, only one in
    /// each interval does: its timeout is counted in heartbeats, and reads cause hundreds more.
    pub(in crate::core) const fn counts_heartbeat(
        &mut self,
        now: LocalTime,
        interval_ns: u64,
    ) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return true };
        let is_due = !shipment.counted_at.is_within_ns(interval_ns, now);
        if is_due {
            shipment.counted_at = now;
        }
        is_due
    }
}
