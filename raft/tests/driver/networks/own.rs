//! A network of the user's.

use std::sync::Arc;

use squall_raft::server::network::{Accept, Connection, MemNetwork, Network, Operation};

use crate::kit::until;
use crate::networks::voters::{Cluster, replicates};

/// Each open connection that was dialled here holds a weak reference to the token.
struct Counting<N>(N, Arc<()>);

impl<N: Network> Network for Counting<N> {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.0.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move {
            let (mut dialled, open) = (self.0.dial(address).await?, Arc::downgrade(&self.1));
            let (near, mut far) = tokio::io::duplex(4_096);
            tokio::spawn(async move {
                drop((tokio::io::copy_bidirectional(&mut far, &mut dialled).await, open))
            });
            Ok(Connection::new(near))
        })
    }
}

#[tokio::test]
async fn each_pair_of_members_keeps_one_connection_of_a_users_network() {
    let (network, cluster, token) =
        (MemNetwork::new(), Cluster::new("counted", &["a", "b", "c"]), Arc::new(()));
    let mut nodes = Vec::new();
    for (id, address) in &cluster.addresses {
        nodes.push(cluster.start(id.0, Counting(network.at(address), Arc::clone(&token))).await);
    }
    let client = cluster.client(network.at("client"));
    for pairs in [3, 1] {
        replicates(&client, &nodes, "value").await;
        until("that all have met", || nodes.iter().all(|node| node.stats().connections >= 2)).await;
        until("one connection for each pair", || Arc::weak_count(&token) == pairs).await;
        nodes.pop().unwrap().shutdown().await;
    }
}
