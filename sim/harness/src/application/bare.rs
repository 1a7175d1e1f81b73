//! A user's state machine on bare nodes. They serve older records, and the scenarios that handles
//! cannot run ([`super::nodes`]).

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_checkers::history::Outcome;
use squall_checkers::violation::{Property, Violation};
use squall_raft::LogIndex;
use squall_raft::applier::erased::AnyMachine;

use super::database::Database;
use super::replica::{Place, Replica};
use super::reuse::Memory;
use super::trial::{Copy, Trial};
use super::typed::{Code, NO_ANSWER, place};
use super::{Value, lock, operations};
use crate::disk::Volume;
use crate::handle::calls::Spec;
use crate::plan::Operation;
use crate::run::clients::log_order::{LogJudge, Placed, Wrong};
use crate::run::subject::{Ask, Subject};
use crate::systems::engine::words::OwnWords;

#[derive(Clone)]
pub(super) struct Bare {
    trial: Arc<Trial>,
    place: Place,
    memory: Arc<Mutex<Memory>>,
}

impl Bare {
    pub fn new(trial: &Arc<Trial>) -> Self {
        Self {
            trial: Arc::clone(trial),
            place: Place::Bare(Arc::default()),
            memory: Arc::default(),
        }
    }
}

impl Subject for Bare {
    type Machine = Replica;
    type Model = Spec;

    fn for_one_run(&self) -> Self {
        Self::new(&self.trial)
    }

    fn machine(&self) -> Replica {
        let (code, volume) = (Arc::clone(self.trial.code()), Volume::new());
        let inner = if code.has_files() {
            AnyMachine::new(Database::on(code, volume))
        } else {
            code.replica(volume)
        };
        Replica { inner, trial: Arc::clone(&self.trial), place: self.place.clone(), refused_ppm: 0 }
    }

    fn after_crash(&self, database: &Replica) -> Option<Replica> {
        database.inner.downcast_ref::<Database>()?.after_crash().map(|inner| database.beside(inner))
    }

    fn refusing_snapshots(&self, machine: Replica, refused_ppm: u64) -> Replica {
        Replica { refused_ppm, ..machine }
    }

    fn model(&self) -> Spec {
        Spec
    }

    fn ask(&self, operation: &Operation, _: Option<&Bytes>) -> Ask<(String, bool)> {
        let is_command = |command: &str| self.trial.code().commands().is_command(command);
        let command = lock(&self.memory).resolve(0, operations::command(operation), &is_command);
        let (bytes, is_query) = self.trial.encode(&command, false);
        Ask { input: (command, is_query), bytes, is_query }
    }

    fn answer(&self, (command, is_query): &(String, bool), bytes: &Bytes) -> Option<String> {
        let answer = self.trial.answer_text(bytes.clone(), *is_query);
        if let (Ok(command), Ok(answer)) = (Value::parse(command), Value::parse(&answer)) {
            lock(&self.memory).note(0, &command, &answer);
        }
        Some(answer)
    }

    fn seen(&self, _: &(String, bool), _: &String) -> Option<Option<Bytes>> {
        None
    }

    fn log_judge(&self) -> Option<&dyn LogJudge<Spec>> {
        Some(self)
    }
}

impl LogJudge<Spec> for Bare {
    fn judge(&self, log: &[Placed<'_, Spec>]) -> Result<(), Wrong> {
        let mut copy = Copy::new(&self.trial);
        for (at, Placed { index, is_read, operation }) in log.iter().enumerate() {
            let (command, entry) =
                (&operation.input.0, (!is_read).then_some(place(LogIndex(*index))));
            let confirm = |right| match &operation.outcome {
                Outcome::Ok(answer) if *answer != right => Err((
                    Property::Linearizability,
                    format!("got the answer {answer}, but a copy without faults answers {right}"),
                )),
                _ => Ok(()),
            };

            copy.step(entry, &self.trial.encode(command, false).0).and_then(confirm).map_err(
                |(property, what)| {
                    let (client, place) = (operation.client, if *is_read { "after" } else { "at" });
                    (
                        at,
                        Violation::new(
                            property,
                            format!("`{command}` of client {client} {place} entry {index} {what}"),
                        ),
                    )
                },
            )?;
        }
        Ok(())
    }
}

/// The texts of one version of the user's code.
pub(super) struct Words(pub Arc<dyn Code>);

impl OwnWords for Words {
    fn command(&self, bytes: &[u8]) -> Option<String> {
        self.0.command(bytes)
    }

    fn answer(&self, bytes: &Bytes) -> Option<String> {
        (!bytes.is_empty())
            .then(|| self.0.decode(bytes.clone(), true))
            .filter(|text| text != NO_ANSWER)
    }

    fn state(&self, machine: &AnyMachine) -> Option<String> {
        self.0.state(machine)
    }
}
