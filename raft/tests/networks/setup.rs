//! Shared parts of the tests: servers and clients over a network, and waiting.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::server::StartError;
use squall_raft::server::client::{Client, Options};
use squall_raft::server::limits::Limits;
use squall_raft::server::network::{Network, Standard};
use squall_raft::{ClusterClient, ClusterId, Config, Configuration, Folder, Native, NodeConfig, NodeId, Server, ServerConfig};

pub const CLUSTER: ClusterId = ClusterId(7);
pub const MS: u64 = 1_000_000;
/// Longer than any test lasts.
pub const HOUR: u64 = 3_600_000 * MS;

/// The longest wait for an expected event, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(120);

pub type Node = Server<Kv, Standard>;

/// An empty folder that only this test uses.
pub fn folder(test: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("networks").join(test);
    if let Err(error) = std::fs::remove_dir_all(&path) {
        assert_eq!(error.kind(), ErrorKind::NotFound, "{}: {error}", path.display());
    }
    std::fs::create_dir_all(&path).expect("a folder of tests");
    path
}

/// Awaits a future that must end.
pub async fn in_time<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.unwrap_or_else(|_| panic!("found no end of it, expected {what}"))
}

/// Polls until there is a result.
pub async fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    in_time(what, async {
        loop {
            match look() {
                Some(found) => return found,
                None => tokio::time::sleep(Duration::from_millis(3)).await,
            }
        }
    })
    .await
}

pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    eventually(what, || holds().then_some(())).await;
}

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
        let (me, path) = (NodeId(id), self.folder.join(id.to_string()));
        let members = Configuration::of_voters(self.addresses.keys().copied()).expect("voters");
        let mut raft = Config { initialize: !path.exists(), ..Config::new(CLUSTER, me, members) };
        raft.timing.election_timeout_min_ns = 400 * MS;
        raft.timing.election_timeout_max_ns = 800 * MS;
        raft.timing.disk_stall_ns = HOUR;
        let mut limits =
            Limits { handshake_ns: 10_000 * MS, redial_max_ns: 50 * MS, drain_ns: 30_000 * MS, ..Limits::for_config(&raft) };
        (self.limits)(&mut limits);
        let Folder { boot, files } = Folder::open(&path).expect("a folder that nobody uses");
        let listen = self.listen.map_or_else(|| self.addresses[&me].clone(), str::to_owned);
        let config = ServerConfig {
            node: NodeConfig { raft, machine: Kv::default() },
            boot,
            listen,
            peers: self.addresses.clone(),
            limits,
        };
        Server::start(Standard::new(Native::new(files), network), config, ()).await
    }

    pub async fn start(&self, id: u64, network: impl Network) -> Node {
        self.try_start(id, network).await.expect("a start")
    }

    pub fn client(&self, network: impl Network) -> ClusterClient<Standard> {
        ClusterClient::new(env(network), CLUSTER, &self.addresses).within(PATIENCE)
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
    Client::new(env(network), Options { patience_ns: HOUR, silence_ns: HOUR, ..Options::new(CLUSTER, NodeId(1), address) })
}

pub fn leader(node: &Node) -> Option<NodeId> {
    node.look(|node| node.core().and_then(|core| core.leader()))
}

/// Writes a value, and checks that a query finds it. Returns the index of its entry.
pub async fn write_and_read(client: &ClusterClient<Standard>, value: &str) -> u64 {
    let put = Operation::Put { key: "key".into(), value: value.to_owned().into() };
    let (index, _) = client.command_at(put.encode()).await.expect("a leader");
    let answer = client.query(Operation::Get { key: "key".into() }.encode()).await.expect("a leader");
    assert_eq!(Answer::decode(&answer), Some(Answer::Value(Some(value.to_owned().into()))));
    index.0
}

pub fn committed(node: &Node) -> u64 {
    node.look(|node| node.core().map_or(0, |core| core.commit_index().0))
}

/// Writes a value, and waits until every one of these members has it.
pub async fn replicates(client: &ClusterClient<Standard>, nodes: &[Node], value: &str) {
    let index = write_and_read(client, value).await;
    until("that all members have the entry", || nodes.iter().all(|node| committed(node) >= index)).await;
}
