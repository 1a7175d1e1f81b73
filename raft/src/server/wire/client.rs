//! Requests of clients and their replies. Each has a number by which the client matches them.
//!
//! Not here: the meaning of the replies ([`crate::node::request`]).

use bytes::Bytes;

use super::message::{ConfigurationMirror, MEMBERS_MAX};
use super::{Nothing, WireError, invalid, present, status};
use crate::core::handover::HandoverError;
use crate::membership::{Change, ChangeError, ConfigurationError};
use crate::node::request::{Refused, Reply, Request};
use crate::types::{LogId, LogIndex, NodeId, SessionId};

#[derive(Clone, PartialEq, prost::Message)]
pub(in crate::server) struct RequestMirror {
    #[prost(uint64, optional, tag = "1")]
    id: Option<u64>,
    #[prost(oneof = "AskedMirror", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15")]
    asked: Option<AskedMirror>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum AskedMirror {
    #[prost(message, tag = "2")]
    Register(Nothing),
    #[prost(message, tag = "3")]
    Command(CommandMirror),
    #[prost(bytes = "bytes", tag = "4")]
    Query(Bytes),
    #[prost(message, tag = "5")]
    Campaign(Nothing),
    #[prost(message, tag = "6")]
    Snapshot(Nothing),
    #[prost(message, tag = "7")]
    Change(ChangeMirror),
    #[prost(message, tag = "8")]
    HandOver(HandOverMirror),
    #[prost(bytes = "bytes", tag = "9")]
    LeaseQuery(Bytes),
    #[prost(bytes = "bytes", tag = "10")]
    LocalQuery(Bytes),
    #[prost(bytes = "bytes", tag = "11")]
    FollowerQuery(Bytes),
    #[prost(message, tag = "12")]
    Members(Nothing),
    #[prost(message, tag = "13")]
    Status(Nothing),
    #[prost(message, tag = "14")]
    ReadSnapshot(ReadSnapshotMirror),
    #[prost(uint64, tag = "15")]
    WaitApplied(u64),
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ReadSnapshotMirror {
    #[prost(uint64, optional, tag = "1")]
    term: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    index: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    offset: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct HandOverMirror {
    #[prost(uint64, optional, tag = "1")]
    to: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    within_ns: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ChangeMirror {
    #[prost(uint64, repeated, tag = "1")]
    voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "2")]
    learners: Vec<u64>,
    #[prost(uint64, repeated, tag = "3")]
    gone: Vec<u64>,
    #[prost(message, optional, tag = "4")]
    only_if: Option<ConfigurationMirror>,
    #[prost(uint64, repeated, tag = "5")]
    renewed: Vec<u64>,
    #[prost(message, repeated, tag = "6")]
    addresses: Vec<AddressMirror>,
    #[prost(uint64, repeated, tag = "7")]
    witnesses: Vec<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AddressMirror {
    #[prost(uint64, optional, tag = "1")]
    node: Option<u64>,
    #[prost(string, optional, tag = "2")]
    address: Option<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct CommandMirror {
    #[prost(uint64, optional, tag = "1")]
    session: Option<u64>,
    #[prost(uint64, optional, tag = "2")]
    sequence: Option<u64>,
    #[prost(uint64, optional, tag = "3")]
    first_outstanding: Option<u64>,
    #[prost(bytes = "bytes", optional, tag = "4")]
    command: Option<Bytes>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(in crate::server) struct ReplyMirror {
    #[prost(uint64, optional, tag = "1")]
    id: Option<u64>,
    #[prost(
        oneof = "Told",
        tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, \
                24, 25"
    )]
    told: Option<Told>,
    /// Refines `Busy` to `NoRoom`. Older releases know only `Busy`.
    #[prost(bool, tag = "26")]
    has_no_room: bool,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum Told {
    /// The session's id.
    #[prost(uint64, tag = "2")]
    Registered(u64),
    #[prost(message, tag = "3")]
    Applied(OutputMirror),
    #[prost(message, tag = "4")]
    Answered(OutputMirror),
    #[prost(message, tag = "5")]
    NotLeader(NotLeaderMirror),
    #[prost(message, tag = "6")]
    Busy(Nothing),
    #[prost(message, tag = "7")]
    TooLarge(Nothing),
    #[prost(message, tag = "8")]
    NotReady(Nothing),
    #[prost(message, tag = "9")]
    Unknown(Nothing),
    #[prost(message, tag = "10")]
    SessionExpired(Nothing),
    #[prost(message, tag = "11")]
    Forgotten(Nothing),
    #[prost(message, tag = "12")]
    Campaigning(Nothing),
    #[prost(message, tag = "13")]
    MayNotCampaign(Nothing),
    /// The last entry that the snapshot covers.
    #[prost(uint64, tag = "14")]
    SnapshotTaken(u64),
    /// The same.
    #[prost(uint64, tag = "15")]
    NothingNew(u64),
    #[prost(message, tag = "16")]
    NoSnapshot(Nothing),
    /// The index of the entry that names the members.
    #[prost(uint64, tag = "17")]
    Changed(u64),
    #[prost(message, tag = "18")]
    NotChanged(NotChangedMirror),
    /// The member that campaigns.
    #[prost(uint64, tag = "19")]
    HandedOver(u64),
    #[prost(message, tag = "20")]
    NotHandedOver(NotChangedMirror),
    #[prost(message, tag = "21")]
    Members(MembersMirror),
    #[prost(message, tag = "23")]
    Unreadable(Nothing),
    /// See [`status`].
    #[prost(bytes = "bytes", tag = "24")]
    Status(Bytes),
    #[prost(bytes = "bytes", tag = "25")]
    SnapshotBytes(Bytes),
    #[prost(message, tag = "22")]
    NotAllowed(Nothing),
}

#[derive(Clone, PartialEq, prost::Message)]
struct MembersMirror {
    /// The index of their entry.
    #[prost(uint64, optional, tag = "1")]
    since: Option<u64>,
    #[prost(message, optional, tag = "2")]
    members: Option<ConfigurationMirror>,
}

/// The reason why something stays as it is: its number, and the nodes that it names.
#[derive(Clone, PartialEq, prost::Message)]
struct NotChangedMirror {
    #[prost(uint64, optional, tag = "1")]
    why: Option<u64>,
    #[prost(uint64, repeated, tag = "2")]
    nodes: Vec<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct OutputMirror {
    #[prost(uint64, optional, tag = "1")]
    index: Option<u64>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    output: Option<Bytes>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct NotLeaderMirror {
    /// Absent if no leader is known.
    #[prost(uint64, optional, tag = "1")]
    leader: Option<u64>,
}

fn numbers(nodes: &[NodeId]) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}

fn nodes(numbers: Vec<u64>) -> Vec<NodeId> {
    numbers.into_iter().map(NodeId).collect()
}

impl From<&ChangeError> for NotChangedMirror {
    fn from(why: &ChangeError) -> Self {
        let (why, nodes) = match why {
            ChangeError::Invalid(ConfigurationError::NoVoters) => (1, vec![]),
            ChangeError::Invalid(ConfigurationError::Duplicate(node)) => (2, vec![*node]),
            ChangeError::Twice(node) => (3, vec![*node]),
            ChangeError::NoMember(node) => (4, vec![*node]),
            ChangeError::Nothing => (5, vec![]),
            ChangeError::OtherMembers => (6, vec![]),
            ChangeError::UnderWay => (7, vec![]),
            ChangeError::Replaced => (8, vec![]),
            ChangeError::Silent(nodes) => (9, nodes.clone()),
            ChangeError::OlderRelease(node) => (10, vec![*node]),
            ChangeError::Unknown(node) => (11, vec![*node]),
            ChangeError::Leads(node) => (12, vec![*node]),
            ChangeError::NoAddress(node) => (13, vec![*node]),
            ChangeError::OtherKind(node) => (14, vec![*node]),
            ChangeError::Witnesses => (15, vec![]),
        };
        Self { why: Some(why), nodes: numbers(&nodes) }
    }
}

impl TryFrom<NotChangedMirror> for ChangeError {
    type Error = WireError;

    fn try_from(mirror: NotChangedMirror) -> Result<Self, WireError> {
        let nodes = nodes(mirror.nodes);
        let node = || present("reply.not_changed.node", nodes.first().copied());
        Ok(match present("reply.not_changed.why", mirror.why)? {
            1 => Self::Invalid(ConfigurationError::NoVoters),
            2 => Self::Invalid(ConfigurationError::Duplicate(node()?)),
            3 => Self::Twice(node()?),
            4 => Self::NoMember(node()?),
            5 => Self::Nothing,
            6 => Self::OtherMembers,
            7 => Self::UnderWay,
            8 => Self::Replaced,
            9 => Self::Silent(nodes),
            10 => Self::OlderRelease(node()?),
            11 => Self::Unknown(node()?),
            12 => Self::Leads(node()?),
            13 => Self::NoAddress(node()?),
            14 => Self::OtherKind(node()?),
            15 => Self::Witnesses,
            other => return Err(invalid("reply.not_changed.why", other, "1 to 15")),
        })
    }
}

impl From<&HandoverError> for NotChangedMirror {
    fn from(why: &HandoverError) -> Self {
        let (why, node) = match why {
            HandoverError::NoVoter(node) => (1, Some(node)),
            HandoverError::Silent => (2, None),
            HandoverError::UnderWay => (3, None),
            HandoverError::TooLate(node) => (4, Some(node)),
            HandoverError::Witness(node) => (5, Some(node)),
        };
        Self { why: Some(why), nodes: node.into_iter().map(|node| node.0).collect() }
    }
}

impl TryFrom<NotChangedMirror> for HandoverError {
    type Error = WireError;

    fn try_from(mirror: NotChangedMirror) -> Result<Self, WireError> {
        let node =
            || present("reply.not_handed_over.node", mirror.nodes.first().copied().map(NodeId));
        Ok(match present("reply.not_handed_over.why", mirror.why)? {
            1 => Self::NoVoter(node()?),
            2 => Self::Silent,
            3 => Self::UnderWay,
            4 => Self::TooLate(node()?),
            5 => Self::Witness(node()?),
            other => return Err(invalid("reply.not_handed_over.why", other, "1 to 5")),
        })
    }
}

impl RequestMirror {
    pub(in crate::server) fn new(id: u64, request: &Request) -> Self {
        let asked = match request {
            Request::Register => AskedMirror::Register(Nothing {}),
            Request::Command { session, sequence, first_outstanding, command } => {
                AskedMirror::Command(CommandMirror {
                    session: Some(session.0),
                    sequence: Some(*sequence),
                    first_outstanding: Some(*first_outstanding),
                    command: Some(command.clone()),
                })
            }
            Request::Query { query } => AskedMirror::Query(query.clone()),
            Request::LeaseQuery { query } => AskedMirror::LeaseQuery(query.clone()),
            Request::LocalQuery { query } => AskedMirror::LocalQuery(query.clone()),
            Request::FollowerQuery { query } => AskedMirror::FollowerQuery(query.clone()),
            Request::Members => AskedMirror::Members(Nothing {}),
            Request::Status => AskedMirror::Status(Nothing {}),
            Request::ReadSnapshot { last, offset } => {
                AskedMirror::ReadSnapshot(ReadSnapshotMirror {
                    term: Some(last.term.0),
                    index: Some(last.index.0),
                    offset: Some(*offset),
                })
            }
            Request::WaitApplied { index } => AskedMirror::WaitApplied(index.0),
            Request::Campaign => AskedMirror::Campaign(Nothing {}),
            Request::Snapshot => AskedMirror::Snapshot(Nothing {}),
            Request::HandOver { to, within_ns } => AskedMirror::HandOver(HandOverMirror {
                to: to.map(|node| node.0),
                within_ns: Some(*within_ns),
            }),
            Request::Change(change) => AskedMirror::Change(change.into()),
        };
        Self { id: Some(id), asked: Some(asked) }
    }
}

impl TryFrom<RequestMirror> for (u64, Request) {
    type Error = WireError;

    fn try_from(mirror: RequestMirror) -> Result<Self, WireError> {
        let id = present("request.id", mirror.id)?;
        let request = match present("request.asked", mirror.asked)? {
            AskedMirror::Register(Nothing {}) => Request::Register,
            AskedMirror::Command(command) => Request::Command {
                session: SessionId(present("request.command.session", command.session)?),
                sequence: present("request.command.sequence", command.sequence)?,
                first_outstanding: present(
                    "request.command.first_outstanding",
                    command.first_outstanding,
                )?,
                command: super::own(present("request.command.command", command.command)?),
            },
            AskedMirror::Query(query) => Request::Query { query },
            AskedMirror::LeaseQuery(query) => Request::LeaseQuery { query },
            AskedMirror::LocalQuery(query) => Request::LocalQuery { query },
            AskedMirror::FollowerQuery(query) => Request::FollowerQuery { query },
            AskedMirror::Members(Nothing {}) => Request::Members,
            AskedMirror::Status(Nothing {}) => Request::Status,
            AskedMirror::ReadSnapshot(ReadSnapshotMirror { term, index, offset }) => {
                Request::ReadSnapshot {
                    last: LogId::new(
                        present("request.read_snapshot.term", term)?,
                        present("request.read_snapshot.index", index)?,
                    ),
                    offset: present("request.read_snapshot.offset", offset)?,
                }
            }
            AskedMirror::WaitApplied(index) => Request::WaitApplied { index: LogIndex(index) },
            AskedMirror::Campaign(Nothing {}) => Request::Campaign,
            AskedMirror::Snapshot(Nothing {}) => Request::Snapshot,
            AskedMirror::HandOver(HandOverMirror { to, within_ns }) => Request::HandOver {
                to: to.map(NodeId),
                within_ns: present("request.hand_over.within_ns", within_ns)?,
            },
            AskedMirror::Change(change) => Request::Change(change.try_into()?),
        };
        Ok((id, request))
    }
}

impl From<&Change> for ChangeMirror {
    fn from(change: &Change) -> Self {
        let address = |(node, address): &(NodeId, String)| AddressMirror {
            node: Some(node.0),
            address: Some(address.clone()),
        };
        Self {
            voters: numbers(&change.voters),
            learners: numbers(&change.learners),
            gone: numbers(&change.gone),
            only_if: change.only_if.as_ref().map(Into::into),
            renewed: numbers(&change.renewed),
            addresses: change.addresses.iter().map(address).collect(),
            witnesses: numbers(&change.witnesses),
        }
    }
}

impl TryFrom<ChangeMirror> for Change {
    type Error = WireError;

    fn try_from(mirror: ChangeMirror) -> Result<Self, WireError> {
        let ChangeMirror { voters, learners, gone, only_if, renewed, addresses, witnesses } =
            mirror;
        let lists = [
            voters.len(),
            learners.len(),
            gone.len(),
            renewed.len(),
            addresses.len(),
            witnesses.len(),
        ];

        if let Some(count) = lists.into_iter().find(|count| *count > MEMBERS_MAX) {
            return Err(invalid(
                "request.change",
                count as u64,
                format!("at most {MEMBERS_MAX} nodes in each list"),
            ));
        }

        let address = |AddressMirror { node, address }| {
            let node = present("request.change.addresses.node", node)?;
            Ok::<_, WireError>((
                NodeId(node),
                present("request.change.addresses.address", address)?,
            ))
        };

        let mut change = Self::default();
        (change.voters, change.learners, change.gone, change.renewed) =
            (nodes(voters), nodes(learners), nodes(gone), nodes(renewed));
        change.witnesses = nodes(witnesses);
        change.addresses = addresses.into_iter().map(address).collect::<Result<_, _>>()?;
        change.only_if = only_if.map(TryInto::try_into).transpose()?;
        Ok(change)
    }
}

impl ReplyMirror {
    pub(in crate::server) fn new(id: u64, reply: &Reply) -> Self {
        let output = |index: &LogIndex, output: &Bytes| OutputMirror {
            index: Some(index.0),
            output: Some(output.clone()),
        };
        let told = match reply {
            Reply::Registered { session } => Told::Registered(session.0),
            Reply::Applied { index, output: bytes } => Told::Applied(output(index, bytes)),
            Reply::Answered { applied, output: bytes } => Told::Answered(output(applied, bytes)),
            Reply::Refused(Refused::NotLeader { leader }) => {
                Told::NotLeader(NotLeaderMirror { leader: leader.map(|node| node.0) })
            }
            Reply::Refused(Refused::Busy | Refused::NoRoom) => Told::Busy(Nothing {}),
            Reply::Refused(Refused::TooLarge) => Told::TooLarge(Nothing {}),
            Reply::Refused(Refused::NotReady) => Told::NotReady(Nothing {}),
            Reply::Refused(Refused::Unreadable) => Told::Unreadable(Nothing {}),
            Reply::Status(status) => Told::Status(status::encode(status)),
            Reply::SnapshotBytes(bytes) => Told::SnapshotBytes(bytes.clone()),
            Reply::Unknown => Told::Unknown(Nothing {}),
            Reply::SessionExpired => Told::SessionExpired(Nothing {}),
            Reply::Forgotten => Told::Forgotten(Nothing {}),
            Reply::Campaigning => Told::Campaigning(Nothing {}),
            Reply::Refused(Refused::MayNotCampaign) => Told::MayNotCampaign(Nothing {}),
            Reply::SnapshotTaken { index } => Told::SnapshotTaken(index.0),
            Reply::NothingNew { index } => Told::NothingNew(index.0),
            Reply::Refused(Refused::NoSnapshot) => Told::NoSnapshot(Nothing {}),
            Reply::Refused(Refused::NotAllowed) => Told::NotAllowed(Nothing {}),
            Reply::Changed { index } => Told::Changed(index.0),
            Reply::NotChanged(why) => Told::NotChanged(why.into()),
            Reply::Members { since, members } => {
                Told::Members(MembersMirror { since: Some(since.0), members: Some(members.into()) })
            }
            Reply::HandedOver { to } => Told::HandedOver(to.0),
            Reply::NotHandedOver(why) => Told::NotHandedOver(why.into()),
        };

        Self {
            id: Some(id),
            told: Some(told),
            has_no_room: matches!(reply, Reply::Refused(Refused::NoRoom)),
        }
    }
}

impl TryFrom<ReplyMirror> for (u64, Reply) {
    type Error = WireError;

    fn try_from(mirror: ReplyMirror) -> Result<Self, WireError> {
        let id = present("reply.id", mirror.id)?;
        let reply = match present("reply.told", mirror.told)? {
            Told::Registered(session) => Reply::Registered { session: SessionId(session) },
            Told::Applied(applied) => Reply::Applied {
                index: LogIndex(present("reply.applied.index", applied.index)?),
                output: present("reply.applied.output", applied.output)?,
            },
            Told::Answered(answered) => Reply::Answered {
                applied: LogIndex(present("reply.answered.applied", answered.index)?),
                output: present("reply.answered.output", answered.output)?,
            },
            Told::NotLeader(refused) => {
                Reply::Refused(Refused::NotLeader { leader: refused.leader.map(NodeId) })
            }
            Told::Busy(Nothing {}) if mirror.has_no_room => Reply::Refused(Refused::NoRoom),
            Told::Busy(Nothing {}) => Reply::Refused(Refused::Busy),
            Told::TooLarge(Nothing {}) => Reply::Refused(Refused::TooLarge),
            Told::NotReady(Nothing {}) => Reply::Refused(Refused::NotReady),
            Told::Unreadable(Nothing {}) => Reply::Refused(Refused::Unreadable),
            Told::Status(bytes) => {
                Reply::Status(Box::new(present("reply.status", status::decode(bytes))?))
            }
            Told::SnapshotBytes(bytes) => Reply::SnapshotBytes(bytes),
            Told::Unknown(Nothing {}) => Reply::Unknown,
            Told::SessionExpired(Nothing {}) => Reply::SessionExpired,
            Told::Forgotten(Nothing {}) => Reply::Forgotten,
            Told::Campaigning(Nothing {}) => Reply::Campaigning,
            Told::MayNotCampaign(Nothing {}) => Reply::Refused(Refused::MayNotCampaign),
            Told::SnapshotTaken(index) => Reply::SnapshotTaken { index: LogIndex(index) },
            Told::NothingNew(index) => Reply::NothingNew { index: LogIndex(index) },
            Told::NoSnapshot(Nothing {}) => Reply::Refused(Refused::NoSnapshot),
            Told::NotAllowed(Nothing {}) => Reply::Refused(Refused::NotAllowed),
            Told::Changed(index) => Reply::Changed { index: LogIndex(index) },
            Told::NotChanged(mirror) => Reply::NotChanged(mirror.try_into()?),
            Told::Members(MembersMirror { since, members }) => Reply::Members {
                since: LogIndex(present("reply.members.since", since)?),
                members: present("reply.members.members", members)?.try_into()?,
            },
            Told::HandedOver(to) => Reply::HandedOver { to: NodeId(to) },
            Told::NotHandedOver(mirror) => Reply::NotHandedOver(mirror.try_into()?),
        };
        Ok((id, reply))
    }
}
