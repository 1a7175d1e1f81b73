//! The states of a model, each with a number.
//!
//! Not here: the known steps between them (`states`).

use super::states::{Fades, StateId};
use crate::intern::{Index, hash_of};
use crate::model::{Call, Model};
use crate::mutants::mutant;
use std::hash::Hash;

/// A model, and its knowledge of the rest of the history; `None` for a stream.
pub(super) struct Rules<'a, M: Model> {
    pub model: &'a M,
    pub horizon: Option<&'a M::Horizon>,
}

impl<M: Model> Clone for Rules<'_, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M: Model> Copy for Rules<'_, M> {}

/// All states that were reached so far.
#[derive(Debug, Clone)]
pub(super) struct Interned<S> {
    states: Vec<S>,
    index: Index,
    /// The memory of the states in bytes, as the model reports it.
    bytes: usize,
}

impl<S: Clone + Eq + Hash> Interned<S> {
    pub(super) fn new() -> Self {
        Self { states: Vec::new(), index: Index::default(), bytes: 0 }
    }

    /// Returns the state with this number.
    pub(super) fn get(&self, id: StateId) -> &S {
        &self.states[id as usize]
    }

    /// Returns the number of states.
    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    /// Memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes + self.index.bytes()
    }

    /// Returns the number of the state after an operation; `None` if the operation is impossible.
    pub(super) fn step<M: Model<State = S>>(
        &mut self,
        rules: Rules<'_, M>,
        from: StateId,
        call: Call<'_, M::Input, M::Output>,
        (now, fades): (u64, &mut Fades),
    ) -> Option<StateId> {
        let state = rules.model.step(self.get(from), call.input, call.output)?;
        Some(if state == *self.get(from) {
            from
        } else {
            self.number_at(rules, state, (now, fades))
        })
    }

    /// Returns the number of a state, or of the state into which it has faded.
    ///
    /// A state that has faded is not stored, because growing values would fill the memory.
    pub(super) fn number_at<M: Model<State = S>>(
        &mut self,
        rules: Rules<'_, M>,
        state: S,
        (now, fades): (u64, &mut Fades),
    ) -> StateId {
        let hash = hash_of(&state);
        if let Some(id) = self.find(hash, &state) {
            return id;
        }
        match rules.horizon.and_then(|horizon| rules.model.fades(horizon, &state)) {
            Some((until, into)) if until < now => {
                self.number(rules.model, into, (u64::MAX, 0), fades)
            }
            Some((until, into)) => {
                let into = self.number(rules.model, into, (u64::MAX, 0), fades);
                self.add(rules.model, (state, hash), (until, into), fades)
            }
            None => self.add(rules.model, (state, hash), (u64::MAX, 0), fades),
        }
    }

    fn find(&self, hash: u64, state: &S) -> Option<StateId> {
        self.index.find(hash, |id| self.states[id as usize] == *state)
    }

    fn number<M: Model<State = S>>(
        &mut self,
        model: &M,
        state: S,
        into: (u64, StateId),
        fades: &mut Fades,
    ) -> StateId {
        let hash = hash_of(&state);
        if let Some(id) = self.find(hash, &state) {
            return id;
        }
        self.add(model, (state, hash), into, fades)
    }

    /// Adds a new state, with its hash.
    fn add<M: Model<State = S>>(
        &mut self,
        model: &M,
        (state, hash): (S, u64),
        into: (u64, StateId),
        fades: &mut Fades,
    ) -> StateId {
        let id = StateId::try_from(self.states.len()).expect("memory ends before the numbers do");
        self.bytes += model.state_bytes(&state);
        self.states.push(state);
        fades.push(into);
        let states = &self.states;
        self.index.insert(hash, id, &|id| hash_of(&states[id as usize]));
        id
    }

    /// Drops all states but these. They get new numbers in the order of `kept`.
    pub(super) fn keep<'a, M: Model<State = S>>(
        &mut self,
        model: &M,
        kept: impl Iterator<Item = &'a mut StateId>,
    ) {
        let old = std::mem::replace(self, Self::new());
        for id in kept {
            let new = self.number(
                model,
                old.states[*id as usize].clone(),
                (u64::MAX, 0),
                &mut Fades::new(),
            );
            *id = if mutant!(KeptStatesAreMixedUp) { 0 } else { new };
        }
    }
}
