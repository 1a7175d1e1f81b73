//! The pending operations at a moment, and the step from one configuration to another.
//!
//! Both depend only on the events so far and on one configuration. `search` keeps the set of
//! configurations. `steps` takes the same steps once more, along the way that a search found, and
//! so gets the order.
//!
//! Three rules keep the configurations few. Each drops only configurations that another one covers:
//!
//! 1. A read that fits takes effect at once, because it changes nothing, now or later.
//! 2. An operation becomes free if it would change nothing *now*, or if the one that takes effect
//!    now would hide it. Either it took effect here unseen, or it still will.
//! 3. Of interchangeable operations the one that returns first is taken first.
//!
//! Read next: `config`, `search`.

use super::bits::Bits;
use super::config::Config;
use super::states::{Machine, StateId, States};
use crate::mutants::mutant;

/// An operation that was invoked and has not returned.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pending {
    /// Its number for the [`Machine`].
    pub operation: u32,
    /// Its position in the history, for reports.
    pub index: u32,
    /// Equal for equal operations with equal answers, different for others.
    pub number: u32,
    /// The rank of its return; the same large number for all that never return.
    pub returns: u32,
    /// See [`crate::model::Model::is_read_only`].
    pub read_only: bool,
    /// See [`crate::model::Model::inert_from`].
    pub inert_from: u64,
}

/// The pending operations, each in a slot of its own, and the relations between them.
#[derive(Debug, Clone)]
pub(super) struct Slots<const W: usize> {
    slots: Vec<Option<Pending>>,
    vacant: Vec<usize>,
    occupied: Bits<W>,
    /// The number of the next return, counted from 1.
    pub now: u64,
    /// The operations of unknown outcome, and those of them that are inert by now.
    pub unknown: Bits<W>,
    pub inert: Bits<W>,
    /// By slot: the operations that it absorbs, and the interchangeable ones that are taken before
    /// it.
    hides: Vec<Bits<W>>,
    ahead: Vec<Bits<W>>,
}

/// Receives each step: the slot of an operation that took effect, or that became free.
pub(super) trait StepSink {
    fn takes_effect(&mut self, slot: usize);
    fn becomes_free(&mut self, slot: usize);
}

/// Ignores all steps.
pub(super) struct Nobody;

impl StepSink for Nobody {
    fn takes_effect(&mut self, _: usize) {}
    fn becomes_free(&mut self, _: usize) {}
}

impl<const W: usize> Slots<W> {
    /// No operation is pending, and this return comes next.
    pub(super) fn new(now: u64) -> Self {
        Self {
            slots: Vec::new(),
            vacant: Vec::new(),
            occupied: Bits::EMPTY,
            now,
            unknown: Bits::EMPTY,
            inert: Bits::EMPTY,
            hides: Vec::new(),
            ahead: Vec::new(),
        }
    }

    /// Returns the number of pending operations.
    pub(super) fn len(&self) -> usize {
        self.slots.len() - self.vacant.len()
    }

    pub(super) fn at(&self, slot: usize) -> &Pending {
        self.slots[slot].as_ref().expect("only occupied slots are pending")
    }

    /// Returns all pending operations.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Pending> {
        self.occupied.iter().map(|slot| self.at(slot))
    }

    /// Returns the slot of an operation, by its position in the history.
    pub(super) fn slot_of(&self, index: u32) -> usize {
        let is_it = |slot: &usize| self.at(*slot).index == index;
        self.occupied.iter().find(is_it).expect("an operation that returns is pending")
    }

    /// Returns the operations that may take effect next in a configuration, one of each
    /// interchangeable kind.
    ///
    /// If equal operations are pending, the one that returns first can replace the other. But a
    /// free operation must not replace one that must still take effect.
    pub(super) fn candidates(&self, config: &Config<W>) -> Bits<W> {
        let pending = config.todo.or(&config.free);
        let inert = pending.and(&self.inert);
        let mut candidates = pending.without(&inert);
        for slot in candidates.iter() {
            let ahead = &self.ahead[slot];
            let is_free = config.free.has(slot) || mutant!(FreeStandsInForMust);
            if ahead.meets(&config.todo) || (is_free && ahead.meets(&config.free)) {
                candidates.clear(slot);
            }
        }
        if let Some(slot) = inert.first() {
            candidates.set(slot);
        }
        candidates
    }

    /// Returns the operations that a look ahead must try after the one in `taken`.
    fn successors(&self, config: &Config<W>, taken: usize) -> Bits<W> {
        let mut successors = config.todo.or(&config.free);
        successors.clear(taken);
        let all = successors;
        for slot in all.iter() {
            if self.ahead[slot].meets(&all) {
                successors.clear(slot);
            }
        }
        successors
    }

    /// Returns the operations that must take effect, and could do so unseen just before the one in
    /// `slot`.
    fn hidden(&self, from: &Config<W>, slot: usize) -> Bits<W> {
        let mut hidden = from.todo.and(&self.hides[slot]);
        hidden.clear(slot);
        hidden
    }

    pub(super) fn note_inert(&mut self) {
        for slot in self.unknown.without(&self.inert).iter() {
            if self.at(slot).inert_from <= self.now + u64::from(mutant!(InertTooEarly)) {
                self.inert.set(slot);
            }
        }
    }

    /// Removes the operation in `slot`, because it is no longer pending.
    pub(super) fn vacate(&mut self, slot: usize) {
        self.slots[slot] = None;
        self.vacant.push(slot);
        self.occupied.clear(slot);
        self.unknown.clear(slot);
        self.inert.clear(slot);
        for other in self.occupied.iter().filter(|_| !mutant!(VacatedSlotStaysInMasks)) {
            self.hides[other].clear(slot);
            self.ahead[other].clear(slot);
        }
    }

    /// Memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.slots.len() * (size_of::<Option<Pending>>() + 2 * size_of::<Bits<W>>())
    }
}

impl<const W: usize> Slots<W> {
    /// Gives an invoked operation a slot.
    pub(super) fn occupy(
        &mut self,
        machine: &dyn Machine,
        pending: Pending,
        is_unknown: bool,
    ) -> usize {
        let slot = self.vacant.pop().unwrap_or_else(|| {
            assert!(self.slots.len() < W * 64, "the sets are wide enough for what is pending");
            self.slots.push(None);
            self.hides.push(Bits::EMPTY);
            self.ahead.push(Bits::EMPTY);
            self.slots.len() - 1
        });

        let (mut hides, mut ahead) = (Bits::EMPTY, Bits::EMPTY);
        for other in self.occupied.iter() {
            let known = self.slots[other].as_ref().expect("only occupied slots are pending");
            if machine.absorbs(pending.operation, known.operation)
                || mutant!(HidesWhatItDoesNotAbsorb)
            {
                hides.set(other);
            }
            if machine.absorbs(known.operation, pending.operation) {
                self.hides[other].set(slot);
            }
            if known.number == pending.number {
                if known.returns <= pending.returns {
                    ahead.set(other)
                } else {
                    self.ahead[other].set(slot)
                }
            }
        }

        (self.hides[slot], self.ahead[slot]) = (hides, ahead);
        self.occupied.set(slot);
        if is_unknown {
            self.unknown.set(slot);
        }
        self.slots[slot] = Some(pending);
        slot
    }

    pub(super) fn step(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        from: StateId,
        slot: usize,
    ) -> Option<StateId> {
        let Pending { operation, number, .. } = *self.at(slot);
        states.step(machine, from, (number, operation), self.now)
    }

    /// Returns the configuration after the operation in `slot`. `None` if it is impossible, or if
    /// another configuration covers all that could follow.
    ///
    /// Before `target` takes effect, another operation does so only if it makes a difference for a
    /// later one.
    pub(super) fn take(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        from: &Config<W>,
        slot: usize,
        target: usize,
    ) -> Option<Config<W>> {
        let state = self.step(states, machine, from.state, slot)?;
        let hidden = self.hidden(from, slot);
        let changes_nothing = from.free.has(slot) && state == from.state && hidden.is_empty();
        if changes_nothing
            || (slot != target && !self.leads_on(states, machine, from, slot, state, &hidden))
        {
            return None;
        }
        let mut next = *from;
        self.take_effect(states, machine, &mut next, slot, state, &mut Nobody);
        Some(next)
    }

    /// Lets the operation in `slot` take effect. `state` is the state after it.
    pub(super) fn take_effect(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        config: &mut Config<W>,
        slot: usize,
        state: StateId,
        sink: &mut impl StepSink,
    ) {
        let hidden = self.hidden(config, slot);
        config.todo = config.todo.without(&hidden);
        config.free = config.free.or(&hidden);
        hidden.iter().for_each(|other| sink.becomes_free(other));
        config.todo.clear(slot);
        config.free.clear(slot);
        sink.takes_effect(slot);
        config.state = state;
        self.settle_all(states, machine, config, sink);
    }

    /// Returns whether the operation in `slot` makes a difference for a later one. It makes none if
    /// each operation that is possible after it would be as good right away: with the same state as
    /// the result, with the one in `slot` free or hidden, and hiding everything that the one in
    /// `slot` hides.
    fn leads_on(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        from: &Config<W>,
        slot: usize,
        state: StateId,
        hidden: &Bits<W>,
    ) -> bool {
        let is_free = from.free.has(slot);
        self.successors(from, slot).iter().any(|next| {
            let Some(after) = self.step(states, machine, state, next) else { return false };
            let hides = &self.hides[next];
            let mut shown = hidden.without(hides);
            shown.clear(next);
            if mutant!(WhatLeadsOnForgetsTheHidden) {
                shown = Bits::EMPTY;
            }
            !(is_free || hides.has(slot))
                || !shown.is_empty()
                || Some(after) != self.step(states, machine, from.state, next)
        })
    }

    /// Lets all operations that must take effect do so unseen, where that is possible.
    pub(super) fn settle_all(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        config: &mut Config<W>,
        sink: &mut impl StepSink,
    ) {
        for slot in config.todo.iter() {
            self.settle(states, machine, config, slot, sink);
        }
    }

    /// The same for one operation.
    pub(super) fn settle(
        &self,
        states: &mut States,
        machine: &mut dyn Machine,
        config: &mut Config<W>,
        slot: usize,
        sink: &mut impl StepSink,
    ) {
        let after = self.step(states, machine, config.state, slot);
        if after != Some(config.state) && !(after.is_some() && mutant!(SettlesThoughItChanges)) {
            return;
        }
        config.todo.clear(slot);
        if self.at(slot).read_only || mutant!(WritesSettleAsReads) {
            sink.takes_effect(slot);
        } else {
            config.free.set(slot);
            sink.becomes_free(slot);
        }
    }
}
