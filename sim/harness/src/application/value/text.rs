//! The text of a [`Value`]. It is RON, with three additions: `"x"*300` repeats a text, `$Take.id`
//! is a reference, and backticks enclose a name that RON cannot spell.

use std::fmt::{self, Display, Formatter};

use super::{Form, Value};

/// The words that are no variants.
pub(super) const KEYWORDS: [&str; 6] = ["true", "false", "None", "Some", "inf", "NaN"];

const REPEATS: std::ops::RangeInclusive<usize> = 32..=1 << 24;
const DEPTH_MAX: usize = 512;

fn is_plain(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn is_raw(letter: char) -> bool {
    is_plain(letter) || ".+-".contains(letter)
}

/// The spelling of the name of a field or a variant.
pub fn spelled(name: &str) -> String {
    if name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(is_plain)
        && !KEYWORDS.contains(&name)
    {
        name.to_owned()
    } else if name.chars().all(is_raw) {
        format!("r#{name}")
    } else {
        format!("`{name}`")
    }
}

/// Undoes [`spelled`].
pub(super) fn meant(spelled: &str) -> &str {
    spelled.strip_prefix("r#").unwrap_or_else(|| spelled.trim_matches('`'))
}

impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Word(word) | Self::Number(word, _) => f.write_str(word),
            Self::Text(text) => match (text.chars().next(), text.chars().count()) {
                (Some(first), count)
                    if REPEATS.contains(&count) && text.chars().all(|letter| letter == first) =>
                {
                    write!(f, "{:?}*{count}", first.to_string())
                }
                _ => write!(f, "{text:?}"),
            },
            Self::Bytes(bytes) => write!(f, "b\"{}\"", bytes.escape_ascii()),
            Self::Reference(path) => write!(f, "${path}"),
            Self::Hole => f.write_str("?"),
            Self::Group(name, form, items) => {
                let (open, close) = match (form, items.len()) {
                    (Form::List, _) => ("[", "]"),
                    (Form::Struct, 0) if !name.is_empty() => ("({", "})"),
                    (Form::Map, _) | (Form::Struct, 0) => ("{", "}"),
                    (Form::Tuple, 1) => ("(", ",)"),
                    _ => ("(", ")"),
                };
                write!(f, "{name}{open}")?;
                for (at, item) in items.iter().enumerate() {
                    if at > 0 {
                        f.write_str(if at % form.width() == 0 { ", " } else { ": " })?;
                    }
                    item.fmt(f)?;
                }
                f.write_str(close)
            }
        }
    }
}

impl Value {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut parser = Parser(text);
        let value = parser.value()?;
        parser.end().map(|()| value)
    }
}

/// The rest of a text.
pub struct Parser<'a>(pub &'a str);

impl<'a> Parser<'a> {
    pub fn value(&mut self) -> Result<Value, String> {
        self.nested(0)
    }

    /// Takes these characters if they come next.
    pub fn eat(&mut self, start: &str) -> bool {
        self.0.trim_start().strip_prefix(start).map(|rest| self.0 = rest).is_some()
    }

    pub fn end(&self) -> Result<(), String> {
        if self.0.trim().is_empty() { Ok(()) } else { Err(self.expected("the end")) }
    }

    pub fn expected(&self, what: &str) -> String {
        match String::from_iter(self.0.trim().chars().take(20)) {
            found if found.is_empty() => format!("found the end, expected {what}"),
            found => format!("found `{found}`, expected {what}"),
        }
    }

    fn take(&mut self, belongs: fn(char) -> bool) -> &'a str {
        let taken;
        (taken, self.0) =
            self.0.split_at(self.0.find(|letter| !belongs(letter)).unwrap_or(self.0.len()));
        taken
    }

    fn nested(&mut self, depth: usize) -> Result<Value, String> {
        self.0 = self.0.trim_start();
        let name = match self.0.as_bytes() {
            _ if depth > DEPTH_MAX => {
                return Err(self.expected(&format!("at most {DEPTH_MAX} levels")));
            }
            [b'[', ..] => return self.group(String::new(), Form::List, "]", depth),
            [b'{', ..] => return self.group(String::new(), Form::Map, "}", depth),
            [b'"' | b'\'', ..] => return self.text(),
            [b'0'..=b'9' | b'-', ..] => {
                return Ok(Value::Number(self.take(is_raw).replace('_', ""), ""));
            }
            [b'b', b'"', ..] if self.eat("b") => return self.quoted().map(Value::Bytes),
            _ if self.eat("$") => {
                return Ok(Value::Reference(self.take(|it| is_raw(it) || it == '*').to_owned()));
            }
            _ if self.eat("r#") => format!("r#{}", self.take(is_raw)),
            _ if self.eat("`") => {
                let name = format!("`{}`", self.take(|letter| letter != '`'));
                self.eat("`").then_some(name).ok_or_else(|| self.expected("a backtick"))?
            }
            _ => self.take(is_plain).to_owned(),
        };

        self.0 = self.0.trim_start();
        match &*name {
            _ if self.0.starts_with('(') => self.group(name, Form::Tuple, ")", depth),
            "" => Err(self.expected("a value")),
            "inf" | "NaN" => Ok(Value::Number(name, "")),
            _ => Ok(Value::Word(name)),
        }
    }

    fn group(
        &mut self,
        name: String,
        mut form: Form,
        close: &str,
        depth: usize,
    ) -> Result<Value, String> {
        self.0 = &self.0[1..];
        let (mut items, mut has_comma) = (Vec::new(), true);
        while !self.eat(close) {
            if !has_comma {
                return Err(self.expected(&format!("`,` or `{close}`")));
            }
            items.push(self.nested(depth + 1)?);
            if (form, items.len()) == (Form::Tuple, 1) && self.0.trim_start().starts_with(':') {
                form = Form::Struct;
            }
            if form.width() == 2 {
                items.push(if self.eat(":") {
                    self.nested(depth + 1)?
                } else {
                    return Err(self.expected("`:`"));
                });
            }
            has_comma = self.eat(",");
        }

        Ok(Value::Group(
            name,
            if (form, items.len(), has_comma) == (Form::Tuple, 1, false) {
                Form::Wrapper
            } else {
                form
            },
            items,
        ))
    }

    fn text(&mut self) -> Result<Value, String> {
        let text = String::from_utf8(self.quoted()?)
            .map_err(|_| self.expected("a text in UTF-8 before it"))?;
        if !self.eat("*") {
            return Ok(Value::Text(text));
        }
        let refused = self.expected(&format!("a count for at most {} characters", REPEATS.end()));
        let count = self
            .take(is_plain)
            .parse()
            .ok()
            .filter(|count| text.chars().count().saturating_mul(*count) <= *REPEATS.end());
        Ok(Value::Text(text.repeat(count.ok_or(refused)?)))
    }

    fn quoted(&mut self) -> Result<Vec<u8>, String> {
        let (bytes, rest) =
            unquote(self.0).ok_or_else(|| self.expected("a closed text with Rust's escapes"))?;
        self.0 = rest;
        Ok(bytes)
    }
}

fn unquote(text: &str) -> Option<(Vec<u8>, &str)> {
    let (mut letters, mut bytes) = (text.chars(), Vec::new());
    let quote = letters.next()?;
    loop {
        let letter = match letters.next()? {
            letter if letter == quote => return Some((bytes, letters.as_str())),
            '\\' => match letters.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                '0' => '\0',
                'x' => {
                    bytes.push(
                        u8::from_str_radix(&String::from_iter(letters.by_ref().take(2)), 16)
                            .ok()?,
                    );
                    continue;
                }
                'u' => {
                    let digits = String::from_iter(
                        letters.by_ref().skip(1).take_while(|digit| *digit != '}'),
                    );
                    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                }
                letter => Some(letter).filter(|letter| "\\\"'".contains(*letter))?,
            },
            letter => letter,
        };
        bytes.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
    }
}
