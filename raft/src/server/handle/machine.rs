//! The traits of state machines behind a handle.
//!
//! Not here: the adapter that turns a [`Machine`] into a state machine of bytes ([`super::typed`]).

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::survey::Surveyed;
use super::{Raft, Space};
use crate::applier::{Applying, Epoch, StateMachine};
use crate::server::cluster::Failure;
use crate::server::env::Env;

/// The state that a cluster replicates, and its commands.
///
/// All members apply the same commands in the same order, and must reach the same state. So
/// [`Self::apply`] uses no clock, no randomness, and not the order of a hash map. Members compare
/// their states now and then, and their status shows a difference.
///
/// A folder and a cluster keep the name of the type as serde knows it, and refuse another one. To
/// rename the type, keep that name with `#[serde(rename = "OldName")]`, or with
/// `#[serde(expecting = "struct OldName")]` if it has a flattened field.
///
/// # Example
///
/// A command that cannot succeed is in the log nevertheless. So its failure is an answer, and never
/// a panic. Clients in other processes also need [`Self::query`] to read.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use squall_raft::{Applying, LogIndex, Machine, Term};
///
/// #[derive(Default, Serialize, Deserialize)]
/// struct Stock(u64);
///
/// #[derive(Serialize, Deserialize)]
/// enum Command {
///     Add(u64),
///     Take(u64),
/// }
///
/// impl Machine for Stock {
///     type Command = Command;
///     /// The new stock, or `None` if the command is refused.
///     type Answer = Option<u64>;
///
///     fn apply(&mut self, command: Command, _: &Applying) -> Option<u64> {
///         self.0 = match command {
///             Command::Add(count) => self.0.checked_add(count)?,
///             Command::Take(count) => self.0.checked_sub(count)?,
///         };
///         Some(self.0)
///     }
/// }
///
/// // A state machine can be tested without a cluster.
/// let (mut stock, at) = (Stock::default(), Applying::new(LogIndex(1), Term(1)));
/// assert_eq!(stock.apply(Command::Add(2), &at), Some(2));
/// assert_eq!(stock.apply(Command::Take(3), &at), None);
/// ```
#[doc(alias = "FSM")]
pub trait Machine: Default + Serialize + DeserializeOwned + Send + 'static {
    /// A change of the state.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;

    /// Raise it when a release adds a command, changes the effect of one, or changes the state.
    /// Commands of the new version are refused, and its snapshots wait, until all members run it.
    /// Versions begin at 1. A program halts at data of a higher version, during its start or after
    /// it.
    const VERSION: u32 = 1;

    /// Set it if a command takes at most about 20 µs, and never blocks. A member then applies up to
    /// 1,024 commands in the step that commits them, which saves two switches of threads. Reads and
    /// snapshots may still take long.
    ///
    /// Heartbeats and the handle's own methods wait for that step, so a slow one can cause an
    /// election. After one of 50 ms, the member logs a warning, and ignores this setting for 10 s.
    ///
    /// Members may differ in it, so it needs no new [`Self::VERSION`].
    const IS_QUICK: bool = false;

    /// Carries out a command. It may take seconds, unless [`Self::IS_QUICK`] is set. A panic halts
    /// the member. Every member applies the same command, so it usually halts all of them, and
    /// again at each restart.
    ///
    /// A restart applies old commands again, so each must keep the effect that it had in
    /// [`Applying::version`].
    fn apply(&mut self, command: Self::Command, at: &Applying) -> Self::Answer;

    /// Answers a command that changes nothing, without the log. Clients in other processes
    /// [read](crate::ClusterClient::read) through this method. The default is `None`: the command
    /// is not a query.
    fn query(&self, query: Self::Command) -> Option<Self::Answer> {
        let _ = query;
        None
    }

    /// The oldest version in which this command has its present effect. The default is
    /// [`Self::VERSION`]. Return a lower one for commands that have not changed, so that the
    /// cluster accepts them during an upgrade.
    fn version_of(command: &Self::Command) -> u32 {
        let _ = command;
        Self::VERSION
    }

    /// The state in pieces of at most about 1 MiB, which share their data with it, for example
    /// through `Arc`. A snapshot encodes them one by one while later commands are applied. The
    /// default is no pieces: commands wait while the whole state is encoded.
    fn pieces(&self) -> Vec<Self> {
        Vec::new()
    }

    /// Adds one of the [pieces](Self::pieces). A snapshot is restored by adding all of them to the
    /// default state, in their order.
    ///
    /// # Errors
    /// The reason why the piece does not fit. The member then halts. The default refuses all
    /// pieces.
    fn merge(&mut self, piece: Self) -> Result<(), String> {
        drop(piece);
        Err("`Machine::merge` is not implemented".to_owned())
    }

    /// The command by which the state learns that its cluster was restored or revived. Clients may
    /// know a later state then, so counters should jump. The first member applies it before it
    /// serves any client. If that start is interrupted, the next one does so again. The default is
    /// not a command.
    fn after_restore(epoch: &Epoch) -> Option<Self::Command> {
        let _ = epoch;
        None
    }

    /// Makes the guard of one member's volume, which refuses commands before they are proposed.
    /// [`Self::tend`] keeps it up to date through [`Raft::space`]. The entries that trail a
    /// snapshot then take at most a 32nd of the volume. The default is no guard.
    fn new_space() -> Option<Arc<dyn Space>> {
        None
    }

    /// A background task of each member, for example to send a command when a timer expires. It
    /// begins after the start and is dropped when the member ends. Its handle does not keep the
    /// member running. [`Raft::env`] has its clock. After a panic it begins again, with a growing
    /// pause, and the status names the panic.
    #[doc(alias = "background_task")]
    fn tend<E: Env>(raft: Raft<Self, E>) -> impl Future<Output = ()> + Send {
        drop(raft);
        async {}
    }
}

/// The state machines that a [`Raft`] can serve: each [`Machine`], and each [`StateMachine`] of
/// bytes as [`Raw`].
///
/// Implement it to give types to a state machine of bytes, and start that by
/// [`Raft::builder_with`].
pub trait Replicated: Sized + 'static {
    /// The argument of [`Raft::apply`].
    type Command;
    /// Its answer.
    type Answer;
    /// The value that a read looks at.
    type State;
    /// The state machine of bytes.
    type Inner: StateMachine + Send + 'static;

    /// The bytes of a command or query.
    ///
    /// # Errors
    /// The call fails with it, and nothing is sent.
    fn encode(command: Self::Command) -> Result<Bytes, Failure>;

    /// Returns whether the state machine can read a command. A leader refuses any other one.
    fn can_read(command: &[u8]) -> bool;

    /// The answer in some bytes.
    ///
    /// # Errors
    /// The reason why they hold none.
    fn decode(answer: Bytes) -> Result<Self::Answer, String>;

    /// The value that a read looks at; `None` if the state machine has failed.
    fn state(inner: &Self::Inner) -> Option<&Self::State>;

    /// The side of a [`Machine`] that members ask each other about.
    #[doc(hidden)]
    fn surveyed(_inner: &Self::Inner) -> Option<&dyn Surveyed> {
        None
    }

    /// The reason why a [`Machine`] cannot read a command that it has encoded.
    #[doc(hidden)]
    fn why_unreadable(_command: &[u8]) -> Option<String> {
        None
    }

    /// The name that a [`Machine`] with a flattened field had without it.
    #[doc(hidden)]
    #[must_use]
    fn former_name() -> Option<String> {
        None
    }

    /// Undoes [`Self::encode`], so that a simulator can show and check any command. The default
    /// cannot.
    fn command(_bytes: &[u8]) -> Option<Self::Command> {
        None
    }

    /// The room on a disk of the state machine's own. By default, nothing is refused for lack of
    /// it.
    fn space(_inner: &Self::Inner) -> Option<Arc<dyn Space>> {
        None
    }

    /// As [`Machine::tend`].
    fn tend<E: Env>(raft: Raft<Self, E>) -> impl Future<Output = ()> + Send {
        drop(raft);
        async {}
    }
}

/// A [`StateMachine`] of bytes, wrapped for a [`Raft`]. It suits a state that is too large to be
/// encoded at once, or that is in a database.
#[derive(Debug)]
pub struct Raw<S>(std::marker::PhantomData<S>);

impl<S: StateMachine + Send + 'static> Replicated for Raw<S> {
    type Command = Bytes;
    type Answer = Bytes;
    type State = S;
    type Inner = S;

    fn encode(command: Bytes) -> Result<Bytes, Failure> {
        Ok(command)
    }

    fn can_read(_: &[u8]) -> bool {
        true
    }

    fn decode(answer: Bytes) -> Result<Bytes, String> {
        Ok(answer)
    }

    fn state(inner: &S) -> Option<&S> {
        Some(inner)
    }
}
