//! The effects of a command, as values. A story's snapshot contains nothing else.
//!
//! Not here: their text ([`super::render`]).

use squall_raft::core::RequestError;
use squall_raft::core::handover::HandoverError;
use squall_raft::entry::{HardState, Persist};
use squall_raft::membership::{ChangeError, Configuration};
use squall_raft::message::Message;
use squall_raft::observation::Observation;
use squall_raft::process::RequestId;
use squall_raft::types::{IoId, LogId, LogIndex, NodeId};

/// One effect.
#[derive(Clone, Debug)]
pub enum Event {
    /// A message reached its receiver.
    Arrived(Message),
    /// A message was lost, on the way or because its receiver was down.
    Lost(Message),
    /// A message was copied.
    Doubled(Message),
    /// A message left its sender.
    Sent(Message),
    /// A message waits until a write is durable.
    Held(Message, IoId),
    /// A node wrote to its stream.
    Written(NodeId, IoId, Persist),
    /// A node's stream is durable up to here.
    Durable(NodeId, IoId),
    /// A node reported something.
    Observed(NodeId, Observation),
    /// A node appended an entry with members, and acts by them.
    Members(NodeId, LogIndex, Configuration),
    /// A node requests a payload that is only on its disk.
    Wanted(NodeId, LogId),
    /// A node writes a payload that its disk has lost.
    Repairs(NodeId, LogId),
    /// A proposal got its place in the log.
    Proposed(NodeId, RequestId, LogId),
    /// A read may be answered once this index is applied.
    ReadReady(NodeId, RequestId, LogIndex),
    /// A node campaigns as requested.
    Campaigning(NodeId, RequestId),
    /// A proposal was forwarded to the leader.
    Forwarded(NodeId, RequestId),
    /// A request had no effect.
    Refused(NodeId, RequestId, RequestError),
    /// A membership change had no effect.
    ChangeRefused(NodeId, RequestId, ChangeError),
    /// A leader has transferred leadership, and the other node campaigns.
    HandedOver(NodeId, RequestId, NodeId),
    /// A leader keeps its leadership.
    NotHandedOver(NodeId, RequestId, HandoverError),
    /// A leader stepped down before it knew the outcome of a request.
    Abandoned(NodeId, RequestId),
    /// A node stopped. The numbers count the lost writes and the lost messages.
    Crashed(NodeId, usize, usize),
    /// A node started from this durable state.
    Started(NodeId, HardState, LogId),
}

impl Event {
    /// True if the event is a decision of a node, not a message or a write.
    pub const fn is_decision(&self) -> bool {
        matches!(
            self,
            Self::Observed(..)
                | Self::Members(..)
                | Self::Proposed(..)
                | Self::ReadReady(..)
                | Self::Campaigning(..)
                | Self::Forwarded(..)
                | Self::Refused(..)
                | Self::ChangeRefused(..)
                | Self::HandedOver(..)
                | Self::NotHandedOver(..)
                | Self::Abandoned(..)
        )
    }
}
