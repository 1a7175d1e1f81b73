//! The template of a message: the part that is the same in each run that breaks one rule.
//!
//! One check may have many rules, and users' code states its own only as text. Templates tell these
//! rules apart. They know no word of any message, and are compared only with other templates of the
//! same build.

use std::fmt;

/// The maximum number of characters of a template.
const LENGTH_MAX: usize = 200;

/// The first line of a message, with `_` for each number, hash, list and quoted name. Brackets with
/// such details are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template(String);

impl Template {
    /// The template of this message.
    #[must_use]
    pub fn of(message: &str) -> Self {
        Self(masked(message))
    }
}

impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn masked(message: &str) -> String {
    let mut rest = message.lines().next().unwrap_or_default();
    let mut out = String::new();
    while let Some(first) = rest.chars().next() {
        let (part, following) = rest.split_at(length(rest, first));
        match first {
            '(' if is_detail(part) => out.truncate(out.trim_end().len()),
            '[' | '"' | '`' => out.push('_'),
            _ if is_detail(part) => out.push('_'),
            _ => out.push_str(part),
        }
        rest = following;
    }
    out.chars().take(LENGTH_MAX).collect()
}

/// The length of the first part of a text: a quoted name, a bracket with its content, a word, or a
/// single character.
fn length(text: &str, first: char) -> usize {
    let end = match first {
        '"' | '`' => text[1..].find(first).map(|at| at + 2),
        '(' | '[' => after_bracket(text),
        _ if first.is_alphanumeric() => text.find(|c: char| !c.is_alphanumeric()),
        _ => Some(first.len_utf8()),
    };
    end.unwrap_or(text.len())
}

/// The place after the bracket that a text begins with.
fn after_bracket(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, c) in text.char_indices() {
        match c {
            '(' | '[' => depth += 1,
            ')' | ']' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(at + 1);
        }
    }
    None
}

/// True for numbers, hashes and optional values, and for text that contains numbers or quotes.
fn is_detail(part: &str) -> bool {
    part.contains(|c: char| c.is_ascii_digit() || c == '"') || matches!(part, "Some" | "None")
}
