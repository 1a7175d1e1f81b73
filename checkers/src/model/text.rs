//! Formats values for people, for all models.

use super::Value;
use bytes::Bytes;

/// Formats a value that may be absent.
pub(super) fn optional(value: Option<&Bytes>) -> String {
    value.map_or_else(|| "absent".to_owned(), quoted)
}

/// Formats a value in quotes. Characters that are not printable are escaped.
pub(super) fn quoted(value: &Bytes) -> String {
    format!("\"{}\"", value.escape_ascii())
}

/// Formats several values in their order.
pub(super) fn list<'a>(values: impl IntoIterator<Item = &'a Bytes>) -> String {
    let values: Vec<_> = values.into_iter().map(quoted).collect();
    format!("[{}]", values.join(", "))
}

/// Formats a call and its answer. `Some(None)` is an answer without information, such as that of a
/// write.
pub(super) fn call(asked: &str, answer: Option<Option<String>>) -> String {
    match answer {
        None => format!("{asked} -> unknown"),
        Some(None) => asked.to_owned(),
        Some(Some(answer)) => format!("{asked} -> {answer}"),
    }
}

/// Converts a value that may be absent to the form that the checker compares.
pub(super) fn seen(value: &Option<Bytes>) -> Value<'_> {
    value.as_ref().map_or(Value::Absent, |value| Value::Bytes(value))
}
