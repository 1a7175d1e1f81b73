//! Keeps the connections of a client with one cluster, and decides whether two members belong
//! together.
//!
//! The cluster id does not show that. A cluster may be bootstrapped anew under a fixed id, and a
//! restored folder may be started on several machines. So the first member draws a random *origin*,
//! which joining nodes take over. Plain servers and folders of 37f09a7 have none.
//!
//! Not here: what a member does when it meets a copy of itself
//! (`handle/bootstrap/split_detection.rs`).

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use crate::scale::Scale;
use crate::server::env::tasks::lock;
use crate::server::pace::Pace;
use crate::server::wire::Introduction;
use crate::status::Status;
use crate::types::{BootNumber, ClusterId, NodeId};

/// The length of a cluster id or an origin that was drawn. JSON has exact numbers of this many
/// digits.
pub(in crate::server) const DRAWN_DIGITS: u32 = 15;

/// The facts that all connections of one client share.
#[derive(Debug, Default)]
pub(in crate::server) struct ClusterPin {
    /// The first origin that a member has told.
    pub origin: OnceLock<u64>,
    /// Given addresses that may lead to any member, such as a load balancer. One connection tries
    /// them at a time, so that a balancer that takes turns comes to each member.
    pub entrances: Option<tokio::sync::Mutex<Vec<String>>>,
    /// True if the connections log no trouble, because others to the same members do.
    pub is_quiet: bool,
    /// True for a member or an operator, whose connections claim [reserved
    /// places](crate::server::limits::places).
    pub is_privileged: bool,
    /// True if a user has given the options of the connections, so that their times never grow.
    pub has_fixed_options: bool,
    pub pace: Pace,
    /// The last handshake of each member.
    met: Mutex<BTreeMap<NodeId, (BootNumber, Option<String>)>>,
}

impl ClusterPin {
    /// The pin for a member's own connections to the other members.
    pub fn of_member(scale: Scale) -> Self {
        Self::new(Pace::known(scale), true)
    }

    pub fn new(pace: Pace, is_privileged: bool) -> Self {
        Self { is_privileged, pace, ..Self::default() }
    }

    pub fn with_fixed_options() -> Self {
        Self { has_fixed_options: true, ..Self::default() }
    }

    pub fn quiet(self) -> Self {
        Self { is_quiet: true, ..self }
    }

    pub fn through(self, entrances: Vec<String>) -> Self {
        Self { entrances: (!entrances.is_empty()).then(|| entrances.into()), ..self }
    }

    /// Returns whether the last handshake of a member had its address. Only handles report it.
    pub fn has_announced_address(&self, node: NodeId) -> bool {
        lock(&self.met).get(&node).is_some_and(|(_, address)| address.is_some())
    }

    /// Returns whether a node with the right ids is that member, and no copy of it.
    pub fn admits(&self, node: NodeId, boot: BootNumber, told: &Introduction) -> bool {
        let mut met = lock(&self.met);
        // A member that has moved has started again, too.
        let is_copy =
            met.get(&node).is_some_and(|(last, address)| boot <= *last && *address != told.address);
        if is_copy
            || told.origin.is_some_and(|origin| {
                *self.origin.get_or_init(|| origin) != origin && !mutant!(OriginIgnored)
            })
        {
            return false;
        }
        met.insert(node, (boot, told.address.clone()));
        true
    }
}

/// Returns whether two origins prove two clusters.
pub(in crate::server) fn differ(one: Option<u64>, other: Option<u64>) -> bool {
    one.zip(other).is_some_and(|(one, other)| one != other)
}

/// Returns whether a status is of the cluster with this id, this origin and these members.
pub(in crate::server) fn is_kin(
    cluster: ClusterId,
    origin: Option<u64>,
    is_member: impl Fn(NodeId) -> bool,
    theirs: &Status,
) -> bool {
    // Handles draw their ids, so two bootstraps have no member in common.
    let shares_member =
        is_member(theirs.id) || theirs.members.iter().any(|member| is_member(member.id));
    cluster == theirs.cluster
        && match (origin, theirs.origin) {
            (Some(ours), Some(theirs)) => ours == theirs || mutant!(OriginIgnored),
            (None, None) => shares_member || cluster.0.checked_ilog10() == Some(DRAWN_DIGITS - 1),
            _ => shares_member,
        }
}

/// Returns whether two members belong to one cluster.
pub(in crate::server) fn are_kin(ours: &Status, theirs: &Status) -> bool {
    is_kin(ours.cluster, ours.origin, |node| node == ours.id || ours.member(node).is_some(), theirs)
}

/// Returns whether a node runs, and is among the members of its own log.
pub(in crate::server) fn is_working(status: &Status) -> bool {
    status.role.is_some() && status.member(status.id).is_some()
}

/// The address that a member tells as its own.
pub(in crate::server) fn address_of(status: &Status) -> Option<&str> {
    status.member(status.id)?.address.as_deref()
}

/// Compares the first two working members that do not belong together, if there are any.
pub(in crate::server) fn split(answers: &[(&str, &Status)]) -> Option<String> {
    let working = || answers.iter().filter(|(_, status)| is_working(status));
    working().find_map(|(here, one)| {
        let is_copy = |other: &Status| other.id == one.id && address_of(other) != address_of(one);
        let (there, other) = working().find(|(_, other)| !are_kin(one, other) || is_copy(other))?;
        Some(format!(
            "{there}: found {}, expected one of the same cluster as {here}, which is {}",
            side(other),
            side(one)
        ))
    })
}

/// Describes one of two members, so that an operator can tell which one has the data.
pub(in crate::server) fn side(status: &Status) -> String {
    let Status { cluster, id, last_index, term, .. } = status;
    let origin = status.origin.map(|origin| format!("origin {origin}, ")).unwrap_or_default();
    format!(
        "a member of cluster {cluster} ({origin}node {id}, last entry {last_index}, term {term}, \
         members: {})",
        status.members.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_follows_a_restart_and_a_move_but_no_copy() {
        let cluster_pin = ClusterPin::default();
        let admits = |boot, address: &str, origin| {
            cluster_pin.admits(
                NodeId(1),
                BootNumber(boot),
                &Introduction { address: Some(address.into()), origin, ..Introduction::default() },
            )
        };
        assert!(admits(2, "a:1", Some(7)) && admits(2, "a:1", Some(7)) && admits(3, "a:1", None));
        assert!(!admits(3, "b:1", Some(7)), "a copy of a folder that was in use");
        assert!(!admits(9, "a:1", Some(8)), "a copy of a restored folder");
        assert!(admits(4, "b:1", Some(7)));
    }
}
