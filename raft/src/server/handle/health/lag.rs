//! Decides whether a member does not catch up, from one look at its position each second.
//!
//! The number of missing entries says little, because it grows with the load. A member lags if it
//! has not reached the goal of ten looks ago, and has come no closer to the goal since. Looks are
//! counted, so a pause of the observer blames nobody.
//!
//! Not here: the positions and the words ([`super`]).

use std::collections::VecDeque;

/// The looks for which a member may be behind.
const LOOKS: usize = 10;

/// The number of looks during a snapshot. It is higher, because no bytes move while a large state
/// is encoded or decoded.
const LOOKS_WITH_SNAPSHOT: usize = 30;

/// A snapshot that begins again more often than this makes no progress.
const RESTARTS_MAX: u32 = 3;

/// The position of a log or a state machine at one look.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub done: u64,
    pub missing: u64,
    /// The bytes that are done of a snapshot for which it may wait.
    pub snapshot_bytes: Option<u64>,
}

/// The recent positions of one member.
#[derive(Debug, Default)]
pub(super) struct Lag {
    /// The newest one first.
    looks: VecDeque<Position>,
    /// How often a snapshot has ended or begun again since the last entry was done.
    restarts: u32,
}

impl Lag {
    /// Notes a position, and returns whether the member lags.
    pub fn look(&mut self, now: Position) -> bool {
        match self.looks.front().filter(|last| last.done == now.done) {
            None => self.restarts = 0,
            Some(last)
                if last.snapshot_bytes != now.snapshot_bytes && self.restarts <= RESTARTS_MAX =>
            {
                self.restarts += u32::from(now.snapshot_bytes < last.snapshot_bytes);
                self.looks.clear();
            }
            Some(_) => {}
        }
        self.looks.truncate(LOOKS_WITH_SNAPSHOT);
        self.looks.push_front(now);
        let then =
            self.looks.get(if now.snapshot_bytes.is_some() { LOOKS_WITH_SNAPSHOT } else { LOOKS });
        then.is_some_and(|then| now.done < then.done + then.missing && now.missing >= then.missing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first and the last of 100 looks with an alarm.
    fn alarms(at: fn(u64) -> (u64, u64, Option<u64>)) -> Option<(u64, u64)> {
        let mut lag = Lag::default();
        let position = |(done, missing, snapshot_bytes)| Position { done, missing, snapshot_bytes };
        let alarms = Vec::from_iter((0..100).filter(|look| lag.look(position(at(*look)))));
        Some((*alarms.first()?, *alarms.last()?))
    }

    #[test]
    fn load_and_progress_raise_no_alarm() {
        assert_eq!(alarms(|_| (5, 0, None)), None, "idle");
        assert_eq!(
            alarms(|look| (look * 100_000, 300_000 + look, None)),
            None,
            "three seconds behind"
        );
        assert_eq!(
            alarms(|look| (look * 10, 9_000 - look, None)),
            None,
            "far behind, and coming closer"
        );
        assert_eq!(alarms(|look| (0, 9_000 + look, Some(look / 20))), None, "a slow snapshot");
    }

    #[test]
    fn a_member_that_is_stuck_or_falls_behind_lags_until_it_catches_up() {
        assert_eq!(
            alarms(|look| if look < 50 { (5, 1, None) } else { (6, 0, None) }),
            Some((10, 49)),
            "stuck"
        );
        assert_eq!(alarms(|look| (look * 10, look * 10, None)), Some((21, 99)), "half as fast");
        assert_eq!(alarms(|_| (0, 9, Some(7))), Some((30, 99)), "a snapshot that stands still");
        assert_eq!(
            alarms(|look| (0, 9, Some(look % 3))),
            Some((42, 99)),
            "a snapshot that always begins again"
        );
    }
}
