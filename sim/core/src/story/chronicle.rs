//! The chronicle of a run: its events in words, each with its cause, and its faults and operations among them.
//!
//! It has the same form for every system. Of a long run it has only the end. Not here: the causes of events that have waited
//! ([`crate::run::record::causes`]).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use squall_checkers::printable::cut;
use squall_raft::process::Label as _;

use crate::network::Fate;
use crate::plan::Plan;
use crate::plan::text::effect;
use crate::run::record::causes::{Because, Causes};
use crate::run::record::course::Steering;
use crate::run::record::logs::{self, Origin};
use crate::run::record::state_at::NodeState;
use crate::run::text::{Clients, about};
use crate::runner::single::{How, Probe, taken_back};
use crate::runner::system::AnySystem;
use crate::system::{Described, Gist};
use crate::world::{Nodes, Observer, WorldEvent};

/// The most events of a chronicle.
const EVENTS_MAX: usize = 120_000;

/// The most characters of an event.
const TEXT_MAX: usize = 240;

/// The same for a line of a state.
const STATE_MAX: usize = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Kind {
    Sent {
        to: u64,
        kind: &'static str,
        fate: Fate,
    },
    Received {
        is_copy: bool,
    },
    Dropped,
    Timer,
    /// A node takes a request.
    Asked,
    /// Any other step of a request or an answer.
    Client,
    Disk,
    DiskDone,
    Observed(Gist),
    Started,
    Stopped,
    /// A fault of the plan begins or ends, or a disk goes wrong.
    Fault,
    /// Any other change of links, disks, clocks or processes.
    Condition,
    /// An operation of a client begins or ends.
    Operation,
}

#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Entry {
    /// Its number in the trace. Faults, operations and log lines have none.
    pub number: Option<u64>,
    pub at_ns: u64,
    /// 0 if it belongs to no node.
    pub node: u64,
    pub kind: Kind,
    pub text: String,
    /// The place of the entry that has caused it.
    pub cause: Option<usize>,
    /// The state of its node after it, if that has changed.
    pub state: Option<String>,
}

#[doc(hidden)]
pub struct Chronicle {
    pub entries: Vec<Entry>,
    /// The number of earlier events that are left out.
    pub skipped: u64,
    /// The changes of roles and logs among those, each with its node.
    pub before: Vec<(u64, Kind)>,
    pub probe: Probe,
}

impl Chronicle {
    /// Runs a plan twice. The chronicle ends with the failure, or at an earlier time. `None` if the run hangs.
    pub fn of(system: &dyn AnySystem, plan: &Arc<Plan>, how: How, until_ns: Option<u64>, with_states: bool) -> Option<Self> {
        let until_ns = system.probe(plan, how, Steering::default())?.failed_at_ns.min(until_ns.unwrap_or(u64::MAX));
        let chronicler = Chronicler { until_ns, with_states, clients: Clients::of(plan), ..Chronicler::default() };
        let (probe, Chronicler { events, skipped, before, .. }) = logs::keeping(false, || {
            let (probe, chronicler) = system.follow(plan, how, Some(Steering::default()), chronicler.into()).ok()??;
            let mut chronicler: Chronicler = taken_back(chronicler);
            chronicler.add_logs();
            Some((probe, chronicler))
        })?;
        let from_ns = events.front().filter(|_| skipped > 0).map_or(0, |(entry, _)| entry.at_ns);
        // The rank orders entries of the same instant: a fault or a question comes before its events, and an outcome behind them.
        let mut all = Vec::from_iter(events.into_iter().map(|(entry, cause)| (1, entry, cause)));
        let mut add = |rank, at_ns, node, kind, text: String| {
            let entry = Entry { number: None, at_ns, node, kind, text: cut(&text, TEXT_MAX), cause: None, state: None };
            all.extend((from_ns..=until_ns).contains(&at_ns).then_some((rank, entry, None)));
        };
        for struck in &probe.course.faults {
            let (fault, node) = (&plan.faults[struck.fault], struck.nodes[0]);
            let nodes = Vec::from_iter(struck.nodes.iter().map(|node| format!("n{node}"))).join(", ");
            add(0, struck.at_ns, node, Kind::Fault, format!("FAULT {} hits {nodes}: {}", fault.id, effect(&fault.what)));
            if struck.ends_ns > struck.at_ns {
                add(0, struck.ends_ns, node, Kind::Fault, format!("FAULT {} ends", fault.id));
            }
        }
        for called in &probe.course.operations {
            add(0, called.at_ns, 0, Kind::Operation, format!("c{} begins {}", called.client, called.question));
            if let Some(outcome) = &called.outcome {
                add(2, called.ends_ns, 0, Kind::Operation, format!("c{} is done: {outcome}", called.client));
            }
        }
        all.sort_by_key(|(rank, entry, _)| (entry.at_ns, *rank));
        let places = BTreeMap::from_iter(all.iter().enumerate().filter_map(|(at, (_, entry, _))| Some((entry.number?, at))));
        let linked = |(at, (rank, entry, cause)): (usize, (u8, Entry, Option<u64>))| {
            let cause = if rank == 2 { at.checked_sub(1) } else { cause.and_then(|number| places.get(&number).copied()) };
            Entry { cause, ..entry }
        };
        Some(Self { entries: all.into_iter().enumerate().map(linked).collect(), skipped, before, probe })
    }
}

/// The observer that writes a chronicle.
#[derive(Default)]
#[doc(hidden)]
pub struct Chronicler {
    until_ns: u64,
    pub(crate) with_states: bool,
    clients: Clients,
    causes: Causes,
    /// Each entry with the number of its cause.
    events: VecDeque<(Entry, Option<u64>)>,
    skipped: u64,
    before: Vec<(u64, Kind)>,
    /// The last input of each node.
    inputs: BTreeMap<u64, u64>,
    /// The beginnings of open disk operations, by node and operation.
    disk_ops: BTreeMap<(u64, u64), u64>,
    states: BTreeMap<u64, String>,
    /// The entries of the present step.
    in_step: usize,
}

impl Chronicler {
    fn add_logs(&mut self) {
        for (Origin { node, at_ns }, line) in logs::take().into_iter().filter(|(origin, _)| origin.at_ns <= self.until_ns) {
            let (kind, text) = (Kind::Observed(Gist::Rare), cut(&line, TEXT_MAX));
            let entry = Entry { number: None, at_ns, node, kind, text, cause: None, state: None };
            self.events.push_back((entry, self.inputs.get(&node).copied()));
        }
    }
}

impl<P: Described> Observer<P> for Chronicler {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, P>) {
        self.add_logs();
        let decision = self.causes.follow(at_ns, number, &event).map(Because::decision);
        let ([Some(mut node), other], _) = about(&event) else { return };
        if at_ns > self.until_ns {
            return;
        }
        let (input, mut text) = (self.inputs.get(&node).copied(), self.clients.words(&event));
        let (kind, cause) = match event {
            WorldEvent::Sent { to, message, fate, .. } => {
                (Kind::Sent { to: to.0, kind: message.label().kind, fate }, decision.or(input))
            }
            WorldEvent::Delivered { from, to, message, sent, copy } => {
                text = format!("n{to} <- n{from} {}{}", P::message(message), if copy { " (second copy)" } else { "" });
                (Kind::Received { is_copy: copy }, Some(sent))
            }
            WorldEvent::Dropped { sent, .. } => (Kind::Dropped, Some(sent)),
            WorldEvent::TimerFired { .. } => {
                text = format!("n{node} timer fires");
                (Kind::Timer, None)
            }
            WorldEvent::RequestDelivered { sent, request, .. } => {
                text = format!("{text}: {}", P::request(request));
                (Kind::Asked, Some(sent))
            }
            WorldEvent::Requested { .. } => (Kind::Client, None),
            WorldEvent::Replied { .. } | WorldEvent::RepliedToNobody { .. } => (Kind::Client, input),
            WorldEvent::RequestDropped { sent, .. }
            | WorldEvent::ReplyDelivered { sent, .. }
            | WorldEvent::ReplyDropped { sent, .. } => (Kind::Client, Some(sent)),
            WorldEvent::DiskStarted { op, .. } => {
                self.disk_ops.insert((node, op.seq), number);
                (Kind::Disk, input)
            }
            WorldEvent::DiskDone { op, .. } => (Kind::DiskDone, self.disk_ops.remove(&(node, op.seq))),
            WorldEvent::Observed { observation, .. } => (Kind::Observed(P::gist(observation)), input),
            WorldEvent::Booted { .. } => (Kind::Started, None),
            WorldEvent::Halted { .. } => (Kind::Stopped, input),
            WorldEvent::Killed { .. } | WorldEvent::PowerLost { .. } => (Kind::Stopped, None),
            WorldEvent::DiskTouched { .. } | WorldEvent::DiskFaulted { .. } => (Kind::Fault, None),
            _ => (Kind::Condition, None),
        };
        if let (Kind::Received { .. } | Kind::Dropped, Some(receiver)) = (kind, other) {
            node = receiver;
        }
        if matches!(kind, Kind::Received { .. } | Kind::Timer | Kind::Asked | Kind::DiskDone | Kind::Started) {
            self.inputs.insert(node, number);
        }
        let entry = Entry { number: Some(number), at_ns, node, kind, text: cut(&text, TEXT_MAX), cause: None, state: None };
        self.events.push_back((entry, cause));
        self.in_step += 1;
        if self.events.len() > EVENTS_MAX
            && let Some((Entry { node, kind, .. }, _)) = self.events.pop_front()
        {
            self.skipped += 1;
            let lasts = matches!(kind, Kind::Observed(gist) if !matches!(gist, Gist::Rare | Gist::Routine | Gist::Committed(_)));
            self.before.extend((lasts || kind == Kind::Stopped).then_some((node, kind)));
        }
    }

    fn stepped(&mut self, at_ns: u64, _: u64, nodes: &dyn Nodes<P>) {
        let count = std::mem::take(&mut self.in_step);
        if !self.with_states || at_ns > self.until_ns {
            return;
        }
        nodes.each_node(&mut |look| {
            let node = look.node.0;
            let Some((last, _)) = self.events.iter_mut().rev().take(count).find(|(entry, _)| entry.node == node) else { return };
            let lines =
                NodeState { node, status: look.status, view: look.process.and_then(|process| process.view(None)) }.lines();
            let state = Vec::from_iter(lines.iter().map(|line| cut(line, STATE_MAX))).join("\n");
            last.state = (self.states.insert(node, state.clone()).as_ref() != Some(&state)).then_some(state);
        });
    }
}
