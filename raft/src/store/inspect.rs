//! Shows the content of a segment frame by frame, for people. It continues after damage, where a
//! recovery would stop.
//!
//! A [`Walk`] keeps at most one frame in memory and judges nothing. A
//! [`DryRun`](super::recovery::DryRun) tells what a boot would do with the folder.
//!
//! Not here: access to files, and messages for people (the `squall` binary).

use super::Fault;
use super::format::{FileHeader, HeaderFault, SECTOR_BYTES};
use super::reader::{Frame, Reader, Step};
use super::recovery::READ_BYTES;
use super::zeros::last_nonzero;

const SECTOR: u64 = SECTOR_BYTES as u64;

/// A finding in a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// The file header. It comes first, if it is intact.
    Header(FileHeader),
    /// The header is missing, damaged or of a later version. Nothing else can be read.
    NoHeader(HeaderFault),
    /// A frame with intact identifiers. Its payloads may be damaged.
    Frame(Frame),
    /// Bytes that are not a frame and not all zeros.
    Bytes(Place),
}

/// A part of a segment that is not a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// Offset of its first byte.
    pub offset: u64,
    /// Offset after its last byte that is not zero, or offset of the next frame.
    pub end: u64,
    /// The defect of the frame that begins there.
    pub fault: Fault,
    /// True if that frame was written to its end. If not, and if no frame follows, a power loss may
    /// be the cause.
    pub written: bool,
    /// True if an intact frame follows.
    pub followed: bool,
}

/// A walk through one segment.
///
/// ```
/// use squall_raft::store::Identity;
/// use squall_raft::store::format::{FileHeader, SegmentId};
/// use squall_raft::store::inspect::{Found, Walk};
/// use squall_raft::types::LogIndex;
///
/// let header = FileHeader::first(Identity::default(), SegmentId { base: LogIndex(1), unique: 1 });
/// let file = header.encode();
/// let (mut walk, mut found) = (Walk::of(file.len() as u64), Vec::new());
/// while let Some((offset, len)) = walk.wants() {
///     let from = offset as usize;
///     walk.take(&file[from..from + len as usize], |what| found.push(what));
/// }
/// assert_eq!(found, [Found::Header(header)]);
/// ```
#[derive(Clone, Debug)]
pub struct Walk {
    bytes: u64,
    phase: InspectPhase,
}

#[derive(Clone, Debug)]
enum InspectPhase {
    Header,
    Frames {
        reader: Reader,
        needed: u64,
    },
    /// Searches for a frame after a damaged place, sector by sector.
    Searching {
        reader: Reader,
        place: Place,
        at: u64,
    },
    Done,
}

impl Walk {
    /// A walk through a file of `bytes` bytes.
    #[must_use]
    pub const fn of(bytes: u64) -> Self {
        Self { bytes, phase: InspectPhase::Header }
    }

    /// The next read, as an offset and a number of bytes; `None` at the end.
    #[must_use]
    pub fn wants(&self) -> Option<(u64, u64)> {
        let (offset, len) = match &self.phase {
            InspectPhase::Header => (0, SECTOR),
            InspectPhase::Frames { reader, needed } => (reader.offset(), READ_BYTES.max(*needed)),
            InspectPhase::Searching { at, .. } => (*at, READ_BYTES),
            InspectPhase::Done => return None,
        };
        Some((offset, len.min(self.bytes.saturating_sub(offset))))
    }

    /// Takes the bytes that were read. If they are fewer than wanted, the file ends there now.
    pub fn take(&mut self, bytes: &[u8], mut found: impl FnMut(Found)) {
        if let Some((offset, wanted)) = self.wants()
            && (bytes.len() as u64) < wanted
        {
            self.bytes = offset + bytes.len() as u64;
        }
        self.phase = match std::mem::replace(&mut self.phase, InspectPhase::Done) {
            InspectPhase::Header => Self::header(bytes, &mut found),
            InspectPhase::Frames { reader, .. } => self.frames(reader, bytes, &mut found),
            InspectPhase::Searching { reader, place, at } => {
                match self.search(reader, place, at, bytes, &mut found) {
                    Ok((later, rest)) => self.frames(later, rest, &mut found),
                    Err(phase) => phase,
                }
            }
            InspectPhase::Done => InspectPhase::Done,
        };
    }

    fn header(bytes: &[u8], found: &mut impl FnMut(Found)) -> InspectPhase {
        match bytes.first_chunk().map_or(Err(HeaderFault::Damaged), FileHeader::decode) {
            Ok(header) => {
                found(Found::Header(header));
                InspectPhase::Frames { reader: Reader::new(&header), needed: SECTOR }
            }
            Err(fault) => {
                found(Found::NoHeader(fault));
                InspectPhase::Done
            }
        }
    }

    fn frames(
        &self,
        mut reader: Reader,
        mut bytes: &[u8],
        found: &mut impl FnMut(Found),
    ) -> InspectPhase {
        loop {
            let offset = reader.offset();
            let (fault, written) = match reader.next(bytes) {
                Step::Complete(frame) => {
                    found(Found::Frame(frame));
                    bytes = bytes_after(bytes, reader.offset() - offset);
                    continue;
                }
                Step::Damaged(frame) => {
                    reader.skip(&frame);
                    found(Found::Frame(frame));
                    bytes = bytes_after(bytes, reader.offset() - offset);
                    continue;
                }
                Step::Incomplete { needed } if needed <= self.bytes.saturating_sub(offset) => {
                    return InspectPhase::Frames { reader, needed };
                }
                Step::Incomplete { .. } => (Fault::EndsEarly, false),
                Step::Invalid(invalid) => (invalid.fault, invalid.written),
            };

            let place = Place { offset, end: offset, fault, written, followed: false };
            match self.search(reader, place, offset, bytes, found) {
                Ok((later, rest)) => (reader, bytes) = (later, rest),
                Err(phase) => return phase,
            }
        }
    }

    /// Searches for a later frame. Returns a reader at that frame and the bytes from there on, or
    /// the next phase.
    fn search<'a>(
        &self,
        reader: Reader,
        mut place: Place,
        mut at: u64,
        bytes: &'a [u8],
        found: &mut impl FnMut(Found),
    ) -> Result<(Reader, &'a [u8]), InspectPhase> {
        for (number, sector) in bytes.chunks(SECTOR_BYTES).enumerate() {
            if at > place.offset
                && let Some(later) = reader.at_later_frame(at, sector)
            {
                found(Found::Bytes(Place { end: at, followed: true, ..place }));
                return Ok((later, &bytes[number * SECTOR_BYTES..]));
            }
            if let Some(last) = last_nonzero(sector) {
                place.end = at + last as u64 + 1;
            }
            at += sector.len() as u64;
        }

        if at < self.bytes {
            return Err(InspectPhase::Searching { reader, place, at });
        }
        if place.end > place.offset {
            found(Found::Bytes(place));
        }
        Err(InspectPhase::Done)
    }
}

fn bytes_after(bytes: &[u8], count: u64) -> &[u8] {
    usize::try_from(count).ok().and_then(|count| bytes.get(count..)).unwrap_or_default()
}
