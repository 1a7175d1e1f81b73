//! A user's value without its type: a tree whose text is one line of RON.
//!
//! Equal values have equal trees, because hash maps and hash sets are sorted. The crate `ron` has
//! no such tree, and does not read back all tagged and flattened types. Read next: `write` and
//! `read` for the types, `text` for the syntax.

mod read;
mod text;
mod write;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) use self::read::{Hint, REFERENCE, Refusal, hints};
pub(super) use self::text::{Parser, spelled};

/// The operation of a command that has no variant.
pub(super) const COMMAND: &str = "Command";

/// The characters of a value that a message shows.
const SHOWN_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Value {
    /// `true`, `None`, the name of a field, a tag, or a variant without content.
    Word(String),
    /// The digits, and the name of the type if it is known.
    Number(String, &'static str),
    Text(String),
    Bytes(Vec<u8>),
    /// Items after `Some`, the name of a variant, or an empty name.
    Group(String, Form, Vec<Value>),
    /// In a plan: the path of a value in an earlier answer.
    Reference(String),
    /// A value that each type refuses, and so says what it expects.
    Hole,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Form {
    /// One item in a newtype or in `Some`.
    Wrapper,
    Tuple,
    List,
    Struct,
    Map,
}

impl Form {
    /// The items of one entry. Keys and values take turns.
    pub(super) const fn width(self) -> usize {
        if matches!(self, Self::Struct | Self::Map) { 2 } else { 1 }
    }
}

/// The text of a value.
pub fn text<T: Serialize + ?Sized>(value: &T) -> String {
    Value::of(value).to_string()
}

/// The value of a text.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    T::deserialize(&Value::parse(text)?).map_err(|why| why.to_string())
}

/// Names the first field in which the texts of two values differ, with both of its values.
pub fn difference(one: &str, other: &str) -> Option<String> {
    let tree = |text: &str| Value::parse(text).unwrap_or_else(|_| Value::Word(text.to_owned()));
    (one != other).then(|| differ("", Some(&tree(one)), Some(&tree(other))))
}

fn differ(path: &str, one: Option<&Value>, other: Option<&Value>) -> String {
    if let (
        Some(Value::Group(name, form, ours)),
        Some(Value::Group(their_name, their_form, theirs)),
    ) = (one, other)
        && (name, form) == (their_name, their_form)
    {
        let (ours, theirs) = (steps(*form, ours), steps(*form, theirs));
        for (step, _) in ours.iter().chain(&theirs) {
            let [one, other] =
                [&ours, &theirs].map(|steps| steps.iter().find(|it| it.0 == *step).map(|it| it.1));
            if one != other {
                return differ(&format!("{path}{step}"), one, other);
            }
        }
    }

    let [one, other] =
        [one, other].map(|value| value.map_or_else(|| "missing".to_owned(), Value::to_string));
    let same = one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count();
    let [one, other] = [one, other].map(|text| excerpt(&text, same.saturating_sub(SHOWN_MAX / 2)));
    let field = if path.is_empty() {
        "it".to_owned()
    } else {
        format!("`{}`", path.trim_start_matches('.'))
    };
    format!("{field} is {one} in one and {other} in the other")
}

/// The values of a group, each with the way in which Rust reaches it.
fn steps(form: Form, items: &[Value]) -> Vec<(String, &Value)> {
    let step = |at: usize, key: &Value| match form {
        Form::Wrapper => String::new(),
        Form::Tuple => format!(".{at}"),
        Form::List => format!("[{at}]"),
        Form::Struct => format!(".{key}"),
        Form::Map => format!("[{key}]"),
    };
    items
        .chunks(form.width())
        .enumerate()
        .map(|(at, entry)| (step(at, &entry[0]), &entry[entry.len() - 1]))
        .collect()
}

fn excerpt(text: &str, from: usize) -> String {
    let dots = |is_cut| if is_cut { "..." } else { "" };
    let shown = String::from_iter(text.chars().skip(from).take(SHOWN_MAX));
    format!("{}{shown}{}", dots(from > 0), dots(text.chars().count() > from + SHOWN_MAX))
}

impl Value {
    pub(super) const UNIT: Self = Self::group(Form::Tuple, Vec::new());

    pub(super) const fn group(form: Form, items: Vec<Self>) -> Self {
        Self::Group(String::new(), form, items)
    }

    pub(super) fn items(&self) -> &[Self] {
        if let Self::Group(_, _, items) = self { items } else { &[] }
    }

    /// The places of all parts that match, the outer ones first.
    pub(super) fn places(&self, matches: &dyn Fn(&Self) -> bool) -> Vec<Vec<usize>> {
        let mut places = Vec::from_iter(matches(self).then(Vec::new));
        for (at, item) in self.items().iter().enumerate() {
            places.extend(item.places(matches).into_iter().map(|rest| [&[at], &rest[..]].concat()));
        }
        places
    }

    /// The part at a place, or the part that has replaced its surroundings.
    pub(super) fn at(&mut self, place: &[usize]) -> &mut Self {
        match (place.split_first().filter(|(at, _)| **at < self.items().len()), self) {
            (Some((at, rest)), Self::Group(_, _, items)) => items[*at].at(rest),
            (_, part) => part,
        }
    }

    /// The variant or the tag of a command.
    pub(super) fn operation(&self) -> &str {
        let fields = if let Self::Group(_, Form::Struct, items) = self { &items[..] } else { &[] };
        let mut names =
            [self].into_iter().chain(fields.iter().skip(1).step_by(2)).filter_map(Self::name);
        names.find(|name| !text::KEYWORDS.contains(name)).map_or(COMMAND, text::meant)
    }

    fn name(&self) -> Option<&str> {
        match self {
            Self::Word(name) | Self::Group(name, ..) if !name.is_empty() => Some(name),
            _ => None,
        }
    }

    /// An answer without its data, such as `Err(Stale)`.
    pub(super) fn kind(&self) -> String {
        self.variants(3)
            .unwrap_or_else(|| if *self == Self::UNIT { "()" } else { "a value" }.to_owned())
    }

    fn variants(&self, depth: usize) -> Option<String> {
        let deeper = depth.checked_sub(1)?;
        match self {
            Self::Word(name) => Some(text::meant(name).to_owned()),
            Self::Group(_, Form::List | Form::Map, items) => {
                Some(if items.is_empty() { "[]" } else { "[..]" }.to_owned())
            }
            Self::Group(name, form, items) if name.is_empty() => {
                items.chunks(form.width()).find_map(|entry| entry.last()?.variants(deeper))
            }
            Self::Group(name, form, items) => {
                let inner = items
                    .first()
                    .filter(|_| *form == Form::Wrapper)
                    .and_then(|inner| inner.variants(deeper));
                Some(
                    text::meant(name).to_owned()
                        + &inner.map(|inner| format!("({inner})")).unwrap_or_default(),
                )
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Id(u8);

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Command {
        None,
        Empty {},
        #[serde(rename = "odd-name")]
        Texts(char, String, std::ffi::CString),
        Nested {
            id: Id,
            one: (i64,),
            map: BTreeMap<(u8, bool), Option<Option<()>>>,
        },
    }

    #[test]
    fn a_value_comes_back_from_its_text_and_from_the_ron_of_older_records() {
        let map = BTreeMap::from([((0, true), Some(None)), ((1, false), Some(Some(())))]);
        let texts = ["\"\\\n\0\u{7f}é $ else".to_owned(), "€".repeat(90)]
            .map(|text| Command::Texts('\'', text, c"\xff\"".into()));
        let value = (
            texts,
            vec![
                Command::None,
                Command::Empty {},
                Command::Nested { id: Id(1), one: (i64::MIN,), map },
            ],
        );
        for text in [text(&value), ron::to_string(&value).expect("RON")] {
            assert_eq!(parse(&text).as_ref(), Ok(&value), "{text}");
            assert!(text.char_indices().all(|(end, _)| Value::parse(&text[..end]).is_err()));
        }
    }

    #[test]
    fn a_difference_names_its_field() {
        let of = |other| difference("(jobs: {2: Some((owner: 1))})", other).unwrap_or_default();
        assert_eq!(of("(jobs: {2: Some((owner: 1))})"), "");
        assert_eq!(
            of("(jobs: {2: Some((owner: 3))})"),
            "`jobs[2].owner` is 1 in one and 3 in the other"
        );
        assert_eq!(
            of("(jobs: {1: None, 2: Some((owner: 1))})"),
            "`jobs[1]` is missing in one and None in the other"
        );
    }
}
