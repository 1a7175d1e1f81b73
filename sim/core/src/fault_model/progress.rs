//! The nodes that must make progress after the healing, and the excuses of the others.
//!
//! Not here: the demands themselves, which each system states.

use squall_raft::types::NodeId;

use super::Excuse;
use crate::network::LinkFaults;
use crate::run::{clique, settings};
use crate::scenario::Expect;
use crate::system::{Context, Hooks, Judging as _, System};

/// The largest quorum that no permanent fault and no damage harms.
///
/// All healthy nodes stand in for it if the scenario itself states that the run progresses or
/// stalls. They also do if all nodes are healthy and linked, because the system has then lost its
/// quorum by itself.
pub(crate) fn healthy_quorum<S: System>(
    cx: &Context<'_, S>,
    hooks: &S::Hooks,
) -> Option<Vec<NodeId>> {
    let is_well = |node: NodeId| cx.is_well(hooks, node);
    let are_linked = |one: NodeId, other: NodeId| cx.faults().are_linked(one.0, other.0);
    let is_harmed =
        |node: NodeId| !is_well(node) || cx.node_ids().any(|other| !are_linked(node, other));

    let quorum = clique::core(&hooks.voters(cx), is_well, are_linked)
        .filter(|quorum| hooks.has_enough(cx, quorum));
    let knows_better =
        cx.plan.expect.ends().iter().any(|end| matches!(end, Expect::Progresses | Expect::Stalls));
    if quorum.is_none()
        && cx.excuses(Excuse::NoQuorum, !knows_better && cx.node_ids().any(is_harmed))
    {
        return None;
    }

    let quorum = quorum.unwrap_or_else(|| cx.node_ids().filter(|node| is_well(*node)).collect());
    cx.excuses(
        Excuse::NodeOutsideQuorum,
        cx.node_ids().any(|node| !quorum.contains(&node) && is_harmed(node)),
    );
    Some(quorum)
}

/// Returns whether a permanent fault may keep a leader from repairing a damaged node.
pub(crate) fn fault_hinders_repair<S: System>(
    cx: &Context<'_, S>,
    leader: NodeId,
    NodeId(node): NodeId,
) -> bool {
    let (faults, calm) = (cx.faults(), settings::calm(&cx.plan.network));
    let is_clear = |from, to| {
        faults.link_faults(from, to) == LinkFaults::default()
            && faults.link_weather(from, to) == calm
    };
    let is_linked =
        faults.are_linked(leader.0, node) && is_clear(leader.0, node) && is_clear(node, leader.0);
    let is_unharmed = faults.is_well(node) && faults.rate_ppm(node) == crate::clock::RATE_PPM_TRUE;
    faults.any_in_force() && !(cx.healing().quorum.contains(&leader) && is_unharmed && is_linked)
}

/// See [`Excuse::RefusedSnapshots`].
pub(crate) fn refused_snapshots<S: System>(
    cx: &Context<'_, S>,
    hooks: &S::Hooks,
    node: NodeId,
) -> bool {
    let needs_snapshot = || {
        cx.judge.sight().disks.wrote_astray(node.0)
            || cx.is_damaged(hooks, node) && !hooks.can_repair(cx, node)
    };
    cx.excuses(Excuse::RefusedSnapshots, refuses_all_snapshots(cx) && needs_snapshot())
}

pub(crate) const fn refuses_all_snapshots<S: System>(cx: &Context<'_, S>) -> bool {
    cx.plan.engine.refused_snapshots_ppm == 1_000_000
}

/// See [`Excuse::WitnessAhead`]. Otherwise a witness keeps each entry until every quorum has a
/// replica with it.
pub(crate) fn witness_ahead<S: System>(cx: &Context<'_, S>) -> bool {
    let sight = cx.judge.sight();
    cx.excuses(
        Excuse::WitnessAhead,
        !sight.changed_members.is_empty() || sight.disks.may_have_spoilt_data(),
    )
}

/// The time that a member which was away needs for this many entries, if each append has one and
/// they do not overlap. Without that member, the others may have continued as fast as they could.
/// See [`Excuse::SlowCatchUp`].
pub(crate) fn catch_up_ns<S: System>(cx: &Context<'_, S>, entries: u64) -> u64 {
    let round_trip_ns =
        cx.plan.network.latency.high.0.saturating_mul(2).saturating_add(cx.plan.disk.fsync.high.0);
    if cx.judge.sight().changed_members.is_empty() {
        0
    } else {
        entries.saturating_mul(round_trip_ns)
    }
}
