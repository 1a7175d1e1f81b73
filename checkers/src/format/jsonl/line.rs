//! Parses a line as JSON, and rewords the errors of serde.

use super::super::error::{Misplaced, Place, Wrong};
use super::super::value::Value;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// An operation as it stands in its line.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Line<'a> {
    pub i: u64,
    pub c: u64,
    #[serde(borrow)]
    pub f: Cow<'a, str>,
    #[serde(default, deserialize_with = "value")]
    pub k: Value,
    #[serde(default, deserialize_with = "value")]
    pub a: Value,
    #[serde(default, deserialize_with = "value")]
    pub b: Value,
    #[serde(deserialize_with = "value")]
    pub t0: Value,
    /// Required even if it is null, so that an operation without a return differs from a forgotten
    /// field.
    #[serde(deserialize_with = "value")]
    pub t1: Value,
    #[serde(default, deserialize_with = "given")]
    pub out: Option<Value>,
    #[serde(default)]
    pub fail: bool,
    #[serde(default)]
    pub w: Option<u64>,
}

/// Reads a value from its text, so that numbers keep all their digits.
fn value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    Value::from_json(<&RawValue>::deserialize(deserializer)?).map_err(D::Error::custom)
}

/// Lists the times of all operations. It searches for the names of the fields, which is much faster
/// than parsing each line.
pub(super) fn times(text: &str) -> impl Iterator<Item = Value> {
    ["\"t0\"", "\"t1\""].into_iter().flat_map(move |name| text.split(name).skip(1)).filter_map(
        |rest| {
            let mut time = serde_json::Deserializer::from_str(rest.trim_start().strip_prefix(':')?);
            value(&mut time).ok()
        },
    )
}

/// Reads a field that is present, null or not.
fn given<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    value(deserializer).map(Some)
}

/// Converts an error of serde in the object that begins at this line.
pub(super) fn reword(number: usize, error: &serde_json::Error) -> Misplaced {
    use serde_json::error::Category;
    let said = error.to_string();
    // serde_json ends its messages with a place within the object. It is dropped here.
    let said = said.rsplit_once(" at line ").map_or(&*said, |(said, _)| said);
    let wrong = match error.classify() {
        Category::Eof => Wrong::new(
            "the end of the line inside of an object",
            "a whole object: is the file cut off?",
        ),
        Category::Syntax | Category::Io => {
            Wrong::new(format!("no JSON ({said})"), "an operation as a JSON object")
        }
        Category::Data => data(said),
    };
    wrong.at(Place { line: number + error.line().saturating_sub(1), column: error.column().max(1) })
}

fn data(said: &str) -> Wrong {
    let of = |prefix: &str| said.strip_prefix(prefix);
    if let Some((found, expected)) = of("invalid type: ")
        .or(of("invalid value: "))
        .and_then(|rest| rest.split_once(", expected "))
    {
        return Wrong::new(
            found,
            if expected == "u64" { "a whole number, not negative" } else { expected },
        );
    }

    if let Some(field) = of("missing field ") {
        return Wrong::new(format!("no field {field}"), "i, c, f, t0 and t1 in each operation");
    }
    if let Some((field, names)) =
        of("unknown field ").and_then(|rest| rest.split_once(", expected "))
    {
        return Wrong::new(format!("unknown field {field}"), names);
    }

    match of("duplicate field ") {
        Some(field) => Wrong::new(format!("field {field} twice"), "it once"),
        None => Wrong::new(said, "an operation"),
    }
}
