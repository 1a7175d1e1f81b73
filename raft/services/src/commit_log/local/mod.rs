//! The local log: records in the segment files of one folder.
//!
//! Not here: the layout of the files, which the manual has. Read next: the modules in the order of
//! their declaration.

mod error;

mod options;

mod format;

mod io;

mod state;

mod walk;

mod append;

mod read;

mod shorten;

mod lengths;

mod recovery;

mod folder;

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::server::files::{Disk, Files};

pub use error::{Damage, DamageKind, LogError};
pub use format::Record;
pub use options::LogOptions;
pub use read::Reader;

pub(super) use folder::{is_there, may_open, open_folder, open_twice, read_folder};
pub(super) use format::{Tag, check_version, seal, unseal};
pub(super) use io::Io;
pub(super) use state::check_state;

use format::{Point, Segment};
use state::{State, StateFiles};

/// Records with consecutive offsets, in the files of one folder. Every method blocks until the disk
/// has answered.
///
/// ```
/// use squall_raft::server::stores::MemDisk;
/// use squall_services::commit_log::{Log, LogOptions};
///
/// let mut log = Log::open_on(MemDisk::new(), LogOptions::new())?;
/// assert_eq!(log.append("first")?, 0);
/// assert_eq!(log.append_batch(&["second", "third"])?, 1..3);
/// log.truncate(1)?;
/// assert_eq!((log.lowest(), log.highest()), (1, Some(2)));
/// assert_eq!(log.read(2)?, "third");
/// # Ok::<(), squall_services::commit_log::LogError>(())
/// ```
pub struct Log<D: Disk = Files> {
    io: Io<D>,
    options: LogOptions,
    /// The end of the newest segment is the present one, and may be ahead of the files.
    state: State,
    files: StateFiles,
    /// The end of the log in the state files.
    stated: u64,
    /// The end of the records that are known to be durable, if others follow it in the newest
    /// segment.
    unsynced: Option<Point>,
    /// The index of the newest segment, while that takes appends.
    points: Vec<Point>,
    /// The lengths of its records, if the log keeps them.
    lengths: Option<Vec<u32>>,
    /// The indexes that were used last, by the numbers of their segments.
    indexes: VecDeque<(u64, Arc<[Point]>)>,
    /// The number of a segment, and the place in it where the last read ended.
    cursor: Option<(u64, Point)>,
    failure: Option<LogError>,
    /// The folder, if this value holds its lock.
    path: Option<PathBuf>,
}

impl<D: Disk> Log<D> {
    /// The offset of the oldest record. In an empty log it equals [`Self::next`].
    #[must_use]
    pub const fn lowest(&self) -> u64 {
        self.state.lowest
    }

    /// The offset of the newest record, or `None` if the log is empty.
    #[must_use]
    pub fn highest(&self) -> Option<u64> {
        self.range().next_back()
    }

    /// The offset that the next record gets.
    #[must_use]
    pub fn next(&self) -> u64 {
        self.state.end().offset
    }

    /// The offsets of all records.
    #[must_use]
    pub fn range(&self) -> Range<u64> {
        self.lowest()..self.next()
    }

    /// The records before this offset survive a power loss.
    #[must_use]
    pub fn durable(&self) -> u64 {
        self.unsynced.map_or(self.next(), |end| end.offset)
    }

    /// The sum of the lengths of all records. Logs with the same records agree on it.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        self.state.end().payload - self.state.dropped
    }

    /// The length of all segment files, with checksums, padding, and truncated records that share a
    /// file with others.
    #[must_use]
    pub fn disk_bytes(&self) -> u64 {
        self.state.segments.iter().map(|segment| segment.end.position).sum()
    }

    /// The options that the log was opened with.
    #[must_use]
    pub const fn options(&self) -> &LogOptions {
        &self.options
    }

    /// Returns whether a change has failed with an unknown result. The log then refuses changes
    /// until it is opened again.
    #[must_use]
    pub const fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Syncs the log and notes its end, so that the next start notices if the newest segment was
    /// cut.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn close(mut self) -> Result<(), LogError> {
        self.sync()?;
        self.state_end()
    }

    fn state_end(&mut self) -> Result<(), LogError> {
        if self.stated == self.next() { Ok(()) } else { self.commit(self.state.clone()) }
    }

    /// The replicator's note, and the offset before which no record has changed since it was
    /// written.
    pub(crate) fn note(&self) -> (Bytes, u64) {
        (self.state.note.clone(), self.state.noted)
    }

    /// Syncs the log and replaces the note. A reset removes it.
    pub(crate) fn set_note(&mut self, note: Bytes) -> Result<(), LogError> {
        self.sync()?;
        self.commit(State { note, noted: self.next(), ..self.state.clone() })
    }

    /// The number that tells this log from others.
    pub(crate) const fn identity(&self) -> u64 {
        self.state.log
    }

    /// The tag of a record. One that no replicator has appended is known by its place, which no
    /// other record ever has.
    pub(crate) fn tag_of(&self, record: &Record) -> Tag {
        record.tag.unwrap_or_else(|| {
            (self.state.log ^ self.segment_of(record.offset).number.reverse_bits(), record.offset)
        })
    }

    /// The present records through another handle on the same files. The view writes nothing, and
    /// appends do not disturb it.
    pub(crate) fn view_on<R: Disk>(&self, disk: R) -> Log<R> {
        let mut view =
            Log::of(Io(disk), self.options.clone(), self.files.clone(), self.state.clone());
        view.points = self.points.clone();
        view.read_only()
    }

    fn read_only(mut self) -> Self {
        self.failure =
            Some(LogError::Folder { reason: "a view of a log is never written".to_owned() });
        self
    }

    fn of(io: Io<D>, options: LogOptions, files: StateFiles, state: State) -> Self {
        let (stated, points, indexes) = (state.end().offset, Vec::new(), VecDeque::new());
        Self {
            io,
            options,
            state,
            files,
            stated,
            unsynced: None,
            points,
            lengths: None,
            indexes,
            cursor: None,
            failure: None,
            path: None,
        }
    }

    /// The segment that takes appends.
    fn open_segment(&self) -> Option<Segment> {
        self.state.segments.last().copied().filter(|_| self.state.is_open)
    }

    /// Makes a state the present one, and removes the segments that it no longer lists. Its records
    /// must be durable.
    fn commit(&mut self, state: State) -> Result<(), LogError> {
        self.check_usable()?;
        let reserved = self.files.reserve(&mut self.io, &state);
        reserved.map_err(|error| if error.is_full() { error } else { self.fail(error) })?;
        self.files.write(&mut self.io, &state).map_err(|error| self.fail(error))?;
        let former = std::mem::replace(&mut self.state, state);
        self.stated = self.next();
        let is_listed = |it: &&Segment| {
            self.state.segments.binary_search_by_key(&it.number, |kept| kept.number).is_ok()
        };
        for segment in former.segments.iter().filter(|it| !is_listed(it)) {
            // The change has taken effect. The next start removes a file that stays.
            segment.files().iter().for_each(|file| _ = self.io.remove(file));
        }
        Ok(())
    }

    fn check_usable(&self) -> Result<(), LogError> {
        self.failure
            .clone()
            .map_or(Ok(()), |cause| Err(LogError::Failed { cause: Box::new(cause) }))
    }

    fn fail(&mut self, error: LogError) -> LogError {
        self.failure.get_or_insert_with(|| error.clone());
        error
    }

    /// Checks that an offset is between two records, or at either end.
    fn check_bound(&self, offset: u64) -> Result<(), LogError> {
        if (self.lowest()..=self.next()).contains(&offset) {
            Ok(())
        } else {
            Err(self.out_of_range(offset))
        }
    }

    fn out_of_range(&self, offset: u64) -> LogError {
        LogError::OutOfRange { offset, range: self.range() }
    }
}

impl<D: Disk> Drop for Log<D> {
    fn drop(&mut self) {
        // Without a lock, another log may have opened the disk by now.
        if self.path.is_some() {
            let _ = self.sync().and_then(|()| self.state_end());
        }
    }
}

impl<D: Disk> fmt::Debug for Log<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("range", &self.range())
            .field("segments", &self.state.segments.len())
            .finish_non_exhaustive()
    }
}
