//! The end of a run: the facts that must hold after the healing, the clients' history, and the outcome.
//!
//! Not here: online checks ([`Judge`](crate::run::Judge)). Read next: [`crate::campaign`], which adds outcomes up.

use std::collections::BTreeMap;

use squall_checkers::history::History;
use squall_checkers::linearizability::{self, Limits, Verdict as Linearizability};
use squall_checkers::liveness::{EndOfRun, Replica};
use squall_checkers::model::Model;
use squall_checkers::violation::{Need, Property, Verdict, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::node::{Node, duration_ns};
use squall_raft::types::{LogIndex, NodeId};

use crate::arena::{Arena, Traffic};
use crate::run::clients::log_order::{Placed, respects_real_time};
use crate::run::clients::subject::Subject;
use crate::run::clients::{ClientContext, Source};
use crate::run::phases::clique::holds_quorum;
use crate::run::phases::liveness::TENURE;
use crate::run::{Ending, Run};
use crate::scenario::{Mark, Nanos, Range};

/// Up to this many operations in flight on one key, a search may explore as many configurations as the options say.
const IN_FLIGHT: u64 = 64;

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The first property that was violated, if any.
    pub violation: Option<Box<Violation>>,
    /// The permanent faults left no core, so no progress was demanded.
    pub unavailable: bool,
    /// The trace hash: equal for equal runs, everywhere.
    pub hash: u64,
    /// The hash after every block of events, to find a first difference.
    pub blocks: Vec<u64>,
    /// Events in the trace hash.
    pub events: u64,
    /// Messages between nodes.
    pub messages: u64,
    /// Connections, frames and bytes, in an arena that has connections.
    pub traffic: Traffic,
    /// Operations with a definite outcome.
    pub operations: u64,
    /// Reads among them.
    pub reads: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// The most operations in flight at the same time.
    pub max_in_flight: u64,
    /// Virtual duration.
    pub virtual_ns: u64,
    /// How often a leader was elected.
    pub leaders: u64,
    /// Highest commit index.
    pub commits: u64,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// Faults that the atlas forbade, by kind.
    pub suppressed: BTreeMap<&'static str, u64>,
    /// Requests of the plan that the arena cannot carry out, by name, with their number.
    pub inexpressible: BTreeMap<&'static str, u64>,
    /// Marks that were reached.
    pub marks: BTreeMap<Mark, u64>,
    /// The clients' history in the subject's format, if [`Options::history`](crate::run::Options::history) asks for it.
    pub history: Option<String>,
}

/// The present state of the core, for the liveness checker.
pub(in crate::run) fn facts<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>, commit_index_at_healing: u64) -> EndOfRun {
    let faults_stay = run.faults.any_in_force() || run.arena.node_ids().any(|node| run.is_damaged(node));
    let reign_ns = run.tenure.map_or(0, |tenure| run.arena.now() - tenure.since_ns);
    let owed = run.judge.obligations.owed(|node| run.orders_that_may_wait(NodeId(node)));
    EndOfRun {
        leader: run.tenure.map(|tenure| tenure.leader),
        reign_ns: faults_stay.then_some(reign_ns),
        reign_election_timeouts: if faults_stay { TENURE } else { 0 },
        outside: run.arena.node_ids().filter(|node| !run.core.contains(node)).map(|node| node.0).collect(),
        committed_since_heal: run.commit_index() > commit_index_at_healing,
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
    if !run.judge.has_regrouped() {
        return 0;
    }
    let round_trip_ns = run.plan.network.latency.high.0.saturating_mul(2).saturating_add(run.plan.disk.fsync.high.0);
    run.backlog.saturating_mul(round_trip_ns).div_ceil(run.plan.engine.election_timeout.high.0)
}

/// The election timeouts that two nodes need, one after the other, to apply the whole log again. A restarted node does so.
fn replay_election_timeouts<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> u64 {
    let Range { low, high } = run.plan.engine.apply_time;
    if high == Nanos(0) {
        return 0;
    }
    let replay_ns: u64 = (1..=run.backlog).map(|index| duration_ns((low.0, high.0), run.plan.seed, index)).sum();
    replay_ns.saturating_mul(2).div_ceil(run.plan.engine.election_timeout.high.0)
}

/// The nodes whose replicas must be equal: the leader and the members of the core that it is linked with.
fn equal_ones<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Vec<NodeId> {
    let Some(leader) = run.tenure.map(|tenure| NodeId(tenure.leader)) else {
        return run.core.clone();
    };
    let members = run.members_of(leader);
    let is_reached = |node: &NodeId| {
        let in_core = run.core.contains(node) && members.contains(*node);
        *node == leader || in_core && run.faults.are_linked(leader.0, node.0)
    };
    // A member with a damaged disk may halt. If it takes part, it must get from the others what it has lost.
    let must_mend = |node: &NodeId| {
        let takes_part = run.judge.cluster.get(node.0).is_some_and(|view| view.running) && !run.lost.contains_key(&node.0);
        // Only a snapshot replaces a segment that a misdirected write has left with a hole, or that has lost more than payloads.
        let is_beyond_repair = run.plan.engine.refused_snapshots_ppm == 1_000_000
            && (run.judge.disks.wrote_astray(node.0) || run.is_damaged(*node) && run.has_broken_segment(*node));
        let knows_repairs = !run.judge.runs_first_release(leader.0) && !run.judge.runs_first_release(node.0);
        let can_be_served = !is_beyond_repair && knows_repairs;
        takes_part && members.contains(*node) && can_be_served && !run.faults.any_in_force()
    };
    run.arena.node_ids().filter(|node| is_reached(node) && run.is_well(*node) || must_mend(node)).collect()
}

/// A node that must be up to date, and whose log still lacks a payload. Its indexes and its state do not show that.
pub(in crate::run) fn unmended<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Verdict {
    if run.tenure.is_some_and(|tenure| run.judge.runs_first_release(tenure.leader)) {
        return Ok(()); // That release repairs nobody.
    }
    let lost = |process: &Node<S::Machine>| process.core()?.log().lost_behind(LogIndex(0));
    let found = equal_ones(run).into_iter().find_map(|node| Some((node, run.arena.with_process(node, lost)??)));
    found.map_or(Ok(()), |(node, id)| {
        Err(Violation::new(Property::Liveness, format!("node {node} has not repaired its damaged entry {id} after the healing")))
    })
}

/// A term and the leader that a quorum of its voters follows in it.
pub(in crate::run) fn agreed_leader<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Option<(u64, u64)> {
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

/// Ends the clients, adds the last marks and judges the clients' history. Also returns the time of a wrong answer.
pub(in crate::run) fn judge<S: Subject, A: Arena<Node<S::Machine>>>(mut run: Run<S, A>) -> (Outcome, Option<u64>)
where
    S::Machine: StateMachine,
{
    if let Some(marks) = run.marks_before_silence.take() {
        run.judge.marks = marks;
    }
    close(&mut run);
    let commits = run.commit_index();
    let unavailable = matches!(run.ended, Some(Ending::Unavailable));
    let violation = match run.ended.take() {
        Some(Ending::Violated(violation)) => Some(violation),
        _ => run.arena.final_violation().or_else(|| {
            let judged = run.options.checks && A::PROVIDES.contains(&Need::ClientHistory);
            let is_known = run.live.as_mut().is_some_and(|live| live.verdict() == Some(true));
            let (violation, wrong_at_ns) = (judged && !is_known).then(|| linearizability(&run))??;
            // The search at the end may stop long after the answer that is wrong.
            run.wrong_at_ns = wrong_at_ns.filter(|_| run.subject.log_judge().is_some());
            Some(violation)
        }),
    };
    let counters = run.arena.counters();
    let (history, wrong_at_ns) = (written(&run), run.wrong_at_ns);
    let outcome = Outcome {
        violation,
        unavailable,
        hash: run.arena.hash(),
        blocks: run.arena.blocks(),
        events: run.arena.events(),
        messages: counters.messages,
        traffic: run.arena.traffic(),
        operations: run.totals.completed,
        reads: run.totals.reads,
        unknown: run.totals.unknown,
        max_in_flight: run.totals.in_flight_max,
        virtual_ns: run.arena.now(),
        leaders: run.judge.marks.leaders(),
        commits,
        faults: run.faults_that_took_effect(),
        suppressed: run.judge.disks.suppressed().clone(),
        inexpressible: inexpressible(&run),
        marks: run.judge.marks.counts().clone(),
        history,
    };
    (outcome, wrong_at_ns)
}

/// Requests that the arena could not carry out, and faults that were not even tried for that reason.
fn inexpressible<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> BTreeMap<&'static str, u64> {
    let mut all = run.arena.inexpressible();
    for (kind, count) in run.faults.inexpressible() {
        *all.entry(kind).or_default() += count;
    }
    all
}

fn close<S: Subject, A: Arena<Node<S::Machine>>>(run: &mut Run<S, A>) {
    let mut actions = Vec::new();
    let mut context = ClientContext {
        now_ns: run.arena.now(),
        open: false,
        may_give_up: true,
        nodes: &run.asked,
        subject: &run.subject,
        history: &mut run.history,
        sources: run.sources.as_mut(),
        live: run.live.as_mut(),
        totals: &mut run.totals,
        wishes: &mut actions,
    };
    for client in &mut run.clients {
        client.close(&mut context);
    }
    let marks = &mut run.judge.marks;
    marks.finish();
    marks.hit_if(run.faults.has_flapped(), Mark::LinkFlapped);
    marks.hit_if(run.totals.retried > 0, Mark::ClientRetried);
    marks.hit_if(run.totals.unknown > 0, Mark::UnknownOutcome);
}

/// The operations that have a place in the log, in its order, each behind its position in the history. Reads of a state follow the
/// write that made it, in the order in which they began.
fn in_log_order<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Vec<(usize, Placed<'_, S::Model>)> {
    let mut places = Vec::new();
    let sources = run.sources.iter().flat_map(|sources| sources.iter());
    for (position, (source, operation)) in sources.zip(run.history.iter()).enumerate() {
        let place = match *source {
            Source::Command { session, sequence } => {
                run.judge.applied_at.get(&(session.0, sequence)).map(|index| (*index, false))
            }
            Source::Applied(index) => Some((index.0, false)),
            Source::Answered(index) => Some((index.0, true)),
            Source::Nowhere => None,
        };
        places.extend(place.map(|(index, is_read)| (position, Placed { index, is_read, operation })));
    }
    places.sort_by_key(|(_, placed)| (placed.index, placed.is_read, placed.operation.invoked_at));
    places
}

/// The history as text. Its witness is the order of the operations in the log.
fn written<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Option<String> {
    let operations: Vec<_> = run.options.history.then(|| run.history.iter().cloned().collect())?;
    let mut witness = vec![None; operations.len()];
    for (place, (position, _)) in (0..).zip(in_log_order(run)) {
        witness[position] = Some(place);
    }
    run.subject.write_history(&History::new(operations).ok()?, &witness)
}

/// The number of configurations that a search may explore. Each one costs a try for every operation in flight, and each
/// try costs a set of all of them.
fn affordable(search_max: u64, in_flight: u64) -> u64 {
    search_max / in_flight.pow(2).div_ceil(IN_FLIGHT.pow(2)).max(1)
}

/// The most operations that are in flight at once on one key.
fn in_flight_max<M: Model>(model: &M, history: &History<M::Input, M::Output>) -> u64 {
    let mut events = Vec::with_capacity(2 * history.operations().len());
    for operation in history.operations() {
        let key = model.partition_key(&operation.input);
        events.push((key.clone(), operation.invoked_at, false));
        events.push((key, operation.returned_at, true));
    }
    events.sort_unstable();
    let (mut now, mut most) = (0, 0);
    for (_, _, has_ended) in events {
        now = if has_ended { now - 1 } else { now + 1 };
        most = most.max(now);
    }
    most
}

/// Judges the history so far as a whole.
pub(in crate::run) fn linearizability<S: Subject, A: Arena<Node<S::Machine>>>(
    run: &Run<S, A>,
) -> Option<(Box<Violation>, Option<u64>)> {
    if let Some(judge) = run.subject.log_judge() {
        let log = Vec::from_iter(in_log_order(run).into_iter().map(|(_, placed)| placed));
        let (at, violation) = respects_real_time(&run.subject.model(), &log).and_then(|()| judge.judge(&log)).err()?;
        return Some((violation, Some(log[at].operation.returned_at)));
    }
    let history = match History::new(run.history.iter().cloned().collect()) {
        Ok(history) => history,
        Err(error) => return Some((Violation::new(Property::GaveUp, format!("the history is no history: {error}")), None)),
    };
    let model = run.subject.model();
    let limits =
        Limits { configurations: affordable(run.options.search_max, in_flight_max(&model, &history)), ..Limits::default() };
    match linearizability::check(&model, &history, limits) {
        Linearizability::Ok(_) => None,
        Linearizability::Illegal(illegal) => {
            let explanation = linearizability::explain(&model, &history, &illegal, limits);
            let violation = Violation::new(Property::Linearizability, explanation.text(&model, &history));
            Some((violation, Some(explanation.died_at)))
        }
        Linearizability::Unknown { limit, .. } => {
            let advice = "a history with fewer operations at once on each key, by fewer clients or more keys, can be judged";
            Some((Violation::new(Property::GaveUp, format!("linearizability: {limit} and no verdict; {advice}")), None))
        }
    }
}
