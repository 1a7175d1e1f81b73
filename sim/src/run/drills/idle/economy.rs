//! A drill of what work costs: copies of an idle cluster's nodes get messages and disk operations without delay or loss.
//!
//! A needless message breaks no rule of Raft, and a run's faults hide it among many repetitions. Here nothing excuses it.
//!
//! | the copies meet | they may send |
//! | --- | --- |
//! | a heartbeat interval | a heartbeat to each follower, and its answer; no disk has work |
//! | a read at the leader | the same |
//! | a read at a follower | the same, and the follower's question with its answer |
//! | a command at the leader | an append to each follower, and its answer |
//! | commands one after the other | the same for each; those that come during the leader's first write share its second one |
//!
//! A follower that refuses a request must name the leader. Not here: work that is left undone ([`Node::audit_idle`]).

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::core::Core;
use squall_raft::core::role::Role;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{DiskOp, DiskReply, Effect, Effects, Input, Process as _, RequestId};
use squall_raft::types::{LocalTime, NodeId};

/// The heartbeat intervals in which the copies make up for what was under way, and those that are judged.
const INTERVALS: u32 = 2;

/// The commands that come one after the other.
const COMMANDS: usize = 4;

/// The most inputs until the copies are at rest again.
const INPUTS_MAX: u32 = 100_000;

/// Copies of a leader and its followers.
pub(in crate::run) struct Copies<M: StateMachine> {
    pub leader: NodeId,
    /// Each node with the time on its clock.
    pub nodes: BTreeMap<NodeId, (Node<M>, LocalTime)>,
    pub heartbeat_ns: u64,
}

/// The work that followed from an input.
#[derive(Default)]
struct Cost {
    /// By kind.
    messages: BTreeMap<&'static str, usize>,
    disk_ops: usize,
    /// The writes that have made entries of the leader durable.
    batches: usize,
}

impl<M: StateMachine> Copies<M> {
    /// Holds the drill. `query` is one that the state machine knows.
    pub fn judge(mut self, query: Option<Bytes>) -> Result<(), String> {
        let followers: Vec<NodeId> = self.nodes.keys().copied().filter(|node| *node != self.leader).collect();
        let round = [("heartbeat", followers.len()), ("heartbeat-ack", followers.len())];
        for interval in 0..2 * INTERVALS {
            let cost = self.pass_interval()?;
            if !self.is_in_step() {
                return Ok(());
            }
            if interval >= INTERVALS {
                cost.judge("a heartbeat interval", &round, 0)?;
            }
        }
        if let Some(query) = query {
            self.ask(self.leader, Request::Query { query: query.clone() })?.judge("a read", &round, 0)?;
            let with_question = [round[0], round[1], ("request-read-index", 1), ("read-index", 1)];
            for follower in &followers {
                self.ask(*follower, Request::Query { query: query.clone() })?.judge("a refused read", &[], 0)?;
                self.ask(*follower, Request::LocalQuery { query: query.clone() })?.judge("a local read", &[], 0)?;
                let cost = self.ask(*follower, Request::FollowerQuery { query: query.clone() })?;
                cost.judge("a read at a follower", &with_question, 0)?;
            }
        }
        for follower in &followers {
            self.ask(*follower, Request::Register)?.judge("a refused command", &[], 0)?;
        }
        for count in [1, COMMANDS] {
            let mut cost = Cost::default();
            self.settle((0..count).map(|_| (self.leader, input(Request::Register))).collect(), &mut cost)?;
            // A new segment or a snapshot may be due.
            let appends = ["append", "appended"].map(|kind| (kind, count * followers.len()));
            cost.judge(&format!("a series of {count} commands"), &appends, usize::MAX)?;
            if cost.batches > 2 {
                return Err(format!("the leader writes {count} commands in {} batches, expected at most 2", cost.batches));
            }
        }
        Ok(())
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
                        *cost.messages.entry(message.body.kind()).or_default() += 1;
                        inputs.push_back((to, Input::Message { from: node, message }));
                    }
                    Effect::Disk { op, what } => {
                        cost.disk_ops += 1;
                        if !matches!(what, DiskOp::Read { .. }) {
                            inputs.push_back((node, Input::DiskDone { op, result: Ok(DiskReply::Done) }));
                        }
                    }
                    Effect::Reply { reply: Reply::Refused(Refused::NotLeader { leader }), .. } if leader != Some(self.leader) => {
                        return Err(format!("node {node} refuses a request, and does not name its leader {}", self.leader));
                    }
                    _ => {}
                }
            }
        }
        Err("the nodes never come to rest".to_owned())
    }
}

/// Nobody waits for the answer, so all requests have the same id.
const fn input<M: StateMachine>(request: Request) -> Input<Node<M>> {
    Input::Request { id: RequestId(u64::MAX), request }
}

impl Cost {
    fn judge(&self, what: &str, messages_max: &[(&str, usize)], disk_ops_max: usize) -> Result<(), String> {
        for (kind, found) in &self.messages {
            let most = messages_max.iter().find(|(allowed, _)| allowed == kind).map_or(0, |(_, most)| *most);
            if *found > most {
                return Err(format!("{what} costs {found} messages `{kind}`, expected at most {most}"));
            }
        }
        if self.disk_ops > disk_ops_max {
            return Err(format!("{what} costs {} disk operations, expected at most {disk_ops_max}", self.disk_ops));
        }
        Ok(())
    }
}
