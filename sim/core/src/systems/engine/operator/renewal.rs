//! Members that have lost their disk: their operator lets them begin a new incarnation, and starts
//! them with a new disk.
//!
//! Until such a member votes again, the cluster has one copy of the log less. So its disk counts as
//! damaged for that time: the atlas forbids further losses that no cluster survives, and no
//! progress is demanded of the member.
//! Not here: the change itself, which is the engine's work; disks that stay lost
//! (`run::context::health`).

use squall_raft::membership::{Change, Configuration};
use squall_raft::node::Node;
use squall_raft::node::request::Request;
use squall_raft::types::{Incarnation, NodeId};

use super::members::{leaders, send, with_new_address};
use crate::disk::Disk;
use crate::entropy::v1::mix;
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::scenario::Mark;
use crate::systems::engine::hooks::{EngineHooks, RENEWAL_ALARM};

/// The time between two looks of the operator.
const LOOK_EVERY_NS: u64 = 50_000_000;

/// A member that has lost its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// The node is down, and this was its last incarnation.
    Lost(Incarnation),
    /// The node runs in this incarnation, and does not vote yet.
    Back(Incarnation),
}

impl<S: Subject> EngineHooks<S> {
    /// Notes that a node has lost its disk, unless the atlas has forbidden it.
    pub(crate) fn lose(&mut self, cx: &Context<'_, S>, node: u64) {
        if cx.with_disk(NodeId(node), Disk::is_wiped).unwrap_or(false) {
            // No message may reach it that was meant for what it was, so every configuration
            // counts, committed or not. One that has removed the node may still be truncated, and
            // does not tell which incarnation the node had.
            let id = NodeId(node);
            let at_most = |members: &Configuration| {
                if members.contains(id) {
                    members.incarnation(id)
                } else {
                    members.latest_incarnation()
                }
            };
            let last = self.configurations(cx).iter().map(at_most).max().unwrap_or_default();
            self.lost.insert(node, Renewal::Lost(last));
        }
    }

    /// True if the node has lost its disk and may not start yet.
    pub(crate) fn is_lost(&self, node: u64) -> bool {
        matches!(self.lost.get(&node), Some(Renewal::Lost(_)))
    }

    /// Lets the operator look after a node that has lost its disk.
    pub(crate) fn renew(&mut self, cx: &mut Context<'_, S>, node: u64) {
        let Some(renewal) = self.lost.get(&node).copied().filter(|_| cx.is_in_safety_phase())
        else {
            return;
        };

        let id = NodeId(node);
        let leaders = leaders(cx);
        let members = leaders.iter().find_map(|leader| committed_members(cx, *leader));
        let present = members.as_ref().map(|members| members.incarnation(id));
        match renewal {
            Renewal::Lost(before) => match present.filter(|present| *present > before) {
                Some(present) => self.start_anew(cx, id, present),
                None => {
                    // A new disk often comes with a new machine.
                    let change = with_new_address(
                        cx.plan,
                        Change::default().renewed(id),
                        id,
                        mix(cx.plan.seed, node, cx.now_ns(), 0, 0),
                    );
                    // A late copy of the admin request must not renew the member again, because its
                    // new folder would halt.
                    let orders = members
                        .iter()
                        .flat_map(|members| leaders.iter().map(move |leader| (*leader, members)));
                    for (leader, members) in orders {
                        let request = Request::Change(change.clone().only_if(members.clone()));
                        send(cx, leader, request);
                    }
                }
            },
            Renewal::Back(now)
                if present == Some(now) && members.is_some_and(|members| members.is_voter(id)) =>
            {
                self.lost.remove(&node);
                cx.judge.sight.marks.hit(Mark::MemberRenewed);
                return;
            }
            Renewal::Back(_) => {}
        }

        cx.wake(
            cx.now_ns() + LOOK_EVERY_NS,
            RENEWAL_ALARM,
            u32::try_from(node).unwrap_or(u32::MAX),
        );
    }

    fn start_anew(&mut self, cx: &mut Context<'_, S>, node: NodeId, incarnation: Incarnation) {
        cx.replace_disk(node);
        let change = |config: &mut squall_raft::node::NodeConfig<S::Machine>| {
            (config.raft.initialize, config.raft.me.incarnation) = (true, incarnation);
        };
        cx.reconfigure(node, change);
        self.lose_database(cx.plan, node);
        self.forget_operator_errors(cx, node);
        self.configs.entry(node).and_modify(|config| config.me.incarnation = incarnation);
        cx.judge.nodes.begins(node, incarnation);
        self.forget_starts(cx, node);
        self.lost.insert(node.0, Renewal::Back(incarnation));
        if !cx.faults().holds_down(node.0) {
            cx.start(self, node);
        }
    }
}

/// The members by a node's log, if they are committed.
fn committed_members<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> Option<Configuration> {
    let of = |process: &Node<S::Machine>| {
        let core = process.core()?;
        let (since, members) = core.present_members();
        (since <= core.commit_index()).then(|| members.clone())
    };
    cx.with_process(node, of).flatten()
}
