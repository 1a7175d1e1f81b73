//! The moments at which a run reaches the marks that its scenario lists in `never`.
//!
//! Not here: the failure that such a mark causes ([`crate::runner::verdict::excluded`]).

use super::Run;
use crate::arena::Arena;
use crate::scenario::Mark;
use crate::system::System;

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Notes the excluded marks that the last step has reached. A late election may undo a split
    /// vote.
    #[cold]
    pub(super) fn watch_excluded(&mut self) {
        for &mark in &self.plan.never {
            if self.has_reached(mark) {
                self.excluded_at_ns.entry(mark).or_insert(self.arena.now());
            } else {
                self.excluded_at_ns.remove(&mark);
            }
        }
    }

    fn has_reached(&self, mark: Mark) -> bool {
        match mark {
            Mark::LinkFlapped => self.faults.has_flapped(),
            Mark::ClientRetried => self.clients.totals().retried > 0,
            Mark::UnknownOutcome => self.clients.totals().unknown > 0,
            _ => self.sight().marks.has_reached(mark),
        }
    }

    /// The time at which an excluded mark was reached. An operation that is open at the end gets
    /// its unknown outcome then.
    pub(crate) fn excluded_at_ns(&self, mark: Mark) -> u64 {
        self.excluded_at_ns.get(&mark).copied().unwrap_or(self.arena.now())
    }
}
