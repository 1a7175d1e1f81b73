//! The limits of the store. The fixed ones decide commands, so they change only with a new version
//! of the state machine.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::error::{Error, Part};

/// The longest key.
pub const KEY_BYTES_MAX: u64 = 4 << 10;

/// The longest value.
pub const VALUE_BYTES_MAX: u64 = 512 << 10;

/// The maximum number of conditions of a transaction, and of operations in each of its branches.
pub const TXN_OPS_MAX: u64 = 1_024;

/// The largest transaction. Each condition and operation counts as an item.
pub const TXN_BYTES_MAX: u64 = 960 << 10;

/// The size limit for the items in the answer to one transaction. Its ranges end at the limit, and
/// say that there are more.
pub const ANSWER_BYTES_MAX: u64 = 2 << 20;

/// An item counts as its key, its value and so many bytes, which is about the memory that it takes
/// beside them.
pub const ITEM_BYTES: u64 = 256;

/// The shortest time to live of a lease.
pub const TTL_MIN: Duration = Duration::from_millis(100);

/// The longest time to live of a lease.
pub const TTL_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The limits that the cluster keeps in its state. [`Store::configure`](super::Store::configure)
/// replaces them all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settings {
    /// The maximum number of bytes of all present items and leases. Default 2 GiB.
    pub quota_bytes: u64,
    /// The store compacts all but this many revisions before the present one. Default 100,000.
    pub history_revisions: u64,
    /// It compacts further if replaced and deleted items take more bytes than these. Default 256
    /// MiB.
    pub history_bytes: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self { quota_bytes: 2 << 30, history_revisions: 100_000, history_bytes: 256 << 20 }
    }
}

impl Settings {
    /// The same settings with another quota.
    #[must_use]
    pub const fn with_quota(self, quota_bytes: u64) -> Self {
        Self { quota_bytes, ..self }
    }

    /// The same settings with other limits of the history.
    #[must_use]
    pub const fn with_history(self, history_revisions: u64, history_bytes: u64) -> Self {
        Self { history_revisions, history_bytes, ..self }
    }
}

pub(super) const fn at_most(part: Part, found: u64, limit: u64) -> Result<(), Error> {
    if found > limit { Err(Error::TooLarge { part, found, limit }) } else { Ok(()) }
}
