//! Translates the plan's terms for disk faults into those of the simulated disk.
//!
//! Not here: the permission for a fault ([`crate::run::faults::atlas`]), and its effect
//! ([`crate::disk`]).

use squall_raft::process::DiskError;

use crate::disk::Kinds;
use crate::scenario::{DiskFailure, OpKind};

pub(crate) fn kinds(on: &[OpKind]) -> Kinds {
    if on.is_empty() {
        return Kinds::ALL;
    }
    let has = |kind| on.contains(&kind);
    Kinds {
        write: has(OpKind::Write),
        sync: has(OpKind::Sync),
        read: has(OpKind::Read),
        meta: has(OpKind::Meta),
    }
}

pub(crate) const fn failure(failure: DiskFailure) -> DiskError {
    match failure {
        DiskFailure::Io => DiskError::Io,
        DiskFailure::NoSpace => DiskError::NoSpace,
    }
}
