//! A new cluster from a backup, or from the folder of a survivor. The code of `squallctl restore`
//! and `wal revive` writes its folder.
//!
//! Not here: the content of the new cluster, which its ledger judges ([`crate::calls`]).

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::handle::{restore_into, revive_record};
use squall_raft::store::revival::Survivor;
use squall_raft::store::{Identity, Options};
use squall_raft::types::{BootNumber, ClusterId, NodeId, Peer};
use squall_raft::{Failure, StateMachine};

use super::admin_requests::Call;
use super::checks::{fail, fail_as_split};
use super::folders::{Kind, copy_of};
use super::jobs::{Job, Stage};
use super::members::Changes;
use super::site::Place;
use super::{LOOK_NS, Operator, SECOND_NS};
use crate::disk::{Disk, Stamp};
use crate::fault_model::Excuse;
use crate::fault_model::calm::{calm_despite, calm_ns};
use crate::report::Exit;
use crate::scenario::{Mark, What};
use crate::{Cx, outside};

/// The time in which copies of a restored folder must notice each other. They ask twice a second.
const HANDSHAKE_NS: u64 = 2 * SECOND_NS;

/// A step on the way to a new cluster.
#[derive(Clone)]
pub(super) enum Recovery {
    /// The operator asks for a backup, which is meant for these machines.
    BackingUp(Vec<u64>),
    /// The cluster continues until this time, so that the restore loses what clients have seen.
    Aging { until_ns: u64, targets: Vec<u64>, backup: Bytes },
    /// Several folders run since this time, and only one may. The operator then restores the backup
    /// properly.
    Rivals { since_ns: u64, machine: u64, backup: Bytes, are_copies: bool },
    /// Empty nodes wait beside a survivor until this time.
    Lost { until_ns: u64, survivor: u64 },
}

fn on(disk: &mut Disk) -> impl FnMut(&DiskOp) -> Result<DiskReply, DiskError> {
    |op| disk.execute(op, Stamp::default())
}

impl Operator {
    pub(super) fn begin_restore(&mut self, job: Job) -> bool {
        self.stage = Stage::Recovering(Recovery::BackingUp(job.machines));
        true
    }

    /// Replaces all machines but one by empty ones. Returns false if that one is a quorum, or
    /// `wal revive` cannot read its stores.
    pub(super) fn lose_quorum(&mut self, cx: &mut Cx<'_>, survivor: u64) -> bool {
        let (voters, settings) = (self.site.voters(), self.site.settings);
        let is_informed =
            cx.judge.roster.seat(survivor).members.as_ref() == cx.judge.operator.members();
        if voters.len() < 2
            || !voters.contains(&survivor)
            || !is_informed
            || settings.log_store
            || settings.snapshot_store
        {
            return false;
        }

        for machine in self.site.wanted().into_iter().filter(|machine| *machine != survivor) {
            self.give_new_folder(cx, machine);
            self.machine_mut(machine).held_until_ns = Some(u64::MAX);
        }

        let until_ns = cx.now_ns() + self.draws.between(0, SECOND_NS);
        self.stage = Stage::Recovering(Recovery::Lost { until_ns, survivor });
        true
    }

    /// Takes the next step, if it is due.
    pub(super) fn recover(&mut self, cx: &mut Cx<'_>, recovery: Recovery) {
        let is_over = match recovery {
            Recovery::BackingUp(_) => {
                if !self.changes.is_calling() {
                    self.call(cx, outside(cx.plan).0, Call::Backup, Vec::new());
                }
                false
            }
            Recovery::Aging { until_ns, targets, backup } if cx.now_ns() >= until_ns => {
                return self.restore(cx, &targets, &backup);
            }
            Recovery::Aging { .. } => false,
            Recovery::Rivals { since_ns, are_copies, .. } => {
                self.have_copies_met(cx, cx.now_ns() - since_ns, are_copies)
            }
            Recovery::Lost { until_ns, survivor } => {
                // A busy leader lets nodes in before it notices that it has no quorum.
                if !cx.judge.roster.seat(survivor).leads {
                    self.machines
                        .iter_mut()
                        .flat_map(|machine| &mut machine.held_until_ns)
                        .for_each(|at_ns| *at_ns = 0);
                }
                cx.now_ns() >= until_ns
            }
        };

        self.stage = Stage::Recovering(recovery);
        if is_over {
            self.finish_recovery(cx);
        }
    }

    /// Copies must stop whenever they meet. Other second copies are refused only if they meet at
    /// their start.
    fn have_copies_met(&self, cx: &mut Cx<'_>, span_ns: u64, are_copies: bool) -> bool {
        let running = Vec::from_iter(self.site.all().filter(|machine| {
            cx.judge.roster.seat(*machine).leads
                || !are_copies && cx.judge.roster.seat(*machine).serves
        }));
        let [one, other, ..] = running[..] else { return span_ns >= HANDSHAKE_NS };

        let together_ns = cx.now_ns()
            - self.machine(one).started_ns.max(self.machine(other).started_ns).unwrap_or(0);
        // An old member yields only to a cluster that serves at its start. Otherwise its status
        // names the split.
        let came_early = |old: u64, new: u64| {
            cx.judge.roster.of_main().any(|(machine, _)| machine == old)
                && self.machine(old).started_ns < self.machine(new).served_ns
        };
        let must_stop =
            together_ns >= HANDSHAKE_NS && !came_early(one, other) && !came_early(other, one);
        if must_stop
            && !cx.excuses(
                Excuse::RecentFault,
                calm_ns(cx) < if are_copies { HANDSHAKE_NS } else { span_ns },
            )
        {
            fail_as_split(
                cx,
                format!(
                    "nodes {one} and {other} reach each other after a restore, and run as two \
                     clusters"
                ),
            );
        }
        span_ns >= 2 * HANDSHAKE_NS
    }

    /// Returns whether a folder that has halted at a copy boots although a machine of its list was
    /// down all the time.
    pub(super) fn forgets_copy(&self, cx: &Cx<'_>, machine: u64) -> bool {
        let Stage::Recovering(Recovery::Rivals { since_ns, .. }) = self.stage else { return false };
        let was_down = |other: u64| {
            cx.is_down(NodeId(other))
                && self.machine(other).exited_ns.map(|at_ns| at_ns + LOOK_NS)
                    < self.machine(machine).started_ns
        };
        matches!(cx.judge.roster.seat(machine).exit, Some(Exit::Ended(Failure::Halted(_))))
            && calm_despite(cx, &|what, _| matches!(what, What::Cut(_))) >= cx.now_ns() - since_ns
            && self.site.wanted().into_iter().any(was_down)
    }

    /// Begins the new cluster now, if the old one is gone.
    pub(super) fn finish_recovery(&mut self, cx: &mut Cx<'_>) {
        match std::mem::take(&mut self.stage) {
            Stage::Recovering(Recovery::BackingUp(_) | Recovery::Aging { .. }) => {}
            Stage::Recovering(Recovery::Rivals { machine, backup, .. }) => {
                let restored = self.restored(cx, &backup);
                self.begin_cluster(cx, machine, restored, Mark::BackupRestored);
            }
            Stage::Recovering(Recovery::Lost { survivor, .. }) => {
                let revived = self.revived(cx, survivor);
                self.begin_cluster(cx, survivor, revived, Mark::ClusterRevived);
            }
            stage => self.stage = stage,
        }
    }

    /// Takes the backup that the operator has asked for. Only the clients of users remember
    /// anything across clusters.
    pub(super) fn keep_backup(&mut self, cx: &mut Cx<'_>, backup: &Bytes) {
        let Stage::Recovering(Recovery::BackingUp(targets)) = self.stage.clone() else { return };
        let until_ns = cx.now_ns()
            + if self.service.is_built_in() { 0 } else { self.draws.below(SECOND_NS / 2) };
        self.recover(cx, Recovery::Aging { until_ns, targets, backup: backup.clone() });
    }

    /// Stops all machines, and restores a backup. Further targets get copies of that folder,
    /// restores of their own, or one stays old.
    fn restore(&mut self, cx: &mut Cx<'_>, targets: &[u64], backup: &Bytes) {
        let (slip, since_ns) = (self.draws.below(4), cx.now_ns());
        let (are_copies, keeps_old) = (slip < 2, slip == 2);
        self.stage = Stage::Recovering(Recovery::Rivals {
            since_ns,
            machine: targets[0],
            backup: backup.clone(),
            are_copies,
        });
        if targets.len() == 1 {
            return self.finish_recovery(cx);
        }

        let (_, first) = self.restored(cx, backup);
        for machine in self.site.wanted() {
            let mut start_ns = since_ns + self.draws.below(2) * self.draws.below(HANDSHAKE_NS / 8);
            if keeps_old && machine == targets[1] {
                cx.kill(NodeId(machine));
                (self.machine_mut(machine).folder.kind, start_ns) =
                    (Kind::SecondCopy, since_ns + self.draws.between(1, 3) * HANDSHAKE_NS / 4);
            } else {
                self.give_new_folder(cx, machine);
                if machine == targets[0] || targets.contains(&machine) && !keeps_old {
                    let disk = if are_copies { first.clone() } else { self.restored(cx, backup).1 };
                    self.put(cx, machine, disk, Kind::SecondCopy);
                } else {
                    start_ns = u64::MAX;
                }
            }
            self.machine_mut(machine).held_until_ns = Some(start_ns);
        }
    }

    fn new_id(&mut self, digits: u32) -> u64 {
        self.draws.between(10_u64.pow(digits - 1), 10_u64.pow(digits) - 1)
    }

    fn restored(&mut self, cx: &mut Cx<'_>, mut backup: &[u8]) -> (ClusterId, Disk) {
        let (cluster, node, mut disk) =
            (ClusterId(self.new_id(15)), NodeId(self.new_id(9)), Disk::default());
        if let Err(failure) =
            restore_into(&mut backup, cluster, node, BootNumber(0), &mut on(&mut disk))
        {
            fail(cx, "starts", format!("a whole backup cannot be restored: {failure}"));
        }
        (cluster, disk)
    }

    fn revived(&mut self, cx: &mut Cx<'_>, survivor: u64) -> (ClusterId, Disk) {
        cx.kill(NodeId(survivor));
        let (cluster, node) = cx.judge.roster.seat(survivor).member.unwrap_or_default();
        let options = Options::new(Identity { cluster, me: Peer { node, ..Peer::default() } });
        let (cluster, mut disks) =
            (ClusterId(self.new_id(12)), (copy_of(cx, survivor), Disk::default()));
        let volume = disks.0.annex.volume();
        let (database, annex) = (self.service.database(volume.clone()), disks.1.annex.mount());
        let written = {
            let (old, new) = (&mut on(&mut disks.0), &mut on(&mut disks.1));
            let written = Survivor::read_with_note(
                options,
                database.as_ref().and_then(StateMachine::persisted),
                old,
            )
            .and_then(|mut survivor| {
                if let Some((mut database, note)) = database.zip(survivor.note_for(cluster)) {
                    volume.set_capacity(None);
                    database.persist(&|| note.clone());
                    annex.with(|stored| stored.volume.0 = volume);
                }
                survivor.write(cluster, BootNumber(0), old, new)
            });
            written.map(|(identity, _)| revive_record(old, identity, new))
        };

        if written != Ok(Ok(true)) {
            let why = written.err().map_or_else(
                || "it gets no record of a member".to_owned(),
                |error| error.to_string(),
            );
            fail(
                cx,
                "starts",
                format!("the whole folder of node {survivor} cannot be revived: {why}"),
            );
        }
        (cluster, disks.1)
    }

    /// Starts the first member of a new cluster, and all other machines with empty folders.
    fn begin_cluster(
        &mut self,
        cx: &mut Cx<'_>,
        first: u64,
        (cluster, disk): (ClusterId, Disk),
        mark: Mark,
    ) {
        for machine in self.site.wanted() {
            self.give_new_folder(cx, machine);
            self.machine_mut(machine).held_until_ns =
                Some(cx.now_ns() + self.draws.below(SECOND_NS / 5));
        }
        self.put(cx, first, disk, Kind::Restored(mark));
        let slot = self.site.slot_mut(first);
        (slot.place, slot.is_listed) = (Place::Voter, true);
        self.site.fixed_id = self.site.fixed_id.and(Some(cluster));
        (self.cluster, self.generation, self.changes) =
            (None, self.generation + 1, Changes::default());
        cx.judge.roster.set_main(cluster);
        cx.judge.operator.committed = None;
    }
}
