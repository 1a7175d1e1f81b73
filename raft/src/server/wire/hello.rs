//! The handshake of a connection. It names the sender, the receiver and the cluster.
//!
//! Not here: the receiver's check whether it was meant.

use prost::Message as _;

use super::message::{KINDS_AT_FIRST, PeerMirror};
use super::{Payload, WireError, narrow, present};
use crate::membership::is_address;
use crate::types::{BootNumber, ClusterId, NodeId, Peer};

/// The first message of both sides. Nothing else is accepted before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The cluster that the sender expects.
    pub cluster: ClusterId,
    /// The sender and its incarnation; `None` for a client.
    pub from: Option<Peer>,
    /// The member that the sender expects to reach.
    pub to: NodeId,
    /// The boot number of the sender; 0 for a client.
    pub boot: BootNumber,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(in crate::server) struct HelloMirror {
    #[prost(fixed64, optional, tag = "1")]
    cluster: Option<u64>,
    #[prost(message, optional, tag = "2")]
    from: Option<PeerMirror>,
    #[prost(uint64, optional, tag = "3")]
    to: Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    boot: Option<u64>,
    /// Set by a member that answers its clients' pings. It is no part of [`Hello`], which only
    /// identifies the sides.
    #[prost(bool, optional, tag = "5")]
    pub(in crate::server) answers_pings: Option<bool>,
    /// The kinds of messages that the sender knows ([`super::KINDS`]). The first release does not
    /// tell.
    #[prost(uint64, optional, tag = "6")]
    pub(in crate::server) kinds: Option<u64>,
    /// Set by a node that takes both sides for members of its cluster.
    #[prost(bool, optional, tag = "7")]
    pub(in crate::server) are_members: Option<bool>,
    /// The address of the sender, if it is a member that knows it. A client names that of a member,
    /// when it invites a new node.
    #[prost(string, optional, tag = "8")]
    pub(in crate::server) address: Option<String>,
    /// Set by a client that reads answers in the second encoding of values.
    #[prost(bool, optional, tag = "9")]
    pub(in crate::server) reads_second_format: Option<bool>,
    #[prost(message, optional, tag = "10")]
    pub(in crate::server) told: Option<Introduction>,
}

/// The facts that a handle tells about itself. Plain servers tell few, and releases up to 37f09a7
/// none.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(in crate::server) struct Introduction {
    /// A random number of this start. Copies of a folder differ in it.
    #[prost(fixed64, optional, tag = "1")]
    pub start: Option<u64>,
    /// The [origin](crate::server::connecting::cluster_pin) of its cluster.
    #[prost(fixed64, optional, tag = "2")]
    pub origin: Option<u64>,
    /// The sender's own address, whichever one was dialled.
    #[prost(string, optional, tag = "3")]
    pub address: Option<String>,
    /// A digest of its list.
    #[prost(fixed64, optional, tag = "4")]
    pub list: Option<u64>,
    /// A digest of the nodes with which it is ready to bootstrap a cluster.
    #[prost(fixed64, optional, tag = "5")]
    pub bootstrappers: Option<u64>,
    /// True if its server does not run yet.
    #[prost(bool, tag = "6")]
    pub is_starting: bool,
    /// True if it leaves the bootstrap to another node, or its place to a copy of its folder.
    #[prost(bool, tag = "7")]
    pub yields: bool,
    /// In an answer: the address that the question came from.
    #[prost(string, optional, tag = "8")]
    pub seen_from: Option<String>,
    /// In a question: the id of the running member that asks.
    #[prost(uint64, optional, tag = "9")]
    pub member: Option<u64>,
    /// In a question: true if a request follows, whichever member answers.
    #[prost(bool, tag = "10")]
    pub takes_any: bool,
    /// In an answer: the longest election timeout, if [default times grow](crate::server::pace)
    /// with it.
    #[prost(uint64, optional, tag = "16")]
    pub election_timeout_ns: Option<u64>,
    /// In a question: true if a member or an operator claims a [reserved
    /// place](crate::server::limits::places).
    #[prost(bool, tag = "17")]
    pub is_privileged: bool,
    /// In an answer: true if the server has no place for this client, and hangs up.
    #[prost(bool, tag = "18")]
    pub is_full: bool,
}

/// The abilities of the sender of a handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::server) struct Abilities {
    /// True if it answers its clients' pings.
    pub(in crate::server) answers_pings: bool,
    /// The highest number of a message kind that the sender understands.
    pub(in crate::server) kinds: u64,
    /// True if it takes both sides for members, and greets. The receiver may know better, and must
    /// be able to say so.
    pub(in crate::server) are_members: bool,
    /// The address of a member that it names.
    pub(in crate::server) address: Option<String>,
    pub(in crate::server) told: Introduction,
    /// True if it reads answers in the second encoding of values.
    pub(in crate::server) reads_second_format: bool,
}

impl Default for Abilities {
    fn default() -> Self {
        Self {
            answers_pings: false,
            kinds: KINDS_AT_FIRST,
            are_members: false,
            address: None,
            reads_second_format: false,
            told: Introduction::default(),
        }
    }
}

/// Decodes a handshake, and what its sender is able to do.
pub(in crate::server) fn decode_hello(
    payload: impl Payload,
) -> Result<(Hello, Abilities), WireError> {
    let mut mirror = HelloMirror::decode(payload)?;
    let mut told = mirror.told.take().unwrap_or_default();
    told.address.take_if(|address| !is_address(address));
    let abilities = Abilities {
        told,
        answers_pings: mirror.answers_pings == Some(true),
        kinds: mirror.kinds.unwrap_or(KINDS_AT_FIRST),
        are_members: mirror.are_members == Some(true),
        address: mirror.address.take().filter(|address| is_address(address)),
        reads_second_format: mirror.reads_second_format == Some(true),
    };
    Ok((mirror.try_into()?, abilities))
}

impl From<&Hello> for HelloMirror {
    fn from(hello: &Hello) -> Self {
        Self {
            cluster: Some(hello.cluster.0),
            from: hello.from.map(PeerMirror::from),
            to: Some(hello.to.0),
            boot: Some(hello.boot.0.into()),
            answers_pings: None,
            kinds: None,
            are_members: None,
            address: None,
            told: None,
            reads_second_format: None,
        }
    }
}

impl TryFrom<HelloMirror> for Hello {
    type Error = WireError;

    fn try_from(mirror: HelloMirror) -> Result<Self, WireError> {
        Ok(Self {
            cluster: ClusterId(present("hello.cluster", mirror.cluster)?),
            from: mirror
                .from
                .map(|peer| peer.read(["hello.from.node", "hello.from.incarnation"]))
                .transpose()?,
            to: NodeId(present("hello.to", mirror.to)?),
            boot: BootNumber(narrow("hello.boot", mirror.boot)?),
        })
    }
}
