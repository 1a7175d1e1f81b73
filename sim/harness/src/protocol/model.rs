//! A user's sequential model, as the search for a linearization needs it.
//!
//! Only the adapter is compiled for the user's types. Not here: the search
//! ([`squall_checkers::linearizability`]).

use std::any::Any;
use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

use squall_checkers::history::Operation;
use squall_checkers::model::{Call, Model};

use super::erased::Value;
use super::rules::{Answers, AnyCall, Rules};
use crate::guard::Guard;
use crate::run::Options;
use crate::run::finish::search;
use crate::system::WrongAnswer;

/// A model without its types. States with one `Debug` text are one state.
pub(super) trait AnyModel: Send + Sync {
    fn initial(&self) -> Value;

    fn key(&self, request: &Value) -> String;

    /// The next state, if the request can have this answer.
    fn step(&self, state: &Value, request: &Value, answer: Option<&Value>) -> Option<Value>;
}

struct Typed<K, T, Q, A> {
    key: fn(&Q) -> K,
    initial: T,
    step: fn(&mut T, Q) -> A,
}

impl<K: Debug, T: Any + Clone + Debug + Send + Sync, Q: Any + Clone, A: Any + PartialEq> AnyModel
    for Typed<K, T, Q, A>
{
    fn initial(&self) -> Value {
        Value::of(self.initial.clone())
    }

    fn key(&self, request: &Value) -> String {
        format!("{:?}", (self.key)(request.get()))
    }

    fn step(&self, state: &Value, request: &Value, answer: Option<&Value>) -> Option<Value> {
        let mut state = state.get::<T>().clone();
        let right = (self.step)(&mut state, request.get::<Q>().clone());
        answer.is_none_or(|answer| *answer.get::<A>() == right).then(|| Value::of(state))
    }
}

impl Rules {
    /// Demands that the answers for each key are those of one copy of `initial`, in some order.
    pub fn model<
        K: Any + Debug,
        T: Any + Clone + Debug + Send + Sync,
        Q: Any + Clone,
        A: Any + PartialEq,
    >(
        &mut self,
        key: fn(&Q) -> K,
        initial: T,
        step: fn(&mut T, Q) -> A,
    ) {
        self.answers = Answers::Own(Arc::new(Typed { key, initial, step }));
    }
}

/// Searches the calls of a run for an order that the model allows. `reads` says for each one
/// whether it changes nothing.
pub(super) fn judge(
    model: &dyn AnyModel,
    guard: &Guard,
    calls: Vec<AnyCall>,
    reads: &[bool],
) -> Option<WrongAnswer> {
    let ns = |time: std::time::Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let operation = |((call, is_read), id): ((AnyCall, &bool), u64)| {
        let input = Input {
            key: guard.call(PLACE, || model.key(&call.request)),
            request: call.request,
            is_read: *is_read,
        };
        Operation {
            id,
            client: call.id.client,
            input,
            outcome: call.outcome,
            invoked_at: ns(call.began),
            returned_at: ns(call.ended),
        }
    };

    search(
        &Searched { model, guard },
        calls.into_iter().zip(reads).zip(0..).map(operation).collect(),
        Options::default().search_max,
    )
}

const PLACE: &str = "in its model";

struct Searched<'a> {
    model: &'a dyn AnyModel,
    guard: &'a Guard,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Input {
    key: String,
    request: Value,
    is_read: bool,
}

impl Model for Searched<'_> {
    type Key = String;
    type Input = Input;
    type Output = Value;
    type State = Value;
    type Horizon = ();

    fn partition_key<'a>(&self, input: &'a Input) -> Cow<'a, String> {
        Cow::Borrowed(&input.key)
    }

    fn init(&self) -> Value {
        self.guard.call(PLACE, || self.model.initial())
    }

    fn step(
        &self,
        state: &Value,
        Input { request, is_read, .. }: &Input,
        answer: Option<&Value>,
    ) -> Option<Value> {
        self.guard.call(PLACE, || {
            let next = self.model.step(state, request, answer)?;
            assert!(
                !is_read || next == *state,
                "found that {request:?} changes the state, expected no change because of `is_read`"
            );
            Some(next)
        })
    }

    fn describe(&self, Input { request, .. }: &Input, answer: Option<&Value>) -> String {
        format!("{request:?} -> {}", answer.map_or("unknown", |answer| &answer.text))
    }

    fn describe_state(&self, state: &Value) -> String {
        state.text.to_string()
    }

    fn describe_key(&self, key: &String) -> String {
        key.clone()
    }

    fn state_bytes(&self, state: &Value) -> usize {
        size_of::<Value>() + 2 * state.text.len()
    }

    fn is_read_only(&self, call: Call<'_, Input, Value>) -> bool {
        call.input.is_read
    }
}
