//! Connections that break the protocol, and what a server must do with each. No honest member or
//! client shows these defences.
//!
//! Not here: the visits themselves ([`super::defences`]).

use bytes::BytesMut;
use squall_raft::config::Config;
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::{self, TooLong};
use squall_raft::server::limits::Limits;
use squall_raft::server::stats::Stats;
use squall_raft::server::wire::Hello;
use squall_raft::types::{BootNumber, ClusterId, LogIndex, NodeId, Peer, Term};

/// The term of all messages from visitors. No server may adopt it.
pub(super) const TERM: Term = Term(1 << 20);

/// A node that no cluster has.
pub(super) const UNKNOWN: NodeId = NodeId(999);

/// A request that its client gives up before it is sent. Nobody else makes it.
pub(super) const WITHDRAWN: Request = Request::HandOver { to: Some(UNKNOWN), within_ns: 1 };

/// One connection.
pub(super) struct Visitor {
    /// A description for reports.
    pub who: &'static str,
    /// The bytes that it sends at once.
    pub says: Vec<u8>,
    /// True if it continues with pings.
    pub pings: bool,
    /// True if it takes nothing but the server's handshake.
    pub is_deaf: bool,
    /// The number of equal visitors that come first, and stay.
    pub behind: usize,
    /// True if the server answers its handshake.
    pub is_greeted: bool,
    /// The shortest and the longest time until the server hangs up.
    pub stays_ns: (u64, u64),
    /// The server's counter that must rise.
    pub counter: fn(&Stats) -> u64,
}

impl Visitor {
    /// A visitor whose bytes are refused at once.
    fn malformed(who: &'static str, says: Vec<u8>) -> Self {
        let counter = |stats: &Stats| stats.malformed;
        Self {
            who,
            says,
            pings: false,
            is_deaf: false,
            behind: 0,
            is_greeted: false,
            stays_ns: (0, 0),
            counter,
        }
    }

    /// A visitor that continues with pings, and takes nothing. The server waits until a short write
    /// is overdue.
    fn deaf(who: &'static str, says: Vec<u8>, limits: &Limits) -> Self {
        let stays_ns = (limits.write_ns, limits.write_deadline_ns(limits.write_bytes + (1 << 10)));
        Self {
            pings: true,
            is_deaf: true,
            stays_ns,
            counter: |stats| stats.write_timeouts,
            ..Self::malformed(who, says)
        }
    }

    /// A visitor whose handshake is refused.
    fn refused(who: &'static str, hello: &Hello) -> Self {
        Self { counter: |stats| stats.strangers_refused, ..Self::malformed(who, handshake(hello)) }
    }

    /// A visitor for which the server waits until a limit.
    fn idle(who: &'static str, says: Vec<u8>, limit_ns: u64) -> Self {
        Self {
            stays_ns: (limit_ns, limit_ns),
            counter: |stats| stats.idle_closed,
            ..Self::malformed(who, says)
        }
    }
}

/// All visitors of a server. Some claim to be `peer`, which must be down.
pub(super) fn all(host: &Config, limits: &Limits, peer: Option<Peer>) -> Vec<Visitor> {
    let client = Hello { cluster: host.cluster, from: None, to: host.me.node, boot: BootNumber(1) };
    let mut all = strangers(&client, limits);
    all.extend(peer.into_iter().flat_map(|peer| members(&client, (peer, host.me), limits)));
    all.extend(
        clients(&client, limits).into_iter().map(|visitor| Visitor { is_greeted: true, ..visitor }),
    );
    all
}

/// A member that the server does not know. It may be the leader, if the server has missed a change
/// and hears no other one.
pub(super) fn unknown_member(host: &Config, limits: &Limits, has_leader: bool) -> Visitor {
    let from = Some(Peer { node: UNKNOWN, ..Peer::default() });
    let hello = Hello { cluster: host.cluster, from, to: host.me.node, boot: BootNumber(1) };
    if has_leader {
        return Visitor::refused("an unknown member", &hello);
    }
    let silent =
        Visitor::idle("an unknown member that may lead", handshake(&hello), limits.idle_ns);
    Visitor {
        is_greeted: true,
        stays_ns: (limits.idle_ns, limits.idle_ns + limits.keepalive_ns),
        ..silent
    }
}

fn strangers(client: &Hello, limits: &Limits) -> Vec<Visitor> {
    vec![
        Visitor::idle("a silent stranger", Vec::new(), limits.handshake_ns),
        Visitor::idle(
            "a stranger with an incomplete handshake",
            cut_short(handshake(client)),
            limits.handshake_ns,
        ),
        Visitor::malformed("a browser", b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        Visitor::malformed("a stranger with a request", request()),
        Visitor::malformed("a stranger with a part of a message", cut_short(in_parts())),
    ]
}

fn clients(client: &Hello, limits: &Limits) -> Vec<Visitor> {
    let then = |bytes: Vec<u8>| [handshake(client), bytes].concat();
    let reply = encoded(|limits, bytes| codec::encode_reply(1, &Reply::Unknown, limits, bytes));
    vec![
        Visitor::refused(
            "a client of another cluster",
            &Hello { cluster: other(client.cluster), ..*client },
        ),
        Visitor::refused("a client of another node", &Hello { to: UNKNOWN, ..*client }),
        Visitor::idle("a silent client", then(Vec::new()), limits.session_idle_ns),
        Visitor::idle(
            "a client that stops inside of a frame",
            then(cut_short(request())),
            limits.session_idle_ns,
        ),
        Visitor::deaf("a client that takes no answer", then(request()), limits),
        Visitor::malformed("a client with a reply", then(reply)),
        Visitor::malformed("a client with a damaged request", then(damaged(request(), 1))),
        Visitor::malformed(
            "a client with a damaged first part",
            then(damaged(in_parts(), codec::PART_BYTES_MIN as usize / 2)),
        ),
        Visitor::malformed("a client with a damaged last part", then(damaged(in_parts(), 1))),
        Visitor::malformed(
            "a client with too long a frame",
            then(ping_of_length(limits.codec.frame_bytes_max + 1)),
        ),
        Visitor { behind: limits.sessions_max, ..Visitor::refused("one client too many", client) },
    ]
}

fn members(client: &Hello, (from, to): (Peer, Peer), limits: &Limits) -> Vec<Visitor> {
    let hello = Hello { from: Some(from), ..*client };
    let then = |bytes: Vec<u8>| [handshake(&hello), bytes].concat();
    let envelope = Envelope { cluster: hello.cluster, from, to, term: TERM, ..Envelope::default() };
    let astray =
        [Envelope { cluster: other(hello.cluster), ..envelope }, Envelope { to: from, ..envelope }];
    let impostor = Visitor::malformed(
        "a member that speaks as another one",
        then(heartbeat(Envelope { from: to, ..envelope })),
    );
    let length = limits.codec.frame_bytes_max;
    let frame_ns = limits.write_deadline_ns(length as usize) + limits.idle_ns;
    let endless =
        Visitor::idle("a member whose frame never ends", then(ping_of_length(length)), frame_ns);
    let greeted = [
        Visitor::idle(
            "a member with messages for others",
            then(astray.map(heartbeat).concat()),
            limits.idle_ns,
        ),
        Visitor::deaf("a member that takes no message", then(Vec::new()), limits),
        Visitor::malformed(
            "a member with a damaged message",
            then(damaged(heartbeat(envelope), 1)),
        ),
        Visitor::malformed("a member with a request", then(request())),
        Visitor::malformed("a member with too long a frame", then(ping_of_length(length + 1))),
        Visitor { counter: |stats| stats.impostors, ..impostor },
        Visitor { pings: true, stays_ns: (frame_ns, frame_ns + limits.idle_ns), ..endless },
    ];

    // The server may first wait for its own dial, and it looks for silence only at its beats.
    let late_ns = limits.handshake_ns + limits.keepalive_ns;
    let late = |visitor: Visitor| Visitor {
        is_greeted: true,
        stays_ns: (visitor.stays_ns.0, visitor.stays_ns.1 + late_ns),
        ..visitor
    };
    let refused = [
        Visitor::refused(
            "a member of another cluster",
            &Hello { cluster: other(hello.cluster), ..hello },
        ),
        Visitor::refused("a member that means another node", &Hello { to: UNKNOWN, ..hello }),
    ];
    greeted.into_iter().map(late).chain(refused).collect()
}

/// Another cluster.
pub(super) const fn other(cluster: ClusterId) -> ClusterId {
    ClusterId(!cluster.0)
}

fn cut_short(mut frame: Vec<u8>) -> Vec<u8> {
    frame.pop();
    frame
}

fn encoded(encode: impl FnOnce(&codec::Limits, &mut BytesMut) -> Result<(), TooLong>) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    encode(&codec::Limits::default(), &mut bytes).expect("a short message");
    bytes.into()
}

fn handshake(hello: &Hello) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    codec::encode_hello(hello, &mut bytes);
    bytes.into()
}

fn request() -> Vec<u8> {
    encoded(|limits, bytes| codec::encode_request(1, &Request::Members, limits, bytes))
}

fn heartbeat(envelope: Envelope) -> Vec<u8> {
    let message = Message { envelope, body: Body::Heartbeat { commit: LogIndex(0) } };
    encoded(|limits, bytes| codec::encode_message(&message, limits, bytes))
}

/// Flips a bit this many bytes before the end.
fn damaged(mut frames: Vec<u8>, before_end: usize) -> Vec<u8> {
    let place = frames.len() - before_end;
    frames[place] ^= 1;
    frames
}

/// A request in two parts. The second one is short.
fn in_parts() -> Vec<u8> {
    encoded(|limits, bytes| {
        let query = vec![0; codec::PART_BYTES_MIN as usize].into();
        codec::encode_request(
            1,
            &Request::Query { query },
            &codec::Limits { part_bytes: codec::PART_BYTES_MIN, ..*limits },
            bytes,
        )
    })
}

/// A ping whose header announces this length. The true one is 0.
pub(super) fn ping_of_length(length: u32) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    codec::encode_ping(&mut bytes);
    bytes[4..8].copy_from_slice(&length.to_le_bytes());
    bytes.into()
}
