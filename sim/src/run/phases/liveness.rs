//! The liveness phase: heals the cluster, picks the nodes that must make progress, and checks that they do.
//!
//! Temporary faults end everywhere. Permanent faults remain only outside the *core*, the set of nodes that an oracle
//! picks ([`crate::run::phases::clique`]). Inside the core everything is healed. The demands are:
//!
//! * a leader that a quorum follows, a new commit, and an answer to every operation. Clients ask the core's members,
//!   and any node that those name as leader;
//! * equal replicas at the leader and at the members of the core that it is linked with. If the leader is in the core,
//!   that is the whole core. Raft allows a leader outside the core with a quorum of its own, which starves the members
//!   of the core that it cannot reach. Raft allows no stall;
//! * no damaged entry in the logs of these replicas;
//! * if faults remain: the same leader for some time. A cluster that elects for ever also has moments in which all is well.
//!
//! The time limit is [`settle_election_timeouts`](Plan::settle_election_timeouts). Its unit is the largest election timeout T on
//! true clocks, and the core's clocks are true now. A leader that cannot serve steps down within 2 T: a whole T without answers,
//! noticed with the next heartbeat. Leader stickiness ends within T. The lowest priority waits 3 T longer. Clients that back off
//! ask again within 11 T (eight times 400 ms at 300 ms). A leader needs 2 T to commit and to bring all replicas up to date. The
//! rest is for elections: with 40 T these are 21 rounds, and each one elects a leader with a probability of more than a half.
//!
//! The second half of that time is quiet: clients begin no operations, no late duplicates are sent, and nothing from
//! the safety phase is still in flight. Without such a pause the replicas of a busy cluster are never equal.
//!
//! Not here: the report of a failure ([`squall_checkers::liveness`]).

use std::collections::BTreeMap;

use squall_checkers::violation::Violation;
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::disk::DiskWeather;
use crate::network::LinkFaults;
use crate::run::clients::subject::Subject;
use crate::run::faults::Calm;
use crate::run::faults::actions::Outputs;
use crate::run::phases::clique;
use crate::run::phases::finish;
use crate::run::phases::renewal::Renewal;
use crate::run::phases::standing;
use crate::run::settings;
use crate::run::{AlarmToken, Both, Ending, Phase, Run, WORK_AFTER_HEALING};
use crate::scenario::{Expect, Mark};
use crate::world::{ClientId, Observer, RequestHandle};

#[cfg(doc)]
use crate::plan::Plan;

/// The shortest tenure that a leader needs if faults remain, in largest election timeouts. A fault that acts again and
/// again and can depose the leader does so in less time.
pub(in crate::run) const TENURE: u64 = 8;

/// The leader, its term, and the time when it was first seen in that term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::run) struct Tenure {
    pub(in crate::run) leader: u64,
    pub(in crate::run) term: u64,
    pub(in crate::run) since_ns: u64,
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Ends every temporary fault, picks the core, and removes the bad conditions that the core had from the start.
    pub(in crate::run) fn heal(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        let mut outputs = Outputs::default();
        self.faults.heal(&mut outputs);
        self.obey(outputs, observer);
        self.settle_lurking(|_| true);
        self.start_all_whole(observer);
        // Members that have come back must get the log now. The others stay away.
        self.lost.retain(|_, renewal| matches!(renewal, Renewal::Lost(_)));
        let Some(core) = self.pick_core() else {
            self.ended.get_or_insert(Ending::Unavailable);
            return;
        };
        self.asked.clone_from(&core);
        self.core = core;
        self.mark_core();
        let now_ns = self.arena.now();
        let timeout_ns = self.plan.engine.election_timeout.high.0;
        let half_ns = self.plan.settle_election_timeouts.saturating_mul(timeout_ns) / 2;
        self.healed_at_ns = now_ns;
        self.quiet_at_ns = now_ns.saturating_add(half_ns);
        self.calm_down(observer);
        self.phase = Phase::Healed { commit_index: self.commit_index() };
        self.wake(now_ns + half_ns.min(WORK_AFTER_HEALING * timeout_ns), AlarmToken::WorkEnds, observer);
        self.wake(now_ns + timeout_ns, AlarmToken::Poll, observer);
    }

    /// The core. Without one, all healthy nodes, if the scenario itself states that the run progresses or stalls.
    fn pick_core(&self) -> Option<Vec<NodeId>> {
        let is_well = |node: NodeId| self.is_well(node);
        let core = clique::core(&self.configurations(), is_well, |one, other| self.faults.are_linked(one.0, other.0));
        let core = core.filter(|core| self.can_serve(core));
        let knows_better = self.plan.expect.ends().iter().any(|end| matches!(end, Expect::Progresses | Expect::Stalls));
        core.or_else(|| knows_better.then(|| self.arena.node_ids().filter(|node| is_well(*node)).collect()))
    }

    /// True if a node of the core can get all that the core's witnesses know. A witness has the end of the log only.
    pub(in crate::run) fn can_serve(&self, core: &[NodeId]) -> bool {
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
        let last = |node: &NodeId| log(node).map_or_else(|| self.judge.last_on_disk(node.0), |(_, last)| last);
        let replicas: Vec<NodeId> = core.iter().copied().filter(|node| !self.is_witness(*node) && last(node) >= head).collect();
        self.configurations().iter().all(|members| replicas.iter().any(|node| members.is_voter(*node)))
    }

    fn mark_core(&mut self) {
        let leader_outside = self.judge.cluster.leader().is_some_and(|leader| !self.core.contains(&NodeId(leader)));
        let marks = &mut self.judge.marks;
        marks.hit_if((self.core.len() as u64) < self.plan.nodes, Mark::CoreSmallerThanCluster);
        marks.hit_if(leader_outside, Mark::LeaderOutsideCore);
    }

    /// Makes clocks true and resets links to the baseline, except for effects of faults in force outside the core.
    fn calm_down(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        let network = settings::calm(&self.plan.network);
        self.faults.calm_down(Calm { network, fsync: self.plan.disk.fsync, rates_ppm: BTreeMap::new() });
        let both = &mut Both::of(&mut self.judge, observer);
        for from in (1..=self.plan.nodes).map(NodeId) {
            let in_core = self.core.contains(&from);
            let rate_ppm = if in_core { 1_000_000 } else { self.faults.rate_ppm(from.0) };
            self.arena.set_clock_rate(from, rate_ppm, both);
            for to in (1..=self.plan.nodes).map(NodeId).filter(|to| *to != from) {
                let healed = in_core && self.core.contains(&to);
                let weather = if healed { network } else { self.faults.link_weather(from.0, to.0) };
                self.arena.set_link_weather(from, to, settings::links(&weather), both);
                if healed {
                    self.arena.set_link_faults(from, to, LinkFaults::default(), both);
                }
            }
        }
        for client in 0..self.clients.len() {
            let id = ClientId(u32::try_from(client).unwrap_or(u32::MAX));
            self.arena.set_client_weather(id, settings::client_links(&network), both);
        }
        let slow = self.plan.disk.slow.high.0;
        if self.plan.disk.slow_ppm > 0 && slow > self.quiet_at_ns - self.healed_at_ns {
            let weather = DiskWeather { slow_ppm: 0, ..settings::disks(&self.plan, self.plan.disk.fsync, false) };
            for node in &self.core {
                self.arena.set_disk_weather(*node, weather, both);
            }
        }
        self.arena.cut_short(self.quiet_at_ns, both);
    }

    /// The highest commit index that any node knows.
    pub(in crate::run) fn commit_index(&self) -> u64 {
        let of = |node| self.arena.with_process(node, |process| process.core().map(|core| core.commit_index().0)).flatten();
        self.arena.node_ids().filter_map(of).max().unwrap_or(0)
    }

    /// Ends the run if every demand is met or the time is up. Otherwise it looks again later.
    pub(in crate::run) fn poll(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        let (drained, healed_at_commit) = match self.phase {
            Phase::Safety => return,
            Phase::Healed { commit_index } => (false, commit_index),
            Phase::Draining { commit_index } | Phase::Silent { commit_index, .. } => (true, commit_index),
        };
        self.follow_tenure();
        self.tell_clients_of_leader();
        // A cluster that commits for ever must not push its own deadline away.
        let settle_ns = self.plan.settle_election_timeouts.saturating_mul(self.plan.engine.election_timeout.high.0);
        if self.backlog == 0 || self.arena.now() - self.healed_at_ns <= settle_ns {
            self.backlog = self.backlog.max(self.commit_index());
        }
        let facts = finish::facts(self, healed_at_commit);
        if !facts.committed_since_heal {
            self.probe(observer);
        }
        match facts.judge().and_then(|()| finish::unmended(self)) {
            Ok(()) if drained => self.settled(facts.is_overdue(), observer),
            Err(violation) if facts.is_overdue() => {
                self.ended = Some(Ending::Violated(self.with_standing(violation)));
            }
            _ => {
                let again_ns = self.arena.now() + facts.election_timeout_ns / 2;
                self.wake(again_ns, AlarmToken::Poll, observer);
            }
        }
    }

    /// Adds the state of every node to a failure of progress.
    pub(in crate::run) fn with_standing(&self, violation: Box<Violation>) -> Box<Violation> {
        violation.because(standing::evidence(self))
    }

    /// Updates the tenure. Terms only rise, so the same leader in the same term has led without a break.
    fn follow_tenure(&mut self) {
        let now_ns = self.arena.now();
        let tenure = finish::agreed_leader(self).map(|(term, leader)| Tenure { leader, term, since_ns: now_ns });
        let same = |before: &Tenure| tenure.is_some_and(|now| (now.leader, now.term) == (before.leader, before.term));
        self.tenure = self.tenure.filter(same).or(tenure);
    }

    /// Tells clients of a leader that has none of their nodes among its members. A change that was ordered before the healing
    /// may remove the whole core, and a removed node knows no leader.
    fn tell_clients_of_leader(&mut self) {
        let Some(leader) = self.tenure.map(|tenure| NodeId(tenure.leader)) else { return };
        let members = self.members_of(leader);
        // The followers of an older leader may send their readers to it.
        let takes_reads = self.plan.engine.follower_reads && self.may_run_older_release(leader);
        if !self.asked.iter().any(|node| *node == leader || members.contains(*node) && !takes_reads) {
            self.asked.push(leader);
            self.asked.sort_unstable();
        }
    }

    /// Asks for a commit, because clients may have only reads left, and reads commit nothing.
    fn probe(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        let first = self.core.first().copied().unwrap_or(NodeId(1));
        let to = self.judge.cluster.leader().map_or(first, NodeId);
        let mut both = Both::of(&mut self.judge, observer);
        self.arena.request(ClientId(0), RequestHandle(0), to, Request::Register, &mut both);
    }
}
