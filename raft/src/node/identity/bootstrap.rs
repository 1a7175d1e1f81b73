//! Decides whether two nodes with the same cluster id belong to the same cluster.
//!
//! A cluster is bootstrapped by its first members, and each folder keeps that list. Two lists may
//! each have a quorum, so nodes with different lists must never exchange entries. A node without
//! entries has nothing to lose, and takes the bootstrap of a cluster that it meets.

use super::Context;
use super::handshake::{Contact, Identity};
use crate::applier::StateMachine;
use crate::core::role::Role;
use crate::core::{Core, quorum};
use crate::greeting::Bootstrap;
use crate::membership::Configuration;
use crate::observation::Observation;
use crate::types::{Incarnation, LogIndex, NodeId, Peer};

/// The relation of this node to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation<'a> {
    /// Both nodes appear to belong to the same cluster.
    Same,
    /// The same cluster, which began with these members. This node did not know that yet.
    Learns(&'a Configuration),
    /// The other node has no entries and other first members. It is heard when it has taken this
    /// node's bootstrap, or the reverse.
    Undecided,
    /// The nodes belong to different clusters.
    Apart,
}

/// Compares the bootstraps of this node and of another one.
pub(super) fn compare<'a>(
    (me, mine): (Peer, &Bootstrap),
    (other, theirs): (Peer, &'a Bootstrap),
) -> Relation<'a> {
    use Bootstrap::{Bootstrapped, Proposed, Unknown};
    match (mine, theirs) {
        (Proposed(_), Bootstrapped(first)) => Relation::Learns(first),
        (Proposed(ours) | Bootstrapped(ours), Proposed(first)) if ours != first => {
            Relation::Undecided
        }
        (Bootstrapped(ours), Bootstrapped(first)) if ours != first => Relation::Apart,
        (Bootstrapped(ours), Unknown { members, first })
            if excludes((other, members, first), (me, ours)) =>
        {
            Relation::Apart
        }
        (Unknown { members, first }, Bootstrapped(theirs))
            if excludes((me, members, first), (other, theirs)) =>
        {
            Relation::Apart
        }
        (Unknown { members, first }, Bootstrapped(theirs))
            if first == theirs
                || is_bootstrapper(other, theirs) && is_original(other.node, members) =>
        {
            Relation::Learns(theirs)
        }
        (Proposed(_) | Bootstrapped(_) | Unknown { .. }, _) => Relation::Same,
    }
}

/// Returns whether a bootstrapper from an older release shows that another bootstrapper is of a
/// second cluster. Its settings alone may have been edited, and its members alone may lack a
/// bootstrapper that was removed, so both must contradict the other node.
fn excludes(
    (older, members, first): (Peer, &Configuration, &Configuration),
    (other, theirs): (Peer, &Configuration),
) -> bool {
    is_bootstrapper(older, first)
        && is_bootstrapper(other, theirs)
        && first != theirs
        && !is_original(other.node, members)
}

/// Returns whether a node claims to be one of the first members.
fn is_bootstrapper(peer: Peer, first: &Configuration) -> bool {
    first.contains(peer.node) && peer.incarnation == Incarnation(0)
}

/// Returns whether a node has been a member from the beginning. Each one that joins later gets an
/// incarnation.
fn is_original(node: NodeId, members: &Configuration) -> bool {
    members.contains(node) && members.incarnation(node) == Incarnation(0)
}

/// Returns whether another node shows that a second cluster would arise if the members that this
/// node proposes bootstrapped one.
fn is_rival(proposed: &Configuration, other: NodeId, theirs: &Bootstrap) -> bool {
    match theirs {
        Bootstrap::Unknown { members, .. } => members.voters() != proposed.voters(),
        // Its list could elect a leader without any node that may agree with this one.
        Bootstrap::Proposed(first) => {
            let theirs: Vec<NodeId> = first
                .members()
                .into_iter()
                .filter(|node| *node == other || !proposed.contains(*node))
                .collect();
            first != proposed && proposed.contains(other) && quorum::elects(first, &theirs)
        }
        Bootstrap::Bootstrapped(_) => false,
    }
}

impl Identity {
    /// Fixes the bootstrap of a node that has got its first entries. Returns whether it has
    /// changed.
    pub(super) fn settle_bootstrap(&mut self, core: &Core) -> bool {
        match &mut self.record.bootstrap {
            Bootstrap::Proposed(first) if core.log().last().index > LogIndex(0) => {
                // A leader that is heard with a proposal has the same one. A leader of an older
                // release does not tell.
                let agrees = |contact: &Contact| {
                    let theirs = contact.heard.as_ref().map(|(greeting, ..)| &greeting.bootstrap);
                    Some(contact.node) == core.leader()
                        && matches!(theirs, Some(Bootstrap::Proposed(_)))
                };
                let is_known =
                    matches!(core.role(), Role::Leader(_)) || self.contacts.iter().any(agrees);
                let (members, first) = (core.membership().clone(), first.clone());
                self.record.bootstrap = if is_known {
                    Bootstrap::Bootstrapped(first)
                } else {
                    Bootstrap::Unknown { members, first }
                };
                self.files.is_behind = true;
                true
            }
            Bootstrap::Unknown { members, .. } if members != core.membership() => {
                *members = core.membership().clone();
                true
            }
            Bootstrap::Proposed(_) | Bootstrap::Bootstrapped(_) | Bootstrap::Unknown { .. } => {
                false
            }
        }
    }

    /// Takes the bootstrap of a cluster that another node belongs to.
    pub(super) fn learn_bootstrap<S: StateMachine>(
        &mut self,
        from: NodeId,
        first: &Configuration,
        context: &mut Context<'_, S>,
    ) {
        let before =
            std::mem::replace(&mut self.record.bootstrap, Bootstrap::Bootstrapped(first.clone()));
        (self.files.is_behind, self.judged_by) = (true, None);
        self.contacts.iter_mut().for_each(|contact| contact.has_answered = false);
        if matches!(before, Bootstrap::Proposed(proposed) if proposed != *first) {
            // A node that joins acts by the members of its settings, which give it no vote.
            if self.record.first.contains(context.config.me.node) {
                self.record.first = first.clone();
                context.core.replace_first_members(context.now, first, &mut context.sink);
                context.sink.out.observe(Observation::FoundingTakenOver { from });
            }
            self.awaits_disk = true;
            self.contacts
                .iter()
                .map(|contact| contact.node)
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|node| self.admit(node, None, context));
            self.save(context);
        }
    }

    /// Keeps this node from bootstrapping a cluster beside another one, and reports nodes that
    /// propose other first members.
    pub(super) fn guard_bootstrap<S: StateMachine>(&mut self, context: &mut Context<'_, S>) {
        let mut has_rival = false;
        if let Bootstrap::Proposed(proposed) = &self.record.bootstrap
            && proposed.contains(context.config.me.node)
        {
            for contact in &mut self.contacts {
                let Some((greeting, ..)) = &contact.heard else { continue };
                let is_rival = is_rival(proposed, contact.node, &greeting.bootstrap);
                let differs = matches!(
                    &greeting.bootstrap, Bootstrap::Proposed(theirs) if theirs != proposed
                );
                let tag = greeting.history.present().tag;
                if (is_rival || differs) && contact.reported.replace(tag) != Some(tag) {
                    context
                        .sink
                        .out
                        .observe(Observation::OtherFirstMembers { member: contact.node });
                }
                has_rival |= is_rival;
            }
        }
        context.core.forbid_bootstrap(has_rival);
    }
}
