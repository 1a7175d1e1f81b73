//! Checks the bytes of one file against their checksums, piece by piece and without I/O.
//!
//! Not here: the pace, and the consequences of damage ([`super::folder`]).

use bytes::Bytes;

use crate::node::{Needed, is_identity_record};
use crate::process::{DiskOp, FileName};
use crate::server::handle::record::{MEMBER, Record};
use crate::store::format::{FileHeader, SECTOR_BYTES, SegmentId};
use crate::store::names::Owner;
use crate::store::reader::{Reader, Step};
use crate::store::snapshot::{RECORD_HEADER_BYTES, Records};

/// The length of a read, unless a frame is longer. A write of the log may have to wait for it. No
/// identity file is longer.
const PIECE_BYTES: u64 = 1 << 20;

/// The check of one file.
pub(super) struct Scrub {
    file: FileName,
    /// The end of the bytes to check.
    end: u64,
    offset: u64,
    len: u64,
    expected: Expected,
}

/// The content of the next read.
enum Expected {
    /// A short file, and its test.
    Record(fn(&Bytes) -> bool),
    /// A piece of a snapshot. The number counts the bytes of its whole records so far.
    Snapshot(Records, u64),
    Header(SegmentId),
    /// The last reserved byte of a segment. Reading it detects a truncated file, which the next
    /// start would refuse.
    LastByte(Reader),
    Frames(Reader),
}

/// The result of a piece.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    Continues,
    Whole,
    Wrong,
}

impl Scrub {
    /// Returns `None` for a file without content.
    pub fn of(Needed { file, bytes, .. }: &Needed) -> Option<Self> {
        let (expected, len) = match Owner::of(file) {
            Owner::Identity => (Expected::Record(is_identity_record), PIECE_BYTES),
            Owner::Snapshot(_) => {
                (Expected::Snapshot(Records::default(), 0), PIECE_BYTES.min(*bytes))
            }
            Owner::Segment(segment) => (Expected::Header(segment), SECTOR_BYTES as u64),
            _ if &*file.0 == MEMBER => {
                (Expected::Record(|bytes| Record::decode(bytes).is_some()), PIECE_BYTES)
            }
            _ => return None,
        };
        Some(Self { file: file.clone(), end: *bytes, offset: 0, len, expected })
    }

    pub fn next_read(&self) -> DiskOp {
        DiskOp::Read { file: self.file.clone(), offset: self.offset, len: self.len }
    }

    /// Takes the bytes of that read.
    pub fn take(&mut self, bytes: &Bytes) -> Progress {
        match &mut self.expected {
            Expected::Record(is_whole) if is_whole(bytes) => Progress::Whole,
            Expected::Record(_) => Progress::Wrong,
            _ if bytes.len() as u64 != self.len => Progress::Wrong,
            Expected::Snapshot(records, checked) => {
                records.add_shared(bytes.clone());
                while let Some(record) = records.take_record().transpose() {
                    let Ok(record) = record else { return Progress::Wrong };
                    *checked += (RECORD_HEADER_BYTES + record.len()) as u64;
                }
                if *checked == self.end {
                    Progress::Whole
                } else {
                    self.continue_at(self.offset + self.len, 1)
                }
            }
            &mut Expected::Header(segment) => self.take_header(segment, bytes),
            &mut Expected::LastByte(reader) => self.take_frames(reader, &[]),
            &mut Expected::Frames(reader) => self.take_frames(reader, bytes),
        }
    }

    fn take_header(&mut self, segment: SegmentId, bytes: &[u8]) -> Progress {
        let header = bytes.first_chunk().and_then(|sector| FileHeader::decode(sector).ok());
        let Some(header) = header.filter(|header| header.segment == segment) else {
            return Progress::Wrong;
        };
        self.expected = Expected::LastByte(Reader::new(&header));
        (self.offset, self.len) = (header.file_bytes.max(self.end) - 1, 1);
        Progress::Continues
    }

    fn take_frames(&mut self, mut reader: Reader, mut bytes: &[u8]) -> Progress {
        while reader.offset() < self.end {
            match reader.check(bytes) {
                Step::Complete(frame) => {
                    bytes = &bytes[usize::try_from(frame.len).expect("it is in memory")..]
                }
                Step::Incomplete { needed } => {
                    self.expected = Expected::Frames(reader);
                    return self.continue_at(reader.offset(), needed);
                }
                Step::Damaged(_) | Step::Invalid(_) => return Progress::Wrong,
            }
        }
        Progress::Whole
    }

    /// Plans a read of at least `needed` bytes.
    fn continue_at(&mut self, offset: u64, needed: u64) -> Progress {
        (self.offset, self.len) = (offset, needed.max(PIECE_BYTES).min(self.end - offset));
        if self.len < needed { Progress::Wrong } else { Progress::Continues }
    }
}
