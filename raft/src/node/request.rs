//! The requests of clients to a node, and its answers.
//!
//! An answer says one of three things: the request took effect, it had no effect and never will, or
//! the outcome is unknown ([`Reply::Unknown`]). These are never mixed up, because clients act on
//! the difference.

use bytes::Bytes;
use thiserror::Error;

use crate::applier::Outcome;
use crate::core::RequestError;
#[doc(inline)]
pub use crate::core::handover::HandoverError;
use crate::hash_encoding::{HashEncode, Sink};
use crate::membership::{Change, ChangeError, Configuration};
use crate::status::Status;
use crate::types::{LogId, LogIndex, NodeId, SessionId};

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Request {
    /// Open a session.
    Register,
    /// Apply a command exactly once, however often it is sent.
    Command {
        /// The session that was registered.
        session: SessionId,
        /// The command's sequence number. Repetitions carry the same one.
        sequence: u64,
        /// The lowest number whose answer is still awaited.
        first_outstanding: u64,
        /// The command for the state machine.
        command: Bytes,
    },
    /// Read the state, linearizably.
    Query {
        /// The query for the state machine.
        query: Bytes,
    },
    /// As [`Self::Query`], but the leader may answer without asking the others, if it has heard
    /// them a moment ago. That is faster, and linearizable as long as no clock drifts by more than
    /// [`Config::clock_drift_ppm`](crate::config::Config::clock_drift_ppm).
    LeaseQuery {
        /// The query for the state machine.
        query: Bytes,
    },
    /// As [`Self::Query`], at any member. A follower asks its leader up to which entry it must have
    /// applied the log, and answers itself. So readers can be spread over all members.
    FollowerQuery {
        /// The query for the state machine.
        query: Bytes,
    },
    /// Read the state of this node as it is now. It may be old. The answer says up to which entry
    /// it was applied.
    LocalQuery {
        /// The query for the state machine.
        query: Bytes,
    },
    /// An operator's request to campaign now instead of at the next election timeout, with a
    /// pre-vote if that is on. It never disturbs a working leader, so it cannot transfer a
    /// leadership.
    Campaign,
    /// An operator's request to take a snapshot of everything that this node has applied, and to
    /// purge its log.
    Snapshot,
    /// An operator's request to transfer leadership, for example before a machine is stopped. The
    /// successor catches up first. Then clients get [`Refused::Busy`], at most for the longest
    /// election timeout.
    #[doc(alias = "TransferLeadership")]
    HandOver {
        /// The member that shall lead; the first one that has caught up if there is none.
        to: Option<NodeId>,
        /// The longest time for the attempt. Then the leader continues.
        within_ns: u64,
    },
    /// An operator's request to change the members. Only the leader can do it.
    Change(Change),
    /// Return the members as this node's log names them now, committed or not.
    Members,
    /// Return this node's status. A server answers even if its node has halted.
    Status,
    /// An operator's request for the next bytes of a snapshot's file, for a backup. Only a server
    /// answers it.
    ReadSnapshot {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The offset in its file.
        offset: u64,
    },
    /// Return the last entry that this node has applied, as a [`Reply::Answered`] without output. A
    /// server first waits a quarter of a second at most for an entry.
    WaitApplied {
        /// The index of that entry.
        index: LogIndex,
    },
}

/// A node's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reply {
    /// The session is open.
    Registered {
        /// Its id.
        session: SessionId,
    },
    /// The command took effect, now or when it was sent before.
    Applied {
        /// The index of the entry that this answer comes from.
        index: LogIndex,
        /// The state machine's answer.
        output: Bytes,
    },
    /// The answer to a query.
    Answered {
        /// The last applied index of the state that was read.
        applied: LogIndex,
        /// The state machine's answer.
        output: Bytes,
    },
    /// It had no effect and never will have.
    Refused(Refused),
    /// It may have taken effect, or may still do so, for example because leadership was lost.
    /// Repeat it with the same number to find out.
    Unknown,
    /// The session no longer exists. It is unknown if the command took effect before.
    SessionExpired,
    /// The client had said that it needs this answer no more, or the cache had no room for it. The
    /// command is not applied again.
    Forgotten,
    /// The node campaigns. The result of the election is open.
    Campaigning,
    /// The snapshot is whole and durable.
    SnapshotTaken {
        /// The last entry that it covers.
        index: LogIndex,
    },
    /// The newest snapshot already covers everything that the node has applied.
    NothingNew {
        /// The last entry that it covers.
        index: LogIndex,
    },
    /// The node no longer leads. This member campaigns, and the others know that it may.
    HandedOver {
        /// The member.
        to: NodeId,
    },
    /// The node still leads.
    NotHandedOver(HandoverError),
    /// The cluster has the members that the change asked for.
    Changed {
        /// The index of their entry.
        index: LogIndex,
    },
    /// The membership change was refused.
    NotChanged(ChangeError),
    /// The members by this node's log.
    Members {
        /// The index of their entry; 0 if the cluster started with them.
        since: LogIndex,
        /// The members.
        members: Configuration,
    },
    /// The node's status.
    Status(Box<Status>),
    /// Bytes of a snapshot's file; none after its end.
    SnapshotBytes(Bytes),
}

/// The reason why a request was refused. A refused request has no effect and never will have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Refused {
    /// This node does not lead. Another one may.
    #[
        error(
            "the member does not lead{}",
            leader.map(|leader| format!(", and follows node {leader}")).unwrap_or_default()
        )
    ]
    NotLeader {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// A limit is reached.
    #[error("the member is busy")]
    Busy,
    /// The command exceeds the limit, or the answer to a query is longer than a message.
    #[error("the request or its answer is too large")]
    TooLarge,
    /// The node is still reading its disk, or has stopped.
    #[error("the member is starting, or has stopped")]
    NotReady,
    /// The node leads, hears a leader, started a moment ago, has no vote, has a stalled disk or a
    /// damaged log, or is still writing its vote for itself.
    #[error("the member may not campaign now: it leads, hears a leader, or cannot be elected")]
    MayNotCampaign,
    /// The snapshot could not be written, or the state machine has none. The node continues without
    /// it.
    #[error(
        "the snapshot cannot be written or read, it waits for an upgrade, or the state machine has \
         none"
    )]
    NoSnapshot,
    /// The role of the sender does not allow this request. It needs an operator or a member.
    #[error("the role in the certificate does not allow it; it needs an operator or a member")]
    NotAllowed,
    /// A member could not read the command: it is one of another state machine, or newer than that
    /// member.
    #[error(
        "not every member can read it: it is one of another state machine, or of a newer version; \
         `squallctl status` shows the versions; upgrade the older members, and run `squallctl \
         remove` for one that is lost for ever"
    )]
    Unreadable,
    /// The state machine has no room for the command. Clients of older releases get [`Self::Busy`].
    #[error("the disks of the members have no room for it; `squallctl status` names them")]
    NoRoom,
}

impl From<RequestError> for Refused {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::NotLeader { leader } => Self::NotLeader { leader },
            RequestError::Busy => Self::Busy,
            RequestError::TooLarge => Self::TooLarge,
            RequestError::MayNotCampaign => Self::MayNotCampaign,
        }
    }
}

impl Reply {
    /// The answer to the client that proposed an entry.
    #[must_use]
    #[doc(hidden)]
    pub fn from_outcome(index: LogIndex, outcome: Outcome) -> Self {
        match outcome {
            Outcome::Registered { session } => Self::Registered { session },
            Outcome::Applied { output, .. } | Outcome::Repeated { output: Some(output), .. } => {
                Self::Applied { index, output }
            }
            Outcome::Repeated { output: None, .. } => Self::Forgotten,
            // Of all internal entries, only membership changes have a client that waits.
            Outcome::Internal => Self::Changed { index },
            Outcome::SessionExpired { .. } => Self::SessionExpired,
        }
    }
}

impl HashEncode for Request {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Register => sink.u64(0),
            Self::Command { session, sequence, first_outstanding, command } => {
                sink.u64(1);
                sink.u64(session.0);
                sink.u64(*sequence);
                sink.u64(*first_outstanding);
                sink.bytes(command);
            }
            Self::Query { query } => {
                sink.u64(2);
                sink.bytes(query);
            }
            Self::LeaseQuery { query } => {
                sink.u64(7);
                sink.bytes(query);
            }
            Self::LocalQuery { query } => {
                sink.u64(8);
                sink.bytes(query);
            }
            Self::FollowerQuery { query } => {
                sink.u64(9);
                sink.bytes(query);
            }
            Self::Members => sink.u64(10),
            Self::Status => sink.u64(11),
            Self::ReadSnapshot { last, offset } => {
                sink.pair(12, *offset);
                sink.pair(last.term.0, last.index.0);
            }
            Self::WaitApplied { index } => sink.pair(13, index.0),
            Self::Campaign => sink.u64(3),
            Self::Snapshot => sink.u64(4),
            Self::HandOver { to, within_ns } => {
                sink.u64(6);
                sink.u64(to.map_or(0, |node| node.0.wrapping_add(1)));
                sink.u64(*within_ns);
            }
            Self::Change(change) => {
                sink.u64(5);
                for nodes in [&change.voters, &change.learners, &change.gone] {
                    sink.u64(nodes.len() as u64);
                    nodes.iter().for_each(|node| sink.u64(node.0));
                }
                change.renewed.iter().for_each(|node| sink.u64(node.0));
                change.witnesses.iter().for_each(|node| sink.pair(node.0, 1));
                for (node, address) in &change.addresses {
                    sink.u64(node.0);
                    sink.bytes(address.as_bytes());
                }
                sink.u64(u64::from(change.only_if.is_some()));
            }
        }
    }
}

impl HashEncode for Reply {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Registered { session } => {
                sink.u64(0);
                sink.u64(session.0);
            }
            Self::Applied { index, output } => {
                sink.u64(1);
                sink.u64(index.0);
                sink.bytes(output);
            }
            Self::Answered { applied, output } => {
                sink.u64(2);
                sink.u64(applied.0);
                sink.bytes(output);
            }
            Self::Refused(Refused::NotLeader { leader }) => {
                sink.u64(3);
                sink.u64(leader.map_or(0, |node| node.0.wrapping_add(1)));
            }
            Self::Refused(Refused::Busy) => sink.u64(4),
            Self::Refused(Refused::TooLarge) => sink.u64(5),
            Self::Refused(Refused::NotReady) => sink.u64(6),
            Self::Refused(Refused::Unreadable) => sink.u64(21),
            Self::Refused(Refused::NoRoom) => sink.u64(24),
            Self::Status(status) => {
                sink.u64(22);
                sink.bytes(status.to_string().as_bytes());
            }
            Self::SnapshotBytes(bytes) => {
                sink.u64(23);
                sink.bytes(bytes);
            }
            Self::Unknown => sink.u64(7),
            Self::SessionExpired => sink.u64(8),
            Self::Forgotten => sink.u64(9),
            Self::Campaigning => sink.u64(10),
            Self::Refused(Refused::MayNotCampaign) => sink.u64(11),
            Self::SnapshotTaken { index } => {
                sink.u64(12);
                sink.u64(index.0);
            }
            Self::NothingNew { index } => {
                sink.u64(13);
                sink.u64(index.0);
            }
            Self::Refused(Refused::NoSnapshot) => sink.u64(14),
            Self::Refused(Refused::NotAllowed) => sink.u64(20),
            Self::Changed { index } => {
                sink.u64(15);
                sink.u64(index.0);
            }
            Self::HandedOver { to } => {
                sink.u64(17);
                sink.u64(to.0);
            }
            Self::NotHandedOver(why) => {
                sink.u64(18);
                sink.bytes(why.to_string().as_bytes());
            }
            Self::Members { since, members } => {
                sink.pair(19, since.0);
                members.encode(sink);
            }
            Self::NotChanged(why) => {
                sink.u64(16);
                sink.bytes(why.to_string().as_bytes());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Debug;

    use super::*;

    /// Checks the values that `make` builds from all combinations of four small numbers.
    fn assert_distinct<T: HashEncode + PartialEq + Debug>(
        make: impl Fn([u64; 4], Bytes) -> Vec<T>,
    ) {
        let mut seen = BTreeMap::new();
        for bits in 0..16_u64 {
            let numbers = [0, 1, 2, 3].map(|bit| 1 + (bits >> bit & 1));
            for value in make(numbers, numbers[3].to_string().into()) {
                let mut encoded = Vec::new();
                value.encode(&mut encoded);
                assert_eq!(seen.get(&encoded).unwrap_or(&value), &value);
                seen.insert(encoded, value);
            }
        }
    }

    #[test]
    fn different_requests_have_different_encodings() {
        assert_distinct(|[a, b, c, _], bytes| {
            vec![
                Request::Register,
                Request::Members,
                Request::Campaign,
                Request::Snapshot,
                Request::Command {
                    session: SessionId(a),
                    sequence: b,
                    first_outstanding: c,
                    command: bytes.clone(),
                },
                Request::Query { query: bytes.clone() },
                Request::LeaseQuery { query: bytes.clone() },
                Request::LocalQuery { query: bytes.clone() },
                Request::FollowerQuery { query: bytes },
                Request::HandOver { to: (a > 1).then_some(NodeId(b - 1)), within_ns: c },
                Request::Change(
                    Change::default().learner(NodeId(a)).at(NodeId(b), format!("host:{c}")),
                ),
                Request::Change(Change::default().learner(NodeId(a)).renewed(NodeId(b))),
                Request::Change(Change::default().without(NodeId(a)).witness(NodeId(b))),
                Request::Change(Change::default().learner(NodeId(a))),
                Request::Change(Change::default().without(NodeId(a))),
            ]
        });
    }

    #[test]
    fn different_replies_have_different_encodings() {
        assert_distinct(|[a, b, ..], output| {
            let (index, node) = (LogIndex(a), NodeId(b - 1));
            let plain = [
                Refused::Busy,
                Refused::TooLarge,
                Refused::NotReady,
                Refused::MayNotCampaign,
                Refused::NoSnapshot,
            ];
            let replies = [
                Reply::Unknown,
                Reply::SessionExpired,
                Reply::Forgotten,
                Reply::Campaigning,
                Reply::Refused(Refused::NotAllowed),
                Reply::Registered { session: SessionId(a) },
                Reply::Applied { index, output: output.clone() },
                Reply::Answered { applied: index, output },
                Reply::Refused(Refused::NotLeader { leader: (a > 1).then_some(node) }),
                Reply::SnapshotTaken { index },
                Reply::NothingNew { index },
                Reply::Changed { index },
                Reply::HandedOver { to: node },
                Reply::NotHandedOver(HandoverError::TooLate(node)),
                Reply::NotChanged(ChangeError::OlderRelease(node)),
                Reply::Members {
                    since: index,
                    members: Configuration::of_voters([node]).expect("one voter"),
                },
            ];
            replies.into_iter().chain(plain.map(Reply::Refused)).collect()
        });
    }
}
