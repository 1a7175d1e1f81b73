//! The commands and answers of the distributed log, and their limits.
//!
//! Commands, answers and the parts of snapshots are a stamp and a value in CBOR. They stay on
//! disks, so a change needs a new stamp.

use std::ops::Range;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Error;
use crate::commit_log::{decode, encode};

/// The longest record of a distributed log.
pub const RECORD_BYTES_MAX: u64 = 1_000_000;

/// The longest batch of a distributed log. Each record counts as its length plus 8 bytes.
pub const BATCH_BYTES_MAX: u64 = 1_040_000;

/// The length of a record takes at most this many bytes in CBOR.
const LENGTH_BYTES: u64 = 8;

const STAMP: &[u8] = b"LOG1";

/// A command or query of [`CommitLog`](super::CommitLog). Each is a method of
/// [`DistributedLog`](super::DistributedLog).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Command {
    Append(Vec<Bytes>),
    Truncate(u64),
    Retain(Option<u64>),
    Read {
        from: u64,
        records_max: usize,
    },
    Usage,
    /// The first command of a restored cluster.
    Restored,
}

/// The answer to a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Answer {
    Appended(Range<u64>),
    /// Some records, and the offsets of all.
    Records(Vec<Bytes>, Range<u64>),
    Usage(Usage),
}

/// The statistics of a distributed log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Usage {
    /// The offsets of all records. The next record gets the end of this range.
    pub offsets: Range<u64>,
    /// The sum of their lengths.
    pub bytes: u64,
    /// The limit of [`DistributedLog::retain`](super::DistributedLog::retain).
    pub retained_bytes: Option<u64>,
    /// The end of the log at its last restore or revival. The former cluster may have had other
    /// records from there on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<u64>,
}

/// Checks the limits, and returns the sum of the records' lengths. The client calls it, and each
/// member again.
pub(super) fn check_batch(records: &[impl AsRef<[u8]>]) -> Result<u64, Error> {
    let lengths = records.iter().map(|record| record.as_ref().len() as u64);
    if let Some(bytes) = lengths.clone().find(|bytes| *bytes > RECORD_BYTES_MAX) {
        return Err(Error::TooLarge { bytes, limit: RECORD_BYTES_MAX });
    }
    let payload = lengths.sum::<u64>();
    let bytes = payload + records.len() as u64 * LENGTH_BYTES;
    if bytes > BATCH_BYTES_MAX {
        Err(Error::BatchTooLarge { bytes, limit: BATCH_BYTES_MAX })
    } else {
        Ok(payload)
    }
}

/// Returns whether some bytes are a [`Command::Append`], without decoding its records.
pub(super) fn is_append(command: &[u8]) -> bool {
    command.strip_prefix(STAMP).is_some_and(|value| value.starts_with(b"\xa1\x66Append"))
}

pub(super) fn stamped(value: &impl Serialize) -> Bytes {
    encode(value, STAMP.to_vec()).into()
}

/// The length of [`stamped`] records that have these lengths.
pub(super) fn stamped_len(lengths: &[u64]) -> u64 {
    let cbor_header_bytes = |len: u64| match len {
        0..24 => 1,
        24..0x100 => 2,
        0x100..0x1_0000 => 3,
        _ => 5,
    };
    let records = lengths.iter().map(|len| cbor_header_bytes(*len) + len).sum::<u64>();
    STAMP.len() as u64 + cbor_header_bytes(lengths.len() as u64) + records
}

/// The inverse of [`stamped`]. `what` names the value in the error.
pub(super) fn unstamped<T: DeserializeOwned>(bytes: &[u8], what: &str) -> Result<T, String> {
    let other = || {
        format!(
            "found {what} of another state machine or of a later release, expected one of this \
             commit log"
        )
    };
    bytes.strip_prefix(STAMP).and_then(decode).ok_or_else(other)
}
