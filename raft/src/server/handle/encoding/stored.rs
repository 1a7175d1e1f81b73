//! The encoding for users' values that are no part of a `Machine`: the objects of tables, and the
//! records of a protocol's journal.
//!
//! A table keeps the fields that its updater does not know. Only their type could convert them to
//! the format of the new object. So such a field keeps its own format, and begins with a marker of
//! it.

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use super::Format;
use super::cbor::{self, Writer};
use super::input::{Head, Input};
use super::read::{self, Limits};
use super::walk::Sink as _;

/// Most records are shorter, and need one allocation.
const USUAL_BYTES: usize = 128;

/// Encodes a value in the oldest format that brings it back.
///
/// # Errors
/// The reason why it cannot be encoded.
pub fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Result<Vec<u8>, String> {
    super::encode(value, Vec::with_capacity(USUAL_BYTES))
}

/// Like [`encode`], but the value is always decoded on trial.
///
/// # Errors
/// The reason why it cannot be encoded, or decoded again.
pub fn encode_checked<T: Serialize + DeserializeOwned>(value: &T) -> Result<Vec<u8>, String> {
    super::encode_checked(value, Vec::new())
}

/// Encodes a value in the given format, even if that changes it.
///
/// # Errors
/// The reason why it cannot be encoded.
pub fn encode_as<T: Serialize>(format: Format, value: &T) -> Result<Vec<u8>, String> {
    super::encode_as(format, value, Vec::new())
}

/// Decodes a value of either format.
///
/// # Errors
/// The reason why the bytes hold no value of this type.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    read::read(bytes, Limits::Stored, |value| value)
}

/// An encoded value, or a part of one.
#[derive(Clone, Copy, Debug)]
pub struct Item<'a> {
    /// The format of the bytes.
    pub format: Format,
    /// The bytes, without a marker of their format.
    pub bytes: &'a [u8],
}

/// The encoded key of a map's entry, and its value.
pub type Field<'a> = (&'a [u8], Item<'a>);

impl<'a> Item<'a> {
    /// A whole value.
    #[must_use]
    pub fn of(value: &'a [u8]) -> Self {
        let mut input = Input(value);
        Self { format: input.marker().unwrap_or(Format::First), bytes: input.0 }
    }

    /// Returns whether it is a string.
    #[must_use]
    pub fn is_text(self) -> bool {
        matches!(Input(self.bytes).peek(), Ok(Head::Text(_)))
    }

    /// The entries of a map or a struct; `None` for anything else.
    #[must_use]
    pub fn fields(self) -> Option<Vec<Field<'a>>> {
        let (mut input, mut fields) = (Input(self.bytes), Vec::new());
        let Ok(Head::Map(len)) = input.head() else { return None };
        while len.map_or_else(|| !input.ends(), |len| fields.len() < len) {
            let key = take_item(&mut input)?;
            fields.push((
                key,
                Self {
                    format: input.marker().unwrap_or(self.format),
                    bytes: take_item(&mut input)?,
                },
            ));
        }
        Some(fields)
    }

    /// Its bytes inside a value of this format. A whole value counts as inside the first one.
    #[must_use]
    pub fn within(self, outer: Format) -> Vec<u8> {
        let marker: &[u8] = match self.format {
            format if format == outer => &[],
            Format::First => &[cbor::FIRST],
            Format::Second => &[cbor::SECOND],
        };
        [marker, self.bytes].concat()
    }
}

/// The bytes of a map with these encoded keys and values.
#[must_use]
pub fn map_of(fields: &[(&[u8], Vec<u8>)]) -> Vec<u8> {
    let mut head = Writer::after(Vec::new());
    head.head(cbor::MAP, fields.len() as u64);
    let mut bytes = head.into_bytes();
    fields.iter().for_each(|(key, value)| bytes.extend(key.iter().chain(value)));
    bytes
}

/// Splits one item off, however deep it is.
fn take_item<'a>(input: &mut Input<'a>) -> Option<&'a [u8]> {
    // The number of items that each open container still has, if it has a length.
    let (start, mut open) = (input.0, vec![Some(1_usize)]);
    while let Some(left) = open.pop() {
        if left.map_or_else(|| input.ends(), |left| left == 0) {
            continue;
        }
        open.push(left.map(|left| left - 1));
        input.marker();
        match input.untagged().ok()? {
            Head::Simple(cbor::SOME) => open.push(Some(1)),
            Head::Array(len) => open.push(len),
            Head::Map(len) => open.push(len.map(|len| len.saturating_mul(2))),
            head @ (Head::Bytes(_) | Head::Text(_)) => drop(input.content(head).ok()?),
            _ => {}
        }
    }
    Some(&start[..start.len() - input.0.len()])
}
