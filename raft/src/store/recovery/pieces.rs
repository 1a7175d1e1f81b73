//! Plans the reads of a recovery. Segments are read in pieces, and a frame may continue in the next
//! piece.
//!
//! Pieces follow each other without a gap or an overlap. So each piece is known before the one
//! before it was examined, and both steps can run in parallel.
//!
//! Not here: the meaning of the frames ([`super`]).

use std::ops::RangeInclusive;

use super::folder::Listed;
use crate::process::{DiskOp, FileName};
use crate::store::SECTOR;
use crate::store::reader::{Frame, Reader};

/// For frames of these lengths, pieces end where a frame ends. Shorter frames need no such care,
/// because few of their bytes are in two pieces. Longer frames always span pieces and are copied
/// whole.
const WHOLE_FRAME_BYTES: RangeInclusive<u64> = 64 << 10..=16 << 20;

/// The state of reading, in addition to the reader's position.
#[derive(Clone, Debug)]
pub(super) struct Pieces {
    /// Length of a piece.
    piece_bytes: u64,
    /// The first bytes of the frame at the reader's position, if the rest was not read yet.
    held: Vec<u8>,
    /// The piece that was last announced as the next one.
    foretold: Option<Piece>,
    /// Length of the last frame.
    frame_bytes: u64,
    /// Total length of all frames so far.
    seen_bytes: u64,
    /// Total length of the payloads in them.
    payload_bytes: u64,
}

/// A part of a segment.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    file: FileName,
    offset: u64,
    pub(super) len: u64,
}

impl Pieces {
    pub(super) const fn new(piece_bytes: u64) -> Self {
        Self {
            piece_bytes,
            held: Vec::new(),
            foretold: None,
            frame_bytes: 0,
            seen_bytes: 0,
            payload_bytes: 0,
        }
    }

    pub(super) fn note(&mut self, frame: &Frame) {
        self.frame_bytes = frame.len;
        self.seen_bytes = self.seen_bytes.saturating_add(frame.len);
        self.payload_bytes = self.payload_bytes.saturating_add(frame.header.payload_bytes);
    }

    /// Returns whether the payloads after the position probably exceed the cache. `bytes_after`
    /// counts the bytes of files from the beginning of the segment on. The estimate assumes the
    /// same share of payloads as before.
    pub(super) fn are_far(&self, reader: &Reader, bytes_after: u64, cache_bytes: u64) -> bool {
        let bytes_after = bytes_after.saturating_sub(reader.offset());
        u128::from(bytes_after) * u128::from(self.payload_bytes)
            > u128::from(cache_bytes) * u128::from(self.seen_bytes)
    }

    /// Offset after the held bytes, where the next piece begins.
    pub(super) const fn end_of_held(&self, reader: &Reader) -> u64 {
        reader.offset() + self.held.len() as u64
    }

    /// Passes the held bytes to the caller.
    pub(super) fn take_held(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.held)
    }

    /// The next piece of this segment, for a frame that needs `needed` bytes, and the piece after
    /// it. The latter may be the first one of the next segment.
    pub(super) fn next(
        &mut self,
        reader: &Reader,
        held: Vec<u8>,
        needed: u64,
        now: &Listed,
        then: Option<&Listed>,
    ) -> (Piece, Option<Piece>) {
        self.held = held;
        let offset = self.end_of_held(reader);
        let foretold =
            self.foretold.take().filter(|piece| (&piece.file, piece.offset) == (&now.file, offset));
        let piece = foretold.unwrap_or_else(|| {
            Piece::of(now, offset, self.end_of_piece(reader, offset).max(reader.offset() + needed))
        });
        let end = offset + piece.len;

        // If a piece ends with a frame, a rest shorter than a frame holds only a seal and zeros.
        let whole = self
            .whole_frames()
            .filter(|frame_bytes| (end - reader.offset()).is_multiple_of(*frame_bytes));
        let is_all = now.bytes - end < whole.unwrap_or(1);
        self.foretold = match then {
            Some(then) if is_all => {
                (then.bytes > SECTOR).then(|| Piece::of(then, SECTOR, SECTOR + self.piece_bytes))
            }
            _ => (end < now.bytes).then(|| Piece::of(now, end, self.end_of_piece(reader, end))),
        };
        (piece, self.foretold.clone())
    }

    /// The end of a piece that begins at `offset`.
    fn end_of_piece(&self, reader: &Reader, offset: u64) -> u64 {
        let end = offset + self.piece_bytes;
        let Some(frame_bytes) = self.whole_frames() else { return end };
        let last_border = end - (end - reader.offset()) % frame_bytes;
        if last_border > offset { last_border } else { last_border + frame_bytes }
    }

    /// The length of the frames, if pieces end where frames end.
    fn whole_frames(&self) -> Option<u64> {
        Some(self.frame_bytes).filter(|bytes| WHOLE_FRAME_BYTES.contains(bytes))
    }
}

impl Piece {
    /// The bytes of a file from `offset` to `end`, or to the end of the file.
    fn of(listed: &Listed, offset: u64, end: u64) -> Self {
        Self { file: listed.file.clone(), offset, len: end.min(listed.bytes) - offset }
    }

    pub(super) fn op(self) -> DiskOp {
        let Self { file, offset, len } = self;
        DiskOp::Read { file, offset, len }
    }
}

/// Moves bytes from a piece to the held part of a frame that needs `needed` bytes. Returns whether
/// the frame is complete.
pub(super) fn hold(held: &mut Vec<u8>, piece: &mut &[u8], needed: u64) -> bool {
    let missing = usize::try_from(needed).unwrap_or(usize::MAX).saturating_sub(held.len());
    let (now, later) = piece.split_at(missing.min(piece.len()));
    held.extend_from_slice(now);
    *piece = later;
    now.len() == missing
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Identity;
    use crate::store::format::{FileHeader, SegmentId};
    use crate::types::LogIndex;

    /// The shortest frame at whose end a piece ends.
    const FRAME: u64 = 64 << 10;
    const PIECE: u64 = 2 * FRAME + FRAME / 2;

    /// The length of the first piece, and the read after it. Lengths of segments do not include
    /// their headers.
    fn plan(frame_bytes: u64, needed: u64, now: u64, then: Option<u64>) -> (u64, Option<DiskOp>) {
        let segment = SegmentId { base: LogIndex(1), unique: 1 };
        let listed =
            |file: &str, bytes| Listed { file: file.into(), segment, bytes: SECTOR + bytes };
        let (now, then) = (listed("now", now), then.map(|bytes| listed("then", bytes)));
        let reader = Reader::new(&FileHeader::first(Identity::default(), segment));
        let mut pieces = Pieces { frame_bytes, ..Pieces::new(PIECE) };
        let (piece, ahead) = pieces.next(&reader, Vec::new(), needed, &now, then.as_ref());
        assert_eq!((piece.file, piece.offset), (now.file, SECTOR));
        (piece.len, ahead.map(Piece::op))
    }

    fn read(file: &str, after_header: u64, len: u64) -> Option<DiskOp> {
        Some(DiskOp::Read { file: file.into(), offset: SECTOR + after_header, len })
    }

    #[test]
    fn pieces_end_with_long_frames() {
        for (frame_bytes, len) in
            [(FRAME - SECTOR, PIECE), (FRAME, 2 * FRAME), (3 * FRAME, 3 * FRAME)]
        {
            assert_eq!(
                plan(frame_bytes, SECTOR, 9 * FRAME, None),
                (len, read("now", len, len)),
                "frames of {frame_bytes} bytes"
            );
        }
    }

    #[test]
    fn the_next_segment_is_read_ahead_if_no_further_frame_fits() {
        let (long, next) = (Some(9 * FRAME), || read("then", 0, PIECE));
        assert_eq!(plan(FRAME, SECTOR, 3 * FRAME - SECTOR, long), (2 * FRAME, next()));
        assert_eq!(
            plan(FRAME, SECTOR, 3 * FRAME, long),
            (2 * FRAME, read("now", 2 * FRAME, FRAME))
        );
        assert_eq!(plan(SECTOR, SECTOR, PIECE, long), (PIECE, next()));
        assert_eq!(plan(SECTOR, SECTOR, PIECE + SECTOR, long), (PIECE, read("now", PIECE, SECTOR)));
        // The frames differ in length, so the rest may hold one.
        assert_eq!(plan(FRAME, PIECE, PIECE + SECTOR, long), (PIECE, read("now", PIECE, SECTOR)));
    }

    #[test]
    fn nothing_is_read_behind_the_end_of_a_file() {
        for (then, ahead) in
            [(None, None), (Some(0), None), (Some(SECTOR), read("then", 0, SECTOR))]
        {
            assert_eq!(plan(SECTOR, SECTOR, FRAME, then), (FRAME, ahead));
        }
    }
}
