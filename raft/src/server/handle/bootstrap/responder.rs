//! Answers [questions](crate::server::client::probe) for a node whose server does not run yet, and
//! notes who has called.
//!
//! Not here: what the node concludes from a call (`handle/bootstrap/discovery.rs`).

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::Semaphore;

use crate::scale::Scale;
use crate::server::client::probe::{Card, Invitation, TIMEOUT_NS, receive, send};
use crate::server::connecting::dialling::Handshake;
use crate::server::env::tasks::{Tasks, lock};
use crate::server::env::{Env, Listener as _};
use crate::server::network::Role;
use crate::server::wire::{Abilities, Hello, Introduction};
use crate::types::{BootNumber, ClusterId, NodeId, Peer};

/// The maximum number of questions that are answered at once.
const QUESTIONS_MAX: usize = 256;

/// The calls that a starting node has got.
#[derive(Clone, Debug, Default)]
pub(in crate::server::handle) struct Calls {
    /// The last operator who wants to add the node.
    pub operator: Option<Invitation>,
    /// The last member that expects a peer at this address, and whether it has this node's list.
    pub member: Option<(Invitation, bool)>,
    /// True if another starting node has found itself in the same list.
    pub has_sibling: bool,
}

/// The answer of a starting node, and its calls.
#[derive(Debug)]
pub(in crate::server::handle) struct Responder {
    pub answer: Mutex<Card>,
    pub calls: Mutex<Calls>,
    /// The only cluster whose members count as callers.
    only: Option<ClusterId>,
}

impl Responder {
    pub fn new(answer: Card, only: Option<ClusterId>) -> Arc<Self> {
        Arc::new(Self { answer: Mutex::new(answer), calls: Mutex::default(), only })
    }

    /// Answers questions while a future runs, and returns its result.
    pub async fn during<E: Env, T>(
        self: &Arc<Self>,
        env: &E,
        listener: &mut E::Listener,
        work: impl Future<Output = T>,
    ) -> T {
        let (tasks, places) = (Tasks::new(env.clone()), Arc::new(Semaphore::new(QUESTIONS_MAX)));
        let scale = Scale(lock(&self.answer).told.election_timeout_ns.unwrap_or(0));
        let mut work = std::pin::pin!(work);

        // Kept until this future ends or is dropped, which aborts the answers in flight.
        let mut in_flight = VecDeque::new();
        loop {
            let next =
                async { (Arc::clone(&places).acquire_owned().await, listener.accept().await) };
            let (place, accepted) = tokio::select! {
                biased;
                result = &mut work => return result,
                next = next => next,
            };
            let Ok(stream) = accepted else {
                env.sleep_until(env.now().plus_ns(TIMEOUT_NS / 100)).await;
                continue;
            };

            let (this, env) = (Arc::clone(self), env.clone());
            in_flight.push_front(tasks.spawn_owned(async move {
                crate::server::env::tasks::within(
                    &env,
                    scale.ns(TIMEOUT_NS),
                    this.respond(&env, stream),
                )
                .await;
                drop(place);
            }));
            in_flight.truncate(QUESTIONS_MAX);
        }
    }

    async fn respond<E: Env>(&self, env: &E, stream: E::Stream) {
        let Ok(Some(mut stream)) = env.admit(stream).await else { return };
        let Handshake::Right((hello, receiver)) = receive(&mut stream).await else { return };
        let Card { cluster, node, told, .. } = lock(&self.answer).clone();
        if env.role(&stream) != Role::Client {
            self.note(&hello, receiver.abilities(), &told);
        }

        // A member would take an answer for the beginning of a connection.
        if hello.from.is_none() {
            let (from, boot) =
                (Some(Peer { node, ..Peer::default() }), BootNumber(cluster.is_some().into()));
            let hello = Hello { cluster: cluster.unwrap_or_default(), from, to: NodeId(0), boot };
            let told = Introduction { seen_from: env.remote(&stream), ..told };
            // The other side asks again.
            drop(
                send(
                    &mut stream,
                    &hello,
                    Abilities { answers_pings: true, told, ..Abilities::default() },
                )
                .await,
            );
        }
    }

    fn note(&self, hello: &Hello, Abilities { address, told, .. }: &Abilities, own: &Introduction) {
        let (calls, invitation) = (
            &mut *lock(&self.calls),
            Invitation { cluster: hello.cluster, address: address.clone() },
        );
        if hello.from.is_some() {
            if self.only.is_none_or(|only| only == hello.cluster)
                && (address.is_some() || calls.member.is_none())
            {
                calls.member = Some((invitation, told.list == own.list));
            }
        } else if address.is_some() {
            calls.operator = Some(invitation);
        } else {
            calls.has_sibling |=
                told.is_starting && told.list == own.list && told.start != own.start;
        }
    }
}
