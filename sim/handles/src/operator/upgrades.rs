//! Upgrades and replacements that leave dead members behind, and the promises about those and about
//! old programs.
//!
//! Not here: the causes that each membership change needs ([`super::checks`]).

use squall_raft::status::ProblemKind;
use squall_raft::types::NodeId;

use super::checks::{fail, is_crash};
use super::folders::{Kind, is_spare};
use super::jobs::Stage;
use super::problems::is_flaw;
use super::site::{NEW, OLD, Place};
use super::{Operator, SECOND_NS, id_of};
use crate::Cx;
use crate::calls::Scale;
use crate::fault_model::calm::{may_have_been_silent, recent_fault, recent_fault_despite};
use crate::scenario::{Nanos, What};

/// The manual's 10 s of silence on a slow clock, and the time for the removal and the next survey.
/// Election timeouts are added.
const DELAY_NS: u64 = 15 * SECOND_NS;

/// That delay, and the time for an election and new connections before it.
const REFUSALS_NS: u64 = DELAY_NS + 5 * SECOND_NS;

fn waits_for_upgrade(cx: &Cx<'_>, machine: u64) -> bool {
    cx.judge
        .health
        .chart(machine)
        .problems
        .iter()
        .any(|problem| problem.kind == ProblemKind::Upgrade)
}

impl Operator {
    /// Starts a spare machine as the successor of another one. Returns false if the job takes
    /// another way.
    pub(super) fn begin_surge(&mut self, cx: &mut Cx<'_>, old: u64, what: &What) -> bool {
        let is_surge =
            self.site.settings.surge && matches!(what, What::Upgrade(_) | What::Replace { .. });
        let Some(&new) =
            self.site.with(|slot| slot.place == Place::Off).first().filter(|_| is_surge)
        else {
            return false;
        };
        self.place(cx, new, self.site.slot(old).place, false);
        if matches!(what, What::Upgrade(_)) {
            self.site.slot_mut(new).version = NEW;
        }
        let slot = self.site.slot_mut(old);
        (slot.place, slot.successor) = (Place::Leaving, Some(new));
        true
    }

    /// Switches each machine off whose successor has joined. A member that the quorum needs is
    /// removed first.
    pub(super) fn end_surges(&mut self, cx: &mut Cx<'_>) {
        for old in self.site.all() {
            if self
                .site
                .slot(old)
                .successor
                .is_none_or(|new| self.machine(new).folder.kind != Kind::Joined)
            {
                continue;
            }
            self.site.slot_mut(old).successor = None;
            if is_spare(cx, old) {
                self.changes.abandoned.extend(id_of(cx, old));
                self.switch_off(cx, old);
            } else {
                self.changes.leaving.extend(id_of(cx, old));
            }
        }
    }

    /// Returns whether the settings of all voters let a leader remove each voter that the operator
    /// does not want.
    fn sheds_surplus(&self) -> bool {
        let voters = self.site.voters();
        voters.iter().all(|machine| {
            self.machine(*machine).launch.voters.is_some_and(|wanted| wanted <= voters.len())
        })
    }

    /// Plans the removal of the abandoned members that do not leave by themselves.
    pub(super) fn remove_orphans(&mut self, cx: &Cx<'_>) {
        let Some(members) = cx.judge.operator.members() else { return };
        let stays =
            |id: &NodeId| members.contains(*id) && !(members.is_voter(*id) && self.sheds_surplus());
        let due = Vec::from_iter(
            self.changes
                .abandoned
                .iter()
                .copied()
                .filter(|id| stays(id) && !self.changes.is_leaving(*id)),
        );
        self.changes.touched.extend(&due);
        self.changes.leaving.extend(due);
    }

    /// Notes whether the upgrade may end without an old learner.
    pub(super) fn watch_learners(&mut self, cx: &Cx<'_>) {
        let Some(members) = cx.judge.operator.members() else { return };
        let is_old = |id: &NodeId| {
            self.holder(cx, *id).is_some_and(|machine| self.machine(machine).launch.version == OLD)
        };
        let waits_for_learner =
            members.learners().iter().any(is_old) && !members.voters().iter().any(is_old);
        self.site.is_late |= waits_for_learner && may_have_been_silent(cx);
    }

    /// Returns whether a machine has the old program, and its cluster may rightly have continued
    /// without it.
    pub(super) fn may_be_too_old(&self, machine: u64) -> bool {
        self.machine(machine).launch.version == OLD && self.site.is_late
    }

    /// Returns whether a leader had newer data before an old program started, and could ask that
    /// program all the time.
    pub(super) fn is_too_old_for(&self, cx: &Cx<'_>, machine: u64, leader: u64) -> bool {
        let (state, newer_ns) = (self.machine(machine), cx.judge.health.chart(leader).newer_ns);
        let is_reached = |since_ns| {
            !recent_fault(cx, cx.now_ns() - since_ns) && self.site.settings.late_names.0 == 0
        };
        self.service.is_built_in()
            && state.launch.version == OLD
            && state.exited_ns < state.started_ns
            && state.started_ns.zip(newer_ns).is_some_and(|(started_ns, newer_ns)| {
                newer_ns < started_ns && is_reached(started_ns)
            })
    }

    /// Returns whether members may rightly have refused a newer command at a time.
    pub fn may_refuse_newer(&self, cx: &Cx<'_>, at_ns: u64) -> bool {
        let restarted_ns = self
            .machines
            .iter()
            .filter_map(|machine| machine.started_ns)
            .fold(cx.healing().at_ns, u64::max);
        let is_whole =
            self.old_machine().is_none() && cx.healing().quorum.len() as u64 == cx.plan.nodes;
        self.begins_old()
            && (!is_whole || at_ns <= restarted_ns + Scale::of(cx.plan).ns(REFUSALS_NS))
    }

    /// An upgrade ends in time if it waits only for dead learners and dead surplus voters.
    pub(super) fn check_upgrade(&mut self, cx: &mut Cx<'_>) {
        let (before, roster) = (self.delayed.take(), &cx.judge.roster);
        let Some(leader) =
            roster.leader().filter(|it| waits_for_upgrade(cx, *it)).map(|it| roster.seat(it))
        else {
            return;
        };
        let Some(members) = leader.members.as_ref().filter(|_| matches!(self.stage, Stage::Idle))
        else {
            return;
        };
        let is_no_obstacle = |id: NodeId| match self.holder(cx, id) {
            Some(machine) if roster.seat(machine).serves => {
                self.machine(machine).launch.version == NEW
            }
            Some(machine) => !members.is_voter(id) && cx.faults().holds_down(machine),
            None => {
                !members.is_voter(id)
                    || self.sheds_surplus() && members.voters().len() > self.site.voters().len()
            }
        };
        if !members.members().into_iter().all(is_no_obstacle) {
            return;
        }

        let key = (leader.term, leader.members_since);
        let since_ns =
            before.filter(|(known, _)| *known == key).map_or(cx.now_ns(), |(_, since_ns)| since_ns);
        self.delayed = Some((key, since_ns));
        let limit =
            Nanos(Scale::of(cx.plan).ns(DELAY_NS) + 4 * cx.plan.engine.election_timeout.high.0);
        if cx.now_ns() - since_ns > limit.0
            && !recent_fault_despite(cx, limit.0, &|what, _| is_crash(what))
        {
            fail(
                cx,
                "upgrades",
                format!(
                    "a dead member that no quorum needs delays the upgrade for more than {limit}"
                ),
            );
        }
    }

    /// An upgrade is no cause to refuse a backup. A restart, a newer snapshot and a defect are.
    pub(super) fn backup_refused(&self, cx: &mut Cx<'_>, took_ns: u64) {
        let span_ns = 2 * took_ns + SECOND_NS;
        let is_steady = |machine: u64| {
            let state = self.machine(machine);
            let changed_ns = state
                .started_ns
                .max(state.exited_ns)
                .max(cx.judge.health.chart(machine).snapshot_ns);
            changed_ns.is_none_or(|at_ns| at_ns + span_ns < cx.now_ns())
        };

        let has_flaw =
            cx.faults().struck.iter().any(|struck| is_flaw(&cx.plan.faults[struck.fault].what));
        let is_upgrading =
            cx.judge.roster.leader().is_some_and(|leader| waits_for_upgrade(cx, leader));
        let has_no_cause = !has_flaw && self.site.all().all(is_steady);
        if is_upgrading
            && has_no_cause
            && !recent_fault_despite(cx, span_ns, &|what, _| is_crash(what))
        {
            fail(
                cx,
                "upgrades",
                "a backup is refused because an upgrade is not finished".to_owned(),
            );
        }
    }
}
