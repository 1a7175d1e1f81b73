//! The work of a handle beside its server: it keeps addresses right, takes snapshots by time, and
//! stops a removed member.
//!
//! A member that has moved announces its address in each handshake, and writes it into the log as
//! soon as there is a leader. If all members have moved, none can dial another. The list of the
//! builder or the file `peers` then gives the first contacts.
//!
//! Not here: the proof of a removal ([`self::removal`]).

#[cfg(feature = "metrics")]
pub(super) mod metrics;
pub(super) mod removal;
pub(super) mod surplus;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{Inner, nanos};
use crate::membership::Change;
use crate::node::request::Request;
use crate::server::client::probe;
use crate::server::client::probe::{Question, Sighting};
use crate::server::cluster::{ClusterClient, Failure};
use crate::server::connecting::cluster_pin::{ClusterPin, are_kin};
use crate::server::env::Env;
use crate::server::files::PeersFile;
use crate::status::{Breaker, Status};
use crate::types::NodeId;

/// The time between two looks at the member's status.
const LOOK_NS: u64 = 100_000_000;

/// The time between two rounds of the slower work.
const ROUND_NS: u64 = 1_000_000_000;

/// A member asks around if its leader has been silent for this long.
const SILENCE_NS: u64 = 3_000_000_000;

/// The settings of this work.
pub(super) struct Maintenance {
    pub list: Vec<String>,
    pub file: Option<PeersFile>,
    pub snapshot_interval: Option<Duration>,
    pub stops_when_removed: bool,
}

impl Maintenance {
    /// Works until the task is aborted.
    pub async fn run<E: Env>(mut self, inner: Arc<Inner<E>>) {
        let file = self.file.take();
        tokio::join!(
            biased;
            self.follow(&inner),
            self.keep_in_touch(&inner),
            keep_file(&inner, file),
            self.take_snapshots(&inner)
        );
    }

    /// Passes the membership to the member's own client, and notices a removal.
    async fn follow<E: Env>(&self, inner: &Inner<E>) {
        loop {
            let status = inner.status();
            if status.halted.is_some() {
                return inner.client.forget(inner.id);
            }
            if !inner.hub.is_removed() {
                inner.client.follow(&status);
            }
            // A node that joins may pass through its own removal after an earlier attempt.
            if status.is_removed && inner.has_joined() && self.stops_when_removed {
                inner.stop(Failure::Removed).await;
            }
            inner.pause(LOOK_NS).await;
        }
    }

    async fn keep_in_touch<E: Env>(&self, inner: &Inner<E>) {
        loop {
            let status = inner.status();
            if status.role.is_none() {
                inner.pause(LOOK_NS).await;
                continue;
            }
            if !hears_leader(&status, inner.scale.ns(SILENCE_NS)) {
                self.look_for_members(inner, &status).await;
            } else if status.member(inner.id).is_some()
                && !inner.is_address_in_log()
                && inner.has_joined()
            {
                // The next round tries again.
                drop(inner.client.change(Change::default().at(inner.id, &inner.address)).await);
            }
            inner.pause(ROUND_NS).await;
        }
    }

    /// Asks the list and the known members where the others are, and whether this one is still a
    /// member.
    async fn look_for_members<E: Env>(&self, inner: &Inner<E>, own: &Status) {
        let known = own.members.iter().filter_map(|member| member.address.as_ref());
        let addresses = BTreeSet::from_iter(
            self.list.iter().chain(known).filter(|address| **address != inner.address),
        );
        let seen = probe::survey(
            &inner.env,
            &Vec::from_iter(addresses.into_iter().cloned()),
            &Question::of_member(inner.scale),
        )
        .await;

        for (address, theirs) in probe::answers(&seen) {
            if theirs.id == own.id || !are_kin(own, theirs) {
                continue;
            }
            inner.ask_about_removal(theirs, address).await;
            // A member may have connected during the questions. It has told its address then, and
            // this answer may be older.
            let own = &inner.status();
            for (member, address) in working_addresses(theirs, address)
                .filter(|(id, _)| *id != own.id && !reaches(own, *id))
            {
                inner.learn_address(member, address);
            }
            // The log of a node that is not a member does not lead its client to the leader.
            if !inner.has_joined() && !mutant!(JoinKeepsFirstAddresses) || own.is_removed {
                working_addresses(theirs, address)
                    .for_each(|(member, address)| inner.client.know(member, address));
            }
        }

        let has_new_leader = |theirs: &Status| {
            are_kin(own, theirs) && theirs.leader.is_some_and(|id| own.member(id).is_none())
        };
        if let Some(peer) =
            seen.iter().find(|seen| inner.has_joined() && seen.status().is_ok_and(has_new_leader))
        {
            // The next round tries again.
            drop(announce_address(inner, peer).await);
        }
    }

    /// Each pause is drawn between the interval and twice that, so that the members take their
    /// snapshots at different times.
    async fn take_snapshots<E: Env>(&self, inner: &Inner<E>) {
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

/// Gives this member's address to the leader of a peer, if that leader looks for it elsewhere. The
/// member's log lacks that leader, so no handshake would tell it.
async fn announce_address<E: Env>(inner: &Inner<E>, peer: &Sighting) -> Result<(), Failure> {
    let client = ClusterClient::of_sightings(
        &inner.env,
        std::slice::from_ref(peer),
        ClusterPin::of_member(inner.scale),
    )
    .map_err(Failure::Address)?;
    let client = client.within(Duration::from_nanos(inner.scale.ns(SILENCE_NS)));
    let leader = client.status_of_leader(client.deadline()).await?;
    if !reaches(&leader, inner.id)
        && leader.member(inner.id).is_some_and(|me| me.address.as_ref() != Some(&inner.address))
    {
        client.change(Change::default().at(inner.id, &inner.address)).await?;
    }
    Ok(())
}

/// Keeps the file `peers` up to date, and takes over an operator's edits.
async fn keep_file<E: Env>(inner: &Inner<E>, file: Option<PeersFile>) {
    let Some(mut file) = file else { return };
    while inner.hub.until(|view| view.is_running.then_some(())).await.is_ok() {
        let Ok((edited, back)) = file.begin_exchange(inner.status()).await else { return };
        match edited {
            Ok(edited) => {
                edited.iter().for_each(|(node, address)| inner.learn_address(*node, address))
            }
            Err(why) => tracing::warn!(target: "squall", node = inner.id.0, "{why}"),
        }
        file = back;
        inner.pause(ROUND_NS).await;
    }
}

/// A member without a vote never campaigns, so it may still name a leader that is long gone.
fn hears_leader(status: &Status, silence_ns: u64) -> bool {
    let contact = status.leader.and_then(|leader| status.member(leader)?.last_contact);
    status.is_leader() || contact.is_some_and(|span| nanos(span) < silence_ns)
}

fn reaches(status: &Status, id: NodeId) -> bool {
    status.member(id).is_some_and(|member| member.breaker == Some(Breaker::Closed))
}

/// The addresses of a member that has answered at `asked`, and of those that it reaches.
fn working_addresses<'a>(
    status: &'a Status,
    asked: &'a str,
) -> impl Iterator<Item = (NodeId, &'a str)> {
    status
        .members
        .iter()
        .filter(|member| member.id == status.id || reaches(status, member.id))
        .filter_map(move |member| {
            // `asked` may be a load balancer, but only a handle knows its own address.
            let is_server = member.id == status.id && status.machine.is_none();
            Some((member.id, if is_server { asked } else { member.address.as_deref()? }))
        })
}
