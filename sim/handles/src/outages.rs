//! Outages of handles: a healthy quorum must answer a write that one of its members or a
//! `ClusterClient` was asked for.
//!
//! The judge sets no alarm and makes no call, so it cannot change a run. Not here: the healthy
//! quorum ([`crate::fault_model::outages`]), and the demands after the healing
//! ([`super::demands`]).

use squall_raft::types::NodeId;

use super::calls::Scale;
use super::demands::transfer_ns;
use super::hooks::HandleHooks;
use super::{Cx, outside};
use crate::fault_model::Excuse;
use crate::fault_model::outages::{Outage, Outages};
use crate::plan::Plan;
use crate::scenario::What;

/// Handles get this time more than bare nodes, because they give a half-open connection up only
/// after such a silence.
const SILENCE_NS: u64 = 3_000_000_000;

pub(super) fn of(plan: &Plan) -> Outages {
    Outages::new(plan, Scale::of(plan).ns(SILENCE_NS).saturating_add(transfer_ns(plan)))
}

impl HandleHooks {
    /// Looks at the cluster, and judges the present outage.
    #[cold]
    pub(super) fn judge_outage(&mut self, cx: &mut Cx<'_>) {
        let (span_ns, before) = self.outages.look(cx.now_ns());
        let writes = cx.judge.calls.take_writes();
        if !self.outages.is_stated() && !cx.is_in_safety_phase() {
            return;
        }
        if writes.is_answered {
            let has_quorum =
                self.outages.awaits_quorum(cx) && self.healthy_quorum(cx, &|_| true).is_some();
            return self.outages.served(cx, has_quorum);
        }

        if self.outages.excuses(
            cx,
            Excuse::OutageDuringBacklog,
            !self.outages.is_stated() && may_have_backlog(cx),
        ) {
            return;
        }

        let went_on = before.and_then(|outage| {
            let quorum = self.healthy_quorum(cx, &|node| outage.quorum.contains(&node))?;
            let is_cut_off = is_in_force(cx, |what| matches!(what, What::CutClients(_)));
            let is_wanted = writes
                .callers
                .iter()
                .any(|node| quorum.contains(node) || *node == outside(cx.plan) && !is_cut_off);
            Some(outage.continued(quorum, if is_wanted { span_ns } else { 0 }))
        });
        let present =
            went_on.or_else(|| Some(Outage::new(cx.now_ns(), self.healthy_quorum(cx, &|_| true)?)));
        self.outages.judge(cx, present);
    }

    fn healthy_quorum(
        &self,
        cx: &Cx<'_>,
        is_meant: &dyn Fn(NodeId) -> bool,
    ) -> Option<Vec<NodeId>> {
        let has_defect = is_in_force(cx, |what| matches!(what, What::Defect { .. }));
        if self.outages.excuses(
            cx,
            Excuse::OutageDuringMaintenance,
            has_defect || !self.operator.is_at_rest(cx),
        ) {
            return None;
        }
        let roster = &cx.judge.roster;
        let serves = |node: NodeId| {
            roster.seat(node.0).serves && roster.is_of_main(roster.seat(node.0)) && is_meant(node)
        };
        self.outages.healthy_quorum(cx, self, &serves, &|_| false)
    }
}

fn is_in_force(cx: &Cx<'_>, is_meant: fn(&What) -> bool) -> bool {
    cx.faults()
        .struck
        .iter()
        .any(|struck| struck.ends_ns > cx.now_ns() && is_meant(&cx.plan.faults[struck.fault].what))
}

/// Returns whether slow commands or a narrow link may keep a healthy quorum busy for any time.
fn may_have_backlog(cx: &Cx<'_>) -> bool {
    cx.plan.engine.apply_time.high.0 > 0
        || is_in_force(cx, |what| matches!(what, What::Bandwidth { .. }))
}
