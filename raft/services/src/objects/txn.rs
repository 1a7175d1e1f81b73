//! Transactions and their results.
//!
//! Not here: how the store carries them out ([`super::transact`]).

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::error::{Error, Part};
use super::item::{Item, LeaseId, Revision, bytes_of};
use super::keys::{Keys, copy};
use super::limits::{KEY_BYTES_MAX, TXN_BYTES_MAX, TXN_OPS_MAX, VALUE_BYTES_MAX, at_most};

/// Conditions, and two lists of operations of which one is carried out as a whole, at one revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Txn {
    /// All of these must hold.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub when: Vec<Condition>,
    /// The operations if they do. A range sees the changes before it.
    pub then: Vec<Op>,
    /// The operations if they do not.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub otherwise: Vec<Op>,
    /// True if puts and deletions return the items that they replace.
    #[serde(skip_serializing_if = "is_default")]
    pub with_previous: bool,
}

impl Txn {
    /// A transaction that does nothing.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a condition.
    #[must_use]
    pub fn when(mut self, condition: Condition) -> Self {
        self.when.push(condition);
        self
    }

    /// Adds an operation for the case that all conditions hold.
    #[must_use]
    pub fn then(mut self, op: Op) -> Self {
        self.then.push(op);
        self
    }

    /// Adds an operation for the other case.
    #[must_use]
    pub fn otherwise(mut self, op: Op) -> Self {
        self.otherwise.push(op);
        self
    }

    /// Lets puts and deletions return the items that they replace.
    #[must_use]
    pub const fn with_previous(mut self) -> Self {
        self.with_previous = true;
        self
    }

    pub(super) fn is_read(&self) -> bool {
        self.then.iter().chain(&self.otherwise).all(|op| matches!(op, Op::Range(_) | Op::Count(_)))
    }

    pub(super) fn deletes_and_puts(&self) -> bool {
        let has = |kind: fn(&Op) -> bool| self.then.iter().chain(&self.otherwise).any(kind);
        has(|op| matches!(op, Op::Delete(_))) && has(|op| matches!(op, Op::Put { .. }))
    }

    /// Finds the mistakes that need no state. The client calls it, and each member again.
    pub(super) fn check(&self) -> Result<(), Error> {
        for count in [self.when.len(), self.then.len(), self.otherwise.len()] {
            at_most(Part::Operations, count as u64, TXN_OPS_MAX)?;
        }
        let mut bytes = 0;
        for Condition { keys, target, .. } in &self.when {
            let value = if let Target::Value(value) = target { value.len() } else { 0 };
            check_keys(keys)?;
            bytes += bytes_of(keys.length() + value);
        }

        for op in self.then.iter().chain(&self.otherwise) {
            bytes += bytes_of(match op {
                Op::Put { key, .. } if key.is_empty() => return Err(Error::EmptyKey),
                Op::Put { key, value, .. } => {
                    at_most(Part::Key, key.len() as u64, KEY_BYTES_MAX)?;
                    at_most(Part::Value, value.len() as u64, VALUE_BYTES_MAX)?;
                    key.len() + value.len()
                }
                Op::Delete(keys)
                | Op::Range(Range { keys, .. })
                | Op::Count(Range { keys, .. }) => {
                    check_keys(keys)?;
                    keys.length()
                }
            });
        }

        at_most(Part::Transaction, bytes, TXN_BYTES_MAX)?;
        [&self.then, &self.otherwise]
            .into_iter()
            .filter(|ops| ops.len() > 1)
            .try_for_each(|ops| check_duplicates(ops))
    }
}

/// A bound may be one byte longer than a key, so that a range can begin after any key.
pub(super) fn check_keys(keys: &Keys) -> Result<(), Error> {
    let (longest, limit) = match keys {
        Keys::One(key) => (key.len(), KEY_BYTES_MAX),
        Keys::From(first) => (first.len(), KEY_BYTES_MAX + 1),
        Keys::Between(first, end) => (first.len().max(end.len()), KEY_BYTES_MAX + 1),
    };
    at_most(Part::Key, longest as u64, limit)
}

/// Keeps a revision at one event for each key.
fn check_duplicates(ops: &[Op]) -> Result<(), Error> {
    let mut puts = BTreeSet::new();
    let put_twice = ops.iter().find_map(|op| match op {
        Op::Put { key, .. } if !puts.insert(&key[..]) => Some(&key[..]),
        _ => None,
    });
    let deleted = |op: &Op| {
        if let Op::Delete(keys) = op {
            puts.range::<[u8], _>(keys.bounds()).next().copied()
        } else {
            None
        }
    };
    put_twice
        .or_else(|| ops.iter().find_map(deleted))
        .map_or(Ok(()), |key| Err(Error::DuplicateKey { key: copy(key) }))
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A comparison that must hold for each of some keys. If none of them exists, their numbers count
/// as 0, and any comparison of a value fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Condition {
    /// The keys.
    pub keys: Keys,
    /// The relation of an item to the target.
    pub relation: Relation,
    /// The field, and what it is compared with.
    pub target: Target,
}

impl Condition {
    /// Any comparison, such as `Condition::new("sea", Relation::Less, Target::Version(3))`.
    pub fn new(keys: impl Into<Keys>, relation: Relation, target: Target) -> Self {
        Self { keys: keys.into(), relation, target }
    }

    /// None of the keys exists.
    pub fn absent(keys: impl Into<Keys>) -> Self {
        Self::new(keys, Relation::Equal, Target::Version(0))
    }

    /// One of the keys exists.
    pub fn exists(keys: impl Into<Keys>) -> Self {
        Self::new(keys, Relation::Greater, Target::Version(0))
    }

    /// The key has this value.
    pub fn value(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Self {
        Self::new(key, Relation::Equal, Target::Value(copy(value)))
    }

    /// The key was last changed at this revision.
    pub fn modified(key: impl AsRef<[u8]>, revision: Revision) -> Self {
        Self::new(key, Relation::Equal, Target::Modified(revision))
    }
}

/// The relation of an item's field to the target of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the names say it")]
pub enum Relation {
    Equal,
    NotEqual,
    Less,
    Greater,
}

/// A field of an [`Item`], and what it is compared with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "they are the fields of an item")]
pub enum Target {
    Value(Bytes),
    Created(Revision),
    Modified(Revision),
    Version(u64),
    Lease(Option<LeaseId>),
}

/// An operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Op {
    /// Sets the value and the lease of a key.
    #[non_exhaustive]
    #[expect(missing_docs, reason = "they are the fields of an item")]
    Put {
        key: Bytes,
        value: Bytes,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lease: Option<LeaseId>,
    },
    /// Deletes keys.
    Delete(Keys),
    /// Reads items.
    Range(Range),
    /// Counts the keys of a range, whatever its limit.
    Count(Range),
}

impl Op {
    /// Sets the value of a key. The key has no lease afterwards.
    pub fn put(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Self {
        Self::Put { key: copy(key), value: copy(value), lease: None }
    }

    /// Sets the value of a key, which the end of a lease deletes.
    pub fn put_with_lease(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, lease: LeaseId) -> Self {
        Self::Put { key: copy(key), value: copy(value), lease: Some(lease) }
    }

    /// Deletes keys.
    pub fn delete(keys: impl Into<Keys>) -> Self {
        Self::Delete(keys.into())
    }

    /// Reads items.
    pub fn range(range: impl Into<Range>) -> Self {
        Self::Range(range.into())
    }
}

/// A read of keys in their order. [`Keys`], a text or bytes stand for the range without options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Range {
    /// The keys.
    pub keys: Keys,
    /// The revision that is read; `None` for the present one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub revision: Option<Revision>,
    /// The maximum number of items.
    #[serde(default, skip_serializing_if = "is_default")]
    pub limit: Option<u64>,
    /// True if the last key comes first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_reversed: bool,
    /// True if the values are left empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys_only: bool,
}

impl Range {
    /// The present items of some keys.
    pub fn new(keys: impl Into<Keys>) -> Self {
        Self {
            keys: keys.into(),
            revision: None,
            limit: None,
            is_reversed: false,
            keys_only: false,
        }
    }

    /// Reads them as they were at a revision.
    #[must_use]
    pub fn at(self, revision: Revision) -> Self {
        Self { revision: Some(revision), ..self }
    }

    /// Reads at most this many.
    #[must_use]
    pub fn limit(self, items: u64) -> Self {
        Self { limit: Some(items), ..self }
    }

    /// Begins at the last key.
    #[must_use]
    pub fn reversed(self) -> Self {
        Self { is_reversed: true, ..self }
    }

    /// Leaves the values empty.
    #[must_use]
    pub fn keys_only(self) -> Self {
        Self { keys_only: true, ..self }
    }
}

impl From<Keys> for Range {
    fn from(keys: Keys) -> Self {
        Self::new(keys)
    }
}

impl<T: AsRef<[u8]>> From<T> for Range {
    fn from(key: T) -> Self {
        Self::new(key)
    }
}

/// The result of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Committed {
    /// The revision of the store afterwards. It is a new one only if a key was changed.
    pub revision: Revision,
    /// True if all conditions held.
    pub succeeded: bool,
    /// One for each operation that was carried out.
    pub outcomes: Vec<Outcome>,
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Outcome {
    /// The key was put. It has the previous item, if there was one and the transaction asks for it.
    Put(Option<Item>),
    /// Keys were deleted.
    #[non_exhaustive]
    Deleted {
        /// Their number.
        count: u64,
        /// Their items, if the transaction asks for them.
        previous: Vec<Item>,
    },
    /// The items of a range.
    Found(Found),
    /// The number of keys in a range.
    Count(u64),
}

/// The items of a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Found {
    /// The revision that was read. A watch from the next one reports all later changes.
    pub revision: Revision,
    /// The items.
    pub items: Vec<Item>,
    /// True if a limit has left items out.
    pub more: bool,
}
