//! The part of a node that takes snapshots when they are due, purges the entries that they cover,
//! and installs a leader's snapshot.
//!
//! Not here: the files ([`super::snapshots`]), the rules of consensus ([`crate::core::snapshots`]).

use std::iter::successors;

use super::applying::{Pace, header};
use super::persisted::Begun;
use super::request::{Refused, Reply};
use super::reserve::Room;
use super::snapshots::SnapshotEvent;
use super::{EffectSink, Node, NodePhase, Running, persisted};
use crate::applier::{Applier, StateMachine};
use crate::config::Config;
use crate::core::{self, Core, SnapshotInput};
use crate::message::Envelope;
use crate::observation::Observation;
use crate::process::{Effect, Effects};
use crate::store::snapshot::SnapshotHeader;
use crate::types::{LocalTime, LogId, LogIndex};

impl<S: StateMachine> Node<S> {
    #[cold]
    pub(super) fn on_snapshot_event(
        &mut self,
        now: LocalTime,
        news: SnapshotEvent<S>,
        out: &mut Effects<Self>,
    ) {
        match news {
            SnapshotEvent::Input(input) => self.step(now, core::Input::Snapshot(input), out),
            SnapshotEvent::Unreadable(to, last) => {
                if let NodePhase::Running(running) = &mut self.phase {
                    running.offer_another(last);
                }
                self.step(now, core::Input::Snapshot(SnapshotInput::Read { to, part: None }), out);
            }
            SnapshotEvent::Counted(counted) => self.on_counted(now, counted, out),
            SnapshotEvent::Dropped(last) => self.on_snapshot_dropped(last, out),
            SnapshotEvent::Restored(applier, header, asked) => {
                self.install_snapshot(now, Some(applier), &header, Some(asked), out)
            }
            SnapshotEvent::Taken(last) => {
                out.observe(Observation::SnapshotTaken { last });
                let purge_to = self.purge_to(last, self.trailing_bytes);
                if let NodePhase::Running(running) = &mut self.phase {
                    running.snapshots.publish(&header(
                        &self.config.raft,
                        &running.core,
                        last.index,
                    ));
                }
                self.step(now, core::Input::Snapshot(SnapshotInput::Kept { last, purge_to }), out);
                if let NodePhase::Running(running) = &mut self.phase {
                    running.snapshots.answer(last.index, out);
                }
                self.replace_ignored(now, out);
            }
        }
    }

    /// Offers the newest snapshot to followers that ignore an older one for lack of disk space. A
    /// stuck transfer would keep the leader from removing that file and purging its log.
    fn replace_ignored(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let Some(core) = self.core().filter(|_| self.trailing_bytes.is_some()) else { return };
        for (to, _) in Vec::from_iter(core.ignored_transfers()) {
            self.step(now, core::Input::Snapshot(SnapshotInput::Read { to, part: None }), out);
        }
    }

    /// The last entry that the log no longer needs once a snapshot reaches `last`. Some covered
    /// entries stay for lagging followers, within `trailing_bytes`.
    pub(super) fn purge_to(&self, last: LogId, trailing_bytes: Option<u64>) -> LogIndex {
        let Some(Running { core, snapshots, damaged_through, .. }) = self.running() else {
            return LogIndex(0);
        };

        // A member of an older release cannot read a snapshot, so it may need the whole log.
        let has_older_release = self.has_member_among(&self.lacking.snapshots);
        let awaits_next =
            self.running().is_some_and(|running| running.purges_later(&self.store, last.index));
        if has_older_release || awaits_next {
            return LogIndex(0);
        }

        // A damaged witness keeps more than a replica, because it may have the only copy of the
        // entries after the damage, and its snapshot helps nobody else.
        let sheds_damage = core.log().is_damaged() && !core.is_witness();
        if snapshots.room() == Room::Short || sheds_damage {
            return last.index;
        }

        let by_count =
            LogIndex(last.index.0.saturating_sub(self.config.raft.snapshots.trailing_entries));
        let by_size =
            trailing_bytes.map_or(LogIndex(0), |bytes| end_of_surplus(core, last.index, bytes));
        let wanted = by_count.max(by_size).max(last.index.min(*damaged_through));
        let allowed = core.kept_for_replicas().map_or(wanted, |kept| wanted.min(kept));

        // Damaged entries that the snapshot covers go in any case.
        let lost =
            successors(core.log().lost_behind(LogIndex(0)), |id| core.log().lost_behind(id.index));
        lost.map(|id| id.index)
            .take_while(|index| *index <= last.index)
            .fold(allowed, LogIndex::max)
    }

    #[cold]
    fn on_snapshot_dropped(&mut self, last: LogId, out: &mut Effects<Self>) {
        out.observe(Observation::SnapshotDropped { last });
        let NodePhase::Running(running) = &mut self.phase else { return };
        running.refuse_snapshots(out);
        running.snapshots.retry_rejected();
    }

    /// Installs a snapshot in the core, and then in the applier. At a boot, the applier has the
    /// state already.
    pub(super) fn install_snapshot(
        &mut self,
        now: LocalTime,
        applier: Option<Box<Applier<S>>>,
        header: &SnapshotHeader,
        asked: Option<Envelope>,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        if asked.is_some() {
            running.snapshots.answer(header.last.index, out);
        }

        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        snapshots.publish(header);
        let input = SnapshotInput::Restored { asked, last: header.last, hash: header.hash };
        core.handle(
            now,
            core::Input::Snapshot(input),
            &mut EffectSink { store: &mut self.store, outbox, waiting, snapshots, out },
        );
        // The core ignores the snapshot if the node is no longer a follower.
        let is_installed = core.commit_index() >= header.last.index;
        if is_installed {
            core.know_members(header.last.index, &header.members);
        }

        // The node may have applied later entries meanwhile. The snapshot would undo them.
        let is_ahead = |applier: &Applier<S>| applier.applied() > running.seat.applied();
        let is_new_state = applier.as_deref().is_none_or(|it| is_installed && is_ahead(it));
        mutant!(self.config.raft, OldSnapshotInstalled, is_new_state = true);
        if is_new_state && let Some(applier) = applier {
            running.seat.replace(*applier);
        }

        if let Some(applier) =
            running.seat.here().filter(|applier| is_new_state && applier.witness().is_none())
        {
            out.observe(Observation::Restored {
                index: applier.applied(),
                digest: applier.digest(),
            });
        }

        let has_file = running.snapshots.kept.len_of(header.last).is_some();
        let needs_snapshot = if running.snapshots.is_light() {
            // The database must persist the state that it has got from the file.
            has_file
        } else {
            // The state may come from a database. Followers and `squallctl wal revive` need a file
            // for the purged entries.
            let is_purged = running.core.log().head().index > LogIndex(0);
            is_purged && running.core.snapshot() == header.last && !has_file
        };
        if needs_snapshot || running.core.log().is_damaged() {
            running.snapshots.schedule.take_soon();
        }
        if !has_file {
            running.offer_another(header.last);
        }

        self.follow_up(now, out);
    }

    /// Begins a snapshot if one is due, and starts the operations of snapshots.
    #[inline(never)]
    pub(super) fn work_on_snapshots(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        if self.running().is_some_and(|running| running.snapshots.is_light()) {
            self.install_received(now, out);
            self.order_files(now, out);
        }
        self.take_snapshot_if_due(now, out);
        let NodePhase::Running(running) = &mut self.phase else { return };

        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        while let Some(answer) = snapshots.take_answer() {
            let mut sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
            core.handle(now, core::Input::Snapshot(answer), &mut sink);
        }

        if core.membership().has_witnesses() {
            self.send_to_witnesses(now, out);
        }
        let NodePhase::Running(running) = &mut self.phase else { return };

        running.snapshots.backups.expire(now);
        if running.snapshots.room() == Room::Short && !running.snapshots.has_streams {
            running.snapshots.backups.release();
        }

        // Old files go before the next one is begun, because the disk may have no room for both.
        if running.snapshots.has_surplus(self.config.raft.snapshots.retained)
            && running.may_remove_snapshots()
        {
            running.remove_old_snapshots(&self.config.raft);
        }
        running.snapshots.work(&self.config, &mut self.store, out);
        self.store.hold_rotation(running.holds_rotation());
    }

    fn take_snapshot_if_due(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Running { core, seat, snapshots, .. } = &mut **running;
        if self.pace == Pace::AtOnce
            && snapshots.may_take(seat.applied())
            && let Some(applier) = seat.here_mut()
        {
            let header = header(&self.config.raft, core, applier.applied());
            let needs_file = snapshots.needs_file(header.last.index);
            let begun = persisted::begin(applier, header, needs_file);
            self.begin_snapshot(now, begun, out);
        }
    }

    /// Begins to write a snapshot, or relies on a light one.
    pub(super) fn begin_snapshot(
        &mut self,
        now: LocalTime,
        begun: Begun<S>,
        out: &mut Effects<Self>,
    ) {
        let NodePhase::Running(running) = &mut self.phase else { return };
        let Begun { header, is_light, is_streamed, saving } = begun;
        let last = header.last;
        if is_light || is_streamed {
            // A leader may have begun to send one meanwhile.
            if running.snapshots.may_take(last.index) {
                match saving {
                    Some(saving) if is_streamed => {
                        running.snapshots.stream(&self.config, saving, &header)
                    }
                    saving => _ = running.snapshots.take(&self.config, saving, &header),
                }
                if is_light {
                    self.rely_on_database(now, &header, out);
                }
            }
        } else if !running.snapshots.take(&self.config, saving, &header) {
            // A state machine that persists its state keeps doing so. The log stays whole.
            if running.seat.here().is_some_and(|applier| applier.machine().persisted().is_some()) {
                running.snapshots.answer(last.index, out);
            } else {
                running.snapshots.schedule.take_no_more();
                self.on_snapshot_dropped(last, out);
            }
        }
        mutant!(self.config.raft, PurgeBeforeSnapshot, self.purge_early(now, last, out));
    }
}

impl<S: StateMachine> Running<S> {
    /// Tells all operators who wait for a snapshot that there is none.
    pub(super) fn refuse_snapshots(&mut self, out: &mut Effects<Node<S>>) {
        for to in self.snapshots.take_asked(LogIndex(u64::MAX)) {
            out.push(Effect::Reply { to, reply: Reply::Refused(Refused::NoSnapshot) });
        }
    }

    /// Lets the core offer another snapshot to followers, if it offers an unreadable one and the
    /// log reaches another. A database may have started without a snapshot of its state. A new one
    /// is due, but the state machine may refuse it again and again.
    pub(super) fn offer_another(&mut self, unreadable: LogId) {
        let Self { core, snapshots, seat, .. } = self;
        let helps = |last: &LogId| {
            *last != unreadable && last.index <= seat.applied() && core.log().holds(*last)
        };
        if let Some(other) =
            snapshots.undamaged().find(helps).filter(|_| core.snapshot() == unreadable)
        {
            core.offer_snapshot(other);
        }
    }

    /// Returns whether the newest snapshot is known to have the state.
    fn may_remove_snapshots(&self) -> bool {
        !self.core.lacks_state() && !self.snapshots.is_restoring()
    }

    /// The last entry that is both durable here and committed. After it, the log may contradict a
    /// leader's snapshot.
    pub(super) fn settled(&self) -> LogIndex {
        self.core.durable_log().index.min(self.core.commit_index())
    }

    /// Removes the snapshots that newer ones replace. One that a follower or a backup reads stays.
    /// So does the one that the core offers: it may have ignored a leader's newer one during a
    /// campaign.
    fn remove_old_snapshots(&mut self, config: &Config) {
        let settled = self.settled();
        let Self { core, snapshots, .. } = self;
        let retained = usize::try_from(config.snapshots.retained).unwrap_or(usize::MAX);
        snapshots
            .retain(retained, settled, |last| core.is_sending(last) || last == core.snapshot());
    }
}

/// The last entry that must be purged, so that the later ones up to `last` fit into `room` bytes.
fn end_of_surplus(core: &Core, last: LogIndex, mut room: u64) -> LogIndex {
    let is_too_much = |index: &LogIndex| {
        room.checked_sub(core.log().payload_bytes(*index)).map(|left| room = left).is_none()
    };
    (core.log().head().index.next().0..=last.0)
        .rev()
        .map(LogIndex)
        .find(is_too_much)
        .unwrap_or_default()
}
