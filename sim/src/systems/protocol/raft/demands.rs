//! The demands on a healed Raft: it has a leader, and each healthy member has applied the leader's whole log.
//!
//! Not here: the answers that the clients of any protocol must get (`system`).

use squall_raft::types::NodeId;

use super::reports::Nodes;
use crate::arena::Arena;
use crate::plan::{Ends, Plan};
use crate::protocol::node::Host;
use crate::protocol::system::OwnProtocol;
use crate::run::{Both, Run};
use crate::scenario::What;
use crate::system::Watcher;

/// The running nodes whose logs are the most up to date.
fn newest<A: Arena<Host>>(run: &Run<OwnProtocol, A>) -> impl Iterator<Item = u64> {
    let end = |node: u64| (run.judge.raft.node(node).log.last(), run.judge.raft.node(node).log.len());
    let best = (1..=run.plan.nodes).map(end).max();
    (1..=run.plan.nodes).filter(move |node| Some(end(*node)) == best)
}

/// Switches the nodes off that no present member knows. One that has missed its removal may disturb elections for ever.
pub(crate) fn retire_former_members<A: Arena<Host>>(run: &mut Run<OwnProtocol, A>, observer: &mut Watcher<'_, OwnProtocol>) {
    let with_members = |known: Nodes, _| {
        let is_member = |node: &u64| known.iter().any(|by| run.judge.raft.node(by).members.has(*node));
        (1..=run.plan.nodes).filter(is_member).fold(known, Nodes::with)
    };
    let known = (0..run.plan.nodes).fold(newest(run).fold(Nodes::default(), Nodes::with), with_members);
    for node in (1..=run.plan.nodes).filter(|node| !known.has(*node)) {
        run.arena.kill(NodeId(node), &mut Both::of(&mut run.judge, observer));
    }
}

/// Tells clients the members. Nodes that have left may send them around in a circle, and the whole core may have left.
pub(crate) fn direct_clients<A: Arena<Host>>(run: &mut Run<OwnProtocol, A>) {
    let Some(leader) = run.sight().cluster.leader() else { return };
    let members = run.judge.raft.node(leader).members;
    run.asked = run.arena.node_ids().filter(|node| node.0 == leader || members.has(node.0) && run.core.contains(node)).collect();
}

/// The first demand that the cluster does not meet now.
pub(crate) fn missing<A: Arena<Host>>(run: &Run<OwnProtocol, A>) -> Option<String> {
    let Some(leader) = run.sight().cluster.leader() else {
        let is_stranded = newest(run).all(|node| !run.judge.raft.node(node).members.configuration().is_voter(NodeId(node)));
        return Some(
            if is_stranded { "nobody leads, and the newest log gives its node no vote" } else { "there is no leader" }.to_owned(),
        );
    };
    let (raft, last) = (&run.judge.raft, run.judge.raft.node(leader).log.len() as u64);
    let (members, commit) = (raft.node(leader).members, raft.node(leader).commit);
    if commit < last {
        return Some(format!("the leader, node {leader}, has committed up to index {commit}, expected its last index {last}"));
    }
    let NodeId(node) = run.core.iter().find(|NodeId(node)| members.has(*node) && raft.node(*node).applied != last)?;
    let (own, of_leader) = (raft.node(*node), format!("the leader, node {leader}, up to index {last}"));
    Some(match own.log.len() as u64 {
        _ if own.term > raft.node(leader).term => format!("node {node} has a higher term than its leader, node {leader}"),
        index if index < last => format!("node {node} has the log up to index {index}, and {of_leader}"),
        _ if own.commit < last => format!("node {node} has committed up to index {}, and {of_leader}", own.commit),
        _ => format!("node {node} has applied up to index {}, and {of_leader}", own.applied),
    })
}

/// Returns whether the cluster deserves more than its time: a node is still applying a backlog. This ends at five times the limit.
pub(crate) fn is_catching_up<A: Arena<Host>>(run: &Run<OwnProtocol, A>, bound_ns: u64) -> bool {
    let (now_ns, engine) = (run.arena.now(), &run.plan.engine);
    now_ns - run.judge.raft.applied_at_ns < 10 * engine.election_timeout.high.0 + engine.apply_time.high.0
        && now_ns - run.healed_at_ns < bound_ns.saturating_mul(5)
}

/// Lets permanent faults end with the safety phase, unless they keep nodes down. Raft itself promises no progress beside a node that
/// is only half there. Returns whether the plan had such a fault.
pub(crate) fn end_partial_faults(plan: &mut Plan) -> bool {
    let partial = plan.faults.iter_mut().filter(|fault| !matches!(fault.what, What::Kill(_) | What::PowerLoss(_)));
    partial.filter(|fault| fault.ends == Ends::Never).map(|fault| fault.ends = Ends::WithPhase).count() > 0
}
