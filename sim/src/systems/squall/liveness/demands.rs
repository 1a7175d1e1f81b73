//! The demands on a healed cluster of our engine:
//!
//! * a leader that a quorum follows, a new commit, and an answer to every operation. Clients ask the core's members,
//!   and any node that those name as leader;
//! * equal replicas at the leader and at the members of the core that it is linked with. If the leader is in the core,
//!   that is the whole core. Raft allows a leader outside the core with a quorum of its own, which starves the members
//!   of the core that it cannot reach. Raft allows no stall;
//! * no damaged entry in the logs of these replicas;
//! * if faults remain: the same leader for some time. A cluster that elects for ever also has moments in which all is well.
//!
//! Not here: the core and the time limit (`run::phases::liveness`), and the report of a failure ([`squall_checkers::liveness`]).

use std::collections::BTreeMap;

use squall_checkers::liveness::{EndOfRun, Replica};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::node::request::Request;
use squall_raft::node::{Node, duration_ns};
use squall_raft::types::{LogIndex, NodeId};

use crate::arena::Arena;
use crate::run::clique::holds_quorum;
use crate::run::subject::Subject;
use crate::run::{Both, Run};
use crate::scenario::{Mark, Nanos, Range};
use crate::system::{Standing, Watcher};
use crate::world::{ClientId, RequestHandle};

/// The shortest tenure that a leader needs if faults remain, in largest election timeouts. A fault that acts again and
/// again and can depose the leader does so in less time.
const TENURE: u64 = 8;

/// The leader, its term, and the time when it was first seen in that term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tenure {
    pub(crate) leader: u64,
    pub(crate) term: u64,
    pub(crate) since_ns: u64,
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Looks at a healed cluster.
    pub(crate) fn judge_demands(&mut self, observer: &mut Watcher<'_, S>) -> Standing {
        self.mark_left_behind();
        self.follow_tenure();
        self.tell_clients_of_leader();
        // A cluster that commits for ever must not push its own deadline away.
        let settle_ns = self.plan.settle_election_timeouts.saturating_mul(self.plan.engine.election_timeout.high.0);
        if self.state.backlog == 0 || self.arena.now() - self.healed_at_ns <= settle_ns {
            self.state.backlog = self.state.backlog.max(self.commit_index());
        }
        let facts = facts(self);
        // After a quiet healing, the cluster gets its next write only when it has met all other demands.
        let is_well = || EndOfRun { committed_since_heal: true, ..facts.clone() }.judge().is_ok();
        if !facts.committed_since_heal && (self.quiet_healing.is_none() || is_well()) {
            self.probe(observer);
        }
        Standing { verdict: facts.judge().and_then(|()| unmended(self)), is_overdue: facts.is_overdue() }
    }

    /// True if a node of the core can get all that the core's witnesses know. A witness has the end of the log only.
    pub(crate) fn can_serve(&self, core: &[NodeId]) -> bool {
        if self.plan.engine.witnesses == 0 {
            return true;
        }
        let log = |node: &NodeId| {
            let of =
                |process: &Node<S::Machine>| process.core().map(|core| (core.log().head().index.0, core.log().last().index.0));
            self.arena.with_process(*node, of).flatten()
        };
        let head =
            core.iter().filter(|node| self.is_witness(**node)).filter_map(log).map(|(head, _)| head).max().unwrap_or_default();
        // A node that has just been started has not read its disk yet.
        let last = |node: &NodeId| log(node).map_or_else(|| self.judge.nodes.last_on_disk(node.0), |(_, last)| last);
        let replicas: Vec<NodeId> = core.iter().copied().filter(|node| !self.is_witness(*node) && last(node) >= head).collect();
        self.configurations().iter().all(|members| replicas.iter().any(|node| members.is_voter(*node)))
    }

    /// The highest commit index that any node knows.
    pub(crate) fn commit_index(&self) -> u64 {
        let of = |node| self.arena.with_process(node, |process| process.core().map(|core| core.commit_index().0)).flatten();
        self.arena.node_ids().filter_map(of).max().unwrap_or(0)
    }

    /// Updates the tenure. Terms only rise, so the same leader in the same term has led without a break.
    fn follow_tenure(&mut self) {
        let now_ns = self.arena.now();
        let tenure = agreed_leader(self).map(|(term, leader)| Tenure { leader, term, since_ns: now_ns });
        let same = |before: &Tenure| tenure.is_some_and(|now| (now.leader, now.term) == (before.leader, before.term));
        self.state.tenure = self.state.tenure.filter(same).or(tenure);
    }

    /// Tells clients of a leader that has none of their nodes among its members. A change that was ordered before the healing
    /// may remove the whole core, and a removed node knows no leader.
    fn tell_clients_of_leader(&mut self) {
        let Some(leader) = self.state.tenure.map(|tenure| NodeId(tenure.leader)) else { return };
        let members = self.members_of(leader);
        // The followers of an older leader may send their readers to it.
        let takes_reads = self.plan.engine.follower_reads && self.may_run_older_release(leader);
        if !self.asked.iter().any(|node| *node == leader || members.contains(*node) && !takes_reads) {
            self.asked.push(leader);
            self.asked.sort_unstable();
        }
    }

    /// Asks for a commit, because clients may have only reads left, and reads commit nothing.
    fn probe(&mut self, observer: &mut Watcher<'_, S>) {
        let first = self.core.first().copied().unwrap_or(NodeId(1));
        let to = self.judge.sight.cluster.leader().map_or(first, NodeId);
        let mut both = Both::of(&mut self.judge, observer);
        self.arena.request(ClientId(0), RequestHandle(0), to, Request::Register, &mut both);
    }

    /// True if a node has gone back to a release without snapshots, and lacks entries that another node has purged.
    pub(crate) fn is_left_behind(&self, node: NodeId) -> bool {
        let purged = |other| self.arena.with_process(other, |process| Some(process.core()?.log().head().index.0)).flatten();
        // Entries behind its commit index may belong to a leader that has failed.
        let committed = || self.arena.with_process(node, |process| Some(process.core()?.commit_index().0)).flatten();
        self.judge.nodes.runs_first_release(node.0)
            && self.judge.nodes.boot(node.0) > 1
            && self.arena.node_ids().filter(|other| *other != node).filter_map(purged).any(|head| head > committed().unwrap_or(0))
    }

    /// Notes once that a healed cluster has such a node.
    fn mark_left_behind(&mut self) {
        let is_new = !self.judge.sight.marks.has_reached(Mark::OlderReleaseLeftBehind);
        let is_left_behind = self.arena.node_ids().any(|node| self.is_left_behind(node));
        self.judge.sight.marks.hit_if(is_new && is_left_behind, Mark::OlderReleaseLeftBehind);
    }
}

/// The present state of the core, for the liveness checker.
fn facts<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> EndOfRun {
    let faults_stay = run.faults.any_in_force() || run.arena.node_ids().any(|node| run.is_damaged(node));
    let reign_ns = run.state.tenure.map_or(0, |tenure| run.arena.now() - tenure.since_ns);
    let owed = run.judge.checks.obligations.owed(|node| run.orders_that_may_wait(NodeId(node)));
    EndOfRun {
        leader: run.state.tenure.map(|tenure| tenure.leader),
        reign_ns: faults_stay.then_some(reign_ns),
        reign_election_timeouts: if faults_stay { TENURE } else { 0 },
        outside: run.arena.node_ids().filter(|node| !run.core.contains(node)).map(|node| node.0).collect(),
        committed_since_heal: run.commit_index() > run.progress_at_healing,
        unanswered: run.clients.iter().filter_map(|client| Some((client.id(), client.unanswered()?.0))).collect(),
        owed: owed.filter(|(node, _)| run.core.contains(&NodeId(*node))).collect(),
        replicas: replicas(run),
        elapsed_ns: run.arena.now().saturating_sub(run.healed_at_ns),
        election_timeout_ns: run.plan.engine.election_timeout.high.0,
        bound_election_timeouts: run
            .plan
            .settle_election_timeouts
            .saturating_add(replay_election_timeouts(run) + catch_up_election_timeouts(run)),
    }
}

/// The election timeouts that a member which was away needs to get the whole log, if each append has one entry and they do not overlap.
/// Without it, the others may have gone on as fast as they could.
fn catch_up_election_timeouts<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> u64 {
    if !run.judge.nodes.has_regrouped {
        return 0;
    }
    let round_trip_ns = run.plan.network.latency.high.0.saturating_mul(2).saturating_add(run.plan.disk.fsync.high.0);
    run.state.backlog.saturating_mul(round_trip_ns).div_ceil(run.plan.engine.election_timeout.high.0)
}

/// The election timeouts that two nodes need, one after the other, to apply the whole log again. A restarted node does so.
fn replay_election_timeouts<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> u64 {
    let Range { low, high } = run.plan.engine.apply_time;
    if high == Nanos(0) {
        return 0;
    }
    let replay_ns: u64 = (1..=run.state.backlog).map(|index| duration_ns((low.0, high.0), run.plan.seed, index)).sum();
    replay_ns.saturating_mul(2).div_ceil(run.plan.engine.election_timeout.high.0)
}

/// The nodes whose replicas must be equal: the leader and the members of the core that it is linked with.
fn equal_ones<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Vec<NodeId> {
    let Some(leader) = run.state.tenure.map(|tenure| NodeId(tenure.leader)) else {
        return run.core.clone();
    };
    let members = run.members_of(leader);
    let is_reached = |node: &NodeId| {
        let in_core = run.core.contains(node) && members.contains(*node);
        *node == leader || in_core && run.faults.are_linked(leader.0, node.0)
    };
    // A member with a damaged disk may halt. If it takes part, it must get from the others what it has lost.
    let must_mend = |node: &NodeId| {
        let takes_part =
            run.judge.sight.cluster.get(node.0).is_some_and(|view| view.running) && !run.state.lost.contains_key(&node.0);
        // Only a snapshot replaces a segment that a misdirected write has left with a hole, or that has lost more than payloads.
        let is_beyond_repair = run.plan.engine.refused_snapshots_ppm == 1_000_000
            && (run.judge.sight.disks.wrote_astray(node.0) || run.is_damaged(*node) && run.has_broken_segment(*node));
        let knows_repairs = !run.judge.nodes.runs_first_release(leader.0) && !run.judge.nodes.runs_first_release(node.0);
        let can_be_served = !is_beyond_repair && knows_repairs;
        takes_part && members.contains(*node) && can_be_served && !run.faults.any_in_force()
    };
    run.arena.node_ids().filter(|node| is_reached(node) && run.is_well(*node) || must_mend(node)).collect()
}

/// A node that must be up to date, and whose log still lacks a payload. Its indexes and its state do not show that.
fn unmended<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Verdict {
    if run.state.tenure.is_some_and(|tenure| run.judge.nodes.runs_first_release(tenure.leader)) {
        return Ok(()); // That release repairs nobody.
    }
    let lost = |process: &Node<S::Machine>| process.core()?.log().lost_behind(LogIndex(0));
    let found = equal_ones(run).into_iter().find_map(|node| Some((node, run.arena.with_process(node, lost)??)));
    found.map_or(Ok(()), |(node, id)| {
        Err(Violation::new(Property::Liveness, format!("node {node} has not repaired its damaged entry {id} after the healing")))
    })
}

/// A term and the leader that a quorum of its voters follows in it.
pub(crate) fn agreed_leader<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Option<(u64, u64)> {
    let mut followers: BTreeMap<(u64, u64), Vec<NodeId>> = BTreeMap::new();
    let of = |process: &Node<S::Machine>| {
        let core = process.core()?;
        Some((core.hard_state().term.0, core.leader()?.0))
    };
    for node in run.arena.node_ids() {
        if let Some(followed) = run.arena.with_process(node, of).flatten() {
            followers.entry(followed).or_default().push(node);
        }
    }
    let leads = |((_, leader), followers): &((u64, u64), Vec<NodeId>)| holds_quorum(&run.members_of(NodeId(*leader)), followers);
    followers.into_iter().find(leads).map(|(followed, _)| followed)
}

/// The replicas that must be equal. A witness has no state, so it is compared by its log only.
fn replicas<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Vec<Replica> {
    let nodes = equal_ones(run);
    let mut replicas: Vec<Replica> = nodes.iter().map(|node| replica(run, *node)).collect();
    if run.plan.engine.witnesses > 0 {
        let is_witness = |node: &u64| run.is_witness(NodeId(*node));
        let digest = replicas.iter().find(|replica| !is_witness(&replica.node)).map_or(0, |replica| replica.digest);
        replicas.iter_mut().filter(|replica| is_witness(&replica.node)).for_each(|witness| witness.digest = digest);
    }
    replicas
}

fn replica<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>, node: NodeId) -> Replica {
    let of = |process: &Node<S::Machine>| {
        let (core, applier) = (process.core(), process.applier());
        Replica {
            node: node.0,
            last_index: core.map_or(0, |core| core.log().last().index.0),
            commit_index: core.map_or(0, |core| core.commit_index().0),
            applied_index: applier.map_or(0, |applier| applier.applied().0),
            digest: applier.map_or(0, |applier| applier.digest()),
        }
    };
    let down = Replica { node: node.0, last_index: 0, commit_index: 0, applied_index: 0, digest: 0 };
    run.arena.with_process(node, of).unwrap_or(down)
}
