//! Keeps commands and snapshots out of a cluster while a member could not read them.
//!
//! The driver carries bytes. A [handle](crate::server::handle) knows their types, and tells the
//! driver what it needs through a [`Gate`].
//! Not here: how members learn each other's versions (`handle/survey`).

use std::any::Any;
use std::fmt;
use std::panic::RefUnwindSafe;

use bytes::Bytes;

use crate::server::halted::TooNew;
use crate::status::Status;

/// The verdict on a command or a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Passage {
    Open,
    /// This member cannot read it.
    Unreadable,
    /// Another member may not be able to read it.
    TooNew,
    /// The members have changed, and were not asked since.
    Undecided,
    /// The state machine has no room for it.
    NoRoom,
}

/// Slow work that must be done before a snapshot is written.
pub(in crate::server) type Check = Box<dyn FnOnce() + Send>;

/// A handle's knowledge of commands, answers and snapshots. The defaults suit a state machine of
/// bytes.
pub(in crate::server) trait Gate:
    fmt::Debug + Send + Sync + RefUnwindSafe
{
    fn for_command(&self, command: &[u8]) -> Passage;

    fn for_snapshot(&self) -> Passage {
        Passage::Open
    }

    /// Called when this member has written a snapshot.
    fn snapshot_taken(&self) {}

    /// The version that a new member needs to read this member's data, if the first one is not
    /// enough.
    fn needed_version(&self) -> Option<u32> {
        None
    }

    /// Makes the next view of the state machine one for an [export](super::exports). Returns false
    /// if it has none.
    fn prepare_export(&self, _machine: &dyn Any) -> bool {
        false
    }

    /// Returns whether the handle compares the states, in place of the node's digests.
    fn compares_states(&self) -> bool {
        false
    }

    /// Called when the members have changed, or one has connected. It may run another version now.
    fn doubt_members(&self) {}

    /// Takes the check of the snapshot that was just begun.
    fn take_check(&self) -> Option<Check> {
        None
    }

    /// The reason why the state machine has refused its last snapshot, if it has.
    fn snapshot_refusal(&self) -> Option<String> {
        None
    }

    /// An answer that says why there is no value, if answers can say that.
    fn no_answer(&self, _why: &str) -> Option<Bytes> {
        None
    }

    /// Rewrites an answer for a client that knows only the first encoding of values.
    fn for_older_client(&self, _answer: &mut Bytes) {}

    /// The data of a newer version at which the state machine has stopped, if it has.
    fn too_new(&self) -> Option<TooNew> {
        None
    }

    fn add_to(&self, _status: &mut Status) {}
}

/// A function that returns whether the state machine can read a command.
impl Gate for fn(&[u8]) -> bool {
    fn for_command(&self, command: &[u8]) -> Passage {
        if self(command) { Passage::Open } else { Passage::Unreadable }
    }
}
