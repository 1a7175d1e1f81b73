//! Outages of any Raft: while faults happen, a healthy quorum must have a leader that commits its
//! log.
//!
//! Plain Raft promises that only if the other nodes are silent: down, paused or cut off. With
//! pre-vote and check-quorum it also holds beside nodes with partial links. The judge looks twice
//! in each election timeout.
//! Not here: the stricter demand on our own engine (`systems::engine::liveness`).

use squall_checkers::violation::{Property, Violation};
use squall_core::fault_model::Excuse;
use squall_core::fault_model::outages::{acts, allows_elections, usual_bound_ns};
use squall_raft::observation::RoleKind;
use squall_raft::types::NodeId;

use super::demands;
use super::reports::Nodes;
use crate::network::LinkFaults;
use crate::protocol::system::OwnProtocol;
use crate::run::clique;
use crate::run::context::Context;
use crate::run::text::Seconds;
use crate::scenario::{Nanos, What};
use crate::system::{Caught, Symptom};

/// The time in which a healthy quorum has not served.
#[derive(Clone, Default)]
pub(crate) struct Outage {
    due_ns: u64,
    since_ns: u64,
    /// The nodes that have been healthy since then.
    quorum: Vec<NodeId>,
}

impl Outage {
    /// Notes a fault that begins. It may be over before the next look. Of the admin requests,
    /// campaigns and leadership transfers count as faults.
    pub fn fault_began(&mut self, what: &What, nodes: &[u64]) {
        if !matches!(what, What::Snapshot(_) | What::Members(_) | What::Change { .. }) {
            self.quorum.retain(|node| !nodes.contains(&node.0));
        }
    }
}

pub(crate) fn judge(protocol: &OwnProtocol, cx: &mut Context<'_, OwnProtocol>) {
    let now_ns = cx.now_ns();
    if now_ns < cx.judge.outage.due_ns || !cx.is_in_safety_phase() || !cx.has_checks() {
        return;
    }
    let quorum =
        if serves(cx) { Vec::new() } else { healthy_quorum(protocol, cx).unwrap_or_default() };
    let outage = &mut cx.judge.outage;
    outage.due_ns = now_ns + cx.plan.engine.election_timeout.high.0 / 2;
    if quorum.is_empty() || quorum != outage.quorum {
        (outage.since_ns, outage.quorum) = (now_ns, quorum);
    } else if now_ns - outage.since_ns > usual_bound_ns(cx.plan) {
        accuse(cx);
    }
}

/// Returns whether entries are being applied, or the leader has committed its whole log.
fn serves(cx: &Context<'_, OwnProtocol>) -> bool {
    let (raft, engine) = (&cx.judge.raft, &cx.plan.engine);
    let is_done = |leader| raft.node(leader).commit >= raft.node(leader).log.len() as u64;
    cx.now_ns() - raft.applied_at_ns <= engine.election_timeout.high.0 + engine.apply_time.high.0
        || cx.judge.sight.cluster.leader().is_some_and(is_done)
}

fn healthy_quorum(protocol: &OwnProtocol, cx: &Context<'_, OwnProtocol>) -> Option<Vec<NodeId>> {
    let faults = cx.faults();
    let works = |NodeId(from), NodeId(to)| {
        faults.link_faults(from, to) == LinkFaults::default()
            && allows_elections(cx.plan, &faults.link_weather(from, to))
    };
    let are_linked = |one: NodeId, other: NodeId| {
        faults.are_linked(one.0, other.0) && works(one, other) && works(other, one)
    };
    let members = Vec::from_iter(
        cx.node_ids().map(|node| cx.judge.raft.node(node.0).members.configuration()),
    );
    let quorum =
        clique::core(&members, |node| acts(cx, node) && faults.is_well(node.0), are_linked);
    let is_overdue = cx.now_ns() - cx.judge.raft.applied_at_ns > usual_bound_ns(cx.plan);
    cx.excuses(Excuse::OutageWithoutQuorum, is_overdue && quorum.is_none());

    let quorum = quorum?;
    let is_disturbed = cx.node_ids().any(|node| {
        !quorum.contains(&node) && acts(cx, node) && may_disturb(protocol, cx, node.0, &quorum)
    });
    cx.excuses(Excuse::OutageBesideOutsider, is_overdue && is_disturbed);
    (!is_disturbed).then_some(quorum)
}

/// Returns whether a running node outside the quorum may keep it from serving. Pre-vote does not
/// stop a node that is a candidate already, and check-quorum does not stop a leader that a quorum
/// may answer.
fn may_disturb(
    protocol: &OwnProtocol,
    cx: &Context<'_, OwnProtocol>,
    node: u64,
    quorum: &[NodeId],
) -> bool {
    let (faults, engine) = (cx.faults(), &cx.plan.engine);
    let follows = |setting| protocol.claims.settings.contains(&setting);
    let has_defences =
        engine.pre_vote && engine.check_quorum && follows("pre_vote") && follows("check_quorum");
    let answers = |other: &u64| {
        !faults.is_cut_for_good(node, *other) && !faults.is_cut_for_good(*other, node)
    };
    let is_harmful = match cx.judge.sight.cluster.get(node).map(|view| view.role) {
        Some(RoleKind::Leader) if has_defences => cx
            .judge
            .raft
            .node(node)
            .members
            .is_quorum((1..=cx.plan.nodes).filter(answers).fold(Nodes::default(), Nodes::with)),
        role => !has_defences || role == Some(RoleKind::Candidate),
    };
    is_harmful && quorum.iter().any(|other| !faults.is_cut_for_good(node, other.0))
}

/// States the outage with the symptom that it would have after the healing.
#[cold]
fn accuse(cx: &mut Context<'_, OwnProtocol>) {
    let Some((unmet, what)) = demands::missing(cx) else { return };
    let (Outage { since_ns, quorum, .. }, bound) =
        (&cx.judge.outage, Nanos(usual_bound_ns(cx.plan)));
    let (since, nodes) =
        (Seconds(*since_ns), Vec::from_iter(quorum.iter().map(ToString::to_string)).join(", "));
    let found = format!(
        "{what}, though a quorum ({nodes}) has been healthy since {since}; expected progress \
         within {bound}"
    );
    let violation = cx.with_states(Violation::new(Property::Liveness, found));
    cx.judge.sight.found(Some(Caught::by("outages", violation).showing(unmet.map(Symptom::Unmet))));
}
