//! Messages between members.
//!
//! Not here: whether a message fits the receiver's state, term or log ([`crate::core`]).
//! Read next: `client`.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;

use super::{Nothing, WireError, invalid, narrow, present, scan};
use crate::entry::{Entries, Entry, Payload};
use crate::greeting::Greeting;
use crate::membership::{Configuration, ConfigurationError, Detail, Details, is_address};
use crate::message::{Body, Envelope, Message, SnapshotPart};
use crate::types::{BootNumber, ClusterId, Incarnation, LogId, LogIndex, NodeId, Peer, Term};

/// Entries in one message. More are refused before anything is allocated for them.
pub const ENTRIES_MAX: usize = 1 << 16;

/// Members in one set of a configuration.
pub const MEMBERS_MAX: usize = 1 << 12;

/// Bytes that an entry takes at most besides its client's command.
pub const ENTRY_BYTES: u64 = 64;

/// Bytes that a message takes at most besides its entries.
pub const ENVELOPE_BYTES: u64 = 256;

/// The kinds of messages that this release knows: the highest tag of a kind. Members exchange it,
/// and send nothing that the other side does not know.
pub const KINDS: u64 = 29;

/// The kinds of the first release whose members greet each other.
pub const KINDS_WITH_GREETINGS: u64 = 29;

/// The kinds of the first release that knows witnesses.
pub const KINDS_WITH_WITNESSES: u64 = 28;

/// The kinds of the first release whose members can change.
pub const KINDS_WITH_CHANGES: u64 = 23;

/// The kinds of the first release that knows more of members than their roles, and whose followers
/// answer linearizable reads.
pub const KINDS_WITH_DETAILS: u64 = 26;

/// The kinds of the first release, which does not tell.
pub const KINDS_AT_FIRST: u64 = 19;

/// The paths to a message's entries: the number of [`Said::Append`] and that of
/// [`AppendMirror::entries`], and the same of [`Said::Entries`].
const ENTRIES: [[u64; 2]; 2] = [[10, 4], [23, 4]];

/// Defines the mirror of a message, and the conversions between its kinds and those of [`Body`].
///
/// Tags are passed as tokens, because the derive does not see through a literal that a macro has
/// read.
macro_rules! said {
    ($tags:tt; $(
        $(#[$doc:meta])*
        tag $tag:tt $name:ident($mirror:ty, $kind:ident $(= $bytes:tt)?) {
            $body:pat => $told:expr,
            $heard:pat => $read:expr,
        }
    )*) => {
        /// Flat, because nested messages cost a length each, to write and to read.
        #[derive(Clone, PartialEq, prost::Message)]
        pub(in crate::server) struct MessageMirror {
            /// Fixed, because clusters have random numbers: as varints most would take ten bytes.
            #[prost(fixed64, optional, tag = "1")]
            cluster: Option<u64>,
            #[prost(uint64, optional, tag = "2")]
            from_node: Option<u64>,
            #[prost(uint64, optional, tag = "3")]
            from_incarnation: Option<u64>,
            #[prost(uint64, optional, tag = "4")]
            to_node: Option<u64>,
            #[prost(uint64, optional, tag = "5")]
            to_incarnation: Option<u64>,
            #[prost(uint64, optional, tag = "6")]
            term: Option<u64>,
            #[prost(uint64, optional, tag = "7")]
            boot: Option<u64>,
            #[prost(uint64, optional, tag = "8")]
            session: Option<u64>,
            #[prost(uint64, optional, tag = "9")]
            round: Option<u64>,
            #[prost(oneof = "Said", tags = $tags)]
            said: Option<Said>,
        }

        // A tag that is missing in the list would be skipped when it is read.
        const _: () = assert!(
            is_same($tags, concat!($($tag, ", "),*)),
            "the list has the tags of all kinds, in their order"
        );

        #[derive(Clone, PartialEq, prost::Oneof)]
        enum Said {
            $($(#[$doc])* #[prost($kind $(= $bytes)?, tag = $tag)] $name($mirror),)*
        }

        /// The tag of a message's kind. Kinds of later releases have higher ones.
        pub(in crate::server) fn kind_of(body: &Body) -> u64 {
            match body {
                $(
                    #[allow(unused_variables, reason = "only the kind matters")] $body =>
                        const { number($tag) },
                )*
            }
        }

        impl From<&Body> for Said {
            fn from(body: &Body) -> Self {
                match body { $($body => Self::$name($told),)* }
            }
        }

        impl TryFrom<Said> for Body {
            type Error = WireError;

            fn try_from(said: Said) -> Result<Self, WireError> {
                Ok(match said { $(Said::$name($heard) => $read,)* })
            }
        }
    };
}

const fn number(tag: &str) -> u64 {
    let (tag, mut at, mut number) = (tag.as_bytes(), 0, 0);
    while at < tag.len() {
        number = 10 * number + (tag[at] - b'0') as u64;
        at += 1;
    }
    assert!(number <= KINDS, "`KINDS` is the highest tag");
    number
}

/// Returns whether the two lists are equal, apart from one more separator at the end of
/// `with_separator`.
const fn is_same(list: &str, with_separator: &str) -> bool {
    let (list, other) = (list.as_bytes(), with_separator.as_bytes());
    if list.len() + 2 != other.len() {
        return false;
    }
    let mut at = 0;
    while at < list.len() {
        if list[at] != other[at] {
            return false;
        }
        at += 1;
    }
    true
}

said! {
    "10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29";

    tag "10" Append(AppendMirror, message) {
        Body::Append { prev, entries, commit } => AppendMirror {
            prev_term: Some(prev.term.0),
            prev_index: Some(prev.index.0),
            commit: Some(commit.0),
            entries: entries.iter().map(EntryMirror::from).collect(),
        },
        append => append.try_into()?,
    }

    /// Last index that is equal and durable.
    tag "11" Appended(u64, uint64) {
        Body::Appended { matched } => matched.0,
        matched => Self::Appended { matched: LogIndex(matched) },
    }

    /// The commit index for the receiver.
    tag "12" Heartbeat(u64, uint64) {
        Body::Heartbeat { commit } => commit.0,
        commit => Self::Heartbeat { commit: LogIndex(commit) },
    }

    tag "13" HeartbeatAck(HeartbeatAckMirror, message) {
        Body::HeartbeatAck { tail, matched } =>
            HeartbeatAckMirror { tail: Some(tail.0), matched: Some(matched.0) },
        HeartbeatAckMirror { tail, matched } => Self::HeartbeatAck {
            tail: LogIndex(present("message.heartbeat_ack.tail", tail)?),
            matched: LogIndex(present("message.heartbeat_ack.matched", matched)?),
        },
    }

    tag "14" Rejected(RejectedMirror, message) {
        Body::Rejected { prev, hint } =>
            RejectedMirror { prev: Some(prev.0), hint: Some((*hint).into()) },
        RejectedMirror { prev, hint } => Self::Rejected {
            prev: LogIndex(present("message.rejected.prev", prev)?),
            hint: present("message.rejected.hint", hint)?.read([
                "message.rejected.hint.term", "message.rejected.hint.index"
            ])?,
        },
    }

    /// True if the vote is granted.
    tag "15" Vote(bool, bool) {
        Body::Vote { granted } => *granted,
        granted => Self::Vote { granted },
    }

    /// The candidate's last entry.
    tag "16" RequestVote(LogIdMirror, message) {
        Body::RequestVote { last } => (*last).into(),
        last => Self::RequestVote {
            last: last.read(["message.request_vote.last.term", "message.request_vote.last.index"])?
        },
    }

    tag "17" RequestPreVote(RequestPreVoteMirror, message) {
        Body::RequestPreVote { proposed, last } => {
            RequestPreVoteMirror { proposed: Some(proposed.0), last: Some((*last).into()) }
        },
        RequestPreVoteMirror { proposed, last } => Self::RequestPreVote {
            proposed: elected("message.request_pre_vote.proposed", proposed)?,
            last: present("message.request_pre_vote.last", last)?
                .read([
                    "message.request_pre_vote.last.term", "message.request_pre_vote.last.index"
                ])?,
        },
    }

    tag "18" PreVote(PreVoteMirror, message) {
        Body::PreVote { proposed, granted } =>
            PreVoteMirror { proposed: Some(proposed.0), granted: Some(*granted) },
        PreVoteMirror { proposed, granted } => Self::PreVote {
            proposed: elected("message.pre_vote.proposed", proposed)?,
            granted: present("message.pre_vote.granted", granted)?,
        },
    }

    /// A client's command.
    tag "19" Forward(Bytes, bytes = "bytes") {
        Body::Forward { command } => command.clone(),
        command => Self::Forward { command: super::own(command) },
    }

    tag "20" Snapshot(SnapshotMirror, message) {
        Body::Snapshot { part } => SnapshotMirror {
            last: Some(part.last.into()),
            file_bytes: Some(part.file_bytes),
            offset: Some(part.offset),
            bytes: Some(part.bytes.clone()),
        },
        SnapshotMirror { last, file_bytes, offset, bytes } => Self::Snapshot {
            part: Box::new(SnapshotPart {
                last: present("message.snapshot.last", last)?.read([
                    "message.snapshot.last.term", "message.snapshot.last.index"
                ])?,
                file_bytes: present("message.snapshot.file_bytes", file_bytes)?,
                offset: present("message.snapshot.offset", offset)?,
                bytes: present("message.snapshot.bytes", bytes)?,
            }),
        },
    }

    tag "21" SnapshotAck(SnapshotAckMirror, message) {
        Body::SnapshotAck { last, offset, damaged } => {
            SnapshotAckMirror {
                last: Some((*last).into()), offset: Some(*offset), damaged: Some(*damaged)
            }
        },
        SnapshotAckMirror { last, offset, damaged } => Self::SnapshotAck {
            last: present("message.snapshot_ack.last", last)?
                .read(["message.snapshot_ack.last.term", "message.snapshot_ack.last.index"])?,
            offset: present("message.snapshot_ack.offset", offset)?,
            damaged: present("message.snapshot_ack.damaged", damaged)?,
        },
    }

    /// The first damaged entry.
    tag "22" RequestEntries(LogIdMirror, message) {
        Body::RequestEntries { first } => (*first).into(),
        first => Self::RequestEntries {
            first: first.read([
                "message.request_entries.first.term", "message.request_entries.first.index"
            ])?,
        },
    }

    tag "23" Entries(EntriesMirror, message) {
        Body::Entries { first, lacks, entries } => EntriesMirror {
            first: Some((*first).into()),
            lacks: Some(*lacks),
            entries: entries.iter().map(EntryMirror::from).collect(),
        },
        EntriesMirror { first, lacks, entries } => {
            let first = present("message.entries.first", first)?.read([
                "message.entries.first.term", "message.entries.first.index"
            ])?;
            let before = first.index.0.checked_sub(1)
                .ok_or_else(|| invalid("message.entries.first.index", 0, "at least 1"))?;
            Self::Entries {
                first,
                lacks: present("message.entries.lacks", lacks)?,
                entries: entries_after(
                    LogId { term: first.term, index: LogIndex(before) }, entries
                )?,
            }
        },
    }

    tag "24" TakeOver(Nothing, message) {
        Body::TakeOver {} => Nothing {},
        Nothing {} => Self::TakeOver {},
    }

    /// The candidate's last entry.
    tag "25" RequestHandedVote(LogIdMirror, message) {
        Body::RequestHandedVote { last } => (*last).into(),
        last => Self::RequestHandedVote {
            last: last.read([
                "message.request_handed_vote.last.term", "message.request_handed_vote.last.index"
            ])?,
        },
    }

    /// The number of the question.
    tag "26" RequestReadIndex(u64, uint64) {
        Body::RequestReadIndex { number } => *number,
        number => Self::RequestReadIndex { number },
    }

    tag "27" ReadIndex(ReadIndexMirror, message) {
        Body::ReadIndex { number, index } =>
            ReadIndexMirror { number: Some(*number), index: Some(index.0) },
        ReadIndexMirror { number, index } => Self::ReadIndex {
            number: present("message.read_index.number", number)?,
            index: LogIndex(present("message.read_index.index", index)?),
        },
    }

    tag "28" SnapshotRoom(SnapshotRoomMirror, message) {
        Body::SnapshotRoom { last, bytes } =>
            SnapshotRoomMirror { last: Some((*last).into()), bytes: Some(*bytes) },
        SnapshotRoomMirror { last, bytes } => Self::SnapshotRoom {
            last: present("message.snapshot_room.last", last)?
                .read(["message.snapshot_room.last.term", "message.snapshot_room.last.index"])?,
            bytes: present("message.snapshot_room.bytes", bytes)?,
        },
    }

    /// The bytes of [`Greeting::encode`].
    tag "29" Greeting(Bytes, bytes = "bytes") {
        Body::Greeting { greeting } => greeting.encode(),
        bytes => Self::Greeting {
            greeting: Greeting::decode(bytes.clone())
                .ok_or_else(
                    || invalid(
                        "message.greeting",
                        bytes.len() as u64,
                        "as many bytes as a whole greeting has"
                    )
                )?
                .into(),
        },
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct SnapshotMirror {
    #[prost(message, optional, tag = "1")]
    last: Option<LogIdMirror>,
    #[prost(uint64, optional, tag = "2")]
    file_bytes: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    offset: Option<u64>,
    #[prost(bytes = "bytes", optional, tag = "4")]
    bytes: Option<Bytes>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ReadIndexMirror {
    #[prost(uint64, optional, tag = "1")]
    number: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    index: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct SnapshotAckMirror {
    #[prost(message, optional, tag = "1")]
    last: Option<LogIdMirror>,
    #[prost(uint64, optional, tag = "2")]
    offset: Option<u64>,
    #[prost(bool, optional, tag = "3")]
    damaged: Option<bool>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct SnapshotRoomMirror {
    #[prost(message, optional, tag = "1")]
    last: Option<LogIdMirror>,
    #[prost(uint64, optional, tag = "2")]
    bytes: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct EntriesMirror {
    #[prost(message, optional, tag = "1")]
    first: Option<LogIdMirror>,
    #[prost(bool, optional, tag = "2")]
    lacks: Option<bool>,
    #[prost(message, repeated, tag = "4")]
    entries: Vec<EntryMirror>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct RequestPreVoteMirror {
    #[prost(uint64, optional, tag = "1")]
    proposed: Option<u64>,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdMirror>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct PreVoteMirror {
    #[prost(uint64, optional, tag = "1")]
    proposed: Option<u64>,
    #[prost(bool, optional, tag = "2")]
    granted: Option<bool>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AppendMirror {
    #[prost(uint64, optional, tag = "1")]
    prev_term: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    prev_index: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    commit: Option<u64>,
    #[prost(message, repeated, tag = "4")]
    entries: Vec<EntryMirror>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct RejectedMirror {
    #[prost(uint64, optional, tag = "1")]
    prev: Option<u64>,
    #[prost(message, optional, tag = "2")]
    hint: Option<LogIdMirror>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct HeartbeatAckMirror {
    #[prost(uint64, optional, tag = "1")]
    tail: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    matched: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct EntryMirror {
    #[prost(uint64, optional, tag = "1")]
    term: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    index: Option<u64>,
    #[prost(oneof = "PayloadMirror", tags = "3, 4, 5")]
    payload: Option<PayloadMirror>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum PayloadMirror {
    #[prost(message, tag = "3")]
    Noop(Nothing),
    #[prost(bytes = "bytes", tag = "4")]
    Command(Bytes),
    /// Boxed, because it is rare and would otherwise make every entry as large as itself.
    #[prost(message, boxed, tag = "5")]
    Configuration(Box<ConfigurationMirror>),
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct ConfigurationMirror {
    #[prost(uint64, repeated, tag = "1")]
    voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "2")]
    outgoing: Vec<u64>,
    #[prost(uint64, repeated, tag = "3")]
    learners: Vec<u64>,
    /// Absent if only the roles of members are known.
    #[prost(message, optional, tag = "4")]
    details: Option<DetailsMirror>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DetailsMirror {
    #[prost(uint64, optional, tag = "1")]
    latest: Option<u64>,
    #[prost(message, repeated, tag = "2")]
    members: Vec<DetailMirror>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DetailMirror {
    #[prost(uint64, optional, tag = "1")]
    node: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    incarnation: Option<u64>,
    /// Absent if no change has named one.
    #[prost(string, optional, tag = "3")]
    address: Option<String>,
    #[prost(bool, tag = "4")]
    is_witness: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct LogIdMirror {
    #[prost(uint64, optional, tag = "1")]
    term: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    index: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(super) struct PeerMirror {
    #[prost(uint64, optional, tag = "1")]
    node: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    incarnation: Option<u64>,
}

/// Decodes a message; `None` if its kind is one of a later release. Refuses one with too many
/// entries before that, because their mirrors alone would take much memory.
pub(in crate::server) fn decode_message(
    payload: impl super::Payload,
) -> Result<Option<Message>, WireError> {
    // An entry takes at least two bytes, so the entries of a short payload need not be counted.
    let is_short = payload.remaining() <= 2 * ENTRIES_MAX;
    let entries = if is_short {
        0
    } else {
        ENTRIES.iter().map(|path| scan::count(payload.as_ref(), path)).sum()
    };
    if entries > ENTRIES_MAX {
        return Err(invalid(
            "message.append.entries",
            entries as u64,
            format!("at most {ENTRIES_MAX}"),
        ));
    }

    let (mirror, bytes) = (MessageMirror::decode(payload.clone())?, payload);
    if mirror.said.is_none() && scan::greatest(bytes.as_ref()) > KINDS {
        return Ok(None);
    }
    drop(bytes); // Parts of the payload are shared if nobody else has it.
    mirror.try_into().map(Some)
}

impl From<&Message> for MessageMirror {
    fn from(message: &Message) -> Self {
        let Envelope { cluster, from, to, term, boot, session, round } = message.envelope;
        Self {
            cluster: Some(cluster.0),
            from_node: Some(from.node.0),
            from_incarnation: Some(from.incarnation.0.into()),
            to_node: Some(to.node.0),
            to_incarnation: Some(to.incarnation.0.into()),
            term: Some(term.0),
            boot: Some(boot.0.into()),
            session: Some(session.into()),
            round: Some(round),
            said: Some((&message.body).into()),
        }
    }
}

impl From<&Entry> for EntryMirror {
    fn from(entry: &Entry) -> Self {
        let payload = match &entry.payload {
            Payload::Noop => PayloadMirror::Noop(Nothing {}),
            Payload::Command(bytes) => PayloadMirror::Command(bytes.clone()),
            Payload::Configuration(configuration) => {
                PayloadMirror::Configuration(Box::new(configuration.as_ref().into()))
            }
        };
        Self { term: Some(entry.id.term.0), index: Some(entry.id.index.0), payload: Some(payload) }
    }
}

impl From<&Configuration> for ConfigurationMirror {
    fn from(configuration: &Configuration) -> Self {
        let numbers = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
        Self {
            voters: numbers(configuration.voters()),
            outgoing: numbers(configuration.outgoing()),
            learners: numbers(configuration.learners()),
            details: configuration.details().map(Into::into),
        }
    }
}

impl From<&Details> for DetailsMirror {
    fn from(details: &Details) -> Self {
        let mirror = |detail: &Detail| DetailMirror {
            node: Some(detail.node.0),
            incarnation: Some(detail.incarnation.0.into()),
            address: detail.address.as_deref().map(str::to_owned),
            is_witness: detail.is_witness,
        };
        Self {
            latest: Some(details.latest.0.into()),
            members: details.members.iter().map(mirror).collect(),
        }
    }
}

impl From<LogId> for LogIdMirror {
    fn from(id: LogId) -> Self {
        Self { term: Some(id.term.0), index: Some(id.index.0) }
    }
}

impl From<Peer> for PeerMirror {
    fn from(peer: Peer) -> Self {
        Self { node: Some(peer.node.0), incarnation: Some(peer.incarnation.0.into()) }
    }
}

impl TryFrom<MessageMirror> for Message {
    type Error = WireError;

    fn try_from(mirror: MessageMirror) -> Result<Self, WireError> {
        let envelope = Envelope {
            cluster: ClusterId(present("message.cluster", mirror.cluster)?),
            from: Peer {
                node: NodeId(present("message.from.node", mirror.from_node)?),
                incarnation: Incarnation(narrow(
                    "message.from.incarnation",
                    mirror.from_incarnation,
                )?),
            },
            to: Peer {
                node: NodeId(present("message.to.node", mirror.to_node)?),
                incarnation: Incarnation(narrow("message.to.incarnation", mirror.to_incarnation)?),
            },
            term: Term(present("message.term", mirror.term)?),
            boot: BootNumber(narrow("message.boot", mirror.boot)?),
            session: narrow("message.session", mirror.session)?,
            round: present("message.round", mirror.round)?,
        };

        let body: Body = present("message.said", mirror.said)?.try_into()?;
        if envelope.term < body.first_term() {
            return Err(invalid(
                "message.term",
                envelope.term.0,
                format!("at least {}", body.first_term()),
            ));
        }
        Ok(Self { envelope, body })
    }
}

impl TryFrom<AppendMirror> for Body {
    type Error = WireError;

    fn try_from(append: AppendMirror) -> Result<Self, WireError> {
        let prev = LogId {
            term: Term(present("message.append.prev.term", append.prev_term)?),
            index: LogIndex(present("message.append.prev.index", append.prev_index)?),
        };
        let commit = LogIndex(present("message.append.commit", append.commit)?);
        Ok(Self::Append { prev, entries: entries_after(prev, append.entries)?, commit })
    }
}

/// Converts the entries if each follows the one before it.
fn entries_after(prev: LogId, mirrors: Vec<EntryMirror>) -> Result<Entries, WireError> {
    if mirrors.is_empty() {
        return Ok(Entries::default());
    }
    let (mut before, mut entries) = (prev, Vec::with_capacity(mirrors.len()));
    for mirror in mirrors {
        let entry = mirror.read_after(before)?;
        before = entry.id;
        entries.push(entry);
    }
    Ok(entries.into_iter().collect())
}

impl EntryMirror {
    fn read_after(self, before: LogId) -> Result<Entry, WireError> {
        let term = elected("message.append.entries.term", self.term)?;
        if term < before.term {
            return Err(invalid(
                "message.append.entries.term",
                term.0,
                format!("at least {}, that of the entry before", before.term),
            ));
        }

        let index = LogIndex(present("message.append.entries.index", self.index)?);
        if before.index.0.checked_add(1) != Some(index.0) {
            return Err(invalid(
                "message.append.entries.index",
                index.0,
                format!("the one after {}", before.index),
            ));
        }

        let payload = match present("message.append.entries.payload", self.payload)? {
            PayloadMirror::Noop(Nothing {}) => Payload::Noop,
            PayloadMirror::Command(bytes) => Payload::Command(bytes),
            PayloadMirror::Configuration(mirror) => {
                Payload::Configuration(Arc::new((*mirror).try_into()?))
            }
        };
        Ok(Entry { id: LogId { term, index }, payload })
    }
}

impl TryFrom<ConfigurationMirror> for Configuration {
    type Error = WireError;

    fn try_from(mirror: ConfigurationMirror) -> Result<Self, WireError> {
        const FIELD: &str = "message.append.entries.configuration";
        for set in [&mirror.voters, &mirror.outgoing, &mirror.learners] {
            if set.len() > MEMBERS_MAX {
                return Err(invalid(
                    FIELD,
                    set.len() as u64,
                    format!("at most {MEMBERS_MAX} members in each set"),
                ));
            }
        }

        let nodes = |numbers: Vec<u64>| numbers.into_iter().map(NodeId);
        let roles =
            Self::from_parts(nodes(mirror.voters), nodes(mirror.outgoing), nodes(mirror.learners));
        let roles = roles.map_err(|error| match error {
            ConfigurationError::NoVoters => invalid(FIELD, 0, "at least one voter"),
            ConfigurationError::Duplicate(node) => invalid(FIELD, node.0, "each member once"),
        })?;
        let Some(details) = mirror.details else { return Ok(roles) };

        let count = details.members.len() as u64;
        roles
            .with_details(details.try_into()?)
            .ok_or_else(|| invalid(FIELD, count, "details of members, each once"))
    }
}

impl TryFrom<DetailsMirror> for Details {
    type Error = WireError;

    fn try_from(mirror: DetailsMirror) -> Result<Self, WireError> {
        let read = |detail: DetailMirror| {
            let node = present("message.append.entries.configuration.details.node", detail.node)?;
            let address = detail.address;
            if let Some(found) = address.as_ref().filter(|address| !is_address(address)) {
                let field = "message.append.entries.configuration.details.address";
                return Err(invalid(field, found.len() as u64, "a host and a port"));
            }
            Ok(Detail {
                node: NodeId(node),
                incarnation: Incarnation(narrow(
                    "message.append.entries.configuration.details.incarnation",
                    detail.incarnation,
                )?),
                is_witness: detail.is_witness,
                address: address.map(Into::into),
            })
        };

        Ok(Self {
            latest: Incarnation(narrow(
                "message.append.entries.configuration.details.latest",
                mirror.latest,
            )?),
            members: mirror.members.into_iter().map(read).collect::<Result<_, _>>()?,
        })
    }
}

impl LogIdMirror {
    fn read(self, [term, index]: [&'static str; 2]) -> Result<LogId, WireError> {
        Ok(LogId {
            term: Term(present(term, self.term)?),
            index: LogIndex(present(index, self.index)?),
        })
    }
}

impl PeerMirror {
    pub(super) fn read(self, [node, incarnation]: [&'static str; 2]) -> Result<Peer, WireError> {
        Ok(Peer {
            node: NodeId(present(node, self.node)?),
            incarnation: Incarnation(narrow(incarnation, self.incarnation)?),
        })
    }
}

/// Reads the term of an election, which is at least 1. Every proposed term and every entry's term
/// is one.
fn elected(field: &'static str, term: Option<u64>) -> Result<Term, WireError> {
    match present(field, term)? {
        0 => Err(invalid(field, 0, "at least 1")),
        term => Ok(Term(term)),
    }
}
