//! Voters and their clients, each on a network that the test chooses.

use std::collections::BTreeMap;
use std::path::PathBuf;

use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::kv::{Answer, Operation};
use squall_raft::server::StartError;
use squall_raft::server::client::{Client, Options};
use squall_raft::server::limits::Limits;
use squall_raft::server::network::{Network, Standard};
use squall_raft::{ClusterClient, Folder, Native, NodeId, Server};

use crate::kit::{CLUSTER, HOUR, MS, Setup, TIMEOUT, committed, folder, until};

pub type Node = Server<AnyMachine, Standard>;

/// The voters of a test, numbered from 1, and the settings that they share.
pub struct Cluster {
    folder: PathBuf,
    pub addresses: BTreeMap<NodeId, String>,
    pub limits: fn(&mut Limits),
    /// Replaces a member's address as the one at which it listens.
    pub listen: Option<&'static str>,
}

impl Cluster {
    pub fn new(test: &str, addresses: &[&str]) -> Self {
        let addresses = (1..).map(NodeId).zip(addresses.iter().map(ToString::to_string)).collect();
        Self { folder: folder(test), addresses, limits: |_| {}, listen: None }
    }

    /// Starts a member, for the first time or again.
    pub async fn try_start(&self, id: u64, network: impl Network) -> Result<Node, StartError> {
        let path = self.folder.join(id.to_string());
        let mut setup = Setup::quick_voter(id, &Vec::from_iter(self.addresses.values().cloned()));
        setup.raft.initialize = !path.exists();
        setup.listen = self.listen.map_or(setup.listen, str::to_owned);
        setup.limits = Limits {
            handshake_ns: 10_000 * MS,
            redial_max_ns: 50 * MS,
            drain_ns: 30_000 * MS,
            ..setup.limits
        };
        (self.limits)(&mut setup.limits);
        let Folder { boot, files } = Folder::open(&path).expect("a folder that nobody uses");
        Server::start(Standard::new(Native::new(files), network), setup.config(boot), ()).await
    }

    pub async fn start(&self, id: u64, network: impl Network) -> Node {
        self.try_start(id, network).await.expect("a start")
    }

    pub fn client(&self, network: impl Network) -> ClusterClient<Standard> {
        ClusterClient::new(env(network), CLUSTER, &self.addresses).within(TIMEOUT)
    }

    /// Starts the only member, and notes the address that it got.
    pub async fn single(test: &str, address: &str, network: impl Network) -> (Self, Node) {
        let mut cluster = Self::new(test, &[address]);
        let node = cluster.start(1, network).await;
        cluster.addresses.insert(NodeId(1), node.address().to_owned());
        (cluster, node)
    }
}

pub fn env(network: impl Network) -> Standard {
    Standard::new(Native::without_disk(), network)
}

/// A client of member 1 that never gives up on a busy machine.
pub fn connect(network: impl Network, address: &str) -> Client<Standard> {
    Client::new(
        env(network),
        Options {
            patience_ns: HOUR,
            silence_ns: HOUR,
            ..Options::new(CLUSTER, NodeId(1), address)
        },
    )
}

/// Writes a value, and checks that a query finds it. Returns the index of its entry.
pub async fn write_and_read(client: &ClusterClient<Standard>, value: &str) -> u64 {
    let put = Operation::Put { key: "key".into(), value: value.to_owned().into() };
    let (index, _) = client.command_at(put.encode()).await.expect("a leader");
    let answer =
        client.query(Operation::Get { key: "key".into() }.encode()).await.expect("a leader");
    assert_eq!(Answer::decode(&answer), Some(Answer::Value(Some(value.to_owned().into()))));
    index.0
}

/// Writes a value, and waits until every one of these members has it.
pub async fn replicates(client: &ClusterClient<Standard>, nodes: &[Node], value: &str) {
    let index = write_and_read(client, value).await;
    until("that all members have the entry", || nodes.iter().all(|node| committed(node) >= index))
        .await;
}
