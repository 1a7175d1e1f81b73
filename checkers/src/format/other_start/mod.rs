//! Looks for an initial state with which an illegal history would be legal.
//!
//! The answers of a key suggest a few states (`guesses`). Each is tried as the text that a user
//! would give as `--initial`, so a state that is returned is certain to work. The search is not
//! exhaustive.

mod guesses;

use super::any_model::{AnyModel, with_any_model};
use super::jsonl::json;
use super::spelling::{Asked, Spelled, named};
use super::value::Value;
use crate::history::Outcome;
use crate::linearizability::{Limits, Verdict, check_keys};
use bytes::Bytes;

/// An initial state with which a history is legal.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OtherStart {
    /// The name of the model. It is `kv` if registers would have to begin with different values.
    pub model: String,
    /// The state as [`with_model`](super::with_model) takes it; `None` if the objects would have to
    /// begin empty.
    pub initial: Option<String>,
}

/// Returns an initial state with which all keys are legal. `of_key` returns the operations of one
/// of `keys` keys. The key `illegal` is tried first, because most searches end there.
pub(super) fn find(
    model: &str,
    (keys, illegal): (usize, usize),
    of_key: &dyn Fn(usize) -> Vec<Spelled>,
    limits: Limits<'_>,
) -> Option<OtherStart> {
    let all_keys =
        || [illegal].into_iter().chain((0..keys).filter(move |key| *key != illegal)).map(of_key);
    let is_legal = |start: &OtherStart, operations: &[Spelled]| {
        let mut verdict = None;
        let initial = start.initial.clone().map(Bytes::from);
        let known = with_any_model(&start.model, initial, &mut |model| {
            verdict = judge(model, operations, limits)
        });
        known.is_ok() && matches!(verdict, Some(Verdict::Ok(_)))
    };

    let empty = OtherStart { model: model.to_owned(), initial: None };
    let mut states = Vec::new();
    for operations in all_keys() {
        if !is_legal(&empty, &operations) {
            let fits = |state: &Value| {
                for_all_keys(model, state).is_some_and(|start| is_legal(&start, &operations))
            };
            let state = guesses::of(model, &operations).into_iter().find(fits)?;
            states.push((Value::Text(operations.first()?.input.key()), state));
        }
    }

    let Some((_, first)) = states.first() else { return Some(empty) };
    let same = for_all_keys(model, first);
    let model = if is_register(model) { "kv" } else { model };
    let by_key = OtherStart { model: model.to_owned(), initial: Some(json(&Value::Map(states))) };
    same.into_iter()
        .chain([by_key])
        .find(|start| all_keys().all(|operations| is_legal(start, &operations)))
}

fn is_register(model: &str) -> bool {
    matches!(model, "register" | "cas-register")
}

/// Spells a state that all keys have; `None` if a command line cannot express it.
fn for_all_keys(model: &str, state: &Value) -> Option<OtherStart> {
    let text = if is_register(model) {
        String::from_utf8(state.bytes()?.to_vec()).ok()?
    } else {
        json(state)
    };
    Some(OtherStart { model: model.to_owned(), initial: Some(text) })
}

/// Judges operations; `None` if the model does not have them.
fn judge(
    model: &mut dyn AnyModel,
    operations: &[Spelled],
    limits: Limits<'_>,
) -> Option<Verdict<usize>> {
    model.reserve(operations.len());
    for (place, operation) in operations.iter().enumerate() {
        let asked = Asked {
            f: named(model.names(), operation.input.f).ok()?.name,
            ..operation.input.clone()
        };
        model.invoke(operation.id, operation.client, &asked, operation.invoked_at).ok()?;
        match &operation.outcome {
            Outcome::Ok(answer) => {
                model.answer(place, answer.as_ref(), operation.returned_at).ok()?
            }
            outcome => model.end(place, *outcome == Outcome::Fail, operation.returned_at),
        }
    }

    model.seal().ok()?;
    let history = model.history(0);
    check_keys(&*history, &history.by_key(), &|rank| rank, None, limits, &mut |_| {})
}
