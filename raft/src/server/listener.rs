//! Accepts connections, receives their handshakes, and passes them to the tasks of peers and clients.
//!
//! Anybody may connect. So a connection without a valid handshake has little time, and the number of such connections is limited.
//!
//! Not here: the content of a handshake ([`super::handshake`]).

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::client_connection;
use super::env::{Env, Listener as _};
use super::handshake::{self, Identified};
use super::roster::Roster;
use super::shared_node::SharedNode;
use super::stats::add;
use super::tasks::Tasks;
use super::wire::Hello;
use crate::applier::StateMachine;

/// The state that is needed to accept connections.
pub(super) struct Acceptor<S: StateMachine, E: Env> {
    pub(super) shared: Arc<SharedNode<S, E>>,
    pub(super) roster: Arc<Roster<S, E>>,
    /// Tasks for handshakes and for the requests of clients.
    pub(super) entrance: Arc<Tasks<E>>,
    /// Tasks that answer clients. They outlive the tasks that read the requests.
    pub(super) answers: Arc<Tasks<E>>,
    pub(super) unidentified: Arc<Semaphore>,
    pub(super) sessions: Arc<Semaphore>,
}

/// Accepts connections, for ever.
pub(super) async fn listen<S, E>(acceptor: Arc<Acceptor<S, E>>, mut listener: E::Listener)
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let (shared, entrance) = (Arc::clone(&acceptor.shared), Arc::clone(&acceptor.entrance));
    loop {
        // The semaphore is never closed. While all places are taken, new connections wait in the system's backlog.
        let Ok(place) = Arc::clone(&acceptor.unidentified).acquire_owned().await else {
            return;
        };
        let Ok(stream) = listener.accept().await else {
            // Most likely the process has no free descriptors. Trying again at once would only spin.
            shared.env.sleep_until(shared.env.now().plus_ns(shared.limits.redial_min_ns)).await;
            continue;
        };
        let acceptor = Arc::clone(&acceptor);
        entrance.spawn(async move {
            let identified = acceptor.receive(stream).await;
            drop(place);
            if let Some(identified) = identified {
                acceptor.pass_on(identified).await;
            }
        });
    }
}

impl<S: StateMachine + Send + 'static, E: Env> Acceptor<S, E> {
    /// Receives a handshake and answers it, within the time limit.
    async fn receive(&self, stream: E::Stream) -> Option<Identified<E>> {
        let shared = &self.shared;
        let deadline = shared.env.now().plus_ns(shared.limits.handshake_ns);
        let handshake = async {
            let mut identified = handshake::accepted(stream, shared).await?;
            let is_right = self.is_right(&identified.hello, identified.receiver.abilities().are_members);
            add(&shared.counters.strangers_refused, u64::from(!is_right));
            // A client that meant another member is told which member this is, so that its settings can be corrected.
            if is_right || identified.hello.from.is_none() {
                let to = identified.hello.from.map(|peer| peer.node);
                handshake::say(&mut identified.stream, to, &self.roster.hello, shared).await?;
            }
            is_right.then_some(identified)
        };
        tokio::select! {
            biased;
            identified = handshake => identified,
            () = shared.env.sleep_until(deadline) => {
                add(&shared.counters.idle_closed, 1);
                None
            }
        }
    }

    /// Returns whether the sender means this cluster and node, and is a member or a client.
    fn is_right(&self, hello: &Hello, are_members: bool) -> bool {
        let is_meant = hello.cluster == self.roster.hello.cluster && hello.to == self.shared.me;
        is_meant && hello.from.is_none_or(|peer| self.roster.admit(peer.node, are_members))
    }

    async fn pass_on(&self, identified: Identified<E>) {
        match identified.hello.from {
            Some(peer) => {
                if let Some(slot) = self.roster.slot(peer.node) {
                    slot.offer(identified);
                }
            }
            None => {
                // A client above the limit is disconnected, so that it tries another member.
                let place = Arc::clone(&self.sessions).try_acquire_owned().ok();
                let Some(place) = place.filter(|_| self.shared.env.has_room_for_client(&identified.stream)) else {
                    add(&self.shared.counters.strangers_refused, 1);
                    return;
                };
                add(&self.shared.counters.sessions, 1);
                client_connection::serve(Arc::clone(&self.shared), Arc::clone(&self.answers), place, identified).await;
            }
        }
    }
}
