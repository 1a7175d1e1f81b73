//! Keeps the fields of an object that the type of its updater does not know.

use std::collections::BTreeMap;

use ciborium::Value;

use super::Object;
use super::layout::{decode, encode};

/// The new object with those fields of the stored one. `None` if there are none, or if the type would then read another object.
pub(super) fn with_unknown<T: Object>(stored: &[u8], new: &[u8]) -> Option<Vec<u8>> {
    merge(stored, new, |object| encode(&decode::<T>(object).ok()?).ok())
}

/// `through_type` decodes an object and encodes it again, which loses the unknown fields.
fn merge(stored: &[u8], new: &[u8], through_type: fn(&[u8]) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
    let known = through_type(stored).filter(|known| known != stored)?;
    let mut merged = decode(new).ok()?;
    let is_tag = |field: &Field| with_junk(new, field).is_some_and(|object| through_type(&object).is_none());
    let merged = add(&mut merged, &decode(stored).ok()?, &decode(&known).ok()?, &is_tag).then(|| encode(&merged).ok())??;
    // A field that seems unknown may be the alias of a known one. Hash maps change their order, so only the bytes are counted.
    let sorted = |object: &[u8]| {
        let mut bytes = through_type(object)?;
        bytes.sort_unstable();
        Some(bytes)
    };
    (sorted(&merged)? == sorted(new)?).then_some(merged)
}

type Field = (Value, Value);

/// The object with a text in a field that names no variant. `None` if the field has no text.
fn with_junk(object: &[u8], (name, value): &Field) -> Option<Vec<u8>> {
    let (name, value) = (encode(name).ok()?, encode(&value.as_text()?).ok()?);
    let field = [&name[..], &value].concat();
    let at = object.windows(field.len()).position(|bytes| bytes == field)?;
    Some([&object[..at], &name, &encode(&"\0").ok()?, &object[at + field.len()..]].concat())
}

/// Returns whether a field was added.
fn add(new: &mut Value, stored: &Value, known: &Value, is_tag: &dyn Fn(&Field) -> bool) -> bool {
    let (Value::Map(new), Value::Map(stored), Value::Map(known)) = (new, stored, known) else { return false };
    // An enum with an internal tag begins with its variant, and the unknown fields belong to that.
    if new.first() != known.first() && new.first().is_some_and(is_tag) {
        return false;
    }
    let (in_new, in_stored, in_known, mut has_added) = (places(new), places(stored), places(known), false);
    // A field that the stored object lacks may have been renamed. Its reader would refuse both names together.
    let is_older = in_known.keys().all(|name| in_stored.contains_key(name));
    for (name, field) in in_stored.iter().map(|(name, at)| (name, &stored[*at])) {
        has_added |= match (in_new.get(name), in_known.get(name)) {
            (Some(at), Some(known_at)) => add(&mut new[*at].1, &field.1, &known[*known_at].1, is_tag),
            (None, None) if is_older => {
                new.push(field.clone());
                true
            }
            _ => false,
        };
    }
    has_added
}

fn places(fields: &[Field]) -> BTreeMap<Vec<u8>, usize> {
    fields.iter().enumerate().filter_map(|(at, (name, _))| Some((encode(name).ok()?, at))).collect()
}
