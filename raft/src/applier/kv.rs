//! A key-value state machine: get, put, append, compare-and-set, delete.
//!
//! The clients of simulated runs use it, and it is an example of a [`StateMachine`].

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::StateMachine;
use super::snapshot::{PART_BYTES, Part, RestoreError};
use crate::digest::Digest;
use crate::hash_encoding::Sink;

/// Keys and values, both byte strings. A key without a value is absent, which differs from empty.
///
/// ```
/// use bytes::Bytes;
/// use squall_raft::applier::StateMachine;
/// use squall_raft::applier::kv::{Answer, Kv, Operation};
///
/// let mut kv = Kv::default();
/// let put = Operation::Put { key: Bytes::from_static(b"k"), value: Bytes::from_static(b"v") };
/// assert_eq!(Answer::decode(&kv.apply(&put.encode())), Some(Answer::Done));
/// let get = Operation::Get { key: Bytes::from_static(b"k") };
/// assert_eq!(
///     Answer::decode(&kv.query(&get.encode())),
///     Some(Answer::Value(Some(Bytes::from_static(b"v"))))
/// );
/// ```
#[derive(Clone, Debug, Default)]
pub struct Kv {
    values: BTreeMap<Bytes, Value>,
    digest: u64,
    /// True if it acts like a database.
    persists: bool,
    is_light: bool,
    durable: Option<Arc<Durable>>,
    /// See [`Self::refusing_snapshots`].
    refused_ppm: u64,
}

/// The state at the last [`StateMachine::persist`].
#[derive(Debug)]
struct Durable {
    values: BTreeMap<Bytes, Value>,
    digest: u64,
    note: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Value {
    /// A copy, because a slice of a log entry would keep the whole entry in memory.
    bytes: Vec<u8>,
    /// Digest of key and value, kept so that it need not be computed again when the value is
    /// removed.
    digest: u64,
}

/// A request to the state machine. All but `Get` are commands; `Get` may be a command or a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Read the value of a key.
    Get {
        /// The key.
        key: Bytes,
    },
    /// Set a value.
    Put {
        /// The key.
        key: Bytes,
        /// The new value.
        value: Bytes,
    },
    /// Add bytes at the end of a value; an absent one counts as empty.
    Append {
        /// The key.
        key: Bytes,
        /// The bytes to add.
        value: Bytes,
    },
    /// Set a value if it is as expected.
    Cas {
        /// The key.
        key: Bytes,
        /// The expected value; `None` if the key must be absent.
        expected: Option<Bytes>,
        /// The new value.
        value: Bytes,
    },
    /// Make a key absent.
    Delete {
        /// The key.
        key: Bytes,
    },
}

/// The answer to an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Done, unconditionally.
    Done,
    /// The value; `None`: absent.
    Value(Option<Bytes>),
    /// True if a compare-and-set matched, or a delete found the key.
    Changed(bool),
    /// The bytes were no operation.
    Malformed,
}

const MILLION: u64 = 1_000_000;

const GET: u8 = 1;
const PUT: u8 = 2;
const APPEND: u8 = 3;
const CAS: u8 = 4;
const DELETE: u8 = 5;

/// An operation that borrows its parts, so that executing it does not cost a reference count per
/// part.
#[derive(Clone, Copy)]
enum Borrowed<'a> {
    Get { key: &'a [u8] },
    Put { key: &'a [u8], value: &'a [u8] },
    Append { key: &'a [u8], value: &'a [u8] },
    Cas { key: &'a [u8], expected: Option<&'a [u8]>, value: &'a [u8] },
    Delete { key: &'a [u8] },
}

impl Operation {
    /// Encodes it: a tag, then each part with a length prefix.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Get { key } => encode_parts(GET, &[key]),
            Self::Put { key, value } => encode_parts(PUT, &[key, value]),
            Self::Append { key, value } => encode_parts(APPEND, &[key, value]),
            Self::Cas { key, expected: None, value } => encode_parts(CAS, &[key, value]),
            Self::Cas { key, expected: Some(expected), value } => {
                encode_parts(CAS, &[key, value, expected])
            }
            Self::Delete { key } => encode_parts(DELETE, &[key]),
        }
    }

    /// Reads it back; `None` if the bytes are no operation.
    #[must_use]
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        let own = |part: &[u8]| bytes.slice_ref(part);
        Some(match Borrowed::decode(bytes)? {
            Borrowed::Get { key } => Self::Get { key: own(key) },
            Borrowed::Put { key, value } => Self::Put { key: own(key), value: own(value) },
            Borrowed::Append { key, value } => Self::Append { key: own(key), value: own(value) },
            Borrowed::Cas { key, expected, value } => {
                Self::Cas { key: own(key), expected: expected.map(own), value: own(value) }
            }
            Borrowed::Delete { key } => Self::Delete { key: own(key) },
        })
    }
}

impl<'a> Borrowed<'a> {
    fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (&tag, mut rest) = bytes.split_first()?;
        let key = take_part(&mut rest)?;
        let operation = match tag {
            GET => Self::Get { key },
            PUT => Self::Put { key, value: take_part(&mut rest)? },
            APPEND => Self::Append { key, value: take_part(&mut rest)? },
            CAS => {
                let value = take_part(&mut rest)?;
                let expected = if rest.is_empty() { None } else { Some(take_part(&mut rest)?) };
                Self::Cas { key, expected, value }
            }
            DELETE => Self::Delete { key },
            _ => return None,
        };
        rest.is_empty().then_some(operation)
    }
}

impl Answer {
    /// Encodes it.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Done => Bytes::from_static(b"D"),
            Self::Value(value) => encode_value(value.as_deref()),
            Self::Changed(true) => Bytes::from_static(b"Y"),
            Self::Changed(false) => Bytes::from_static(b"N"),
            Self::Malformed => Bytes::from_static(b"M"),
        }
    }

    /// Reads it back; `None` if the bytes are no answer.
    #[must_use]
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        match bytes.split_first()? {
            (b'D', []) => Some(Self::Done),
            (b'A', []) => Some(Self::Value(None)),
            (b'Y', []) => Some(Self::Changed(true)),
            (b'N', []) => Some(Self::Changed(false)),
            (b'M', []) => Some(Self::Malformed),
            (b'V', _) => Some(Self::Value(Some(bytes.slice(1..)))),
            _ => None,
        }
    }
}

fn encode_value(value: Option<&[u8]>) -> Bytes {
    let Some(value) = value else {
        return Bytes::from_static(b"A");
    };
    let mut out = Vec::with_capacity(1 + value.len());
    out.push(b'V');
    out.extend_from_slice(value);
    out.into()
}

fn encode_parts(tag: u8, parts: &[&Bytes]) -> Bytes {
    let mut out = Vec::with_capacity(1 + parts.iter().map(|part| 4 + part.len()).sum::<usize>());
    out.push(tag);
    parts.iter().for_each(|part| put_part(part, &mut out));
    out.into()
}

fn put_part(part: &[u8], out: &mut Vec<u8>) {
    // Commands are limited to far less than 4 GiB.
    out.extend_from_slice(&u32::try_from(part.len()).unwrap_or(u32::MAX).to_le_bytes());
    out.extend_from_slice(part);
}

fn take_part<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (len, following) = rest.split_first_chunk::<4>()?;
    let (part, following) = following.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    *rest = following;
    Some(part)
}

impl StateMachine for Kv {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        match Borrowed::decode(command) {
            Some(operation) => self.execute(operation),
            None => Answer::Malformed.encode(),
        }
    }

    fn query(&self, query: &[u8]) -> Bytes {
        match Borrowed::decode(query) {
            Some(Borrowed::Get { key }) => encode_value(self.get(key)),
            _ => Answer::Malformed.encode(),
        }
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn is_quick(&self) -> bool {
        true
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        if self.refused_ppm == MILLION || from.is_some() && self.digest % MILLION < self.refused_ppm
        {
            return None;
        }
        let part_bytes = if self.refused_ppm > 0 { 1 } else { PART_BYTES };
        let mut bytes = Vec::new();
        let from = from.map_or(Bound::Unbounded, Bound::Included);
        for (key, value) in self.values.range::<[u8], _>((from, Bound::Unbounded)) {
            if bytes.len() >= part_bytes {
                return Some(Part { bytes: bytes.into(), next: Some(key.clone()) });
            }
            put_part(key, &mut bytes);
            put_part(&value.bytes, &mut bytes);
        }
        Some(Part { bytes: bytes.into(), next: None })
    }

    fn restore(&mut self, mut part: &[u8]) -> Result<(), RestoreError> {
        while !part.is_empty() {
            let (Some(key), Some(value)) = (take_part(&mut part), take_part(&mut part)) else {
                return Err(RestoreError::new("found half a pair, expected a key and its value"));
            };
            self.set(key, Keep::Nothing, value);
        }
        Ok(())
    }

    fn fresh(&self) -> Self {
        if self.persists {
            Self { values: BTreeMap::new(), digest: 0, durable: None, ..*self }
        } else {
            self.clone()
        }
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        if self.persists {
            self.durable = Some(Arc::new(Durable {
                values: self.values.clone(),
                digest: self.digest,
                note: note().into(),
            }));
        }
    }

    fn persisted(&self) -> Option<Bytes> {
        self.durable.as_ref().map(|durable| durable.note.clone())
    }

    fn has_light_snapshots(&self) -> bool {
        self.is_light
    }
}

/// A simulated database. Its disk is a copy in memory.
#[doc(hidden)]
impl Kv {
    /// An empty one that persists its state.
    #[must_use]
    pub fn database() -> Self {
        Self { persists: true, ..Self::default() }
    }

    /// The same database with light snapshots.
    #[must_use]
    pub fn with_light_snapshots(self) -> Self {
        Self { is_light: true, ..self }
    }

    /// The database as a crash would leave it; `None` if it has never persisted its state.
    #[must_use]
    pub fn after_crash(&self) -> Option<Self> {
        let Durable { values, digest, .. } = &**self.durable.as_ref()?;
        Some(Self {
            values: values.clone(),
            digest: *digest,
            durable: self.durable.clone(),
            ..*self
        })
    }

    /// The same store with one key in each part of a snapshot. It refuses the second part in this
    /// many of a million states. If that is all of them, it has no snapshots.
    #[must_use]
    pub fn refusing_snapshots(self, ppm: u64) -> Self {
        Self { refused_ppm: ppm, ..self }
    }
}

/// The part of a present value that stays when bytes are written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Keep {
    Nothing,
    Present,
}

impl Kv {
    fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.values.get(key).map(|value| value.bytes.as_slice())
    }

    fn execute(&mut self, operation: Borrowed<'_>) -> Bytes {
        let answer = match operation {
            Borrowed::Get { key } => return encode_value(self.get(key)),
            Borrowed::Put { key, value } => {
                self.set(key, Keep::Nothing, value);
                Answer::Done
            }
            Borrowed::Append { key, value } => {
                self.set(key, Keep::Present, value);
                Answer::Done
            }
            Borrowed::Cas { key, expected, value } => {
                let matches = self.get(key) == expected;
                if matches {
                    self.set(key, Keep::Nothing, value);
                }
                Answer::Changed(matches)
            }
            Borrowed::Delete { key } => Answer::Changed(self.remove(key)),
        };
        answer.encode()
    }

    /// Writes a value, after the present one if that is kept, and updates the digest.
    fn set(&mut self, key: &[u8], keep: Keep, bytes: &[u8]) {
        let Some(value) = self.values.get_mut(key) else {
            let value = Value { bytes: bytes.to_vec(), digest: digest_of(key, bytes) };
            self.digest ^= value.digest;
            self.values.insert(Bytes::copy_from_slice(key), value);
            return;
        };
        if keep == Keep::Nothing {
            value.bytes.clear();
        }
        value.bytes.extend_from_slice(bytes);
        let digest = digest_of(key, &value.bytes);
        self.digest ^= digest ^ value.digest;
        value.digest = digest;
    }

    /// Removes a key. True if it was present.
    fn remove(&mut self, key: &[u8]) -> bool {
        let removed = self.values.remove(key);
        self.digest ^= removed.as_ref().map_or(0, |value| value.digest);
        removed.is_some()
    }
}

fn digest_of(key: &[u8], value: &[u8]) -> u64 {
    let mut digest = Digest::new(1);
    digest.bytes(key);
    digest.bytes(value);
    digest.value()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn small() -> impl Strategy<Value = Bytes> {
        prop::collection::vec(0u8..3, 0..3).prop_map(Bytes::from)
    }

    fn operation() -> impl Strategy<Value = Operation> {
        prop_oneof![
            small().prop_map(|key| Operation::Get { key }),
            (small(), small()).prop_map(|(key, value)| Operation::Put { key, value }),
            (small(), small()).prop_map(|(key, value)| Operation::Append { key, value }),
            (small(), prop::option::of(small()), small())
                .prop_map(|(key, expected, value)| Operation::Cas { key, expected, value }),
            small().prop_map(|key| Operation::Delete { key }),
        ]
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn operations_round_trip(operation in operation()) {
            prop_assert_eq!(Operation::decode(&operation.encode()), Some(operation));
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let bytes = Bytes::from(bytes);
            let answer = Kv::default().apply(&bytes);
            prop_assert_eq!(
                Answer::decode(&answer) == Some(Answer::Malformed),
                Operation::decode(&bytes).is_none()
            );
        }

        /// Equal states have equal digests and different states do not, whatever operations led to
        /// them.
        #[test]
        fn the_digest_depends_on_the_state_alone(
            one in prop::collection::vec(operation(), 0..20),
            other in prop::collection::vec(operation(), 0..20)
        ) {
            let run = |operations: &[Operation]| {
                let mut kv = Kv::default();
                for operation in operations {
                    kv.apply(&operation.encode());
                }
                kv
            };
            let (one, other) = (run(&one), run(&other));
            prop_assert_eq!(one.values == other.values, one.digest() == other.digest());
        }
    }
}
