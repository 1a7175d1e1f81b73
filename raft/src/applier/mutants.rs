//! The behaviour of mutants that let sessions expire wrongly; compiled only with the feature `mutants`.
//!
//! Not here: their catalogue (`sim/docs/mutants.md`).

use super::session::Sessions;
use super::{Applier, StateMachine};
use crate::mutants::Mutant;
use crate::types::{LocalTime, LogIndex};

/// The active mutant, and the node's clock now and at the last entry with a time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Planted {
    bug: Option<Mutant>,
    now: LocalTime,
    last: LocalTime,
}

impl Planted {
    /// X03: the time that has passed on this node's clock.
    pub fn passes(&mut self, passed_ns: u64) -> u64 {
        let own_ns = self.now.0.saturating_sub(self.last.0);
        self.last = self.now;
        if self.bug == Some(Mutant::X03) { own_ns } else { passed_ns }
    }

    /// X04: true if sessions lose their answers instead of being closed.
    pub fn forgets(&self, index: LogIndex, passed_ns: u64, expiry_ns: u64, sessions: &mut Sessions) -> bool {
        let forgets = self.bug == Some(Mutant::X04);
        if forgets {
            sessions.forget(index, passed_ns, expiry_ns);
        }
        forgets
    }
}

impl<S: StateMachine> Applier<S> {
    /// Tells the applier which mutant is active, and the time.
    pub(crate) const fn plant(&mut self, bug: Option<Mutant>, now: LocalTime) {
        (self.planted.bug, self.planted.now) = (bug, now);
    }
}

impl Sessions {
    fn forget(&mut self, index: LogIndex, passed_ns: u64, expiry_ns: u64) {
        self.digest ^= self.time.digest();
        let unused_since = self.time.pass(index, passed_ns, expiry_ns);
        self.digest ^= self.time.digest();
        for session in self.open.values_mut().filter(|session| unused_since.is_some_and(|since| session.last_used <= since)) {
            self.digest ^= session.answers.drain(..).fold(0, |digests, cached| digests ^ cached.digest);
        }
    }
}
