//! The faults in force, indexed by the property that they change: of a node, of a link or of a
//! clock.
//!
//! Faults overlap. If several change one property, the last one in the plan counts. A lookup costs
//! the same, however many faults are in force. Not here: the start and end of faults
//! ([`super::Faults`]).

use std::collections::{BTreeMap, BTreeSet};

use super::Hit;
use crate::scenario::MessageKind;

/// A property that faults change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Of {
    /// The health of a node: it runs and its disk works.
    Health(u64),
    /// The durability of the data that a node's disk has promised.
    Promises(u64),
    /// The duration of syncs.
    Fsync(u64),
    /// A stall, during which no operation of a disk completes.
    Stall(u64),
    /// The rate of a clock.
    ClockRate(u64),
    /// The contact between two nodes, the lower number first.
    Contact(u64, u64),
    /// The latency of a directed link.
    Latency(u64, u64),
    /// The message loss of a directed link.
    Loss(u64, u64),
    /// The message duplication of a directed link.
    Duplication(u64, u64),
    /// The message reordering of a directed link.
    Reordering(u64, u64),
    /// The rate of a directed link.
    Bandwidth(u64, u64),
    /// The changed bytes of a directed link.
    Garbling(u64, u64),
    /// The latency of messages of one kind on a directed link.
    KindLatency(u64, u64, MessageKind),
    /// The loss of messages of one kind on a directed link.
    KindLoss(u64, u64, MessageKind),
}

/// Makes the property of a directed link from its ends.
type Quality = fn(u64, u64) -> Of;

impl Of {
    pub(super) fn contact(one: u64, other: u64) -> Self {
        Self::Contact(one.min(other), one.max(other))
    }
}

/// Faults in force, named by their places in the plan.
#[derive(Clone, Debug, Default)]
pub(super) struct Holds(BTreeMap<Of, BTreeSet<u32>>);

impl Holds {
    /// The last fault in the plan that changes this property.
    pub(super) fn last(&self, of: Of) -> Option<u32> {
        self.0.get(&of)?.last().copied()
    }

    pub(super) fn any(&self, of: Of) -> bool {
        self.0.contains_key(&of)
    }

    pub(super) fn begin(&mut self, i: u32, hit: &Hit) {
        each(hit, &mut |of| self.add(i, of));
    }

    pub(super) fn add(&mut self, i: u32, of: Of) {
        self.0.entry(of).or_default().insert(i);
    }

    pub(super) fn end(&mut self, i: u32, hit: &Hit) {
        each(hit, &mut |of| self.remove(i, of));
        if let Hit::Storage(nodes) = hit {
            nodes.iter().for_each(|node| self.remove(i, Of::Promises(*node)));
        }
    }

    fn remove(&mut self, i: u32, of: Of) {
        if self.0.get_mut(&of).is_some_and(|held| held.remove(&i) && held.is_empty()) {
            self.0.remove(&of);
        }
    }
}

/// Calls `change` for every property that a fault changes.
fn each(hit: &Hit, change: &mut impl FnMut(Of)) {
    match hit {
        Hit::Down(nodes)
        | Hit::Paused(nodes)
        | Hit::Suspended(nodes)
        | Hit::Slowed { nodes, .. }
        | Hit::Storage(nodes) => {
            nodes.iter().for_each(|node| change(Of::Health(*node)));
        }
        Hit::Cloned(nodes) | Hit::Displaced(nodes) => {
            nodes.iter().for_each(|node| change(Of::Health(*node)))
        }
        Hit::Syncs(nodes, _) => {
            nodes.iter().flat_map(|node| [Of::Health(*node), Of::Fsync(*node)]).for_each(change)
        }
        Hit::Stalled(nodes) => {
            nodes.iter().flat_map(|node| [Of::Health(*node), Of::Stall(*node)]).for_each(change)
        }
        Hit::ClockRate(nodes, _) => nodes.iter().for_each(|node| change(Of::ClockRate(*node))),
        Hit::Links(links) | Hit::Flapping { links, .. } => {
            links.iter().for_each(|&(from, to)| change(Of::contact(from, to)));
        }
        Hit::Weather(links, weather) => {
            let qualities: [(bool, Quality); 4] = [
                (weather.latency.is_some(), Of::Latency),
                (weather.loss_ppm.is_some(), Of::Loss),
                (weather.duplicate_ppm.is_some(), Of::Duplication),
                (weather.reorder_ppm.is_some(), Of::Reordering),
            ];
            for (_, quality) in qualities.into_iter().filter(|(changed, _)| *changed) {
                links.iter().for_each(|&(from, to)| change(quality(from, to)));
            }
        }
        Hit::Bandwidth(links, _) => {
            links.iter().for_each(|&(from, to)| change(Of::Bandwidth(from, to)))
        }
        Hit::Garbled(links, _) => {
            links.iter().for_each(|&(from, to)| change(Of::Garbling(from, to)))
        }
        Hit::Messages(links, chosen) => {
            for (&(from, to), &kind) in
                links.iter().flat_map(|link| chosen.kinds.iter().map(move |kind| (link, kind)))
            {
                if chosen.latency.is_some() {
                    change(Of::KindLatency(from, to, kind));
                }
                if chosen.loss_ppm.is_some() {
                    change(Of::KindLoss(from, to, kind));
                }
            }
        }
        Hit::Nothing => {}
    }
}
