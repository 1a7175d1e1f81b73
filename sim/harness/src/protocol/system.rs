//! A user's protocol as a system under test.
//!
//! A healed cluster must answer a write and a read that began after the healing, if its clients try
//! any. Then no operation may stay open. Not here: the protocol's process (`node`), and its test
//! target (`target`).

use std::sync::Arc;

use squall_checkers::format::jsonl;
use squall_checkers::history::{History, Outcome};
use squall_checkers::liveness::Demand;
use squall_checkers::model::kv::{Input, Kv, Output};
use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::caller::{self, Client};
use super::erased::{Claims, Code, Reply, Report, Running};
use super::eventually::{self, Waiting};
use super::node::{Config, Host};
use super::raft::judge::RaftJudge;
use super::raft::outages::{self, Outage};
use super::raft::renewals::{self, Renewal};
use super::raft::{admin_requests, demands};
use super::requests::AnyRequests;
use super::rules::{Answers, Rules};
use super::{Capability, model};
use crate::guard::Guard;
use crate::plan::Plan;
use crate::run::Options;
use crate::run::account::Account;
use crate::run::clients::all::Clients;
use crate::run::context::Context;
use crate::run::finish::search;
use crate::run::options::How;
use crate::run::settings::{self, SettingsError};
use crate::run::sight::Sight;
use crate::scenario::{Event, Mark, Nanos, What};
use crate::system::{
    Abilities, At, Hooks, Judging, Notice, Proposal, Setup, Standing, System, SystemAction,
    SystemKind, WrongAnswer, words_of,
};
use crate::world::{Observer, WorldEvent};

/// A protocol, for the runs of one seed.
#[derive(Clone)]
pub struct OwnProtocol {
    pub(super) code: Arc<dyn Code>,
    pub(crate) claims: Claims,
    pub(super) rules: Arc<Rules>,
    /// Its own requests, if it takes no key-value operations.
    pub(super) requests: Option<Arc<dyn AnyRequests>>,
    pub(crate) guard: Arc<Guard>,
}

impl OwnProtocol {
    pub(crate) fn new(name: &str, code: Arc<dyn Code>) -> Self {
        Self {
            claims: code.claims(),
            code,
            rules: Arc::default(),
            requests: None,
            guard: Guard::new(name),
        }
    }

    /// The same protocol with a guard of its own.
    pub(crate) fn anew(&self) -> Self {
        Self { guard: Guard::new(&self.guard.name), ..self.clone() }
    }

    pub(crate) fn cannot(&self) -> Vec<Capability> {
        let Claims { is_raft, rejoins, kinds, cannot, .. } = self.claims;
        let of_kinds: &[_] =
            if is_raft || !kinds.is_empty() { &[] } else { &[Capability::MessageKinds] };
        [
            &self.system_kind().row().cannot[..],
            of_kinds,
            if rejoins { &[] } else { &[Capability::Renewal] },
            cannot,
        ]
        .concat()
    }
}

/// Passes a protocol's reports on.
#[derive(Clone)]
pub struct Judge {
    pub(super) sight: Sight,
    pub(super) raft: RaftJudge,
    pub(super) waiting: Waiting,
    pub(super) outage: Outage,
    pub(super) renewal: Option<Renewal>,
    guard: Arc<Guard>,
}

impl Judging<Host> for Judge {
    fn sight(&self) -> &Sight {
        &self.sight
    }

    fn sight_mut(&mut self) -> &mut Sight {
        &mut self.sight
    }
}

impl Observer<Host> for Judge {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Host>) {
        let (at, sight) = (|NodeId(node)| At { ns: at_ns, event: number, node }, &mut self.sight);
        match event {
            WorldEvent::Observed { node: id @ NodeId(node), observation } => match *observation {
                Report::Started(_) => sight.came_up(node, 0),
                Report::Role(role, epoch)
                    if sight
                        .cluster
                        .get(node)
                        .is_some_and(|view| (view.role, view.term) == (role, epoch)) => {}
                Report::Role(role, epoch) => sight.became(node, epoch, role),
                Report::Mark(name) => {
                    self.guard.marks().insert(name.to_owned());
                    sight.happened_with(Event::Mark, name, node);
                }
                Report::Raft(fact) => self.raft.reported(at(id), fact, sight),
                Report::Failed(ref error) => {
                    sight.found_by(
                        "halts",
                        Some(Violation::new(
                            Property::Recoverability,
                            format!("node {node} fails: {error}"),
                        )),
                    );
                }
            },
            WorldEvent::Killed { node, .. }
            | WorldEvent::PowerLost { node, .. }
            | WorldEvent::Halted { node, .. } => {
                self.raft.stopped(at(node), sight);
            }
            WorldEvent::Sent { from, message, .. } => {
                passed(sight, from, message.kind, (Event::Sent, Event::SnapshotPartSent))
            }
            WorldEvent::Delivered { to, message, .. } => {
                passed(sight, to, message.kind, (Event::Received, Event::SnapshotPartReceived))
            }
            _ => {}
        }
        self.sight.event(at_ns, &event);
    }
}

/// Tells the triggers of one end of a message. The second event is that of a Raft's snapshot.
fn passed(sight: &mut Sight, node: NodeId, kind: &'static str, events: (Event, Event)) {
    if kind == "snapshot" {
        sight.happened(events.1, node.0);
    }
    sight.happened_with(events.0, kind, node.0);
}

impl System for OwnProtocol {
    type Process = Host;
    type Spec = Kv;
    type Caller = Client;
    type Judge = Judge;
    type Hooks = Self;

    const EMPTIES_DISKS: bool = true;

    fn system_kind(&self) -> SystemKind {
        if self.claims.is_raft { SystemKind::Raft } else { SystemKind::Protocol }
    }

    fn set_up(&self, plan: Arc<Plan>, _: How, _: Abilities) -> Result<Setup<Self>, SettingsError> {
        let (mut plan, cannot) = (Arc::unwrap_or_clone(plan), self.cannot());
        let mut ignored = leave_out_conditions(&mut plan, &cannot);
        ignored.extend(
            plan.engine
                .changed()
                .into_iter()
                .filter(|name| *name != "election_timeout" && !self.claims.settings.contains(name)),
        );
        ignored.extend(
            (self.claims.is_raft && crate::systems::raft::end_partial_faults(&mut plan))
                .then_some("permanent"),
        );

        let (ids, plan) =
            (Arc::<[u64]>::from(self.claims.ids.draw(plan.seed, plan.nodes)), Arc::new(plan));
        let config = |me| Config {
            protocol: self.clone(),
            me,
            ids: Arc::clone(&ids),
            plan: Arc::clone(&plan),
        };
        let nodes = (1..).map(NodeId).zip(ids.iter().copied().map(config)).collect();
        let mut settings = settings::world(&plan);
        if !self.claims.deduplicates {
            settings.client_links.duplicate_ppm = 0;
        }

        let judge = |protocol: &Self, plan: &Plan, watch| Judge {
            sight: Sight::new(plan, watch),
            raft: RaftJudge::new(plan.nodes),
            waiting: Waiting::default(),
            outage: Outage::default(),
            renewal: None,
            guard: Arc::clone(&protocol.guard),
        };

        Ok(Setup {
            plan,
            hooks: self.clone(),
            judge,
            nodes,
            settings,
            driver: None,
            cluster_clients: Vec::new(),
            cannot,
            ignored,
        })
    }

    fn spec(&self) -> Option<Kv> {
        (matches!(self.rules.answers, Answers::KeyValue) && self.rules.checks.is_empty())
            .then_some(Kv)
    }

    fn judge_history(&self, _: &Judge, clients: &Clients<Self>) -> Option<WrongAnswer> {
        let (calls, history) = (caller::calls(clients), clients.history().iter());
        for (name, holds) in &self.rules.checks {
            if let Err(why) = self.guard.call("in a rule of `check`", || holds(&[], &calls)) {
                return Some(WrongAnswer::new(
                    Violation::new(
                        Property::StateMachineSafety,
                        format!("{name} does not hold:\n  {why}"),
                    ),
                    None,
                ));
            }
        }

        match &self.rules.answers {
            Answers::KeyValue => {
                search(&Kv, history.cloned().collect(), Options::default().search_max)
            }
            Answers::Own(own) => {
                let reads = Vec::from_iter(
                    history.map(|operation| matches!(operation.input, Input::Get { .. })),
                );
                model::judge(&**own, &self.guard, calls, &reads)
            }
            Answers::Any => None,
        }
    }

    fn account(&self, _: &Plan, _: &Judge, account: &mut Account) {
        let Rules { answers, checks, eventually, .. } = &*self.rules;
        if matches!(answers, Answers::Any) && checks.is_empty() && eventually.is_empty() {
            account.judged.remove("answers");
        }
    }

    fn operation_words(&self, input: &Input, output: Option<&Output>) -> String {
        if self.requests.is_some() {
            caller::own_words(input, output)
        } else {
            words_of(&Kv, input, output)
        }
    }

    fn history_text(&self, _: &Judge, clients: &Clients<Self>) -> Option<String> {
        let history = History::new(clients.history().iter().cloned().collect())
            .ok()
            .filter(|_| self.requests.is_none())?;
        Some(jsonl::write(&Kv, "kv", &history, &vec![None; clients.history().len()]))
    }
}

impl Hooks<Self> for OwnProtocol {
    fn notice(&mut self, cx: &mut Context<'_, Self>, notice: Notice<'_, Self>) {
        match notice {
            Notice::Stepped => {
                let mut found = None;
                with_nodes(cx, &|_| true, &mut |nodes| {
                    found = self.guard.call("in `invariant`", || self.code.invariant(nodes)).err()
                });
                cx.judge.sight.found_by(
                    "invariant",
                    found.map(|found| Violation::new(Property::StateMachineSafety, found)),
                );
                if self.claims.is_raft {
                    outages::judge(self, cx);
                }
            }
            Notice::FaultBegins(what, nodes) => cx.judge.outage.fault_began(what, nodes),
            Notice::Inject(SystemAction::Wipe { node, fault }) => renewals::begin(cx, node, fault),
            Notice::Alarm(..) => renewals::proceed(self, cx),
            Notice::Inject(SystemAction::AdminRequest { fault, to, order }) => {
                admin_requests::give(self, cx, (fault, to, order))
            }
            Notice::Answered(_, &Reply::Order { fault, has_begun }) => {
                cx.tried(fault, has_begun);
                cx.judge.sight.marks.hit_if(!has_begun, Mark::OrderRefused);
            }
            _ => {}
        }
    }

    fn agrees(&mut self, cx: &mut Context<'_, Self>, proposal: Proposal<'_>) -> bool {
        match proposal {
            Proposal::StopClients => {
                unserved(cx).is_none()
                    || cx.clients.iter().all(crate::run::clients::Client::is_finished)
            }
            Proposal::End { .. } => self.rules.eventually.is_empty() || eventually::hold(self, cx),
            _ => true,
        }
    }

    fn voters(&self, cx: &Context<'_, Self>) -> Vec<Configuration> {
        (1..=cx.plan.nodes).map(|node| cx.judge.raft.node(node).members.configuration()).collect()
    }

    fn progress(&self, cx: &Context<'_, Self>) -> u64 {
        if self.claims.is_raft {
            cx.judge.raft.commit
        } else {
            cx.clients.totals().completed - cx.clients.totals().reads
        }
    }

    fn standing(&mut self, cx: &mut Context<'_, Self>) -> Standing {
        let is_raft = self.claims.is_raft;
        if is_raft {
            demands::direct_clients(cx);
        }

        if is_raft && cx.now_ns() >= cx.healing().quiet_at_ns {
            // A membership change may have left the quorum to nodes that stay down.
            cx.quorum_or_end(self);
            // An engine that waits for its disk may lose its leader at each slow operation.
            cx.end_slow_operations();
            demands::retire_former_members(cx);
        }

        let bound_ns =
            cx.plan.settle_election_timeouts.saturating_mul(cx.plan.engine.election_timeout.high.0);
        let (unmet, missing) =
            is_raft.then(|| demands::missing(cx)).flatten().or_else(|| missing_answer(cx)).unzip();
        let violation = |what| {
            Violation::new(
                Property::Liveness,
                format!("{} after the faults have ended, {what}", Nanos(bound_ns)),
            )
        };
        Standing {
            verdict: missing.map(violation).map_or(Ok(()), Err),
            unmet: unmet.flatten(),
            is_overdue: cx.now_ns() - cx.healing().at_ns >= bound_ns
                && !(is_raft && demands::is_catching_up(cx, bound_ns)),
        }
    }
}

type Look<'a> = dyn FnMut(&[(u64, &dyn Running)]) + 'a;

/// Lends all running nodes whose numbers are chosen, each with its id.
pub(super) fn with_nodes(
    cx: &Context<'_, OwnProtocol>,
    is_chosen: &dyn Fn(u64) -> bool,
    look: &mut Look<'_>,
) {
    collect_nodes(cx, is_chosen, 1, Vec::with_capacity(8), look);
}

/// An arena lends one node at a time, so this collects them from the number `next` on by recursion.
fn collect_nodes(
    cx: &Context<'_, OwnProtocol>,
    is_chosen: &dyn Fn(u64) -> bool,
    next: u64,
    mut before: Vec<(u64, &dyn Running)>,
    look: &mut Look<'_>,
) {
    if next > cx.plan.nodes {
        return look(&before);
    }
    let with_it = |host: &Host| {
        let (node, mut all) =
            (host.node().filter(|_| is_chosen(next))?, std::mem::take(&mut before));
        all.push((host.id(), node));
        collect_nodes(cx, is_chosen, next + 1, all, look);
        Some(())
    };
    if cx.with_process(NodeId(next), with_it).flatten().is_none() {
        collect_nodes(cx, is_chosen, next + 1, before, look);
    }
}

/// The first answer that the clients of a healed cluster lack, in words, with its demand if any
/// cluster has that one.
fn missing_answer(cx: &Context<'_, OwnProtocol>) -> Option<(Option<Demand>, String)> {
    if let Some(kind) = unserved(cx) {
        return Some((None, format!("no {kind} that began after the healing is answered")));
    }
    let (client, number) =
        cx.clients.iter().find_map(|client| Some((client.id(), client.unanswered()?.0 + 1)))?;
    Some((Some(Demand::Outcomes), format!("operation {number} of client {client} has no outcome")))
}

/// The kind of operation, if any, that clients have tried since the healing without a single
/// answer.
fn unserved(cx: &Context<'_, OwnProtocol>) -> Option<&'static str> {
    let is_late = |at_ns: Option<u64>| at_ns > Some(cx.healing().at_ns);
    let is_served = |is_read| {
        cx.clients
            .iter()
            .map(|client| client.caller())
            .any(|client| is_late(if is_read { client.read_ns } else { client.wrote_ns }))
    };

    // A refusal is no answer, or a protocol that refuses everything would pass.
    let was_tried = |is_read| {
        let mut failed = cx
            .clients
            .history()
            .iter()
            .filter(|operation| !matches!(operation.outcome, Outcome::Ok(_)));
        failed.any(|operation| {
            is_late(Some(operation.invoked_at))
                && matches!(operation.input, Input::Get { .. }) == is_read
        })
    };

    [(false, "write"), (true, "read")]
        .into_iter()
        .find(|(is_read, _)| !is_served(*is_read) && was_tried(*is_read))
        .map(|(_, kind)| kind)
}

/// Removes the conditions of links and clocks that a protocol cannot meet. Returns the names of
/// those that the plan had.
fn leave_out_conditions(plan: &mut Plan, cannot: &[Capability]) -> Vec<&'static str> {
    let mut ignored = Vec::new();
    let mut leaves_out = |capability: Capability, is_used: bool| {
        let is_left_out = is_used && cannot.contains(&capability);
        ignored.extend(is_left_out.then_some(capability.name()));
        is_left_out
    };
    let weather = [Capability::Loss, Capability::Duplication, Capability::Reordering];
    let network = &mut plan.network;
    for (capability, ppm) in weather.into_iter().zip([
        &mut network.loss_ppm,
        &mut network.duplicate_ppm,
        &mut network.reorder_ppm,
    ]) {
        if leaves_out(capability, *ppm > 0) {
            *ppm = 0;
        }
    }

    // A fault that asks for nothing else is counted when it would begin.
    for fault in plan
        .faults
        .iter_mut()
        .filter(|fault| fault.what.asks_for().iter().any(|asked| !cannot.contains(asked)))
    {
        if let What::Link { loss_ppm, duplicate_ppm, reorder_ppm, .. } = &mut fault.what {
            for (capability, ppm) in weather.into_iter().zip([loss_ppm, duplicate_ppm, reorder_ppm])
            {
                ppm.take_if(|_| leaves_out(capability, true));
            }
        }
    }
    plan.clocks.retain(|_| !leaves_out(Capability::ClockRate, true));
    ignored
}
