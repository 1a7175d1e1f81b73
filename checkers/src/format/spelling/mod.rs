//! The names of a model's operations in files, in all formats.
//!
//! | model | operations, with `a` and `b` as arguments and `out` as answer |
//! | --- | --- |
//! | `register` | `read` -> value or null, `write` a |
//! | `cas-register` | `read` -> value or null, `write` a, `cas` a (expected, null: nothing there) b (new) -> true or false |
//! | `kv` | `get` -> value or null, `put` a, `app` a, `cas` a b -> true or false, `del` (-> whether it was there) |
//! | `append-list` | `append` a, `read` -> list |
//! | `set` | `add` a and `remove` a (-> whether it changed anything), `contains` a -> true or false, `read` -> list |
//! | `counter` | `add` a (-> the sum after it), `read` -> the sum; null is 0 |
//! | `queue` | `enqueue` a, `dequeue` -> value, or null: empty |
//! | `unordered-queue` | as `queue` |
//! | `lock` | `acquire` -> token (null or true: none, false: busy), `release` a (the token, null: any) -> false if not held |
//! | `owned-lock`, `reentrant-lock` | `acquire` a (owner, null: the client) -> as `lock`, `release` a -> false if not held |
//!
//! Answers in parentheses may be left out. Common names in other tools are accepted as well:
//! `read`/`get`, `write`/`put`, `app`/`append`, `del`/`delete`, `push`/`enqueue`, `pop`/`dequeue`.
//! Not here: the syntax of a line (`jsonl`, `edn`, `jepsen_log`).

mod append_list;
mod cas_register;
mod counter;
pub(super) mod initial;
mod kv;
mod lock;
mod owned_lock;
mod queue;
mod register;
mod set;
mod unordered_queue;

use super::error::Wrong;
use super::number::Decimal;
use super::value::Value;
use crate::history::{Operation, Outcome};
use crate::model::Model;
use bytes::Bytes;

/// The arguments and the answer of an operation, for formats that write both into the same field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// No argument; the answer is a single value.
    Read,
    /// No argument; the answer is a list.
    ReadAll,
    /// One argument, which the answer repeats.
    Write,
    /// The expected and the new value; the answer is whether the expected value was there.
    Cas,
}

/// An operation's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Named {
    /// The name that is written; the same as [`Asked::f`].
    pub name: &'static str,
    /// Other accepted names.
    pub aliases: &'static [&'static str],
    /// The kind of its arguments and its answer.
    pub shape: Shape,
}

impl Named {
    const fn new(name: &'static str, aliases: &'static [&'static str], shape: Shape) -> Self {
        Self { name, aliases, shape }
    }
}

/// An operation without its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asked {
    /// The operation's first name, see [`Named::name`].
    pub f: &'static str,
    /// The key, if it has one.
    pub key: Option<Bytes>,
    /// The first argument; [`Value::Null`] if there is none.
    pub a: Value,
    /// The second argument; [`Value::Null`] if there is none.
    pub b: Value,
}

/// The memory that an empty key points into. `Bytes::new()` points at no mapped memory. Comparing
/// two of those costs a processor with masked loads some 100 ns, because it must roll back each
/// load.
static SOMEWHERE: [u8; 1] = [0];

impl Asked {
    /// An operation without a key and arguments.
    pub fn new(f: &'static str) -> Self {
        Self { f, key: None, a: Value::Null, b: Value::Null }
    }

    /// Sets the key.
    #[must_use]
    pub fn on(self, key: &Bytes) -> Self {
        Self { key: Some(key.clone()), ..self }
    }

    /// Sets the first argument.
    #[must_use]
    pub fn with(self, a: Value) -> Self {
        Self { a, ..self }
    }

    /// The key, empty if there is none.
    pub fn key(&self) -> Bytes {
        self.key.clone().unwrap_or(Bytes::from_static(&SOMEWHERE[..0]))
    }

    /// Returns the argument of an operation that must have exactly one.
    ///
    /// # Errors
    ///
    /// If it is null, or if there is a second one.
    pub fn argument(&self) -> Result<Bytes, Wrong> {
        self.no_second()?;
        present(&self.a)
    }

    /// Checks that there is no argument.
    ///
    /// # Errors
    ///
    /// If there is one.
    pub fn no_argument(&self) -> Result<(), Wrong> {
        self.no_second()?;
        match self.a {
            Value::Null => Ok(()),
            _ => Err(Wrong::value(&self.a, format!("no argument of `{}`", self.f))),
        }
    }

    /// Returns the expected and the new value of a compare-and-set.
    ///
    /// # Errors
    ///
    /// If the new value is null.
    pub fn cas(&self) -> Result<(Option<Bytes>, Bytes), Wrong> {
        Ok((optional(&self.a)?, present(&self.b)?))
    }

    fn no_second(&self) -> Result<(), Wrong> {
        match self.b {
            Value::Null => Ok(()),
            _ => Err(Wrong::value(&self.b, format!("no second argument of `{}`", self.f))),
        }
    }
}

/// A model whose histories can be read and written.
///
/// Implement it to read and write histories of your own model.
pub trait Spelling: Model {
    /// The operations with their names.
    const OPERATIONS: &'static [Named];

    /// True if an empty string means that there is nothing, unless the file says otherwise.
    const EMPTY_IS_ABSENT: bool = false;

    /// A description for people of the states that [`Self::state`] accepts.
    const STATE: &'static str = "none, since all its objects begin alike";

    /// Converts an operation from a file. [`Asked::f`] is the first name of one of
    /// [`Self::OPERATIONS`].
    ///
    /// # Errors
    ///
    /// If the operation does not take such arguments.
    fn input(&self, asked: &Asked) -> Result<Self::Input, Wrong>;

    /// As [`Self::input`], for models in which the operation depends on its client.
    ///
    /// # Errors
    ///
    /// As [`Self::input`].
    fn input_of(&self, _client: u64, asked: &Asked) -> Result<Self::Input, Wrong> {
        self.input(asked)
    }

    /// Converts an answer from a file. `None` means that the operation returned without a value.
    ///
    /// # Errors
    ///
    /// If the operation cannot have this answer.
    fn output(&self, input: &Self::Input, answer: Option<&Value>) -> Result<Self::Output, Wrong>;

    /// Converts an operation for a file; [`Spelling::input`] reads it back.
    fn spell_input(&self, input: &Self::Input) -> Asked;

    /// Converts an answer for a file; [`Spelling::output`] reads it back.
    fn spell_output(&self, output: &Self::Output) -> Option<Value>;

    /// Converts the initial state of an object, for
    /// [`WithInitial`](crate::model::initial::WithInitial).
    ///
    /// # Errors
    ///
    /// If it is not [what the model takes](Self::STATE).
    fn state(&self, state: &Value) -> Result<Self::State, Wrong> {
        Err(Wrong::value(state, Self::STATE))
    }
}

/// An operation as files spell it.
pub(super) type Spelled = Operation<Asked, Option<Value>>;

/// Spells an operation.
pub(super) fn spell<M: Spelling>(model: &M, operation: &Operation<M::Input, M::Output>) -> Spelled {
    let outcome = match &operation.outcome {
        Outcome::Ok(output) => Outcome::Ok(model.spell_output(output)),
        Outcome::Fail => Outcome::Fail,
        Outcome::Unknown => Outcome::Unknown,
    };
    let Operation { id, client, invoked_at, returned_at, .. } = *operation;
    Operation {
        id,
        client,
        input: model.spell_input(&operation.input),
        outcome,
        invoked_at,
        returned_at,
    }
}

/// The advice for files with transactions.
pub(super) const TRANSACTIONS: &str =
    "transactions are not judged here, but by Elle (its checkers list-append and rw-register)";

/// Finds the operation that has this name.
pub(super) fn named(operations: &[Named], name: &str) -> Result<Named, Wrong> {
    let is_it = |named: &&Named| {
        [named.name].iter().chain(named.aliases).any(|known| known.eq_ignore_ascii_case(name))
    };
    operations.iter().find(is_it).copied().ok_or_else(|| {
        let names: Vec<_> = operations.iter().map(|named| named.name).collect();
        let names = format!("an operation of the model: {}", names.join(", "));
        match name {
            "txn" => Wrong::new("a transaction (`txn`)", format!("{names}; {TRANSACTIONS}")),
            _ => Wrong::new(
                format!("operation `{}`", name.chars().take(40).collect::<String>()),
                names,
            ),
        }
    })
}

/// Reads a value that must not be null.
fn present(value: &Value) -> Result<Bytes, Wrong> {
    value.identity().ok_or_else(|| {
        Wrong::value(value, "a value other than null, which says that there is none")
    })
}

/// A value that may be null.
fn optional(value: &Value) -> Result<Option<Bytes>, Wrong> {
    match value {
        Value::Null => Ok(None),
        value => present(value).map(Some),
    }
}

fn number(value: &Value) -> Result<i64, Wrong> {
    let number = match value {
        Value::Int(number) => Some(*number),
        Value::Other(text) => Decimal::parse(text).and_then(|number| number.whole()),
        Value::Text(_) => value.name().and_then(|digits| digits.parse().ok()),
        _ => None,
    };
    let number = number.ok_or_else(|| Wrong::value(value, "a whole number"))?;
    i64::try_from(number).map_err(|_| Wrong::value(value, "a whole number of 64 bits"))
}

/// Values of a list, in its order.
fn list(value: &Value) -> Result<Vec<Bytes>, Wrong> {
    match value {
        Value::List(values) => values.iter().map(present).collect(),
        value => Err(Wrong::value(value, "a list")),
    }
}

/// Returns an answer that must be there, even if it is null.
fn answered(answer: Option<&Value>) -> Result<&Value, Wrong> {
    answer.ok_or_else(|| Wrong::new("no answer", "what was read"))
}

fn yes_or_no(answer: Option<&Value>) -> Result<bool, Wrong> {
    match answer {
        Some(Value::Bool(flag)) => Ok(*flag),
        other => Err(Wrong::new(
            other.map_or_else(|| "no answer".to_owned(), Value::describe),
            "true or false",
        )),
    }
}

/// Accepts an answer that only says that the operation is done. Some recorders write it as true.
fn done(answer: Option<&Value>) -> Result<(), Wrong> {
    match answer {
        None | Some(Value::Null | Value::Bool(true)) => Ok(()),
        Some(value) => Err(Wrong::value(value, "no answer")),
    }
}

/// The inverse of [`optional`].
fn spelled(value: Option<&Bytes>) -> Value {
    value.cloned().map_or(Value::Null, Value::Text)
}
