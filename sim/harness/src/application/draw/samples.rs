//! Finds values of a type that does not say what it needs, such as a tagged enum, or that has a
//! syntax, such as a UUID.
//!
//! The search offers the type a hole, and follows the hints of each refusal until the type accepts.
//! It runs once for a type, with a fixed seed. A draw then takes one of its samples, and changes
//! the numbers and texts in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Draw, NUMBERS};
use crate::application::value::{Form, Hint, Refusal, Value, hints, spelled};

/// Reads a value as one type.
pub(super) type Reader = fn(&Value) -> Result<(), Refusal>;

const SAMPLES: usize = 256;
/// The search ends if this many tries have found nothing.
const TRIES_IN_VAIN: usize = 24;
const REPAIRS_MAX: usize = 200;

/// The name of a variant that is not chosen yet.
const UNKNOWN: &str = "?";

/// Texts in common syntaxes.
const TEXTS: [&str; 9] = [
    "00000000-0000-4000-8000-000000000000",
    "2020-01-01T00:00:00Z",
    "2020-01-01T00:00:00",
    "2020-01-01",
    "10.0.0.1",
    "10.0.0.1:1000",
    "https://example.com/a",
    "1.0.0",
    "1",
];

/// The samples of the types of one system.
#[derive(Debug, Default)]
pub struct Samples {
    examples: Vec<Value>,
    /// Names of optional fields. A struct with a flattened part tells them only when it is written.
    fields: BTreeSet<Value>,
    found: Mutex<ByType>,
}

/// Samples by the name and the reader of their type. Serde gives one name to all wrappers for
/// `deserialize_with` in a struct.
type ByType = BTreeMap<(&'static str, usize), Arc<OfType>>;

#[derive(Debug)]
pub(super) struct OfType {
    pub samples: Vec<Value>,
    /// Beginnings of values with a part that needs an example.
    pub refused: Vec<Value>,
}

impl Samples {
    /// `written` are commands as their type writes them.
    pub fn new(examples: &[Value], written: &[Value]) -> Self {
        let (written, none) = (parts(written), Value::of(&None::<()>));
        let entries = written.iter().flat_map(|part| part.items().chunks_exact(2));
        let fields = entries
            .filter(|entry| matches!(entry[0], Value::Word(_)) && entry[1] == none)
            .map(|entry| entry[0].clone());
        Self { examples: examples.to_vec(), fields: fields.collect(), found: Mutex::default() }
    }

    fn found(&self) -> MutexGuard<'_, ByType> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A type for which the search has found nothing, or else not all variants.
    pub fn missing(&self) -> Option<&'static str> {
        let found = self.found();
        let lacking =
            found.iter().filter(|(_, it)| it.samples.is_empty() || !it.refused.is_empty());
        lacking.min_by_key(|(_, it)| it.samples.len()).map(|((name, _), _)| *name)
    }

    pub(super) fn of(&self, name: &'static str, reader: Reader) -> Arc<OfType> {
        Arc::clone(
            self.found()
                .entry((name, reader as usize))
                .or_insert_with(|| self.search(reader).into()),
        )
    }

    fn search(&self, reader: Reader) -> OfType {
        let mut search = Search {
            reader,
            draw: Draw::fixed(),
            examples: parts(&self.examples),
            turn: None,
            refused: Vec::new(),
        };

        let mut found = Vec::new();
        for turn in 0..SAMPLES {
            if turn == TRIES_IN_VAIN && found.is_empty() {
                break;
            }
            search.turn = Some(turn);
            found.extend(
                search
                    .complete(Value::Hole)
                    .map(|sample| search.with_options(sample, &self.fields)),
            );
        }

        // An example may show a variant that the search cannot find.
        let examples =
            Vec::from_iter(self.examples.iter().filter(|example| reader(example).is_ok()));
        found.extend(
            examples.iter().cycle().take(examples.len().max(SAMPLES / 4)).copied().cloned(),
        );
        OfType { samples: found, refused: search.refused }
    }
}

/// All values with all their parts, but without the names of fields.
fn parts(values: &[Value]) -> Vec<&Value> {
    let (mut parts, mut done) = (Vec::from_iter(values), 0);
    while let Some(&part) = parts.get(done) {
        let names = usize::from(matches!(part, Value::Group(_, Form::Struct, _)));
        parts.extend(part.items().iter().skip(names).step_by(names + 1));
        done += 1;
    }
    parts
}

struct Search<'a> {
    reader: Reader,
    draw: Draw,
    examples: Vec<&'a Value>,
    /// Chooses the first variant of a sample, so that each operation gets its share.
    turn: Option<usize>,
    refused: Vec<Value>,
}

impl Search<'_> {
    fn hints(&self, value: &Value) -> Result<(), Vec<Hint>> {
        hints(&|| (self.reader)(value))
    }

    /// Repairs a value until the type accepts it.
    fn complete(&mut self, mut value: Value) -> Option<Value> {
        let mut last = Vec::new();
        for _ in 0..REPAIRS_MAX {
            let hole = value.places(&|part| *part == Value::Hole).into_iter().next();
            let Err(mut hints) = self.hints(&value) else { return hole.is_none().then_some(value) };
            let is_open = matches!(
                value.at(&last), Value::Word(name) | Value::Group(name, ..) if name == UNKNOWN
            );
            let urgency = |hint: &Hint| match hint {
                Hint::Variants(_) if is_open => 2,
                Hint::Type(_) => 1,
                _ => 0,
            };
            let most = hints.iter().map(urgency).max()?;
            hints.retain(|hint| urgency(hint) == most);

            let hint = self.draw.pick(&hints);
            let repaired = match &hint {
                Hint::Type(expected) => {
                    last = hole?;
                    *value.at(&last) = self.guess(expected, last.len());
                    continue;
                }
                Hint::Variants(variants) => {
                    if let (Value::Word(name) | Value::Group(name, ..), true) =
                        (value.at(&last), is_open)
                    {
                        let turn = self
                            .turn
                            .take()
                            .unwrap_or_else(|| self.draw.below(usize::from(u16::MAX)));
                        *name = spelled(variants[turn.checked_rem(variants.len())?]);
                        continue;
                    }
                    None
                }
                Hint::Field(name) => self.extended(
                    &value,
                    &hint,
                    Form::Struct,
                    &[Value::Word(spelled(name)), Value::Hole],
                ),
                Hint::Longer(_) => self.extended(&value, &hint, Form::Tuple, &[Value::Hole]),
                Hint::Invalid => None,
            };

            match repaired.or_else(|| self.replaced(&value, &last, &hint)) {
                Some(repaired) => value = repaired,
                None if hints.len() > 1 => {}
                None => {
                    self.refused.extend((hint == Hint::Invalid).then_some(value));
                    break;
                }
            }
        }
        None
    }

    /// A value for the words in which serde and its derive describe a type.
    fn guess(&mut self, expected: &str, depth: usize) -> Value {
        let says = |words: &[&str]| expected.split(' ').any(|word| words.contains(&word));
        let length = self.draw.length(depth);
        if let Some(number) = NUMBERS.into_iter().find(|number| says(&[number])) {
            return Value::Number("1".to_owned(), number);
        }

        match expected {
            "variant identifier" => Value::Word(UNKNOWN.to_owned()),
            "string or map" => Value::Group(UNKNOWN.to_owned(), Form::Wrapper, vec![Value::Hole]),
            _ if says(&["any"]) => {
                let kind = self.draw.pick(&[
                    "unit", "boolean", "i64", "i64", "f64", "string", "string", "sequence", "map",
                ]);
                self.guess(kind, depth + 3)
            }
            _ if says(&["unit"]) => Value::UNIT,
            _ if says(&["boolean"]) => Value::of(&(self.draw.below(2) == 0)),
            _ if says(&["tuple", "length"]) => Value::group(Form::Tuple, vec![Value::Hole]),
            _ if says(&["struct", "tagged"]) => Value::group(Form::Struct, Vec::new()),
            _ if says(&["sequence"]) => Value::group(Form::List, vec![Value::Hole; length]),
            _ if says(&["map"]) => Value::group(Form::Map, vec![Value::Hole; 2 * length]),
            _ if says(&["integer", "number", "timestamp"]) => Value::of(&1_u32),
            _ => Value::of("a"),
        }
    }

    /// Adds items to the group that a hint is about.
    fn extended(&self, value: &Value, hint: &Hint, form: Form, more: &[Value]) -> Option<Value> {
        let helps = |hints: Vec<Hint>| {
            hints.iter().any(|it| matches!(it, Hint::Type(_))) || hints.iter().any(|it| it != hint)
        };
        let mut tries =
            groups(value, form).into_iter().rev().map(|place| with_items(value, &place, more));
        tries.find(|value| self.hints(value).is_err_and(helps))
    }

    /// Puts an example or a common value at the place of the last guess, or around it.
    fn replaced(&mut self, value: &Value, last: &[usize], hint: &Hint) -> Option<Value> {
        let first = self.draw.below(self.examples.len() + 1);
        self.examples.rotate_left(first);
        let common =
            [&TEXTS.map(Value::of)[..], &[0_u8, 2, 10, 100].map(|number| Value::of(&number))]
                .concat();
        for depth in (0..=last.len()).rev() {
            for part in
                self.examples.iter().copied().chain(common.iter().filter(|_| depth == last.len()))
            {
                let mut value = value.clone();
                value.at(&last[..depth]).clone_from(part);
                if !self.hints(&value).is_err_and(|it| {
                    it.is_empty() || it.contains(hint) || it.contains(&Hint::Invalid)
                }) {
                    return Some(value);
                }
            }
        }
        None
    }

    /// Adds some of the fields that no type misses. A derived struct also knows its fields by their
    /// numbers.
    fn with_options(&mut self, mut sample: Value, fields: &BTreeSet<Value>) -> Value {
        for nth in 0..6 {
            let Some(place) = groups(&sample, Form::Struct).into_iter().nth(nth) else { break };
            let numbers = (0..sample.at(&place).items().len() / 2 + 6)
                .map(|number| Value::Number(number.to_string(), ""));
            for key in numbers
                .chain(fields.iter().cloned())
                .chain(["a", "b"].map(|key| Value::Word(key.to_owned())))
            {
                if self.draw.below(2) == 0 {
                    let longer = with_items(&sample, &place, &[key, Value::Hole]);
                    if self
                        .hints(&longer)
                        .is_err_and(|hints| hints.iter().any(|hint| matches!(hint, Hint::Type(_))))
                    {
                        sample = self.complete(longer).unwrap_or(sample);
                    }
                }
            }
        }
        sample
    }
}

fn groups(value: &Value, form: Form) -> Vec<Vec<usize>> {
    value.places(&|part| matches!(part, Value::Group(_, its, _) if *its == form))
}

fn with_items(value: &Value, place: &[usize], more: &[Value]) -> Value {
    let mut value = value.clone();
    if let Value::Group(_, _, items) = value.at(place) {
        items.extend_from_slice(more);
    }
    value
}

/// Draws the numbers and texts of a sample again, as far as its type accepts them.
pub(super) fn varied(mut sample: Value, reader: Reader, draw: &mut Draw) -> Value {
    for place in sample.places(&|part| matches!(part, Value::Number(..) | Value::Text(_))) {
        let before = sample.at(&place).clone();
        let tries = match &before {
            Value::Number(_, name) if !name.is_empty() => vec![draw.number(name)],
            // An untagged enum might take a plain text for another variant.
            Value::Text(text) if TEXTS.contains(&&**text) => vec![Value::Text(similar(text, draw))],
            Value::Text(text) => vec![Value::Text(draw.text()), Value::Text(similar(text, draw))],
            _ => continue,
        };
        for part in tries.into_iter().chain([before]) {
            *sample.at(&place) = part;
            if reader(&sample).is_ok() {
                break;
            }
        }
    }
    sample
}

/// A text that probably has the same syntax: other last digits, or another letter.
fn similar(text: &str, draw: &mut Draw) -> String {
    let mut letters = Vec::from_iter(text.chars());
    if text.contains(|letter: char| letter.is_ascii_digit()) {
        let digits = letters.iter_mut().rev().filter(|letter| letter.is_ascii_digit());
        digits.zip(draw.usual().to_string().chars().rev()).for_each(|(old, new)| *old = new);
    } else if let Some(letter) = letters.iter_mut().rfind(|letter| letter.is_ascii_alphabetic()) {
        *letter = draw.pick(if letter.is_lowercase() {
            &['a', 'b', 'c', 'd']
        } else {
            &['A', 'B', 'C', 'D']
        });
    }
    String::from_iter(letters)
}
