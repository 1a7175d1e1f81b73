//! Outages: if a quorum has been healthy and linked for some election timeouts, a write is answered, also while faults happen.
//!
//! The judge looks at the cluster several times within the bound, and adds up the time since the last answered write. The sum begins
//! anew when there is no healthy quorum (`health`). Some time does not count, because the cluster is not to blame:
//!
//! * No client waits, or no write has gone to the leader. Clients back off, and may wait for a dead node.
//! * The quorum needs the time to catch up (`backlog`), or its leader to apply slow commands. This does not hold if the scenario states
//!   its own bound.
//!
//! The judge sets no alarm and sends no request, so it cannot change a run. Not here: the demands after the healing
//! ([`super::demands`]).

mod backlog;
mod health;
pub(crate) mod writes;

use std::collections::BTreeMap;
use std::mem::{replace, take};

use squall_checkers::violation::{Property, Violation};
use squall_raft::node::Node;
use squall_raft::types::NodeId;

use self::backlog::Backlog;
use self::writes::Asked;
use crate::plan::Plan;
use crate::run::context::Context;
use crate::run::record::text::Seconds;
use crate::run::subject::Subject;
use crate::scenario::{Expect, Family, Nanos, What};
use crate::systems::raft::outages::usual_bound_ns;
use crate::systems::squall::hooks::EngineHooks;

/// The fewest looks within the bound.
const LOOKS_MIN: u64 = 16;

/// The shortest time between two looks.
const INTERVAL_NS_MIN: u64 = 1_000_000;

/// The present outage, and the facts that excuse one.
#[derive(Clone, Debug)]
pub(crate) struct Outages {
    /// The time of the next look.
    pub due_ns: u64,
    looked_ns: u64,
    interval_ns: u64,
    bound_ns: u64,
    /// The bound from the first answer on. A short one does not hold for the start of the cluster.
    later_bound_ns: u64,
    /// True if the bound is the scenario's own.
    is_stated: bool,
    present: Option<Outage>,
    /// By node.
    backlogs: BTreeMap<NodeId, Backlog>,
}

/// A time in which no write is answered.
#[derive(Clone, Debug)]
struct Outage {
    since_ns: u64,
    /// The part of that time which counts.
    counted_ns: u64,
    /// The nodes that were healthy and linked all the time.
    quorum: Vec<NodeId>,
    /// The last leader that has got a write, with its term. The client may have gone on to other nodes since.
    asked: Option<(u64, u64)>,
}

impl Outages {
    pub fn new(plan: &Plan) -> Self {
        let stated = |end: &Expect| if let Expect::ServesWithin(bound) = end { Some(bound.0) } else { None };
        let (stated_ns, timeout_ns) = (plan.expect.ends().iter().filter_map(stated).max(), plan.engine.election_timeout.high.0);
        let usual_ns = usual_bound_ns(plan);
        let later_bound_ns = stated_ns.unwrap_or(usual_ns);
        Self {
            due_ns: 0,
            looked_ns: 0,
            interval_ns: (timeout_ns / 2).min(later_bound_ns / LOOKS_MIN).max(INTERVAL_NS_MIN),
            bound_ns: later_bound_ns.max(usual_ns),
            later_bound_ns,
            is_stated: stated_ns.is_some(),
            present: None,
            backlogs: BTreeMap::new(),
        }
    }

    /// Notes a fault that begins at some nodes. It may be over before the next look. A cluster must serve during the orders of
    /// operators, except for those that depose its leader by force.
    pub fn fault_began(&mut self, what: &What, nodes: &[u64]) {
        let is_harmless = what.family() == Family::Operator && !matches!(what, What::Campaign(_));
        if let Some(outage) = self.present.as_mut().filter(|_| !is_harmless) {
            outage.quorum.retain(|node| !nodes.contains(&node.0));
        }
    }
}

impl<S: Subject> EngineHooks<S> {
    /// Looks at the cluster, and judges the present outage.
    #[cold]
    pub(crate) fn judge_outage(&mut self, cx: &mut Context<'_, S>) {
        let (now_ns, outages) = (cx.now_ns(), &mut self.outages);
        let looked_ns = replace(&mut outages.looked_ns, now_ns);
        outages.due_ns = now_ns.saturating_add(outages.interval_ns);
        let is_judged = cx.is_in_safety_phase() || outages.is_stated && self.silence.is_none();
        let before = outages.present.take();
        if !is_judged {
            return;
        }
        let (mut is_served, mut sent) = (false, (0, 0));
        for writes in cx.clients.callers_mut().map(|session| &mut session.writes) {
            let (entries, bytes) = take(&mut writes.sent);
            (is_served, sent) = (take(&mut writes.is_answered) || is_served, (sent.0 + entries, sent.1 + bytes));
        }
        self.work_off_backlogs(cx, sent, now_ns - looked_ns);
        if is_served {
            self.outages.bound_ns = self.outages.later_bound_ns;
            return;
        }
        let went_on = before.and_then(|outage| self.go_on(cx, outage, now_ns - looked_ns));
        let begins = || Some(Outage { since_ns: now_ns, counted_ns: 0, asked: None, quorum: self.healthy_quorum(cx, |_| true)? });
        let present = went_on.or_else(begins);
        let too_long = present.as_ref().filter(|outage| outage.counted_ns > self.outages.bound_ns);
        let violation = too_long.map(|outage| self.accuse(cx, outage));
        cx.judge.sight.found_by("outages", violation);
        self.outages.present = present;
    }

    /// Adds the time since the last look to an outage. `None` if its quorum is no longer healthy, or nobody wants to write.
    fn go_on(&self, cx: &Context<'_, S>, mut outage: Outage, span_ns: u64) -> Option<Outage> {
        outage.quorum = self.healthy_quorum(cx, |node| outage.quorum.contains(&node))?;
        let outages = &self.outages;
        let agreed = self.agreed_leader(cx);
        let leader = agreed.map(|(_, leader)| NodeId(leader));
        let leader = leader.filter(|leader| cx.judge.sight.cluster.leader() == Some(leader.0) && outage.quorum.contains(leader));
        let mut asked = cx.clients.iter().filter_map(|client| client.caller().writes.asked);
        let waits_for_clients = leader.is_some_and(|leader| !asked.any(|to| to == Asked::Cluster || to == Asked::Node(leader)));
        if waits_for_clients && cx.clients.totals().writes_in_flight == 0 {
            return None;
        }
        if !waits_for_clients {
            outage.asked = leader.and(agreed);
        }
        let is_wanted =
            (!waits_for_clients || outage.asked == agreed) && cx.clients.iter().any(|client| client.unanswered().is_some());
        let catches_up =
            !self.can_go_on_without_backlog(cx, &outage.quorum) || leader.is_some_and(|node| applies_slowly(cx, node));
        if is_wanted && (outages.is_stated || !catches_up) {
            outage.counted_ns += span_ns;
        }
        Some(outage)
    }

    fn accuse(&self, cx: &Context<'_, S>, outage: &Outage) -> Box<Violation> {
        let nodes: Vec<String> = outage.quorum.iter().map(ToString::to_string).collect();
        let found = format!(
            "found an outage: no write was answered from {} to {}, though the nodes {} were a healthy and linked quorum; expected an \
             answer within {} (`expect: ServesWithin(..)` states another bound)",
            Seconds(outage.since_ns),
            Seconds(cx.now_ns()),
            nodes.join(", "),
            Nanos(self.outages.bound_ns),
        );
        cx.with_states(Violation::new(Property::Liveness, found))
    }
}

/// Returns whether a node has slow commands to apply before it can answer a new one.
fn applies_slowly<S: Subject>(cx: &Context<'_, S>, node: NodeId) -> bool {
    let is_behind = |process: &Node<S::Machine>| process.core().is_some_and(|core| process.applied() < core.commit_index());
    cx.plan.engine.apply_time.high > Nanos(0) && cx.with_process(node, is_behind) == Some(true)
}
