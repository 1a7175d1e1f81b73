//! The errors of the store.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::Failure;

use super::item::{LeaseId, Revision};
use super::limits::{TTL_MAX, TTL_MIN};

/// The reason why a call has failed. It has changed nothing, unless it [is
/// unknown](Self::is_unknown).
#[derive(Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages explain the fields")]
pub enum Error {
    /// A part of the request is over its [limit](super::limits).
    #[error("found {found} {part}, expected at most {limit}")]
    TooLarge { part: Part, found: u64, limit: u64 },
    /// A put has no key.
    #[error("found an empty key, expected at least one byte")]
    EmptyKey,
    /// One branch of a transaction puts a key, and puts or deletes it again. Or a commit names an
    /// object twice.
    #[
        error(
            "found two changes of the key `{}` in one transaction, expected at most one",
            key.escape_ascii()
        )
    ]
    DuplicateKey { key: Bytes },
    /// The store would grow beyond its quota. Reads, deletions and transactions that add nothing
    /// still work.
    #[error(
        "the store would have {needed} bytes, and its quota is {quota}; delete keys, or raise it \
         with `Store::set_quota`"
    )]
    Quota { needed: u64, quota: u64 },
    /// The revision is no longer kept, or is from before a restore.
    #[error(
        "found revision {found}, which is compacted; the store has the revisions {oldest} to \
         {newest}"
    )]
    Compacted { found: Revision, oldest: Revision, newest: Revision },
    /// The store has not reached the revision.
    #[error("found revision {found}, expected at most the present one, {newest}")]
    FutureRevision { found: Revision, newest: Revision },
    /// The lease has expired, was revoked, or was never granted.
    #[error("found no lease {0}; it has expired, was revoked, or was never granted")]
    NoLease(LeaseId),
    /// The time to live is out of range.
    #[error("found a time to live of {0:?}, expected {TTL_MIN:?} to {TTL_MAX:?}")]
    Ttl(Duration),
    /// No renewal was answered in time, so the lease may end at any moment.
    #[error("lease {0} was not renewed in time, and may have expired")]
    LeaseLost(LeaseId),
    /// The table has an object with this id.
    #[error("found `{id}` in the table {table}, expected a new id")]
    Exists { table: String, id: String },
    /// The table has no object with this id.
    #[error("found no `{id}` in the table {table}")]
    NotFound { table: String, id: String },
    /// Somebody has changed the object since it was read.
    #[error(
        "found version {found} of `{id}` in the table {table}, expected version {expected}; read \
         it again"
    )]
    Stale { table: String, id: String, expected: Revision, found: Revision },
    /// Another object has this value in a unique index.
    #[error(
        "found `{by}` with `{value}` in the unique index {index} of the table {table}, expected no \
         other object"
    )]
    Taken { table: String, index: String, value: String, by: String },
    /// The type of the table has no such index.
    #[error("found no index {index} of the table {table}, expected one of [{}]", known.join(", "))]
    NoIndex { table: String, index: String, known: Vec<String> },
    /// An object cannot be encoded, or the table holds one that the type cannot decode.
    #[error("`{id}` of the table {table} does not fit its type: {why}")]
    Encoding { table: String, id: String, why: String },
    /// The cluster has not answered.
    #[error(transparent)]
    #[serde(skip)]
    Cluster(#[from] Failure),
    /// A [condition](super::Commit::when) of the commit does not hold.
    #[error("found a condition of the commit that does not hold, expected that all of them do")]
    Unmet,
    /// The leader, or most members, have no room on their volumes for a put or a grant. All other
    /// calls still work.
    #[error(
        "found no room for more data; lower `Store::set_history`, delete keys and compact, or \
         enlarge the volumes that `squallctl status` names"
    )]
    Full,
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

/// The part of a request that is too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Part {
    /// A key, or a bound of a range.
    Key,
    /// A value.
    Value,
    /// The number of conditions, or of operations in a branch.
    Operations,
    /// The whole transaction.
    Transaction,
    /// The previous items that a transaction asks for, or the keys of a lease.
    Answer,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Key => "bytes in a key",
            Self::Value => "bytes in a value",
            Self::Operations => "conditions or operations in a part of a transaction",
            Self::Transaction => "bytes in a transaction",
            Self::Answer => "bytes of items for one answer",
        })
    }
}
