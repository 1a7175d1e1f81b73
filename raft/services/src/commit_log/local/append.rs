//! Appends, syncs, and the step from one segment to the next.
//!
//! Each sync is followed by a *mark* in the next sector. The mark proves that everything before it
//! was durable. So a start can tell damage, which has a mark after it, from a torn write, which has
//! none.

use std::ops::Range;

use squall_raft::server::files::Disk;

use super::format::{
    self, FRAME_BYTES, MARK_BYTES, Point, Segment, TAG_BYTES, Tag, next_sector, to_usize,
};
use super::state::State;
use super::walk::add_point;
use super::{Io, Log, LogError};

/// A batch is written in pieces of this length, so the disk works while the rest is copied.
const PIECE_BYTES: usize = 256 << 10;

impl<D: Disk> Log<D> {
    /// Appends a record, and returns its offset. It is durable on return.
    ///
    /// # Errors
    /// As [`Self::append_batch`].
    pub fn append(&mut self, record: impl AsRef<[u8]>) -> Result<u64, LogError> {
        self.append_batch(&[record]).map(|offsets| offsets.start)
    }

    /// Appends records with one sync, and returns their offsets. They are durable on return.
    /// After a power loss before that, the log has any number of the first ones.
    ///
    /// # Errors
    /// If a record is too large, or the disk is full or fails. Nothing was appended, unless
    /// [`Self::has_failed`].
    pub fn append_batch(&mut self, records: &[impl AsRef<[u8]>]) -> Result<Range<u64>, LogError> {
        let offsets = self.append_unsynced(records)?;
        self.sync()?;
        Ok(offsets)
    }

    /// Appends records, and returns their offsets. They can be read at once, and are durable after
    /// [`Self::sync`].
    ///
    /// # Errors
    /// As [`Self::append_batch`].
    pub fn append_unsynced(
        &mut self,
        records: &[impl AsRef<[u8]>],
    ) -> Result<Range<u64>, LogError> {
        self.append_tagged(records.iter().map(|record| (None, record.as_ref())))
    }

    /// Makes all records durable.
    ///
    /// # Errors
    /// If the disk fails. The log then takes no more changes.
    pub fn sync(&mut self) -> Result<(), LogError> {
        self.check_usable()?;
        let (Some(durable), Some(segment)) = (self.unsynced, self.open_segment()) else {
            return Ok(());
        };
        let file = segment.file();
        if let Err(error) = self.io.sync(&file) {
            // The page cache may keep showing records that the disk will never get.
            self.forget_after(durable);
            let _ = self.io.truncate(&file, next_sector(durable.position));
            return Err(self.fail(error));
        }
        self.unsynced = None;
        self.write_mark(segment);
        Ok(())
    }

    /// Writes the mark after a durable segment. The next append writes it again, so a failure does
    /// no harm.
    pub(super) fn write_mark(&mut self, segment: Segment) {
        let _ = self.io.write(
            &segment.file(),
            next_sector(segment.end.position),
            segment.mark(segment.end),
        );
    }

    pub(crate) fn append_tagged<'a>(
        &mut self,
        records: impl Iterator<Item = (Option<Tag>, &'a [u8])> + Clone,
    ) -> Result<Range<u64>, LogError> {
        self.check_usable()?;
        let (next, limit, mut count, mut frames_bytes) =
            (self.next(), self.options.record_bytes_max, 0, 0);
        for bytes in records.clone().map(|(_, payload)| payload.len() as u64) {
            if bytes > limit {
                return Err(LogError::TooLarge { bytes, limit });
            }
            count += 1;
            frames_bytes += bytes + (FRAME_BYTES + TAG_BYTES) as u64;
        }

        let end =
            next.checked_add(count).ok_or(LogError::OffsetsExhausted { next, records: count })?;
        if count > 0 {
            let segment = self.segment_with_room()?;
            self.write(segment, records.clone(), frames_bytes)
                .map_err(|error| self.take_back(segment, error))?;
            if let Some(lengths) = &mut self.lengths {
                lengths.extend(records.map(|(_, payload)| {
                    u32::try_from(payload.len()).expect("the length was checked")
                }));
            }
        }
        Ok(next..end)
    }

    fn write<'a>(
        &mut self,
        segment: Segment,
        records: impl Iterator<Item = (Option<Tag>, &'a [u8])>,
        frames_bytes: u64,
    ) -> Result<(), LogError> {
        let (file, mut end) = (segment.file(), segment.end);
        let room = MARK_BYTES + to_usize(frames_bytes).min(PIECE_BYTES + PIECE_BYTES / 4);
        let (mut piece, mut position) = (Vec::with_capacity(room), end.position);
        if self.unsynced.is_none() {
            position = next_sector(position);
            piece.extend(segment.mark(end));
        }

        for (tag, payload) in records {
            if piece.len() >= PIECE_BYTES {
                self.io.write(&file, position, piece)?;
                (piece, position) = (Vec::with_capacity(room), end.position);
            }
            format::put_record(&mut piece, segment.log, end.offset, tag, payload);
            end = Point {
                offset: end.offset + 1,
                position: position + piece.len() as u64,
                payload: end.payload + payload.len() as u64,
            };
            add_point(&mut self.points, end);
        }

        self.io.write(&file, position, piece)?;
        self.unsynced.get_or_insert(segment.end);
        self.set_end(end);
        Ok(())
    }

    /// Removes the part of a failed batch that has reached the file. Otherwise a start could find
    /// records that were refused.
    fn take_back(&mut self, segment: Segment, error: LogError) -> LogError {
        self.forget_after(segment.end);
        let len = if self.unsynced.is_some() {
            segment.end.position
        } else {
            next_sector(segment.end.position)
        };
        self.unsynced.get_or_insert(segment.end);

        // A truncation needs room only if the file is shorter, because the disk has refused the
        // mark too.
        let is_shorter = |io: &mut Io<D>| {
            io.read(&segment.file(), len, 1).is_ok_and(|more| more.is_some_and(|it| it.is_empty()))
        };
        let cut = self.io.truncate(&segment.file(), len).or_else(|error| {
            if error.is_full() && is_shorter(&mut self.io) { Ok(()) } else { Err(error) }
        });
        match cut.and_then(|()| self.sync()) {
            Ok(()) if error.is_full() => error,
            _ => self.fail(error),
        }
    }

    fn forget_after(&mut self, end: Point) {
        self.points.retain(|point| point.offset <= end.offset);
        self.set_end(end);
    }

    pub(super) fn set_end(&mut self, end: Point) {
        self.state.segments.last_mut().expect("a segment takes appends").end = end;
    }

    fn segment_with_room(&mut self) -> Result<Segment, LogError> {
        let has_room =
            |it: &Segment| it.end.position < self.options.segment_bytes || it.end == it.start;
        if let Some(segment) = self.open_segment().filter(has_room) {
            return Ok(segment);
        }

        self.sync()?;
        if let Some(full) = self.open_segment() {
            // The sync of the mark lets the disk close the file.
            self.io.sync(&full.file()).map_err(|error| self.fail(error))?;
            self.write_index(full, &self.points.clone())?;
            self.lengths.is_some().then(|| self.save_lengths(full)).transpose()?;
        }

        let start = self.state.end();
        let segment = Segment { log: self.state.log, number: self.state.number, start, end: start };
        self.create(segment)?;
        self.io
            .sync(&segment.file())
            .and_then(|()| self.io.sync_folder())
            .map_err(|error| self.fail(error))?;

        let mut state = State { number: segment.number + 1, is_open: true, ..self.state.clone() };
        state.segments.push(segment);
        self.commit(state)?;
        self.points = vec![start];
        self.lengths.iter_mut().for_each(Vec::clear);
        Ok(segment)
    }

    pub(super) fn create(&mut self, segment: Segment) -> Result<(), LogError> {
        self.io.create(&segment.file())?;
        self.io.write(&segment.file(), 0, segment.header())
    }

    /// Writes an index if the disk takes it. A read rebuilds one that is missing or torn.
    pub(super) fn write_index(
        &mut self,
        segment: Segment,
        points: &[Point],
    ) -> Result<(), LogError> {
        let file = segment.index_file();
        if self
            .io
            .create(&file)
            .and_then(|()| self.io.write(&file, 0, segment.index(points)))
            .is_err()
        {
            let _ = self.io.remove(&file);
            return Ok(());
        }
        self.io.sync(&file).map_err(|error| self.fail(error))
    }
}
