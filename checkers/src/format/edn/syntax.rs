//! The syntax of EDN: forms, each with the place where it begins.
//!
//! Written here because histories use only a small part of EDN, and because errors should name
//! their place. Every form is read. Fractions, characters and symbols become [`Value::Other`].
//! Nesting is limited, so that no file can exhaust the stack.

use std::cell::Cell;

use super::super::detect::is_record;
use super::super::error::{Misplaced, Place, Wrong};
use super::super::text::is_comment;
use super::super::value::{DEPTH_MAX, Value};
use bytes::Bytes;

/// The maps of a history, one after the other.
pub(in super::super) struct Forms<'a> {
    reader: SyntaxReader<'a>,
    /// The closing bracket of the vector or list around the maps, and the place where it began.
    within: Option<(char, Place)>,
    /// The number of such vectors and lists so far, or 1 if there is none.
    pub histories: usize,
    /// The number of lines of comments between the maps, since the caller has last reset it.
    pub comments: usize,
    is_over: bool,
}

impl<'a> Forms<'a> {
    /// Reads maps that stand in one vector or list, or one after the other.
    pub fn of_history(text: &'a str) -> Result<Self, Misplaced> {
        let mut reader = SyntaxReader::new(text, 1);
        let comments = reader.skip_between_maps()?;
        let within = reader.open();
        Ok(Self { reader, within, histories: 1, comments, is_over: false })
    }

    fn step(&mut self) -> Result<Option<(Place, Value)>, Misplaced> {
        loop {
            self.comments += self.reader.skip_between_maps()?;
            let place = self.reader.place();
            match (self.reader.peek(), self.within) {
                (None, None) => return Ok(None),
                (None, Some((close, began))) => {
                    let found =
                        format!("the end of the file inside of what began at line {}", began.line);
                    return Err(
                        Wrong::new(found, format!("`{close}`: is the file cut off?")).at(place)
                    );
                }
                (Some(found), Some((close, _))) if found == close => self.end()?,
                _ => return self.reader.form().map(|form| Some((place, form))),
            }
        }
    }

    /// Leaves a vector or list. Only another one, or nothing, may follow.
    fn end(&mut self) -> Result<(), Misplaced> {
        self.reader.bump();
        self.comments += self.reader.skip_between_maps()?;
        self.within = self.reader.open();
        match self.reader.peek() {
            Some(more) if self.within.is_none() => {
                Err(Wrong::new(format!("`{more}` after the end of the history"), "nothing more")
                    .at(self.reader.place()))
            }
            _ => {
                self.histories += usize::from(self.within.is_some());
                Ok(())
            }
        }
    }
}

impl Iterator for Forms<'_> {
    type Item = Result<(Place, Value), Misplaced>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let step = self.step();
        self.is_over = !matches!(step, Ok(Some(_)));
        step.transpose()
    }
}

/// Returns the first form of a line and the text after it; `None` if there is no form.
pub(in super::super) fn first(text: &str) -> Result<Option<(Value, &str)>, Wrong> {
    let mut reader = SyntaxReader::new(text, 1);
    let mut form = || {
        reader.skip()?;
        reader.peek().map(|_| reader.form()).transpose()
    };
    match form() {
        Ok(form) => Ok(form.map(|form| (form, &text[reader.at..]))),
        // A place within a part of the line would mislead, so it is dropped.
        Err(misplaced) => Err(misplaced.wrong),
    }
}

struct SyntaxReader<'a> {
    text: &'a str,
    at: usize,
    line: usize,
    /// An offset in this line, and its column. A whole history may be one line.
    counted: Cell<(usize, usize)>,
    /// The number of forms that are open around the present one, including discarded ones.
    depth: usize,
}

impl<'a> SyntaxReader<'a> {
    const fn new(text: &'a str, line: usize) -> Self {
        Self { text, at: 0, line, counted: Cell::new((0, 1)), depth: 0 }
    }

    fn peek(&self) -> Option<char> {
        self.text[self.at..].chars().next()
    }

    fn bump(&mut self) -> Option<char> {
        let next = self.peek()?;
        self.at += next.len_utf8();
        if next == '\n' {
            self.line += 1;
            self.counted.set((self.at, 1));
        }
        Some(next)
    }

    /// Steps into the vector or list that begins here, if any. Returns its closing bracket and the
    /// place where it began.
    fn open(&mut self) -> Option<(char, Place)> {
        let place = self.place();
        let close = match self.peek()? {
            '[' => ']',
            '(' => ')',
            _ => return None,
        };
        self.bump();
        Some((close, place))
    }

    fn place(&self) -> Place {
        let (from, before) = self.counted.get();
        let column = before + self.text[from..self.at].chars().count();
        self.counted.set((self.at, column));
        Place { line: self.line, column }
    }

    /// Skips white space, commas, comments and discarded forms.
    fn skip(&mut self) -> Result<(), Misplaced> {
        loop {
            match self.peek() {
                Some(c) if c.is_whitespace() || c == ',' => drop(self.bump()),
                Some(';') => while self.bump().is_some_and(|c| c != '\n') {},
                Some('#') if self.text[self.at..].starts_with("#_") => {
                    self.at += 2;
                    self.discard()?;
                }
                _ => return Ok(()),
            }
        }
    }

    /// Like [`Self::skip`], but also skips comments of other languages. Returns the number of lines
    /// that were comments.
    fn skip_between_maps(&mut self) -> Result<usize, Misplaced> {
        let mut comments = 0;
        loop {
            let mut begins_line = self.at == 0;
            while self.peek().is_some_and(|c| c.is_whitespace() || c == ',') {
                begins_line |= self.bump() == Some('\n');
            }
            let rest = &self.text[self.at..];
            if rest.starts_with("#_") {
                self.at += 2;
                self.discard()?;
            } else if rest.starts_with(';') || begins_line && is_comment(rest) && !is_record(rest) {
                comments += usize::from(begins_line);
                self.at += rest.find('\n').unwrap_or(rest.len());
            } else {
                return Ok(comments);
            }
        }
    }

    /// Skips the form after `#_`, and one more for each `#_` that follows at once.
    fn discard(&mut self) -> Result<(), Misplaced> {
        let mut forms = 1;
        loop {
            while self.peek().is_some_and(|c| c.is_whitespace() || c == ',') {
                self.bump();
            }
            if !self.text[self.at..].starts_with("#_") {
                break;
            }
            self.at += 2;
            forms += 1;
        }

        for _ in 0..forms {
            while self.peek().is_some_and(|c| c.is_whitespace() || c == ',') {
                self.bump();
            }
            self.form()?;
        }
        Ok(())
    }

    /// Reads the form that begins here.
    fn form(&mut self) -> Result<Value, Misplaced> {
        if self.depth > DEPTH_MAX {
            return Err(Wrong::new("forms nested too deep", format!("at most {DEPTH_MAX} levels"))
                .at(self.place()));
        }
        self.depth += 1;
        let form = self.form_inside();
        self.depth -= 1;
        form
    }

    fn form_inside(&mut self) -> Result<Value, Misplaced> {
        let place = self.place();
        match self.peek() {
            None => {
                Err(Wrong::new("the end of the text", "a form: is the file cut off?").at(place))
            }
            Some('[') => self.until(']', "a vector").map(Value::List),
            Some('(') => self.until(')', "a list").map(Value::List),
            Some('{') => self.map(),
            Some('"') => self.string(),
            Some(':') => {
                self.bump();
                let name = self.token();
                if name.is_empty() {
                    return Err(Wrong::new("`:`", "a keyword").at(place));
                }
                Ok(Value::Keyword(name.to_owned()))
            }
            Some('#') => self.dispatch(),
            Some('\\') => {
                let start = self.at;
                self.bump();
                self.bump();
                self.token();
                Ok(Value::Other(self.text[start..self.at].to_owned()))
            }
            Some(_) => self.atom(),
        }
    }

    /// Reads forms up to a closing bracket.
    fn until(&mut self, close: char, what: &str) -> Result<Vec<Value>, Misplaced> {
        let began = self.place();
        self.bump();
        let mut forms = Vec::new();
        loop {
            self.skip()?;
            match self.peek() {
                None => {
                    let found = format!("the end of the file inside of {what}");
                    return Err(
                        Wrong::new(found, format!("`{close}`: is the file cut off?")).at(began)
                    );
                }
                Some(c) if c == close => {
                    self.bump();
                    return Ok(forms);
                }
                Some(_) => forms.push(self.form()?),
            }
        }
    }

    fn map(&mut self) -> Result<Value, Misplaced> {
        let place = self.place();
        let forms = self.until('}', "a map")?;
        if forms.len() % 2 != 0 {
            return Err(
                Wrong::new("a map with a key without a value", "keys and values in turn").at(place)
            );
        }

        let mut forms = forms.into_iter();
        let mut pairs: Vec<(Value, Value)> = Vec::new();
        while let (Some(key), Some(value)) = (forms.next(), forms.next()) {
            if pairs.iter().any(|(known, _)| *known == key) {
                return Err(Wrong::new(
                    format!("{} twice in a map", key.describe()),
                    "each key once",
                )
                .at(place));
            }
            pairs.push((key, value));
        }
        Ok(Value::Map(pairs))
    }

    /// Reads a form that begins with `#`. Tags are dropped, because histories do not need them.
    fn dispatch(&mut self) -> Result<Value, Misplaced> {
        let place = self.place();
        self.bump();
        match self.peek() {
            Some('{') => return self.until('}', "a set").map(Value::set),
            Some('"') => return self.pattern(),
            // ##Inf, ##-Inf or ##NaN.
            Some('#') => {
                self.bump();
                return Ok(Value::Other(format!("##{}", self.token())));
            }
            // #'a/variable
            Some('\'') => return Ok(Value::Other(format!("#{}", self.token()))),
            // Objects that Clojure prints but cannot read back: #<Exception some text>.
            Some('<') => {
                let rest = &self.text[self.at..];
                let length = rest.find('\n').unwrap_or(rest.len());
                let length = rest[..length].find('>').map_or(length, |end| end + 1);
                self.at += length;
                return Ok(Value::Other(format!("#{}", &rest[..length])));
            }
            _ => {}
        }

        if self.token().is_empty() {
            return Err(Wrong::new("`#`", "a set or a tagged form").at(place));
        }
        self.skip()?;
        self.form()
    }

    /// Reads a regular expression and keeps its escapes as they are.
    fn pattern(&mut self) -> Result<Value, Misplaced> {
        let (began, start) = (self.place(), self.at);
        self.bump();
        loop {
            match self.bump() {
                Some('"') => return Ok(Value::Other(self.text[start..self.at].to_owned())),
                Some('\\') => drop(self.bump()),
                Some(_) => {}
                None => {
                    return Err(Wrong::new(
                        "the end of the file inside of a pattern",
                        "`\"`: is the file cut off?",
                    )
                    .at(began));
                }
            }
        }
    }

    fn string(&mut self) -> Result<Value, Misplaced> {
        let began = self.place();
        self.bump();
        let mut text = String::new();
        loop {
            match self.bump() {
                None => {
                    return Err(Wrong::new(
                        "the end of the file inside of a string",
                        "`\"`: is the file cut off?",
                    )
                    .at(began));
                }
                Some('"') => return Ok(Value::Text(Bytes::from(text))),
                Some('\\') => text.push(self.escaped()?),
                Some(c) => text.push(c),
            }
        }
    }

    fn escaped(&mut self) -> Result<char, Misplaced> {
        let place = self.place();
        let wrong = |found: String| {
            Wrong::new(found, "\\n, \\t, \\r, \\b, \\f, \\\\, \\\" or \\u and four hex digits")
                .at(place)
        };
        match self.bump() {
            Some('n') => Ok('\n'),
            Some('t') => Ok('\t'),
            Some('r') => Ok('\r'),
            Some('b') => Ok('\u{8}'),
            Some('f') => Ok('\u{c}'),
            Some(c @ ('\\' | '"')) => Ok(c),
            Some('u') => {
                let digits: String = (0..4).map_while(|_| self.bump()).collect();
                let code = u32::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 4);
                code.and_then(char::from_u32).ok_or_else(|| wrong(format!("\\u{digits}")))
            }
            other => Err(wrong(
                other.map_or_else(|| "the end of the text".to_owned(), |c| format!("\\{c}")),
            )),
        }
    }

    /// Reads a number or a symbol.
    fn atom(&mut self) -> Result<Value, Misplaced> {
        let place = self.place();
        let token = self.token();
        match token {
            "" => {
                let found = self.peek().map_or_else(|| "nothing".to_owned(), |c| format!("`{c}`"));
                Err(Wrong::new(found, "a form").at(place))
            }
            "nil" => Ok(Value::Null),
            "true" => Ok(Value::Bool(true)),
            "false" => Ok(Value::Bool(false)),
            _ => Ok(Value::word(token)),
        }
    }

    /// Reads the characters up to the end of the token.
    fn token(&mut self) -> &'a str {
        let rest = &self.text[self.at..];
        let ends = |c: char| {
            c.is_whitespace() || matches!(c, ',' | ';' | '"' | '(' | ')' | '[' | ']' | '{' | '}')
        };
        let token = &rest[..rest.find(ends).unwrap_or(rest.len())];
        self.at += token.len();
        token
    }
}
