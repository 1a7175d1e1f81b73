//! Decides whether two nodes with the same cluster id belong to the same cluster. Pure functions.
//!
//! A cluster is founded by its first members, and each folder keeps that list. Two lists may each have a quorum, so nodes with
//! different lists must never exchange entries. A node without entries has nothing to lose, and takes the founding of a cluster
//! that it meets.

use crate::core::quorum;
use crate::greeting::Founding;
use crate::membership::Configuration;
use crate::types::{Incarnation, NodeId, Peer};

/// The relation of this node to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation<'a> {
    /// Nothing speaks against the same cluster.
    Same,
    /// The same cluster, which began with these members. This node did not know that yet.
    Learns(&'a Configuration),
    /// The other node has no entries and other first members. It is heard when it has taken this node's founding, or the reverse.
    Undecided,
    /// Two clusters.
    Apart,
}

/// Compares the foundings of this node and of another one.
pub(super) fn compare<'a>((me, mine): (Peer, &Founding), (other, theirs): (Peer, &'a Founding)) -> Relation<'a> {
    use Founding::{Founded, Proposed, Unknown};
    match (mine, theirs) {
        (Proposed(_), Founded(first)) => Relation::Learns(first),
        (Proposed(ours) | Founded(ours), Proposed(first)) if ours != first => Relation::Undecided,
        (Founded(ours), Founded(first)) if ours != first => Relation::Apart,
        (Founded(first), Unknown(members)) if is_founder(me, first) && !is_original(me.node, members) => Relation::Apart,
        (Unknown(members), Founded(first)) if is_founder(other, first) => {
            if is_original(other.node, members) {
                Relation::Learns(first)
            } else {
                Relation::Apart
            }
        }
        (Proposed(_) | Founded(_) | Unknown(_), _) => Relation::Same,
    }
}

/// Returns whether a node claims to be one of the first members.
fn is_founder(peer: Peer, first: &Configuration) -> bool {
    first.contains(peer.node) && peer.incarnation == Incarnation(0)
}

/// Returns whether a node has been a member from the beginning. Each one that joins later gets an incarnation.
fn is_original(node: NodeId, members: &Configuration) -> bool {
    members.contains(node) && members.incarnation(node) == Incarnation(0)
}

/// Returns whether another node shows that a second cluster would arise if the members that this node proposes founded one.
pub(super) fn is_rival(proposed: &Configuration, other: NodeId, theirs: &Founding) -> bool {
    match theirs {
        Founding::Unknown(members) => members.voters() != proposed.voters(),
        // Its list could elect a leader without any node that may agree with this one.
        Founding::Proposed(first) => {
            let theirs: Vec<NodeId> =
                first.members().into_iter().filter(|node| *node == other || !proposed.contains(*node)).collect();
            first != proposed && proposed.contains(other) && quorum::elects(first, &theirs)
        }
        Founding::Founded(_) => false,
    }
}
