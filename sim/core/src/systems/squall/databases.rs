//! State machines with a disk of their own, in runs with the setting `database`.
//!
//! Such a disk has no faults. It is copied before each fault, and a node starts with the last copy. So a node that halts by itself
//! may find an earlier state than it persisted last, as after the restore of a backup. A light snapshot relies on the state, so
//! it is copied at once.
//! Not here: the disk of the log ([`crate::disk`]).

use squall_raft::applier::StateMachine;
use squall_raft::node::Node;
use squall_raft::types::NodeId;

use super::hooks::EngineHooks;
use super::subject::Subject;
use crate::extras::PlanExtras;
use crate::plan::Plan;
use crate::run::context::Context;

/// The state machine of a node's first start.
pub(super) fn empty<S: Subject>(plan: &Plan, subject: &S) -> S::Machine {
    // A light snapshot replaces the log, so its database must be able to save each state.
    let is_light = PlanExtras::of(plan).light_snapshots && plan.engine.refused_snapshots_ppm == 0;
    let machine = match (plan.engine.database, is_light) {
        (false, _) => subject.machine(),
        (true, false) => subject.database(),
        (true, true) => subject.light_database(),
    };
    subject.refusing_snapshots(machine, plan.engine.refused_snapshots_ppm)
}

impl<S: Subject> EngineHooks<S> {
    /// Copies the state that each node has persisted.
    pub(super) fn copy_databases(&mut self, cx: &Context<'_, S>) {
        for node in cx.node_ids().filter(|_| cx.plan.engine.database) {
            let copy = |process: &Node<S::Machine>| self.subject.after_crash(process.applier()?.machine());
            let earlier = cx.take_persisted(node);
            if let Some(database) = cx.with_process(node, copy).flatten().or_else(|| copy(&earlier?)) {
                self.databases.insert(node, database);
            }
        }
    }

    /// Gives a node the last copy of its database. The copy stays here, because a booting node cannot show its own.
    pub(super) fn open_database(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        if let Some(database) = self.databases.get(&node).cloned() {
            cx.reconfigure(node, |config| config.machine = database);
        }
    }

    /// Empties the database of a node that has lost its disks.
    pub(super) fn lose_database(&mut self, plan: &Plan, node: NodeId) {
        self.databases.extend(plan.engine.database.then(|| (node, empty(plan, &self.subject))));
    }
}

/// Returns whether a node's present state machine has persisted a state. One from a snapshot has not.
pub(super) fn has_persisted<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    cx.with_process(node, |process| process.applier()?.machine().persisted()).flatten().is_some()
}
