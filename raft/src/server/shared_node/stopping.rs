//! The node's side of a shutdown: it refuses requests, answers the open ones, and transfers
//! leadership.
//!
//! Not here: the order of these steps ([`Server::shutdown`](crate::Server::shutdown)).

use super::{NodeState, SharedNode, answer_all};
use crate::applier::StateMachine;
use crate::core::role::Role;
use crate::node::request::{Reply, Request};
use crate::node::{Backlog, HaltReason};
use crate::process::{Input, RequestId};
use crate::server::env::Env;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Marks the node as halted because the server has ended. Tasks that are about to hand it an
    /// input then do nothing.
    pub(in crate::server) fn end(&self) {
        self.state().halted.get_or_insert(HaltReason::Ended);
    }

    /// Makes the node refuse new requests.
    pub(in crate::server) fn stop_requests(&self) {
        self.state().stopping = true;
    }

    /// Waits until every accepted request has its answer.
    pub(in crate::server) async fn all_answered(&self) {
        self.until(|state| state.open.is_empty()).await;
    }

    /// Waits until no command and no query waits. An operator's request may still do so.
    pub(in crate::server) async fn clients_answered(&self) {
        let waits = |Backlog { writes, reads, .. }| writes + reads > 0;
        self.until(|state| state.open.is_empty() || !waits(state.node.backlog())).await;
    }

    /// Transfers leadership, if the node has it, and waits for the end of that.
    pub(in crate::server) async fn hand_over(&self, within_ns: u64) {
        // `None` if the node does not lead.
        let is_transferring = |state: &NodeState<S>| match state
            .node
            .core()
            .filter(|_| state.halted.is_none())?
            .role()
        {
            Role::Leader(leader) => Some(leader.handover.is_some()),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => None,
        };
        {
            let _told = self.report_panic();
            let state = &mut *self.state();
            if is_transferring(state).is_some() {
                state.next_request += 1;
                let request = Request::HandOver { to: None, within_ns };
                self.step_locked(
                    Input::Request { id: RequestId(state.next_request), request },
                    state,
                );
            }
        }
        self.until(|state| is_transferring(state) != Some(true)).await;
    }

    /// Waits until the node has halted.
    pub(in crate::server) async fn until_halted(&self) {
        self.until(|state| state.halted.is_some()).await;
    }

    /// Returns whether the state machine works in the background.
    pub(in crate::server) fn applies(&self) -> bool {
        self.state().applies
    }

    /// Waits until the last owner has dropped the node and its state machine. That may be the
    /// thread that applies commands.
    pub(in crate::server) fn until_dropped(&self) -> impl Future<Output = ()> + use<S, E> {
        let alive = self.alive.0.clone();
        async move { alive.closed().await }
    }

    /// Answers all open requests with `Reply::Unknown`, because their outcome is unknown.
    pub(in crate::server) fn give_up_requests(&self) {
        answer_all(&mut self.state(), &Reply::Unknown);
    }

    async fn until(&self, holds: impl Fn(&NodeState<S>) -> bool) {
        loop {
            let changed = self.changed.notified();
            let mut changed = std::pin::pin!(changed);
            changed.as_mut().enable();
            if holds(&self.state()) {
                return;
            }
            changed.await;
        }
    }
}
