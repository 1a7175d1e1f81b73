//! The user's code behind a trait without type parameters. Commands and answers cross this border
//! as RON texts or as bytes.

use std::collections::BTreeSet;
use std::sync::Mutex;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_checkers::violation::Property;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::server::handle::Replicated;
use squall_raft::types::{LogIndex, Term};
use squall_raft::{Applying, BuildError, Raft, StateMachine};

use super::commands::{Commands, Drawn};
use super::nodes::bootstraps_at_once;
use super::{lock, value};
use crate::disk::Volume;
use crate::handle::host::Sim;
use crate::handle::service::{Broken, Member, Start, Task};
use crate::runner::panics;

/// The text for a query that the state machine does not answer in the present state.
pub(super) const NO_ANSWER: &str = "no answer";

/// A state machine whose commands and answers can be written as text. Each
/// [`Machine`](squall_raft::Machine) is one.
pub trait Testable: Replicated<Command: Serialize + DeserializeOwned, Answer: Serialize> {}

impl<M: Replicated<Command: Serialize + DeserializeOwned, Answer: Serialize>> Testable for M {}

type Open<M> = Box<dyn Fn(Volume) -> Result<<M as Replicated>::Inner, String> + Send + Sync>;
type Wrap = Box<dyn FnOnce(AnyMachine) -> AnyMachine + Send>;
type Make<T> = Box<dyn Fn() -> T + Send + Sync>;
type Check<M> =
    Box<dyn FnMut(&<M as Replicated>::Command, &<M as Replicated>::Answer) -> Result<(), String>>;
type Step<M> = Box<dyn FnMut(<M as Replicated>::Command) -> <M as Replicated>::Answer>;
type Invariant<M> = Box<dyn Fn(&<M as Replicated>::State) -> bool + Send + Sync>;
type Mark<M> =
    Box<dyn Fn(&<M as Replicated>::Command, &<M as Replicated>::Answer) -> bool + Send + Sync>;

/// All that the user has said about a state machine.
#[doc(hidden)]
pub struct Rules<M: Testable> {
    pub commands: Commands<M::Command>,
    /// Writes a state, if its type can be written.
    pub state: Option<fn(&M::State) -> String>,
    /// The name that folders and clusters keep.
    pub name: String,
    open: Open<M>,
    /// Empty state machines, on which commands are tried as queries. Dropping one costs system
    /// calls.
    empty: Mutex<Vec<AnyMachine>>,
    has_files: bool,
    pub model: Option<Make<Step<M>>>,
    pub checks: Vec<(String, Make<Check<M>>)>,
    pub invariants: Vec<(String, Invariant<M>)>,
    pub marks: Vec<(String, Mark<M>)>,
}

impl<M: Testable> Rules<M> {
    pub fn new(name: &str, open: Open<M>, has_files: bool) -> Self {
        let (commands, state, model, checks, invariants, marks) = Default::default();
        Self {
            commands,
            state,
            name: name.to_owned(),
            open,
            empty: Mutex::default(),
            has_files,
            model,
            checks,
            invariants,
            marks,
        }
    }

    fn opened(&self, volume: Volume) -> M::Inner {
        (self.open)(volume).unwrap_or_else(|why| {
            panics::raise(format!("the state machine cannot open its files: {why}"))
        })
    }
}

/// The user's code.
#[doc(hidden)]
pub trait Code: Send + Sync {
    fn commands(&self) -> &dyn Drawn;

    fn marks(&self) -> Vec<&str>;

    /// The text of the state of a [replica](Self::replica).
    fn state(&self, machine: &AnyMachine) -> Option<String>;

    /// Returns the bytes of a command, and whether an empty state machine answers it as a query.
    fn encode(&self, command: &str) -> Result<(Bytes, bool), String>;

    /// The text of an answer.
    fn decode(&self, answer: Bytes, is_query: bool) -> String;

    /// A state machine for a node.
    fn replica(&self, volume: Volume) -> AnyMachine;

    /// Starts a member whose state machine has a wrapper.
    fn start<'a>(
        &self,
        start: Start<'a>,
        volume: Volume,
        wrap: Wrap,
    ) -> Task<'a, Result<Member, BuildError>>;

    /// Returns whether the state machine has a `tend` of its own.
    fn tends(&self) -> bool;

    /// The reason why a [replica](Self::replica) could not save its state. `None` if it only waits
    /// for older members.
    fn state_fault(&self, machine: &AnyMachine) -> Option<String>;

    /// The text of a command, if its bytes tell it.
    fn command(&self, bytes: &[u8]) -> Option<String>;

    /// Returns whether the state machine uses its volume.
    fn has_files(&self) -> bool;

    /// A state machine and a model that have applied nothing.
    fn fresh(&self) -> Box<dyn Judge + '_>;
}

/// A broken rule, with its name if it has one.
type Breach = (Option<String>, Broken);

/// A state machine with the user's model, checks, invariants and marks.
pub trait Judge {
    fn machine(&self) -> &AnyMachine;

    /// Carries out a command at its entry, or else a query, and adds the marks that it reaches.
    /// Returns the answer.
    fn step(
        &mut self,
        entry: Option<Applying>,
        bytes: &[u8],
        text: &str,
        marks: &mut BTreeSet<String>,
    ) -> (String, Option<Breach>);
}

/// The place that a state machine is told on bare nodes. Their judge does not know the terms of
/// entries, so all have the first one.
pub(super) const fn place(index: LogIndex) -> Applying {
    Applying::new(index, Term(1))
}

fn parse<M: Testable>(command: &str) -> Result<M::Command, String> {
    value::parse(command)
}

impl<M: Testable> Code for Rules<M> {
    fn commands(&self) -> &dyn Drawn {
        &self.commands
    }

    fn marks(&self) -> Vec<&str> {
        self.marks.iter().map(|(name, _)| name.as_str()).collect()
    }

    fn state(&self, machine: &AnyMachine) -> Option<String> {
        Some(self.state?(M::state(machine.downcast_ref()?)?))
    }

    fn encode(&self, command: &str) -> Result<(Bytes, bool), String> {
        let bytes = M::encode(parse::<M>(command)?).map_err(|why| why.to_string())?;
        let spare = lock(&self.empty).pop();
        let empty = spare.map_or_else(|| (self.open)(Volume::new()).map(AnyMachine::new), Ok)?;
        let is_query = M::decode(StateMachine::query(&empty, &bytes)).is_ok();
        lock(&self.empty).push(empty);
        Ok((bytes, is_query))
    }

    fn decode(&self, answer: Bytes, is_query: bool) -> String {
        M::decode(answer).map_or_else(
            |why| if is_query { NO_ANSWER.to_owned() } else { why },
            |answer| value::text(&answer),
        )
    }

    fn replica(&self, volume: Volume) -> AnyMachine {
        AnyMachine::new(self.opened(volume))
    }

    fn start<'a>(
        &self,
        start: Start<'a>,
        volume: Volume,
        wrap: Wrap,
    ) -> Task<'a, Result<Member, BuildError>> {
        let builder = Raft::<M>::builder_with("", &self.name, self.opened(volume))
            .at_new_address(bootstraps_at_once(&start));
        Box::pin(start.of(builder.wrap(wrap)))
    }

    fn state_fault(&self, machine: &AnyMachine) -> Option<String> {
        match machine.downcast_ref().and_then(M::surveyed) {
            Some(typed) => typed.board().state_fault(),
            None => self.has_files.then(|| "`save` returns no part".to_owned()),
        }
    }

    fn tends(&self) -> bool {
        // The future of the default holds no handle.
        const fn holds<R, F>(_: fn(R) -> F) -> bool {
            size_of::<F>() > 1
        }
        holds(M::tend::<Sim>)
    }

    fn command(&self, bytes: &[u8]) -> Option<String> {
        M::command(bytes).map(|command| value::text(&command))
    }

    fn has_files(&self) -> bool {
        self.has_files
    }

    fn fresh(&self) -> Box<dyn Judge + '_> {
        let checks = self.checks.iter().map(|(_, make)| make()).collect();
        Box::new(Checked {
            rules: self,
            machine: self.replica(Volume::new()),
            checks,
            model: self.model.as_ref().map(|make| make()),
        })
    }
}

struct Checked<'a, M: Testable> {
    rules: &'a Rules<M>,
    machine: AnyMachine,
    checks: Vec<Check<M>>,
    model: Option<Step<M>>,
}

impl<M: Testable> Judge for Checked<'_, M> {
    fn machine(&self) -> &AnyMachine {
        &self.machine
    }

    fn step(
        &mut self,
        entry: Option<Applying>,
        bytes: &[u8],
        text: &str,
        marks: &mut BTreeSet<String>,
    ) -> (String, Option<Breach>) {
        let answer = M::decode(match &entry {
            Some(at) => self.machine.apply_at(at, bytes),
            None => self.machine.query(bytes),
        });
        let written = answer.as_ref().map_or_else(|_| NO_ANSWER.to_owned(), value::text);
        let mut breach = entry.and_then(|_| self.broken_invariant());
        if breach.is_none()
            && (self.model.is_some() || !self.checks.is_empty() || !self.rules.marks.is_empty())
        {
            let command = M::command(bytes).or_else(|| parse::<M>(text).ok());
            let command = command.expect(
                "found a command that no client has planned, expected `Replicated::command` to \
                 read it",
            );
            breach = answer.ok().and_then(|answer| self.failed_check(&command, &answer, marks));
            breach = breach.or_else(|| self.other_answer(command, &written));
        }
        (written, breach)
    }
}

impl<M: Testable> Checked<'_, M> {
    fn broken_invariant(&self) -> Option<Breach> {
        let state = M::state(self.machine.downcast_ref()?)?;
        let (name, _) = self.rules.invariants.iter().find(|(_, holds)| !holds(state))?;
        Some((
            Some(name.clone()),
            (Property::StateMachineSafety, format!("breaks the invariant {name:?}")),
        ))
    }

    fn failed_check(
        &mut self,
        command: &M::Command,
        answer: &M::Answer,
        marks: &mut BTreeSet<String>,
    ) -> Option<Breach> {
        marks.extend(
            self.rules
                .marks
                .iter()
                .filter(|(_, is_reached)| is_reached(command, answer))
                .map(|(name, _)| name.clone()),
        );
        let mut checks = self.rules.checks.iter().zip(&mut self.checks);
        let (name, why) =
            checks.find_map(|((name, _), check)| Some((name, check(command, answer).err()?)))?;
        Some((
            Some(name.clone()),
            (Property::Linearizability, format!("fails the check {name:?}: {why}")),
        ))
    }

    fn other_answer(&mut self, command: M::Command, answer: &str) -> Option<Breach> {
        let right =
            Some(value::text(&self.model.as_mut()?(command))).filter(|right| right != answer)?;
        Some((
            None,
            (
                Property::Linearizability,
                format!("got the answer {answer}, but the model answers {right}"),
            ),
        ))
    }
}
