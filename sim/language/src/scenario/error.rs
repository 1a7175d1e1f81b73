//! Errors about files. All of them have the form `FILE:LINE:COL: found X, expected Y`.
//!
//! This module rewords ron's errors, and adds positions to invalid values
//! ([`super::path::Invalid`]).
//! Not here: the position scanner (`text.rs`).

use std::fmt;
use std::path::Path as FilePath;

use serde::de::DeserializeOwned;
use squall_checkers::printable::printable;

use super::path::Invalid;
use super::text::{Kind, Place, Text, Token};
use super::{hints, words};
use crate::erased::Erased;

/// An error in a file that a person wrote or edited.
///
/// ```
/// # use squall_language as squall_sim;
/// use squall_sim::scenario::Scenario;
///
/// let text = "Scenario(\n    nodes: 5,\n    safty: \"9s\",\n)";
/// let error = Scenario::parse("storm.ron", text).unwrap_err();
/// assert_eq!((error.line, error.column), (3, 5));
/// assert!(
///     error.to_string()
///         .starts_with("storm.ron:3:5: found unknown field `safty`, expected `safety`")
/// );
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The name of the file, as the caller passed it.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// The column in characters, counted from 1.
    pub column: usize,
    /// The text or value at that place.
    pub found: String,
    /// A description of valid text or values.
    pub expected: String,
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [file, found, expected] =
            [&self.file, &self.found, &self.expected].map(|text| printable(text));
        write!(f, "{file}:{}:{}: found {found}, expected {expected}", self.line, self.column)
    }
}

impl std::error::Error for ScenarioError {}

impl ScenarioError {
    /// An error about a file as a whole.
    #[must_use]
    pub fn of_file(
        file: impl Into<String>,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> Self {
        Self {
            file: file.into(),
            line: 1,
            column: 1,
            found: found.into(),
            expected: expected.into(),
        }
    }

    /// An error at a byte of a text.
    #[doc(hidden)]
    pub fn at(
        file: &str,
        text: &Text<'_>,
        offset: usize,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> Self {
        let Place { line, column } = text.place(offset);
        Self { file: file.into(), line, column, found: found.into(), expected: expected.into() }
    }

    /// Locates an invalid value in the text from which it was parsed.
    ///
    /// The path must begin at the root of the file. [`Invalid::within`] extends a path that begins
    /// in one of its fields.
    #[must_use]
    pub fn locate(file: &str, text: &str, invalid: &Invalid) -> Self {
        let scanned = Text::new(text);
        let place = scanned.place(scanned.locate(&invalid.path));
        let found = match invalid.path.name() {
            Some(name) => format!("`{name}` {}", invalid.found),
            None => invalid.found.clone(),
        };
        Self {
            file: file.into(),
            line: place.line,
            column: place.column,
            found,
            expected: invalid.expected.clone(),
        }
    }
}

/// Reads a text file and decodes it with [`utf8`].
///
/// # Errors
/// If the file is missing, a directory, not readable, or not text. The last error names the byte
/// offset.
pub fn read_file(path: &FilePath) -> Result<String, ScenarioError> {
    utf8(&path.display().to_string(), read_bytes(path)?)
}

/// Reads a file without decoding it.
///
/// # Errors
/// If it is missing, a directory, or not readable.
pub fn read_bytes(path: &FilePath) -> Result<Vec<u8>, ScenarioError> {
    let file = path.display().to_string();
    if path.is_dir() {
        return Err(ScenarioError::of_file(file, "a directory", "a file"));
    }
    std::fs::read(path).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => {
            ScenarioError::of_file(&*file, "no such file", "an existing file")
        }
        _ => ScenarioError::of_file(
            &*file,
            format!("an error when reading it ({error})"),
            "a readable file",
        ),
    })
}

/// Decodes text in UTF-8, or in UTF-16 as editors on Windows may save it. Removes a byte-order
/// mark.
///
/// # Errors
/// If the bytes are neither. The error names the offset of the first invalid byte.
pub fn utf8(file: &str, mut bytes: Vec<u8>) -> Result<String, ScenarioError> {
    // Text contains no zero characters. A zero byte is therefore the high half of a UTF-16
    // character, and shows the byte order.
    let read: Option<fn([u8; 2]) -> u16> = match *bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => Some(u16::from_be_bytes),
        _ => None,
    };

    if let Some(read) = read {
        return utf16(file, &bytes, read);
    }
    let skipped = if bytes.starts_with(BOM.as_bytes()) { BOM.len() } else { 0 };
    bytes.drain(..skipped);
    String::from_utf8(bytes).map_err(|error| {
        let offset = error.utf8_error().valid_up_to();
        let byte = error.as_bytes().get(offset).copied().unwrap_or_default();
        let valid = String::from_utf8_lossy(&error.as_bytes()[..offset]).into_owned();
        let Place { line, column } = Text::new(&valid).place(offset);
        let found = format!("byte 0x{byte:02x} at byte offset {}", skipped + offset);
        ScenarioError { file: file.into(), line, column, found, expected: "text in UTF-8".into() }
    })
}

fn utf16(file: &str, bytes: &[u8], read: fn([u8; 2]) -> u16) -> Result<String, ScenarioError> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    let mut at = 0;
    for character in char::decode_utf16(pairs.iter().map(|pair| read(*pair))) {
        let Ok(character) = character else { break };
        text.push(character);
        at += 2 * character.len_utf16();
    }

    let text = without_bom(&text).to_owned();
    if at + rest.len() == bytes.len() && rest.is_empty() {
        return Ok(text);
    }

    let Place { line, column } = Text::new(&text).place(text.len());
    let found = format!("half a character at byte offset {at}");
    Err(ScenarioError {
        file: file.into(),
        line,
        column,
        found,
        expected: "text in UTF-8 or UTF-16".into(),
    })
}

/// A byte-order mark. Some editors write it at the start of a text.
const BOM: &str = "\u{feff}";

#[doc(hidden)]
pub fn without_bom(text: &str) -> &str {
    text.strip_prefix(BOM).unwrap_or(text)
}

/// Parses a RON text into a value. `what` describes the file in errors, for example "a scenario".
///
/// # Errors
/// If the text is no such value. The error has the position, the found text and the expected one.
pub fn parse_ron<T: DeserializeOwned>(
    file: &str,
    text: &str,
    what: &str,
) -> Result<T, ScenarioError> {
    let text = without_bom(text);
    ron::from_str(text).map_err(|error| {
        let scanned = Text::new(text);
        if scanned.is_empty() {
            let found = if text.is_empty() {
                "an empty file"
            } else {
                "nothing but white space and comments"
            };
            return ScenarioError::of_file(file, found, what);
        }
        reword(file, &scanned, &error, what)
    })
}

/// Like [`parse_ron`], with less code for one of the simulator's own types.
#[doc(hidden)]
pub fn parse_own<T: DeserializeOwned>(
    file: &str,
    text: &str,
    what: &str,
) -> Result<T, ScenarioError> {
    parse_ron(file, text, what).map(|Erased(value)| value)
}

/// An error of ron in our words, with its byte offset.
struct Reworded {
    offset: usize,
    found: String,
    expected: String,
}

fn reword(
    file: &str,
    text: &Text<'_>,
    error: &ron::error::SpannedError,
    what: &str,
) -> ScenarioError {
    let spot = Spot::new(text, error);
    let Reworded { offset, found, expected } =
        spot.name(error).or_else(|| spot.value(error)).unwrap_or_else(|| spot.syntax(error, what));
    let Place { line, column } = text.place(offset);
    ScenarioError { file: file.into(), line, column, found, expected }
}

/// The surroundings of an error: the text and the span that ron reports.
struct Spot<'t, 'a> {
    text: &'t Text<'a>,
    start: usize,
    end: usize,
}

impl<'t, 'a> Spot<'t, 'a> {
    fn new(text: &'t Text<'a>, error: &ron::error::SpannedError) -> Self {
        let place = |p: ron::error::Position| Place { line: p.line, column: p.col };
        Self {
            text,
            start: text.offset(place(error.span.start)),
            end: text.offset(place(error.span.end)),
        }
    }

    /// Errors about names of fields and variants.
    fn name(&self, error: &ron::error::SpannedError) -> Option<Reworded> {
        use ron::Error as E;
        let (found, expected) = match &error.code {
            E::NoSuchStructField { expected, found, outer } => {
                let of = outer.as_ref().map(|outer| format!(" of `{outer}`")).unwrap_or_default();
                (
                    format!("unknown field `{found}`"),
                    one_of(found, expected, &format!("a field{of}")),
                )
            }
            E::NoSuchEnumVariant { expected, found, outer } => {
                let of = outer
                    .as_ref()
                    .map(|outer| format!("a kind of {}", words(outer)))
                    .unwrap_or_default();
                (format!("`{found}`"), one_of(found, expected, &of))
            }
            E::DuplicateStructField { field, .. } => {
                (format!("field `{field}` twice"), format!("one `{field}`"))
            }
            E::MissingStructField { field, outer } => {
                let of = outer.as_ref().map(|outer| format!(" of `{outer}`")).unwrap_or_default();
                (format!("the end{of}"), format!("its field `{field}`"))
            }
            E::ExpectedDifferentStructName { expected, found } => {
                (format!("`{found}`"), format!("`{expected}`"))
            }
            _ => return None,
        };
        let offset = self.text.token(self.start).map_or(self.end, |token| token.start);
        Some(Reworded { offset, found, expected })
    }

    /// Errors about a single value of the wrong kind.
    fn value(&self, error: &ron::error::SpannedError) -> Option<Reworded> {
        use ron::Error as E;
        let expected = match &error.code {
            E::InvalidValueForType { expected, .. } => expected.clone(),
            E::Message(message) => message.clone(),
            E::IntegerOutOfBounds => "an integer from 0 on that is not that large".to_owned(),
            E::ExpectedDifferentLength { expected, found } => {
                let found =
                    if *found == 1 { "one value".to_owned() } else { format!("{found} values") };
                return Some(Reworded { offset: self.start, found, expected: lengths(expected) });
            }
            _ => return None,
        };

        // ron rejects a bare name only after it has read it, so the name is the token before.
        let token = if self.start == self.end {
            self.text.token_before(self.end)
        } else {
            self.text.token(self.start)
        };
        let expected =
            token.and_then(|token| hints::for_value(self.text, token)).unwrap_or(expected);
        Some(self.at_token(token, expected))
    }

    /// Errors about punctuation.
    fn syntax(&self, error: &ron::error::SpannedError, what: &str) -> Reworded {
        use ron::Error as E;
        let expected = match &error.code {
            E::ExpectedArray => "`[`, the start of a list",
            E::ExpectedArrayEnd => "`]`",
            E::ExpectedBoolean => "`true` or `false`",
            E::ExpectedComma if self.in_number() => "an integer",
            E::ExpectedComma => "`,` or a closing bracket",
            E::ExpectedInteger | E::InvalidIntegerDigit { .. } | E::UnderscoreAtBeginning => {
                "an integer"
            }
            E::ExpectedMapColon => "`:`",
            E::ExpectedStructLike => "`(`",
            E::ExpectedNamedStructLike(name) => {
                &format!("`{}(`", if name.is_empty() { what } else { name })
            }
            E::ExpectedStructLikeEnd | E::ExpectedOptionEnd => "`)`",
            E::ExpectedString => "a string in quotes",
            E::ExpectedStringEnd => return self.open_string(),
            E::ExpectedIdentifier | E::InvalidIdentifier(_) | E::SuggestRawIdentifier(_) => {
                &self.name_wanted()
            }
            E::ExpectedAttribute => {
                return self
                    .at_token(self.text.token_before(self.end), "an attribute of ron".to_owned());
            }
            E::UnclosedBlockComment | E::UnclosedLineComment => "the end of the comment `*/`",
            E::TrailingCharacters => &format!("the end of {what}"),
            E::Eof => "more text",
            E::UnexpectedChar(_) => "a value",
            E::ExceededRecursionLimit => "less nesting",
            E::InvalidEscape(_) => "a valid escape such as \\\" or \\\\",
            E::NoSuchExtension(_) => "an extension of ron",
            other => &other.to_string(),
        };
        self.at_token(self.text.token(self.end), expected.to_owned())
    }

    fn name_wanted(&self) -> String {
        let meant = self.text.token(self.end).and_then(|token| hints::for_name(self.text, token));
        meant.unwrap_or_else(|| "a name".to_owned())
    }

    /// True if ron stopped within a number. It then read an integer, and the rest of a decimal or a
    /// unit follows.
    fn in_number(&self) -> bool {
        self.text
            .token(self.end)
            .is_some_and(|token| token.kind == Kind::Number && token.start < self.end)
    }

    fn open_string(&self) -> Reworded {
        let offset =
            self.text.token(self.start.saturating_sub(1)).map_or(self.start, |token| token.start);
        Reworded {
            offset,
            found: "a string without end".into(),
            expected: "a closing quote".into(),
        }
    }

    fn at_token(&self, token: Option<Token>, expected: String) -> Reworded {
        let expected =
            token.and_then(|token| hints::anywhere(self.text, token)).unwrap_or(expected);
        match token {
            Some(token) => Reworded {
                offset: token.start,
                found: format!("`{}`", self.text.show(token)),
                expected,
            },
            None => {
                Reworded { offset: self.text.end(), found: "the end of the file".into(), expected }
            }
        }
    }
}

/// A list of the possible names. If one of them is close to the found name, it comes first.
fn one_of(found: &str, names: &[&str], what: &str) -> String {
    let list: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
    let space = if what.is_empty() { "" } else { ": " };
    if let Some(ours) = words::ours(found, names) {
        return format!("{ours} ({what}{space}{})", list.join(", "));
    }
    match nearest(found, names.iter().copied()) {
        Some(near) => format!("`{near}` ({what}{space}{})", list.join(", ")),
        None if list.is_empty() => "no fields at all".to_owned(),
        None => format!("{what}{space}{}", list.join(", ")),
    }
}

/// The word for a type's variants in messages.
fn words(name: &str) -> String {
    match name {
        "What" => "fault".into(),
        "When" => "trigger".into(),
        "Op" => "operation".into(),
        "Ends" => "end".into(),
        "Expect" => "verdict".into(),
        "Expected" => "expectation".into(),
        _ => name.to_lowercase(),
    }
}

/// Removes Rust terms from a message such as "tuple variant When::Between with 2 elements".
fn lengths(expected: &str) -> String {
    let text = expected.replace("tuple variant ", "").replace("elements", "values");
    text.split_once("::").map_or(text.clone(), |(_, variant)| variant.to_owned())
}

/// Returns "; did you mean ..?" if a known name is close to the found one. Otherwise the text is
/// empty.
#[doc(hidden)]
pub fn suggest<'n>(found: &str, names: impl Iterator<Item = &'n str>) -> String {
    nearest(found, names).map(|near| format!("; did you mean \"{near}\"?")).unwrap_or_default()
}

/// The known name with the fewest edits, if there are few for its length.
pub(crate) fn nearest<'n>(found: &str, names: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let found: String = found.chars().take(64).flat_map(char::to_lowercase).collect();
    names
        .map(|name| (edits(&found, &name.to_lowercase()), name))
        .filter(|(edits, name)| *edits <= name.len().div_ceil(3).min(3))
        .min_by_key(|(edits, _)| *edits)
        .map(|(_, name)| name)
}

/// The Levenshtein distance.
fn edits(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.iter().enumerate() {
            let substituted = diagonal + usize::from(x != *y);
            diagonal = row[j + 1];
            row[j + 1] = substituted.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}
