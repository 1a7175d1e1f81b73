//! The facts that show how much a run offers to a walk over crash points.
//!
//! Not here: the walk ([`crate::runner::crashpoints`]).

use squall_raft::observation::Observation;
use squall_raft::process::{DiskOp, Process};
use squall_raft::store::format::SegmentId;

use crate::plan::Plan;
use crate::run::sight::position;
use crate::system::Survey;
use crate::world::WorldEvent;

/// Counts rotations, truncations, votes and commits. `of_node` finds a node's observation in a
/// report.
pub fn of<P: Process + 'static>(
    plan: &Plan,
    of_node: fn(&P::Observation) -> Option<&Observation>,
) -> Survey<P> {
    // The base index of every segment that each node has made.
    let mut bases = Vec::from_iter((0..plan.nodes).map(|_| Vec::new()));
    Box::new(move |event, facts| match *event {
        WorldEvent::DiskDone { node, what: DiskOp::Rename { to, .. }, result: Ok(_), .. } => {
            let bases = &mut bases[position(node.0)];
            bases.extend(SegmentId::parse(to).map(|segment| segment.base));
            facts.rotations = facts.rotations.max(bases.len().saturating_sub(1) as u64);
        }
        WorldEvent::Observed { node, observation } => match of_node(observation).copied() {
            Some(Observation::Truncated { last, .. }) => {
                facts.truncations_over_segments += u64::from(
                    bases[position(node.0)].last().is_some_and(|base| last.next() < *base),
                );
            }
            Some(Observation::Voted { candidate, .. }) => {
                facts.votes += u64::from(candidate != node)
            }
            Some(Observation::Committed { index, .. }) => {
                facts.commits = facts.commits.max(index.0)
            }
            _ => {}
        },
        _ => {}
    })
}
