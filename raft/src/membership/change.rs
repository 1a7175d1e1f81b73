//! Membership changes, and the reasons why one is refused.
//!
//! Not here: how a leader carries a change out ([`crate::core::membership`]).

use thiserror::Error;

use super::{Configuration, ConfigurationError, Detail, set};
use crate::types::{Incarnation, NodeId};

/// Upper bound of an address: a name has at most 253 bytes, and a port 5 digits.
pub(crate) const ADDRESS_BYTES_MAX: usize = 260;

/// A membership change. Members that it does not name keep their roles.
///
/// ```
/// use squall_raft::membership::{Change, Configuration};
/// use squall_raft::types::NodeId;
///
/// let three = Configuration::of_voters([1, 2, 3].map(NodeId)).unwrap();
/// let change =
///     Change::default().voter(NodeId(4)).at(NodeId(4), "10.0.0.4:7000").without(NodeId(2));
/// let replaced = change.apply_to(&three).unwrap();
/// assert_eq!(replaced.voters(), [1, 3, 4].map(NodeId));
/// assert_eq!(replaced.address(NodeId(4)), Some("10.0.0.4:7000"));
/// ```
#[doc(alias("ConfChange", "MembershipChange"))]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// Members that vote from now on. New ones first catch up.
    pub voters: Vec<NodeId>,
    /// New members that vote, but keep no state machine.
    pub witnesses: Vec<NodeId>,
    /// Members that only get the log from now on.
    pub learners: Vec<NodeId>,
    /// Nodes that are no longer members.
    pub gone: Vec<NodeId>,
    /// Members that have lost their disk, and begin a new incarnation.
    pub renewed: Vec<NodeId>,
    /// Members and the addresses at which the others reach them from now on.
    pub addresses: Vec<(NodeId, String)>,
    /// The members as the caller knows them. If there are others, the change is refused.
    pub only_if: Option<Configuration>,
    /// True if a member's release knows only the roles of members.
    pub(crate) has_only_roles: bool,
}

/// The reason why a membership change was refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// The result would be no configuration.
    #[error(transparent)]
    Invalid(#[from] ConfigurationError),
    /// The change names a node twice.
    #[error("found node {0} twice in the change, expected each node once")]
    Twice(NodeId),
    /// The node to remove is not a member.
    #[error("found no member {0} to remove")]
    NoMember(NodeId),
    /// A node that gets an address or a new incarnation is not a member.
    #[error("found no member {0}, expected one that the change describes")]
    Unknown(NodeId),
    /// A witness would become another kind of member, or the other way round.
    #[error(
        "found node {0} as a member, expected that it is removed before it joins with or without a \
         state machine"
    )]
    OtherKind(NodeId),
    /// A majority of the voters would have no state machine.
    #[error(
        "found a majority of witnesses after the change, expected members with a state machine in \
         each majority"
    )]
    Witnesses,
    /// The change renews the leader, which evidently still has its disk.
    #[error("found node {0} as the leader, expected a member that has lost its disk")]
    Leads(NodeId),
    /// The text is no address. Or a node joins without one, and the settings of the leader's server
    /// have none either.
    #[error(
        "found no address of node {0} in the change, expected a host and a port such as \
         10.0.0.4:7000"
    )]
    NoAddress(NodeId),
    /// The members are already as the change wants them.
    #[error("found nothing to change")]
    Nothing,
    /// The caller has seen other members.
    #[error("found other members than the change expects")]
    OtherMembers,
    /// Another change is in flight, or the leader is new or is transferring leadership. Try again
    /// later.
    #[doc(alias = "InFlight")]
    #[error("found another change under way, or a new leader, expected the end of it")]
    UnderWay,
    /// A later change replaced this one while it waited for new or silent voters. Its earlier steps
    /// stay in force. New and renewed voters that had not caught up stay members without a vote.
    #[error("a later change has taken the place of this one")]
    Replaced,
    /// So many voters are silent, or store no entries, that the others would be no quorum.
    #[error(
        "found no quorum without the silent voters {0:?}, expected that they answer and store \
         entries, or are removed"
    )]
    Silent(Vec<NodeId>),
    /// A member runs a release that does not know this kind of change.
    #[error("found an older release at node {0}, expected an upgrade of it first")]
    OlderRelease(NodeId),
}

impl Change {
    /// Lets a node vote. If it is new, it first gets the log.
    #[must_use]
    pub fn voter(mut self, node: NodeId) -> Self {
        self.voters.push(node);
        self
    }

    /// Lets a new member vote without a state machine. Its disk holds the last part of the log
    /// only.
    ///
    /// A witness stays one until it is removed. To be another kind of member later, it must join
    /// with an empty folder.
    #[must_use]
    pub fn witness(mut self, node: NodeId) -> Self {
        self.witnesses.push(node);
        self
    }

    /// Lets a node get the log without a vote.
    #[must_use]
    pub fn learner(mut self, node: NodeId) -> Self {
        self.learners.push(node);
        self
    }

    /// Removes a member.
    #[must_use]
    pub fn without(mut self, node: NodeId) -> Self {
        self.gone.push(node);
        self
    }

    /// Lets a member that has lost its disk begin a new incarnation. It loses its vote until it has
    /// the log again.
    ///
    /// Its old folder is refused from then on, and halts if it still runs. Start it with an empty
    /// folder, and with its [incarnation](Configuration::incarnation) in
    /// [`Config::me`](crate::config::Config::me). Its earlier votes and acknowledgements then count
    /// for nothing.
    #[must_use]
    pub fn renewed(mut self, node: NodeId) -> Self {
        self.renewed.push(node);
        self
    }

    /// Names the address at which the other members reach a member: a host and a port.
    #[must_use]
    pub fn at(mut self, node: NodeId, address: impl Into<String>) -> Self {
        self.addresses.push((node, address.into()));
        self
    }

    /// Refuses the change unless the members are these. A [renewed](Self::renewed) member must have
    /// the same incarnation, too.
    #[must_use]
    pub fn only_if(mut self, members: Configuration) -> Self {
        self.only_if = Some(members);
        self
    }

    /// True if a release that knows only roles can carry it out.
    pub(crate) const fn is_about_roles(&self) -> bool {
        self.renewed.is_empty() && self.addresses.is_empty() && self.witnesses.is_empty()
    }

    /// The members after the change.
    ///
    /// # Errors
    /// If the change does not fit these members.
    pub fn apply_to(&self, now: &Configuration) -> Result<Configuration, ChangeError> {
        // A condition without incarnations stands for any. Yet a late copy of a renewal must not
        // renew the member again.
        let is_renewed = |expected: &Configuration| {
            self.renewed.iter().any(|node| expected.incarnation(*node) != now.incarnation(*node))
        };
        if self
            .only_if
            .as_ref()
            .is_some_and(|expected| !expected.expects(now) || is_renewed(expected))
        {
            return Err(ChangeError::OtherMembers);
        }

        let named =
            || [&self.voters, &self.witnesses, &self.learners, &self.gone].into_iter().flatten();
        let addressed = self.addresses.iter().map(|(node, _)| *node);
        for listed in
            [named().copied().collect::<Vec<_>>(), self.renewed.clone(), addressed.collect()]
        {
            if let Err(ConfigurationError::Duplicate(node)) = set(listed) {
                return Err(ChangeError::Twice(node));
            }
        }

        if let Some(node) = self.gone.iter().find(|node| !now.contains(**node)) {
            return Err(ChangeError::NoMember(*node));
        }
        let becomes_other = |node: &&NodeId| {
            now.contains(**node) && now.is_witness(**node) != self.witnesses.contains(node)
        };
        if let Some(node) = [&self.voters, &self.witnesses, &self.learners]
            .into_iter()
            .flatten()
            .find(becomes_other)
        {
            return Err(ChangeError::OtherKind(*node));
        }

        let stay = |nodes: &[NodeId]| {
            nodes
                .iter()
                .copied()
                .filter(|node| !named().any(|named| named == node))
                .collect::<Vec<_>>()
        };

        let voters =
            stay(&now.voters).into_iter().chain(self.voters.iter().chain(&self.witnesses).copied());
        let learners = stay(&now.learners).into_iter().chain(self.learners.iter().copied());
        let next = Configuration::from_parts(voters, [], learners)?;
        let next = self.describe(next, now)?;

        // Renewed members have no vote for a while, and all others keep their present places until
        // then.
        let stays = |node: &NodeId| !self.renewed.contains(node) || now.is_witness(*node);
        let meanwhile = Configuration {
            voters: now.voters.iter().copied().filter(stays).collect(),
            ..now.clone()
        };
        if !next.can_serve() || now.can_serve() && !meanwhile.can_serve() {
            return Err(ChangeError::Witnesses);
        }
        if next == *now { Err(ChangeError::Nothing) } else { Ok(next) }
    }

    /// Gives new and renewed members their incarnations, and members their addresses.
    fn describe(
        &self,
        next: Configuration,
        now: &Configuration,
    ) -> Result<Configuration, ChangeError> {
        let mut next = next.with_details_of(now, now);
        if let Some(node) =
            self.renewed.iter().find(|node| !(now.contains(**node) && next.contains(**node)))
        {
            return Err(ChangeError::Unknown(*node));
        }

        for node in next.members() {
            let begins_anew = !now.contains(node) || self.renewed.contains(&node);
            if begins_anew && !self.has_only_roles {
                let incarnation = Incarnation(next.latest_incarnation().0.saturating_add(1));
                let address = next.address(node).map(Into::into);
                let is_witness = self.witnesses.contains(&node) || next.is_witness(node);
                next.describe(Detail { node, incarnation, is_witness, address });
            }
        }

        for (node, address) in &self.addresses {
            if !next.contains(*node) {
                return Err(ChangeError::Unknown(*node));
            }
            if !is_address(address) {
                return Err(ChangeError::NoAddress(*node));
            }
            let (incarnation, is_witness) = (next.incarnation(*node), next.is_witness(*node));
            next.describe(Detail {
                node: *node,
                incarnation,
                is_witness,
                address: Some(address.as_str().into()),
            });
        }
        Ok(next)
    }
}

/// Returns whether the text is a host and a port. Nobody looks the host up here.
pub(crate) fn is_address(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_bracketed = host.starts_with('[') && host.ends_with(']');
    let is_host = !host.is_empty()
        && host.bytes().all(|byte| byte.is_ascii_graphic())
        && (is_bracketed || !host.contains(':'));
    is_host
        && text.len() <= ADDRESS_BYTES_MAX
        && port.bytes().all(|digit| digit.is_ascii_digit())
        && port.parse::<u16>().is_ok_and(|port| port > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> Configuration {
        Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters")
    }

    #[test]
    fn each_life_of_a_node_has_its_own_number() {
        let four = Change::default().voter(NodeId(4)).apply_to(&three()).expect("a new member");
        assert_eq!([3, 4].map(|node| four.incarnation(NodeId(node)).0), [0, 1]);
        let renewed = Change::default().renewed(NodeId(3)).apply_to(&four).expect("a member");
        assert_eq!([3, 4].map(|node| renewed.incarnation(NodeId(node)).0), [2, 1]);
        let gone = Change::default().without(NodeId(4)).apply_to(&renewed).expect("a member");
        let back = Change::default().learner(NodeId(4)).apply_to(&gone).expect("a new member");
        assert_eq!([3, 4].map(|node| back.incarnation(NodeId(node)).0), [2, 3]);
    }

    #[test]
    fn a_member_keeps_its_address_until_it_leaves() {
        let moved =
            Change::default().at(NodeId(2), "[::1]:7002").apply_to(&three()).expect("an address");
        let more = Change::default()
            .voter(NodeId(4))
            .renewed(NodeId(2))
            .apply_to(&moved)
            .expect("a new member");
        assert_eq!(more.address(NodeId(2)), Some("[::1]:7002"));
        let gone = Change::default().without(NodeId(2)).apply_to(&more).expect("a member");
        let back = Change::default().voter(NodeId(2)).apply_to(&gone).expect("a new member");
        assert_eq!(back.address(NodeId(2)), None);
    }

    #[test]
    fn a_witness_stays_one_until_it_leaves() {
        let four = Change::default().witness(NodeId(4)).apply_to(&three()).expect("a new member");
        assert!(
            four.is_voter(NodeId(4)) && four.is_witness(NodeId(4)) && !four.is_witness(NodeId(3))
        );

        let renewed = Change::default()
            .renewed(NodeId(4))
            .at(NodeId(4), "a:1")
            .apply_to(&four)
            .expect("a member");
        assert!(renewed.is_witness(NodeId(4)));

        for change in [Change::default().voter(NodeId(4)), Change::default().learner(NodeId(4))] {
            assert_eq!(change.apply_to(&four), Err(ChangeError::OtherKind(NodeId(4))));
        }
        assert_eq!(
            Change::default().witness(NodeId(3)).apply_to(&four),
            Err(ChangeError::OtherKind(NodeId(3)))
        );

        let gone = Change::default().without(NodeId(4)).apply_to(&renewed).expect("a member");
        let back = Change::default().voter(NodeId(4)).apply_to(&gone).expect("a new member");
        assert!(!back.is_witness(NodeId(4)));
        assert_eq!(
            Change::default()
                .without(NodeId(1))
                .without(NodeId(2))
                .witness(NodeId(5))
                .apply_to(&four),
            Err(ChangeError::Witnesses)
        );
    }

    #[test]
    fn a_new_voter_does_not_stand_in_for_a_renewed_replica() {
        let two = Configuration::of_voters([1, 2].map(NodeId)).expect("two voters");
        let four = Change::default()
            .witness(NodeId(3))
            .witness(NodeId(4))
            .apply_to(&two)
            .expect("half of the voters");
        assert_eq!(
            Change::default().renewed(NodeId(2)).voter(NodeId(5)).apply_to(&four),
            Err(ChangeError::Witnesses)
        );
    }

    #[test]
    fn a_renewed_voter_loses_its_vote_first_also_if_it_stays_a_learner() {
        let change = Change::default().renewed(NodeId(3)).learner(NodeId(3)).without(NodeId(2));
        let to = change.apply_to(&three()).expect("one voter is left");
        let first = three().step_towards(&to);
        assert_eq!((first.voters(), first.step_towards(&to)), (&[1, 2].map(NodeId)[..], to));
    }

    #[test]
    fn each_mistake_has_its_error() {
        let refused = |change: Change| change.apply_to(&three()).expect_err("a mistake");
        let change = Change::default;
        assert_eq!(refused(change().renewed(NodeId(4))), ChangeError::Unknown(NodeId(4)));
        assert_eq!(
            refused(change().voter(NodeId(4)).renewed(NodeId(4))),
            ChangeError::Unknown(NodeId(4))
        );
        assert_eq!(
            refused(change().renewed(NodeId(2)).renewed(NodeId(2))),
            ChangeError::Twice(NodeId(2))
        );
        assert_eq!(
            refused(change().without(NodeId(2)).at(NodeId(2), "a:1")),
            ChangeError::Unknown(NodeId(2))
        );
        assert_eq!(
            refused(change().at(NodeId(2), "a:1").at(NodeId(2), "a:2")),
            ChangeError::Twice(NodeId(2))
        );

        for none in ["", "a", "a:", ":1", "a:0", "a:65536", "a:+1", "a b:1", "::1:7000", "a:1\n"] {
            assert_eq!(
                refused(change().at(NodeId(2), none)),
                ChangeError::NoAddress(NodeId(2)),
                "{none:?}"
            );
        }
    }

    #[test]
    fn a_condition_of_roles_holds_whatever_else_is_known() {
        let four = Change::default().voter(NodeId(4)).apply_to(&three()).expect("a new member");
        let roles = Configuration::of_voters([1, 2, 3, 4].map(NodeId)).expect("four voters");
        let next = Change::default().without(NodeId(1));
        assert!(next.clone().only_if(roles).apply_to(&four).is_ok());
        assert!(next.clone().only_if(four.clone()).apply_to(&four).is_ok());
        let renewed = Change::default().renewed(NodeId(4)).apply_to(&four).expect("a member");
        assert_eq!(next.only_if(four).apply_to(&renewed), Err(ChangeError::OtherMembers));
    }

    #[test]
    fn a_copy_of_the_first_renewal_of_a_cluster_is_refused() {
        let renewal = Change::default().renewed(NodeId(3)).only_if(three());
        let renewed = renewal.apply_to(&three()).expect("a member");
        assert_eq!(renewal.apply_to(&renewed), Err(ChangeError::OtherMembers));
    }
}
