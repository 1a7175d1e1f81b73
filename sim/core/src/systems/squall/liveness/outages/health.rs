//! The healthy quorum: nodes of which answers can be demanded while faults happen.
//!
//! Its nodes run, no fault holds them back, and their disks are intact. All links between them work in both directions, lose few
//! messages, and are fast enough for elections. A narrow link counts as working. Not here: the time to catch up ([`super::backlog`]).

use squall_raft::observation::RoleKind;
use squall_raft::types::NodeId;

use crate::run::clique;
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::systems::raft::outages::allows_elections;
use crate::systems::squall::hooks::EngineHooks;

impl<S: Subject> EngineHooks<S> {
    /// The largest healthy quorum among some nodes, with the leader if possible. `None` if there is none, or if another node may
    /// keep it from serving.
    pub(super) fn healthy_quorum(&self, cx: &Context<'_, S>, is_meant: impl Fn(NodeId) -> bool) -> Option<Vec<NodeId>> {
        let configurations = self.configurations(cx);
        let are_linked = |one, other| self.is_healthy_link(cx, one, other) && self.is_healthy_link(cx, other, one);
        let around = |leader: Option<NodeId>| {
            let fits =
                |node| is_meant(node) && self.is_healthy(cx, node) && leader.is_none_or(|it| it == node || are_linked(it, node));
            clique::core(&configurations, fits, are_linked)
        };
        let leader = cx.judge.sight.cluster.leader().map(NodeId);
        let quorum = leader.and_then(|_| around(leader)).or_else(|| around(None))?;
        let is_disturbed = cx.node_ids().any(|node| !quorum.contains(&node) && self.may_disturb(cx, node, &quorum));
        (self.can_serve(cx, &quorum) && !is_disturbed).then_some(quorum)
    }

    pub(super) fn is_healthy(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        cx.judge.sight.cluster.get(node.0).is_some_and(|view| view.running && !view.paused) && cx.is_well(self, node)
    }

    /// Returns whether a directed link is healthy. A scenario that states a bound does so for its own weather.
    pub(super) fn is_healthy_link(&self, cx: &Context<'_, S>, from: NodeId, to: NodeId) -> bool {
        let (weather, faults) = (cx.faults().link_weather(from.0, to.0), cx.faults().link_faults(from.0, to.0));
        let is_fair = allows_elections(cx.plan, &weather) || self.outages.is_stated && weather == cx.plan.network;
        cx.faults().are_linked(from.0, to.0) && faults.kinds.is_empty() && faults.garble_ppm == 0 && is_fair
    }

    /// Returns whether a node outside the quorum may keep it from serving. Raft has no defence against a leader that is heard, and
    /// is slow or loses its appends. Without pre-vote and check-quorum, it has none against any node with bad links.
    fn may_disturb(&self, cx: &Context<'_, S>, node: NodeId, quorum: &[NodeId]) -> bool {
        let Some(view) = cx.judge.sight.cluster.get(node.0).filter(|view| view.running) else { return false };
        if !(cx.plan.engine.pre_vote && cx.plan.engine.check_quorum) {
            return true;
        }
        let is_heard = !view.paused && quorum.iter().any(|other| cx.faults().are_linked(node.0, other.0));
        let is_followed = self.agreed_leader(cx).is_some_and(|(_, leader)| leader == node.0);
        matches!(view.role, RoleKind::Leader | RoleKind::Candidate) && (is_heard || is_followed)
    }
}
