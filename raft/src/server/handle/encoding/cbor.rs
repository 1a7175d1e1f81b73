//! The bytes of both formats, and their writer. They stay on disks, so they never change.
//!
//! Both are CBOR (RFC 8949). A struct is a map by field name. A variant is its name, or a map from
//! its name to its content. `Some` and newtypes take no bytes, so a newer type can add them. The
//! formats differ only here:
//!
//! | | first | second |
//! | --- | --- | --- |
//! | beginning | | [`SECOND`] |
//! | `()` and unit structs | null, like `None` | undefined |
//! | each `Some` directly around `None` or a unit | lost | [`SOME`] |
//! | a signalling NaN in an `f32` | becomes quiet | its bits |
//! | `is_human_readable` | no | yes, as serde assumes inside tagged and flattened types |

use half::f16;

use super::sorting;
use super::walk::{Order, Sink, Style};

// The major types, in the upper three bits of an item's first byte.
pub(super) const POSITIVE: u8 = 0x00;
pub(super) const NEGATIVE: u8 = 0x20;
pub(super) const BYTES: u8 = 0x40;
pub(super) const TEXT: u8 = 0x60;
pub(super) const ARRAY: u8 = 0x80;
pub(super) const MAP: u8 = 0xa0;
pub(super) const TAG: u8 = 0xc0;
pub(super) const SIMPLE: u8 = 0xe0;

// The simple values. CBOR has not assigned the first.
pub(super) const SOME: u64 = 0;
pub(super) const FALSE: u64 = 20;
pub(super) const TRUE: u64 = 21;
pub(super) const NULL: u64 = 22;
pub(super) const UNDEFINED: u64 = 23;

// The tags of integers beyond 64 bits.
pub(super) const BIG_POSITIVE: u64 = 2;
pub(super) const BIG_NEGATIVE: u64 = 3;

/// The lower five bits of an item that has no length and ends with [`BREAK`].
pub(super) const INDEFINITE: u8 = 31;
pub(super) const FLOAT_16: u8 = 0xf9;
pub(super) const FLOAT_32: u8 = 0xfa;
pub(super) const FLOAT_64: u8 = 0xfb;
/// This byte is malformed in CBOR, so readers of the first format refuse it for every type.
pub(super) const SECOND: u8 = 0xfc;
/// Marks a field of the first format in a [stored](super::stored) value of the second one.
pub(super) const FIRST: u8 = 0xfd;
pub(super) const BREAK: u8 = 0xff;

// The enum and the variants by which ciborium's own types show a tag to serde.
pub(super) const TAG_ENUM: &str = "@@TAG@@";
pub(super) const TAGGED: &str = "@@TAGGED@@";
pub(super) const UNTAGGED: &str = "@@UNTAGGED@@";

/// The longest text or bytes that ciborium lends to a type.
pub(super) const OLDEST_LENT_BYTES_MAX: usize = 4096;
/// The deepest containers that ciborium reads.
pub(super) const OLDEST_LEVELS_MAX: usize = 256;

/// True if a conversion to `f64` and back would change the bits.
#[inline]
pub(super) fn is_signalling(number: f32) -> bool {
    number.is_nan() && number.to_bits() & (1 << 22) == 0
}

/// Appends one value to a prefix, or only counts its bytes. One type does both, so that a
/// `Serialize` is compiled once for them.
pub(super) struct Writer {
    bytes: Vec<u8>,
    prefix_len: usize,
    counted: Option<usize>,
}

impl Writer {
    #[inline]
    pub(super) fn after(prefix: Vec<u8>) -> Self {
        Self { prefix_len: prefix.len(), bytes: prefix, counted: None }
    }

    pub(super) fn counting() -> Self {
        Self { bytes: Vec::new(), prefix_len: 0, counted: Some(0) }
    }

    pub(super) fn count(&self) -> usize {
        self.counted.unwrap_or_default()
    }

    pub(super) fn value(&self) -> &[u8] {
        &self.bytes[self.prefix_len..]
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        match &mut self.counted {
            Some(count) => *count += bytes.len(),
            None => self.bytes.extend_from_slice(bytes),
        }
    }

    fn put_item<const N: usize>(&mut self, first: u8, rest: [u8; N]) {
        self.put(&[first]);
        self.put(&rest);
    }
}

/// A container whose entries are being written.
pub(super) struct Open {
    /// True if it ends with [`BREAK`].
    indefinite: bool,
    /// The offsets around its entries, if they are to be sorted.
    bounds: Option<Vec<usize>>,
}

impl Sink for Writer {
    type Open = Open;

    #[inline]
    fn restart(&mut self, style: Style) {
        self.bytes.truncate(self.prefix_len);
        self.counted = self.counted.map(|_| 0);
        if style != Style::First {
            self.put(&[SECOND]);
        }
    }

    #[inline]
    fn head(&mut self, major: u8, number: u64) {
        let [.., a, b, c, d] = number.to_be_bytes();
        match number {
            0..24 => self.put(&[major | d]),
            24..0x100 => self.put(&[major | 24, d]),
            0x100..0x1_0000 => self.put_item(major | 25, [c, d]),
            0x1_0000..0x1_0000_0000 => self.put_item(major | 26, [a, b, c, d]),
            _ => self.put_item(major | 27, number.to_be_bytes()),
        }
    }

    fn string(&mut self, major: u8, bytes: &[u8]) {
        self.head(major, bytes.len() as u64);
        self.put(bytes);
    }

    #[expect(
        clippy::cast_possible_truncation,
        reason = "the shorter form is used only if it is exact"
    )]
    fn float(&mut self, number: f64) {
        let (half, single) = (f16::from_f64(number), number as f32);
        if f64::from(half).to_bits() == number.to_bits() {
            self.put_item(FLOAT_16, half.to_be_bytes());
        } else if f64::from(single).to_bits() == number.to_bits() {
            self.put_item(FLOAT_32, single.to_be_bytes());
        } else {
            self.put_item(FLOAT_64, number.to_be_bytes());
        }
    }

    fn signalling(&mut self, nan: f32) {
        self.put_item(FLOAT_32, nan.to_be_bytes());
    }

    #[inline]
    fn open(&mut self, major: u8, len: Option<usize>, order: Order) -> Open {
        match len {
            Some(len) => self.head(major, len as u64),
            None => self.put(&[major | INDEFINITE]),
        }
        Open {
            indefinite: len.is_none(),
            bounds: matches!(order, Order::Sorted).then(|| vec![self.bytes.len()]),
        }
    }

    #[inline]
    fn end_entry(&mut self, open: &mut Open) {
        if let Some(bounds) = &mut open.bounds {
            bounds.push(self.bytes.len());
        }
    }

    fn keep_order(open: &mut Open) {
        open.bounds = None;
    }

    #[inline]
    fn close(&mut self, Open { indefinite, bounds }: Open) {
        if let Some(bounds) = bounds {
            sorting::sort(&mut self.bytes, &bounds);
        }
        if indefinite {
            self.put(&[BREAK]);
        }
    }
}
