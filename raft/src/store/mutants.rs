//! Faulty replacements for correct code, called beside it. Compiled only with the feature
//! `mutants`.
//!
//! Not here: the catalogue of mutants (`sim/docs/mutants.md`).

use std::collections::VecDeque;

use super::{Options, SECTOR};
use crate::mutants::Mutant;
use crate::process::DiskOp;

/// `EntriesNotSynced`: frames without term and vote are not synced. `LastFrameNotSynced`: the last
/// frame of a segment is not synced.
pub(super) fn write(op: DiskOp, options: &Options, has_hard_state: bool, end: u64) -> DiskOp {
    let skips_sync = match options.bug {
        Some(Mutant::EntriesNotSynced) => !has_hard_state,
        Some(Mutant::LastFrameNotSynced) => end + 2 * SECTOR > options.segment_bytes,
        _ => false,
    };
    if skips_sync { without_sync(op) } else { op }
}

pub(crate) fn without_sync(op: DiskOp) -> DiskOp {
    match op {
        DiskOp::WriteSync { file, offset, bytes } => DiskOp::Write { file, offset, bytes },
        op => op,
    }
}

/// `SegmentNamedEarly`: a segment is made under its final name. `FolderNotSynced`: the folder is
/// not synced after a segment was made.
pub(super) fn make(ops: VecDeque<DiskOp>, options: &Options) -> VecDeque<DiskOp> {
    match options.bug {
        Some(Mutant::FolderNotSynced) => {
            ops.into_iter().filter(|op| *op != DiskOp::SyncDir).collect()
        }
        Some(Mutant::SegmentNamedEarly) => {
            let name = ops.iter().find_map(|op| {
                if let DiskOp::Rename { to, .. } = op { Some(to.clone()) } else { None }
            });
            let named = |op| match (op, name.clone()) {
                (DiskOp::Create { .. }, Some(file)) => Some(DiskOp::Create { file }),
                (DiskOp::Allocate { len, .. }, Some(file)) => Some(DiskOp::Allocate { file, len }),
                (DiskOp::WriteSync { file: new, offset, bytes }, Some(file))
                    if new.0.ends_with(".new") =>
                {
                    Some(DiskOp::WriteSync { file, offset, bytes })
                }
                (DiskOp::Rename { .. }, _) => None,
                (op, _) => Some(op),
            };
            ops.into_iter().filter_map(named).collect()
        }
        _ => ops,
    }
}
