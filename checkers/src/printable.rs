//! Text for people: it escapes text from files and command lines, and puts numbers before nouns.
//!
//! A name can contain anything: control sequences for a terminal, line breaks, invisible
//! characters, or characters that change the direction of the text around them. Messages quote
//! names, so all names pass through here.
//! Not here: the quotes of JSON and the entities of HTML. The writers of those formats add them.

use std::borrow::Cow;

/// Returns the text in one line. Everything that is not a visible character is escaped in Rust's
/// notation.
///
/// Backslashes are not escaped, so text may pass through here more than once.
///
/// ```
/// use squall_checkers::printable::printable;
///
/// assert_eq!(printable("\u{1b}[31mred\nab\u{202e}c"), r"\u{1b}[31mred\nab\u{202e}c");
/// assert_eq!(printable("größe 大 🦀"), "größe 大 🦀");
/// ```
pub fn printable(text: &str) -> Cow<'_, str> {
    escaped(text, is_printable)
}

/// The same for text of several lines, which may have tabs.
///
/// ```
/// assert_eq!(squall_checkers::printable::printable_lines("a\r\nb\n"), "a\\r\nb\n");
/// ```
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    escaped(text, |character| matches!(character, '\n' | '\t') || is_printable(character))
}

/// A number with its noun, whose plural is regular.
///
/// ```
/// use squall_checkers::printable::counted;
///
/// assert_eq!(
///     [0, 1, 2].map(|count: u64| counted(count, "fault")), ["0 faults", "1 fault", "2 faults"]
/// );
/// ```
pub fn counted<N: std::fmt::Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    let ending = if count == N::from(1) { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

/// Returns whether a character is visible and does not affect the text around it.
pub fn is_printable(character: char) -> bool {
    match character {
        ' '..='~' => true,
        // By their category these are letters, marks or symbols, but they are invisible.
        '\u{34f}'
        | '\u{115f}'
        | '\u{1160}'
        | '\u{17b4}'
        | '\u{17b5}'
        | '\u{180b}'..='\u{180f}'
        | '\u{2800}'
        | '\u{3164}'
        | '\u{fe00}'..='\u{fe0f}'
        | '\u{ffa0}'
        | '\u{e0100}'..='\u{e01ef}' => false,
        // The standard library knows the categories. It treats an accent as one only after a
        // letter.
        _ => format!("a{character}").escape_debug().count() == 2,
    }
}

fn escaped(text: &str, stays: impl Fn(char) -> bool) -> Cow<'_, str> {
    if text.chars().all(&stays) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        match character {
            _ if stays(character) => out.push(character),
            '\n' | '\r' | '\t' => out.extend(character.escape_default()),
            _ => out.extend(character.escape_unicode()),
        }
    }
    Cow::Owned(out)
}

/// Escapes the unprintable characters in one line of JSON. Its meaning stays the same.
pub fn printable_json(line: String) -> String {
    if line.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return line;
    }
    let mut escaped = String::with_capacity(line.len());
    for character in line.chars() {
        if is_printable(character) {
            escaped.push(character);
        } else {
            character
                .encode_utf16(&mut [0; 2])
                .iter()
                .for_each(|unit| escaped += &format!("\\u{unit:04x}"));
        }
    }
    escaped
}

/// Escapes JSON so that it cannot end its element in HTML.
pub fn embedded_json(json: &str) -> String {
    json.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
}

/// Printable text of at most this many characters. Longer text loses its middle, because growing
/// lists differ at their end.
pub fn cut(text: &str, characters_max: usize) -> String {
    let text = printable(text);
    let count = text.chars().count();
    if count <= characters_max {
        return text.into_owned();
    }
    let start = text.chars().take(characters_max / 2);
    let end = text.chars().skip(count - characters_max / 2);
    start.chain(std::iter::once('…')).chain(end).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_cut_in_the_middle() {
        assert_eq!(cut("short", 60), "short");
        let long = cut(&format!("{}{}", "a".repeat(300), "z".repeat(300)), 400);
        assert_eq!(long, format!("{}…{}", "a".repeat(200), "z".repeat(200)));
    }

    #[test]
    fn what_commands_hides_or_turns_is_spelled_out() {
        for (character, spelled) in [
            ('\0', r"\u{0}"),
            ('\u{7}', r"\u{7}"),
            ('\n', r"\n"),
            ('\r', r"\r"),
            ('\t', r"\t"),
            ('\u{1b}', r"\u{1b}"),
            ('\u{7f}', r"\u{7f}"),
            ('\u{9b}', r"\u{9b}"),
            ('\u{ad}', r"\u{ad}"),
            ('\u{61c}', r"\u{61c}"),
            ('\u{200b}', r"\u{200b}"),
            ('\u{200d}', r"\u{200d}"),
            ('\u{200f}', r"\u{200f}"),
            ('\u{2028}', r"\u{2028}"),
            ('\u{202e}', r"\u{202e}"),
            ('\u{2060}', r"\u{2060}"),
            ('\u{2066}', r"\u{2066}"),
            ('\u{3164}', r"\u{3164}"),
            ('\u{fe0f}', r"\u{fe0f}"),
            ('\u{feff}', r"\u{feff}"),
            ('\u{e0041}', r"\u{e0041}"),
        ] {
            let text = format!("a{character}b");
            assert_eq!(printable(&text), format!("a{spelled}b"));
            assert_eq!(printable(&printable(&text)), printable(&text), "it may pass twice");
        }
    }

    #[test]
    fn letters_of_all_scripts_stay() {
        for text in [
            "",
            "a \\ \"b\" 'c' ~",
            "größe",
            "e\u{301}",
            "Ελληνικά",
            "שלום",
            "नमस्ते",
            "日本語",
            "🦀",
        ] {
            assert!(matches!(printable(text), Cow::Borrowed(same) if same == text), "{text}");
        }
    }
}
