//! Members that have lost their disk: their operator lets them begin a new incarnation, and starts them with a new disk.
//!
//! Until such a member votes again, the cluster has one copy of the log less. So its disk counts as damaged for that time: the
//! atlas forbids further losses that no cluster survives, and no progress is demanded of the member.
//! Not here: the change itself, which is the engine's work; disks that stay lost (`run::phases::supervisor`).

use squall_raft::membership::{Change, Configuration};
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::{Incarnation, NodeId};

use crate::arena::Arena;
use crate::disk::{Disk, DiskFault};
use crate::entropy::v1::mix;
use crate::run::subject::Subject;
use crate::run::{AlarmToken, Both, Phase, Run};
use crate::scenario::Mark;
use crate::systems::squall::RENEWAL_ALARM;
use crate::world::{ClientId, Observer, RequestHandle};

/// The time between two looks of the operator.
const LOOK_EVERY_NS: u64 = 50_000_000;

/// A member that has lost its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// It is down, and this was its last incarnation.
    Lost(Incarnation),
    /// It runs in this incarnation, and does not vote yet.
    Back(Incarnation),
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Notes that a node has lost its disk, unless the atlas has forbidden it.
    pub(crate) fn lose(&mut self, node: u64) {
        if self.arena.with_disk(NodeId(node), Disk::is_wiped).unwrap_or(false) {
            // No message may reach it that was meant for what it was, so every configuration counts, committed or not.
            let known = self.configurations();
            let last = known.iter().map(|members| members.incarnation(NodeId(node))).max().unwrap_or_default();
            self.state.lost.insert(node, Renewal::Lost(last));
        }
    }

    /// True if the node has lost its disk and may not start yet.
    pub(crate) fn is_lost(&self, node: u64) -> bool {
        matches!(self.state.lost.get(&node), Some(Renewal::Lost(_)))
    }

    /// Lets the operator look after a node that has lost its disk.
    pub(crate) fn renew(&mut self, node: u64, observer: &mut dyn Observer<Node<S::Machine>>) {
        let Some(renewal) = self.state.lost.get(&node).copied().filter(|_| self.phase == Phase::Safety) else { return };
        let id = NodeId(node);
        let leaders = self.leaders();
        let members = leaders.iter().find_map(|leader| self.committed_members(*leader));
        let present = members.as_ref().map(|members| members.incarnation(id));
        match renewal {
            Renewal::Lost(before) => match present.filter(|present| *present > before) {
                Some(present) => self.start_anew(id, present, observer),
                None => {
                    // A new disk often comes with a new machine.
                    let change = self.with_new_address(
                        Change::default().renewed(id),
                        id,
                        mix(self.plan.seed, node, self.arena.now(), 0, 0),
                    );
                    // A late copy of the order must not renew the member again, because its new folder would halt.
                    let orders = members.iter().flat_map(|members| leaders.iter().map(move |leader| (*leader, members)));
                    for (leader, members) in orders {
                        let request = Request::Change(change.clone().only_if(members.clone()));
                        let both = &mut Both::of(&mut self.judge, observer);
                        self.arena.request(ClientId(0), RequestHandle(0), leader, request, both);
                    }
                }
            },
            Renewal::Back(now) if present == Some(now) && members.is_some_and(|members| members.is_voter(id)) => {
                self.state.lost.remove(&node);
                self.judge.sight.marks.hit(Mark::MemberRenewed);
                return;
            }
            Renewal::Back(_) => {}
        }
        let alarm = AlarmToken::OfSystem { kind: RENEWAL_ALARM, number: u32::try_from(node).unwrap_or(u32::MAX) };
        self.wake(self.arena.now() + LOOK_EVERY_NS, alarm, observer);
    }

    /// True if a member halts because a late copy of its order has renewed it a second time. The order's condition cannot prevent
    /// that for the first renewal of a cluster, because members without incarnations stand for all with the same roles.
    pub(crate) fn is_renewed_twice(&self, node: NodeId, reason: &str) -> bool {
        let is_later = |members: &Configuration| members.incarnation(node) > Incarnation(1);
        self.judge.nodes.incarnation(node.0) == Incarnation(1)
            && reason.contains("was renewed")
            && self.configurations().iter().any(is_later)
    }

    fn start_anew(&mut self, node: NodeId, incarnation: Incarnation, observer: &mut dyn Observer<Node<S::Machine>>) {
        let both = &mut Both::of(&mut self.judge, observer);
        self.arena.inflict(node, u32::MAX, DiskFault::Replace, true, both);
        let change = |config: &mut squall_raft::node::NodeConfig<S::Machine>| {
            (config.raft.initialize, config.raft.me.incarnation) = (true, incarnation);
        };
        self.arena.reconfigure(node, change, both);
        self.lose_database(node);
        self.forget_slips(node, observer);
        self.state.configs.entry(node).and_modify(|config| config.me.incarnation = incarnation);
        self.judge.nodes.begins(node, incarnation);
        self.forget_starts(node);
        self.state.lost.insert(node.0, Renewal::Back(incarnation));
        self.start_if_down(node.0, observer);
    }

    /// The members by a node's log, if they are committed.
    fn committed_members(&self, node: NodeId) -> Option<Configuration> {
        let of = |process: &Node<S::Machine>| {
            let core = process.core()?;
            let (since, members) = core.present_members();
            (since <= core.commit_index()).then(|| members.clone())
        };
        self.arena.with_process(node, of).flatten()
    }
}
