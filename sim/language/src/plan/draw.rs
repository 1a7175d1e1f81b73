//! Draws a plan from a scenario and a seed.
//!
//! Each setting, fault and client has a random stream of its own, keyed by its name or content and
//! not by its place. Removing one therefore leaves the draws of all others unchanged. Read next:
//! `workload.rs`, the clients' part.

use std::collections::BTreeMap;

use squall_raft::hash_encoding::Sink as _;

use super::{Clock, Disk, Ends, Engine, Fault, Network, Plan, When, workload};
use crate::entropy::v1::Fold;
use crate::entropy::{Entropy, Owner, Stream};
use crate::scenario::check::PRIORITY_MAX;
use crate::scenario::engine::Pick;
use crate::scenario::fault::Fields;
use crate::scenario::range::Bound;
use crate::scenario::{
    self, Cut, Event, Family, Join, MessageKind, Nanos, Range, Scenario, Target, What, Whose,
};

impl Plan {
    /// Draws everything that a seed decides before the run.
    ///
    /// `name` is the scenario's name, for people. The scenario must be valid; [`Scenario::parse`]
    /// returns only valid ones.
    #[must_use]
    #[inline] // For the operations of the clients.
    pub fn draw(name: &str, scenario: &Scenario, seed: u64) -> Self {
        Self::draw_with(name, scenario, seed, workload::clients)
    }

    fn draw_with(
        name: &str,
        scenario: &Scenario,
        seed: u64,
        clients: fn(Sampler, &Scenario, u64) -> Vec<super::Client>,
    ) -> Self {
        let sampler = Sampler { entropy: Entropy::new(seed), swarm: scenario.swarm };
        // The names of faults are made first, because they must not depend on the drawn choices.
        let stems = stems(&scenario.faults);
        let settled;
        let scenario = if scenario.disk.choices.is_empty() {
            scenario
        } else {
            settled = scenario
                .disk
                .choices
                .settle(scenario, |set, values| sampler.named(set).below(values));
            &settled
        };

        let nodes = sampler.setting("nodes", scenario.nodes);
        let engine = scenario.engine.draw(&sampler);
        Self {
            scenario: name.to_owned(),
            seed,
            nodes,
            safety: scenario.safety,
            settle_election_timeouts: scenario.settle_election_timeouts,
            engine,
            priorities: priorities(sampler, nodes, scenario.engine.priority),
            network: network(sampler, &scenario.network),
            disk: disk(sampler, &scenario.disk),
            clocks: clocks(sampler, nodes, &scenario.clocks),
            faults: faults(sampler, scenario, &engine, nodes, stems),
            clients: clients(sampler, scenario, engine.limits.command_bytes_max),
            sometimes: scenario.sometimes.clone(),
            never: scenario.never.clone(),
            expect: scenario.expect.clone(),
        }
    }
}

/// Draws values for a scenario, uniformly or as a swarm.
#[derive(Clone, Copy)]
pub(super) struct Sampler {
    pub(super) entropy: Entropy,
    pub(super) swarm: bool,
}

impl Sampler {
    /// Draws a value from a range. A swarm picks either end as often as any value between.
    pub(super) fn pick<T: Bound>(self, stream: &mut Stream, range: Range<T>) -> T {
        if range.low == range.high {
            return range.low;
        }
        if self.swarm {
            match stream.below(3) {
                0 => return range.low,
                1 => return range.high,
                _ => {}
            }
        }

        let (low, high) = (range.low.to_u64(), range.high.to_u64());
        // Whole microseconds are easier to read. They are used if both ends of the range are whole
        // microseconds.
        let step = if T::FINE && low.is_multiple_of(1_000) && high.is_multiple_of(1_000) {
            1_000
        } else {
            1
        };
        T::drawn(stream.between(low / step, high / step) * step)
    }

    /// A range from which the run draws later. A swarm narrows it.
    pub(super) fn narrow<T: Bound>(self, stream: &mut Stream, range: Range<T>) -> Range<T> {
        if !self.swarm {
            return range;
        }
        let (a, b) = (self.pick(stream, range), self.pick(stream, range));
        if a <= b { Range { low: a, high: b } } else { Range { low: b, high: a } }
    }

    /// The stream of the setting of this name.
    pub(super) fn named(self, name: &str) -> Stream {
        let mut fold = Fold::new();
        fold.bytes(name.as_bytes());
        self.entropy.stream(Owner::Plan, fold.value())
    }

    /// Draws the setting of this name.
    pub(super) fn setting<T: Bound>(self, name: &str, range: Range<T>) -> T {
        if range.is_fixed() { range.low } else { self.pick(&mut self.named(name), range) }
    }

    /// Draws the distribution of this name.
    pub(super) fn spread<T: Bound>(self, name: &str, range: Range<T>) -> Range<T> {
        if self.swarm { self.narrow(&mut self.named(name), range) } else { range }
    }
}

impl Pick for Sampler {
    fn setting<T: Bound>(&self, name: &str, range: Range<T>) -> T {
        Self::setting(*self, name, range)
    }

    fn spread<T: Bound>(&self, name: &str, range: Range<T>) -> Range<T> {
        Self::spread(*self, name, range)
    }
}

/// Draws a priority for each node. The list is empty if all have the highest, as by default.
fn priorities(sampler: Sampler, nodes: u64, priority: Range<u64>) -> Vec<u64> {
    let drawn: Vec<u64> =
        (1..=nodes).map(|node| sampler.setting(&format!("priority {node}"), priority)).collect();
    if drawn.iter().all(|priority| *priority == PRIORITY_MAX) { Vec::new() } else { drawn }
}

fn network(sampler: Sampler, of: &scenario::Network) -> Network {
    Network {
        latency: sampler.spread("latency", of.latency),
        loss_ppm: sampler.setting("loss_ppm", of.loss_ppm),
        duplicate_ppm: sampler.setting("duplicate_ppm", of.duplicate_ppm),
        reorder_ppm: sampler.setting("reorder_ppm", of.reorder_ppm),
        reorder_delay: sampler.spread("reorder_delay", of.reorder_delay),
    }
}

fn disk(sampler: Sampler, of: &scenario::Disk) -> Disk {
    Disk {
        write: sampler.spread("write", of.write),
        fsync: sampler.spread("fsync", of.fsync),
        slow_ppm: sampler.setting("slow_ppm", of.slow_ppm),
        slow: sampler.spread("slow", of.slow),
    }
}

/// The clock of each node that has an entry or that `All` covers, in order. A node's own entry
/// comes before `All`.
fn clocks(sampler: Sampler, nodes: u64, clocks: &[scenario::Clock]) -> Vec<Clock> {
    let entry = |who| clocks.iter().find(|clock| clock.who == who);
    let of =
        |node| entry(Whose::Node(node)).or_else(|| entry(Whose::All)).map(|clock| (node, clock));
    (1..=nodes)
        .filter_map(of)
        .map(|(node, clock)| Clock {
            who: Whose::Node(node),
            offset: sampler.setting(&format!("clock {node} offset"), clock.offset),
            rate_ppm: sampler.setting(&format!("clock {node} rate"), clock.rate_ppm),
        })
        .collect()
}

fn faults(
    sampler: Sampler,
    scenario: &Scenario,
    engine: &Engine,
    nodes: u64,
    stems: Vec<String>,
) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (fault, stem) in scenario.faults.iter().zip(stems) {
        let general = if let What::Anything(who) = &fault.what {
            Some(What::general_for(who, nodes))
        } else {
            None
        };
        let mut forms =
            Vec::from_iter(general.as_deref().unwrap_or(std::slice::from_ref(&fault.what)));
        let may_be_off = sampler.swarm
            && (fault.chance_ppm.is_some() || matches!(fault.what, What::Anything(_)));
        forms.retain(|what| !may_be_off || sampler.named(what.kind()).below(2) == 1);
        if matches!(fault.what, What::Anything(_)) && engine.lease_reads {
            forms.retain(|what| keeps_leases(what));
        }
        if !forms.is_empty() {
            let (safety, stream) = (scenario.safety, sampler.named(&stem));
            Occurrences { sampler, fault, forms, safety, nodes, stream, stem }.draw(&mut faults);
        }
    }
    faults
}

/// True if a fault leaves clocks within the drift that leases allow for.
const fn keeps_leases(what: &What) -> bool {
    !matches!(what, What::Suspend(_)) && !matches!(what.family(), Family::Clock)
}

/// Names each fault by its content, so that its draws do not depend on its neighbours. Equal faults
/// are numbered. The id of an occurrence is this name, a dot and the number of the occurrence.
#[doc(hidden)]
pub fn stems(faults: &[scenario::Fault]) -> Vec<String> {
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    let stem = |fault: &scenario::Fault| {
        let mut fold = Fold::new();
        fold.bytes(
            ron::to_string(fault as &dyn crate::erased::Serialize).unwrap_or_default().as_bytes(),
        );
        let name = format!("{}-{:04x}", fault.what.kind(), fold.value() & 0xffff);
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        if *count == 1 { name } else { format!("{name}-{count}") }
    };
    faults.iter().map(stem).collect()
}

/// Draws all occurrences of one fault of a scenario.
struct Occurrences<'a> {
    sampler: Sampler,
    fault: &'a scenario::Fault,
    /// The effects from which each occurrence draws one.
    forms: Vec<&'a What>,
    safety: Nanos,
    /// The number of nodes of the cluster.
    nodes: u64,
    stream: Stream,
    stem: String,
}

impl Occurrences<'_> {
    fn draw(mut self, faults: &mut Vec<Fault>) {
        match &self.fault.when {
            scenario::When::At(at) => self.timed(Range::fixed(*at), faults),
            scenario::When::Between(low, high) => {
                self.timed(Range { low: *low, high: *high }, faults)
            }
            scenario::When::On { event: Event::Anything, who, nth, after, plus, times } => {
                for n in 1..=*times {
                    let (event, who) = one_of(&scenario::vocabulary::events(who), &mut self.stream);
                    let nth = self.sampler.pick(&mut self.stream, *nth)
                        * self.stream.between(1, event.commonness());
                    let plus = self.sampler.pick(&mut self.stream, *plus);
                    self.push(
                        n,
                        When::On { event, who, nth, after: *after, plus },
                        Nanos(0),
                        faults,
                    );
                }
            }
            scenario::When::On { event, who, nth, after, plus, times } => {
                let mut count = 0_u64;
                for n in 1..=*times {
                    count = count.saturating_add(self.sampler.pick(&mut self.stream, *nth));
                    let plus = self.sampler.pick(&mut self.stream, *plus);
                    let when = When::On {
                        event: *event,
                        who: who.clone(),
                        nth: count,
                        after: *after,
                        plus,
                    };
                    self.push(n, when, Nanos(0), faults);
                }
            }
            scenario::When::DiskOp { who, nth, after, executed, times } => {
                for n in 1..=*times {
                    let nth = self.sampler.pick(&mut self.stream, *nth);
                    let when =
                        When::DiskOp { who: who.clone(), nth, after: *after, executed: *executed };
                    self.push(n, when, Nanos(0), faults);
                }
            }
        }
    }

    fn timed(&mut self, first: Range<Nanos>, faults: &mut Vec<Fault>) {
        let mut shift = 0;
        for n in 1.. {
            let at = self.sampler.pick(&mut self.stream, first).0.saturating_add(shift);
            // A later occurrence may begin earlier than this one if the first's range is wider than
            // `every`.
            if at < self.safety.0 {
                self.push(n, When::At(Nanos(at)), Nanos(at), faults);
            }
            let Some(every) = self.fault.every else { break };
            shift = self.sampler.pick(&mut self.stream, every).0.saturating_add(shift);
            if first.low.0.saturating_add(shift) >= self.safety.0 {
                break;
            }
        }
    }

    fn push(&mut self, n: u64, when: When, at: Nanos, faults: &mut Vec<Fault>) {
        let left = Nanos(self.safety.0.saturating_sub(at.0));
        let ends = match (self.fault.until, self.fault.lasts) {
            _ if self.fault.permanent => Ends::Never,
            (Some(until), _) => Ends::At(until),
            (None, Some(lasts)) => {
                Ends::After(self.sampler.pick(&mut self.stream, lasts).min(left))
            }
            (None, None) => Ends::WithPhase,
        };

        let mut what = self.concrete();
        let ends = if what.is_instant() { Ends::WithPhase } else { ends };
        what.replace_targets(|who| {
            let inner = if let Target::As(_, inner) = who { inner } else { who };
            if *inner == Target::InTurn {
                *inner = Target::Node(1 + (n - 1) % self.nodes);
            }
        });

        let happens =
            self.fault.chance_ppm.is_none_or(|chance_ppm| self.stream.chance_ppm(chance_ppm));
        if happens {
            let id = format!("{}.{n}", self.stem);
            faults.push(Fault { id, when, ends, outside_atlas: self.fault.outside_atlas, what });
        }
    }

    /// The effect with all values drawn, except those that the run draws while the fault lasts.
    fn concrete(&mut self) -> What {
        let mut what =
            if let [only] = self.forms[..] { only } else { one_of(&self.forms, &mut self.stream) }
                .clone();
        what.visit(self);
        what
    }
}

fn one_of<T: Clone>(values: &[T], stream: &mut Stream) -> T {
    values[usize::try_from(stream.below(values.len() as u64)).unwrap_or_default()].clone()
}

impl Fields for Occurrences<'_> {
    fn cut(&mut self, _: Option<&'static str>, cut: &mut Cut) {
        match cut {
            Cut::Split { size, .. } => {
                *size = Range::fixed(self.sampler.pick(&mut self.stream, *size))
            }
            Cut::Isolate(_) | Cut::Groups(_) | Cut::OneWay { .. } => {}
        }
    }

    fn value<T: Bound>(&mut self, _: &'static str, value: &mut Range<T>, _: (T, T)) {
        *value = Range::fixed(self.sampler.pick(&mut self.stream, *value));
    }

    fn spread<T: Bound>(&mut self, _: &'static str, spread: &mut Range<T>, _: (T, T)) {
        *spread = self.sampler.narrow(&mut self.stream, *spread);
    }

    fn ways(&mut self, _: &'static str, ways: &mut Vec<Join>) {
        if ways.len() > 1 {
            *ways = vec![one_of(ways, &mut self.stream)];
        }
    }

    fn messages(&mut self, _: &'static str, kinds: &mut Vec<MessageKind>) {
        if kinds.is_empty() {
            let mut left: Vec<MessageKind> = MessageKind::all().collect();
            for _ in 0..self.stream.between(1, 2).min(left.len() as u64) {
                let place = self.stream.below(left.len() as u64);
                kinds.push(left.remove(usize::try_from(place).unwrap_or_default()));
            }
        }
    }
}
