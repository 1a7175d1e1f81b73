//! A test with copies of an idle cluster's nodes. The copies get messages and disk operations
//! without delay or loss.
//!
//! In a run, faults excuse a needless message or an admin request that fails. Here nothing does.
//! Read next: `economy`, `admin_requests`.

mod admin_requests;
mod economy;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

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

use crate::plan::Plan;
use crate::run::context::Context;
use crate::run::subject::KvSubject;
use crate::run::{Options, Run};
use crate::scenario::Scenario;
use crate::systems::engine::hooks::EngineHooks;

/// The maximum number of inputs until the copies are at rest again.
const INPUTS_MAX: u32 = 100_000;

#[test]
fn idle_clusters_of_many_shapes_do_no_needless_work_and_carry_out_orders() {
    let text = r#"Scenario(
        nodes: (1, 6),
        safety: "1500ms",
        engine: (
            witnesses: (0, 2),
            pre_vote: (false, true),
            check_quorum: (false, true),
            follower_reads: (false, true),
            forward_proposals: (false, true),
        ),
        clients: [Kv(count: 2)],
        faults: [(when: At("700ms"), chance_ppm: 500_000, what: Members(Any))],
    )"#;

    let scenario = Scenario::parse("shapes.ron", text).expect("a valid scenario");
    let (seeds, mut judged) = (squall_effort::pick(12, 60), 0);
    for seed in 0..seeds {
        let plan = Arc::new(Plan::draw("shapes", &scenario, seed));
        let mut run =
            Run::new(plan, KvSubject, Options::default(), &mut ()).expect("valid settings");
        while !run.is_over() {
            run.step(&mut ());
        }
        let Some(copies) = run.ask(copies) else { continue };
        let query =
            if let Request::Query { query } = run.ask(|hooks, cx| hooks.last_request(cx.plan)) {
                Some(query)
            } else {
                None
            };
        assert_eq!(copies.judge(query), Ok(()), "seed {seed}");
        judged += 1;
    }
    assert!(judged >= seeds * 5 / 6, "only {judged} clusters came to rest");
}

/// Copies the members at the end of a run. `None` if greetings are on their way, which the copies
/// would lack.
fn copies(
    hooks: &EngineHooks<KvSubject>,
    cx: &Context<'_, KvSubject>,
) -> Option<Copies<impl StateMachine + use<>>> {
    let (engine, leader) = (&cx.plan.engine, NodeId(hooks.tenure?.leader));
    let copy = |node: NodeId| {
        let copy = (cx.with_process(node, Node::clone)?, cx.local_now(node)?);
        (!cx.judge.nodes.admissions.is_unheard(node.0)).then_some((node, copy))
    };
    let nodes = hooks
        .members_of(cx, leader)
        .members()
        .into_iter()
        .chain([leader])
        .map(copy)
        .collect::<Option<_>>()?;

    Some(Copies {
        leader,
        nodes,
        heartbeat_ns: engine.heartbeat.0,
        timeout_ns: engine.election_timeout.high.0,
    })
}

/// Copies of a leader and its followers.
struct Copies<M: StateMachine> {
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
        let broken = |property| {
            move |error| Violation::new(property, format!("in a copy of the idle cluster, {error}"))
        };
        self.judge_economy(query).map_err(broken(Property::Bounded))?;
        self.judge_orders().map_err(broken(Property::Liveness))
    }

    fn followers(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|node| *node != self.leader).collect()
    }

    /// Returns whether the leader still leads, and all have its log. A copy never gets the results
    /// of the original's disk operations.
    fn is_in_step(&self) -> bool {
        let Some(core) = self.nodes[&self.leader].0.core() else { return false };
        let Role::Leader(leader) = core.role() else { return false };
        let has_all = |node: &NodeId| {
            leader
                .progress(*node)
                .is_some_and(|progress| progress.matched == core.log().last().index)
        };
        self.nodes.keys().all(|node| *node == self.leader || has_all(node))
    }

    fn pass_interval(&mut self) -> Result<Cost, String> {
        self.nodes.values_mut().for_each(|(_, now)| *now = now.plus_ns(self.heartbeat_ns));
        let mut cost = Cost::default();
        // The leader comes first, because the followers' timeouts may be about to end.
        for node in [self.leader].into_iter().chain(self.nodes.keys().copied()).collect::<Vec<_>>()
        {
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

    /// Passes inputs to nodes, and then all that follow from them. The copies have no disks, so
    /// reads never end.
    fn settle(
        &mut self,
        mut inputs: VecDeque<(NodeId, Input<Node<M>>)>,
        cost: &mut Cost,
    ) -> Result<(), String> {
        let mut effects = Effects::default();
        for _ in 0..INPUTS_MAX {
            let Some((node, input)) = inputs.pop_front() else { return Ok(()) };
            let Some((copy, now)) = self.nodes.get_mut(&node) else { continue };
            let durable = copy.core().map(Core::durable_log);
            copy.handle(*now, input, &mut effects);
            cost.batches +=
                usize::from(node == self.leader && copy.core().map(Core::durable_log) > durable);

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
                        cost.disk_ops += usize::from(
                            what.synced_file()
                                .is_none_or(|file| Owner::of(file) != Owner::Identity),
                        );
                        if !matches!(what, DiskOp::Read { .. }) {
                            inputs.push_back((
                                node,
                                Input::DiskDone { op, result: Ok(DiskReply::Done) },
                            ));
                        }
                    }
                    Effect::Reply {
                        reply: Reply::Refused(Refused::NotLeader { leader }), ..
                    } if leader != Some(self.leader) => {
                        return Err(format!(
                            "node {node} refuses a request, and does not name its leader {}",
                            self.leader
                        ));
                    }
                    Effect::Reply { reply, .. } => cost.replies.push(reply),
                    _ => {}
                }
            }
        }
        Err("the nodes never come to rest".to_owned())
    }
}

/// Answers need not be told apart, so all requests have the same id. The highest one would get no
/// answer.
const fn input<M: StateMachine>(request: Request) -> Input<Node<M>> {
    Input::Request { id: RequestId(u64::MAX - 1), request }
}
