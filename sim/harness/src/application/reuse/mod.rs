//! Commands that reuse values of earlier answers, such as the receipt of a job.
//!
//! A plan cannot know those values, so it names them:
//! `Ack($Take.Job.receipt) spending own else Take`. A reference names no single operation, so it
//! keeps its meaning when shrinking removes others.
//!
//! Read next: `memory` resolves references during a run, `links` puts them into plans, `study`
//! finds out where they belong.

mod links;
mod memory;
mod study;

pub(crate) use self::links::Links;
pub(crate) use self::memory::{Memory, check};
pub(super) use self::study::study;
use super::value::{Form, Value};

/// The step from an operation to its command. Other paths lead into its answer.
const SENT: &str = "sent";

/// The entries of a list or a map that are looked at.
const ENTRIES_MAX: usize = 16;

/// A part of a command or an answer that can be reused.
#[derive(Clone, Debug)]
struct Leaf {
    /// The operation, then variants and fields. Each entry of a list or a map is `*`.
    path: String,
    place: Vec<usize>,
    /// The number of the entry at each `*`.
    entries: Vec<usize>,
    value: Value,
}

/// The leaves of a command, or of its answer.
fn leaves(command: &Value, answer: Option<&Value>) -> Vec<Leaf> {
    let mut at = Leaf {
        path: word(command.operation()),
        place: Vec::new(),
        entries: Vec::new(),
        value: Value::Hole,
    };
    if answer.is_none() {
        at.path = format!("{}.{SENT}", at.path);
    }
    let mut leaves = Vec::new();
    collect(answer.unwrap_or(command), at, &mut leaves);
    leaves
}

fn collect(value: &Value, mut at: Leaf, leaves: &mut Vec<Leaf>) {
    let Value::Group(name, form, items) = value else {
        return leaves.push(Leaf { value: value.clone(), ..at });
    };

    // Such a group may be the bytes of one token.
    let is_array = *form == Form::Tuple && items.len() > 3;
    if name.is_empty()
        && (is_array || *form == Form::List)
        && items.iter().all(|item| matches!(item, Value::Number(..)))
    {
        leaves.push(Leaf { value: value.clone(), ..at.clone() });
        if is_array {
            return;
        }
    }

    let is_operation = at.place.is_empty() && is_sent(&at.path);
    if !is_operation && !["", "Some", "Ok"].contains(&&**name) {
        at.path = format!("{}.{}", at.path, word(name));
    }

    for (n, item) in items.iter().enumerate().take(ENTRIES_MAX * form.width()) {
        let step = match (form, n % 2) {
            (Form::Struct, 0) => continue,
            (Form::Struct, _) => format!(".{}", word(&items[n - 1].to_string())),
            (Form::Wrapper, _) => String::new(),
            (Form::Tuple, _) => format!(".{n}"),
            (Form::Map, 0) => ".*.key".to_owned(),
            (Form::List | Form::Map, _) => ".*".to_owned(),
        };
        let mut inner = at.clone();
        inner.path += &step;
        inner.place.push(n);
        inner.entries.extend(step.contains('*').then_some(n / form.width()));
        collect(item, inner, leaves);
    }
}

/// A name as one step of a path.
fn word(name: &str) -> String {
    name.trim_start_matches("r#").replace(|letter: char| !letter.is_alphanumeric(), "_")
}

fn operation_of(path: &str) -> &str {
    path.split('.').next().unwrap_or_default()
}

fn is_sent(path: &str) -> bool {
    path.split('.').nth(1) == Some(SENT)
}
