//! The fault `Renew` in any Raft: an operator removes a node, empties its disk, and adds it again
//! at once.
//!
//! The empty node starts as a first member does. So the operator waits until all other nodes have
//! its removal on their disks, and it cannot win an election. For the same reason a node that has
//! been the only voter keeps its disk. Not here: the power loss with which the fault begins
//! (`run::faults`).

use squall_raft::types::NodeId;

use super::admin_requests;
use crate::protocol::system::OwnProtocol;
use crate::run::context::Context;
use crate::run::faults::actions::Order;
use crate::scenario::Mark;
use crate::system::FIRST_ALARM;

/// The kind of the operator's alarm.
const ALARM: u8 = FIRST_ALARM;

/// The time between two looks of the operator.
const LOOK_EVERY_NS: u64 = 10_000_000;

/// The time after which the operator repeats an admin request.
const TIMEOUT_NS: u64 = 500_000_000;

/// The operator's present job. There is one at a time.
#[derive(Clone, Copy)]
pub(crate) struct Renewal {
    node: u64,
    /// The place of the fault in the plan.
    fault: u32,
    is_empty: bool,
    order_at_ns: u64,
}

pub(crate) fn begin(cx: &mut Context<'_, OwnProtocol>, node: u64, fault: u32) {
    if cx.judge.renewal.is_none_or(|earlier| !earlier.is_empty) {
        let had_alarm = cx
            .judge
            .renewal
            .replace(Renewal { node, fault, is_empty: false, order_at_ns: 0 })
            .is_some();
        if !had_alarm {
            cx.wake(cx.now_ns(), ALARM, 0);
        }
    }
}

/// Takes the next step, and sets the alarm for the one after it.
pub(crate) fn proceed(protocol: &mut OwnProtocol, cx: &mut Context<'_, OwnProtocol>) {
    let Some(mut job) = cx.judge.renewal.take().filter(|_| cx.is_in_safety_phase()) else { return };
    if let Some(leader) = cx.judge.sight.cluster.leader() {
        let (raft, node) = (&cx.judge.raft, job.node);
        let members = raft.node(leader).members;
        if job.is_empty && members.voters.has(node) {
            return cx.judge.sight.marked(Mark::MemberRenewed);
        }
        if !job.is_empty && raft.were_alone.has(node) {
            return;
        }
        if !job.is_empty && leader != node && !members.has(node) && raft.have_all_but(node, leader)
        {
            empty(protocol, cx, NodeId(node));
            (job.is_empty, job.order_at_ns) = (true, 0);
        }
        if cx.now_ns() >= job.order_at_ns && (job.is_empty || members.has(node)) {
            let (voters, without) =
                if job.is_empty { (vec![node], Vec::new()) } else { (Vec::new(), vec![node]) };
            admin_requests::give(
                protocol,
                cx,
                (job.fault, Some(leader), &Order::Change { voters, learners: Vec::new(), without }),
            );
            job.order_at_ns = cx.now_ns() + TIMEOUT_NS;
        }
    }
    cx.judge.renewal = Some(job);
    cx.wake(cx.now_ns() + LOOK_EVERY_NS, ALARM, 0);
}

fn empty(protocol: &mut OwnProtocol, cx: &mut Context<'_, OwnProtocol>, node: NodeId) {
    cx.kill(node);
    cx.replace_disk(node);
    cx.judge.raft.lost_disk(node.0);
    if !cx.faults().holds_down(node.0) {
        cx.start(protocol, node);
    }
}
