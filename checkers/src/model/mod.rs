//! Sequential specifications: the possible answers of an object if operations come one by one.
//!
//! Not here: concurrency and real time (`linearizability`).
//! Read next: [`register`], the simplest model; [`kv`], the one with the most operations;
//! [`nondeterministic`], for objects that may do one of several things; [`initial`], for objects
//! that do not begin empty.
//!
//! | model | operations |
//! | --- | --- |
//! | [`register`] | read, write |
//! | [`cas_register`] | read, write, compare-and-set |
//! | [`kv`] | get, put, append, compare-and-set, delete |
//! | [`append_list`] | append an element, read all |
//! | [`set`] | add, remove, contains, read all |
//! | [`counter`] | add, read |
//! | [`queue`] | enqueue, dequeue |
//! | [`unordered_queue`] | the same, but any value may be dequeued |
//! | [`lock`] | acquire with a fencing token, release |
//! | [`owned_lock`] | the same, but only the holder may release; reentrant or not |
//!
//! Every operation names a key, and each key is judged by itself. A history of a single object may
//! leave the key empty.

mod access;
pub mod append_list;
pub mod cas_register;
mod collection;
pub mod counter;
pub mod initial;
pub mod kv;
pub mod lock;
pub mod nondeterministic;
pub mod owned_lock;
pub mod queue;
pub mod register;
pub mod set;
mod text;
pub mod unordered_queue;

pub use access::{Access, Value};
pub use collection::{Membership, Queueing};
use std::borrow::Cow;
use std::hash::Hash;

/// An operation in the form that the search uses: its input and, if it is known, its output.
#[derive(Debug)]
pub struct Call<'a, I, O> {
    /// The input.
    pub input: &'a I,
    /// The output; `None` if the outcome is unknown.
    pub output: Option<&'a O>,
}

// Derived implementations would require `I: Clone` and `O: Clone`, but only references are copied.
impl<I, O> Clone for Call<'_, I, O> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<I, O> Copy for Call<'_, I, O> {}

/// An operation with its return, after which it no longer observes anything.
#[derive(Debug)]
pub struct Use<'a, I, O> {
    /// The operation.
    pub call: Call<'a, I, O>,
    /// The position of its return among the returns of its partition, counted from 1; `u64::MAX` if
    /// it never returned.
    pub returns: u64,
}

/// A deterministic object, independent per partition key.
///
/// These methods define the object: `partition_key`, `init`, `step` and, for people, the three
/// `describe` methods. All others are knowledge that makes the search fast. Their defaults claim
/// nothing and are right for every model. A false answer makes verdicts wrong, so each method
/// states exactly what it promises.
///
/// # Example: a model of one's own, a number that only rises
///
/// ```
/// use squall_checkers::history::{History, Operation, Outcome};
/// use squall_checkers::linearizability::{Limits, Verdict, check};
/// use squall_checkers::model::Model;
/// use std::borrow::Cow;
///
/// struct Maximum;
///
/// #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
/// enum Ask {
///     /// Answered by the greatest number so far.
///     Raise(u64),
/// }
///
/// impl Model for Maximum {
///     type Key = (); // There is only one.
///     type Input = Ask;
///     type Output = u64;
///     type State = u64;
///     type Horizon = ();
///
///     fn partition_key<'a>(&self, _: &'a Ask) -> Cow<'a, ()> {
///         Cow::Owned(())
///     }
///
///     fn init(&self) -> u64 {
///         0
///     }
///
///     fn step(&self, maximum: &u64, Ask::Raise(to): &Ask, answer: Option<&u64>) -> Option<u64> {
///         let raised = *maximum.max(to);
///         answer.is_none_or(|answer| *answer == raised).then_some(raised)
///     }
///
///     fn describe(&self, Ask::Raise(to): &Ask, answer: Option<&u64>) -> String {
///         format!("raise to {to} -> {answer:?}")
///     }
///
///     fn describe_state(&self, maximum: &u64) -> String {
///         maximum.to_string()
///     }
///
///     fn describe_key(&self, _: &()) -> String {
///         "the maximum".to_owned()
///     }
/// }
///
/// let raise = |id, to, answer| Operation {
///     id,
///     client: id,
///     input: Ask::Raise(to),
///     outcome: Outcome::Ok(answer),
///     invoked_at: 10 * id,
///     returned_at: 10 * id + 5,
/// };
/// let judge = |answer| {
///     let history =
///         History::new(vec![raise(1, 7, 7), raise(2, 3, answer)]).expect("it is well-formed");
///     check(&Maximum, &history, Limits::default())
/// };
/// assert_eq!(judge(7), Verdict::Ok([((), vec![1, 2])].into()));
/// assert!(matches!(judge(3), Verdict::Illegal(_)), "it fell");
/// ```
pub trait Model {
    /// The key of an object. Objects with different keys do not influence each other.
    type Key: Clone + Ord + Hash;
    /// The input of an operation.
    type Input: Clone + Ord + Hash;
    /// The answer to an operation.
    type Output: Clone + Ord + Hash;
    /// The state of one object.
    type State: Clone + Eq + Hash;
    /// Knowledge about the rest of a history, from [`Model::horizon`]; `()` if there is none.
    type Horizon: Default;

    /// Returns the key of the object that an operation is about. It is borrowed if the input holds
    /// it, so that millions of operations need no copy.
    fn partition_key<'a>(&self, input: &'a Self::Input) -> Cow<'a, Self::Key>;

    /// Returns the state of an object before any operation.
    fn init(&self) -> Self::State;

    /// Returns the state of the object under this key before any operation, if not all objects
    /// begin alike.
    fn init_of(&self, _key: &Self::Key) -> Self::State {
        self.init()
    }

    /// Returns the state after the operation, or `None` if the operation cannot have this answer in
    /// this state.
    ///
    /// Without an output every answer is possible, so the result is always `Some`.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// The same as [`Model::step`], for a state that is no longer needed. Models whose states are
    /// expensive to copy can avoid the copy here.
    fn advance(
        &self,
        state: Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Option<Self::State> {
        self.step(&state, input, output)
    }

    /// Describes an operation for people, such as `get -> "v1"`.
    fn describe(&self, input: &Self::Input, output: Option<&Self::Output>) -> String;

    /// Describes a state for people, such as `"v1"`.
    fn describe_state(&self, state: &Self::State) -> String;

    /// Describes a partition key for people.
    fn describe_key(&self, key: &Self::Key) -> String;

    /// Returns the approximate size of a state in bytes. The checker uses it for its limit on
    /// memory.
    fn state_bytes(&self, _state: &Self::State) -> usize {
        size_of::<Self::State>()
    }

    /// Promises that this operation changes nothing, in all states in which it is possible.
    ///
    /// This is more than "changes nothing in the present state": a put of the value that is already
    /// there is not a read, because it may matter later.
    fn is_read_only(&self, _call: Call<'_, Self::Input, Self::Output>) -> bool {
        false
    }

    /// Promises that wherever `later` is possible, `earlier` is possible as well. `later` must then
    /// still be possible after it, with the same result.
    fn absorbs(
        &self,
        _later: Call<'_, Self::Input, Self::Output>,
        _earlier: Call<'_, Self::Input, Self::Output>,
    ) -> bool {
        false
    }

    /// Converts the operation to an access to the one value that the object holds; `None` if it has
    /// no such form. Promises that `step` agrees.
    fn access<'a>(&self, _call: Call<'a, Self::Input, Self::Output>) -> Option<Access<'a>> {
        None
    }

    /// Returns the value of an object before any access.
    fn initial_value(&self) -> Value<'_> {
        Value::Absent
    }

    /// Returns the value of the object under this key before any access, if not all objects begin
    /// alike.
    fn initial_value_of(&self, _key: &Self::Key) -> Value<'_> {
        self.initial_value()
    }

    /// Converts a state to the one value that [`Model::access`] uses; `None` if it has no such
    /// form.
    fn value_of<'a>(&self, _state: &'a Self::State) -> Option<Value<'a>> {
        None
    }

    /// Converts the operation to one on a queue that was empty at first; `None` if it has no such
    /// form. Promises that `step` agrees.
    fn queueing<'a>(&self, _call: Call<'a, Self::Input, Self::Output>) -> Option<Queueing<'a>> {
        None
    }

    /// As [`Model::queueing`], for a queue from which any value may be taken, not only the oldest
    /// one.
    fn queueing_unordered<'a>(
        &self,
        _call: Call<'a, Self::Input, Self::Output>,
    ) -> Option<Queueing<'a>> {
        None
    }

    /// Converts the operation to one on a set that was empty at first; `None` if it has no such
    /// form. Promises that `step` agrees.
    fn membership<'a>(&self, _call: Call<'a, Self::Input, Self::Output>) -> Option<Membership<'a>> {
        None
    }

    /// Looks ahead over all operations on one object, for `fades` and `inert_from`.
    fn horizon(&self, _uses: &[Use<'_, Self::Input, Self::Output>]) -> Self::Horizon {
        Self::Horizon::default()
    }

    /// Returns another state, and the return after which the state fades into it. Promises that no
    /// operation that returns later can distinguish the two, in whatever order these operations
    /// come. `None` if the state may always matter. The other state must not fade itself.
    fn fades(&self, _horizon: &Self::Horizon, _state: &Self::State) -> Option<(u64, Self::State)> {
        None
    }

    /// Returns the first return from which on this operation is inert if its outcome is unknown.
    /// Promises that it then takes *every* state to one that has faded into the same state, and
    /// that all inert operations do so.
    fn inert_from(&self, _horizon: &Self::Horizon, _input: &Self::Input) -> u64 {
        u64::MAX
    }
}
