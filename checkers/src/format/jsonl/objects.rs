//! Splits a file into its objects: one a line, in an array, or each over several lines, as
//! formatters write them.

use super::super::error::{Misplaced, Place, Wrong};
use super::super::text::is_comment;
use std::borrow::Cow;

/// An object's text and the line where it begins.
pub(super) type Object<'a> = (usize, &'a str);

/// Empties the lines that are comments, and returns their numbers. No string of JSON spans lines,
/// so none is harmed.
pub(super) fn without_comments(text: &str) -> (Cow<'_, str>, Vec<usize>) {
    let comments: Vec<usize> = (1..)
        .zip(text.lines())
        .filter(|(_, line)| is_comment(line))
        .map(|(number, _)| number)
        .collect();
    if comments.is_empty() {
        return (Cow::Borrowed(text), comments);
    }
    (
        text.split_inclusive('\n')
            .map(|line| if is_comment(line) { "\n" } else { line })
            .collect::<String>()
            .into(),
        comments,
    )
}

/// All objects of a text.
pub(super) fn objects(text: &str) -> Box<dyn Iterator<Item = Result<Object<'_>, Misplaced>> + '_> {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
    // If each line has an object, one that is cut off must not extend into the next lines.
    if first == "{" || first.starts_with('[') {
        return Box::new(Spread { text, at: 0, line: 1, array: None, is_over: false });
    }
    // In an array without brackets, a comma follows each object.
    let object = |(number, line): (usize, _)| {
        (number, str::trim_end(line).strip_suffix(',').unwrap_or(line))
    };
    Box::new(
        (1..)
            .zip(text.lines())
            .filter(|(_, line)| !line.trim().is_empty())
            .map(move |line| Ok(object(line))),
    )
}

/// Objects that may span lines.
struct Spread<'a> {
    text: &'a str,
    at: usize,
    line: usize,
    /// The line where the enclosing array begins.
    array: Option<usize>,
    is_over: bool,
}

impl<'a> Spread<'a> {
    /// Skips white space and the commas between objects.
    fn skip(&mut self) {
        let rest = &self.text[self.at..];
        let length = rest.find(|c: char| !c.is_whitespace() && c != ',').unwrap_or(rest.len());
        self.pass(length);
    }

    fn pass(&mut self, length: usize) -> &'a str {
        let passed = &self.text[self.at..self.at + length];
        self.line += passed.matches('\n').count();
        self.at += length;
        passed
    }

    fn step(&mut self) -> Result<Option<Object<'a>>, Misplaced> {
        let wrong = |found: &str, expected: &str, line| {
            Err(Wrong::new(found, expected).at(Place::line(line)))
        };
        loop {
            self.skip();
            let line = self.line;
            match (self.text[self.at..].chars().next(), self.array) {
                (Some('{'), _) => {
                    let Some(length) = length(&self.text[self.at..]) else {
                        return wrong(
                            "the end of the file inside of an object",
                            "`}`: is the file cut off?",
                            line,
                        );
                    };
                    return Ok(Some((line, self.pass(length))));
                }
                (Some('['), None) => self.array = Some(line),
                (Some(']'), Some(_)) => self.array = None,
                (None, None) => return Ok(None),
                (None, Some(began)) => {
                    let found = format!(
                        "the end of the file inside of the array that began at line {began}"
                    );
                    return wrong(&found, "`]`: is the file cut off?", line);
                }
                (Some(other), _) => return wrong(&format!("`{other}`"), "an object", line),
            }
            self.pass(1);
        }
    }
}

impl<'a> Iterator for Spread<'a> {
    type Item = Result<Object<'a>, Misplaced>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let step = self.step();
        self.is_over = !matches!(step, Ok(Some(_)));
        step.transpose()
    }
}

/// Returns the length of the object at the beginning of a text; `None` if the object does not end.
fn length(text: &str) -> Option<usize> {
    let (mut depth, mut is_string, mut is_escaped) = (0_usize, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' if is_string => is_escaped = true,
            b'"' => is_string = !is_string,
            b'{' if !is_string => depth += 1,
            b'}' if !is_string => {
                depth -= 1;
                if depth == 0 {
                    return Some(at + 1);
                }
            }
            _ => {}
        }
    }
    None
}
