//! The demands on a healed cluster of our engine:
//!
//! * a leader that a quorum follows, a new commit, and an answer to every operation. Clients ask
//!   the quorum's members, and any node that those name as leader;
//! * equal replicas at the leader and at the members of the quorum that it is linked with. If the
//!   leader is in the quorum, that is the whole quorum. Raft allows a leader outside the quorum
//!   with a quorum of its own, which starves the members of the quorum that it cannot reach. Raft
//!   allows no stall;
//! * no damaged entry in the logs of these replicas;
//! * if faults remain: the same leader for some time. A cluster that elects for ever also has
//!   moments in which all is well.
//!
//! Not here: the quorum and the time limit (`run::phases::liveness`), and the report of a failure
//! ([`squall_checkers::liveness`]).

use std::collections::BTreeMap;

use squall_checkers::liveness::{EndOfRun, Replica};
use squall_checkers::violation::{Property, Verdict, Violation};
use squall_raft::core::Core;
use squall_raft::node::request::Request;
use squall_raft::node::{Node, duration_ns};
use squall_raft::types::{LogIndex, NodeId};

use crate::fault_model::{Excuse, progress};
use crate::plan::Plan;
use crate::run::clique::holds_quorum;
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::scenario::{Mark, Nanos, Range};
use crate::system::{Hooks as _, Standing};
use crate::systems::engine::hooks::EngineHooks;
use crate::systems::engine::operator::members::is_witness;

/// The shortest tenure that a leader needs if faults remain, in largest election timeouts. A fault
/// that acts again and again and can depose the leader does so in less time.
const TENURE: u64 = 8;

/// The leader, its term, and the time when it was first seen in that term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tenure {
    pub(crate) leader: u64,
    pub(crate) term: u64,
    pub(crate) since_ns: u64,
}

impl<S: Subject> EngineHooks<S> {
    /// Looks at a healed cluster.
    pub(crate) fn judge_demands(&mut self, cx: &mut Context<'_, S>) -> Standing {
        mark_left_behind(cx);
        self.follow_tenure(cx);
        self.notify_clients_of_leader(cx);
        // A cluster that commits for ever must not push its own deadline away.
        let settle_ns =
            cx.plan.settle_election_timeouts.saturating_mul(cx.plan.engine.election_timeout.high.0);
        if self.backlog == 0 || cx.now_ns() - cx.healing().at_ns <= settle_ns {
            self.backlog = self.backlog.max(commit_index(cx));
        }
        let facts = self.facts(cx);
        // After a quiet healing, the cluster gets its next write only when it has met all other
        // demands.
        let is_well = || EndOfRun { committed_since_heal: true, ..facts.clone() }.judge().is_ok();
        if !facts.committed_since_heal && (cx.healing().quiet.is_none() || is_well()) {
            probe(cx);
        }
        let is_overdue = facts.is_overdue();
        let without_extra_time =
            EndOfRun { bound_election_timeouts: cx.plan.settle_election_timeouts, ..facts.clone() };
        cx.excuses(
            Excuse::SlowCatchUp,
            !is_overdue && without_extra_time.is_overdue() && facts.judge().is_err(),
        );

        // The quorum was chosen before the election, which may have left a member behind that its
        // quorum needs. A late step of a change may also rely on a voter that has died a moment
        // before. The check `quorums` bounds that moment.
        let quorum = &cx.healing().quorum;
        let lacks_quorum = |node: &NodeId| {
            is_left_behind(cx, *node) || !holds_quorum(&self.members_of(cx, *node), quorum)
        };
        if is_overdue && quorum.iter().any(lacks_quorum) && cx.quorum_or_end(self).is_none() {
            return Standing { verdict: Ok(()), unmet: None, is_overdue };
        }
        let unmet = is_overdue.then(|| facts.first_unmet()).flatten();
        Standing { verdict: facts.judge().and_then(|()| self.unrepaired(cx)), unmet, is_overdue }
    }

    /// True if a node of the quorum can get all that the quorum's witnesses know. A witness has the
    /// end of the log only.
    pub(crate) fn can_serve(&self, cx: &Context<'_, S>, quorum: &[NodeId]) -> bool {
        if cx.plan.engine.witnesses == 0 {
            return true;
        }

        // A node that has just been started has not read its disk yet.
        let head_and_last = |node: &NodeId| {
            let of = |process: &Node<S::Machine>| {
                process
                    .core()
                    .map(|quorum| (quorum.log().head().index.0, quorum.log().last().index.0))
            };
            let on_disk =
                || cx.judge.nodes.shadow(node.0).map(|shadow| (shadow.head, shadow.last_index()));
            cx.with_process(*node, of).flatten().or_else(on_disk).unwrap_or_default()
        };

        let heads = quorum
            .iter()
            .filter(|node| is_witness(cx.plan, **node))
            .map(|node| head_and_last(node).0);
        let head = heads.max().unwrap_or_default();
        let replicas: Vec<NodeId> = quorum
            .iter()
            .copied()
            .filter(|node| !is_witness(cx.plan, *node) && head_and_last(node).1 >= head)
            .collect();
        self.configurations(cx)
            .iter()
            .all(|members| replicas.iter().any(|node| members.is_voter(*node)))
            || !progress::witness_ahead(cx)
    }

    /// Updates the tenure. Terms only rise, so the same leader in the same term has led without a
    /// break.
    fn follow_tenure(&mut self, cx: &Context<'_, S>) {
        let now_ns = cx.now_ns();
        let tenure =
            self.agreed_leader(cx).map(|(term, leader)| Tenure { leader, term, since_ns: now_ns });
        let same = |before: &Tenure| {
            tenure.is_some_and(|now| (now.leader, now.term) == (before.leader, before.term))
        };
        self.tenure = self.tenure.filter(same).or(tenure);
    }

    /// Tells clients of a leader that has none of their nodes among its members. A change that was
    /// ordered before the healing may remove the whole quorum, and a removed node knows no leader.
    fn notify_clients_of_leader(&self, cx: &mut Context<'_, S>) {
        let Some(leader) = self.tenure.map(|tenure| NodeId(tenure.leader)) else { return };
        let members = self.members_of(cx, leader);
        // A node that is left behind never learns the outcome of a command that it forwards, so
        // clients ask the others.
        if cx.plan.engine.forward_proposals {
            let can_answer = |node: &NodeId| *node == leader || !is_left_behind(cx, *node);
            cx.clients.asked = cx.clients.asked.iter().copied().filter(can_answer).collect();
        }

        // The followers of an older leader may send their readers to it.
        let takes_reads =
            cx.plan.engine.follower_reads && self.may_run_older_release(cx.plan, leader);
        if !cx
            .clients
            .asked
            .iter()
            .any(|node| *node == leader || members.contains(*node) && !takes_reads)
        {
            cx.clients.asked.push(leader);
            cx.clients.asked.sort_unstable();
        }
    }

    /// The present state of the quorum, for the liveness checker.
    fn facts(&self, cx: &Context<'_, S>) -> EndOfRun {
        let faults_stay =
            cx.faults().any_in_force() || cx.node_ids().any(|node| cx.is_damaged(self, node));
        let reign_ns = self.tenure.map_or(0, |tenure| cx.now_ns() - tenure.since_ns);
        let owed =
            cx.judge.checks.obligations.owed(|node| self.orders_that_may_wait(cx, NodeId(node)));
        let catch_up_ns =
            if cx.judge.nodes.has_regrouped { progress::catch_up_ns(cx, self.backlog) } else { 0 };
        EndOfRun {
            leader: self.tenure.map(|tenure| tenure.leader),
            reign_ns: faults_stay.then_some(reign_ns),
            reign_election_timeouts: if faults_stay { TENURE } else { 0 },
            outside: cx
                .node_ids()
                .filter(|node| !cx.healing().quorum.contains(node))
                .map(|node| node.0)
                .collect(),
            committed_since_heal: commit_index(cx) > cx.healing().progress,
            unanswered: cx
                .clients
                .iter()
                .filter_map(|client| Some((client.id(), client.unanswered()?.0)))
                .collect(),
            owed: owed.filter(|(node, _)| cx.healing().quorum.contains(&NodeId(*node))).collect(),
            replicas: self.replicas(cx),
            elapsed_ns: cx.now_ns().saturating_sub(cx.healing().at_ns),
            election_timeout_ns: cx.plan.engine.election_timeout.high.0,
            bound_election_timeouts: cx.plan.settle_election_timeouts.saturating_add(
                self.replay_election_timeouts(cx.plan)
                    + catch_up_ns.div_ceil(cx.plan.engine.election_timeout.high.0),
            ),
        }
    }

    /// The election timeouts that two nodes need, one after the other, to apply the whole log
    /// again. A restarted node does so.
    fn replay_election_timeouts(&self, plan: &Plan) -> u64 {
        let Range { low, high } = plan.engine.apply_time;
        if high == Nanos(0) {
            return 0;
        }
        let replay_ns: u64 =
            (1..=self.backlog).map(|index| duration_ns((low.0, high.0), plan.seed, index)).sum();
        replay_ns.saturating_mul(2).div_ceil(plan.engine.election_timeout.high.0)
    }

    /// The nodes whose replicas must be equal: the leader and the members of the quorum that it is
    /// linked with.
    fn equal_ones(&self, cx: &Context<'_, S>) -> Vec<NodeId> {
        let Some(leader) = self.tenure.map(|tenure| NodeId(tenure.leader)) else {
            return cx.healing().quorum.clone();
        };
        let members = self.members_of(cx, leader);
        let is_reached = |node: &NodeId| {
            let in_quorum = cx.healing().quorum.contains(node) && members.contains(*node);
            *node == leader || in_quorum && cx.faults().are_linked(leader.0, node.0)
        };
        let must_repair =
            |node: &NodeId| members.contains(*node) && self.must_repair(cx, leader, *node);
        cx.node_ids()
            .filter(|node| is_reached(node) && cx.is_well(self, *node) || must_repair(node))
            .collect()
    }

    /// Returns whether a member outside the quorum must get from its leader what it has lost. It
    /// may halt instead, if more than payloads are damaged.
    fn must_repair(&self, cx: &Context<'_, S>, leader: NodeId, node: NodeId) -> bool {
        let runs = cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.running)
            && !self.lost.contains_key(&node.0);
        if progress::fault_hinders_repair(cx, leader, node) || !runs && !self.can_repair(cx, node) {
            return false;
        }

        let lacks_state = || {
            cx.with_process(node, |process| process.core().is_some_and(Core::lacks_state))
                == Some(true)
        };
        let is_beyond_repair = progress::refuses_all_snapshots(cx)
            && (cx.judge.sight.disks.wrote_astray(node.0)
                || lacks_state()
                || self.has_broken_segment(cx, node))
            && progress::refused_snapshots(cx, self, node);
        !is_beyond_repair && !first_release(cx, leader) && !first_release(cx, node)
    }

    /// A node that must be up to date, and whose log still lacks a payload. Its indexes and its
    /// state do not show that.
    fn unrepaired(&self, cx: &Context<'_, S>) -> Verdict {
        let lost = |process: &Node<S::Machine>| process.core()?.log().lost_behind(LogIndex(0));
        let found = self
            .equal_ones(cx)
            .into_iter()
            .find_map(|node| Some((node, cx.with_process(node, lost)??)));
        let is_excused =
            || self.tenure.is_some_and(|tenure| first_release(cx, NodeId(tenure.leader)));
        found.filter(|_| !is_excused()).map_or(Ok(()), |(node, id)| {
            Err(Violation::new(
                Property::Liveness,
                format!("node {node} has not repaired its damaged entry {id} after the healing"),
            ))
        })
    }

    /// A term and the leader that a quorum of its voters follows in it.
    pub(super) fn agreed_leader(&self, cx: &Context<'_, S>) -> Option<(u64, u64)> {
        let mut followers: BTreeMap<(u64, u64), Vec<NodeId>> = BTreeMap::new();
        let of = |process: &Node<S::Machine>| {
            let core = process.core()?;
            Some((core.hard_state().term.0, core.leader()?.0))
        };
        for node in cx.node_ids() {
            if let Some(followed) = cx.with_process(node, of).flatten() {
                followers.entry(followed).or_default().push(node);
            }
        }
        let leads = |((_, leader), followers): &((u64, u64), Vec<NodeId>)| {
            holds_quorum(&self.members_of(cx, NodeId(*leader)), followers)
        };
        followers.into_iter().find(leads).map(|(followed, _)| followed)
    }

    /// The replicas that must be equal. A witness has no state, so it is compared by its log only.
    fn replicas(&self, cx: &Context<'_, S>) -> Vec<Replica> {
        let nodes = self.equal_ones(cx);
        let mut replicas: Vec<Replica> = nodes.iter().map(|node| replica(cx, *node)).collect();
        if cx.plan.engine.witnesses > 0 {
            let is_witness = |node: &u64| is_witness(cx.plan, NodeId(*node));
            let digest = replicas
                .iter()
                .find(|replica| !is_witness(&replica.node))
                .map_or(0, |replica| replica.digest);
            replicas
                .iter_mut()
                .filter(|replica| is_witness(&replica.node))
                .for_each(|witness| witness.digest = digest);
        }
        replicas
    }
}

/// The highest commit index that any node knows.
pub(crate) fn commit_index<S: Subject>(cx: &Context<'_, S>) -> u64 {
    let of = |node| {
        cx.with_process(node, |process| process.core().map(|core| core.commit_index().0)).flatten()
    };
    cx.node_ids().filter_map(of).max().unwrap_or(0)
}

/// Asks for a commit, because clients may have only reads left, and reads commit nothing.
fn probe<S: Subject>(cx: &mut Context<'_, S>) {
    let first = cx.healing().quorum.first().copied().unwrap_or(NodeId(1));
    let to = cx.judge.sight.cluster.leader().map_or(first, NodeId);
    cx.request(to, Request::Register);
}

/// See [`Excuse::FirstRelease`].
fn first_release<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    cx.excuses(Excuse::FirstRelease, cx.judge.nodes.runs_first_release(node.0))
}

/// True if a node lacks entries that another node has purged, and it or its leader has gone back to
/// a release without snapshots.
pub(crate) fn is_left_behind<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    let went_back = |node: &NodeId| {
        cx.judge.nodes.runs_first_release(node.0) && cx.judge.nodes.boot(node.0) > 1
    };
    let purged = |other| {
        cx.with_process(other, |process| Some(process.core()?.log().head().index.0)).flatten()
    };

    // Entries after its commit index may belong to a leader that has failed.
    let committed =
        || cx.with_process(node, |process| Some(process.core()?.commit_index().0)).flatten();
    let is_ahead = |other: NodeId| {
        other != node && purged(other).is_some_and(|head| head > committed().unwrap_or(0))
    };
    let leader = || cx.with_process(node, |process| process.core()?.leader()).flatten();
    if went_back(&node) {
        return cx.excuses(Excuse::FirstRelease, cx.node_ids().any(is_ahead));
    }
    cx.plan.engine.older_again > 0
        && cx.excuses(Excuse::FirstRelease, leader().filter(went_back).is_some_and(is_ahead))
}

/// Notes once that a healed cluster has such a node.
fn mark_left_behind<S: Subject>(cx: &mut Context<'_, S>) {
    let is_new = !cx.judge.sight.marks.has_reached(Mark::OlderReleaseLeftBehind);
    let is_left_behind = cx.node_ids().any(|node| is_left_behind(cx, node));
    cx.judge.sight.marks.hit_if(is_new && is_left_behind, Mark::OlderReleaseLeftBehind);
}

fn replica<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Replica {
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
    let down =
        Replica { node: node.0, last_index: 0, commit_index: 0, applied_index: 0, digest: 0 };
    cx.with_process(node, of).unwrap_or(down)
}
