//! The behaviour of mutants that let sessions expire wrongly; compiled only with the feature
//! `mutants`.
//!
//! Not here: their catalogue (`sim/docs/mutants.md`).

use super::session::Sessions;
use super::{Applier, StateMachine};
use crate::mutants::Mutant;
use crate::types::{LocalTime, LogIndex};

/// The active mutant, and the node's clock now and at the last entry with a time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MutantState {
    pub bug: Option<Mutant>,
    now: LocalTime,
    last: LocalTime,
}

impl MutantState {
    /// `ExpiryByLocalClock`: the time that has passed on this node's clock.
    pub fn own_passed_ns(&mut self) -> u64 {
        let own_ns = self.now.0.saturating_sub(self.last.0);
        self.last = self.now;
        own_ns
    }
}

impl<S: StateMachine> Applier<S> {
    /// Tells the applier which mutant is active, and the time.
    pub(crate) const fn plant(&mut self, bug: Option<Mutant>, now: LocalTime) {
        (self.mutant.bug, self.mutant.now) = (bug, now);
    }
}

impl Sessions {
    /// `ExpiryKeepsSession`: unused sessions lose their answers instead of being closed.
    pub(super) fn forget(&mut self, index: LogIndex, passed_ns: u64, expiry_ns: u64) {
        self.digest ^= self.time.digest();
        let unused_since = self.time.pass(index, passed_ns, expiry_ns);
        self.digest ^= self.time.digest();
        for session in self
            .open
            .values_mut()
            .filter(|session| unused_since.is_some_and(|since| session.last_used <= since))
        {
            self.digest ^=
                session.answers.drain(..).fold(0, |digests, cached| digests ^ cached.digest);
        }
    }
}
