//! The end of a healthy run: a new leader, some reads at once, and then silence.
//!
//! While clients keep asking, each request can push an earlier one along and hide that it was
//! stuck. So when everything is settled, the leader is killed and restarted at once, and later a
//! follower of its successor. The successor gets a few reads at once, and nothing else happens. It
//! must answer, and all replicas must be equal again. At last every node compares its own counts
//! with what they count, and nothing may wait in it.
//!
//! A run with lasting faults or damaged disks ends without this. Not here: the demands
//! ([`super::demands`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::Applier;
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::NodeId;

use crate::disk::Disk;
use crate::fault_model::checks::disk_error;
use crate::plan::{Op, Plan};
use crate::run::context::Context;
use crate::run::sight::marks::Marks;
use crate::run::subject::Subject;
use crate::systems::engine::hooks::EngineHooks;
use crate::systems::engine::judge::Judge;

/// More than a client may have in flight at a time.
const LAST_REQUESTS: u64 = 24;

/// The last part of a healthy run.
#[derive(Clone, Debug)]
pub(crate) struct Silence {
    /// The term of the leader that was killed.
    after_term: u64,
    /// True once its successor has got the last requests.
    asked: bool,
    /// The marks before that. No scenario is about the later events.
    marks: Marks,
}

impl<S: Subject> EngineHooks<S> {
    /// Goes one step on, because every demand is met now. Returns whether the run is over.
    pub(crate) fn go_silent(&mut self, cx: &mut Context<'_, S>, is_overdue: bool) -> bool {
        let leader = self.tenure.map(|tenure| (tenure.leader, tenure.term));
        self.copy_databases(cx);
        match (&mut self.silence, leader) {
            (Some(Silence { asked: true, .. }), _) => {
                // A slow disk may still have the last entries in flight.
                if !is_overdue && audited(cx, true).is_some() {
                    return false;
                }
                cx.came_to_rest();
                fails_audit(cx, true);
                true
            }
            (Some(silence), Some((leader, term))) if term > silence.after_term => {
                silence.asked = true;
                let follower = cx.node_ids().find(|node| node.0 != leader);
                if let Some(follower) = follower {
                    cx.kill(follower);
                    cx.start(self, follower);
                }
                for _ in 0..LAST_REQUESTS {
                    let request = self.last_request(cx.plan);
                    cx.request(NodeId(leader), request);
                }
                false
            }
            (Some(Silence { after_term, .. }), _) if is_overdue => {
                let message = format!(
                    "after the leader of term {after_term} was killed, nobody leads in a later term"
                );
                cx.fail("settling", Violation::new(Property::Liveness, message));
                true
            }
            (Some(_), _) => false,
            (None, _) => {
                // The restarts would correct what a node counts wrong, so the audit comes first.
                let has_failed = fails_audit(cx, false);
                let Some((leader, after_term)) =
                    leader.filter(|_| !has_failed && self.is_whole(cx))
                else {
                    return true;
                };
                self.silence =
                    Some(Silence { after_term, asked: false, marks: cx.judge.sight.marks.clone() });
                cx.restart_time_limit();
                cx.kill(NodeId(leader));
                cx.start(self, NodeId(leader));
                false
            }
        }
    }

    /// Takes back the marks that the last part of the run has reached.
    pub(crate) fn forget_marks_of_silence(&mut self, judge: &mut Judge) {
        if let Some(silence) = self.silence.take() {
            judge.sight.marks = silence.marks;
        }
    }

    fn is_whole(&self, cx: &Context<'_, S>) -> bool {
        !cx.faults().any_in_force() && !cx.node_ids().any(|node| cx.is_damaged(self, node))
    }

    /// A read of the plan's clients, or a registration if they have none.
    pub(crate) fn last_request(&self, plan: &Plan) -> Request {
        let mut operations = plan.clients.iter().flat_map(|client| &client.operations);
        let asked = operations
            .find(|operation| operation.op == Op::Get)
            .map(|read| self.subject.ask(read, None));
        match asked {
            Some(ask) if ask.is_query => Request::Query { query: ask.bytes },
            _ => Request::Register,
        }
    }
}

/// Ends the run if a node's counts are wrong, and returns whether they are.
fn fails_audit<S: Subject>(cx: &mut Context<'_, S>, is_idle: bool) -> bool {
    let violation = audited(cx, is_idle).filter(|_| cx.has_checks());
    violation.map(|violation| cx.fail("audit", violation)).is_some()
}

/// The first wrong count of a node. In an idle cluster nothing may wait either. A run without
/// checks looks as well, because it must not end earlier.
fn audited<S: Subject>(cx: &Context<'_, S>, is_idle: bool) -> Option<Box<Violation>> {
    let led_ns_max = cx.judge.led_ns_max(cx.now_ns());
    let audit = |process: &Node<S::Machine>| {
        let log_ns = process.applier().map_or(0, Applier::log_time_ns);
        if log_ns > led_ns_max {
            return Err(format!(
                "found {log_ns} ns as the time of the log, expected at most {led_ns_max}"
            ));
        }
        process.audit().and_then(|()| if is_idle { process.audit_idle() } else { Ok(()) })
    };

    cx.node_ids().find_map(|node| {
        let error = cx
            .with_process(node, audit)?
            .err()
            .or_else(|| stray_file(cx, node).filter(|_| is_idle))?;
        Some(Violation::new(Property::Bounded, format!("node {node}: {error}")))
    })
}

/// A file that nobody needs on a node's disk, unless the disk did something wrong.
fn stray_file<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Option<String> {
    let audit = |disk: &Disk| {
        cx.with_process(node, |process| process.audit_files(disk.names()).err()).flatten()
    };
    cx.with_disk(node, audit).flatten().filter(|_| !disk_error(&cx.judge.sight, node.0))
}
