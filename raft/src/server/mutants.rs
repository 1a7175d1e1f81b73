//! The switch for the mutants of the handle; compiled only with the feature `mutants`.
//!
//! A start, a client and the typed adapter have no node's `Config`. So a simulator plants the
//! mutant in the thread that polls them.
//! Not here: their catalogue (`sim/docs/mutants.md`).

use std::cell::Cell;

use crate::mutants::Mutant;

std::thread_local! {
    static ACTIVE: Cell<Option<Mutant>> = const { Cell::new(None) };
}

/// The mutant is active as long as this value lives.
#[derive(Debug)]
#[must_use]
pub struct Planted(Option<Mutant>);

/// Plants a mutant in this thread.
pub fn plant(mutant: Option<Mutant>) -> Planted {
    Planted(ACTIVE.replace(mutant))
}

impl Drop for Planted {
    fn drop(&mut self) {
        ACTIVE.set(self.0);
    }
}

pub(super) fn is_active(mutant: Mutant) -> bool {
    ACTIVE.get() == Some(mutant)
}
