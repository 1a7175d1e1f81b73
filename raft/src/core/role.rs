//! The roles of a node, each with the data that exists only in that role.
//!
//! ```text
//!            timeout                   a quorum           votes of
//!            (or told to)              would vote         a quorum
//!  Follower -------------> PreCandidate --------> Candidate ------> Leader
//!   ^  ^  ^                 |  ^  ^ |                | |                |
//!   |  |  |                 |  |  +-+ timeout        | |                |
//!   |  |  +-----------------+  +---------------------+ |                |
//!   |  |   leader heard, vote given,   timeout         |                |
//!   |  |   or a higher term                            |                |
//!   |  +-----------------------------------------------+                |
//!   |     leader of this term, or a higher term                         |
//!   +-------------------------------------------------------------------+
//!         a higher term, no quorum heard for an election timeout, or a stalled disk
//! ```
//!
//! Only the step to candidate raises the term. Without pre-vote, a timeout leads straight to it. A
//! follower has no progress table, a leader has no election deadline, and a candidate knows no
//! leader, so none of these can be read by mistake.
//! Read next: [`super::pre_vote`].

use std::collections::VecDeque;

use super::handover::Handover;
use super::lease::Lease;
use super::membership::Plan;
use super::progress::Progress;
use crate::observation::RoleKind;
use crate::process::RequestId;
use crate::types::{IoId, LocalTime, LogId, LogIndex, NodeId};

/// The role and its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower(Follower),
    /// Asks whether it would get votes.
    PreCandidate(PreCandidate),
    /// Asks for votes.
    Candidate(Candidate),
    /// Replicates.
    Leader(Leader),
}

/// A follower's own data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The leader of the present term, once it was heard.
    pub leader: Option<NodeId>,
    /// The time at which that leader was last heard; meaningless without a leader.
    pub heard_at: LocalTime,
    /// Last index up to which the log equals that leader's; 0 until the leader has shown it.
    pub tail: LogIndex,
    /// The latest heartbeat round of that leader.
    pub round: u64,
    /// The gap that the follower has reported since it last accepted an append.
    pub gap: Option<Gap>,
    /// The time to campaign.
    pub election_at: LocalTime,
}

/// An append that was rejected because entries before it are missing.
///
/// Later appends of the same stream miss the same entries, and one rejection is enough to open the
/// next session. So they are counted and not answered, except for one in [`Gap::ANSWERED_EVERY`],
/// because a rejection may get lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    session: u32,
    prev: LogIndex,
    unanswered: u32,
}

impl Gap {
    /// One in this many rejections is sent. A heartbeat also reveals the gap, but later.
    pub const ANSWERED_EVERY: u32 = 16;

    /// Notes that entries before an append are missing. True if the leader must be told.
    ///
    /// A repeated append at the same place, such as a probe, is answered each time.
    pub fn must_be_told(gap: &mut Option<Self>, session: u32, prev: LogIndex) -> bool {
        match gap {
            Some(known) if known.session == session && prev > known.prev => {
                known.unanswered = (known.unanswered + 1) % Self::ANSWERED_EVERY;
                known.unanswered == 0
            }
            _ => {
                *gap = Some(Self { session, prev, unanswered: 0 });
                true
            }
        }
    }
}

impl Follower {
    /// A follower that knows nothing about the leader's log yet.
    #[must_use]
    pub const fn new(leader: Option<NodeId>, now: LocalTime, election_at: LocalTime) -> Self {
        Self { leader, heard_at: now, tail: LogIndex(0), round: 0, gap: None, election_at }
    }
}

/// A pre-candidate's own data. None of it is ever persisted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreCandidate {
    /// The members that would vote for it in the next term, itself included, each once.
    pub granted: Vec<NodeId>,
    /// The time to ask again.
    pub election_at: LocalTime,
}

/// A candidate's own data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The members that granted their vote, each once.
    pub granted: Vec<NodeId>,
    /// The write of the vote for itself. The vote counts when this write is durable.
    pub own_vote: IoId,
    /// A damaged entry of its own, and the members that lack it in this term, each once
    /// ([`super::repair`]).
    pub lacking: (LogId, Vec<NodeId>),
    /// The time to try again.
    pub election_at: LocalTime,
}

/// A leader's own data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The other members, in ascending order.
    pub followers: Vec<(NodeId, Progress)>,
    /// Index of the no-op that opened the term.
    pub term_start: LogIndex,
    /// The latest heartbeat round.
    pub round: u64,
    /// Highest round that a quorum acknowledged.
    pub round_confirmed: u64,
    /// The time of the next idle round.
    pub heartbeat_at: LocalTime,
    /// Reads in the order of their rounds.
    pub reads: VecDeque<PendingRead>,
    /// Payload bytes of entries after the commit index.
    pub uncommitted_bytes: u64,
    /// The time for which nobody else can lead.
    pub lease: Lease,
    /// Set while leadership is being transferred. Commands must wait once the successor is ready.
    pub handover: Option<Handover>,
    /// The membership change that is in flight.
    pub plan: Option<Plan>,
}

/// A read that waits for its round to be confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingRead {
    /// The client's request.
    pub ticket: RequestId,
    /// The round that must be confirmed; it began after the read had arrived.
    pub round: u64,
    /// The index that must be applied before the answer.
    pub index: LogIndex,
}

impl Role {
    /// The role without its data.
    #[must_use]
    pub const fn kind(&self) -> RoleKind {
        match self {
            Self::Follower(_) => RoleKind::Follower,
            Self::PreCandidate(_) => RoleKind::PreCandidate,
            Self::Candidate(_) => RoleKind::Candidate,
            Self::Leader(_) => RoleKind::Leader,
        }
    }

    /// The time at which this role wants a timer.
    #[must_use]
    pub const fn deadline(&self) -> LocalTime {
        match self {
            Self::Follower(follower) => follower.election_at,
            Self::PreCandidate(asker) => asker.election_at,
            Self::Candidate(candidate) => candidate.election_at,
            Self::Leader(leader) => leader.heartbeat_at,
        }
    }
}

impl Leader {
    /// The progress of a follower.
    #[must_use]
    pub fn progress(&self, node: NodeId) -> Option<&Progress> {
        self.followers.iter().find(|(id, _)| *id == node).map(|(_, progress)| progress)
    }

    /// The progress of a follower, to change it.
    pub fn progress_mut(&mut self, node: NodeId) -> Option<&mut Progress> {
        self.followers.iter_mut().find(|(id, _)| *id == node).map(|(_, progress)| progress)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_told_at_first_then_seldom_and_again_to_who_asks_again() {
        let mut gap = None;
        let mut told = |session, prev| Gap::must_be_told(&mut gap, session, LogIndex(prev));
        let every = u64::from(Gap::ANSWERED_EVERY);
        let streamed: Vec<u64> = (0..=2 * every).filter(|behind| told(1, 10 + behind)).collect();
        assert_eq!(streamed, [0, every, 2 * every]);
        assert!(told(1, 10), "a probe of the same place");
        assert!(!told(1, 11));
        assert!(told(2, 11), "another session");
    }
}
