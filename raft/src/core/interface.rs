//! The inputs and effects of the core, as values.
//!
//! Not here: the handling of inputs ([`super::Core`]); carrying out effects, which is the driver's
//! work.

use bytes::Bytes;

use super::SnapshotInput;
use super::handover::HandoverError;
use crate::entry::{Entry, HardState, Persist, StoredEntry};
use crate::log_view::LogView;
use crate::membership::{Change, ChangeError};
use crate::message::{Envelope, Message, SnapshotPart};
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::{IoId, LogId, LogIndex, NodeId};

/// An event that the core reacts to.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input {
    /// The deadline has come.
    Timer,
    /// A peer's message arrived. `from` is the sender according to the transport.
    Message {
        /// The sending peer.
        from: NodeId,
        /// The message.
        message: Message,
    },
    /// Commands that clients want in the log.
    Propose(Proposals),
    /// A client's request for a linearizable read.
    Read {
        /// Identifies the outcome.
        ticket: RequestId,
    },
    /// A client's request for a linearizable read that may rely on clocks ([`super::lease`]).
    LeaseRead {
        /// Identifies the outcome.
        ticket: RequestId,
    },
    /// A client's request for a linearizable read at this node, whether it leads or not
    /// ([`super::follower_read`]).
    FollowerRead {
        /// Identifies the outcome.
        ticket: RequestId,
    },
    /// An operator's request to campaign now instead of at the next election timeout.
    Campaign {
        /// Names the outcome.
        ticket: RequestId,
    },
    /// An operator's request to change the members.
    Change {
        /// Identifies the outcome.
        ticket: RequestId,
        /// The change.
        change: Change,
    },
    /// An operator's request to transfer leadership.
    HandOver {
        /// Identifies the outcome.
        ticket: RequestId,
        /// The member that shall lead; any voter if there is none.
        to: Option<NodeId>,
        /// The time for the attempt.
        within_ns: u64,
    },
    /// Everything up to this id is durable.
    Durable(IoId),
    /// Consecutive entries that were read back from the store. They include the requested one,
    /// unless it is no longer in the log.
    Fetched(Vec<StoredEntry>),
    /// An event of the node's snapshots.
    Snapshot(SnapshotInput),
    /// The disk failed, and nothing more will become durable in this boot. This is the last input.
    /// A leader steps down at once, so that its waiting clients get an answer before the node
    /// stops.
    DiskFailed,
}

/// A command that a client wants in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// Identifies the outcome.
    pub ticket: RequestId,
    /// The command, as the applier will get it.
    pub command: Bytes,
    /// True if the command may be forwarded when another node leads and forwarding is on.
    pub may_forward: bool,
}

/// Proposals that arrived together. Each has its own outcome, the same as if they had arrived one
/// by one. The accepted ones are written and sent together.
#[derive(Clone, Debug)]
pub enum Proposals {
    /// A single proposal, which needs no allocation.
    One(Proposal),
    /// Any number, in this order.
    Many(Vec<Proposal>),
}

impl Proposals {
    /// All of them.
    pub fn as_mut_slice(&mut self) -> &mut [Proposal] {
        match self {
            Self::One(one) => std::slice::from_mut(one),
            Self::Many(many) => many,
        }
    }
}

impl From<Proposal> for Proposals {
    fn from(one: Proposal) -> Self {
        Self::One(one)
    }
}

/// An action that the core asks for. Effects are carried out in this order.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Effect {
    /// Write to the persistent stream.
    Persist {
        /// The number of the write.
        id: IoId,
        /// The change to persist.
        what: Persist,
    },
    /// Send a message, once everything up to `after` is durable.
    Send {
        /// The message. Its envelope names the receiver.
        message: Message,
        /// The last write that the message depends on; [`IoId::NOTHING`] if there is none.
        after: IoId,
    },
    /// Read an entry back from the store, with as many later ones as come along. The driver answers
    /// with [`Input::Fetched`] at some later time. The core may repeat the request until then, but
    /// one read is enough.
    Fetch {
        /// The entry, whose payload is not in memory.
        id: LogId,
    },
    /// Write to the persistent stream that the log's head is removed.
    Purge {
        /// The number of the write.
        id: IoId,
        /// The last removed entry. A log that ends before it begins anew there.
        through: LogId,
    },
    /// Read a part of a snapshot for a follower. The driver answers with [`SnapshotInput::Read`].
    ReadPart {
        /// The follower.
        to: NodeId,
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The offset of the part.
        offset: u64,
    },
    /// A follower could not read a snapshot, or needs a newer one. Another one must take its place.
    SnapshotDamaged {
        /// The last entry that it covers.
        last: LogId,
    },
    /// No member supplies a damaged entry. Take a snapshot once the entry is applied, so that it
    /// can be purged.
    SnapshotWanted {
        /// The index of the entry.
        covering: LogIndex,
    },
    /// Write a part of the leader's snapshot. The driver answers with [`SnapshotInput::Written`],
    /// or after the last part with [`SnapshotInput::Restored`].
    KeepPart {
        /// The envelope of the leader's message, for the answer.
        asked: Box<Envelope>,
        /// The part.
        part: Box<SnapshotPart>,
    },
    /// Write payloads that the disk has lost. The driver answers with [`Input::Fetched`] when they
    /// are durable.
    Mend {
        /// Entries that were damaged on this disk, from another member.
        entries: Vec<Entry>,
    },
    /// A proposal got its place in the log. Its outcome is open until it is applied.
    Proposed {
        /// The proposal.
        ticket: RequestId,
        /// The id of its entry.
        id: LogId,
    },
    /// A read may be answered from a state that has applied `index`.
    ReadReady {
        /// The read.
        ticket: RequestId,
        /// The index that must be applied first.
        index: LogIndex,
    },
    /// The node campaigns on request. The result of the election is open.
    Campaigning {
        /// The request.
        ticket: RequestId,
    },
    /// A proposal was forwarded to the leader, once. Its outcome becomes known when this node
    /// applies the command.
    Forwarded {
        /// The proposal.
        ticket: RequestId,
    },
    /// A request had no effect and never will have.
    Refused {
        /// The request.
        ticket: RequestId,
        /// The reason.
        why: RequestError,
    },
    /// The membership change was refused.
    ChangeRefused {
        /// The request.
        ticket: RequestId,
        /// The reason.
        why: ChangeError,
    },
    /// The leader keeps its leadership.
    NotHandedOver {
        /// The request.
        ticket: RequestId,
        /// The reason.
        why: HandoverError,
    },
    /// The member that was chosen campaigns, and this node no longer leads.
    HandedOver {
        /// The request.
        ticket: RequestId,
        /// The member.
        to: NodeId,
    },
    /// The outcome of a request will not become known here, because this node no longer leads.
    Abandoned {
        /// The request.
        ticket: RequestId,
    },
    /// Tell observers.
    Observe(Observation),
}

// Larger values are not moved in registers but by a function call.
const _: () = assert!(size_of::<Effect>() <= 128);

/// Receives the core's effects, in order.
///
/// A vector collects them as values, for tests. A driver that carries out each effect at once saves
/// two moves of every message.
pub trait Output {
    /// Takes the next effect.
    fn push(&mut self, effect: Effect);
}

impl Output for Vec<Effect> {
    fn push(&mut self, effect: Effect) {
        Self::push(self, effect);
    }
}

/// The reason why a request was refused. A refused request has no effect and never will have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// This node does not lead. Another one may.
    #[error("not the leader")]
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// A limit is reached; try again later.
    #[error("busy")]
    Busy,
    /// The command is larger than the limit.
    #[error("command too large")]
    TooLarge,
    /// The node leads, hears a leader, started a moment ago, has no vote, has a stalled disk or a
    /// damaged log, or is still writing its vote for itself.
    #[error("may not campaign now")]
    MayNotCampaign,
}

/// The durable state that a core starts from.
#[derive(Clone, Debug, Default)]
pub struct Restored {
    /// Durable term and vote.
    pub hard_state: HardState,
    /// The durable log.
    pub log: LogView,
}
