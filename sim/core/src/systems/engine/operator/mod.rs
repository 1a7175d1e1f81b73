//! The faults that only our engine can meet: admin requests, operator errors, renewed members, and
//! rot in a chosen place.
//!
//! Not here: the times and targets of these faults ([`crate::run::faults`]).

pub(super) mod admin_requests;
pub(super) mod members;
#[doc(hidden)]
pub mod operator_errors;
pub(super) mod renewal;
pub mod rot;
#[doc(hidden)]
pub mod tail;

use squall_raft::types::NodeId;

use super::hooks::EngineHooks;
use super::subject::Subject;
use crate::run::context::Context;
use crate::system::SystemAction;

impl<S: Subject> EngineHooks<S> {
    pub(super) fn inject(&mut self, cx: &mut Context<'_, S>, action: SystemAction<'_>) {
        match action {
            SystemAction::AdminRequest { fault, to, order } => self.order(cx, fault, to, order),
            SystemAction::OperatorError { fault, node, error } => {
                self.plan_operator_error(cx, NodeId(node), fault, error.clone())
            }
            SystemAction::Renew(node) => self.lose(cx, node),
            SystemAction::Rot(rot) => rot::inflict(self, cx, rot),
            // Bare nodes claim none of these capabilities.
            SystemAction::Deployment { .. }
            | SystemAction::Wipe { .. }
            | SystemAction::WallClockJump { .. } => {}
        }
    }
}
