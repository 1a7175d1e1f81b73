//! Shows the snapshots that are in flight, and how far they are.
//!
//! Not here: the work itself ([`super::snapshots`], [`crate::core::snapshots`]).

use super::{Node, NodePhase};
use crate::applier::StateMachine;
use crate::types::{LogId, NodeId};

/// A snapshot that is in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnderWay {
    /// The work that the node does.
    pub work: Work,
    /// The last entry that the snapshot covers.
    pub last: LogId,
    /// The bytes that are done, including the last write, which may still be in flight.
    pub bytes: u64,
    /// The length of the snapshot. `None` while it is being taken, because nobody knows it yet.
    pub total_bytes: Option<u64>,
}

/// The work on a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Work {
    /// The state machine is written to the disk.
    Taking,
    /// A leader sends the snapshot.
    Receiving,
    /// The state machine is restored.
    Restoring,
    /// This leader sends the snapshot to a follower.
    Sending {
        /// The follower.
        to: NodeId,
    },
}

impl<S: StateMachine> Node<S> {
    /// The snapshots that the node takes, receives, restores or sends at this moment.
    #[doc(alias = "snapshots_in_flight")]
    #[must_use]
    pub fn snapshots_under_way(&self) -> Vec<UnderWay> {
        match &self.phase {
            NodePhase::Recovering
            | NodePhase::Opening(_)
            | NodePhase::Refused
            | NodePhase::Halted(_) => Vec::new(),
            NodePhase::Restoring(booting) => vec![booting.in_flight()],
            NodePhase::Running(running) => {
                let snapshots = &running.snapshots;
                let sent = running.core.shipments().map(|(to, last, bytes)| {
                    let total_bytes = snapshots.kept.len_of(last);
                    UnderWay { work: Work::Sending { to }, last, bytes, total_bytes }
                });
                snapshots.in_flight().into_iter().chain(sent).collect()
            }
        }
    }
}
