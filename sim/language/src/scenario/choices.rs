//! Choices: sets of values from which each seed picks one, such as `OneOf(2, 4)`. They may replace
//! any range.
//!
//! Sets are replaced in the text, before it is parsed. While nothing is picked, the range from the
//! least to the greatest value replaces a set. Rules for ranges therefore apply to sets as well.
//! Replacements keep lines and columns, so that errors point to the right places.
//!
//! Not here: the draw ([`crate::plan`]).

use std::collections::BTreeMap;

use serde_json::Value;

use super::error::{ScenarioError, without_bom};
use super::nanos::Nanos;
use super::text::{Kind, Text, Token, blank};
use super::{Scenario, general, lists};
use crate::erased::Erased;

/// The name of a set in files.
const NAME: &str = "OneOf";

/// The maximum number of values of a set. There is a limit because reading a file tries each of
/// them.
pub const CHOICES_MAX: usize = 64;

/// The expectation of fields that accept no range.
const NO_RANGE: &str = "a single value: only where a range may stand, there may be choices";

/// The sets of a scenario, with its text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Choices {
    text: String,
    sets: Vec<Set>,
    /// The scenario as it was read, with ranges in place of its sets.
    read: Option<Box<Scenario>>,
}

/// One set, with its byte offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Set {
    /// The key of its draw: the field, the values, and a number that distinguishes equal sets.
    name: String,
    start: usize,
    end: usize,
    options: Vec<(usize, usize)>,
}

/// Reads a scenario. Also returns the text with ranges instead of sets, in which errors are
/// located.
pub(super) fn read(file: &str, text: &str) -> Result<(Scenario, String), ScenarioError> {
    let choices = Choices::find(file, &general::spell_out(without_bom(text)))?;
    let most = choices.sets.iter().map(|set| set.options.len()).max().unwrap_or_default();
    for n in 0..most {
        Scenario::parse(file, &choices.settled(|set| n % set.options.len()))?;
    }
    let text = choices.with_ranges(file)?;
    let parsed = lists::parse(file, &text);
    if let Some(misread) = misread(file, &Text::new(&text), parsed.as_ref().err()) {
        return Err(misread);
    }
    let mut scenario: Scenario = parsed.map_err(|error| choices.blame(file, error))?;
    if !choices.sets.is_empty() {
        scenario.disk.choices = Choices { read: Some(Box::new(scenario.clone())), ..choices };
    }
    Ok((scenario, text))
}

impl Choices {
    /// True if there are no sets.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.sets.is_empty()
    }

    fn find(file: &str, text: &str) -> Result<Self, ScenarioError> {
        let scanned = Text::new(text);
        let mut names = BTreeMap::new();
        let mut sets: Vec<Set> = Vec::new();
        for at in scanned.calls(NAME) {
            let (tokens, items) = (scanned.tokens(), scanned.items(at + 1));
            let refuse = |found: String, expected: &str| {
                Err(ScenarioError::at(file, &scanned, tokens[at].start, found, expected))
            };
            let end = items.last().map_or(at + 1, |item| item.end);
            if sets.last().is_some_and(|set| tokens[at].start < set.end) {
                return refuse("choices within choices".into(), "one set with all values");
            }
            if !(2..=CHOICES_MAX).contains(&items.len()) {
                return refuse(
                    format!("`{NAME}` with {} values", items.len()),
                    "2 to 64 values to choose from, such as OneOf(2, 4)",
                );
            }

            let words: Vec<&str> = tokens[at.saturating_sub(2)..end]
                .iter()
                .map(|token| scanned.says(*token))
                .collect();
            let name = words.concat();
            let equal: &mut u64 = names.entry(name.clone()).or_default();
            *equal += 1;

            let options = items
                .iter()
                .map(|item| (tokens[item.start].start, tokens[item.end - 1].end))
                .collect();
            let close = tokens[end..]
                .iter()
                .find(|token| token.kind == Kind::Punct(')'))
                .map_or(text.len(), |token| token.end);
            sets.push(Set {
                name: format!("{name} {equal}"),
                start: tokens[at].start,
                end: close,
                options,
            });
        }
        Ok(Self { text: text.to_owned(), sets, read: None })
    }

    /// The text with each set replaced by one of its values.
    fn settled(&self, mut pick: impl FnMut(&Set) -> usize) -> String {
        self.replaced(|set| {
            let (from, to) = set.options[pick(set)];
            let [before, picked, following] =
                [&self.text[set.start..from], &self.text[from..to], &self.text[to..set.end]];
            [&blank(before), picked, &blank(following)].concat()
        })
    }

    /// The text with each set replaced by the narrowest range that contains all its values.
    fn with_ranges(&self, file: &str) -> Result<String, ScenarioError> {
        let mut ranges = BTreeMap::new();
        for set in &self.sets {
            let Some(range) = self.range(set) else {
                return Err(ScenarioError::at(
                    file,
                    &Text::new(&self.text),
                    set.start,
                    format!("`{NAME}`"),
                    NO_RANGE,
                ));
            };
            ranges.insert(set.start, range);
        }

        Ok(self.replaced(|set| {
            let range = &ranges[&set.start];
            let written = &self.text[set.start..set.end];
            match written.rsplit_once('\n') {
                Some((above, last)) => {
                    [range, &*"\n".repeat(1 + above.matches('\n').count()), &blank(last)].concat()
                }
                None => format!("{range:<width$}", width = written.chars().count()),
            }
        }))
    }

    fn replaced(&self, mut replace: impl FnMut(&Set) -> String) -> String {
        let mut out = String::with_capacity(self.text.len());
        let mut at = 0;
        for set in &self.sets {
            out.push_str(&self.text[at..set.start]);
            out.push_str(&replace(set));
            at = set.end;
        }
        out.push_str(&self.text[at..]);
        out
    }

    fn range(&self, set: &Set) -> Option<String> {
        let mut ends: Vec<(u64, &str)> = Vec::new();
        for &(from, to) in &set.options {
            let option = Text::new(&self.text[from..to]);
            let plain: Vec<Token> = option
                .tokens()
                .iter()
                .copied()
                .filter(|token| !matches!(token.kind, Kind::Punct(_)))
                .collect();
            for token in plain {
                let text = &self.text[from + token.start..from + token.end];
                ends.push((measure(token.kind, text)?, text));
            }
        }

        let (low, high) =
            (ends.iter().min_by_key(|end| end.0)?, ends.iter().max_by_key(|end| end.0)?);
        Some(format!("({},{})", low.1, high.1))
    }

    /// Turns an error about a set's range into one about the set.
    fn blame(&self, file: &str, error: ScenarioError) -> ScenarioError {
        let text = Text::new(&self.text);
        let place = |set: &&Set| text.place(set.start);
        match self
            .sets
            .iter()
            .find(|set| (place(set).line, place(set).column) == (error.line, error.column))
        {
            Some(set) => ScenarioError::at(file, &text, set.start, format!("`{NAME}`"), NO_RANGE),
            None => error,
        }
    }

    /// Replaces each set of a scenario by one value. `pick` receives the key of the draw and the
    /// number of values.
    pub(crate) fn settle(
        &self,
        scenario: &Scenario,
        mut pick: impl FnMut(&str, u64) -> u64,
    ) -> Scenario {
        let mut settled = || {
            let text = self.settled(|set| {
                usize::try_from(pick(&set.name, set.options.len() as u64)).unwrap_or_default()
            });
            let (picked, read, mut now) =
                (lists::parse("", &text).ok()?, self.read.as_deref()?, scenario.clone());
            now.disk.choices = Self::default();
            if now == *read {
                return Some(picked);
            }
            // Code has changed the scenario since the file was read. Its changes are kept.
            let [now, read, picked] =
                [&now, read, &picked].map(|scenario| serde_json::to_value(scenario).ok());
            serde_json::from_value(changed(now?, &read?, &picked?))
                .ok()
                .map(|Erased(scenario)| scenario)
        };
        settled().expect("every value of every set was tried when the file was read")
    }
}

/// Fields whose values are lists of plain values.
const LISTS: [&str; 4] = ["sometimes", "never", "on", "kinds"];

/// Names that may stand in front of two plain values.
const SPANS: [&str; 2] = ["Between", "Range"];

/// Finds a range that was perhaps meant as a set: one in square brackets or after a name. ron reads
/// `[2, 4]` and `Any(2, 4)` like `(2, 4)`, but their writer may have meant only the two values. If
/// ron rejected the text, this applies only if it rejected a third value.
fn misread(file: &str, text: &Text<'_>, error: Option<&ScenarioError>) -> Option<ScenarioError> {
    let is_literal = |token: &Token| match token.kind {
        Kind::Number | Kind::Text => true,
        Kind::Name => matches!(text.says(*token), "true" | "false"),
        Kind::Punct(_) => false,
    };
    let tokens = text.tokens();
    for at in (2..tokens.len()).filter(|at| text.punct(at - 1) == Some(':')) {
        let (field, name) = (text.says(tokens[at - 2]), text.says(tokens[at]));
        let open = if tokens[at].kind == Kind::Name { at + 1 } else { at };
        let may_mean_both = match text.punct(open) {
            Some('[') => open == at && !LISTS.contains(&field),
            Some('(') => error.is_some() || open > at && !SPANS.contains(&name),
            _ => false,
        };
        if !may_mean_both || !tokens.get(open + 1).is_some_and(is_literal) {
            continue;
        }

        let items = text.items(open);
        let are_plain = items.iter().all(|item| item.len() == 1 && is_literal(&tokens[item.start]));
        let (Some(first), Some(last)) = (items.first(), items.last()) else { continue };
        let third_is_blamed = |error: &ScenarioError| {
            let third = items.get(2).map(|item| text.place(tokens[item.start].start));
            third.is_some_and(|place| (place.line, place.column) == (error.line, error.column))
        };

        if are_plain && items.len() >= 2 && error.is_none_or(third_is_blamed) {
            let (low, high) = (text.says(tokens[first.start]), text.says(tokens[last.start]));
            let values: Vec<&str> =
                items.iter().map(|item| text.says(tokens[item.start])).collect();
            let values = values.join(", ");
            let found = match text.punct(open) {
                Some('[') => format!("`[{values}]`"),
                _ if open > at => format!("`{name}({values})`"),
                _ => format!("`({values})`"),
            };
            let expected = format!(
                "({low}, {high}) for anything from {low} to {high}, or {NAME}({values}) for one of \
                 these values"
            );
            return Some(ScenarioError::at(file, text, tokens[at].start, found, expected));
        }
    }
    None
}

/// Applies the differences between two older versions of a value to its present version.
fn changed(now: Value, before: &Value, after: &Value) -> Value {
    if before == after {
        return now;
    }
    match (now, before, after) {
        (Value::Object(now), Value::Object(before), Value::Object(after)) => {
            let each = |(name, value)| {
                match (before.get(&name), after.get(&name)) {
                    (Some(before), Some(after)) => Some((name, changed(value, before, after))),
                    // The picked value is the default, which is not written.
                    (Some(before), None) if *before == value => None,
                    _ => Some((name, value)),
                }
            };
            now.into_iter().filter_map(each).collect()
        }
        (Value::Array(now), Value::Array(before), Value::Array(after))
            if before.len() == after.len() =>
        {
            let is_whole = now.len() == before.len();
            let each = |(at, value): (usize, Value)| {
                let was =
                    if is_whole { Some(at) } else { before.iter().position(|item| *item == value) };
                if let Some(was) = was { changed(value, &before[was], &after[was]) } else { value }
            };
            Value::Array(now.into_iter().enumerate().map(each).collect())
        }
        (now, before, after) => {
            if now == *before {
                after.clone()
            } else {
                now
            }
        }
    }
}

/// A number by which the bounds of ranges are compared.
fn measure(kind: Kind, text: &str) -> Option<u64> {
    match kind {
        Kind::Number => ron::from_str(text).ok(),
        Kind::Text => ron::from_str(text).ok().map(|Nanos(ns)| ns),
        Kind::Name => ron::from_str::<bool>(text).ok().map(u64::from),
        Kind::Punct(_) => None,
    }
}
