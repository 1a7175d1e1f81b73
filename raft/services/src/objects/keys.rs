//! Ranges of keys.

use std::ops::Bound;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// One key, or a range of keys in the order of their bytes. A text or bytes stand for that one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Keys {
    /// This key.
    One(Bytes),
    /// The keys from the first one up to, but not including, the second one.
    Between(Bytes, Bytes),
    /// This key and all after it.
    From(Bytes),
}

impl Keys {
    /// All keys.
    #[must_use]
    pub const fn all() -> Self {
        Self::From(Bytes::new())
    }

    /// The keys that begin with these bytes.
    pub fn prefix(prefix: impl AsRef<[u8]>) -> Self {
        let prefix = prefix.as_ref();
        match prefix.iter().rposition(|byte| *byte < u8::MAX) {
            Some(last) => Self::between(prefix, [&prefix[..last], &[prefix[last] + 1]].concat()),
            None => Self::From(copy(prefix)),
        }
    }

    /// The keys from `first` up to `end`, without `end`.
    pub fn between(first: impl AsRef<[u8]>, end: impl AsRef<[u8]>) -> Self {
        Self::Between(copy(first), copy(end))
    }

    /// Returns whether a key is among these.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::One(one) => one == key,
            Self::Between(first, end) => **first <= *key && *key < **end,
            Self::From(first) => **first <= *key,
        }
    }

    /// The bounds for a map. A map would panic at an end before the first key, so that range is
    /// made empty.
    pub(super) fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        match self {
            Self::One(one) => (Bound::Included(one), Bound::Included(one)),
            Self::Between(first, end) => (Bound::Included(first), Bound::Excluded(end.max(first))),
            Self::From(first) => (Bound::Included(first), Bound::Unbounded),
        }
    }

    /// The lower bound.
    pub(super) const fn first(&self) -> &Bytes {
        let (Self::One(first) | Self::Between(first, _) | Self::From(first)) = self;
        first
    }

    /// Returns whether either range begins within the other one.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.contains(other.first()) || other.contains(self.first())
    }

    /// A prefix of all these keys.
    pub(super) fn stem(&self) -> Bytes {
        match self {
            Self::Between(first, end) if *self != Self::prefix(first) => {
                first.slice(..shared_length(first, end))
            }
            Self::One(first) | Self::Between(first, _) => first.clone(),
            Self::From(_) => Bytes::new(),
        }
    }

    /// The keys that are left when a walk has passed one of them.
    pub(super) fn beyond(self, passed: &[u8], is_reversed: bool) -> Self {
        let next = || Bytes::from([passed, &[0]].concat());
        match self {
            Self::One(first) | Self::Between(first, _) | Self::From(first) if is_reversed => {
                Self::Between(first, copy(passed))
            }
            Self::One(one) => Self::Between(one.clone(), one),
            Self::Between(_, end) => Self::Between(next(), end),
            Self::From(_) => Self::From(next()),
        }
    }

    /// The length of both bounds.
    pub(super) const fn length(&self) -> usize {
        match self {
            Self::One(first) | Self::From(first) => first.len(),
            Self::Between(first, end) => first.len() + end.len(),
        }
    }
}

impl<T: AsRef<[u8]>> From<T> for Keys {
    fn from(key: T) -> Self {
        Self::One(copy(key))
    }
}

/// The length of the longest prefix of both keys.
pub(super) fn shared_length(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

pub(super) fn copy(bytes: impl AsRef<[u8]>) -> Bytes {
    Bytes::copy_from_slice(bytes.as_ref())
}
