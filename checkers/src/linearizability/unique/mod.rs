//! Histories in which every written value is unique: an order in polynomial time.
//!
//! If each value is written once, a read names the write that it followed. A write and its reads
//! must come in one piece, together with all values that grew out of it. A read of `ab` proves that
//! `b` was appended right after `a` was put. A compare-and-set that succeeded came right after the
//! value that it expected. Such a piece is a *block*. A history has an order exactly if each block
//! has one inside, and if the blocks have one among each other. Their *zones* decide that (Gibbons
//! and Korach, Testing shared memories, 1997, section 4).
//!
//! Compare-and-sets that failed only tell that the value was *not* the expected one. They are left
//! out at first: a history without an order has none with them either. Then they are inserted where
//! they fit (`refused`). If one does not fit, the algorithm declines, and the search decides.
//!
//! Not here: the search; histories in which a value is written twice.
//! Read next: `pieces`, `calls`, `blocks`, `refused`.

mod blocks;
mod calls;
mod pieces;
mod refused;

use super::object::Object;
use super::partition::Partition;
use crate::mutants::mutant;
use blocks::Blocks;
use calls::Calls;

/// Returns an order of the operations, or the operation at whose return the history died. `None` if
/// the algorithm declines.
pub(super) fn judge(object: &dyn Object) -> Option<Result<Vec<u32>, u32>> {
    let partition = object.partition();
    let calls = Calls::new(object)?;
    let end = u32::try_from(partition.events.len()).ok()?;
    match Blocks::new(&calls, end) {
        Some(blocks) => Some(Ok(refused::order(&calls, partition, end, blocks)?)),
        None => Some(Err(first_death(&calls, partition)?)),
    }
}

/// Finds the first return after which there is no order; `None` if the true one may be earlier.
fn first_death(calls: &Calls, partition: &Partition) -> Option<u32> {
    let (at, operation) = partition.first_death(|end| Blocks::new(calls, end).is_some())?;
    // Blocks ignore failed operations. With them, there may have been no order even earlier.
    let before = refused::order(calls, partition, at, Blocks::new(calls, at)?);
    (before.is_some() || mutant!(BlameForgetsRefused)).then_some(operation)
}
