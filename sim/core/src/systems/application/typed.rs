//! The user's code behind a trait without type parameters. Commands and answers cross this border as RON texts or as bytes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_checkers::violation::Property;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::server::handle::Replicated;
use squall_raft::types::{LogIndex, Term};
use squall_raft::{Applying, StateMachine};

use super::draw::Draw;
use crate::disk::Volume;
use crate::plan::text::line;
use crate::runner::panics;

/// The name of the only operation of a command that is no enum.
const COMMAND: &str = "Command";

/// The text for a query that the state machine does not answer in the present state.
const NO_ANSWER: &str = "no answer";

/// A state machine whose commands and answers can be written as text. Each [`Machine`](squall_raft::Machine) is one.
pub trait Testable: Replicated<Command: Serialize + DeserializeOwned, Answer: Serialize> {}

impl<M: Replicated<Command: Serialize + DeserializeOwned, Answer: Serialize>> Testable for M {}

type Open<M> = Box<dyn Fn(Volume) -> Result<<M as Replicated>::Inner, String> + Send + Sync>;
type Make<T> = Box<dyn Fn() -> T + Send + Sync>;
type Check<M> = Box<dyn FnMut(&<M as Replicated>::Command, &<M as Replicated>::Answer) -> Result<(), String>>;
type DrawFn<M> = Box<dyn Fn(&mut Draw) -> <M as Replicated>::Command + Send + Sync>;
type Step<M> = Box<dyn FnMut(<M as Replicated>::Command) -> <M as Replicated>::Answer>;
type Invariant<M> = Box<dyn Fn(&<M as Replicated>::State) -> bool + Send + Sync>;
type Mark<M> = Box<dyn Fn(&<M as Replicated>::Command, &<M as Replicated>::Answer) -> bool + Send + Sync>;

/// All that the user has said about a state machine.
#[doc(hidden)]
pub struct Rules<M: Testable> {
    /// Operations that were added or replaced; `None` for one that was left out.
    pub operations: BTreeMap<String, Option<DrawFn<M>>>,
    open: Open<M>,
    has_files: bool,
    pub model: Option<Make<Step<M>>>,
    pub checks: Vec<(String, Make<Check<M>>)>,
    pub invariants: Vec<(String, Invariant<M>)>,
    pub marks: Vec<(String, Mark<M>)>,
}

impl<M: Testable> Rules<M> {
    pub fn new(open: Open<M>, has_files: bool) -> Self {
        let (operations, model, checks, invariants, marks) = Default::default();
        Self { operations, open, has_files, model, checks, invariants, marks }
    }

    fn start(&self, volume: Volume) -> M::Inner {
        (self.open)(volume).unwrap_or_else(|why| panics::raise(format!("the state machine cannot open its files: {why}")))
    }
}

/// The user's code.
#[doc(hidden)]
pub trait Code: Send + Sync {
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
    fn replica(&self, volume: Volume) -> AnyMachine;

    /// Returns whether the state machine uses its volume.
    fn has_files(&self) -> bool;

    /// A state machine and a model that have applied nothing.
    fn fresh(&self) -> Box<dyn Reference + '_>;
}

/// Follows the log of a run, and knows the right answers.
pub trait Reference {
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

fn parse<M: Testable>(command: &str) -> Result<M::Command, String> {
    ron::from_str(command).map_err(|error| error.code.to_string())
}

impl<M: Testable> Code for Rules<M> {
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
        let bytes = M::encode(parse::<M>(command)?).map_err(|why| why.to_string())?;
        let is_query = M::decode(StateMachine::query(&(self.open)(Volume::new())?, &bytes)).is_ok();
        Ok((bytes, is_query))
    }

    fn decode(&self, answer: Bytes, is_query: bool) -> String {
        M::decode(answer).map_or_else(|why| if is_query { NO_ANSWER.to_owned() } else { why }, |answer| line(&answer))
    }

    fn replica(&self, volume: Volume) -> AnyMachine {
        AnyMachine::new(self.start(volume))
    }

    fn has_files(&self) -> bool {
        self.has_files
    }

    fn fresh(&self) -> Box<dyn Reference + '_> {
        let checks = self.checks.iter().map(|(_, make)| make()).collect();
        Box::new(Copy { rules: self, machine: self.start(Volume::new()), checks, model: self.model.as_ref().map(|make| make()) })
    }
}

/// A copy of the state machine that meets no faults.
struct Copy<'a, M: Testable> {
    rules: &'a Rules<M>,
    machine: M::Inner,
    checks: Vec<Check<M>>,
    model: Option<Step<M>>,
}

impl<M: Testable> Reference for Copy<'_, M> {
    fn step(
        &mut self,
        entry: Option<u64>,
        command: &str,
        answer: Option<&str>,
        marks: &mut BTreeSet<String>,
    ) -> Result<(), (Property, String)> {
        let command = || parse::<M>(command).expect("a client has sent it");
        let bytes = M::encode(command()).expect("a client has sent it");
        let own = M::decode(match entry {
            Some(index) => StateMachine::apply_at(&mut self.machine, &place(LogIndex(index)), &bytes),
            None => StateMachine::query(&self.machine, &bytes),
        })
        .ok();
        let state = M::state(&self.machine).filter(|_| entry.is_some());
        let broken = state.and_then(|state| self.rules.invariants.iter().find(|(_, holds)| !holds(state)));
        if let Some((name, _)) = broken {
            return Err((Property::StateMachineSafety, format!("breaks the invariant {name:?}")));
        }
        if let (Some(own), false) = (&own, self.rules.marks.is_empty() && self.checks.is_empty()) {
            let command = command();
            for ((name, _), check) in self.rules.checks.iter().zip(&mut self.checks) {
                check(&command, own).map_err(|why| (Property::Linearizability, format!("fails the check {name:?}: {why}")))?;
            }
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
