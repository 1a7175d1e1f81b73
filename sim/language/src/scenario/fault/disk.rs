//! Disk operations and their errors, as faults name them.

use serde::{Deserialize, Serialize};

/// A kind of disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Operation")]
pub enum OpKind {
    /// Writes.
    Write,
    /// Syncs, including those of the folder and of a write that syncs.
    Sync,
    /// Reads and listings.
    Read,
    /// Creations, renames, removals, truncations and allocations.
    Meta,
}

/// The error of a failed disk operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Error")]
pub enum DiskFailure {
    /// The device failed.
    #[default]
    Io,
    /// The device is full.
    NoSpace,
}
