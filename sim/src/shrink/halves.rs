//! Edits that each take about half of a run's events or more. They come first, because all later
//! candidates cost that much less.

use super::removals::{self, retain};
use super::{Edit, FailingRun, edit, simpler, times};
use crate::plan::{Op, Plan};

pub(super) fn all(best: &FailingRun) -> Vec<Edit> {
    let mut edits = Vec::new();
    if best.size().operations > 8 {
        edits.push(edit(|plan| thin(plan, 8)));
        // Snapshots and new segments need many operations, unless their thresholds fall, too.
        edits.push(edit(|plan| {
            thin(plan, 4);
            simpler::lower_thresholds(plan, 4);
        }));
        edits.push(edit(|plan| {
            plan.clients
                .iter_mut()
                .for_each(|client| retain(client, |operation| operation.op != Op::Get))
        }));
        edits.push(edit(|plan| thin(plan, 2)));
    }

    edits.extend(removals::faults(best, best.plan.faults.len().div_ceil(2).max(1)));
    edits.extend(times::cuts(best, times::busy_ns(best) / 2));
    edits.push(removals::three_nodes());
    edits
}

/// Keeps one of this many operations of each client.
fn thin(plan: &mut Plan, one_in: usize) {
    for client in &mut plan.clients {
        let mut places = 0..;
        retain(client, |_| places.next().is_some_and(|place: usize| place.is_multiple_of(one_in)));
    }
}
