//! The errors of the local log.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;

use squall_raft::process::DiskError;

/// The reason why a [`Log`](super::Log) did not do what it was asked.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LogError {
    /// The log does not hold this offset.
    #[error("found offset {offset}, expected one in {range:?}")]
    OutOfRange {
        /// The offset that was asked for.
        offset: u64,
        /// The offsets of the log's records.
        range: Range<u64>,
    },
    /// A record is too large. No record of its batch was appended.
    #[error("found a record of {bytes} bytes, expected at most {limit}")]
    TooLarge {
        /// The length of the record.
        bytes: u64,
        /// The largest length.
        limit: u64,
    },
    /// The offsets of a batch would not fit into 64 bits. No record of it was appended.
    #[error(
        "found {records} records to append at offset {next}, expected offsets below {}",
        u64::MAX
    )]
    OffsetsExhausted {
        /// The offset of the next record.
        next: u64,
        /// The number of records in the batch.
        records: u64,
    },
    /// A file does not hold what the log wrote.
    #[error(transparent)]
    Damaged(#[from] Damage),
    /// A later release wrote the log.
    #[error("{file}: found format version {found}, expected {expected}")]
    Version {
        /// The file's name.
        file: String,
        /// The version of the file.
        found: u32,
        /// The version that this release reads.
        expected: u32,
    },
    /// The folder belongs to a Raft node.
    #[error("{file}: found a file of a Raft node, expected an empty folder or a local log")]
    NotALog {
        /// The file's name.
        file: String,
    },
    /// The log is open already, perhaps in this process.
    #[error("{path}: found the folder in use, expected one that no other log or server has open")]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// The folder cannot be made, opened or removed.
    #[error("{reason}")]
    Folder {
        /// The path and the operating system's error.
        reason: String,
    },
    /// The disk refused an operation. The log continues unless
    /// [`Log::has_failed`](super::Log::has_failed).
    #[error("{file}: cannot be {doing}: {error}")]
    Disk {
        /// The file's name, or `.` for the folder.
        file: String,
        /// The attempted action, as a participle.
        doing: &'static str,
        /// The disk's error.
        error: DiskError,
    },
    /// An earlier change failed, so nobody knows what is durable. The log takes changes again after
    /// it is opened anew.
    #[error("found a log whose disk has failed ({cause}), expected it to be opened again")]
    Failed {
        /// The earlier error.
        cause: Box<LogError>,
    },
}

impl LogError {
    /// Returns whether the disk is full.
    #[must_use]
    pub const fn is_full(&self) -> bool {
        matches!(self, Self::Disk { error: DiskError::NoSpace, .. })
    }
}

/// The same as `Display`, because a `main` that returns an error prints this.
impl fmt::Debug for LogError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A place where a file differs from what the log wrote.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub struct Damage {
    /// The file's name.
    pub file: String,
    /// The byte of the file at which the damage was noticed.
    pub position: u64,
    /// The offsets of the records that cannot be read. It is empty if they are unknown.
    pub records: Range<u64>,
    /// The kind of damage.
    pub kind: DamageKind,
}

/// A kind of [`Damage`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DamageKind {
    /// The file is not there.
    Missing,
    /// The file is shorter than it was.
    Cut {
        /// The least length that it must have.
        expected_bytes: u64,
    },
    /// A checksum does not match.
    Flipped,
    /// The file is another segment of this log.
    Swapped {
        /// The first offset of that segment.
        first: u64,
    },
    /// The file belongs to another log.
    Foreign,
    /// The segment is newer than the state files, which must come from an older copy of the folder.
    Unlisted,
}

impl Damage {
    pub(crate) fn new(
        file: &impl fmt::Display,
        position: u64,
        records: Range<u64>,
        kind: DamageKind,
    ) -> Self {
        Self { file: file.to_string(), position, records, kind }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, byte {}: ", self.file, self.position)?;
        match self.kind {
            DamageKind::Missing => write!(f, "found no such file, expected it in the log's folder"),
            DamageKind::Cut { expected_bytes } => {
                write!(f, "found the end of the file, expected {expected_bytes} bytes")
            }
            DamageKind::Flipped => {
                write!(f, "found a wrong checksum, expected the bytes that were written")
            }
            DamageKind::Swapped { first } => {
                write!(f, "found the segment that begins at offset {first}, expected this one")
            }
            DamageKind::Foreign => {
                write!(f, "found a file of another log, expected one of this log")
            }
            DamageKind::Unlisted => write!(
                f,
                "found a segment that is newer than the state files, expected files of one time"
            ),
        }?;

        if self.records.is_empty() {
            Ok(())
        } else {
            write!(f, "; records {:?} cannot be read", self.records)
        }
    }
}
