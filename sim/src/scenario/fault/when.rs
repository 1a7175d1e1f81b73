//! Triggers: the beginning of a fault.

use serde::{Deserialize, Serialize};

use super::Target;
use crate::scenario::nanos::Nanos;
use crate::scenario::range::{Range, given};

/// An event that a trigger counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Event {
    /// The node's log grew by an entry that is not durable yet.
    Append,
    /// The node's commit index rose.
    Commit,
    /// The node applied an entry.
    Apply,
    /// The node became leader.
    BecomeLeader,
    /// The node began to ask for pre-votes.
    BecomePreCandidate,
    /// The node began to campaign.
    BecomeCandidate,
    /// The node became follower.
    BecomeFollower,
    /// The node decided on a vote, including a candidate's vote for itself.
    Vote,
    /// The node removed the tail of its log.
    Truncate,
    /// The node's disk completed a sync.
    Sync,
    /// The node has read its disk after a start.
    Recovered,
    /// The node adopted a higher term.
    TermAdopted,
    /// The node's snapshot is whole and durable.
    SnapshotTaken,
    /// The node removed the head of its log.
    Purge,
    /// The node replaced its log by its leader's snapshot.
    LogReplaced,
    /// The node appended an entry that names other members.
    MembersChanged,
    /// The node campaigns because its leader hands over.
    TookOver,
    /// The node wrote a damaged entry again.
    Mended,
}

impl Event {
    /// Every event.
    pub const ALL: [Self; 18] = [
        Self::Append,
        Self::Commit,
        Self::Apply,
        Self::BecomeLeader,
        Self::BecomePreCandidate,
        Self::BecomeCandidate,
        Self::BecomeFollower,
        Self::Vote,
        Self::Truncate,
        Self::Sync,
        Self::Recovered,
        Self::TermAdopted,
        Self::SnapshotTaken,
        Self::Purge,
        Self::LogReplaced,
        Self::MembersChanged,
        Self::TookOver,
        Self::Mended,
    ];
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
    /// Right before a disk operation completes. The fault takes effect before the process receives the result.
    DiskOp {
        /// The owners of the disk, by their role at that moment.
        #[serde(default = "anyone")]
        who: Target,
        /// The number of the operation, counted from 1 at each boot.
        nth: Range<u64>,
        /// Operations before this time of the safety phase do not trigger the fault.
        #[serde(default)]
        after: Nanos,
        /// True if the operation is still executed when the fault ends the process; drawn if absent.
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
