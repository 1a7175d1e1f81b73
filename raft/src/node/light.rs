//! Light snapshots: the state that a database has persisted replaces a snapshot's file.
//!
//! ```text
//!  a snapshot is due ---> persist ---> the log's head is purged
//!                                 \
//!                                  +-> a file or a stream, only if an operator has asked, or a follower needs one
//! ```
//!
//! A light snapshot has no file, so nobody can take it for a whole one. The core offers followers
//! the newest file that the log still reaches. If there is none, it offers the persisted state, and
//! the first read of that orders a file. A node whose database is older than the head of its log
//! starts like one whose snapshot is damaged.
//!
//! Not here: the note that the database keeps ([`super::persisted`]), the files
//! ([`super::snapshots`]).

use super::sending::Wanted;
use super::{EffectSink, Node, NodePhase, Running};
use crate::applier::StateMachine;
use crate::core::role::Role;
use crate::core::{self, Core, SnapshotInput};
use crate::observation::Observation;
use crate::process::Effects;
use crate::scale::Scale;
use crate::store::snapshot::SnapshotHeader;
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

/// The entries that trail a light snapshot have at most the bytes of this many periods between two
/// snapshots. A start reads them all.
const TRAILING_PERIODS: u64 = 4;

impl<S: StateMachine> Node<S> {
    /// Purges the entries covered by the state that the database has just persisted.
    pub(super) fn rely_on_database(
        &mut self,
        now: LocalTime,
        header: &SnapshotHeader,
        out: &mut Effects<Self>,
    ) {
        let last = header.last;
        // A period of 0 bytes sets no limit.
        let trailing_bytes = self.config.raft.snapshots.bytes.saturating_mul(TRAILING_PERIODS);
        let purge_to = self.purge_to(last, Some(trailing_bytes).filter(|bytes| *bytes > 0));
        let NodePhase::Running(running) = &mut self.phase else { return };
        out.observe(Observation::StatePersisted { last });
        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        snapshots.publish(header);

        // A follower that waits for a state without a file will get a later one, so it must not
        // hold back the purge.
        let streams = snapshots.has_streams;
        let waits_in_vain = |to, sent| {
            !streams
                && sent < last
                && !snapshots.can_send(sent)
                && !core.membership().is_witness(to)
        };
        let followers =
            Vec::from_iter(core.shipments().filter(|(to, sent, _)| waits_in_vain(*to, *sent)));
        let mut sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
        for (to, ..) in followers {
            core.offer_snapshot(core.snapshot().max(last));
            core.handle(
                now,
                core::Input::Snapshot(SnapshotInput::Read { to, part: None }),
                &mut sink,
            );
        }

        core.handle(now, core::Input::Snapshot(SnapshotInput::Kept { last, purge_to }), &mut sink);
        snapshots.remove_stale(|file| {
            core.log().holds(file) && !streams || file.index > last.index || core.is_sending(file)
        });
        if !snapshots.can_send(core.snapshot()) {
            let offered = core.snapshot();
            running.offer_another(offered);
        }
    }

    pub(super) fn install_received(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let follows = matches!(running.core.role(), Role::Follower(_));
        if let Some(news) = running
            .seat
            .here()
            .and_then(|old| running.snapshots.persist_received(&self.config, old, follows))
        {
            self.on_snapshot_event(now, news, out);
        }
    }

    /// Offers a stream to followers and operators, or tells them that there is none.
    pub(super) fn on_counted(
        &mut self,
        now: LocalTime,
        counted: Result<LogId, ()>,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Ok(last) = counted else {
            running.snapshots.streams.rest(now);
            return running.refuse_snapshots(out);
        };
        running.core.offer_snapshot(last);
        running.snapshots.answer(last.index, out);
    }

    /// Answers the reads of snapshots that have no file. The core then begins anew with each answer
    /// of the follower, until there is one.
    pub(super) fn order_files(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        snapshots.help_log(now, &mut self.store);
        let scale = Scale::of(&self.config.raft.timing);
        snapshots.streams.remove_idle(
            now,
            scale,
            |last| core.is_sending(last),
            |last| snapshots.backups.holds(last),
        );

        // A follower without room ignores the first part. The log must not grow for it, and a later
        // state may be smaller.
        for (to, sent) in Vec::from_iter(core.ignored_transfers()) {
            if sent.index < snapshots.schedule.latest() && snapshots.streams.withdraw(sent, now) {
                core.offer_snapshot(core.log().id_at(snapshots.schedule.latest()).unwrap_or(sent));
                snapshots.sending.want(Wanted { to, last: sent, offset: 0 });
            }
        }

        while let Some(to) =
            snapshots.take_wanted_in_vain(|node| !core.membership().is_witness(node))
        {
            // A follower that has died during a transfer would cost a file after each purge.
            if !snapshots.can_send(core.snapshot())
                && !snapshots.streams.rests(now)
                && is_heard(core, to, self.config.raft.timing.election_timeout_max_ns, now)
            {
                snapshots.want_file(LogIndex(1));
            }
            let mut sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
            core.handle(
                now,
                core::Input::Snapshot(SnapshotInput::Read { to, part: None }),
                &mut sink,
            );
        }
    }
}

/// The steps of streams, which a driver takes in the background.
#[cfg(feature = "driver")]
impl<S: StateMachine + Send + 'static> Node<S> {
    /// The step that should be taken before an operation.
    pub(crate) fn stream_step(
        &mut self,
        op: crate::process::OpId,
    ) -> Option<impl FnOnce() + use<S>> {
        let NodePhase::Running(running) = &mut self.phase else { return None };
        let step = running.snapshots.step_of(op)?.clone();
        let take = running.snapshots.streams.lend(step)?;
        Some(move || drop(take()))
    }

    /// The step that reads some bytes for a backup; `None` if there is no such stream.
    pub(crate) fn read_stream(
        &mut self,
        last: LogId,
        offset: u64,
        len: u64,
    ) -> Option<impl FnOnce() -> Option<bytes::Bytes> + use<S>> {
        let NodePhase::Running(running) = &mut self.phase else { return None };
        let (step, _) = running.snapshots.streams.read(last, offset, len)?;
        running.snapshots.streams.lend(step)
    }
}

fn is_heard(core: &Core, follower: NodeId, span_ns: u64, now: LocalTime) -> bool {
    let Role::Leader(leader) = core.role() else { return false };
    leader.progress(follower).is_some_and(|progress| progress.heard_at.is_within_ns(span_ns, now))
}
