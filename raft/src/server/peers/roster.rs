//! The peers of a server: those of its settings, and the members whose addresses are in the log.
//!
//! Only members are dialled. A peer that is no longer a member may still connect, because it may
//! not know of its removal.
//!
//! A member that has missed a change does not know the new members, and one of them may lead. So a
//! server without a leader also lets nodes of its cluster in that it does not know. It learns their
//! addresses from the log that they bring.
//!
//! Any server lets an unknown node in that takes both for members. One of the two is about to
//! bootstrap a second cluster, or has done so, and their greetings show that.
//! Not here: the connection to a peer ([`super::peer`]), the order of its addresses
//! ([`super::addresses`]).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::addresses::Addresses;
use super::diagnosis::Diagnosis;
use super::peer::{Peer, PeerSlot};
use crate::applier::StateMachine;
use crate::core::audit::ensure;
use crate::server::env::Env;
use crate::server::env::tasks::{Tasks, lock};
use crate::server::queues::breaker::Breaker;
use crate::server::queues::lanes::Lanes;
use crate::server::shared_node::{SharedNode, report};
use crate::server::wire::Hello;
use crate::server::wire::codec::KINDS_WITH_GREETINGS;
use crate::types::NodeId;

/// The maximum number of peers without an address.
const UNKNOWN_MAX: usize = 64;

/// The peers, and what a new one needs.
pub(in crate::server) struct Roster<S: StateMachine, E: Env> {
    pub(in crate::server) shared: Arc<SharedNode<S, E>>,
    /// The tasks that keep the connections.
    pub(in crate::server) tasks: Arc<Tasks<E>>,
    /// The handshake of this server, without a receiver.
    pub(in crate::server) hello: Hello,
    peers: Mutex<BTreeMap<NodeId, Arc<PeerSlot<E>>>>,
}

impl<S: StateMachine + Send + 'static, E: Env> Roster<S, E> {
    pub(in crate::server) fn new(
        shared: Arc<SharedNode<S, E>>,
        tasks: Arc<Tasks<E>>,
        hello: Hello,
    ) -> Self {
        Self { shared, tasks, hello, peers: Mutex::default() }
    }

    /// The place where a peer's connections are left; `None` if nobody knows the peer.
    pub(in crate::server) fn slot(&self, peer: NodeId) -> Option<Arc<PeerSlot<E>>> {
        lock(&self.peers).get(&peer).cloned()
    }

    /// The addresses of the other voters.
    pub(in crate::server) fn voters(&self) -> Vec<(NodeId, String)> {
        self.shared.look(|node| {
            let members = node.core().map(crate::core::Core::membership);
            let is_voter = |id: NodeId| members.is_none_or(|members| members.is_voter(id));
            let peers = lock(&self.peers);
            peers
                .iter()
                .filter(|(id, _)| is_voter(**id))
                .filter_map(|(id, slot)| {
                    Some((*id, slot.addresses().to_dial().into_iter().next()?))
                })
                .collect()
        })
    }

    /// Returns whether a node that has dialled is a peer. It may become one now. `are_members` is
    /// what it says of both.
    pub(in crate::server) fn admit(&self, id: NodeId, are_members: bool) -> bool {
        let has_room = || {
            lock(&self.peers).values().filter(|slot| slot.addresses().named().is_none()).count()
                < UNKNOWN_MAX
        };
        let must_greet = are_members && self.shared.limits.kinds >= KINDS_WITH_GREETINGS;
        if self.slot(id).is_none()
            && (must_greet || self.shared.leaderless_since().is_some())
            && has_room()
        {
            self.meet(id);
        }
        self.slot(id).is_some()
    }

    /// Begins to keep a connection to a peer, if it is new.
    pub(in crate::server) fn meet(&self, id: NodeId) {
        let mut peers = lock(&self.peers);
        if id == self.shared.me || peers.contains_key(&id) {
            return;
        }

        let slot = Arc::new(PeerSlot::new(Addresses::new(self.shared.peers.get(&id).cloned())));
        peers.insert(id, Arc::clone(&slot));
        self.shared.env.keep_descriptors(self.shared.limits.descriptors_kept(peers.len()));
        drop(peers);

        let lanes = Arc::new(Lanes::new(
            Breaker::new(self.shared.limits.breaker_failures),
            #[cfg(feature = "mutants")]
            self.shared.bug,
        ));
        self.shared.state().lanes.insert(id, Arc::clone(&lanes));

        let hello = Hello { to: id, ..self.hello };
        let peer = Peer {
            shared: Arc::clone(&self.shared),
            tasks: Arc::clone(&self.tasks),
            slot,
            lanes,
            id,
            hello,
        };
        self.tasks.spawn(peer.keep_connected());
    }

    /// Checks that each address in the log is in use.
    pub(in crate::server) fn audit(&self) -> Result<(), String> {
        self.shared.look(|node| {
            let Some(members) = node.core().map(crate::core::Core::membership) else {
                return Ok(());
            };
            for id in members.members().into_iter().filter(|id| *id != self.shared.me) {
                let Some(expected) = members.address(id) else { continue };
                let found =
                    self.slot(id).and_then(|slot| slot.addresses().named().map(str::to_owned));
                ensure!(
                    found.as_deref() == Some(expected),
                    "found {found:?} as the address of node {id}, expected {expected}"
                );
            }
            Ok(())
        })
    }

    /// Follows the members and their addresses in the log, for ever.
    pub(in crate::server) async fn follow_members(&self, diagnosis: Diagnosis) {
        loop {
            let changed = self.shared.members_changed.notified();
            if let Some(members) =
                self.shared.look(|node| node.core().map(|core| core.membership().clone()))
            {
                members.members().into_iter().for_each(|id| self.meet(id));
                let peers = lock(&self.peers).clone();
                for (id, slot) in peers {
                    let address = members.address(id);
                    let heard = lock(&self.shared.heard_addresses).get(&id).cloned();
                    slot.change(|addresses| addresses.heard = heard);
                    let has_moved = slot
                        .change(|addresses| addresses.follow_log(members.contains(id), address));
                    if let Some(address) = address.filter(|_| has_moved) {
                        self.try_address(diagnosis, id, address.to_owned());
                    }
                }
            }
            changed.await;
        }
    }

    /// Warns if a member is not at its new address. The present connection would hide that for as
    /// long as it lasts.
    fn try_address(&self, diagnosis: Diagnosis, id: NodeId, address: String) {
        let shared = Arc::clone(&self.shared);
        self.tasks.spawn(async move {
            if let Err(trouble) = diagnosis.round_trip_ns(&shared, id, &address).await {
                report::log_wrong_address((shared.me, id), &address, &trouble);
            }
        });
    }
}
