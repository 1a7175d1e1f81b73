//! Escapes text before it is printed. Names in it come from files and command lines, and could
//! contain control sequences for the terminal.
//!
//! `println!` and its siblings pass their text through [`text`], see `terminal`. [`name`] and
//! [`path`] are for names within a text of several lines, because they also escape line breaks.
//! Not here: the choice of printable characters (`squall_checkers::printable`).

use std::borrow::Cow;
use std::fmt;
use std::io;
use std::path::Path;

use serde::Serialize;
use squall_checkers::printable::{printable, printable_json, printable_lines};

/// Escapes text of any number of lines.
pub fn text(text: fmt::Arguments<'_>) -> String {
    printable_lines(&text.to_string()).into_owned()
}

/// Escapes a name within a text.
pub fn name(name: &str) -> Cow<'_, str> {
    printable(name)
}

/// Escapes a path within a text.
pub fn path(path: &Path) -> String {
    printable(&path.to_string_lossy()).into_owned()
}

/// A line of JSON. Characters that are not printable are escaped, so the line is safe on a terminal
/// and keeps its meaning.
pub fn json(value: &impl Serialize) -> io::Result<String> {
    Ok(printable_json(serde_json::to_string(value)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use squall_checkers::printable::is_printable;

    #[test]
    fn json_means_the_same_and_has_nothing_invisible() {
        let value =
            ["größe", "\u{1b}[31m\n\"\\", "a\u{202e}b\u{200b}", "\u{7f}\u{9b}", "\u{e0041}🦀"];
        let line = json(&value).expect("text has no key that is none");
        assert_eq!(serde_json::from_str::<Vec<String>>(&line).expect("JSON"), value);
        assert!(
            line.chars().all(is_printable) && line.contains("größe") && line.contains("🦀"),
            "{line}"
        );
    }
}
