//! Gives the orders of operators to nodes, and finds out from the answers which of them took effect.
//!
//! An answer does not name its order. A refusal comes at once, so it counts for the node's newest order of its kind. Any other
//! answer counts for the oldest one. Not here: the content of changes ([`super::members`]), and whether an answer is right
//! (`systems::squall::checks`).

use squall_raft::core::handover::HandoverError;
use squall_raft::membership::ChangeError;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::entropy::v1::mix;
use crate::run::faults::actions::Order;
use crate::run::subject::Subject;
use crate::run::{Both, Run};
use crate::scenario::Mark;
use crate::world::{ClientId, Observer, RequestHandle};

/// The orders that have no answer yet, the oldest one first.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenOrders(Vec<OpenOrder>);

#[derive(Clone, Debug)]
struct OpenOrder {
    /// The fault's place in the plan.
    fault: u32,
    node: u64,
    request: Request,
    /// True if the network may be the reason for a missing answer. Otherwise the node was working on the order.
    may_be_lost: bool,
}

impl OpenOrders {
    /// Notes that a fault has ended a process, which explains its missing answers.
    pub(crate) fn crashed(&mut self, node: u64) {
        self.0.iter_mut().filter(|order| order.node == node).for_each(|order| order.may_be_lost = false);
    }

    /// Removes the order of an answer. Returns its fault, and whether it took effect.
    fn answered(&mut self, node: u64, reply: &Reply) -> Option<(u32, bool)> {
        let mut fitting = (0..self.0.len()).filter(|at| self.0[*at].node == node && answers(reply, &self.0[*at].request));
        let took_effect = !is_refusal(reply);
        let at = if took_effect { fitting.next() } else { fitting.next_back() }?;
        Some((self.0.remove(at).fault, took_effect))
    }
}

/// True if an order can have this answer.
const fn answers(reply: &Reply, order: &Request) -> bool {
    match reply {
        Reply::Campaigning | Reply::Refused(Refused::MayNotCampaign) => matches!(order, Request::Campaign),
        Reply::SnapshotTaken { .. } | Reply::NothingNew { .. } | Reply::Refused(Refused::NoSnapshot) => {
            matches!(order, Request::Snapshot)
        }
        Reply::HandedOver { .. } | Reply::NotHandedOver(_) => matches!(order, Request::HandOver { .. }),
        Reply::Changed { .. } | Reply::NotChanged(_) => matches!(order, Request::Change(_)),
        Reply::Refused(Refused::NotReady) => true,
        Reply::Refused(_) | Reply::Unknown => matches!(order, Request::HandOver { .. } | Request::Change(_)),
        _ => false,
    }
}

/// True if the node has done nothing for an order. One that it began and gave up has had an effect.
const fn is_refusal(reply: &Reply) -> bool {
    match reply {
        Reply::NotHandedOver(why) => !matches!(why, HandoverError::TooLate(_)),
        Reply::NotChanged(why) => !matches!(why, ChangeError::Replaced),
        _ => matches!(reply, Reply::Refused(_) | Reply::NothingNew { .. }),
    }
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Gives an order to a node, or to each one that leads.
    pub(crate) fn order(&mut self, fault: u32, to: Option<u64>, order: &Order, observer: &mut dyn Observer<Node<S::Machine>>) {
        for node in to.map_or_else(|| self.leaders(), |to| vec![NodeId(to)]) {
            let Some(request) = self.request_for(node, order) else { continue };
            if self.judge.sight.cluster.get(node.0).is_some_and(|view| view.up) {
                let may_be_lost = self.plan.network.loss_ppm > 0;
                self.state.open_orders.0.push(OpenOrder { fault, node: node.0, request: request.clone(), may_be_lost });
            }
            self.arena.request(ClientId(0), RequestHandle(0), node, request, &mut Both::of(&mut self.judge, observer));
        }
    }

    /// The request for an order to a node. `None` if the operator thinks better of it.
    fn request_for(&self, node: NodeId, order: &Order) -> Option<Request> {
        Some(match order {
            Order::Campaign => Request::Campaign,
            Order::Snapshot => Request::Snapshot,
            Order::HandOver(to) => {
                // A long time limit must not keep clients waiting for longer than a short one.
                let timeouts = if mix(self.plan.seed, node.0, self.arena.now(), 0, 0).is_multiple_of(2) { 1 } else { 10 };
                let within_ns = self.plan.engine.election_timeout.high.0.saturating_mul(timeouts);
                Request::HandOver { to: Some(NodeId(*to)).filter(|to| *to != node), within_ns }
            }
            Order::Members { nodes, key } => Request::Change(self.drawn_change(node, nodes, *key)?),
            Order::Change { voters, learners, without } => Request::Change(self.certain_change(node, voters, learners, without)?),
        })
    }

    /// Notes an answer that has reached the operators.
    pub(crate) fn order_answered(&mut self, node: NodeId, reply: &Reply) {
        if let Some((fault, took_effect)) = self.state.open_orders.answered(node.0, reply) {
            *self.tried.entry(fault).or_default() |= took_effect;
            self.judge.sight.marks.hit_if(!took_effect, Mark::OrderRefused);
        }
    }

    /// Counts the orders on which a node was still working when its process or the run ended.
    pub(crate) fn settle_orders(&mut self) {
        self.tried.extend(self.state.open_orders.0.drain(..).filter(|order| !order.may_be_lost).map(|order| (order.fault, true)));
    }
}

/// True for an order of an operator whose answer may take long.
pub(crate) const fn is_patient(request: &Request) -> bool {
    matches!(request, Request::HandOver { .. } | Request::Snapshot | Request::Change(_))
}
