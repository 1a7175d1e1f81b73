//! The point at which the history died: the possible states of the object, and the operations that
//! led to them.
//!
//! Not here: the operations that are to blame (`core`).

use super::super::limits::{Limits, Meter};
use super::super::partition::{Event, NEVER, position};
use super::super::search::{Frontier, pending};
use super::super::steps::{Cut, Steps};
use super::Reached;
use super::possible::Prefix;

/// The widest possible sets. The history was judged before, so it fits.
const WORDS: usize = super::super::PENDING_MAX / 64;

/// The maximum number of reported states, and of operations before each.
const STATES_MAX: usize = 16;
const TAIL_MAX: usize = 4;

/// The part of the allowed configurations that may be spent here. It is small, because one state is
/// also found without it.
const SHARE: u64 = 16;

/// The result of the walk to the point of death.
#[derive(Default)]
pub(super) struct Situation {
    pub states: Vec<Reached>,
    /// One of the orders that lead to these states.
    pub order: Option<Vec<u64>>,
}

/// Returns the last few of these operations.
pub(super) fn tail(order: &[u64]) -> Vec<u64> {
    order[order.len().saturating_sub(TAIL_MAX)..].to_vec()
}

/// Walks to the point of death. The result is empty if a limit was hit on the way.
pub(super) fn situation(prefix: &Prefix<'_>, limits: Limits<'_>) -> Situation {
    let object = prefix.whole();
    let partition = object.partition();
    let culprit = position(prefix.culprit);
    let before =
        partition.events.iter().take_while(|event| **event != Event::Return(culprit)).count();
    let before = &partition.events[..before];
    let numbers = object.numbers();
    let start = Cut { at: 0, now: 1, machine: object.machine().again(false) };
    let mut machine = start.machine.again(false);
    let mut frontier =
        Frontier::<WORDS>::new(&mut *machine, partition.ops.len(), Some(Steps::new()));
    let mut meter = Meter::new(Limits { configurations: limits.configurations / SHARE, ..limits });
    if partition.pending_max() > super::super::PENDING_MAX {
        return Situation::default();
    }

    for event in before {
        match *event {
            Event::Invoke(index) => {
                let pending = pending(&*machine, partition, &numbers, index);
                frontier.invoke(
                    &mut *machine,
                    pending,
                    partition.ops[index as usize].returned == NEVER,
                );
            }
            Event::Return(index) => {
                if frontier.give_back(&mut *machine, index, &mut meter) != Ok(true) {
                    return Situation::default();
                }
            }
        }
    }

    let steps = frontier.steps.as_ref().expect("it was asked for");
    let pending = |index: u32| pending(&*machine, partition, &numbers, index);
    let order = |step: u32| -> Vec<u64> {
        let order = steps.order::<WORDS>(step, partition, (&start, before.len()), &pending, false);
        object.ids(&order)
    };
    let mut states: Vec<Reached> = Vec::new();
    let mut first = None;
    for config in &frontier.configs {
        let state = machine.describe(config.state);
        if states.len() < STATES_MAX && !states.iter().any(|known| known.state == state) {
            let order = order(config.step);
            states.push(Reached { state, after: tail(&order) });
            first.get_or_insert(order);
        }
    }
    Situation { states, order: first }
}
