//! A leader's knowledge about one follower's log, and the next entries to send.
//!
//! ```text
//!             Appended                     proposals stream out,
//!   Probe ---------------> Replicate  <--- acknowledgements come in
//!   | ^   one append at        |
//!   | |   a time               |
//!   | +------ Rejected, or a heartbeat's answer lacks acknowledged entries
//!   |
//!   +-- Rejected at the head of the log --> Snapshot ---- Appended ---> Replicate
//! ```
//!
//! A restart of replication opens a new *session*. Rejections and gaps that are reported in older
//! sessions are ignored, so that a broken pipeline restarts replication only once (the follower's
//! side: [`super::role::Gap`]).
//!
//! In a busy stream, one or two new entries wait for the next one, or until most of the earlier
//! ones are acknowledged. They then share an append and its answer.
//!
//! A heartbeat's answer may lack entries that were sent before it. They are lost, or they wait on a
//! narrow link, and the heartbeat has overtaken them. So the leader does not repeat them. It sends
//! a *check*: an append without entries, which travels after them. The follower rejects it only if
//! they are lost.
//!
//! A follower's disk may lose entries that it has acknowledged. If a heartbeat's answer lacks such
//! entries, the leader probes at `matched`. Only a rejection of that probe proves the loss, because
//! a follower that has restarted may report less than it has.
//!
//! Not here: the limits on appends in flight ([`super::inflight`]). Read next:
//! [`super::replication`].

mod snapshot_transfer;

use self::snapshot_transfer::SnapshotTransfer;
use super::inflight::{Inflight, Room, Sent};
use crate::limit::Limit;
use crate::types::{LocalTime, LogIndex};

/// The maximum number of entries that wait for company.
const HELD_MAX: u64 = 2;

/// Entries are held for batching while those in flight outnumber them by this factor. Under a
/// steady load, they then wait for less than this share of a round trip.
const APPENDS_PER_ROUND_TRIP: u64 = 5;

/// A follower's replication state. `matched < next` always.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Highest index up to which the follower's log is known to be equal and durable.
    pub matched: LogIndex,
    /// Index of the next entry to send.
    pub next: LogIndex,
    /// Last index that an append of this leadership has covered. The follower can acknowledge no
    /// more.
    pub covered: LogIndex,
    /// Number of the replication session.
    pub session: u32,
    /// Highest round that it acknowledged.
    pub round_acked: u64,
    /// The time of that acknowledgement, or of the beginning of the leadership. Repeated answers do
    /// not change it.
    pub heard_at: LocalTime,
    /// The limits that delay this follower now: one holds appends back, the other cuts them short.
    pub bound: [Option<Limit>; 2],
    mode: Mode,
    checkpoint: Option<Checkpoint>,
    /// The time of the latest check in this session, and whether it has asked for the last entry
    /// that was sent.
    checked: Option<(LocalTime, bool)>,
    /// The first session after the follower's latest loss of acknowledged entries.
    whole_since: Option<u32>,
    /// The entries that it lacked at the last purge, while it [catches up](Self::catches_up).
    lag: Option<u64>,
}

/// The oldest heartbeat that is not answered yet, and the progress when it left. An answer to it or
/// to a later one shows whether everything that was sent before it has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Checkpoint {
    round: u64,
    next: LogIndex,
    matched: LogIndex,
}

/// The messages that were sent before a heartbeat, and are missing in its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Missing {
    /// Appends, with the lowest and the highest index that a check may ask for.
    Appends { first: LogIndex, last: LogIndex },
    /// Parts of a snapshot, for so long that they are sent again.
    Parts,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Mode {
    /// The point of agreement is unknown.
    Probe {
        /// The append in flight.
        waiting: Option<Sent>,
    },
    /// Entries stream out.
    Replicate { inflight: Inflight },
    /// The log no longer has the entries that the follower needs.
    Snapshot(SnapshotTransfer),
}

impl Progress {
    /// The progress of a follower about which nothing is known. `next` follows the end of the
    /// leader's log.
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
            checked: None,
            whole_since: None,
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
            Mode::Replicate { inflight } => {
                self.is_due(last) && inflight.bound_by(room).is_none() && !inflight.fills_window()
            }
            Mode::Snapshot(_) => false,
        }
    }

    /// Returns whether enough entries wait for the next append of a stream.
    const fn is_due(&self, last: LogIndex) -> bool {
        let (waiting, in_flight) =
            (last.next().0.saturating_sub(self.next.0), self.next.0 - self.matched.next().0);
        waiting > HELD_MAX || waiting > 0 && waiting * APPENDS_PER_ROUND_TRIP >= in_flight
    }

    /// The appends of the stream that are in flight; `None` while the point of agreement is
    /// unknown.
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
                // The answer to a heartbeat can overtake that to the probe. The probe's entries are
                // then still in flight.
                let mut inflight = Inflight::default();
                if let Some(probe) = waiting.take().filter(|probe| probe.end > matched) {
                    inflight.push(probe);
                    self.next = probe.end.next();
                }
                self.mode = Mode::Replicate { inflight };
            }
            Mode::Snapshot(shipment) if matched >= shipment.last.index => {
                (self.mode, self.lag) =
                    (Mode::Replicate { inflight: Inflight::default() }, Some(u64::MAX));
            }
            Mode::Probe { .. } | Mode::Snapshot(_) => {}
            Mode::Replicate { inflight } => inflight.acknowledge(matched),
        }
    }

    /// True if a rejection of `prev` is new in this session.
    #[must_use]
    pub fn rejection_is_news(&self, prev: LogIndex) -> bool {
        match self.mode {
            Mode::Probe { waiting } => {
                prev == self.next.prev() || waiting.is_some_and(|probe| probe.end == prev)
            }
            Mode::Replicate { .. } => prev > self.matched && prev < self.next,
            Mode::Snapshot(_) => false,
        }
    }

    /// Returns whether the present probe asks for the entry at this index.
    pub(super) fn is_probing_at(&self, index: LogIndex) -> bool {
        matches!(self.mode, Mode::Probe { .. }) && self.next == index.next()
    }

    /// Restarts replication, one append at a time, after the last entry that may agree.
    pub fn probe_behind(&mut self, agreed_at_most: LogIndex) {
        self.next = agreed_at_most.max(self.matched).next();
        self.session = self.session.wrapping_add(1);
        self.mode = Mode::Probe { waiting: None };
        (self.checkpoint, self.checked) = (None, None);
    }

    /// Forgets the acknowledgements of a follower that has lost entries, and returns the highest
    /// one. A new session must follow.
    pub(super) fn forget_matched(&mut self) -> LogIndex {
        self.whole_since = Some(self.session.wrapping_add(1));
        std::mem::take(&mut self.matched)
    }

    /// Returns whether an answer in a session may acknowledge entries that the follower has lost
    /// since.
    pub(super) fn precedes_loss(&self, session: u32) -> bool {
        self.whole_since
            .is_some_and(|since| session.wrapping_sub(since) > self.session.wrapping_sub(since))
    }

    /// Notes that a heartbeat of this round was sent. If an earlier one is not answered yet, that
    /// one stays the checkpoint. On a slow link or with many reads, answers take longer than the
    /// interval between rounds. The latest heartbeat is then never the one that is answered.
    pub const fn heartbeat_sent(&mut self, round: u64) {
        if self.checkpoint.is_none() {
            self.checkpoint = Some(Checkpoint { round, next: self.next, matched: self.matched });
        }
    }

    /// Lets the heartbeat of a round show no loss.
    pub(super) fn heartbeat_overtakes(&mut self, round: u64) {
        self.checkpoint.take_if(|checkpoint| checkpoint.round == round);
    }

    /// Notes the answer to a heartbeat. Returns the index that a check must ask for, if one is due.
    /// At most one is due in each `interval_ns`, because reads cause hundreds of heartbeats.
    pub(super) fn compare_tail(
        &mut self,
        round: u64,
        tail: LogIndex,
        now: LocalTime,
        interval_ns: u64,
    ) -> Option<LogIndex> {
        let checkpoint = self.take_checkpoint(round)?;
        if tail < checkpoint.matched && self.inflight().is_some() {
            self.probe_behind(self.matched);
            return None;
        }
        let Some(Missing::Appends { first, last }) = self.missing(checkpoint, tail) else {
            self.checked = self.checked.map(|(at, _)| (at, false));
            return None;
        };
        if self.checked.is_some_and(|(at, _)| at.is_within_ns(interval_ns, now)) {
            return None;
        }

        // The last entry shows any loss. But if a rejection was lost, the follower repeats it only
        // for the first one (`Gap`).
        let asks_for_last = !matches!(self.checked, Some((_, true)));
        self.checked = Some((now, asks_for_last));
        Some(if asks_for_last { last } else { first })
    }

    /// Notes the answer to a heartbeat that cannot have overtaken an append. True if appends were
    /// lost and replication restarts.
    ///
    /// The core does not rely on that order, and sends a check first.
    pub fn heartbeat_answered(&mut self, round: u64, tail: LogIndex) -> bool {
        let missing =
            self.take_checkpoint(round).and_then(|checkpoint| self.missing(checkpoint, tail));
        match (missing, &mut self.mode) {
            (Some(Missing::Appends { .. }), Mode::Probe { waiting }) => *waiting = None,
            (Some(Missing::Appends { .. }), _) => self.probe_behind(tail),
            (Some(Missing::Parts) | None, _) => {}
        }
        missing.is_some()
    }

    fn take_checkpoint(&mut self, answered_round: u64) -> Option<Checkpoint> {
        self.checkpoint.take_if(|checkpoint| answered_round >= checkpoint.round)
    }

    fn missing(&mut self, checkpoint: Checkpoint, tail: LogIndex) -> Option<Missing> {
        match &mut self.mode {
            Mode::Snapshot(shipment) => shipment.heartbeat_answered().then_some(Missing::Parts),
            // The answer to a probe that has arrived waits for the follower's disk. If it gets
            // lost, a heartbeat replaces it.
            Mode::Probe { waiting } => waiting
                .filter(|probe| tail < probe.end)
                .map(|probe| Missing::Appends { first: self.next.prev(), last: probe.end }),
            Mode::Replicate { inflight } => {
                let first =
                    inflight.ends().find(|end| *end > tail).filter(|end| *end < checkpoint.next);
                inflight.set_congested(first.is_some());
                first.map(|first| Missing::Appends { first, last: self.next.prev() })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::snapshot_transfer::WAITED_MAX;
    use super::*;
    use crate::message::SnapshotPart;
    use crate::types::LogId;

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
            assert!(progress.continues_repair());
            progress.asks_again();
        }
        let mut unreadable = progress.clone();
        assert_eq!((0..20).filter(|_| progress.continues_repair()).count(), 4);
        unreadable.feed_snapshot(last);
        unreadable.asks_again();
        assert!(!unreadable.continues_repair());
    }

    #[test]
    fn appends_follow_a_repair_that_is_over_but_replace_no_other_snapshot() {
        let (mut needed, last) = (replicating(), LogId::new(1, 30));
        let mut repair = needed.clone();
        needed.feed_snapshot(last);
        repair.begin_repair(last);
        let mut unreadable = repair.clone();
        unreadable.feed_snapshot(last);
        let continues = [needed, repair, unreadable].map(|mut progress| {
            progress.end_repair_if_over();
            progress.snapshot().is_some()
        });
        assert_eq!(continues, [true, true, false]);
    }

    #[test]
    fn a_follower_is_stuck_if_it_answers_only_heartbeats_for_long() {
        let (mut progress, last) = (replicating(), LogId::new(1, 30));
        progress.feed_snapshot(last);
        for round in 0..WAITED_MAX {
            assert!(!progress.is_stuck());
            if let Some((last, offset)) = progress.take_wanted_part() {
                assert!(progress.part_leaves(&SnapshotPart {
                    last,
                    offset,
                    file_bytes: 20,
                    bytes: vec![0; 9].into()
                }));
            }
            progress.heartbeat_sent(round.into());
            progress.heartbeat_answered(round.into(), LogIndex(0));
        }
        assert!(progress.is_stuck() && progress.part_arrived(9) && !progress.is_stuck());
    }

    /// The follower's disk may have room for entries, and none for a snapshot.
    #[test]
    fn a_repair_ends_if_it_gets_no_further() {
        for (advances, continues) in [(true, true), (false, false)] {
            let (mut progress, last) = (replicating(), LogId::new(1, 3));
            progress.begin_repair(last);
            for round in 0..200 {
                if let Some((_, offset)) = progress.take_wanted_part() {
                    progress.part_leaves(&SnapshotPart {
                        last,
                        file_bytes: 999,
                        offset,
                        bytes: vec![0].into(),
                    });
                }
                progress.heartbeat_sent(round);
                if progress.heartbeat_answered(round, LogIndex(5)) {
                    let (_, offset) = progress.shipment().expect("it is under way");
                    progress.part_arrived(if advances { offset + 1 } else { 1 - offset });
                }
                progress.asks_again();
            }
            assert_eq!(progress.continues_repair(), continues);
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
        assert_eq!(
            (progress.matched, progress.next),
            (LogIndex(4), LogIndex(7)),
            "5 and 6 are under way"
        );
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
    fn few_entries_wait_for_company_behind_many_and_never_behind_few() {
        let least_to_send = |in_flight: u64| {
            let mut progress = replicating();
            progress.sent(up_to(5 + in_flight));
            (0..9).find(|waiting| progress.may_send(LogIndex(5 + in_flight + waiting), room(8)))
        };
        assert_eq!([1, 5, 6, 10, 11, 9_999].map(least_to_send), [1, 1, 2, 2, 3, 3].map(Some));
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
        let news = |progress: &Progress| {
            (0..12).filter(|prev| progress.rejection_is_news(LogIndex(*prev))).collect::<Vec<_>>()
        };
        assert_eq!(news(&Progress::new(LogIndex(5))), [4], "a probe asks about one entry");
        assert!(news(&feeding(300)).is_empty(), "a snapshot asks about none");
        let mut progress = replicating();
        assert!(news(&progress).is_empty(), "everything is acknowledged");
        progress.sent(up_to(8));
        assert_eq!(news(&progress), [6, 7, 8]);
    }

    /// Takes the next part to read, and sends it. The file has 10 parts of 100 bytes. Returns its
    /// offset.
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
            assert_eq!(
                std::iter::from_fn(|| send_part(&mut progress)).count(),
                parts,
                "{room_bytes} bytes"
            );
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
        let part = SnapshotPart {
            last: reading.0,
            file_bytes: 1_000,
            offset: reading.1,
            bytes: vec![0; 100].into(),
        };
        assert!(!progress.part_leaves(&part), "it is not wanted any more");
        assert_eq!(progress.take_wanted_part(), Some((reading.0, 500)));
    }

    #[test]
    fn a_slow_part_teaches_the_patience_with_the_next_ones() {
        let (mut progress, mut round, mut repeats) = (feeding(0), 0, Vec::new());
        for part in 1..=4 {
            let mut sent = 0;
            for _ in 0..20 {
                sent += usize::from(send_part(&mut progress).is_some());
                round += 1;
                progress.heartbeat_sent(round);
                progress.heartbeat_answered(round, LogIndex(0));
            }
            assert!(progress.part_arrived(100 * part));
            repeats.push(sent - 1);
        }
        assert_eq!(repeats, [2, 0, 0, 0]);
    }

    #[test]
    fn fewer_parts_are_under_way_after_a_loss() {
        let mut progress = feeding(400);
        let mut in_flight = Vec::new();
        for round in 0..=12 {
            in_flight.push(std::iter::from_fn(|| send_part(&mut progress)).count());
            progress.heartbeat_sent(round);
            progress.heartbeat_answered(round, LogIndex(0));
        }
        in_flight.retain(|parts| *parts > 0);
        assert_eq!(in_flight, [4, 2, 1]);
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
        assert!(
            !arrived.heartbeat_answered(3, LogIndex(7)),
            "what left behind the heartbeat may still travel"
        );
    }
}
