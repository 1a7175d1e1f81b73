//! The messages between members of a cluster: an envelope of one fixed shape, and a body.
//!
//! The table at the end describes each kind of message beside its variant. A new kind needs three
//! more changes: its tag and its row in the network format ([`crate::server`], `wire/message.rs`),
//! and its arm in `Core::on_message`.
//! Not here: the handling of messages (`core`); the bytes on a socket.

use std::{fmt, mem};

use bytes::Bytes;

use crate::entry::Entries;
#[doc(inline)]
pub use crate::greeting::Greeting;
use crate::hash_encoding::{HashEncode, Sink, tagged, tagged_pair, tagged_pairs};
use crate::process::{Label, Lane, MessageLabel};
use crate::types::{BootNumber, ClusterId, LogId, LogIndex, Peer, Term};

/// One message between two members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender, the receiver and the context.
    pub envelope: Envelope,
    /// The content.
    pub body: Body,
}

/// The fields that every message has. They are enough to recognise a stale message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Envelope {
    /// The sender's cluster. Messages of other clusters are refused.
    pub cluster: ClusterId,
    /// The sender with its present incarnation.
    pub from: Peer,
    /// The receiver with the incarnation that the sender knows.
    pub to: Peer,
    /// The sender's term.
    pub term: Term,
    /// Tells the sender's boots apart. A [`Node`](crate::node::Node) draws a number for it, because
    /// a copy of its folder would count the same boots.
    pub boot: BootNumber,
    /// The leader's replication session with this follower; echoed in answers. A leader opens a new
    /// session when it restarts replication. Rejections and gaps that are reported in older
    /// sessions are then ignored.
    pub session: u32,
    /// The leader's latest heartbeat round; echoed in answers. An answer confirms the leadership
    /// for every read that waited for this round or an earlier one.
    pub round: u64,
}

/// A part of a snapshot's file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPart {
    /// The last entry that the snapshot covers.
    pub last: LogId,
    /// Length of the whole file.
    pub file_bytes: u64,
    /// The part's position in the file.
    pub offset: u64,
    /// The part. Empty only if the follower has the whole file.
    pub bytes: Bytes,
}

impl SnapshotPart {
    /// The offset of the next part.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.offset.saturating_add(self.bytes.len() as u64)
    }
}

/// The log data in a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Carried<'a> {
    Nothing,
    Entries(&'a Entries),
    Command(&'a Bytes),
}

impl Carried<'_> {
    /// Payload bytes.
    pub(crate) fn bytes(self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::Entries(entries) => entries.iter().map(|entry| entry.payload.len_bytes()).sum(),
            Self::Command(command) => command.len() as u64,
        }
    }
}

/// An assumption of a message about its receiver. The receiver can check it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Claim<'a> {
    /// No assumption.
    Nothing,
    /// The receiver may vote for the sender, which campaigns or wants to.
    MayVote,
    /// The receiver has asked for this vote, or for this pre-vote.
    AskedForVote { is_pre_vote: bool },
    /// The receiver's committed entries do not contradict these entries or the one before them.
    Holds { prev: LogId, entries: &'a Entries },
    /// The receiver leads, and has sent entries up to this index.
    Sent(LogIndex),
    /// The receiver leads.
    Leads,
}

/// A promise in a message. It must be durable on the sender's disk before the message leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// No promise.
    Nothing,
    /// A vote for the receiver.
    Vote,
    /// The sender's vote for itself.
    OwnVote,
    /// The sender's log up to this index, which equals the receiver's.
    Log(LogIndex),
}

/// Generates the body, and one function for each column of the table.
macro_rules! messages {
    ($(
        $(#[$doc:meta])*
        $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }
        = $kind:literal since term $first:literal {
            carries: $carried:expr,
            about: $about:expr,
            names: $names:expr,
            fits($term:ident): $fits:expr,
            claims($sender:ident): $claim:expr,
            promises: $promise:expr,
            told_if_late: $late:expr,
            says($envelope:ident, $f:ident): $says:expr,
            hashed($sink:ident): $hashed:expr,
        }
    )*) => {
        /// The content of a message.
        #[derive(Clone, Debug, PartialEq, Eq)]
        // A narrower tag would share a machine word with the small fields of some kinds. Each move
        // would then copy that word in pieces and stall (3 to 4 % of a run, together with
        // `Observation`).
        #[repr(u64)]
        #[non_exhaustive]
        pub enum Body {
            $($(#[$doc])* $name { $($(#[$field_doc])* $field: $type,)* },)*
        }

        #[expect(unused_variables, reason = "a column needs some of the fields")]
        impl Body {
            /// The names of all kinds.
            pub const KINDS: &'static [&'static str] = &[$($kind,)*];

            /// The name of the kind, as tapes and traces write it.
            #[must_use]
            pub const fn kind(&self) -> &'static str {
                match self { $(Self::$name { .. } => $kind,)* }
            }

            /// The lowest term in which this kind can be sent. In term 0, before the first
            /// election, there are only pre-votes.
            #[must_use]
            pub const fn first_term(&self) -> Term {
                match self { $(Self::$name { .. } => Term($first),)* }
            }

            /// The log data in the message.
            #[inline]
            pub(crate) fn carried(&self) -> Carried<'_> {
                match self { $(Self::$name { $($field,)* } => $carried,)* }
            }

            /// The last log index that the message refers to.
            fn about(&self) -> LogIndex {
                match self { $(Self::$name { $($field,)* } => $about,)* }
            }

            /// The largest term and the largest index in the body.
            #[inline]
            pub(crate) fn largest_numbers(&self) -> (Term, LogIndex) {
                match self { $(Self::$name { $($field,)* } => $names,)* }
            }

            /// True if the numbers are consistent with each other and with the sender's term. The
            /// log is not consulted.
            #[inline]
            pub(crate) fn is_well_formed(&self, of: Term) -> bool {
                match self { $(Self::$name { $($field,)* } => { let $term = of; $fits })* }
            }

            /// The assumption about the receiver.
            #[inline]
            pub(crate) fn claim(&self, envelope: &Envelope) -> Claim<'_> {
                match self { $(Self::$name { $($field,)* } => { let $sender = envelope; $claim })* }
            }

            /// The promise that must be durable before the message leaves.
            #[must_use]
            pub fn promise(&self) -> Promise {
                match self { $(Self::$name { $($field,)* } => $promise,)* }
            }

            /// The answer to a sender with an earlier term, so that it learns the present one.
            /// Answers themselves get none.
            pub(crate) fn told_if_late(&self) -> Option<Self> {
                match self { $(Self::$name { $($field,)* } => $late,)* }
            }

            fn says(&self, envelope: &Envelope, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(
                        Self::$name { $($field,)* } =>
                            { let ($envelope, $f) = (envelope, f); $says }
                    )*
                }
            }

            #[inline(always)] // It has a single call site.
            fn encode<S: Sink>(&self, sink: &mut S) {
                match self { $(Self::$name { $($field,)* } => { let $sink = sink; $hashed })* }
            }
        }
    };
}

impl Message {
    /// Total length of the payloads in the message.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        self.body.carried().bytes()
    }
}

impl Label for Message {
    fn label(&self) -> MessageLabel {
        MessageLabel {
            kind: self.body.kind(),
            term: self.envelope.term.0,
            last_index: self.body.about().0,
        }
    }

    fn lane(&self) -> Lane {
        match self.body.carried() {
            Carried::Entries(entries) if !entries.is_empty() => Lane::Bulk,
            Carried::Command(_) => Lane::Bulk,
            // An append without entries asks whether earlier ones have arrived, so it must not
            // overtake them.
            Carried::Entries(_) if matches!(self.body, Body::Append { .. }) => Lane::Bulk,
            Carried::Entries(_) | Carried::Nothing => Lane::Control,
        }
    }
}

/// A readable form for traces.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} t{}", self.body.kind(), self.envelope.term)?;
        self.body.says(&self.envelope, f)
    }
}

impl HashEncode for Envelope {
    #[inline(always)] // It has a single call site.
    fn encode<S: Sink>(&self, sink: &mut S) {
        let incarnations =
            u64::from(self.from.incarnation.0) << 32 | u64::from(self.to.incarnation.0);
        sink.pair(self.cluster.0, u64::from(self.boot.0) << 32 | u64::from(self.session));
        let parties = (u64::from(incarnations != 0), self.from.node.0, self.to.node.0);
        tagged_pairs(sink, parties, (0, self.term.0, self.round));
        if incarnations != 0 {
            sink.u64(incarnations);
        }
    }
}

impl HashEncode for Message {
    #[inline(always)] // It has a single call site.
    fn encode<S: Sink>(&self, sink: &mut S) {
        self.envelope.encode(sink);
        self.body.encode(sink);
    }
}

fn is_consecutive(prev: LogId, entries: &Entries) -> bool {
    let mut before = prev;
    entries.iter().all(|entry| follows(mem::replace(&mut before, entry.id), entry.id))
        && (prev.index.0 > 0 || prev.term.0 == 0)
}

fn follows(before: LogId, next: LogId) -> bool {
    next.index == before.index.next() && next.term >= before.term
}

messages! {
    /// A node that wants to campaign asks whether it would get the vote (thesis, §9.6). Neither
    /// side promises or writes anything.
    RequestPreVote {
        /// The term of the proposed election. The envelope has the sender's present term.
        proposed: Term,
        /// The sender's last entry.
        last: LogId,
    } = "request-pre-vote" since term 0 {
        carries: Carried::Nothing,
        about: last.index,
        names: (last.term, last.index),
        fits(term): *proposed == term.next(),
        claims(sender): Claim::MayVote,
        promises: Promise::Nothing,
        told_if_late: Some(Self::PreVote { proposed: *proposed, granted: false }),
        says(envelope, f): write!(f, " for t{proposed}, last {last}"),
        hashed(sink): { tagged(sink, 7, proposed.0); last.encode(sink) },
    }

    /// The answer to a request for a pre-vote.
    PreVote {
        /// The term of the request, so that the answer counts for no other election.
        proposed: Term,
        /// True if the sender would vote for the receiver.
        granted: bool,
    } = "pre-vote" since term 0 {
        carries: Carried::Nothing,
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        // Only a refusal may refer to another term, because it may come from a voter with a higher
        // term.
        fits(term): !granted || *proposed == term.next(),
        claims(sender):
            if *granted { Claim::AskedForVote { is_pre_vote: true } } else { Claim::Nothing },
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(
            f, " for t{proposed} {}", if *granted { "granted" } else { "refused" }
        ),
        hashed(sink): tagged_pair(sink, 8, proposed.0, u64::from(*granted)),
    }

    /// A candidate asks for a vote (paper, §5.2).
    RequestVote {
        /// The candidate's last entry (§5.4.1).
        last: LogId,
    } = "request-vote" since term 1 {
        carries: Carried::Nothing,
        about: last.index,
        names: (last.term, last.index),
        fits(term): true,
        claims(sender): Claim::MayVote,
        promises: Promise::OwnVote,
        told_if_late: Some(Self::Vote { granted: false }),
        says(envelope, f): write!(f, " last {last}"),
        hashed(sink): tagged_pair(sink, 0, last.term.0, last.index.0),
    }

    /// The answer to a request for a vote.
    Vote {
        /// True if the candidate gets the vote.
        granted: bool,
    } = "vote" since term 1 {
        carries: Carried::Nothing,
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        fits(term): true,
        claims(sender):
            if *granted { Claim::AskedForVote { is_pre_vote: false } } else { Claim::Nothing },
        promises: if *granted { Promise::Vote } else { Promise::Nothing },
        told_if_late: None,
        says(envelope, f): f.write_str(if *granted { " granted" } else { " refused" }),
        hashed(sink): tagged(sink, 1, u64::from(*granted)),
    }

    /// The leader sends entries (§5.3).
    Append {
        /// The entry directly before the sent ones.
        prev: LogId,
        /// The entries; may be empty while probing.
        entries: Entries,
        /// The leader's commit index.
        commit: LogIndex,
    } = "append" since term 1 {
        carries: Carried::Entries(entries),
        about: entries.last().map_or(prev.index, |entry| entry.id.index),
        names: {
            let last = entries.last().map_or(*prev, |entry| entry.id);
            (last.term.max(prev.term), last.index.max(prev.index).max(*commit))
        },
        fits(term): is_consecutive(*prev, entries),
        claims(sender): Claim::Holds { prev: *prev, entries },
        promises: Promise::Nothing,
        told_if_late: Some(Self::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) }),
        says(envelope, f): write!(f, " after {prev}, {} entries, commit {commit}", entries.len()),
        hashed(sink): {
            tagged_pairs(sink, (2, prev.term.0, prev.index.0), (0, commit.0, entries.len() as u64));
            entries.iter().for_each(|entry| entry.encode(sink));
        },
    }

    /// The follower's log equals the leader's up to `matched`, durably.
    Appended {
        /// The last index up to which the logs are equal and the follower's is durable.
        matched: LogIndex,
    } = "appended" since term 1 {
        carries: Carried::Nothing,
        about: *matched,
        names: (Term(0), *matched),
        fits(term): true,
        claims(sender): Claim::Sent(*matched),
        promises: Promise::Log(*matched),
        told_if_late: None,
        says(envelope, f): write!(f, " up to {matched}"),
        hashed(sink): tagged(sink, 3, matched.0),
    }

    /// The follower's log does not contain `prev`.
    Rejected {
        /// The refused append's `prev.index`.
        prev: LogIndex,
        /// The follower's last entry that can possibly equal the leader's there: the
        /// largest id at or before `prev` whose term is not above `prev`'s.
        hint: LogId,
    } = "rejected" since term 1 {
        carries: Carried::Nothing,
        about: *prev,
        names: (hint.term, hint.index.max(*prev)),
        fits(term): hint.index <= *prev,
        claims(sender): Claim::Sent(LogIndex(0)),
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " at {prev}, hint {hint}"),
        hashed(sink): { tagged(sink, 4, prev.0); hint.encode(sink) },
    }

    /// A follower forwards a client's command to its leader. A receiver that does not lead drops
    /// it, so a command is forwarded only once. The sender learns the outcome when it applies the
    /// command itself.
    Forward {
        /// The command, as the applier will get it.
        command: Bytes,
    } = "forward" since term 1 {
        carries: Carried::Command(command),
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        fits(term): true,
        claims(sender): Claim::Leads,
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " of {} bytes", command.len()),
        hashed(sink): { tagged(sink, 9, command.len() as u64); sink.bytes(command) },
    }

    /// The leader sends a part of a snapshot, because its log no longer has the entries that the
    /// follower needs.
    Snapshot {
        /// The part.
        part: Box<SnapshotPart>,
    } = "snapshot" since term 1 {
        carries: Carried::Command(&part.bytes),
        about: part.last.index,
        names: (part.last.term, part.last.index),
        fits(term): part.end() <= part.file_bytes && part.last.index.0 > 0,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: Some(Self::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) }),
        says(envelope, f): write!(
            f,
            " up to {}, bytes {} to {} of {}",
            part.last,
            part.offset,
            part.end(),
            part.file_bytes
        ),
        hashed(sink): {
            tagged_pair(sink, 10, part.last.term.0, part.last.index.0);
            sink.pair(part.offset, part.file_bytes);
            sink.bytes(&part.bytes);
        },
    }

    /// The follower has taken a snapshot's file up to an offset.
    SnapshotAck {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The offset of the part that it wants next.
        offset: u64,
        /// True if the follower had the whole file and could not read it. The leader must make
        /// another one. Without a snapshot in flight: the follower cannot apply `last`, because the
        /// entry is damaged on its disk.
        damaged: bool,
    } = "snapshot-ack" since term 1 {
        carries: Carried::Nothing,
        about: last.index,
        names: (last.term, last.index),
        fits(term): true,
        claims(sender): Claim::Sent(LogIndex(0)),
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(
            f,
            " up to {last}, {}",
            if *damaged { "damaged".into() } else { format!("byte {offset} next") }
        ),
        hashed(sink): {
            tagged_pair(
                sink, 11, last.term.0, last.index.0
            ); sink.pair(*offset, u64::from(*damaged))
        },
    }

    /// The follower accepts several parts of a snapshot in flight.
    SnapshotRoom {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The maximum number of bytes that may be in flight. A single part may be longer.
        bytes: u64,
    } = "snapshot-room" since term 1 {
        carries: Carried::Nothing,
        about: last.index,
        names: (last.term, last.index),
        fits(term): true,
        claims(sender): Claim::Sent(LogIndex(0)),
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " up to {last}, {bytes} bytes"),
        hashed(sink): { tagged_pair(sink, 18, last.term.0, last.index.0); sink.u64(*bytes) },
    }

    /// The leader shows that it is alive.
    Heartbeat {
        /// The index up to which the follower may commit: `min(commit, matched)`. So it never
        /// covers an entry that the follower might hold in another version.
        commit: LogIndex,
    } = "heartbeat" since term 1 {
        carries: Carried::Nothing,
        about: *commit,
        names: (Term(0), *commit),
        fits(term): true,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: Some(Self::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) }),
        says(envelope, f): write!(f, " round {}, commit {commit}", envelope.round),
        hashed(sink): tagged(sink, 5, commit.0),
    }

    /// The answer to a heartbeat.
    HeartbeatAck {
        /// The last index up to which the follower's log, durable or not, equals this leader's. It
        /// reveals lost appends, and never counts towards a commit.
        tail: LogIndex,
        /// The last index that is equal and durable, as in [`Body::Appended`]. It replaces a lost
        /// acknowledgement.
        matched: LogIndex,
    } = "heartbeat-ack" since term 1 {
        carries: Carried::Nothing,
        about: *tail,
        names: (Term(0), *tail.max(matched)),
        fits(term): matched <= tail,
        // With zeros only, this is the answer to a sender with an earlier term. Its receiver may
        // have any role by now.
        claims(sender):
            if tail.0 > 0 || sender.round > 0 { Claim::Sent(*matched) } else { Claim::Nothing },
        promises: Promise::Log(*matched),
        told_if_late: None,
        says(envelope, f): write!(f, " round {}, tail {tail}, durable {matched}", envelope.round),
        hashed(sink): tagged_pair(sink, 6, tail.0, matched.0),
    }

    /// The leader tells the receiver to campaign at once, because it transfers leadership.
    TakeOver {
    } = "take-over" since term 1 {
        carries: Carried::Nothing,
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        fits(term): true,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: Some(Self::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) }),
        says(envelope, f): write!(f, " round {}", envelope.round),
        hashed(sink): tagged(sink, 14, 0),
    }

    /// As [`Body::RequestVote`], of the target of a leadership transfer. The receiver may still
    /// hear that leader.
    RequestHandedVote {
        /// The candidate's last entry.
        last: LogId,
    } = "request-handed-vote" since term 1 {
        carries: Carried::Nothing,
        about: last.index,
        names: (last.term, last.index),
        fits(term): true,
        claims(sender): Claim::Nothing,
        promises: Promise::OwnVote,
        told_if_late: Some(Self::Vote { granted: false }),
        says(envelope, f): write!(f, " last {last}"),
        hashed(sink): tagged_pair(sink, 15, last.term.0, last.index.0),
    }

    /// A follower asks its leader up to which entry it must apply the log before it may answer
    /// reads.
    RequestReadIndex {
        /// The number of the question.
        number: u64,
    } = "request-read-index" since term 1 {
        carries: Carried::Nothing,
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        fits(term): true,
        claims(sender): Claim::Leads,
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " {number:x}"),
        hashed(sink): tagged(sink, 16, *number),
    }

    /// The answer to a follower that wants to serve reads.
    ReadIndex {
        /// The number of the question.
        number: u64,
        /// The entry. Everything that was committed when the question came is in the log up to it.
        index: LogIndex,
    } = "read-index" since term 1 {
        carries: Carried::Nothing,
        about: *index,
        names: (Term(0), *index),
        fits(term): index.0 > 0,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " {number:x}: {index}"),
        hashed(sink): tagged_pair(sink, 17, *number, index.0),
    }

    /// A member asks for entries whose payloads are damaged on its disk.
    RequestEntries {
        /// The first of them.
        first: LogId,
    } = "request-entries" since term 1 {
        carries: Carried::Nothing,
        about: first.index,
        names: (first.term, first.index),
        fits(term): first.index.0 > 0 && first.term.0 > 0,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: Some(
            Self::Entries { first: *first, lacks: false, entries: Entries::default() }
        ),
        says(envelope, f): write!(f, " from {first} on"),
        hashed(sink): tagged_pair(sink, 12, first.term.0, first.index.0),
    }

    /// The answer to a request for entries.
    Entries {
        /// The entry that was asked for.
        first: LogId,
        /// True if the sender's log does not have that entry, and did not purge it either.
        lacks: bool,
        /// The entry and those after it. Empty if the sender cannot help.
        entries: Entries,
    } = "entries" since term 1 {
        carries: Carried::Entries(entries),
        about: entries.last().map_or(first.index, |entry| entry.id.index),
        names: {
            let last = entries.last().map_or(*first, |entry| entry.id);
            (last.term.max(first.term), last.index.max(first.index))
        },
        fits(term): entries.first().is_none_or(|entry| entry.id == *first && !lacks)
            && entries.windows(2).all(|pair| follows(pair[0].id, pair[1].id)),
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): match entries.last() {
            Some(last) => write!(f, " {first} to {}", last.id),
            None => write!(f, " {first}: {}", if *lacks { "lacked" } else { "no help" }),
        },
        hashed(sink): {
            tagged_pairs(
                sink,
                (13, first.term.0, first.index.0),
                (0, u64::from(*lacks), entries.len() as u64)
            );
            entries.iter().for_each(|entry| entry.encode(sink));
        },
    }

    /// A member shows who it is. The [`Node`](crate::node::Node) takes it, and a core alone ignores
    /// it. It has no term.
    Greeting {
        /// The content.
        greeting: Box<Greeting>,
    } = "greeting" since term 0 {
        carries: Carried::Nothing,
        about: LogIndex(0),
        names: (Term(0), LogIndex(0)),
        fits(term): false,
        claims(sender): Claim::Nothing,
        promises: Promise::Nothing,
        told_if_late: None,
        says(envelope, f): write!(f, " {greeting}"),
        hashed(sink): { tagged(sink, 19, 0); sink.bytes(&greeting.encode()) },
    }
}
