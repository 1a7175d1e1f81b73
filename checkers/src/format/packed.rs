//! Compressed files: gzip is unpacked, and other kinds are refused by their name.
//!
//! Read next: `text`.

use super::error::{Misplaced, Place, Wrong};
use super::room::{mib, too_large};
use flate2::bufread::MultiGzDecoder;
use std::borrow::Cow;
use std::io::{self, Read as _};

const GZIP: &[u8] = b"\x1f\x8b";

/// The signatures of files that are not read, each with its offset and name.
const OTHERS: [(usize, &[u8], &str); 7] = [
    (0, GZIP, "gzip inside of gzip"),
    (0, b"\x28\xb5\x2f\xfd", "zstd"),
    (0, b"\xfd7zXZ\0", "xz"),
    (4, b"1AY&SY", "bzip2"),
    (0, b"PK\x03\x04", "zip"),
    (257, b"ustar\0", "tar"),
    (257, b"ustar  \0", "tar"),
];

/// Returns the content of a file. It is an error if the content of a compressed file is longer than
/// `memory_bytes`.
pub(super) fn unpack(bytes: &[u8], memory_bytes: u64) -> Result<Cow<'_, [u8]>, Misplaced> {
    let refuse = |found: String, expected: &str| Wrong::new(found, expected).at(Place::line(1));
    let content = beginning(bytes, memory_bytes.saturating_add(1)).map_err(|error| {
        refuse(format!("gzip that cannot be unpacked ({error})"), "a whole file: is it cut off?")
    })?;
    if bytes.starts_with(GZIP) && memory_bytes < content.len() as u64 {
        return Err(too_large(
            &format!("gzip that unpacks to more than {}", mib(memory_bytes)),
            memory_bytes,
        ));
    }

    match OTHERS.iter().find(|(at, signature, _)| {
        content.get(*at..).is_some_and(|rest| rest.starts_with(signature))
    }) {
        Some((.., name)) => Err(refuse(
            format!("a file packed with {name}"),
            "text, or text packed with gzip: unpack it first",
        )),
        None => Ok(content),
    }
}

/// Returns the content of a file, but at most `bytes_max` of a compressed one.
pub(super) fn beginning(bytes: &[u8], bytes_max: u64) -> io::Result<Cow<'_, [u8]>> {
    if !bytes.starts_with(GZIP) {
        return Ok(Cow::Borrowed(bytes));
    }
    let mut content = Vec::new();
    MultiGzDecoder::new(bytes).take(bytes_max).read_to_end(&mut content)?;
    Ok(Cow::Owned(content))
}
