//! The system under test: a state machine, the requests of its clients, and the model that judges
//! it.
//!
//! [`KvSubject`] is the bundled one. To test another state machine, implement [`Subject`]: it maps
//! planned operations to commands and queries, and its model defines the correct answers. Read
//! next: [`crate::run::clients`].

use bytes::Bytes;
use squall_checkers::format::jsonl;
use squall_checkers::history::History;
use squall_checkers::model::Model;
use squall_checkers::model::kv::{Input, Kv as KvModel, Output};
use squall_raft::applier::StateMachine;
use squall_raft::applier::kv::{Answer, Kv, Operation as KvOperation};

use super::log_order::LogJudge;
use crate::plan::{Op, Operation};
use crate::run::clients::kv;

/// A state machine under test.
pub trait Subject: Clone + Send + 'static {
    /// The replicated state machine.
    type Machine: StateMachine + Send + 'static;
    /// The model that judges the clients' history.
    type Model: Model + Clone;

    /// The state machine before the first command.
    fn machine(&self) -> Self::Machine;

    /// A copy that shares no state with other runs.
    #[doc(hidden)]
    #[must_use]
    fn for_one_run(&self) -> Self {
        self.clone()
    }

    /// An empty state machine that [persists](StateMachine::persist) its state, for runs with the
    /// setting `database`. The default is [`Self::machine`].
    fn database(&self) -> Self::Machine {
        self.machine()
    }

    /// The same for runs that also have the fault `LightSnapshots`. The default is
    /// [`Self::database`].
    fn light_database(&self) -> Self::Machine {
        self.database()
    }

    /// The database that a restart would open if its node crashed now. `None` if this one has never
    /// persisted its state: the node then finds the database from which it started.
    fn after_crash(&self, database: &Self::Machine) -> Option<Self::Machine> {
        let _ = database;
        None
    }

    /// The same state machine, for runs with the setting `refused_snapshots_ppm`. In this many of a
    /// million states it refuses a later [part](StateMachine::save) of a snapshot. If that is all
    /// of them, it has no snapshots. The default refuses nothing.
    fn refusing_snapshots(&self, machine: Self::Machine, ppm: u64) -> Self::Machine {
        let _ = ppm;
        machine
    }

    /// The model.
    fn model(&self) -> Self::Model;

    /// Turns a planned operation into a request. `seen` is the value that this client last read or
    /// wrote at that key.
    fn ask(
        &self,
        operation: &Operation,
        seen: Option<&Bytes>,
    ) -> Ask<<Self::Model as Model>::Input>;

    /// Returns whether the state machine also answers a query that comes as a command. The default
    /// is false.
    fn applies_queries(&self) -> bool {
        false
    }

    /// Decodes an answer. `None` if this input cannot get such an answer.
    fn answer(
        &self,
        input: &<Self::Model as Model>::Input,
        bytes: &Bytes,
    ) -> Option<<Self::Model as Model>::Output>;

    /// The value that the client has now seen at the key. `None` if this answer does not tell.
    fn seen(
        &self,
        input: &<Self::Model as Model>::Input,
        output: &<Self::Model as Model>::Output,
    ) -> Option<Option<Bytes>>;

    /// The clients' history as text, with the order of the operations in the log. `None` if there
    /// is no format for it.
    ///
    /// For a model with a [`Spelling`](squall_checkers::format::spelling::Spelling),
    /// [`jsonl::write`] does this.
    fn write_history(&self, history: &HistoryOf<Self>, witness: &[Option<u64>]) -> Option<String> {
        let _ = (history, witness);
        None
    }

    /// Returns whether copies of nodes meet scripts that test the engine. The default is false.
    fn has_drills(&self) -> bool {
        false
    }

    /// A judge that follows the order of the log. It replaces the search with the model.
    #[doc(hidden)]
    fn log_judge(&self) -> Option<&dyn LogJudge<Self::Model>> {
        None
    }
}

/// The history of a subject's clients.
pub type HistoryOf<S> =
    History<<<S as Subject>::Model as Model>::Input, <<S as Subject>::Model as Model>::Output>;

/// A planned operation as a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ask<I> {
    /// The operation for the model.
    pub input: I,
    /// The operation for the state machine.
    pub bytes: Bytes,
    /// Set if the operation changes nothing, so that it needs no place in the log.
    pub is_query: bool,
}

/// The bundled key-value state machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct KvSubject;

impl Subject for KvSubject {
    type Machine = Kv;
    type Model = KvModel;

    fn machine(&self) -> Kv {
        Kv::default()
    }

    fn database(&self) -> Kv {
        Kv::database()
    }

    fn light_database(&self) -> Kv {
        Kv::database().with_light_snapshots()
    }

    fn after_crash(&self, database: &Kv) -> Option<Kv> {
        database.after_crash()
    }

    fn refusing_snapshots(&self, machine: Kv, ppm: u64) -> Kv {
        machine.refusing_snapshots(ppm)
    }

    fn model(&self) -> KvModel {
        KvModel
    }

    fn ask(&self, operation: &Operation, seen: Option<&Bytes>) -> Ask<Input> {
        let input = kv::input(operation, seen);
        let command = match input.clone() {
            Input::Get { key } => KvOperation::Get { key },
            Input::Put { key, value } => KvOperation::Put { key, value },
            Input::Append { key, value } => KvOperation::Append { key, value },
            Input::Cas { key, expected, value } => KvOperation::Cas { key, expected, value },
            Input::Delete { key } => KvOperation::Delete { key },
        };
        Ask { input, bytes: command.encode(), is_query: matches!(operation.op, Op::Get) }
    }

    fn applies_queries(&self) -> bool {
        true
    }

    fn has_drills(&self) -> bool {
        true
    }

    fn answer(&self, input: &Input, bytes: &Bytes) -> Option<Output> {
        match (input, Answer::decode(bytes)?) {
            (Input::Get { .. }, Answer::Value(value)) => Some(Output::Value(value)),
            (Input::Put { .. } | Input::Append { .. }, Answer::Done) => Some(Output::Done),
            (Input::Cas { .. } | Input::Delete { .. }, Answer::Changed(changed)) => {
                Some(Output::Changed(changed))
            }
            _ => None,
        }
    }

    fn seen(&self, input: &Input, output: &Output) -> Option<Option<Bytes>> {
        kv::seen(input, output)
    }

    fn write_history(&self, history: &HistoryOf<Self>, witness: &[Option<u64>]) -> Option<String> {
        Some(jsonl::write(&KvModel, "kv", history, witness))
    }
}
