//! Handshakes that stall or fail, and the server's log of them.

use bytes::BytesMut;
use squall_raft::server::codec::encode_hello;
use squall_raft::server::network::{Connection, MemNetwork, Network};
use squall_raft::server::wire::Hello;
use squall_raft::types::BootNumber;
use squall_raft::{ClusterId, Config, Configuration, NodeId};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::kit::{CLUSTER, HOUR, Log, MS, in_time, until};
use crate::networks::voters::{Cluster, write_and_read};

/// Connects to `a`, and sends these bytes and no more.
async fn send(network: &MemNetwork, bytes: &[u8]) -> Connection {
    let mut connection = network.at("other").dial("a").await.expect("a server");
    connection.write_all(bytes).await.expect("a connection");
    connection
}

async fn is_closed(mut connection: Connection) {
    in_time("the end of the connection", connection.read_to_end(&mut Vec::new()))
        .await
        .expect("no cut");
}

/// Checks that a client gets past many more stalled handshakes than there are places, although
/// their deadline never comes.
pub async fn a_crowd_keeps_no_client_out(
    test: &str,
    network: &MemNetwork,
    server: impl Network,
    client: impl Network,
    first: &[u8],
) {
    let mut cluster = Cluster::new(test, &["a"]);
    cluster.limits = |limits| (limits.handshake_ns, limits.strangers_max) = (HOUR, 8);
    let node = cluster.start(1, server).await;
    let mut stalled = Vec::new();
    for count in 0..40 {
        stalled.push(send(network, &first[..count % (first.len() + 1)]).await);
    }
    write_and_read(&cluster.client(client), "through").await;
    until("that no more handshakes are open than there are places", || {
        node.stats().idle_closed >= 32
    })
    .await;
    is_closed(stalled.remove(0)).await;
    assert_eq!(node.shutdown().await.tasks_left, 0);
}

#[tokio::test]
async fn clients_that_stall_keep_nobody_out() {
    let network = MemNetwork::new();
    a_crowd_keeps_no_client_out(
        "crowd",
        &network,
        network.at("a"),
        network.at("client"),
        b"Sq\x01",
    )
    .await;
}

#[tokio::test]
async fn a_client_that_stalls_is_closed_at_the_deadline() {
    let (log, network, mut cluster) =
        (Log::listen(), MemNetwork::new(), Cluster::new("deadline", &["a"]));
    cluster.limits = |limits| limits.handshake_ns = 20 * MS;
    let _node = cluster.start(1, network.at("a")).await;
    is_closed(send(&network, b"S").await).await;
    log.until(&["the handshake of other failed: it stalled for"]).await;
}

#[tokio::test]
async fn the_log_names_each_cause_once() {
    let (log, network) = (Log::listen(), MemNetwork::new());
    let (_cluster, _node) = Cluster::single("causes", "a", network.at("a")).await;
    let two = Config::new(CLUSTER, NodeId(2), Configuration::of_voters([NodeId(2)]).unwrap()).me;
    let mut misdirected = BytesMut::new();
    encode_hello(
        &Hello { cluster: ClusterId(8), from: Some(two), to: NodeId(1), boot: BootNumber(1) },
        &mut misdirected,
    );
    drop(send(&network, b"").await);

    for (bytes, cause) in [
        (&b"GET / HTTP/1.0\r\n\r\n"[..], "frame magic"),
        (b"\x16\x03\x01\x00\x07 hello ", "it demands TLS, and TLS is off here"),
        (&misdirected, "it asks for node 1 of cluster 8, expected node 1 of cluster 7"),
    ] {
        for _ in 0..5 {
            is_closed(send(&network, bytes).await).await;
        }
        log.until(&[cause]).await;
    }
    assert_eq!(log.count(&["the handshake of other failed"]), 3);
}
