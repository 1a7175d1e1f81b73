//! The engine's part in the start of a node: its folder before, and its settings afterwards.
//!
//! Not here: the time of a start (`run::phases::supervisor`).

use squall_checkers::recoverability::CameBack;
use squall_raft::log_view::View;
use squall_raft::node::Node;
use squall_raft::types::{LogIndex, NodeId};

use super::subject::Subject;
use crate::arena::Arena;
use crate::run::{Both, Run};
use crate::scenario::Mark;
use crate::system::Watcher;

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Lets a node's folder meet its slips. Returns false if the node has lost its disk, and starts later with another one.
    pub(super) fn prepare_folder(&mut self, node: NodeId, observer: &mut Watcher<'_, S>) -> bool {
        if self.is_lost(node.0) {
            self.renew(node.0, observer);
            return false;
        }
        if !self.has_slipped(node) {
            self.drill(node);
        }
        if !self.judge.sight.cluster.get(node.0).is_some_and(|view| view.up) {
            self.slip(node, observer);
        }
        true
    }

    /// Notes that a node has read its disk. After the first time an empty folder means a lost log, so the node may no longer start
    /// a new one.
    pub(super) fn came_up(&mut self, node: NodeId, observer: &mut Watcher<'_, S>) {
        let applied = self.arena.with_process(node, |process| Some(process.applier()?.applied())).flatten();
        self.state.restored.insert(node, applied.unwrap_or_default());
        self.correct_settings(node, observer);
        self.judge.sight.marks.hit_if(self.has_persisted(node), Mark::StartedFromDatabase);
        if self.state.known.insert(node) {
            self.arena.reconfigure(node, |config| config.raft.initialize = false, &mut Both::of(&mut self.judge, observer));
        }
        self.judge_comebacks();
    }

    /// Forgets a node whose disk was replaced: its next start is a first one.
    pub(super) fn forget_starts(&mut self, node: NodeId) {
        self.state.known.remove(&node);
        self.supervisor.forget(node.0);
    }

    /// Judges nodes that came up with a log that no node has written in this form.
    fn judge_comebacks(&mut self) {
        for (node, at_ns, promised_index) in std::mem::take(&mut self.judge.doubtful) {
            let Some((last_index, damaged)) = self.arena.with_process(NodeId(node), damage_reported).flatten() else { continue };
            let came_back = CameBack { node, at_ns, last_index, promised_index, damaged };
            match came_back.judge() {
                Ok(()) => self.judge.sight.marks.hit(Mark::RotReported),
                Err(violation) => self.fail("damage", violation),
            }
        }
    }
}

/// The last index of a node's log, and the number of entries that the node reports as damaged.
fn damage_reported<M: squall_raft::applier::StateMachine>(process: &Node<M>) -> Option<(u64, u64)> {
    let log = process.core()?.log();
    let last = log.last().index.0;
    let damaged = (1..=last).filter(|index| matches!(log.payload(LogIndex(*index)), View::Damaged(_))).count();
    Some((last, damaged as u64))
}
