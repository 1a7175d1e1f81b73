//! Rust sources as a flat list of tokens with their lines.
//!
//! Rules search tokens instead of text. So a word in a comment or a string is no violation, and
//! `todo ! ()` on two lines is still found as `todo!()`.
//! Not here: syntax, because rules only need neighbouring tokens and brackets.
//! Read next: `rules::determinism`, which shows how patterns are used.

use std::str::FromStr;

use proc_macro2::{Delimiter, LexError, TokenStream, TokenTree};

/// The kinds of tokens that rules distinguish.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A word, keywords included.
    Word,
    /// A literal: string, character or number.
    Literal,
    /// One character of punctuation, or a bracket.
    Mark,
}

/// A token and its first line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The kind of the token.
    pub kind: Kind,
    /// The text as written.
    pub text: String,
    /// The line number, counted from 1.
    pub line: usize,
}

impl Token {
    /// The content of a plain or raw string literal. Escapes are not decoded.
    #[must_use]
    pub fn string(&self) -> Option<&str> {
        if self.kind != Kind::Literal {
            return None;
        }
        let text = self.text.trim_start_matches('r').trim_matches('#');
        text.strip_prefix('"')?.strip_suffix('"')
    }

    /// True if this is a literal with a fraction, an exponent or the type of a float.
    #[must_use]
    pub fn is_float(&self) -> bool {
        if self.kind != Kind::Literal
            || !self.text.starts_with(|first: char| first.is_ascii_digit())
        {
            return false;
        }
        let hex = self.text.starts_with("0x");
        !hex && (self.text.contains(['.', 'e']) && !self.text.ends_with("size")
            || self.text.contains('f'))
    }
}

/// The tokens of a source without comments. Doc comments become `#[doc = ".."]`, as in the
/// compiler.
///
/// # Errors
///
/// The line at which the source is not valid Rust.
///
/// # Example: a word in a comment is no token
///
/// ```
/// let tokens = squall_ci::tokens::tokens("// dbg!\nlet x = 1;").unwrap();
/// assert_eq!((tokens[0].text.as_str(), tokens[0].line), ("let", 2));
/// ```
pub fn tokens(source: &str) -> Result<Vec<Token>, usize> {
    let stream =
        TokenStream::from_str(source).map_err(|error: LexError| error.span().start().line)?;
    let mut tokens = Vec::new();
    flatten(stream, &mut tokens);
    Ok(tokens)
}

fn flatten(stream: TokenStream, out: &mut Vec<Token>) {
    for tree in stream {
        let line = tree.span().start().line;
        match tree {
            TokenTree::Group(group) => {
                let (open, close) = brackets(group.delimiter());
                let end = group.span_close().start().line;
                push(out, Kind::Mark, open, line);
                flatten(group.stream(), out);
                push(out, Kind::Mark, close, end);
            }
            TokenTree::Ident(word) => push(out, Kind::Word, &word.to_string(), line),
            TokenTree::Punct(mark) => push(out, Kind::Mark, &mark.as_char().to_string(), line),
            TokenTree::Literal(literal) => push(out, Kind::Literal, &literal.to_string(), line),
        }
    }
}

fn push(out: &mut Vec<Token>, kind: Kind, text: &str, line: usize) {
    if !text.is_empty() {
        out.push(Token { kind, text: text.to_owned(), line });
    }
}

fn brackets(delimiter: Delimiter) -> (&'static str, &'static str) {
    match delimiter {
        Delimiter::Parenthesis => ("(", ")"),
        Delimiter::Brace => ("{", "}"),
        Delimiter::Bracket => ("[", "]"),
        Delimiter::None => ("", ""),
    }
}

/// The positions at which a pattern such as `std :: fs` starts. Spaces separate the words of a
/// pattern, and `|` separates alternatives.
///
/// # Example: spacing does not matter
///
/// ```
/// use squall_ci::tokens::{find, tokens};
///
/// let source = tokens("fn f() { todo\n! () }").unwrap();
/// assert_eq!(find(&source, "todo !"), [5]);
/// ```
#[must_use]
pub fn find(tokens: &[Token], pattern: &str) -> Vec<usize> {
    let pattern: Vec<Vec<&str>> =
        pattern.split(' ').map(|alternatives| alternatives.split('|').collect()).collect();
    let fits = |window: &[Token]| {
        window.iter().zip(&pattern).all(|(token, any)| any.contains(&token.text.as_str()))
    };
    let starts = tokens.windows(pattern.len()).enumerate().filter(|(_, window)| fits(window));
    starts.map(|(start, _)| start).collect()
}

/// The index of the bracket that closes the one at `open`, or that of the last token.
#[must_use]
pub fn closing(tokens: &[Token], open: usize) -> usize {
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate().skip(open) {
        match (token.kind, token.text.as_str()) {
            (Kind::Mark, "(" | "[" | "{") => depth += 1,
            (Kind::Mark, ")" | "]" | "}") => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 {
            return at;
        }
    }
    tokens.len().saturating_sub(1)
}
