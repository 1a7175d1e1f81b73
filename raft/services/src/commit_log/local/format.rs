//! The bytes of segments and indexes, and the names of the files. The manual has the layout.
//!
//! Not here: the state files (`state`).

use bytes::{Buf as _, BufMut as _, Bytes};
use squall_raft::process::FileName;

use super::LogError;
use crate::commit_log::crc32c;

const VERSION: u32 = 1;

/// A power loss may destroy each sector that is being written. So no write touches a sector that
/// holds a durable record.
pub(super) const SECTOR_BYTES: u64 = 512;

/// The checksum and the length in front of each record.
pub(super) const FRAME_BYTES: usize = 8;
pub(super) const TAG_BYTES: usize = 16;
pub(super) const MARK_BYTES: usize = 60;

/// The bit of a length that announces a tag.
const HAS_TAG: u32 = 1 << 31;

const HEADER: &[u8; 8] = b"SQUALSEG";
const MARK: &[u8; 8] = b"SQUALSYN";
const INDEX: &[u8; 8] = b"SQUALIDX";

/// Two numbers that the replicator keeps beside a record: its origin, and its number there.
pub(crate) type Tag = (u64, u64);

/// A place between two records of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Point {
    /// The offset of the next record.
    pub offset: u64,
    /// The byte of the file at which the next record, or the padding before it, begins.
    pub position: u64,
    /// The payload bytes of all earlier records, also of those that were truncated.
    pub payload: u64,
}

/// A file of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub log: u64,
    /// No two segments of a log have the same number.
    pub number: u64,
    pub start: Point,
    pub end: Point,
}

impl Segment {
    pub fn file(&self) -> FileName {
        self.name("segment")
    }

    pub fn index_file(&self) -> FileName {
        self.name("index")
    }

    pub fn lengths_file(&self) -> FileName {
        self.name("lengths")
    }

    pub fn files(&self) -> [FileName; 3] {
        [self.lengths_file(), self.index_file(), self.file()]
    }

    fn name(&self, kind: &str) -> FileName {
        FileName(format!("{:020}-{}.{kind}", self.start.offset, self.number).into())
    }

    pub fn header(&self) -> Vec<u8> {
        let mut header = seal(HEADER, [self.log, self.number, self.start.offset], &[]);
        header.resize(to_usize(SECTOR_BYTES), 0);
        header
    }

    /// The mark that follows the records before `end` once they are durable. It is at the start of
    /// the next sector.
    pub fn mark(&self, end: Point) -> Vec<u8> {
        seal(MARK, [self.log, self.number, next_sector(end.position), end.offset, end.payload], &[])
    }

    /// The point of the mark with which `bytes` begin, if it was written for this position.
    #[inline]
    pub fn marked(&self, bytes: &[u8], position: u64) -> Option<Point> {
        let ([log, number, at, offset, payload], _) =
            unseal(MARK, bytes.get(..MARK_BYTES).filter(|it| it.starts_with(MARK))?)?;
        ((log, number, at) == (self.log, self.number, position)).then_some(Point {
            offset,
            position,
            payload,
        })
    }

    pub fn index(&self, points: &[Point]) -> Vec<u8> {
        let mut rest = Vec::new();
        points.iter().for_each(|point| point.put(&mut rest));
        seal(INDEX, [self.log, self.number], &rest)
    }

    /// The points of this segment's index, or `None` if the bytes are something else.
    pub fn indexed(&self, bytes: &[u8]) -> Option<Vec<Point>> {
        let (_, mut rest) =
            unseal(INDEX, bytes).filter(|(owner, _)| *owner == [self.log, self.number])?;
        // The tail may have been cut since.
        let points: Vec<_> = std::iter::from_fn(|| Point::get(&mut rest))
            .filter(|it| it.offset <= self.end.offset)
            .collect();
        (points.first() == Some(&self.start)).then_some(points)
    }
}

impl Point {
    pub fn put(&self, out: &mut Vec<u8>) {
        [self.offset, self.position, self.payload]
            .into_iter()
            .for_each(|word| out.put_u64_le(word));
    }

    pub fn get(bytes: &mut &[u8]) -> Option<Self> {
        let mut word = || bytes.try_get_u64_le().ok();
        Some(Self { offset: word()?, position: word()?, payload: word()? })
    }
}

/// The log, the number and the first offset in a segment's header.
pub(super) fn owner(header: &[u8]) -> Option<[u64; 3]> {
    unseal(HEADER, header).map(|(words, _)| words)
}

/// The number in the name of a segment's file, and whether it is a segment.
pub(super) fn number_of(file: &FileName) -> Option<(u64, bool)> {
    let (stem, kind) = file.0.split_once('.')?;
    let (first, number) = stem.split_once('-')?;
    let is_ours = first.len() == 20
        && first.parse::<u64>().is_ok()
        && matches!(kind, "segment" | "index" | "lengths");
    is_ours.then_some((number.parse().ok()?, kind == "segment"))
}

/// Appends a record. Its length must be below 2 GiB.
#[inline]
pub(super) fn put_record(
    out: &mut Vec<u8>,
    log: u64,
    offset: u64,
    tag: Option<Tag>,
    payload: &[u8],
) {
    let begin = out.len();
    out.put_u32_le(0);
    out.put_u32_le(
        u32::try_from(payload.len()).expect("the length was checked")
            | if tag.is_some() { HAS_TAG } else { 0 },
    );
    if let Some((origin, number)) = tag {
        out.put_u64_le(origin);
        out.put_u64_le(number);
    }
    out.extend_from_slice(payload);
    let checksum = checksum(&out[begin + 4..], log, offset);
    out[begin..][..4].copy_from_slice(&checksum.to_le_bytes());
}

/// The lengths of tag and payload of the record with which `bytes` begin. Nothing has vouched for
/// them yet.
#[inline]
pub(super) fn lengths(bytes: &[u8]) -> Option<(usize, usize)> {
    let len = u32::from_le_bytes(*bytes.get(4..)?.first_chunk()?);
    Some((if len & HAS_TAG == 0 { 0 } else { TAG_BYTES }, (len & !HAS_TAG) as usize))
}

/// Returns whether `frame` is the whole record with this offset.
#[inline]
pub(super) fn is_record(frame: &[u8], log: u64, offset: u64) -> bool {
    frame
        .split_first_chunk()
        .is_some_and(|(found, rest)| u32::from_le_bytes(*found) == checksum(rest, log, offset))
}

/// A record's checksum depends on its log and its offset, so it does not match at any other place.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "both halves are folded into one")]
fn checksum(bytes: &[u8], log: u64, offset: u64) -> u32 {
    let place = log.wrapping_add(offset);
    crc32c(bytes) ^ place as u32 ^ (place >> 32) as u32
}

/// Makes a block: magic, version, the length of the block, some words, other bytes, and a checksum
/// of all that.
pub(crate) fn seal<const N: usize>(magic: &[u8; 8], words: [u64; N], rest: &[u8]) -> Vec<u8> {
    let mut out = magic.to_vec();
    out.put_u32_le(VERSION);
    out.put_u32_le(u32::try_from(20 + 8 * N + rest.len()).expect("a block is far below 4 GiB"));
    words.into_iter().for_each(|word| out.put_u64_le(word));
    out.extend_from_slice(rest);
    out.put_u32_le(crc32c(&out));
    out
}

/// The version and the content of the block with which `bytes` begin. Every version keeps this
/// envelope.
fn envelope<'a>(magic: &[u8; 8], bytes: &'a [u8]) -> Option<(u32, &'a [u8])> {
    let mut head = bytes.strip_prefix(magic)?;
    let (version, len) = (head.try_get_u32_le().ok()?, head.try_get_u32_le().ok()?);
    let (block, found) = bytes.get(..len as usize)?.split_last_chunk()?;
    (crc32c(block) == u32::from_le_bytes(*found)).then_some((version, block.get(16..)?))
}

/// Refuses a whole block of another version, which must not be taken for a damaged one.
pub(crate) fn check_version(
    file: &FileName,
    magic: &[u8; 8],
    bytes: &[u8],
) -> Result<(), LogError> {
    match envelope(magic, bytes) {
        Some((found, _)) if found != VERSION => {
            Err(LogError::Version { file: file.to_string(), found, expected: VERSION })
        }
        _ => Ok(()),
    }
}

/// The inverse of [`seal`].
pub(crate) fn unseal<'a, const N: usize>(
    magic: &[u8; 8],
    bytes: &'a [u8],
) -> Option<([u64; N], &'a [u8])> {
    let (_, mut rest) = envelope(magic, bytes)
        .filter(|(version, rest)| *version == VERSION && rest.len() >= 8 * N)?;
    Some((std::array::from_fn(|_| rest.get_u64_le()), rest))
}

pub(super) const fn next_sector(position: u64) -> u64 {
    position.next_multiple_of(SECTOR_BYTES)
}

pub(super) fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// A record with its offset.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// Its place in the log.
    pub offset: u64,
    /// The bytes that were appended.
    pub payload: Bytes,
    pub(crate) tag: Option<Tag>,
}
