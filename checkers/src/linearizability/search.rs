//! Just-in-time configuration sets: all possible states of the object, from event to event.
//!
//! Wing and Gong's search in Lowe's just-in-time variant, breadth first. No operation takes effect
//! before it must. When an operation returns, configurations in which it has not taken effect are
//! continued by other pending operations until it does, or they die. Superfluous configurations are
//! dropped (`config`, `pending`), and so are differences that the rest of the history cannot see
//! ([`crate::model::Model::fades`]). If nothing is pending and the state is certain, the history is
//! cut: the part before the cut needs no more memory, except for its order.
//!
//! Not here: building the order (`steps`), and its proof (`object`).
//! Read next: `steps`.

use super::bits::Bits;
use super::config::{Config, Table};
use super::limits::{Halt, Meter};
use super::object::Object;
use super::partition::{Event, NEVER, Partition};
use super::pending::{Nobody, Pending, Slots};
use super::states::{Anew, Machine, Restart, States};
use super::steps::{Cut, START, Steps};
use crate::mutants::mutant;

/// The reason why a search ended without an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// This operation (by position) cannot take effect before it returns.
    Dead(u32),
    /// The search was halted by a limit, or for a pause.
    Halt(Halt),
}

impl From<Halt> for Stop {
    fn from(halt: Halt) -> Self {
        Self::Halt(halt)
    }
}

/// All configurations that the events so far allow.
#[derive(Clone)]
pub(super) struct Frontier<const W: usize> {
    pub states: States,
    pub slots: Slots<W>,
    pub configs: Vec<Config<W>>,
    /// The steps that led to them; `None` if no order is needed.
    pub steps: Option<Steps>,
    /// Memory that is reused at each return.
    seen: Table<W>,
    next: Table<W>,
    work: Vec<u32>,
    done: Vec<Config<W>>,
}

impl<const W: usize> Frontier<W> {
    /// The frontier before all events. It has room for the steps of this many operations.
    pub(super) fn new(machine: &mut dyn Machine, operations: usize, steps: Option<Steps>) -> Self {
        let slots = Slots::new(1);
        let mut states = States::new(operations);
        let configs = vec![Config::start(states.start(machine, slots.now))];
        Self {
            states,
            slots,
            configs,
            steps,
            seen: Table::new(),
            next: Table::new(),
            work: vec![],
            done: vec![],
        }
    }

    fn bytes(&self) -> usize {
        let configs = (self.configs.capacity() + self.done.capacity()) * size_of::<Config<W>>();
        let steps = self.steps.as_ref().map_or(0, Steps::bytes);
        configs
            + steps
            + self.states.bytes()
            + self.slots.bytes()
            + self.seen.bytes()
            + self.next.bytes()
    }

    pub(super) fn invoke(&mut self, machine: &mut dyn Machine, pending: Pending, is_unknown: bool) {
        let slot = self.slots.occupy(machine, pending, is_unknown);
        for config in &mut self.configs {
            config.add(slot, is_unknown);
            if !is_unknown {
                self.slots.settle(&mut self.states, machine, config, slot, &mut Nobody);
            }
        }
        if is_unknown {
            self.slots.note_inert();
        }
    }

    /// Lets the pending operation with this position in the history return; `false` if it cannot.
    pub(super) fn give_back(
        &mut self,
        machine: &mut dyn Machine,
        index: u32,
        meter: &mut Meter<'_>,
    ) -> Result<bool, Halt> {
        let slot = self.slots.slot_of(index);
        self.close(machine, slot, meter)?;
        if self.done.is_empty() {
            return Ok(false);
        }

        self.slots.vacate(slot);
        self.slots.pass_time();
        if let [config] = &mut self.done[..] {
            self.slots.pass(&mut self.states, machine, config, slot, &mut Nobody);
            std::mem::swap(&mut self.configs, &mut self.done);
        } else {
            self.next.reset(self.slots.inert);
            for config in &mut self.done {
                self.slots.pass(&mut self.states, machine, config, slot, &mut Nobody);
                self.next.insert(config);
            }
            self.configs.clear();
            self.configs.extend(self.next.iter());
        }

        if let Some(steps) = &mut self.steps {
            steps.prune(&mut self.configs);
        }
        Ok(true)
    }

    /// Collects in `done` all different configurations in which `target` took effect or may have.
    fn close(
        &mut self,
        machine: &mut dyn Machine,
        target: usize,
        meter: &mut Meter<'_>,
    ) -> Result<(), Halt> {
        self.done.clear();
        self.work.clear();
        self.seen.reset(self.slots.inert);
        for place in 0..self.configs.len() {
            let config = self.configs[place];
            let must = config.todo.has(target);
            if !must {
                self.done.push(config);
            }
            if must || config.free.has(target) {
                self.work.extend(self.seen.insert(&config));
            }
        }

        while let Some(place) = self.work.pop() {
            let Some(&config) = self.seen.get(place) else { continue };
            // A configuration costs a step for each pair of pending operations.
            meter.spend(W * W, || self.bytes() + machine.bytes())?;
            self.continue_by_one(machine, &config, target);
        }
        Ok(())
    }

    /// Continues with each pending operation, if that may lead to `target`.
    fn continue_by_one(&mut self, machine: &mut dyn Machine, from: &Config<W>, target: usize) {
        for slot in self.slots.candidates(from).iter() {
            let Some(mut next) = self.slots.take(&mut self.states, machine, from, slot, target)
            else {
                continue;
            };
            if let Some(steps) = &mut self.steps {
                next.step = steps.push(from.step, self.slots.now, self.slots.at(slot).index);
            }
            let [must, may] = [next.todo.has(target), next.free.has(target)];
            // If `target` was free before this step, the same step is possible after its return.
            let goes_without = may && (from.free.has(target) || mutant!(FreedTargetEnds));
            if !(must || goes_without) {
                self.done.push(next);
            }
            if must || may {
                self.work.extend(self.seen.insert(&next));
            }
        }
    }
}

impl<const W: usize> Slots<W> {
    /// Counts a return.
    pub(super) fn pass_time(&mut self) {
        self.now += 1;
        self.note_inert();
    }

    /// Carries a configuration over the return of the operation that was in `slot`.
    pub(super) fn pass(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        config: &mut Config<W>,
        slot: usize,
        sink: &mut impl super::pending::StepSink,
    ) {
        config.todo.clear(slot);
        config.free.clear(slot);
        let blurred = states.blur(config.state, self.now);
        if blurred != config.state {
            config.state = blurred;
            self.settle_all(states, machine, config, sink);
        }
    }
}

/// Between two cuts there are at least this many events, and at least this part of all events. Cuts
/// are rare, because each one looks at all operations.
const CUT_EVERY: usize = 8;
const CUT_PART: usize = 256;

/// The number of states above which a cut drops them. Keeping fewer is cheaper.
const STATES_KEPT: usize = 1 << 10;

/// A search over a whole history that can be halted and continued.
pub(super) struct Sets<'p, const W: usize> {
    machine: Anew<'p>,
    partition: &'p Partition,
    numbers: &'p [u32],
    frontier: Frontier<W>,
    /// The next event.
    at: usize,
    /// The last cut, and an order of the operations before it. The part before the cut is finished.
    pub cut: Cut<'p>,
    pub order: Vec<u32>,
}

impl<'p, const W: usize> Sets<'p, W> {
    pub(super) fn new(object: &'p dyn Object, numbers: &'p [u32]) -> Self {
        let partition = object.partition();
        let mut machine = object.machine();
        let cut = Cut { at: 0, now: 1, machine: machine.again(true) };
        let frontier = Frontier::new(&mut *machine, partition.ops.len(), Some(Steps::new()));
        Self { machine, partition, numbers, frontier, at: 0, cut, order: Vec::new() }
    }

    /// Continues the search. Returns the positions of the operations in an order, or the reason why
    /// there is none.
    pub(super) fn run(&mut self, meter: &mut Meter<'_>) -> Result<Vec<u32>, Stop> {
        let (partition, numbers) = (self.partition, self.numbers);
        while let Some(event) = partition.events.get(self.at) {
            match *event {
                Event::Invoke(index) => {
                    let is_unknown = partition.ops[index as usize].returned == NEVER;
                    let pending = pending(&*self.machine, partition, numbers, index);
                    self.frontier.invoke(&mut *self.machine, pending, is_unknown);
                }
                // If this is halted, nothing has changed yet, so it can be repeated.
                Event::Return(index) => {
                    let passed = self.frontier.give_back(&mut *self.machine, index, meter);
                    self.at += usize::from(passed.is_err() && mutant!(PauseSkipsAnEvent));
                    if !passed? {
                        return Err(Stop::Dead(index));
                    }
                }
            }

            self.at += 1;
            if self.cut.at + CUT_EVERY.max(partition.events.len() / CUT_PART) <= self.at {
                self.cut_if_quiet();
            }
        }
        self.settle();
        Ok(std::mem::take(&mut self.order))
    }

    /// Cuts the history if nothing is pending and only one state is possible.
    fn cut_if_quiet(&mut self) {
        let forgotten =
            if mutant!(CutsForgetTheUnknown) { self.frontier.slots.unknown.count() } else { 0 };
        let is_quiet = self.frontier.slots.len() == forgotten as usize;
        let is_certain = self.frontier.configs.len() == 1 || mutant!(CutsThoughUncertain);
        if is_quiet && is_certain {
            self.settle();
            let Frontier { states, slots, configs, steps, .. } = &mut self.frontier;
            let now = slots.now + u64::from(mutant!(CutCountsAReturn));
            let mut state = configs[0].state;
            self.cut = Cut { at: self.at, now, machine: self.machine.begin_in(state) };
            *slots = Slots::new(now);
            *steps = Some(Steps::new());
            if STATES_KEPT < self.machine.states() {
                self.machine = self.cut.machine.again(true);
                *states = States::new(self.partition.ops.len());
                state = states.start(&mut *self.machine, now);
            }
            configs.clear();
            configs.push(Config::start(state));
        }
    }

    /// Adds to the order the operations that took effect since the cut, along one of the remaining
    /// ways.
    fn settle(&mut self) {
        let steps = self.frontier.steps.as_ref().expect("it was asked for");
        let pending = |index: u32| pending(&*self.machine, self.partition, self.numbers, index);
        let place = self.frontier.configs[0].step;
        self.order.extend(steps.order::<W>(
            place,
            self.partition,
            (&self.cut, self.at),
            &pending,
            true,
        ));
    }
}

/// Returns an operation of the history in the form that the search uses.
pub(super) fn pending(
    machine: &dyn Restart<'_>,
    partition: &Partition,
    numbers: &[u32],
    index: u32,
) -> Pending {
    let op = partition.ops[index as usize];
    let inert_from = if op.returned == NEVER { machine.inert_from(index) } else { u64::MAX };
    let number = numbers[index as usize];
    Pending {
        operation: index,
        index,
        number,
        returns: op.returned,
        read_only: op.read_only,
        inert_from,
    }
}

impl<const W: usize> Config<W> {
    /// The configuration before any invocation.
    pub(super) fn start(state: super::states::StateId) -> Self {
        Self { state, step: START, todo: Bits::EMPTY, free: Bits::EMPTY }
    }

    /// Adds an operation that was invoked.
    pub(super) fn add(&mut self, slot: usize, is_unknown: bool) {
        if is_unknown { self.free.set(slot) } else { self.todo.set(slot) }
    }
}
