//! The supervisor: restarts nodes that halted, as service managers do.
//!
//! A node that halts after a disk fault does the right thing. The supervisor restarts it after a
//! drawn delay, which doubles each time until the node stays up. A node that a fault holds down is
//! left to that fault. At the end of the safety phase every halted node with intact media is
//! restarted at once, because nothing is wrong with its disk any more.
//!
//! Not here: the judgement of a halt ([`fault_model::checks`]).

use std::collections::BTreeMap;

use squall_checkers::recoverability::GaveUp;
use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::entropy::v1::{between, mix};
use crate::entropy::{Entropy, Owner};
use crate::fault_model;
use crate::run::Run;
use crate::run::faults::actions::Outputs;
use crate::scenario::Mark;
use crate::system::{Judging, Notice, Proposal, System, Watcher};

/// How long a node stays down after its first halt.
const DELAY_NS: (u64, u64) = (50_000_000, 400_000_000);

/// The maximum number of times that the delay doubles.
const DOUBLINGS_MAX: u32 = 3;

/// The supervisor's records of halts.
#[derive(Clone, Debug)]
pub(crate) struct Supervisor {
    key: u64,
    /// By node: the number of halts, and how often the next delay is doubled.
    halts: BTreeMap<u64, (u64, u32)>,
}

impl Supervisor {
    pub fn new(entropy: Entropy) -> Self {
        Self { key: entropy.key(Owner::Operator, 0), halts: BTreeMap::new() }
    }

    /// Records that a node halted. Returns how long it stays down.
    pub fn delay_ns(&mut self, node: u64) -> u64 {
        let (halts, doublings) = self.halts.entry(node).or_default();
        *halts += 1;
        let delay_ns =
            between(mix(self.key, node, *halts, 0, 0), DELAY_NS.0, DELAY_NS.1) << *doublings;
        *doublings = (*doublings + 1).min(DOUBLINGS_MAX);
        delay_ns
    }

    /// Records that a node has read its disk and takes part. True if it had halted before.
    pub fn came_up(&mut self, node: u64) -> bool {
        self.halts.get_mut(&node).is_some_and(|(_, doublings)| std::mem::take(doublings) > 0)
    }

    /// Forgets a node whose disk was replaced: its next start is a first one.
    pub fn forget(&mut self, node: u64) {
        self.halts.remove(&node);
    }

    fn knows(&self) -> Vec<u64> {
        self.halts.keys().copied().collect()
    }
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Handles the nodes that have halted or come up in the last step.
    pub(in crate::run) fn supervise(&mut self, observer: &mut Watcher<'_, S>) {
        for gave_up in std::mem::take(&mut self.sight_mut().halted) {
            self.halted(&gave_up, observer);
        }
        for node in std::mem::take(&mut self.sight_mut().recovered) {
            let again = self.supervisor.came_up(node);
            self.sight_mut().marks.hit_if(again, Mark::HaltedNodeCameBack);
            self.notify(Notice::CameUp(NodeId(node)), observer);
        }
    }

    /// Judges a process that ended itself, and plans its restart.
    fn halted(&mut self, gave_up: &GaveUp, observer: &mut Watcher<'_, S>) {
        if !self.propose(Proposal::Restart(NodeId(gave_up.node)), observer) {
            return;
        }
        let kind = self.system.system_kind();
        if let Err(violation) =
            self.ask(|hooks, cx| fault_model::checks::halt(cx, hooks, kind, gave_up))
        {
            return self.fail("halts", violation);
        }
        self.lend(observer).1.restart_later(NodeId(gave_up.node));
    }

    /// Starts a node, unless a fault holds it down.
    pub(in crate::run) fn start_if_down(&mut self, node: u64, observer: &mut Watcher<'_, S>) {
        if !self.faults.holds_down(node) {
            self.start_node(node, observer);
        }
    }

    /// Starts a node, unless its system does so later.
    pub(in crate::run) fn start_node(&mut self, node: u64, observer: &mut Watcher<'_, S>) {
        let (hooks, mut cx) = self.lend(observer);
        cx.start(hooks, NodeId(node));
    }

    /// Starts every halted node with intact media at once.
    pub(in crate::run) fn start_all_whole(&mut self, observer: &mut Watcher<'_, S>) {
        for node in self.supervisor.knows() {
            if !self.ask(|hooks, cx| cx.is_damaged(hooks, NodeId(node))) {
                self.start_if_down(node, observer);
            }
        }
    }

    /// Handles a disk operation that is about to complete and that a fault waits for.
    pub(in crate::run) fn at_disk_op(
        &mut self,
        node: NodeId,
        nth: u64,
        observer: &mut Watcher<'_, S>,
    ) {
        let mut outputs = Outputs::default();
        self.faults.on_disk_op(
            self.arena.now(),
            node.0,
            nth,
            &self.judge.sight().cluster,
            &mut outputs,
        );
        let struck = !outputs.began.is_empty();
        let power = self.judge.sight().disks.power_losses();
        self.inject(outputs, observer);
        let has_lost_power = struck && self.judge.sight().disks.power_losses() > power;
        self.sight_mut().marks.hit_if(has_lost_power, Mark::PowerLostAtDiskOperation);
        self.arena.break_before_disk_op(node, self.faults.next_disk_op(nth));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_until_a_node_stays_up() {
        let mut supervisor = Supervisor::new(Entropy::new(7));
        let delays: Vec<u64> = (0..6).map(|_| supervisor.delay_ns(3)).collect();
        for (delay, doublings) in delays.iter().zip([0, 1, 2, 3, 3, 3]) {
            assert!(
                (DELAY_NS.0 << doublings..=DELAY_NS.1 << doublings).contains(delay),
                "{delays:?}"
            );
        }
        assert!(supervisor.came_up(3) && !supervisor.came_up(3) && !supervisor.came_up(1));
        assert!(supervisor.delay_ns(3) <= DELAY_NS.1);
        assert_eq!(Supervisor::new(Entropy::new(7)).delay_ns(3), delays[0]);
    }
}
