//! Decides whether data that a read did not return is unreadable for now, or damaged.
//!
//! A read may fail or return wrong bytes although the medium is intact. A node that took this for
//! damage would replace good data.
//!
//! | part | unreadable: nothing is overwritten | damaged or lost |
//! | --- | --- | --- |
//! | log | The start ends. | A torn write is erased, and payloads come from the peers. Any other damage ends the start. |
//! | identity files | The start ends. | The other file counts. Without it, the node learns its peers anew. |
//! | snapshot | As for damage, but the file stays, and is read again while no leader helps. | An older state or the leader's takes its place. |
//! | database | The start ends. | A snapshot or the log fills a fresh one. |
//!
//! The log ends a start at the first failed read, and when its two reads of a torn write differ. A
//! database reads itself, and reports a failed read by [`failure`](crate::StateMachine::failure).

use crate::checksum::crc32c;
use crate::process::{DiskError, DiskReply};

/// This many reads in a row must agree. Two misdirected reads of a small folder often hit the same
/// wrong place.
const AGREEING_READS: u32 = 3;

/// Reads that never agree end after this many.
const READS_MAX: u32 = 8;

/// The result of a read that did not return the expected data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BadRead {
    Failed(DiskError),
    /// Wrong bytes, with their checksum.
    Wrong(u32),
}

impl BadRead {
    pub fn of(result: &Result<DiskReply, DiskError>) -> Self {
        match result {
            Ok(DiskReply::Bytes(bytes)) => Self::wrong(bytes),
            Ok(_) => Self::Failed(DiskError::Io),
            Err(error) => Self::Failed(*error),
        }
    }

    pub fn wrong(bytes: &[u8]) -> Self {
        Self::Wrong(crc32c(bytes))
    }
}

/// The condition of data that is not whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    /// Reads of the file fail, but its content may be intact.
    Unreadable(DiskError),
    /// The medium holds other bytes, or none.
    Damaged,
}

/// The bad reads of the same data so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rereads {
    last: Option<BadRead>,
    agreeing: u32,
    count: u32,
}

impl Rereads {
    /// Takes one more bad read. Returns `None` if the data must be read again.
    pub fn judge(&mut self, read: BadRead) -> Option<Condition> {
        self.agreeing = if self.last.replace(read) == Some(read) { self.agreeing + 1 } else { 1 };
        self.count += 1;
        if self.agreeing < AGREEING_READS {
            return (self.count >= READS_MAX).then_some(Condition::Unreadable(DiskError::Io));
        }
        Some(match read {
            BadRead::Wrong(_) | BadRead::Failed(DiskError::NotFound) => Condition::Damaged,
            BadRead::Failed(error) => Condition::Unreadable(error),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::BadRead::{Failed, Wrong};
    use super::*;

    /// The verdict, and the number of reads that it took.
    fn verdict(reads: &[BadRead]) -> Option<(Condition, u32)> {
        let mut rereads = Rereads::default();
        reads
            .iter()
            .cycle()
            .find_map(|read| rereads.judge(*read))
            .map(|condition| (condition, rereads.count))
    }

    #[test]
    fn only_reads_that_agree_prove_damage() {
        let (failed, unreadable) = (Failed(DiskError::Io), Condition::Unreadable(DiskError::Io));
        assert_eq!(verdict(&[Wrong(1)]), Some((Condition::Damaged, 3)));
        assert_eq!(verdict(&[Failed(DiskError::NotFound)]), Some((Condition::Damaged, 3)));
        assert_eq!(
            verdict(&[failed, Wrong(2), Wrong(1), Wrong(1), Wrong(1)]),
            Some((Condition::Damaged, 5))
        );
        assert_eq!(verdict(&[failed]), Some((unreadable, 3)));
        assert_eq!(verdict(&[Wrong(1), Wrong(1), failed]), Some((unreadable, READS_MAX)));
    }
}
