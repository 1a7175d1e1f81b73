//! An independent view of a core's state, built only from its persistent stream.
//!
//! Read next: `asked`, the other independent record.

use proptest::prelude::*;
use proptest::test_runner::TestCaseResult;
use squall_raft::core::{Core, Effect};
use squall_raft::entry::{Entry, HardState, Payload, Persist, StoredEntry};
use squall_raft::log_view::{LogView, View};
use squall_raft::types::{IoId, LogId};

/// The end of the stream, and the state that it adds up to.
pub struct Stream {
    pub written: IoId,
    hard: HardState,
    log: LogView,
}

impl Stream {
    /// A stream that starts after `start`, with this state.
    pub const fn new(start: IoId, hard: HardState, log: LogView) -> Self {
        Self { written: start, hard, log }
    }

    /// Applies a write to the state.
    pub fn follow(&mut self, effect: &Effect) -> TestCaseResult {
        let Effect::Persist { id, what } = effect else {
            return Ok(());
        };
        prop_assert_eq!(*id, IoId { seq: self.written.seq + 1, ..self.written });
        self.written = *id;
        match what {
            Persist::HardState(hard) => self.hard = *hard,
            Persist::Append(entries) => entries.iter().for_each(|entry| _ = self.log.append(entry)),
            Persist::Truncate { last } => self.log.truncate(*last),
        }
        prop_assert!(
            self.log.last().term <= self.hard.term,
            "the stream holds an entry of a term that it does not"
        );
        Ok(())
    }

    /// The state must equal that of the core.
    pub fn equals(&self, core: &Core) -> TestCaseResult {
        let last = self.log.last();
        prop_assert_eq!(self.hard, core.hard_state());
        prop_assert_eq!(last, core.log().last());
        prop_assert_eq!(self.log.hash_at(last.index), core.log().hash_at(last.index));
        Ok(())
    }

    /// Sent entries must equal the written ones, whether they come from memory or were read back.
    pub fn holds(&self, entries: &[Entry]) -> TestCaseResult {
        for entry in entries {
            prop_assert_eq!(self.log.payload(entry.id.index), View::Ready(&entry.payload));
        }
        Ok(())
    }

    /// An entry as a store reads it back. If it was truncated since, it carries a payload that must
    /// never be seen.
    pub fn read_back(&self, id: LogId) -> StoredEntry {
        let payload = match self.log.payload(id.index) {
            View::Ready(payload) if self.log.holds(id) => payload.clone(),
            _ => Payload::Command(bytes::Bytes::from_static(b"truncated")),
        };
        StoredEntry { id, payload: Some(payload) }
    }
}
