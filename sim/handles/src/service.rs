//! A replicated service without the type of its state machine. Commands and answers cross this
//! border as bytes or as texts.
//!
//! Not here: the calls that carry them ([`super::calls`]). Read next: [`super::store`], the
//! built-in service.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use squall_checkers::history::Operation;
use squall_checkers::violation::Property;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::node::Node;
use squall_raft::server::handle::Replicated;
use squall_raft::server::tap::Tap;
use squall_raft::types::BootNumber;
use squall_raft::{Applying, BuildError, Builder, ClusterClient, Failure, Raft, Raw};

use super::calls::{Cluster, Ledger, Spy};
use super::host::Sim;
use super::process::{Config, Program};
use crate::disk::Volume;
use crate::plan;
use crate::run::account::Account;
use crate::system::{Turn, WrongAnswer};
use crate::world::WorldEvent;

/// A future of one process.
pub type Task<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The handle of a member. [`Raft::retyped`] gives it the types of its service back.
pub type Member = Raft<Raw<AnyMachine>, Sim>;

/// A state machine in all its versions, with its clients.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
pub trait Service: Send + Sync {
    /// Starts a member of the version that its launch names.
    fn start<'a>(&'a self, start: Start<'a>) -> Task<'a, Result<Member, BuildError>>;

    /// Returns whether this is the built-in service. Its commands are unique, and its clients make
    /// every public call.
    fn is_built_in(&self) -> bool {
        false
    }

    /// Returns whether its state machine keeps files on a volume.
    fn has_files(&self) -> bool {
        false
    }

    /// Opens that state machine as an operator's tool does, if its files replace snapshots.
    fn database(&self, volume: Volume) -> Option<AnyMachine> {
        None
    }

    /// The service of one run, if it keeps anything during a run.
    fn for_run(&self, plan: &plan::Plan) -> Option<Arc<dyn Service>> {
        None
    }

    /// Its own tasks at a member that serves.
    fn in_background(&self, member: Member) -> Task<'_, ()> {
        Box::pin(async {})
    }

    /// Lets the tasks of a process work until they wait.
    fn step(&self, work: &mut dyn FnMut()) {
        work();
    }

    /// Sees a member's node after each input.
    fn settled(&self, env: &Sim, node: &Node<AnyMachine>) {}

    /// The state that it has seen there last, for the view of a process.
    fn shown_state(&self, env: &Sim) -> Option<String> {
        None
    }

    /// Sees the reports and the faults of all machines, also with the checks off.
    fn event(&self, event: &WorldEvent<'_, Program>) {}

    /// Judges each [`Work::Own`] so far in one cluster.
    fn judge_own(&self, ledger: &Ledger) -> Result<(), WrongAnswer> {
        Ok(())
    }

    /// Own work that must end and has not, in a sentence.
    fn unfinished(&self) -> Option<String> {
        None
    }

    /// Adds the premises of own work to the account of a run.
    fn account(&self, _: &mut Account) {}

    /// The memory of a new client.
    fn script(&self) -> Box<dyn Script>;

    /// Carries out a [`Work::Own`].
    fn own<'a>(
        &'a self,
        text: &'a str,
        via: Via,
        cluster: Cluster,
    ) -> Task<'a, Result<String, Failure>> {
        unreachable!("only a script with work of its own leads here")
    }

    /// The text of an answer. Equal answers have equal texts.
    fn answer_text(&self, answer: Bytes, is_query: bool) -> String;

    /// The text of a member's state, if it has one. Equal states have equal texts.
    fn state_text(&self, machine: &AnyMachine) -> Option<String>;

    /// A copy of the newest version that has applied nothing.
    fn reference(&self) -> Box<dyn Reference + '_>;

    /// Commands and answers as a file, if there is a format for them. The witness is their order in
    /// the log.
    fn history_text(&self, history: Vec<(Operation<Bytes, Bytes>, Option<u64>)>) -> Option<String> {
        None
    }
}

/// The parts of a start that its process supplies.
pub struct Start<'a> {
    pub config: &'a Config,
    pub env: Sim,
    pub boot: BootNumber,
    pub tap: Box<dyn Tap<AnyMachine>>,
}

impl Start<'_> {
    /// Gives a new builder the settings of the launch, and starts it.
    pub async fn of<M: Replicated>(self, builder: Builder<M>) -> Result<Member, BuildError> {
        let env = self.env.clone();
        let builder = self.config.configure(builder).wrap(|machine| Spy::around(machine, env));
        builder.start_erased_in(self.env, self.boot, self.tap).await.map(Raft::retyped)
    }
}

/// The object on which a call is made.
#[derive(Clone)]
pub enum Via {
    Member(Member),
    Outside(ClusterClient<Sim>),
}

/// Turns the planned operations of one client into work.
pub trait Script {
    /// The work of an operation, and its text. A program of this version sends it; the old one
    /// is 1.
    fn work(&mut self, turn: Turn<'_>, operation: &plan::Operation, version: u32)
    -> (Work, String);

    /// Records the answer to a command or a query. `key` is that of its operation.
    fn heard(&mut self, key: u64, work: (&Bytes, &str), answer: (&Bytes, &str));
}

/// The content of an operation.
#[derive(Debug)]
pub enum Work {
    Command(Bytes),
    Query(Bytes),
    /// The service carries it out, and judges it.
    Own {
        is_outside: bool,
    },
}

/// A copy of the state machine that meets no faults. It follows a cluster's log, and knows the
/// right answers.
pub trait Reference {
    /// Carries out the next command, and returns the text of the right answer. The version is that
    /// of its bytes.
    fn apply(&mut self, at: &Applying, command: &[u8]) -> Result<String, Broken>;

    /// The text of the right answer to a query. It may be asked at several states for one read.
    fn query(&mut self, query: &[u8]) -> String;

    /// Returns whether an answer is that of an old member which cannot read the query.
    fn is_too_new(&self, _query: &[u8], _answer: &str) -> bool {
        false
    }

    /// Records that a client has read the present state.
    fn read(&mut self, _query: &[u8]) -> Result<(), Broken> {
        Ok(())
    }

    /// As [`Service::state_text`]. Only the built-in service is asked.
    fn state_text(&self) -> Option<String> {
        None
    }

    /// The text of a command that no client has planned.
    fn command_text(&self, command: &[u8]) -> String;
}

/// A rule of the service that a command breaks. The text completes the sentence "this command ...".
pub type Broken = (Property, String);

/// Returns whether a call has failed for lack of a working leader, and not because of its
/// arguments.
pub const fn is_of_outage(failure: &Failure) -> bool {
    matches!(failure, Failure::OutOfTime(_) | Failure::Unknown(_) | Failure::NoMember(_))
}
