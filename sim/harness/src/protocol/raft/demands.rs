//! The demands on a healed Raft: it has a leader, and each healthy member has applied the leader's
//! whole log.
//!
//! Not here: the answers that the clients of any protocol must get (`system`).

use squall_checkers::liveness::Demand;
use squall_raft::types::NodeId;

use super::reports::Nodes;
use crate::protocol::system::OwnProtocol;
use crate::run::context::Context;

/// The running nodes whose logs are the most up to date.
fn newest(cx: &Context<'_, OwnProtocol>) -> impl Iterator<Item = u64> {
    let end = |node: u64| (cx.judge.raft.node(node).log.last(), cx.judge.raft.node(node).log.len());
    let best = (1..=cx.plan.nodes).map(end).max();
    (1..=cx.plan.nodes).filter(move |node| Some(end(*node)) == best)
}

/// Switches the nodes off that no present member knows. One that has missed its removal may disturb
/// elections for ever.
pub(crate) fn retire_former_members(cx: &mut Context<'_, OwnProtocol>) {
    let with_members = |known: Nodes, _| {
        let is_member =
            |node: &u64| known.iter().any(|by| cx.judge.raft.node(by).members.has(*node));
        (1..=cx.plan.nodes).filter(is_member).fold(known, Nodes::with)
    };
    let known =
        (0..cx.plan.nodes).fold(newest(cx).fold(Nodes::default(), Nodes::with), with_members);
    for node in (1..=cx.plan.nodes).filter(|node| !known.has(*node)) {
        cx.kill(NodeId(node));
    }
}

/// Tells clients the members. Nodes that have left may send them around in a circle, and the whole
/// healthy quorum may have left.
pub(crate) fn direct_clients(cx: &mut Context<'_, OwnProtocol>) {
    let Some(leader) = cx.judge.sight.cluster.leader() else { return };
    let members = cx.judge.raft.node(leader).members;
    cx.clients.asked = cx
        .node_ids()
        .filter(|node| {
            node.0 == leader || members.has(node.0) && cx.healing().quorum.contains(node)
        })
        .collect();
}

/// The first demand that the cluster does not meet now, in words. A demand on any cluster also has
/// its name.
pub(crate) fn missing(cx: &Context<'_, OwnProtocol>) -> Option<(Option<Demand>, String)> {
    let Some(leader) = cx.judge.sight.cluster.leader() else {
        let is_stranded = newest(cx)
            .all(|node| !cx.judge.raft.node(node).members.configuration().is_voter(NodeId(node)));
        return Some(match is_stranded {
            true => (None, "nobody leads, and the newest log gives its node no vote".to_owned()),
            false => (Some(Demand::Leader), "there is no leader".to_owned()),
        });
    };
    Some((None, lag(cx, leader)?))
}

/// The first node that has not committed and applied the leader's whole log, in words.
fn lag(cx: &Context<'_, OwnProtocol>, leader: u64) -> Option<String> {
    let (raft, last) = (&cx.judge.raft, cx.judge.raft.node(leader).log.len() as u64);
    let (members, commit) = (raft.node(leader).members, raft.node(leader).commit);
    if commit < last {
        return Some(format!(
            "the leader, node {leader}, has committed up to index {commit}, expected its last \
             index {last}"
        ));
    }

    let NodeId(node) = cx
        .healing()
        .quorum
        .iter()
        .find(|NodeId(node)| members.has(*node) && raft.node(*node).applied != last)?;
    let (own, of_leader) =
        (raft.node(*node), format!("the leader, node {leader}, up to index {last}"));
    Some(match own.log.len() as u64 {
        _ if own.term > raft.node(leader).term => {
            format!("node {node} has a higher term than its leader, node {leader}")
        }
        index if index < last => {
            format!("node {node} has the log up to index {index}, and {of_leader}")
        }
        _ if own.commit < last => {
            format!("node {node} has committed up to index {}, and {of_leader}", own.commit)
        }
        _ => format!("node {node} has applied up to index {}, and {of_leader}", own.applied),
    })
}

/// Returns whether the cluster deserves more than its time: a node is still applying a backlog.
/// This ends at five times the limit.
pub(crate) fn is_catching_up(cx: &Context<'_, OwnProtocol>, bound_ns: u64) -> bool {
    let (now_ns, engine) = (cx.now_ns(), &cx.plan.engine);
    now_ns - cx.judge.raft.applied_at_ns
        < 10 * engine.election_timeout.high.0 + engine.apply_time.high.0
        && now_ns - cx.healing().at_ns < bound_ns.saturating_mul(5)
}
