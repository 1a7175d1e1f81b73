//! The folders of machines: lost ones, the remedies of the manual, and operator errors that the
//! manual promises to notice.
//!
//! A folder is lost or exchanged only while the members are as intended, and the other disks hold a
//! quorum. An older copy must also be one that every other member can tell from the real folder.
//! Not here: restored and revived folders ([`super::recovery`]).

use std::collections::VecDeque;

use squall_raft::node::remembered;
use squall_raft::types::{ClusterId, LogId, NodeId, Peer};

use super::checks::fail;
use super::jobs::{Job, Stage};
use super::members::place_in;
use super::site::Place;
use super::{LOOK_NS, Operator, id_of};
use crate::calls::Scale;
use crate::disk::{Disk, DiskFault, SlipKind};
use crate::fault_model::Excuse;
use crate::fault_model::calm::calm_ns;
use crate::roster::Seat;
use crate::run::atlas;
use crate::run::faults::actions::Slip;
use crate::scenario::{Mark, Nanos, What};
use crate::systems::engine::operator::operator_errors::identity_files;
use crate::systems::engine::operator::tail::Tail;
use crate::{Cx, demands};

/// Members have replaced the connections that a fault has left half open after this time.
const RECONNECT_NS: u64 = 4 * super::SECOND_NS;

/// The operator's knowledge of a folder.
#[derive(Clone, Copy, Default)]
pub(super) struct Folder {
    pub kind: Kind,
    /// The time at which the removal of its member was committed.
    pub removed_ns: Option<u64>,
    /// The number of processes that it has ended, in a way that only a new folder cures.
    pub refusals: u64,
    pub has_snapshot: bool,
    /// Its commit index at the last check of the memories.
    committed: u64,
    /// True for a stranger that bootstraps its cluster at another port, because the calls of
    /// members would keep it from that.
    pub is_elsewhere: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// No node has booted in it.
    #[default]
    Empty,
    /// A new cluster begins with it, and its first start sets this mark.
    Restored(Mark),
    Joining,
    /// A start in it has returned.
    Joined,
    /// An older copy of a member's folder.
    Impostor,
    /// One of several folders after a restore, of which only one may run.
    SecondCopy,
    /// It belongs to another deployment, which may have a fixed id, even the same one.
    Stranger(Option<ClusterId>),
}

impl Folder {
    /// True if clients may come to its machine.
    pub const fn is_ours(self) -> bool {
        !matches!(self.kind, Kind::Stranger(_) | Kind::SecondCopy)
    }
}

/// The other folders of a machine.
#[derive(Clone, Default)]
pub(super) struct OtherFolders {
    /// Copies with their times, the oldest one first.
    backups: VecDeque<(u64, Disk)>,
    /// The operator errors that its next start meets, each with its fault and its copy.
    waiting: Vec<(u32, Slip, Option<Disk>)>,
    /// The folder that comes back at the end of a fault.
    aside: Option<(u32, Disk, Seat)>,
}

impl OtherFolders {
    pub fn forget_backups(&mut self) {
        self.backups.clear();
    }

    pub const fn is_idle(&self) -> bool {
        self.aside.is_none()
    }
}

pub(super) fn is_damaged(cx: &Cx<'_>, machine: u64) -> bool {
    machine > cx.plan.nodes
        || cx.faults().may_damage(machine)
        || cx.with_disk(NodeId(machine), Disk::is_intact) != Some(true)
}

pub(super) fn copy_of(cx: &Cx<'_>, machine: u64) -> Disk {
    cx.with_disk(NodeId(machine), Disk::with_room).unwrap_or_default()
}

fn set_aside(cx: &Cx<'_>, machine: u64, fault: u32) -> (u32, Disk, Seat) {
    (fault, copy_of(cx, machine), cx.judge.roster.seat(machine).clone())
}

/// Returns whether the other disks hold a quorum.
pub(super) fn is_spare(cx: &Cx<'_>, machine: u64) -> bool {
    atlas::survives(&demands::voters(cx), |node| is_damaged(cx, node.0), NodeId(machine))
}

/// Returns whether a member may have failed to keep its memory of the others.
fn may_have_forgotten(cx: &Cx<'_>) -> bool {
    let mut struck = cx.faults().struck.iter().map(|struck| &cx.plan.faults[struck.fault].what);
    struck.any(|what| match what {
        What::Misdirect { writes, .. } => writes.high > 0,
        _ => matches!(what, What::BitRot { .. } | What::LyingFsync(_)),
    })
}

/// The batches and the last committed entry of a member, as the disk of a machine remembers them.
fn memory(cx: &Cx<'_>, machine: u64, member: Peer) -> Option<(u64, LogId)> {
    cx.with_disk(NodeId(machine), |disk| remembered(&identity_files(disk), member)).flatten()
}

impl Operator {
    /// True if the folder of a machine lacks data that its member has promised.
    pub fn is_impostor(&self, machine: u64) -> bool {
        self.machine(machine).folder.kind == Kind::Impostor
    }

    /// Returns whether a disk fault may happen now.
    pub(super) fn admits(&self, cx: &Cx<'_>, fault: &DiskFault) -> bool {
        let is_busy = || {
            self.unfinished(cx).is_some()
                || self.machines.iter().any(|machine| !machine.other_folders.is_idle())
        };
        atlas::class(fault) == atlas::Class::Transient
            || !cx.excuses(Excuse::BusyOperator, is_busy())
    }

    /// Stops a machine, and moves its folder aside for ever. It may have missed an upgrade, so it
    /// gets the newest program.
    pub(super) fn give_new_folder(&mut self, cx: &mut Cx<'_>, machine: u64) {
        self.restart(cx, machine);
        self.empty(cx, machine);
        self.site.slot_mut(machine).version = self.site.newest_version();
    }

    fn empty(&mut self, cx: &mut Cx<'_>, machine: u64) {
        self.put(cx, machine, Disk::default(), Kind::Empty);
        self.machine_mut(machine).other_folders = OtherFolders::default();
        self.site.slot_mut(machine).is_listed &= self.site.slot(machine).place != Place::Learner;
    }

    /// Gives another folder to a machine that is down.
    pub(super) fn put(&mut self, cx: &mut Cx<'_>, machine: u64, disk: Disk, kind: Kind) {
        cx.replace_disk(NodeId(machine));
        disk.annex.volume().set_capacity(None);
        cx.put_folder(NodeId(machine), disk);
        cx.forget_halts(NodeId(machine));
        self.machine_mut(machine).folder = Folder { kind, ..Folder::default() };
    }

    /// Follows the committed members, applies the remedies of the manual, and makes the copies that
    /// operator errors need.
    pub(super) fn tend_folders(&mut self, cx: &mut Cx<'_>) {
        if !matches!(self.stage, Stage::Idle) {
            return;
        }
        for machine in self.site.with(|slot| slot.place != Place::Off) {
            self.follow_place(cx, machine);
            let (state, is_leaving) =
                (self.machine(machine), self.site.slot(machine).place == Place::Leaving);
            let Folder { kind, removed_ns, refusals, .. } = state.folder;

            // A refusal must also hold at the next start.
            let is_useless = refusals
                > u64::from(kind == Kind::Impostor || machine.is_multiple_of(2) && !is_leaving);
            let has_lingered = removed_ns
                .is_some_and(|at_ns| cx.now_ns() > at_ns + cx.plan.engine.election_timeout.high.0);
            if is_useless && is_leaving && removed_ns.is_some() {
                self.switch_off(cx, machine);
            } else if is_useless
                && !is_leaving
                && self.machines.iter().all(|machine| machine.other_folders.is_idle())
            {
                if cx.judge.roster.leader().is_some() && is_spare(cx, machine) {
                    self.give_new_folder(cx, machine);
                }
            } else if has_lingered && state.launch.keep_running {
                self.shut_down(cx, machine);
            }
        }
        self.back_up(cx);
    }

    fn follow_place(&mut self, cx: &Cx<'_>, machine: u64) {
        let (Some(members), Some(id)) = (cx.judge.operator.members(), id_of(cx, machine)) else {
            return;
        };
        let folder = &mut self.machine_mut(machine).folder;
        if folder.kind == Kind::Joined {
            folder.removed_ns =
                (!members.contains(id)).then(|| folder.removed_ns.unwrap_or(cx.now_ns()));
            let slot = self.site.slot_mut(machine);
            slot.is_listed = place_in(members, id) == Place::Voter
                || slot.is_listed && slot.place == Place::Voter;
        }
    }

    fn back_up(&mut self, cx: &Cx<'_>) {
        let ages = cx.plan.faults.iter().filter_map(|fault| match fault.what {
            What::RestoreBackup { age, .. } | What::CloneMachine { age, .. } => {
                Some(age.high.0).filter(|age_ns| *age_ns > 0)
            }
            _ => None,
        });
        let is_due = cx.now_ns().is_multiple_of(4 * LOOK_NS) && cx.is_in_safety_phase();
        let Some(age_max_ns) = ages.max().filter(|_| is_due && self.unfinished(cx).is_none())
        else {
            return;
        };

        for machine in self.site.wanted() {
            if cx.judge.roster.seat(machine).members.as_ref() == cx.judge.operator.members()
                && !is_damaged(cx, machine)
            {
                let backups = &mut self.machine_mut(machine).other_folders.backups;
                backups.push_back((cx.now_ns(), copy_of(cx, machine)));
                while backups.get(1).is_some_and(|(at_ns, _)| at_ns + age_max_ns <= cx.now_ns()) {
                    backups.pop_front();
                }
            }
        }
    }

    /// Notes an operator error for the next start of a machine. Its copy is the newest one that is
    /// old enough, or else the oldest one.
    pub(super) fn plan_operator_error(
        &mut self,
        cx: &Cx<'_>,
        machine: u64,
        fault: u32,
        slip: &Slip,
    ) {
        let OtherFolders { backups, waiting, .. } = &mut self.machine_mut(machine).other_folders;
        let copy = match *slip {
            Slip::Backup(age) | Slip::Clone(age) => backups
                .iter()
                .rfind(|(at_ns, _)| at_ns + age.0 <= cx.now_ns())
                .or(backups.front())
                .map(|(_, disk)| disk.clone()),
            _ => None,
        };
        waiting.push((fault, slip.clone(), copy));
    }

    /// Carries out the operator errors of a machine that is about to start.
    pub(super) fn slip(&mut self, cx: &mut Cx<'_>, machine: u64) {
        // A disk whose syncs have all lied has an empty medium, too.
        if cx.with_disk(NodeId(machine), |disk| disk.is_wiped() && !disk.is_intact()) == Some(true)
        {
            return self.empty(cx, machine);
        }

        for (fault, slip, copy) in
            std::mem::take(&mut self.machine_mut(machine).other_folders.waiting)
        {
            let original = self
                .machine_mut(machine)
                .other_folders
                .aside
                .take_if(|(of, ..)| *of == fault)
                .map(|(_, disk, _)| disk);
            let may_lose = self.admits(cx, &DiskFault::Wipe)
                && !is_damaged(cx, machine)
                && !cx.excuses(Excuse::LastIntactQuorum, !is_spare(cx, machine));
            let (kind, copy) = match slip {
                Slip::Original => (SlipKind::Original, original),
                Slip::Clone(_) => (SlipKind::Clone, copy),
                _ => (SlipKind::Backup, copy),
            };
            let present = set_aside(cx, machine, fault);
            match (&slip, copy) {
                (Slip::EmptyFolder, _) if may_lose => self.empty(cx, machine),
                (Slip::Clone(Nanos(0)), _) if may_lose => {}
                (Slip::Original, Some(original)) if self.is_impostor(machine) => {
                    self.put(cx, machine, original, Kind::Joined)
                }
                (_, Some(mut copy)) if may_lose && self.is_noticed(cx, machine, &copy) => {
                    copy.lose_unsynced();
                    self.put(cx, machine, copy, Kind::Impostor);
                    cx.note_operator_error(NodeId(machine), fault, kind, true);
                }
                _ => {
                    cx.excuses(Excuse::UndetectableMistake, may_lose);
                    cx.tried(fault, false);
                    continue;
                }
            }
            cx.tried(fault, true);
            if kind == SlipKind::Clone {
                self.machine_mut(machine).other_folders.aside = Some(present);
            }
        }
    }

    /// Returns whether every other member remembers more than one batch that a copy of a member's
    /// folder lacks.
    fn is_noticed(&self, cx: &Cx<'_>, machine: u64, copy: &Disk) -> bool {
        let (Some(tail), Some(node), Some(members)) =
            (Tail::of(copy), id_of(cx, machine), cx.judge.operator.members())
        else {
            return false;
        };
        let member = Peer { node, incarnation: members.incarnation(node) };
        let remembers = |other: u64| {
            !is_damaged(cx, other)
                && memory(cx, other, member).is_some_and(|(batches, _)| batches > tail.number() + 1)
        };
        !cx.excuses(Excuse::LostMemory, may_have_forgotten(cx))
            && self.site.wanted().into_iter().filter(|other| *other != machine).all(remembers)
    }

    /// Operator errors happen only if members remember each other, so each calm time checks that
    /// they do.
    pub(super) fn check_memories(&mut self, cx: &mut Cx<'_>) {
        let span_ns = (4 * cx.plan.engine.election_timeout.high.0).next_multiple_of(LOOK_NS);
        let is_steady = |machine: &u64| {
            self.machine(*machine).served_ns.is_some_and(|at_ns| at_ns + span_ns <= cx.now_ns())
        };
        let is_calm = || match cx.plan.faults.len() {
            1 => calm_ns(cx) > 0,
            _ => {
                calm_ns(cx) > Scale::of(cx.plan).ns(RECONNECT_NS)
                    && self.site.voters().iter().all(is_steady)
            }
        };
        if !cx.now_ns().is_multiple_of(span_ns) {
            return;
        }
        if !is_calm() || !self.is_whole(cx) {
            return self.machines.iter_mut().for_each(|machine| machine.folder.committed = 0);
        }

        for machine in self.site.voters() {
            let due = std::mem::replace(
                &mut self.machine_mut(machine).folder.committed,
                cx.judge.roster.seat(machine).commit,
            );
            let (Some(node), Some(members)) = (id_of(cx, machine), cx.judge.operator.members())
            else {
                continue;
            };
            let member = Peer { node, incarnation: members.incarnation(node) };
            let lacks = |other: &u64| {
                memory(cx, *other, member).map_or(0, |(_, committed)| committed.index.0) < due
            };
            if let Some(other) =
                self.site.voters().into_iter().filter(|other| *other != machine).find(lacks)
            {
                fail(
                    cx,
                    "stops",
                    format!(
                        "the disk of node {other} does not remember that node {machine} has entry \
                         {due}"
                    ),
                );
            }
        }
    }

    /// Restarts machines with empty folders, and keeps their own ones. Returns false if nobody
    /// could notice that.
    pub(super) fn displace(&mut self, cx: &mut Cx<'_>, job: &Job, is_stranger: bool) -> bool {
        let is_guarded =
            !is_stranger && self.site.settings.found_once && job.machines == self.site.wanted();
        let machines = if is_guarded { &job.machines[..] } else { &job.machines[..1] };
        let is_noticed = if is_stranger {
            self.site.wanted().len() > 1
        } else {
            is_guarded || is_spare(cx, machines[0])
        };
        if cx.excuses(Excuse::UndetectableMistake, !is_noticed) {
            return false;
        }

        for &machine in machines {
            let own_id = (self.draws.below(2) == 0)
                .then(|| ClusterId(self.draws.between(1_000, 999_999)))
                .or(self.site.fixed_id);
            self.restart(cx, machine);
            self.changes.touched.extend(id_of(cx, machine).filter(|_| !is_stranger));
            self.machine_mut(machine).other_folders.aside = Some(set_aside(cx, machine, job.fault));
            self.put(
                cx,
                machine,
                Disk::default(),
                if is_stranger { Kind::Stranger(own_id) } else { Kind::Empty },
            );
            self.machine_mut(machine).folder.is_elsewhere = is_stranger && self.draws.below(3) > 0;
        }
        true
    }

    /// Gives machines their own folders back. A member that has joined meanwhile is lost, so the
    /// operator removes it.
    pub(super) fn end_displacement(&mut self, cx: &mut Cx<'_>, fault: u32) {
        self.waiting.retain(|job| job.fault != fault);
        self.watch_strangers(cx);
        for machine in self.site.all() {
            let Some((_, disk, seat)) =
                self.machine_mut(machine).other_folders.aside.take_if(|(of, ..)| *of == fault)
            else {
                continue;
            };
            self.changes.leaving.extend(id_of(cx, machine));
            self.changes.touched.extend(id_of(cx, machine));
            self.restart(cx, machine);
            self.put(cx, machine, disk, Kind::Joined);
            cx.judge.roster.reseat(machine, seat);
        }
    }
}
