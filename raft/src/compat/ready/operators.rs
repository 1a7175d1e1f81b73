//! Requests of operators: to change the members, and to transfer leadership.
//!
//! Both take some time. The call returns a refusal at once, or a number under which the outcome
//! comes out later.
//! Not here: the steps of a change ([`crate::core::membership`]) and of a leadership transfer
//! ([`crate::core::handover`]).

use thiserror::Error;

use super::{RawNode, TICK_NS};
use crate::core::handover::{Handover, HandoverError};
use crate::core::role::{Leader, Role};
use crate::core::{Input, RequestError};
use crate::membership::{Change, ChangeError};
use crate::process::RequestId;
use crate::types::{LogId, NodeId};

/// The reason why a request of an operator had no effect.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum OperatorError<E> {
    /// This node does not lead ([`RequestError::NotLeader`]).
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The leader refused the request.
    #[error(transparent)]
    Refused(E),
}

/// The outcome of an accepted request of an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OperatorOutcome {
    /// The new members are in the log, in this entry, and the node acts by them. The change is
    /// final when the entry is among the committed ones. An error means that the membership is
    /// unchanged.
    Change(Result<LogId, ChangeError>),
    /// The result of a leadership transfer: the member that now campaigns or leads, or the reason
    /// why this node still leads.
    HandOver(Result<NodeId, HandoverError>),
    /// The node lost its leadership for another reason. The next leader may still finish a change.
    Unknown,
}

impl RawNode {
    /// Changes the members. New voters first get the log without a vote. If several voters differ,
    /// the old and the new ones decide together for a while. So one change may append several
    /// configurations.
    ///
    /// [`Self::next_outcome`] returns the id of the last one under the returned number.
    ///
    /// # Errors
    /// If the node does not lead, or the change was refused. The members then stay as they are.
    pub fn change(&mut self, change: Change) -> Result<RequestId, OperatorError<ChangeError>> {
        let ticket = self.pending.begin_change();
        self.input(Input::Change { ticket, change });
        self.pending.end()?;
        match self.pending.take_refusal_of(ticket) {
            Some(OperatorOutcome::Change(Err(why))) => Err(OperatorError::Refused(why)),
            _ => Ok(ticket),
        }
    }

    /// Transfers leadership to a voter, or to the one that lacks least if none is named. Commands
    /// are refused as [`RequestError::Busy`] meanwhile. If it takes longer than `ticks`, the node
    /// keeps leading.
    ///
    /// [`Self::next_outcome`] returns the outcome under the returned number.
    ///
    /// # Errors
    /// If the node does not lead, or cannot transfer leadership to that member. The node then keeps
    /// leading.
    #[doc(alias("transfer_leadership", "transfer_leader"))]
    pub fn hand_over(
        &mut self,
        to: Option<NodeId>,
        ticks: u32,
    ) -> Result<RequestId, OperatorError<HandoverError>> {
        self.settle_lost_transfer();
        let ticket = self.pending.begin();
        self.input(Input::HandOver { ticket, to, within_ns: u64::from(ticks) * TICK_NS });
        self.pending.end()?;
        if let Some(OperatorOutcome::HandOver(Err(why))) = self.pending.take_refusal_of(ticket) {
            return Err(OperatorError::Refused(why));
        }
        if let Role::Leader(Leader { handover, .. }) = self.core.role() {
            self.pending.handover = *handover;
        }
        Ok(ticket)
    }

    /// Takes the next outcome of a change or a leadership transfer. Each accepted request has one.
    /// Inputs of any kind may bring it.
    pub fn next_outcome(&mut self) -> Option<(RequestId, OperatorOutcome)> {
        self.settle_lost_transfer();
        self.pending.operator_outcomes.pop_front()
    }

    /// Infers the outcome of a leadership transfer from the next leader, if it is known in time.
    /// The old leader often learns of the later term before it learns who campaigns, because the
    /// request for its vote waits for a disk.
    fn settle_lost_transfer(&mut self) {
        let leader = self.core.leader();
        let is_settled = |handover: &mut Handover| leader.is_some() || self.now >= handover.until;
        if let Some(Handover { ticket, to, .. }) = self.pending.lost_transfer.take_if(is_settled) {
            let outcome = if leader == Some(to) {
                OperatorOutcome::HandOver(Ok(to))
            } else {
                OperatorOutcome::Unknown
            };
            self.pending.operator_outcomes.push_back((ticket, outcome));
        }
    }
}
