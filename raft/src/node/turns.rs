//! The disk's time, shared between the log and the snapshot that a node takes.
//!
//! ```text
//!  the log in use:    batch | piece | batch | piece | ..    a commit waits for one short piece at most
//!  the log at rest:   long piece | long piece | ..          the snapshot is as fast as the disk
//! ```
//!
//! A piece waits for the batch that is being written, and not for the one after it. A long batch is
//! followed by a piece of its length. So the snapshot continues under any load, and the log does
//! not outgrow it.
//!
//! Not here: the pieces ([`super::snapshots`]).

use crate::process::OpId;
use crate::store::wal::BATCH_BYTES;

/// The length of the shortest piece. It takes about as long as two small batches.
const SHORT: u64 = 64 << 10;

/// The length of a piece while the log is at rest.
const LONG: u64 = 1 << 20;

/// The maximum number of pieces that are being written while the log is at rest. The next one is
/// made meanwhile.
pub(super) const PIECES_MAX: usize = 2;

/// After this many pieces without a batch, the log is at rest.
const CALM: u32 = 64;

/// One in this many pieces is synced while the log is at rest, with all before it.
const PIECES_PER_SYNC: u32 = 32;

/// The next piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Piece {
    pub len: usize,
    /// False if a later piece syncs this one, too. Commits would wait for both.
    pub must_sync: bool,
}

/// The turns on one disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Turns {
    /// The batch that comes before the next piece.
    batch: Option<OpId>,
    /// The end of the log at the last piece, as an offset in its segment.
    log_end: Option<u64>,
    /// The number of pieces since the last batch.
    calm: u32,
}

impl Turns {
    /// The next piece, if it may be written now. `batch` is the log's write in flight.
    pub fn next_piece(
        &mut self,
        being_written: usize,
        batch: Option<OpId>,
        log_end: u64,
    ) -> Option<Piece> {
        let batches_bytes =
            self.log_end.map_or(0, |before| log_end.checked_sub(before).unwrap_or(log_end));
        if batch.is_some() || batches_bytes > 0 {
            self.calm = 0;
        }

        let is_at_rest = self.calm >= CALM;
        if being_written >= if is_at_rest { PIECES_MAX } else { 1 }
            || batch.is_some_and(|batch| *self.batch.get_or_insert(batch) == batch)
        {
            return None;
        }

        (self.batch, self.log_end, self.calm) = (None, Some(log_end), self.calm.saturating_add(1));
        let len = if is_at_rest {
            LONG
        } else {
            batches_bytes.next_multiple_of(SHORT).clamp(SHORT, BATCH_BYTES)
        };
        let must_sync = !is_at_rest || self.calm.is_multiple_of(PIECES_PER_SYNC);
        Some(Piece { len: usize::try_from(len).unwrap_or(usize::MAX), must_sync })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn op(seq: u64) -> Option<OpId> {
        Some(OpId { boot: crate::types::BootNumber(1), seq })
    }

    #[test]
    fn a_piece_waits_for_one_batch() {
        let mut turns = Turns::default();
        let short = Some(Piece { len: 64 << 10, must_sync: true });
        assert_eq!(turns.next_piece(0, op(1), 512), None);
        assert_eq!(turns.next_piece(0, op(1), 512), None);
        assert_eq!(
            turns.next_piece(0, op(2), 1_024),
            short,
            "it goes on although the log is never at rest"
        );
        assert_eq!(turns.next_piece(1, None, 1_024), None, "one piece at a time");
        assert_eq!(turns.next_piece(0, op(2), 1_024), None);
        assert_eq!(turns.next_piece(0, None, 1_024), short);
    }

    #[test]
    fn pieces_are_as_long_as_the_batches() {
        let mut turns = Turns::default();
        let mut len_at = |log_end| turns.next_piece(0, None, log_end).map(|piece| piece.len);
        assert_eq!(len_at(9 << 20), Some(64 << 10), "the log is older than the snapshot");
        assert_eq!(len_at((9 << 20) + 70_000), Some(128 << 10));
        assert_eq!(len_at(60 << 20), Some(16 << 20));
        assert_eq!(len_at(128 << 10), Some(128 << 10), "a new segment has begun");
    }

    #[test]
    fn pieces_are_long_while_the_log_is_at_rest() {
        let mut turns = Turns::default();
        for _ in 0..CALM {
            assert_eq!(
                turns.next_piece(0, None, 0),
                Some(Piece { len: 64 << 10, must_sync: true })
            );
        }
        let long = Some(Piece { len: 1 << 20, must_sync: false });
        assert_eq!((turns.next_piece(0, None, 0), turns.next_piece(1, None, 0)), (long, long));
        let pieces = (0..30).filter_map(|_| turns.next_piece(0, None, 0));
        assert_eq!(pieces.map(|piece| u32::from(piece.must_sync)).sum::<u32>(), 1);
        assert_eq!(turns.next_piece(2, None, 0), None);
        assert_eq!(turns.next_piece(1, op(1), 512), None, "a commit waits");
    }
}
