//! A fast 64-bit digest: prefix hashes of logs and digests of state machines.
//!
//! It detects accidental differences, not attacks. Snapshots hold digests and members compare them,
//! so it never changes.
//! Read next: [`crate::log_view`].

use crate::hash_encoding::{HashEncode, Sink, tagged_pair_with};
use crate::types::LogId;

const MULTIPLIER: u64 = 0x9fb2_1c65_1e98_df25;

/// Shorter strings gain nothing from lanes.
const LANES_FROM_BYTES: usize = 192;

/// A digest under construction.
///
/// ```
/// use squall_raft::digest::Digest;
/// use squall_raft::hash_encoding::Sink;
///
/// let mut digest = Digest::new(0);
/// digest.bytes(b"value");
/// assert_ne!(digest.value(), Digest::new(0).value());
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Digest(u64);

impl Digest {
    /// Starts from a seed, for example the digest of the preceding data.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed ^ MULTIPLIER)
    }

    /// The digest of one value on top of a seed.
    #[must_use]
    pub fn of(seed: u64, value: &impl HashEncode) -> u64 {
        let mut digest = Self::new(seed);
        value.encode(&mut digest);
        digest.value()
    }

    /// The digest of all input so far.
    #[must_use]
    pub const fn value(self) -> u64 {
        let mixed = (self.0 ^ (self.0 >> 31)).wrapping_mul(MULTIPLIER);
        mixed ^ (mixed >> 28)
    }
}

/// Prefix hash of a log up to an entry. `before` is the prefix hash up to the preceding entry;
/// `payload_digest` is [`Payload::digest`](crate::entry::Payload::digest).
///
/// It is the exclusive or of one digest per entry. So a log can be hashed from any entry on, and
/// all its hashes are corrected by one constant as soon as one of them is known
/// ([`crate::log_view::LogView::know_hash`]).
#[inline]
#[must_use]
pub fn prefix_hash(before: u64, id: LogId, payload_digest: u64) -> u64 {
    let mut digest = Digest::new(0);
    tagged_pair_with(&mut digest, 0, id.term.0, id.index.0, payload_digest);
    before ^ digest.value()
}

/// The lower half of 128 bits.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the half that is wanted")]
const fn low(wide: u128) -> u64 {
    wide as u64
}

impl Digest {
    /// Takes two words with one multiplication. The rotated old state is added so that a factor of
    /// zero does not erase the earlier input.
    #[inline]
    fn pair(&mut self, pair: u128) {
        let wide = u128::from(self.0 ^ low(pair)) * u128::from(low(pair >> 64) ^ MULTIPLIER);
        self.0 = (low(wide) ^ low(wide >> 64)).wrapping_add(self.0.rotate_left(23));
    }

    /// A string of 48 bytes that begins with `head`, and has the same effect on this digest as
    /// `value`.
    pub(crate) fn stand_in(self, head: &[u8; 32], value: &[u8]) -> Vec<u8> {
        let (mut goal, mut begun) = (self, self);
        goal.bytes(value);
        begun.u64(48);
        head.as_chunks().0.iter().for_each(|pair| begun.pair(u128::from_le_bytes(*pair)));
        // The second word makes the factor of the last pair 1, so the first word can be solved for.
        let first = begun.0 ^ goal.0.wrapping_sub(begun.0.rotate_left(23));
        [&head[..], &first.to_le_bytes(), &(MULTIPLIER ^ 1).to_le_bytes()].concat()
    }

    /// Takes a long string in four independent lanes. Within a lane, each multiplication waits for
    /// the one before it.
    fn lanes(&mut self, value: &[u8]) {
        let mut lanes =
            [1, 2, 3, 4].map(|lane| Self(self.0.rotate_left(16 * lane) ^ u64::from(lane)));
        let mut take = |block: &[u8; 64]| {
            let (pairs, _) = block.as_chunks::<16>();
            for (lane, pair) in lanes.iter_mut().zip(pairs) {
                lane.pair(u128::from_le_bytes(*pair));
            }
        };
        let (blocks, rest) = value.as_chunks::<64>();
        blocks.iter().for_each(&mut take);
        if !rest.is_empty() {
            take(value.last_chunk().expect("it is longer than a block"));
        }
        let [first, second, third, fourth] = lanes.map(|lane| u128::from(lane.0));
        self.pair(first | second << 64);
        self.pair(third | fourth << 64);
    }
}

impl Sink for Digest {
    #[inline]
    fn u64(&mut self, value: u64) {
        let mixed = (self.0.rotate_left(25) ^ value).wrapping_mul(MULTIPLIER);
        self.0 = mixed ^ (mixed >> 32);
    }

    #[inline]
    fn bytes(&mut self, value: &[u8]) {
        self.u64(value.len() as u64);
        if value.len() >= LANES_FROM_BYTES {
            return self.lanes(value);
        }
        let (pairs, rest) = value.as_chunks::<16>();
        for pair in pairs {
            self.pair(u128::from_le_bytes(*pair));
        }
        if !rest.is_empty() {
            // The last 16 bytes may overlap with the pair before them, because copying only the
            // rest would cost a function call. The length is part of the digest, so the overlap
            // causes no collision.
            let last =
                value.last_chunk().map_or_else(|| short(rest), |pair| u128::from_le_bytes(*pair));
            self.pair(last);
        }
    }
}

/// One to fifteen bytes as a number, read by overlapping loads. Different strings of equal length
/// give different numbers.
#[inline]
fn short(bytes: &[u8]) -> u128 {
    if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        u128::from(u64::from_le_bytes(*first)) | u128::from(u64::from_le_bytes(*last)) << 64
    } else if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        u128::from(u32::from_le_bytes(*first)) | u128::from(u32::from_le_bytes(*last)) << 64
    } else {
        let (first, middle, last) = (bytes[0], bytes[bytes.len() / 2], bytes[bytes.len() - 1]);
        u128::from(first) | u128::from(middle) << 8 | u128::from(last) << 64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Flips every bit of strings of many lengths. All digests must differ.
    #[test]
    fn every_bit_of_a_byte_string_counts() {
        let digest = |bytes: &[u8]| {
            let mut digest = Digest::new(0);
            digest.bytes(bytes);
            digest.value()
        };
        let mut seen = Vec::new();
        for len in (0..70).chain(190..=255) {
            let bytes: Vec<u8> = (0..=255).take(len).collect();
            seen.push(digest(&bytes));
            for bit in 0..bytes.len() * 8 {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                seen.push(digest(&changed));
            }
        }

        let all = seen.len();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), all);
    }
}
