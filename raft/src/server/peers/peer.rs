//! One task per peer. It keeps one connection to the peer, which either side may have dialled and
//! both sides use.
//!
//! ```text
//!            +---- pause (backoff, jitter) <---- dial failed, connection ended
//!            v                                        ^
//!         dialling ---- both identified ----> connected -+
//!            |                                ^
//!            +---- the peer dialled ----------+
//! ```
//!
//! Both sides may dial at once. Then the connection that the member with the smaller id dialled
//! stays. While its own dial is in flight, that member lets the peer's connection wait, and takes
//! it only if its own dial fails. The other member drops its own connection as soon as the peer's
//! arrives.
//!
//! A peer that dials again has lost the present connection. So a newer connection always replaces
//! an older one of the same side.
//!
//! Not here: the messages on the connection ([`super::connection`]), and who may connect
//! ([`crate::server::listener`]).

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use super::addresses::Addresses;
use super::connection::{self, Link};
use super::handshake;
use super::handshake::Identified;
use crate::applier::StateMachine;
use crate::server::connecting::backoff::Backoff;
use crate::server::connecting::dialling::{self, Handshake, Trouble};
use crate::server::env::Env;
use crate::server::env::tasks::{Tasks, lock};
use crate::server::queues::lanes::Lanes;
use crate::server::shared_node::SharedNode;
use crate::server::shared_node::report::Outage;
use crate::server::stats::add;
use crate::server::wire::Hello;
use crate::types::{LocalTime, NodeId};

/// The part of a peer that its task shares: the listener leaves connections here, and the log names
/// another address.
pub(in crate::server) struct PeerSlot<E: Env> {
    addresses: Mutex<Addresses>,
    /// The latest connection that the peer has dialled and that was not taken yet.
    waiting: Mutex<Option<Identified<E>>>,
    /// Notified when a connection waits, and when there is an address to dial again.
    offered: Notify,
}

impl<E: Env> PeerSlot<E> {
    pub(in crate::server) fn new(addresses: Addresses) -> Self {
        Self { addresses: Mutex::new(addresses), waiting: Mutex::new(None), offered: Notify::new() }
    }

    pub(in crate::server) fn addresses(&self) -> Addresses {
        lock(&self.addresses).clone()
    }

    /// Changes the addresses for the next dial.
    pub(in crate::server) fn change<R>(&self, change: impl FnOnce(&mut Addresses) -> R) -> R {
        let addresses = &mut *lock(&self.addresses);
        let had_none = addresses.to_dial().is_empty();
        let result = change(addresses);
        if had_none && !addresses.to_dial().is_empty() {
            self.offered.notify_one();
        }
        result
    }

    /// Leaves a connection for the peer's task. It replaces an older one that still waits.
    pub(in crate::server) fn offer(&self, identified: Identified<E>) {
        *lock(&self.waiting) = Some(identified);
        self.offered.notify_one();
    }

    fn take(&self) -> Option<Identified<E>> {
        lock(&self.waiting).take()
    }

    async fn next(&self) -> Identified<E> {
        loop {
            if let Some(identified) = self.take() {
                return identified;
            }
            self.offered.notified().await;
        }
    }

    /// Waits until the peer can be dialled, or returns the connection that it has dialled before.
    async fn next_without_address(&self) -> Option<Identified<E>> {
        while lock(&self.addresses).to_dial().is_empty() {
            if let Some(identified) = self.take() {
                return Some(identified);
            }
            self.offered.notified().await;
        }
        None
    }

    /// Waits until the peer has offered a connection.
    async fn offered(&self) {
        while lock(&self.waiting).is_none() {
            self.offered.notified().await;
        }
    }
}

/// The state of a peer's task.
pub(in crate::server) struct Peer<S: StateMachine, E: Env> {
    pub(in crate::server) shared: Arc<SharedNode<S, E>>,
    pub(in crate::server) tasks: Arc<Tasks<E>>,
    pub(in crate::server) slot: Arc<PeerSlot<E>>,
    pub(in crate::server) lanes: Arc<Lanes>,
    pub(in crate::server) id: NodeId,
    /// The handshake that this side sends.
    pub(in crate::server) hello: Hello,
}

impl<S: StateMachine + Send + 'static, E: Env> Peer<S, E> {
    /// Keeps a connection to the peer, for ever.
    pub(super) async fn keep_connected(self) {
        let limits = &self.shared.limits;
        let mut backoff =
            Backoff::new(limits.redial_min_ns, limits.redial_max_ns, self.shared.env.entropy());
        let mut connections: u64 = 0;
        loop {
            let mut identified = self.connect(&mut backoff).await;
            let since = self.shared.env.now();
            // A newer connection from the peer replaces the one in use, until one ends by itself.
            loop {
                connections += 1;
                add(&self.shared.counters.connections, 1);
                add(&self.shared.counters.reconnects, u64::from(connections > 1));
                let ours_since = identified.ours.then(|| self.shared.env.now());
                let link = Link {
                    shared: &self.shared,
                    tasks: &self.tasks,
                    lanes: &self.lanes,
                    peer: self.id,
                };
                tokio::select! {
                    biased;
                    newer = self.replacement(ours_since) => identified = newer,
                    () = connection::serve(link, identified) => break,
                }
            }
            self.rest(since, &mut backoff).await;
        }
    }

    /// Waits for a connection from the peer that replaces the present one.
    async fn replacement(&self, ours_since: Option<LocalTime>) -> Identified<E> {
        loop {
            let newer = self.slot.next().await;
            let late = ours_since.is_some_and(|since| {
                self.shared.env.now() < since.plus_ns(self.shared.limits.handshake_ns)
            });
            if !(late && self.ours_counts()) {
                return newer;
            }
            // Both sides dialled at the same time, and our connection is the one that stays.
        }
    }

    /// Returns whether our connection stays if both sides dialled.
    fn ours_counts(&self) -> bool {
        self.hello.from.is_some_and(|me| me.node < self.id)
    }

    /// Waits after a connection has ended, because a peer that identifies and hangs up at once must
    /// not cause a busy loop. After a long connection there is no pause.
    async fn rest(&self, since: LocalTime, backoff: &mut Backoff) {
        let env = &self.shared.env;
        if env.now() >= since.plus_ns(self.shared.limits.redial_max_ns) {
            backoff.reset();
            return;
        }
        tokio::select! {
            biased;
            () = self.slot.offered() => {}
            () = env.sleep_until(env.now().plus_ns(backoff.next_delay_ns())) => {}
        }
    }

    /// Waits until either side has reached the other.
    async fn connect(&self, backoff: &mut Backoff) -> Identified<E> {
        loop {
            let identified = match self.slot.next_without_address().await {
                None => self.dial_on(backoff).await,
                theirs => theirs,
            };
            if let Some(identified) = identified {
                self.lanes.peer_answered();
                return identified;
            }
            backoff.reset();
        }
    }

    /// Dials until either side has reached the other. `None` if the peer is no longer a member.
    async fn dial_on(&self, backoff: &mut Backoff) -> Option<Identified<E>> {
        let (shared, who) = (&self.shared, (self.shared.me, self.id));
        let mut outage = Outage::new(shared.env.now(), shared.limits.breaker_failures.get());
        let mut denials = BTreeSet::new();
        while !self.slot.addresses().to_dial().is_empty() {
            let identified = match self.try_connect().await {
                Ok(identified) => Some(identified),
                Err(trouble) => {
                    outage.failed(who, &trouble);
                    // An outage is logged once. The peer may have been down then, and come back
                    // with a bad certificate.
                    if trouble.denial().is_some_and(|cause| denials.insert(cause)) {
                        tracing::warn!(
                            target: "squall",
                            node = shared.me.0,
                            "node {} cannot be reached: {trouble}",
                            self.id
                        );
                    }
                    self.pause(backoff).await
                }
            };

            if identified.is_some() {
                outage.ended(who, shared.env.now());
                return identified;
            }
        }
        None
    }

    async fn try_connect(&self) -> Result<Identified<E>, Trouble> {
        if self.ours_counts() {
            return tokio::select! {
                biased;
                ours = self.dial() => ours.or_else(|trouble| self.slot.take().ok_or(trouble)),
                theirs = self.has_waited() => Ok(theirs),
            };
        }
        tokio::select! {
            biased;
            theirs = self.slot.next() => Ok(theirs),
            ours = self.dial() => ours,
        }
    }

    /// Waits for a connection from the peer, and then for as long as a successful dial may take.
    /// Our own dial may take longer, if the peer's name cannot be looked up or has many addresses.
    async fn has_waited(&self) -> Identified<E> {
        self.slot.offered().await;
        let env = &self.shared.env;
        env.sleep_until(env.now().plus_ns(self.shared.limits.handshake_ns)).await;
        self.slot.next().await
    }

    async fn dial(&self) -> Result<Identified<E>, Trouble> {
        let greet = |stream| async move {
            handshake::dialled(stream, &self.hello, &self.shared)
                .await
                .map_or_else(|error| Handshake::failed(&error), Handshake::Right)
        };
        let mut first = None;
        for address in self.slot.addresses().to_dial() {
            match dialling::reach(
                &self.shared.env,
                &address,
                self.shared.limits.handshake_ns,
                greet,
            )
            .await
            {
                Ok(identified) => {
                    self.slot.change(|addresses| addresses.reached(address));
                    return Ok(identified);
                }
                Err(trouble) => _ = first.get_or_insert(trouble),
            }
        }

        add(&self.shared.counters.dial_failures, 1);
        Err(first.unwrap_or_else(|| Trouble::Name {
            name: format!("node {}", self.id),
            error: "it is no member".to_owned(),
        }))
    }

    /// Waits before the next dial. A connection from the peer ends the pause.
    async fn pause(&self, backoff: &mut Backoff) -> Option<Identified<E>> {
        let env = &self.shared.env;
        let until = env.now().plus_ns(backoff.next_delay_ns());
        self.lanes.with_breaker(|breaker| breaker.on_failure(until));
        let theirs = tokio::select! {
            biased;
            theirs = self.slot.next() => Some(theirs),
            () = env.sleep_until(until) => None,
        };
        self.lanes.with_breaker(|breaker| breaker.on_trial(env.now()));
        theirs
    }
}
