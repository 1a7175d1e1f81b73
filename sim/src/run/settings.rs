//! Converts a plan's plain numbers into the settings of the engine and of the world.
//!
//! Not here: the table of engine settings ([`crate::scenario::engine`]).

use squall_raft::config::{Config, ConfigError, PRIORITY_MAX};
use squall_raft::membership::{Configuration, ConfigurationError};
use squall_raft::server::codec::KINDS_WITH_WITNESSES;
use squall_raft::types::{ClusterId, NodeId};

use crate::arena::{DriverLimits, NotBuilt, OLDER_KINDS};
use crate::disk::DiskWeather;
use crate::network::LinkWeather;
use crate::plan::{self, Plan};
use crate::scenario::What;
use crate::scenario::{Nanos, Range};
use crate::world::Settings;

/// Latency of a read from a simulated disk.
const DISK_READ_NS: (u64, u64) = (20_000, 200_000);

/// Latency of client links. Clients are near the nodes; their links lose as many messages as the plan's network.
const CLIENT_LATENCY_NS: (u64, u64) = (200_000, 2_000_000);

/// The reason why a plan cannot be run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// The engine rejects its settings.
    #[error("engine.{0}")]
    Engine(#[from] ConfigError),
    /// The engine rejects the members.
    #[error("nodes: {0}")]
    Members(#[from] ConfigurationError),
    /// This build does not have the arena.
    #[error("{0}")]
    Arena(#[from] NotBuilt),
}

/// The number of nodes with a state machine. The others are witnesses, at most half of all.
#[must_use]
pub fn replicas(plan: &Plan) -> u64 {
    plan.nodes - plan.engine.witnesses.min(plan.nodes / 2)
}

/// The name of the cluster.
pub(crate) const fn cluster(plan: &Plan) -> ClusterId {
    ClusterId(plan.seed)
}

/// The members with which the cluster starts.
///
/// # Errors
/// If the plan has no nodes.
pub fn members(plan: &Plan) -> Result<Configuration, ConfigurationError> {
    let replicas = replicas(plan);
    let first = Configuration::of_voters((1..=replicas).map(NodeId))?;
    (replicas + 1..=plan.nodes).map(NodeId).try_fold(first, Configuration::with_witness)
}

/// The engine's settings for one node.
///
/// # Errors
/// If they break a relation that the engine demands.
pub fn engine(plan: &Plan, node: u64) -> Result<Config, SettingsError> {
    let members = members(plan)?;
    let mut config = Config::new(cluster(plan), NodeId(node), members);
    plan.engine.set(&mut config);
    let place = usize::try_from(node).unwrap_or_default().wrapping_sub(1);
    let priority = plan.priorities.get(place).and_then(|priority| u8::try_from(*priority).ok());
    config.elections.priority = priority.unwrap_or(PRIORITY_MAX);
    config.initialize = true;
    config.validate()?;
    Ok(config)
}

/// The world's settings at the start.
#[must_use]
pub fn world(plan: &Plan) -> Settings {
    let network = plan.network;
    let (low_ns, high_ns) = CLIENT_LATENCY_NS;
    Settings {
        links: links(&network),
        client_links: LinkWeather { latency_min_ns: low_ns, latency_max_ns: high_ns, ..links(&network) },
        disks: disks(plan, plan.disk.fsync, false),
        clients: u32::try_from(plan.clients.len()).unwrap_or(u32::MAX),
    }
}

/// The driver's limits.
#[must_use]
pub fn driver(plan: &Plan) -> DriverLimits {
    let count = |max: u64| usize::try_from(max).unwrap_or(usize::MAX);
    let engine = &plan.engine;
    let older_kinds = OLDER_KINDS[count(engine.older_release).min(OLDER_KINDS.len() - 1)];
    DriverLimits {
        peer_messages_max: count(engine.peer_messages_max),
        batch_requests_max: count(engine.batch_requests_max),
        older_nodes: count(engine.older_nodes),
        // No release can found a cluster with witnesses unless it knows them.
        older_kinds: if engine.witnesses > 0 { older_kinds.max(KINDS_WITH_WITNESSES) } else { older_kinds },
        older_again: engine.older_again,
        is_tight: engine.tight_driver,
    }
}

/// True if a client leaves the search for the leader to the driver's client of the whole cluster, where there is one. Permanent faults
/// other than kills may leave a leader without a quorum, which such a client would ask again and again.
#[must_use]
pub fn uses_cluster_client(plan: &Plan, client: u64) -> bool {
    let is_permanent = |fault: &plan::Fault| fault.ends == plan::Ends::Never && !matches!(fault.what, What::Kill(_));
    plan.engine.cluster_clients && client.is_multiple_of(2) && !plan.faults.iter().any(is_permanent)
}

/// The conditions of a link between nodes.
#[must_use]
pub const fn links(network: &plan::Network) -> LinkWeather {
    LinkWeather {
        latency_min_ns: network.latency.low.0,
        latency_max_ns: network.latency.high.0,
        loss_ppm: network.loss_ppm,
        duplicate_ppm: network.duplicate_ppm,
        reorder_ppm: network.reorder_ppm,
        extra_min_ns: network.reorder_delay.low.0,
        extra_max_ns: network.reorder_delay.high.0,
    }
}

/// The conditions of client links in such a network.
#[must_use]
pub const fn client_links(network: &plan::Network) -> LinkWeather {
    let (low_ns, high_ns) = CLIENT_LATENCY_NS;
    LinkWeather { latency_min_ns: low_ns, latency_max_ns: high_ns, ..links(network) }
}

/// The conditions of a disk with this sync duration, stalled or not.
#[must_use]
pub const fn disks(plan: &Plan, fsync: Range<Nanos>, stalled: bool) -> DiskWeather {
    DiskWeather {
        write_min_ns: plan.disk.write.low.0,
        write_max_ns: plan.disk.write.high.0,
        read_min_ns: DISK_READ_NS.0,
        read_max_ns: DISK_READ_NS.1,
        fsync_min_ns: fsync.low.0,
        fsync_max_ns: fsync.high.0,
        slow_ppm: plan.disk.slow_ppm,
        slow_min_ns: plan.disk.slow.low.0,
        slow_max_ns: plan.disk.slow.high.0,
        stalled,
    }
}

/// The same network without loss, duplicates and reordering.
#[must_use]
pub const fn calm(network: &plan::Network) -> plan::Network {
    plan::Network { loss_ppm: 0, duplicate_ppm: 0, reorder_ppm: 0, ..*network }
}
