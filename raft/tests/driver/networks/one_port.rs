//! Raft beside another protocol: on a port that Raft owns, and through the user's server.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use squall_raft::server::network::{Connection, Network, OtherProtocol, SharedPort, Tcp, Tunnel};
use squall_raft::{ClusterClient, Native, NodeId};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::kit::{CLUSTER, in_time};
use crate::networks::voters::{Cluster, replicates, write_and_read};

/// Sends these bytes to a shared port, and checks that they arrive unchanged and can be answered.
/// Returns the accepted connection.
pub async fn reaches_the_user(
    network: impl Network,
    address: &str,
    others: &mut OtherProtocol,
    bytes: &[u8],
) -> Connection {
    in_time("a conversation", async {
        let mut dialled = network.dial(address).await.expect("a server");
        dialled.write_all(bytes).await.expect("a connection");
        let (mut accepted, mut arrived) =
            (others.accept().await.expect("a port"), vec![0; bytes.len()]);
        accepted.read_exact(&mut arrived).await.expect("all bytes");
        assert_eq!(arrived, bytes);
        accepted.write_u8(42).await.expect("a connection");
        assert_eq!(dialled.read_u8().await.expect("an answer"), 42);
        accepted
    })
    .await
}

#[tokio::test]
async fn raft_shares_its_port_with_another_protocol() {
    let (network, mut others) = SharedPort::new(Tcp::default());
    let (cluster, node) = Cluster::single("shared", "127.0.0.1:0", network).await;
    let (client, long) = (cluster.client(Tcp::default()), vec![b'x'; 5_000]);
    for bytes in [
        b"GET / HTTP/1.0\r\n\r\n",
        &b"?"[..],
        b"SELECT",
        b"\x16\x00",
        b"\x16\x03\x01\x00\x02h2",
        &long,
    ] {
        reaches_the_user(Tcp::default(), node.address(), &mut others, bytes).await;
        write_and_read(&client, "shared").await;
    }

    let unchanged = ClusterClient::new(Native::without_disk(), CLUSTER, &cluster.addresses);
    in_time("an answer", async { while unchanged.command("any").await.is_err() {} }).await;
    assert_eq!(node.stats().malformed, 0);
    node.shutdown().await;
    assert!(in_time("the end of the port", others.accept()).await.is_none());
}

#[tokio::test]
async fn raft_goes_on_when_the_other_protocol_has_no_server() {
    let (network, _) = SharedPort::new(Tcp::default());
    let (cluster, node) = Cluster::single("unshared", "127.0.0.1:0", network).await;
    let mut other = TcpStream::connect(node.address()).await.unwrap();
    other.write_all(b"GET").await.unwrap();
    assert!(in_time("the end of the connection", other.read_u8()).await.is_err());
    write_and_read(&cluster.client(Tcp::default()), "alone").await;
}

/// In the user's protocol, a first byte of 1 asks for Raft.
fn tunnel() -> Tunnel {
    Tunnel::new(|address| async move {
        let mut stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        stream.write_u8(1).await?;
        Ok(Connection::new(stream))
    })
}

#[tokio::test]
async fn raft_travels_through_the_users_server() {
    let (mut cluster, mut tunnels) = (Cluster::new("tunnel", &[]), BTreeMap::new());
    for id in 1..=3 {
        let (listener, tunnel) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), tunnel());
        cluster.addresses.insert(NodeId(id), listener.local_addr().unwrap().to_string());
        tunnels.insert(id, tunnel.clone());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                if stream.read_u8().await.is_ok_and(|first| first == 1) {
                    drop(tunnel.hand_in(Connection::new(stream)));
                }
            }
        });
    }
    let mut nodes = Vec::new();
    for (id, tunnel) in &tunnels {
        nodes.push(cluster.start(*id, tunnel.clone()).await);
    }
    let client = cluster.client(tunnel());
    replicates(&client, &nodes, "first").await;

    nodes.remove(0).shutdown().await;
    let refused = tunnels[&1].hand_in(Connection::new(tokio::io::empty()));
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::ConnectionRefused);
    nodes.push(cluster.start(1, tunnels[&1].clone()).await);
    replicates(&client, &nodes, "again").await;
}
