//! The node behind a lock. A task with an input takes the lock, hands the input to the node, and
//! carries out the effects.
//!
//! There is no inbox. The task that read a message, finished a disk operation or saw a deadline
//! pass takes the lock itself. So nothing queues in front of the node, and back-pressure is that of
//! the stream. Only clients' requests queue while the lock is taken. The next task that gets the
//! lock passes them on together ([`super::queues::waiting`]).
//!
//! All effects are carried out under the lock and in their order, and none of them waits. A message
//! goes into a peer's lane, and an operation into the disk's queue. An answer goes into a place
//! that was reserved before the request was accepted.
//!
//! Not here: the tasks. Read next: [`super::peers::peer`], [`super::requests::connection`].

pub(super) mod applying;

mod querying;

pub(super) mod disk;

mod storing;

mod stopping;

pub(super) mod report;

pub(super) mod profile;

pub(super) mod gate;

pub(super) mod space;

pub(super) mod exports;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, Weak};

use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Notify, Semaphore, mpsc};

use self::profile::{BackupReads, Profile};
use self::report::{LeaderEvent, Leadership, Span};
use super::env::{AboutDisk, Env};
use super::halted::Halted;
use super::limits::Limits;
use super::queues::answers::{Answer, ReplyTo, Room};
use super::queues::lanes::Lanes;
use super::queues::progress::Progress;
use super::queues::waiting::Waiting;
use super::stats::Counters;
use super::tap::Tap;
use super::wire::codec::{
    KINDS_AT_FIRST, KINDS_WITH_CHANGES, KINDS_WITH_DETAILS, KINDS_WITH_GREETINGS,
    KINDS_WITH_WITNESSES,
};
use crate::applier::StateMachine;
use crate::core::audit::ensure;
use crate::message::Body;
use crate::node::request::Reply;
use crate::node::{HaltReason, Node, NodeConfig, words_of};
use crate::observation::Observation;
use crate::process::{Boot, DiskOp, Effect, Effects, Input, OpId, Process};
use crate::server::outstanding::Outstanding;
use crate::status::ProblemKind;
use crate::store::log_store::LogOp;
use crate::store::snapshot::parse_draft;
use crate::types::{LocalTime, LogIndex, NodeId, Term};

/// The state that all tasks of a server share.
pub(super) struct SharedNode<S: StateMachine, E: Env> {
    pub(super) me: NodeId,
    pub(super) env: E,
    pub(super) limits: Limits,
    /// The addresses in the settings.
    pub(super) peers: BTreeMap<NodeId, String>,
    /// The addresses that members or an operator have told since the start. They come before those
    /// of the log.
    pub(super) heard_addresses: Mutex<BTreeMap<NodeId, String>>,
    pub(super) profile: Profile,
    /// False for a state machine that keeps its whole log by design.
    pub(super) has_snapshots: bool,
    /// No other lock is taken under this one.
    pub(super) problems: Mutex<BTreeMap<ProblemKind, String>>,
    pub(super) backups: BackupReads,
    /// The last entry that the node has applied.
    pub(super) applied: Arc<Progress>,
    pub(super) counters: Counters,
    #[cfg(feature = "mutants")]
    pub(super) bug: Option<crate::mutants::Mutant>,
    pub(super) waiting: Waiting,
    /// The state machine serves either commands or queries, and both in the order in which they
    /// ask.
    pub(super) turns: Arc<Semaphore>,
    /// The time that queries have taken since the last pause.
    pub(super) queried_ns: AtomicU64,
    /// The room for long answers.
    pub(super) room: Room,
    pub(super) state: Mutex<NodeState<S>>,
    /// Notified when the state machine is back in the node, and when the last of the threads that
    /// waited for it has its look.
    pub(super) back: Condvar,
    /// Lets background work keep the node alive until that work ends.
    pub(super) this: Weak<Self>,
    disk: mpsc::Sender<(OpId, DiskOp)>,
    /// The queue for snapshots, which may be the same.
    snapshots: mpsc::Sender<(OpId, DiskOp)>,
    alarm: Alarm,
    /// Notified when the node has halted. Also notified after each input while it accepts no more
    /// requests.
    changed: Notify,
    /// Notified when the log names other members, or other facts about them.
    pub(super) members_changed: Notify,
    /// Notified when there has been no leader for long.
    pub(super) leaderless: Notify,
    /// Notified when the tasks of the disk must end, one for each queue and one for the log store.
    pub(super) disk_stops: [Notify; 3],
    /// A channel that closes when the state machine is dropped. Fields are dropped in their order,
    /// so this must be the last.
    alive: (mpsc::Sender<()>, mpsc::Receiver<()>),
}

/// Disk operations, and the environment that carries them out.
pub(super) type DiskQueue<E> = (E, mpsc::Receiver<(OpId, DiskOp)>);

/// The maximum number of operations that a node has in flight beside its log: two writes of
/// snapshots, a read for a follower, one for itself, and a write of an identity file.
const SNAPSHOT_OPS: usize = 5;

pub(super) struct NodeState<S: StateMachine> {
    pub(super) node: Node<S>,
    pub(super) effects: Effects<Node<S>>,
    pub(super) tap: Box<dyn Tap<S>>,
    /// The queue to the log store, if there is one.
    pub(super) log_queue: Option<mpsc::Sender<(OpId, LogOp)>>,
    /// The outgoing queues of each peer.
    pub(super) lanes: BTreeMap<NodeId, Arc<Lanes>>,
    /// The index and the term of the members that were looked at last.
    members_since: Option<(LogIndex, Option<Term>)>,
    /// The destinations of the answers that are still missing.
    pub(super) open: Outstanding<ReplyTo>,
    pub(super) next_request: u64,
    pub(super) halted: Option<HaltReason>,
    /// The details of a halt that neither the state machine nor a store describes.
    pub(super) last_words: Option<String>,
    pub(super) stopping: bool,
    /// True if the state machine works in the background, or is about to.
    pub(super) applies: bool,
    /// The time until which quick commands are applied in the background.
    quick_again_at: Option<LocalTime>,
    /// The threads that wait for a look at the state machine.
    pub(super) inspectors: usize,
    leadership: Leadership,
    /// True if the node's removal was logged.
    is_removed: bool,
}

impl<S: StateMachine> NodeState<S> {
    /// The time at which the node wants to be woken; the end of time if never.
    fn deadline_ns(&self) -> u64 {
        if self.halted.is_some() {
            u64::MAX
        } else {
            self.node.deadline().map_or(u64::MAX, |deadline| deadline.0)
        }
    }
}

/// The time at which the alarm task will check the deadline again.
#[derive(Default)]
struct Alarm {
    /// The present setting. It is written under the node's lock.
    set_for_ns: AtomicU64,
    earlier: Notify,
}

/// Wakes all that wait for a change when a panic unwinds past it.
pub(super) struct TellOfPanic<'a>(&'a Notify, &'a Condvar);

impl Drop for TellOfPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.notify_waiters();
            self.1.notify_all();
        }
    }
}

/// The parts from which a [`SharedNode`] is made.
pub(super) struct Parts<S: StateMachine, E: Env> {
    pub(super) env: E,
    pub(super) limits: Limits,
    pub(super) peers: BTreeMap<NodeId, String>,
    pub(super) profile: Profile,
    pub(super) config: NodeConfig<S>,
    pub(super) boot: Boot,
    pub(super) tap: Box<dyn Tap<S>>,
}

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Boots the node. The first queue holds its first disk operations. The second one is for
    /// snapshots, if the environment has two.
    pub(super) fn boot(parts: Parts<S, E>) -> (Arc<Self>, Vec<DiskQueue<E>>) {
        let Parts { env, limits, peers, profile, config, boot, tap } = parts;
        let (disk, queue) = mpsc::channel(limits.disk_ops_max.saturating_add(SNAPSHOT_OPS));
        let (mut snapshots, mut queues) = (disk.clone(), vec![(env.clone(), queue)]);
        if let Some(beside) = env.disk_beside() {
            let queue;
            (snapshots, queue) = mpsc::channel(SNAPSHOT_OPS);
            queues.push((beside, queue));
        }

        let mut effects = Effects::default();
        #[cfg(feature = "mutants")]
        let bug = config.raft.bug;
        let me = config.raft.me.node;
        let leadership = Leadership::new(boot.now, config.raft.timing.election_timeout_max_ns);
        env.serve_cluster(config.raft.cluster);

        let has_snapshots = profile.gate.is_some() && config.machine.save(None).is_some();
        let boot_node = if env.has_log_store() { Node::boot_with_log_store } else { Node::boot };
        let mut node = boot_node(config, boot, &mut effects);
        node.answer_when_asked();
        node.apply_when_asked();
        node.expect_meetings();
        node.catches_panics = true;
        node.ignores_digests = profile.is_typed();
        node.trailing_bytes = profile.trailing_bytes;
        if profile.snapshots_in_proportion {
            node.snapshot_in_proportion();
        }

        let open = Outstanding::default();
        let (halted, stopping, applies) = (None, false, false);
        let (lanes, members_since) = (BTreeMap::new(), None);
        let state = NodeState {
            node,
            effects,
            tap,
            log_queue: None,
            lanes,
            members_since,
            open,
            next_request: 0,
            halted,
            last_words: None,
            stopping,
            applies,
            inspectors: 0,
            quick_again_at: None,
            leadership,
            is_removed: false,
        };

        let shared = Arc::new_cyclic(|this| Self {
            me,
            env,
            limits,
            peers,
            heard_addresses: Mutex::default(),
            profile,
            has_snapshots,
            problems: Mutex::default(),
            backups: BackupReads::default(),
            applied: Arc::default(),
            counters: Counters::default(),
            #[cfg(feature = "mutants")]
            bug,
            waiting: Waiting::default(),
            turns: Arc::new(Semaphore::new(1)),
            queried_ns: AtomicU64::new(0),
            room: Room::new(&limits),
            state: Mutex::new(state),
            back: Condvar::new(),
            this: Weak::clone(this),
            disk,
            snapshots,
            alarm: Alarm::default(),
            changed: Notify::new(),
            members_changed: Notify::new(),
            leaderless: Notify::new(),
            disk_stops: Default::default(),
            alive: mpsc::channel(1),
        });
        shared.carry_out(shared.env.now(), &mut shared.state());
        (shared, queues)
    }

    /// The node, for as long as the guard lives. A panic under the lock may have left the node
    /// between two states. No code is made for such a state, so the node counts as halted.
    pub(super) fn state(&self) -> MutexGuard<'_, NodeState<S>> {
        self.state.lock().unwrap_or_else(|poisoned| {
            let mut state = poisoned.into_inner();
            if state.halted.is_none() {
                self.halt(&mut state, HaltReason::Panic);
            }
            state
        })
    }

    pub(super) const fn report_panic(&self) -> TellOfPanic<'_> {
        TellOfPanic(&self.changed, &self.back)
    }

    /// Passes an input to the node.
    pub(super) fn handle(&self, input: Input<Node<S>>) {
        // Declared before the lock, so that it is dropped after it. A task that waits for the
        // node's end then finds it halted.
        let _told = self.report_panic();
        let state = &mut *self.state();
        if state.halted.is_some() {
            return;
        }
        self.step_locked(input, state);
    }

    pub(super) fn step_locked(&self, input: Input<Node<S>>, state: &mut NodeState<S>) {
        let now = self.env.now();
        state.tap.input(now, &input);
        // The lock's poison halts the node.
        if let Err(panic) =
            catch_unwind(AssertUnwindSafe(|| state.node.handle(now, input, &mut state.effects)))
        {
            state.last_words =
                Some(format!("at entry {}: {}", state.node.applied(), words_of(&*panic)));
            resume_unwind(panic);
        }
        self.carry_out(now, state);
    }

    /// Notes which kinds of messages a peer knows.
    pub(super) fn meet(&self, peer: NodeId, kinds: u64) {
        let (state, now) = (&mut *self.state(), self.env.now());
        self.profile.gate.iter().for_each(|gate| gate.doubt_members());
        let node = &mut state.node;
        node.meet(peer, kinds > KINDS_AT_FIRST);
        node.meet_changes(peer, kinds >= KINDS_WITH_CHANGES);
        node.meet_details(peer, kinds >= KINDS_WITH_DETAILS);
        node.meet_witnesses(peer, kinds >= KINDS_WITH_WITNESSES);
        if state.halted.is_none() {
            node.meet_greetings(now, peer, kinds >= KINDS_WITH_GREETINGS, &mut state.effects);
            self.carry_out(now, state);
        }
    }

    /// Tells the tap that the connection to a peer is closed because nothing came over it.
    #[cold]
    pub(super) fn report_silence(&self, now: LocalTime, peer: NodeId, silent_ns: u64) {
        self.state().tap.silence(now, peer, silent_ns);
    }

    /// Notifies the tap that a client's connection is closed because nothing came over it.
    #[cold]
    pub(super) fn log_silent_client(&self, now: LocalTime, silent_ns: u64) {
        self.state().tap.silence_of_client(now, silent_ns);
    }

    /// Checks that a task attends to all work that is due, and that counts are right. This holds
    /// only while no task can run.
    pub(super) fn audit(&self) -> Result<(), String> {
        let (state, accepted) = (self.state(), self.waiting.len());
        ensure!(
            accepted == 0,
            "found {accepted} requests that were read, and no task that serves them"
        );

        let is_idle = !state.applies && state.halted.is_none();
        ensure!(
            !is_idle || state.node.commands_waiting().is_none(),
            "found commands that are due, and no task that applies them"
        );
        ensure!(
            !is_idle || self.turns.available_permits() == 1,
            "found a task that keeps the state machine while it waits"
        );

        let (alarm_ns, deadline_ns) =
            (self.alarm.set_for_ns.load(Ordering::Acquire), state.deadline_ns());
        ensure!(
            alarm_ns <= deadline_ns,
            "found the alarm set for {alarm_ns} ns, and the node's deadline at {deadline_ns} ns"
        );
        state.lanes.values().try_for_each(|lanes| lanes.audit())
    }

    /// Gives read access to the node, without its state machine while that applies commands.
    pub(super) fn look<R>(&self, look: impl FnOnce(&Node<S>) -> R) -> R {
        look(&self.state().node)
    }

    /// The reason why the node has halted, if it has.
    pub(super) fn halted(&self) -> Option<&'static str> {
        self.state().halted.map(HaltReason::text)
    }

    /// The reason for the node's halt, with details for operators.
    pub(super) fn why_halted(&self) -> Option<Halted> {
        let state = self.state();
        state.halted.map(|reason| self.describe(&state, reason))
    }

    pub(super) fn carry_out(&self, now: LocalTime, state: &mut NodeState<S>) {
        let mut effects = std::mem::take(&mut state.effects);
        if state.node.machine_failure().is_some() {
            // The effects may answer the command that has failed, or remove the snapshot that could
            // not be read.
            if state.halted.is_none() {
                self.halt(state, HaltReason::Machine);
            }
            return;
        }

        for effect in effects.drain() {
            state.tap.effect(now, &effect);
            match effect {
                Effect::Send { to, message } => {
                    if let Body::Snapshot { part } = &message.body {
                        report::log_transfer((self.me, to), part);
                    }
                    if let Some(lanes) = state.lanes.get(&to) {
                        if matches!(message.body, Body::Heartbeat { .. }) && lanes.has_bulk() {
                            state.node.heartbeat_overtakes(to, message.envelope.round);
                        }
                        lanes.push(message, &self.limits, &self.counters);
                    }
                }
                Effect::Disk { op, what } => {
                    let queue =
                        if state.node.is_of_snapshot(op) { &self.snapshots } else { &self.disk };
                    let begins_draft =
                        matches!(&what, DiskOp::Create { file } if parse_draft(file).is_some());
                    if let Some(check) = self
                        .profile
                        .gate
                        .as_ref()
                        .filter(|_| begins_draft)
                        .and_then(|gate| gate.take_check())
                    {
                        self.queue_after(check, queue.clone(), (op, what));
                        continue;
                    }
                    if let Some(step) = state.node.stream_step(op)
                        && let Some(this) = self.this.upgrade()
                    {
                        // A shutdown waits for the node, and so for the files of the view.
                        self.queue_after(
                            Box::new(move || {
                                step();
                                drop(this);
                            }),
                            queue.clone(),
                            (op, what),
                        );
                        continue;
                    }
                    // A shutdown closes the queues one after the other.
                    if matches!(queue.try_send((op, what)), Err(TrySendError::Full(_))) {
                        self.halt(state, HaltReason::DiskQueueFull);
                        break;
                    }
                }
                Effect::Reply { to, reply } => {
                    if let Some(reply_to) = state.open.remove(to.0) {
                        reply_to.send_reply(reply, &self.room, &self.counters);
                    }
                }
                Effect::Observe(observation) => {
                    match observation {
                        Observation::MembersChanged { .. } => state.members_since = None,
                        Observation::Recovered { .. } => {
                            report::log_damage(self.me, state.node.core())
                        }
                        // With streams, no file ever ends the problem.
                        Observation::StatePersisted { .. }
                            if state
                                .node
                                .applier()
                                .is_some_and(|it| it.machine().streams_snapshots()) =>
                        {
                            self.note_snapshot(&observation)
                        }
                        Observation::SnapshotTaken { .. }
                        | Observation::SnapshotDropped { .. }
                        | Observation::StateLost { .. }
                        | Observation::Restored { .. } => {
                            self.note_snapshot(&observation);
                        }
                        _ => {}
                    }
                    report::log_observation(self.me, &observation);
                }
                Effect::Halt { .. } => {
                    let reason =
                        state.node.halt_reason.expect("a node keeps the reason of its halt");
                    self.halt(state, reason);
                    break;
                }
            }
        }

        state.effects = effects;
        self.halt_if_panicked(state);
        self.watch_quick_commands(now, state);
        state.queue_log_ops();
        for (id, query) in state.node.take_answerable() {
            if let Some(reply_to) = state.open.remove(id.0) {
                reply_to.send(Answer::Query(id, query));
            }
        }
        self.waiting.set_busy(!state.open.is_empty());
        if state.stopping {
            self.changed.notify_waiters();
        }
        self.report_leader(now, state);
        state.tap.settled(now, &state.node);
        self.applied.reach(state.node.applied());
        self.set_alarm(state);
        self.apply_if_due(state);
    }

    fn report_leader(&self, now: LocalTime, state: &mut NodeState<S>) {
        let Some(core) = state.node.core() else { return };
        let (since, _) = core.present_members();
        // Another leader's entry or snapshot may name other members at the same index.
        let since = (since, core.log().term_at(since));
        if state.members_since.replace(since) != Some(since) {
            self.members_changed.notify_one();
            self.profile.gate.iter().for_each(|gate| gate.doubt_members());
            report::log_members(self.me, since.0, core.membership());
        }

        if std::mem::replace(&mut state.is_removed, core.is_removed()) != state.is_removed
            && state.is_removed
        {
            report::log_removal(self.me, since.0);
        }

        match state.leadership.look(now, core.hard_state().term, core.leader()) {
            None => {}
            Some(LeaderEvent::Leads { leader, term, after_ns }) => {
                let after = Span(after_ns);
                tracing::info!(
                    target: "squall",
                    node = self.me.0,
                    "node {leader} leads term {term}, after {after} without a leader"
                );
            }
            Some(LeaderEvent::Leaderless) => self.leaderless.notify_one(),
        }
    }

    /// The time since which this node knows no leader; `None` if it knows one.
    pub(super) fn leaderless_since(&self) -> Option<LocalTime> {
        self.state().leadership.lost_at()
    }

    pub(super) fn halt(&self, state: &mut NodeState<S>, reason: HaltReason) {
        state.halted = Some(reason);
        let halted = self.describe(state, reason);
        tracing::error!(target: "squall", "{halted}");
        state.tap.halted(&halted);
        answer_all(state, &Reply::Unknown);
        self.changed.notify_waiters();
        self.back.notify_all();
    }

    /// Halts the node unless it has halted already. The details follow the reason in the message.
    pub(super) fn halt_because(&self, reason: HaltReason, words: String) {
        let state = &mut *self.state();
        if state.halted.is_none() {
            state.last_words = Some(words);
            self.halt(state, reason);
        }
    }

    pub(super) fn describe(&self, state: &NodeState<S>, reason: HaltReason) -> Halted {
        let AboutDisk { folder, failure } = self.env.about_disk();
        let machine =
            state.node.machine_failure().map(str::to_owned).or_else(|| state.last_words.clone());
        let store = state
            .node
            .log_store_failure()
            .map(str::to_owned)
            .or_else(|| self.env.snapshot_store_failure());
        let has_handle = self.profile.machine.is_some();
        let (error, failed_writes) = (state.node.store_error().cloned(), state.node.failed_writes);
        let too_new = self.profile.gate.as_ref().and_then(|gate| gate.too_new());
        Halted {
            node: self.me,
            reason: reason.text(),
            kind: reason,
            too_new,
            machine,
            error,
            folder,
            failure,
            store,
            has_handle,
            failed_writes,
        }
    }

    fn set_alarm(&self, state: &NodeState<S>) {
        if state.deadline_ns() < self.alarm.set_for_ns.load(Ordering::Acquire) {
            self.alarm.earlier.notify_one();
        }
    }

    /// Wakes the node at its deadlines, for ever. A deadline that moves to a later time, as most
    /// do, wakes no task.
    pub(super) async fn keep_time(self: Arc<Self>) {
        loop {
            let deadline_ns = {
                let state = self.state();
                // Written under the lock. A task that later sets an earlier deadline sees this
                // value and notifies us.
                self.alarm.set_for_ns.store(state.deadline_ns(), Ordering::Release);
                state.deadline_ns()
            };
            if deadline_ns <= self.env.now().0 {
                self.handle(Input::Timer);
                continue;
            }
            tokio::select! {
                biased;
                () = self.alarm.earlier.notified() => {}
                () = self.env.sleep_until(LocalTime(deadline_ns)) => {}
            }
        }
    }
}

fn answer_all<S: StateMachine>(state: &mut NodeState<S>, reply: &Reply) {
    for reply_to in std::mem::take(&mut state.open).into_values() {
        reply_to.send(Answer::Reply(reply.clone(), None));
    }
}
