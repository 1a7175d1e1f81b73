//! Roles without TLS: a network of the user's own says who has connected.

use std::sync::Arc;

use squall_raft::membership::Change;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::client::Client;
use squall_raft::server::dialling::Trouble;
use squall_raft::server::network::{
    Accept, Connection, Identity, MemNetwork, Network, Operation, Role, Standard,
};
use squall_raft::{ClusterClient, Native, NodeId};

use crate::handle::hosts::{LONG, hosts};
use crate::kit::{Log, MS, committed, in_time, until};
use crate::networks::voters::{Cluster, Node, connect, write_and_read};

/// A network in memory in which the addresses `client` and `operator` have those roles.
struct ByAddress(Arc<dyn Network>);

fn identified(connection: Connection) -> Connection {
    let name = connection.remote().expect("an address").to_owned();
    let role =
        [Role::Client, Role::Operator].into_iter().find(|role| name.starts_with(&role.to_string()));
    // The identity must outlast a layer.
    connection
        .with_identity(Identity::new(role.unwrap_or(Role::Member), name))
        .layer(tokio::io::BufReader::new)
}

impl Network for ByAddress {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.0.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move { self.0.dial(address).await.map(identified) })
    }

    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        Box::pin(async move { Ok(Some(identified(accepted))) })
    }
}

/// Checks that the only member refuses the operators' requests of a client, and carries out those
/// of an operator.
pub async fn only_the_operator_operates(
    node: &Node,
    client: &Client<Standard>,
    operator: &Client<Standard>,
) {
    let ask = async |client: &Client<Standard>, request| {
        in_time("an answer", client.call(request)).await.expect("a connection")
    };
    let has_moved = async || match ask(client, Request::Members).await {
        Reply::Members { members, .. } => members.address(NodeId(1)) == Some("moved:1"),
        reply => panic!("found {reply:?}, expected the members"),
    };
    until("a leader that has committed an entry", || committed(node) > 0).await;

    let change = Request::Change(Change::default().at(NodeId(1), "moved:1"));
    let requests = [
        Request::Campaign,
        Request::Snapshot,
        Request::HandOver { to: None, within_ns: MS },
        change,
    ];
    for request in requests.clone() {
        assert_eq!(ask(client, request).await, Reply::Refused(Refused::NotAllowed));
    }

    assert!(!has_moved().await);
    for request in requests {
        assert_ne!(ask(operator, request).await, Reply::Refused(Refused::NotAllowed));
    }
    assert!(has_moved().await);
}

#[tokio::test]
async fn a_client_reads_and_writes_and_only_an_operator_operates() {
    let network = MemNetwork::new();
    let (cluster, node) = Cluster::single("roles", "a", ByAddress(network.at("a"))).await;
    write_and_read(&cluster.client(network.at("client")), "allowed").await;
    only_the_operator_operates(
        &node,
        &connect(network.at("client"), "a"),
        &connect(network.at("operator"), "a"),
    )
    .await;
}

#[tokio::test]
async fn an_operator_is_no_peer_whichever_side_dials() {
    let (log, network, cluster) =
        (Log::listen(), MemNetwork::new(), Cluster::new("no-peer", &["a", "operator"]));
    let member = cluster.start(1, ByAddress(network.at("a"))).await;
    let _operator = cluster.start(2, network.at("operator")).await;
    log.until(&[
        "node 1 cannot be reached: the handshake with a failed: our certificate has the wrong role",
    ])
    .await;
    log.until(&[
        "node 2 cannot be reached: the handshake with operator failed: its certificate has the \
         wrong role",
    ])
    .await;
    log.until(&["the handshake of operator failed: its certificate has the wrong role"]).await;
    assert_eq!(member.stats().connections, 0);
}

#[tokio::test]
async fn a_client_cannot_claim_a_reserved_connection() {
    let [host] = hosts();
    let builder = host.steady().network(ByAddress(host.network.at("a:1")));
    let _member = builder.tune_limits(|limits| limits.sessions_max = 1).start().await.unwrap();
    let claim = async |address| {
        let env = Standard::new(Native::without_disk(), host.network.at(address));
        ClusterClient::connect_as_operator(env, "a:1").await.unwrap().within(LONG)
    };
    let first = claim("client:1").await;
    first.barrier().await.unwrap();
    let second = claim("client:2").await;
    until("a refusal", || {
        second.troubles().values().any(|trouble| matches!(trouble, Trouble::Full { .. }))
    })
    .await;
    claim("operator:1").await.barrier().await.unwrap();
}
