//! A time limit that begins anew at each progress, for joins and backups.
//!
//! No figure changes while a member encodes, checks or decodes its state. So that work has a longer
//! limit of its own.

use crate::status::Status;
use crate::types::LocalTime;

/// The longest time that such work may show no progress. A disk or a state machine that hangs looks
/// the same.
const WORK_NS: u64 = 600_000_000_000;

/// Returns whether a member works on a snapshot or on its state. Older releases show that only by
/// entries that wait.
pub(super) fn is_at_work(status: &Status) -> bool {
    status.leader.is_some()
        && (status.snapshot_bytes_done.is_some() || status.applied_index < status.commit_index)
}

/// The limit of one wait. `T` holds the figures that show its progress.
#[derive(Debug)]
pub(super) struct ProgressTimeout<T> {
    limit_ns: u64,
    reached: Option<T>,
    reached_at: LocalTime,
    worked_at: LocalTime,
}

impl<T: PartialEq> ProgressTimeout<T> {
    pub const fn new(now: LocalTime, limit_ns: u64) -> Self {
        Self { limit_ns, reached: None, reached_at: now, worked_at: now }
    }

    /// Notes the present figures. Each change of them is progress.
    pub fn reach(&mut self, now: LocalTime, figures: T) {
        if self.reached.as_ref() != Some(&figures) && !mutant!(TimeoutDespiteProgress) {
            (self.reached, self.reached_at, self.worked_at) = (Some(figures), now, now);
        }
    }

    /// Notes that work without figures is in flight.
    pub fn work(&mut self, now: LocalTime) {
        self.worked_at = now.min(self.reached_at.plus_ns(if mutant!(TimeoutDespiteProgress) {
            0
        } else {
            WORK_NS
        }));
    }

    /// The time that is left; 0 when the wait is over.
    pub const fn left_ns(&self, now: LocalTime) -> u64 {
        self.worked_at.plus_ns(self.limit_ns).0.saturating_sub(now.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_figures_always_renew_the_limit_and_work_does_for_a_while() {
        let mut timeout = ProgressTimeout::new(LocalTime(0), 10);
        timeout.reach(LocalTime(5), 'a');
        timeout.reach(LocalTime(9), 'a');
        assert_eq!(timeout.left_ns(LocalTime(9)), 6);
        timeout.work(LocalTime(20));
        assert_eq!(timeout.left_ns(LocalTime(20)), 10);
        let late = LocalTime(2 * WORK_NS);
        timeout.work(late);
        assert_eq!(timeout.left_ns(late), 0);
        timeout.reach(late, 'b');
        assert_eq!(timeout.left_ns(late), 10);
    }
}
