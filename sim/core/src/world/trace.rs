//! The running hash over all events, and its value after every 1,024 events.
//!
//! Two runs are equal if their hashes are equal. Otherwise the first block hash that differs shows
//! where they diverge.
//! Not here: the encoding of events (`encode`), and the events themselves. They are not stored,
//! because a second run reproduces the full trace.

use squall_raft::process::Process;

use super::encode;
use super::event::{Observer, WorldEvent};
use super::fold::Fold;
use squall_raft::shared::SharedVec;

/// The number of events that one block hash covers.
pub const BLOCK_EVENTS: u64 = 1024;

#[derive(Clone, Debug, Default)]
pub(crate) struct Trace {
    fold: Fold,
    at_ns: u64,
    events: u64,
    blocks: SharedVec<u64>,
}

impl Trace {
    /// Folds an event, passes it to the observer and returns its number.
    ///
    /// Always inlined, as is the encoding of frequent events. Each caller emits a known kind of
    /// event, so only the encoding of its fields remains.
    #[inline(always)]
    pub(crate) fn emit<P: Process>(
        &mut self,
        at_ns: u64,
        observer: &mut (impl Observer<P> + ?Sized),
        event: WorldEvent<'_, P>,
    ) -> u64 {
        // A local copy can stay in registers.
        let mut fold = self.fold;
        if at_ns != self.at_ns {
            self.at_ns = at_ns;
            encode::time(&mut fold, at_ns);
        }
        event.encode(&mut fold);
        self.fold = fold;
        self.events += 1;
        if self.events.is_multiple_of(BLOCK_EVENTS) {
            self.end_block();
        }
        observer.event(at_ns, self.events, event);
        self.events
    }

    /// As [`Self::emit`], where speed does not matter. The compiler first copies all checks into
    /// each caller of that function.
    #[inline(never)]
    pub(crate) fn emit_slowly<P: Process>(
        &mut self,
        at_ns: u64,
        observer: &mut dyn Observer<P>,
        event: WorldEvent<'_, P>,
    ) -> u64 {
        self.emit(at_ns, observer, event)
    }

    #[cold]
    fn end_block(&mut self) {
        self.blocks.push(self.fold.value());
    }

    pub(crate) fn hash(&self) -> u64 {
        self.fold.value()
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    pub(crate) fn blocks(&self) -> &SharedVec<u64> {
        &self.blocks
    }
}
