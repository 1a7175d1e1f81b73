//! The part of a boot between the log and the first step: restoring the state machine from the
//! newest whole snapshot, and making the core.
//!
//! A snapshot that is [damaged or unreadable](crate::store::rereads) is skipped. An older one, or
//! the beginning of the log, takes its place if the log still reaches it.
//! Not here: reading the log ([`crate::store::recovery`]), reading one snapshot
//! ([`super::restore`]).

use super::applying::Seat;
use super::identity::Digests;
use super::log_time::Written;
use super::outbox::Outbox;
use super::restore::{Restore, Restored};
use super::snapshots::Snapshots;
use super::unreadable::Unreadable;
use super::waiting::Waiting;
use super::{
    EffectSink, HaltReason, Node, NodeConfig, NodePhase, Running, UnderWay, Work, persisted,
    receiving,
};
use crate::applier::{Applier, StateMachine};
use crate::core::{self, Core};
use crate::entry::Payload;
use crate::limit::Bound;
use crate::log_view::{LogView, View};
use crate::observation::Observation;
use crate::process::{Boot, DiskError, DiskReply, Effects, OpId};
use crate::store::rereads::{BadRead, Condition, Rereads};
use crate::store::wal::Wal;
use crate::store::{Output, Recovered, StoreError};
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

/// The snapshots that a boot could not restore, the newest first.
type Skipped = Vec<(LogId, Condition)>;

/// A recovered log whose state machine is being restored.
#[derive(Clone, Debug)]
pub(super) struct Booting<S> {
    recovered: Recovered,
    restore: Restore<S>,
    reading: OpId,
    rereads: Rereads,
    skipped: Skipped,
}

/// The next step of a boot.
enum Next<S> {
    /// Another read is in flight.
    Reads(Box<Booting<S>>),
    /// The state machine is restored.
    Starts(Box<Booting<S>>, Restored<S>),
    /// No snapshot is left. The whole log must be applied.
    StartsEmpty(Box<Recovered>, Skipped),
}

/// Returns whether a node can start from a snapshot. Its last entry is in the log, or the log ends
/// before it. Then the snapshot replaces the whole log, because all that it covers is committed.
pub(super) fn fits(log: &LogView, last: LogId) -> bool {
    log.holds(last) || last.index > log.last().index
}

impl<S: StateMachine> Booting<S> {
    /// Begins with the newest snapshot that fits the log.
    fn begin(
        recovered: Recovered,
        skipped: Skipped,
        store: &mut Wal,
        out: &mut impl Output,
    ) -> Next<S> {
        let snapshots = recovered.snapshots.iter().map(|(last, _)| *last);
        let newest = snapshots
            .filter(|last| {
                fits(&recovered.log, *last) && skipped.iter().all(|(other, _)| other != last)
            })
            .max();
        let Some(last) = newest else { return Next::StartsEmpty(Box::new(recovered), skipped) };
        let restore = Restore::begin(last);
        let reading = store.start_background_op(restore.next_read(), out);
        Next::Reads(Box::new(Self {
            recovered,
            restore,
            reading,
            rereads: Rereads::default(),
            skipped,
        }))
    }

    /// The snapshot that is being restored.
    pub fn in_flight(&self) -> UnderWay {
        let last = self.restore.last();
        let total_bytes = self
            .recovered
            .snapshots
            .iter()
            .find(|(found, _)| *found == last)
            .map(|(_, bytes)| *bytes);
        UnderWay { work: Work::Restoring, last, bytes: self.restore.bytes(), total_bytes }
    }

    /// Returns whether an operation reads the snapshot.
    pub fn is_in_flight(&self, op: OpId) -> bool {
        self.reading == op
    }

    /// Handles the completion of an operation.
    fn disk_done(
        mut self: Box<Self>,
        config: &NodeConfig<S>,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        store: &mut Wal,
        out: &mut impl Output,
    ) -> Next<S> {
        if op != self.reading {
            return Next::Reads(self);
        }
        match result.as_ref().map(|reply| self.restore.take(config, reply)) {
            Ok(Ok(Some(restored))) => return Next::Starts(self, restored),
            Ok(Ok(None)) => {}
            Ok(Err(_)) | Err(_) => {
                if let Some(condition) = self.rereads.judge(BadRead::of(result)) {
                    self.skipped.push((self.restore.last(), condition));
                    return Self::begin(self.recovered, self.skipped, store, out);
                }
                self.restore = Restore::begin(self.restore.last());
            }
        }
        self.reading = store.start_background_op(self.restore.next_read(), out);
        Next::Reads(self)
    }
}

impl<S: StateMachine> Node<S> {
    /// Restores the state machine for a log that was read.
    pub(super) fn restore(
        &mut self,
        now: LocalTime,
        recovered: Recovered,
        out: &mut Effects<Self>,
    ) {
        let persisted = persisted::restore(&self.config, &recovered.log);
        if self.config.machine.failure().is_some() {
            // A fresh database would replace one that may be whole.
            return self.halt(HaltReason::Machine, None, out);
        }
        if let Some(restored) = persisted
            .filter(|(header, _)| !persisted::is_outdated(&self.config, header, &recovered))
        {
            return self.start_running(now, recovered, &[], Some(restored), out);
        }

        let next = Booting::begin(recovered, Vec::new(), &mut self.store, out);
        self.continue_boot(now, next, out);
    }

    /// Handles the completion of an operation while a snapshot is being restored.
    pub(super) fn continue_restore(
        &mut self,
        now: LocalTime,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        out: &mut Effects<Self>,
    ) {
        if let NodePhase::Restoring(booting) =
            std::mem::replace(&mut self.phase, NodePhase::Recovering)
        {
            let next = booting.disk_done(&self.config, op, result, &mut self.store, out);
            self.continue_boot(now, next, out);
        }
    }

    fn continue_boot(&mut self, now: LocalTime, next: Next<S>, out: &mut Effects<Self>) {
        let (recovered, skipped, restored) = match next {
            Next::Reads(booting) => {
                self.phase = NodePhase::Restoring(booting);
                return;
            }
            Next::Starts(booting, restored) => (booting.recovered, booting.skipped, Some(restored)),
            Next::StartsEmpty(recovered, skipped) => (*recovered, skipped, None),
        };

        for (last, _) in &skipped {
            out.observe(Observation::SnapshotDropped { last: *last });
        }

        // An outdated database may still be the newest state that can be read.
        let persisted =
            skipped.first().and_then(|_| persisted::restore(&self.config, &recovered.log));
        let restored =
            restored.into_iter().chain(persisted).max_by_key(|(header, _)| header.last.index);

        let has_lost_state = restored.is_none() && recovered.log.head().index > LogIndex(0);
        if has_lost_state && !may_get_another(&recovered, self.config.raft.me.node) {
            return self.halt_without_state(&skipped, out);
        }
        self.start_running(now, recovered, &skipped, restored, out);
    }

    fn halt_without_state(&mut self, skipped: &[(LogId, Condition)], out: &mut Effects<Self>) {
        let error = skipped.iter().find_map(|(_, condition)| match *condition {
            Condition::Unreadable(error) => {
                Some(Box::new(StoreError::Disk { doing: "reading the snapshot", error }))
            }
            Condition::Damaged => None,
        });
        let reason = if error.is_some() {
            HaltReason::SnapshotUnreadable
        } else if self.config.machine.has_light_snapshots() {
            HaltReason::DatabaseLost
        } else {
            HaltReason::SnapshotMissing
        };
        self.halt(reason, error, out);
    }

    fn start_running(
        &mut self,
        now: LocalTime,
        recovered: Recovered,
        skipped: &[(LogId, Condition)],
        restored: Option<Restored<S>>,
        out: &mut Effects<Self>,
    ) {
        let Recovered {
            hard_state, mut log, torn_bytes, snapshots, snapshot_parts, published, ..
        } = recovered;
        let is_lost = restored.is_none() && log.head().index > LogIndex(0);

        // A damaged snapshot stays if nothing else has its state. The next start may be able to
        // read it.
        let helps = |last: LogId| {
            fits(&log, last) && (is_lost || !skipped.contains(&(last, Condition::Damaged)))
        };
        let snapshots = snapshots.into_iter().partition(|(last, _)| helps(*last));

        let (restored, applier) = restored.unzip();
        let lost = published.filter(|_| is_lost);
        let (last, hash) = match restored.as_ref().or(lost.as_deref()) {
            // The snapshot is about to replace the whole log.
            Some(header) if !log.holds(header.last) => (header.last, header.hash),
            Some(header) => {
                log.know_hash(header.last.index, header.hash);
                (log.last(), log.hash_at(log.last().index).unwrap_or_default())
            }
            None => (log.last(), log.hash_at(log.last().index).unwrap_or_default()),
        };

        out.observe(Observation::Recovered {
            term: hard_state.term,
            vote: hard_state.vote,
            last,
            hash,
            torn_bytes,
        });

        let boot = Boot { now, ..self.boot };
        let applier = applier.map_or_else(
            || Applier::new(self.config.machine.fresh(), &self.config.raft.limits),
            |applier| *applier,
        );
        let mut core =
            Core::new(self.config.raft.clone(), boot, core::Restored { hard_state, log });
        self.identity.iter().for_each(|identity| core.sign_with(identity.tag()));
        core.take_parts_ahead(receiving::room_bytes(&self.config.raft.limits));
        core.probe_disks();
        if self.config.machine.streams_snapshots() && self.config.machine.has_light_snapshots() {
            self.store.try_room();
        }

        self.phase = NodePhase::Running(Box::new(Running {
            core,
            snapshots: Snapshots::new(&self.config, snapshots, snapshot_parts, applier.applied())
                .without(skipped)
                .in_proportion(self.is_proportional),
            unreadable: Unreadable::among(skipped).filter(|_| is_lost),
            seat: Seat::new(applier),
            outbox: Outbox::default(),
            waiting: Waiting::default(),
            damaged_through: LogIndex(0),
            written: Written::default(),
            digests: Digests::new(self.ignores_digests),
            bound: Bound::default(),
            forwards_max: self.config.raft.limits.forwards_max as usize,
        }));

        if let Some(header) = restored {
            self.install_snapshot(now, None, &header, None, out);
        } else if let (Some(header), NodePhase::Running(running)) = (lost, &mut self.phase) {
            let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
            core.lack_state(
                &header,
                &mut EffectSink { store: &mut self.store, outbox, waiting, snapshots, out },
            );
        }
        self.keep_in_touch(now, out);
    }
}

/// Returns whether another member may send the snapshot that the log names. Even if that snapshot
/// names no other member, a later entry may add one.
fn may_get_another(recovered: &Recovered, me: NodeId) -> bool {
    let Some(lost) = &recovered.published else { return false };
    let mut later = recovered.log.iter().filter(|(id, _)| id.index > lost.last.index);
    lost.has_others(me)
        || later.any(|(_, payload)| matches!(payload, View::Ready(Payload::Configuration(_))))
}
