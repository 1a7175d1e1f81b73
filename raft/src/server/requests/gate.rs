//! Keeps commands and snapshots out of a cluster while a member could not read them.
//!
//! The driver carries bytes. A [handle](crate::server::handle) knows their types, and tells the driver what it needs through a [`Gate`].
//! Not here: how members learn each other's versions (`handle/survey`).

use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, RefUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::answers::{Answer, ReplyTo};
use super::space;
use super::status::NO_SESSION;
use super::waiting::Asked;
use crate::applier::StateMachine;
use crate::applier::command::Command;
use crate::core::Core;
use crate::message::Body;
use crate::node::request::{Refused, Reply, Request};
use crate::process::{DiskOp, OpId};
use crate::server::env::Env;
use crate::server::shared_node::SharedNode;
use crate::server::shared_node::halted::TooNew;
use crate::status::Status;

/// A request that is too new waits so long, because the last member may have been upgraded a moment ago. Clients wait longer.
const HOLD_NS: u64 = 300_000_000;

/// The time between two looks meanwhile.
const LOOK_NS: u64 = 20_000_000;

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

/// A handle's knowledge of commands, answers and snapshots. The defaults suit a state machine of bytes.
pub(in crate::server) trait Gate: fmt::Debug + Send + Sync + RefUnwindSafe {
    fn for_command(&self, command: &[u8]) -> Passage;

    fn for_snapshot(&self) -> Passage {
        Passage::Open
    }

    /// Called when this member has written a snapshot.
    fn snapshot_taken(&self) {}

    /// The version that a new member needs to read this member's data, if the first one is not enough.
    fn needed_version(&self) -> Option<u32> {
        None
    }

    /// Makes the next view of the state machine one for an [export](super::exports). Returns false if it has none.
    fn prepare_export(&self, _machine: &dyn Any) -> bool {
        false
    }

    /// Returns whether the handle compares the states, in the place of the node's digests.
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

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Returns a request that may go to the node. Any other one is refused, or held back for a moment.
    pub(super) fn pass_gate(&self, request: Request, reply_to: ReplyTo) -> Option<Asked> {
        if self.profile.awaits_epoch.load(Ordering::Acquire) && matches!(reply_to, ReplyTo::Session(..)) {
            reply_to.send(Answer::Reply(Reply::Refused(Refused::NotReady), None));
            return None;
        }
        if let Request::Change(change) = request {
            return self.check_newcomers(change, reply_to);
        }
        let passage = self.passage(&request);
        if passage == Passage::Open {
            return Some((request, reply_to));
        }
        let refused = self.refusal(&request, passage);
        if matches!(passage, Passage::Unreadable | Passage::NoRoom) || matches!(refused, Refused::NotLeader { .. }) {
            reply_to.send(Answer::Reply(Reply::Refused(refused), None));
            return None;
        }
        let (this, until) = (self.this.upgrade()?, self.env.now().plus_ns(self.profile.scale.ns(HOLD_NS)));
        self.env.spawn(async move {
            loop {
                this.env.sleep_until(this.env.now().plus_ns(LOOK_NS)).await;
                match this.passage(&request) {
                    Passage::Open => return this.request(request, reply_to),
                    _ if this.env.now() < until => {}
                    passage => return reply_to.send(Answer::Reply(Reply::Refused(this.refusal(&request, passage)), None)),
                }
            }
        });
        None
    }

    /// Returns whether a peer's message may go to the node. A forwarded command passes the gate as a client's does.
    pub(in crate::server) fn lets_pass(&self, body: &Body) -> bool {
        if let Some(fits) = self.profile.space.as_deref().and_then(|space| space::fits(space, body)) {
            self.profile.lacks_room.store(!fits, Ordering::Relaxed);
            if !fits {
                // Nothing is stored of an append after a gap. Only its rejection tells the leader to send a snapshot, which may fit.
                let last = || self.look(|node| node.core().map(|core| core.log().last().index));
                return matches!(body, Body::Append { prev, .. } if last().is_some_and(|last| last < prev.index));
            }
        }
        let (Body::Forward { command }, Some(gate)) = (body, &self.profile.gate) else { return true };
        match Command::decode(command) {
            Some(Command::Session { session, command, .. }) => {
                session == NO_SESSION || gate.for_command(command) == Passage::Open
            }
            _ => true,
        }
    }

    fn passage(&self, request: &Request) -> Passage {
        match (&self.profile.gate, request) {
            (_, Request::Command { command, .. }) if self.profile.space.as_ref().is_some_and(|it| !it.may_propose(command)) => {
                Passage::NoRoom
            }
            (Some(gate), Request::Command { session, command, .. }) if *session != NO_SESSION => gate.for_command(command),
            (Some(gate), Request::Snapshot) => gate.for_snapshot(),
            _ => Passage::Open,
        }
    }

    fn refusal(&self, request: &Request, passage: Passage) -> Refused {
        match self.look(|node| node.core().and_then(Core::leader)) {
            _ if matches!(request, Request::Snapshot) => Refused::NoSnapshot,
            // The leader may run another version, so only its word is final.
            leader if leader != Some(self.me) => Refused::NotLeader { leader },
            _ if passage == Passage::Undecided => Refused::Busy,
            _ if passage == Passage::NoRoom => Refused::NoRoom,
            _ => Refused::Unreadable,
        }
    }

    /// Holds back an operation of a snapshot until its check or its step has run on another thread. To the node, the disk is slow.
    pub(in crate::server) fn queue_after(&self, check: Check, queue: mpsc::Sender<(OpId, DiskOp)>, first: (OpId, DiskOp)) {
        self.env.work_apart(move || {
            // The state machine refuses the snapshot if its check has not ended well.
            drop(catch_unwind(AssertUnwindSafe(check)));
            // The queue has room for each operation under way. It is closed after a shutdown.
            drop(queue.try_send(first));
        });
    }
}
