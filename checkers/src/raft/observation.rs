//! The neutral vocabulary: the actions of a Raft node, in plain integers.
//!
//! To judge a system, map its events to these observations. They must be in one order, in which a
//! cause comes before its effect. Nothing here depends on their origin.
//! Read next: [`super::RaftChecker`].

use std::fmt;

/// A node's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Campaigns.
    Candidate,
    /// Leads.
    Leader,
}

/// An action of a node, or an event on its disk.
///
/// A *hash* of the log at an index covers every entry up to it. So two logs with the same hash at
/// an index are equal up to it. 0 stands for the empty log.
///
/// The *promised image* of a node is the state that completed syncs have reported as durable. The
/// `Durable..` observations describe it, one for each `Append`, `Truncate`, `Replace` and change of
/// term or vote, in the order of the writes. Syncs complete in that order, so each of these
/// observations also means that the state recovered at this boot is durable now. If a recovery
/// syncs, it must report that. Either it reports before `Started` what became durable, or it
/// repeats the recovered term and vote as a `DurableVote` after it.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Observation {
    /// A node has read its disk after a boot, and starts from this state.
    Started {
        /// The node.
        node: u64,
        /// The number of its boot.
        boot: u64,
        /// The recovered term.
        term: u64,
        /// The recovered vote in that term.
        vote: Option<u64>,
        /// Last index of the recovered log.
        last_index: u64,
        /// Hash of the recovered log.
        last_hash: u64,
    },
    /// A node has read its disk after a boot, and a part of the log is damaged. The end of the log
    /// is known, but its content is not. Until the next start, nothing that the node reports about
    /// its log in memory is judged.
    StartedDamaged {
        /// The node.
        node: u64,
        /// The number of its boot.
        boot: u64,
        /// The recovered term.
        term: u64,
        /// The recovered vote in that term.
        vote: Option<u64>,
        /// Last index of the recovered log.
        last_index: u64,
    },
    /// A node crashed or was stopped; its memory is gone.
    Stopped {
        /// The node.
        node: u64,
    },
    /// A term was adopted.
    Term {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
    },
    /// The role changed.
    Role {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
        /// The new role.
        role: Role,
    },
    /// A vote was decided, but only in memory so far.
    Vote {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
        /// The candidate; the node itself if it is one.
        candidate: u64,
    },
    /// The log in memory grew by one entry.
    Append {
        /// The node.
        node: u64,
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// Hash of the log up to it.
        hash: u64,
    },
    /// The log in memory was cut.
    Truncate {
        /// The node.
        node: u64,
        /// The last index after the cut.
        last_index: u64,
    },
    /// The log in memory was replaced by one that ends in this entry: a snapshot covers all of it.
    Replace {
        /// The node.
        node: u64,
        /// The last index.
        index: u64,
        /// Hash of the new log.
        hash: u64,
    },
    /// A snapshot replaced a damaged entry before this one, or this one. It is observed for the
    /// snapshot's last entry and for each one after it. From then on, a log that started damaged is
    /// judged again.
    Repaired {
        /// The node.
        node: u64,
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// Hash of the log up to it.
        hash: u64,
    },
    /// The commit index rose.
    Commit {
        /// The node.
        node: u64,
        /// The node's present term.
        term: u64,
        /// The commit index.
        index: u64,
    },
    /// An entry was applied.
    Apply {
        /// The node.
        node: u64,
        /// The entry's index.
        index: u64,
        /// The digest of the whole state after it.
        digest: u64,
    },
    /// A session's command took effect. It was not answered from the cache.
    SessionApply {
        /// The node.
        node: u64,
        /// The index of the command's entry.
        index: u64,
        /// The session.
        session: u64,
        /// The sequence number of the command.
        sequence: u64,
    },
    /// The promised image grew by one entry.
    DurableAppend {
        /// The node.
        node: u64,
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// Hash of the log up to it.
        hash: u64,
    },
    /// The promised image was cut.
    DurableTruncate {
        /// The node.
        node: u64,
        /// The last index after the cut.
        last_index: u64,
    },
    /// The log in the promised image was replaced, as by [`Self::Replace`].
    DurableReplace {
        /// The node.
        node: u64,
        /// The last index.
        index: u64,
        /// Hash of the new log.
        hash: u64,
    },
    /// The promised image holds this term and vote.
    DurableVote {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
        /// The vote in it.
        vote: Option<u64>,
    },
    /// A granted vote, or the node's own candidacy, left the node.
    VoteSent {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
        /// The candidate.
        candidate: u64,
    },
    /// An acknowledgement left the node: its log durably equals the leader's up to an index.
    AckSent {
        /// The node.
        node: u64,
        /// The term.
        term: u64,
        /// The last acknowledged index.
        index: u64,
    },
}

impl Observation {
    /// Returns the node that it is about.
    #[must_use]
    #[inline]
    pub const fn node(&self) -> u64 {
        match *self {
            Self::Started { node, .. }
            | Self::StartedDamaged { node, .. }
            | Self::Stopped { node }
            | Self::Term { node, .. }
            | Self::Role { node, .. }
            | Self::Vote { node, .. }
            | Self::Append { node, .. }
            | Self::Truncate { node, .. }
            | Self::Replace { node, .. }
            | Self::Repaired { node, .. }
            | Self::Commit { node, .. }
            | Self::Apply { node, .. }
            | Self::SessionApply { node, .. }
            | Self::DurableAppend { node, .. }
            | Self::DurableTruncate { node, .. }
            | Self::DurableReplace { node, .. }
            | Self::DurableVote { node, .. }
            | Self::VoteSent { node, .. }
            | Self::AckSent { node, .. } => node,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        })
    }
}

/// Formats a vote for people.
struct Voted(Option<u64>);

impl fmt::Display for Voted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(candidate) => write!(f, "a vote for node {candidate}"),
            None => f.write_str("no vote"),
        }
    }
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Started { node, boot, term, vote, last_index, last_hash } => write!(
                f,
                "node {node} started boot {boot} in term {term} with {} and a log up to index \
                 {last_index} (hash {last_hash:016x})",
                Voted(vote)
            ),
            Self::StartedDamaged { node, boot, term, vote, last_index } => write!(
                f,
                "node {node} started boot {boot} in term {term} with {} and a damaged log up to \
                 index {last_index}",
                Voted(vote)
            ),
            Self::Stopped { node } => write!(f, "node {node} stopped"),
            Self::Term { node, term } => write!(f, "node {node} adopted term {term}"),
            Self::Role { node, term, role } => {
                write!(f, "node {node} became {role} in term {term}")
            }
            Self::Vote { node, term, candidate } => {
                write!(f, "node {node} voted for node {candidate} in term {term}")
            }
            Self::Append { node, index, term, hash } => {
                write!(f, "node {node} appended index {index} of term {term} (hash {hash:016x})")
            }
            Self::Truncate { node, last_index } => {
                write!(f, "node {node} truncated its log after index {last_index}")
            }
            Self::Replace { node, index, hash } => {
                write!(
                    f,
                    "node {node} replaced its log by a snapshot up to index {index} (hash \
                     {hash:016x})"
                )
            }
            Self::Repaired { node, index, term, hash } => {
                write!(
                    f,
                    "node {node} repaired its log up to index {index} of term {term} (hash \
                     {hash:016x})"
                )
            }
            Self::Commit { node, term, index } => {
                write!(f, "node {node} committed up to index {index} in term {term}")
            }
            Self::Apply { node, index, digest } => {
                write!(f, "node {node} applied index {index} (digest {digest:016x})")
            }
            Self::SessionApply { node, index, session, sequence } => {
                write!(
                    f,
                    "command {sequence} of session {session} took effect at index {index} on node \
                     {node}"
                )
            }
            Self::DurableAppend { node, index, term, hash } => {
                write!(
                    f,
                    "the disk of node {node} promised index {index} of term {term} (hash \
                     {hash:016x})"
                )
            }
            Self::DurableTruncate { node, last_index } => {
                write!(
                    f,
                    "the disk of node {node} promised the truncation after index {last_index}"
                )
            }
            Self::DurableReplace { node, index, hash } => {
                write!(
                    f,
                    "the disk of node {node} promised a snapshot up to index {index} (hash \
                     {hash:016x}) for its log"
                )
            }
            Self::DurableVote { node, term, vote } => {
                write!(f, "the disk of node {node} promised term {term} with {}", Voted(vote))
            }
            Self::VoteSent { node, term, candidate } => {
                write!(f, "a vote of node {node} for node {candidate} in term {term} left it")
            }
            Self::AckSent { node, term, index } => {
                write!(
                    f,
                    "an acknowledgement of node {node} up to index {index} in term {term} left it"
                )
            }
        }
    }
}
