//! Converts a plan's plain numbers into the settings of the engine and of its driver.
//!
//! Not here: the table of engine settings ([`crate::scenario::engine`]).

use squall_raft::config::{Config, PRIORITY_MAX};
use squall_raft::membership::{Configuration, ConfigurationError};
use squall_raft::server::codec::{KINDS_AT_FIRST, KINDS_WITH_CHANGES, KINDS_WITH_WITNESSES};
use squall_raft::types::{ClusterId, NodeId};

use crate::arena::DriverLimits;
use crate::plan::{self, Plan};
use crate::run::settings::SettingsError;
use crate::scenario::What;
use crate::scenario::check::OLDER_RELEASES;

/// The kinds of messages of each older release. They have added snapshots, membership changes,
/// leadership transfers, reads at followers, and witnesses.
const OLDER_KINDS: [u64; OLDER_RELEASES] = [KINDS_AT_FIRST, 21, KINDS_WITH_CHANGES, 25, 27, 28];

/// The port on which every node listens.
const PORT: u16 = 7000;

/// A machine's address with the port.
#[doc(hidden)]
pub fn address(machine: usize) -> String {
    format!("10.0.0.{}:{PORT}", machine + 1)
}

/// One of the names of a machine.
pub(crate) fn name(machine: usize, number: u64) -> String {
    format!("name-{number}@{}", address(machine))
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
    tune(plan, node, &mut config);
    config.initialize = true;
    config.validate()?;
    Ok(config)
}

/// Changes the settings that a plan has for a node.
pub fn tune(plan: &Plan, node: u64, config: &mut Config) {
    plan.engine.set(config);
    let place = usize::try_from(node).unwrap_or_default().wrapping_sub(1);
    let priority = plan.priorities.get(place).and_then(|priority| u8::try_from(*priority).ok());
    config.elections.priority = priority.unwrap_or(PRIORITY_MAX);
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
        // No release can bootstrap a cluster with witnesses unless it knows them.
        older_kinds: if engine.witnesses > 0 {
            older_kinds.max(KINDS_WITH_WITNESSES)
        } else {
            older_kinds
        },
        older_again: engine.older_again,
        is_tight: engine.tight_driver,
    }
}

/// True if a client leaves the search for the leader to the driver's client of the whole cluster,
/// where there is one. Permanent faults other than kills may leave a leader without a quorum, which
/// such a client would ask again and again.
#[must_use]
pub fn uses_cluster_client(plan: &Plan, client: u64) -> bool {
    let is_permanent = |fault: &plan::Fault| {
        fault.ends == plan::Ends::Never && !matches!(fault.what, What::Kill(_))
    };
    plan.engine.cluster_clients && client.is_multiple_of(2) && !plan.faults.iter().any(is_permanent)
}
