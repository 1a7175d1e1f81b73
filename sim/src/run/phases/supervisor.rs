//! The supervisor: restarts nodes that halted, as service managers do, and knows which disks are intact.
//!
//! A node that halts after a disk fault does the right thing. The supervisor restarts it after a drawn delay, which doubles each
//! time until the node stays up. A node that a fault holds down is left to that fault. At the end of the safety phase every
//! halted node with intact media is restarted at once, because nothing is wrong with its disk any more.
//!
//! Not here: the judgement of a halt ([`squall_checkers::recoverability`]).

use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::recoverability::CameBack;
use squall_raft::log_view::View;
use squall_raft::node::Node;
use squall_raft::types::{LogIndex, NodeId};

use crate::arena::Arena;
use crate::disk::DiskFault;
use crate::entropy::v1::{between, mix};
use crate::entropy::{Entropy, Owner};
use crate::run::clients::subject::Subject;
use crate::run::faults::actions::Outputs;
use crate::run::faults::atlas;
use crate::run::{AlarmToken, Both, Ending, Run};
use crate::scenario::Mark;
use crate::world::Observer;

/// How long a node stays down after its first halt.
const DELAY_NS: (u64, u64) = (50_000_000, 400_000_000);

/// The most times that the delay doubles.
const DOUBLINGS_MAX: u32 = 3;

/// The supervisor's records of halts.
#[derive(Clone, Debug)]
pub(in crate::run) struct Supervisor {
    key: u64,
    /// By node: the number of halts, and how often the next delay is doubled.
    halts: BTreeMap<u64, (u64, u32)>,
    /// Nodes that were up before.
    known: BTreeSet<u64>,
    /// By node: the last entry of the state from which it has started.
    pub restored: BTreeMap<NodeId, LogIndex>,
}

impl Supervisor {
    pub fn new(entropy: Entropy) -> Self {
        Self { key: entropy.key(Owner::Operator, 0), halts: BTreeMap::new(), known: BTreeSet::new(), restored: BTreeMap::new() }
    }

    /// Records that a node halted. Returns how long it stays down.
    pub fn delay_ns(&mut self, node: u64) -> u64 {
        let (halts, doublings) = self.halts.entry(node).or_default();
        *halts += 1;
        let delay_ns = between(mix(self.key, node, *halts, 0, 0), DELAY_NS.0, DELAY_NS.1) << *doublings;
        *doublings = (*doublings + 1).min(DOUBLINGS_MAX);
        delay_ns
    }

    /// Records that a node has read its disk and takes part. True if it had halted before.
    pub fn came_up(&mut self, node: u64) -> bool {
        self.halts.get_mut(&node).is_some_and(|(_, doublings)| std::mem::take(doublings) > 0)
    }

    /// Records that a node was up. True the first time.
    fn is_new(&mut self, node: u64) -> bool {
        self.known.insert(node)
    }

    /// Forgets a node whose disk was replaced: its next start is a first one.
    pub fn forget(&mut self, node: u64) {
        self.known.remove(&node);
        self.halts.remove(&node);
    }

    fn knows(&self) -> Vec<u64> {
        self.halts.keys().copied().collect()
    }
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Judges a process that ended itself, and plans its restart.
    pub(in crate::run) fn halted(
        &mut self,
        gave_up: &squall_checkers::recoverability::GaveUp,
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) {
        if self.is_renewed_twice(NodeId(gave_up.node), &gave_up.reason) {
            self.slips.impostors.insert(gave_up.node);
            return;
        }
        // If the arena does not show what disks have promised, only an anomaly in this boot is a valid reason.
        if let Err(violation) = gave_up.judge() {
            self.ended.get_or_insert(Ending::Violated(violation));
            return;
        }
        let at_ns = self.arena.now().saturating_add(self.supervisor.delay_ns(gave_up.node));
        self.wake(at_ns, AlarmToken::Supervisor(gave_up.node), observer);
    }

    /// Starts a node, unless a fault holds it down.
    pub(in crate::run) fn start_if_down(&mut self, node: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        if !self.faults.holds_down(node) {
            self.start_node(node, observer);
        }
    }

    /// Starts a node. One that has lost its disk starts later, with another one.
    pub(in crate::run) fn start_node(&mut self, node: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        if self.is_lost(node) {
            return self.renew(node, observer);
        }
        if !self.has_slipped(NodeId(node)) {
            self.drill(NodeId(node));
        }
        let is_up = self.judge.cluster.get(node).is_some_and(|view| view.up);
        if !is_up {
            self.slip(NodeId(node), observer);
        }
        self.open_database(NodeId(node), observer);
        let both = &mut Both::of(&mut self.judge, observer);
        if !is_up && let Some(rate_ppm) = self.faults.starts(node) {
            self.arena.set_clock_rate(NodeId(node), rate_ppm, both);
        }
        self.arena.start(NodeId(node), both);
        self.arena.break_before_disk_op(NodeId(node), self.faults.next_disk_op(0));
    }

    /// A node has read its disk. After the first time an empty folder means a lost log, so the node may
    /// no longer start a new one.
    pub(in crate::run) fn came_up(&mut self, node: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        let again = self.supervisor.came_up(node);
        let applied = self.arena.with_process(NodeId(node), |process| Some(process.applier()?.applied())).flatten();
        self.supervisor.restored.insert(NodeId(node), applied.unwrap_or_default());
        self.correct_settings(NodeId(node), observer);
        self.judge.marks.hit_if(again, Mark::HaltedNodeCameBack);
        self.judge.marks.hit_if(self.has_persisted(NodeId(node)), Mark::StartedFromDatabase);
        if self.supervisor.is_new(node) {
            let mut both = Both::of(&mut self.judge, observer);
            self.arena.reconfigure(NodeId(node), |config| config.raft.initialize = false, &mut both);
        }
    }

    /// Starts every halted node with intact media at once.
    pub(in crate::run) fn start_all_whole(&mut self, observer: &mut dyn Observer<Node<S::Machine>>) {
        for node in self.supervisor.knows() {
            if !self.is_damaged(NodeId(node)) {
                self.start_if_down(node, observer);
            }
        }
    }

    /// Handles a disk operation that is about to complete and that a fault waits for.
    pub(in crate::run) fn at_disk_op(&mut self, node: NodeId, nth: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        let mut outputs = Outputs::default();
        self.faults.on_disk_op(self.arena.now(), node.0, nth, &self.judge.cluster, &mut outputs);
        let struck = !outputs.began.is_empty();
        let power = self.judge.disks.power_losses();
        self.obey(outputs, observer);
        self.judge.marks.hit_if(struck && self.judge.disks.power_losses() > power, Mark::PowerLostAtDiskOperation);
        self.arena.break_before_disk_op(node, self.faults.next_disk_op(nth));
    }

    /// True if the media of a node lack promised data, or were replaced and do not have the log yet.
    pub(in crate::run) fn is_damaged(&self, node: NodeId) -> bool {
        self.lost.contains_key(&node.0)
            || self.has_slipped(node)
            || self.arena.with_disk(node, |disk| !disk.is_intact()).unwrap_or(false)
    }

    /// True if progress can be demanded of a node: no fault in force holds it back, and its media are intact.
    pub(in crate::run) fn is_well(&self, node: NodeId) -> bool {
        self.faults.is_well(node.0) && !self.is_damaged(node) && !self.is_left_behind(node)
    }

    /// True if a node has gone back to a release without snapshots, and lacks entries that another node has purged.
    pub(in crate::run) fn is_left_behind(&self, node: NodeId) -> bool {
        let purged = |other| self.arena.with_process(other, |process| Some(process.core()?.log().head().index.0)).flatten();
        // Entries behind its commit index may belong to a leader that has failed.
        let committed = || self.arena.with_process(node, |process| Some(process.core()?.commit_index().0)).flatten();
        self.judge.has_gone_back_before_snapshots(node.0)
            && self.arena.node_ids().filter(|other| *other != node).filter_map(purged).any(|head| head > committed().unwrap_or(0))
    }

    /// Notes once that a healed cluster has such a node.
    pub(in crate::run) fn mark_left_behind(&mut self) {
        let is_new = !self.judge.marks.has_reached(Mark::OlderReleaseLeftBehind);
        let is_left_behind = self.arena.node_ids().any(|node| self.is_left_behind(node));
        self.judge.marks.hit_if(is_new && is_left_behind, Mark::OlderReleaseLeftBehind);
    }

    /// True if a disk fault may happen.
    pub(in crate::run) fn allows(&self, node: u64, fault: &DiskFault, outside_atlas: bool) -> bool {
        let is_damaged = |node: NodeId| self.is_damaged(node) || self.faults.may_damage(node.0);
        outside_atlas
            || atlas::class(fault) == atlas::Class::Transient
            || atlas::survives(&self.configurations(), is_damaged, NodeId(node))
    }

    /// Judges nodes that came up with a log that no node has written in this form.
    pub(in crate::run) fn judge_comebacks(&mut self) {
        for (node, at_ns, promised_index) in std::mem::take(&mut self.judge.doubtful) {
            let Some((last_index, damaged)) = self.arena.with_process(NodeId(node), damage_reported).flatten() else { continue };
            let came_back = CameBack { node, at_ns, last_index, promised_index, damaged };
            match came_back.judge() {
                Ok(()) => self.judge.marks.hit(Mark::RotReported),
                Err(violation) => {
                    self.ended.get_or_insert(Ending::Violated(violation));
                }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_until_a_node_stays_up() {
        let mut supervisor = Supervisor::new(Entropy::new(7));
        let delays: Vec<u64> = (0..6).map(|_| supervisor.delay_ns(3)).collect();
        for (delay, doublings) in delays.iter().zip([0, 1, 2, 3, 3, 3]) {
            assert!((DELAY_NS.0 << doublings..=DELAY_NS.1 << doublings).contains(delay), "{delays:?}");
        }
        assert!(supervisor.came_up(3) && !supervisor.came_up(3) && !supervisor.came_up(1));
        assert!(supervisor.delay_ns(3) <= DELAY_NS.1);
        assert_eq!(Supervisor::new(Entropy::new(7)).delay_ns(3), delays[0]);
    }
}
