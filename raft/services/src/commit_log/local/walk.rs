//! The one reader of a segment's file. It goes from record to record, and checks each.

use std::ops::Range;

use bytes::{Buf as _, Bytes};
use squall_raft::process::FileName;
use squall_raft::server::files::Disk;

use super::format::{
    self, FRAME_BYTES, MARK_BYTES, Point, Record, SECTOR_BYTES, Segment, next_sector, to_usize,
};
use super::io::Io;
use super::{Damage, DamageKind, LogError};

/// An index has a point after this many bytes of its segment. A read passes over at most as many.
pub(super) const SPACING_BYTES: u64 = 32 << 10;

/// The length of one read of many records. They are checked while they are still in the processor's
/// cache.
pub(super) const CHUNK_BYTES: u64 = 256 << 10;

pub(super) struct Walk {
    segment: Segment,
    file: FileName,
    /// The place before the next record.
    pub at: Point,
    /// The place before the last mark that was passed.
    pub durable: Point,
    /// False if checksums are ignored.
    pub checks: bool,
    /// The bytes of the file from `buffered` on.
    buffer: Bytes,
    buffered: u64,
    chunk_bytes: u64,
}

/// The findings of a walk through a whole file.
pub(super) struct Scan {
    pub points: Vec<Point>,
    /// The end of the last whole record.
    pub end: Point,
    /// The end of the records that a mark vouches for.
    pub durable: Point,
    /// Unreadable ranges that a later mark proves to have been durable.
    pub damage: Vec<Damage>,
}

impl Walk {
    /// Reads nothing after the position of the segment's end.
    pub fn new(segment: Segment, at: Point, chunk_bytes: u64) -> Self {
        Self {
            segment,
            file: segment.file(),
            at,
            durable: at,
            checks: true,
            buffer: Bytes::new(),
            buffered: at.position,
            chunk_bytes,
        }
    }

    /// The bytes from a position on: at least `len`, if the segment has them.
    #[inline]
    fn bytes<D: Disk>(
        &mut self,
        io: &mut Io<D>,
        position: u64,
        len: usize,
    ) -> Result<&[u8], LogError> {
        let left = self.segment.end.position.saturating_sub(position);
        if position < self.buffered
            || position + left.min(len as u64) > self.buffered + self.buffer.len() as u64
        {
            self.fill(io, position, left.min(self.chunk_bytes.max(len as u64)))?;
        }
        Ok(self.buffer.get(to_usize(position - self.buffered)..).unwrap_or_default())
    }

    #[cold]
    fn fill<D: Disk>(&mut self, io: &mut Io<D>, position: u64, len: u64) -> Result<(), LogError> {
        // The allocator can hand out the same memory again.
        self.buffer = Bytes::new();
        (self.buffer, self.buffered) =
            (io.read(&self.file, position, len)?.unwrap_or_default(), position);
        Ok(())
    }

    /// Passes the next record, and returns the length of its tag and the place of its payload in
    /// the buffer. Returns `None` if no whole record follows.
    #[inline]
    pub fn step<D: Disk>(
        &mut self,
        io: &mut Io<D>,
    ) -> Result<Option<(usize, Range<usize>)>, LogError> {
        let (segment, Point { offset, mut position, payload }) = (self.segment, self.at);
        let sector = next_sector(position);
        let padding = to_usize(sector - position);
        let bytes = self.bytes(io, position, padding + MARK_BYTES + FRAME_BYTES)?;
        let is_marked = bytes
            .get(padding..)
            .and_then(|it| segment.marked(it, sector))
            .is_some_and(|mark| mark.offset == offset);
        let lengths =
            format::lengths(if is_marked { &bytes[padding + MARK_BYTES..] } else { bytes });
        if is_marked {
            (self.durable, position) = (self.at, sector + MARK_BYTES as u64);
        }
        let Some((tag_len, len)) = lengths else { return Ok(None) };

        let frame_len = FRAME_BYTES + tag_len + len;
        let (end, checks) = (position + frame_len as u64, self.checks);
        if end > segment.end.position
            || !self
                .bytes(io, position, frame_len)?
                .get(..frame_len)
                .is_some_and(|it| !checks || format::is_record(it, segment.log, offset))
        {
            return Ok(None);
        }

        self.at = Point { offset: offset + 1, position: end, payload: payload + len as u64 };
        let end = to_usize(end - self.buffered);
        Ok(Some((tag_len, end - len..end)))
    }

    /// Like [`Self::step`], and returns the record.
    #[inline]
    pub fn record<D: Disk>(&mut self, io: &mut Io<D>) -> Result<Option<Record>, LogError> {
        Ok(self.step(io)?.map(|(tag_len, payload)| {
            let mut tag = &self.buffer[payload.start - tag_len..payload.start];
            let tag = (tag_len > 0).then(|| (tag.get_u64_le(), tag.get_u64_le()));
            Record { offset: self.at.offset - 1, payload: self.buffer.slice(payload), tag }
        }))
    }

    /// The first mark after the present record.
    fn next_mark<D: Disk>(&mut self, io: &mut Io<D>) -> Result<Option<Point>, LogError> {
        let (segment, offset) = (self.segment, self.at.offset);
        for position in
            (next_sector(self.at.position)..segment.end.position).step_by(to_usize(SECTOR_BYTES))
        {
            let bytes = self.bytes(io, position, MARK_BYTES)?;
            let mark = segment.marked(bytes, position).filter(|mark| mark.offset > offset);
            if mark.is_some() || bytes.is_empty() {
                return Ok(mark);
            }
        }
        Ok(None)
    }
}

/// Reads a whole segment. After damage it continues at the next mark.
pub(super) fn scan<D: Disk>(io: &mut Io<D>, segment: Segment) -> Result<Scan, LogError> {
    let (mut walk, mut points, mut damage) =
        (Walk::new(segment, segment.start, CHUNK_BYTES), vec![segment.start], Vec::new());
    loop {
        while walk.step(io)?.is_some() {
            add_point(&mut points, walk.at);
        }
        let Some(mark) = walk.next_mark(io)? else {
            return Ok(Scan { points, end: walk.at, durable: walk.durable, damage });
        };
        damage.push(Damage::new(
            &walk.file,
            walk.at.position,
            walk.at.offset..mark.offset,
            DamageKind::Flipped,
        ));
        points.push(mark);
        walk.at = mark;
    }
}

/// Adds a point to an index if the last one is far enough behind.
#[inline]
pub(super) fn add_point(points: &mut Vec<Point>, point: Point) {
    if points.last().is_none_or(|last| point.position - last.position >= SPACING_BYTES) {
        points.push(point);
    }
}

/// Checks that a file is there and has the header of this segment.
pub(super) fn check_header<D: Disk>(
    io: &mut Io<D>,
    segment: Segment,
) -> Result<Option<Damage>, LogError> {
    let header = io.read(&segment.file(), 0, SECTOR_BYTES)?;
    let kind = match header.as_ref().map(|header| format::owner(header)) {
        None => DamageKind::Missing,
        Some(Some([log, ..])) if log != segment.log => DamageKind::Foreign,
        Some(Some([_, number, first])) if number != segment.number => DamageKind::Swapped { first },
        // Each record has its own checksum, so a damaged header costs none of them.
        Some(_) => return Ok(None),
    };
    Ok(Some(Damage::new(&segment.file(), 0, segment.start.offset..segment.end.offset, kind)))
}

/// Names the reason why no whole record follows `at`. The records before `until` are out of reach.
pub(super) fn diagnose<D: Disk>(
    io: &mut Io<D>,
    segment: Segment,
    at: Point,
    until: u64,
) -> Result<Damage, LogError> {
    if let Some(damage) = check_header(io, segment)? {
        return Ok(damage);
    }
    let (file, expected_bytes) = (segment.file(), segment.end.position);
    let len = io.list()?.into_iter().find(|(name, _)| *name == file).map_or(0, |(_, len)| len);
    if len < expected_bytes {
        let cut = scan(io, segment)?.end.offset;
        if cut <= at.offset {
            return Ok(Damage::new(
                &file,
                len,
                cut..segment.end.offset,
                DamageKind::Cut { expected_bytes },
            ));
        }
    }
    Ok(Damage::new(&file, at.position, at.offset..until, DamageKind::Flipped))
}
