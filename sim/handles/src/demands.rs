//! The demands on a healed deployment:
//!
//! * its main cluster has a leader;
//! * each machine of the healthy quorum that the operator wants there serves as a member, and
//!   catches up;
//! * clients get answers again, and no operation stays open.
//!
//! Not here: the healthy quorum (`run::phases::liveness`), and the operator's own demands
//! ([`crate::operator`]).

use squall_checkers::liveness::Demand;
use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::Cx;
use super::calls::{Scale, Swarm};
use super::hooks::HandleHooks;
use crate::fault_model::Excuse;
use crate::plan::Plan;
use crate::scenario::Nanos;
use crate::system::Standing;

/// The time that handles get on top of the plan's. A join gives up after 30 s, a call after 10 s,
/// and both are then repeated.
const TIMEOUT_NS: u64 = 45_000_000_000;

/// The size of a snapshot with several of the longest values.
const SNAPSHOT_BYTES: u64 = 16 << 20;

/// The clients use a kind of operation if it is among this many latest ones. A rare kind may never
/// come again.
const RECENT_OPERATIONS: usize = 64;

/// Clients may run out of operations, and a few may fail while the cluster recovers.
const TRIES_MIN: usize = 8;

/// The point up to which members must catch up. `tend` may write for ever, so logs need never be
/// equal.
#[derive(Clone, Debug, Default)]
pub(super) struct Goal {
    /// True once clients begin no more operations.
    pub is_draining: bool,
    /// The term and the last index of the leader, after the last operation.
    reach: Option<(u64, u64)>,
}

/// A demand that is not met, in words. A demand on any cluster also has its name.
type Unmet = (Option<Demand>, String);

impl HandleHooks {
    pub(super) fn judge_demands(&mut self, cx: &mut Cx<'_>) -> Standing {
        let settle_ns =
            cx.plan.settle_election_timeouts.saturating_mul(cx.plan.engine.election_timeout.high.0);
        let bound_ns = settle_ns
            .saturating_add(Scale::of(cx.plan).ns(TIMEOUT_NS))
            .saturating_add(transfer_ns(cx.plan));
        let is_overdue = cx.now_ns() - cx.healing().at_ns >= bound_ns;
        let (unmet, what) = self.unmet(cx).unzip();
        if is_overdue && what.is_some() && (cx.healing().quorum.len() as u64) < cx.plan.nodes {
            // A late membership change may have left the quorum to machines that stay down.
            cx.quorum_or_end(self);
        }

        let violation = |what| {
            Violation::new(
                Property::Liveness,
                format!("{} after the faults have ended, {what}", Nanos(bound_ns)),
            )
        };
        Standing {
            verdict: what.map(violation).map_or(Ok(()), Err),
            unmet: unmet.flatten(),
            is_overdue,
        }
    }

    fn unmet(&mut self, cx: &mut Cx<'_>) -> Option<Unmet> {
        let Some(leader) = cx.judge.roster.leader() else {
            return Some((Some(Demand::Leader), "there is no leader".to_owned()));
        };
        let due = self.due(cx);
        if let Some(what) = due
            .iter()
            .find_map(|machine| absence(cx, *machine, leader))
            .or_else(|| self.operator_unmet(cx))
        {
            return Some((None, what));
        }

        if let Some(kind) = unserved(cx, [TRIES_MIN; 2]).filter(|_| !self.waits_for_upgrade(cx)) {
            return Some((None, format!("no {kind} that began after the healing is answered")));
        }
        if let Some(what) = self.system.service.unfinished().filter(|_| self.goal.is_draining) {
            return Some((None, what));
        }
        if let Some((client, number)) =
            cx.clients.iter().find_map(|client| Some((client.id(), client.unanswered()?.0 + 1)))
        {
            return Some((
                Some(Demand::Outcomes),
                format!("operation {number} of client {client} has no outcome"),
            ));
        }

        let (roster, goal) = (&cx.judge.roster, &mut self.goal);
        goal.reach.take_if(|(term, _)| *term != roster.seat(leader).term || !goal.is_draining);
        let (_, last) =
            *goal.reach.get_or_insert((roster.seat(leader).term, roster.seat(leader).last));
        let machine = due.into_iter().find(|machine| roster.seat(*machine).applied < last)?;
        let applied = roster.seat(machine).applied;
        let what = format!(
            "node {machine} has applied up to index {applied}, and its leader, node {leader}, has \
             entry {last}"
        );
        Some((Some(Demand::EqualReplicas), what))
    }

    /// Returns whether the only writes without an answer are newer commands that an unfinished
    /// upgrade has refused.
    fn waits_for_upgrade(&self, cx: &Cx<'_>) -> bool {
        let too_new: usize = cx.clients.iter().map(|client| client.caller().unreadable).sum();
        let tried_ns = cx
            .clients
            .history()
            .iter()
            .filter(|tried| !tried.input.1)
            .map(|tried| tried.invoked_at)
            .max();
        unserved(cx, [TRIES_MIN + too_new, TRIES_MIN]).is_none()
            && cx.excuses(
                Excuse::UnfinishedUpgrade,
                self.operator.may_refuse_newer(cx, tried_ns.unwrap_or(0)),
            )
    }

    /// The machines that must serve. A join may depend on any other machine, so it is due only if
    /// all are healthy.
    fn due(&self, cx: &Cx<'_>) -> Vec<u64> {
        let well =
            Vec::from_iter(cx.node_ids().filter(|node| cx.is_well(self, *node)).map(|node| node.0));
        let can_serve = |machine: u64| {
            well.len() as u64 == cx.plan.nodes || cx.judge.roster.seat(machine).has_served
        };
        well.iter()
            .copied()
            .filter(|machine| self.operator.must_serve(*machine) && can_serve(*machine))
            .collect()
    }
}

/// The time that a snapshot with long values may take, if each of its parts needs a round trip.
pub(super) fn transfer_ns(plan: &Plan) -> u64 {
    let parts = if Swarm::of(plan.seed).has_long_values {
        SNAPSHOT_BYTES / plan.engine.limits.append_bytes_max.max(1)
    } else {
        0
    };
    parts.saturating_mul(2 * plan.network.latency.high.0 + plan.disk.fsync.high.0)
}

/// The reason why a machine does not serve as a member of a leader's cluster, if there is one.
fn absence(cx: &Cx<'_>, machine: u64, leader: u64) -> Option<String> {
    let (roster, seat) = (&cx.judge.roster, cx.judge.roster.seat(machine));
    let is_member =
        |id| roster.seat(leader).members.as_ref().is_some_and(|members| members.contains(id));
    let what = match (seat.member.filter(|_| seat.serves), &seat.exit) {
        (None, Some(exit)) => format!("does not serve, because {exit}"),
        (None, None) => "does not serve".to_owned(),
        (Some((cluster, _)), _) if Some(cluster) != roster.main() => {
            format!("serves the other cluster {cluster}")
        }
        (Some((_, id)), _) if !is_member(id) => {
            format!("serves as {id}, which is no member for the leader, node {leader}")
        }
        (Some(_), _) => return None,
    };
    Some(format!("node {machine} {what}"))
}

/// A kind of operation that the clients use, and of which none is answered since the healing, in at
/// least this many tries of a write or a read.
pub(super) fn unserved(cx: &Cx<'_>, tries_min: [usize; 2]) -> Option<&'static str> {
    let is_late = |at_ns: Option<u64>| at_ns > Some(cx.healing().at_ns);
    let old = cx.clients.history().iter().count().saturating_sub(RECENT_OPERATIONS);
    let lacks = |is_read: bool| {
        let mut answers = cx
            .clients
            .iter()
            .map(|client| if is_read { client.caller().read_ns } else { client.caller().wrote_ns });
        let mut tries = cx
            .clients
            .history()
            .iter()
            .skip(old)
            .filter(|tried| tried.input.1 == is_read)
            .peekable();
        !answers.any(is_late)
            && tries.peek().is_some()
            && tries.filter(|tried| is_late(Some(tried.invoked_at))).count()
                >= tries_min[usize::from(is_read)]
    };

    // Each client of the outside has a `ClusterClient`, which must recover by itself.
    let is_stuck = cx.clients.iter().filter(|client| !client.is_finished()).any(|client| {
        !is_late(client.caller().read_ns.max(client.caller().wrote_ns))
            && client.caller().is_waiting
    });
    let kinds =
        [(lacks(false), "write"), (lacks(true), "read"), (is_stuck, "operation of one client")];
    kinds.into_iter().find(|(is_lacking, _)| *is_lacking).map(|(_, kind)| kind)
}

/// The sets of voters that may still decide in the main cluster, with machines in place of members.
///
/// A member without a machine gets a number after all nodes. Other machines are learners, so that a
/// healthy quorum includes them.
pub(super) fn voters(cx: &Cx<'_>) -> Vec<Configuration> {
    let roster = &cx.judge.roster;
    let committed = roster
        .of_main()
        .filter(|(_, seat)| seat.members_since <= seat.commit)
        .map(|(_, seat)| seat.members_since)
        .max();
    let mut all = Vec::new();
    for (_, seat) in roster.of_main().filter(|(_, seat)| Some(seat.members_since) >= committed) {
        let (Some(members), Some((cluster, _))) = (&seat.members, seat.member) else { continue };
        let machine = |(id, nowhere): (&NodeId, u64)| {
            NodeId(roster.machine_of(cluster, *id).unwrap_or(nowhere))
        };
        let [voters, outgoing] = [members.voters(), members.outgoing()]
            .map(|ids| Vec::from_iter(ids.iter().zip(cx.plan.nodes + 2..).map(machine)));
        let others = Vec::from_iter(
            cx.node_ids().filter(|node| !voters.contains(node) && !outgoing.contains(node)),
        );
        all.extend(Configuration::from_parts(voters, outgoing, others));
    }
    if all.is_empty() { Vec::from_iter(Configuration::of_voters(cx.node_ids())) } else { all }
}
