//! The operations of a protocol's clients, their answers, and a store that gives the right ones.
//!
//! Not here: the model that judges the answers ([`squall_checkers::model::kv`]).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::run::text::quoted;

/// The name of an operation. All attempts at it have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Id {
    /// The client.
    pub client: u64,
    /// The number of the operation within that client. A client may have several in flight, so they
    /// may arrive in any order.
    pub number: u64,
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// The name under which it is answered.
    pub id: Id,
    /// Its operation.
    pub operation: Operation,
}

/// An operation on one key. A scenario's `mix` says how often each kind comes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Operation {
    /// Reads the value. The answer is [`Answer::Value`].
    Get { key: String },
    /// Sets the value. The answer is [`Answer::Done`].
    Put { key: String, value: String },
    /// Adds to the end of the value, which begins empty. The answer is [`Answer::Done`].
    Append { key: String, value: String },
    /// Sets the value if it is the expected one. The answer is [`Answer::Changed`].
    Cas { key: String, expected: Option<String>, value: String },
    /// Removes the key. The answer is [`Answer::Changed`].
    Delete { key: String },
}

impl Operation {
    /// Returns whether it changes nothing.
    #[must_use]
    pub const fn is_read(&self) -> bool {
        matches!(self, Self::Get { .. })
    }

    pub(super) fn words(&self) -> String {
        match self {
            Self::Get { key } => format!("{} get", quoted(key)),
            Self::Put { key, value } => format!("{} put {}", quoted(key), quoted(value)),
            Self::Append { key, value } => format!("{} append {}", quoted(key), quoted(value)),
            Self::Cas { key, expected, value } => {
                format!(
                    "{} cas {} to {}",
                    quoted(key),
                    expected.as_ref().map_or("absent".to_owned(), quoted),
                    quoted(value)
                )
            }
            Self::Delete { key } => format!("{} delete", quoted(key)),
        }
    }
}

/// The answer to an [`Operation`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The write has taken effect.
    Done,
    /// The value, or `None` if the key has none.
    Value(Option<String>),
    /// True if the operation has set or removed a value.
    Changed(bool),
}

impl Answer {
    pub(super) fn words(&self) -> String {
        match self {
            Self::Done => "done".to_owned(),
            Self::Value(value) => value.as_ref().map_or("absent".to_owned(), quoted),
            Self::Changed(has_changed) => {
                if *has_changed { "changed" } else { "unchanged" }.to_owned()
            }
        }
    }
}

/// A key-value store in memory, for protocols that replicate a state machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Store(BTreeMap<String, String>);

impl Store {
    /// Carries out an operation.
    pub fn apply(&mut self, operation: &Operation) -> Answer {
        match operation.clone() {
            Operation::Get { key } => return Answer::Value(self.0.get(&key).cloned()),
            Operation::Put { key, value } => drop(self.0.insert(key, value)),
            Operation::Append { key, value } => self.0.entry(key).or_default().push_str(&value),
            Operation::Cas { key, expected, value } => {
                let is_expected = self.0.get(&key) == expected.as_ref();
                self.0.extend(is_expected.then_some((key, value)));
                return Answer::Changed(is_expected);
            }
            Operation::Delete { key } => return Answer::Changed(self.0.remove(&key).is_some()),
        }
        Answer::Done
    }
}

/// A [`Store`] that carries out each write once, however often it is in the log. It suits a
/// protocol that [deduplicates](super::Protocol::DEDUPLICATES).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    store: Store,
    /// For each client and each 32 of its numbers: two bits for each write, which say that it was
    /// done and has changed a value.
    done: BTreeMap<(u64, u64), u64>,
    digest: u64,
}

impl Replica {
    /// Answers a read, or carries out a write. A repeated write gets its first answer.
    pub fn apply(&mut self, Request { id, operation }: &Request) -> Answer {
        if operation.is_read() {
            return self.store.apply(operation);
        }
        self.digest = crate::entropy::v1::mix(self.digest, id.client, id.number, 0, 0);
        let (bits, shift) =
            (self.done.entry((id.client, id.number / 32)).or_default(), id.number % 32 * 2);
        if *bits >> shift & 1 == 0 {
            *bits |=
                if self.store.apply(operation) == Answer::Changed(true) { 3 } else { 1 } << shift;
        }
        match operation {
            Operation::Cas { .. } | Operation::Delete { .. } => {
                Answer::Changed(*bits >> shift & 2 != 0)
            }
            _ => Answer::Done,
        }
    }

    /// A hash of the ids of all writes so far, in their order.
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.digest
    }
}
