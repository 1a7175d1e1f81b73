//! The snapshots that backups are reading. They stay although newer ones replace them, unless the
//! disk is short of room.
//!
//! A backup has no session, and may die at any time. So each read holds its snapshot for a limited
//! time.
//! Not here: the reads themselves, which the driver answers (`server/requests/status.rs`).
#![cfg_attr(not(feature = "driver"), expect(dead_code, reason = "only a driver serves backups"))]

use std::collections::BTreeMap;

use super::{Node, NodePhase, Running};
use crate::applier::StateMachine;
use crate::scale::Scale;
use crate::types::{LocalTime, LogId};

/// A backup that reads nothing for this long is taken for dead. It is several times the default
/// time limit of a client.
const IDLE_NS: u64 = 60_000_000_000;

/// A snapshot stays for this fraction of the idle time after its last backup, because the last
/// reply may be lost.
const DONE_DIVISOR: u64 = 20;

/// The holds on a node's snapshots.
#[derive(Clone, Debug, Default)]
pub(super) struct Backups(BTreeMap<LogId, Hold>);

#[derive(Clone, Copy, Debug)]
struct Hold {
    /// The backups that have read the first byte and not the last one. A repeated request makes
    /// this an estimate.
    readers: u32,
    until: LocalTime,
}

impl Backups {
    pub fn holds(&self, last: LogId) -> bool {
        self.0.contains_key(&last)
    }

    /// The number of snapshots that are held.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub fn expire(&mut self, now: LocalTime) {
        self.0.retain(|_, hold| now < hold.until);
    }

    /// Ends all holds, because the node needs their room.
    pub fn release(&mut self) {
        self.0.clear();
    }

    fn note_read(
        &mut self,
        last: LogId,
        is_first: bool,
        is_last: bool,
        now: LocalTime,
        idle_ns: u64,
    ) {
        let hold = self.0.entry(last).or_insert(Hold { readers: 0, until: now });
        hold.readers = hold.readers.saturating_add(is_first.into()).max(1) - u32::from(is_last);
        hold.until = now.plus_ns(if hold.readers == 0 { idle_ns / DONE_DIVISOR } else { idle_ns });
    }
}

impl<S: StateMachine> Node<S> {
    /// Returns the snapshot from which a backup gets these bytes, and holds it.
    ///
    /// A backup whose snapshot was replaced before its first read gets the newest one. It learns
    /// that from the header.
    pub(crate) fn hold_for_backup(
        &mut self,
        now: LocalTime,
        asked: LogId,
        offset: u64,
        len: u64,
    ) -> LogId {
        let NodePhase::Running(running) = &mut self.phase else { return asked };
        let Running { core, seat, snapshots, .. } = &mut **running;
        let whole = || snapshots.streams.ready().chain(snapshots.kept.undamaged());
        let may_switch = offset == 0 && !core.is_witness();
        let newer = || {
            whole()
                .filter(|(last, _)| may_switch && *last > asked && last.index <= seat.applied())
                .max()
        };
        let Some((last, bytes)) = whole().find(|(last, _)| *last == asked).or_else(newer) else {
            return asked;
        };

        let idle_ns = Scale::of(&self.config.raft.timing).ns(IDLE_NS);
        snapshots.backups.note_read(
            last,
            offset == 0,
            offset.saturating_add(len) >= bytes,
            now,
            idle_ns,
        );
        last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time at which a hold ends, after these reads at time 0.
    fn end_after(reads: &[(bool, bool)]) -> Option<u64> {
        let (mut backups, last) = (Backups::default(), LogId::new(1, 9));
        reads.iter().for_each(|(is_first, is_last)| {
            backups.note_read(last, *is_first, *is_last, LocalTime(0), 60)
        });
        (0..99).find(|now| {
            backups.expire(LocalTime(*now));
            !backups.holds(last)
        })
    }

    #[test]
    fn a_hold_ends_soon_after_its_last_reader_and_later_after_a_dead_one() {
        let (first, middle, last) = ((true, false), (false, false), (false, true));
        assert_eq!(end_after(&[first, first, middle, last, last]), Some(3));
        assert_eq!(end_after(&[first, first, last]), Some(60));
        assert_eq!(
            end_after(&[first, first, last, last, middle]),
            Some(60),
            "the last request was repeated"
        );
    }
}
