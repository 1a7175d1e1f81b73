//! Objects that are not empty before the first operation.
//!
//! Registers have a field for this ([`Register::initial`](super::register::Register)).
//! [`WithInitial`] works for all models.
//! Not here: the spelling of such states in files (`format::spelling`).

use super::{Access, Call, Membership, Model, Queueing, Use, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A model whose objects begin in other states than usual.
///
/// Some algorithms require that a collection is empty at first. They decline all others, so the
/// search decides on them.
///
/// # Example: a store with one key, and a queue that holds something
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::model::Model;
/// use squall_checkers::model::initial::WithInitial;
/// use squall_checkers::model::kv::{Kv, Value};
/// use squall_checkers::model::queue::Queue;
///
/// let [one, key] = ["1", "k"].map(Bytes::from);
/// let queue = WithInitial::new(Queue, [one.clone()].into());
/// assert_eq!(queue.init(), [one.clone()]);
///
/// let store = WithInitial::new(Kv, Value::Absent).key(key.clone(), Value::Present(one.clone()));
/// assert_eq!(store.init_of(&key), Value::Present(one));
/// assert_eq!(store.init_of(&Bytes::new()), Value::Absent);
/// ```
#[derive(Debug, Clone)]
pub struct WithInitial<M: Model> {
    model: M,
    state: M::State,
    /// Positions in `others`. Models with the same type of key thus share the code of this map.
    by_key: BTreeMap<M::Key, usize>,
    others: Vec<M::State>,
}

impl<M: Model> WithInitial<M> {
    /// Gives every object this initial state.
    pub fn new(model: M, state: M::State) -> Self {
        Self { model, state, by_key: BTreeMap::new(), others: Vec::new() }
    }

    /// Gives the object under this key another initial state.
    #[must_use]
    pub fn key(mut self, key: M::Key, state: M::State) -> Self {
        self.set(Some(key), state);
        self
    }

    /// Sets the initial state of one object, or without a key that of all others.
    pub(crate) fn set(&mut self, key: Option<M::Key>, state: M::State) {
        if let Some(key) = key {
            self.by_key.insert(key, self.others.len());
            self.others.push(state);
        } else {
            self.state = state;
        }
    }

    /// Returns the model.
    pub fn model(&self) -> &M {
        &self.model
    }

    fn state_of(&self, key: &M::Key) -> &M::State {
        self.by_key.get(key).map_or(&self.state, |at| &self.others[*at])
    }

    /// Returns whether the object begins in the model's own initial state.
    fn is_usual(&self, call: Call<'_, M::Input, M::Output>) -> bool {
        let key = self.model.partition_key(call.input);
        *self.state_of(&key) == self.model.init_of(&key)
    }
}

impl<M: Model> Model for WithInitial<M> {
    type Key = M::Key;
    type Input = M::Input;
    type Output = M::Output;
    type State = M::State;
    type Horizon = M::Horizon;

    fn partition_key<'a>(&self, input: &'a M::Input) -> Cow<'a, M::Key> {
        self.model.partition_key(input)
    }

    fn init(&self) -> M::State {
        self.state.clone()
    }

    fn init_of(&self, key: &M::Key) -> M::State {
        self.state_of(key).clone()
    }

    fn step(
        &self,
        state: &M::State,
        input: &M::Input,
        output: Option<&M::Output>,
    ) -> Option<M::State> {
        self.model.step(state, input, output)
    }

    fn advance(
        &self,
        state: M::State,
        input: &M::Input,
        output: Option<&M::Output>,
    ) -> Option<M::State> {
        self.model.advance(state, input, output)
    }

    fn describe(&self, input: &M::Input, output: Option<&M::Output>) -> String {
        self.model.describe(input, output)
    }

    fn describe_state(&self, state: &M::State) -> String {
        self.model.describe_state(state)
    }

    fn describe_key(&self, key: &M::Key) -> String {
        self.model.describe_key(key)
    }

    fn state_bytes(&self, state: &M::State) -> usize {
        self.model.state_bytes(state)
    }

    fn is_read_only(&self, call: Call<'_, M::Input, M::Output>) -> bool {
        self.model.is_read_only(call)
    }

    fn absorbs(
        &self,
        later: Call<'_, M::Input, M::Output>,
        earlier: Call<'_, M::Input, M::Output>,
    ) -> bool {
        self.model.absorbs(later, earlier)
    }

    fn access<'a>(&self, call: Call<'a, M::Input, M::Output>) -> Option<Access<'a>> {
        self.model.value_of(self.state_of(&self.model.partition_key(call.input)))?;
        self.model.access(call)
    }

    fn initial_value(&self) -> Value<'_> {
        self.model.value_of(&self.state).unwrap_or(Value::Absent)
    }

    fn initial_value_of(&self, key: &M::Key) -> Value<'_> {
        self.model.value_of(self.state_of(key)).unwrap_or(Value::Absent)
    }

    fn value_of<'a>(&self, state: &'a M::State) -> Option<Value<'a>> {
        self.model.value_of(state)
    }

    fn queueing<'a>(&self, call: Call<'a, M::Input, M::Output>) -> Option<Queueing<'a>> {
        self.model.queueing(call).filter(|_| self.is_usual(call))
    }

    fn queueing_unordered<'a>(&self, call: Call<'a, M::Input, M::Output>) -> Option<Queueing<'a>> {
        self.model.queueing_unordered(call).filter(|_| self.is_usual(call))
    }

    fn membership<'a>(&self, call: Call<'a, M::Input, M::Output>) -> Option<Membership<'a>> {
        self.model.membership(call).filter(|_| self.is_usual(call))
    }

    fn horizon(&self, uses: &[Use<'_, M::Input, M::Output>]) -> M::Horizon {
        self.model.horizon(uses)
    }

    fn fades(&self, horizon: &M::Horizon, state: &M::State) -> Option<(u64, M::State)> {
        self.model.fades(horizon, state)
    }

    fn inert_from(&self, horizon: &M::Horizon, input: &M::Input) -> u64 {
        self.model.inert_from(horizon, input)
    }
}
