//! The network in memory, and its cuts.

use std::io::ErrorKind;

use squall_raft::NodeId;
use squall_raft::server::network::{MemNetwork, Network as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::kit::{committed, eventually, in_time, leader};
use crate::networks::voters::{Cluster, replicates, write_and_read};

#[tokio::test]
async fn a_cluster_goes_on_without_an_isolated_leader_which_catches_up_later() {
    let (network, cluster) = (MemNetwork::new(), Cluster::new("isolated", &["a", "b", "c"]));
    let nodes = [
        cluster.start(1, network.at("a")).await,
        cluster.start(2, network.at("b")).await,
        cluster.start(3, network.at("c")).await,
    ];
    let client = cluster.client(network.at("client"));
    replicates(&client, &nodes, "before").await;

    let (id, old) = eventually("a leader", || {
        (1..).map(NodeId).zip(&nodes).find(|(id, node)| leader(node) == Some(*id))
    })
    .await;
    network.isolate(&cluster.addresses[&id]);
    assert!(write_and_read(&client, "meanwhile").await > committed(old));

    network.connect_all();
    replicates(&client, &nodes, "after").await;
}

#[tokio::test]
async fn a_cut_ends_reads_and_writes_that_wait_and_spares_other_links() {
    let network = MemNetwork::new();
    let mut listener = network.at("a").listen("a").await.unwrap();
    let (mut of_b, mut of_c) =
        (network.at("b").dial("a").await.unwrap(), network.at("c").dial("a").await.unwrap());
    let (mut to_b, mut to_c) = (listener.accept().await.unwrap(), listener.accept().await.unwrap());
    assert_eq!(to_b.remote(), Some("b"));

    let (mut reading, mut writing) = tokio::io::split(&mut of_b);
    let more_than_fits = vec![0; 1 << 20];
    let cut = async { network.disconnect("b", "a") };
    let (read, written, ()) = in_time("an end", async {
        tokio::join!(biased; reading.read_u8(), writing.write_all(&more_than_fits), cut)
    })
    .await;
    assert_eq!(
        [read.unwrap_err().kind(), written.unwrap_err().kind()],
        [ErrorKind::ConnectionReset; 2]
    );

    network.connect("a", "b");
    assert!(to_b.read_u8().await.is_err(), "bytes that were on their way are lost");
    of_c.write_u8(7).await.unwrap();
    assert_eq!(to_c.read_u8().await.unwrap(), 7);
}

#[tokio::test]
async fn the_latest_call_decides_about_a_link() {
    let network = MemNetwork::new();
    let _listeners =
        [network.at("a").listen("a").await.unwrap(), network.at("b").listen("b").await.unwrap()];
    let works = async || {
        let mut works = Vec::new();
        for (from, to) in [("a", "b"), ("b", "a"), ("c", "a"), ("c", "b"), ("a", "a")] {
            works.push(u8::from(network.at(from).dial(to).await.is_ok()));
        }
        works
    };

    network.disconnect("a", "b");
    assert_eq!(works().await, [0, 0, 1, 1, 1]);
    network.disconnect_all();
    assert_eq!(works().await, [0, 0, 0, 0, 1]);

    network.connect("b", "a");
    network.connect("b", "c");
    assert_eq!(works().await, [1, 1, 0, 1, 1]);
    network.isolate("a");
    assert_eq!(works().await, [0, 0, 0, 1, 1]);
    network.connect_all();
    assert_eq!(works().await, [1; 5]);
}

#[tokio::test]
async fn an_address_has_one_listener_at_a_time() {
    let a = MemNetwork::new().at("a");
    assert_eq!(a.dial("a").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
    let first = a.listen("a").await.unwrap();
    assert_eq!(a.listen("a").await.err().map(|error| error.kind()), Some(ErrorKind::AddrInUse));
    drop(first);
    assert_eq!(a.dial("a").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
    assert_eq!(a.listen("any").await.unwrap().address(), "a");
}
