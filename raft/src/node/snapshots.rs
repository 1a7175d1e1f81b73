//! Snapshots on the node's disk: taking, receiving, sending and removing them.
//!
//! ```text
//!  the state machine --> .draft --+
//!                                 +-- whole and synced --> .data --> the log's head may be purged
//!  the leader ---------> .part ---+                         |
//!                                                           +-----> a state machine (at a boot, or from a leader)
//! ```
//!
//! One file is written at a time, and one part is read for a follower. Both run beside the log's
//! own writes. A failure costs only the snapshot: the log does not depend on it before it is whole.
//! A failed sync of the folder stops the store, though.
//!
//! A file is written in pieces, and the next piece is made while the disk writes one. Long pieces
//! are synced now and then, with all before them. A node that takes a snapshot shares its disk with
//! the commits ([`super::turns`]). A follower that needs a leader's snapshot is behind, and no
//! commit waits for its log.
//!
//! Not here: when a follower needs one ([`crate::core::snapshots`]), the bytes
//! ([`crate::store::snapshot`]).
//! Read next: [`super::kept`], [`super::draft`], [`super::receiving`], [`super::sending`],
//! [`super::restore`].

use bytes::Bytes;

use super::backups::Backups;
use super::draft::{Draft, Source, Step, piece_of_state};
use super::kept::{Files, Kept};
use super::receiving::Arriving;
use super::request::Reply;
use super::reserve::{Reserve, Room};
use super::restore::{Restore, Restored};
use super::schedule::{Schedule, due_after};
use super::sending::{Reading, Sending, Wanted};
use super::stream::{self, Streams};
use super::turns::{PIECES_MAX, Turns};
use super::{Node, NodeConfig, UnderWay, Work, receiving};
use crate::applier::snapshot::Saving;
use crate::applier::{Applier, StateMachine};
use crate::core::SnapshotInput;
use crate::core::audit::ensure;
use crate::log_view::LogView;
use crate::message::{Envelope, SnapshotPart};
use crate::process::{DiskError, DiskOp, DiskReply, Effect, Effects, FileName, OpId, RequestId};
use crate::store::Output;
use crate::store::rereads::Condition;
use crate::store::snapshot::{SnapshotHeader, file_name, parse_name, part_name, put_record};
use crate::store::wal::Wal;
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

/// One in this many parts from a leader is synced, with all before it. A restart forgets the
/// others.
const PARTS_PER_SYNC: u32 = 8;

const ROOM_PAUSE_NS: u64 = 20_000_000;

/// A node's snapshots.
#[derive(Clone, Debug)]
pub(super) struct Snapshots<S> {
    pub schedule: Schedule,
    pub kept: Kept,
    pub backups: Backups,
    /// Requests for a snapshot, with the last entry that each must cover.
    asked: Vec<(RequestId, LogIndex)>,
    draft: Option<Draft<S>>,
    /// A snapshot that a leader was sending when the last boot ended, and its length.
    begun: Option<(LogId, u64)>,
    garbage: Vec<FileName>,
    /// The first record of the newest whole snapshot. The log names it when it loses its head.
    newest: Bytes,
    /// The pieces that are being written.
    pieces: Vec<OpId>,
    turns: Turns,
    /// Any other operation. It runs alone.
    writing: Option<OpId>,
    /// True if that operation removes a file, and is no part of the draft.
    removes: bool,
    pub sending: Sending,
    /// An answer to the leader, if nothing must be written before it.
    answer: Option<SnapshotInput>,
    /// The bytes that a leader may send without an answer.
    room_bytes: u64,
    reserve: Reserve,
    /// See [`Node::snapshot_in_proportion`].
    is_proportional: bool,
    /// Set for a state machine with [light snapshots](super::light).
    light: Option<Light>,
    pub streams: Streams<S>,
    pub has_streams: bool,
    /// True once a snapshot has turned out to be one for a witness, which has no state machine to
    /// persist it.
    receives_file: bool,
    /// The time from which a log without room may try again.
    tries_room_at: LocalTime,
}

/// The files of a node that takes light snapshots.
#[derive(Clone, Debug, Default)]
struct Light {
    /// The applied index at which a follower needs a file.
    wanted_by: Option<LogIndex>,
    /// The bytes of the entries between the newest file and the latest light snapshot, as far as
    /// this boot has seen them.
    log_bytes: u64,
}

/// An event for the node.
#[derive(Debug)]
pub(super) enum SnapshotEvent<S> {
    /// For the core.
    Input(SnapshotInput),
    /// A snapshot could not be read for a follower.
    Unreadable(NodeId, LogId),
    /// A snapshot of this node is whole.
    Taken(LogId),
    /// A snapshot of the leader is whole, and this state came from it.
    Restored(Box<Applier<S>>, SnapshotHeader, Envelope),
    /// A stream was counted, or has failed.
    Counted(Result<LogId, ()>),
    /// A snapshot was given up.
    Dropped(LogId),
}

impl<S: StateMachine> Snapshots<S> {
    /// The snapshots that a boot found in the folder: those that help, and those to remove.
    /// `applied` is the last entry that the restored state covers. `parts` are snapshots that a
    /// leader was sending. The newest one continues, but without the pieces that may not have been
    /// synced.
    pub fn new(
        config: &NodeConfig<S>,
        (kept, useless): (Files, Files),
        mut parts: Files,
        applied: LogIndex,
    ) -> Self {
        parts.sort_unstable();
        let unsynced = config.raft.limits.append_bytes_max.saturating_mul(PARTS_PER_SYNC.into());
        let begun = parts.pop().map(|(last, bytes)| (last, bytes.saturating_sub(unsynced)));
        let parts = parts.into_iter().map(|(last, _)| part_name(last));
        let has_interval = config.raft.snapshots.entries > 0 || config.raft.snapshots.bytes > 0;
        let light = (config.machine.has_light_snapshots() && config.machine.save(None).is_some())
            .then(Light::default);
        let has_snapshot = !kept.is_empty() || light.is_some() && applied > LogIndex(0);
        let reserve = Reserve::new(
            &config.raft,
            has_snapshot,
            has_interval && config.machine.save(None).is_some(),
        );
        Self {
            schedule: Schedule::after(config, applied),
            garbage: useless.into_iter().map(|(last, _)| file_name(last)).chain(parts).collect(),
            begun,
            kept: Kept::new(kept),
            backups: Backups::default(),
            newest: Bytes::new(),
            asked: Vec::new(),
            draft: None,
            pieces: Vec::new(),
            turns: Turns::default(),
            writing: None,
            removes: false,
            sending: Sending::default(),
            answer: None,
            room_bytes: receiving::room_bytes(&config.raft.limits),
            reserve,
            is_proportional: false,
            has_streams: light.is_some() && config.machine.streams_snapshots(),
            tries_room_at: LocalTime(0),
            receives_file: false,
            light,
            streams: Streams::NONE,
        }
    }

    /// See [`Node::snapshot_in_proportion`].
    pub const fn in_proportion(mut self, is_proportional: bool) -> Self {
        self.is_proportional = is_proportional;
        self
    }

    /// Keeps the snapshots that a boot has skipped from being sent.
    pub fn without(mut self, skipped: &[(LogId, Condition)]) -> Self {
        skipped.iter().for_each(|(last, _)| self.kept.note_damaged(*last));
        self
    }

    /// The snapshot that is being taken, received or restored.
    pub fn in_flight(&self) -> Option<UnderWay> {
        if let Some((last, bytes, _)) = self.streams.counting() {
            return Some(UnderWay { work: Work::Taking, last, bytes, total_bytes: None });
        }
        let Draft { last, bytes, step, source, .. } = self.draft.as_ref()?;
        let (work, bytes, total_bytes) = match (step, source) {
            (Step::Restore(restore), _) => (Work::Restoring, restore.bytes(), Some(*bytes)),
            (_, Source::Leader(arriving)) => (Work::Receiving, *bytes, Some(arriving.file_bytes)),
            (_, Source::State(..)) => (Work::Taking, *bytes, None),
        };
        Some(UnderWay { work, last: *last, bytes, total_bytes })
    }

    /// Notes the newest whole snapshot.
    pub fn publish(&mut self, header: &SnapshotHeader) {
        self.newest = header.encode().into();
    }

    /// The first record of the newest whole snapshot.
    pub fn newest(&self) -> Bytes {
        self.newest.clone()
    }

    /// The whole snapshots that are not known to be damaged, the newest first.
    pub fn undamaged(&self) -> impl Iterator<Item = LogId> + '_ {
        self.streams.on_offer().chain(self.kept.undamaged().map(|(last, _)| last))
    }

    /// Returns whether a snapshot of the state at an index is due, and no other one is in its way.
    #[inline]
    pub fn may_take(&self, applied: LogIndex) -> bool {
        self.schedule.is_due(applied)
            && match &self.draft {
                None => self.streams.counting().is_none(),
                // It has its final name already, and nobody would remove it.
                Some(Draft { step: Step::SyncDir, .. }) => false,
                // A node that applies this many entries needs no leader's snapshot.
                Some(draft) => matches!(draft.source, Source::Leader(_)) && !self.is_writing(),
            }
    }

    const fn is_writing(&self) -> bool {
        self.writing.is_some() || !self.pieces.is_empty()
    }

    /// Begins to write a snapshot. False if there is nothing to write.
    #[cold]
    pub fn take(
        &mut self,
        config: &NodeConfig<S>,
        saving: Option<Saving<S>>,
        header: &SnapshotHeader,
    ) -> bool {
        let last = header.last;
        if !self.may_take(last.index) {
            return true; // A leader has begun to send one meanwhile.
        }
        self.garbage.extend(
            self.draft.take().filter(|draft| draft.has_file).map(|draft| part_name(draft.last)),
        );

        let before = std::mem::replace(&mut self.schedule, Schedule::after(config, last.index));
        match &mut self.light {
            Some(light) if saving.is_none() => {
                light.log_bytes = light.log_bytes.saturating_add(before.log_bytes(last.index));
                // The need may have come up while the state was being persisted.
                let asked = self.asked.iter().map(|(_, least)| *least);
                asked.chain(light.wanted_by).for_each(|index| self.schedule.take_by(index));
                self.reserve.want();
            }
            light => {
                light.iter_mut().for_each(|light| *light = Light::default());
                self.garbage.extend(self.reserve.release());
            }
        }

        self.garbage.extend(self.begun.take().map(|(last, _)| part_name(last)));
        let Some(saving) = saving else { return false };
        mutant!(
            config.raft,
            SnapshotIndexTooHigh | OldSnapshotRemovedEarly,
            saving = self.take_wrongly(config, saving, last)
        );
        let mut bytes = Vec::new();
        put_record(&header.encode(), &mut bytes);

        let source = Source::State(Box::new(saving), bytes.into());
        self.draft =
            Some(Draft { last, bytes: 0, unsynced: 0, has_file: true, step: Step::Create, source });
        self.turns = Turns::default();
        true
    }

    /// Takes a snapshot for an operator. Returns the answer if there is nothing new to cover.
    #[cold]
    pub fn order(&mut self, id: RequestId, applied: LogIndex) -> Option<Reply> {
        let newest = self.kept.undamaged().next().map_or(LogIndex(0), |(last, _)| last.index);
        // An older stream may have lost its records meanwhile, so each order counts anew.
        if newest >= applied {
            return Some(Reply::NothingNew { index: newest });
        }
        self.asked.push((id, applied));
        self.schedule.take_soon();
        None
    }

    /// Answers the requests that a durable state up to `last` satisfies. Another snapshot follows
    /// for the others.
    pub fn answer(&mut self, last: LogIndex, out: &mut Effects<Node<S>>) {
        for to in self.take_asked(last) {
            out.push(Effect::Reply { to, reply: Reply::SnapshotTaken { index: last } });
        }
        if !self.asked.is_empty() {
            self.schedule.take_soon();
        }
    }

    /// Takes out the requests that a snapshot up to `last` answers.
    pub fn take_asked(&mut self, last: LogIndex) -> Vec<RequestId> {
        let (answered, waiting) = self.asked.drain(..).partition(|(_, least)| *least <= last);
        self.asked = waiting;
        answered.into_iter().map(|(id, _): (RequestId, LogIndex)| id).collect()
    }

    /// Takes another snapshot, because a follower could not read this one.
    #[cold]
    pub fn replace(&mut self, last: LogId) {
        self.streams.remove(last);
        self.kept.note_rejected(last);
        self.schedule.take_soon();
    }

    /// Offers a rejected snapshot again, because no other one could be taken.
    pub fn retry_rejected(&mut self) {
        if self.undamaged().next().is_none() {
            self.kept.retry_rejected();
        }
    }

    /// Takes a part of the leader's snapshot. [`Self::take_answer`] has the answer if the leader
    /// shall continue.
    #[cold]
    pub fn receive(&mut self, asked: &Envelope, part: SnapshotPart) {
        let is_same = self.draft.as_ref().is_some_and(|draft| {
            draft.last == part.last
                && matches!(
                    &draft.source, Source::Leader(known) if known.file_bytes == part.file_bytes
                )
        });
        if !is_same {
            // One file is written at a time. The leader sends the part again.
            if self.is_writing() || self.is_taking() {
                return;
            }
            self.begin_to_receive(asked, &part);
        }
        if let Some(Draft { source: Source::Leader(arriving), .. }) = &mut self.draft {
            arriving.take(*asked, part.offset, part.bytes);
        }
    }

    fn begin_to_receive(&mut self, asked: &Envelope, part: &SnapshotPart) {
        let last = part.last;
        let old = self.draft.take().filter(|draft| draft.has_file).map(|draft| draft.last);
        let begun = self
            .begun
            .take_if(|(begun, bytes)| *begun == last && *bytes > 0 && *bytes < part.file_bytes);
        let old = old.or(self.begun.take().map(|(last, _)| last));
        self.garbage.extend(old.map(part_name).into_iter().chain(self.reserve.release()));
        let has_file = !self.has_streams || self.receives_file || begun.is_some();
        let (bytes, step) = begun
            .map_or((0, if has_file { Step::Create } else { Step::Write }), |(_, bytes)| {
                (bytes, Step::Write)
            });
        let source = Source::Leader(Box::new(
            Arriving::begin(*asked, part, bytes, self.room_bytes).skipping(!has_file),
        ));
        self.draft = Some(Draft { last, bytes, unsynced: 0, has_file, step, source });
    }

    /// Takes an answer to the leader.
    pub fn take_answer(&mut self) -> Option<SnapshotInput> {
        if self.answer.is_some() {
            return self.answer.take();
        }
        let Some(Draft { last, source: Source::Leader(arriving), .. }) = &mut self.draft else {
            return None;
        };
        arriving.take_answer().map(|offset| SnapshotInput::Written {
            asked: arriving.asked,
            last: *last,
            offset,
        })
    }

    /// Sets more room aside if the log has grown. A snapshot in flight uses that room.
    #[inline]
    pub fn follow_log(&mut self, log: &LogView, store: &Wal) {
        let newest =
            self.kept.newest().map_or((LogIndex(0), 0), |(last, bytes)| (last.index, bytes));
        // A light snapshot needs no room, and its cost does not grow with the state.
        let newest = if self.is_light() { (self.schedule.latest(), 0) } else { newest };
        if self.is_proportional {
            self.schedule.bytes_min = newest.1 / 2;
        }
        // With streams, no entry ever needs room in a file.
        let newest = if self.has_streams { (log.last().index, 0) } else { newest };
        self.reserve.follow(newest, log, store.segments(), self.draft.is_none());
    }

    /// The disk's room for the next snapshot.
    #[inline]
    pub const fn room(&self) -> Room {
        self.reserve.room()
    }

    /// Returns whether the room is being tried, or is about to be. A file that was refused may keep
    /// all room until it is removed.
    pub fn is_trying_room(&self) -> bool {
        self.reserve.is_wanted() && self.draft.is_none()
            || !self.garbage.is_empty()
            || self.removes && self.writing.is_some()
    }

    /// Returns whether this node writes a snapshot of its own state.
    pub const fn is_taking(&self) -> bool {
        matches!(self.draft, Some(Draft { source: Source::State(..), .. }))
            || self.streams.counting().is_some()
    }

    /// Returns whether an operation is one of a snapshot.
    pub fn is_in_flight(&self, op: OpId) -> bool {
        self.writing == Some(op) || self.sending.read_of(op).is_some() || self.pieces.contains(&op)
    }

    /// Starts the operations that are due.
    pub fn work(&mut self, config: &NodeConfig<S>, store: &mut Wal, out: &mut impl Output) {
        let as_written = |op| {
            mutant!(config.raft, SnapshotNotSynced, return crate::store::mutants::without_sync(op));
            op
        };
        while let Some(piece) = self.next_piece(store) {
            self.pieces.push(store.start_background_op(as_written(piece), out));
        }
        if !self.is_writing()
            && let Some(what) = self.next_write()
        {
            self.writing = Some(store.start_background_op(as_written(what), out));
        }
        self.sending.read_next(&mut self.streams, config.raft.limits.append_bytes_max, |read| {
            store.start_background_op(read, out)
        });
    }

    /// Returns whether [`Self::work`] may have something to start.
    #[inline]
    pub fn has_work(&self) -> bool {
        self.draft.is_some()
            || !self.garbage.is_empty()
            || !self.sending.is_empty()
            || self.answer.is_some()
            || !self.streams.is_empty()
            || self.reserve.is_wanted()
    }

    /// The next piece to write now.
    fn next_piece(&mut self, store: &Wal) -> Option<DiskOp> {
        if self.writing.is_some() || !self.garbage.is_empty() {
            return None;
        }
        let draft = self.draft.as_mut().filter(|draft| matches!(draft.step, Step::Write))?;
        match &mut draft.source {
            Source::State(saving, begun) => {
                let piece =
                    self.turns.next_piece(self.pieces.len(), store.in_flight(), store.end())?;
                let (bytes, is_last) = piece_of_state(saving, begun, piece.len);
                Some(draft.write(bytes, is_last, piece.must_sync))
            }
            Source::Leader(arriving) if self.pieces.len() < PIECES_MAX => {
                let (bytes, is_last) = arriving.next_part()?;
                draft.unsynced = (draft.unsynced + 1) % PARTS_PER_SYNC;
                let must_sync = draft.unsynced == 0;
                Some(draft.write(bytes, is_last, must_sync))
            }
            Source::Leader(_) => None,
        }
    }

    fn next_write(&mut self) -> Option<DiskOp> {
        self.removes = !self.garbage.is_empty();
        if let Some(file) = self.garbage.pop() {
            return Some(DiskOp::Remove { file });
        }
        let Some(draft) = self.draft.as_mut() else {
            return self
                .reserve
                .next()
                .or_else(|| self.streams.counting().map(|_| stream::pause()));
        };

        let file = draft.file();
        match &mut draft.step {
            Step::Create => Some(DiskOp::Create { file }),
            Step::Write | Step::Persist => None,
            Step::Rename => Some(DiskOp::Rename { from: file, to: file_name(draft.last) }),
            Step::SyncDir => Some(DiskOp::SyncDir),
            Step::Restore(restore) => Some(restore.next_read()),
        }
    }

    /// Handles the completion of an operation, if it is one of a snapshot.
    pub fn disk_done(
        &mut self,
        config: &NodeConfig<S>,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
    ) -> Option<Option<SnapshotEvent<S>>> {
        if let Some(reading) = self.sending.end_read(op) {
            return Some(Some(self.read(reading, result)));
        }
        if let Some(at) = self.pieces.iter().position(|piece| *piece == op) {
            self.pieces.remove(at);
            if matches!(result, Err(DiskError::NoSpace)) {
                self.backups.release();
            }
            return Some(self.piece_written(config, result.is_ok()));
        }
        if self.writing != Some(op) {
            return None;
        }
        self.writing = None;
        Some(self.written(config, result))
    }

    fn piece_written(&mut self, config: &NodeConfig<S>, is_ok: bool) -> Option<SnapshotEvent<S>> {
        let draft = self.draft.as_mut()?;
        if !is_ok && draft.has_file
            || matches!(&draft.source, Source::State(saving, _) if saving.has_failed())
        {
            return Some(self.give_up());
        }
        let Source::Leader(arriving) = &mut draft.source else { return None };
        if arriving.written(config).is_ok() { None } else { Some(self.give_up_damaged()) }
    }

    fn read(
        &mut self,
        reading: Reading,
        result: &Result<DiskReply, DiskError>,
    ) -> SnapshotEvent<S> {
        let Wanted { to, last, offset } = reading.part;
        if let Some((step, file_bytes)) = reading.of_stream {
            let Some(bytes) = self.streams.take(&step) else {
                self.streams.remove(last);
                return SnapshotEvent::Unreadable(to, last);
            };
            let part = Some(Box::new(SnapshotPart { last, file_bytes, offset, bytes }));
            return SnapshotEvent::Input(SnapshotInput::Read { to, part });
        }

        let file_bytes =
            self.kept.undamaged().find(|(kept, _)| *kept == last).map(|(_, bytes)| bytes);
        let part = match (result, file_bytes) {
            (Ok(DiskReply::Bytes(bytes)), Some(file_bytes)) if !bytes.is_empty() => {
                Some(Box::new(SnapshotPart { last, file_bytes, offset, bytes: bytes.clone() }))
            }
            // It was removed during the read, and a newer one takes its place.
            _ if self.kept.len_of(last).is_none()
                && self.kept.newest().is_some_and(|(newest, _)| newest > last) =>
            {
                None
            }
            _ => {
                self.want_file(LogIndex(1)); // Another snapshot must take its place.
                return SnapshotEvent::Unreadable(to, last);
            }
        };
        SnapshotEvent::Input(SnapshotInput::Read { to, part })
    }

    fn written(
        &mut self,
        config: &NodeConfig<S>,
        result: &Result<DiskReply, DiskError>,
    ) -> Option<SnapshotEvent<S>> {
        if self.removes {
            return None; // A file that could not be removed stays until the next boot.
        }
        if self.reserve.take_in_flight() {
            if self.reserve.done(result.as_ref().err().copied()) {
                self.schedule.take_soon();
            }
            if result.is_err() {
                self.garbage.extend(self.reserve.release());
            }
            return None;
        }

        let Some(draft) = self.draft.as_mut() else {
            return self.streams.count().map(SnapshotEvent::Counted);
        };
        let Ok(reply) = result else { return Some(self.give_up()) };

        match &mut draft.step {
            Step::Create => draft.step = Step::Write,
            Step::Write | Step::Persist => {}
            Step::Rename => draft.step = Step::SyncDir,
            Step::SyncDir => {
                let last = draft.last;
                self.kept.add(last, draft.bytes);
                let Source::Leader(arriving) = &mut draft.source else {
                    self.draft = None;
                    self.reserve.want();
                    return Some(SnapshotEvent::Taken(last));
                };
                match arriving.take_restored() {
                    Some(restored) => return self.restored(config, restored),
                    None => draft.step = Step::Restore(Box::new(Restore::begin(draft.last))),
                }
            }
            Step::Restore(restore) => match restore.take(config, reply) {
                Ok(None) => {}
                Ok(Some(restored)) => return self.restored(config, restored),
                Err(_) => return Some(self.give_up_damaged()),
            },
        }
        None
    }

    /// Ends the draft: it is durable, and a state machine was restored from it.
    fn restored(
        &mut self,
        config: &NodeConfig<S>,
        (header, applier): Restored<S>,
    ) -> Option<SnapshotEvent<S>> {
        let Source::Leader(arriving) = self.draft.take()?.source else { return None };
        // A damaged snapshot may be newer, and would be retained in place of this one.
        self.garbage.extend(self.kept.take_damaged_after(header.last).into_iter().map(file_name));
        self.schedule = Schedule::after(config, header.last.index);
        self.light = self.light.take().map(|_| Light::default());
        self.reserve.want();
        Some(SnapshotEvent::Restored(applier, header, arriving.asked))
    }

    /// Gives a leader's snapshot up, and tells the leader that nobody can read it.
    fn give_up_damaged(&mut self) -> SnapshotEvent<S> {
        if let Some(Draft { last, source: Source::Leader(arriving), .. }) = &self.draft {
            self.answer = Some(SnapshotInput::Damaged { asked: arriving.asked, last: *last });
        }
        self.give_up()
    }

    fn give_up(&mut self) -> SnapshotEvent<S> {
        let Some(draft) = self.draft.take() else {
            return SnapshotEvent::Dropped(LogId::default());
        };
        if matches!(draft.step, Step::Restore(_)) {
            self.kept.forget(draft.last); // It is damaged.
        }

        // An earlier snapshot of the same state stays whole.
        let is_kept = self.kept.len_of(draft.last).is_some();
        self.garbage.extend(
            (!is_kept)
                .then(|| file_name(draft.last))
                .into_iter()
                .chain([draft.file()])
                .filter(|_| draft.has_file),
        );

        if self.kept.count() == 0 {
            self.reserve.want_again()
        } else {
            self.reserve.want()
        }
        SnapshotEvent::Dropped(draft.last)
    }

    /// Returns whether there are more snapshots than the retained ones.
    #[inline]
    pub const fn has_surplus(&self, retained: u32) -> bool {
        self.kept.count() > retained as usize
    }

    /// Returns whether the newest snapshot is being read for the first time, so that it may still
    /// turn out damaged.
    pub const fn is_restoring(&self) -> bool {
        matches!(&self.draft, Some(Draft { step: Step::Restore(_), .. }))
    }

    /// The number of files that wait for their removal.
    pub const fn garbage(&self) -> usize {
        self.garbage.len()
    }

    /// Checks that no snapshot is forgotten, and no whole one is about to be removed.
    pub fn audit(&self, config: &NodeConfig<S>, applied: LogIndex) -> Result<(), String> {
        let latest = due_after(
            config,
            self.kept.newest().map_or(applied, |(last, _)| last.index.max(applied)),
        );
        let may_wait = self.schedule.bytes_min > 0 || config.machine.save(None).is_none();
        ensure!(
            self.schedule.is_due(latest) || may_wait,
            "found no snapshot due by index {latest}"
        );
        ensure!(
            self.asked.is_empty() || self.is_taking() || self.schedule.is_due(applied),
            "found a request for a snapshot, and none due"
        );

        let is_kept =
            |file: &FileName| parse_name(file).is_some_and(|last| self.kept.len_of(last).is_some());
        ensure!(
            !self.garbage.iter().any(is_kept),
            "found a snapshot that is both kept and about to be removed"
        );
        match &self.draft {
            Some(Draft { source: Source::Leader(arriving), .. }) => arriving.audit(self.room_bytes),
            _ => Ok(()),
        }
    }

    /// Checks that each operation that is due has begun, and no more than are allowed.
    pub fn audit_operations(&self) -> Result<(), String> {
        let is_due = self
            .draft
            .as_ref()
            .is_some_and(|draft| !matches!(draft.step, Step::Write | Step::Persist));
        ensure!(self.is_writing() || !is_due, "found a snapshot whose next step has not begun");
        ensure!(!self.sending.is_due(), "found a part that is wanted, and none being read");
        ensure!(
            self.pieces.len() <= PIECES_MAX,
            "found {} writes of a snapshot, expected at most {PIECES_MAX}",
            self.pieces.len()
        );
        Ok(())
    }

    /// Removes old snapshots, except those that are needed. The newest `count` stay. Only those up
    /// to `settled` are counted, because the log that a crash leaves may not fit the others.
    pub fn retain(&mut self, count: usize, settled: LogIndex, is_needed: impl Fn(LogId) -> bool) {
        let old = self.kept.count_up_to(settled).saturating_sub(count);
        let gone =
            self.kept.take_useless(old, |last, _| !is_needed(last) && !self.backups.holds(last));
        if !gone.is_empty() {
            self.reserve.want(); // The disk may have refused it beside these.
        }
        self.garbage.extend(gone.into_iter().map(file_name));
    }
}

/// The files beside [light snapshots](super::light).
impl<S: StateMachine> Snapshots<S> {
    #[inline]
    pub const fn is_light(&self) -> bool {
        self.light.is_some()
    }

    /// The step of a stream that an operation stands for.
    #[cfg(feature = "driver")]
    pub fn step_of(&self, op: OpId) -> Option<&std::sync::Arc<stream::Step>> {
        if let Some(reading) = self.sending.read_of(op) {
            Some(&reading.of_stream.as_ref()?.0)
        } else {
            Some(self.streams.counting().filter(|_| self.writing == Some(op))?.2)
        }
    }

    /// Gives the reserve to a log without room, and lets that try again now and then. The state
    /// machine frees room without it.
    pub fn help_log(&mut self, now: LocalTime, store: &mut Wal) {
        if self.has_streams && now >= self.tries_room_at && store.try_room() {
            self.tries_room_at = now.plus_ns(ROOM_PAUSE_NS);
            self.garbage.extend(self.reserve.release());
        }
    }

    /// Ends a leader's snapshot without a file, if all its parts are in the new state machine. That
    /// one persists them, and so replaces the files of the old one. The node must take it over in
    /// the same step, and no job may have the old one.
    pub fn persist_received(
        &mut self,
        config: &NodeConfig<S>,
        old: &Applier<S>,
        follows: bool,
    ) -> Option<SnapshotEvent<S>> {
        let is_idle = !self.is_writing();
        let Draft { step: Step::Persist, source: Source::Leader(arriving), .. } =
            self.draft.as_mut().filter(|_| is_idle)?
        else {
            return None;
        };
        let Some((header, mut new)) = arriving.take_restored().filter(|_| follows) else {
            return Some(self.give_up());
        };

        self.receives_file = new.witness().is_some();
        if self.receives_file
            || new.applied() > old.applied()
                && !super::persisted::begin(&mut new, header.clone(), false).is_light
        {
            return Some(self.give_up());
        }
        self.restored(config, (header, new))
    }

    /// Notes a light snapshot, and begins a stream of it.
    pub fn stream(&mut self, config: &NodeConfig<S>, saving: Saving<S>, header: &SnapshotHeader) {
        self.light = Some(Light::default());
        self.take(config, None, header);
        self.streams.begin(saving, header);
    }

    /// The last entry of the newest file or stream, if the node takes light snapshots.
    pub fn newest_beside_light(&self) -> Option<LogId> {
        self.is_light()
            .then(|| self.kept.newest().max(self.streams.ready().next()).unwrap_or_default().0)
    }

    /// Returns whether a snapshot has a file that is not known to be damaged.
    pub fn can_send(&self, last: LogId) -> bool {
        self.undamaged().any(|file| file == last)
    }

    /// Lets a snapshot with a file be taken once this index is applied.
    #[cold]
    pub fn want_file(&mut self, covering: LogIndex) {
        let is_in_flight =
            self.is_taking() && self.in_flight().is_some_and(|work| work.last.index >= covering);
        match &mut self.light {
            Some(_) if is_in_flight => return,
            Some(light) => {
                light.wanted_by = Some(light.wanted_by.map_or(covering, |by| by.min(covering)))
            }
            None => {}
        }
        self.schedule.take_by(covering);
    }

    /// Returns whether somebody waits for a file of the state at this index.
    pub fn needs_file(&self, applied: LogIndex) -> bool {
        !self.asked.is_empty()
            || self
                .light
                .as_ref()
                .is_none_or(|light| light.wanted_by.is_some_and(|by| by <= applied))
    }

    /// Takes out a certain follower that needs a part of a snapshot that cannot be sent.
    pub fn take_wanted_in_vain(&mut self, is_meant: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let continues =
            |last, offset| offset > 0 && self.streams.ready().any(|(stream, _)| stream == last);
        let place = self.sending.place_of(|part| {
            is_meant(part.to) && !self.can_send(part.last) && !continues(part.last, part.offset)
        })?;
        self.sending.take(place).map(|part| part.to)
    }

    /// Removes the files that help nobody any more. Each stays for as many bytes of entries as it
    /// has, so that a backup can read it, unless backups read streams.
    pub fn remove_stale(&mut self, helps: impl Fn(LogId) -> bool) {
        let log_bytes = if self.has_streams {
            u64::MAX
        } else {
            self.light.as_ref().map_or(0, |light| light.log_bytes)
        };
        let is_stale =
            |last, bytes| bytes <= log_bytes && !helps(last) && !self.backups.holds(last);
        let stale = self.kept.take_useless(self.kept.count(), is_stale);
        self.garbage.extend(stale.into_iter().map(file_name));
    }
}
