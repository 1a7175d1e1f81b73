//! The atlas: the disk faults that a cluster of this protocol promises to survive.
//!
//! A storage fault is an attempt. The atlas decides at the moment when the fault would happen. The
//! decision depends on the content of the media and on every configuration that any node acts by:
//!
//! | class | faults | allowed |
//! |---|---|---|
//! | transient | errors, full device, slow, stalled or reordered operations, misdirected reads | always |
//! | detectable | bit rot, wiped disk, misdirected writes | if the intact disks still hold a quorum |
//! | undetectable | promised data disappears without a trace | never, unless a fault is outside the atlas |
//!
//! A detectable fault visibly damages acknowledged data. The intact disks must hold a quorum of
//! every configuration. Those of witnesses do not count, because they hold only the end of the log.
//!
//! An operator error is detectable only if other members remember enough
//! (`systems::engine::operator::operator_errors`).
//!
//! The third class is prevented where it would happen, in the power loss and the damage code of
//! [`crate::disk`], because they know the bytes. This module does the arithmetic of the second
//! class. A pure function. Not here: which nodes are damaged (`run::context::health`).

use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use crate::disk::DiskFault;

/// The severity of a disk fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The fault ends, and a node can deal with its effects alone.
    Transient,
    /// The fault visibly damages acknowledged data.
    Detectable,
}

/// The class of a fault, as far as it is known before the fault hits any bytes.
#[must_use]
pub const fn class(fault: &DiskFault) -> Class {
    match fault {
        DiskFault::Rot { .. } | DiskFault::RotIn { .. } | DiskFault::Wipe | DiskFault::Slip(_) => {
            Class::Detectable
        }
        DiskFault::Misdirect { writes, .. } if *writes > 0 => Class::Detectable,
        DiskFault::Misdirect { .. }
        | DiskFault::Errors { .. }
        | DiskFault::Full { .. }
        | DiskFault::Lying { .. }
        | DiskFault::Reorder
        | DiskFault::Replace => Class::Transient,
    }
}

/// True if a cluster promises to survive lasting damage of `hit` in addition to all damaged nodes.
///
/// ```
/// # use squall_core as squall_sim;
/// use squall_raft::membership::Configuration;
/// use squall_raft::types::NodeId;
/// use squall_sim::run::atlas::survives;
///
/// let voters = Configuration::of_voters((1..=5).map(NodeId)).unwrap();
/// assert!(survives(&[voters.clone()], |node| node.0 == 1, NodeId(2)));
/// assert!(!survives(&[voters], |node| node.0 < 3, NodeId(3)));
/// ```
#[must_use]
pub fn survives(
    configurations: &[Configuration],
    is_damaged: impl Fn(NodeId) -> bool,
    hit: NodeId,
) -> bool {
    configurations.iter().all(|of| {
        let is_whole =
            |node: &&NodeId| **node != hit && !is_damaged(**node) && !of.is_witness(**node);
        let is_majority = |set: &[NodeId]| set.iter().filter(is_whole).count() * 2 > set.len();
        is_majority(of.voters()) && (!of.is_joint() || is_majority(of.outgoing()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(numbers: &[u64]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn every_configuration_keeps_a_whole_quorum() {
        let voters = |numbers: &[u64]| Configuration::of_voters(ids(numbers)).expect("voters");
        assert!(
            !survives(&[voters(&[1])], |_| false, NodeId(1)),
            "one node has nobody to learn from"
        );
        assert!(!survives(&[voters(&[1, 2])], |_| false, NodeId(1)));
        assert!(survives(&[voters(&[1, 2, 3])], |_| false, NodeId(1)));
        assert!(!survives(&[voters(&[1, 2, 3])], |node| node.0 == 3, NodeId(1)));
        assert!(
            survives(&[voters(&[1, 2, 3])], |node| node.0 == 3, NodeId(3)),
            "it is damaged already"
        );
        assert!(survives(&[voters(&[1, 2, 3])], |_| false, NodeId(9)), "it has no vote");

        let joint =
            Configuration::from_parts(ids(&[1, 2, 3]), ids(&[3, 4, 5]), []).expect("two sets");
        assert!(survives(std::slice::from_ref(&joint), |node| node.0 == 1, NodeId(5)));
        assert!(!survives(std::slice::from_ref(&joint), |node| node.0 == 3, NodeId(5)));
        assert!(
            !survives(&[voters(&[1, 2, 3]), voters(&[1, 4])], |_| false, NodeId(4)),
            "the smallest decides"
        );
    }

    /// Compares all pairs of sets of up to five nodes with the definition: some majority of each
    /// set is intact.
    #[test]
    fn the_count_equals_the_search_for_a_whole_majority() {
        let members = |set: u64| {
            (1..=5_u64)
                .filter(move |node| set >> (node - 1) & 1 == 1)
                .map(NodeId)
                .collect::<Vec<_>>()
        };

        for (new, old) in (1..32).flat_map(|new| (0..32).map(move |old| (new, old))) {
            let Ok(configuration) = Configuration::from_parts(members(new), members(old), [])
            else {
                continue;
            };

            for damaged in 0..32_u64 {
                let hit = NodeId(1 + damaged % 5);
                let is_damaged = |node: NodeId| damaged >> (node.0 - 1) & 1 == 1;
                let whole = |choice: u64| {
                    members(choice).iter().all(|node| !is_damaged(*node) && *node != hit)
                };
                let has_majority = |set: u64| {
                    (0..32_u64).any(|choice| {
                        choice & !set == 0
                            && choice.count_ones() * 2 > set.count_ones()
                            && whole(choice)
                    })
                };
                let wanted = has_majority(new) && (old == 0 || has_majority(old));
                let found = survives(std::slice::from_ref(&configuration), is_damaged, hit);
                assert_eq!(found, wanted, "{new:b} {old:b} damaged {damaged:b} and {hit}");
            }
        }
    }
}
