//! The segments of a log: how one is made, and which ones can be removed.
//!
//! Not here: their bytes ([`super::format`]), the decision that one is full ([`super::wal`]).

use std::collections::VecDeque;

use bytes::Bytes;

use super::format::{FileHeader, SECTOR_BYTES, SegmentId};
use crate::process::{DiskOp, FileName};
use crate::types::LogIndex;

/// The maximum number of zeros in one write.
const ZEROS_MAX: usize = 1 << 20;

/// The full segments, oldest first. The segment that is being written is not among them.
#[derive(Clone, Debug, Default)]
pub struct Segments {
    closed: VecDeque<Closed>,
}

#[derive(Clone, Debug)]
struct Closed {
    file: FileName,
    /// The log's last index when the segment was closed, lowered by later truncations. All entries
    /// of this and earlier segments that still belong to the log are at or below it.
    end: LogIndex,
    /// The offset of its seal, which follows its last frame.
    seal_offset: u64,
    /// The last purged entry, if the segment has the record that names the newest snapshot.
    published: Option<LogIndex>,
}

/// The place and the content of a segment's seal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seal {
    pub offset: u64,
    /// The unique id of the next segment.
    pub next: u64,
}

impl Closed {
    /// Returns whether the log no longer needs this segment.
    fn is_purged(&self, through: LogIndex) -> bool {
        self.end <= through && self.published.is_none_or(|purged| purged < through)
    }
}

impl Segments {
    /// The number of full segments.
    #[must_use]
    pub fn len(&self) -> usize {
        self.closed.len()
    }

    /// Returns whether there are no full segments.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.closed.is_empty()
    }

    /// Adds a full segment; `end` is the log's last index.
    pub fn close(&mut self, file: FileName, end: LogIndex) {
        self.close_at(file, end, 0);
    }

    /// As [`Self::close`], with the offset of the segment's seal.
    pub(super) fn close_at(&mut self, file: FileName, end: LogIndex, seal_offset: u64) {
        self.closed.push_back(Closed { file, end, seal_offset, published: None });
    }

    /// Each segment's file, the end of its frames, and its last index.
    #[cfg(feature = "driver")]
    pub(super) fn iter(&self) -> impl Iterator<Item = (&FileName, u64, LogIndex)> {
        self.closed.iter().map(|closed| (&closed.file, closed.seal_offset, closed.end))
    }

    /// The seal of a full segment. `newest` follows the last of them.
    pub(super) fn seal_of(&self, segment: SegmentId, newest: SegmentId) -> Option<Seal> {
        let file = segment.file_name();
        let mut from_it = self.closed.iter().skip_while(|closed| closed.file != file);
        let offset = from_it.next()?.seal_offset;
        let next = from_it.next().map_or(Some(newest), |next| SegmentId::parse(&next.file))?;
        Some(Seal { offset, next: next.unique })
    }

    /// Keeps the segment that was added last until more than `purged` is purged, because it names
    /// the newest snapshot.
    pub fn keep_publication(&mut self, purged: LogIndex) {
        self.closed.back_mut().into_iter().for_each(|closed| closed.published = Some(purged));
    }

    /// Notes that the log was truncated to `last`.
    pub fn truncate(&mut self, last: LogIndex) {
        self.closed.iter_mut().for_each(|closed| closed.end = closed.end.min(last));
    }

    /// The last index of the first segment that reaches beyond an index.
    pub(super) fn end_after(&self, index: LogIndex) -> Option<LogIndex> {
        self.closed.iter().map(|closed| closed.end).find(|end| *end > index)
    }

    /// Returns whether any segment holds only purged entries.
    #[must_use]
    pub fn has_purged(&self, through: LogIndex) -> bool {
        self.closed.front().is_some_and(|closed| closed.is_purged(through))
    }

    /// The number of segments that hold only purged entries, up to the first one that is needed.
    pub(super) fn purged(&self, through: LogIndex) -> usize {
        self.closed.iter().take_while(|closed| closed.is_purged(through)).count()
    }

    /// Returns whether a file is one of these segments.
    pub(super) fn is_purged(&self, file: &FileName, through: LogIndex) -> bool {
        self.closed.iter().take(self.purged(through)).any(|closed| closed.file == *file)
    }

    /// The number of segments that are kept because they name the newest snapshot.
    pub(super) fn publications(&self, through: LogIndex) -> usize {
        self.closed.iter().filter(|closed| closed.published >= Some(through)).count()
    }

    /// Takes out the segments that hold only purged entries. They must be removed in this order.
    pub fn take_purged(&mut self, through: LogIndex) -> impl Iterator<Item = FileName> + '_ {
        let count = self.purged(through);
        self.closed.drain(..count).map(|closed| closed.file)
    }
}

/// The operations that make a segment, in order. The file gets its name only after its content is
/// durable.
#[must_use]
pub fn make(header: &FileHeader, file: &FileName) -> VecDeque<DiskOp> {
    make_of(header, file, header.file_bytes)
}

/// As [`make`], for a file of `bytes` bytes.
pub(super) fn make_of(header: &FileHeader, file: &FileName, bytes: u64) -> VecDeque<DiskOp> {
    let new = header.segment.unfinished_name();
    let mut ops = VecDeque::from([DiskOp::Create { file: new.clone() }]);
    if bytes > SECTOR_BYTES as u64 {
        ops.push_back(DiskOp::Allocate { file: new.clone(), len: bytes });
    }
    let bytes = Bytes::copy_from_slice(&header.encode());
    ops.push_back(DiskOp::WriteSync { file: new.clone(), offset: 0, bytes });
    ops.push_back(DiskOp::Rename { from: new, to: file.clone() });
    ops.push_back(DiskOp::SyncDir);
    ops
}

/// Overwrites `len` bytes with zeros, from the offset `from` on.
pub(super) fn zeros(file: &FileName, from: u64, len: u64) -> impl Iterator<Item = DiskOp> + '_ {
    (0..len).step_by(ZEROS_MAX).map(move |at| {
        let len = usize::try_from(len - at).unwrap_or(usize::MAX).min(ZEROS_MAX);
        let bytes = super::zeros::shared(len).expect("more than these are shared");
        DiskOp::Write { file: file.clone(), offset: from + at, bytes }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn purged(segments: &Segments, through: u64) -> usize {
        segments.clone().take_purged(LogIndex(through)).count()
    }

    #[test]
    fn a_segment_goes_when_all_that_counts_in_it_is_purged() {
        let mut segments = Segments::default();
        for (name, end) in [("a", 3), ("b", 6), ("c", 9)] {
            segments.close(name.into(), LogIndex(end));
        }
        assert_eq!([2, 3, 5, 6, 9].map(|through| purged(&segments, through)), [0, 1, 1, 2, 3]);
        // The entries after index 4 are no longer in these segments.
        segments.truncate(LogIndex(4));
        assert_eq!([2, 3, 4].map(|through| purged(&segments, through)), [0, 1, 3]);
    }

    #[test]
    fn the_segment_that_names_the_newest_snapshot_stays_until_another_one_does() {
        let mut segments = Segments::default();
        segments.close("a".into(), LogIndex(3));
        segments.keep_publication(LogIndex(3));
        segments.close("b".into(), LogIndex(6));
        assert_eq!([3, 4, 6].map(|through| purged(&segments, through)), [0, 1, 2]);
    }
}
