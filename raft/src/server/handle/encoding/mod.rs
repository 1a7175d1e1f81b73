//! Turns the commands, answers and states of a `Machine` into bytes and back, and chooses the
//! format of each value.
//!
//! Every release reads [`Format::First`], so a value gets [`Format::Second`] only if the first one
//! would not bring it back. That depends on the type's `Deserialize`, which the writer cannot see.
//! So a doubtful value is decoded on trial.
//!
//! Not here: whether the readers know a format. Read next: `cbor` for the bytes, then `walk`,
//! `read`, `hash`, `depth`, `skipped` and `rescue`. Other crates use `stored`.

mod cbor;
pub(super) mod depth;
mod hash;
mod input;
mod read;
pub(super) mod rescue;
pub(super) mod skipped;
pub(super) mod sorting;
pub mod stored;
#[cfg(test)]
mod tests;
mod walk;

use cbor::{SECOND, Writer};
use hash::Hasher;
// cargo-gamma hangs at the import of a function that has the name of its module, so `read` and
// `walk` keep their paths.
use read::Limits;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde::de::value::Error;
use walk::{Doubt, Style};

/// The formats of a value, the oldest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// CBOR as ciborium 0.2.2 writes it.
    First,
    /// A marker, then CBOR that also keeps `()` and `Some(None)`, with types in their
    /// human-readable form.
    Second,
}

impl Format {
    /// The format of an encoded value.
    pub(super) fn of(value: &[u8]) -> Self {
        if value.first() == Some(&SECOND) { Self::Second } else { Self::First }
    }
}

/// Appends a value in the oldest format that brings it back. Only a doubtful value is decoded on
/// trial.
pub(super) fn encode<T: Serialize + DeserializeOwned>(
    value: &T,
    prefix: Vec<u8>,
) -> Result<Vec<u8>, String> {
    encode_doubting(value, prefix, Doubt::None)
}

/// Like [`encode`], but the value has always been decoded. At most one encoding and one copy exist
/// at a time.
pub(super) fn encode_checked<T: Serialize + DeserializeOwned>(
    value: &T,
    prefix: Vec<u8>,
) -> Result<Vec<u8>, String> {
    if mutant!(UndecodableSnapshotKept) {
        return encode(value, prefix.clone()).or_else(|_| encode_as(Format::First, value, prefix));
    }
    encode_doubting(value, prefix, Doubt::MayFail)
}

/// Appends a value in the given format, even if that changes it.
pub(super) fn encode_as<T: Serialize>(
    format: Format,
    value: &T,
    prefix: Vec<u8>,
) -> Result<Vec<u8>, String> {
    let mut writer = Writer::after(prefix);
    walk::walk(value, format.into(), &mut writer)?;
    Ok(writer.into_bytes())
}

/// The number of bytes that [`encode_as`] would append.
pub(super) fn encoded_len<T: Serialize>(format: Format, value: &T) -> Result<usize, String> {
    let mut writer = Writer::counting();
    walk::walk(value, format.into(), &mut writer)?;
    Ok(writer.count())
}

/// Decodes a value of either format.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    read::read(bytes, Limits::Own, |value| value)
}

/// Like [`decode`], but refuses a value in [`Format::First`] that is too deep or too long for the
/// oldest readers of that format.
///
/// An old client can send such a command, and an old member would halt at it.
pub(super) fn decode_strictly<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    decode_command(bytes).map(|(value, _)| value)
}

/// Like [`decode_strictly`]. Also returns whether the type may have skipped a field.
pub(super) fn decode_command<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, bool), String> {
    read::read_noting_skips(bytes, Limits::Oldest, |value, skips| (value, skips.is_possible))
}

/// A hash of a value that ignores the order of maps and sequences. It is the same on all platforms
/// and in all releases.
pub(super) fn fingerprint<T: Serialize>(value: &T) -> Result<u64, String> {
    Summary::of(value).map(|summary| summary.hash)
}

/// The figures by which a value is compared with its decoded copy.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Summary {
    hash: u64,
    /// See [`walk::Seen::fragile`].
    fragile: u64,
}

impl Summary {
    fn of<T: Serialize>(value: &T) -> Result<Self, String> {
        let mut hasher = Hasher::default();
        let seen = walk::walk(value, Style::Second, &mut hasher)?;
        Ok(Self { hash: hasher.finish(), fragile: seen.fragile })
    }
}

fn encode_doubting<T: Serialize + DeserializeOwned>(
    value: &T,
    prefix: Vec<u8>,
    least: Doubt,
) -> Result<Vec<u8>, String> {
    let mut writer = Writer::after(prefix);
    let doubt = walk::walk(value, Style::First, &mut writer)?.doubt.max(least);
    if doubt != Doubt::None {
        // A value without a human-readable form has no summary. It only has to decode.
        let summary = |value: &T| {
            (doubt == Doubt::MayChange)
                .then(|| Summary::of(value).ok())
                .flatten()
                .unwrap_or_default()
        };
        let mut written = Style::First;
        let chosen = choose(summary(value), &mut |style| {
            if std::mem::replace(&mut written, style) != style {
                walk::walk(value, style, &mut writer)?;
            }
            read::read(writer.value(), Limits::Oldest, |copy| summary(&copy))
        });
        chosen.map_err(|why| format!("its type cannot read what it wrote: {why}"))?;
    }
    Ok(writer.into_bytes())
}

/// Tries styles until the best one was the last. `trial` writes the value, decodes it and describes
/// the copy.
fn choose(
    original: Summary,
    trial: &mut dyn FnMut(Style) -> Result<Summary, String>,
) -> Result<(), String> {
    let first = trial(Style::First).ok();
    if first == Some(original) || mutant!(NestedOptionLost) && first.is_some() {
        return Ok(());
    }

    let is_whole = |copy: &Summary| copy.fragile == original.fragile;
    match (first, trial(Style::Second)) {
        // The type itself changes on reading. If it does so at random, two different copies say
        // nothing about the formats.
        (Some(first), Ok(second)) if second != original && second.fragile == first.fragile => {
            if trial(Style::First)? == first && second != first {
                trial(Style::Second)?;
            }
            Ok(())
        }
        (_, Ok(_)) => Ok(()),
        (first, Err(why)) => {
            let bare = (original.fragile > 0)
                .then(|| trial(Style::SecondBare).ok())
                .flatten()
                .filter(is_whole);
            match first.filter(is_whole) {
                Some(_) if bare != Some(original) => trial(Style::First).map(drop),
                _ => bare.map(drop).ok_or(why),
            }
        }
    }
}
