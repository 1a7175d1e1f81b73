//! A copy of the log's last frame, kept beside the log while that frame is written again.
//!
//! If the power fails during an overwrite, the old bytes may turn into garbage, even if the new
//! ones are the same. So acknowledged bytes are first saved in a file of their own (InnoDB calls
//! this a doublewrite buffer).
//!
//! The file is named like an unfinished segment, and every release treats it as one. It begins with
//! a sector in the layout of a segment's header, which tells the frame's place. Then follows the
//! frame as it is in the log. In the header, `previous` is the segment, `chain` and `sequence` are
//! those of the frame, and `file_bytes` is the offset up to which zeros belong after it.
//!
//! Not here: the moments when it is written and needed ([`super::ending`]).

use bytes::Bytes;

use crate::process::{DiskOp, FileName};
use crate::store::SECTOR;
use crate::store::format::{Cursor, FileHeader, SECTOR_BYTES, SegmentId};
use crate::store::reader::{Frame, Reader, Step};
use crate::types::BootNumber;

/// A saved frame.
#[derive(Clone, Debug)]
pub(super) struct Backup {
    /// Name of the backup's file.
    pub(super) file: FileName,
    /// The frame, from its header to its last stamp.
    pub(super) frame: Bytes,
    /// Offset in the segment up to which zeros follow the frame.
    pub(super) zeros_to: u64,
    /// True if the frame was read with a damaged payload.
    pub(super) is_damaged: bool,
    /// The boot that made it.
    boot: BootNumber,
    chain: u32,
    sequence: u64,
}

/// The result of reading the beginning of a file.
#[derive(Debug)]
pub(super) enum Says {
    /// A backup of a frame of this segment.
    Holds(Backup),
    /// Possibly a backup. This many of its bytes are needed to decide.
    Needs(u64),
    /// No backup, or one that does not matter.
    Nothing,
}

impl Backup {
    /// A backup of the frame at a position. The id is that of no segment, and gives the file its
    /// name.
    pub(super) fn new(id: SegmentId, at: &Cursor, frame: Bytes, zeros_to: u64) -> Self {
        let Cursor { chain, sequence, .. } = *at;
        Self {
            file: id.unfinished_name(),
            frame,
            zeros_to,
            is_damaged: false,
            boot: id.boot(),
            chain,
            sequence,
        }
    }

    /// The operations that make its content durable. Its name needs a sync of the folder.
    pub(super) fn make(&self, id: SegmentId, newest: &FileHeader) -> [DiskOp; 3] {
        let header = FileHeader {
            segment: id,
            previous: newest.segment.unique,
            chain: self.chain,
            sequence: self.sequence,
            file_bytes: self.zeros_to,
            ..*newest
        };

        // One write for both parts: the loss of a misdirected write is noticed only if something
        // follows it.
        let bytes = [&header.encode()[..], &self.frame].concat().into();
        let file = || self.file.clone();
        [
            DiskOp::Create { file: file() },
            DiskOp::Write { file: file(), offset: 0, bytes },
            DiskOp::Sync { file: file() },
        ]
    }

    /// Reads the beginning of a file that is not a segment.
    pub(super) fn read(file: &FileName, bytes: &Bytes, newest: &FileHeader) -> Says {
        let Some((sector, frame)) = bytes.split_first_chunk::<SECTOR_BYTES>() else {
            return Says::Nothing;
        };
        let Ok(header) = FileHeader::decode(sector) else { return Says::Nothing };
        if header.previous != newest.segment.unique || header.identity != newest.identity {
            return Says::Nothing;
        }

        let FileHeader { chain, sequence, file_bytes: zeros_to, segment, .. } = header;
        // Frames of another segment have another seed.
        let at = Cursor { chain, sequence, ..Cursor::first(newest) };
        let step = Reader::at(at).check(frame);
        let is_damaged = matches!(step, Step::Damaged(_));
        match step {
            Step::Incomplete { needed } => Says::Needs(SECTOR.saturating_add(needed)),
            Step::Complete(Frame { len, .. }) | Step::Damaged(Frame { len, written: true, .. }) => {
                let end = SECTOR_BYTES + usize::try_from(len).expect("it is in memory");
                let frame = bytes.slice(SECTOR_BYTES..end);
                Says::Holds(Self {
                    file: file.clone(),
                    frame,
                    zeros_to,
                    is_damaged,
                    boot: segment.boot(),
                    chain,
                    sequence,
                })
            }
            Step::Damaged(_) | Step::Invalid(_) => Says::Nothing,
        }
    }

    /// Returns whether its frame belongs at a position.
    pub(super) const fn is_of(&self, at: &Cursor) -> bool {
        self.chain == at.chain && self.sequence == at.sequence
    }

    /// Returns whether its boot found a frame of another boot torn, after the last frame `at`, and
    /// began to erase it.
    pub(super) fn erases(&self, at: &Cursor, written_by: BootNumber) -> bool {
        self.is_of(at) && self.boot > written_by
    }

    /// Returns whether its frame follows `frame`. If so, `frame` was durable when the backup was
    /// made.
    pub(super) const fn vouches_for(&self, frame: &Frame) -> bool {
        self.chain == frame.checksum && self.sequence == frame.header.sequence.saturating_add(1)
    }
}
