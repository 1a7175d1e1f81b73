//! A member is who it says it is. Members remember each other, and refuse a node that has lost what
//! it had promised.
//!
//! Raft is safe only while each voter keeps its votes and entries. An emptied folder, a restored
//! backup and a cloned machine break that, and the node itself cannot tell. Others can:
//!
//! - Each folder has a random number and a history of its starts. Each start has a random *tag*,
//!   which all its messages bear.
//! - A node drops the messages of a start until it has judged a [greeting](crate::greeting) of that
//!   start.
//! - Members greet at each start, and once in each longest election timeout while they have
//!   updates. They keep each other's last greeting on their disks.
//! - A node whose folder lacks a start or more than one batch of that memory is refused. It notes
//!   that in its folder, and halts.
//! - A node that has lost only its last batch is told so, and catches up (`core/losses.rs`).
//!
//! Nobody can notice a copy if all the members that it meets have heard nothing of the real folder
//! since the copy was made. Members of older releases do not greet and bear no tag, so they are
//! heard as before.
//!
//! This file starts and halts the node. `handshake` exchanges the greetings, `verdict`, `bootstrap`
//! and `renewal` judge them, `digests` compares the state machines, and `record` and `files` keep
//! the memory.

mod bootstrap;
mod digests;
mod files;
mod handshake;
mod record;
mod renewal;
mod verdict;

use std::mem::replace;

pub(super) use self::digests::Digests;
pub(super) use self::files::Opening;
pub(super) use self::handshake::Identity;
use self::record::Record;
pub use self::record::remembered;
use super::log_time::NOBODY;
use super::{EffectSink, HaltReason, Node, NodePhase, Running};
use crate::applier::StateMachine;
use crate::core;
use crate::greeting::Objection;
use crate::membership::Change;
use crate::message::{Body, Message};
use crate::observation::Observation;
use crate::process::{DiskError, DiskReply, Effects, OpId};
use crate::store::StoreEvent;
use crate::types::{LocalTime, LogIndex, NodeId};

/// Returns whether these are the bytes of a whole identity file.
#[cfg(feature = "driver")]
pub(crate) fn is_identity_record(file: &bytes::Bytes) -> bool {
    Record::decode(file).is_some()
}

impl Objection {
    /// The reason with which a refused node halts. It names the remedy for a server without a
    /// handle.
    pub(crate) const fn reason(self) -> &'static str {
        match self {
            Objection::OtherFolder => {
                "another member knows this member with another folder, so this one would forget \
                 votes and entries; start it with its own folder, or if that is lost, send \
                 `Change::renewed` and start it with an empty folder in its new incarnation"
            }
            Objection::OlderCopy => {
                "another member has seen this member further on, so this folder is a backup or a \
                 clone, or its drive has lost writes, and it would forget votes and entries; keep \
                 the newest folder running, or if that is lost, send `Change::renewed` and start \
                 the member with an empty folder in its new incarnation"
            }
            Objection::Renewed | Objection::OtherFounding => {
                "this member was renewed, and this is its folder from before; start it with an \
                 empty folder in its new incarnation"
            }
        }
    }
}

impl<S: StateMachine> Node<S> {
    /// The members whose state machines differ from this one, each with an entry at which their
    /// digests differed. A member leaves the list when it starts again.
    #[must_use]
    pub fn differing_replicas(&self) -> &[(NodeId, LogIndex)] {
        self.running().map_or(&[], |running| running.digests.differing())
    }

    /// The present members, or the first ones while the node starts.
    #[cfg(feature = "driver")]
    pub(crate) fn members(&self) -> &crate::membership::Configuration {
        self.core().map_or(&self.config.raft.membership, core::Core::membership)
    }

    /// Notes whether a member's release greets, and greets it if so. A driver may call this for
    /// each new connection, which saves the member a round trip before it is heard.
    pub fn meet_greetings(
        &mut self,
        now: LocalTime,
        member: NodeId,
        greets: bool,
        out: &mut Effects<Self>,
    ) {
        self.lacking.note_greetings(member, greets);
        if greets {
            self.with_identity(now, out, |identity, context| identity.ask(member, context));
        }
    }

    /// Handles the completion of an operation on the identity files. False if it is another one.
    pub(super) fn identity_done(
        &mut self,
        now: LocalTime,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        out: &mut Effects<Self>,
    ) -> bool {
        match (&mut self.phase, &mut self.identity) {
            (NodePhase::Opening(opening), _) if opening.is_in_flight(op) => {
                let (config, boot, batches) = (&self.config.raft, self.boot, self.store.batches());
                let make = |found, recovered: &crate::store::Recovered| {
                    Record::of_start(found, config, boot, &recovered.log, batches)
                };
                match opening.disk_done(result, make, &mut self.store, out) {
                    Ok(false) => {}
                    Ok(true) => self.opened(now, out),
                    Err(error) => self.on_store_event(now, Some(StoreEvent::Failed(error)), out),
                }
            }
            (phase, Some(identity)) if identity.files.is_writing(op) => {
                if identity.written(now, result.is_ok(), &mut self.store, out)
                    && let NodePhase::Running(running) = phase
                {
                    running.core.disk_worked(now);
                }
                // A disk that cannot keep the refusal must not keep the node from halting.
                if matches!(phase, NodePhase::Refused)
                    && (result.is_err() || identity.files.is_saved())
                {
                    self.halt_if_refused(out);
                }
            }
            _ => return false,
        }
        true
    }

    /// Continues with the start, now that it is on the disk.
    fn opened(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Opening(opening) = replace(&mut self.phase, NodePhase::Recovering) else {
            return;
        };
        let Opening { recovered, files, record: Some(record), .. } = *opening else { return };
        let settings = replace(&mut self.config.raft.membership, record.first.clone());
        let is_edited = settings != record.first;
        self.identity = Some(Box::new(Identity::new(record, files, is_edited)));
        if !self.halt_if_refused(out) {
            self.restore(now, recovered, out);
        }
    }

    fn halt_if_refused(&mut self, out: &mut Effects<Self>) -> bool {
        let Some(objection) = self.identity.as_ref().and_then(|identity| identity.record.refused)
        else {
            return false;
        };
        out.observe(Observation::FolderRefused { objection });
        self.halt(HaltReason::FolderRefused(objection), None, out);
        true
    }

    /// Returns whether a message is for the core. Greetings are taken here.
    #[inline(always)] // It is on the way of each message.
    pub(super) fn admits(
        &mut self,
        now: LocalTime,
        from: NodeId,
        message: &Message,
        out: &mut Effects<Self>,
    ) -> bool {
        self.keep_in_touch(now, out);
        let is_known = |identity: &Identity| identity.counts(from, message.envelope.boot);
        let is_admitted = (self.identity.as_deref().is_some_and(is_known)
            && !matches!(message.body, Body::Greeting { .. }))
            || self
                .with_identity(now, out, |identity, context| {
                    identity.examine(from, message, context)
                })
                .unwrap_or(false);

        if is_admitted
            && matches!(
                message.body,
                Body::RequestVote { .. } | Body::RequestHandedVote { .. } | Body::Vote { .. }
            )
        {
            self.recall_committed(from, &message.body);
        }
        is_admitted
    }

    /// Lets no candidate win that lacks an entry which the sender of a vote, or of a request for
    /// one, is remembered to have committed. The sender may have lost that entry, and the greeting
    /// that tells it so may still be on its way.
    #[cold]
    fn recall_committed(&mut self, from: NodeId, body: &Body) {
        let (NodePhase::Running(running), Some(identity)) = (&mut self.phase, &self.identity)
        else {
            return;
        };
        let last = match *body {
            Body::RequestVote { last } | Body::RequestHandedVote { last } => last,
            Body::Vote { granted: true } => running.core.log().last(),
            _ => return,
        };
        if let Some(known) =
            identity.record.known(from).filter(|known| last < known.position.committed)
        {
            running.core.know_committed(known.position.committed);
        }
    }

    /// Sends an update and saves the memory if that is due. The node needs no timer of its own for
    /// this, because each role has a timer or hears heartbeats.
    #[inline(always)]
    pub(super) fn keep_in_touch(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        if let (NodePhase::Running(running), Some(identity)) = (&self.phase, &self.identity)
            && identity.is_due(now, &running.core)
        {
            self.catch_up_on_handshakes(now, out);
        }
    }

    #[cold]
    fn catch_up_on_handshakes(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        if let Some(Some(member)) = self.with_identity(now, out, Identity::refresh)
            && let Ok(change) = self.adapt(Change::default().renewed(member))
        {
            self.step(now, core::Input::Change { ticket: NOBODY, change }, out);
        }
    }

    /// Lends the running node to its identity. Afterwards, the node stops if it was refused.
    #[cold]
    fn with_identity<R>(
        &mut self,
        now: LocalTime,
        out: &mut Effects<Self>,
        work: impl FnOnce(&mut Identity, &mut Context<'_, S>) -> R,
    ) -> Option<R> {
        let (NodePhase::Running(running), Some(identity)) = (&mut self.phase, &mut self.identity)
        else {
            return None;
        };

        let Running { core, outbox, waiting, snapshots, digests, .. } = &mut **running;
        let sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
        let result = work(
            identity,
            &mut Context {
                now,
                config: &self.config.raft,
                older: &self.lacking.greetings,
                core,
                digests,
                sink,
            },
        );

        if identity.record.refused.is_some() {
            identity.files.save(now, &mut identity.record, &mut self.store, out);
            self.phase = NodePhase::Refused;
        }
        Some(result)
    }
}

/// The parts of a running node that its identity uses.
struct Context<'a, S: StateMachine> {
    now: LocalTime,
    config: &'a crate::config::Config,
    /// The members that do not greet, though their messages may bear a tag.
    older: &'a [NodeId],
    core: &'a mut core::Core,
    digests: &'a mut Digests,
    sink: EffectSink<'a, S>,
}
