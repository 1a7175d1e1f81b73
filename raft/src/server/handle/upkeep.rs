//! The work of a handle beside its server: it keeps addresses right, takes snapshots by time, and stops a removed member.
//!
//! A member that has moved tells its address in each handshake, and writes it into the log as soon as there is a leader. If all
//! members have moved, none can dial another. The list of the builder or the file `peers` then gives the first contacts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{Inner, Replicated, nanos};
use crate::membership::Change;
use crate::node::request::Request;
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::files::PeersFile;
use crate::server::probe::member_at;
use crate::status::{Breaker, Status};

/// The time between two looks at the member's status.
const LOOK_NS: u64 = 100_000_000;

/// The time between two rounds of the slower work.
const ROUND_NS: u64 = 1_000_000_000;

/// The settings of this work.
pub(super) struct Upkeep {
    pub list: Vec<String>,
    pub file: Option<PeersFile>,
    pub snapshot_interval: Option<Duration>,
    pub stops_when_removed: bool,
}

impl Upkeep {
    /// Works until the task is aborted.
    pub async fn run<M: Replicated, E: Env>(mut self, inner: Arc<Inner<M, E>>) {
        let file = self.file.take();
        tokio::join!(biased; self.follow(&inner), self.keep_addresses(&inner, file), self.take_snapshots(&inner));
    }

    /// Tells the member's own client the members, and notices a removal.
    async fn follow<M: Replicated, E: Env>(&self, inner: &Inner<M, E>) {
        loop {
            let status = inner.status();
            if status.halted.is_some() {
                return inner.client.forget(inner.id);
            }
            inner.client.follow(&status);
            if status.is_removed && self.stops_when_removed {
                inner.stop(Failure::Removed).await;
            }
            inner.pause(LOOK_NS).await;
        }
    }

    async fn keep_addresses<M: Replicated, E: Env>(&self, inner: &Inner<M, E>, mut file: Option<PeersFile>) {
        loop {
            let status = inner.status();
            if status.role.is_some() {
                match file.as_mut().map(|file| file.exchange(&status)) {
                    Some(Ok(edited)) => edited.iter().for_each(|(node, address)| inner.hear_address(*node, address)),
                    Some(Err(why)) => tracing::warn!(target: "squall", node = inner.id.0, "{why}"),
                    None => {}
                }
                if status.leader.is_none() {
                    self.look_for_members(inner, &status).await;
                } else if status.member(inner.id).is_some() && !inner.is_address_in_log() && inner.has_joined() {
                    // The next round tries again.
                    drop(inner.client.change(Change::default().at(inner.id, &inner.address)).await);
                }
            }
            inner.pause(if status.role.is_some() { ROUND_NS } else { LOOK_NS }).await;
        }
    }

    /// Asks the list and the known members where the members are that this one cannot reach.
    async fn look_for_members<M: Replicated, E: Env>(&self, inner: &Inner<M, E>, own: &Status) {
        let is_reached = |by: &Status, id| by.member(id).is_some_and(|member| member.breaker == Some(Breaker::Closed));
        let reached = own.members.iter().filter(|member| is_reached(own, member.id)).filter_map(|member| member.address.as_ref());
        if own.members.iter().all(|member| member.id == own.id || is_reached(own, member.id)) {
            return;
        }
        for address in
            BTreeSet::from_iter(self.list.iter().chain(reached)).into_iter().filter(|address| **address != inner.address)
        {
            let Ok(theirs) = member_at(&inner.env, address, Some(own.cluster)).await else { continue };
            for member in theirs.members.iter().filter(|member| !is_reached(own, member.id)) {
                let known = if member.id == theirs.id {
                    Some(address)
                } else {
                    member.address.as_ref().filter(|_| is_reached(&theirs, member.id))
                };
                known.into_iter().for_each(|address| inner.hear_address(member.id, address));
            }
        }
    }

    /// Each pause is drawn between the interval and twice that, so that the members take their snapshots at different times.
    async fn take_snapshots<M: Replicated, E: Env>(&self, inner: &Inner<M, E>) {
        let Some(interval_ns) = self.snapshot_interval.map(nanos) else { return };
        loop {
            inner.pause(interval_ns.saturating_add(inner.env.entropy() % interval_ns.max(1))).await;
            // The node logs a snapshot that fails.
            if let Some(shared) = inner.shared.upgrade() {
                shared.call(Request::Snapshot).await;
            }
        }
    }
}
