//! The faults that only our engine can meet: the orders of operators, their slips, renewed members, and rot in a chosen place.
//!
//! Not here: the times and targets of these faults ([`crate::run::faults`]).

mod members;
pub(super) mod orders;
pub(super) mod renewal;
pub mod rot;
pub(super) mod slips;
mod tail;

use squall_raft::node::Node;
use squall_raft::types::NodeId;

use super::subject::Subject;
use crate::arena::Arena;
use crate::disk::DiskFault;
use crate::run::Run;
use crate::run::faults::actions::Action;
use crate::system::Watcher;

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Carries out an action if it is one of these faults.
    pub(super) fn operate(&mut self, action: &Action, observer: &mut Watcher<'_, S>) {
        match *action {
            Action::Kill(node) | Action::PowerLoss(node) => self.state.open_orders.crashed(node),
            Action::Order { fault, to, ref order } => self.order(fault, to, order, observer),
            Action::Slip { node, fault, ref slip } => self.plan_slip(NodeId(node), fault, slip.clone()),
            Action::Renew(node) => self.lose(node),
            Action::Rot { node, fault, key, bits, place, outside_atlas } => {
                if let Some((segment, bytes)) = self.arena.with_disk(NodeId(node), |disk| rot::find(disk, place)).flatten() {
                    let what = DiskFault::RotIn { key, bits, segment, bytes: (bytes.start, bytes.end), outside_atlas };
                    self.inflict(node, fault, what, outside_atlas, observer);
                }
            }
            _ => {} // The run carries out the others.
        }
    }
}
