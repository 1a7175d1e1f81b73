//! The user's operations: their weights in scenario files, and their commands in plans.
//!
//! A plan keeps each command as RON text in an [`Op::Put`]. So a record can be read and edited, and it replays the same commands
//! after the user has changed how they are drawn.

use std::collections::BTreeMap;

use super::draw::Draw;
use super::typed::Code;
use crate::entropy::{Entropy, Owner};
use crate::extras::ScenarioExtras;
use crate::plan::{Client, Op, Operation, Plan, Value};
use crate::scenario::error::{suggest, without_bom};
use crate::scenario::text::{Kind, Text, blanked};
use crate::scenario::{Expect, Invalid, Mark, Path, ScenarioError, Source};
use crate::systems::guard::Guard;

/// The commands of each operation that are drawn at the start, in order to find mistakes early.
const SAMPLES: usize = 20;

/// Sets the streams for commands apart from those that draw the clients' times.
const STREAMS: u64 = 1 << 32;

const WEIGHT_MAX: u64 = 1_000_000;

/// The names of all operations, each with whether its commands are queries.
pub(crate) struct Operations(Vec<(String, bool)>);

impl Operations {
    /// Tries each operation.
    pub fn of(code: &dyn Code) -> Result<Self, String> {
        let draw = &mut Draw::new(Entropy::new(0).stream(Owner::Client, 0), 0);
        let mut operations = Vec::new();
        for name in code.operations(draw)? {
            let mut are_queries = true;
            for _ in 0..SAMPLES {
                let command = code.draw(&name, draw).map_err(|why| {
                    format!("the operation {name} cannot be drawn ({why}); add `.operation({name:?}, |draw| ...)` or `.without({name:?})`")
                })?;
                let unreadable =
                    |why| format!("found the command {command:?}, expected one that can be read back from RON ({why})");
                are_queries &= code.encode(&command).map_err(unreadable)?.1;
            }
            operations.push((name, are_queries));
        }
        if operations.iter().all(|(_, is_query)| *is_query) {
            return Err("found no operation that changes the state, expected at least one".to_owned());
        }
        Ok(Self(operations))
    }

    /// Replaces the operations of a plan. Without weights, a planned read becomes a query, and a planned write becomes a command.
    pub fn fill(&self, plan: &mut Plan, weights: &BTreeMap<String, u64>, code: &dyn Code, guard: &Guard) {
        let has_queries = self.0.iter().any(|(_, is_query)| *is_query);
        for client in &mut plan.clients {
            let draw = &mut Draw::new(Entropy::new(plan.seed).stream(Owner::Client, STREAMS + client.id), client.id);
            for operation in &mut client.operations {
                let wants_query = has_queries && operation.op == Op::Get;
                let weight = |(name, is_query): &(String, bool)| match weights.is_empty() {
                    true => u64::from(*is_query == wants_query),
                    false => weights.get(name).copied().unwrap_or(0),
                };
                let mut left = draw.between(1, self.0.iter().map(weight).sum());
                let is_hit = |known: &&(String, bool)| {
                    left = left.saturating_sub(weight(known));
                    left == 0
                };
                let (name, _) = self.0.iter().find(is_hit).expect("the weights add up");
                let command =
                    guard.call("while a command is drawn", || code.draw(name, draw).unwrap_or_else(|why| panic!("{why}")));
                (operation.key, operation.op) = (1, Op::Put(Value::sized(command, 0)));
            }
        }
    }
}

/// Takes `operations` and the user's marks out of a scenario's text. A protocol has no operations of its own.
pub(crate) fn split(
    source: &Source,
    is_bundled: bool,
    operations: Option<&Operations>,
    marks: &[&str],
) -> Result<(String, ScenarioExtras), ScenarioError> {
    let whole = without_bom(&source.text);
    let text = Text::new(whole);
    if is_bundled {
        // Its marks are tuned to the key-value store, and its expectations to our engine. A lost quorum is the end of any system.
        let keeps_end = operations.is_some() || source.scenario()?.expect == Expect::Unavailable;
        let tuned: &[&str] = if keeps_end { &["sometimes"] } else { &["sometimes", "never", "expect"] };
        let fields = Vec::from_iter(tuned.iter().filter_map(|name| text.field(name)).map(|field| text.with_comma(field)));
        // A protocol meets none of the damage that the atlas is about.
        let rest = blanked(whole, &fields);
        return Ok((if keeps_end { rest } else { rest.replace("outside_atlas: true,", "") }, ScenarioExtras::default()));
    }
    let (tokens, mut extras, mut taken) = (text.tokens(), ScenarioExtras::default(), Vec::new());
    let refuse = |at: usize, expected: String| {
        let token = tokens.get(at).or(tokens.last()).copied().expect("the field was found");
        ScenarioError::at(&source.file, &text, token.start, format!("`{}`", text.show(token)), expected)
    };
    if let Some((field, operations)) = text.field("operations").zip(operations) {
        let (open, names) = (field.start + 2, || operations.0.iter().map(|(name, _)| name.as_str()));
        let example = format!("weights such as ({}: 3)", names().next().unwrap_or_default());
        if !matches!(text.punct(open), Some('(' | '{')) {
            return Err(refuse(open, example));
        }
        for item in text.items(open) {
            let name = text.says(tokens[item.start]).trim_matches('"');
            if !names().any(|known| known == name) {
                let all = Vec::from_iter(names()).join(", ");
                return Err(refuse(item.start, format!("one of the operations {all}{}", suggest(name, names()))));
            }
            let is_pair = item.len() == 3 && text.punct(item.start + 1) == Some(':');
            let weight = is_pair.then(|| ron::from_str(text.says(tokens[item.end - 1])).ok()).flatten();
            let weight = weight.filter(|weight| *weight <= WEIGHT_MAX).ok_or_else(|| {
                refuse((item.start + 2).min(item.end - 1), format!("a weight from 0 to {WEIGHT_MAX}, as in `{name}: 3`"))
            })?;
            if extras.weights.insert(name.to_owned(), weight).is_some() {
                return Err(refuse(item.start, "each operation once".to_owned()));
            }
        }
        if extras.weights.values().all(|weight| *weight == 0) {
            return Err(refuse(open, example));
        }
        taken.push(text.with_comma(field));
    }
    if let Some(field) = text.field("sometimes").filter(|field| text.punct(field.start + 2) == Some('[')) {
        for item in text.items(field.start + 2).into_iter().filter(|item| item.len() == 1) {
            let said = text.says(tokens[item.start]);
            let name = ron::from_str::<String>(said).unwrap_or_default();
            let hint = suggest(&name, marks.iter().copied());
            if marks.contains(&&*name) {
                extras.marks.push(name);
                taken.push(text.with_comma(item));
            } else if tokens[item.start].kind == Kind::Text && !marks.is_empty() && ron::from_str::<Mark>(said).is_err() {
                return Err(refuse(item.start, format!("a mark of the engine, or one of {}{hint}", marks.join(", "))));
            }
        }
    }
    Ok((blanked(whole, &taken), extras))
}

/// The text of a planned command.
pub(super) fn command(operation: &Operation) -> &str {
    if let Op::Put(value) = &operation.op { value.tag() } else { "" }
}

/// Checks that each operation of a record or a script is still a command of the state machine.
pub(super) fn admit(clients: &[Client], path: &Path, code: &dyn Code, name: &str) -> Result<(), Invalid> {
    for (at, client) in clients.iter().enumerate() {
        for (n, operation) in client.operations.iter().enumerate() {
            code.encode(command(operation)).map_err(|why| Invalid {
                path: path.item(at).field("operations").item(n).field("op"),
                found: format!("{:?}", command(operation)),
                expected: format!("a command of {name} ({why}); edit the file, or remove it"),
            })?;
        }
    }
    Ok(())
}
