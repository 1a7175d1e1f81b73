//! The fingerprint of a value. Members of different releases compare it, so it never changes.
//!
//! Each entry of a container is hashed alone. A tuple chains those hashes. Other containers add
//! them, because a sum ignores their order and still counts repetitions. The hash finds accidents;
//! it does not resist an attacker.

use super::cbor::FLOAT_64;
use super::walk::{Order, Sink, Style};

/// The hash of the current entry so far.
#[derive(Default)]
pub(super) struct Hasher(u64);

/// A container whose entries are being hashed.
pub(super) struct Open {
    before: u64,
    entries: u64,
    order: Order,
}

/// Folds a 128-bit product. The constants are the fractions of pi and of the golden ratio.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "both halves are used")]
fn mix(hash: u64, word: u64) -> u64 {
    let product =
        u128::from(hash.wrapping_add(0x243f_6a88_85a3_08d3) ^ word) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
}

impl Hasher {
    /// Ends an entry. The further round keeps similar entries from having related hashes, whose
    /// sums could be equal.
    #[inline]
    pub(super) fn finish(&mut self) -> u64 {
        mix(std::mem::take(&mut self.0), 0)
    }
}

impl Sink for Hasher {
    type Open = Open;

    fn restart(&mut self, _: Style) {
        self.0 = 0;
    }

    #[inline]
    fn head(&mut self, major: u8, number: u64) {
        self.0 = mix(mix(self.0, major.into()), number);
    }

    fn string(&mut self, major: u8, bytes: &[u8]) {
        self.head(major, bytes.len() as u64);
        let (words, rest) = bytes.as_chunks();
        let hash = words.iter().fold(self.0, |hash, word| mix(hash, u64::from_le_bytes(*word)));
        self.0 = mix(hash, rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
    }

    /// Processors differ in the NaN that one calculation gives.
    fn float(&mut self, number: f64) {
        self.head(FLOAT_64, if number.is_nan() { u64::MAX } else { number.to_bits() });
    }

    fn signalling(&mut self, _: f32) {
        self.float(f64::NAN);
    }

    #[inline]
    fn open(&mut self, major: u8, _: Option<usize>, order: Order) -> Open {
        Open { before: mix(std::mem::take(&mut self.0), major.into()), entries: 0, order }
    }

    #[inline]
    fn end_entry(&mut self, open: &mut Open) {
        open.entries = match open.order {
            Order::Fixed => mix(open.entries, self.finish()),
            Order::Any | Order::Sorted => open.entries.wrapping_add(self.finish()),
        };
    }

    #[inline]
    fn close(&mut self, open: Open) {
        self.0 = mix(open.before, open.entries);
    }
}
