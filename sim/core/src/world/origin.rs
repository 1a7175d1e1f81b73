//! The node whose code is running. `tracing` passes no argument along, so a log line finds its node
//! in a variable of the thread.

use std::cell::Cell;

thread_local! {
    static ORIGIN: Cell<Option<Origin>> = const { Cell::new(None) };
}

/// The node whose code runs, and the time.
#[derive(Clone, Copy, Default)]
pub struct Origin {
    /// The node.
    pub node: u64,
    /// The virtual time.
    pub at_ns: u64,
}

impl Origin {
    /// `None` outside of nodes, for example in the judge's copy of a state machine.
    #[must_use]
    pub fn present() -> Option<Self> {
        ORIGIN.get()
    }

    /// Makes this the present origin until the result is dropped.
    #[inline(always)]
    pub(crate) fn enter(self) -> Entered {
        Entered(ORIGIN.replace(Some(self)))
    }
}

pub(crate) struct Entered(Option<Origin>);

impl Drop for Entered {
    #[inline(always)]
    fn drop(&mut self) {
        ORIGIN.set(self.0);
    }
}
