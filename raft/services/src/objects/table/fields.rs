//! Keeps the fields of an object that the type of its updater does not know.

use std::collections::BTreeMap;

use squall_raft::value_encoding::{Field, Format, Item, decode, encode, encode_as, map_of};

use super::Object;

/// Deeper fields are not kept, because the merge recurses on the caller's stack.
const LEVELS_MAX: usize = 256;

/// The encoding of a text that names no variant.
const JUNK: &[u8] = b"\x61\0";

/// Decodes an object and encodes it again, which loses the unknown fields. Without a format, it
/// chooses one.
type ThroughType = fn(&[u8], Option<Format>) -> Option<Vec<u8>>;

/// The new object with those fields of the stored one. `None` if there are none, or if the type
/// would then read another object.
pub(super) fn with_unknown<T: Object>(stored: &[u8], new: &[u8]) -> Option<Vec<u8>> {
    merge(stored, new, |object, format| {
        let object = decode::<T>(object).ok()?;
        format.map_or_else(|| encode(&object), |format| encode_as(format, &object)).ok()
    })
}

fn merge(stored: &[u8], new: &[u8], through_type: ThroughType) -> Option<Vec<u8>> {
    let known =
        through_type(stored, Some(Item::of(stored).format)).filter(|known| known != stored)?;
    // An address refuses junk, too. Unlike a tag, it is a text only in the second format.
    let compact = through_type(new, Some(Format::First))?;
    let is_tag = |field: &Field<'_>| {
        with_junk(&compact, field)
            .and(with_junk(new, field))
            .is_some_and(|object| through_type(&object, None).is_none())
    };
    let merged = add([new, stored, &known].map(Item::of), &is_tag, LEVELS_MAX)?;
    let merged = Item { bytes: &merged, ..Item::of(new) }.within(Format::First);

    // A field that seems unknown may be the alias of a known one. Hash maps change their order, so
    // only the bytes are counted.
    let sorted = |object: &[u8]| {
        let mut bytes = through_type(object, None)?;
        bytes.sort_unstable();
        Some(bytes)
    };
    (sorted(&merged)? == sorted(new)?).then_some(merged)
}

/// The object with junk in a field. `None` if the object lacks the field, or that has no text.
fn with_junk(object: &[u8], (name, value): &Field<'_>) -> Option<Vec<u8>> {
    let field = value.is_text().then(|| [name, value.bytes].concat())?;
    let at = object.windows(field.len()).position(|bytes| bytes == field)?;
    Some([&object[..at], name, JUNK, &object[at + field.len()..]].concat())
}

/// Returns the bytes of `new` with the fields that `stored` has and `known` lacks, if there are
/// any.
fn add(
    [new, stored, known]: [Item<'_>; 3],
    is_tag: &dyn Fn(&Field<'_>) -> bool,
    levels: usize,
) -> Option<Vec<u8>> {
    let (format, levels) = (new.format, levels.checked_sub(1)?);
    let (new, stored, known) = (new.fields()?, stored.fields()?, known.fields()?);
    // An enum with an internal tag begins with its variant, and the unknown fields belong to that.
    let [first, known_first] =
        [&new, &known].map(|fields| fields.first().map(|(name, value)| (name, value.bytes)));
    if first != known_first && new.first().is_some_and(is_tag) {
        return None;
    }

    let (in_new, in_stored, in_known) = (places(&new), places(&stored), places(&known));
    // A field that the stored object lacks may have been renamed. Its reader would refuse both
    // names together.
    let is_older = in_known.keys().all(|name| in_stored.contains_key(name));
    let (mut merged, mut has_added) =
        (Vec::from_iter(new.iter().map(|(name, value)| (*name, value.bytes.to_vec()))), false);
    for (name, value) in in_stored.values().map(|at| stored[*at]) {
        match (in_new.get(name), in_known.get(name)) {
            (Some(at), Some(known_at))
                if let Some(inner) =
                    add([new[*at].1, value, known[*known_at].1], is_tag, levels) =>
            {
                merged[*at].1 = inner;
            }
            (None, None) if is_older => merged.push((name, value.within(format))),
            _ => continue,
        }
        has_added = true;
    }
    has_added.then(|| map_of(&merged))
}

fn places<'a>(fields: &[Field<'a>]) -> BTreeMap<&'a [u8], usize> {
    fields.iter().enumerate().map(|(at, (name, _))| (*name, at)).collect()
}
