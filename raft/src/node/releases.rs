//! The abilities that members of older releases lack. While one lacks an ability, the others do
//! without it.
//!
//! Members that were never met count as able, except before the first expiry of sessions
//! ([`super::log_time`]).

use std::collections::BTreeSet;

use super::Node;
use crate::applier::StateMachine;
use crate::core::role::Role;
use crate::core::{Core, quorum};
use crate::membership::Change;
use crate::types::NodeId;

/// The members that lack an ability, by ability.
#[derive(Clone, Debug, Default)]
pub(super) struct Lacking {
    /// Members that cannot read snapshots.
    pub(super) snapshots: Vec<NodeId>,
    /// Members that know neither membership changes nor leases.
    pub(super) changes: Vec<NodeId>,
    /// Members that know only the roles of members, and serve no followers' reads.
    pub(super) details: Vec<NodeId>,
    /// Members that would take a witness for a member with a state machine.
    witnesses: Vec<NodeId>,
    /// The nodes that were met; `None` if the driver does not report all handshakes.
    pub(super) met: Option<BTreeSet<NodeId>>,
    /// Members that do not greet.
    pub(super) greetings: Vec<NodeId>,
}

impl Lacking {
    pub(super) fn note_greetings(&mut self, member: NodeId, greets: bool) {
        note(&mut self.greetings, member, greets);
    }
}

fn note(lacking: &mut Vec<NodeId>, member: NodeId, is_able: bool) {
    lacking.retain(|known| *known != member);
    if !is_able {
        lacking.push(member);
    }
}

impl<S: StateMachine> Node<S> {
    /// Notes whether a member can read snapshots. While one cannot, the log keeps all entries,
    /// because this member may need them.
    pub fn meet(&mut self, member: NodeId, reads_snapshots: bool) {
        note(&mut self.lacking.snapshots, member, reads_snapshots);
    }

    /// Notes whether a member's release knows membership changes. While one does not, there are
    /// none, and no reads by lease.
    pub fn meet_changes(&mut self, member: NodeId, knows_changes: bool) {
        note(&mut self.lacking.changes, member, knows_changes);
    }

    /// Notes whether a member's release knows incarnations and addresses of members. While one does
    /// not, they get none. Its followers cannot serve linearizable reads either.
    pub fn meet_details(&mut self, member: NodeId, knows_details: bool) {
        note(&mut self.lacking.details, member, knows_details);
        if let Some(met) = &mut self.lacking.met {
            met.insert(member);
        }
    }

    /// Notes whether a member's release knows witnesses. While one does not, there are none.
    pub fn meet_witnesses(&mut self, member: NodeId, knows_witnesses: bool) {
        note(&mut self.lacking.witnesses, member, knows_witnesses);
    }

    /// Returns whether the node knows a member of an older release.
    #[doc(hidden)]
    #[must_use]
    pub fn knows_older_release(&self) -> bool {
        let Lacking { snapshots, changes, details, witnesses, .. } = &self.lacking;
        [snapshots, changes, details, witnesses].into_iter().any(|lacking| !lacking.is_empty())
    }

    /// Returns whether one of these nodes is a member, or may still be one by the last committed
    /// members.
    pub(super) fn has_member_among(&self, nodes: &[NodeId]) -> bool {
        let has = |core: &Core, node| {
            core.membership().contains(node) || core.members_at(core.commit_index()).contains(node)
        };
        nodes.iter().any(|node| self.core().is_none_or(|core| has(core, *node)))
    }

    /// The best member to take over, while some may not know that order. `None` leaves the choice
    /// to the core.
    pub(super) fn successor_of_this_release(&self) -> Option<NodeId> {
        let core = self.core().filter(|_| !self.lacking.details.is_empty())?;
        let (Role::Leader(leader), members) = (core.role(), core.membership()) else { return None };
        let knowing: Vec<NodeId> = members
            .voters()
            .iter()
            .copied()
            .filter(|node| !self.lacking.details.contains(node))
            .collect();

        // The others do not answer a successor's request for votes either.
        let is_able = |node: &NodeId| {
            knowing.contains(node)
                && !members.is_witness(*node)
                && quorum::elects(members, &knowing)
        };
        let able = leader.followers.iter().filter(|(node, _)| is_able(node));
        able.max_by_key(|(_, progress)| (progress.matched, progress.heard_at))
            .map(|(node, _)| *node)
    }

    /// Adapts a change to the releases of the members.
    ///
    /// # Errors
    /// A member, now or after the change, whose release would not understand the change.
    pub(super) fn adapt(&self, change: Change) -> Result<Change, NodeId> {
        let Some(members) = self.core().map(Core::membership) else { return Ok(change) };
        let joins = |node: NodeId| {
            [&change.voters, &change.witnesses, &change.learners]
                .iter()
                .any(|set| set.contains(&node))
        };

        // A member without a vote need not understand its own removal. It may have been added by
        // mistake.
        let stays = |node: NodeId| {
            members.is_voter(node) || members.contains(node) && !change.gone.contains(&node)
        };
        let first =
            |lacking: &[NodeId]| lacking.iter().copied().find(|node| stays(*node) || joins(*node));
        let has_only_roles = first(&self.lacking.details);
        let needs_details = !change.is_about_roles() || !members.has_only_roles();
        let needs_witnesses = !change.witnesses.is_empty() || members.has_witnesses();
        let knows_no_witnesses = first(&self.lacking.witnesses).filter(|_| needs_witnesses);
        match first(&self.lacking.changes)
            .or(has_only_roles.filter(|_| needs_details))
            .or(knows_no_witnesses)
        {
            Some(node) => Err(node),
            None => Ok(Change { has_only_roles: has_only_roles.is_some(), ..change }),
        }
    }
}
