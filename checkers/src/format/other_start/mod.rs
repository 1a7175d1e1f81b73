//! Looks for an initial state with which an illegal history would be legal.
//!
//! The answers of a key suggest a few states (`guesses`). Each is tried as the text that a user would give as `--initial`,
//! so a state that is returned is certain to work. The search is not exhaustive.

mod guesses;

use super::jsonl::json;
use super::spelling::{Asked, Spelling};
use super::value::Value;
use super::{ModelVisitor, with_model};
use crate::history::{History, Operation, Outcome};
use crate::linearizability::{Limits, Verdict, check};
use bytes::Bytes;

/// An operation as files spell it.
pub(super) type Spelled = Operation<Asked, Option<Value>>;

/// An initial state with which a history is legal.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OtherStart {
    /// The name of the model. It is `kv` if registers would have to begin with different values.
    pub model: String,
    /// The state as [`with_model`] takes it; `None` if the objects would have to begin empty.
    pub initial: Option<String>,
}

/// Returns an initial state with which all keys are legal. `of_key` returns the operations of one of `keys` keys. The key
/// `illegal` is tried first, because most searches end there.
pub(super) fn find(
    model: &str,
    (keys, illegal): (usize, usize),
    of_key: &dyn Fn(usize) -> Vec<Spelled>,
    limits: Limits<'_>,
) -> Option<OtherStart> {
    let all_keys = || [illegal].into_iter().chain((0..keys).filter(move |key| *key != illegal)).map(of_key);
    let is_legal = |start: &OtherStart, operations: &[Spelled]| {
        with_model(&start.model, start.initial.clone().map(Bytes::from), IsLegal { operations, limits }) == Ok(true)
    };
    let empty = OtherStart { model: model.to_owned(), initial: None };
    let mut states = Vec::new();
    for operations in all_keys() {
        if !is_legal(&empty, &operations) {
            let fits = |state: &Value| for_all_keys(model, state).is_some_and(|start| is_legal(&start, &operations));
            let state = guesses::of(model, &operations).into_iter().find(fits)?;
            states.push((Value::Text(operations.first()?.input.key()), state));
        }
    }
    let Some((_, first)) = states.first() else { return Some(empty) };
    let same = for_all_keys(model, first);
    let model = if is_register(model) { "kv" } else { model };
    let by_key = OtherStart { model: model.to_owned(), initial: Some(json(&Value::Map(states))) };
    same.into_iter().chain([by_key]).find(|start| all_keys().all(|operations| is_legal(start, &operations)))
}

fn is_register(model: &str) -> bool {
    matches!(model, "register" | "cas-register")
}

/// Spells a state that all keys have; `None` if a command line cannot express it.
fn for_all_keys(model: &str, state: &Value) -> Option<OtherStart> {
    let text = if is_register(model) { String::from_utf8(state.bytes()?.to_vec()).ok()? } else { json(state) };
    Some(OtherStart { model: model.to_owned(), initial: Some(text) })
}

/// Spells an operation.
pub(super) fn spell<M: Spelling>(model: &M, operation: &Operation<M::Input, M::Output>) -> Spelled {
    let outcome = match &operation.outcome {
        Outcome::Ok(output) => Outcome::Ok(model.spell_output(output)),
        Outcome::Fail => Outcome::Fail,
        Outcome::Unknown => Outcome::Unknown,
    };
    with(operation, model.spell_input(&operation.input), outcome)
}

/// Returns the operation with another input and outcome.
fn with<I, O, J, P>(operation: &Operation<I, O>, input: J, outcome: Outcome<P>) -> Operation<J, P> {
    let Operation { id, client, invoked_at, returned_at, .. } = *operation;
    Operation { id, client, input, outcome, invoked_at, returned_at }
}

/// Judges operations. A search that reaches a limit counts as no.
struct IsLegal<'a> {
    operations: &'a [Spelled],
    limits: Limits<'a>,
}

impl ModelVisitor for IsLegal<'_> {
    type Out = bool;

    fn judge<M: Spelling>(self, model: &M) -> bool {
        let typed = |operation: &Spelled| {
            let f = super::spelling::named(M::OPERATIONS, operation.input.f).ok()?.name;
            let input = model.input(&Asked { f, ..operation.input.clone() }).ok()?;
            let outcome = match &operation.outcome {
                Outcome::Ok(answer) => Outcome::Ok(model.output(&input, answer.as_ref()).ok()?),
                Outcome::Fail => Outcome::Fail,
                Outcome::Unknown => Outcome::Unknown,
            };
            Some(with(operation, input, outcome))
        };
        let history = self.operations.iter().map(typed).collect::<Option<Vec<_>>>().and_then(|all| History::new(all).ok());
        history.is_some_and(|history| matches!(check(model, &history, self.limits), Verdict::Ok(_)))
    }
}
