//! The health of nodes, by the faults in force, by their media, and by the knowledge of their
//! system.
//!
//! Not here: the arithmetic of quorums ([`atlas`], [`clique`]).

use squall_raft::types::NodeId;

use super::Context;
use crate::disk::DiskFault;
use crate::fault_model::{Excuse, progress};
use crate::run::{Ending, atlas, clique};
use crate::system::{Hooks, Judging as _, System};

impl<S: System> Context<'_, S> {
    /// True if the media of a node lack promised data, or were replaced and do not have the log
    /// yet.
    pub(crate) fn is_damaged(&self, hooks: &S::Hooks, node: NodeId) -> bool {
        hooks.has_lost_data(self, node)
            || self.with_disk(node, |disk| !disk.is_intact()).unwrap_or(false)
    }

    /// True if progress can be demanded of a node: no fault in force holds it back, and its media
    /// are intact.
    #[doc(hidden)]
    pub fn is_well(&self, hooks: &S::Hooks, node: NodeId) -> bool {
        self.faults.is_well(node.0)
            && !self.is_damaged(hooks, node)
            && !hooks.is_excused(self, node)
    }

    /// True if the cluster promises to survive a disk fault.
    pub(crate) fn atlas_allows(&self, hooks: &S::Hooks, node: NodeId, fault: &DiskFault) -> bool {
        let is_damaged =
            |node: NodeId| self.is_damaged(hooks, node) || self.faults.may_damage(node.0);
        let survives = atlas::class(fault) == atlas::Class::Transient
            || atlas::survives(&hooks.voters(self), is_damaged, node);
        !self.excuses(Excuse::LastIntactQuorum, !survives)
    }

    /// Returns `has_cause`, and counts the excuse if that is true.
    #[doc(hidden)]
    pub fn excuses(&self, excuse: Excuse, has_cause: bool) -> bool {
        self.judge.sight().excuses.grant(excuse, has_cause)
    }

    /// The nodes that no quorum needs.
    pub(in crate::run) fn spare_nodes(&self, hooks: &S::Hooks) -> Vec<u64> {
        let (configurations, well) = (
            hooks.voters(self),
            Vec::from_iter(self.node_ids().filter(|node| self.is_well(hooks, *node))),
        );
        let is_spare = |node: &u64| {
            let rest = Vec::from_iter(well.iter().copied().filter(|other| other.0 != *node));
            configurations.iter().all(|voters| clique::holds_quorum(voters, &rest))
                && hooks.has_enough(self, &rest)
        };
        (1..=self.plan.nodes).filter(is_spare).collect()
    }

    /// Returns the healthy quorum that must make progress, or ends the run as unavailable.
    #[doc(hidden)]
    pub fn quorum_or_end(&mut self, hooks: &S::Hooks) -> Option<Vec<NodeId>> {
        let quorum = progress::healthy_quorum(self, hooks);
        if quorum.is_none() {
            self.ended.get_or_insert(Ending::Unavailable);
        }
        quorum
    }
}
