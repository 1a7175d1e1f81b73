//! The errors of the distributed log.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use squall_raft::Failure;

/// The reason why a call of a [`DistributedLog`](super::DistributedLog) has failed. It has changed
/// nothing, unless it [is unknown](Self::is_unknown).
#[derive(Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages explain the fields")]
pub enum Error {
    /// The record was removed, or has not been appended.
    #[error("found offset {offset}, expected one in {range:?}")]
    OutOfRange { offset: u64, range: Range<u64> },
    /// A record is longer than [`RECORD_BYTES_MAX`](super::RECORD_BYTES_MAX).
    #[error("found a record of {bytes} bytes, expected at most {limit}")]
    TooLarge { bytes: u64, limit: u64 },
    /// A batch is longer than [`BATCH_BYTES_MAX`](super::BATCH_BYTES_MAX).
    #[error("found a batch of {bytes} bytes, with 8 for each record, expected at most {limit}")]
    BatchTooLarge { bytes: u64, limit: u64 },
    /// No member that answers can read the record from its disk. The text names the file and the
    /// damage at one of them.
    #[error("found no member that can read the record: {0}")]
    Unreadable(String),
    /// The cluster has not answered.
    #[error(transparent)]
    #[serde(skip)]
    Cluster(#[from] Failure),
    /// The leader, or most members, have no room for more records. All other calls still work.
    #[error(
        "found no room for more records; truncate the log, lower `retain`, or enlarge the volumes \
         that `squallctl status` names"
    )]
    Full,
    /// The position is one of another cluster. If this one was restored from that, they share the
    /// records before `restored_at`.
    #[error("found a position in cluster {found}, expected one in cluster {expected}{}",
    restored_at.map(|offset| format!(
        ", which was restored; its records from offset {offset} on are other ones"
    )).unwrap_or_default())]
    #[non_exhaustive]
    Restored { found: u64, expected: u64, restored_at: Option<u64> },
}

impl Error {
    /// Returns whether nobody can tell if the call took effect. To repeat it may then carry it out
    /// twice.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Cluster(failure) if failure.is_unknown())
    }
}

/// The same as `Display`, because a `main` that returns an error prints this.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
