//! The tap of a member's node. It reports the facts that the bytes on the network hide.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use squall_raft::applier::erased::AnyMachine;
use squall_raft::message::{Body, Message, Promise};
use squall_raft::node::Node;
use squall_raft::process::{Effect, Input};
use squall_raft::server::tap::Tap;
use squall_raft::status::Status;
use squall_raft::types::{ClusterId, LocalTime, LogIndex, NodeId, Term};

use super::host::Sim;
use super::report::Report;
use super::service::Service;

pub(super) struct Reporter {
    env: Sim,
    service: Arc<dyn Service>,
    /// The place for the status of a node that has no handle yet.
    early: Weak<Mutex<Status>>,
    /// The entry that names the members which were reported last.
    members: Option<(LogIndex, Option<Term>)>,
    /// The highest term and index that were reported as promised.
    promised: (u64, u64),
}

impl Reporter {
    pub fn new(env: Sim, service: Arc<dyn Service>, early: Weak<Mutex<Status>>) -> Self {
        Self { env, service, early, members: None, promised: (0, 0) }
    }

    fn report(&self, report: Report) {
        self.env.emit(Effect::Observe(report));
    }

    fn promise(&mut self, Term(term): Term, LogIndex(index): LogIndex) {
        if index > 0 && (term, index) > self.promised {
            self.promised = (term, index);
            self.report(Report::Promised { term, index });
        }
    }

    fn sent(&mut self, Message { envelope, body }: &Message) {
        match body.promise() {
            Promise::Vote => {
                self.report(Report::Voted { term: envelope.term.0, candidate: envelope.to.node })
            }
            Promise::OwnVote => {
                self.report(Report::Voted { term: envelope.term.0, candidate: envelope.from.node })
            }
            Promise::Log(matched) => self.promise(envelope.term, matched),
            Promise::Nothing if matches!(body, Body::Snapshot { .. }) => {
                self.report(Report::Part { is_sent: true })
            }
            Promise::Nothing => {}
        }
    }
}

impl Tap<AnyMachine> for Reporter {
    fn launched(&mut self, cluster: ClusterId, id: NodeId, origin: Option<u64>) {
        self.report(Report::Is { cluster, id, origin });
    }

    fn input(&mut self, _: LocalTime, input: &Input<Node<AnyMachine>>) {
        if matches!(
            input,
            Input::Message { message: Message { body: Body::Snapshot { .. }, .. }, .. }
        ) {
            self.report(Report::Part { is_sent: false });
        }
    }

    fn effect(&mut self, _: LocalTime, effect: &Effect<Node<AnyMachine>>) {
        match effect {
            Effect::Observe(observation) => self.report(Report::Node(*observation)),
            Effect::Send { message, .. } => self.sent(message),
            Effect::Disk { .. } | Effect::Reply { .. } | Effect::Halt { .. } => {}
        }
    }

    fn settled(&mut self, now: LocalTime, node: &Node<AnyMachine>) {
        if let Some(early) = self.early.upgrade() {
            *early.lock().unwrap_or_else(PoisonError::into_inner) = node.status(now);
        }
        self.service.settled(&self.env, node);
        let Some(core) = node.core() else { return };
        let (since, members) = core.present_members();
        let entry = (since, core.log().term_at(since));
        if self.members.replace(entry) != Some(entry) {
            self.report(Report::Members(Box::new(members.clone()), since.0));
        }
        // A leader counts its own disk without any message.
        if core.leader() == Some(core.identity().0) {
            self.promise(core.durable_log().term, core.durable_log().index);
        }
    }
}
