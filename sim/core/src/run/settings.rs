//! Converts a plan's plain numbers into the settings of the world.
//!
//! Not here: the settings of a system's nodes ([`crate::scenario::engine`] has the table of our
//! engine's).

use squall_raft::config::ConfigError;
use squall_raft::membership::ConfigurationError;

use crate::arena::NotBuilt;
use crate::disk::DiskWeather;
use crate::network::LinkWeather;
use crate::plan::{self, Plan};
use crate::scenario::{Nanos, Range};
pub use crate::systems::engine::settings::{
    driver, engine, members, replicas, uses_cluster_client,
};
use crate::world::Settings;

/// Latency of a read from a simulated disk.
const DISK_READ_NS: (u64, u64) = (20_000, 200_000);

/// Latency of client links. Clients are near the nodes; their links lose as many messages as the
/// plan's network.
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

/// The world's settings at the start.
#[must_use]
pub fn world(plan: &Plan) -> Settings {
    let network = plan.network;
    let (low_ns, high_ns) = CLIENT_LATENCY_NS;
    Settings {
        links: links(&network),
        client_links: LinkWeather {
            latency_min_ns: low_ns,
            latency_max_ns: high_ns,
            ..links(&network)
        },
        disks: disks(plan, plan.disk.fsync, false),
        clients: u32::try_from(plan.clients.len()).unwrap_or(u32::MAX),
    }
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
