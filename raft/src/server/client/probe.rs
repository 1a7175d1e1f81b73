//! Finds out who listens at an address, or at all addresses of a list.
//!
//! A server reveals its cluster and id even to a client that has guessed wrong, so the question is
//! a client's handshake. A node that belongs to no cluster answers with boot number 0, which no
//! server has.
//!
//! Not here: the answer of a starting node ([`crate::server::handle::bootstrap::responder`]), and
//! what it concludes (`handle/bootstrap/decision.rs`).

use core::net::SocketAddr;
use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::{Client, Options};
use crate::node::request::{Reply, Request};
use crate::scale::Scale;
use crate::server::connecting::cluster_pin::ClusterPin;
use crate::server::connecting::dialling::{Handshake, Trouble, all};
use crate::server::connecting::{cluster_pin, dialling};
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::server::network::Denial;
use crate::server::pace::Pace;
use crate::server::wire::codec::{self, Incoming, Receiver};
use crate::server::wire::{Abilities, Hello, Introduction};
use crate::status::Status;
use crate::types::{BootNumber, ClusterId, NodeId};

/// Time limit for each step of a question, and for an answer.
pub(in crate::server) const TIMEOUT_NS: u64 = 1_000_000_000;

/// The usual number of further questions to an address that may be a load balancer.
pub(in crate::server) const SAMPLES: usize = 6;

/// The node at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) struct Respondent {
    /// `None` if it waits for a cluster.
    pub cluster: Option<ClusterId>,
    pub node: NodeId,
}

/// A cluster that expects a node at this address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::server) struct Invitation {
    pub cluster: ClusterId,
    /// The address of a member, unless that member does not know it.
    pub address: Option<String>,
}

/// The whole answer of a node.
#[derive(Clone, Debug, Default)]
pub(in crate::server) struct Card {
    /// `None` if it waits for a cluster.
    pub cluster: Option<ClusterId>,
    pub node: NodeId,
    pub boot: BootNumber,
    pub told: Introduction,
    /// The round trip of the handshake.
    pub took_ns: u64,
    /// `None` if it was not asked for, or the node's server does not run.
    pub status: Option<Result<Status, String>>,
}

/// The question of a [`survey`].
#[derive(Clone, Debug, Default)]
pub(in crate::server) struct Question {
    pub cluster: ClusterId,
    /// With `takes_any`, members are asked for their status, too.
    pub told: Introduction,
    /// The number of further questions to an address that may be a load balancer.
    pub samples: usize,
    pub scale: Scale,
}

/// The result of probing one address of a name: a node, or the reason why none has answered.
#[derive(Clone, Debug)]
pub(in crate::server) struct Sighting {
    pub name: String,
    pub address: String,
    pub card: Result<Card, Trouble>,
}

/// The statuses that a [discovery](discover) waits for.
#[derive(Clone, Copy)]
pub(in crate::server) enum Needed {
    One,
    All,
}

impl Card {
    /// The address that the node tells as its own.
    pub fn address(&self) -> Option<&str> {
        self.told
            .address
            .as_deref()
            .or_else(|| cluster_pin::address_of(self.status.as_ref()?.as_ref().ok()?))
    }

    /// Equal for the answers of one process.
    pub const fn process(&self) -> (NodeId, Option<u64>) {
        (self.node, self.told.start)
    }
}

impl Question {
    pub fn for_status(scale: Scale, is_privileged: bool) -> Self {
        let told = Introduction { takes_any: true, is_privileged, ..Introduction::default() };
        Self { cluster: ClusterId(0), told, samples: SAMPLES, scale }
    }

    /// A member's question for the status.
    pub fn of_member(scale: Scale) -> Self {
        Self::for_status(scale, true)
    }
}

impl Sighting {
    /// The status of the member, or the reason why there is none.
    pub fn status(&self) -> Result<&Status, String> {
        match self.card.as_ref().map_err(ToString::to_string)? {
            Card { status: Some(status), .. } => status.as_ref().map_err(Clone::clone),
            Card { cluster: None, .. } => Err(format!(
                "{}: found a node that waits for a cluster, expected a member",
                self.address
            )),
            Card { node, .. } => {
                Err(format!("{}: found no status: node {node} is starting", self.address))
            }
        }
    }

    /// Returns whether a node has answered at an address that it does not tell as its own.
    pub fn is_detour(&self) -> bool {
        self.card.as_ref().is_ok_and(|card| {
            card.address().is_none_or(|own| own != self.name && own != self.address)
        })
    }
}

/// Asks who listens at an address. A node that waits for a cluster takes note of the invitation.
pub(in crate::server) async fn probe<E: Env>(
    env: &E,
    address: &str,
    invitation: Option<&Invitation>,
    scale: Scale,
) -> Result<Respondent, Trouble> {
    let cluster = invitation.map_or(ClusterId(0), |invitation| invitation.cluster);
    let ours =
        Abilities { address: invitation.and_then(|at| at.address.clone()), ..Abilities::default() };
    let (card, ..) = dialling::reach(env, address, scale.ns(TIMEOUT_NS), |stream| {
        ask(env, stream, cluster, ours.clone())
    })
    .await?;
    Ok(Respondent { cluster: card.cluster, node: card.node })
}

/// Asks every address of every name at the same time. Each name has at least one sighting, in the
/// order of the names.
pub(in crate::server) async fn survey<E: Env>(
    env: &E,
    names: &[String],
    question: &Question,
) -> Vec<Sighting> {
    let asked = Vec::from_iter(names.iter().map(|name| survey_name(env, name, question)));
    all(asked).await.concat()
}

/// Asks for the statuses of a cluster whose pace may be unknown, and learns it. It asks once more
/// if its time was too short for the answers that are `needed`.
pub(in crate::server) async fn discover<E: Env>(
    env: &E,
    names: &[String],
    pace: &Pace,
    is_privileged: bool,
    needed: Needed,
) -> Vec<Sighting> {
    let (mut scale, mut is_repeated) = (pace.of_attempts(), false);
    loop {
        let timeout_at = env.now().plus_ns(scale.ns(TIMEOUT_NS));
        let seen = survey(env, names, &Question::for_status(scale, is_privileged)).await;
        for card in seen.iter().flat_map(|seen| &seen.card) {
            pace.note_handshake(card.told.election_timeout_ns, card.took_ns);
        }

        let count = match needed {
            Needed::One => 1,
            Needed::All => seen.len(),
        };
        let has_timed_out = env.now() >= timeout_at && answers(&seen).len() < count;
        if is_repeated || !has_timed_out || pace.after_timeout() <= scale {
            return seen;
        }
        (scale, is_repeated) = (pace.after_timeout(), true);
    }
}

async fn survey_name<E: Env>(env: &E, name: &str, question: &Question) -> Vec<Sighting> {
    let addresses = match dialling::look_up(env, name, question.scale.ns(TIMEOUT_NS)).await {
        Ok(addresses) => addresses,
        Err(trouble) => {
            return vec![Sighting {
                name: name.to_owned(),
                address: name.to_owned(),
                card: Err(trouble),
            }];
        }
    };

    let asked =
        Vec::from_iter(addresses.iter().map(|address| sample(env, name, address, question)));
    let mut seen = all(asked).await.concat();
    if mutant!(OnlyFirstAddressAsked) {
        seen.truncate(1);
    }

    // A name such as `localhost` has addresses of both IP versions, and its node may listen at one
    // only.
    let version = |seen: &Sighting| seen.address.parse().ok().map(|at: SocketAddr| at.is_ipv4());
    let in_use = Vec::from_iter(seen.iter().filter(|seen| seen.card.is_ok()).map(version));
    seen.retain(|seen| in_use.is_empty() || in_use.contains(&version(seen)));
    seen
}

/// The different nodes that answer at one address, or the trouble there.
async fn sample<E: Env>(env: &E, name: &str, address: &str, question: &Question) -> Vec<Sighting> {
    let sighting = |card| Sighting { name: name.to_owned(), address: address.to_owned(), card };
    let first = sighting(visit(env, address, question).await);
    // A balancer hangs up if it has chosen a node that is down.
    if !first.is_detour() && !matches!(first.card, Err(Trouble::HungUp { .. })) {
        return vec![first];
    }
    let asked = Vec::from_iter((0..question.samples).map(|_| visit(env, address, question)));
    let mut cards =
        Vec::from_iter(all(asked).await.into_iter().flatten().chain(first.card.clone()));
    cards.sort_by_key(|card| (card.process(), !matches!(card.status, Some(Ok(_)))));
    cards.dedup_by_key(|card| card.process());
    if cards.is_empty() { vec![first] } else { cards.into_iter().map(Ok).map(sighting).collect() }
}

/// Asks one address over one connection, because a balancer would pass a second one to another
/// node.
async fn visit<E: Env>(env: &E, address: &str, question: &Question) -> Result<Card, Trouble> {
    let timeout_ns = question.scale.ns(TIMEOUT_NS);
    let ask = |stream| {
        ask(
            env,
            stream,
            question.cluster,
            Abilities { told: question.told.clone(), ..Abilities::default() },
        )
    };

    let (mut card, stream, receiver) =
        dialling::reach_among(env, vec![address.to_owned()], timeout_ns, ask).await?;
    if let Some(cluster) =
        card.cluster.filter(|_| question.told.takes_any && !card.told.is_starting)
    {
        card.status = Some(
            match dialling::in_time(
                env,
                timeout_ns.saturating_mul(2),
                status_over(stream, receiver),
            )
            .await
            {
                Ok(Some(status)) => Ok(status),
                Ok(None) if card.told.is_full => {
                    Err(Trouble::Full { address: address.to_owned() }.to_string())
                }
                // A member of 37f09a7 serves only a client that has named it.
                Ok(None) => status_at(env, cluster, card.node, address, question.scale).await,
                Err(error) => Err(format!("{address}: {error}")),
            },
        );
    }
    Ok(card)
}

async fn ask<E: Env>(
    env: &E,
    mut stream: E::Stream,
    cluster: ClusterId,
    ours: Abilities,
) -> Handshake<(Card, E::Stream, Receiver)> {
    let began = env.now();
    if let Err(error) =
        send(&mut stream, &Hello { cluster, from: None, to: NodeId(0), boot: BootNumber(0) }, ours)
            .await
    {
        return Handshake::failed(&error);
    }

    match receive(&mut stream).await {
        Handshake::Right((Hello { cluster, from: Some(peer), boot, .. }, receiver)) => {
            let (cluster, told) =
                ((boot != BootNumber(0)).then_some(cluster), receiver.abilities().told.clone());
            let took_ns = env.now().0.saturating_sub(began.0);
            Handshake::Right((
                Card { cluster, node: peer.node, boot, told, took_ns, status: None },
                stream,
                receiver,
            ))
        }
        Handshake::End => Handshake::End,
        Handshake::Denied(cause) => Handshake::Denied(cause),
        _ => Handshake::Wrong("found another program, expected a Squall node".to_owned()),
    }
}

async fn status_over(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    mut receiver: Receiver,
) -> Option<Status> {
    let mut bytes = BytesMut::new();
    codec::encode_request(1, &Request::Status, &codec::Limits::default(), &mut bytes).ok()?;
    stream.write_all(&bytes).await.ok()?;
    stream.flush().await.ok()?;
    loop {
        match receiver.next().ok()? {
            Some(Incoming::Reply { reply: Reply::Status(status), .. }) => return Some(*status),
            Some(Incoming::Ping) => {}
            Some(_) => return None,
            None => _ = stream.read_buf(receiver.buffer()).await.ok().filter(|read| *read > 0)?,
        }
    }
}

/// Asks a member for its status over a connection of its own. A member of an older release hangs up
/// at this request.
async fn status_at<E: Env>(
    env: &E,
    cluster: ClusterId,
    node: NodeId,
    address: &str,
    scale: Scale,
) -> Result<Status, String> {
    let cluster_pin =
        Arc::new(ClusterPin::new(Pace::known(scale), false).through(vec![address.to_owned()]));
    let client = Client::bound(env.clone(), Options::new(cluster, node, address), cluster_pin);
    match client.ask(Request::Status, scale.ns(2 * TIMEOUT_NS)).await {
        Ok(Reply::Status(status)) => Ok(*status),
        Ok(Reply::Refused(refused)) => Err(format!("{address}: {refused}")),
        _ => Err(client.trouble().map_or_else(
            || {
                format!(
                    "{address}: found no status: node {node} is starting, is overloaded, or runs \
                     an older release"
                )
            },
            |trouble| trouble.to_string(),
        )),
    }
}

/// The status of the member at an address, which must belong to this cluster if one is named.
pub(in crate::server) async fn member_at<E: Env>(
    env: &E,
    address: &str,
    expected: Option<ClusterId>,
    scale: Scale,
) -> Result<Status, String> {
    let seen =
        survey_name(env, address, &Question { samples: 0, ..Question::of_member(scale) }).await;
    let mut ours = answers(&seen);
    ours.retain(|(_, status)| expected.is_none_or(|expected| expected == status.cluster));
    best(&ours).map(|(_, status)| status.clone()).ok_or_else(|| {
        let other = |status: &Status| {
            format!("{address}: found a member of cluster {}, expected another one", status.cluster)
        };
        Vec::from_iter(seen.iter().map(|seen| seen.status().map_or_else(|why| why, other)))
            .join("; ")
    })
}

/// The status at every address of every name. A name with one address stands for that address.
#[inline(never)]
pub(in crate::server) fn statuses<'a, E: Env>(
    env: &'a E,
    names: &'a [String],
    pace: &'a Pace,
) -> Boxed<'a, Vec<(String, Result<Status, String>)>> {
    Box::pin(async move {
        let seen = discover(env, names, pace, true, Needed::All).await;
        let has_several = |one: &Sighting| {
            seen.iter().any(|other| other.name == one.name && other.address != one.address)
        };
        seen.iter()
            .map(|one| {
                (
                    if has_several(one) { &one.address } else { &one.name }.clone(),
                    one.status().cloned(),
                )
            })
            .collect()
    })
}

/// The statuses among these sightings, each with the name that was asked.
pub(in crate::server) fn answers(seen: &[Sighting]) -> Vec<(&str, &Status)> {
    seen.iter().filter_map(|seen| Some((seen.name.as_str(), seen.status().ok()?))).collect()
}

/// The first of the answers that know most about the members.
pub(in crate::server) fn best<'a>(
    answers: &[(&'a str, &'a Status)],
) -> Option<(&'a str, &'a Status)> {
    answers.iter().rev().copied().max_by_key(|(_, status)| {
        (cluster_pin::is_working(status), status.leader.is_some(), status.commit_index)
    })
}

pub(in crate::server) async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    hello: &Hello,
    ours: Abilities,
) -> io::Result<()> {
    let mut bytes = BytesMut::new();
    codec::encode_hello_with(ours, hello, &mut bytes);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

/// Reads a handshake. The receiver holds the abilities of its sender.
pub(in crate::server) async fn receive(
    stream: &mut (impl AsyncRead + Unpin),
) -> Handshake<(Hello, Receiver)> {
    let mut receiver = Receiver::new(codec::Limits::default());
    loop {
        match receiver.next() {
            Ok(Some(Incoming::Hello(hello))) => return Handshake::Right((hello, receiver)),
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
