//! A scanner for RON texts. It finds the line and column of a field by its path.
//!
//! ron knows positions only while it parses. Validation runs later, on values, and needs their
//! positions again. The scanner accepts any text and never fails. If it cannot find a value, it
//! returns the position of the nearest parent.
//! Not here: the errors themselves ([`super::error`], [`super::validate`]).

use std::ops::Range;

use super::path::{Path, Step};

/// The kind of a token, as precisely as error messages need it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Kind {
    /// A name: a field, a variant or `true`.
    Name,
    /// A number.
    Number,
    /// A string or character.
    Text,
    /// One character of punctuation.
    Punct(char),
}

/// A piece of text that is neither white space nor comment, with its byte offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Token {
    #[doc(hidden)]
    pub kind: Kind,
    #[doc(hidden)]
    pub start: usize,
    pub(crate) end: usize,
}

/// A RON text with its tokens.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Text<'a> {
    text: &'a str,
    tokens: Vec<Token>,
    /// The byte ranges of comments, including `//` and `/*`.
    comments: Vec<Range<usize>>,
}

/// A line and a column. Both count from 1, and columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) line: usize,
    pub(crate) column: usize,
}

impl<'a> Text<'a> {
    /// Splits a text into tokens.
    #[doc(hidden)]
    pub fn new(text: &'a str) -> Self {
        let (mut tokens, mut comments) = (Vec::new(), Vec::new());
        let mut at = 0;
        while at < text.len() {
            match token_at(text, at) {
                Ok(token) => {
                    at = token.end;
                    tokens.push(token);
                }
                Err(next) => {
                    if text[at..].starts_with('/') {
                        comments.push(at..next);
                    }
                    at = next;
                }
            }
        }
        Self { text, tokens, comments }
    }

    /// All tokens in order.
    #[doc(hidden)]
    pub fn tokens(&self) -> &[Token] {
        &self.tokens
    }

    /// The text of a token.
    #[doc(hidden)]
    pub fn says(&self, token: Token) -> &'a str {
        &self.text[token.start..token.end]
    }

    /// The words of all comments in front of the value.
    pub(crate) fn words_before(&self) -> impl Iterator<Item = &'a str> + '_ {
        let value = self.tokens.get(self.skip_attributes()).map_or(usize::MAX, |token| token.start);
        let before = self.comments.iter().take_while(move |comment| comment.start < value);
        before.flat_map(|comment| {
            self.text[comment.clone()].split(|c: char| c.is_whitespace() || matches!(c, '/' | '*'))
        })
    }

    /// The positions at which this name is followed by a round bracket.
    pub(crate) fn calls<'s>(&'s self, name: &'s str) -> impl Iterator<Item = usize> + 's {
        let is_called = move |at: &usize| {
            self.punct(*at + 1) == Some('(') && self.says(self.tokens[*at]) == name
        };
        (0..self.tokens.len()).filter(is_called)
    }

    /// The tokens of each entry between the bracket at a position and its closing bracket, without
    /// commas.
    #[doc(hidden)]
    pub fn items(&self, open: usize) -> Vec<Range<usize>> {
        let mut items = Vec::new();
        let mut entry = open + 1;
        while entry < self.tokens.len() && !matches!(self.punct(entry), Some(')' | ']' | '}')) {
            let next = self.skip_entry(entry);
            let has_comma = next > entry && self.punct(next - 1) == Some(',');
            items.push(entry..next - usize::from(has_comma));
            entry = next.max(entry + 1);
        }
        items
    }

    /// The tokens of a field of the outermost value, from its name to the end of its value.
    #[doc(hidden)]
    pub fn field(&self, name: &str) -> Option<Range<usize>> {
        let at = self.skip_attributes();
        let open = if self.tokens.get(at)?.kind == Kind::Name { at + 1 } else { at };
        let is_named = |item: &Range<usize>| {
            self.punct(item.start + 1) == Some(':') && self.name(item.start) == name
        };
        self.items(open).into_iter().find(is_named)
    }

    /// The bytes of an entry, with the comma after it.
    #[doc(hidden)]
    pub fn with_comma(&self, entry: Range<usize>) -> Range<usize> {
        let last = if self.punct(entry.end) == Some(',') { entry.end } else { entry.end - 1 };
        self.tokens[entry.start].start..self.tokens[last].end
    }

    /// The line and column of a byte offset.
    pub(crate) fn place(&self, offset: usize) -> Place {
        let before = &self.text[..floor(self.text, offset)];
        let line = 1 + before.bytes().filter(|b| *b == b'\n').count();
        let column = 1 + before.chars().rev().take_while(|c| *c != '\n').count();
        Place { line, column }
    }

    /// The byte offset of a line and column, or the end of the text if there is no such place.
    pub(crate) fn offset(&self, place: Place) -> usize {
        let mut start = 0;
        for _ in 1..place.line {
            match self.text[start..].find('\n') {
                Some(end) => start += end + 1,
                None => return self.text.len(),
            }
        }
        let column = place.column.saturating_sub(1);
        self.text[start..]
            .char_indices()
            .nth(column)
            .map_or(self.text.len(), |(offset, _)| start + offset)
    }

    /// The token at this offset, or the next one. `None` at the end.
    pub(crate) fn token(&self, offset: usize) -> Option<Token> {
        self.tokens.get(self.tokens.partition_point(|token| token.end <= offset)).copied()
    }

    /// The last token that ends at or before this offset.
    pub(crate) fn token_before(&self, offset: usize) -> Option<Token> {
        self.tokens[..self.tokens.partition_point(|token| token.end <= offset)].last().copied()
    }

    /// The text of a token, shortened.
    #[doc(hidden)]
    pub fn show(&self, token: Token) -> String {
        const SHOWN: usize = 40;
        let text = &self.text[token.start..token.end];
        if text.chars().count() <= SHOWN {
            return text.escape_debug_but_quotes();
        }
        let head: String = text.chars().take(SHOWN).collect();
        format!("{}...", head.escape_debug_but_quotes())
    }

    /// The offset of the end of the last token. Errors about an incomplete text point there.
    pub(crate) fn end(&self) -> usize {
        self.tokens.last().map_or(0, |token| token.end)
    }

    /// True if it contains only white space and comments.
    pub(crate) fn is_empty(&self) -> bool {
        self.tokens.is_empty()
    }

    /// The offset of the value at a path, or of its nearest parent in the text.
    pub(crate) fn locate(&self, path: &Path) -> usize {
        let mut at = self.skip_attributes();
        for step in path.steps() {
            match self.child(at, step) {
                Some(child) => at = child,
                None => break,
            }
        }
        self.tokens.get(at).map_or(0, |token| token.start)
    }

    /// The tokens of the value at a path, each with its text.
    #[doc(hidden)]
    pub fn value(&self, path: &Path) -> Vec<(Kind, &'a str)> {
        let offset = self.locate(path);
        let at = self.tokens.partition_point(|token| token.start < offset);
        let tokens = &self.tokens[at..self.skip_value(at)];
        tokens.iter().map(|token| (token.kind, &self.text[token.start..token.end])).collect()
    }

    #[doc(hidden)]
    pub fn punct(&self, at: usize) -> Option<char> {
        match self.tokens.get(at)?.kind {
            Kind::Punct(c) => Some(c),
            _ => None,
        }
    }

    /// Skips attributes such as `#![enable(..)]` in front of the value.
    fn skip_attributes(&self) -> usize {
        let mut at = 0;
        while self.punct(at) == Some('#') && self.punct(at + 1) == Some('!') {
            at = self.skip_value(at + 2);
        }
        at
    }

    /// The first token of a part of the value that begins at the token `at`.
    fn child(&self, at: usize, step: &Step) -> Option<usize> {
        let open = if self.tokens.get(at)?.kind == Kind::Name { at + 1 } else { at };
        if !matches!(self.punct(open)?, '(' | '[' | '{') {
            return None;
        }

        let mut entry = open + 1;
        let mut n = 0;
        while entry < self.tokens.len() && !matches!(self.punct(entry), Some(')' | ']' | '}')) {
            let named = self.punct(entry + 1) == Some(':');
            let matches = match step {
                Step::Field(name) => named && self.name(entry) == *name,
                Step::Item(item) => n == *item,
            };
            if matches {
                return Some(if named { entry + 2 } else { entry });
            }
            entry = self.skip_entry(entry);
            n += 1;
        }
        None
    }

    fn name(&self, at: usize) -> &str {
        let token = self.tokens[at];
        let text = &self.text[token.start..token.end];
        text.strip_prefix("r#").unwrap_or(text)
    }

    /// The token after the comma that ends this entry, or the closing bracket of the list.
    fn skip_entry(&self, mut at: usize) -> usize {
        while at < self.tokens.len() {
            match self.punct(at) {
                Some(',') => return at + 1,
                Some(')' | ']' | '}') => return at,
                _ => at = self.skip_value(at),
            }
        }
        at
    }

    /// The token after this one. For a bracket, the token after its closing bracket.
    pub(crate) fn skip_value(&self, mut at: usize) -> usize {
        let mut depth = 0_usize;
        while at < self.tokens.len() {
            match self.punct(at) {
                Some('(' | '[' | '{') => depth += 1,
                Some(')' | ']' | '}') => depth = depth.saturating_sub(1),
                _ => {}
            }
            at += 1;
            if depth == 0 {
                break;
            }
        }
        at
    }
}

/// Replaces all characters by spaces, except line ends.
pub(crate) fn blank(text: &str) -> String {
    text.chars().map(|c| if c == '\n' { '\n' } else { ' ' }).collect()
}

/// Replaces parts of a text by spaces, so that the rest keeps its lines and columns.
#[doc(hidden)]
pub fn blanked(text: &str, parts: &[Range<usize>]) -> String {
    let kept = |(at, c): (usize, char)| {
        if c != '\n' && parts.iter().any(|part| part.contains(&at)) { ' ' } else { c }
    };
    text.char_indices().map(kept).collect()
}

/// Escapes control characters, but not quotes.
trait Readable {
    fn escape_debug_but_quotes(&self) -> String;
}

impl Readable for str {
    fn escape_debug_but_quotes(&self) -> String {
        self.chars()
            .map(|c| if c.is_control() { c.escape_debug().to_string() } else { c.to_string() })
            .collect()
    }
}

/// The largest offset up to this one that is a character boundary.
fn floor(text: &str, mut offset: usize) -> usize {
    offset = offset.min(text.len());
    while !text.is_char_boundary(offset) {
        offset -= 1;
    }
    offset
}

/// The token that begins here, or the offset at which to continue.
fn token_at(text: &str, start: usize) -> Result<Token, usize> {
    let rest = &text[start..];
    let Some(first) = rest.chars().next() else { return Err(text.len()) };
    if is_space(first) {
        return Err(start + first.len_utf8());
    }
    if rest.starts_with("//") {
        return Err(start + rest.find('\n').unwrap_or(rest.len()));
    }
    if rest.starts_with("/*") {
        return Err(start + block_comment(rest));
    }

    let (kind, length) = match first {
        '"' => (Kind::Text, string(rest)),
        '\'' => (Kind::Text, character(rest)),
        'r' | 'b' if literal(rest).is_some() => (Kind::Text, literal(rest).unwrap_or(1)),
        'r' if rest.starts_with("r#") => (Kind::Name, 2 + word(&rest[2..])),
        c if c.is_ascii_digit() || matches!(c, '+' | '-' | '.') => (Kind::Number, number(rest)),
        c if is_word(c) => (Kind::Name, word(rest)),
        c => (Kind::Punct(c), c.len_utf8()),
    };
    Ok(Token { kind, start, end: start + length })
}

/// True for characters that ron treats as white space. A no-break space is not one of them.
fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r' | '\u{85}' | '\u{200e}' | '\u{200f}' | '\u{2028}' | '\u{2029}')
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn word(text: &str) -> usize {
    text.find(|c| !is_word(c)).unwrap_or(text.len())
}

fn number(text: &str) -> usize {
    let sign = usize::from(text.starts_with(['+', '-']));
    let digits = text[sign..].find(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '.'));
    (sign + digits.unwrap_or(text.len() - sign)).max(1)
}

/// The length of a block comment. Block comments may be nested.
fn block_comment(text: &str) -> usize {
    let bytes = text.as_bytes();
    let (mut at, mut depth) = (0, 0_usize);
    while at + 1 < bytes.len() {
        match &bytes[at..at + 2] {
            b"/*" => depth += 1,
            b"*/" => depth -= 1,
            _ => {
                at += 1;
                continue;
            }
        }
        at += 2;
        if depth == 0 {
            return at;
        }
    }
    text.len()
}

/// The length of a quoted string with escapes.
fn string(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

fn character(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            '\n' => return at,
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '\'' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// The length of `r"..."`, `r#"..."#`, `b"..."`, `br"..."` or `b'.'`. `None` if it is a name.
fn literal(text: &str) -> Option<usize> {
    let prefix = text.find(|c| !matches!(c, 'b' | 'r')).filter(|length| *length <= 2)?;
    let rest = &text[prefix..];
    if text[..prefix].contains('r') {
        let hashes = rest.find(|c| c != '#').unwrap_or(rest.len());
        let body = rest[hashes..].strip_prefix('"')?;
        let close = format!("\"{}", "#".repeat(hashes));
        let length = body.find(&close).map_or(body.len(), |end| end + close.len());
        return Some(prefix + hashes + 1 + length);
    }
    match rest.chars().next()? {
        '"' => Some(prefix + string(rest)),
        '\'' => Some(prefix + character(rest)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STORY: &str = r##"
// A comment with "quotes", (brackets] and a comma,
#![enable(implicit_some)]
Scenario( /* one: /* nested */ 1, */
    nodes: 5,
    text: "a \" string, with (brackets",
    raw: r#"raw " string, ]"#,
    faults: [
        (when: At("1s"), what: Kill(Node(1))),
        (when: On(event: Append, nth: 3), what: Cut(OneWay(from: Leader, to: Others))),
    ],
)"##;

    fn at(path: &Path) -> (usize, String) {
        let text = Text::new(STORY);
        let offset = text.locate(path);
        (text.place(offset).line, text.show(text.token(offset).unwrap()))
    }

    #[test]
    fn finds_values_by_their_path() {
        let fault = Path::new().field("faults").item(1);
        for (path, line, token) in [
            (Path::new(), 4, "Scenario"),
            (Path::new().field("nodes"), 5, "5"),
            (Path::new().field("text"), 6, r#""a \" string, with (brackets""#),
            (Path::new().field("raw"), 7, r##"r#"raw " string, ]"#"##),
            (Path::new().field("faults"), 8, "["),
            (Path::new().field("faults").item(0).field("what").item(0).item(0), 9, "1"),
            (fault.clone(), 10, "("),
            (fault.field("when").field("nth"), 10, "3"),
            (fault.field("what").item(0).field("to"), 10, "Others"),
            (fault.field("until"), 10, "("),
            (Path::new().field("faults").item(7), 8, "["),
            (Path::new().field("missing").field("part"), 4, "Scenario"),
        ] {
            assert_eq!(at(&path), (line, token.to_owned()), "{path}");
        }
    }

    #[test]
    fn places_and_offsets_are_inverse() {
        let text = Text::new("ä\nöü\n\nx");
        for (offset, line, column) in [
            (0, 1, 1),
            (2, 1, 2),
            (3, 2, 1),
            (5, 2, 2),
            (7, 2, 3),
            (8, 3, 1),
            (9, 4, 1),
            (10, 4, 2),
        ] {
            let place = Place { line, column };
            assert_eq!(text.place(offset), place);
            assert_eq!(text.offset(place), offset);
        }
        assert_eq!(text.offset(Place { line: 99, column: 1 }), 10);
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn any_text_is_cut_into_tokens_in_order(text in r#"[a-z0-9"'#!/*(){}\[\],:.\\ \nä-]{0,60}"#) {
            let scanned = Text::new(&text);
            let mut end = 0;
            for token in &scanned.tokens {
                prop_assert!(end <= token.start && token.start < token.end);
                prop_assert!(
                    text.is_char_boundary(token.start) && text.is_char_boundary(token.end)
                );
                end = token.end;
            }
            let _ = scanned.locate(&Path::new().field("a").item(1).field("b"));
        }
    }
}
