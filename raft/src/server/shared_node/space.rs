//! Keeps commands and snapshots away from a member whose state machine has no room for them.

use std::any::Any;
use std::fmt;
use std::panic::RefUnwindSafe;

use bytes::Bytes;

use crate::applier::command::Command;
use crate::config::Config;
use crate::entry::Payload;
use crate::message::Body;
use crate::server::env::DiskUsage;

/// The room that a state machine has on its disk. The driver asks while commands are applied, so no
/// answer may wait for them.
pub trait Space: fmt::Debug + Send + Sync + RefUnwindSafe {
    /// Returns whether a leader may propose this command. Otherwise its client gets
    /// [`Refused::NoRoom`](crate::node::request::Refused::NoRoom).
    fn may_propose(&self, command: &[u8]) -> bool;

    /// Returns whether a follower may take this command into its log. Otherwise it lags, and the
    /// leader keeps trying. Nothing after the command is committed while a majority refuses it, so
    /// the leader should stop first.
    fn may_store(&self, command: &[u8]) -> bool;

    /// The same for a leader's snapshot of this length.
    fn may_receive(&self, snapshot_bytes: u64) -> bool;

    /// Fits the settings of a [`Machine`](crate::Machine) to its volume at a start, if the
    /// environment reports its usage.
    fn fit(&self, _disk: &DiskUsage, _config: &mut Config) {}

    /// Answers a query that is not a command of a [`Machine`](crate::Machine). So members can ask
    /// each other about their room.
    fn query(&self, _query: &[u8]) -> Option<Bytes> {
        None
    }

    /// The value that [`Raft::space`](crate::Raft::space) returns.
    fn as_any(&self) -> Option<&dyn Any> {
        None
    }
}

/// Returns whether there is room for the content of a peer's message; `None` if it needs none.
pub(in crate::server) fn fits(space: &dyn Space, body: &Body) -> Option<bool> {
    Some(match body {
        Body::Append { entries, .. } if !entries.is_empty() => {
            entries.iter().all(|entry| match &entry.payload {
                Payload::Command(bytes) => {
                    of_user(bytes).is_none_or(|command| space.may_store(command))
                }
                Payload::Noop | Payload::Configuration(_) => true,
            })
        }
        Body::Forward { command } => {
            of_user(command).is_none_or(|command| space.may_propose(command))
        }
        Body::Snapshot { part } => part.offset > 0 || space.may_receive(part.file_bytes),
        _ => return None,
    })
}

fn of_user(entry: &[u8]) -> Option<&[u8]> {
    if let Command::Session { command, .. } = Command::decode(entry)? {
        Some(command)
    } else {
        None
    }
}
