//! A leader's knowledge about one follower's log, and the next entries to send.
//!
//! ```text
//!             Appended                     proposals stream out,
//!   Probe ---------------> Replicate  <--- acknowledgements come in
//!   | ^   one append at        |
//!   | |   a time               |
//!   | +------ Rejected, or a heartbeat's answer shows a gap
//!   |
//!   +-- Rejected at the head of the log --> Snapshot ---- Appended ---> Replicate
//! ```
//!
//! A restart of replication opens a new *session*. Rejections and gaps that are reported in older sessions are ignored,
//! so that a broken pipeline restarts replication only once (the follower's side: [`super::role::Gap`]).
//! Not here: the limits on appends under way ([`super::inflight`]). Read next: [`super::replication`].

use super::inflight::{Inflight, Room, Sent};
use crate::limit::Limit;
use crate::message::SnapshotPart;
use crate::types::{LocalTime, LogId, LogIndex};

/// A follower's replication state. `matched < next` always.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Highest index up to which the follower's log is known to be equal and durable.
    pub matched: LogIndex,
    /// Index of the next entry to send.
    pub next: LogIndex,
    /// Last index that an append of this leadership has covered. The follower can acknowledge no more.
    pub covered: LogIndex,
    /// Number of the replication session.
    pub session: u32,
    /// Highest round that it acknowledged.
    pub round_acked: u64,
    /// The time of that acknowledgement, or of the beginning of the leadership. Repeated answers do not change it.
    pub heard_at: LocalTime,
    /// The limits that delay this follower now: one holds appends back, the other cuts them short.
    pub bound: [Option<Limit>; 2],
    mode: Mode,
    /// Round and `next` of the oldest heartbeat that is not answered yet. An answer to it or to a later one shows
    /// whether everything that was sent before it has arrived.
    checkpoint: Option<(u64, LogIndex)>,
    /// The entries that it lacked at the last purge, while it [catches up](Self::catches_up).
    lag: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Mode {
    /// The point of agreement is unknown.
    Probe {
        /// The append under way.
        waiting: Option<Sent>,
    },
    /// Entries stream out.
    Replicate { inflight: Inflight },
    /// The log no longer has the entries that the follower needs.
    Snapshot(Shipment),
}

/// A snapshot on its way to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Shipment {
    last: LogId,
    /// The offset up to which the follower has answered.
    offset: u64,
    /// The offset of the next part to read. The parts before it are under way.
    next: u64,
    /// The length of the file, once a part was read.
    file_bytes: u64,
    /// The length of the longest part.
    part_bytes: u64,
    /// The most bytes under way, unless a single part is longer. The follower tells it. Older releases take one part at a time.
    room_bytes: u64,
    is_reading: bool,
    /// The number of heartbeats that were answered since the last news of a part.
    heartbeats: u32,
    /// The number of answered heartbeats after which the parts under way count as lost. It doubles with each loss, because a part
    /// takes long on a slow link.
    patience: u32,
    /// The answers to heartbeats that may still come without a new request for this snapshot; 0 if the follower did not ask for it.
    asked_for: u32,
    /// The highest offset that the follower has reached.
    furthest: u64,
    /// The losses of parts since it reached that offset.
    losses: u32,
    /// How often it has begun anew since then.
    restarts: u32,
    /// The heartbeats that it has answered since then, while parts were under way.
    waited: u32,
    /// The time of the last heartbeat that counts.
    counted_at: LocalTime,
}

impl Shipment {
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
            patience: PATIENCE.0,
            asked_for: 0,
            furthest: 0,
            losses: 0,
            restarts: 0,
            waited: 0,
            counted_at: LocalTime(0),
        }
    }

    /// Returns whether the next part may be read. One part may be under way in any case.
    const fn may_read(&self) -> bool {
        let under_way = self.next - self.offset;
        let fits = self.next < self.file_bytes && under_way + self.part_bytes <= self.room_bytes;
        !self.is_reading && (under_way == 0 || fits)
    }

    /// Goes on at an offset. What is under way counts no more.
    const fn go_to(&mut self, offset: u64) {
        (self.offset, self.next, self.is_reading, self.heartbeats) = (offset, offset, false, 0);
    }
}

/// The first value of [`Shipment::patience`], and the last.
const PATIENCE: (u32, u32) = (4, 1_024);

/// A repair ends after so many losses without an advance, because the follower gets no entries meanwhile. It then asks again.
/// [`Shipment::patience`] reaches its last value before.
const REPAIR_LOSSES_MAX: u32 = 10;

/// A follower that begins anew so often without an advance cannot store the snapshot. The leader keeps no entries for it any more,
/// and a repair ends. Losses do not count here, because a slow disk causes them too.
const RESTARTS_MAX: u32 = 10;

/// The same holds after so many heartbeats without an advance, which are minutes. A follower never begins anew if its disk hangs,
/// or if it cannot store a snapshot of a single part.
const WAITED_MAX: u32 = 4 * PATIENCE.1;

impl Progress {
    /// The progress of a follower about which nothing is known. `next` follows the end of the leader's log.
    #[must_use]
    pub const fn new(next: LogIndex) -> Self {
        Self {
            matched: LogIndex(0),
            next,
            covered: LogIndex(0),
            session: 1,
            round_acked: 0,
            heard_at: LocalTime(0),
            bound: [None; 2],
            mode: Mode::Probe { waiting: None },
            checkpoint: None,
            lag: None,
        }
    }

    /// Sets the time at which the follower was last heard.
    #[must_use]
    pub const fn heard(mut self, now: LocalTime) -> Self {
        self.heard_at = now;
        self
    }

    /// True if an append may be sent now. A probe may be empty; an append of a stream may not.
    #[must_use]
    pub fn may_send(&self, last: LogIndex, room: Room) -> bool {
        match &self.mode {
            Mode::Probe { waiting } => waiting.is_none(),
            Mode::Replicate { inflight } => self.next <= last && inflight.bound_by(room).is_none(),
            Mode::Snapshot(_) => false,
        }
    }

    /// The last entry of the snapshot that is on its way to the follower, if there is one.
    #[must_use]
    pub fn snapshot(&self) -> Option<LogId> {
        self.shipment().map(|(last, _)| last)
    }

    /// The last entry of the snapshot that is on its way to the follower, and the bytes that have arrived.
    #[must_use]
    pub const fn shipment(&self) -> Option<(LogId, u64)> {
        if let Mode::Snapshot(shipment) = &self.mode { Some((shipment.last, shipment.offset)) } else { None }
    }

    /// Begins to feed the follower a snapshot, in a new session.
    pub fn feed_snapshot(&mut self, last: LogId) {
        self.probe_behind(last.index);
        self.covered = self.covered.max(last.index);
        (self.mode, self.lag) = (Mode::Snapshot(Shipment::new(last)), None);
    }

    /// Begins to feed a snapshot to a follower that asks for it, because it has lost its state or a payload.
    pub(super) fn begin_repair(&mut self, last: LogId) {
        self.feed_snapshot(last);
        self.mode = Mode::Snapshot(Shipment { asked_for: PATIENCE.0, ..Shipment::new(last) });
    }

    /// Notes that the follower still asks for the snapshot that repairs it.
    pub(super) const fn asks_again(&mut self) {
        if let Mode::Snapshot(Shipment { asked_for: asked_for @ 1.., .. }) = &mut self.mode {
            *asked_for = PATIENCE.0;
        }
    }

    /// Counts an answer to a heartbeat, and returns whether a repair goes on. Such a follower has all entries that the snapshot
    /// covers, so its answer would end the transfer. That is right once it asks no more, or the snapshot cannot be read.
    #[inline]
    pub(super) const fn goes_on_with_repair(&mut self) -> bool {
        let Mode::Snapshot(Shipment { asked_for: asked_for @ 1.., .. }) = &mut self.mode else { return false };
        *asked_for -= 1;
        true
    }

    /// Returns whether the follower has got no further with a snapshot for long.
    #[must_use]
    pub const fn is_stuck(&self) -> bool {
        matches!(self.mode, Mode::Snapshot(Shipment { restarts: RESTARTS_MAX.., .. } | Shipment { waited: WAITED_MAX.., .. }))
    }

    /// Returns whether the follower has got a snapshot, and has gained on the log ever since.
    #[must_use]
    pub const fn catches_up(&self) -> bool {
        self.lag.is_some()
    }

    /// Notes a purge up to `through` in a log that ends at `last`. A follower that has just got a snapshot is furthest behind. It
    /// would need one snapshot after the other if its entries were purged, so they stay as long as its lag shrinks.
    pub(super) fn compare_lag(&mut self, through: LogIndex, last: LogIndex) {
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

    /// Notes how many bytes of a snapshot may be under way to the follower.
    pub fn has_room(&mut self, last: LogId, bytes: u64) {
        if let Mode::Snapshot(shipment) = &mut self.mode
            && shipment.last == last
        {
            shipment.room_bytes = bytes;
            // The first part has arrived. If it was sent again, the follower's disk was the cause, and no slow link.
            shipment.patience = (shipment.patience / 2).max(PATIENCE.0);
        }
    }

    /// Notes that a part was read. False if it is not the one that the follower needs now.
    pub fn part_leaves(&mut self, part: &SnapshotPart) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return false };
        let is_wanted = shipment.is_reading && (shipment.last, shipment.next) == (part.last, part.offset);
        if is_wanted {
            (shipment.next, shipment.file_bytes) = (part.end(), part.file_bytes);
            shipment.part_bytes = shipment.part_bytes.max(part.bytes.len() as u64);
            (shipment.is_reading, shipment.heartbeats) = (false, 0);
            self.checkpoint = None;
        }
        is_wanted
    }

    /// Notes that the follower wants the part at an offset. False if it is no news.
    pub fn part_arrived(&mut self, offset: u64) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return false };
        if shipment.offset == offset {
            return false;
        }
        if (shipment.offset..=shipment.next).contains(&offset) {
            (shipment.offset, shipment.heartbeats) = (offset, 0);
        } else {
            // The follower was restarted, could not write a part, or has more parts from an earlier attempt.
            shipment.restarts = shipment.restarts.saturating_add(u32::from(offset == 0));
            if shipment.restarts >= RESTARTS_MAX {
                shipment.asked_for = 0;
            }
            shipment.go_to(offset);
        }
        shipment.patience = PATIENCE.0;
        if offset > shipment.furthest {
            (shipment.furthest, shipment.losses, shipment.restarts, shipment.waited) = (offset, 0, 0, 0);
        }
        true
    }

    /// The appends of the stream that are under way; `None` while the point of agreement is unknown.
    #[must_use]
    pub const fn inflight(&self) -> Option<&Inflight> {
        match &self.mode {
            Mode::Probe { .. } | Mode::Snapshot(_) => None,
            Mode::Replicate { inflight } => Some(inflight),
        }
    }

    /// The limit that holds back entries that could be streamed, if any.
    #[must_use]
    pub fn held_back_by(&self, last: LogIndex, room: Room) -> Option<Limit> {
        match &self.mode {
            Mode::Replicate { inflight } if self.next <= last => inflight.bound_by(room),
            _ => None,
        }
    }

    /// Notes that an append has left.
    pub fn sent(&mut self, sent: Sent) {
        self.covered = self.covered.max(sent.end);
        match &mut self.mode {
            Mode::Probe { waiting } => {
                *waiting = Some(sent);
                // Only heartbeats that are sent after the probe can show that it was lost.
                self.checkpoint = None;
            }
            Mode::Replicate { inflight } => {
                inflight.push(sent);
                self.next = sent.end.next();
            }
            Mode::Snapshot(_) => unreachable!("no append is sent beside a snapshot"),
        }
    }

    /// Notes an acknowledgement. Late and repeated ones change nothing.
    pub fn appended(&mut self, matched: LogIndex) {
        let agrees = matched >= self.next.prev();
        self.matched = self.matched.max(matched);
        self.next = self.next.max(self.matched.next());
        match &mut self.mode {
            Mode::Probe { waiting } if agrees => {
                // The answer to a heartbeat can overtake that to the probe. The probe's entries are then still under way.
                let mut inflight = Inflight::default();
                if let Some(probe) = waiting.take().filter(|probe| probe.end > matched) {
                    inflight.push(probe);
                    self.next = probe.end.next();
                }
                self.mode = Mode::Replicate { inflight };
            }
            Mode::Snapshot(shipment) if matched >= shipment.last.index => {
                (self.mode, self.lag) = (Mode::Replicate { inflight: Inflight::default() }, Some(u64::MAX));
            }
            Mode::Probe { .. } | Mode::Snapshot(_) => {}
            Mode::Replicate { inflight } => inflight.acknowledge(matched),
        }
    }

    /// True if a rejection of `prev` is news in this session.
    #[must_use]
    pub fn rejection_is_news(&self, prev: LogIndex) -> bool {
        match self.mode {
            Mode::Probe { .. } => prev == self.next.prev(),
            Mode::Replicate { .. } => prev > self.matched && prev < self.next,
            Mode::Snapshot(_) => false,
        }
    }

    /// Restarts replication, one append at a time, after the last entry that may agree.
    pub fn probe_behind(&mut self, agreed_at_most: LogIndex) {
        self.next = agreed_at_most.max(self.matched).next();
        self.session = self.session.wrapping_add(1);
        self.mode = Mode::Probe { waiting: None };
        self.checkpoint = None;
    }

    /// Notes that a heartbeat of this round was sent. If an earlier one is not answered yet, that one stays the
    /// checkpoint. On a slow link or with many reads, answers take longer than the interval between rounds. The latest
    /// heartbeat is then never the one that is answered.
    pub const fn heartbeat_sent(&mut self, round: u64) {
        if self.checkpoint.is_none() {
            self.checkpoint = Some((round, self.next));
        }
    }

    /// Returns whether a heartbeat that leaves now may show a loss. For a snapshot, only one in each interval does: its patience is
    /// counted in heartbeats, and reads cause hundreds more.
    pub(super) const fn counts_heartbeat(&mut self, now: LocalTime, interval_ns: u64) -> bool {
        let Mode::Snapshot(shipment) = &mut self.mode else { return true };
        let is_due = !shipment.counted_at.is_within_ns(interval_ns, now);
        if is_due {
            shipment.counted_at = now;
        }
        is_due
    }

    /// Lets the heartbeat of a round show no loss.
    pub(super) fn heartbeat_overtakes(&mut self, round: u64) {
        self.checkpoint.take_if(|(since, _)| *since == round);
    }

    /// Notes the answer to a heartbeat. True if appends were lost and replication restarts.
    pub fn heartbeat_answered(&mut self, round: u64, tail: LogIndex) -> bool {
        let Some((_, sent_before)) = self.checkpoint.take_if(|(since, _)| round >= *since) else {
            return false;
        };
        match &mut self.mode {
            Mode::Snapshot(shipment) => {
                if shipment.next == shipment.offset {
                    return false; // The part is still being read.
                }
                shipment.heartbeats += 1;
                shipment.waited = shipment.waited.saturating_add(1);
                let lost = shipment.heartbeats >= shipment.patience;
                if lost {
                    shipment.go_to(shipment.offset);
                    shipment.patience = (2 * shipment.patience).min(PATIENCE.1);
                    shipment.losses = shipment.losses.saturating_add(1);
                    if shipment.losses >= REPAIR_LOSSES_MAX {
                        shipment.asked_for = 0;
                    }
                }
                lost
            }
            Mode::Probe { waiting } => {
                let lost = waiting.is_some();
                self.mode = Mode::Probe { waiting: None };
                lost
            }
            Mode::Replicate { .. } => {
                // All that was sent before the heartbeat should have arrived before it.
                let lost = tail.next() < sent_before && tail.next() < self.next && self.matched < sent_before.prev();
                if lost {
                    self.probe_behind(tail);
                }
                lost
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn up_to(end: u64) -> Sent {
        Sent { end: LogIndex(end), bytes: 8 }
    }

    const fn room(appends_max: u32) -> Room {
        Room { appends_max, bytes_max: 1_000 }
    }

    #[test]
    fn a_repair_ends_if_the_follower_asks_no_more_or_the_snapshot_cannot_be_read() {
        let (mut progress, last) = (replicating(), LogId::new(1, 3));
        progress.begin_repair(last);
        for _ in 0..20 {
            assert!(progress.goes_on_with_repair());
            progress.asks_again();
        }
        let mut unreadable = progress.clone();
        assert_eq!((0..20).filter(|_| progress.goes_on_with_repair()).count(), 4);
        unreadable.feed_snapshot(last);
        unreadable.asks_again();
        assert!(!unreadable.goes_on_with_repair());
    }

    #[test]
    fn a_follower_is_stuck_if_it_answers_only_heartbeats_for_long() {
        let (mut progress, last) = (replicating(), LogId::new(1, 30));
        progress.feed_snapshot(last);
        for round in 0..WAITED_MAX {
            assert!(!progress.is_stuck());
            if let Some((last, offset)) = progress.take_wanted_part() {
                assert!(progress.part_leaves(&SnapshotPart { last, offset, file_bytes: 20, bytes: vec![0; 9].into() }));
            }
            progress.heartbeat_sent(round.into());
            progress.heartbeat_answered(round.into(), LogIndex(0));
        }
        assert!(progress.is_stuck() && progress.part_arrived(9) && !progress.is_stuck());
    }

    /// The follower's disk may have room for entries, and none for a snapshot.
    #[test]
    fn a_repair_ends_if_it_gets_no_further() {
        for (advances, goes_on) in [(true, true), (false, false)] {
            let (mut progress, last) = (replicating(), LogId::new(1, 3));
            progress.begin_repair(last);
            for round in 0..200 {
                if let Some((_, offset)) = progress.take_wanted_part() {
                    progress.part_leaves(&SnapshotPart { last, file_bytes: 999, offset, bytes: vec![0].into() });
                }
                progress.heartbeat_sent(round);
                if progress.heartbeat_answered(round, LogIndex(5)) {
                    let (_, offset) = progress.shipment().expect("it is under way");
                    progress.part_arrived(if advances { offset + 1 } else { 1 - offset });
                }
                progress.asks_again();
            }
            assert_eq!(progress.goes_on_with_repair(), goes_on);
        }
    }

    fn replicating() -> Progress {
        let mut progress = Progress::new(LogIndex(5));
        progress.sent(up_to(5));
        progress.appended(LogIndex(5));
        progress
    }

    #[test]
    fn a_probe_is_alone_until_it_is_answered() {
        let mut progress = Progress::new(LogIndex(5));
        assert!(progress.may_send(LogIndex(4), room(8)), "an empty probe is fine");
        progress.sent(up_to(4));
        assert!(!progress.may_send(LogIndex(9), room(8)));
        progress.appended(LogIndex(4));
        assert_eq!((progress.matched, progress.next), (LogIndex(4), LogIndex(5)));
        assert!(progress.may_send(LogIndex(9), room(8)));
    }

    #[test]
    fn an_answer_from_before_the_probe_ends_it_only_where_it_agrees() {
        let mut progress = Progress::new(LogIndex(5));
        progress.sent(up_to(6));
        progress.appended(LogIndex(3));
        assert_eq!((progress.matched, progress.next), (LogIndex(3), LogIndex(5)));
        assert!(!progress.may_send(LogIndex(9), room(8)), "the probe still asks about 4");
        progress.appended(LogIndex(4));
        assert_eq!((progress.matched, progress.next), (LogIndex(4), LogIndex(7)), "5 and 6 are under way");
        assert!(!progress.may_send(LogIndex(9), room(1)));
        progress.appended(LogIndex(6));
        assert!(progress.may_send(LogIndex(9), room(1)));
    }

    #[test]
    fn the_pipeline_is_bounded_and_late_answers_never_lower_it() {
        let mut progress = replicating();
        progress.sent(up_to(6));
        progress.sent(up_to(7));
        assert!(!progress.may_send(LogIndex(9), room(2)));
        progress.appended(LogIndex(7));
        progress.appended(LogIndex(6));
        assert_eq!((progress.matched, progress.next), (LogIndex(7), LogIndex(8)));
        assert!(progress.may_send(LogIndex(9), room(2)));
    }

    #[test]
    fn a_broken_pipeline_is_rejected_once() {
        let mut progress = replicating();
        progress.sent(up_to(9));
        assert!(progress.rejection_is_news(LogIndex(7)));
        let session = progress.session;
        progress.probe_behind(LogIndex(6));
        assert_eq!((progress.next, progress.session), (LogIndex(7), session + 1));
        assert!(!progress.rejection_is_news(LogIndex(8)), "another rejection of the old pipeline");
        progress.probe_behind(LogIndex(0));
        assert_eq!(progress.next, LogIndex(6), "never below what is known to match");
    }

    #[test]
    fn a_rejection_is_news_only_for_entries_that_are_in_doubt() {
        let news = |progress: &Progress| (0..12).filter(|prev| progress.rejection_is_news(LogIndex(*prev))).collect::<Vec<_>>();
        assert_eq!(news(&Progress::new(LogIndex(5))), [4], "a probe asks about one entry");
        assert!(news(&feeding(300)).is_empty(), "a snapshot asks about none");
        let mut progress = replicating();
        assert!(news(&progress).is_empty(), "everything is acknowledged");
        progress.sent(up_to(8));
        assert_eq!(news(&progress), [6, 7, 8]);
    }

    /// Takes the next part to read, and sends it. The file has 10 parts of 100 bytes. Returns its offset.
    fn send_part(progress: &mut Progress) -> Option<u64> {
        let (last, offset) = progress.take_wanted_part()?;
        let bytes = vec![0; 100].into();
        assert!(progress.part_leaves(&SnapshotPart { last, file_bytes: 1_000, offset, bytes }));
        Some(offset)
    }

    fn feeding(room_bytes: u64) -> Progress {
        let (mut progress, last) = (Progress::new(LogIndex(5)), LogId::new(1, 4));
        progress.feed_snapshot(last);
        progress.has_room(last, room_bytes);
        progress
    }

    #[test]
    fn as_many_parts_are_under_way_as_the_follower_has_room_for() {
        for (room_bytes, parts) in [(0, 1), (99, 1), (300, 3), (399, 3), (5_000, 10)] {
            let mut progress = feeding(room_bytes);
            assert_eq!(std::iter::from_fn(|| send_part(&mut progress)).count(), parts, "{room_bytes} bytes");
            assert!(progress.part_arrived(100) && !progress.part_arrived(100));
            assert_eq!(send_part(&mut progress), (parts < 10).then_some(100 * parts as u64));
        }
    }

    #[test]
    fn lost_parts_are_sent_again_from_the_last_answer_on() {
        let mut progress = feeding(300);
        while send_part(&mut progress).is_some() {}
        assert!(progress.part_arrived(100));
        for round in 1..=4 {
            progress.heartbeat_sent(round);
            assert_eq!(progress.heartbeat_answered(round, LogIndex(0)), round == 4);
        }
        assert_eq!(send_part(&mut progress), Some(100));
    }

    /// It may have lost its last parts, or have more of them from an earlier leader.
    #[test]
    fn a_follower_says_where_it_goes_on() {
        let mut progress = feeding(300);
        while send_part(&mut progress).is_some() {}
        for offset in [700, 200, 0] {
            assert!(progress.part_arrived(offset));
            assert_eq!(send_part(&mut progress), Some(offset));
        }
        let reading = progress.take_wanted_part().expect("there is room");
        assert!(progress.part_arrived(500));
        let part = SnapshotPart { last: reading.0, file_bytes: 1_000, offset: reading.1, bytes: vec![0; 100].into() };
        assert!(!progress.part_leaves(&part), "it is not wanted any more");
        assert_eq!(progress.take_wanted_part(), Some((reading.0, 500)));
    }

    #[test]
    fn a_heartbeat_behind_a_lost_append_shows_the_gap() {
        let mut progress = replicating();
        progress.sent(up_to(7));
        progress.heartbeat_sent(3);
        assert!(!progress.heartbeat_answered(2, LogIndex(5)), "of an earlier round");
        assert!(progress.heartbeat_answered(3, LogIndex(5)));
        assert_eq!(progress.next, LogIndex(6));
        let mut slow = replicating();
        slow.sent(up_to(7));
        for round in 3..6 {
            slow.heartbeat_sent(round);
        }
        assert!(slow.heartbeat_answered(3, LogIndex(5)), "newer rounds do not hide it");
        let mut arrived = replicating();
        arrived.sent(up_to(7));
        arrived.heartbeat_sent(3);
        arrived.sent(up_to(9));
        assert!(!arrived.heartbeat_answered(3, LogIndex(7)), "what left behind the heartbeat may still travel");
    }
}
