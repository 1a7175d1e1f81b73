//! One object with its operations, without the types of its model.
//!
//! [`ObjectOf`] is compiled once for each model. The algorithms use [`Object`] and [`Machine`], and
//! are compiled only once.
//! Not here: the search for an order (`algorithm`).
//! Read next: `partition`, `states`.

use super::interned::{Interned, Rules};
use super::partition::{Partition, Spans, position};
use super::states::{Anew, Fades, Machine, Restart, StateId};
use crate::history::{Operation, Outcome};
use crate::intern::{Index, hash_of};
use crate::model::{Access, Call, Membership, Model, Queueing, Use, Value};
use crate::mutants::mutant;
use std::rc::Rc;

/// A model's operation.
pub(super) type OperationOf<M> = Operation<<M as Model>::Input, <M as Model>::Output>;

/// An operation without its input and output.
pub(super) type Bare = Operation<(), ()>;

/// The values that may leave a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Leaves {
    Oldest,
    Any,
}

/// The interface of an object for the algorithms. Operations are named by their positions in
/// [`Partition::ops`].
pub(crate) trait Object {
    /// Returns the intervals in which its operations were pending.
    fn partition(&self) -> &Partition;

    /// Returns an operation without its input and output.
    fn bare(&self, operation: u32) -> Bare;

    /// Returns the id of an operation.
    fn id(&self, operation: u32) -> u64;

    /// Returns the hash of an operation's input and answer.
    fn hash(&self, operation: u32) -> u64;

    /// Returns whether two operations have equal inputs with equal answers.
    fn are_equal(&self, one: u32, other: u32) -> bool;

    /// Returns the value of the object before any access.
    fn initial_value(&self) -> Value<'_>;

    /// Returns an operation in the form of [`Model::access`]; `None` if it does not have that form.
    fn access(&self, operation: u32) -> Option<Access<'_>>;

    /// Returns an operation in the form of [`Model::queueing`], or of
    /// [`Model::queueing_unordered`].
    fn queueing(&self, operation: u32, leaves: Leaves) -> Option<Queueing<'_>>;

    /// Returns an operation in the form of [`Model::membership`].
    fn membership(&self, operation: u32) -> Option<Membership<'_>>;

    /// Returns the object before any operation, with knowledge of the rest of the history.
    fn machine(&self) -> Anew<'_>;

    /// Returns whether the order is valid: it holds every answered operation once, none that
    /// returned before one ahead of it was invoked, and gives each the answer it had.
    ///
    /// The test does not use the rules by which orders are found. It replays the order on the plain
    /// model and against real time. So a wrong rule cannot make a history look right.
    fn is_explained_by(&self, order: &[u32]) -> bool;

    /// Describes the state after these operations; `None` if they cannot take effect one by one
    /// with the answers that they had.
    fn state_after(&self, order: &[u32]) -> Option<String>;

    /// Returns a part of the history: these operations, each with whether its answer counts.
    /// Without an answer it may have had no effect.
    fn part(&self, operations: &[(u32, bool)]) -> Box<dyn Object + '_>;
}

impl dyn Object + '_ {
    /// Returns the ids of these operations.
    pub(super) fn ids(&self, operations: &[u32]) -> Vec<u64> {
        operations.iter().map(|operation| self.id(*operation)).collect()
    }

    /// Returns a number for each operation; equal for equal inputs with equal answers.
    pub(super) fn numbers(&self) -> Vec<u32> {
        let count = self.partition().ops.len();
        let mut index = Index::with_capacity(count);
        let number = |place| {
            let hash = self.hash(place);
            index.find(hash, |other| self.are_equal(other, place)).unwrap_or_else(|| {
                index.insert(hash, place, &|other| self.hash(other));
                place
            })
        };
        (0..position(count)).map(number).collect()
    }

    /// Returns all operations in some form; `None` if one does not have it.
    pub(super) fn all<T>(&self, form: impl Fn(u32) -> Option<T>) -> Option<Vec<T>> {
        let count = self.partition().ops.len();
        let mut all = Vec::new();
        for operation in 0..position(count) {
            let formed = form(operation)?;
            // Most forms fail at the first operation, and need no memory.
            if operation == 0 {
                all.reserve_exact(count);
            }
            all.push(formed);
        }
        Some(all)
    }
}

/// An operation that may have had an effect or saw one.
pub(super) struct Known<'a, M: Model> {
    operation: &'a OperationOf<M>,
    /// True if the operation has an answer that counts.
    is_answered: bool,
}

impl<'a, M: Model> Known<'a, M> {
    pub(super) fn new(operation: &'a OperationOf<M>) -> Self {
        Self { operation, is_answered: matches!(operation.outcome, Outcome::Ok(_)) }
    }

    /// Returns the operation as the model sees it.
    pub(super) fn call(&self) -> Call<'a, M::Input, M::Output> {
        Call {
            input: &self.operation.input,
            output: self.operation.outcome.output().filter(|_| self.is_answered),
        }
    }
}

/// The relevant operations on one object.
pub(super) struct ObjectOf<'a, M: Model> {
    model: &'a M,
    ops: Vec<Known<'a, M>>,
    partition: Partition,
}

impl<'a, M: Model> ObjectOf<'a, M> {
    /// Collects the operations at these positions of a history. They must be on the same object.
    pub(super) fn at(model: &'a M, operations: &'a [OperationOf<M>], places: &[u32]) -> Box<Self> {
        let mut ops = Vec::with_capacity(places.len());
        for place in places {
            ops.push(Known { operation: &operations[*place as usize], is_answered: true });
        }
        Self::of(model, ops)
    }

    /// Drops failed operations and reads without an answer, because they carry no information. An
    /// operation in `ops` stays answered only if it has an answer.
    fn of(model: &'a M, mut ops: Vec<Known<'a, M>>) -> Box<Self> {
        let mut spans = Spans::with_capacity(ops.len());
        let mut kept = 0;
        for at in 0..ops.len() {
            let Known { operation, is_answered } = ops[at];
            let known = match operation.outcome {
                Outcome::Ok(_) => Known { operation, is_answered },
                Outcome::Unknown => Known { operation, is_answered: false },
                Outcome::Fail => continue,
            };
            let read_only = model.is_read_only(Known::<M>::call(&known));
            if known.is_answered || !(read_only || mutant!(UnknownMeansNever)) {
                spans.add(
                    operation.invoked_at,
                    known.is_answered.then_some(operation.returned_at),
                    read_only,
                );
                ops[kept] = known;
                kept += 1;
            }
        }
        ops.truncate(kept);
        Box::new(Self { model, ops, partition: spans.partition() })
    }

    /// Returns the parts in which equal operations are equal.
    fn compared(&self, operation: u32) -> (&M::Input, Option<&M::Output>) {
        let Call { input, output } = self.call(operation);
        (input, if mutant!(EqualWhateverTheAnswer) { None } else { output })
    }

    fn call(&self, operation: u32) -> Call<'a, M::Input, M::Output> {
        self.ops[operation as usize].call()
    }

    /// Returns the state of the object before any operation.
    fn init(&self) -> M::State {
        // Without an operation the key is unknown, and the state does not matter.
        let first = self.ops.first();
        first.map_or_else(
            || self.model.init(),
            |op| self.model.init_of(&self.model.partition_key(&op.operation.input)),
        )
    }

    /// Returns the model's knowledge of the rest of the history at each return.
    fn horizon(&self) -> M::Horizon {
        let mut uses = Vec::with_capacity(self.ops.len());
        self.partition.by_return(&mut |operation, returns| {
            uses.push(Use { call: self.call(operation), returns })
        });
        self.model.horizon(&uses)
    }
}

impl<M: Model> Object for ObjectOf<'_, M> {
    fn partition(&self) -> &Partition {
        &self.partition
    }

    fn bare(&self, operation: u32) -> Bare {
        self.ops[operation as usize].operation.bare()
    }

    fn id(&self, operation: u32) -> u64 {
        self.ops[operation as usize].operation.id
    }

    fn hash(&self, operation: u32) -> u64 {
        hash_of(&self.compared(operation))
    }

    fn are_equal(&self, one: u32, other: u32) -> bool {
        self.compared(one) == self.compared(other)
    }

    fn initial_value(&self) -> Value<'_> {
        let first = self.ops.first();
        let of = |op: &Known<'_, M>| {
            self.model.initial_value_of(&self.model.partition_key(&op.operation.input))
        };
        first.map_or_else(|| self.model.initial_value(), of)
    }

    fn access(&self, operation: u32) -> Option<Access<'_>> {
        self.model.access(self.call(operation))
    }

    fn queueing(&self, operation: u32, leaves: Leaves) -> Option<Queueing<'_>> {
        match leaves {
            Leaves::Oldest => self.model.queueing(self.call(operation)),
            Leaves::Any => self.model.queueing_unordered(self.call(operation)),
        }
    }

    fn membership(&self, operation: u32) -> Option<Membership<'_>> {
        self.model.membership(self.call(operation))
    }

    fn machine(&self) -> Anew<'_> {
        let horizon = Rc::new(self.horizon());
        Box::new(MachineOf {
            object: self,
            horizon,
            foresight: true,
            first: self.init(),
            states: Interned::new(),
        })
    }

    fn is_explained_by(&self, order: &[u32]) -> bool {
        let mut object = Replayed::new(self.init());
        let mut missing = self.ops.iter().filter(|op| op.is_answered).count();
        for operation in order {
            let known = &self.ops[*operation as usize];
            missing = missing.saturating_sub(known.is_answered.into());
            if !object.takes(self.model, known) {
                return false;
            }
        }
        missing == 0 && are_distinct(order, self.ops.len())
    }

    fn state_after(&self, order: &[u32]) -> Option<String> {
        let mut state = self.init();
        for operation in order {
            let Call { input, output } = self.call(*operation);
            state = self.model.step(&state, input, output)?;
        }
        Some(self.model.describe_state(&state))
    }

    fn part(&self, operations: &[(u32, bool)]) -> Box<dyn Object + '_> {
        let mut ops = Vec::with_capacity(operations.len());
        for (place, is_answered) in operations {
            let known = &self.ops[*place as usize];
            ops.push(Known {
                operation: known.operation,
                is_answered: known.is_answered && *is_answered,
            });
        }
        Self::of(self.model, ops)
    }
}

/// Returns whether no operation occurs twice. All are below `count`.
fn are_distinct(order: &[u32], count: usize) -> bool {
    let mut occurred = vec![false; count];
    order.iter().all(|operation| !std::mem::replace(&mut occurred[*operation as usize], true))
}

/// An object on which operations take effect one by one.
struct MachineOf<'p, 'a, M: Model> {
    object: &'p ObjectOf<'a, M>,
    horizon: Rc<M::Horizon>,
    /// True if it uses knowledge of the rest of the history.
    foresight: bool,
    /// The state in which it begins.
    first: M::State,
    states: Interned<M::State>,
}

impl<'p, 'a, M: Model> MachineOf<'p, 'a, M> {
    fn beginning(&self, first: M::State, foresight: bool) -> Self {
        Self {
            object: self.object,
            horizon: Rc::clone(&self.horizon),
            foresight,
            first,
            states: Interned::new(),
        }
    }
}

impl<M: Model> Machine for MachineOf<'_, '_, M> {
    fn start(&mut self, now: u64, fades: &mut Fades) -> StateId {
        let rules =
            Rules { model: self.object.model, horizon: self.foresight.then_some(&*self.horizon) };
        self.states.number_at(rules, self.first.clone(), (now, fades))
    }

    fn step(
        &mut self,
        from: StateId,
        operation: u32,
        now: u64,
        fades: &mut Fades,
    ) -> Option<StateId> {
        let rules =
            Rules { model: self.object.model, horizon: self.foresight.then_some(&*self.horizon) };
        self.states.step(rules, from, self.object.call(operation), (now, fades))
    }

    fn absorbs(&self, later: u32, earlier: u32) -> bool {
        self.object.model.absorbs(self.object.call(later), self.object.call(earlier))
    }

    fn states(&self) -> usize {
        self.states.len()
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
    }
}

impl<'p, M: Model> Restart<'p> for MachineOf<'p, '_, M> {
    fn inert_from(&self, operation: u32) -> u64 {
        if self.foresight {
            self.object.model.inert_from(&self.horizon, self.object.call(operation).input)
        } else {
            u64::MAX
        }
    }

    fn again(&self, foresight: bool) -> Anew<'p> {
        Box::new(self.beginning(self.first.clone(), foresight))
    }

    fn begin_in(&self, state: StateId) -> Anew<'p> {
        Box::new(self.beginning(self.states.get(state).clone(), self.foresight))
    }

    fn describe(&self, state: StateId) -> String {
        self.object.model.describe_state(self.states.get(state))
    }
}

/// One object while an order is replayed on it.
pub(super) struct Replayed<M: Model> {
    /// `None` after an impossible operation.
    state: Option<M::State>,
    last_invocation: u64,
}

impl<M: Model> Replayed<M> {
    pub(super) fn new(initial: M::State) -> Self {
        Self { state: Some(initial), last_invocation: 0 }
    }

    /// Applies the operation. Returns whether it may come next.
    pub(super) fn takes(&mut self, model: &M, known: &Known<'_, M>) -> bool {
        self.last_invocation = known.operation.invoked_at.max(self.last_invocation);
        let is_free = !known.is_answered || mutant!(WitnessIgnoresTime);
        let returns_in_time = is_free || self.last_invocation <= known.operation.returned_at;
        let state = self.state.take().filter(|_| returns_in_time);
        let Call { input, output } = known.call();
        self.state = state.and_then(|state| model.advance(state, input, output));
        self.state.is_some()
    }
}
