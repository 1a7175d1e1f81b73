//! Membership changes as operators request them, and the members that leaders then report.
//!
//! The rules are stated here a second time, without [`Change::apply_to`]. Admin requests cannot be
//! told apart, so an answer must fit one of those that its node has taken. Not here: the steps from
//! the old members to the new ones ([`super::changes`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::{Change, ChangeError, Configuration};
use squall_raft::node::request::{Reply, Request};
use squall_raft::types::{Incarnation, NodeId};

use super::{At, Check, Fact, Known, broken};

/// The changes that nodes have taken and may still carry out.
#[derive(Clone, Debug, Default)]
pub struct RequestedChanges(Vec<RequestedChange>);

#[derive(Clone, Debug)]
struct RequestedChange {
    node: u64,
    at_ns: u64,
    change: Change,
    /// The members that the node knew when the admin request came.
    before: Configuration,
}

impl Check<Fact<'_>, Known<'_>> for RequestedChanges {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Asked { request: Request::Change(change), .. } => {
                self.took(ns, node, change, known.counts.changes.members(node)?)
            }
            Fact::Replied { reply: Reply::Changed { index }, .. }
                if index.0 > known.raft.last_committed() =>
            {
                return broken(
                    Property::AcknowledgedDurable,
                    node,
                    "reports a membership change, and its entry is not committed",
                );
            }
            Fact::Replied { reply: Reply::Changed { index }, .. } => {
                return self.done(node, known.counts.changes.members_at(node, index.0)?);
            }
            Fact::Replied { reply: Reply::NotChanged(why), .. } => {
                return self.refused(ns, node, why);
            }
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl RequestedChanges {
    /// Records an admin request.
    fn took(&mut self, at_ns: u64, node: u64, change: &Change, before: &Configuration) {
        self.0.push(RequestedChange {
            node,
            at_ns,
            change: change.clone(),
            before: before.clone(),
        });
    }

    /// Judges a refusal. It is given at once, so it belongs to the only order of this instant, if
    /// there is just one.
    fn refused(&mut self, at_ns: u64, node: u64, why: &ChangeError) -> Option<Box<Violation>> {
        let mut now = self
            .0
            .iter()
            .enumerate()
            .filter(|(_, order)| (order.node, order.at_ns) == (node, at_ns));
        let (Some((at, _)), None) = (now.next(), now.next()) else { return None };

        if *why == ChangeError::Replaced {
            return None; // It belongs to an earlier order.
        }

        // An earlier admin request that has waited for voters may fail in this instant, too. The
        // new one may then still be carried out.
        let may_be_late = matches!(why, ChangeError::Silent(_))
            && self.0[..at].iter().any(|order| order.node == node);
        let order = if may_be_late { self.0[at].clone() } else { self.0.remove(at) };
        if order.may_fail(why) {
            return None;
        }

        broken(
            Property::Liveness,
            node,
            &format!("refuses a change for a reason that is not true: {why}"),
        )
    }

    /// Judges the members with which a node says that a change is done.
    fn done(&mut self, node: u64, after: &Configuration) -> Option<Box<Violation>> {
        let Some(at) = self.0.iter().position(|order| order.node == node && order.leads_to(after))
        else {
            return broken(
                Property::ExactlyOnce,
                node,
                &format!("reports a change to {after:?}, and no valid admin request asks for it"),
            );
        };
        self.0.remove(at);
        None
    }

    /// Removes the admin requests of a process that ended.
    fn ended(&mut self, node: u64) {
        self.0.retain(|order| order.node != node);
    }
}

impl RequestedChange {
    /// Returns whether a reason can be true of the admin request. Reasons that depend on other
    /// nodes always can.
    fn may_fail(&self, why: &ChangeError) -> bool {
        let Self { change, before, .. } = self;
        let named = || {
            [&change.voters, &change.witnesses, &change.learners, &change.gone]
                .into_iter()
                .flatten()
        };
        let addressed = || change.addresses.iter().map(|(node, _)| node);
        match why {
            ChangeError::OtherMembers => {
                change.only_if.as_ref().is_some_and(|expected| expected != before)
            }
            ChangeError::NoMember(node) => !before.contains(*node),
            // An outgoing voter is about to leave, too.
            ChangeError::Unknown(node) => {
                !before.contains(*node)
                    || change.gone.contains(node)
                    || before.outgoing().contains(node)
            }
            // Before the first change, the judge does not know the witnesses, so it accepts this
            // error for any member that the change names.
            ChangeError::OtherKind(node) => {
                before.contains(*node) && named().any(|named| named == node)
            }
            ChangeError::Leads(node) => node.0 == self.node && change.renewed.contains(node),
            ChangeError::NoAddress(node) => addressed().any(|named| named == node),
            ChangeError::Twice(node) => [
                named().collect::<Vec<_>>(),
                addressed().collect(),
                change.renewed.iter().collect(),
            ]
            .iter()
            .any(|nodes| nodes.iter().filter(|named| **named == node).count() > 1),
            ChangeError::Nothing => self.leads_to(before),
            ChangeError::Silent(nodes) => !nodes.is_empty() && !nodes.contains(&NodeId(self.node)),
            _ => true,
        }
    }

    /// Returns whether the admin request is valid, and has this result.
    fn leads_to(&self, after: &Configuration) -> bool {
        let Self { change, before, .. } = self;
        let has_roles = |one: &Configuration| {
            (one.voters(), one.outgoing(), one.learners())
                == (before.voters(), before.outgoing(), before.learners())
        };
        let named = [&change.voters, &change.witnesses, &change.learners, &change.gone]
            .into_iter()
            .flatten()
            .copied();
        let mut nodes = named.chain(before.members()).chain(after.members());
        change.only_if.as_ref().is_none_or(has_roles)
            && !after.is_joint()
            && nodes.all(|node| {
                self.has_role(node, after)
                    && (!after.contains(node) || self.has_details(node, after))
            })
    }

    /// A named node has the role that the admin request gives it. Any other one keeps its role.
    fn has_role(&self, node: NodeId, after: &Configuration) -> bool {
        let Self { change, before, .. } = self;
        let role = |members: &Configuration| (members.contains(node), members.is_voter(node));
        let lists = [
            (&change.voters, (true, true)),
            (&change.witnesses, (true, true)),
            (&change.learners, (true, false)),
            (&change.gone, (false, false)),
        ];
        let mut named =
            lists.into_iter().filter(|(nodes, _)| nodes.contains(&node)).map(|(_, role)| role);
        role(after) == named.next().unwrap_or(role(before)) && named.next().is_none()
    }

    /// A member keeps its address and incarnation unless the admin request changes them. No
    /// incarnation is given twice.
    fn has_details(&self, node: NodeId, after: &Configuration) -> bool {
        let Self { change, before, .. } = self;
        let named = change
            .addresses
            .iter()
            .find(|(named, _)| *named == node)
            .map(|(_, address)| address.as_str());
        let has_address = after.address(node) == named.or(before.address(node))
            && named.is_none_or(|named| named.contains(':'));
        let (found, is_new) =
            (after.incarnation(node), after.incarnation(node) > before.latest_incarnation());
        let has_life = if change.renewed.contains(&node) {
            is_new
        } else if before.contains(node) {
            found == before.incarnation(node)
        } else {
            // Beside an older release, nobody gets one.
            is_new || after.latest_incarnation() == Incarnation(0)
        };
        has_address && has_life
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters(ids: &[u64]) -> Configuration {
        Configuration::of_voters(ids.iter().copied().map(NodeId)).expect("voters")
    }

    fn accepts(change: &Change, after: &Configuration) -> bool {
        let mut orders = RequestedChanges::default();
        orders.took(5, 1, change, &voters(&[1, 2, 3]));
        orders.done(1, after).is_none()
    }

    #[test]
    fn a_change_has_the_result_that_was_ordered() {
        let swap = Change::default().voter(NodeId(4)).without(NodeId(2));
        assert!(accepts(&swap, &voters(&[1, 3, 4])));
        assert!(!accepts(&swap, &voters(&[1, 2, 3, 4])) && !accepts(&swap, &voters(&[1, 4])));
        assert!(
            !accepts(&swap.clone().at(NodeId(1), "one:1"), &voters(&[1, 3, 4])),
            "the address is missing"
        );
        assert!(
            !accepts(&swap.renewed(NodeId(3)), &voters(&[1, 3, 4])),
            "the incarnation is the old one"
        );
    }

    #[test]
    fn an_invalid_order_has_no_result() {
        let leave = Change::default().without(NodeId(3));
        assert!(accepts(&leave.clone().only_if(voters(&[1, 2, 3])), &voters(&[1, 2])));
        assert!(!accepts(&leave.clone().only_if(voters(&[1, 3])), &voters(&[1, 2])));
        assert!(!accepts(&leave.voter(NodeId(3)), &voters(&[1, 2])));
    }

    #[test]
    fn a_refused_order_has_no_result_and_needs_a_reason() {
        let leave = Change::default().without(NodeId(3)).only_if(voters(&[1, 2, 3]));
        let mut orders = RequestedChanges::default();
        orders.took(5, 1, &leave, &voters(&[1, 2, 3]));
        assert!(orders.refused(5, 1, &ChangeError::Replaced).is_none());
        let named =
            [ChangeError::NoMember, ChangeError::Twice, ChangeError::NoAddress, ChangeError::Leads]
                .map(|why| why(NodeId(3)));
        for untrue in named.into_iter().chain([ChangeError::OtherMembers, ChangeError::Nothing]) {
            assert!(orders.clone().refused(5, 1, &untrue).is_some(), "{untrue}");
        }
        assert!(orders.refused(5, 1, &ChangeError::UnderWay).is_none());
        assert!(orders.done(1, &voters(&[1, 2])).is_some());
    }
}
