//! Requests that the driver answers without the node's log: the status, the wait for an entry, and
//! pieces of a snapshot for a backup.
//!
//! Not here: the node's part of a status (`node/status.rs`).

use std::sync::Arc;

use bytes::Bytes;

use crate::applier::StateMachine;
use crate::membership::is_address;
use crate::node::request::{Refused, Reply, Request};
use crate::observation::Observation;
use crate::process::{DiskOp, DiskReply};
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::server::queues::answers::{Answer, ReplyTo};
use crate::server::queues::breaker::State;
use crate::server::queues::waiting::Asked;
use crate::server::shared_node::SharedNode;
use crate::status::{Breaker, Problem, ProblemKind, Status};
use crate::store::snapshot::file_name;
use crate::types::{LogId, LogIndex, NodeId, SessionId};

/// The length of a piece of a backup.
const PIECE_BYTES: u64 = 512 << 10;

/// The longest wait for an entry. The client then asks another member, because this one may be cut
/// off.
const WAIT_NS: u64 = 250_000_000;

/// The session of a barrier. No session has this id, so its command passes through the log and has
/// no effect.
pub(in crate::server) const NO_SESSION: SessionId = SessionId(0);

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Answers a request that does not go to the node. Returns any other one.
    pub(in crate::server) fn answer_without_log(
        &self,
        request: Request,
        reply_to: ReplyTo,
    ) -> Option<Asked> {
        let reply = match request {
            Request::Status => Reply::Status(Box::new(self.status())),
            Request::WaitApplied { index } => {
                self.wait_applied(index, reply_to);
                return None;
            }
            Request::ReadSnapshot { last, offset } => {
                self.read_snapshot(last, offset, reply_to);
                return None;
            }
            other => return self.pass_gate(other, reply_to),
        };
        reply_to.send(Answer::Reply(reply, None));
        None
    }

    pub(in crate::server) fn status(&self) -> Status {
        let (state, heard) = (self.state(), lock(&self.heard_addresses).clone());
        let mut status = state.node.status(self.env.now());
        (status.name, status.machine) = (self.profile.name.clone(), self.profile.machine.clone());
        (status.origin, status.start) = (self.profile.origin, self.profile.start);
        status.problems = lock(&self.problems)
            .iter()
            .map(|(&kind, text)| Problem { kind, text: text.clone() })
            .collect();
        status.problems.extend(differing_digests(&status));
        status.problems.extend(
            state.node.core().filter(|core| core.lacks_state()).map(|_| lost_state(self.me)),
        );
        self.profile.gate.iter().for_each(|gate| gate.add_to(&mut status));
        status.gossip.voters = self.profile.voters;
        if let Some(reason) = state.halted {
            (status.halted, status.role, status.leader) =
                (Some(self.describe(&state, reason).to_string()), None, None);
        }

        for member in &mut status.members {
            let latest = if member.id == self.me {
                self.profile.address.as_ref()
            } else {
                heard.get(&member.id)
            };
            member.address = latest
                .cloned()
                .or(member.address.take())
                .or_else(|| self.peers.get(&member.id).cloned());
            member.breaker = state.lanes.get(&member.id).map(|lanes| match lanes.breaker_state() {
                State::Closed { .. } => Breaker::Closed,
                State::Open { .. } => Breaker::Open,
                State::HalfOpen => Breaker::HalfOpen,
            });
        }
        status
    }

    /// Shows a problem in the status, or ends it. Its beginning and its end are logged.
    pub(in crate::server) fn note_problem(&self, kind: ProblemKind, text: Option<String>) {
        let (problems, node) = (&mut *lock(&self.problems), self.me.0);
        match (problems.remove(&kind), &text) {
            (None, Some(text)) if kind == ProblemKind::Diverged => {
                tracing::error!(target: "squall", node, "{text}")
            }
            (None, Some(text)) => tracing::warn!(target: "squall", node, "{text}"),
            (Some(_), None) => {
                tracing::info!(target: "squall", node, "the problem `{}` has ended", kind.name())
            }
            _ => {}
        }
        problems.extend(text.map(|text| (kind, text)));
    }

    /// Shows a snapshot that was dropped as a problem, until there is a newer one.
    #[cold]
    pub(in crate::server) fn note_snapshot(&self, observation: &Observation) {
        if matches!(observation, Observation::SnapshotTaken { .. }) {
            self.profile.gate.iter().for_each(|gate| gate.snapshot_taken());
        }
        let is_dropped = self.has_snapshots
            && !mutant!(SnapshotFailureUnreported)
            && matches!(observation, Observation::SnapshotDropped { .. });
        let problem = is_dropped.then(|| {
            let refusal = self.profile.gate.as_ref().and_then(|gate| gate.snapshot_refusal());
            let of_disk =
                || self.env.disk_beside().unwrap_or_else(|| self.env.clone()).about_disk().failure;
            let why = refusal.or_else(of_disk).unwrap_or_else(|| {
                "its disk or its state machine has refused the last one".to_owned()
            });
            format!("snapshots of node {} fail, so it keeps its log: {why}", self.me)
        });
        self.note_problem(ProblemKind::Snapshot, problem);
    }

    /// Notes an address of a member that the log may not know: the member has told it, or an
    /// operator has.
    pub(in crate::server) fn learn_address(&self, member: NodeId, address: &str) {
        if is_address(address)
            && lock(&self.heard_addresses).insert(member, address.to_owned()).as_deref()
                != Some(address)
        {
            self.members_changed.notify_one();
        }
    }

    fn wait_applied(&self, index: LogIndex, reply_to: ReplyTo) {
        let (applied, timeout) =
            (Arc::clone(&self.applied), self.env.pause_until(self.env.now().plus_ns(WAIT_NS)));
        self.env.spawn(async move {
            tokio::select! {
                biased;
                () = applied.wait_for(index) => {}
                () = timeout => {}
            }
            reply_to.send(Answer::Reply(
                Reply::Answered { applied: applied.index(), output: Bytes::new() },
                None,
            ));
        });
    }

    /// Reads one piece at a time, so that backups cannot keep the disk from the node's own
    /// snapshots.
    fn read_snapshot(&self, last: LogId, offset: u64, reply_to: ReplyTo) {
        let (Ok(place), Some(this)) =
            (Arc::clone(&self.backups.places).try_acquire_owned(), self.this.upgrade())
        else {
            return reply_to.send(Answer::Reply(Reply::Refused(Refused::Busy), None));
        };

        self.env.spawn(async move {
            let env = this.env.disk_beside().unwrap_or_else(|| this.env.clone());
            let len = PIECE_BYTES.min(u64::from(this.limits.codec.message_bytes_max) / 2);
            if let Some(reply) = this.read_export(last, offset, len) {
                drop(place);
                return reply_to.send_reply(reply, &this.room, &this.counters);
            }
            let last = this.state().node.hold_for_backup(this.env.now(), last, offset, len);
            let turn = this.backups.turn.acquire().await;
            let streamed = this.state().node.read_stream(last, offset, len);
            let read = match streamed {
                Some(step) => {
                    let (send_reply, taken) = tokio::sync::oneshot::channel();
                    this.env.work_apart(move || drop(send_reply.send(step())));
                    taken.await.ok().flatten().map(DiskReply::Bytes)
                }
                None => env.disk(DiskOp::Read { file: file_name(last), offset, len }).await.ok(),
            };
            let reply = match read {
                Some(DiskReply::Bytes(bytes)) => Reply::SnapshotBytes(bytes),
                _ => Reply::Refused(Refused::NoSnapshot),
            };
            drop((turn, place));
            reply_to.send_reply(reply, &this.room, &this.counters);
        });
    }
}

/// The problem of a member that has started without its state.
fn lost_state(node: NodeId) -> Problem {
    let text = format!(
        "node {node} has no state, because its snapshot or its database is gone, damaged or \
         unreadable; it waits for a leader's snapshot; check its disk, and restore a backup if no \
         member has the state"
    );
    Problem { kind: ProblemKind::Folder, text }
}

/// The problem of a state machine of bytes whose digest differs from those of other members.
fn differing_digests(status: &Status) -> Option<Problem> {
    let others = status
        .members
        .iter()
        .filter_map(|other| Some(format!("node {} at entry {}", other.id, other.differs_at?)));
    let others = others.reduce(|all, next| format!("{all} and of {next}"))?;
    Some(Problem {
        kind: ProblemKind::Diverged,
        text: format!("the state of node {} differs from that of {others}", status.id),
    })
}
