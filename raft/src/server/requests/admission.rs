//! Refuses or delays a request that a member could not read, or for which the state machine has no
//! room.
//!
//! Not here: the knowledge of types that this needs ([`crate::server::shared_node::gate`]).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;

use tokio::sync::mpsc;

use super::status::NO_SESSION;
use crate::applier::StateMachine;
use crate::applier::command::Command;
use crate::core::Core;
use crate::message::Body;
use crate::node::request::{Refused, Reply, Request};
use crate::process::{DiskOp, OpId};
use crate::server::env::Env;
use crate::server::queues::answers::{Answer, ReplyTo};
use crate::server::queues::waiting::Asked;
use crate::server::shared_node::gate::{Check, Passage};
use crate::server::shared_node::{SharedNode, space};

/// A request that is too new waits this long, because the last member may have been upgraded a
/// moment ago. Clients wait longer.
const HOLD_NS: u64 = 300_000_000;

/// The time between two looks meanwhile.
const LOOK_NS: u64 = 20_000_000;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Returns a request that may go to the node. Any other one is refused, or held back for a
    /// moment.
    pub(super) fn pass_gate(&self, request: Request, reply_to: ReplyTo) -> Option<Asked> {
        if self.profile.awaits_epoch.load(Ordering::Acquire)
            && matches!(reply_to, ReplyTo::Session(..))
        {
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
        if matches!(passage, Passage::Unreadable | Passage::NoRoom)
            || matches!(refused, Refused::NotLeader { .. })
        {
            reply_to.send(Answer::Reply(Reply::Refused(refused), None));
            return None;
        }

        let (this, until) =
            (self.this.upgrade()?, self.env.now().plus_ns(self.profile.scale.ns(HOLD_NS)));
        self.env.spawn(async move {
            loop {
                this.env.sleep_until(this.env.now().plus_ns(LOOK_NS)).await;
                match this.passage(&request) {
                    Passage::Open => return this.request(request, reply_to),
                    _ if this.env.now() < until => {}
                    passage => {
                        return reply_to.send(Answer::Reply(
                            Reply::Refused(this.refusal(&request, passage)),
                            None,
                        ));
                    }
                }
            }
        });
        None
    }

    /// Returns whether a peer's message may go to the node. A forwarded command passes the gate as
    /// a client's does.
    pub(in crate::server) fn lets_pass(&self, body: &Body) -> bool {
        if let Some(fits) = self.profile.space.as_deref().and_then(|space| space::fits(space, body))
        {
            self.profile.lacks_room.store(!fits, Ordering::Relaxed);
            if !fits {
                // Nothing is stored of an append after a gap. Only its rejection tells the leader
                // to send a snapshot, which may fit.
                let last = || self.look(|node| node.core().map(|core| core.log().last().index));
                return matches!(
                    body, Body::Append { prev, .. } if last().is_some_and(|last| last < prev.index)
                );
            }
        }

        let (Body::Forward { command }, Some(gate)) = (body, &self.profile.gate) else {
            return true;
        };
        match Command::decode(command) {
            Some(Command::Session { session, command, .. }) => {
                session == NO_SESSION || gate.for_command(command) == Passage::Open
            }
            _ => true,
        }
    }

    fn passage(&self, request: &Request) -> Passage {
        match (&self.profile.gate, request) {
            (_, Request::Command { command, .. })
                if self.profile.space.as_ref().is_some_and(|it| !it.may_propose(command)) =>
            {
                Passage::NoRoom
            }
            (Some(gate), Request::Command { session, command, .. }) if *session != NO_SESSION => {
                gate.for_command(command)
            }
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

    /// Holds back an operation of a snapshot until its check or its step has run on another thread.
    /// To the node, the disk is slow.
    pub(in crate::server) fn queue_after(
        &self,
        check: Check,
        queue: mpsc::Sender<(OpId, DiskOp)>,
        first: (OpId, DiskOp),
    ) {
        self.env.work_apart(move || {
            // The state machine refuses the snapshot if its check has not ended well.
            drop(catch_unwind(AssertUnwindSafe(check)));
            // The queue has room for each operation in flight. It is closed after a shutdown.
            drop(queue.try_send(first));
        });
    }
}
