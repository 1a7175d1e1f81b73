//! The user's code behind a trait without type parameters. Commands and answers cross this border as RON texts or as bytes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use squall_checkers::violation::Property;
use squall_raft::server::handle::Replicated;
use squall_raft::types::{LogIndex, Term};
use squall_raft::{Applying, Machine};

use super::draw::Draw;
use super::replica::Erased;
use crate::plan::text::line;

/// The name of the only operation of a command that is no enum.
const COMMAND: &str = "Command";

/// The text for a query that [`Machine::query`] does not answer in the present state.
const NO_ANSWER: &str = "no answer";

type DrawFn<M> = Box<dyn Fn(&mut Draw) -> <M as Machine>::Command + Send + Sync>;
type Step<M> = Box<dyn FnMut(<M as Machine>::Command) -> <M as Machine>::Answer>;
type Invariant<M> = Box<dyn Fn(&M) -> bool + Send + Sync>;
type Mark<M> = Box<dyn Fn(&<M as Machine>::Command, &<M as Machine>::Answer) -> bool + Send + Sync>;

/// All that the user has said about a state machine.
pub(super) struct Rules<M: Machine> {
    /// Operations that were added or replaced; `None` for one that was left out.
    pub operations: BTreeMap<String, Option<DrawFn<M>>>,
    pub model: Option<Box<dyn Fn() -> Step<M> + Send + Sync>>,
    pub invariants: Vec<(String, Invariant<M>)>,
    pub marks: Vec<(String, Mark<M>)>,
}

impl<M: Machine> Rules<M> {
    pub const fn new() -> Self {
        Self { operations: BTreeMap::new(), model: None, invariants: Vec::new(), marks: Vec::new() }
    }
}

/// The user's code.
pub(super) trait Code: Send + Sync {
    /// The names of the operations.
    fn operations(&self, draw: &mut Draw) -> Result<Vec<String>, String>;

    fn marks(&self) -> Vec<&str>;

    /// Draws a command of an operation.
    fn draw(&self, operation: &str, draw: &mut Draw) -> Result<String, String>;

    /// Returns the bytes of a command, and whether an empty state machine answers it as a query.
    fn encode(&self, command: &str) -> Result<(Bytes, bool), String>;

    /// The text of an answer.
    fn decode(&self, answer: Bytes, is_query: bool) -> String;

    /// A state machine for a node.
    fn replica(&self) -> Box<dyn Erased>;

    /// A state machine and a model that have applied nothing.
    fn fresh(&self) -> Box<dyn Reference + '_>;
}

/// Follows the log of a run, and knows the right answers.
pub(super) trait Reference {
    /// Carries out a command at its entry, or a query. Compares the answer if a client got one, and adds the marks that it reaches.
    fn step(
        &mut self,
        entry: Option<u64>,
        command: &str,
        answer: Option<&str>,
        marks: &mut BTreeSet<String>,
    ) -> Result<(), (Property, String)>;
}

/// The place that a state machine is told. The judge does not know the terms of entries, so all have the first one.
pub(super) const fn place(index: LogIndex) -> Applying {
    Applying::new(index, Term(1))
}

fn parse<M: Machine>(command: &str) -> Result<M::Command, String> {
    ron::from_str(command).map_err(|error| error.code.to_string())
}

impl<M: Machine> Code for Rules<M> {
    fn operations(&self, draw: &mut Draw) -> Result<Vec<String>, String> {
        let variants = draw.variants::<M::Command>();
        let has_own = self.operations.values().any(Option::is_some);
        let mut names = Vec::from_iter(variants.iter().copied().chain((variants.is_empty() && !has_own).then_some(COMMAND)));
        for (name, given) in &self.operations {
            match (names.iter().position(|known| known == name), given) {
                (None, Some(_)) => names.push(name),
                (Some(at), None) => drop(names.remove(at)),
                (None, None) => return Err(format!("found `without({name:?})`, expected one of {}", variants.join(", "))),
                (Some(_), Some(_)) => {}
            }
        }
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    fn marks(&self) -> Vec<&str> {
        self.marks.iter().map(|(name, _)| name.as_str()).collect()
    }

    fn draw(&self, operation: &str, draw: &mut Draw) -> Result<String, String> {
        match self.operations.get(operation) {
            Some(Some(given)) => Ok(line(&given(draw))),
            _ => draw.variant::<M::Command>(Some(operation)).map(|command| line(&command)).map_err(|why| why.to_string()),
        }
    }

    fn encode(&self, command: &str) -> Result<(Bytes, bool), String> {
        let bytes = <M as Replicated>::encode(parse::<M>(command)?).map_err(|why| why.to_string())?;
        Ok((bytes, M::default().query(parse::<M>(command)?).is_some()))
    }

    fn decode(&self, answer: Bytes, is_query: bool) -> String {
        <M as Replicated>::decode(answer)
            .map_or_else(|why| if is_query { NO_ANSWER.to_owned() } else { why }, |answer| line(&answer))
    }

    fn replica(&self) -> Box<dyn Erased> {
        Box::<<M as Replicated>::Inner>::default()
    }

    fn fresh(&self) -> Box<dyn Reference + '_> {
        Box::new(Copy { rules: self, machine: M::default(), model: self.model.as_ref().map(|make| make()) })
    }
}

/// A copy of the state machine that meets no faults.
struct Copy<'a, M: Machine> {
    rules: &'a Rules<M>,
    machine: M,
    model: Option<Step<M>>,
}

impl<M: Machine> Reference for Copy<'_, M> {
    fn step(
        &mut self,
        entry: Option<u64>,
        command: &str,
        answer: Option<&str>,
        marks: &mut BTreeSet<String>,
    ) -> Result<(), (Property, String)> {
        let command = || parse::<M>(command).expect("a client has sent it");
        let own = match entry {
            Some(index) => Some(self.machine.apply(command(), &place(LogIndex(index)))),
            None => self.machine.query(command()),
        };
        let broken = self.rules.invariants.iter().filter(|_| entry.is_some()).find(|(_, holds)| !holds(&self.machine));
        if let Some((name, _)) = broken {
            return Err((Property::StateMachineSafety, format!("breaks the invariant {name:?}")));
        }
        if let (Some(own), false) = (&own, self.rules.marks.is_empty()) {
            let command = command();
            marks.extend(
                self.rules.marks.iter().filter(|(_, is_reached)| is_reached(&command, own)).map(|(name, _)| name.clone()),
            );
        }
        let (right, by) = match &mut self.model {
            Some(step) => (Some(step(command())), "the model"),
            None => (own, "a fresh copy of the state machine"),
        };
        let right = right.map_or_else(|| NO_ANSWER.to_owned(), |right| line(&right));
        match answer.filter(|answer| *answer != right) {
            Some(wrong) => Err((Property::Linearizability, format!("got the answer {wrong}, but {by} answers {right}"))),
            None => Ok(()),
        }
    }
}
