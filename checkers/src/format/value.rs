//! A value in a file: the kinds that JSON and EDN share, and EDN's keywords.

use super::number::Decimal;
use crate::sort::{self, Swaps};
use bytes::Bytes;
use serde::de::{Deserialize, Deserializer, Error as _};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Strings up to this length are copied rather than shared.
const COPIED_MAX: usize = 64;

/// The maximum length of an annotation's details, in characters.
const DETAILS_MAX: usize = 400;

/// The maximum depth of nested values. It is limited so that no file can exhaust the stack.
pub(super) const DEPTH_MAX: usize = 64;

/// A value as a file spells it.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// `null`, `nil`, or left out.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A whole number.
    Int(i128),
    /// A string. JSON spells bytes that are not text as `{"hex":"00ff"}`.
    Text(Bytes),
    /// EDN's `:name`, without the colon.
    Keyword(String),
    /// An array, vector, list or set.
    List(Vec<Value>),
    /// An object or map.
    Map(Vec<(Value, Value)>),
    /// Anything else, such as a fraction, as it stands in the file.
    Other(String),
}

impl Value {
    /// A string.
    pub fn text(text: &str) -> Self {
        Self::Text(Bytes::copy_from_slice(text.as_bytes()))
    }

    /// The value as models see it: strings as their bytes, whole numbers as their digits.
    ///
    /// So 3 and "3" are the same value. A system spells it in one way, but two formats may differ.
    pub fn bytes(&self) -> Option<Bytes> {
        match self {
            // Cloning bytes that are not shared yet takes more memory than copying a few of them.
            Self::Text(bytes) if bytes.len() <= COPIED_MAX => Some(Bytes::copy_from_slice(bytes)),
            Self::Text(bytes) => Some(bytes.clone()),
            Self::Int(number) => Some(Bytes::from(number.to_string())),
            _ => None,
        }
    }

    /// The bytes by which values of any kind are compared; `None` for null, which says that there
    /// is no value.
    ///
    /// Strings and whole numbers have their [`Self::bytes`]. Other values have their text in EDN,
    /// with the entries of maps sorted.
    pub(super) fn identity(&self) -> Option<Bytes> {
        self.bytes().or_else(|| (*self != Self::Null).then(|| self.canonical().into()))
    }

    /// Returns whether two spellings mean the same value.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self == other || self.identity() == other.identity()
    }

    fn canonical(&self) -> String {
        match self {
            Self::Null => "nil".to_owned(),
            Self::Bool(_) | Self::Int(_) | Self::Keyword(_) => self.describe(),
            Self::Text(bytes) => format!("\"{}\"", bytes.escape_ascii()),
            Self::Other(text) => {
                Decimal::parse(text).map_or_else(|| text.clone(), |number| number.text())
            }
            Self::List(values) => {
                format!("[{}]", values.iter().map(Self::canonical).collect::<Vec<_>>().join(" "))
            }
            Self::Map(pairs) => {
                let mut pairs: Vec<_> = pairs
                    .iter()
                    .map(|(key, value)| key.canonical() + " " + &value.canonical())
                    .collect();
                sort::by(&mut pairs, Ord::cmp);
                format!("{{{}}}", pairs.join(", "))
            }
        }
    }

    /// Returns the elements of a set in one order, whichever order the file has.
    pub(super) fn set(mut elements: Vec<Self>) -> Self {
        let number =
            |element: &Self| if let Self::Int(number) = element { Some(*number) } else { None };
        if let Some(mut numbers) = elements.iter().map(number).collect::<Option<Vec<_>>>() {
            numbers.sort_unstable();
            elements
                .iter_mut()
                .zip(numbers)
                .for_each(|(element, number)| *element = Self::Int(number));
        } else {
            let texts: Vec<_> = elements.iter().map(Self::canonical).collect();
            Swaps::by(texts.len(), &|one, other| texts[one].cmp(&texts[other]))
                .apply(&mut elements);
        }
        Self::List(elements)
    }

    /// Reads a number, or another word without quotes.
    pub(super) fn word(word: &str) -> Self {
        word.strip_suffix('N')
            .unwrap_or(word)
            .parse()
            .map_or_else(|_| Self::Other(word.to_owned()), Self::Int)
    }

    /// Describes the value for people, in at most a line.
    pub fn describe(&self) -> String {
        match self {
            Self::Null => "no value".to_owned(),
            Self::Bool(flag) => flag.to_string(),
            Self::Int(number) => number.to_string(),
            Self::Text(bytes) if bytes.len() > 40 => {
                format!("\"{}...\"", bytes[..37].escape_ascii())
            }
            Self::Text(bytes) => format!("\"{}\"", bytes.escape_ascii()),
            Self::Keyword(name) => format!(":{name}"),
            Self::List(values) => format!("a list of {}", values.len()),
            Self::Map(_) => "a map".to_owned(),
            Self::Other(text) => text.chars().take(40).collect(),
        }
    }

    /// Formats the value as EDN, truncated if it is long; empty for null.
    pub(super) fn details(&self) -> String {
        let mut text = String::new();
        if *self != Self::Null {
            self.print(&mut text);
        }
        if let Some((end, _)) = text.char_indices().nth(DETAILS_MAX) {
            text.truncate(end);
            text += "...";
        }
        text
    }

    fn print(&self, out: &mut String) {
        if DETAILS_MAX < out.len() {
            return;
        }
        let between = |out: &mut String, at: usize| {
            if 0 < at {
                out.push(' ')
            }
        };

        match self {
            Self::Null => out.push_str("nil"),
            Self::List(values) => {
                out.push('[');
                for (at, value) in values.iter().enumerate() {
                    between(out, at);
                    value.print(out);
                }
                out.push(']');
            }
            Self::Map(pairs) => {
                out.push('{');
                for (at, (key, value)) in pairs.iter().enumerate() {
                    between(out, at);
                    key.print(out);
                    out.push(' ');
                    value.print(out);
                }
                out.push('}');
            }
            other => out.push_str(&other.describe()),
        }
    }

    /// Returns the value under a name in a map.
    pub(super) fn get(&self, name: &str) -> Option<&Self> {
        let Self::Map(pairs) = self else { return None };
        pairs.iter().find(|(key, _)| key.name() == Some(name)).map(|(_, value)| value)
    }

    /// Returns a name: a keyword in EDN, a string in JSON.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Keyword(name) => Some(name),
            Self::Text(name) => std::str::from_utf8(name).ok(),
            _ => None,
        }
    }

    /// Reads a text of JSON. Numbers keep all their digits, which they would not as floats.
    pub(super) fn parse_json(text: &str) -> serde_json::Result<Self> {
        Self::from_json(serde_json::from_str(text)?)
    }

    /// Converts JSON whose syntax has been checked.
    pub(super) fn from_json(json: &RawValue) -> serde_json::Result<Self> {
        Self::nested(json.get(), 0)
    }

    fn nested(text: &str, depth: usize) -> serde_json::Result<Self> {
        if DEPTH_MAX < depth {
            return Err(serde_json::Error::custom(format!(
                "values nested more than {DEPTH_MAX} levels deep"
            )));
        }

        let inner = |json: &RawValue| Self::nested(json.get(), depth + 1);
        Ok(match text.as_bytes() {
            b"null" => Self::Null,
            b"true" => Self::Bool(true),
            b"false" => Self::Bool(false),
            [b'"', plain @ .., b'"'] if !plain.contains(&b'\\') => {
                Self::Text(Bytes::copy_from_slice(plain))
            }
            [b'"', ..] => Self::Text(serde_json::from_str::<String>(text)?.into()),
            [b'[', ..] => Self::List(
                serde_json::from_str::<Vec<_>>(text)?
                    .into_iter()
                    .map(inner)
                    .collect::<Result<_, _>>()?,
            ),
            [b'{', ..] => {
                let pairs = serde_json::from_str::<BTreeMap<String, _>>(text)?.into_iter();
                let pairs = pairs.map(|(name, json)| Ok((Self::Text(name.into()), inner(json)?)));
                Self::map(pairs.collect::<serde_json::Result<_>>()?)
            }
            _ => Self::word(text),
        })
    }

    /// Returns a map, or the bytes that it spells in hex.
    fn map(pairs: Vec<(Self, Self)>) -> Self {
        let hex = match &pairs[..] {
            [(Self::Text(key), Self::Text(digits))] if key.as_ref() == b"hex" => {
                std::str::from_utf8(digits).ok().and_then(Self::from_hex)
            }
            _ => None,
        };
        hex.unwrap_or(Self::Map(pairs))
    }

    /// Decodes the bytes of `{"hex":"00ff"}`.
    fn from_hex(digits: &str) -> Option<Self> {
        let digits = digits.as_bytes();
        let nibble =
            |digit: u8| char::from(digit).to_digit(16).and_then(|nibble| u8::try_from(nibble).ok());
        let byte = |pair: &[u8]| Some(nibble(*pair.first()?)? << 4 | nibble(*pair.get(1)?)?);
        digits
            .chunks(2)
            .map(byte)
            .collect::<Option<Vec<u8>>>()
            .map(|bytes| Self::Text(bytes.into()))
    }
}

/// From JSON.
impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse_json(&serde_json::Value::deserialize(deserializer)?.to_string())
            .map_err(D::Error::custom)
    }
}
