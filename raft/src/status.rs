//! The status of a member: its role, its log, and the other members as it sees them.
//!
//! Not here: how a node and a server fill it in (`node/status.rs`, `server/requests/status.rs`),
//! and its bytes (`server/wire/status.rs`).

use std::fmt;
use std::time::Duration;

use crate::membership::Configuration;
use crate::observation::RoleKind;
use crate::types::{ClusterId, LogId, LogIndex, NodeId, Term};

/// The state of one member at one moment. It is that member's view, which may be outdated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The cluster.
    pub cluster: ClusterId,
    /// The member.
    pub id: NodeId,
    /// Its name for people, if it has one.
    pub name: Option<String>,
    /// The name of its state machine, if it has one.
    pub machine: Option<String>,
    /// Its role; `None` while it reads its disk, and after it has stopped or halted.
    pub role: Option<RoleKind>,
    /// Its term.
    pub term: Term,
    /// The leader of that term, if it knows one.
    pub leader: Option<NodeId>,
    /// The first entry that its log still has.
    pub first_index: LogIndex,
    /// The last entry of its log.
    pub last_index: LogIndex,
    /// The last entry that it knows to be committed.
    pub commit_index: LogIndex,
    /// The last entry that it has applied.
    pub applied_index: LogIndex,
    /// The last entry that its newest snapshot covers; index 0 without a snapshot. Light snapshots
    /// do not count.
    pub snapshot: LogId,
    /// The progress in bytes of the snapshots that it takes, sends, receives or restores now;
    /// `None` if there is no such work.
    pub snapshot_bytes_done: Option<u64>,
    /// All members by its log, itself included, in the order of their ids.
    pub members: Vec<Member>,
    /// True if it knows that it was removed from the cluster.
    pub is_removed: bool,
    /// The reason why it has halted, if it has.
    pub halted: Option<String>,
    /// Its present problems, at most one of each kind.
    pub problems: Vec<Problem>,
    /// The `Machine::VERSION` of its state machine; `None` for a state machine of bytes, and for a
    /// release that does not tell.
    pub version: Option<u32>,
    /// The highest version of commands and snapshots that it writes. It rises when all members can
    /// read a higher one.
    pub cluster_version: Option<u32>,
    /// A number that tells apart clusters that were bootstrapped under the same id, if the cluster
    /// has one.
    pub origin: Option<u64>,
    /// A random number of this start of a handle. Copies of one folder differ in it.
    pub start: Option<u64>,
    /// Facts for the other members.
    pub(crate) gossip: Gossip,
}

/// Something that needs an operator, although the member runs. It ends when its cause is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// Its kind.
    pub kind: ProblemKind,
    /// Its cause and its remedy, in one line.
    pub text: String,
}

/// The kind of a [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ProblemKind {
    /// A kind that only a later release knows.
    Other,
    /// Another cluster answers at an address of this deployment.
    Split,
    /// The member's snapshots fail, so its log grows.
    Snapshot,
    /// Newer commands are refused and newer snapshots wait, because a member may not be able to
    /// read them.
    Upgrade,
    /// The states of members differ.
    Diverged,
    /// A member does not catch up.
    Lagging,
    /// `Machine::tend` has panicked.
    Tend,
    /// A certificate expires soon, or its renewed files cannot be used.
    Certificate,
    /// The disk of the state machine is full.
    Space,
    /// The files of the state machine are damaged.
    Damage,
    /// The member has as many clients as it may have, and refuses further ones.
    Connections,
    /// A file that the member needs for a start is gone, damaged or unreadable.
    Folder,
}

impl ProblemKind {
    /// All kinds. The order gives their numbers on the wire.
    pub const ALL: &[Self] = &[
        Self::Other,
        Self::Split,
        Self::Snapshot,
        Self::Upgrade,
        Self::Diverged,
        Self::Lagging,
        Self::Tend,
        Self::Certificate,
        Self::Space,
        Self::Damage,
        Self::Connections,
        Self::Folder,
    ];

    /// The name in JSON and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Other => "other",
            Self::Split => "split",
            Self::Snapshot => "snapshot",
            Self::Upgrade => "upgrade",
            Self::Diverged => "diverged",
            Self::Lagging => "lagging",
            Self::Tend => "tend",
            Self::Certificate => "certificate",
            Self::Space => "space",
            Self::Damage => "damage",
            Self::Connections => "connections",
            Self::Folder => "folder",
        }
    }
}

/// The facts by which handles agree on an encoding and compare their states
/// (`server/handle/survey`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gossip {
    /// True if the member may write the second encoding of values.
    pub writes_second_format: bool,
    /// The entry at which a leader wants the states to be compared.
    pub compare_at: Option<LogIndex>,
    /// An entry, and the fingerprint of the member's state there.
    pub sample: Option<(LogIndex, u64)>,
    /// The number of voters by the member's settings (`server/handle/maintenance/surplus.rs`).
    pub voters: Option<usize>,
}

/// A member, as another one sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Its kind.
    pub kind: Kind,
    /// The address at which it is reached, if that is known.
    pub address: Option<String>,
    /// The number of the leader's entries that it has not acknowledged. Only the leader knows that.
    pub lag: Option<u64>,
    /// The time since its last message. A leader knows that of all members, and a follower that of
    /// its leader.
    pub last_contact: Option<Duration>,
    /// The state of the circuit breaker in front of it; `None` for the member that reports.
    pub breaker: Option<Breaker>,
    /// An entry at which its state machine differed from that of the member that reports, if there
    /// was one.
    pub differs_at: Option<LogIndex>,
}

/// The kind of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// It votes, and has the state.
    Voter,
    /// It has the state, and no vote.
    Learner,
    /// It votes, and has no state.
    Witness,
}

/// The state of a circuit breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Breaker {
    /// Messages are sent.
    Closed,
    /// The member could not be reached several times, so messages for it are dropped.
    Open,
    /// One attempt to reach it is in flight.
    HalfOpen,
}

impl Status {
    /// Returns whether this member takes itself for the leader. Another one may have been elected a
    /// moment ago.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.role == Some(RoleKind::Leader)
    }

    /// The member with this id.
    #[must_use]
    pub fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The address of the leader, if both are known.
    #[must_use]
    pub fn leader_address(&self) -> Option<&str> {
        self.member(self.leader?)?.address.as_deref()
    }
}

impl Member {
    /// All members of a configuration, with the facts that it has.
    pub(crate) fn all_of(members: &Configuration) -> Vec<Self> {
        let member = |id| {
            let kind = match (members.is_voter(id), members.is_witness(id)) {
                (_, true) => Kind::Witness,
                (true, false) => Kind::Voter,
                (false, false) => Kind::Learner,
            };
            let address = members.address(id).map(str::to_owned);
            Self {
                id,
                kind,
                address,
                lag: None,
                last_contact: None,
                breaker: None,
                differs_at: None,
            }
        };
        members.members().into_iter().map(member).collect()
    }
}

/// One line, such as `node 7 of cluster 3: follower of node 9 in term 2, applied 40 of 41 entries`.
impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} of cluster {}: ", self.id, self.cluster)?;
        match (&self.halted, self.role, self.leader) {
            (Some(reason), ..) => return f.write_str(reason),
            (None, None, _) => return f.write_str("takes no part"),
            (None, Some(RoleKind::Follower), Some(leader)) => {
                write!(f, "follower of node {leader}")?
            }
            (None, Some(role), _) => write!(f, "{role}")?,
        }
        write!(
            f,
            " in term {}, applied {} of {} entries",
            self.term, self.applied_index, self.last_index
        )
    }
}

/// For example `voter 7 at 10.0.0.4:7000`.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.id)?;
        self.address.iter().try_for_each(|address| write!(f, " at {address}"))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Voter => "voter",
            Self::Learner => "learner",
            Self::Witness => "witness",
        })
    }
}

impl fmt::Display for Breaker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Closed => "closed",
            Self::Open => "open",
            Self::HalfOpen => "half-open",
        })
    }
}
