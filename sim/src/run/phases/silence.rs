//! The end of a healthy run: a new leader, some reads at once, and then silence.
//!
//! While clients keep asking, each request can push an earlier one along and hide that it was stuck. So when everything is
//! settled, the leader is killed and restarted at once, and later a follower of its successor. The successor gets a few reads
//! at once, and nothing else happens. It must answer, and all replicas must be equal again. At last every node compares its own counts
//! with what they count, and nothing may wait in it.
//!
//! A run with lasting faults or damaged disks ends without this. Not here: the demands ([`super::liveness`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::Applier;
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::disk::Disk;
use crate::plan::Op;
use crate::run::clients::subject::Subject;
use crate::run::drills::idle::Copies;
use crate::run::{AlarmToken, Both, Ending, Phase, Run};
use crate::world::{ClientId, Observer, RequestHandle};

/// More than a client may have under way at a time.
const LAST_REQUESTS: u64 = 24;

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Goes one step on: every demand is met now. Looks again later, unless the run is over.
    pub(in crate::run) fn settled(&mut self, is_overdue: bool, observer: &mut dyn Observer<Node<S::Machine>>) {
        let leader = self.tenure.map(|tenure| (tenure.leader, tenure.term));
        self.copy_databases();
        match (self.phase, leader) {
            // A slow disk may still have the last entries under way.
            (Phase::Silent { asked: true, .. }, _) if !is_overdue && self.audited(true).is_some() => {}
            (Phase::Silent { asked: true, .. }, _) => self.end_audited(true),
            (Phase::Silent { commit_index, after_term, asked: false }, Some((leader, term))) if term > after_term => {
                self.phase = Phase::Silent { commit_index, after_term, asked: true };
                let follower = self.arena.node_ids().find(|node| node.0 != leader);
                if let Some(follower) = follower {
                    self.arena.kill(follower, &mut Both::of(&mut self.judge, observer));
                    self.start_node(follower.0, observer);
                }
                for _ in 0..LAST_REQUESTS {
                    let request = self.last_request();
                    let mut both = Both::of(&mut self.judge, observer);
                    self.arena.request(ClientId(0), RequestHandle(0), NodeId(leader), request, &mut both);
                }
            }
            (Phase::Silent { after_term, .. }, _) if is_overdue => {
                let message = format!("after the leader of term {after_term} was killed, nobody leads in a later term");
                self.ended = Some(Ending::Violated(Violation::new(Property::Liveness, message)));
            }
            (Phase::Draining { commit_index }, Some((leader, after_term))) if self.is_whole() => {
                // The restarts below would correct what a node counts wrong.
                if let Some(violation) = self.audited(false).filter(|_| self.options.checks) {
                    self.ended = Some(Ending::Violated(violation));
                    return;
                }
                self.phase = Phase::Silent { commit_index, after_term, asked: false };
                (self.healed_at_ns, self.quiet_at_ns) = (self.arena.now(), self.arena.now());
                // No scenario is about the events from here on.
                self.marks_before_silence = Some(self.judge.marks.clone());
                self.arena.kill(NodeId(leader), &mut Both::of(&mut self.judge, observer));
                self.start_node(leader, observer);
            }
            (Phase::Silent { .. }, _) => {}
            (Phase::Safety | Phase::Healed { .. } | Phase::Draining { .. }, _) => self.end_audited(false),
        }
        if self.ended.is_none() {
            let again_ns = self.arena.now() + self.plan.engine.election_timeout.high.0 / 2;
            self.wake(again_ns, AlarmToken::Poll, observer);
        }
    }

    fn is_whole(&self) -> bool {
        !self.faults.any_in_force() && !self.arena.node_ids().any(|node| self.is_damaged(node))
    }

    /// A read of the plan's clients, or a registration if they have none.
    fn last_request(&self) -> Request {
        let mut operations = self.plan.clients.iter().flat_map(|client| &client.operations);
        let asked = operations.find(|operation| operation.op == Op::Get).map(|read| self.subject.ask(read, None));
        match asked {
            Some(ask) if ask.is_query => Request::Query { query: ask.bytes },
            _ => Request::Register,
        }
    }

    /// Ends the run, unless a node's counts are wrong.
    fn end_audited(&mut self, is_idle: bool) {
        let drilled = if is_idle && self.options.checks && self.subject.has_drills() { self.drill_copies() } else { None };
        if is_idle {
            self.arena.came_to_rest();
        }
        let violation = self.audited(is_idle).filter(|_| self.options.checks).or(drilled);
        self.ended = Some(violation.map_or(Ending::Settled, Ending::Violated));
    }

    /// Holds the drills with copies of the idle cluster. Sessions that expire need entries, and a copy of a database may be
    /// a handle to the original.
    fn drill_copies(&self) -> Option<Box<Violation>> {
        let engine = &self.plan.engine;
        let leader = NodeId(self.tenure.filter(|_| engine.session_expiry.0 == 0 && !engine.database)?.leader);
        // Without room, a copy's log might wait for a disk operation of the original.
        let clone = |process: &Node<S::Machine>| (!process.may_lack_room()).then(|| process.clone());
        let copy = |node: NodeId| Some((node, (self.arena.with_process(node, clone)??, self.arena.local_now(node)?)));
        let members = self.members_of(leader).members().into_iter().chain([leader]);
        // The copies would lack the greetings that are on their way.
        let copy = |node: NodeId| copy(node).filter(|_| !self.judge.admissions.is_unheard(node.0));
        let nodes = members.map(copy).collect::<Option<_>>()?;
        let copies = Copies { leader, nodes, heartbeat_ns: engine.heartbeat.0, timeout_ns: engine.election_timeout.high.0 };
        let query = if let Request::Query { query } = self.last_request() { Some(query) } else { None };
        copies.judge(query).err()
    }

    /// The first wrong count of a node. In an idle cluster nothing may wait either. A run without checks looks as well, because it
    /// must not end earlier.
    fn audited(&self, is_idle: bool) -> Option<Box<Violation>> {
        let led_ns_max = self.judge.led_ns_max(self.arena.now());
        let audit = |process: &Node<S::Machine>| {
            let log_ns = process.applier().map_or(0, Applier::log_time_ns);
            if log_ns > led_ns_max {
                return Err(format!("found {log_ns} ns as the time of the log, expected at most {led_ns_max}"));
            }
            process.audit().and_then(|()| if is_idle { process.audit_idle() } else { Ok(()) })
        };
        self.arena.node_ids().find_map(|node| {
            let error = self.arena.with_process(node, audit)?.err().or_else(|| self.stray_file(node).filter(|_| is_idle))?;
            Some(Violation::new(Property::Bounded, format!("node {node}: {error}")))
        })
    }

    /// A file that nobody needs on a node's disk, unless the disk did something wrong.
    fn stray_file(&self, node: NodeId) -> Option<String> {
        let audit = |disk: &Disk| self.arena.with_process(node, |process| process.audit_files(disk.names()).err()).flatten();
        if self.judge.disks.went_wrong(node.0) { None } else { self.arena.with_disk(node, audit).flatten() }
    }
}
