//! State machines with a disk of their own, in runs with the setting `database`.
//!
//! Such a disk has no faults. It is copied before each fault, and a node starts with the last copy.
//! So a node that halts by itself may find an earlier state than it persisted last, as after the
//! restore of a backup. A light snapshot relies on the state, so it is copied at once.
//! Not here: the disk of the log ([`crate::disk`]).

use squall_raft::applier::StateMachine;
use squall_raft::node::Node;
use squall_raft::types::{LogIndex, NodeId};

use super::hooks::EngineHooks;
use super::operator::members::snapshot_header;
use super::subject::Subject;
use crate::extras::PlanExtras;
use crate::plan::Plan;
use crate::run::context::Context;

/// The state machine of a node's first start.
pub(super) fn empty<S: Subject>(plan: &Plan, subject: &S) -> S::Machine {
    let is_light = PlanExtras::of(plan).light_snapshots && plan.engine.refused_snapshots_ppm == 0;
    let machine = match (plan.engine.database, is_light) {
        (false, _) => subject.machine(),
        (true, false) => subject.database(),
        (true, true) => subject.light_database(),
    };
    // A light snapshot replaces the log, so the manual demands that its database can save each
    // state.
    let refused_ppm = plan.engine.refused_snapshots_ppm;
    if refused_ppm > 0 && machine.has_light_snapshots() {
        machine
    } else {
        subject.refusing_snapshots(machine, refused_ppm)
    }
}

impl<S: Subject> EngineHooks<S> {
    /// Copies the state that each node has persisted.
    pub(super) fn copy_databases(&mut self, cx: &Context<'_, S>) {
        for node in cx.node_ids().filter(|_| cx.plan.engine.database) {
            let copy =
                |process: &Node<S::Machine>| self.subject.after_crash(process.applier()?.machine());
            let earlier = cx.take_persisted(node);
            if let Some(database) =
                cx.with_process(node, copy).flatten().or_else(|| copy(&earlier?))
            {
                self.databases.insert(node, database);
            }
        }
    }

    /// Returns whether the database of a node would have the state up to an entry after a crash.
    pub(super) fn database_covers(
        &self,
        cx: &Context<'_, S>,
        node: NodeId,
        index: LogIndex,
    ) -> bool {
        let covers = |copy: &S::Machine| {
            copy.persisted()
                .and_then(|note| snapshot_header(&note))
                .is_some_and(|it| it.last.index >= index)
        };
        // A state machine that is busy cannot be copied.
        let covers_now = |process: &Node<S::Machine>| {
            process.applier().is_none_or(|applier| {
                self.subject.after_crash(applier.machine()).as_ref().is_some_and(covers)
            })
        };
        cx.plan.engine.database
            && (self.databases.get(&node).is_some_and(covers)
                || cx.with_process(node, covers_now) != Some(false))
    }

    pub(super) fn has_light_database(&self, node: NodeId) -> bool {
        self.databases.get(&node).is_some_and(StateMachine::has_light_snapshots)
    }

    /// Gives a node the last copy of its database. The copy stays here, because a booting node
    /// cannot show its own.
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

/// Returns whether a node's present state machine has persisted a state. One from a snapshot has
/// not.
pub(super) fn has_persisted<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    cx.with_process(node, |process| process.applier()?.machine().persisted()).flatten().is_some()
}
