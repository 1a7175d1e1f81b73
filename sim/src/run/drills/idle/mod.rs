//! Drills with copies of an idle cluster's nodes. The copies get messages and disk operations without delay or loss.
//!
//! In a run, faults excuse a needless message or an order that fails. Here nothing does. Read next: `economy`, `orders`.

mod economy;
mod orders;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::core::Core;
use squall_raft::core::role::Role;
use squall_raft::message::Body;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{DiskOp, DiskReply, Effect, Effects, Input, Process as _, RequestId};
use squall_raft::store::names::Owner;
use squall_raft::types::{LocalTime, NodeId};

/// The most inputs until the copies are at rest again.
const INPUTS_MAX: u32 = 100_000;

/// Copies of a leader and its followers.
pub(in crate::run) struct Copies<M: StateMachine> {
    pub leader: NodeId,
    /// Each node with the time on its clock.
    pub nodes: BTreeMap<NodeId, (Node<M>, LocalTime)>,
    pub heartbeat_ns: u64,
    /// The longest election timeout.
    pub timeout_ns: u64,
}

/// The work that followed from an input.
#[derive(Default)]
struct Cost {
    /// By kind.
    messages: BTreeMap<&'static str, usize>,
    disk_ops: usize,
    /// The writes that have made entries of the leader durable.
    batches: usize,
    replies: Vec<Reply>,
}

impl<M: StateMachine> Copies<M> {
    /// Holds the drills. `query` is one that the state machine knows.
    pub fn judge(mut self, query: Option<Bytes>) -> Verdict {
        let broken = |property| move |error| Violation::new(property, format!("in a copy of the idle cluster, {error}"));
        self.judge_economy(query).map_err(broken(Property::Bounded))?;
        self.judge_orders().map_err(broken(Property::Liveness))
    }

    fn followers(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|node| *node != self.leader).collect()
    }

    /// Returns whether the leader still leads, and all have its log. A copy never gets the results of the original's disk operations.
    fn is_in_step(&self) -> bool {
        let Some(core) = self.nodes[&self.leader].0.core() else { return false };
        let Role::Leader(leader) = core.role() else { return false };
        let has_all = |node: &NodeId| leader.progress(*node).is_some_and(|progress| progress.matched == core.log().last().index);
        self.nodes.keys().all(|node| *node == self.leader || has_all(node))
    }

    fn pass_interval(&mut self) -> Result<Cost, String> {
        self.nodes.values_mut().for_each(|(_, now)| *now = now.plus_ns(self.heartbeat_ns));
        let mut cost = Cost::default();
        // The leader comes first, because the followers' timeouts may be about to end.
        for node in [self.leader].into_iter().chain(self.nodes.keys().copied()).collect::<Vec<_>>() {
            let (copy, now) = &self.nodes[&node];
            if copy.deadline().is_some_and(|deadline| deadline <= *now) {
                self.settle([(node, Input::Timer)].into(), &mut cost)?;
            }
        }
        Ok(cost)
    }

    fn ask(&mut self, node: NodeId, request: Request) -> Result<Cost, String> {
        let mut cost = Cost::default();
        self.settle([(node, input(request))].into(), &mut cost)?;
        Ok(cost)
    }

    /// Hands inputs to nodes, and then all that follow from them. The copies have no disks, so reads never end.
    fn settle(&mut self, mut inputs: VecDeque<(NodeId, Input<Node<M>>)>, cost: &mut Cost) -> Result<(), String> {
        let mut effects = Effects::default();
        for _ in 0..INPUTS_MAX {
            let Some((node, input)) = inputs.pop_front() else { return Ok(()) };
            let Some((copy, now)) = self.nodes.get_mut(&node) else { continue };
            let durable = copy.core().map(Core::durable_log);
            copy.handle(*now, input, &mut effects);
            cost.batches += usize::from(node == self.leader && copy.core().map(Core::durable_log) > durable);
            for effect in effects.drain() {
                match effect {
                    Effect::Send { to, message } if self.nodes.contains_key(&to) => {
                        // Greetings follow the time, not the work.
                        if !matches!(message.body, Body::Greeting { .. }) {
                            *cost.messages.entry(message.body.kind()).or_default() += 1;
                        }
                        inputs.push_back((to, Input::Message { from: node, message }));
                    }
                    Effect::Disk { op, what } => {
                        cost.disk_ops += usize::from(what.synced_file().is_none_or(|file| Owner::of(file) != Owner::Identity));
                        if !matches!(what, DiskOp::Read { .. }) {
                            inputs.push_back((node, Input::DiskDone { op, result: Ok(DiskReply::Done) }));
                        }
                    }
                    Effect::Reply { reply: Reply::Refused(Refused::NotLeader { leader }), .. } if leader != Some(self.leader) => {
                        return Err(format!("node {node} refuses a request, and does not name its leader {}", self.leader));
                    }
                    Effect::Reply { reply, .. } => cost.replies.push(reply),
                    _ => {}
                }
            }
        }
        Err("the nodes never come to rest".to_owned())
    }
}

/// Answers need not be told apart, so all requests have the same id. The highest one would get no answer.
const fn input<M: StateMachine>(request: Request) -> Input<Node<M>> {
    Input::Request { id: RequestId(u64::MAX - 1), request }
}
