//! The canonical encoding: every field, little-endian, lengths before variable parts.
//!
//! Trace hashes are computed over this encoding. So different values must encode differently, on
//! every platform and in every build. It is not a transport format: nothing decodes it.
//! Read next: [`crate::process`].

use bytes::Bytes;

use crate::entry::{Entry, Payload};
use crate::membership::{Configuration, Detail, Details};
use crate::types::{IoId, LogId};

/// Takes an encoding in, piece by piece: a hasher, a buffer or a counter.
pub trait Sink {
    /// Takes an integer (eight bytes, little-endian).
    fn u64(&mut self, value: u64);

    /// Takes two integers. A sink may mix them in one step; the result may then differ from two
    /// single calls.
    #[inline]
    fn pair(&mut self, first: u64, second: u64) {
        self.u64(first);
        self.u64(second);
    }

    /// Takes a byte string. The length goes in first.
    fn bytes(&mut self, value: &[u8]);
}

impl Sink for Vec<u8> {
    fn u64(&mut self, value: u64) {
        self.extend_from_slice(&value.to_le_bytes());
    }

    fn bytes(&mut self, value: &[u8]) {
        self.u64(value.len() as u64);
        self.extend_from_slice(value);
    }
}

/// Flag in a tag: each number after it takes a word of its own. Tags are smaller than this flag.
const WIDE: u64 = 0x80;

/// Writes a tag and a number, in one word if the number is small.
///
/// The cost of a trace hash grows with the number of words, and nearly all numbers are small. The
/// wide form starts with a different word, so different values never encode alike. This holds as
/// long as each tag is used with only one of [`tagged`] and [`tagged_pair`].
///
/// ```
/// use squall_raft::hash_encoding::tagged;
///
/// let (mut small, mut large) = (Vec::new(), Vec::new());
/// tagged(&mut small, 3, 500);
/// tagged(&mut large, 3, 1 << 60);
/// assert_eq!((small.len(), large.len()), (8, 16));
/// ```
#[inline]
pub fn tagged<S: Sink>(sink: &mut S, tag: u64, value: u64) {
    debug_assert!(tag < WIDE);
    if value < 1 << 56 {
        sink.u64(tag | value << 8);
    } else {
        sink.u64(tag | WIDE);
        sink.u64(value);
    }
}

/// Writes a tag and two numbers, in one word if both are small. See [`tagged`].
#[inline]
pub fn tagged_pair<S: Sink>(sink: &mut S, tag: u64, a: u64, b: u64) {
    debug_assert!(tag < WIDE);
    if (a | b) < NARROW {
        sink.u64(narrow(tag, a, b));
    } else {
        wide_pair(sink, tag, a, b);
    }
}

/// A separate function, because [`tagged_pair`] is inlined for each kind of event and must stay
/// small.
#[cold]
fn wide_pair<S: Sink>(sink: &mut S, tag: u64, a: u64, b: u64) {
    sink.u64(tag | WIDE);
    sink.u64(a);
    sink.u64(b);
}

/// Like [`tagged_pair`], followed by a word; in one step if both numbers are small.
#[inline]
pub fn tagged_pair_with<S: Sink>(sink: &mut S, tag: u64, a: u64, b: u64, word: u64) {
    debug_assert!(tag < WIDE);
    if (a | b) < NARROW {
        sink.pair(narrow(tag, a, b), word);
    } else {
        tagged_pair(sink, tag, a, b);
        sink.u64(word);
    }
}

/// Like two calls of [`tagged_pair`]; in one step if all numbers are small.
#[inline(always)]
pub fn tagged_pairs<S: Sink>(
    sink: &mut S,
    (tag, a, b): (u64, u64, u64),
    (other, c, d): (u64, u64, u64),
) {
    debug_assert!(tag < WIDE && other < WIDE);
    if (a | b | c | d) < NARROW {
        sink.pair(narrow(tag, a, b), narrow(other, c, d));
    } else {
        tagged_pair(sink, tag, a, b);
        tagged_pair(sink, other, c, d);
    }
}

/// Two numbers below this limit fit into one word together with a tag.
const NARROW: u64 = 1 << 28;

const fn narrow(tag: u64, a: u64, b: u64) -> u64 {
    tag | a << 8 | b << 36
}

/// A value with a canonical encoding.
///
/// ```
/// use squall_raft::types::LogId;
/// use squall_raft::hash_encoding::HashEncode;
///
/// let mut encoded = Vec::new();
/// LogId::new(2, 7).encode(&mut encoded);
/// assert_eq!(encoded.len(), 16); // term, index
/// ```
pub trait HashEncode {
    /// Writes every field into the sink.
    fn encode<S: Sink>(&self, sink: &mut S);
}

impl HashEncode for u64 {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.u64(*self);
    }
}

impl HashEncode for Bytes {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.bytes(self);
    }
}

impl HashEncode for () {
    fn encode<S: Sink>(&self, _sink: &mut S) {}
}

impl HashEncode for LogId {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.u64(self.term.0);
        sink.u64(self.index.0);
    }
}

impl HashEncode for IoId {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.u64(u64::from(self.boot.0));
        sink.u64(self.seq);
    }
}

impl HashEncode for Entry {
    #[inline]
    fn encode<S: Sink>(&self, sink: &mut S) {
        let LogId { term, index } = self.id;
        match &self.payload {
            Payload::Noop => tagged_pair(sink, 0, term.0, index.0),
            Payload::Command(bytes) => {
                tagged_pair(sink, 1, term.0, index.0);
                sink.bytes(bytes);
            }
            Payload::Configuration(configuration) => {
                tagged_pair(sink, 2, term.0, index.0);
                configuration.encode(sink);
            }
        }
    }
}

impl HashEncode for Configuration {
    fn encode<S: Sink>(&self, sink: &mut S) {
        for set in [self.voters(), self.outgoing(), self.learners()] {
            sink.u64(set.len() as u64);
            for node in set {
                sink.u64(node.0);
            }
        }
        if let Some(Details { latest, members }) = self.details() {
            sink.pair(u64::from(latest.0), members.len() as u64);
            for Detail { node, incarnation, is_witness, address } in members {
                sink.pair(node.0, u64::from(incarnation.0) | u64::from(*is_witness) << 32);
                sink.bytes(address.as_deref().unwrap_or_default().as_bytes());
            }
        }
    }
}
