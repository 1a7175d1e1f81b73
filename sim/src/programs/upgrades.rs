//! Rolling upgrades of programs: the servers that have their older command, and those that wait for
//! their restart.

use std::collections::{BTreeSet, VecDeque};

use squall_core::system::Context;
use squall_linux::Request;
use squall_raft::types::NodeId;

use super::system::{NEXT_RESTART, Programs};
use crate::plan::Plan;
use crate::scenario::{Nanos, What};

/// The time between two restarts, before it is scaled.
const RESTART_NS: u64 = Nanos::ms(1_000).0;

#[derive(Clone, Default)]
pub(super) struct Upgrades {
    pub older: BTreeSet<u64>,
    /// Each node with whether it goes back to the older command.
    waiting: VecDeque<(u64, bool)>,
    pause_ns: u64,
}

impl Upgrades {
    pub fn new(plan: &Plan, percent: u64) -> Self {
        let has_upgrade = plan.faults.iter().any(|fault| matches!(fault.what, What::Upgrade(_)));
        let older = (1..=plan.nodes).filter(|_| has_upgrade).collect();
        Self { older, waiting: VecDeque::new(), pause_ns: RESTART_NS * percent / 100 }
    }

    /// Returns whether it restarts any node. A finished upgrade is not rolled back.
    pub fn begin(
        &mut self,
        cx: &mut Context<'_, Programs>,
        nodes: &[u64],
        goes_back: bool,
    ) -> bool {
        let was_idle = self.waiting.is_empty();
        let changes =
            |node: &&u64| !self.older.is_empty() && self.older.contains(node) != goes_back;
        self.waiting.retain(|(node, _)| !nodes.contains(node));
        self.waiting.extend(nodes.iter().filter(changes).map(|node| (*node, goes_back)));
        let has_work = !self.waiting.is_empty();
        if was_idle {
            self.restart_next(cx);
        }
        has_work
    }

    pub fn restart_next(&mut self, cx: &mut Context<'_, Programs>) {
        let Some((node, goes_back)) = self.waiting.pop_front() else { return };
        _ = if goes_back { self.older.insert(node) } else { self.older.remove(&node) };
        cx.request(NodeId(node), Request::Stop);
        cx.wake(cx.now_ns() + self.pause_ns, NEXT_RESTART, 0);
    }

    /// No fault follows the healing, so the versions may stay mixed.
    pub fn stop(&mut self) {
        self.waiting.clear();
    }
}
