//! The faults that wait for events and for disk operations.
//!
//! They are indexed, so that an event costs the same, however many faults wait. Not here: the
//! effects of faults ([`super::Faults`]).

use std::collections::{BTreeMap, BTreeSet};

use super::Cluster;
use crate::plan::{Fault, When};
use crate::scenario::{Event, Target};

/// Waiting faults by their trigger. Each fault is named by its place in the plan.
#[derive(Clone, Debug, Default)]
pub(super) struct Waiting {
    events: BTreeMap<Event, Vec<Counter>>,
    /// Pairs of an operation's number and a fault.
    disk_ops: BTreeSet<(u64, u32)>,
    /// Faults with a fixed time, by that time and their place in the plan.
    times: BTreeSet<(u64, u32)>,
}

/// Counts one kind of event at the nodes that match a target.
#[derive(Clone, Debug)]
struct Counter {
    who: Target,
    count: u64,
    /// Faults that do not count events yet: the start time, the number of events to wait for, and
    /// the fault. The next one is last.
    later: Vec<(u64, u64, u32)>,
    /// The count at which each fault begins, and the fault.
    due: BTreeSet<(u64, u32)>,
}

impl Waiting {
    pub(super) fn new(plan: &[Fault]) -> Self {
        let mut waiting = Self::default();
        for (fault, i) in plan.iter().zip(0..) {
            match &fault.when {
                When::At(at) => _ = waiting.times.insert((at.0, i)),
                When::On { event, who, nth, after, plus: _ } => {
                    waiting.counter(*event, who).later.push((after.0, *nth, i))
                }
                When::DiskOp { nth, .. } => {
                    waiting.disk_ops.insert((*nth, i));
                }
            }
        }
        for counter in waiting.events.values_mut().flatten() {
            counter.later.sort_unstable_by(|a, b| b.cmp(a));
        }
        waiting
    }

    /// The fault that begins at the alarm of this one. Alarms of one instant ring in a drawn order,
    /// and faults of one instant begin in the order of the plan.
    pub(super) fn first_at_time_of(&mut self, plan: &[Fault], i: u32) -> u32 {
        let Some(When::At(at)) = plan.get(i as usize).map(|fault| &fault.when) else { return i };
        let first = self.times.range((at.0, 0)..=(at.0, u32::MAX)).next().copied();
        first.filter(|first| self.times.remove(first)).map_or(i, |(_, first)| first)
    }

    /// The counter of an event and a target. A linear search is enough, because there are few
    /// different targets.
    fn counter(&mut self, event: Event, who: &Target) -> &mut Counter {
        let counters = self.events.entry(event).or_default();
        let at = counters.iter().position(|counter| counter.who == *who).unwrap_or(counters.len());
        if at == counters.len() {
            counters.push(Counter {
                who: who.clone(),
                count: 0,
                later: Vec::new(),
                due: BTreeSet::new(),
            });
        }
        &mut counters[at]
    }

    pub(super) fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Counts an event at a node. Returns the faults that are due, in the order of the plan.
    pub(super) fn take_due(
        &mut self,
        now_ns: u64,
        (event, name): (Event, &str),
        node: u64,
        cluster: &Cluster,
    ) -> Vec<u32> {
        let mut due = Vec::new();
        for counter in self.events.get_mut(&event).into_iter().flatten() {
            if cluster.fits(&counter.who, node)
                && !matches!(&counter.who, Target::With(wanted, _) if wanted != name)
            {
                counter.happened(now_ns, &mut due);
            }
        }
        due.sort_unstable();
        due
    }

    /// The number of the next disk operation after `done` that any fault waits for.
    pub(super) fn next_disk_op(&self, done: u64) -> Option<u64> {
        self.disk_ops.range((done.saturating_add(1), 0)..).next().map(|(nth, _)| *nth)
    }

    /// The faults that wait for the disk operation of this number, in the order of the plan.
    pub(super) fn for_disk_op(&self, nth: u64) -> Vec<u32> {
        self.disk_ops.range((nth, 0)..=(nth, u32::MAX)).map(|(_, i)| *i).collect()
    }

    /// Removes a fault whose disk operation has come.
    pub(super) fn met_disk_op(&mut self, nth: u64, i: u32) {
        self.disk_ops.remove(&(nth, i));
    }
}

impl Counter {
    fn happened(&mut self, now_ns: u64, due: &mut Vec<u32>) {
        while let Some((_, nth, i)) = self.later.pop_if(|(after_ns, ..)| *after_ns <= now_ns) {
            self.due.insert((self.count.saturating_add(nth), i));
        }
        self.count += 1;
        while let Some((_, i)) = self.due.first().copied().filter(|(count, _)| *count <= self.count)
        {
            self.due.pop_first();
            due.push(i);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::plan::Ends;
    use crate::scenario::{Nanos, What};

    fn fault((event, who, nth, after): (bool, u64, u64, u64)) -> Fault {
        let who = if who == 0 { Target::All } else { Target::Node(who) };
        let event = if event { Event::Append } else { Event::Commit };
        let when = When::On { event, who, nth, after: Nanos(after), plus: Nanos(0) };
        Fault {
            id: String::new(),
            when,
            ends: Ends::WithPhase,
            outside_atlas: false,
            what: What::Kill(Target::Any),
        }
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        /// Compares the index with its definition: each fault counts alone, from its own start
        /// time.
        #[test]
        fn faults_are_due_as_if_each_counted_for_itself(
            faults in prop::collection::vec((any::<bool>(), 0..4_u64, 1..6_u64, 0..30_u64), 0..12),
            events in prop::collection::vec((any::<bool>(), 1..4_u64, 0..3_u64), 0..60),
        ) {
            let plan: Vec<Fault> = faults.into_iter().map(fault).collect();
            let (mut waiting, mut counted, mut now_ns) =
                (Waiting::new(&plan), vec![0; plan.len()], 0);
            let cluster = Cluster::new(3);
            for (event, node, later_ns) in events {
                now_ns += later_ns;
                let happened = if event { Event::Append } else { Event::Commit };
                let mut wanted = Vec::new();
                for (fault, i) in plan.iter().zip(0_u32..) {
                    let When::On { event, who, nth, after, .. } = &fault.when else { continue };
                    if *event == happened && after.0 <= now_ns && cluster.fits(who, node) {
                        counted[i as usize] += 1;
                        wanted.extend((counted[i as usize] == *nth).then_some(i));
                    }
                }
                prop_assert_eq!(waiting.take_due(now_ns, (happened, ""), node, &cluster), wanted);
            }
        }
    }
}
