//! Errors that stop a store. Each one names the finding, its place and the expected value.

use thiserror::Error;

use crate::process::{DiskError, FileName};
use crate::types::{ClusterId, LogIndex, Peer, Term};

/// The reason why a store stopped.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StoreError {
    /// An operation failed. It is not retried, because after a failed sync it is unknown which data
    /// is durable.
    #[error("{doing}: {error}")]
    Disk {
        /// The operation.
        doing: &'static str,
        /// The disk's error.
        error: DiskError,
    },
    /// Acknowledged data is damaged, and identifiers are lost with it.
    #[error("{file}: damaged at byte {offset}: {fault}")]
    Damaged {
        /// The damaged file.
        file: FileName,
        /// First byte of the frame (or of the file header) that is damaged.
        offset: u64,
        /// The kind of damage.
        fault: Fault,
    },
    /// A file that a later release wrote.
    #[error("{file}: found format version {found}, expected at most {supported}")]
    NewerVersion {
        /// The file.
        file: FileName,
        /// The file's format version.
        found: u32,
        /// The latest version that this build reads.
        supported: u32,
    },
    /// The log of another cluster.
    #[error("{file}: found a log of cluster {found}, expected cluster {expected}")]
    WrongCluster {
        /// The file.
        file: FileName,
        /// The cluster that the file names.
        found: ClusterId,
        /// This node's cluster.
        expected: ClusterId,
    },
    /// The log of another node, or of another incarnation of this one.
    #[error(
        "{file}: found a log of node {} (incarnation {}), expected node {} (incarnation {})",
        found.node, found.incarnation, expected.node, expected.incarnation
    )]
    WrongNode {
        /// The file.
        file: FileName,
        /// The node that the file names.
        found: Peer,
        /// This node.
        expected: Peer,
    },
    /// A file whose content was written under another name.
    #[error("{file}: found the content of {found}, expected that of its own name")]
    WrongName {
        /// The file.
        file: FileName,
        /// The name that the content was written under.
        found: FileName,
    },
    /// A file that this release does not know. Its name may be damaged, or it may belong to a later
    /// release.
    #[error(
        "{file}: found an unknown file, expected only wal-<base index>-<unique id>.log and .new"
    )]
    UnknownFile {
        /// The file.
        file: FileName,
    },
    /// There is no log, and the options do not allow a new one.
    #[error(
        "found no log, expected that of node {} (incarnation {}) of cluster {cluster}: is this the \
         right folder, and is its volume mounted? If the log is lost, the member must not vote as \
         before: send `Change::renewed` to the leader, and start the member in its new \
         incarnation. A member that has never run needs the settings of a first start, which the \
         manual describes",
        me.node, me.incarnation
    )]
    NoLog {
        /// The cluster.
        cluster: ClusterId,
        /// The member whose log is missing.
        me: Peer,
    },
    /// A segment that does not belong to the chain of its neighbours.
    #[error("{file}: found a segment between {before:016x} and {behind}, which follow each other")]
    StraySegment {
        /// The segment.
        file: FileName,
        /// Unique id of the segment that the later one follows; 0 for none.
        before: u64,
        /// The later segment.
        behind: FileName,
    },
    /// A segment is missing although it is needed.
    #[error("{file}: {what} segment {missing:016x}, expected it in the folder")]
    MissingSegment {
        /// The segment that refers to the missing one.
        file: FileName,
        /// The relation between the two: "follows" or "is followed by".
        what: &'static str,
        /// Unique id of the missing segment.
        missing: u64,
    },
    /// A segment is shorter than when it was made.
    #[error(
        "{file}: found {found} bytes, expected at least {expected}, which it had from the beginning"
    )]
    Cut {
        /// The segment.
        file: FileName,
        /// Its length in bytes.
        found: u64,
        /// Its length in bytes when it was made.
        expected: u64,
    },
    /// A file became shorter while it was read.
    #[error("{file}: read {found} bytes at {offset}, expected {expected}")]
    ShortRead {
        /// The file.
        file: FileName,
        /// Offset of the read.
        offset: u64,
        /// Number of bytes that were read.
        found: u64,
        /// Number of bytes at that place according to the folder's listing.
        expected: u64,
    },
    /// The driver answered an operation with the reply of another one.
    #[error("{doing}: found the reply of another operation")]
    UnexpectedReply {
        /// The operation.
        doing: &'static str,
    },
}

impl StoreError {
    /// The damaged file, or the file that refers to a missing one. `None` if the error concerns the
    /// folder or the disk. A driver knows more about its disk's failures.
    #[must_use]
    pub const fn file(&self) -> Option<&FileName> {
        match self {
            Self::Damaged { file, .. }
            | Self::NewerVersion { file, .. }
            | Self::WrongCluster { file, .. }
            | Self::WrongNode { file, .. }
            | Self::WrongName { file, .. }
            | Self::UnknownFile { file }
            | Self::StraySegment { file, .. }
            | Self::MissingSegment { file, .. }
            | Self::Cut { file, .. }
            | Self::ShortRead { file, .. } => Some(file),
            Self::Disk { .. } | Self::NoLog { .. } | Self::UnexpectedReply { .. } => None,
        }
    }

    /// The kind of failure in a few fixed words, for
    /// [`Effect::Halt`](crate::process::Effect::Halt).
    #[must_use]
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::Disk { .. } => "a disk operation failed",
            Self::Damaged { .. } => "the log is damaged",
            Self::NewerVersion { .. } => "the log is of a newer version",
            Self::WrongCluster { .. } => "the log is of another cluster",
            Self::WrongNode { .. } => "the log is of another node",
            Self::WrongName { .. } => "the log was renamed",
            Self::UnknownFile { .. } => "an unknown file is in the folder",
            Self::NoLog { .. } => "the log is missing",
            Self::StraySegment { .. } => "a segment does not belong to the log",
            Self::MissingSegment { .. } => "a segment of the log is missing",
            Self::Cut { .. } => "a segment was cut short",
            Self::ShortRead { .. } => "the log became shorter while it was read",
            Self::UnexpectedReply { .. } => "a disk operation got the reply of another",
        }
    }
}

/// The defect of bytes that should be a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Fault {
    /// The file header's checksum or magic is wrong.
    #[error("the file header does not match its checksum")]
    FileHeader,
    /// The frame header's checksum or magic is wrong.
    #[error("the frame header does not match its checksum")]
    FrameHeader,
    /// An intact frame from another position in the log.
    #[error("found frame {found}, expected frame {expected}")]
    Sequence {
        /// Its sequence number.
        found: u64,
        /// The sequence number that follows the frame before it.
        expected: u64,
    },
    /// An intact frame of another history.
    #[error("found a frame that follows {found:08x}, expected one that follows {expected:08x}")]
    Chain {
        /// Checksum of the frame that preceded it when it was written.
        found: u32,
        /// Checksum of the frame that is before it.
        expected: u32,
    },
    /// The lengths in the headers contradict each other, or exceed the limit of a frame.
    #[error("found lengths that do not add up")]
    Lengths,
    /// A record header does not match its checksum.
    #[error("the header of record {record} does not match its checksum")]
    RecordHeader {
        /// Position of the record in the frame, from 0.
        record: u32,
    },
    /// A record that this release does not know.
    #[error("record {record}: found kind {kind}, which this release does not know")]
    RecordKind {
        /// Position of the record in the frame, from 0.
        record: u32,
        /// Its kind.
        kind: u8,
    },
    /// An intact payload that is not a configuration.
    #[error("record {record}: found a payload that is not a configuration")]
    Configuration {
        /// Position of the record in the frame, from 0.
        record: u32,
    },
    /// A segment whose header contradicts the log's state at the end of the segment before it.
    #[error("found a segment that begins in another state than the one before it ends in")]
    Boundary,
    /// A segment whose frames end before the next segment begins.
    #[error("found the end of the frames before the next segment begins")]
    EndsEarly,
    /// Entries whose indexes are not consecutive.
    #[error("found an entry with index {found}, expected {expected}")]
    Gap {
        /// The entry's index.
        found: LogIndex,
        /// The index that follows the entry before it.
        expected: LogIndex,
    },
    /// An entry with a lower term than the entry before it.
    #[error(
        "found term {found} at index {index}, expected at least {before}, which the log had reached"
    )]
    Term {
        /// The entry's index.
        index: LogIndex,
        /// The entry's term.
        found: Term,
        /// The term of the entry before it.
        before: Term,
    },
    /// An index or a term that no log reaches.
    #[error("record {record}: found a number beyond all indexes and terms")]
    Absurd {
        /// Position of the record in the frame, from 0.
        record: u32,
    },
}
