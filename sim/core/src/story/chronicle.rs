//! The chronicle of a run: its events in words, each with its cause, and its faults and operations
//! among them.
//!
//! It has the same form for every system. Of a long run it has only the end. Not here: the causes
//! of events that have waited ([`crate::run::record::causes`]).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use squall_checkers::printable::cut;
use squall_raft::process::{DiskOp, Label as _};

use super::losses::Issued;
use crate::disk::PowerLoss;
use crate::network::Fate;
use crate::plan::Plan;
use crate::plan::text::effect;
use crate::run::record::causes::{Because, Causes};
use crate::run::record::course::Steering;
use crate::run::record::logs::{self, Origin};
use crate::run::record::state_at::NodeState;
use crate::run::text::{Clients, about, without_padding};
use crate::runner::single::{How, Probe, taken_back};
use crate::runner::system::AnySystem;
use crate::scenario::Nanos;
use crate::system::{Cause, Described, Gist};
use crate::world::{Nodes, Observer, WorldEvent};

/// The maximum number of events of a chronicle.
const EVENTS_MAX: usize = 120_000;

/// The maximum number of characters of an event.
const TEXT_MAX: usize = 240;

/// The maximum length of a line of a node's state.
const STATE_MAX: usize = 2_000;

/// A shorter id could be a part of any other number.
const DRAWN_ID_MIN: u64 = 1_000_000;

/// A message is late after this many times the longest usual latency.
const LATE_FACTOR: u64 = 3;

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
    /// Set for a message that arrives late, and for a disk operation that a power loss undoes.
    pub is_mishap: bool,
}

impl Entry {
    fn new(at_ns: u64, node: u64, kind: Kind, text: &str) -> Self {
        let text = cut(&without_padding(text), TEXT_MAX);
        Self { number: None, at_ns, node, kind, text, cause: None, state: None, is_mishap: false }
    }
}

/// The order of the entries of one instant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// A fault or an operation comes before its events.
    Start,
    Event,
    Outcome,
    /// An operation may begin at the end of another one.
    NextStart,
    NextEvent,
}

#[doc(hidden)]
pub struct Chronicle {
    pub entries: Vec<Entry>,
    /// The number of earlier events that are left out.
    pub skipped: u64,
    /// The changes of roles and logs among those, each with its node.
    pub before: Vec<(u64, Kind)>,
    pub probe: Probe,
    /// True if the run has tested a user's code.
    pub(super) is_of_user: bool,
    pub(super) has_programs: bool,
}

impl Chronicle {
    /// Runs a plan twice. The chronicle ends with the failure, or at an earlier time. `None` if the
    /// run hangs.
    pub fn of(
        system: &dyn AnySystem,
        plan: &Arc<Plan>,
        how: How,
        until_ns: Option<u64>,
        with_states: bool,
    ) -> Option<Self> {
        let until_ns = system
            .probe(plan, how, Steering::default())?
            .failed_at_ns
            .min(until_ns.unwrap_or(u64::MAX));
        let chronicler = Chronicler {
            until_ns,
            with_states,
            clients: Clients::of(plan),
            ..Chronicler::default()
        };
        let (probe, Chronicler { events, skipped, before, .. }) = logs::keeping(false, || {
            let (probe, chronicler) =
                system.follow(plan, how, Some(Steering::default()), chronicler.into()).ok()??;
            let mut chronicler: Chronicler = taken_back(chronicler);
            chronicler.add_logs();
            Some((probe, chronicler))
        })?;

        let from_ns = events.front().filter(|_| skipped > 0).map_or(0, |(entry, _)| entry.at_ns);
        let operations = &probe.course.operations;
        let answered = operations
            .iter()
            .filter(|called| called.outcome.is_some() && called.at_ns < called.ends_ns);
        let ends = BTreeSet::from_iter(answered.map(|called| called.ends_ns));
        let mut all = ranked(events, &ends);
        let mut add = |rank, at_ns, node, kind, text: String| {
            all.extend(
                (from_ns..=until_ns)
                    .contains(&at_ns)
                    .then(|| (rank, Entry::new(at_ns, node, kind, &text), None)),
            );
        };

        for struck in &probe.course.faults {
            let (fault, node) = (&plan.faults[struck.fault], struck.nodes[0]);
            let nodes =
                Vec::from_iter(struck.nodes.iter().map(|node| format!("n{node}"))).join(", ");
            add(
                Rank::Start,
                struck.at_ns,
                node,
                Kind::Fault,
                format!("FAULT {} hits {nodes}: {}", fault.id, effect(&fault.what)),
            );

            if struck.ends_ns > struck.at_ns {
                add(
                    Rank::Start,
                    struck.ends_ns,
                    node,
                    Kind::Fault,
                    format!("FAULT {} ends", fault.id),
                );
            }
        }

        for called in operations {
            let is_next = ends.contains(&called.at_ns)
                && (called.at_ns < called.ends_ns || called.outcome.is_none());
            let rank = if is_next { Rank::NextStart } else { Rank::Start };
            add(
                rank,
                called.at_ns,
                0,
                Kind::Operation,
                format!("c{} begins {}", called.client, called.question),
            );

            if let Some(outcome) = &called.outcome {
                add(
                    Rank::Outcome,
                    called.ends_ns,
                    0,
                    Kind::Operation,
                    format!("c{} is done: {outcome}", called.client),
                );
            }
        }

        if probe.cause.as_ref().is_some_and(Cause::is_in_history) {
            // The chronicle ends with the wrong answer.
            all.retain(|(rank, entry, _)| *rank <= Rank::Outcome || entry.at_ns < until_ns);
        }
        all.sort_by_key(|(rank, entry, _)| (entry.at_ns, *rank));

        let places = BTreeMap::from_iter(
            all.iter().enumerate().filter_map(|(at, (_, entry, _))| Some((entry.number?, at))),
        );
        let linked = |(at, (rank, entry, cause)): (usize, (Rank, Entry, Option<u64>))| {
            let cause = if rank == Rank::Outcome {
                at.checked_sub(1)
            } else {
                cause.and_then(|number| places.get(&number).copied())
            };
            Entry { cause, ..entry }
        };

        let mut entries = Vec::from_iter(all.into_iter().enumerate().map(linked));
        if system.has_programs() {
            entries.iter_mut().for_each(|entry| name_clients(&mut entry.text, plan.nodes + 1));
        }
        mark_late_messages(&mut entries, LATE_FACTOR * plan.network.latency.high.0);
        Some(Self {
            entries,
            skipped,
            before,
            probe,
            is_of_user: system.is_of_user(),
            has_programs: system.has_programs(),
        })
    }
}

/// The node after the last one only hosts the clients of programs, so it needs no name.
fn name_clients(text: &mut String, host: u64) {
    let mut words = Vec::from_iter(text.splitn(4, ' '));
    let host = format!("n{host}");
    match words[..] {
        [node, "client", number, rest] if node == host => {
            return *text = format!("c{number} {rest}");
        }
        [node, "<-" | "->", ..] if node == host => words[0] = "a client",
        [_, "<-" | "->", node, ..] if node == host => words[2] = "a client",
        _ => return,
    }
    *text = words.join(" ");
}

/// Ranks the events. At one of the `ends` of operations, a request begins the next operation.
fn ranked(
    events: VecDeque<(Entry, Option<u64>)>,
    ends: &BTreeSet<u64>,
) -> Vec<(Rank, Entry, Option<u64>)> {
    let mut next_ns = None;
    let rank = |(entry, cause): (Entry, Option<u64>)| {
        if entry.kind == Kind::Client && cause.is_none() && ends.contains(&entry.at_ns) {
            next_ns = Some(entry.at_ns);
        }
        (if next_ns == Some(entry.at_ns) { Rank::NextEvent } else { Rank::Event }, entry, cause)
    };
    events.into_iter().map(rank).collect()
}

fn mark_late_messages(entries: &mut [Entry], usual_ns: u64) {
    for at in 0..entries.len() {
        let Entry { kind: Kind::Received { .. }, cause: Some(sent), at_ns, .. } = entries[at]
        else {
            continue;
        };
        let took_ns = at_ns - entries[sent].at_ns;
        if took_ns > usual_ns {
            entries[at].text += &format!(" (sent {} ago)", Nanos(took_ns));
            entries[at].is_mishap = true;
        }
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
    /// By node: the changes that a power loss may undo.
    issued: BTreeMap<u64, Issued>,
    states: BTreeMap<u64, String>,
    /// By the drawn id of a member: its last machine.
    machines: BTreeMap<u64, u64>,
    /// The entries of the present step.
    in_step: usize,
}

impl Chronicler {
    /// Marks the disk operations that a power loss has undone. Returns words that name their files.
    fn mark_lost(&mut self, node: u64, loss: &PowerLoss) -> String {
        let lost = self.issued.remove(&node).unwrap_or_default().lost(loss);
        let is_lost = |entry: &Entry| lost.iter().any(|(event, _)| entry.number == Some(*event));
        for (entry, _) in
            self.events.iter_mut().rev().filter(|(entry, _)| is_lost(entry)).take(lost.len())
        {
            entry.text += " (never durable)";
            entry.is_mishap = true;
        }
        let files = Vec::from_iter(lost.iter().map(|(_, file)| file.to_string())).join(", ");
        if files.is_empty() { files } else { format!("; this hits {files}") }
    }

    /// Calls each member by its machine, so that a node has one name.
    fn with_machines(&self, text: String) -> String {
        self.machines
            .iter()
            .fold(text, |text, (id, machine)| text.replace(&id.to_string(), &machine.to_string()))
    }

    fn add_logs(&mut self) {
        for (Origin { node, at_ns }, line) in
            logs::take().into_iter().filter(|(origin, _)| origin.at_ns <= self.until_ns)
        {
            let entry = Entry::new(at_ns, node, Kind::Observed(Gist::Printed), &line);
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
                text = format!(
                    "n{to} <- n{from} {}{}",
                    P::message(message),
                    if copy { " (second copy)" } else { "" }
                );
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
            WorldEvent::Replied { .. } | WorldEvent::RepliedToNobody { .. } => {
                (Kind::Client, input)
            }
            WorldEvent::RequestDropped { sent, .. }
            | WorldEvent::ReplyDelivered { sent, .. }
            | WorldEvent::ReplyDropped { sent, .. } => (Kind::Client, Some(sent)),
            WorldEvent::DiskStarted { op, what, .. } => {
                self.issued.entry(node).or_default().began(number, what);
                if let DiskOp::Write { bytes, .. } | DiskOp::WriteSync { bytes, .. } = what {
                    text.extend(super::excerpt(bytes).map(|content| format!(": {content}")));
                }
                self.disk_ops.insert((node, op.seq), number);
                (Kind::Disk, input)
            }
            WorldEvent::DiskDone { op, .. } => {
                (Kind::DiskDone, self.disk_ops.remove(&(node, op.seq)))
            }
            WorldEvent::Observed { observation, .. } => {
                (Kind::Observed(P::gist(observation)), input)
            }
            WorldEvent::Booted { boot, .. } => {
                self.issued.entry(node).or_default().booted(boot.number.0);
                (Kind::Started, None)
            }
            WorldEvent::Halted { .. } => (Kind::Stopped, input),
            WorldEvent::Killed { .. } => (Kind::Stopped, None),
            WorldEvent::PowerLost { loss, .. } => {
                text += &self.mark_lost(node, loss);
                (Kind::Stopped, None)
            }
            WorldEvent::DiskTouched { .. } | WorldEvent::DiskFaulted { .. } => (Kind::Fault, None),
            _ => (Kind::Condition, None),
        };

        match event {
            WorldEvent::Observed { observation, .. } if P::member(observation).is_some() => {
                self.machines.extend(
                    P::member(observation).filter(|id| id.0 >= DRAWN_ID_MIN).map(|id| (id.0, node)),
                );
            }
            _ => text = self.with_machines(text),
        }

        if let (Kind::Received { .. } | Kind::Dropped, Some(receiver)) = (kind, other) {
            node = receiver;
        }
        if matches!(
            kind,
            Kind::Received { .. } | Kind::Timer | Kind::Asked | Kind::DiskDone | Kind::Started
        ) {
            self.inputs.insert(node, number);
        }

        self.events.push_back((
            Entry { number: Some(number), ..Entry::new(at_ns, node, kind, &text) },
            cause,
        ));
        self.in_step += 1;
        if self.events.len() > EVENTS_MAX
            && let Some((Entry { node, kind, .. }, _)) = self.events.pop_front()
        {
            self.skipped += 1;
            let lasts = matches!(
                kind,
                Kind::Observed(gist) if !matches!(
                    gist,
                    Gist::Rare | Gist::Printed | Gist::Routine | Gist::Committed(_) |
                        Gist::Applied(_)
                )
            );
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
            let Some((last, _)) =
                self.events.iter_mut().rev().take(count).find(|(entry, _)| entry.node == node)
            else {
                return;
            };
            let lines = NodeState {
                node,
                status: look.status,
                view: look.process.and_then(|process| process.view(None)),
            }
            .lines();
            let state = Vec::from_iter(lines.iter().map(|line| cut(line, STATE_MAX))).join("\n");
            last.state =
                (self.states.insert(node, state.clone()).as_ref() != Some(&state)).then_some(state);
        });
    }
}
