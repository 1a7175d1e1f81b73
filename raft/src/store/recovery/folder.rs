//! The content of a folder: the segments of a log, in order, and the leftovers of a crash.

use crate::process::FileName;
use crate::store::StoreError;
use crate::store::format::SegmentId;
use crate::store::names::Owner;
use crate::store::snapshot::file_name;
use crate::types::LogId;

/// A file with a segment's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Listed {
    pub(super) file: FileName,
    pub(super) segment: SegmentId,
    pub(super) bytes: u64,
}

/// A folder's files.
#[derive(Clone, Debug, Default)]
pub(super) struct Folder {
    /// The segments, in the order of their creation. Those of the log move to the
    /// [chain](super::chain).
    pub(super) segments: Vec<Listed>,
    /// Names and lengths of the files that never became segments.
    pub(super) unfinished: Vec<(FileName, u64)>,
    /// The last entries and the lengths of the snapshots.
    pub(super) snapshots: Vec<(LogId, u64)>,
    /// Those of them that still have the name of
    /// [`aside_name`](crate::store::snapshot::aside_name).
    pub(super) aside: Vec<LogId>,
    /// The last entries and the lengths of the snapshots that a leader was sending.
    pub(super) parts: Vec<(LogId, u64)>,
}

impl Folder {
    /// Sorts the files of a listing by kind.
    ///
    /// # Errors
    /// If a file may be a part of a log and is no segment, or if two segments have the same unique
    /// id.
    pub(super) fn sort(files: &[(FileName, u64)]) -> Result<Self, StoreError> {
        let mut folder = Self::default();
        let mut without_log = None;
        for (file, bytes) in files {
            match Owner::of(file) {
                Owner::Segment(segment) => {
                    folder.segments.push(Listed { file: file.clone(), segment, bytes: *bytes })
                }
                Owner::Snapshot(last) => {
                    folder.snapshots.push((last, *bytes));
                    without_log = Some(file);
                }
                Owner::SnapshotAside(last)
                    if files.iter().all(|(other, _)| *other != file_name(last)) =>
                {
                    folder.snapshots.push((last, *bytes));
                    folder.aside.push(last);
                    without_log = Some(file);
                }
                Owner::PartOfSnapshot(last) => folder.parts.push((last, *bytes)),
                Owner::Unfinished(_)
                | Owner::Reserve
                | Owner::UnfinishedSnapshot(_)
                | Owner::SnapshotAside(_) => folder.unfinished.push((file.clone(), *bytes)),
                Owner::Foreign | Owner::Identity => {}
                Owner::Hidden => without_log = Some(file),
                Owner::Unknown => return Err(StoreError::UnknownFile { file: file.clone() }),
            }
        }

        if let Some(file) = without_log.filter(|_| folder.segments.is_empty()) {
            return Err(StoreError::UnknownFile { file: file.clone() });
        }
        folder.segments.sort_by_key(|listed| listed.segment.unique);
        for pair in folder.segments.windows(2) {
            if pair[0].segment.unique == pair[1].segment.unique {
                let [one, other] = [&pair[0], &pair[1]].map(|listed| listed.file.clone());
                return Err(StoreError::StraySegment {
                    file: one,
                    before: pair[0].segment.unique,
                    behind: other,
                });
            }
        }
        Ok(folder)
    }

    /// The newest of [`Self::segments`]. There must be one.
    pub(super) fn newest_segment(&mut self) -> &mut Listed {
        self.segments.last_mut().expect("a header is read only while a segment is left")
    }
}
