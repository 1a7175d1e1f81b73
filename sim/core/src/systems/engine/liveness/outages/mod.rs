//! Outages: if a quorum has been healthy and linked for some election timeouts, a write is
//! answered, also while faults happen.
//!
//! The judge looks at the cluster several times within the bound, and adds up the time since the
//! last answered write. The sum begins anew when there is no healthy quorum. Some time does not
//! count, because the cluster is not to blame:
//!
//! * No client waits, or no write has gone to the leader. Clients back off, and may wait for a dead
//!   node.
//! * The quorum needs the time to catch up (`backlog`), or its leader to apply slow commands. This
//!   does not hold if the scenario states its own bound.
//!
//! The judge sets no alarm and sends no request, so it cannot change a run. Not here: the demands
//! after the healing ([`super::demands`]).

mod backlog;
pub(crate) mod writes;

use std::mem::take;

use squall_raft::node::Node;
use squall_raft::types::NodeId;

pub(crate) use self::backlog::Backlog;
use self::writes::Asked;
use crate::fault_model::Excuse;
use crate::fault_model::outages::{Outage, acts};
use crate::run::context::Context;
use crate::run::subject::Subject;
use crate::scenario::Nanos;
use crate::systems::engine::hooks::EngineHooks;

impl<S: Subject> EngineHooks<S> {
    /// Looks at the cluster, and judges the present outage.
    #[cold]
    pub(crate) fn judge_outage(&mut self, cx: &mut Context<'_, S>) {
        let (span_ns, before) = self.outages.look(cx.now_ns());
        let is_judged =
            cx.is_in_safety_phase() || self.outages.is_stated() && self.silence.is_none();
        if !is_judged {
            return;
        }
        let (mut is_served, mut sent) = (false, (0, 0));
        for writes in cx.clients.callers_mut().map(|session| &mut session.writes) {
            let (entries, bytes) = take(&mut writes.sent);
            (is_served, sent) =
                (take(&mut writes.is_answered) || is_served, (sent.0 + entries, sent.1 + bytes));
        }
        self.work_off_backlogs(cx, sent, span_ns);
        if is_served {
            let has_quorum =
                self.outages.awaits_quorum(cx) && self.healthy_quorum(cx, |_| true).is_some();
            return self.outages.served(cx, has_quorum);
        }

        let went_on = before.and_then(|outage| self.proceed(cx, outage, span_ns));
        let present =
            went_on.or_else(|| Some(Outage::new(cx.now_ns(), self.healthy_quorum(cx, |_| true)?)));
        self.outages.judge(cx, present);
    }

    /// Adds the time since the last look to an outage. `None` if its quorum is no longer healthy,
    /// or nobody wants to write.
    fn proceed(&self, cx: &Context<'_, S>, mut outage: Outage, span_ns: u64) -> Option<Outage> {
        outage.quorum = self.healthy_quorum(cx, |node| outage.quorum.contains(&node))?;
        let outages = &self.outages;
        let agreed = self.agreed_leader(cx);
        let leader = agreed.map(|(_, leader)| NodeId(leader));
        let leader = leader.filter(|leader| {
            cx.judge.sight.cluster.leader() == Some(leader.0) && outage.quorum.contains(leader)
        });
        let mut asked = cx.clients.iter().filter_map(|client| client.caller().writes.asked);
        let waits_for_clients = leader.is_some_and(|leader| {
            !asked.any(|to| to == Asked::Cluster || to == Asked::Node(leader))
        });
        if waits_for_clients && cx.clients.totals().writes_in_flight == 0 {
            return None;
        }

        if !waits_for_clients {
            outage.asked = leader.and(agreed);
        }
        let is_wanted = (!waits_for_clients || outage.asked == agreed)
            && cx.clients.iter().any(|client| client.unanswered().is_some());
        let catches_up = !self.can_continue_without_backlog(cx, &outage.quorum)
            || leader.is_some_and(|node| applies_slowly(cx, node));
        if is_wanted
            && !outages.excuses(cx, Excuse::OutageDuringBacklog, catches_up && !outages.is_stated())
        {
            outage.counted_ns += span_ns;
        }
        Some(outage)
    }

    /// The largest healthy quorum among some nodes, if it has all the data that it needs.
    fn healthy_quorum(
        &self,
        cx: &Context<'_, S>,
        is_meant: impl Fn(NodeId) -> bool,
    ) -> Option<Vec<NodeId>> {
        let is_followed =
            |node: NodeId| self.agreed_leader(cx).is_some_and(|(_, leader)| leader == node.0);
        self.outages.healthy_quorum(cx, self, &is_meant, &is_followed)
    }

    fn is_healthy(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        acts(cx, node) && cx.is_well(self, node)
    }
}

/// Returns whether a node has slow commands to apply before it can answer a new one.
fn applies_slowly<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    let is_behind = |process: &Node<S::Machine>| {
        process.core().is_some_and(|core| process.applied() < core.commit_index())
    };
    cx.plan.engine.apply_time.high > Nanos(0) && cx.with_process(node, is_behind) == Some(true)
}
