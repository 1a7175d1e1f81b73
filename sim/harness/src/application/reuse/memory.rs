//! The answers that the clients of one run have got, and the commands that references make of them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use super::{Leaf, is_sent, leaves, operation_of};
use crate::application::value::{Parser, REFERENCE, Value};

/// The answers of one operation that are kept.
const ANSWERS_MAX: usize = 64;

/// The answer that a reference takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Which {
    /// The client's newest one that is not spent, or else anybody's.
    Own,
    /// The same for the other clients.
    Other,
    /// The newest one that is spent, or else the newest.
    Spent,
    /// This many before the newest one that is not spent, counted in a circle.
    Older(usize),
}

/// A command with references.
pub(super) struct Choice {
    pub command: Value,
    pub spends: bool,
    pub which: Which,
}

/// Splits a planned text into its choices with references, and the plain command at its end.
fn choices(mut planned: &str) -> Result<(Vec<Choice>, &str), String> {
    let mut choices = Vec::new();
    while planned.contains('$') {
        let mut parser = Parser(planned);
        let (command, spends) = (parser.value()?, parser.eat("spending"));
        if !spends && !parser.eat("using") {
            break;
        }

        let which =
            match &*parser.value()?.to_string() {
                "own" => Which::Own,
                "other" => Which::Other,
                "spent" => Which::Spent,
                word => Which::Older(word.parse().map_err(|_| {
                    format!("found `{word}`, expected own, other, spent or a number")
                })?),
            };

        if !parser.eat("else") {
            return Err(parser.expected("`else` and a command"));
        }
        choices.push(Choice { command, spends, which });
        planned = parser.0.trim_start();
    }
    Ok((choices, planned))
}

/// Checks that each choice of a planned text is a command, up to its first reference.
pub fn check(planned: &str, read: &dyn Fn(&str) -> Result<bool, String>) -> Result<(), String> {
    let (choices, last) = choices(planned)?;
    let mut errors = choices.iter().filter_map(|choice| read(&choice.command.to_string()).err());
    errors.find(|why| !why.contains(REFERENCE)).map_or_else(|| read(last).map(drop), Err)
}

/// A command with its answer.
#[derive(Clone, Debug)]
struct Exchange {
    client: u64,
    leaves: Vec<Leaf>,
    /// One for each leaf.
    spent: Vec<bool>,
}

/// An operation, the age of one of its exchanges, and a leaf of that one.
type Source<'a> = (&'a str, usize, usize);

/// The exchanges of each operation, the newest first.
#[derive(Clone, Debug, Default)]
pub struct Memory(BTreeMap<String, VecDeque<Exchange>>);

impl Memory {
    /// Keeps the values of an answer. Returns whether it has any.
    pub fn note(&mut self, client: u64, command: &Value, answer: &Value) -> bool {
        let mut all = leaves(command, Some(answer));
        let has_values = all.iter().any(Leaf::is_data);
        if has_values {
            all.extend(leaves(command, None));
            let exchanges = self.0.entry(operation_of(&all[0].path).to_owned()).or_default();
            exchanges.push_front(Exchange { client, spent: vec![false; all.len()], leaves: all });
            exchanges.truncate(ANSWERS_MAX);
        }
        has_values
    }

    /// The leaves of the newest exchange of each operation.
    pub(super) fn newest(&self) -> impl Iterator<Item = &Leaf> {
        self.0.values().flat_map(|exchanges| &exchanges[0].leaves)
    }

    /// The first choice of a planned text whose references have values that its type accepts.
    pub fn resolve(
        &mut self,
        client: u64,
        planned: &str,
        is_command: &dyn Fn(&str) -> bool,
    ) -> String {
        let (choices, last) = choices(planned).unwrap_or((Vec::new(), planned));
        let mut commands =
            choices.into_iter().filter_map(|choice| Some(self.fill(client, choice)?.to_string()));
        commands.find(|command| is_command(command)).unwrap_or_else(|| last.to_owned())
    }

    /// Replaces the references. Those to one operation take one answer, and a path that occurs
    /// again takes the next one.
    pub(super) fn fill(
        &mut self,
        client: u64,
        Choice { mut command, spends, which }: Choice,
    ) -> Option<Value> {
        let mut wanted: Vec<(String, usize, Vec<usize>)> = Vec::new();
        for place in command.places(&|part| matches!(part, Value::Reference(_))) {
            let path = command.at(&place).to_string().split_off(1);
            let round = wanted.iter().filter(|(earlier, ..)| *earlier == path).count();
            wanted.push((path, round, place));
        }

        // The deepest path of an answer chooses the entry of a list.
        wanted.sort_by_key(|(path, ..)| (is_sent(path), Reverse(path.matches('*').count())));
        let (mut anchors, mut used) = (Vec::<(usize, Source<'_>)>::new(), Vec::new());
        for (path, round, place) in &wanted {
            let known = anchors
                .iter()
                .find(|(its, (operation, ..))| its == round && *operation == operation_of(path));
            let (operation, age, anchor) =
                known.map(|it| it.1).or_else(|| self.find(client, path, which, *round))?;
            anchors.push((*round, (operation, age, anchor)));
            let leaves = &self.0[operation][age].leaves;
            let is_beside = |leaf: &Leaf| {
                leaf.entries.iter().zip(&leaves[anchor].entries).all(|(one, other)| one == other)
            };
            let at = leaves.iter().position(|leaf| leaf.path == *path && is_beside(leaf))?;
            command.at(place).clone_from(&leaves[at].value);
            used.extend(
                (0..leaves.len())
                    .filter(|at| spends && is_beside(&leaves[*at]))
                    .map(|at| (operation, age, at)),
            );
        }

        for (operation, age, at) in used {
            self.0.get_mut(operation)?[age].spent[at] = true;
        }
        Some(command)
    }

    fn find<'a>(
        &self,
        client: u64,
        path: &'a str,
        which: Which,
        round: usize,
    ) -> Option<Source<'a>> {
        let (mut best, mut rest) = (Vec::new(), Vec::new());
        for (age, exchange) in self.0.get(operation_of(path))?.iter().enumerate() {
            for at in (0..exchange.leaves.len()).filter(|at| exchange.leaves[*at].path == path) {
                let source = (operation_of(path), age, at);
                match (which, exchange.spent[at], exchange.client == client) {
                    (Which::Spent, false, _)
                    | (Which::Own, false, false)
                    | (Which::Other, false, true) => rest.push(source),
                    (Which::Spent, true, _) | (_, false, _) => best.push(source),
                    (_, true, _) => {}
                }
            }
        }
        best.append(&mut rest);
        let skipped = if let Which::Older(count) = which { count } else { 0 };
        Some(best[skipped.saturating_add(round).checked_rem(best.len())?])
    }
}

impl Leaf {
    /// Returns whether it can be an id or a token.
    pub(super) fn is_data(&self) -> bool {
        match &self.value {
            Value::Group(_, _, items) => !items.is_empty(),
            value => !matches!(value, Value::Word(_)),
        }
    }
}
