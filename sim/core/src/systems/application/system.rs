//! A user's typed state machine as a system under test.
//!
//! Not here: the user's types ([`super::typed`]), and the choice of commands ([`super::operations`]).

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use squall_checkers::history::Outcome;
use squall_checkers::model::Model;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::erased::AnyMachine;

use super::database::Database;
use super::operations::{self, Operations};
use super::replica::Replica;
use super::typed::Code;
use crate::disk::Volume;
use crate::extras::ScenarioExtras;
use crate::plan::{Client, Operation, Plan};
use crate::run::clients::log_order::{LogJudge, Placed, Wrong};
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::run::subject::{Ask, Subject};
use crate::runner::crashpoints::{Part, Walk};
use crate::runner::probes::{Followed, Follower};
use crate::runner::single::{How, Ran};
use crate::runner::system::AnySystem;
use crate::runner::system::Named;
use crate::scenario::{Invalid, Path, ScenarioError, Source};
use crate::systems::guard::Guard;

/// The user's code as a system. An error says why its operations cannot be drawn.
pub fn system(name: &str, code: Arc<dyn Code>) -> Result<Box<dyn AnySystem>, String> {
    Ok(Box::new(OwnSystem { name: name.to_owned(), operations: Operations::of(&*code)?, code }))
}

struct OwnSystem {
    name: String,
    code: Arc<dyn Code>,
    operations: Operations,
}

impl OwnSystem {
    /// A subject for the runs of one seed.
    pub fn subject(&self) -> OwnSubject {
        OwnSubject { code: Arc::clone(&self.code), guard: Guard::new(&self.name) }
    }
}

impl AnySystem for OwnSystem {
    fn split(&self, source: &Source, is_bundled: bool) -> Result<(String, ScenarioExtras), ScenarioError> {
        operations::split(source, is_bundled, Some(&self.operations), &self.code.marks())
    }

    fn plan(&self, named: &Named, extras: &ScenarioExtras, seed: u64) -> Plan {
        let mut plan = Plan::draw(&named.name, &named.scenario, seed);
        // That client does not tell the session of a command, so a command without an answer could not be found in the log.
        plan.engine.cluster_clients = false;
        plan.engine.database = self.code.has_files();
        if named.scenario.script().is_none() {
            self.operations.fill(&mut plan, &extras.weights, &*self.code, &Guard::new(&self.name));
        }
        plan
    }

    fn admit(&self, clients: &[Client], path: &Path) -> Result<(), Invalid> {
        operations::admit(clients, path, &*self.code, &self.name)
    }

    fn judge(&self, plan: Arc<Plan>, how: How, _: &dyn Fn(&Ran)) -> Result<Ran, SettingsError> {
        let subject = self.subject();
        let mut ran = Arc::clone(&subject.guard).judge(plan, subject, how)?;
        // The engine does not have this failure with a sound state machine. The user's invariants are judged with the history.
        let differs =
            ran.cause.as_ref().is_some_and(|cause| cause.property == Property::StateMachineSafety && !cause.is_in_history());
        if let Some(failure) = ran.judged.failure.as_mut().filter(|_| differs) {
            let cause = "replicas differ if a snapshot loses a part of the state, as with `#[serde(skip)]`";
            failure.message = format!("{}; look at {}: {cause}", failure.message, self.name);
        }
        Ok(ran)
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        self.subject().follow(plan, how, steering, follower)
    }

    fn walk(&self, plan: &Arc<Plan>, how: How, part: Part, told: &mut dyn FnMut(u64, &Walk)) -> Result<Walk, SettingsError> {
        self.subject().walk(plan, how, part, told)
    }
}

/// The user's state machine, as a run needs it.
#[derive(Clone)]
pub(super) struct OwnSubject {
    code: Arc<dyn Code>,
    guard: Arc<Guard>,
}

impl Subject for OwnSubject {
    type Machine = Replica;
    type Model = Texts;

    fn machine(&self) -> Replica {
        let (code, volume) = (Arc::clone(&self.code), Volume::new());
        let inner = if code.has_files() { AnyMachine::new(Database::on(code, volume)) } else { code.replica(volume) };
        Replica { inner, guard: Arc::clone(&self.guard), refused_ppm: 0 }
    }

    fn after_crash(&self, database: &Replica) -> Option<Replica> {
        database.inner.downcast_ref::<Database>()?.after_crash().map(|inner| database.beside(inner))
    }

    fn refusing_snapshots(&self, machine: Replica, refused_ppm: u64) -> Replica {
        Replica { refused_ppm, ..machine }
    }

    fn model(&self) -> Texts {
        Texts
    }

    fn ask(&self, operation: &Operation, _: Option<&Bytes>) -> Ask<(String, bool)> {
        let command = operations::command(operation);
        let encode = || self.code.encode(command).unwrap_or_else(|why| panic!("{command} cannot be read back from RON: {why}"));
        let (bytes, is_query) = self.guard.call("while a command is encoded and tried as a query", encode);
        Ask { input: (command.to_owned(), is_query), bytes, is_query }
    }

    fn answer(&self, (_, is_query): &(String, bool), bytes: &Bytes) -> Option<String> {
        Some(self.guard.call("while an answer is decoded", || self.code.decode(bytes.clone(), *is_query)))
    }

    fn seen(&self, _: &(String, bool), _: &String) -> Option<Option<Bytes>> {
        None
    }

    fn log_judge(&self) -> Option<&dyn LogJudge<Texts>> {
        Some(self)
    }
}

impl LogJudge<Texts> for OwnSubject {
    fn judge(&self, log: &[Placed<'_, Texts>]) -> Result<(), Wrong> {
        const WHAT: &str = "in its model, a check, an invariant or a mark";
        let mut reference = self.guard.call(WHAT, || self.code.fresh());
        let marks = &mut *self.guard.marks();
        for (at, Placed { index, is_read, operation }) in log.iter().enumerate() {
            let (command, entry) = (&operation.input.0, (!is_read).then_some(*index));
            let answer = if let Outcome::Ok(answer) = &operation.outcome { Some(answer.as_str()) } else { None };
            self.guard.call(WHAT, || reference.step(entry, command, answer, marks)).map_err(|(property, what)| {
                let place = if *is_read { "after entry" } else { "at entry" };
                let message =
                    format!("in {}, `{command}` of client {} {place} {index} {what}", self.guard.name, operation.client);
                (at, Violation::new(property, message))
            })?;
        }
        Ok(())
    }
}

/// Describes commands and answers, which are RON texts. It judges nothing, because the order of the log makes a search needless.
/// It is a [`Model`] because the released [`Subject`], [`LogJudge`] and `ClientContext` take the types of a history from one.
#[derive(Clone, Copy)]
pub(super) struct Texts;

impl Model for Texts {
    type Key = ();
    /// A command, and whether it is a query.
    type Input = (String, bool);
    type Output = String;
    type State = ();
    type Horizon = ();

    fn partition_key<'a>(&self, _: &'a Self::Input) -> Cow<'a, ()> {
        Cow::Owned(())
    }

    fn init(&self) {}

    fn step(&self, (): &(), _: &Self::Input, _: Option<&String>) -> Option<()> {
        unreachable!("a subject with a judge of the log is never searched")
    }

    fn describe(&self, (command, _): &Self::Input, answer: Option<&String>) -> String {
        answer.map_or_else(|| format!("`{command}`"), |answer| format!("`{command}` -> {answer}"))
    }

    fn describe_state(&self, (): &()) -> String {
        String::new()
    }

    fn describe_key(&self, (): &()) -> String {
        String::new()
    }
}
