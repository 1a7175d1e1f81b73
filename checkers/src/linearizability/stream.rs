//! Judges a history while it arrives.
//!
//! Configuration sets never look back, so operations that have returned can be forgotten. But the
//! outcome of an operation must be known before it can take effect. So events wait for the oldest
//! operation in flight. Memory is bounded by the operations in flight and by the events since the
//! oldest of them began. At a quiet point nothing waits.
//!
//! A stream has no knowledge of the rest of the history ([`Model::horizon`]). So operations of
//! unknown outcome stay pending for ever, and many of them cost more than in [`super::check`].
//! Not here: an order that proves the verdict; only a complete history has one.

use super::interned::{Interned, Rules};
use super::limits::{Halt, Limit, Limits, Meter};
use super::partition::{NEVER, position};
use super::pending::Pending;
use super::search::Frontier;
use super::states::{Fades, Machine, StateId};
use crate::history::Outcome;
use crate::model::{Call, Model};
use crate::mutants::mutant;
use std::collections::{BTreeMap, VecDeque};

/// The words of a set. They limit the number of pending operations on one key, in units of 64.
const WORDS: usize = 4;

/// The number of states of an object above which those that are no longer possible are dropped.
const STATES_KEPT: usize = 256;

/// The verdict on the events so far.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SoFar<K> {
    /// There is an order of all operations that returned. Operations in flight may be part of it.
    Ok,
    /// There is no order, and later events cannot change that.
    Illegal {
        /// The object.
        key: K,
        /// The operation at whose return the last order was lost.
        operation: u64,
    },
    /// No key was found to be illegal, and this one could not be decided.
    Unknown {
        /// The first such key.
        key: K,
        /// The limit that was hit.
        limit: Limit,
    },
}

/// The reason why an event cannot be part of a history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// The operation is in flight already.
    #[error("operation {0}: found a second invocation while it is in flight, expected its end")]
    InFlight(u64),
    /// The operation is not in flight.
    #[error("operation {0}: found its end, expected an invocation before")]
    NotInFlight(u64),
}

/// Judges events as they arrive.
///
/// An operation precedes another one if its end was passed in before the other's invocation. If
/// events have times, pass in the invocations of one moment first.
///
/// ```
/// use bytes::Bytes;
/// use squall_checkers::history::Outcome;
/// use squall_checkers::linearizability::{Limits, SoFar, Stream};
/// use squall_checkers::model::kv::{Input, Kv, Output};
///
/// let key = Bytes::from_static(b"k");
/// let mut stream = Stream::new(Kv, Limits::default());
/// stream.invoke(1, Input::Put { key: key.clone(), value: Bytes::from_static(b"v") })?;
/// stream.end(1, Outcome::Ok(Output::Done))?;
/// assert_eq!(stream.verdict(), SoFar::Ok);
///
/// stream.invoke(2, Input::Get { key: key.clone() })?;
/// stream.end(2, Outcome::Ok(Output::Value(None)))?;
/// assert_eq!(stream.verdict(), SoFar::Illegal { key, operation: 2 });
/// # Ok::<(), squall_checkers::linearizability::StreamError>(())
/// ```
#[derive(Clone)]
pub struct Stream<M: Model> {
    model: M,
    limits: Limits<'static>,
    /// The key of each operation in flight.
    in_flight: BTreeMap<u64, M::Key>,
    objects: BTreeMap<M::Key, KeyStream<M>>,
}

impl<M: Model + Clone> Stream<M> {
    /// A stream without events. The limits hold for each event, not for all together.
    pub fn new(model: M, limits: Limits<'static>) -> Self {
        Self { model, limits, in_flight: BTreeMap::new(), objects: BTreeMap::new() }
    }

    /// Adds the invocation of an operation.
    ///
    /// # Errors
    ///
    /// [`StreamError::InFlight`] if the operation is in flight already.
    pub fn invoke(&mut self, id: u64, input: M::Input) -> Result<(), StreamError> {
        let key = self.model.partition_key(&input).into_owned();
        if self.in_flight.contains_key(&id) {
            return Err(StreamError::InFlight(id));
        }
        self.in_flight.insert(id, key.clone());
        let model = &self.model;
        self.objects
            .entry(key)
            .or_insert_with_key(|key| KeyStream::new(model, key))
            .invoke(id, input);
        Ok(())
    }

    /// Adds the end of an operation: an answer, a failure, or an outcome that will stay unknown.
    ///
    /// # Errors
    ///
    /// [`StreamError::NotInFlight`] if the operation was not invoked, or has ended already.
    pub fn end(&mut self, id: u64, outcome: Outcome<M::Output>) -> Result<(), StreamError> {
        let key = self.in_flight.remove(&id).ok_or(StreamError::NotInFlight(id))?;
        let object = self.objects.get_mut(&key).expect("an operation in flight is about an object");
        object.end(id, outcome);
        object.advance(&self.model, self.limits);
        Ok(())
    }

    /// Returns the present verdict. At a quiet point this costs next to nothing. Otherwise each
    /// call also judges the events that wait for an operation in flight.
    pub fn verdict(&self) -> SoFar<M::Key> {
        let mut undecided = None;
        for (key, object) in &self.objects {
            match object.now(&self.model, self.limits) {
                StreamState::Alive => {}
                StreamState::Dead(operation) => {
                    return SoFar::Illegal { key: key.clone(), operation };
                }
                StreamState::Lost(limit) => {
                    undecided = undecided.or(Some(SoFar::Unknown { key: key.clone(), limit }))
                }
            }
        }
        undecided.unwrap_or(SoFar::Ok)
    }

    /// Returns the number of operations in flight.
    pub fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Returns the number of events that wait for an operation in flight.
    pub fn waiting(&self) -> usize {
        self.objects.values().map(|object| object.waiting.len()).sum()
    }
}

/// An operation with its end.
struct Ended<M: Model> {
    input: M::Input,
    output: Option<M::Output>,
}

impl<M: Model> Clone for Ended<M> {
    fn clone(&self) -> Self {
        Self { input: self.input.clone(), output: self.output.clone() }
    }
}

impl<M: Model> Ended<M> {
    fn call(&self) -> Call<'_, M::Input, M::Output> {
        Call { input: &self.input, output: self.output.as_ref() }
    }
}

/// An event that has not been judged yet.
enum Waiting<M: Model> {
    /// An invocation with its end, if that is known, and the rank of its return.
    Invoke {
        id: u64,
        input: M::Input,
        end: Option<(Outcome<M::Output>, u32)>,
    },
    Return {
        id: u64,
    },
}

impl<M: Model> Clone for Waiting<M> {
    fn clone(&self) -> Self {
        match self {
            Self::Invoke { id, input, end } => {
                Self::Invoke { id: *id, input: input.clone(), end: end.clone() }
            }
            Self::Return { id } => Self::Return { id: *id },
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StreamState {
    Alive,
    Dead(u64),
    Lost(Limit),
}

/// The pending operations on an object, and the states that it may have been in.
struct KnownStates<M: Model> {
    /// The initial state.
    first: M::State,
    states: Interned<M::State>,
    /// The pending operations, each at the position that is its number.
    operations: Vec<Option<Ended<M>>>,
}

impl<M: Model> Clone for KnownStates<M> {
    fn clone(&self) -> Self {
        Self {
            first: self.first.clone(),
            states: self.states.clone(),
            operations: self.operations.clone(),
        }
    }
}

impl<M: Model> KnownStates<M> {
    fn machine<'a>(&'a mut self, model: &'a M) -> View<'a, M> {
        View { model, known: self }
    }

    /// Gives an operation a number.
    fn add(&mut self, operation: Ended<M>) -> u32 {
        let vacant = self.operations.iter().position(Option::is_none).unwrap_or_else(|| {
            self.operations.push(None);
            self.operations.len() - 1
        });
        self.operations[vacant] = Some(operation);
        position(vacant)
    }

    fn operation(&self, number: u32) -> &Ended<M> {
        self.operations[number as usize].as_ref().expect("a pending operation is known")
    }
}

/// The object in the form that the search uses.
struct View<'a, M: Model> {
    model: &'a M,
    known: &'a mut KnownStates<M>,
}

impl<M: Model> Machine for View<'_, M> {
    fn start(&mut self, now: u64, fades: &mut Fades) -> StateId {
        let rules = Rules { model: self.model, horizon: None };
        self.known.states.number_at(rules, self.known.first.clone(), (now, fades))
    }

    fn step(
        &mut self,
        from: StateId,
        operation: u32,
        now: u64,
        fades: &mut Fades,
    ) -> Option<StateId> {
        let rules = Rules { model: self.model, horizon: None };
        let KnownStates { states, operations, .. } = &mut *self.known;
        let operation =
            operations[operation as usize].as_ref().expect("a pending operation is known");
        states.step(rules, from, operation.call(), (now, fades))
    }

    fn absorbs(&self, later: u32, earlier: u32) -> bool {
        self.model.absorbs(self.known.operation(later).call(), self.known.operation(earlier).call())
    }

    fn states(&self) -> usize {
        self.known.states.len()
    }

    fn bytes(&self) -> usize {
        self.known.states.bytes()
    }
}

/// The search on one key. It does not depend on the model, so it is compiled only once.
struct KeySearch {
    frontier: Frontier<WORDS>,
    /// Numbers of the operations that are pending in the frontier, by id.
    numbers: Vec<(u64, u32)>,
    next_number: u32,
}

// A derived implementation would be compiled again in each crate that has a stream.
impl Clone for KeySearch {
    fn clone(&self) -> Self {
        Self { frontier: self.frontier.clone(), numbers: self.numbers.clone(), ..*self }
    }
}

impl KeySearch {
    fn new(machine: &mut dyn Machine) -> Self {
        Self { frontier: Frontier::new(machine, 0, None), numbers: Vec::new(), next_number: 0 }
    }

    /// Returns the number of an equal pending operation, or else a fresh one.
    fn number(&mut self, is_equal: &dyn Fn(u32) -> bool) -> u32 {
        let equal = self
            .frontier
            .slots
            .iter()
            .find(|other| is_equal(other.operation))
            .map(|other| other.number);
        equal.unwrap_or_else(|| self.fresh())
    }

    /// Returns a number that no pending operation has.
    fn fresh(&mut self) -> u32 {
        self.next_number = (self.next_number + 1) % NEVER;
        self.next_number
    }

    /// Adds an invocation. An operation that will return gets its index here.
    fn enter(&mut self, machine: &mut dyn Machine, id: u64, mut pending: Pending) {
        let is_unknown = pending.returns == NEVER;
        if !is_unknown {
            pending.index = self.fresh();
            self.numbers.push((id, pending.index));
        }
        self.frontier.invoke(machine, pending, is_unknown);
    }

    /// Adds a return. Returns the machine's number for the operation, and the new state; `None` if
    /// it is not pending.
    fn leave(
        &mut self,
        machine: &mut dyn Machine,
        id: u64,
        limits: Limits<'_>,
    ) -> Option<(u32, StreamState)> {
        let (_, index) =
            self.numbers.swap_remove(self.numbers.iter().position(|(other, _)| *other == id)?);
        let operation = self.frontier.slots.at(self.frontier.slots.slot_of(index)).operation;
        let state = match self.frontier.give_back(machine, index, &mut Meter::new(limits)) {
            Ok(true) => StreamState::Alive,
            Ok(false) => StreamState::Dead(id),
            Err(Halt::Limit(limit)) => StreamState::Lost(limit),
            Err(Halt::Pause) => unreachable!("nobody asked for a pause"),
        };
        Some((operation, state))
    }
}

/// The state of the stream for one key.
struct KeyStream<M: Model> {
    search: KeySearch,
    known: KnownStates<M>,
    waiting: VecDeque<Waiting<M>>,
    ended: u32,
    states_max: usize,
    state: StreamState,
}

impl<M: Model> Clone for KeyStream<M> {
    fn clone(&self) -> Self {
        Self {
            search: self.search.clone(),
            known: self.known.clone(),
            waiting: self.waiting.clone(),
            ..*self
        }
    }
}

impl<M: Model> KeyStream<M> {
    fn new(model: &M, key: &M::Key) -> Self {
        let mut known = KnownStates {
            first: model.init_of(key),
            states: Interned::new(),
            operations: Vec::new(),
        };
        Self {
            search: KeySearch::new(&mut known.machine(model)),
            known,
            waiting: VecDeque::new(),
            ended: 0,
            states_max: STATES_KEPT,
            state: StreamState::Alive,
        }
    }

    fn invoke(&mut self, id: u64, input: M::Input) {
        if self.state == StreamState::Alive {
            self.waiting.push_back(Waiting::Invoke { id, input, end: None });
        }
    }

    fn end(&mut self, id: u64, outcome: Outcome<M::Output>) {
        let is_answered = matches!(outcome, Outcome::Ok(_));
        self.ended = self.ended.saturating_add(1).min(NEVER - 1);
        let order = if mutant!(ReturnsInReverse) { NEVER - self.ended } else { self.ended };
        let returns = if is_answered { order } else { NEVER };
        for waiting in &mut self.waiting {
            if let Waiting::Invoke { id: other, end: end @ None, .. } = waiting
                && *other == id
            {
                *end = Some((outcome, returns));
                if is_answered {
                    self.waiting.push_back(Waiting::Return { id });
                }
                return;
            }
        }
    }

    /// Judges the events that need not wait.
    fn advance(&mut self, model: &M, limits: Limits<'_>) {
        while self.state == StreamState::Alive {
            match self.waiting.pop_front() {
                None => return,
                Some(waiting @ Waiting::Invoke { end: None, .. }) => {
                    self.waiting.push_front(waiting);
                    return;
                }
                Some(Waiting::Invoke { id, input, end: Some((outcome, returns)) }) => {
                    self.enter(model, id, input, outcome, returns);
                }
                Some(Waiting::Return { id }) => self.leave(model, id, limits),
            }
        }
        self.waiting.clear();
    }

    fn enter(
        &mut self,
        model: &M,
        id: u64,
        input: M::Input,
        outcome: Outcome<M::Output>,
        returns: u32,
    ) {
        let is_unknown = outcome == Outcome::Unknown;
        if outcome == Outcome::Fail {
            return;
        }

        let output = match outcome {
            Outcome::Ok(output) => Some(output),
            Outcome::Fail | Outcome::Unknown => None,
        };
        let operation = Ended::<M> { input, output };
        let read_only = model.is_read_only(operation.call());
        if is_unknown && read_only {
            return;
        }

        let pending = self.search.frontier.slots.len();
        if pending == WORDS * 64 {
            self.state = StreamState::Lost(Limit::Pending(pending + 1));
            return;
        }

        let number = self.search.number(&|other| {
            let other = self.known.operation(other);
            other.input == operation.input && other.output == operation.output
        });
        let operation = self.known.add(operation);
        let pending =
            Pending { operation, index: NEVER, number, returns, read_only, inert_from: u64::MAX };
        self.search.enter(&mut self.known.machine(model), id, pending);
    }

    fn leave(&mut self, model: &M, id: u64, limits: Limits<'_>) {
        let Some((operation, state)) =
            self.search.leave(&mut self.known.machine(model), id, limits)
        else {
            return;
        };
        self.state = state;
        if state == StreamState::Alive {
            self.known.operations[operation as usize] = None;
        }
        if self.states_max < self.known.states.len() {
            let Frontier { states, configs, .. } = &mut self.search.frontier;
            self.known.states.keep(model, configs.iter_mut().map(|config| &mut config.state));
            states.forget(self.known.states.len());
            self.states_max = STATES_KEPT.max(4 * self.known.states.len());
        }
    }

    /// Returns the verdict for the case that no operation in flight ever ends.
    fn now(&self, model: &M, limits: Limits<'_>) -> StreamState {
        if self.state != StreamState::Alive || self.waiting.is_empty() {
            return self.state;
        }
        let mut supposed = self.clone();
        for waiting in &mut supposed.waiting {
            if let Waiting::Invoke { end: end @ None, .. } = waiting {
                let outcome =
                    if mutant!(InFlightHasFailed) { Outcome::Fail } else { Outcome::Unknown };
                *end = Some((outcome, NEVER));
            }
        }
        supposed.advance(model, limits);
        supposed.state
    }
}
