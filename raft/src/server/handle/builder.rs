//! The settings of a handle.
//!
//! Not here: what a start does with them ([`super::start`]).

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::driver::{Launcher, OwnTap, launcher};
use super::typed::Typed;
use super::typed::type_name::{UNNAMED, name_of};
use super::{Machine, Raft, Raw, Replicated, Role, nanos};
use crate::applier::StateMachine;
use crate::applier::erased::AnyMachine;
use crate::config::Config;
use crate::server::cluster::Addresses;
use crate::server::limits::Limits;
use crate::server::network::{MemNetwork, Network, Standard};
use crate::server::stores::{LogStore, MemDisk, SnapshotStore};
use crate::server::tap::Tap;
use crate::server::{Halted, StartError};
use crate::types::{ClusterId, NodeId};

/// The reason why a member did not start. Its folder has lost no data.
#[derive(Error)]
#[non_exhaustive]
pub enum BuildError {
    /// A setting is wrong.
    #[error("{0}")]
    Settings(String),
    /// The engine refuses its settings, or the address is in use.
    #[error(transparent)]
    Server(#[from] StartError),
    /// The folder cannot be opened, read or written.
    #[error("{0}")]
    Folder(String),
    /// The settings, the folder and the cluster at the join address do not belong together.
    #[error("{0}")]
    Contradiction(String),
    /// The node has discovered no cluster, or has not become a member. The next start continues
    /// from there.
    #[error("{0}")]
    Join(String),
    /// The node has halted while it started, for example at a damaged log.
    #[error("{0}")]
    Halted(Box<Halted>),
    /// The member of this folder was removed from its cluster. A restart may learn that only after
    /// it has returned, and [`Raft::ended`] then reports it.
    #[error(
        "found the folder of a member that was removed from its cluster; if `squallctl status` \
         shows a leader among the others, move the folder aside, and the node joins as a new member"
    )]
    Removed,
}

/// The same as `Display`, because a `main` that returns an error prints this.
impl fmt::Debug for BuildError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The place of a member's files.
pub(super) enum Place {
    Folder(PathBuf),
    Memory(MemDisk),
}

type MakeLauncher<S> = fn(S, OwnTap<S>) -> Launcher<Standard>;

type Tune<T> = Vec<Box<dyn Fn(&mut T) + Send + Sync>>;

/// The settings of a member. The same ones serve for its first start, each restart, and a start
/// after its disk was lost.
///
/// # Example
///
/// Three machines run this code, each with its own address in `listen`. They bootstrap a cluster
/// once all three are up. `Counter` is any [`Machine`].
///
/// ```no_run
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(u64);
/// # impl squall_raft::Machine for Counter {
/// #     type Command = u64;
/// #     type Answer = u64;
/// #     fn apply(&mut self, add: u64, _: &squall_raft::Applying) -> u64 { self.0 += add; self.0 }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use squall_raft::Raft;
///
/// let raft = Raft::<Counter>::builder("data")
///     .listen("10.0.0.1:7000")
///     .join("10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000")
///     .trust_the_network() // Use `tls` unless the network is private.
///     .start()
///     .await?;
///
/// eprintln!("the member has ended: {}", raft.ended().await);
/// # Ok(())
/// # }
/// ```
#[must_use = "a builder does nothing until it is started"]
pub struct Builder<M: Replicated> {
    pub(super) machine: M::Inner,
    pub(super) tap: OwnTap<M::Inner>,
    /// Only [`Self::tap`] sets it, because a crate generates the whole driver behind each such
    /// pointer that it makes.
    pub(super) launcher: Option<MakeLauncher<M::Inner>>,
    pub(super) wrappers: Vec<Box<dyn FnOnce(AnyMachine) -> AnyMachine + Send>>,
    pub(super) parts: Parts,
    pub(super) settings: Settings,
}

/// The parts from which [`Builder::start`] makes the environment.
pub(super) struct Parts {
    pub place: Place,
    pub network: Option<Arc<dyn Network>>,
    #[cfg(feature = "tls")]
    pub tls: Option<crate::server::network::Tls>,
    pub log: Option<Box<dyn LogStore>>,
    pub snapshots: Option<Box<dyn SnapshotStore>>,
}

/// The settings that hold in any environment.
pub(super) struct Settings {
    pub machine: String,
    /// The [former name](super::typed::type_name) of the state machine.
    pub former_machine: Option<String>,
    pub name: Option<String>,
    pub listen: String,
    pub advertise: Option<String>,
    pub list: Vec<String>,
    pub expected: Option<usize>,
    pub voters: Option<usize>,
    pub may_found: bool,
    pub role: Role,
    pub cluster: Option<ClusterId>,
    pub join_within: Option<Duration>,
    pub is_loopback_only: bool,
    /// False if no member of an earlier cluster can know the address.
    pub may_be_expected: bool,
    pub snapshot_interval: Option<Duration>,
    pub scrub_rate: u64,
    pub has_own_schedule: bool,
    pub stops_when_removed: bool,
    pub adopts: Option<(Config, BTreeMap<NodeId, String>)>,
    pub config: Tune<Config>,
    pub limits: Tune<Limits>,
}

impl<M: Machine> Raft<M> {
    /// The settings of a member that keeps its data in this folder. The folder is made if it is
    /// missing.
    pub fn builder(folder: impl Into<PathBuf>) -> Builder<M> {
        Builder::new(folder.into(), name_of::<M>().to_owned(), Typed::default())
    }

    /// Starts a cluster of this many voters in this process, with disks and a network in memory. It
    /// is meant for tests. The network cuts links by [`Self::address`].
    ///
    /// # Errors
    /// If a member does not start.
    pub async fn cluster_in_memory(members: usize) -> Result<(MemNetwork, Vec<Self>), BuildError> {
        let (network, mut started) = (MemNetwork::new(), Vec::<Self>::new());
        for number in 1..=members {
            let builder = Self::builder("").at_new_address(true).in_memory(
                &network,
                &format!("node{number}:7000"),
                MemDisk::new(),
            );
            started.push(builder.join(started.first().map(Self::address)).start().await?);
        }
        Ok((network, started))
    }
}

impl<M: Replicated> Raft<M> {
    /// Like [`Raft::builder`], for a state machine of bytes that has applied nothing. `M` is
    /// [`Raw`], or a type of one's own that gives it [types](Replicated). A folder and a cluster
    /// keep its `name`, and refuse another one.
    pub fn builder_with(folder: impl Into<PathBuf>, name: &str, machine: M::Inner) -> Builder<M> {
        Builder::new(folder.into(), name.to_owned(), machine)
    }
}

impl<S: StateMachine + Send + 'static> Raft<Raw<S>> {
    /// [`Raft::builder_with`] for commands and answers of bytes.
    pub fn builder_for(folder: impl Into<PathBuf>, name: &str, machine: S) -> Builder<Raw<S>> {
        Self::builder_with(folder, name, machine)
    }
}

impl<M: Replicated> Builder<M> {
    fn new(folder: PathBuf, name: String, machine: M::Inner) -> Self {
        let parts = Parts {
            place: Place::Folder(folder),
            network: None,
            #[cfg(feature = "tls")]
            tls: None,
            log: None,
            snapshots: None,
        };

        let settings = Settings {
            former_machine: M::former_name().filter(|_| name == UNNAMED),
            machine: name,
            name: None,
            listen: "127.0.0.1:0".to_owned(),
            advertise: None,
            list: Vec::new(),
            expected: None,
            voters: None,
            may_found: true,
            role: Role::Voter,
            cluster: None,
            join_within: None,
            is_loopback_only: true,
            may_be_expected: true,
            snapshot_interval: None,
            scrub_rate: 1 << 20,
            has_own_schedule: false,
            stops_when_removed: true,
            adopts: None,
            config: Vec::new(),
            limits: Vec::new(),
        };
        Self { machine, tap: None, launcher: None, wrappers: Vec::new(), parts, settings }
    }

    /// The host and port at which members and clients connect. Default: a free port on loopback.
    /// Any other host needs TLS, or [`Self::trust_the_network`].
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.settings.listen = address.into();
        self
    }

    /// The address at which the others reach this member, if it is not the one of [`Self::listen`].
    /// A member that listens on all interfaces needs it, unless it finds itself in the list of
    /// [`Self::join`].
    pub fn advertise(mut self, address: impl Into<String>) -> Self {
        self.settings.advertise = Some(address.into());
        self
    }

    /// The address of any member, or one list that is the same on all machines.
    ///
    /// A node with an empty folder joins the cluster that it finds there. If the list names the
    /// node itself, and all others in it answer that they have no cluster and the same list, one of
    /// them bootstraps it. A name with several addresses, or a load balancer, needs
    /// [`Self::expect_nodes`] for that. A node without any address bootstraps a cluster of its own,
    /// unless a member of its former cluster dials it within six [election
    /// timeouts](Self::election_timeout).
    #[doc(alias("bootstrap", "discovery"))]
    pub fn join(mut self, addresses: impl Addresses) -> Self {
        self.settings.list.extend(addresses.into_list());
        self
    }

    /// The number of nodes of a new cluster. No node bootstraps it before this many have answered.
    /// With it, one name for all nodes is enough for [`Self::join`], such as a headless Service of
    /// Kubernetes. It must be more than half of the nodes that start.
    pub fn expect_nodes(mut self, nodes: usize) -> Self {
        self.settings.expected = Some(nodes);
        self
    }

    /// The number of voters that the cluster should have, with its witnesses. Give all members the
    /// same one.
    ///
    /// With more voters, the leader removes one that has been silent for 10.6 s, which grows with
    /// the election timeout. So a new machine may start before an old one stops. With fewer voters,
    /// a joining node replaces only a member that had its address. By default the voters never
    /// become fewer by themselves, and each joining node may replace a silent one.
    pub fn voters(mut self, voters: usize) -> Self {
        self.settings.voters = Some(voters);
        self
    }

    /// With `false`, a node with an empty folder only joins, and never bootstraps a cluster. Set it
    /// once the cluster exists: nodes whose volumes are all missing then fail, and do not serve an
    /// empty state. Default `true`.
    #[doc(alias = "bootstrap")]
    pub fn may_found(mut self, may_found: bool) -> Self {
        self.settings.may_found = may_found;
        self
    }

    /// The longest time that a join may make no progress. Default 30 s, or 30 longest election
    /// timeouts if that is more. [`Self::wait_until_added`] has no limit by default.
    pub fn join_within(mut self, limit: Duration) -> Self {
        self.settings.join_within = Some(limit);
        self
    }

    /// Joins without a vote. Such a node bootstraps no cluster.
    pub fn learner(mut self) -> Self {
        self.settings.role = Role::Learner;
        self
    }

    /// Keeps a node with an empty folder from adding itself to the cluster. Its start waits until
    /// an operator [adds](Raft::add) it.
    pub fn wait_until_added(mut self) -> Self {
        self.settings.role = Role::Added;
        self
    }

    /// The id of the cluster. A folder or a join address of another cluster is then refused, and
    /// calls of its members are ignored. By default the bootstrapper draws an id.
    pub fn cluster(mut self, cluster: ClusterId) -> Self {
        self.settings.cluster = Some(cluster);
        self
    }

    /// A name for people, which the member's status shows. With TLS, the default is the name in its
    /// certificate.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.settings.name = Some(name.into());
        self
    }

    /// Listens beyond loopback without TLS. Anybody who reaches the port can then read, write and
    /// change the members.
    pub fn trust_the_network(mut self) -> Self {
        self.settings.is_loopback_only = false;
        self
    }

    /// Encrypts all connections, and admits members, operators and clients by their certificates.
    #[cfg(feature = "tls")]
    pub fn tls(mut self, tls: crate::server::network::Tls) -> Self {
        self.parts.tls = Some(tls);
        self
    }

    /// The shortest time without a leader before a member campaigns. The longest one is twice that,
    /// and heartbeats come three times as often. It must be well above a round trip between members
    /// plus a sync of a disk. Default 150 ms. Above 500 ms, all default time limits grow in
    /// proportion, also those of clients.
    pub fn election_timeout(self, shortest: Duration) -> Self {
        let shortest_ns = nanos(shortest);
        self.tune(move |Config { timing, .. }| {
            (timing.election_timeout_min_ns, timing.election_timeout_max_ns) =
                (shortest_ns, shortest_ns.saturating_mul(2));
            (timing.heartbeat_interval_ns, timing.disk_stall_ns) =
                (shortest_ns / 3, timing.disk_stall_ns.max(shortest_ns.saturating_mul(10)));
        })
    }

    /// The number of entries between two snapshots. Default 50,000, or 64 MiB of commands if that
    /// comes first. By default, a large state also waits until those entries have half the bytes of
    /// its last snapshot.
    pub fn snapshot_every(mut self, entries: u64) -> Self {
        self.settings.has_own_schedule = true;
        self.tune(move |config| config.snapshots.entries = entries)
    }

    /// Sets the bytes per second at which the member reads its log and its snapshot, again and
    /// again, to find damage. The default is 1 MiB. With 0, it only checks that the files exist,
    /// which suits a snapshot store that charges for each byte.
    pub fn scrub_rate(mut self, bytes_per_second: u64) -> Self {
        self.settings.scrub_rate = bytes_per_second;
        self
    }

    /// Also takes snapshots by time, if there are new entries. Each wait is drawn between this
    /// interval and twice the interval.
    pub fn snapshot_interval(mut self, interval: Duration) -> Self {
        self.settings.snapshot_interval = Some(interval);
        self
    }

    /// Lets a member continue after its removal. It then passes calls on to the cluster. By default
    /// it shuts down.
    pub fn keep_running_when_removed(mut self) -> Self {
        self.settings.stops_when_removed = false;
        self
    }

    /// Changes any setting of the engine. The start sets `cluster`, `me`, `membership` and
    /// `initialize` afterwards.
    pub fn tune(mut self, change: impl Fn(&mut Config) + Send + Sync + 'static) -> Self {
        self.settings.config.push(Box::new(change));
        self
    }

    /// Changes any limit of the server.
    pub fn tune_limits(mut self, change: impl Fn(&mut Limits) + Send + Sync + 'static) -> Self {
        self.settings.limits.push(Box::new(change));
        self
    }

    /// Carries the member's traffic over another network than TCP.
    pub fn network(mut self, network: impl Network) -> Self {
        self.parts.network = Some(Arc::new(network));
        self
    }

    /// Keeps the log and the vote in a store of one's own. The member's identity stays in the
    /// folder.
    pub fn log_store(mut self, store: impl LogStore) -> Self {
        self.parts.log = Some(Box::new(store));
        self
    }

    /// Keeps the snapshots in a store of one's own.
    pub fn snapshot_store(mut self, store: impl SnapshotStore) -> Self {
        self.parts.snapshots = Some(Box::new(store));
        self
    }

    /// Runs the member at an address of a network in memory, with a disk in memory in place of its
    /// folder. A clone of the disk restarts it.
    pub fn in_memory(mut self, network: &MemNetwork, address: &str, disk: MemDisk) -> Self {
        self.parts.place = Place::Memory(disk);
        self.network(network.at(address)).listen(address).trust_the_network()
    }

    /// Takes over the folder of a [`Server`](crate::Server), given its settings and peers. It uses
    /// `cluster`, `me` and `membership`, and only at the first start. Members with and without a
    /// handle form one cluster, so they can be moved one by one.
    pub fn adopt(mut self, config: &Config, peers: &BTreeMap<NodeId, String>) -> Self {
        self.settings.adopts = Some((config.clone(), peers.clone()));
        self
    }

    /// With `true`, no earlier cluster can know the address, so a bootstrapper does not wait for
    /// its calls.
    #[doc(hidden)]
    pub const fn at_new_address(mut self, is_new: bool) -> Self {
        self.settings.may_be_expected = !is_new;
        self
    }

    /// Lets [`Self::start_erased_in`] put another state machine around this one. It must implement
    /// [`StateMachine::wrapped`].
    #[doc(hidden)]
    pub fn wrap(mut self, wrapper: impl FnOnce(AnyMachine) -> AnyMachine + Send + 'static) -> Self {
        self.wrappers.push(Box::new(wrapper));
        self
    }

    /// Shows each input and effect of the node to a tap, in place of [`Tracing`](crate::Tracing).
    ///
    /// A tap sees the node with its type of state machine, so the calling crate compiles a driver
    /// of its own.
    pub fn tap(mut self, tap: impl Tap<M::Inner>) -> Self {
        self.tap = Some(Box::new(tap));
        self.launcher = Some(launcher);
        self
    }
}
