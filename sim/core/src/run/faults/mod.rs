//! Turns planned faults into actions on the arena: when they begin, which nodes they hit, how they
//! end.
//!
//! This module only decides: times and events come in, [`Action`]s go out. Faults may overlap. A
//! node is up again when the last fault that holds it down has ended. Conditions are computed from
//! the baseline and all faults in force.
//!
//! Not here: resolving targets (`targets`), carrying out
//! actions ([`crate::run::Run`]). Read next: `waiting`, `holds`.

pub mod actions;
mod conditions;
mod disks;
mod holds;
mod kinds;
mod links;
mod operators;
mod processes;
mod targets;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::holds::{Holds, Of};
use self::links::Chosen;
use self::waiting::Waiting;
use crate::entropy::{Entropy, Owner, Stream};
#[doc(inline)]
pub use crate::fault_model::atlas;
use crate::plan::{Ends, Fault, Network, When};
use crate::run::cluster::Cluster;
use crate::run::faults::actions::{Action, Alarm, AlarmKind, Outputs, Slip};
use crate::run::faults::targets::{Links, settle};
use crate::run::record::course::Struck;
use crate::scenario::{Capability, Event, Family, Nanos, Range};
pub use crate::systems::engine::operator::rot;

/// The faults of a plan during a run.
#[derive(Clone, Debug)]
pub struct Faults {
    plan: Arc<Vec<Fault>>,
    entropy: Entropy,
    calm: Calm,
    phase_ends_ns: u64,
    waiting: Waiting,
    active: BTreeMap<u32, Active>,
    holds: Holds,
    down: BTreeMap<u64, u32>,
    /// The faults that pause the present process of each node.
    paused: BTreeMap<u64, BTreeSet<u32>>,
    took_effect: BTreeMap<&'static str, u64>,
    /// Capabilities that the arena or the system lacks.
    cannot: Vec<Capability>,
    inexpressible: BTreeMap<&'static str, u64>,
    flapped: BTreeSet<u32>,
    /// The node at which the trigger of a fault fired.
    met: BTreeMap<u32, u64>,
    /// Nodes that faults have given a name.
    names: BTreeMap<String, u64>,
    /// The faults that have begun, in that order.
    #[doc(hidden)]
    pub struck: Vec<Struck>,
    /// True after [`Self::reseed`].
    is_branch: bool,
}

/// The baseline: conditions that hold while no fault is in force.
#[derive(Clone, Debug)]
pub struct Calm {
    /// Conditions of links.
    pub network: Network,
    /// Duration of syncs.
    pub fsync: Range<Nanos>,
    /// Rates of clocks that are not true, by node.
    pub rates_ppm: BTreeMap<u64, u32>,
}

#[derive(Clone, Debug)]
struct Active {
    hit: Hit,
    stream: Stream,
}

/// The lasting effect of a fault, with the nodes or links that it hit.
#[derive(Clone, Debug)]
enum Hit {
    Down(Vec<u64>),
    /// Clones run in place of these machines.
    Cloned(Vec<u64>),
    /// These machines run with other folders.
    Displaced(Vec<u64>),
    Paused(Vec<u64>),
    /// Paused, with a clock that stands still.
    Suspended(Vec<u64>),
    /// Paused again and again.
    Slowed {
        nodes: Vec<u64>,
        spans: Spans,
        stopped: bool,
    },
    Links(Links),
    Flapping {
        links: Links,
        spans: Spans,
        cut: bool,
        turns: u32,
    },
    Weather(Links, Weather),
    /// Messages of some kinds have other conditions.
    Messages(Links, Chosen),
    /// Links pass this many bytes per second.
    Bandwidth(Links, u64),
    /// Links change the bytes of this many messages per million.
    Garbled(Links, u32),
    /// Syncs take this long.
    Syncs(Vec<u64>, Range<Nanos>),
    /// No disk operation completes.
    Stalled(Vec<u64>),
    /// Another disk fault.
    Storage(Vec<u64>),
    ClockRate(Vec<u64>, u32),
    Nothing,
}

/// How long a flapping cut lasts, and how long the links work in between. For a slow process: the
/// pauses, and the time between them.
#[derive(Clone, Copy, Debug)]
struct Spans {
    down: Range<Nanos>,
    up: Range<Nanos>,
}

/// The link conditions that a fault changes.
#[derive(Clone, Copy, Debug)]
struct Weather {
    latency: Option<Range<Nanos>>,
    loss_ppm: Option<u32>,
    duplicate_ppm: Option<u32>,
    reorder_ppm: Option<u32>,
}

impl Faults {
    /// Faults before the first event. Sets the alarms of faults with a fixed time.
    #[must_use]
    pub fn new(
        plan: Arc<Vec<Fault>>,
        entropy: Entropy,
        calm: Calm,
        phase_ends_ns: u64,
        outputs: &mut Outputs,
    ) -> Self {
        for (fault, i) in plan.iter().zip(0..) {
            if let When::At(at) = fault.when {
                outputs.alarms.push(Alarm { at_ns: at.0, what: AlarmKind::Begin(i) });
            }
        }
        Self {
            waiting: Waiting::new(&plan),
            plan,
            entropy,
            calm,
            phase_ends_ns,
            active: BTreeMap::new(),
            holds: Holds::default(),
            down: BTreeMap::new(),
            paused: BTreeMap::new(),
            took_effect: BTreeMap::new(),
            cannot: Vec::new(),
            inexpressible: BTreeMap::new(),
            flapped: BTreeSet::new(),
            met: BTreeMap::new(),
            names: BTreeMap::new(),
            struck: Vec::new(),
            is_branch: false,
        }
    }

    /// Adapts the faults to an arena that lacks some capabilities. A fault that consists only of
    /// these is counted, and not injected.
    #[must_use]
    pub fn without(mut self, cannot: &[Capability]) -> Self {
        self.cannot.extend(cannot);
        if cannot.contains(&Capability::DiskOps) {
            // The trigger itself is impossible, whatever the fault would do.
            let never =
                self.plan.iter().filter(|fault| matches!(fault.when, When::DiskOp { .. })).count()
                    as u64;
            if never > 0 {
                self.inexpressible.insert(Capability::DiskOps.name(), never);
            }
        }
        self
    }

    /// Leaves the future to chance: each fault that has not begun happens with even odds, and draws
    /// its targets anew.
    pub(crate) fn reseed(&mut self, entropy: Entropy) {
        (self.entropy, self.is_branch) = (entropy, true);
    }

    /// Counts settings that have no effect in the arena.
    pub(crate) fn ignores(&mut self, settings: Vec<&'static str>) {
        self.inexpressible.extend(settings.into_iter().map(|name| (name, 1)));
    }

    /// The number of faults of each kind that the arena cannot express.
    #[must_use]
    pub const fn inexpressible(&self) -> &BTreeMap<&'static str, u64> {
        &self.inexpressible
    }

    /// The number of faults of each kind that took effect. Admin requests are missing, because
    /// their answers decide.
    #[must_use]
    pub const fn took_effect(&self) -> &BTreeMap<&'static str, u64> {
        &self.took_effect
    }

    /// True if one fault has cut and restored its links at least twice.
    #[must_use]
    pub fn has_flapped(&self) -> bool {
        !self.flapped.is_empty()
    }

    /// True if any fault waits for events.
    #[must_use]
    pub fn waits_for_events(&self) -> bool {
        self.waiting.has_events()
    }

    /// Handles an event at a node: sets the alarms of faults that waited for it.
    pub fn on_event(
        &mut self,
        now_ns: u64,
        event: Event,
        node: u64,
        cluster: &Cluster,
        outputs: &mut Outputs,
    ) {
        self.on_named_event(now_ns, (event, ""), node, cluster, outputs);
    }

    /// Like [`Self::on_event`], with the name that `Target::With` asks for.
    pub(crate) fn on_named_event(
        &mut self,
        now_ns: u64,
        event: (Event, &str),
        node: u64,
        cluster: &Cluster,
        outputs: &mut Outputs,
    ) {
        for i in self.waiting.take_due(now_ns, event, node, cluster) {
            let Some(When::On { plus, .. }) = self.plan.get(i as usize).map(|fault| &fault.when)
            else {
                continue;
            };
            self.met.insert(i, node);
            outputs
                .alarms
                .push(Alarm { at_ns: now_ns.saturating_add(plus.0), what: AlarmKind::Begin(i) });
        }
    }

    /// The number of the next disk operation after `done` that any fault waits for. Operations are
    /// counted per boot.
    #[must_use]
    pub fn next_disk_op(&self, done: u64) -> Option<u64> {
        self.waiting.next_disk_op(done)
    }

    /// Handles a disk operation that is about to complete: faults that waited for it begin now.
    pub fn on_disk_op(
        &mut self,
        now_ns: u64,
        node: u64,
        count: u64,
        cluster: &Cluster,
        outputs: &mut Outputs,
    ) {
        let plan = Arc::clone(&self.plan);
        for i in self.waiting.for_disk_op(count) {
            let Some(When::DiskOp { who, nth: _, after, executed }) =
                plan.get(i as usize).map(|fault| &fault.when)
            else {
                continue;
            };
            if self.holds_down(node) {
                // An earlier fault has ended the process. The others wait for this operation of the
                // next boot.
                break;
            }
            if now_ns < after.0 || !cluster.fits(who, node) {
                continue;
            }
            self.waiting.met_disk_op(count, i);
            self.met.insert(i, node);
            outputs.actions.extend(executed.map(|executed| Action::DecideCrash { node, executed }));
            self.begin(now_ns, i, cluster, outputs);
        }
    }

    /// Handles an alarm.
    pub fn on_alarm(
        &mut self,
        now_ns: u64,
        what: AlarmKind,
        cluster: &Cluster,
        outputs: &mut Outputs,
    ) {
        match what {
            AlarmKind::Begin(i) => {
                let first = self.waiting.first_at_time_of(&self.plan, i);
                self.begin(now_ns, first, cluster, outputs);
            }
            AlarmKind::End(i) => self.end(i, outputs),
            AlarmKind::Flap(i) => self.flap(now_ns, i, outputs),
        }
    }

    /// Ends the safety phase: every fault in force ends, except permanent ones, and no new fault
    /// begins.
    pub fn heal(&mut self, outputs: &mut Outputs) {
        self.phase_ends_ns = 0;
        let is_temporary =
            |i: &u32| self.plan.get(*i as usize).is_none_or(|fault| fault.ends != Ends::Never);
        let ending: Vec<u32> = self.active.keys().copied().filter(is_temporary).collect();
        for i in ending {
            self.end(i, outputs);
        }
    }

    /// Replaces the baseline.
    pub fn calm_down(&mut self, calm: Calm) {
        self.calm = calm;
    }

    /// True if any fault is in force.
    #[must_use]
    pub fn any_in_force(&self) -> bool {
        !self.active.is_empty()
    }

    /// True if a fault in force keeps a node's process down.
    #[must_use]
    pub fn holds_down(&self, node: u64) -> bool {
        self.down.contains_key(&node)
    }

    /// True if a fault in force may damage a node's disk for ever.
    #[must_use]
    pub fn may_damage(&self, node: u64) -> bool {
        self.holds.any(Of::Promises(node))
    }

    /// Notes that the atlas lets a fault damage a node's disk until that fault ends.
    pub(crate) fn lets_damage(&mut self, i: u32, node: u64) {
        self.holds.add(i, Of::Promises(node));
    }

    /// The links that a fault in force cuts.
    pub(crate) fn cut_by(&self, i: u32) -> &[(u64, u64)] {
        match self.active.get(&i).map(|active| &active.hit) {
            Some(Hit::Links(links) | Hit::Flapping { links, .. }) => links,
            _ => &[],
        }
    }

    /// True if no fault in force stops a node or disturbs its disk.
    #[must_use]
    pub fn is_well(&self, node: u64) -> bool {
        !self.holds.any(Of::Health(node))
    }

    /// True if no cut in force is between two nodes, in either direction. A flapping cut counts as
    /// a cut all the time.
    #[must_use]
    pub fn are_linked(&self, one: u64, other: u64) -> bool {
        !self.holds.any(Of::contact(one, other))
    }

    /// True if a cut in force that does not flap drops all messages from one node to another.
    #[doc(hidden)]
    pub fn is_cut_for_good(&self, from: u64, to: u64) -> bool {
        self.active
            .values()
            .any(|active| matches!(&active.hit, Hit::Links(links) if links.contains(&(from, to))))
    }

    fn begin(&mut self, now_ns: u64, i: u32, cluster: &Cluster, outputs: &mut Outputs) {
        let plan = Arc::clone(&self.plan);
        let Some(fault) = plan.get(i as usize).filter(|_| now_ns < self.phase_ends_ns) else {
            return;
        };

        let ends_ns = match fault.ends {
            Ends::WithPhase => self.phase_ends_ns,
            Ends::After(span) => now_ns.saturating_add(span.0).min(self.phase_ends_ns),
            Ends::At(at) => at.0.min(self.phase_ends_ns),
            Ends::Never => u64::MAX,
        };
        if ends_ns <= now_ns && !fault.what.is_instant() {
            return;
        }

        let is_inexpressible = fault.what.asks_for().iter().all(|it| self.cannot.contains(it));
        if is_inexpressible {
            *self.inexpressible.entry(fault.what.kind()).or_default() += 1;
            return;
        }

        // Each fault has its own stream. Otherwise the shrinker could not remove a fault without
        // changing the targets of all later ones.
        let mut stream = self.entropy.stream(Owner::Target, fault.key());
        if self.is_branch && stream.below(2) == 0 {
            return;
        }

        let met = self.met.get(&i).copied();
        let mut what = met.map_or_else(|| fault.what.clone(), |node| fault.what.met(node));
        what.replace_whole_targets(|who| settle(who, &mut self.names, cluster, &mut stream));
        let (hit, nodes) = self.hit_targets((i, fault), &what, cluster, &mut stream, outputs);
        if nodes.is_empty() {
            return;
        }

        if fault.what.family() != Family::Operator {
            *self.took_effect.entry(fault.what.kind()).or_default() += 1;
        }
        let ends_ns = if fault.what.is_instant() { now_ns } else { ends_ns };
        let leader = cluster.leader();
        self.struck.push(Struck {
            fault: i as usize,
            at_ns: now_ns,
            ends_ns,
            nodes: nodes.clone(),
            leader,
            met,
        });

        outputs.began.push((i, nodes));
        if let Hit::Flapping { spans, .. } | Hit::Slowed { spans, .. } = &hit {
            let turn_ns = stream.between(spans.down.low.0, spans.down.high.0);
            outputs
                .alarms
                .push(Alarm { at_ns: now_ns.saturating_add(turn_ns), what: AlarmKind::Flap(i) });
        }

        let changed = hit.clone();
        self.holds.begin(i, &hit);
        self.active.insert(i, Active { hit, stream });
        self.recompute(&changed, outputs);
        if !fault.what.is_instant() && fault.ends != Ends::Never {
            outputs.alarms.push(Alarm { at_ns: ends_ns, what: AlarmKind::End(i) });
        }
    }

    fn end(&mut self, i: u32, outputs: &mut Outputs) {
        let Some(Active { hit, .. }) = self.active.remove(&i) else {
            return;
        };
        self.holds.end(i, &hit);
        match &hit {
            Hit::Down(nodes) => self.let_start(nodes, outputs),
            Hit::Displaced(nodes) => {
                outputs.actions.push(Action::Life { fault: i, nodes: nodes.clone(), begins: false })
            }
            Hit::Cloned(nodes) => self.swap(i, nodes, &Slip::Original, outputs),
            Hit::Paused(nodes) | Hit::Slowed { nodes, stopped: true, .. } => {
                self.resume(i, nodes, outputs)
            }
            Hit::Suspended(nodes) => {
                self.recompute(&hit, outputs);
                self.resume(i, nodes, outputs);
            }
            Hit::Links(links) | Hit::Flapping { links, cut: true, .. } => heal(links, outputs),
            Hit::Storage(nodes) => {
                outputs
                    .actions
                    .extend(nodes.iter().map(|node| Action::Relieve { node: *node, fault: i }));
            }
            Hit::Weather(..)
            | Hit::Messages(..)
            | Hit::Bandwidth(..)
            | Hit::Garbled(..)
            | Hit::Syncs(..)
            | Hit::Stalled(_)
            | Hit::ClockRate(..) => self.recompute(&hit, outputs),
            Hit::Flapping { cut: false, .. }
            | Hit::Slowed { stopped: false, .. }
            | Hit::Nothing => {}
        }
    }

    fn toggle_pause(&mut self, now_ns: u64, i: u32, outputs: &mut Outputs) {
        let Some(Active { hit: Hit::Slowed { nodes, spans, stopped }, stream }) =
            self.active.get_mut(&i)
        else {
            return;
        };

        *stopped = !*stopped;
        let lasts = if *stopped { spans.down } else { spans.up };
        let turn_ns = stream.between(lasts.low.0, lasts.high.0);
        let (nodes, stops) = (nodes.clone(), *stopped);
        if stops {
            self.pause(i, &nodes, outputs);
        } else {
            self.resume(i, &nodes, outputs);
        }
        outputs
            .alarms
            .push(Alarm { at_ns: now_ns.saturating_add(turn_ns.max(1)), what: AlarmKind::Flap(i) });
    }

    fn flap(&mut self, now_ns: u64, i: u32, outputs: &mut Outputs) {
        self.toggle_pause(now_ns, i, outputs);
        let Some(Active { hit: Hit::Flapping { links, spans, cut, turns }, stream }) =
            self.active.get_mut(&i)
        else {
            return;
        };

        *cut = !*cut;
        *turns += 1;
        // The links begin cut, so the third turn restores them for the second time.
        if *turns >= 3 {
            self.flapped.insert(i);
        }

        let lasts = if *cut { spans.down } else { spans.up };
        if *cut {
            outputs.actions.extend(links.iter().map(|&(from, to)| Action::Cut { from, to }));
        } else {
            heal(links, outputs);
        }

        let turn_ns = stream.between(lasts.low.0, lasts.high.0);
        outputs
            .alarms
            .push(Alarm { at_ns: now_ns.saturating_add(turn_ns.max(1)), what: AlarmKind::Flap(i) });
    }
}

fn heal(links: &[(u64, u64)], outputs: &mut Outputs) {
    outputs.actions.extend(links.iter().map(|&(from, to)| Action::Mend { from, to }));
}

#[cfg(test)]
mod tests;
