//! State machines with a disk of their own, in runs with the setting `database`.
//!
//! Such a disk has no faults. It is copied before each fault, and a node starts with the last copy. So a node that halts by itself
//! may find an earlier state than it persisted last, as after the restore of a backup. A light snapshot relies on the state, so
//! it is copied at once.
//! Not here: the disk of the log ([`crate::disk`]).

use squall_raft::applier::StateMachine;
use squall_raft::node::Node;
use squall_raft::types::NodeId;

use super::subject::Subject;
use crate::arena::Arena;
use crate::plan::Plan;
use crate::run::{Both, Run};
use crate::world::Observer;

/// The state machine of a node's first start.
pub(super) fn empty<S: Subject>(plan: &Plan, subject: &S) -> S::Machine {
    let machine = if plan.engine.database { subject.database() } else { subject.machine() };
    subject.refusing_snapshots(machine, plan.engine.refused_snapshots_ppm)
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Copies the state that each node has persisted.
    pub(super) fn copy_databases(&mut self) {
        for node in self.arena.node_ids().filter(|_| self.plan.engine.database) {
            let copy = |process: &Node<S::Machine>| self.system.after_crash(process.applier()?.machine());
            let earlier = self.arena.take_persisted(node);
            if let Some(database) = self.arena.with_process(node, copy).flatten().or_else(|| copy(&earlier?)) {
                self.state.databases.insert(node, database);
            }
        }
    }

    /// Gives a node the last copy of its database, for its next start.
    pub(super) fn open_database(&mut self, node: NodeId, observer: &mut dyn Observer<Node<S::Machine>>) {
        if let Some(database) = self.state.databases.remove(&node) {
            self.arena.reconfigure(node, |config| config.machine = database, &mut Both::of(&mut self.judge, observer));
        }
    }

    /// Empties the database of a node that has lost its disks.
    pub(super) fn lose_database(&mut self, node: NodeId) {
        self.state.databases.extend(self.plan.engine.database.then(|| (node, empty(&self.plan, &self.system))));
    }

    /// Returns whether a node's present state machine has persisted a state. One from a snapshot has not.
    pub(super) fn has_persisted(&self, node: NodeId) -> bool {
        self.arena.with_process(node, |process| process.applier()?.machine().persisted()).flatten().is_some()
    }
}
