//! Finds a field of an encoded value that its type skips.
//!
//! The reader cannot see that, because serde buffers tagged and flattened types before it looks at
//! their keys. So this is an experiment: a field is skipped if the same value is decoded, whatever
//! its content is replaced with.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::depth::{Depth, Level, with_enough_stack};
use super::input::{Head, Input};
use super::{Error, Format, cbor, decode_strictly, encode_as, fingerprint};

/// `true`, and the text `?`. A type that reads its field refuses one of them, or gives another
/// value.
const STRANGERS: [&[u8]; 2] = [&[0xf5], &[cbor::TEXT | 1, b'?']];

/// Each experiment decodes the whole value, and a map whose keys change on reading has any number
/// of suspects.
const SUSPECTS_MAX: usize = 32;

/// For each depth and key, the places of the content of all such fields, in their order.
type Fields<'a> = BTreeMap<(usize, &'a str), Vec<Range<usize>>>;

/// Returns the name of a field that was skipped when `bytes` were decoded to `value`.
///
/// Fields with one name and depth are tried together. So a skipped one goes unnoticed beside a
/// namesake that is read.
#[cold]
pub(in super::super) fn skipped_field<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    value: &T,
) -> Option<String> {
    let (written, original) =
        (encode_as(Format::of(bytes), value, Vec::new()).ok()?, fingerprint(value));
    find(bytes, &written, &|changed| {
        decode_strictly::<T>(changed).is_ok_and(|copy| fingerprint(&copy) == original)
    })
}

/// Only a field that the type does not write is a suspect. One with `skip_deserializing` is skipped
/// too, but by every release.
fn find(bytes: &[u8], written: &[u8], decodes_alike: &dyn Fn(&[u8]) -> bool) -> Option<String> {
    let (found, known) = (fields(bytes)?, fields(written)?);
    let suspects = found
        .iter()
        .filter(|(key, places)| known.get(key).is_none_or(|known| known.len() < places.len()));

    let is_skipped = |places: &[Range<usize>]| {
        STRANGERS.iter().all(|stranger| decodes_alike(&replaced(bytes, places, stranger)))
    };
    suspects
        .take(SUSPECTS_MAX)
        .find(|(_, places)| is_skipped(places))
        .map(|((_, name), _)| (*name).to_owned())
}

fn replaced(bytes: &[u8], places: &[Range<usize>], content: &[u8]) -> Vec<u8> {
    let (mut changed, mut copied) = (Vec::new(), 0);
    for place in places {
        changed.extend_from_slice(&bytes[copied..place.start]);
        changed.extend_from_slice(content);
        copied = place.end;
    }
    changed.extend_from_slice(&bytes[copied..]);
    changed
}

fn fields(bytes: &[u8]) -> Option<Fields<'_>> {
    let input = Input(bytes.strip_prefix(&[cbor::SECOND]).unwrap_or(bytes));
    let scanned = with_enough_stack(|depth| {
        let mut scanner = Scanner { input, len: bytes.len(), fields: Fields::new() };
        scanner.item(depth).map(|()| scanner.fields)
    });
    scanned.ok()
}

struct Scanner<'a> {
    input: Input<'a>,
    /// The length of the whole value.
    len: usize,
    fields: Fields<'a>,
}

impl<'a> Scanner<'a> {
    const fn offset(&self) -> usize {
        self.len - self.input.0.len()
    }

    /// Passes one item. Returns nothing of it, but notes the fields inside.
    fn item(&mut self, depth: &mut Depth) -> Result<(), Error> {
        let (mut left, is_map) = loop {
            match self.input.untagged()? {
                Head::Simple(cbor::SOME) => {}
                Head::Array(len) => break (len, false),
                Head::Map(len) => break (len, true),
                head @ (Head::Bytes(_) | Head::Text(_)) => {
                    return self.input.content(head).map(drop);
                }
                _ => return Ok(()),
            }
        };

        depth.enter(Level::Container)?;
        while left.map_or_else(|| !self.input.ends(), |left| left > 0) {
            left = left.map(|left| left - 1);
            let name = if is_map { self.key(depth)? } else { None };
            let start = self.offset();
            self.item(depth)?;
            if let Some(name) = name {
                let place = start..self.offset();
                self.fields.entry((depth.containers(), name)).or_default().push(place);
            }
        }
        depth.leave(Level::Container);
        Ok(())
    }

    /// Passes the key of a map, and returns it if it can be the name of a field.
    fn key(&mut self, depth: &mut Depth) -> Result<Option<&'a str>, Error> {
        match self.input.peek()? {
            Head::Text(Some(len)) => self.input.head().and_then(|_| self.input.text(len)).map(Some),
            _ => self.item(depth).map(|()| None),
        }
    }
}
