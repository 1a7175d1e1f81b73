//! Faulty replacements for correct code, called beside it. Compiled only with the feature `mutants`.
//!
//! Not here: the catalogue of mutants (`sim/docs/mutants.md`).

use std::collections::VecDeque;

use super::{Options, SECTOR};
use crate::entry::HardState;
use crate::mutants::Mutant;
use crate::process::DiskOp;

/// D02: frames without term and vote are not synced. D09: the last frame of a segment is not synced.
pub(super) fn write(op: DiskOp, options: &Options, has_hard_state: bool, end: u64) -> DiskOp {
    let skips_sync = match options.bug {
        Some(Mutant::D02) => !has_hard_state,
        Some(Mutant::D09) => end + 2 * SECTOR > options.segment_bytes,
        _ => false,
    };
    match op {
        DiskOp::WriteSync { file, offset, bytes } if skips_sync => DiskOp::Write { file, offset, bytes },
        op => op,
    }
}

/// E08: the header of a new segment lacks the vote.
pub(super) fn recorded(state: HardState, options: &Options) -> HardState {
    if options.bug == Some(Mutant::E08) { HardState { vote: None, ..state } } else { state }
}

/// D17: the content of a snapshot is not synced.
pub(crate) fn of_snapshot(op: DiskOp, bug: Option<Mutant>) -> DiskOp {
    match op {
        DiskOp::WriteSync { file, offset, bytes } if bug == Some(Mutant::D17) => DiskOp::Write { file, offset, bytes },
        op => op,
    }
}

/// D07: a segment is made under its final name. D08: the folder is not synced after a segment was made.
pub(super) fn make(ops: VecDeque<DiskOp>, options: &Options) -> VecDeque<DiskOp> {
    match options.bug {
        Some(Mutant::D08) => ops.into_iter().filter(|op| *op != DiskOp::SyncDir).collect(),
        Some(Mutant::D07) => {
            let name = ops.iter().find_map(|op| if let DiskOp::Rename { to, .. } = op { Some(to.clone()) } else { None });
            let named = |op| match (op, name.clone()) {
                (DiskOp::Create { .. }, Some(file)) => Some(DiskOp::Create { file }),
                (DiskOp::Allocate { len, .. }, Some(file)) => Some(DiskOp::Allocate { file, len }),
                (DiskOp::WriteSync { file: new, offset, bytes }, Some(file)) if new.0.ends_with(".new") => {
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
