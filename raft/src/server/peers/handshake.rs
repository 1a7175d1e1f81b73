//! The first messages on a connection. They name the sender, its cluster and the receiver.
//!
//! The side that dialled speaks first. The other side answers a member only if it
//! [admits](super::roster) that member and is the one that was meant. A client always gets an
//! answer. Until both sides have identified, a connection can do nothing else, and it has little
//! time.
//!
//! Not here: deadlines, and the limit on unidentified connections ([`crate::server::listener`],
//! [`super::peer`]).

use std::io::{self, ErrorKind};

use bytes::BytesMut;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::applier::StateMachine;
use crate::server::connecting::cluster_pin;
use crate::server::env::Env;
use crate::server::network::{Denial, Flaw, Role};
use crate::server::shared_node::SharedNode;
use crate::server::stats::add;
use crate::server::wire::codec::{self, Incoming, Receiver};
use crate::server::wire::{Abilities, Hello, Introduction};
use crate::types::NodeId;

/// The id of a client in a handshake. Clients have no id of their own.
const CLIENT: NodeId = NodeId(0);

/// A connection whose other side has identified.
pub(in crate::server) struct Identified<E: Env> {
    pub(in crate::server) stream: E::Stream,
    /// Holds what has been read beyond the handshake.
    pub(in crate::server) receiver: Receiver,
    /// The handshake of the other side.
    pub(in crate::server) hello: Hello,
    /// True if this side dialled.
    pub(in crate::server) ours: bool,
}

/// Sends our handshake and receives the answer. Fails if no answer comes, or a wrong one.
pub(in crate::server) async fn dialled<S, E>(
    mut stream: E::Stream,
    ours: &Hello,
    shared: &SharedNode<S, E>,
) -> io::Result<Identified<E>>
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    if shared.env.role(&stream) != Role::Member {
        return Err(Denial::Theirs(Flaw::WrongRole).into());
    }
    send(&mut stream, To::Member(ours.to), ours, shared).await?;
    let mut receiver = Receiver::new(shared.limits.codec);
    let hello = receive(&mut stream, &mut receiver, shared).await?;
    let meant =
        hello.cluster == ours.cluster && hello.from.is_some_and(|peer| peer.node == ours.to);
    let is_apart = cluster_pin::differ(shared.profile.origin, receiver.abilities().told.origin);
    if !meant || is_apart || ours.from.map(|me| me.node) != Some(hello.to) {
        add(&shared.counters.strangers_refused, 1);
        return Err(ErrorKind::InvalidInput.into());
    }
    Ok(Identified { stream, receiver, hello, ours: true })
}

/// Receives the handshake of the other side. The caller decides whether to answer it with [`send`].
pub(in crate::server) async fn accepted<S, E>(
    mut stream: E::Stream,
    shared: &SharedNode<S, E>,
) -> io::Result<Identified<E>>
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let mut receiver = Receiver::new(shared.limits.codec);
    let hello = receive(&mut stream, &mut receiver, shared).await?;
    Ok(Identified { stream, receiver, hello, ours: false })
}

/// The receiver of a handshake.
#[derive(Clone, Copy)]
pub(in crate::server) enum To {
    Member(NodeId),
    Client { is_refused: bool },
}

/// Sends our handshake. Clients are told that their pings are answered.
pub(in crate::server) async fn send<S, E>(
    stream: &mut E::Stream,
    to: To,
    ours: &Hello,
    shared: &SharedNode<S, E>,
) -> io::Result<()>
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let mut bytes = BytesMut::new();
    let (profile, address) = (&shared.profile, shared.profile.address.clone());
    let told = Introduction {
        start: profile.start,
        origin: profile.origin,
        list: profile.list,
        ..Introduction::default()
    };
    let (to, abilities) = match to {
        To::Client { is_refused } => {
            let told = Introduction {
                address,
                election_timeout_ns: profile.scale.to_announce(),
                is_full: is_refused,
                ..told
            };
            (CLIENT, Abilities { answers_pings: true, told, ..Abilities::default() })
        }
        To::Member(to) => {
            let are_members = shared
                .look(|node| [shared.me, to].into_iter().all(|id| node.members().contains(id)));
            (
                to,
                Abilities {
                    kinds: shared.limits.kinds,
                    are_members,
                    address,
                    told,
                    ..Abilities::default()
                },
            )
        }
    };

    codec::encode_hello_with(abilities, &Hello { to, ..*ours }, &mut bytes);
    add(&shared.counters.frames_sent, 1);
    add(&shared.counters.bytes_sent, bytes.len() as u64);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

async fn receive<S, E>(
    stream: &mut E::Stream,
    receiver: &mut Receiver,
    shared: &SharedNode<S, E>,
) -> io::Result<Hello>
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    loop {
        match receiver.next() {
            Ok(Some(Incoming::Hello(hello))) => {
                add(&shared.counters.frames_received, 1);
                return Ok(hello);
            }
            Ok(None) if !receiver.is_assembling() => {}
            // Any other message before the handshake is as bad as an invalid frame. So is a part:
            // its message may be long, and an unidentified connection must not take so much memory.
            other => {
                add(&shared.counters.malformed, 1);
                let cause = match other {
                    Err(_) if Denial::is_tls(receiver.buffer()) => {
                        return Err(Denial::DemandsTls.into());
                    }
                    Err(error) => error.to_string(),
                    Ok(_) => "found another message, expected a handshake".to_owned(),
                };
                return Err(io::Error::new(ErrorKind::InvalidData, cause));
            }
        }

        let received = receiver.buffer();
        let read = stream.read_buf(received).await?;
        add(&shared.counters.bytes_received, read as u64);
        if read == 0 {
            add(&shared.counters.cut_off, u64::from(receiver.end().is_err()));
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if let Some(denial) = Denial::in_answer(received) {
            add(&shared.counters.malformed, 1);
            return Err(denial.into());
        }
    }
}
