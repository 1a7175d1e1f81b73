//! The faults that only our engine can meet: the orders of operators, their slips, renewed members, and rot in a chosen place.
//!
//! Not here: the times and targets of these faults ([`crate::run::faults`]).

pub(super) mod members;
pub(super) mod orders;
pub(super) mod renewal;
pub mod rot;
#[doc(hidden)]
pub mod slips;
#[doc(hidden)]
pub mod tail;

use squall_raft::types::NodeId;

use super::hooks::EngineHooks;
use super::subject::Subject;
use crate::run::context::Context;
use crate::run::faults::actions::Action;

impl<S: Subject> EngineHooks<S> {
    /// Carries out an action if it is one of these faults.
    pub(super) fn operate(&mut self, cx: &mut Context<'_, S>, action: &Action) {
        match *action {
            Action::Kill(node) | Action::PowerLoss(node) => self.open_orders.crashed(node),
            Action::Order { fault, to, ref order } => self.order(cx, fault, to, order),
            Action::Slip { node, fault, ref slip } => self.plan_slip(cx, NodeId(node), fault, slip.clone()),
            Action::Renew(node) => self.lose(cx, node),
            Action::Rot { .. } => rot::inflict(self, cx, action),
            _ => {} // The run carries out the others.
        }
    }
}
