//! A look at all nodes between two steps, for observers.
//!
//! Not here: the events of a step ([`super::event`]).

use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

use super::settings::Status;

/// A node between two steps.
#[non_exhaustive]
pub struct NodeLook<'a, P> {
    /// The node.
    pub node: NodeId,
    /// The state of its process.
    pub status: Status,
    /// The time on its clock. `None` if the arena does not report it.
    pub local: Option<LocalTime>,
    /// Its process. `None` if the node is down or has only begun to start.
    pub process: Option<&'a P>,
}

impl<'a, P> NodeLook<'a, P> {
    pub(crate) const fn new(
        node: NodeId,
        status: Status,
        local: Option<LocalTime>,
        process: Option<&'a P>,
    ) -> Self {
        Self { node, status, local, process }
    }
}

/// All nodes between two steps. Every arena can be looked at.
pub trait Nodes<P: Process> {
    /// Calls `look` with each node, in the order in which the arena received them.
    fn each_node(&self, look: &mut dyn FnMut(NodeLook<'_, P>));
}
