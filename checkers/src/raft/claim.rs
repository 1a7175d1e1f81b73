//! The neutral vocabulary for messages: the claims of a node, in plain integers.
//!
//! An observer need not report them. Claims change nothing in the checker, so a stream without them
//! is judged as before.
//! Not here: the events inside of a node ([`super::Observation`]). Read next: `honesty`, which
//! judges them.

use std::fmt;

/// A claim that a node makes when it sends a message, refuses one, or answers a client.
///
/// Report it when it leaves the node, after everything that the node did before. New kinds may be
/// added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Claim {
    /// A leader sends entries, or asks where the logs agree.
    Append {
        /// The leader.
        node: u64,
        /// The receiver.
        to: u64,
        /// The leader's term.
        term: u64,
        /// The leader's commit index.
        commit: u64,
    },
    /// A leader shows that it is alive, and lets the receiver commit.
    Heartbeat {
        /// The leader.
        node: u64,
        /// The receiver.
        to: u64,
        /// The leader's term.
        term: u64,
        /// The index up to which the receiver may commit. Its entry there must be that of the
        /// leader.
        commit: u64,
    },
    /// A node asks whether it would get a vote. It has not campaigned yet.
    PreVoteRequest {
        /// The node.
        node: u64,
        /// The receiver.
        to: u64,
        /// The term of the node's last entry.
        last_term: u64,
        /// The index of this entry.
        last_index: u64,
    },
    /// A candidate asks for a vote.
    VoteRequest {
        /// The candidate.
        node: u64,
        /// The receiver.
        to: u64,
        /// The term of the election.
        term: u64,
        /// The term of the candidate's last entry when it became a candidate.
        last_term: u64,
        /// The index of this entry.
        last_index: u64,
    },
    /// A node votes for the receiver.
    VoteGranted {
        /// The voter.
        node: u64,
        /// The candidate.
        to: u64,
        /// The term of the election.
        term: u64,
    },
    /// A node's log equals that of the leader up to an index.
    LogsMatch {
        /// The node.
        node: u64,
        /// The leader.
        to: u64,
        /// The leader's term.
        term: u64,
        /// The index.
        index: u64,
    },
    /// A node's log does not have the leader's entry at an index.
    LogsDiffer {
        /// The node.
        node: u64,
        /// The leader.
        to: u64,
        /// The leader's term.
        term: u64,
        /// The index.
        index: u64,
        /// The term of an entry of the node that the leader may have too.
        hint_term: u64,
        /// The index of this entry; 0 if there is none.
        hint_index: u64,
    },
    /// A node has handled a message and not refused it. Report it after everything that the message
    /// led to.
    Handled {
        /// The receiver.
        node: u64,
        /// The sender.
        from: u64,
        /// The term of the message.
        term: u64,
        /// The kind of message, for people to read.
        what: &'static str,
    },
    /// A node refuses a message. Messages that are only late are not reported.
    Refused {
        /// The receiver, which refuses it.
        node: u64,
        /// The sender.
        from: u64,
        /// The term of the message.
        term: u64,
        /// The kind of message, for people to read.
        what: &'static str,
        /// The reason.
        why: Refusal,
    },
    /// A node answers a client.
    Answered {
        /// The node.
        node: u64,
        /// The last entry that the answer reflects.
        applied: u64,
        /// The last entry that the answer must reflect. For a linearizable read it is the last one
        /// that any node had committed when this node took the read
        /// ([`last_committed`](super::RaftChecker::last_committed)). 0 if there is none.
        due: u64,
    },
}

/// The reason why a node refuses a message that is not just late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// No member may send it, whatever the state of its receiver.
    Impossible,
    /// It contradicts entries that the receiver has committed.
    ContradictsCommitted,
    /// Only the leader of its term can have a use for it, and the receiver says that it is not this
    /// leader or never asked.
    ForTheLeader,
}

impl Claim {
    /// Returns the node that makes the claim.
    #[must_use]
    #[inline]
    pub const fn node(&self) -> u64 {
        match *self {
            Self::Append { node, .. }
            | Self::Heartbeat { node, .. }
            | Self::PreVoteRequest { node, .. }
            | Self::VoteRequest { node, .. }
            | Self::VoteGranted { node, .. }
            | Self::LogsMatch { node, .. }
            | Self::LogsDiffer { node, .. }
            | Self::Handled { node, .. }
            | Self::Refused { node, .. }
            | Self::Answered { node, .. } => node,
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Impossible => "no member may send it",
            Self::ContradictsCommitted => "it contradicts committed entries",
            Self::ForTheLeader => "it is for the leader of its term",
        })
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Append { node, to, term, commit } => {
                write!(
                    f,
                    "node {node} sent an append of term {term} to node {to}, with commit index \
                     {commit}"
                )
            }
            Self::Heartbeat { node, to, term, commit } => {
                write!(
                    f,
                    "node {node} sent a heartbeat of term {term} to node {to}, with commit index \
                     {commit}"
                )
            }
            Self::PreVoteRequest { node, to, last_term, last_index } => {
                write!(
                    f,
                    "node {node} asked node {to} for a pre-vote, with a log up to index \
                     {last_index} of term {last_term}"
                )
            }
            Self::VoteRequest { node, to, term, last_term, last_index } => write!(
                f,
                "node {node} asked node {to} for its vote in term {term}, with a log up to index \
                 {last_index} of term {last_term}"
            ),
            Self::VoteGranted { node, to, term } => {
                write!(f, "node {node} told node {to} that it has its vote in term {term}")
            }
            Self::LogsMatch { node, to, term, index } => {
                write!(
                    f,
                    "node {node} told node {to} in term {term} that their logs are equal up to \
                     index {index}"
                )
            }
            Self::LogsDiffer { node, to, term, index, hint_term, hint_index } => write!(
                f,
                "node {node} told node {to} in term {term} that their logs differ at index \
                 {index}, with the hint index {hint_index} of term {hint_term}"
            ),
            Self::Handled { node, from, term, what } => {
                write!(f, "node {node} handled `{what}` of term {term} from node {from}")
            }
            Self::Refused { node, from, term, what, why } => {
                write!(f, "node {node} refused `{what}` of term {term} from node {from}: {why}")
            }
            Self::Answered { node, applied, due: 0 } => {
                write!(f, "node {node} answered a client from its state after index {applied}")
            }
            Self::Answered { node, applied, due } => {
                write!(
                    f,
                    "node {node} answered a read from its state after index {applied}, where index \
                     {due} was due"
                )
            }
        }
    }
}
