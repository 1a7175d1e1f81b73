//! A second copy of the records' lengths, which only the log of a cluster's member keeps.
//!
//! All members must count the same bytes when they truncate. With the lengths, a member can do so
//! although its records are damaged or gone. They also lead a read past a damaged record.

use std::ops::Range;

use squall_raft::server::files::Disk;

use super::format::{self, FRAME_BYTES, Point, Segment, to_usize};
use super::state::State;
use super::walk::{CHUNK_BYTES, SPACING_BYTES, Walk};
use super::{Log, LogError};
use crate::commit_log::{decode, encode};
use crate::mutants::mutant;

const MAGIC: &[u8; 8] = b"SQUALLEN";

impl<D: Disk> Log<D> {
    /// Keeps the lengths from now on. No record may have a tag.
    pub(crate) fn keep_lengths(&mut self) {
        self.lengths =
            Some(self.open_segment().map(|open| self.lengths_of(open)).unwrap_or_default());
    }

    /// Syncs the records, and notes their lengths and their end. So a start needs none of them to
    /// be whole.
    pub(crate) fn sync_with_lengths(&mut self) -> Result<(), LogError> {
        self.sync()?;
        self.open_segment().map(|open| self.save_lengths(open)).transpose()?;
        self.state_end()
    }

    /// Writes the lengths of the full segments that end in a range, unless their files are whole.
    /// Returns the offsets of those whose lengths are unknown.
    pub(crate) fn repair_lengths(&mut self, ends: Range<u64>) -> Vec<Range<u64>> {
        let full = self
            .state
            .segments
            .iter()
            .filter(|it| ends.contains(&it.end.offset) && Some(**it) != self.open_segment());
        let unknown = Vec::from_iter(full.copied())
            .into_iter()
            .filter(|segment| self.save_lengths(*segment) == Ok(false));
        unknown.map(|segment| segment.start.offset..segment.end.offset).collect()
    }

    /// Writes the lengths of the segment that ends at an offset. Truncated records may be left out,
    /// because only their sum counts.
    pub(crate) fn set_last_lengths(
        &mut self,
        end: u64,
        mut lengths: Vec<u32>,
    ) -> Result<(), LogError> {
        let segment = self.segment_of(end - 1);
        let rest = (segment.end.payload - segment.start.payload)
            .saturating_sub(lengths.iter().copied().map(u64::from).sum());
        let truncated = u32::try_from(rest)
            .into_iter()
            .chain(std::iter::repeat(0))
            .take(count(segment) - lengths.len());
        lengths.splice(..0, truncated);
        let file = segment.lengths_file();
        self.io.create(&file)?;
        self.io.write(
            &file,
            0,
            format::seal(MAGIC, [segment.log, segment.number], &encode(&lengths, Vec::new())),
        )?;
        self.io.sync(&file)
    }

    /// Returns whether the file has all lengths afterwards.
    pub(super) fn save_lengths(&mut self, segment: Segment) -> Result<bool, LogError> {
        if self.stored_lengths(segment).len() == count(segment) {
            return Ok(true);
        }
        let lengths = self.lengths_of(segment);
        if lengths.len() < count(segment) {
            Ok(false)
        } else {
            self.set_last_lengths(segment.end.offset, lengths).map(|()| true)
        }
    }

    /// Frees the space of the first segment that ends after `gone` and by `lowest`, and returns its
    /// end. Only its lengths stay.
    pub(crate) fn discard(&mut self, gone: u64, lowest: u64) -> Result<Option<u64>, LogError> {
        let first = self
            .state
            .segments
            .iter()
            .find(|it| it.end.offset > gone.max(it.start.offset))
            .copied();
        let Some(segment) = first.filter(|it| it.end.offset <= lowest) else { return Ok(None) };

        self.sync()?;
        if !self.save_lengths(segment)? {
            return Ok(None);
        }

        if self.open_segment() == Some(segment) {
            self.commit(State { is_open: false, ..self.state.clone() })?;
        }

        // A killed process may have left the file in the page cache only.
        self.io.sync(&segment.lengths_file())?;
        self.io.sync_folder()?;
        self.remove_segments(|offsets| offsets.start == segment.start.offset)
            .map(|()| Some(segment.end.offset))
    }

    /// Removes the records and the index of some full segments. They stay in the list.
    pub(crate) fn remove_segments(
        &mut self,
        is_meant: impl Fn(Range<u64>) -> bool,
    ) -> Result<(), LogError> {
        let open = self.open_segment();
        let meant = self
            .state
            .segments
            .iter()
            .filter(|it| Some(**it) != open && is_meant(it.start.offset..it.end.offset));
        meant.flat_map(|it| [it.index_file(), it.file()]).try_for_each(|file| self.io.remove(&file))
    }

    /// The end of the first segments, as far as only their lengths are left.
    pub(crate) fn discarded(&mut self) -> Result<u64, LogError> {
        let (files, open) = (self.io.list()?, self.open_segment());
        let has = |file| files.iter().any(|(name, _)| *name == file);
        let is_gone = |it: &&Segment| {
            Some(**it) != open && !has(it.file()) && !has(it.index_file()) && has(it.lengths_file())
        };
        Ok(self.state.segments.iter().take_while(is_gone).last().map_or(0, |it| it.end.offset))
    }

    /// The first place in a segment that meets a condition. Its position is unknown, so it has that
    /// of the segment's end.
    ///
    /// Lengths that are lost too count as equal. This member may then count other bytes than the
    /// others, but a halt would be for ever.
    pub(super) fn point_by_lengths(
        &mut self,
        segment: Segment,
        is_met: impl Fn(&Point) -> bool,
    ) -> Option<Point> {
        self.lengths.as_ref().filter(|_| !mutant!(CutNeedsWholeRecords))?;
        let mut at = Point { position: segment.end.position, ..segment.start };
        let mut known = self.lengths_of(segment).into_iter();
        (1..=count(segment) as u64).rev().find_map(|left| {
            let len = known
                .next()
                .map_or(segment.end.payload.saturating_sub(at.payload) / left, u64::from);
            (at.offset, at.payload) = (at.offset + 1, at.payload + len);
            is_met(&at).then_some(at)
        })
    }

    /// Looks for a whole record after damage, and lets the next read begin there.
    pub(crate) fn find(&mut self, offset: u64) -> Option<()> {
        let segment = self.range().contains(&offset).then(|| self.segment_of(offset))?;
        let from = self
            .with_index(segment, |points| {
                points[points.partition_point(|it| it.offset <= offset) - 1]
            })
            .ok()?;
        let (lengths, place) =
            (self.lengths_of(segment), |offset: u64| to_usize(offset - segment.start.offset));
        let (&len, before) = lengths.get(place(from.offset)..=place(offset))?.split_last()?;
        let (payload, frame_len) =
            (before.iter().copied().map(u64::from).sum::<u64>(), FRAME_BYTES + len as usize);

        // Marks and their padding may be in between.
        let earliest = from.position + payload + (before.len() * FRAME_BYTES) as u64;
        let bytes = self
            .io
            .read(&segment.file(), earliest, 2 * SPACING_BYTES + frame_len as u64)
            .ok()??;
        let is_it = |frame: &[u8]| {
            format::lengths(frame) == Some((0, len as usize))
                && format::is_record(frame, segment.log, offset)
        };
        let position = earliest + bytes.windows(frame_len).position(is_it)? as u64;
        self.cursor =
            Some((segment.number, Point { offset, position, payload: from.payload + payload }));
        Some(())
    }

    /// The lengths of the records from an offset on, up to the first unknown one, in at most this
    /// many segments.
    pub(crate) fn lengths_from(
        &mut self,
        from: u64,
        segments_max: usize,
    ) -> impl Iterator<Item = u32> {
        let segments = Vec::from_iter(
            self.state
                .segments
                .iter()
                .filter(|it| it.end.offset > from)
                .take(segments_max)
                .copied(),
        );
        let mut next = Some(from).filter(|from| *from >= self.lowest());
        let of_segment = move |segment: Segment| {
            let before = next?.checked_sub(segment.start.offset)?;
            let lengths = self.lengths_of(segment);
            next = (lengths.len() == count(segment)).then_some(segment.end.offset);
            Some(lengths.into_iter().skip(to_usize(before)))
        };
        segments.into_iter().map_while(of_segment).flatten()
    }

    /// The lengths of a segment's first records, as many as are known.
    fn lengths_of(&mut self, segment: Segment) -> Vec<u32> {
        let known = self
            .lengths
            .as_ref()
            .filter(|it| self.open_segment() == Some(segment) && it.len() == count(segment));
        let lengths = known.cloned().unwrap_or_else(|| self.stored_lengths(segment));
        if lengths.len() == count(segment) {
            lengths
        } else {
            self.measure(segment).unwrap_or(lengths)
        }
    }

    fn stored_lengths(&mut self, segment: Segment) -> Vec<u32> {
        let bytes = self
            .io
            .read(&segment.lengths_file(), 0, u32::MAX.into())
            .ok()
            .flatten()
            .unwrap_or_default();
        let block = format::unseal(MAGIC, &bytes)
            .filter(|(owner, _)| *owner == [segment.log, segment.number]);
        let mut lengths: Vec<u32> = block.and_then(|(_, rest)| decode(rest)).unwrap_or_default();
        // The tail may have been cut since.
        lengths.truncate(count(segment));
        lengths
    }

    /// Takes the lengths from the segment itself. Their sum vouches for them, so a damaged payload
    /// does no harm.
    fn measure(&mut self, segment: Segment) -> Option<Vec<u32>> {
        let mut walk = Walk::new(segment, segment.start, CHUNK_BYTES);
        walk.checks = false;
        let lengths = (0..count(segment))
            .map(|_| walk.step(&mut self.io).ok()??.1.len().try_into().ok())
            .collect::<Option<_>>()?;
        (walk.at.payload == segment.end.payload).then_some(lengths)
    }
}

fn count(segment: Segment) -> usize {
    to_usize(segment.end.offset - segment.start.offset)
}
