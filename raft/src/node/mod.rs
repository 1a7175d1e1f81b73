//! A Raft node as one [`Process`]: consensus, log store and applier put together.
//!
//! The node holds no disk and no socket. It reads its log at boot through disk operations,
//! then turns each input into steps of the core, and the core's effects into disk
//! operations, messages and answers. Not here: decisions of consensus (`core`),
//! bytes on disk (`store`). Read next: [`request`], `outbox`.

mod answers;
mod applying;
mod audit;
mod backups;
mod booting;
mod compaction;
mod draft;
#[cfg(feature = "driver")]
mod folder;
mod halt;
mod identity;
mod in_flight;
mod intake;
mod kept;
mod light;
mod log_store;
mod log_time;
#[cfg(feature = "mutants")]
mod mutants;
mod outbox;
mod persisted;
mod receiving;
mod releases;
pub mod request;
mod reserve;
mod restore;
mod schedule;
mod sending;
mod shortage;
mod snapshots;
mod status;
mod stream;
mod turns;
mod unreadable;
mod waiting;
mod witness;

use bytes::Bytes;

#[cfg(feature = "driver")]
pub(crate) use self::applying::words_of;
pub use self::applying::{Job, duration_ns};
use self::applying::{Pace, Seat};
#[doc(hidden)]
pub use self::audit::Backlog;
use self::booting::Booting;
pub(crate) use self::halt::HaltReason;
#[doc(hidden)]
pub use self::identity::remembered;
use self::identity::{Digests, Identity, Opening};
pub use self::in_flight::{UnderWay, Work};
use self::log_time::{NOBODY, Written};
use self::outbox::Outbox;
use self::releases::Lacking;
use self::request::{Refused, Reply, Request};
use self::reserve::Room;
use self::sending::Wanted;
use self::snapshots::Snapshots;
#[cfg(feature = "driver")]
pub(crate) use self::stream::is_pause;
use self::unreadable::Unreadable;
use self::waiting::Waiting;
#[cfg(feature = "driver")]
pub(crate) use self::{folder::Needed, identity::is_identity_record};
use crate::applier::{Applier, StateMachine};
use crate::config::Config;
use crate::core;
#[doc(inline)]
pub use crate::core::Core;
use crate::limit::Bound;
#[doc(inline)]
pub use crate::log_view::{LogView, View};
use crate::message::Message;
use crate::observation::Observation;
use crate::process::{
    Boot, DiskError, DiskOp, DiskReply, Effect, Effects, Input, OpId, Process, RequestId,
};
use crate::store::wal::Wal;
use crate::store::{self, Options, StoreEvent};
#[doc(inline)]
pub use crate::store::{Fault, StoreError};
use crate::types::{IoId, LocalTime, LogIndex, NodeId};

/// The settings of a node and its empty state machine.
#[derive(Clone, Debug)]
pub struct NodeConfig<S> {
    /// Settings; must satisfy [`Config::validate`].
    pub raft: Config,
    /// The state machine before the first entry.
    pub machine: S,
}

/// One member of a cluster.
#[derive(Clone, Debug)]
pub struct Node<S: StateMachine> {
    config: NodeConfig<S>,
    boot: Boot,
    store: Wal,
    phase: NodePhase<S>,
    /// Queries that may be answered, if the driver asks for the answers one by one.
    answerable: Option<Vec<(RequestId, Bytes)>>,
    pace: Pace,
    /// See [`Self::snapshot_in_proportion`].
    is_proportional: bool,
    /// The maximum number of bytes of the entries that trail a snapshot's file. A driver sets it if
    /// it guards the volume.
    pub(crate) trailing_bytes: Option<u64>,
    /// True if equal states may have different digests, so that the driver compares the states.
    pub(crate) ignores_digests: bool,
    /// True if the driver takes the panic of a quick command from `panic`, and halts the node.
    pub(crate) catches_panics: bool,
    pub(crate) panic: Option<Box<applying::CommandPanic>>,
    lacking: Lacking,
    /// The node's identity, once this start is recorded on the disk.
    identity: Option<Box<Identity>>,
    pub(crate) failed_writes: FailedWrites,
    pub(crate) halt_reason: Option<HaltReason>,
}

/// The writes that were not durable when the log failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FailedWrites {
    pub vote: bool,
    pub entries: bool,
}

#[derive(Clone, Debug)]
enum NodePhase<S> {
    /// The disk is being read; the node takes no part yet.
    Recovering,
    /// The log was read, and this start is being noted in the identity files.
    Opening(Box<Opening>),
    /// The log was read, and the state machine is being restored from a snapshot.
    Restoring(Box<Booting<S>>),
    /// The node takes part.
    Running(Box<Running<S>>),
    /// Another member has refused this folder. The node notes that on its disk, and then halts.
    Refused,
    /// The disk failed, or its content is unusable. Only a new boot can help.
    Halted(Option<Box<StoreError>>),
}

#[derive(Clone, Debug)]
struct Running<S> {
    core: Core,
    seat: Seat<S>,
    outbox: Outbox,
    waiting: Waiting,
    snapshots: Snapshots<S>,
    /// Set if the node has started without its state, and its own snapshots may have it.
    unreadable: Option<Box<Unreadable<S>>>,
    /// Entries up to this one may be in a damaged segment, so they trail no snapshot.
    damaged_through: LogIndex,
    written: Written,
    digests: Digests,
    /// The number of times that each limit of this module was hit.
    bound: Bound,
    forwards_max: usize,
}

impl<S: StateMachine> Process for Node<S> {
    type Config = NodeConfig<S>;
    type Message = Message;
    type Request = Request;
    type Reply = Reply;
    type Observation = Observation;

    fn boot(config: NodeConfig<S>, boot: Boot, out: &mut Effects<Self>) -> Self {
        let store = Wal::boot(Options::from(&config.raft), boot.number, out);
        let pace = Pace::of(&config.raft);
        Self {
            config,
            boot,
            store,
            phase: NodePhase::Recovering,
            answerable: None,
            pace,
            is_proportional: false,
            trailing_bytes: None,
            ignores_digests: false,
            catches_panics: false,
            panic: None,
            lacking: Lacking::default(),
            identity: None,
            failed_writes: FailedWrites::default(),
            halt_reason: None,
        }
    }

    /// Always inlined, like the core's dispatch and its step. The caller knows the kind of input,
    /// so no message is wrapped in one enum after the other only to be unwrapped again.
    #[inline(always)]
    fn handle(&mut self, now: LocalTime, input: Input<Self>, out: &mut Effects<Self>) {
        match input {
            Input::DiskDone { op, result } => {
                return match self.store.take_durable(op, &result) {
                    Some(id) => self.on_durable(now, id, out),
                    None if self.finish_background_op(now, op, &result, out) => {}
                    None => {
                        if let NodePhase::Running(running) = &mut self.phase
                            && result.is_ok()
                            && self.store.is_writing(op)
                        {
                            running.core.disk_worked(now);
                        }
                        let event = self.store.disk_done(op, result, out);
                        self.on_store_event(now, event, out);
                    }
                };
            }
            Input::Timer => {
                self.keep_in_touch(now, out);
                self.work_until(now, out);
                self.step(now, core::Input::Timer, out);
                self.reread_snapshot(out);
            }
            Input::Message { from, message } => {
                if self.admits(now, from, &message, out) {
                    self.step(now, core::Input::Message { from, message }, out);
                }
            }
            Input::Request { id, request } => self.on_request(now, id, request, out),
            Input::Requests(requests) => self.on_requests(now, requests, out),
        }

        // Not only on timers: each round of reads postpones a leader's timer.
        if self.config.raft.session_expiry_ns > 0 {
            self.write_time(now, out);
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        match &self.phase {
            NodePhase::Running(running) => Some(running.core.deadline().min(running.seat.due())),
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Restoring(_)
            | NodePhase::Halted(_) => None,
        }
    }
}

impl<S: StateMachine> Node<S> {
    /// The consensus core, once the disk was read.
    #[must_use]
    pub fn core(&self) -> Option<&Core> {
        self.running().map(|running| &running.core)
    }

    /// Sessions and state machine, once the disk was read. `None` while a [job](Self::take_job) has
    /// them.
    #[must_use]
    pub fn applier(&self) -> Option<&Applier<S>> {
        self.running()?.seat.here()
    }

    /// Index of the last applied entry whose outcome the node knows; 0 until the disk was read.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.running().map_or(LogIndex(0), |running| running.seat.applied())
    }

    /// The number of times that each limit was hit since the start of this boot.
    #[must_use]
    pub fn bound(&self) -> Bound {
        self.running()
            .map(|running| running.core.bound().and(running.seat.bound()).and(&running.bound))
            .unwrap_or_default()
    }

    /// The error of the store that halted the node, if there was one.
    #[must_use]
    pub fn store_error(&self) -> Option<&StoreError> {
        match &self.phase {
            NodePhase::Halted(error) => error.as_deref(),
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Restoring(_)
            | NodePhase::Running(_) => None,
        }
    }

    /// Stops answering queries automatically. From now on, [`Self::take_answerable`] returns the
    /// queries that may be answered, and [`Self::answer`] answers one.
    ///
    /// One step may confirm thousands of queries. With long answers or slow clients, answering all
    /// of them at once would take more time and memory than a leader has.
    pub fn answer_when_asked(&mut self) {
        self.answerable.get_or_insert_default();
    }

    /// Lets a scheduled snapshot wait until the entries since the last one have half of its bytes.
    /// A large state then costs each command no more than a small one does. Call it before the
    /// first input.
    pub const fn snapshot_in_proportion(&mut self) {
        self.is_proportional = true;
    }

    /// The queries that became answerable since the last call. They stay answerable as long as the
    /// node runs, even if it loses its leadership.
    pub fn take_answerable(&mut self) -> impl Iterator<Item = (RequestId, Bytes)> {
        self.answerable.iter_mut().flat_map(|answerable| answerable.drain(..))
    }

    /// Answers a query that [may be answered](Self::take_answerable). The answer comes from the
    /// present state, which includes everything that the client could know of when it asked. While
    /// a [job](Self::take_job) has the state machine, the answer is [`Refused::Busy`].
    #[must_use]
    pub fn answer(&self, query: &[u8]) -> Reply {
        self.running().map_or(Reply::Refused(Refused::NotReady), |running| running.answer(query))
    }

    /// Notes that a heartbeat leaves before earlier appends or parts of a snapshot. A driver with a
    /// queue for such messages calls this. Otherwise the answer would show them as lost, and they
    /// would be sent again and again on a slow link.
    pub fn heartbeat_overtakes(&mut self, to: NodeId, round: u64) {
        if let NodePhase::Running(running) = &mut self.phase {
            running.core.heartbeat_overtakes(to, round);
        }
    }

    /// Returns whether a disk operation reads or writes a snapshot or an identity file, and need
    /// not wait for those of the log.
    #[must_use]
    pub fn is_of_snapshot(&self, op: OpId) -> bool {
        match &self.phase {
            NodePhase::Restoring(booting) => booting.is_in_flight(op),
            NodePhase::Running(running) => {
                running.snapshots.is_in_flight(op)
                    || running.rereads_with(op)
                    || self.identity.as_ref().is_some_and(|identity| identity.is_writing(op))
            }
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Halted(_) => false,
        }
    }

    fn running(&self) -> Option<&Running<S>> {
        match &self.phase {
            NodePhase::Running(running) => Some(running),
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Restoring(_)
            | NodePhase::Halted(_) => None,
        }
    }

    fn on_durable(&mut self, now: LocalTime, id: IoId, out: &mut Effects<Self>) {
        if let NodePhase::Running(running) = &mut self.phase {
            running.outbox.release(id, out);
        }
        self.step(now, core::Input::Durable(id), out);
    }

    #[cold]
    fn on_store_event(
        &mut self,
        now: LocalTime,
        event: Option<StoreEvent>,
        out: &mut Effects<Self>,
    ) {
        match event {
            // A piece of a snapshot may have waited for this operation.
            None if self.running().is_some_and(|running| running.snapshots.has_work()) => {
                self.follow_up(now, out)
            }
            None => {}
            Some(StoreEvent::Recovered(recovered)) => {
                self.phase =
                    NodePhase::Opening(Box::new(Opening::begin(recovered, &mut self.store, out)));
            }
            Some(StoreEvent::Durable(id)) => self.on_durable(now, id, out),
            Some(StoreEvent::Fetched(entries)) => {
                self.step(now, core::Input::Fetched(entries), out)
            }
            Some(StoreEvent::Failed(error)) => {
                if let Some(core) = self.core() {
                    let entries = core.durable_log().index < core.log().last().index;
                    self.failed_writes = FailedWrites { vote: !core.term_is_durable(), entries };
                }
                // From here on it is unknown which writes are durable, so the node promises and
                // acknowledges nothing.
                self.step(now, core::Input::DiskFailed, out);
                if let NodePhase::Running(running) = &mut self.phase {
                    running.abandon_forwards(out);
                }
                let text = self.store.stop().map_or(error.reason(), |stop| stop.reason);
                self.halt(HaltReason::Log(text), Some(Box::new(error)), out);
            }
        }
    }

    /// Handles the completion of an operation that is not the log's. False if it is the log's.
    #[cold]
    fn finish_background_op(
        &mut self,
        now: LocalTime,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        out: &mut Effects<Self>,
    ) -> bool {
        if let failed @ Some(_) = self.store.note_end(op, result, out) {
            self.on_store_event(now, failed, out);
            return true;
        }
        if self.identity_done(now, op, result, out) {
            return true;
        }

        match &mut self.phase {
            NodePhase::Restoring(_) => {
                self.continue_restore(now, op, result, out);
                true
            }
            NodePhase::Running(running) if running.rereads_with(op) => {
                self.reread_done(now, result, out);
                true
            }
            NodePhase::Running(running) => {
                let Some(news) = running.snapshots.disk_done(&self.config, op, result) else {
                    return false;
                };
                // A disk whose writes hang may still serve reads from the page cache.
                if matches!(result, Ok(DiskReply::Done)) {
                    running.core.disk_worked(now);
                }
                if let Some(news) = news {
                    self.on_snapshot_event(now, news, out);
                }
                self.follow_up(now, out);
                true
            }
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Halted(_) => false,
        }
    }

    /// Runs one step of the core and everything that follows from it.
    #[inline(always)]
    fn step(&mut self, now: LocalTime, input: core::Input, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else {
            return;
        };
        let Running { core, outbox, waiting, snapshots, .. } = &mut **running;
        core.handle(
            now,
            input,
            &mut EffectSink { store: &mut self.store, outbox, waiting, snapshots, out },
        );
        self.follow_up(now, out);
    }

    /// Applies entries, answers clients and starts disk operations after a step of the core.
    #[inline(never)]
    fn follow_up(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &mut self.phase else {
            return;
        };
        mutant!(
            self.config.raft,
            ExpiryByLocalClock | ExpiryKeepsSession,
            running.seat.plant(self.config.raft.bug, now)
        );

        running.plan_for_room(&self.store);
        if running.applies_at_once(&self.config.raft, self.pace) {
            if let Some(panic) = running.apply_committed(self.catches_panics, &mut self.store, out)
            {
                self.panic = Some(panic);
            }
        } else {
            running.prepare_job(now, &self.config.raft, self.pace, &mut self.store);
        }

        if !running.waiting.is_idle() {
            running.answer_queries(self.answerable.as_mut(), out);
            running.answer_after_stepping_down(out);
            running.expire_forwards(now, self.config.raft.timing.election_timeout_max_ns, out);
        }

        if running.is_other_kind() {
            self.change_kind(out);
        }
        let NodePhase::Running(running) = &mut self.phase else { return };

        let Running { core, seat, outbox, waiting, snapshots, .. } = &mut **running;
        let mut sink = EffectSink { store: &mut self.store, outbox, waiting, snapshots, out };
        core.note_applied(seat.applied(), &mut sink);
        core.evict(&mut sink);
        snapshots.schedule.follow_members(&self.config.raft, core, seat.applied());

        let is_short_of_room = snapshots.room() != Room::Enough || self.store.holds_rotation();
        let has_snapshot_work = snapshots.schedule.is_due(seat.applied())
            || snapshots.has_work()
            || snapshots.has_surplus(self.config.raft.snapshots.retained);
        if is_short_of_room || has_snapshot_work {
            self.work_on_snapshots(now, out);
        }

        // The flush comes last, so that all writes of this step share one fsync.
        self.store.flush(out);
    }
}

impl<S: StateMachine> store::Output for Effects<Node<S>> {
    #[inline]
    fn start(&mut self, op: OpId, what: DiskOp) {
        self.push_with(|| Effect::Disk { op, what });
    }
}

/// Carries out the core's effects as they arrive.
struct EffectSink<'a, S: StateMachine> {
    store: &'a mut Wal,
    outbox: &'a mut Outbox,
    waiting: &'a mut Waiting,
    snapshots: &'a mut Snapshots<S>,
    out: &'a mut Effects<Node<S>>,
}

impl<S: StateMachine> core::Output for EffectSink<'_, S> {
    /// Always inlined: the core knows the kind of each effect, so none is built only to be taken
    /// apart.
    #[inline(always)]
    fn push(&mut self, effect: core::Effect) {
        match effect {
            core::Effect::Persist { id, what } => self.store.persist(id, what),
            core::Effect::Send { message, after } => self.outbox.send(message, after, self.out),
            core::Effect::Fetch { id } => self.store.fetch(id),
            core::Effect::Purge { id, through } => {
                self.store.publish(id, through, self.snapshots.newest())
            }
            core::Effect::Mend { entries } => self.store.mend(entries),

            core::Effect::ReadPart { to, last, offset } => {
                self.snapshots.sending.want(Wanted { to, last, offset })
            }
            core::Effect::SnapshotDamaged { last } => self.snapshots.replace(last),
            core::Effect::SnapshotWanted { covering } => self.snapshots.want_file(covering),
            core::Effect::KeepPart { asked, part } => self.snapshots.receive(&asked, *part),

            // The node has made these requests itself, so no client waits.
            core::Effect::Proposed { ticket: NOBODY, .. }
            | core::Effect::Refused { ticket: NOBODY, .. }
            | core::Effect::ChangeRefused { ticket: NOBODY, .. }
            | core::Effect::Abandoned { ticket: NOBODY } => {}
            core::Effect::Proposed { ticket, id } => self.waiting.add_proposal(id, ticket),
            core::Effect::Forwarded { ticket } => self.waiting.add_forward(ticket),
            core::Effect::ReadReady { ticket, index } => self.waiting.confirm_query(ticket, index),
            core::Effect::Campaigning { ticket } => {
                self.out.push(Effect::Reply { to: ticket, reply: Reply::Campaigning })
            }
            core::Effect::Refused { ticket, why } => {
                self.waiting.forget_query(ticket);
                self.out.push(Effect::Reply { to: ticket, reply: Reply::Refused(why.into()) });
            }
            core::Effect::ChangeRefused { ticket, why } => {
                self.out.push(Effect::Reply { to: ticket, reply: Reply::NotChanged(why) });
            }
            core::Effect::HandedOver { ticket, to } => {
                self.out.push(Effect::Reply { to: ticket, reply: Reply::HandedOver { to } });
            }
            core::Effect::NotHandedOver { ticket, why } => {
                self.out.push(Effect::Reply { to: ticket, reply: Reply::NotHandedOver(why) });
            }
            core::Effect::Abandoned { ticket } => {
                self.out.push(Effect::Reply { to: ticket, reply: Reply::Unknown })
            }

            core::Effect::Observe(observation) => {
                if matches!(
                    observation,
                    Observation::RoleChanged { .. } | Observation::TermAdopted { .. }
                ) {
                    self.waiting.leadership_ended();
                }
                self.out.observe(observation);
            }
        }
    }
}
