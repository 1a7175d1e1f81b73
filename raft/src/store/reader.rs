//! Reads frames one after another, from bytes that may be damaged.
//!
//! A [`Reader`] is only a position. Its caller keeps the bytes, so copying a reader is free, and no
//! byte needs to be fetched twice. Recovery walks through a file with it. An observer follows a
//! durable image with it.
//!
//! Not here: the reaction to a frame that is not intact ([`super::recovery`]).

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use super::Fault;
use super::body::{Body, Piece};
use super::configuration::decode_configuration;
use super::format::{
    Cursor, FLAG_VOTE, FRAME_HEADER_BYTES, FileHeader, FrameHeader, KIND_COMMAND,
    KIND_CONFIGURATION, KIND_HARD_STATE, KIND_NOOP, KIND_PURGE, KIND_SEALED, KIND_TRUNCATE,
    NUMBERS_END, RECORD_HEADER_BYTES, RecordHeader, SECTOR_BYTES, SECTOR_ROOM_BYTES, frame_bytes,
    u32_at,
};
use super::snapshot::SnapshotHeader;
use crate::checksum::{crc32c, crc32c_append};
use crate::entry::{CommandDigest, Entry, HardState, Payload};
use crate::types::{BootNumber, LogId, LogIndex, NodeId};

/// A position between two frames of a segment.
///
/// ```
/// use squall_raft::entry::{HardState, Persist};
/// use squall_raft::store::Identity;
/// use squall_raft::store::format::{Cursor, FileHeader, SegmentId};
/// use squall_raft::store::reader::{Reader, Record, Step};
/// use squall_raft::store::writer::FrameWriter;
/// use squall_raft::types::{IoId, LogIndex, Term};
///
/// let header = FileHeader::first(Identity::default(), SegmentId { base: LogIndex(1), unique: 1 });
/// let state = HardState { term: Term(3), vote: None };
/// let mut at = Cursor::first(&header);
/// let bytes =
///     FrameWriter::default().encode(&mut at, IoId::default(), [Persist::HardState(state)].iter());
///
/// let mut reader = Reader::new(&header);
/// assert_eq!(reader.next(&bytes[..100]), Step::Incomplete { needed: 512 });
/// let Step::Complete(frame) = reader.next(&bytes) else { panic!("intact") };
/// assert_eq!(frame.records, [Record::HardState(state)]);
/// assert_eq!(reader.cursor(), at);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reader {
    at: Cursor,
}

/// The result of reading at a reader's position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// An intact frame. The reader has moved after it.
    Complete(Frame),
    /// The frame needs more bytes. The reader has not moved.
    Incomplete {
        /// Number of bytes in total, counted from the position.
        needed: u64,
    },
    /// A frame with intact identifiers and a damaged payload. The reader has not moved;
    /// [`Reader::skip`] moves it after the frame.
    Damaged(Frame),
    /// Not a frame, or a frame whose identifiers are lost. The reader has not moved.
    Invalid(Invalid),
}

/// A frame whose identifiers are intact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Its header.
    pub header: FrameHeader,
    /// The header's checksum, which the next frame chains to.
    pub checksum: u32,
    /// Its records, in order.
    pub records: Vec<Record>,
    /// The records' identifiers as they are written, one header per record. Empty from
    /// [`Reader::check`].
    pub headers: Vec<RecordHeader>,
    /// Offset of its first byte in the file.
    pub offset: u64,
    /// Number of bytes that it takes in the file.
    pub len: u64,
    /// Number of payloads that do not match their checksums.
    pub damaged: u32,
    /// True if every one of its sectors was written to its end.
    pub written: bool,
    /// True if one of the damaged payloads names the members.
    pub lost_members: bool,
    /// The snapshot that a purge names.
    pub published: Option<Box<SnapshotHeader>>,
}

impl Frame {
    /// The bytes of the file that hold the payload of a record, by its position in the frame. The
    /// stamps of their sectors are between them. `None` if there is no payload, or
    /// [`Self::headers`] is empty.
    #[must_use]
    pub fn payload_place(&self, record: usize) -> Option<Range<u64>> {
        let bytes = u64::from(self.headers.get(record)?.payload_bytes);
        let before: u64 =
            self.headers[..record].iter().map(|header| u64::from(header.payload_bytes)).sum();
        let first = (FRAME_HEADER_BYTES + self.headers.len() * RECORD_HEADER_BYTES) as u64 + before;
        let (sector, room) = (SECTOR_BYTES as u64, SECTOR_ROOM_BYTES as u64);
        let place = |byte: u64| self.offset + byte / room * sector + byte % room;
        (bytes > 0).then(|| place(first)..place(first + bytes - 1) + 1)
    }
}

/// One record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Term and vote changed.
    HardState(HardState),
    /// The log grew.
    Entry(Entry),
    /// The log grew by an entry whose payload is damaged.
    Damaged(LogId),
    /// The log grew by intact commands, which are returned without their content: see
    /// [`Reader::check`].
    Intact(Run),
    /// The log's tail was removed.
    Truncate {
        /// The new last index.
        last: LogIndex,
    },
    /// The log's head was removed.
    Purge {
        /// The last removed entry.
        through: LogId,
    },
    /// The segment ends here.
    Sealed {
        /// Unique id of the next segment.
        next: u64,
    },
}

/// Consecutive commands of one term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// Term and index of the first.
    pub first: LogId,
    /// Length and digest of each command. Not empty.
    pub commands: Vec<Summed>,
}

/// Length and digest of a command whose content was checked and not kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summed {
    /// Length of its payload.
    pub payload_bytes: u32,
    /// [`Payload::digest`].
    pub digest: u64,
}

impl Run {
    #[inline]
    const fn is_followed_by(&self, id: LogId) -> bool {
        id.term.0 == self.first.term.0
            && id.index.0 == self.first.index.0 + self.commands.len() as u64
    }

    /// All commands, with their terms and indexes.
    pub fn iter(&self) -> impl Iterator<Item = (LogId, &Summed)> {
        let LogId { term, index } = self.first;
        (index.0..)
            .zip(&self.commands)
            .map(move |(index, command)| (LogId { term, index: LogIndex(index) }, command))
    }
}

/// The handling of payloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Payloads {
    Kept,
    Checked,
    /// `PayloadsUnchecked`: payloads are not verified.
    #[cfg(feature = "mutants")]
    Believed,
}

/// Bytes that are not an intact frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invalid {
    /// Offset of the first byte.
    pub offset: u64,
    /// The defect.
    pub fault: Fault,
    /// Offset of the frame's end, if its header is intact.
    pub end: Option<u64>,
    /// True if all sectors that certainly belong to the frame were written to their ends.
    pub written: bool,
}

impl Reader {
    /// The position after a file header.
    #[must_use]
    pub fn new(header: &FileHeader) -> Self {
        Self { at: Cursor::first(header) }
    }

    /// The position of a writer or of another reader.
    #[must_use]
    pub const fn at(cursor: Cursor) -> Self {
        Self { at: cursor }
    }

    /// Offset of the next frame.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.at.offset
    }

    /// The position, for a writer that continues here.
    #[must_use]
    pub const fn cursor(&self) -> Cursor {
        self.at
    }

    /// Reads the frame at the position. `bytes` begins there and may end anywhere.
    pub fn next(&mut self, bytes: &[u8]) -> Step {
        self.step(bytes, Payloads::Kept)
    }

    /// As [`Self::next`], with the same checks, but returns intact commands without their content,
    /// as [`Record::Intact`]. For callers that do not need the content: keeping it takes longer
    /// than checking it.
    pub fn check(&mut self, bytes: &[u8]) -> Step {
        self.step(bytes, Payloads::Checked)
    }

    /// `PayloadsUnchecked`: as [`Self::next`], but payloads are not compared with their checksums.
    #[cfg(feature = "mutants")]
    pub(super) fn believe(&mut self, bytes: &[u8]) -> Step {
        self.step(bytes, Payloads::Believed)
    }

    fn step(&mut self, bytes: &[u8], payloads: Payloads) -> Step {
        let step = self.peek(bytes, payloads).unwrap_or_else(Step::Invalid);
        if let Step::Complete(frame) = &step {
            self.skip(frame);
        }
        step
    }

    /// The boot that wrote the frame at the position, if its header is intact.
    pub(super) fn written_by(&self, bytes: &[u8]) -> Option<BootNumber> {
        let (header, _) = self.header(bytes.first_chunk()?).ok()?;
        Some(header.io.boot)
    }

    /// Moves after the frame at the position.
    ///
    /// # Panics
    /// If the frame is not the one at the position.
    pub fn skip(&mut self, frame: &Frame) {
        assert_eq!(
            (frame.offset, frame.header.sequence),
            (self.at.offset, self.at.sequence),
            "the frame at the position"
        );
        self.at = self.at.behind(frame.checksum, frame.len);
    }

    /// Returns whether a sector begins a frame that was written later than the frame that belongs
    /// at the position. The sector may be anywhere after the position.
    #[must_use]
    pub fn is_later_frame(&self, sector: &[u8]) -> bool {
        self.at_later_frame(0, sector).is_some()
    }

    /// The position of the later frame that a sector begins. Only for inspection, because the bytes
    /// before that frame are unknown.
    #[must_use]
    pub fn at_later_frame(&self, offset: u64, sector: &[u8]) -> Option<Self> {
        let (header, _) =
            sector.first_chunk().and_then(|bytes| FrameHeader::decode(bytes, self.at.seed))?;
        let FrameHeader { sequence, chain, .. } = header;
        (sequence > self.at.sequence)
            .then_some(Self { at: Cursor { offset, chain, sequence, ..self.at } })
    }

    fn peek(&self, bytes: &[u8], payloads: Payloads) -> Result<Step, Invalid> {
        let Some(first) = bytes.first_chunk::<SECTOR_BYTES>() else {
            return Ok(Step::Incomplete { needed: SECTOR_BYTES as u64 });
        };
        let (header, checksum) = self.header(first)?;
        let body_bytes = header.body_bytes().ok_or(self.lost(Fault::Lengths))?;
        let len = frame_bytes(body_bytes);
        let Some(sectors) = bytes.get(..len) else {
            return Ok(Step::Incomplete { needed: len as u64 });
        };
        let read = if payloads == Payloads::Checked {
            check(&header, &mut Body::in_place(sectors))
        } else {
            keep(&header, &mut Body::copied(sectors, body_bytes), payloads)
        };

        // The stamps come after the checksums, because by now all sectors are in the processor's
        // cache.
        let written = self.is_written(sectors);
        let Content { records, headers, payloads } =
            read.map_err(|Unreadable { fault, is_identified }| Invalid {
                fault,
                end: Some(self.at.offset + len as u64),
                // If the checksums of all identifiers match, a power loss cannot be the cause.
                written: written || is_identified,
                offset: self.at.offset,
            })?;

        let (offset, len, Findings { damaged, lost_members, published }) =
            (self.at.offset, len as u64, payloads);
        let frame = Frame {
            header,
            checksum,
            records,
            headers,
            offset,
            len,
            damaged,
            written,
            lost_members,
            published,
        };
        Ok(if damaged == 0 { Step::Complete(frame) } else { Step::Damaged(frame) })
    }

    fn header(&self, sector: &[u8; SECTOR_BYTES]) -> Result<(FrameHeader, u32), Invalid> {
        let start =
            sector.first_chunk::<FRAME_HEADER_BYTES>().expect("a header is shorter than a sector");
        let Some((header, checksum)) = FrameHeader::decode(start, self.at.seed) else {
            // Overwriting a frame with zeros destroys its first byte first and its stamp last.
            let written = sector[0] != 0 && u32_at(sector, SECTOR_ROOM_BYTES) == self.at.stamp();
            return Err(Invalid {
                offset: self.at.offset,
                fault: Fault::FrameHeader,
                end: None,
                written,
            });
        };

        let (found, expected) = (header.sequence, self.at.sequence);
        if found != expected {
            return Err(self.lost(Fault::Sequence { found, expected }));
        }

        if header.chain != self.at.chain {
            return Err(self.lost(Fault::Chain { found: header.chain, expected: self.at.chain }));
        }
        Ok((header, checksum))
    }

    /// Refuses an intact header that does not belong here. Unwritten sectors hold zeros, so a power
    /// loss cannot be the cause.
    fn lost(&self, fault: Fault) -> Invalid {
        Invalid { offset: self.at.offset, fault, end: None, written: true }
    }

    fn is_written(&self, sectors: &[u8]) -> bool {
        let stamp = self.at.stamp();
        sectors
            .chunks_exact(SECTOR_BYTES)
            .fold(true, |written, sector| written & (u32_at(sector, SECTOR_ROOM_BYTES) == stamp))
    }
}

/// The content of a frame.
struct Content {
    records: Vec<Record>,
    headers: Vec<RecordHeader>,
    payloads: Findings,
}

/// The facts about the payloads of a frame.
#[derive(Default)]
struct Findings {
    damaged: u32,
    lost_members: bool,
    published: Option<Box<SnapshotHeader>>,
}

/// The reason why a frame's content is unknown.
struct Unreadable {
    fault: Fault,
    /// True if the checksums of all identifiers had matched before.
    is_identified: bool,
}

/// Reads a frame and keeps the content of its commands.
fn keep(
    header: &FrameHeader,
    body: &mut Body<'_>,
    wanted: Payloads,
) -> Result<Content, Unreadable> {
    let identifiers = identifiers(header, body)?;
    let headers: Vec<_> = chunks(&identifiers).iter().filter_map(RecordHeader::fields).collect();
    let (mut records, mut payloads) = (Vec::with_capacity(headers.len()), Findings::default());
    for (number, one) in (0..).zip(&headers) {
        records.push(record(one, body, number, wanted, &mut payloads).map_err(after_identifiers)?);
    }
    Ok(Content { records, headers, payloads })
}

/// Reads a frame without the content of its commands. Many small commands take most of a recovery's
/// time, so nothing is allocated for a single one.
fn check(header: &FrameHeader, body: &mut Body<'_>) -> Result<Content, Unreadable> {
    let identifiers = identifiers(header, body)?;
    let (mut records, mut payloads) = (Vec::with_capacity(1), Findings::default());
    for (number, one) in (0..).zip(chunks(&identifiers).iter().filter_map(RecordHeader::fields)) {
        let record = if one.kind == KIND_COMMAND {
            let id = bounded(LogId::new(one.term, one.index), number).map_err(after_identifiers)?;
            match (sum_up(&one, body), records.last_mut()) {
                (Some(summed), Some(Record::Intact(run))) if run.is_followed_by(id) => {
                    run.commands.push(summed);
                    continue;
                }
                (Some(summed), last) => {
                    let mut commands = Vec::with_capacity(if last.is_none() {
                        header.records as usize
                    } else {
                        1
                    });
                    commands.push(summed);
                    Record::Intact(Run { first: id, commands })
                }
                (None, _) => {
                    payloads.damaged += 1;
                    Record::Damaged(id)
                }
            }
        } else {
            record(&one, body, number, Payloads::Checked, &mut payloads)
                .map_err(after_identifiers)?
        };
        records.push(record);
    }
    Ok(Content { records, headers: Vec::new(), payloads })
}

const fn after_identifiers(fault: Fault) -> Unreadable {
    Unreadable { fault, is_identified: true }
}

/// The record headers of a frame, as bytes. All of them are intact, and the lengths of their
/// payloads add up to that of the frame.
fn identifiers<'a>(header: &FrameHeader, body: &mut Body<'a>) -> Result<Cow<'a, [u8]>, Unreadable> {
    let bytes = body.apart(header.records as usize * RECORD_HEADER_BYTES);
    let is_intact = crc32c(&bytes) == header.records_checksum;
    // If they match their common checksum, each one is intact.
    let has_fields = |chunk| {
        if is_intact { RecordHeader::fields(chunk) } else { RecordHeader::decode(chunk) }.is_some()
    };
    let culprit = (0..).zip(chunks(&bytes)).find(|(_, chunk)| !has_fields(chunk));
    // If every header is intact and the common checksum is wrong, they belong to another frame.
    if let Some(record) = culprit.map(|(record, _)| record).or((!is_intact).then_some(0)) {
        return Err(Unreadable { fault: Fault::RecordHeader { record }, is_identified: false });
    }
    let total: u64 = chunks(&bytes).iter().map(RecordHeader::payload_bytes_of).sum();
    if total == header.payload_bytes { Ok(bytes) } else { Err(after_identifiers(Fault::Lengths)) }
}

fn chunks(identifiers: &[u8]) -> &[[u8; RECORD_HEADER_BYTES]] {
    identifiers.as_chunks().0
}

fn record(
    header: &RecordHeader,
    body: &mut Body<'_>,
    number: u32,
    wanted: Payloads,
    payloads: &mut Findings,
) -> Result<Record, Fault> {
    let id = LogId::new(header.term, header.index);
    let payload = body.next(header.payload_bytes as usize);
    match header.kind {
        KIND_NOOP | KIND_COMMAND | KIND_CONFIGURATION => {
            let record = entry(bounded(id, number)?, header, &payload, number, wanted)?;
            if matches!(record, Record::Damaged(_)) {
                payloads.damaged += 1;
                payloads.lost_members |= header.kind == KIND_CONFIGURATION;
            }
            Ok(record)
        }
        KIND_HARD_STATE => {
            let vote = (header.flags & FLAG_VOTE != 0).then_some(NodeId(header.index));
            let LogId { term, .. } = bounded(LogId { index: LogIndex(0), ..id }, number)?;
            Ok(Record::HardState(HardState { term, vote }))
        }
        KIND_TRUNCATE => Ok(Record::Truncate { last: bounded(id, number)?.index }),
        KIND_PURGE => {
            // Earlier releases named no snapshot, and a later one may say more about it.
            let is_intact = crc32c(payload.bytes) == header.payload_checksum;
            payloads.damaged += u32::from(!is_intact);
            payloads.published =
                SnapshotHeader::decode(&payload.keep()).ok().filter(|_| is_intact).map(Box::new);
            Ok(Record::Purge { through: bounded(id, number)? })
        }
        KIND_SEALED => Ok(Record::Sealed { next: header.index }),
        kind => Err(Fault::RecordKind { record: number, kind }),
    }
}

/// Refuses an index or a term so large that counting on from it might overflow.
const fn bounded(id: LogId, record: u32) -> Result<LogId, Fault> {
    if (id.index.0 | id.term.0) < NUMBERS_END { Ok(id) } else { Err(Fault::Absurd { record }) }
}

/// Checks a command without keeping it. Returns its length and digest, or `None` if it is damaged.
/// Each part is summed for both at once, while it is in the processor's cache.
#[inline]
fn sum_up(header: &RecordHeader, body: &mut Body<'_>) -> Option<Summed> {
    let (mut checksum, mut digest) = (0, CommandDigest::new());
    let len = header.payload_bytes as usize;
    for from in (0..len).step_by(CommandDigest::PART_BYTES) {
        let Piece { bytes, .. } = body.next(CommandDigest::PART_BYTES.min(len - from));
        checksum = crc32c_append(checksum, bytes);
        digest.part(bytes);
    }
    (checksum == header.payload_checksum)
        .then(|| Summed { payload_bytes: header.payload_bytes, digest: digest.value() })
}

fn entry(
    id: LogId,
    header: &RecordHeader,
    payload: &Piece<'_>,
    number: u32,
    wanted: Payloads,
) -> Result<Record, Fault> {
    let is_intact = crc32c(payload.bytes) == header.payload_checksum;
    #[cfg(feature = "mutants")]
    let is_intact = is_intact || wanted == Payloads::Believed;
    #[cfg(not(feature = "mutants"))]
    let _ = wanted;
    if !is_intact {
        return Ok(Record::Damaged(id));
    }
    let payload = match header.kind {
        KIND_NOOP => Payload::Noop,
        KIND_COMMAND => Payload::Command(payload.keep()),
        _ => Payload::Configuration(Arc::new(decode_configuration(&payload.keep(), number)?)),
    };
    Ok(Record::Entry(Entry { id, payload }))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::entry::Persist;
    use crate::membership::Configuration;
    use crate::store::Identity;
    use crate::store::configuration::encode_configuration;
    use crate::store::format::SegmentId;
    use crate::store::writer::FrameWriter;
    use crate::types::{IoId, NodeId, Term};

    /// Two frames of one term each, in the same segment.
    fn history(terms: [u64; 2]) -> [Bytes; 2] {
        let mut at = Cursor::first(&header());
        terms.map(|term| {
            let state = HardState { term: Term(term), vote: None };
            FrameWriter::default().encode(
                &mut at,
                IoId::default(),
                [Persist::HardState(state)].iter(),
            )
        })
    }

    fn reader() -> Reader {
        Reader::new(&header())
    }

    fn header() -> FileHeader {
        FileHeader::first(Identity::default(), SegmentId { base: LogIndex(1), unique: 1 })
    }

    /// The second frame of another history is intact and has the right number. Only the chain
    /// reveals it.
    #[test]
    fn a_frame_that_resurfaces_from_another_history_is_refused() {
        let [ours, _] = history([1, 2]);
        let [_, theirs] = history([8, 9]);
        let mut reader = reader();
        assert!(matches!(reader.next(&ours), Step::Complete(_)));
        let refused = reader.next(&theirs);
        assert!(
            matches!(
                refused,
                Step::Invalid(Invalid { fault: Fault::Chain { .. }, written: true, .. })
            ),
            "{refused:?}"
        );

        let mut without_chain = reader;
        without_chain.at.chain =
            FrameHeader::decode(theirs.first_chunk().unwrap(), reader.at.seed).unwrap().0.chain;
        assert!(
            matches!(without_chain.next(&theirs), Step::Complete(_)),
            "nothing else stands in its way"
        );
    }

    /// The checksums are right, but no release writes this content. It is refused, and never causes
    /// a panic.
    #[test]
    fn intact_nonsense_is_refused() {
        let record = RecordHeader { kind: KIND_NOOP, index: 1, term: 1, ..RecordHeader::default() };
        let zero_voters = [0; 16];
        let checksum = crc32c(&zero_voters);
        let no_voters = RecordHeader {
            kind: KIND_CONFIGURATION,
            payload_bytes: 16,
            payload_checksum: checksum,
            ..record
        };

        for (header, payload, fault) in [
            (
                RecordHeader { kind: 99, ..record },
                &[][..],
                Fault::RecordKind { record: 0, kind: 99 },
            ),
            (RecordHeader { payload_bytes: 7, ..record }, &[], Fault::Lengths),
            (RecordHeader { payload_bytes: u32::MAX, ..record }, &[], Fault::Lengths),
            (no_voters, &zero_voters, Fault::Configuration { record: 0 }),
            (RecordHeader { index: NUMBERS_END, ..record }, &[], Fault::Absurd { record: 0 }),
            (RecordHeader { term: u64::MAX, ..record }, &[], Fault::Absurd { record: 0 }),
            (
                RecordHeader { kind: KIND_COMMAND, index: u64::MAX, ..record },
                &[],
                Fault::Absurd { record: 0 },
            ),
            (
                RecordHeader { kind: KIND_PURGE, index: u64::MAX, ..record },
                &[],
                Fault::Absurd { record: 0 },
            ),
            (
                RecordHeader { kind: KIND_TRUNCATE, index: u64::MAX, ..record },
                &[],
                Fault::Absurd { record: 0 },
            ),
            (
                RecordHeader { kind: KIND_HARD_STATE, term: NUMBERS_END, ..record },
                &[],
                Fault::Absurd { record: 0 },
            ),
        ] {
            let bytes = crafted(&header, payload, payload.len() as u64);
            let refused = reader().next(&bytes);
            assert!(
                matches!(refused, Step::Invalid(Invalid { fault: found, .. }) if found == fault),
                "{refused:?}"
            );
            assert_eq!(reader().check(&bytes), refused);
        }

        let absurd = reader().next(&crafted(&record, &[], u64::MAX));
        assert!(
            matches!(absurd, Step::Invalid(Invalid { fault: Fault::Lengths, .. })),
            "{absurd:?}"
        );
    }

    /// A peer may send joint configurations, and stored data must be readable.
    #[test]
    fn joint_configurations_are_read_as_they_were_written() {
        let nodes = |numbers: &[u64]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
        let configuration =
            Configuration::from_parts(nodes(&[1, 2]), nodes(&[2, 3, 5]), nodes(&[4])).unwrap();
        let mut payload = Vec::new();
        encode_configuration(&configuration, &mut payload);
        assert_eq!(decode_configuration(&payload.clone().into(), 0), Ok(configuration));
        for (at, byte) in [(0, 3), (4, 2), (8, 9), (12, 1), (16, 2), (56, 1)] {
            let mut wrong = payload.clone();
            wrong[at] = byte;
            let refused = decode_configuration(&wrong.into(), 6);
            assert_eq!(refused, Err(Fault::Configuration { record: 6 }), "byte {at}");
        }
    }

    /// A frame of one sector with correct checksums and any content.
    fn crafted(record: &RecordHeader, payload: &[u8], payload_bytes: u64) -> Vec<u8> {
        let at = Cursor::first(&header());
        let records_checksum = crc32c(&record.encode());
        let io = IoId::default();
        let header =
            FrameHeader { sequence: 1, chain: 0, records: 1, payload_bytes, io, records_checksum };
        let mut bytes = [&header.encode(at.seed).0[..], &record.encode(), payload].concat();
        bytes.resize(SECTOR_ROOM_BYTES, 0);
        bytes.extend_from_slice(&at.stamp().to_le_bytes());
        bytes
    }

    /// Commands of about one sector, of about one digest part, and of several parts.
    #[test]
    fn what_is_summed_up_part_by_part_is_what_was_read_at_once() {
        let part = CommandDigest::PART_BYTES;
        let lengths = [0, 1, 507, 508, 509, part - 1, part, part + 1, 3 * part + 7];
        let command = |(index, len): (u64, usize)| {
            let bytes: Vec<u8> =
                (0..len).map(|at| u8::try_from(at * at % 251).expect("small")).collect();
            Entry { id: LogId::new(1, index), payload: Payload::Command(bytes.into()) }
        };
        let append = Persist::Append((1..).zip(lengths).map(command).collect());
        let mut bytes = FrameWriter::default()
            .encode(&mut reader().cursor(), IoId::default(), [&append].into_iter())
            .to_vec();
        let (Step::Complete(read), Step::Complete(checked)) =
            (reader().next(&bytes), reader().check(&bytes))
        else {
            panic!("intact");
        };
        let [Record::Intact(run)] = &checked.records[..] else { panic!("found {checked:?}") };
        assert_eq!(run.commands.len(), read.records.len());

        for (read, (id, summed)) in read.records.iter().zip(run.iter()) {
            let Record::Entry(Entry { id: expected, payload }) = read else {
                panic!("found {read:?}")
            };
            assert_eq!(
                (id, u64::from(summed.payload_bytes), summed.digest),
                (*expected, payload.len_bytes(), payload.digest())
            );
        }

        let last = bytes.len() - SECTOR_BYTES; // in the last part of the last command
        bytes[last] ^= 1;
        let Step::Damaged(checked) = reader().check(&bytes) else { panic!("a byte has changed") };
        assert_eq!(checked.records.last(), Some(&Record::Damaged(LogId::new(1, 9))));
        assert_eq!(checked.damaged, 1);
    }
}
