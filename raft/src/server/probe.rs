//! Finds out who listens at an address, and answers that question for a node whose server does not run yet.
//!
//! A server tells its cluster and id even to a client that has guessed wrong, so the question is a client's handshake. A node
//! that belongs to no cluster answers with boot number 0, which no server has.
//!
//! Not here: what a starting node concludes from the answers (`handle/finding.rs`).

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::Semaphore;

use super::client::{Client, Options};
use super::codec::{self, Incoming, KINDS_AT_FIRST, Receiver};
use super::dialling::{self, Handshake, Trouble};
use super::env::{Env, Listener as _};
use super::network::{Denial, Role};
use super::tasks::{Tasks, lock};
use super::wire::Hello;
use crate::node::request::{Reply, Request};
use crate::status::Status;
use crate::types::{BootNumber, ClusterId, NodeId, Peer};

/// Time limit for each step of a question, and for an answer.
const PATIENCE_NS: u64 = 1_000_000_000;

/// The most questions that are answered at once.
const QUESTIONS_MAX: usize = 64;

/// The node at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Found {
    /// `None` if it waits for a cluster.
    pub cluster: Option<ClusterId>,
    pub node: NodeId,
}

/// A cluster that expects a node at this address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Invitation {
    pub cluster: ClusterId,
    /// The address of a member, unless that member does not know it.
    pub address: Option<String>,
}

/// Asks who listens at an address. A node that waits for a cluster takes note of the invitation.
pub(super) async fn probe<E: Env>(env: &E, address: &str, invitation: Option<&Invitation>) -> Result<Found, Trouble> {
    let cluster = invitation.map_or(ClusterId(0), |invitation| invitation.cluster);
    let hello = Hello { cluster, from: None, to: NodeId(0), boot: BootNumber(0) };
    let mut bytes = BytesMut::new();
    codec::encode_hello_knowing(KINDS_AT_FIRST, false, invitation.and_then(|at| at.address.as_deref()), &hello, &mut bytes);
    let bytes = &bytes;
    let ask = |mut stream: E::Stream| async move {
        if let Err(error) = say(&mut stream, bytes).await {
            return Handshake::failed(&error);
        }
        match hear(&mut stream).await {
            Handshake::Right((Hello { cluster, from: Some(peer), boot, .. }, _)) => {
                Handshake::Right(Found { cluster: (boot != BootNumber(0)).then_some(cluster), node: peer.node })
            }
            Handshake::End => Handshake::End,
            Handshake::Denied(cause) => Handshake::Denied(cause),
            _ => Handshake::Wrong("found another program, expected a Squall node".to_owned()),
        }
    };
    dialling::reach(env, address, PATIENCE_NS, ask).await
}

/// Asks a member for its status over a connection of its own. A member of an older release hangs up at this request.
pub(super) async fn status_at<E: Env>(env: &E, cluster: ClusterId, node: NodeId, address: &str) -> Result<Status, String> {
    let client = Client::new(env.clone(), Options::new(cluster, node, address));
    match client.ask(Request::Status, 2 * PATIENCE_NS).await {
        Ok(Reply::Status(status)) => Ok(*status),
        Ok(Reply::Refused(refused)) => Err(format!("{address}: {refused}")),
        _ => Err(client.trouble().map_or_else(
            || format!("{address}: found no status: node {node} is starting, is overloaded, or runs an older release"),
            |trouble| trouble.to_string(),
        )),
    }
}

/// The status of the member at an address, which must belong to this cluster if one is named.
pub(super) async fn member_at<E: Env>(env: &E, address: &str, expected: Option<ClusterId>) -> Result<Status, String> {
    match probe(env, address, None).await.map_err(|trouble| trouble.to_string())? {
        Found { cluster: Some(cluster), node } if expected.is_none_or(|expected| expected == cluster) => {
            status_at(env, cluster, node, address).await
        }
        Found { cluster: Some(cluster), .. } => {
            Err(format!("{address}: found a member of cluster {cluster}, expected another one"))
        }
        Found { cluster: None, .. } => Err(format!("{address}: found a node that waits for a cluster, expected a member")),
    }
}

async fn say(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

/// Reads a handshake, and the address that it names.
async fn hear(stream: &mut (impl AsyncRead + Unpin)) -> Handshake<(Hello, Option<String>)> {
    let mut receiver = Receiver::new(codec::Limits::default());
    loop {
        match receiver.next() {
            Ok(Some(Incoming::Hello(hello))) => return Handshake::Right((hello, receiver.abilities().address.clone())),
            Ok(None) if !receiver.is_assembling() => {}
            Ok(_) | Err(_) => return Handshake::Wrong(String::new()),
        }
        let received = receiver.buffer();
        match stream.read_buf(received).await {
            Ok(0) => return Handshake::End,
            Ok(_) => {}
            Err(error) => return Handshake::failed(&error),
        }
        if let Some(cause) = Denial::in_answer(received) {
            return Handshake::Denied(cause);
        }
    }
}

/// The answer of a node whose server does not run yet, and the last invitation that it has got.
#[derive(Debug)]
pub(super) struct Responder {
    pub answer: Mutex<Found>,
    pub invitation: Mutex<Option<Invitation>>,
}

impl Responder {
    pub fn new(answer: Found) -> Arc<Self> {
        Arc::new(Self { answer: Mutex::new(answer), invitation: Mutex::default() })
    }

    /// Answers questions while a future runs, and returns its result.
    pub async fn during<E: Env, T>(self: &Arc<Self>, env: &E, listener: &mut E::Listener, work: impl Future<Output = T>) -> T {
        let (tasks, places) = (Tasks::new(env.clone()), Arc::new(Semaphore::new(QUESTIONS_MAX)));
        let mut work = std::pin::pin!(work);
        // Kept until this future ends or is dropped, which aborts the answers under way.
        let mut under_way = VecDeque::new();
        loop {
            let next = async { (Arc::clone(&places).acquire_owned().await, listener.accept().await) };
            let (place, accepted) = tokio::select! {
                biased;
                result = &mut work => return result,
                next = next => next,
            };
            let Ok(stream) = accepted else {
                env.sleep_until(env.now().plus_ns(PATIENCE_NS / 100)).await;
                continue;
            };
            let (this, env) = (Arc::clone(self), env.clone());
            under_way.push_front(tasks.spawn_owned(async move {
                super::within(&env, PATIENCE_NS, this.respond(&env, stream)).await;
                drop(place);
            }));
            under_way.truncate(QUESTIONS_MAX);
        }
    }

    async fn respond<E: Env>(&self, env: &E, stream: E::Stream) {
        let Ok(Some(mut stream)) = env.admit(stream).await else { return };
        let Handshake::Right((hello, address)) = hear(&mut stream).await else { return };
        if (hello.from.is_some() || address.is_some()) && env.role(&stream) != Role::Client {
            let known = &mut *lock(&self.invitation);
            if address.is_some() || known.is_none() {
                *known = Some(Invitation { cluster: hello.cluster, address });
            }
        }
        // A member would take an answer for the beginning of a connection.
        if hello.from.is_none() {
            let Found { cluster, node } = *lock(&self.answer);
            let (from, boot) = (Some(Peer { node, ..Peer::default() }), BootNumber(cluster.is_some().into()));
            let mut bytes = BytesMut::new();
            codec::encode_welcome(&Hello { cluster: cluster.unwrap_or_default(), from, to: NodeId(0), boot }, &mut bytes);
            // The other side asks again.
            drop(say(&mut stream, &bytes).await);
        }
    }
}
