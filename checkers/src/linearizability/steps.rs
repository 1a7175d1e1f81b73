//! The ways on which a search reached its configurations, and the order along one of them.
//!
//! A way stores only the operations that were taken, each with its return. The rules determine the
//! operations that became free or were absorbed. These are computed again for the one way that is
//! needed.
//! Not here: the rules (`pending`).

use super::config::Config;
use super::partition::{Event, NEVER, Partition, position};
use super::pending::{Pending, Slots, StepSink};
use super::states::{Anew, States};
use crate::mutants::mutant;

/// An operation that took effect, linked to the one before it.
#[derive(Debug, Clone, Copy)]
struct Step {
    before: u32,
    /// The number of the return before which it took effect, counted from 1.
    now: u32,
    operation: u32,
}

/// The beginning of all ways.
pub(super) const START: u32 = 0;

/// All steps that led to the configurations of the frontier.
#[derive(Debug, Clone)]
pub(super) struct Steps {
    steps: Vec<Step>,
    /// The number of steps at which unused ones are removed.
    crowded_at: usize,
}

impl Steps {
    pub(super) fn new() -> Self {
        Self { steps: vec![Step { before: START, now: 0, operation: NEVER }], crowded_at: 1 << 16 }
    }

    pub(super) fn push(&mut self, before: u32, now: u64, operation: u32) -> u32 {
        let now = u32::try_from(now).expect("there are fewer returns than 2^32");
        self.steps.push(Step { before, now, operation });
        position(self.steps.len() - 1)
    }

    pub(super) fn bytes(&self) -> usize {
        self.steps.len() * size_of::<Step>()
    }

    /// Removes steps that lead to none of these configurations, if there are many.
    pub(super) fn prune<const W: usize>(&mut self, frontier: &mut [Config<W>]) {
        if self.steps.len() < self.crowded_at {
            return;
        }
        let mut places = vec![NEVER; self.steps.len()];
        places[START as usize] = START;
        frontier.iter().for_each(|config| places[config.step as usize] = START);
        for place in (1..self.steps.len()).rev() {
            if places[place] != NEVER {
                places[self.steps[place].before as usize] = START;
            }
        }

        let mut kept = 0;
        for place in 0..self.steps.len() {
            if places[place] != NEVER {
                places[place] = position(kept);
                let step = self.steps[place];
                let before = if mutant!(PrunedStepsForgetTheirWay) {
                    START
                } else {
                    places[step.before as usize]
                };
                self.steps[kept] = Step { before, ..step };
                kept += 1;
            }
        }

        self.steps.truncate(kept);
        self.crowded_at = (kept * 2).max(1 << 16);
        frontier.iter_mut().for_each(|config| config.step = places[config.step as usize]);
    }

    /// Returns the operations that were taken on the way, from the first to the last, each with its
    /// return.
    fn way(&self, mut place: u32) -> Vec<(u64, u32)> {
        let mut way = Vec::new();
        while place != START {
            let step = self.steps[place as usize];
            way.push((step.now.into(), step.operation));
            place = step.before;
        }
        way.reverse();
        way
    }

    /// Returns the operations in the order in which they took effect on the way from `cut` to
    /// `place`. The way goes through the events up to `until`. `foresight` must be that of the
    /// search which found it.
    pub(super) fn order<const W: usize>(
        &self,
        place: u32,
        partition: &Partition,
        (cut, until): (&Cut<'_>, usize),
        pending: &dyn Fn(u32) -> Pending,
        foresight: bool,
    ) -> Vec<u32> {
        let mut way = self.way(place).into_iter().peekable();
        let mut slots = Slots::<W>::new(cut.now);
        let mut states = States::new(until - cut.at);
        let machine = &mut *cut.machine.again(foresight);
        let mut config = Config::start(states.start(machine, slots.now));
        let mut order = Order { occupants: Vec::new(), sightings: Vec::new() };
        for event in &partition.events[cut.at..until] {
            match *event {
                Event::Invoke(index) => {
                    let is_unknown = partition.ops[index as usize].returned == NEVER;
                    let slot = slots.occupy(machine, pending(index), is_unknown);
                    order.occupy(slot, index);
                    config.add(slot, is_unknown);
                    if is_unknown {
                        slots.note_inert();
                    } else {
                        slots.settle(&mut states, machine, &mut config, slot, &mut order);
                    }
                }
                Event::Return(index) => {
                    let slot = slots.slot_of(index);
                    while let Some((_, taken)) = way.next_if(|(now, _)| *now == slots.now) {
                        let taken = slots.slot_of(taken);
                        let state = slots
                            .step(&mut states, machine, config.state, taken)
                            .expect("the search took it");
                        slots.take_effect(
                            &mut states,
                            machine,
                            &mut config,
                            taken,
                            state,
                            &mut order,
                        );
                    }
                    slots.vacate(slot);
                    slots.pass_time();
                    slots.pass(&mut states, machine, &mut config, slot, &mut order);
                }
            }
        }
        order.finish(partition.ops.len())
    }
}

/// A moment between two events at which nothing was pending and the state was certain. The events
/// before it influence those after it only through that state.
pub(super) struct Cut<'p> {
    /// The number of events before it.
    pub at: usize,
    /// The next return, counted from 1.
    pub now: u64,
    /// The object in that state.
    pub machine: Anew<'p>,
}

/// Collects the positions at which operations took effect or became free.
struct Order {
    occupants: Vec<u32>,
    /// Operations, each with whether it took effect there.
    sightings: Vec<(u32, bool)>,
}

impl Order {
    fn occupy(&mut self, slot: usize, index: u32) {
        if self.occupants.len() <= slot {
            self.occupants.resize(slot + 1, NEVER);
        }
        self.occupants[slot] = index;
    }

    /// A free operation is placed where it took effect, or else where it became free.
    fn finish(self, operations: usize) -> Vec<u32> {
        let mut takes_effect = vec![false; operations];
        for (operation, _) in self.sightings.iter().filter(|(_, takes_effect)| *takes_effect) {
            takes_effect[*operation as usize] = true;
        }
        let is_left =
            |operation: u32| !takes_effect[operation as usize] && !mutant!(FreedHasNoPlace);
        let has_place = |&&(operation, is_final): &&(u32, bool)| is_final || is_left(operation);
        self.sightings.iter().filter(has_place).map(|(operation, _)| *operation).collect()
    }
}

impl StepSink for Order {
    fn takes_effect(&mut self, slot: usize) {
        self.sightings.push((self.occupants[slot], true));
    }

    fn becomes_free(&mut self, slot: usize) {
        self.sightings.push((self.occupants[slot], false));
    }
}
