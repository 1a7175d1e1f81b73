//! The liveness phase: heals the cluster, picks the nodes that must make progress, and checks that they do.
//!
//! Temporary faults end everywhere. Permanent faults remain only outside the *core*, the set of nodes that an oracle
//! picks ([`crate::run::phases::clique`]). Inside the core everything is healed. Each system states its own demands.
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

use squall_checkers::violation::{Evidence, Violation};
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::disk::DiskWeather;
use crate::network::LinkFaults;
use crate::plan::Op;
use crate::run::clients::Client;
use crate::run::faults::Calm;
use crate::run::faults::actions::Outputs;
use crate::run::phases::clique;
use crate::run::record::state_at::NodeState;
use crate::run::text::Seconds;
use crate::run::{AlarmToken, Both, Ending, Phase, Run, WORK_AFTER_HEALING, settings};
use crate::scenario::{Expect, Mark, Quiet};
use crate::system::{Standing, System, Watcher};
use crate::world::ClientId;

#[cfg(doc)]
use crate::plan::Plan;

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Ends every temporary fault, picks the core, and removes the bad conditions that the core had from the start.
    pub(crate) fn heal(&mut self, observer: &mut Watcher<'_, S>) {
        let mut outputs = Outputs::default();
        self.faults.heal(&mut outputs);
        self.obey(outputs, observer);
        self.settle_lurking(|_| true);
        self.start_all_whole(observer);
        S::heals(self);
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
        self.dismiss_clients(observer);
        (self.phase, self.progress_at_healing) = (Phase::Healed, S::progress(self));
        self.wake(now_ns + half_ns.min(WORK_AFTER_HEALING * timeout_ns), AlarmToken::WorkEnds, observer);
        self.wake(now_ns + timeout_ns, AlarmToken::Poll, observer);
    }

    /// Ends the clients that a quiet healing has no place for.
    fn dismiss_clients(&mut self, observer: &mut Watcher<'_, S>) {
        let Some(quiet) = self.quiet_healing else { return };
        for at in 0..self.clients.len() {
            if quiet == Quiet::NoRequests || self.plan.clients[at].operations.iter().any(|operation| operation.op != Op::Get) {
                self.with_client(at, observer, Client::close);
            }
        }
    }

    /// The core. Without one, all healthy nodes, if the scenario itself states that the run progresses or stalls.
    fn pick_core(&self) -> Option<Vec<NodeId>> {
        let is_well = |node: NodeId| self.is_well(node);
        let core = clique::core(&S::voters(self), is_well, |one, other| self.faults.are_linked(one.0, other.0));
        let core = core.filter(|core| S::has_enough(self, core));
        let knows_better = self.plan.expect.ends().iter().any(|end| matches!(end, Expect::Progresses | Expect::Stalls));
        core.or_else(|| knows_better.then(|| self.arena.node_ids().filter(|node| is_well(*node)).collect()))
    }

    /// Ends the run if it has no core any more. A change of the members may have left the quorum to nodes that stay down.
    #[cfg(feature = "harness")]
    pub(crate) fn end_without_core(&mut self) {
        if self.pick_core().is_none() {
            self.ended.get_or_insert(Ending::Unavailable);
        }
    }

    fn mark_core(&mut self) {
        let leader_outside = self.sight().cluster.leader().is_some_and(|leader| !self.core.contains(&NodeId(leader)));
        let is_smaller = (self.core.len() as u64) < self.plan.nodes;
        let marks = &mut self.sight_mut().marks;
        marks.hit_if(is_smaller, Mark::CoreSmallerThanCluster);
        marks.hit_if(leader_outside, Mark::LeaderOutsideCore);
    }

    /// Makes clocks true and resets links to the baseline, except for effects of faults in force outside the core.
    fn calm_down(&mut self, observer: &mut Watcher<'_, S>) {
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
        if self.plan.disk.slow.high.0 > self.quiet_at_ns - self.healed_at_ns {
            self.end_slow_operations(observer);
        }
        self.arena.cut_short(self.quiet_at_ns, &mut Both::of(&mut self.judge, observer));
    }

    /// Takes the tail of latencies from the disks of the core.
    pub(crate) fn end_slow_operations(&mut self, observer: &mut Watcher<'_, S>) {
        let weather = DiskWeather { slow_ppm: 0, ..settings::disks(&self.plan, self.plan.disk.fsync, false) };
        for node in self.core.iter().filter(|_| self.plan.disk.slow_ppm > 0) {
            self.arena.set_disk_weather(*node, weather, &mut Both::of(&mut self.judge, observer));
        }
    }

    /// Lets the clients begin no more operations, as soon as the system agrees.
    pub(crate) fn end_work(&mut self, observer: &mut Watcher<'_, S>) {
        if S::lets_clients_stop(self) {
            self.phase = Phase::Draining;
        } else {
            self.wake(self.arena.now() + self.plan.engine.election_timeout.high.0, AlarmToken::WorkEnds, observer);
        }
    }

    /// Ends the run if every demand is met or the time is up. Otherwise it looks again later.
    pub(crate) fn poll(&mut self, observer: &mut Watcher<'_, S>) {
        let Standing { verdict, is_overdue } = S::standing(self, observer);
        match verdict {
            Ok(()) if self.phase == Phase::Draining && S::settled(self, is_overdue, observer) => {
                self.ended.get_or_insert(Ending::Settled);
            }
            Err(violation) if is_overdue => self.fail("settling", self.with_states(violation)),
            _ => self.wake(self.arena.now() + self.plan.engine.election_timeout.high.0 / 2, AlarmToken::Poll, observer),
        }
    }

    /// Adds to a failure of progress where it has stopped: the last entry that anyone has applied, and the state of each node.
    pub(crate) fn with_states(&self, violation: Box<Violation>) -> Box<Violation> {
        let now = |node: u64, what: String| Evidence { event: self.arena.events(), at_ns: self.arena.now(), node, what };
        let last = self.sight().applied_last.map(|(at_ns, node, index)| {
            now(node, format!("n{node} applied entry {index} at {}, and nobody has applied a later one", Seconds(at_ns)))
        });
        let states = NodeState::all(&self.arena);
        let lines = states.iter().flat_map(|state| state.lines().into_iter().map(|line| now(state.node, line)));
        violation.because(last.into_iter().chain(lines))
    }
}
