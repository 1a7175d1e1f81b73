//! The promises of the manual about starts, members and stops. `sim/docs/expectations.md` lists
//! them with their times.
//!
//! A promise about a time counts only while no fault disturbs it. Not here: the results of the
//! operator's calls ([`super::members`]), and copies of a restored folder ([`super::recovery`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::types::{LogId, NodeId};

use super::folders::{Kind, is_damaged};
use super::jobs::Stage;
use super::launch::Role;
use super::members::place_in;
use super::news::News;
use super::recovery::Recovery;
use super::site::{NEW, Place};
use super::{Operator, SECOND_NS, id_of};
use crate::Cx;
use crate::calls::Scale;
use crate::disk::Disk;
use crate::fault_model::calm::{recent_fault, recent_fault_despite, silent_member};
use crate::scenario::{Family, Join, Mark, Nanos, What};

// Two longest election timeouts are added to each of these time limits.

/// A restart returns as soon as it has read its log.
const RESTART_NS: u64 = 0;

/// An impostor halts at its first handshake with a member.
const IMPOSTOR_NS: u64 = SECOND_NS;

/// A removed member asks its peers each second, after 3 s without a leader. The rest is for failed
/// attempts.
const REMOVED_NS: u64 = 8 * SECOND_NS;

pub(super) fn fail(cx: &mut Cx<'_>, check: &str, message: String) {
    if cx.has_checks() {
        cx.fail(check, Violation::new(Property::Recoverability, message));
    }
}

/// Two clusters in one deployment have two leaders, so this is a violation of safety.
pub(super) fn fail_as_split(cx: &mut Cx<'_>, message: String) {
    if cx.has_checks() {
        cx.fail("one-cluster", Violation::new(Property::ElectionSafety, message));
    }
}

pub(super) const fn is_crash(what: &What) -> bool {
    matches!(what, What::Kill(_) | What::PowerLoss(_) | What::RestoreBackup { .. })
}

impl Operator {
    pub(super) fn read_news(&mut self, cx: &mut Cx<'_>) {
        for (machine, news) in std::mem::take(&mut cx.judge.operator.news) {
            match news {
                News::Booted => self.booted(cx, machine),
                News::Recovered => self.machine_mut(machine).recovered_ns = Some(cx.now_ns()),
                News::TookSnapshot(last) => self.took_snapshot(cx, machine, last),
                News::Serves => self.serves(cx, machine),
                News::Admits(member) => self.admitted(cx, machine, member),
                News::BackedUp(end) => self.backed_up(cx, &end),
                News::BackupRefused(took_ns) => self.backup_refused(cx, took_ns),
                News::ExitsAsLeader => self.left_as_leader(cx, machine),
                News::Changed(members) => self.changed(cx, machine, &members[0], &members[1]),
            }
        }
    }

    /// Judges the cluster that a node has chosen.
    fn booted(&mut self, cx: &mut Cx<'_>, machine: u64) {
        let (seat, state) = (cx.judge.roster.seat(machine), self.machine(machine));
        let Some(found @ (cluster, _)) = seat.member.map(|(cluster, _)| (cluster, seat.origin))
        else {
            return;
        };
        let is_awaited = |other: &u64| {
            self.site.settings.join != Join::Seed && self.machine(*other).started_ns.is_none()
        };
        let (kind, is_ours) = (state.folder.kind, self.cluster == Some(found));

        let wrong = match kind {
            _ if state.launch.cluster.is_some_and(|fixed| fixed != cluster) => {
                Some("its settings name another one")
            }
            Kind::Stranger(_) if is_ours => {
                Some("it belongs to another deployment, and its list names only itself")
            }
            Kind::SecondCopy if self.forgets_copy(cx, machine) => {
                Some("it has met a copy of its folder, and a node of its list is down")
            }
            Kind::Stranger(_) | Kind::SecondCopy => return,
            Kind::Empty if matches!(self.stage, Stage::Recovering(Recovery::Lost { .. })) => {
                Some("that cluster has no quorum")
            }
            _ if is_ours => None,
            _ if self.cluster.is_some() || cx.judge.roster.main() != Some(cluster) => {
                Some("its deployment has another one")
            }
            Kind::Restored(_) => None,
            _ if self.site.is_wrong || state.launch.role != Role::Voter => {
                Some("its settings must found none")
            }
            _ if self.site.settings.join == Join::Seed && machine != 1 => {
                Some("it must join the node in its list")
            }
            _ if self.site.voters().iter().any(is_awaited) => {
                Some("a node of its list has never answered")
            }
            _ => None,
        };
        if let Some(wrong) = wrong {
            return fail_as_split(
                cx,
                format!("node {machine} boots in cluster {cluster}, although {wrong}"),
            );
        }
        self.cluster = Some(found);
        if kind == Kind::Empty {
            cx.judge.sight.marks.hit_if(!is_ours, Mark::ClusterFounded);
            self.machine_mut(machine).folder.kind = Kind::Joining;
        }
    }

    fn took_snapshot(&mut self, cx: &mut Cx<'_>, machine: u64, last: LogId) {
        let state = self.machine_mut(machine);
        state.folder.has_snapshot = true;
        let is_stored = |disk: &Disk| {
            disk.annex
                .mount()
                .with(|stored| stored.snapshots.iter().any(|(known, _)| *known == last))
        };

        if state.launch.snapshot_store && cx.with_disk(NodeId(machine), is_stored) == Some(false) {
            fail(
                cx,
                "promises",
                format!(
                    "node {machine} relies on a snapshot up to entry {} that its store lacks",
                    last.index
                ),
            );
        }
    }

    /// Judges a start that has returned.
    fn serves(&mut self, cx: &mut Cx<'_>, machine: u64) {
        self.machine_mut(machine).served_ns = Some(cx.now_ns());
        if std::mem::take(&mut self.machine_mut(machine).folder.is_elsewhere) {
            return self.restart(cx, machine);
        }

        let is_upgraded =
            self.site.wanted().iter().all(|machine| self.machine(*machine).launch.version == NEW);
        cx.judge
            .sight
            .marks
            .hit_if(is_upgraded && self.site.settings.begins_old, Mark::UpgradeCompleted);

        let (state, id) = (self.machine(machine), id_of(cx, machine).unwrap_or_default());
        let place = cx.judge.operator.members().map_or(Place::Off, |members| place_in(members, id));
        match state.folder.kind {
            Kind::Restored(mark) => cx.judge.sight.marks.hit(mark),
            Kind::Joining
                if self.changes.touched.contains(&id) || self.changes.removed.contains(&id) => {}
            Kind::Joining if place != self.site.slot(machine).place => {
                fail(
                    cx,
                    "starts",
                    format!(
                        "the first start of node {machine} has returned before the node has its \
                         place"
                    ),
                );
            }
            Kind::Joining => {
                // Only the voters of a new cluster with a common list wait for each other.
                let is_new_cluster = self.generation == 0
                    && self.site.hosts <= self.site.wanted().len() as u64
                    && self.changes.touched.is_empty();
                let must_wait = is_new_cluster
                    && place == Place::Voter
                    && self.site.settings.join != Join::Seed;
                let has_majority = 2 * self.changes.voters_max.max(1) > self.site.voters().len();
                if must_wait && !has_majority {
                    fail(
                        cx,
                        "starts",
                        format!(
                            "the first start of node {machine} has returned before most of its \
                             list vote"
                        ),
                    );
                }
                cx.judge
                    .sight
                    .marks
                    .hit_if(!cx.judge.roster.seat(machine).leads, Mark::MemberJoined);
            }
            _ => return,
        }
        self.machine_mut(machine).folder.kind = Kind::Joined;
        self.site.slot_mut(machine).is_manual = false;
    }

    /// The machine that has the folder of a member.
    pub(super) fn holder(&self, cx: &Cx<'_>, id: NodeId) -> Option<u64> {
        self.site.all().find(|machine| id_of(cx, *machine) == Some(id))
    }

    /// The time for which the operator has left the process of a machine running, at its address.
    fn in_service_ns(&self, cx: &Cx<'_>, machine: u64) -> u64 {
        let is_in_service = !cx.is_down(NodeId(machine)) && self.is_at_rest(cx);
        self.machine(machine)
            .started_ns
            .filter(|_| is_in_service)
            .map_or(0, |at_ns| cx.now_ns() - at_ns)
    }

    /// Demands a cause for each part of a leader's change.
    fn changed(
        &mut self,
        cx: &mut Cx<'_>,
        leader: u64,
        before: &Configuration,
        after: &Configuration,
    ) {
        self.changes.voters_max =
            self.changes.voters_max.max(after.members().len() - after.learners().len());
        let (voters, shrinks) =
            (before.voters().len(), after.voters().len() < before.voters().len());

        // The leader that has asked for a removal may have been deposed since.
        let has_surplus =
            self.machines.iter().any(|it| it.launch.voters.is_some_and(|wanted| wanted < voters));
        let promoted = after
            .voters()
            .iter()
            .filter(|id| !before.is_voter(**id))
            .find_map(|id| self.holder(cx, *id));
        let grower = promoted.filter(|machine| self.machine(*machine).launch.voters > Some(voters));
        for id in before
            .members()
            .into_iter()
            .chain(after.members().into_iter().filter(|id| !before.contains(*id)))
        {
            let has_moved =
                before.address(id).zip(after.address(id)).is_some_and(|(old, new)| old != new);
            cx.judge.sight.marks.hit_if(has_moved, Mark::AddressChanged);
            let (was, is) = (place_in(before, id), place_in(after, id));
            self.changes.removed.extend((is == Place::Off).then_some(id));
            if was == is || self.changes.touched.contains(&id) {
                continue;
            }
            let holder = self.holder(cx, id);
            let is_for_growth = grower
                .is_some_and(|it| before.address(id).is_some_and(|at| !self.site.is_at(it, at)));
            let is_whole = holder
                .is_some_and(|machine| !is_damaged(cx, machine) && !self.is_impostor(machine));
            let wrong = match (is, holder.map(|machine| self.site.slot(machine))) {
                _ if was == Place::Voter && shrinks && !has_surplus => "the voters become fewer",
                _ if was == Place::Voter && is_whole && is_for_growth => {
                    "the cluster has fewer voters than the new node wants"
                }
                _ if was == Place::Off
                    && holder.is_some_and(|it| self.is_too_old_for(cx, it, leader)) =>
                {
                    "its program is too old"
                }
                (Place::Off, _)
                    if is_whole
                        && !silent_member(
                            cx,
                            holder.map_or(0, |it| self.in_service_ns(cx, it)),
                        ) =>
                {
                    "it has its folder, and was not silent for long"
                }
                (Place::Voter | Place::Learner, Some(slot)) if slot.is_manual => {
                    "it must wait until it is added"
                }
                (Place::Voter, Some(slot)) if slot.place == Place::Learner => {
                    "it must stay a learner"
                }
                _ => {
                    cx.judge.sight.marks.hit_if(
                        was == Place::Voter,
                        if shrinks { Mark::SurplusVoterLeft } else { Mark::PlaceTaken },
                    );
                    continue;
                }
            };
            fail(
                cx,
                "members",
                format!(
                    "the place of member {id} changes without an operator's call, although {wrong}"
                ),
            );
        }
    }

    /// Every member remembers enough to refuse an impostor. Only a delay could still bring a
    /// greeting of the real folder.
    fn admitted(&self, cx: &mut Cx<'_>, machine: u64, member: NodeId) {
        let runs_as_impostor = |other: &u64| {
            self.is_impostor(*other)
                && id_of(cx, *other) == Some(member)
                && self.machine(*other).recovered_ns.is_some()
        };
        let Some(impostor) = self.site.all().find(runs_as_impostor) else { return };

        let is_member = cx
            .judge
            .roster
            .seat(machine)
            .members
            .as_ref()
            .is_some_and(|members| members.contains(member));

        let is_settled = self.machine(machine).started_ns.is_none_or(|at_ns| {
            Some(at_ns) >= self.machine(impostor).started_ns || at_ns + SECOND_NS < cx.now_ns()
        });
        if is_member
            && is_settled
            && !recent_fault_despite(cx, SECOND_NS / 2, &|what, _| is_crash(what))
        {
            fail(
                cx,
                "stops",
                format!(
                    "node {machine} admits node {impostor}, which runs with an older copy of its \
                     folder"
                ),
            );
        }
    }

    fn left_as_leader(&self, cx: &mut Cx<'_>, machine: u64) {
        let Stage::Stopping(job, since_ns) = &self.stage else { return };
        let is_settled = |other: &u64| {
            self.machine(*other).started_ns.is_some_and(|at_ns| at_ns + SECOND_NS <= *since_ns)
        };
        let has_successor = job.machines[0] == machine
            && self.site.voters().len() > 1
            && self.site.voters().iter().all(is_settled);
        let is_alone = !matches!(cx.plan.faults[job.fault as usize].what, What::Move { .. });
        let has_led = self.machine(machine).led_term == Some(cx.judge.roster.seat(machine).term);
        if has_led
            && has_successor
            && is_alone
            && !recent_fault(cx, cx.now_ns() - since_ns + SECOND_NS)
        {
            fail(
                cx,
                "stops",
                format!(
                    "node {machine} has ended after `shutdown`, and has not handed its leadership \
                     over"
                ),
            );
        }
    }

    /// Notes whether a member may yield to a stranger. It must not if the stranger began empty at a
    /// peer's address, and has less.
    pub(super) fn watch_strangers(&mut self, cx: &Cx<'_>) {
        for machine in self.site.all() {
            let (folder, roster) = (self.machine(machine).folder, &cx.judge.roster);
            if !matches!(folder.kind, Kind::Stranger(_)) {
                continue;
            }
            let is_plain = roster.of_main().all(|(_, seat)| {
                seat.last > 2 * roster.seat(machine).last
                    && seat.members.as_ref() == cx.judge.operator.members()
            });
            if folder.has_snapshot || !is_plain || self.site.settings.join == Join::Names {
                self.rival_ns = Some(cx.now_ns());
            }
        }
    }

    /// Looks for a process that takes too long.
    pub(super) fn check_times(&self, cx: &mut Cx<'_>) {
        for machine in self.site.all() {
            let state = self.machine(machine);
            let Some(recovered_ns) = state.recovered_ns.filter(|_| !cx.is_down(NodeId(machine)))
            else {
                continue;
            };

            let is_elsewhere = |what: &What, nodes: &[u64]| {
                what.family() == Family::Network || !nodes.contains(&machine)
            };
            let (check, what, since_ns, within_ns, is_local) =
                match (state.folder.kind, state.folder.removed_ns) {
                    (Kind::Impostor, _) => {
                        ("stops", "runs with an older copy of its folder", 0, IMPOSTOR_NS, false)
                    }
                    (Kind::Joined, Some(removed_ns)) if !state.launch.keep_running => {
                        ("stops", "runs as a removed member", removed_ns, REMOVED_NS, false)
                    }
                    (Kind::Joined, _) if !cx.judge.roster.seat(machine).serves => {
                        ("starts", "has read its log, and its restart waits", 0, RESTART_NS, true)
                    }
                    _ => continue,
                };

            let within_ns =
                Scale::of(cx.plan).ns(within_ns) + 2 * cx.plan.engine.election_timeout.high.0;
            let is_overdue = cx.now_ns() - since_ns.max(recovered_ns) > within_ns;
            if is_overdue
                && !recent_fault_despite(cx, within_ns, &|what, nodes| {
                    is_local && is_elsewhere(what, nodes)
                })
            {
                fail(
                    cx,
                    check,
                    format!("node {machine} {what} for more than {}", Nanos(within_ns)),
                );
            }
        }
    }
}
