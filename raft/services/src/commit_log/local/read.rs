//! Reads: the index finds a place shortly before a record, and a walk continues from there.

use std::sync::Arc;

use bytes::Bytes;
use squall_raft::server::files::Disk;

use super::format::{FRAME_BYTES, Point, Record, SECTOR_BYTES, Segment};
use super::walk::{self, CHUNK_BYTES, SPACING_BYTES, Walk};
use super::{Damage, Log, LogError};

/// The number of indexes that stay in memory.
const INDEXES_MAX: usize = 16;

impl<D: Disk> Log<D> {
    /// The record at an offset.
    ///
    /// # Errors
    /// If the offset is out of range, the record is damaged, or the disk fails.
    pub fn read(&mut self, offset: u64) -> Result<Bytes, LogError> {
        // The copy does not keep the record's neighbours in memory.
        let record = self
            .read_batch(offset, 1, 0)?
            .pop()
            .map(|record| Bytes::copy_from_slice(&record.payload));
        record.ok_or_else(|| self.out_of_range(offset))
    }

    /// The records from an offset on: at most `records_max`, and at most `bytes_max` of payload
    /// unless the first one alone has more. At [`Self::next`] the batch is empty. It ends before a
    /// record that cannot be read.
    ///
    /// # Errors
    /// If the offset is out of range, the first record is damaged, or the disk fails.
    pub fn read_batch(
        &mut self,
        from: u64,
        records_max: usize,
        bytes_max: u64,
    ) -> Result<Vec<Record>, LogError> {
        let mut records = Vec::new();
        match self.read_on(from, &mut records, records_max, bytes_max) {
            Err(error) if records.is_empty() => Err(error),
            _ => Ok(records),
        }
    }

    /// Adds to a batch, up to its limits, the end of the log, or an error.
    pub(crate) fn read_on(
        &mut self,
        from: u64,
        records: &mut Vec<Record>,
        records_max: usize,
        bytes_max: u64,
    ) -> Result<(), LogError> {
        self.check_bound(from)?;
        let expected = (self.next() - from).min(records_max as u64);
        let mean_bytes =
            self.payload_bytes() / (self.next() - self.lowest()).max(1) + FRAME_BYTES as u64;
        let chunk_bytes = bytes_max
            .max(mean_bytes)
            .min(expected.saturating_mul(mean_bytes))
            .saturating_add(4 * SECTOR_BYTES);
        let mut reader = Reader {
            log: self,
            offset: from,
            chunk_bytes: chunk_bytes.min(CHUNK_BYTES),
            walk: None,
        };
        let mut bytes = records.iter().map(|record| record.payload.len() as u64).sum::<u64>();
        while records.len() < records_max {
            let before = reader.place();
            let Some(record) = reader.next().transpose()? else { break };
            bytes += record.payload.len() as u64;
            if bytes > bytes_max && !records.is_empty() {
                self.cursor = before;
                return Ok(());
            }
            records.push(record);
        }
        self.cursor = reader.place();
        Ok(())
    }

    /// All records, the oldest first.
    pub fn reader(&mut self) -> Reader<'_, D> {
        self.reader_from(self.lowest())
    }

    /// The records from an offset on. If that is out of range, the only item is the error.
    pub fn reader_from(&mut self, offset: u64) -> Reader<'_, D> {
        Reader { log: self, offset, chunk_bytes: CHUNK_BYTES, walk: None }
    }

    /// Reads all records, and returns the places that are damaged.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn verify(&mut self) -> Result<Vec<Damage>, LogError> {
        let (mut found, mut from) = (Vec::new(), self.lowest());
        loop {
            match self.reader_from(from).find_map(Result::err) {
                None => return Ok(found),
                Some(LogError::Damaged(damage)) => {
                    from = damage.records.end.max(from + 1);
                    found.push(damage);
                }
                Some(error) => return Err(error),
            }
        }
    }

    /// The lowest offset from which the records have at most this many bytes of payload, for
    /// [`Self::truncate`]. It depends on the records alone, so replicas agree on it.
    ///
    /// # Errors
    /// If a record shortly before that offset is damaged, or the disk fails.
    pub fn offset_keeping(&mut self, bytes_max: u64) -> Result<u64, LogError> {
        if self.payload_bytes() <= bytes_max {
            return Ok(self.lowest());
        }
        let payload = self.state.end().payload - bytes_max;
        let segment =
            self.state.segments[self.state.segments.partition_point(|it| it.end.payload < payload)];
        let found = self.pass_payload(segment, payload);
        found
            .or_else(|error| {
                self.point_by_lengths(segment, |at| at.payload >= payload).ok_or(error)
            })
            .map(|at| at.offset)
    }

    /// The first place with this many bytes of payload before it.
    fn pass_payload(&mut self, segment: Segment, payload: u64) -> Result<Point, LogError> {
        let from = self.with_index(segment, |points| {
            points[points.partition_point(|it| it.payload < payload).max(1) - 1]
        })?;
        let mut walk = Walk::new(segment, from, SPACING_BYTES + SECTOR_BYTES);
        while walk.at.payload < payload {
            self.step(segment, &mut walk)?;
        }
        Ok(walk.at)
    }

    /// The segment that holds a record.
    pub(super) fn segment_of(&self, offset: u64) -> Segment {
        self.state.segments
            [self.state.segments.partition_point(|segment| segment.end.offset <= offset)]
    }

    /// A walk that stands before a record of this segment.
    pub(super) fn seek(
        &mut self,
        segment: Segment,
        offset: u64,
        chunk_bytes: u64,
    ) -> Result<Walk, LogError> {
        if let Some((_, at)) =
            self.cursor.filter(|(number, at)| (*number, at.offset) == (segment.number, offset))
        {
            return Ok(Walk::new(segment, at, chunk_bytes));
        }

        let from = self.with_index(segment, |points| {
            points[points.partition_point(|it| it.offset <= offset) - 1]
        })?;
        let mut walk = Walk::new(
            segment,
            from,
            chunk_bytes + if from.offset < offset { SPACING_BYTES } else { 0 },
        );
        while walk.at.offset < offset {
            self.step(segment, &mut walk)?;
        }
        Ok(walk)
    }

    fn step(&mut self, segment: Segment, walk: &mut Walk) -> Result<(), LogError> {
        if walk.step(&mut self.io)?.is_some() { Ok(()) } else { Err(self.damage(segment, walk.at)) }
    }

    /// The error for a place where no whole record follows. Reads succeed again from the next point
    /// of the index.
    #[cold]
    pub(super) fn damage(&mut self, segment: Segment, at: Point) -> LogError {
        let next = self.with_index(segment, |points| {
            points.iter().map(|it| it.offset).find(|offset| *offset > at.offset)
        });
        let damage = next.and_then(|next| {
            walk::diagnose(&mut self.io, segment, at, next.unwrap_or(segment.end.offset))
        });
        damage.map_or_else(|error| error, LogError::Damaged)
    }

    pub(super) fn with_index<R>(
        &mut self,
        segment: Segment,
        look: impl FnOnce(&[Point]) -> R,
    ) -> Result<R, LogError> {
        if self.open_segment().is_some_and(|open| open.number == segment.number) {
            return Ok(look(&self.points));
        }
        let known = self.indexes.iter().position(|(number, _)| *number == segment.number);
        let points = match known.and_then(|at| self.indexes.remove(at)) {
            Some((_, points)) => points,
            None => self.load_index(segment)?,
        };
        self.indexes.truncate(INDEXES_MAX - 1);
        self.indexes.push_front((segment.number, Arc::clone(&points)));
        Ok(look(&points))
    }

    fn load_index(&mut self, segment: Segment) -> Result<Arc<[Point]>, LogError> {
        if let Some(damage) = walk::check_header(&mut self.io, segment)? {
            return Err(damage.into());
        }
        let file = segment.index_file();

        // The segment has all that an index says, so even an index that the disk cannot read is no
        // loss.
        let bytes = self.io.read(&file, 0, segment.end.position + SECTOR_BYTES).ok().flatten();
        if let Some(points) = bytes.and_then(|bytes| segment.indexed(&bytes)) {
            return Ok(points.into());
        }

        tracing::warn!("{file}: found no whole index of its segment; it is rebuilt");
        let scan = walk::scan(&mut self.io, segment)?;
        // The index of a damaged file would stay after an operator has restored the file.
        if scan.damage.is_empty() && scan.end.offset == segment.end.offset && !self.has_failed() {
            // The read continues. The next change reports a failed sync.
            let _ = self.write_index(segment, &scan.points);
        }
        Ok(scan.points.into())
    }
}

/// The records of a [`Log`] in their order, read piece by piece. It ends after an error.
///
/// A record keeps its piece of 256 KiB in memory. Copy the few records that you keep for long.
pub struct Reader<'a, D: Disk> {
    log: &'a mut Log<D>,
    offset: u64,
    chunk_bytes: u64,
    walk: Option<(Segment, Walk)>,
}

impl<D: Disk> Reader<'_, D> {
    fn place(&self) -> Option<(u64, Point)> {
        self.walk.as_ref().map(|(segment, walk)| (segment.number, walk.at))
    }

    #[inline]
    fn record(&mut self) -> Result<Option<Record>, LogError> {
        if self.walk.as_ref().is_none_or(|(segment, _)| self.offset == segment.end.offset) {
            self.log.check_bound(self.offset)?;
            if self.offset == self.log.next() {
                return Ok(None);
            }
            let segment = self.log.segment_of(self.offset);
            self.walk = Some((segment, self.log.seek(segment, self.offset, self.chunk_bytes)?));
        }
        let Some((segment, walk)) = &mut self.walk else { return Ok(None) };
        let record =
            walk.record(&mut self.log.io)?.ok_or_else(|| self.log.damage(*segment, walk.at))?;
        self.offset += 1;
        Ok(Some(record))
    }
}

impl<D: Disk> Iterator for Reader<'_, D> {
    type Item = Result<Record, LogError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.record()
            .inspect_err(|_| (self.offset, self.walk) = (self.log.next(), None))
            .transpose()
    }
}
