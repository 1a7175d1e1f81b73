//! The places for connections that send requests. Members and operators have their own, so that
//! clients cannot shut them out.
//!
//! A handshake claims a reserved place. Only a network with roles can check that claim; any other
//! one trusts all who reach it.
//!
//! Not here: the connections of consensus, which need no place ([`crate::server::peers`]).

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The reserved places for operators and for nodes that join.
const OPERATORS: usize = 24;

/// The reserved places for each peer: its calls, its survey, a service's link, and a question.
const PER_PEER: usize = 4;

/// The places at which a client above the limit may ask for the status, and so finds the other
/// members.
const QUESTIONS: usize = 8;

/// The maximum number of connections beyond the limit on clients.
pub(in crate::server) const fn beyond_clients(peers: usize) -> usize {
    reserved(peers).saturating_add(QUESTIONS)
}

const fn reserved(peers: usize) -> usize {
    peers.saturating_mul(PER_PEER).saturating_add(OPERATORS)
}

/// A place is free again when this value is dropped.
pub(in crate::server) type Place = OwnedSemaphorePermit;

pub(in crate::server) struct Places {
    clients: Arc<Semaphore>,
    questions: Arc<Semaphore>,
    /// This semaphore only counts the reserved places in use, because their limit changes with the
    /// members.
    reserved: Arc<Semaphore>,
}

impl Places {
    pub fn new(clients_max: usize) -> Self {
        let [clients, questions, reserved] =
            [clients_max, QUESTIONS, Semaphore::MAX_PERMITS].map(Semaphore::new).map(Arc::new);
        Self { clients, questions, reserved }
    }

    pub(in crate::server) fn for_client(&self) -> Option<Place> {
        Arc::clone(&self.clients).try_acquire_owned().ok()
    }

    pub(in crate::server) fn for_question(&self) -> Option<Place> {
        Arc::clone(&self.questions).try_acquire_owned().ok()
    }

    pub(in crate::server) fn reserved(&self, peers: usize) -> Option<Place> {
        let place = Arc::clone(&self.reserved).try_acquire_owned().ok()?;
        (Semaphore::MAX_PERMITS - self.reserved.available_permits() <= reserved(peers))
            .then_some(place)
    }

    pub(in crate::server) fn is_full(&self) -> bool {
        self.clients.available_permits() == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_bounded_and_grows_with_the_members() {
        let places = Places::new(1);
        let taken = Vec::from_iter(std::iter::from_fn(|| places.reserved(2)));
        assert_eq!(taken.len(), OPERATORS + 2 * PER_PEER);
        assert!(places.reserved(3).is_some() && !places.is_full());
        drop(taken);
        assert!(places.reserved(2).is_some());
    }
}
