//! Typed events that a node reports about itself, for observers, checkers, metrics and traces.
//!
//! Observations are never log text, and they change nothing in the node. The table at the end
//! describes each one beside its variant. Simulations evaluate them in one more place
//! (`squall_sim::run`, `judge`).
//! Read next: `core`, which makes most of them.

use std::fmt;

#[doc(inline)]
pub use crate::greeting::Objection;
use crate::hash_encoding::{HashEncode, Sink, tagged, tagged_pair, tagged_pair_with};
use crate::limit::Limit;
use crate::types::{BootNumber, Incarnation, LogId, LogIndex, NodeId, SessionId, Term};

/// The audience of an observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// People who follow single requests.
    Requests,
    /// Developers.
    Developers,
    /// Operators, with this text: the set of serving nodes changes.
    Operators(&'static str),
    /// Operators, as a warning with this text: the cluster is kept from serving.
    Warned(&'static str),
    /// Operators, as an alarm with this text: a person must look at it.
    Alarmed(&'static str),
}

/// Generates the observations, and one function for each column of the table.
macro_rules! observations {
    ($(
        $(#[$doc:meta])*
        $name:ident $({ $($(#[$field_doc:meta])* $field:ident: $type:ty,)* })?
        for $audience:expr => {
            says($f:ident): $says:expr,
            hashed($sink:ident): $hashed:expr,
        }
    )*) => {
        /// One thing that happened inside a node.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        // The tag is as wide as the words after it, for the reason given at `message::Body`.
        #[repr(u64)]
        #[non_exhaustive]
        pub enum Observation {
            $($(#[$doc])* $name $({ $($(#[$field_doc])* $field: $type,)* })?,)*
        }

        impl Observation {
            /// The audience of this observation.
            #[must_use]
            pub const fn audience(&self) -> Audience {
                match self { $(Self::$name $({ $($field: _,)* })? => $audience,)* }
            }
        }

        /// A readable form, to be printed after the node's name.
        #[expect(unused_variables, reason = "a column needs some of the fields")]
        impl fmt::Display for Observation {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match *self { $(Self::$name $({ $($field,)* })? => { let $f = f; $says })* }
            }
        }

        impl HashEncode for Observation {
            #[inline(always)] // It has a single call site.
            fn encode<S: Sink>(&self, sink: &mut S) {
                match *self { $(Self::$name $({ $($field,)* })? => { let $sink = sink; $hashed })* }
            }
        }
    };
}

observations! {
    /// The disk was read. The node starts from this state.
    Recovered {
        /// Durable term.
        term: Term,
        /// Durable vote in that term.
        vote: Option<NodeId>,
        /// Last entry.
        last: LogId,
        /// Prefix hash of the log up to it; 0 for an empty log.
        hash: u64,
        /// Bytes of an incomplete write that were cut off.
        torn_bytes: u64,
    } for Audience::Operators("the log was read") => {
        says(f): write!(
            f, "recovered term {term}, log up to {last}, {torn_bytes} torn bytes cut off"
        ),
        hashed(sink): {
            tagged(sink, 0, vote.map_or(0, |node| 1 + node.0));
            [term.0, last.term.0, last.index.0, hash, torn_bytes]
                .into_iter().for_each(|word| sink.u64(word));
        },
    }

    /// A higher term was adopted.
    TermAdopted {
        /// The new term.
        term: Term,
    } for Audience::Developers => {
        says(f): write!(f, "adopts term {term}"),
        hashed(sink): tagged(sink, 1, term.0),
    }

    /// The role changed.
    RoleChanged {
        /// The node's term.
        term: Term,
        /// The new role.
        role: RoleKind,
    } for Audience::Developers => {
        says(f): write!(f, "is {role} of term {term}"),
        hashed(sink): tagged_pair(sink, 2, term.0, role as u64),
    }

    /// A vote was decided. It leaves the node when it is durable.
    Voted {
        /// The term of the election.
        term: Term,
        /// The candidate that gets the vote; the node itself if it campaigns.
        candidate: NodeId,
    } for Audience::Developers => {
        says(f): write!(f, "votes for n{candidate} in term {term}"),
        hashed(sink): tagged_pair(sink, 3, term.0, candidate.0),
    }

    /// The log grew by one entry.
    Appended {
        /// The entry.
        id: LogId,
        /// Prefix hash of the log up to it.
        hash: u64,
    } for Audience::Requests => {
        says(f): write!(f, "appends {id} ({hash:016x})"),
        hashed(sink): tagged_pair_with(sink, 4, id.term.0, id.index.0, hash),
    }

    /// The log's tail was removed.
    Truncated {
        /// The new last index.
        last: LogIndex,
        /// The old one.
        from: LogIndex,
    } for Audience::Developers => {
        says(f): write!(f, "truncates its log from {from} to {last}"),
        hashed(sink): tagged_pair(sink, 5, last.0, from.0),
    }

    /// The commit index rose.
    Committed {
        /// The node's term.
        term: Term,
        /// The new commit index.
        index: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "commits up to {index}"),
        hashed(sink): tagged_pair(sink, 6, term.0, index.0),
    }

    /// An entry was applied.
    Applied {
        /// Its index.
        index: LogIndex,
        /// Digest of the applier's whole state after this entry.
        digest: u64,
        /// The session and sequence number of the command that took effect, if any.
        command: Option<(SessionId, u64)>,
    } for Audience::Requests => {
        says(f): {
            write!(f, "applies {index}")?;
            if let Some((session, sequence)) = command {
                write!(f, ", command {sequence} of session {session}")?;
            }
            write!(f, " (state {digest:016x})")
        },
        hashed(sink): if let Some((session, sequence)) = command {
            tagged_pair_with(sink, 8, index.0, session.0, digest);
            sink.u64(sequence);
        } else {
            tagged(sink, 7, index.0);
            sink.u64(digest);
        },
    }

    /// A session's command was a repetition, and was answered from the cache or refused.
    SessionDeduplicated {
        /// The index of the entry.
        index: LogIndex,
        /// The session.
        session: SessionId,
        /// The command's sequence number.
        sequence: u64,
    } for Audience::Developers => {
        says(f): write!(f, "session {session} command {sequence} is a repetition"),
        hashed(sink): {
            tagged_pair(sink, 9, index.0, session.0);
            sink.u64(sequence);
        },
    }

    /// A leadership was confirmed, so the reads that waited for it may be answered.
    ReadsServed {
        /// The round that confirmed it.
        round: u64,
        /// The index that must be applied before the last of these reads is answered.
        index: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "serves reads up to {index}, confirmed by round {round}"),
        hashed(sink): tagged_pair(sink, 10, round, index.0),
    }

    /// A peer's message was refused without effect.
    Refused {
        /// The reason.
        reason: Refusal,
    } for Audience::Developers => {
        says(f): write!(f, "refuses a message: {reason}"),
        hashed(sink): tagged(sink, 11, reason as u64),
    }

    /// A proposal or read was turned away because a limit was reached.
    Busy for Audience::Developers => {
        says(f): f.write_str("is busy"),
        hashed(sink): tagged(sink, 12, 0),
    }

    /// A limit is reached: it turns requests away, or holds entries back.
    LimitBound {
        /// The limit.
        limit: Limit,
    } for Audience::Developers => {
        says(f): write!(f, "is bound by {limit}"),
        hashed(sink): tagged(sink, 17, limit as u64),
    }

    /// A leader has heard from no quorum for an election timeout, and steps down.
    QuorumLost {
        /// The leader's term, in which it stays.
        term: Term,
    } for Audience::Warned(
        "steps down: it has heard from no quorum for the longest election timeout"
    ) => {
        says(f): write!(f, "has heard from no quorum and gives term {term} up"),
        hashed(sink): tagged(sink, 13, term.0),
    }

    /// A leader's own disk has pending writes and has completed none for too long. The leader steps
    /// down.
    LeaderDiskStalled {
        /// The leader's term, in which it stays.
        term: Term,
    } for Audience::Warned("steps down: its disk has finished nothing for `timing.disk_stall`") => {
        says(f): write!(f, "has a stalled disk and gives term {term} up"),
        hashed(sink): tagged(sink, 15, term.0),
    }

    /// An election timeout expired, but the node does not campaign because its own disk is stalled.
    CampaignWithheld {
        /// The node's term.
        term: Term,
    } for Audience::Warned(
        "does not campaign: its disk has finished nothing for `timing.disk_stall`"
    ) => {
        says(f): write!(f, "has a stalled disk and does not campaign in term {term}"),
        hashed(sink): tagged(sink, 16, term.0),
    }

    /// A command that this node had forwarded to the leader was applied, and its client is
    /// answered.
    ForwardSettled {
        /// The index of the entry.
        index: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "answers at {index} for what it has forwarded"),
        hashed(sink): tagged(sink, 18, index.0),
    }

    /// Proposals that arrived together were written and sent together.
    Batched {
        /// The index of the first entry.
        first: LogIndex,
        /// The index of the last entry.
        last: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "writes and sends {first} to {last} together"),
        hashed(sink): tagged_pair(sink, 19, first.0, last.0),
    }

    /// Entries were read back from the log's store. Some may be damaged.
    Fetched {
        /// The index of the first entry.
        first: LogIndex,
        /// The index of the last entry.
        last: LogIndex,
    } for Audience::Developers => {
        says(f): write!(f, "has read {first} to {last} back from its disk"),
        hashed(sink): tagged_pair(sink, 20, first.0, last.0),
    }

    /// A durable entry is lost: two reads did not return the bytes that were written.
    RotFound {
        /// The entry.
        id: LogId,
    } for Audience::Alarmed("an entry of the log is damaged on the disk") => {
        says(f): write!(f, "reads back that {id} has rotted"),
        hashed(sink): tagged_pair(sink, 21, id.term.0, id.index.0),
    }

    /// A damaged entry is whole again: another member had its payload, and it is durable.
    Mended {
        /// The entry.
        id: LogId,
    } for Audience::Developers => {
        says(f): write!(f, "has the payload of {id} again"),
        hashed(sink): tagged_pair(sink, 30, id.term.0, id.index.0),
    }

    /// The leader may answer a read without a round, because no other node can lead now.
    ReadByLease {
        /// The index that must be applied first.
        index: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "relies on its lease for a read at {index}"),
        hashed(sink): tagged(sink, 33, index.0),
    }

    /// The follower may answer reads itself, as its leader has confirmed.
    ReadAtFollower {
        /// The index that must be applied first.
        index: LogIndex,
    } for Audience::Requests => {
        says(f): write!(f, "answers reads itself, at {index}"),
        hashed(sink): tagged(sink, 39, index.0),
    }

    /// The leader has transferred leadership to this node, which campaigns.
    TookOver {
        /// The term that ends.
        term: Term,
    } for Audience::Developers => {
        says(f): write!(f, "takes over from its leader of term {term}"),
        hashed(sink): tagged(sink, 32, term.0),
    }

    /// The node appended another configuration, and acts by it.
    MembersChanged {
        /// The index of its entry.
        index: LogIndex,
        /// True if it has two sets of voters.
        is_joint: bool,
    } for Audience::Operators("has other members from now on") => {
        says(f): write!(
            f,
            "has {} members from entry {index} on",
            if is_joint { "old and new" } else { "other" }
        ),
        hashed(sink): tagged_pair(sink, 31, index.0, u64::from(is_joint)),
    }

    /// A snapshot is whole and durable.
    SnapshotTaken {
        /// The last entry that it covers.
        last: LogId,
    } for Audience::Operators("has taken a snapshot") => {
        says(f): write!(f, "has a snapshot up to {last}"),
        hashed(sink): tagged_pair(sink, 22, last.term.0, last.index.0),
    }

    /// A snapshot could not be written, sent or read. The node continues without it.
    SnapshotDropped {
        /// The last entry that it covers.
        last: LogId,
    } for Audience::Warned("drops a snapshot: its disk or its state machine refused it") => {
        says(f): write!(f, "drops the snapshot up to {last}"),
        hashed(sink): tagged_pair(sink, 23, last.term.0, last.index.0),
    }

    /// The node has no whole snapshot of the entries that its log has lost, and waits for one from
    /// a leader.
    StateLost {
        /// The last entry of the lost snapshot.
        last: LogId,
    } for Audience::Warned("starts without a state, because its snapshot or its database is \
                            damaged; the leader must send another one") => {
        says(f): write!(f, "lacks the state up to {last}"),
        hashed(sink): tagged_pair(sink, 40, last.term.0, last.index.0),
    }

    /// The log's head was removed. A snapshot covers it.
    Purged {
        /// The last removed entry.
        through: LogIndex,
    } for Audience::Developers => {
        says(f): write!(f, "purges its log up to {through}"),
        hashed(sink): tagged(sink, 24, through.0),
    }

    /// The whole log was replaced by a leader's snapshot, because it lacked the snapshot's last
    /// entry.
    LogReplaced {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// Prefix hash of the log up to it.
        hash: u64,
    } for Audience::Developers => {
        says(f): write!(f, "replaces its log by a snapshot up to {last} ({hash:016x})"),
        hashed(sink): tagged_pair_with(sink, 25, last.term.0, last.index.0, hash),
    }

    /// An entry can be relied on again, because no entry before it is damaged any more: a snapshot
    /// has replaced them, or other members had their payloads. It is reported for the snapshot's
    /// last entry or the first repaired one, and for each one after it. If a truncation removes the
    /// last damage, it is reported for the new end of the log.
    Repaired {
        /// The entry.
        id: LogId,
        /// Prefix hash of the log up to it.
        hash: u64,
    } for Audience::Developers => {
        says(f): write!(f, "repairs its log up to {id} ({hash:016x})"),
        hashed(sink): tagged_pair_with(sink, 27, id.term.0, id.index.0, hash),
    }

    /// The state machine was restored from a snapshot.
    Restored {
        /// The last entry that the snapshot covers.
        index: LogIndex,
        /// Digest of the applier's whole state.
        digest: u64,
    } for Audience::Operators("has restored its state from a snapshot") => {
        says(f): write!(f, "restores the state up to {index} ({digest:016x})"),
        hashed(sink): { tagged(sink, 26, index.0); sink.u64(digest) },
    }

    /// Sessions were closed, because no client has used them for long.
    SessionsExpired {
        /// The entry that closed them.
        index: LogIndex,
        /// Their number.
        count: u64,
    } for Audience::Developers => {
        says(f): write!(f, "closes {count} unused sessions at {index}"),
        hashed(sink): tagged_pair(sink, 28, index.0, count),
    }

    /// An operator made the node campaign.
    CampaignOrdered {
        /// The node's term before the election.
        term: Term,
    } for Audience::Developers => {
        says(f): write!(f, "is told to campaign in term {term}"),
        hashed(sink): tagged(sink, 14, term.0),
    }

    /// A follower lacks entries that it has acknowledged to this leader. The leader sends them
    /// again.
    FollowerLostEntries {
        /// The follower.
        follower: NodeId,
        /// The highest index that it had acknowledged.
        acknowledged: LogIndex,
    } for Audience::Warned("a follower has lost entries that it had acknowledged, and gets them \
                            again; check its disk") => {
        says(f): write!(f, "finds that node {follower} has lost entries that it had acknowledged \
                            up to {acknowledged}"),
        hashed(sink): tagged_pair(sink, 60, follower.0, acknowledged.0),
    }

    /// The node has checked a peer's identity. From now on it accepts the messages of that start of
    /// the peer, or none.
    Admitted {
        /// The other node.
        member: NodeId,
        /// The `boot` in the envelopes of that start.
        start: Option<BootNumber>,
    } for Audience::Developers => {
        says(f): write!(
            f, "{} n{member}", if start.is_some() { "hears" } else { "no longer hears" }
        ),
        hashed(sink): tagged_pair(sink, 50, member.0, start.map_or(0, |start| start.0.into())),
    }

    /// Another node is not the member that it claims to be. Its messages count for nothing.
    MemberRefused {
        /// The member that it claims to be.
        member: NodeId,
        /// The reason.
        objection: Objection,
    } for Audience::Alarmed(
        "a node is refused, because its folder is not the member's newest one; keep all folders, \
         and see the remedy in that node's log"
    ) => {
        says(f): write!(f, "refuses the node that claims to be n{member}, because {objection}"),
        hashed(sink): tagged_pair(sink, 51, member.0, objection as u64),
    }

    /// Another member has refused this node's folder. The node halts.
    FolderRefused {
        /// The reason.
        objection: Objection,
    } for Audience::Developers => {
        says(f): write!(f, "is refused, because {objection}"),
        hashed(sink): tagged(sink, 52, objection as u64),
    }

    /// The log lacks entries that this node had acknowledged. It gets them again, and elects nobody
    /// who lacks them.
    EntriesLost {
        /// The last entry that is left.
        last: LogIndex,
        /// The last entry that it is known to have had.
        had: LogIndex,
    } for Audience::Warned(
        "this member's disk has lost acknowledged entries; it gets them again from the leader"
    ) => {
        says(f): write!(f, "had entries up to {had}, and has lost those after {last}"),
        hashed(sink): tagged_pair(sink, 53, last.0, had.0),
    }

    /// The settings name other first members than those with which the folder began. The node keeps
    /// those of the folder.
    FirstMembersKept for Audience::Warned(
        "`Config::membership` differs from the first members of this folder, and is ignored; \
         change members with `squallctl`"
    ) => {
        says(f): f.write_str("keeps the first members of its folder"),
        hashed(sink): tagged(sink, 54, 0),
    }

    /// This node has no entries, and has met a running cluster of its id with other first members
    /// than its settings name.
    FoundingTakenOver {
        /// The member that it has met.
        from: NodeId,
    } for Audience::Warned(
        "a cluster with this id runs already, so `Config::membership` bootstraps none; a new \
         member is added with `squallctl add`"
    ) => {
        says(f): write!(f, "takes the first members of n{from}"),
        hashed(sink): tagged(sink, 55, from.0),
    }

    /// This node has no entries, and another one has other members than its settings name.
    OtherFirstMembers {
        /// The other node.
        member: NodeId,
    } for Audience::Warned(
        "another node has other members than `Config::membership`; all founders need the same \
         list, and a later member is added with `squallctl add`"
    ) => {
        says(f): write!(f, "bootstraps no cluster with n{member}"),
        hashed(sink): tagged(sink, 56, member.0),
    }

    /// A member runs in an incarnation that this leader's log does not have.
    RenewalMissing {
        /// The member.
        member: NodeId,
        /// The incarnation of its settings.
        incarnation: Incarnation,
    } for Audience::Warned(
        "a member runs in an incarnation that the log lacks; the leader repeats a lost renewal, \
         but cannot correct a wrong number"
    ) => {
        says(f): write!(f, "finds n{member} in incarnation {incarnation}"),
        hashed(sink): tagged_pair(sink, 57, member.0, incarnation.0.into()),
    }

    /// The state machine of another member had another digest than this one after the same entry.
    ReplicasDiffer {
        /// The other member.
        member: NodeId,
        /// The entry.
        index: LogIndex,
    } for Audience::Alarmed(
        "replicas differ after the same commands; the state machine must use no clock, randomness \
         or unordered map"
    ) => {
        says(f): write!(f, "has another digest than n{member} at index {index}"),
        hashed(sink): tagged_pair(sink, 58, member.0, index.0),
    }

    /// A state machine with [light snapshots](crate::applier::StateMachine::has_light_snapshots)
    /// has made its state durable.
    StatePersisted {
        /// The last entry that the state covers.
        last: LogId,
    } for Audience::Operators("has persisted its state") => {
        says(f): write!(f, "has persisted its state up to {last}"),
        hashed(sink): tagged_pair(sink, 61, last.term.0, last.index.0),
    }
}

/// A role without its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoleKind {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks whether it could win an election, without raising its term.
    PreCandidate,
    /// Campaigns.
    Candidate,
    /// Leads.
    Leader,
}

/// The reason why a message was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// The message belongs to another cluster.
    WrongCluster,
    /// The message is addressed to another node, or to another incarnation of this one.
    WrongReceiver,
    /// The sender is an earlier incarnation of a member, or not the node that the transport
    /// reports.
    UnknownSender,
    /// The message has an earlier term.
    StaleTerm,
    /// An answer to a replication session that is over.
    StaleSession,
    /// An answer to something that was never asked.
    Unasked,
    /// The content is impossible, for example entries that are not consecutive.
    Malformed,
    /// The message contradicts committed entries.
    ContradictsCommitted,
    /// A number so high that no run could reach it.
    Absurd,
    /// A candidate's request while the present leader is alive. The request's term is ignored too.
    LeaderIsAlive,
    /// A request for a vote shortly after the node's start. The node may have heard a leader just
    /// before, so it ignores the request's term too.
    JustStarted,
    /// A forwarded command for a node that does not lead. It is dropped.
    NotLeader,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::WrongCluster => "wrong cluster",
            Self::WrongReceiver => "wrong receiver",
            Self::UnknownSender => "unknown sender",
            Self::StaleTerm => "stale term",
            Self::StaleSession => "stale session",
            Self::Unasked => "unasked",
            Self::Malformed => "malformed",
            Self::ContradictsCommitted => "contradicts committed",
            Self::Absurd => "absurd",
            Self::NotLeader => "not the leader",
            Self::LeaderIsAlive => "leader is alive",
            Self::JustStarted => "just started",
        })
    }
}

impl fmt::Display for RoleKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        })
    }
}
