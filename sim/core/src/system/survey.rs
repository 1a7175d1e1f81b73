//! The facts that a system collects for a walk over crash points.
//!
//! Not here: the walk (`campaign::crashpoints`).

use crate::world::WorldEvent;

/// Adds the events of a run to the facts of a walk over crash points.
pub type Survey<P> = Box<dyn FnMut(&WorldEvent<'_, P>, &mut Facts)>;

/// Facts that show how much a run offers to a walk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// Disk operations of all nodes.
    pub disk_operations: u64,
    /// Segments that follow a full one, at the node with the most.
    pub rotations: u64,
    /// Truncations that reached back before the newest segment.
    pub truncations_over_segments: u64,
    /// Votes for another node.
    pub votes: u64,
    /// The highest index that a node has committed.
    pub commits: u64,
}
