//! Sends admin requests to nodes, and finds out from the answers which of them took effect.
//!
//! An answer does not name its order. A refusal comes at once, so it counts for the node's newest
//! order of its kind. Any other answer counts for the oldest one. Not here: the content of changes
//! ([`super::members`]), and whether an answer is right (`systems::engine::checks`).

use squall_raft::core::handover::HandoverError;
use squall_raft::membership::ChangeError;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::NodeId;

use super::members::leaders;
use crate::entropy::v1::mix;
use crate::run::context::Context;
use crate::run::faults::actions::Order;
use crate::run::subject::Subject;
use crate::scenario::Mark;
use crate::systems::engine::hooks::EngineHooks;

/// The admin requests that have no answer yet, the oldest one first.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenRequests(Vec<OpenRequest>);

#[derive(Clone, Debug)]
struct OpenRequest {
    /// The fault's place in the plan.
    fault: u32,
    node: u64,
    request: Request,
    /// True if the network may be the reason for a missing answer. Otherwise the node was working
    /// on the admin request.
    may_be_lost: bool,
}

impl OpenRequests {
    /// Notes that a fault has ended a process, which explains its missing answers.
    pub(crate) fn crashed(&mut self, node: u64) {
        self.0
            .iter_mut()
            .filter(|order| order.node == node)
            .for_each(|order| order.may_be_lost = false);
    }

    /// Removes the order of an answer. Returns its fault, and whether it took effect.
    fn answered(&mut self, node: u64, reply: &Reply) -> Option<(u32, bool)> {
        let mut fitting = (0..self.0.len())
            .filter(|at| self.0[*at].node == node && answers(reply, &self.0[*at].request));
        let took_effect = !is_refusal(reply);
        let at = if took_effect { fitting.next() } else { fitting.next_back() }?;
        Some((self.0.remove(at).fault, took_effect))
    }
}

/// True if an admin request can have this answer.
const fn answers(reply: &Reply, order: &Request) -> bool {
    match reply {
        Reply::Campaigning | Reply::Refused(Refused::MayNotCampaign) => {
            matches!(order, Request::Campaign)
        }
        Reply::SnapshotTaken { .. }
        | Reply::NothingNew { .. }
        | Reply::Refused(Refused::NoSnapshot) => {
            matches!(order, Request::Snapshot)
        }
        Reply::HandedOver { .. } | Reply::NotHandedOver(_) => {
            matches!(order, Request::HandOver { .. })
        }
        Reply::Changed { .. } | Reply::NotChanged(_) => matches!(order, Request::Change(_)),
        Reply::Refused(Refused::NotReady) => true,
        Reply::Refused(_) | Reply::Unknown => {
            matches!(order, Request::HandOver { .. } | Request::Change(_))
        }
        _ => false,
    }
}

/// True if the node has done nothing for an admin request. One that it began and gave up has had an
/// effect.
const fn is_refusal(reply: &Reply) -> bool {
    match reply {
        Reply::NotHandedOver(why) => !matches!(why, HandoverError::TooLate(_)),
        Reply::NotChanged(why) => !matches!(why, ChangeError::Replaced),
        _ => matches!(reply, Reply::Refused(_) | Reply::NothingNew { .. }),
    }
}

impl<S: Subject> EngineHooks<S> {
    /// Sends an admin request to a node, or to each one that leads.
    pub(crate) fn order(
        &mut self,
        cx: &mut Context<'_, S>,
        fault: u32,
        to: Option<u64>,
        order: &Order,
    ) {
        for node in to.map_or_else(|| leaders(cx), |to| vec![NodeId(to)]) {
            let Some(request) = self.request_for(cx, node, order) else { continue };
            if cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.up) {
                let may_be_lost = cx.plan.network.loss_ppm > 0;
                self.open_requests.0.push(OpenRequest {
                    fault,
                    node: node.0,
                    request: request.clone(),
                    may_be_lost,
                });
            }
            super::members::send(cx, node, request);
        }
    }

    /// The message that carries an admin request to a node. `None` if the operator thinks better of
    /// it.
    fn request_for(&self, cx: &Context<'_, S>, node: NodeId, order: &Order) -> Option<Request> {
        Some(match order {
            Order::Campaign => Request::Campaign,
            Order::Snapshot => Request::Snapshot,
            Order::HandOver(to) => {
                // A long time limit must not keep clients waiting for longer than a short one.
                let timeouts = if mix(cx.plan.seed, node.0, cx.now_ns(), 0, 0).is_multiple_of(2) {
                    1
                } else {
                    10
                };
                let within_ns = cx.plan.engine.election_timeout.high.0.saturating_mul(timeouts);
                Request::HandOver { to: Some(NodeId(*to)).filter(|to| *to != node), within_ns }
            }
            Order::Members { nodes, key } => {
                Request::Change(self.drawn_change(cx, node, nodes, *key)?)
            }
            Order::Change { voters, learners, without } => {
                Request::Change(self.certain_change(cx, node, voters, learners, without)?)
            }
        })
    }

    /// Notes an answer that has reached the operators.
    pub(crate) fn admin_request_answered(
        &mut self,
        cx: &mut Context<'_, S>,
        node: NodeId,
        reply: &Reply,
    ) {
        if let Some((fault, took_effect)) = self.open_requests.answered(node.0, reply) {
            cx.tried(fault, took_effect);
            cx.judge.sight.marks.hit_if(!took_effect, Mark::OrderRefused);
        }
    }

    /// Counts the admin requests on which a node was still working when its process or the run
    /// ended.
    pub(crate) fn settle_admin_requests(&mut self, cx: &mut Context<'_, S>) {
        for order in self.open_requests.0.drain(..).filter(|order| !order.may_be_lost) {
            cx.tried(order.fault, true);
        }
    }
}

/// True for an order of an operator whose answer may take long.
pub(crate) const fn is_patient(request: &Request) -> bool {
    matches!(request, Request::HandOver { .. } | Request::Snapshot | Request::Change(_))
}
