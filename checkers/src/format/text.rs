//! From bytes to text: UTF-8, or UTF-16 as Windows tools write it, each with or without a
//! byte-order mark.
//!
//! The colours of a log that was copied from a terminal are removed.

use super::error::{Misplaced, Place, Wrong};
use std::borrow::Cow;

/// The first character of a terminal's control sequence.
const ESCAPE: char = '\u{1b}';

/// Decodes a text. An error names the first invalid place.
pub(super) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Misplaced> {
    let text = characters(bytes)?;
    // Some old tools end lines with a carriage return alone.
    let is_old = !text.contains('\n') && text.contains('\r');
    let text = if is_old { Cow::Owned(text.replace('\r', "\n")) } else { text };
    Ok(if text.contains(ESCAPE) { Cow::Owned(without_colours(&text)) } else { text })
}

/// Returns whether a line is a comment, as scripts and people add them.
pub(super) fn is_comment(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with(['#', ';']) || line.starts_with("//")
}

/// Removes the sequences that set a terminal's colours, clear its line or choose its character set.
fn without_colours(text: &str) -> String {
    let mut parts = text.split(ESCAPE);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let parameters = part
            .strip_prefix(['[', '('])
            .map(|rest| rest.trim_start_matches(|c| ('0'..='?').contains(&c)));
        match parameters.and_then(|rest| rest.strip_prefix(|c: char| c.is_ascii_alphabetic())) {
            Some(rest) => plain.push_str(rest),
            None => plain.extend([ESCAPE].into_iter().chain(part.chars())),
        }
    }
    plain
}

fn characters(bytes: &[u8]) -> Result<Cow<'_, str>, Misplaced> {
    match bytes {
        [0xef, 0xbb, 0xbf, ..] => {
            utf8(bytes).map(|text| Cow::Borrowed(text.trim_start_matches('\u{feff}')))
        }
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes).map(Cow::Owned),
        // Every history begins with an ASCII character. In UTF-16 its other byte is zero.
        [1..=255, 0, ..] => utf16(bytes, u16::from_le_bytes).map(Cow::Owned),
        [0, 1..=255, ..] => utf16(bytes, u16::from_be_bytes).map(Cow::Owned),
        _ => utf8(bytes).map(Cow::Borrowed),
    }
}

fn utf8(bytes: &[u8]) -> Result<&str, Misplaced> {
    std::str::from_utf8(bytes).map_err(|error| {
        let offset = error.valid_up_to();
        let byte = bytes.get(offset).copied().unwrap_or_default();
        let valid = String::from_utf8_lossy(&bytes[..offset]);
        Wrong::new(format!("byte 0x{byte:02x} at byte offset {offset}"), "text in UTF-8")
            .at(end(&valid))
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Misplaced> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for decoded in char::decode_utf16(pairs.iter().copied().map(unit)) {
        match decoded {
            Ok(character) => text.push(character),
            Err(error) => {
                let found = format!("0x{:04x}, half of a character", error.unpaired_surrogate());
                return Err(Wrong::new(found, "text in UTF-16").at(end(&text)));
            }
        }
    }

    if rest.is_empty() {
        return Ok(text);
    }
    Err(Wrong::new(
        "an odd number of bytes",
        "text in UTF-16, which has two for each character: is the file cut off?",
    )
    .at(end(&text)))
}

/// Returns the place after the end of a text.
fn end(text: &str) -> Place {
    let line = 1 + text.matches('\n').count();
    let column = 1 + text.rsplit('\n').next().map_or(0, |last| last.chars().count());
    Place { line, column }
}
