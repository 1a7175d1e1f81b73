//! The settings of servers, alone or in a cluster, and their start.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::kv::Kv;
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::node::NodeConfig;
use squall_raft::server::env::Env;
use squall_raft::server::files::Folder;
use squall_raft::server::limits::Limits;
use squall_raft::server::native::Native;
use squall_raft::server::{Server, ServerConfig, StartError};
use squall_raft::types::{BootNumber, ClusterId, NodeId};

use super::{GLANCE, in_time, until};

pub const CLUSTER: ClusterId = ClusterId(7);
pub const MS: u64 = 1_000_000;
/// Longer than any test lasts.
pub const HOUR: u64 = 3_600_000 * MS;

/// The settings from which one server is started.
#[derive(Clone)]
pub struct Setup {
    pub raft: Config,
    pub limits: Limits,
    pub listen: String,
    pub peers: BTreeMap<NodeId, String>,
    pub machine: AnyMachine,
}

impl Setup {
    /// A member of a new cluster.
    fn new(me: u64, members: Configuration, peers: BTreeMap<NodeId, String>) -> Self {
        let mut raft = Config { initialize: true, ..Config::new(CLUSTER, NodeId(me), members) };
        // No leader may step down just because the machine's disk is busy. The disk of an only
        // voter is its whole quorum.
        raft.elections.check_quorum = raft.membership.voters().len() > 1;
        raft.timing.disk_stall_ns = HOUR;
        Self::of(raft, peers)
    }

    /// A server with the limits that suit these settings. It listens at its address in `peers`, or
    /// else on any free port.
    pub fn of(raft: Config, peers: BTreeMap<NodeId, String>) -> Self {
        let listen = peers.get(&raft.me.node).map_or("127.0.0.1:0", String::as_str).to_owned();
        Self {
            limits: Limits::for_config(&raft),
            raft,
            listen,
            peers,
            machine: AnyMachine::new(Kv::default()),
        }
    }

    /// The only member, on any free port.
    pub fn single() -> Self {
        let members = Configuration::of_voters([NodeId(1)]).expect("one voter");
        Self::new(1, members, BTreeMap::new())
    }

    /// The only voter, with node 2 as a learner at an address. So node 1 leads, and the test can
    /// play node 2.
    pub fn with_learner(address: &str) -> Self {
        let members = Configuration::from_parts([NodeId(1)], [], [NodeId(2)]).expect("two members");
        Self::new(1, members, BTreeMap::from([(NodeId(2), address.to_owned())]))
    }

    /// Node 2 as a learner of node 1.
    pub fn learner(addresses: &[String; 2]) -> Self {
        let mut setup = Self::with_learner(&addresses[1]);
        setup.raft.me.node = NodeId(2);
        Self {
            listen: addresses[1].clone(),
            peers: BTreeMap::from([(NodeId(1), addresses[0].clone())]),
            ..setup
        }
    }

    /// One of several voters, numbered from 1. Its timings prevent leader changes on a busy
    /// machine.
    pub fn voter(me: u64, addresses: &[String]) -> Self {
        Self::timed_voter(me, addresses, 1_000 * MS)
    }

    /// Like [`Self::voter`], for tests that wait for many elections and bear one more.
    pub fn quick_voter(me: u64, addresses: &[String]) -> Self {
        Self::timed_voter(me, addresses, 400 * MS)
    }

    fn timed_voter(me: u64, addresses: &[String], election_ns: u64) -> Self {
        let peers: BTreeMap<NodeId, String> =
            (1..).map(NodeId).zip(addresses.iter().cloned()).collect();
        let members = Configuration::of_voters(peers.keys().copied()).expect("members that differ");
        let Self { mut raft, peers, .. } = Self::new(me, members, peers);
        raft.timing.election_timeout_min_ns = election_ns;
        raft.timing.election_timeout_max_ns = 2 * election_ns;
        Self::of(raft, peers)
    }

    pub fn config(&self, boot: BootNumber) -> ServerConfig<AnyMachine> {
        ServerConfig {
            node: NodeConfig { raft: self.raft.clone(), machine: self.machine.clone() },
            boot,
            listen: self.listen.clone(),
            peers: self.peers.clone(),
            limits: self.limits,
        }
    }

    /// Starts from a folder that must not be in use.
    pub async fn start(&self, folder: &Path) -> Server<AnyMachine, Native> {
        let Folder { boot, files } = Folder::open(folder).expect("a folder that nobody uses");
        self.start_in(Native::new(files), boot).await
    }

    /// Like [`Self::start`], in a given environment. Waits until the port is free.
    pub async fn start_in<E: Env>(&self, env: E, boot: BootNumber) -> Server<AnyMachine, E> {
        in_time("a free port", async {
            loop {
                match Server::start(env.clone(), self.config(boot), ()).await {
                    Ok(server) => return server,
                    Err(StartError::Listen { error, .. })
                        if error.kind() == io::ErrorKind::AddrInUse =>
                    {
                        tokio::time::sleep(GLANCE).await;
                    }
                    Err(error) => panic!("{error}"),
                }
            }
        })
        .await
    }
}

/// Waits until this node leads.
pub async fn leads<E: Env>(server: &Server<AnyMachine, E>, node: u64) {
    until("that the node leads", || leader(server) == Some(NodeId(node))).await;
}

pub fn leader<E: Env>(server: &Server<AnyMachine, E>) -> Option<NodeId> {
    server.look(|node| node.core().and_then(|core| core.leader()))
}

/// The commit index; zero while the server starts.
pub fn committed<E: Env>(server: &Server<AnyMachine, E>) -> u64 {
    server.look(|node| node.core().map_or(0, |core| core.commit_index().0))
}
