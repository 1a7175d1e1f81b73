//! The room that a node's next snapshot is expected to need.
//!
//! Only a snapshot shows the length of a state. So the node assumes that all commands since the
//! newest one have added to the state. A state that has grown faster than its commands between the
//! last two snapshots is assumed to keep doing so.
//!
//! Not here: the room that is set aside for it ([`super`]).

use crate::log_view::LogView;
use crate::types::LogIndex;

/// The bytes that an entry may add to the state beside its payload, such as lengths and a session's
/// answer.
pub(in crate::node) const ENTRY_BYTES: u64 = 32;

/// The least and the most growth of the state for each byte of the log, in eighths of a byte.
const EIGHTHS: (u64, u64) = (8, 16 * 8);

/// The newest snapshot, and the log after it.
#[derive(Clone, Debug)]
pub(super) struct Forecast {
    /// The last index and the length of that snapshot; zeros if there is none.
    snapshot: (LogIndex, u64),
    /// The last entry that is counted.
    counted: LogIndex,
    /// The bytes of the entries after the snapshot. Entries that were truncated still count.
    log_bytes: u64,
    eighths: u64,
}

impl Forecast {
    pub const NONE: Self =
        Self { snapshot: (LogIndex(0), 0), counted: LogIndex(0), log_bytes: 0, eighths: EIGHTHS.0 };

    /// The expected room. The snapshot after the next one needs as much, and gets only what the old
    /// snapshot and the log give free. So growth beyond the length of the log counts twice.
    #[inline]
    pub const fn bytes(&self) -> u64 {
        self.snapshot.1.saturating_add(self.log_bytes.saturating_mul(2 * self.eighths - 8) / 8)
    }

    /// Counts the entries that are new. `snapshot` has the last index and the length of the newest
    /// snapshot.
    #[inline]
    pub fn follow(&mut self, snapshot: (LogIndex, u64), log: &LogView) {
        if snapshot != self.snapshot {
            self.begin_after(snapshot, log);
        }
        let last = log.last().index;
        self.log_bytes = self.log_bytes.saturating_add(bytes_between(log, self.counted, last));
        self.counted = last.max(snapshot.0);
    }

    #[cold]
    fn begin_after(&mut self, snapshot: (LogIndex, u64), log: &LogView) {
        let covered_bytes =
            self.log_bytes.saturating_sub(bytes_between(log, snapshot.0, self.counted));
        // A leader's snapshot, or one from an earlier boot, covers entries that were never counted.
        if snapshot.0 <= self.counted && covered_bytes > 0 {
            let grown_bytes = snapshot.1.saturating_sub(self.snapshot.1);
            self.eighths =
                grown_bytes.saturating_mul(8).div_ceil(covered_bytes).clamp(EIGHTHS.0, EIGHTHS.1);
        }
        (self.snapshot, self.counted, self.log_bytes) = (snapshot, snapshot.0, 0);
    }
}

/// The bytes of the entries after one index, up to another one.
#[inline]
fn bytes_between(log: &LogView, after: LogIndex, through: LogIndex) -> u64 {
    (after.max(log.head().index).0..through.0)
        .map(|before| log.payload_bytes(LogIndex(before + 1)) + ENTRY_BYTES)
        .sum()
}
