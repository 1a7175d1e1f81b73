//! Records the inputs and effects of a node in the journal, and judges the driver's times and
//! reasons to close a connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use squall_raft::applier::StateMachine;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply};
use squall_raft::observation::Observation;
use squall_raft::process::{Effect, Input};
use squall_raft::server::tap::Tap;
use squall_raft::types::{LocalTime, NodeId};

use super::journal::Entry;
use super::shared::{Shared, lock};
use super::{audit, wire};

/// A copy of a node right after its last light snapshot, until the run takes it.
pub(super) type Persisted<M> = Arc<Mutex<Option<Node<M>>>>;

/// Observes one boot of a node.
pub(super) struct Scribe<M: StateMachine> {
    shared: Arc<Shared>,
    node: NodeId,
    /// The position of its machine.
    machine: usize,
    /// The time of the last input, if there was one. No time passes until all its effects are
    /// carried out.
    now_ns: Option<u64>,
    /// The time of the last message from each other member, on the node's clock.
    heard: BTreeMap<NodeId, LocalTime>,
    /// True if the present step has taken a light snapshot.
    has_persisted: bool,
    persisted: Persisted<M>,
}

impl<M: StateMachine> Scribe<M> {
    /// Observes a node from its boot on.
    pub(super) fn new(
        shared: Arc<Shared>,
        node: NodeId,
        machine: usize,
        persisted: Persisted<M>,
    ) -> Self {
        Self {
            shared,
            node,
            machine,
            now_ns: None,
            heard: BTreeMap::new(),
            has_persisted: false,
            persisted,
        }
    }

    fn write(&self, entry: Entry) {
        self.shared.write_at(self.now_ns.unwrap_or_else(|| self.shared.now_ns()), entry);
    }
}

impl<M: StateMachine + Send + 'static> Tap<M> for Scribe<M> {
    fn input(&mut self, now: LocalTime, input: &Input<Node<M>>) {
        self.now_ns = Some(self.shared.now_ns());
        if let Some(violation) = audit::time(self.node, now, self.shared.local_now(self.machine)) {
            self.shared.write(Entry::Violated(violation));
        }

        match input {
            Input::Message { from, message } => {
                self.heard.insert(*from, now);
                self.write(Entry::Delivered {
                    from: *from,
                    to: self.node,
                    message: message.clone(),
                });
            }
            Input::Timer => self.write(Entry::TimerFired { node: self.node, local: now }),
            // Completions are recorded when the disk executes them.
            Input::DiskDone { op, result } => {
                let verdict =
                    self.shared.machine(self.machine).pending_ops.report(self.node, *op, result);
                self.shared.judge(verdict);
            }
            #[cfg(test)]
            Input::Request { request, .. } if *request == super::visitors::WITHDRAWN => {
                self.shared.machine(self.machine).took_withdrawn = true
            }
            // Requests are recorded when clients send them.
            Input::Request { .. } | Input::Requests(_) => {}
        }
    }

    fn effect(&mut self, _now: LocalTime, effect: &Effect<Node<M>>) {
        let node = self.node;
        match effect {
            Effect::Send { to, message } => {
                self.write(Entry::Sent { from: node, to: *to, message: message.clone() })
            }
            Effect::Disk { op, what } => {
                self.shared.machine(self.machine).pending_ops.ask(*op, what.clone());
                self.write(Entry::DiskStarted { node, op: *op, what: what.clone() });
            }
            Effect::Observe(observation) => {
                self.has_persisted |= matches!(observation, Observation::StatePersisted { .. });
                self.write(Entry::Observed { node, observation: *observation });
            }
            Effect::Halt { reason } => {
                self.shared.machine(self.machine).pending_ops.halt();
                self.write(Entry::Halted { node, reason });
            }
            Effect::Reply { reply, .. } => {
                if *reply == Reply::Refused(Refused::Busy) {
                    self.shared.machine(self.machine).refusals += 1;
                }
                self.shared.judge(wire::reply(reply));
            }
        }
    }

    fn settled(&mut self, _now: LocalTime, node: &Node<M>) {
        if std::mem::take(&mut self.has_persisted) {
            *lock(&self.persisted) = Some(node.clone());
        }
    }

    fn applied(&mut self, _now: LocalTime) {
        self.now_ns = Some(self.shared.now_ns());
    }

    fn silence(&mut self, now: LocalTime, peer: NodeId, silent_ns: u64) {
        let heard = self.heard.get(&peer).copied();
        if let Some(violation) = audit::silence((self.node, peer), now, heard, silent_ns) {
            self.shared.write(Entry::Violated(violation));
        }
    }

    fn silence_of_client(&mut self, _now: LocalTime, silent_ns: u64) {
        let longest_ns = self.shared.longest_silence_ns(self.machine);
        if let Some(violation) = audit::silence_of_client(self.node, longest_ns, silent_ns) {
            self.shared.write(Entry::Violated(violation));
        }
    }
}
