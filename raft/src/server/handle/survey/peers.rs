//! Asks the other members for their status and their level, over connections that stay open.
//!
//! Not here: the meaning of the answers ([`super::levels`], [`super::states`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::levels::{Level, Told};
use crate::node::request::{Reply, Request};
use crate::scale::Scale;
use crate::server::client::{Client, Options};
use crate::server::connecting::cluster_pin::ClusterPin;
use crate::server::env::Env;
use crate::server::handle::typed::layout::stamp;
use crate::status::{Kind, Status};
use crate::types::NodeId;

/// The time limit for an answer.
const TIMEOUT_NS: u64 = 1_000_000_000;

/// The members that have a state.
pub(super) struct Peers<E: Env>(pub BTreeMap<NodeId, Peer<E>>);

pub(super) struct Peer<E: Env> {
    link: Option<(String, Arc<Client<E>>)>,
    reads: Option<Level>,
}

impl<E: Env> Peers<E> {
    pub fn forget_level(&mut self, id: NodeId) {
        self.0.entry(id).and_modify(|peer| peer.reads = None);
    }

    /// Asks all at the same time. Every member is known to read the version `used`.
    pub async fn ask(
        &mut self,
        env: &E,
        own: &Status,
        used: u32,
        scale: Scale,
    ) -> (Vec<Status>, Vec<Told>) {
        let (mut before, mut pending) = (std::mem::take(&mut self.0), Vec::new());
        let known = own.version.filter(|version| *version <= used);
        for member in
            own.members.iter().filter(|member| member.id != own.id && member.kind != Kind::Witness)
        {
            let mut peer = before.remove(&member.id).unwrap_or(Peer { link: None, reads: None });
            // A client with trouble would rest before it dials again.
            peer.link.take_if(|(address, client)| {
                member.address.as_ref() != Some(address) || client.trouble().is_some()
            });
            let (tell, answer) = oneshot::channel();
            if let Some(address) = &member.address {
                let options = Options::new(own.cluster, member.id, address);
                let connect = || {
                    Arc::new(Client::bound(
                        env.clone(),
                        options,
                        ClusterPin::of_member(scale).quiet().into(),
                    ))
                };
                let client =
                    Arc::clone(&peer.link.get_or_insert_with(|| (address.clone(), connect())).1);
                env.spawn(async move {
                    drop(tell.send(ask(&client, known, scale.ns(TIMEOUT_NS)).await))
                });
            }
            pending.push((member.id, peer, answer));
        }

        let (mut statuses, mut told) = (Vec::new(), Vec::new());
        for (id, mut peer, answer) in pending {
            let (status, reads) = answer.await.ok().flatten().unzip();
            peer.reads = reads.or(peer.reads);
            let writes = |status: &Status| {
                Level::new(status.cluster_version.unwrap_or(0), status.gossip.writes_second_format)
            };
            told.push(Told { id, reads: peer.reads, writes: status.as_ref().map(writes) });
            statuses.extend(status);
            self.0.insert(id, peer);
        }
        (statuses, told)
    }
}

/// The status of a member, and the level that it reads. `known` is a version that it reads, if no
/// higher one matters.
async fn ask<E: Env>(
    client: &Client<E>,
    known: Option<u32>,
    timeout_ns: u64,
) -> Option<(Status, Level)> {
    let Ok(Reply::Status(status)) = client.ask(Request::Status, timeout_ns).await else {
        return None;
    };
    let version = match status.version.or(known) {
        Some(version) => version,
        None => version_of_older(client, status.machine.as_ref()?, timeout_ns).await?,
    };
    let reads = Level::new(version, status.version.is_some());
    Some((*status, reads))
}

/// The first release of the handle reveals its version only when it refuses a newer query. That
/// release's words cannot change.
async fn version_of_older<E: Env>(
    client: &Client<E>,
    machine: &str,
    timeout_ns: u64,
) -> Option<u32> {
    let query = stamp(machine, u32::MAX).into();
    let Ok(Reply::Answered { output, .. }) =
        client.ask(Request::LocalQuery { query }, timeout_ns).await
    else {
        return None;
    };
    str::from_utf8(&output).ok()?.rsplit_once("expected at most ")?.1.parse().ok()
}
