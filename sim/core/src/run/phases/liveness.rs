//! The liveness phase: heals the cluster, picks the nodes that must make progress, and checks that
//! they do.
//!
//! Temporary faults end everywhere. Permanent faults remain only outside the *healthy quorum*, the
//! set of nodes that an oracle picks ([`crate::run::phases::clique`]). Inside the healthy quorum
//! everything is healed. Each system states its own demands.
//!
//! The time limit is [`settle_election_timeouts`](Plan::settle_election_timeouts). Its unit is the
//! largest election timeout T on exact clocks, which the healthy quorum now has. The default of 40
//! T covers:
//!
//! | time | for |
//! | --- | --- |
//! | 2 T | a leader that cannot serve to step down |
//! | 1 T | leader stickiness to end |
//! | 3 T | the delay of the lowest priority |
//! | 21 T | as many elections, each of which succeeds with a probability above a half |
//! | 11 T | clients that back off to ask again (eight times 400 ms, if T is 300 ms) |
//! | 2 T | a commit, and all replicas to catch up |
//!
//! The second half of that time is quiet: clients begin no operations, no late duplicates are sent,
//! and nothing from the safety phase is still in flight. Without such a pause the replicas of a
//! busy cluster are never equal.
//!
//! Not here: the report of a failure ([`squall_checkers::liveness`]).

use std::collections::BTreeMap;

use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::network::LinkFaults;
use crate::plan::Op;
#[cfg(doc)]
use crate::plan::Plan;
use crate::run::clients::Client;
use crate::run::faults::Calm;
use crate::run::faults::actions::Outputs;
use crate::run::{AlarmToken, Both, Ending, Phase, Run, WORK_AFTER_HEALING, settings};
use crate::scenario::{Mark, Quiet};
use crate::system::{Caught, Hooks, Judging, Notice, Proposal, Standing, Symptom, System, Watcher};
use crate::world::ClientId;

/// The healthy quorum and the times of the liveness phase.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Healing {
    /// The nodes that must make progress, in ascending order. Before the healing these are all
    /// nodes.
    pub quorum: Vec<NodeId>,
    /// The end of the safety phase.
    pub at_ns: u64,
    /// The system's progress at that time.
    pub progress: u64,
    /// From this time on nothing disturbs the cluster, not even late duplicates.
    pub quiet_at_ns: u64,
    /// The requests that end with the safety phase.
    pub quiet: Option<Quiet>,
}

impl Healing {
    pub fn new(nodes: u64) -> Self {
        Self {
            quorum: (1..=nodes).map(NodeId).collect(),
            at_ns: 0,
            progress: 0,
            quiet_at_ns: u64::MAX,
            quiet: None,
        }
    }
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Ends every temporary fault, picks the healthy quorum, and removes the bad conditions that it
    /// had from the start.
    pub(in crate::run) fn heal(&mut self, observer: &mut Watcher<'_, S>) {
        let mut outputs = Outputs::default();
        self.faults.heal(&mut outputs);
        self.inject(outputs, observer);
        self.tried.settle(None, &self.judge.sight().disks);
        self.start_all_whole(observer);
        self.notify(Notice::Heals, observer);

        let (hooks, mut cx) = self.lend(observer);
        let Some(quorum) = cx.quorum_or_end(hooks) else { return };
        self.clients.asked.clone_from(&quorum);
        self.healing.quorum = quorum;
        self.mark_quorum();

        let now_ns = self.arena.now();
        let timeout_ns = self.plan.engine.election_timeout.high.0;
        let half_ns = self.plan.settle_election_timeouts.saturating_mul(timeout_ns) / 2;
        self.healing.at_ns = now_ns;
        self.healing.quiet_at_ns = now_ns.saturating_add(half_ns);

        self.calm_down(observer);
        self.dismiss_clients(observer);
        self.healing.progress = self.ask(Hooks::progress);
        self.phase = Phase::Healed;

        let work_ns = half_ns.min(WORK_AFTER_HEALING * timeout_ns);
        self.wake(now_ns + work_ns, AlarmToken::WorkEnds, observer);
        self.wake(now_ns + timeout_ns, AlarmToken::Poll, observer);
    }

    /// Stops the clients whose requests a quiet healing forbids.
    fn dismiss_clients(&mut self, observer: &mut Watcher<'_, S>) {
        let Some(quiet) = self.healing.quiet else { return };
        for at in 0..self.plan.clients.len() {
            let writes = self.plan.clients[at].operations.iter().any(|it| it.op != Op::Get);
            if writes || quiet == Quiet::NoRequests {
                self.with_client(at, observer, Client::close);
            }
        }
    }

    fn mark_quorum(&mut self) {
        let leader_outside = self
            .sight()
            .cluster
            .leader()
            .is_some_and(|leader| !self.healing.quorum.contains(&NodeId(leader)));
        let is_smaller = (self.healing.quorum.len() as u64) < self.plan.nodes;
        let marks = &mut self.sight_mut().marks;
        marks.hit_if(is_smaller, Mark::CoreSmallerThanCluster);
        marks.hit_if(leader_outside, Mark::LeaderOutsideCore);
    }

    /// Makes clocks true and resets links to the baseline, except for effects of faults in force
    /// outside the healthy quorum.
    fn calm_down(&mut self, observer: &mut Watcher<'_, S>) {
        let network = settings::calm(&self.plan.network);
        self.faults.calm_down(Calm {
            network,
            fsync: self.plan.disk.fsync,
            rates_ppm: BTreeMap::new(),
        });

        let both = &mut Both::of(&mut self.judge, observer);
        for from in (1..=self.plan.nodes).map(NodeId) {
            let in_quorum = self.healing.quorum.contains(&from);
            let rate_ppm = if in_quorum { 1_000_000 } else { self.faults.rate_ppm(from.0) };
            self.arena.set_clock_rate(from, rate_ppm, both);
            for to in (1..=self.plan.nodes).map(NodeId).filter(|to| *to != from) {
                let healed = in_quorum && self.healing.quorum.contains(&to);
                let weather = if healed { network } else { self.faults.link_weather(from.0, to.0) };
                self.arena.set_link_weather(from, to, settings::links(&weather), both);
                if healed {
                    self.arena.set_link_faults(from, to, LinkFaults::default(), both);
                }
            }
            if S::HAS_OUTSIDE {
                let outside = NodeId(self.plan.nodes + 1);
                self.arena.set_link_weather(from, outside, settings::links(&network), both);
                self.arena.set_link_weather(outside, from, settings::links(&network), both);
            }
        }

        for client in 0..self.plan.clients.len() {
            let id = ClientId(u32::try_from(client).unwrap_or(u32::MAX));
            self.arena.set_client_weather(id, settings::client_links(&network), both);
        }

        // No slow disk operation or delayed message may reach into the quiet half.
        if self.plan.disk.slow.high.0 > self.healing.quiet_at_ns - self.healing.at_ns {
            let (_, mut cx) = self.lend(observer);
            cx.end_slow_operations();
        }
        self.arena.cut_short(self.healing.quiet_at_ns, &mut Both::of(&mut self.judge, observer));
    }

    /// Lets the clients begin no more operations, as soon as the system agrees.
    pub(in crate::run) fn end_work(&mut self, observer: &mut Watcher<'_, S>) {
        if self.propose(Proposal::StopClients, observer) {
            self.phase = Phase::Draining;
        } else {
            self.wake(
                self.arena.now() + self.plan.engine.election_timeout.high.0,
                AlarmToken::WorkEnds,
                observer,
            );
        }
    }

    /// Ends the run if every demand is met or the time is up. Otherwise it looks again later.
    pub(in crate::run) fn poll(&mut self, observer: &mut Watcher<'_, S>) {
        let (hooks, mut cx) = self.lend(observer);
        let Standing { verdict, unmet, is_overdue } = hooks.standing(&mut cx);
        match verdict {
            Ok(())
                if self.phase == Phase::Draining
                    && self.propose(Proposal::End { is_overdue }, observer) =>
            {
                self.ended.get_or_insert(Ending::Settled);
            }
            Err(violation) if is_overdue => {
                let violation = self.ask(|_, cx| cx.with_states(violation));
                self.ended.get_or_insert(Ending::Violated(
                    Caught::by("settling", violation).showing(unmet.map(Symptom::Unmet)),
                ));
            }
            _ => self.wake(
                self.arena.now() + self.plan.engine.election_timeout.high.0 / 2,
                AlarmToken::Poll,
                observer,
            ),
        }
    }
}
