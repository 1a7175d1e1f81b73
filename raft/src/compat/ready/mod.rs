//! Step, tick, ready, advance: for callers who drive Raft themselves, as with etcd's raft or
//! raft-rs.
//!
//! The caller hands messages, ticks and proposals to [`RawNode`]. [`RawNode::ready`] returns the
//! results: data to persist, messages to send and entries to apply. The caller owns the disk, the
//! network and the state machine.
//!
//! | there | here |
//! | --- | --- |
//! | `StartNode(id, peers, election, heartbeat)` | [`RawNode::start`] with a [`Config`] and [`Ticks`] |
//! | `RestartNode` | [`RawNode::restart`] from [`MemStorage`], which holds only persisted data; [`RawNode::restart_from`] any [`Storage`] |
//! | `Step`, `Tick`, `Propose`, `ReadIndex`, `Campaign` | the same in lower case; a refusal is a return value |
//! | `Message.Marshal`, `Unmarshal` | `Message::to_bytes` and `from_bytes`, with the feature `driver` or `server` |
//! | `Ready`, `Advance` | [`RawNode::ready`], [`RawNode::advance`] |
//! | `MsgStorageAppend` and its responses | [`Batch::persisted`], [`RawNode::persisted`] |
//! | `Configure`, `ApplyConfig` | [`RawNode::change`]. Nobody has to apply a configuration. It comes out with the committed entries |
//! | `TransferLeader` | [`RawNode::hand_over`] |
//! | `CreateSnapshot`, `Compact` | [`RawNode::compact`] |
//! | `ApplySnapshot`, `MsgSnap` | [`Batch::snapshot`], [`Batch::restore`]. [`RawNode::step`] takes a leader's snapshot in parts |
//!
//! # Order
//! Similar interfaces only document the order of persisting and sending. A caller that gets it
//! wrong loses votes or acknowledged entries. Here, a message that promises something persistent is
//! handed out only when the caller has confirmed that the bytes are durable. The confirmation takes
//! a [`Persisted`], which only a [`Batch`] yields, and only once:
//!
//! ```compile_fail,E0382
//! # fn write(batch: squall_raft::compat::ready::Batch) {
//! let once = batch.persisted();
//! let twice = batch.persisted();
//! # }
//! ```
//!
//! Batches are written in their order. Their receipts may come back in any order, but each counts
//! only when all earlier ones are back. Committed entries are handed out when they are durable *on
//! this node* as well, so a state machine with a disk of its own is never ahead of its log. No
//! entries come out between a snapshot to restore and its confirmation.
//!
//! # Example: a cluster of one
//!
//! ```
//! use bytes::Bytes;
//! use squall_raft::compat::ready::{MemStorage, RawNode, Ticks};
//! use squall_raft::config::Config;
//! use squall_raft::entry::Payload;
//! use squall_raft::membership::Configuration;
//! use squall_raft::types::{ClusterId, LogIndex, NodeId};
//!
//! let voters = Configuration::of_voters([NodeId(1)])?;
//! let mut config = Config::new(ClusterId(7), NodeId(1), voters);
//! config.timing = Ticks { election: 10, heartbeat: 1 }.timing();
//! let mut node = RawNode::start(config, 42)?;
//! let (mut disk, mut applied) = (MemStorage::default(), Vec::new());
//!
//! let mut proposed = false;
//! for _ in 0..100 {
//!     node.tick();
//!     if !proposed {
//!         proposed = node.propose(Bytes::from_static(b"x = 1")).is_ok();
//!     }
//!     while node.has_ready() {
//!         let mut ready = node.ready();
//!         for message in ready.messages.drain(..) {
//!             println!("to {}: {message:?}", message.envelope.to.node);
//!         }
//!         for batch in &ready.batch {
//!             disk.save(batch); // and a sync
//!         }
//!         applied.extend(ready.committed_entries.drain(..));
//!         node.advance(ready); // what had to wait for the disk is in the next one
//!     }
//! }
//! let commands: Vec<_> = applied.iter().filter(|entry| entry.payload != Payload::Noop).collect();
//! assert_eq!(commands[0].payload, Payload::Command(Bytes::from_static(b"x = 1")));
//!
//! // The disk alone is enough to continue.
//! let again = RawNode::restart(&disk, LogIndex(2), 43)?;
//! assert_eq!(again.core().log().last().index, LogIndex(2));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Not here: decisions (`core`); sessions that make commands exactly-once
//! ([`crate::applier`]). Read next: `storage`, then `pending`.

mod pending;

mod storage;

mod start;

mod durable;

mod operators;

mod snapshots;

use std::collections::VecDeque;

use bytes::Bytes;
use thiserror::Error;

pub use self::durable::Storage;
pub use self::operators::{OperatorError, OperatorOutcome};
use self::pending::{Pending, reuse};
use self::snapshots::Snapshots;
pub use self::snapshots::{Snapshot, SnapshotError};
pub use self::start::Start;
pub use self::storage::{Batch, MemStorage, Persisted, Write};
use crate::config::{Config, ConfigError, Timing};
#[doc(inline)]
pub use crate::core::RequestError;
use crate::core::{Core, Input, Proposal, Proposals, Restored};
use crate::entry::Entry;
use crate::log_view::View;
use crate::message::Message;
use crate::observation::{Observation, Refusal, RoleKind};
use crate::process::Boot;
use crate::types::{BootNumber, IoId, LocalTime, LogId, LogIndex, NodeId};

/// Length of a tick on the node's clock. Ticks are logical; the caller chooses the real time
/// between them.
pub const TICK_NS: u64 = 1_000_000;

/// Time without any persisted write after which a node steps down, in shortest election timeouts.
/// It equals five of the longest ones, as by default elsewhere.
const DISK_STALL_ELECTIONS: u64 = 10;

/// Timings counted in ticks.
///
/// ```
/// use squall_raft::compat::ready::{TICK_NS, Ticks};
///
/// let timing = Ticks { election: 10, heartbeat: 1 }.timing();
/// assert_eq!(
///     (timing.election_timeout_min_ns, timing.election_timeout_max_ns),
///     (10 * TICK_NS, 20 * TICK_NS)
/// );
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticks {
    /// Shortest time without a leader before a follower campaigns; the longest is twice that.
    pub election: u32,
    /// Time between two heartbeat rounds of an idle leader.
    pub heartbeat: u32,
}

impl Ticks {
    /// Converts ticks to durations. [`RawNode::start`] checks their relations.
    #[must_use]
    pub const fn timing(self) -> Timing {
        let election_timeout_min_ns = self.election as u64 * TICK_NS;
        Timing {
            election_timeout_min_ns,
            election_timeout_max_ns: 2 * election_timeout_min_ns,
            heartbeat_interval_ns: self.heartbeat as u64 * TICK_NS,
            disk_stall_ns: DISK_STALL_ELECTIONS * election_timeout_min_ns,
        }
    }
}

/// The reason why a node cannot be restarted.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RestartError {
    /// The node's first batch was never persisted, so it never sent anything. Start it anew.
    #[error("found no start of a node in the storage, expected one")]
    NeverStarted,
    /// The stored settings are not valid in this release.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

/// The state of a node that interests others; it is not persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoftState {
    /// The leader of the present term, as far as is known.
    pub leader: Option<NodeId>,
    /// The node's role.
    pub role: RoleKind,
}

/// A read that may be answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadState {
    /// The context that was passed to [`RawNode::read_index`].
    pub context: Bytes,
    /// A state machine may answer when it has applied this index.
    pub index: LogIndex,
}

/// The results of the inputs since the last `Ready`. No part of it has to wait for another part.
#[derive(Debug, Default)]
#[must_use = "what is in it will not be handed out again"]
pub struct Ready {
    /// Leader and role, if one of them changed.
    pub soft_state: Option<SoftState>,
    /// The data to persist, after all earlier batches.
    pub batch: Option<Batch>,
    /// Messages to send now, in this order. A message that depends on an unfinished write comes
    /// later.
    pub messages: Vec<Message>,
    /// Consecutive entries that are committed and durable on this node. Each is handed out once.
    pub committed_entries: Vec<Entry>,
    /// Reads that were confirmed.
    pub read_states: Vec<ReadState>,
    /// Reads that were accepted and will not be confirmed, because the node no longer leads.
    pub dropped_reads: Vec<(Bytes, RequestError)>,
    /// Events for observers.
    pub observations: Vec<Observation>,
}

/// One member of a cluster, driven by its caller.
#[derive(Clone, Debug)]
pub struct RawNode {
    core: Core,
    now: LocalTime,
    pending: Pending,
    /// Batches that were handed out, oldest first, and whether they are known to be durable.
    in_flight: VecDeque<InFlight>,
    /// Number of the next batch.
    batches: u64,
    soft_state: SoftState,
    /// The last index up to which committed entries were handed out, or a snapshot to restore.
    handed_out: LogIndex,
    /// The number of snapshots to restore that are not confirmed.
    restoring: u32,
    snapshots: Snapshots,
    /// Reusable space for the next committed entries.
    committed: Vec<Entry>,
}

#[derive(Clone, Copy, Debug)]
struct InFlight {
    end: IoId,
    is_durable: bool,
    restores: bool,
}

impl RawNode {
    /// A fresh node. `entropy` is all the randomness that it gets.
    ///
    /// # Errors
    /// If the settings contradict each other.
    pub fn start(config: Config, entropy: u64) -> Result<Self, ConfigError> {
        config.validate()?;
        Ok(Self::boot(config, BootNumber(1), entropy, Restored::default(), LogIndex(0)))
    }

    /// Restarts a node from its persisted state. Entries up to `applied` are not handed out again.
    /// Pass 0 if the state machine is empty at each start, otherwise the last index that it has
    /// stored itself. If the log no longer reaches it, the first batch has a snapshot to restore.
    /// The members are those in the log and the snapshot.
    ///
    /// # Errors
    /// If the storage holds no node.
    pub fn restart(
        storage: &MemStorage,
        applied: LogIndex,
        entropy: u64,
    ) -> Result<Self, RestartError> {
        let (config, boot) = storage.start().ok_or(RestartError::NeverStarted)?;
        config.validate()?;
        let boot = BootNumber(boot.0 + 1);
        let (restored, snapshot) = storage.restored();
        let mut node = Self::boot(config.clone(), boot, entropy, restored, applied);
        if let Some(snapshot) = snapshot {
            node.take_over(None, snapshot);
        }
        Ok(node)
    }

    fn boot(
        config: Config,
        number: BootNumber,
        entropy: u64,
        restored: Restored,
        applied: LogIndex,
    ) -> Self {
        let now = LocalTime(0);
        let pending = Pending::new(Write::Start { config: Box::new(config.clone()), boot: number });
        let snapshots = Snapshots::new(config.cluster, config.snapshots.trailing_entries);
        Self {
            core: Core::new(config, Boot { now, entropy, number }, restored),
            now,
            pending,
            in_flight: VecDeque::new(),
            batches: 0,
            soft_state: SoftState { leader: None, role: RoleKind::Follower },
            handed_out: applied,
            restoring: 0,
            snapshots,
            committed: Vec::new(),
        }
    }

    /// Advances logical time by one tick.
    pub fn tick(&mut self) {
        self.now = self.now.plus_ns(TICK_NS);
        if self.now >= self.core.deadline() {
            self.input(Input::Timer);
        }
    }

    /// Handles a message from a peer. The transport must have verified the sender.
    ///
    /// # Errors
    /// If the message was refused. It then had no effect.
    pub fn step(&mut self, message: Message) -> Result<(), Refusal> {
        let observed = self.pending.observations.len();
        self.input(Input::Message { from: message.envelope.from.node, message });
        self.pending.refusal_from(observed).map_or(Ok(()), Err)
    }

    /// Puts a command into the log if this node leads. The command is never forwarded to another
    /// node. Its outcome is open until it is among the committed entries, or until another entry
    /// has its index.
    ///
    /// # Errors
    /// If the command was refused. It then has no effect.
    pub fn propose(&mut self, data: Bytes) -> Result<LogId, RequestError> {
        let ticket = self.pending.begin();
        self.input(Input::Propose(Proposal { ticket, command: data, may_forward: false }.into()));
        self.pending.end_proposal().expect("the core tells at once what becomes of a proposal")
    }

    /// Puts several commands into the log, which are written and sent together. Returns the same
    /// results as single calls of [`Self::propose`], in order.
    pub fn propose_all(
        &mut self,
        batch: impl IntoIterator<Item = Bytes>,
    ) -> impl Iterator<Item = Result<LogId, RequestError>> + '_ {
        let proposals = self.pending.begin_all(batch);
        self.input(Input::Propose(Proposals::Many(proposals)));
        self.pending.end_all()
    }

    /// Asks for an index from which a linearizable read may be answered; it comes with a later
    /// [`Ready`], with the same context.
    ///
    /// # Errors
    /// If the read was refused.
    pub fn read_index(&mut self, context: Bytes) -> Result<(), RequestError> {
        let ticket = self.pending.begin();
        self.pending.add_read(ticket, context);
        self.input(Input::Read { ticket });
        self.pending.end()
    }

    /// Campaigns now instead of at the next election timeout.
    ///
    /// # Errors
    /// If the node may not campaign now ([`RequestError::MayNotCampaign`]).
    pub fn campaign(&mut self) -> Result<(), RequestError> {
        let ticket = self.pending.begin();
        self.input(Input::Campaign { ticket });
        self.pending.end()
    }

    /// True if [`Self::ready`] would return anything.
    #[must_use]
    #[inline]
    pub fn has_ready(&self) -> bool {
        !self.pending.is_empty() || self.present_soft_state() != self.soft_state || self.may_apply()
    }

    /// Takes out the work to do. It need not be finished before the next call: batches may be
    /// written elsewhere, as long as they are written in order.
    #[inline(always)] // A `Ready` is large. Its parts then stay where the caller uses them.
    pub fn ready(&mut self) -> Ready {
        let soft_state = self.present_soft_state();
        let changed = soft_state != self.soft_state;
        self.soft_state = soft_state;
        Ready {
            soft_state: changed.then_some(soft_state),
            batch: self.next_batch(),
            committed_entries: self.next_committed(),
            messages: std::mem::take(&mut self.pending.messages),
            read_states: std::mem::take(&mut self.pending.read_states),
            dropped_reads: std::mem::take(&mut self.pending.dropped_reads),
            observations: std::mem::take(&mut self.pending.observations),
        }
    }

    /// Tells the node that everything in a `Ready` was done. Its batch must be written and synced,
    /// and its snapshot restored, if it has one for the state machine.
    #[inline(always)] // As `ready`.
    pub fn advance(&mut self, mut done: Ready) {
        // The next `Ready` needs similar space, so a steady stream allocates nothing.
        reuse(&mut self.pending.messages, done.messages);
        reuse(&mut self.pending.observations, done.observations);
        reuse(&mut self.committed, done.committed_entries);
        if let Some(batch) = done.batch.take() {
            let (writes, receipt) = batch.into_parts();
            reuse(self.pending.space_for_writes(), writes);
            self.persisted(receipt);
        }
    }

    /// Tells the node that a batch is durable, and that its snapshot was restored, if it has one
    /// for the state machine. Receipts of another node or boot are ignored.
    pub fn persisted(&mut self, receipt: Persisted) {
        if !receipt.is_of(&self.core) {
            return;
        }
        let first = self.batches - self.in_flight.len() as u64;
        let position =
            receipt.number().checked_sub(first).and_then(|position| usize::try_from(position).ok());
        if let Some(batch) = position.and_then(|position| self.in_flight.get_mut(position)) {
            batch.is_durable = true;
        }
        while let Some(batch) = self.in_flight.pop_front_if(|batch| batch.is_durable) {
            self.restoring -= u32::from(batch.restores);
            self.pending.release(batch.end);
            self.input(Input::Durable(batch.end));
        }
    }

    /// The consensus core, to look at: term, role, log, commit index, followers' progress.
    #[must_use]
    pub const fn core(&self) -> &Core {
        &self.core
    }

    #[inline(always)] // As `Core::handle`.
    fn input(&mut self, input: Input) {
        self.core.handle(self.now, input, &mut self.pending);
        self.work_on_parts();
    }

    #[inline]
    fn present_soft_state(&self) -> SoftState {
        SoftState { leader: self.core.leader(), role: self.core.role().kind() }
    }

    #[inline]
    fn next_batch(&mut self) -> Option<Batch> {
        let (end, content) = self.pending.take_batch()?;
        let number = self.batches;
        self.batches += 1;
        self.in_flight.push_back(InFlight {
            end,
            is_durable: false,
            restores: content.restore.is_some(),
        });
        Some(Batch::new(&self.core, number, content))
    }

    /// The last entry that is both committed and durable on this node.
    #[inline]
    fn last_to_apply(&self) -> LogIndex {
        self.core.commit_index().min(self.core.durable_log().index)
    }

    /// True if a further entry may be applied.
    #[inline]
    fn may_apply(&self) -> bool {
        let is_at_hand =
            || matches!(self.core.log().payload(self.handed_out.next()), View::Ready(_));
        self.last_to_apply() > self.handed_out && self.restoring == 0 && is_at_hand()
    }

    /// The next committed entries, as many as one append may carry. The rest comes with the next
    /// `Ready`.
    #[inline(always)]
    fn next_committed(&mut self) -> Vec<Entry> {
        if self.last_to_apply() > self.handed_out && self.restoring == 0 {
            self.collect_committed();
        }
        std::mem::take(&mut self.committed)
    }

    fn collect_committed(&mut self) {
        let limits = self.core.limits();
        let last = self
            .last_to_apply()
            .min(LogIndex(self.handed_out.0 + u64::from(limits.append_entries_max)));
        self.committed.extend(self.core.log().run(
            self.handed_out.next(),
            last,
            limits.append_bytes_max,
        ));
        self.handed_out = self.committed.last().map_or(self.handed_out, |entry| entry.id.index);
    }
}

#[cfg(test)]
mod tests;
