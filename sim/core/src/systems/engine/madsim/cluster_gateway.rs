//! Lets clients of a run use the driver's client of the whole cluster ([`ClusterClient`]).
//!
//! They share one such client, so that it has several commands in flight. Not here: clients that
//! find the leader by themselves ([`super::gateway`]), and the clients' operations
//! ([`crate::run::clients`]).

use std::sync::Arc;
use std::time::Duration;

use madsim::runtime::{NodeHandle, Runtime};
use squall_raft::config::Config;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::cluster::{ClusterClient, Failure, Reading};
use squall_raft::types::NodeId;

use super::env::SimEnv;
use super::gateway;
use super::journal::Entry;
use super::shared::Shared;
use crate::world::{ClientId, RequestHandle};

/// The client of the whole cluster.
pub(super) struct ClusterGateway {
    client: ClusterClient<SimEnv>,
    shared: Arc<Shared>,
    clients: NodeHandle,
}

impl ClusterGateway {
    /// Begins to connect to all nodes.
    pub(super) fn open<'a>(
        runtime: &Runtime,
        clients: &NodeHandle,
        env: &SimEnv,
        nodes: impl Iterator<Item = &'a Config>,
    ) -> Self {
        let options: Vec<_> =
            nodes.enumerate().map(|(machine, raft)| gateway::options(machine, raft)).collect();
        let of_client = env.clone();
        let opened =
            clients.spawn(async move { ClusterClient::with_connections(of_client, options) });
        let client = runtime.block_on(opened).expect("nobody aborts it");
        Self { client, shared: Arc::clone(&env.shared), clients: clients.clone() }
    }

    /// The node that is asked first, as far as is known.
    pub(super) fn believed_leader(&self) -> NodeId {
        self.client.leader().unwrap_or(NodeId(1))
    }

    /// The client with this time limit.
    pub(super) fn within(&self, timeout: Duration) -> ClusterClient<SimEnv> {
        self.client.within(timeout)
    }

    /// Sends a request. Its outcome comes through the journal.
    pub(super) fn ask(
        &self,
        client: ClientId,
        handle: RequestHandle,
        request: Request,
        timeout_ns: u64,
    ) {
        let (cluster, shared) =
            (self.within(Duration::from_nanos(timeout_ns)), Arc::clone(&self.shared));
        self.clients.spawn(async move {
            let answered = |(applied, output)| Reply::Answered { applied, output };
            let answer = match request {
                Request::Command { command, .. } => cluster
                    .command_at(command)
                    .await
                    .map(|(index, output)| Reply::Applied { index, output }),
                Request::LeaseQuery { query } => {
                    cluster.reading(Reading::Lease).query_at(query).await.map(answered)
                }
                Request::FollowerQuery { query } => {
                    cluster.reading(Reading::AnyMember).query_at(query).await.map(answered)
                }
                Request::Query { query } => cluster.query_at(query).await.map(answered),
                _ => Err(Failure::Refused(Refused::NotReady)),
            };
            let reply = answer.unwrap_or_else(|failure| outcome(&failure));
            let from = cluster.leader().unwrap_or(NodeId(1));
            shared.write(Entry::Reply { client, handle, from, reply });
        });
    }
}

/// A failure as an answer.
const fn outcome(failure: &Failure) -> Reply {
    match failure {
        Failure::Refused(refused) => Reply::Refused(*refused),
        Failure::OutOfTime(_) | Failure::NoMember(_) => Reply::Refused(Refused::NotReady),
        _ => Reply::Unknown,
    }
}
