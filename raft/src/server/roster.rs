//! The peers of a server: those of its settings, and the members whose addresses stand in the log.
//!
//! An address in the log takes the place of one in the settings. It serves from the next connection on.
//! A peer that is no member any more stays, because it may come back.
//!
//! A member that has missed a change does not know the new members, and one of them may lead. So a server without a leader also lets
//! nodes of its cluster in that it does not know. It learns their addresses from the log that they bring.
//! Not here: the connection to a peer ([`super::peer`]).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::breaker::Breaker;
use super::env::Env;
use super::lanes::Lanes;
use super::peer::{Peer, PeerSlot};
use super::shared_node::SharedNode;
use super::tasks::{Tasks, lock};
use super::wire::Hello;
use crate::applier::StateMachine;
use crate::core::audit::ensure;
use crate::types::NodeId;

/// The most peers without an address.
const UNKNOWN_MAX: usize = 64;

/// The peers, and what a new one needs.
pub(super) struct Roster<S: StateMachine, E: Env> {
    pub(super) shared: Arc<SharedNode<S, E>>,
    /// The tasks that keep the connections.
    pub(super) tasks: Arc<Tasks<E>>,
    /// The handshake of this server, without a receiver.
    pub(super) hello: Hello,
    peers: Mutex<BTreeMap<NodeId, Arc<PeerSlot<E>>>>,
}

impl<S: StateMachine + Send + 'static, E: Env> Roster<S, E> {
    pub(super) fn new(shared: Arc<SharedNode<S, E>>, tasks: Arc<Tasks<E>>, hello: Hello) -> Self {
        Self { shared, tasks, hello, peers: Mutex::default() }
    }

    /// The place where a peer's connections are left; `None` if nobody knows the peer.
    pub(super) fn slot(&self, peer: NodeId) -> Option<Arc<PeerSlot<E>>> {
        lock(&self.peers).get(&peer).cloned()
    }

    /// The addresses of the other voters.
    pub(super) fn voters(&self) -> Vec<(NodeId, String)> {
        self.shared.look(|node| {
            let members = node.core().map(crate::core::Core::membership);
            let is_voter = |id: NodeId| members.is_none_or(|members| members.is_voter(id));
            let peers = lock(&self.peers);
            peers.iter().filter(|(id, _)| is_voter(**id)).filter_map(|(id, slot)| Some((*id, slot.address()?))).collect()
        })
    }

    /// Returns whether a node that has dialled is a peer. It may become one now.
    pub(super) fn admit(&self, id: NodeId) -> bool {
        let has_room = || lock(&self.peers).values().filter(|slot| slot.address().is_none()).count() < UNKNOWN_MAX;
        if self.slot(id).is_none() && self.shared.leaderless_since().is_some() && has_room() {
            self.meet(id, None);
        }
        self.slot(id).is_some()
    }

    /// Notes a peer's address, and begins to keep a connection to a peer that is new.
    pub(super) fn meet(&self, id: NodeId, address: Option<&str>) {
        if id == self.shared.me {
            return;
        }
        let mut peers = lock(&self.peers);
        if let Some(slot) = peers.get(&id) {
            return address.into_iter().for_each(|address| slot.move_to(address));
        }
        let slot = Arc::new(PeerSlot::new(address));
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
        let peer = Peer { shared: Arc::clone(&self.shared), tasks: Arc::clone(&self.tasks), slot, lanes, id, hello };
        self.tasks.spawn(peer.keep_connected());
    }

    /// Checks that each address in the log is in use.
    pub(super) fn audit(&self) -> Result<(), String> {
        self.shared.look(|node| {
            let Some(members) = node.core().map(crate::core::Core::membership) else { return Ok(()) };
            for id in members.members().into_iter().filter(|id| *id != self.shared.me) {
                let Some(expected) = members.address(id) else { continue };
                let found = self.slot(id).and_then(|slot| slot.address());
                ensure!(found.as_deref() == Some(expected), "found {found:?} as the address of node {id}, expected {expected}");
            }
            Ok(())
        })
    }

    /// Follows the addresses in the log, for ever. The `settings` count again if the entry with an address is replaced.
    pub(super) async fn follow_members(&self, settings: &BTreeMap<NodeId, String>) {
        loop {
            let changed = self.shared.members_changed.notified();
            let known: Vec<(NodeId, String)> = self.shared.look(|node| {
                let Some(members) = node.core().map(crate::core::Core::membership) else { return Vec::new() };
                let named =
                    |id: NodeId| Some((id, members.address(id).or_else(|| settings.get(&id).map(String::as_str))?.to_owned()));
                members.members().into_iter().filter_map(named).collect()
            });
            known.iter().for_each(|(id, address)| self.meet(*id, Some(address)));
            changed.await;
        }
    }
}
