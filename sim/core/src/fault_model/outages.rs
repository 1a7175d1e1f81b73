//! The terms on which any Raft must serve while faults happen, and the clock of an outage.
//!
//! The nodes of a *healthy quorum* run, no fault holds them back, and their disks are intact. All
//! links between them work in both directions, lose few messages, and are fast enough for
//! elections. Not here: the time that counts, which each system decides.

use squall_checkers::violation::{Property, Violation};
use squall_raft::observation::RoleKind;
use squall_raft::types::NodeId;

use super::Excuse;
use crate::plan::{Network, Plan};
use crate::run::clique;
use crate::run::record::text::Seconds;
use crate::scenario::{Expect, Family, Nanos, What};
use crate::system::{Context, Hooks, Judging as _, System};

/// The fewest looks within the bound.
const LOOKS_MIN: u64 = 16;

/// The shortest time between two looks.
const INTERVAL_NS_MIN: u64 = 1_000_000;

/// The least bound of a scenario that states none, in longest election timeouts T. A leader that
/// cannot serve steps down within 2 T, stickiness ends within T, and the lowest priority waits 3 T
/// longer. The rest is for elections that fail by chance.
const ELECTION_TIMEOUTS: u64 = 15;

/// The maximum number of messages per million that a healthy link loses, and the most that it holds
/// back.
const MISHAPS_PPM_MAX: u32 = 50_000;

/// The longest outage in a scenario that states no bound.
pub fn usual_bound_ns(plan: &Plan) -> u64 {
    ELECTION_TIMEOUTS
        .max(plan.settle_election_timeouts / 3)
        .saturating_mul(plan.engine.election_timeout.high.0)
}

/// Returns whether most elections succeed in this weather. A vote must take far less time than the
/// timeouts differ.
pub fn allows_elections(plan: &Plan, weather: &Network) -> bool {
    let (timeout, disk) = (plan.engine.election_timeout, plan.disk);
    let vote_ns = weather
        .latency
        .high
        .0
        .saturating_add(disk.fsync.high.0)
        .saturating_add(disk.write.high.0)
        .saturating_mul(2);
    let is_fast = vote_ns <= timeout.low.0.min(timeout.high.0 - timeout.low.0) / 2;
    let has_fast_disks =
        disk.slow_ppm == 0 || disk.slow_ppm <= MISHAPS_PPM_MAX && disk.slow.high <= timeout.high;
    is_fast && has_fast_disks && weather.loss_ppm.max(weather.reorder_ppm) <= MISHAPS_PPM_MAX
}

/// The present outage, and its bound.
#[derive(Clone, Debug)]
pub struct Outages {
    /// The time of the next look.
    pub due_ns: u64,
    looked_ns: u64,
    /// The time of the last look that has found an answered write.
    served_ns: u64,
    interval_ns: u64,
    bound_ns: u64,
    /// The scenario's own bound. A short one holds only from the first answer on.
    stated_ns: Option<u64>,
    present: Option<Outage>,
}

/// A time in which no write is answered.
#[derive(Clone, Debug)]
pub struct Outage {
    since_ns: u64,
    /// The part of that time which counts.
    pub counted_ns: u64,
    /// The nodes that were healthy and linked all the time.
    pub quorum: Vec<NodeId>,
    /// The last leader that has got a write, with its term. The client may have proceeded to other
    /// nodes since.
    pub(crate) asked: Option<(u64, u64)>,
}

impl Outage {
    /// An outage of which no time has counted yet.
    pub const fn new(since_ns: u64, quorum: Vec<NodeId>) -> Self {
        Self { since_ns, counted_ns: 0, quorum, asked: None }
    }

    /// The same outage after more time that counts, with the nodes that are still healthy.
    #[must_use]
    pub fn continued(self, quorum: Vec<NodeId>, span_ns: u64) -> Self {
        Self { quorum, counted_ns: self.counted_ns + span_ns, ..self }
    }
}

impl Outages {
    /// `grace_ns` is added to the usual bound.
    pub fn new(plan: &Plan, grace_ns: u64) -> Self {
        let stated =
            |end: &Expect| if let Expect::ServesWithin(bound) = end { Some(bound.0) } else { None };
        let (stated_ns, usual_ns) = (
            plan.expect.ends().iter().filter_map(stated).max(),
            usual_bound_ns(plan).saturating_add(grace_ns),
        );
        let later_ns = stated_ns.unwrap_or(usual_ns);
        let interval_ns = (plan.engine.election_timeout.high.0 / 2)
            .min(later_ns / LOOKS_MIN)
            .max(INTERVAL_NS_MIN);
        Self {
            due_ns: 0,
            looked_ns: 0,
            served_ns: 0,
            interval_ns,
            bound_ns: later_ns.max(usual_ns),
            stated_ns,
            present: None,
        }
    }

    /// Returns whether the scenario states its own bound.
    pub const fn is_stated(&self) -> bool {
        self.stated_ns.is_some()
    }

    /// Notes a fault that begins at some nodes. It may be over before the next look. A cluster must
    /// serve during admin requests, except for those that depose its leader by force.
    pub fn fault_began(&mut self, what: &What, nodes: &[u64]) {
        let is_harmless = what.family() == Family::Operator && !matches!(what, What::Campaign(_));
        if let Some(outage) = self.present.as_mut().filter(|_| !is_harmless) {
            outage.quorum.retain(|node| !nodes.contains(&node.0));
        }
    }

    /// Begins a look. Returns the time since the last one, and the outage so far, which ends unless
    /// [`Self::judge`] gets it back.
    pub const fn look(&mut self, now_ns: u64) -> (u64, Option<Outage>) {
        self.due_ns = now_ns.saturating_add(self.interval_ns);
        (now_ns - std::mem::replace(&mut self.looked_ns, now_ns), self.present.take())
    }

    /// Returns whether the scenario's own bound has not met a healthy quorum so far.
    pub fn awaits_quorum<S: System>(&self, cx: &Context<'_, S>) -> bool {
        self.is_stated() && !cx.judge.sight().has_outage_bound
    }

    /// Ends a look that has found an answered write.
    pub fn served<S: System>(&mut self, cx: &mut Context<'_, S>, has_quorum: bool) {
        self.served_ns = cx.now_ns();
        self.bound_ns = self.stated_ns.unwrap_or(self.bound_ns);
        cx.judge.sight_mut().has_outage_bound |= has_quorum;
    }

    /// Returns `has_cause`. The excuse is counted only if no write was answered for longer than the
    /// bound.
    pub fn excuses<S: System>(&self, cx: &Context<'_, S>, excuse: Excuse, has_cause: bool) -> bool {
        cx.excuses(excuse, has_cause && cx.now_ns() - self.served_ns > self.bound_ns);
        has_cause
    }

    /// Ends any other look, and fails the run if its outage is too long.
    pub fn judge<S: System>(&mut self, cx: &mut Context<'_, S>, present: Option<Outage>) {
        if let Some(outage) = present.as_ref().filter(|outage| outage.counted_ns > self.bound_ns) {
            let found = format!(
                "found an outage: no write was answered from {} to {}, though the nodes {} were a \
                 healthy and linked quorum; expected an answer within {} (`expect: \
                 ServesWithin(..)` states another bound)",
                Seconds(outage.since_ns),
                Seconds(cx.now_ns()),
                Vec::from_iter(outage.quorum.iter().map(ToString::to_string)).join(", "),
                Nanos(self.bound_ns),
            );
            let violation = cx.with_states(Violation::new(Property::Liveness, found));
            cx.judge.sight_mut().found_by("outages", Some(violation));
        }
        self.present = present;
    }

    /// The largest healthy quorum among some nodes, with the leader if possible. `None` if there is
    /// none, or if another node may keep it from serving.
    pub fn healthy_quorum<S: System>(
        &self,
        cx: &Context<'_, S>,
        hooks: &S::Hooks,
        is_meant: &dyn Fn(NodeId) -> bool,
        is_followed: &dyn Fn(NodeId) -> bool,
    ) -> Option<Vec<NodeId>> {
        let configurations = hooks.voters(cx);
        let is_healthy = |node| acts(cx, node) && cx.is_well(hooks, node) && is_meant(node);
        let are_linked = |one, other| {
            self.is_healthy_link(cx, one, other) && self.is_healthy_link(cx, other, one)
        };
        let around = |leader: Option<NodeId>| {
            let fits = |node| {
                is_healthy(node) && leader.is_none_or(|it| it == node || are_linked(it, node))
            };
            clique::core(&configurations, fits, are_linked)
        };

        let leader = cx.judge.sight().cluster.leader().map(NodeId);
        let quorum = leader
            .and_then(|_| around(leader))
            .or_else(|| around(None))
            .filter(|quorum| hooks.has_enough(cx, quorum));
        self.excuses(cx, Excuse::OutageWithoutQuorum, quorum.is_none());

        let quorum = quorum?;
        let is_disturbed = cx
            .node_ids()
            .any(|node| !quorum.contains(&node) && may_disturb(cx, node, &quorum, is_followed));
        (!self.excuses(cx, Excuse::OutageBesideOutsider, is_disturbed)).then_some(quorum)
    }

    /// Returns whether a directed link is healthy. A narrow one is. A scenario that states a bound
    /// does so for its own weather.
    pub fn is_healthy_link<S: System>(
        &self,
        cx: &Context<'_, S>,
        from: NodeId,
        to: NodeId,
    ) -> bool {
        let (weather, faults) =
            (cx.faults().link_weather(from.0, to.0), cx.faults().link_faults(from.0, to.0));
        let is_fair =
            allows_elections(cx.plan, &weather) || self.is_stated() && weather == cx.plan.network;
        cx.faults().are_linked(from.0, to.0)
            && faults.kinds.is_empty()
            && faults.garble_ppm == 0
            && is_fair
    }
}

/// Returns whether a node has read its disk, and is neither down nor paused.
pub fn acts<S: System>(cx: &Context<'_, S>, node: NodeId) -> bool {
    cx.judge.sight().cluster.get(node.0).is_some_and(|view| view.running && !view.paused)
}

/// Returns whether a node outside the quorum may keep it from serving. Raft has no defence against
/// a leader that is heard, and is slow or loses its appends. Without pre-vote and check-quorum, it
/// has none against any node with bad links.
fn may_disturb<S: System>(
    cx: &Context<'_, S>,
    node: NodeId,
    quorum: &[NodeId],
    is_followed: &dyn Fn(NodeId) -> bool,
) -> bool {
    let Some(view) = cx.judge.sight().cluster.get(node.0).filter(|view| view.running) else {
        return false;
    };
    if !(cx.plan.engine.pre_vote && cx.plan.engine.check_quorum) {
        return true;
    }
    let is_heard =
        !view.paused && quorum.iter().any(|other| cx.faults().are_linked(node.0, other.0));
    matches!(view.role, RoleKind::Leader | RoleKind::Candidate) && (is_heard || is_followed(node))
}
