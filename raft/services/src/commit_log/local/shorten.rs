//! The changes that remove records. Each is one new state, so a power loss leaves the log as it was
//! before or after.

use squall_raft::server::files::Disk;

use super::format::{Point, next_sector};
use super::state::State;
use super::{Log, LogError, recovery};

impl<D: Disk> Log<D> {
    /// Removes the records before `lowest`, and syncs the others. An offset that is gone already
    /// changes nothing. Space is freed in whole segments. This works on a full disk, unless its
    /// file system copies on write.
    ///
    /// # Errors
    /// If `lowest` is above [`Self::next`] or within damaged records, or the disk fails.
    pub fn truncate(&mut self, lowest: u64) -> Result<(), LogError> {
        self.check_bound(lowest.max(self.lowest()))?;
        self.sync()?;
        if lowest <= self.lowest() {
            return Ok(());
        }
        let mut state =
            State { lowest, dropped: self.point(lowest)?.payload, ..self.state.clone() };
        state.segments.retain(|segment| segment.end.offset > lowest);
        state.is_open &=
            state.segments.last() == self.state.segments.last() && !state.segments.is_empty();
        self.commit(state)
    }

    /// Removes the records from `next` on, and syncs the others. The next record gets that offset,
    /// and begins a new segment.
    ///
    /// # Errors
    /// If `next` is below [`Self::lowest`], above [`Self::next`] or within damaged records, or the
    /// disk fails.
    pub fn cut_tail(&mut self, next: u64) -> Result<(), LogError> {
        self.check_bound(next)?;
        self.sync()?;
        if next == self.next() {
            return Ok(());
        }

        let (end, open) = (self.point(next)?, self.open_segment());
        let mut state =
            State { is_open: false, noted: self.state.noted.min(next), ..self.state.clone() };
        state.segments.retain(|segment| segment.start.offset.max(state.lowest) < next);

        let cut = state.segments.last_mut().filter(|last| last.end.offset > next).map(|last| {
            last.end = end;
            *last
        });
        self.commit(state)?;
        self.indexes.clear();
        let Some(cut) = cut else { return Ok(()) };

        if open.is_some_and(|open| open.number == cut.number) {
            self.write_index(cut, &self.points.clone())?;
        }
        self.trim(&cut.file(), end)
    }

    /// Frees the sectors after the end of a segment that takes no more appends.
    pub(super) fn trim(
        &mut self,
        file: &squall_raft::process::FileName,
        end: Point,
    ) -> Result<(), LogError> {
        // Nobody reads those sectors. A file that has lost some must not grow, or it would no
        // longer look cut.
        let len = next_sector(end.position);
        if self.io.read(file, len, 1).is_ok_and(|more| more.is_some_and(|more| !more.is_empty()))
            && self.io.truncate(file, len).is_ok()
        {
            self.io.sync(file).map_err(|error| self.fail(error))?;
        }
        Ok(())
    }

    /// Removes all records. The next one gets offset 0.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn reset(&mut self) -> Result<(), LogError> {
        self.reset_to(0)
    }

    /// Removes all records. The next one gets the offset `first`.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn reset_to(&mut self, first: u64) -> Result<(), LogError> {
        self.commit(State {
            log: self.state.log,
            lowest: first,
            number: self.state.number,
            ..State::default()
        })?;
        self.unsynced = None;
        Ok(())
    }

    /// Removes the log's files. A log that was opened by its path removes the folder too, unless
    /// other files are stored in it.
    ///
    /// # Errors
    /// If the disk fails. The next start then finds the whole log or an empty one.
    pub fn remove(mut self) -> Result<(), LogError> {
        let path = self.path.take();
        self.commit(State {
            log: self.state.log,
            number: self.state.number,
            is_removed: true,
            ..State::default()
        })?;
        recovery::remove_all(&mut self.io, &self.files)?;
        path.map_or(Ok(()), |path| super::folder::remove(&path))
    }

    /// The sum of the lengths of the records from an offset on.
    pub(crate) fn bytes_from(&mut self, offset: u64) -> Result<u64, LogError> {
        self.check_bound(offset)?;
        Ok(self.state.end().payload - self.point(offset)?.payload)
    }

    /// The place before a record, or the end of the log. The start of a segment needs no read, so
    /// damaged ones can be removed.
    fn point(&mut self, offset: u64) -> Result<Point, LogError> {
        if offset == self.next() {
            return Ok(self.state.end());
        }
        let segment = self.segment_of(offset);
        if offset == segment.start.offset {
            return Ok(segment.start);
        }
        let found = self.seek(segment, offset, 0).map(|walk| walk.at);
        found.or_else(|error| self.point_by_lengths(segment, |at| at.offset == offset).ok_or(error))
    }
}
