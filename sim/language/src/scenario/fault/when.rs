//! Triggers: the beginning of a fault.

use serde::{Deserialize, Serialize};

use super::Target;
use crate::scenario::nanos::Nanos;
use crate::scenario::range::{Range, given};

/// Defines the events. The number of a row says how common the event is: [`Event::Anything`] waits
/// up to this many times longer.
macro_rules! events {
    ($($(#[$doc:meta])* $name:ident: $common:literal,)+) => {
        /// An event that a trigger counts.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum Event {
            $($(#[$doc])* $name,)+
            /// Any other event, drawn for each occurrence of the fault. A plan has the drawn event.
            Anything,
            /// The node of a user's protocol sent a message. [`Target::With`] names its kind.
            Sent,
            /// The node of a user's protocol handled a message. [`Target::With`] names its kind.
            Received,
            /// The node of a user's protocol reached a mark. [`Target::With`] names it.
            Mark,
        }

        impl Event {
            /// Every event that can happen in the engine.
            pub const ALL: [Self; [$($common),+].len()] = [$(Self::$name,)+];

            /// A rough number of its occurrences for each one of a rare event.
            pub(crate) const fn commonness(self) -> u64 {
                match self {
                    $(Self::$name => $common,)+
                    Self::Anything | Self::Mark => 1,
                    Self::Sent | Self::Received => 6,
                }
            }
        }
    };
}

events! {
    /// The node's log grew by an entry that is not durable yet.
    Append: 150,
    /// The node's commit index rose.
    Commit: 150,
    /// The node applied an entry.
    Apply: 150,
    /// The node became leader.
    BecomeLeader: 1,
    /// The node began to ask for pre-votes.
    BecomePreCandidate: 1,
    /// The node began to campaign.
    BecomeCandidate: 1,
    /// The node became follower.
    BecomeFollower: 3,
    /// The node decided on a vote, including a candidate's vote for itself.
    Vote: 3,
    /// The node removed the tail of its log.
    Truncate: 1,
    /// The node's disk completed a sync.
    Sync: 150,
    /// The node has read its disk after a start.
    Recovered: 1,
    /// The node adopted a higher term.
    TermAdopted: 3,
    /// The node's snapshot is whole and durable.
    SnapshotTaken: 6,
    /// The node removed the head of its log.
    Purge: 6,
    /// The node replaced its log by its leader's snapshot.
    LogReplaced: 1,
    /// The node appended an entry that names other members.
    MembersChanged: 4,
    /// The node campaigns because its leader transfers leadership to it.
    TookOver: 1,
    /// The node wrote a damaged entry again.
    Mended: 1,
    /// The node began to write a snapshot of its state machine.
    SnapshotBegun: 6,
    /// The node sent a part of a snapshot to a follower.
    SnapshotPartSent: 6,
    /// A part of a leader's snapshot reached the node.
    SnapshotPartReceived: 6,
}

/// The trigger of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum When {
    /// At this time of the safety phase.
    At(Nanos),
    /// At a drawn time between the two.
    Between(Nanos, Nanos),
    /// After an event has happened often enough.
    On {
        /// The counted event.
        event: Event,
        /// The nodes at which it counts, by their role at that moment.
        #[serde(default = "anyone")]
        who: Target,
        /// The number of events before the fault begins, counted over all these nodes.
        #[serde(default = "once")]
        nth: Range<u64>,
        /// The time of the safety phase at which counting starts.
        #[serde(default)]
        after: Nanos,
        /// The delay between the event and the fault.
        #[serde(default)]
        plus: Range<Nanos>,
        /// The number of times that the fault begins. Each time it waits for another `nth` events.
        #[serde(default = "one")]
        times: u64,
    },
    /// Right before a disk operation completes. The fault takes effect before the process receives
    /// the result.
    DiskOp {
        /// The owners of the disk, by their role at that moment.
        #[serde(default = "anyone")]
        who: Target,
        /// The number of the operation, counted from 1 at each boot.
        nth: Range<u64>,
        /// Operations before this time of the safety phase do not trigger the fault.
        #[serde(default)]
        after: Nanos,
        /// True if the operation is still executed when the fault ends the process; drawn if
        /// absent.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        executed: Option<bool>,
        /// The number of times that the fault begins. Each time draws its own `nth`.
        #[serde(default = "one")]
        times: u64,
    },
}

const fn anyone() -> Target {
    Target::Any
}

const fn once() -> Range<u64> {
    Range::fixed(1)
}

const fn one() -> u64 {
    1
}
