//! Watches over a member's own work, and reports its figures.

use super::{Inner, Raft, Replicated};
use crate::server::env::Env;

/// The time between two looks.
const ROUND_NS: u64 = 1_000_000_000;

/// The settings of this work.
#[derive(Default)]
pub(super) struct Health {
    #[cfg(feature = "tls")]
    pub tls: Option<crate::server::network::Tls>,
}

impl Health {
    /// Works until it is dropped.
    pub async fn watch<M: Replicated, E: Env>(self, inner: &Inner<M, E>) {
        loop {
            #[cfg(feature = "metrics")]
            super::metrics::publish(&inner.status(), &inner.stats());
            inner.pause(ROUND_NS).await;
        }
    }
}

/// Runs [`Replicated::tend`] until the member ends.
pub(super) async fn tend<M: Replicated, E: Env>(raft: Raft<M, E>) {
    tokio::select! {
        biased;
        _ = raft.inner.hub.until(|_| None::<()>) => {}
        () = M::tend(raft.clone()) => {}
    }
}
