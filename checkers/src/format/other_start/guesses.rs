//! The initial states that the operations on one key suggest, for each bundled model.
//!
//! A guess may be wrong. Not here: trying it (`super`).

use super::super::value::Value;
use super::Spelled;
use crate::history::Outcome;
use crate::sort;
use std::collections::BTreeMap;

/// The maximum number of guesses for a key. Each costs a search.
const GUESSES_MAX: usize = 64;

/// Stands for a value of which only the presence is known.
const ANY: &str = "anything";

/// A number for each value. Sets of values use it too, because each further type of B-tree is much
/// code.
type ByValue<'a> = BTreeMap<&'a Value, u64>;

/// Returns guesses, the likeliest first. The operations are sorted by invocation.
pub(super) fn of(model: &str, operations: &[Spelled]) -> Vec<Value> {
    let operations: Vec<&Spelled> =
        operations.iter().filter(|operation| operation.outcome != Outcome::Fail).collect();
    let guesses = match model {
        "register" | "cas-register" | "kv" => values(&operations),
        "counter" => sums(&operations),
        "append-list" => prefixes(&operations),
        "set" => vec![elements(&operations)],
        "queue" | "unordered-queue" => queues(&operations),
        // A lock is held, by one of the tokens or holders that occur.
        _ => operations
            .iter()
            .map(|operation| operation.input.a.clone())
            .chain([Value::Bool(true)])
            .collect(),
    };

    let mut seen = ByValue::new();
    guesses
        .iter()
        .filter(|guess| **guess != Value::Null && seen.insert(guess, 0).is_none())
        .take(GUESSES_MAX)
        .cloned()
        .collect()
}

fn answer(operation: &Spelled) -> Option<&Value> {
    operation.outcome.output()?.as_ref()
}

fn is_answered(operation: &Spelled) -> bool {
    operation.outcome.output().is_some()
}

/// Returns the operation with an answer that returned first.
fn first_answered<'a>(operations: &[&'a Spelled]) -> Option<&'a Spelled> {
    operations
        .iter()
        .copied()
        .filter(|operation| answer(operation).is_some())
        .min_by_key(|operation| operation.returned_at)
}

/// The values that were read or expected before the first write had ended, also without the
/// appended parts.
fn values(operations: &[&Spelled]) -> Vec<Value> {
    let writes = operations
        .iter()
        .filter(|operation| matches!(operation.input.f, "write" | "put") && is_answered(operation));
    let overwritten_at = writes.map(|write| write.returned_at).min().unwrap_or(u64::MAX);
    let early = || operations.iter().take_while(|operation| operation.invoked_at <= overwritten_at);
    let appended: Vec<_> =
        early().filter(|one| one.input.f == "app").filter_map(|one| one.input.a.bytes()).collect();
    let seen = early().filter_map(|one| {
        if one.input.f == "cas" { one.input.a.bytes() } else { answer(one)?.bytes() }
    });
    let shorter = |value: &bytes::Bytes| {
        let part = appended.iter().find(|part| !part.is_empty() && value.ends_with(part))?;
        Some(value.slice(..value.len() - part.len()))
    };
    let mut guesses = Vec::new();
    for value in seen.take(GUESSES_MAX) {
        let shortened: Vec<_> = std::iter::successors(Some(value), shorter).collect();
        guesses.extend(shortened.into_iter().rev().take(GUESSES_MAX).map(Value::Text));
    }
    guesses.push(Value::text(ANY));
    guesses
}

/// The first sum that was answered, without the amounts that it contains or may contain.
fn sums(operations: &[&Spelled]) -> Vec<Value> {
    let Some(first) = first_answered(operations) else { return Vec::new() };
    let Some(Value::Int(sum)) = answer(first) else { return Vec::new() };
    let (mut rest, mut perhaps) = (*sum, vec![0]);
    for operation in
        operations.iter().take_while(|operation| operation.invoked_at <= first.returned_at)
    {
        let Value::Int(amount) = operation.input.a else { continue };
        if operation.id == first.id
            || is_answered(operation) && operation.returned_at < first.invoked_at
        {
            rest -= amount;
        } else if perhaps.len() < GUESSES_MAX {
            perhaps = perhaps.iter().flat_map(|part| [*part, part + amount]).collect();
            perhaps.sort_unstable();
            perhaps.dedup();
        }
    }
    perhaps.into_iter().map(|part| Value::Int(rest - part)).collect()
}

/// The beginnings of the first list that was read. Each has all elements that nobody has appended.
fn prefixes(operations: &[&Spelled]) -> Vec<Value> {
    let Some(Value::List(list)) = first_answered(operations).and_then(answer) else {
        return Vec::new();
    };
    let mut appended = ByValue::new();
    appended.extend(operations.iter().map(|operation| (&operation.input.a, 0)));
    let shortest =
        list.iter().rposition(|element| !appended.contains_key(element)).map_or(1, |last| last + 1);
    (shortest..=list.len())
        .take(GUESSES_MAX)
        .map(|length| Value::List(list[..length].to_vec()))
        .collect()
}

/// The elements that were found in a set before anybody began to add them.
fn elements(operations: &[&Spelled]) -> Value {
    let mut added_at = ByValue::new();
    for add in operations
        .iter()
        .filter(|one| one.input.f == "add" && answer(one) != Some(&Value::Bool(false)))
    {
        added_at.entry(&add.input.a).or_insert(add.invoked_at);
    }

    let mut elements = ByValue::new();
    for operation in operations {
        let found = match (operation.input.f, answer(operation)) {
            (_, Some(Value::List(all))) => &all[..],
            ("add", Some(Value::Bool(false)))
            | ("remove" | "contains", Some(Value::Bool(true))) => {
                std::slice::from_ref(&operation.input.a)
            }
            _ => &[],
        };
        let early = found
            .iter()
            .filter(|element| added_at.get(element).is_none_or(|at| operation.returned_at < *at));
        elements.extend(early.map(|element| (element, 0)));
    }
    Value::List(elements.into_keys().cloned().collect())
}

/// The values that left a queue although no enqueue accounts for them, and the first values that
/// left it.
fn queues(operations: &[&Spelled]) -> Vec<Value> {
    let mut dequeues: Vec<_> =
        operations.iter().filter_map(|one| Some((one.returned_at, answer(one)?))).collect();
    dequeues.retain(|(_, value)| **value != Value::Null);
    sort::by(&mut dequeues, Ord::cmp);

    let mut enqueues =
        operations.iter().filter(|operation| operation.input.f == "enqueue").peekable();
    let (mut waiting, mut foreign) = (ByValue::new(), Vec::new());
    for (returned_at, value) in &dequeues {
        while let Some(enqueue) = enqueues.next_if(|enqueue| enqueue.invoked_at <= *returned_at) {
            *waiting.entry(&enqueue.input.a).or_default() += 1;
        }
        match waiting.get_mut(value) {
            Some(count @ 1..) => *count -= 1,
            _ => foreign.push((*value).clone()),
        }
    }

    let first =
        |length: usize| dequeues[..length].iter().map(|(_, value)| (*value).clone()).collect();
    let longer = (foreign.len().max(1)..=dequeues.len()).take(4).map(first);
    [foreign].into_iter().chain(longer).map(Value::List).collect()
}
