//! The engine's part in the start of a node: its folder before, and its settings afterwards.
//!
//! Not here: the time of a start (`run::phases::supervisor`).

use squall_checkers::recoverability::CameBack;
use squall_raft::log_view::View;
use squall_raft::node::Node;
use squall_raft::types::{LogIndex, NodeId};

use super::databases::has_persisted;
use super::hooks::EngineHooks;
use super::subject::Subject;
use crate::run::context::Context;
use crate::scenario::Mark;

impl<S: Subject> EngineHooks<S> {
    /// Lets a node's folder meet its operator errors. Returns false if the node has lost its disk,
    /// and starts later with another one.
    pub(super) fn prepare_folder(&mut self, cx: &mut Context<'_, S>, node: NodeId) -> bool {
        if self.is_lost(node.0) {
            self.renew(cx, node.0);
            return false;
        }
        if !self.has_operator_error(cx, node) {
            self.drill(cx, node);
        }
        if !cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.up) {
            self.slip(cx, node);
        }
        true
    }

    /// Notes that a node has read its disk. After the first time an empty folder means a lost log,
    /// so the node may no longer start a new one.
    pub(super) fn came_up(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        let applied = cx.with_process(node, |process| Some(process.applier()?.applied())).flatten();
        self.restored.insert(node, applied.unwrap_or_default());
        self.correct_settings(cx, node);
        cx.judge.sight.marks.hit_if(has_persisted(cx, node), Mark::StartedFromDatabase);
        if self.known.insert(node) {
            cx.reconfigure(node, |config| config.raft.initialize = false);
        }
        judge_comebacks(cx);
    }

    /// Forgets a node whose disk was replaced: its next start is a first one.
    pub(super) fn forget_starts(&mut self, cx: &mut Context<'_, S>, node: NodeId) {
        self.known.remove(&node);
        cx.forget_halts(node);
    }
}

/// Judges nodes that came up with a log that no node has written in this form.
fn judge_comebacks<S: Subject>(cx: &mut Context<'_, S>) {
    for (node, at_ns, promised_index) in std::mem::take(&mut cx.judge.doubtful) {
        let Some((last_index, damaged)) = cx.with_process(NodeId(node), damage_reported).flatten()
        else {
            continue;
        };
        let came_back = CameBack { node, at_ns, last_index, promised_index, damaged };
        match came_back.judge() {
            Ok(()) => cx.judge.sight.marks.hit(Mark::RotReported),
            Err(violation) => cx.fail("damage", violation),
        }
    }
}

/// The last index of a node's log, and the number of entries that the node reports as damaged.
fn damage_reported<M: squall_raft::applier::StateMachine>(process: &Node<M>) -> Option<(u64, u64)> {
    let log = process.core()?.log();
    let last = log.last().index.0;
    let damaged = (1..=last)
        .filter(|index| matches!(log.payload(LogIndex(*index)), View::Damaged(_)))
        .count();
    Some((last, damaged as u64))
}
