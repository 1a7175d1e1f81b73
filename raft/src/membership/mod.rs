//! The members of a cluster: voters and learners, their incarnations and addresses, and changes of
//! them.
//!
//! While several voters change at once, a configuration has two sets of voters, and a quorum needs
//! a majority of each (joint consensus: paper, §6).
//!
//! A member that lost its disk has forgotten its votes and entries, so it must not count as the
//! same member. It begins a new *incarnation*, and messages to and from earlier ones are refused.
//! Each node that joins gets the next number, so no two lives of a node ever share one.
//!
//! A *witness* votes and keeps the log, but no state machine. It breaks ties at the cost of a disk
//! (thesis, §11.7.2).
//! Not here: the steps of a change (`core::membership`). Read next: [`Change`].

mod change;

use std::collections::BTreeSet;
use std::sync::Arc;

use thiserror::Error;

pub(crate) use self::change::ADDRESS_BYTES_MAX;
#[cfg(all(feature = "driver", unix))]
pub(crate) use self::change::is_address;
pub use self::change::{Change, ChangeError};
use crate::types::{Incarnation, NodeId};

/// The members of a cluster. Sets are sorted and hold no member twice.
///
/// ```
/// use squall_raft::membership::Configuration;
/// use squall_raft::types::NodeId;
///
/// let three = Configuration::of_voters([3, 1, 2].map(NodeId)).unwrap();
/// assert_eq!(three.voters(), [1, 2, 3].map(NodeId));
/// assert!(!three.is_joint());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    voters: Vec<NodeId>,
    outgoing: Vec<NodeId>,
    learners: Vec<NodeId>,
    /// `None` if only roles are known.
    details: Option<Box<Details>>,
}

/// The facts about members besides their roles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Details {
    /// The highest incarnation that any node has had.
    pub(crate) latest: Incarnation,
    /// Members that joined later, or have an address, in ascending order.
    pub(crate) members: Vec<Detail>,
}

/// The facts about one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Detail {
    pub(crate) node: NodeId,
    pub(crate) incarnation: Incarnation,
    pub(crate) is_witness: bool,
    pub(crate) address: Option<Arc<str>>,
}

/// The reason why a set of members is not a valid configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ConfigurationError {
    /// There is no voter, so no node could ever be elected.
    #[error("found no voters, expected at least one")]
    NoVoters,
    /// A member is listed twice, or both as a voter and as a learner.
    #[error("found node {0} twice, expected each member once")]
    Duplicate(NodeId),
}

impl Configuration {
    /// A configuration in which every member votes.
    ///
    /// # Errors
    /// If there is no voter, or one is listed twice.
    pub fn of_voters(voters: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigurationError> {
        Self::from_parts(voters, [], [])
    }

    /// Builds a configuration from its three sets, as a log or a peer provides them. A node may be
    /// a voter and an outgoing voter at once.
    ///
    /// # Errors
    /// If there is no voter, one is listed twice in a set, or a learner votes.
    ///
    /// ```
    /// use squall_raft::membership::{Configuration, ConfigurationError};
    /// use squall_raft::types::NodeId;
    ///
    /// let joint = Configuration::from_parts(
    ///     [1, 2].map(NodeId), [2, 3].map(NodeId), [4].map(NodeId)
    /// ).unwrap();
    /// assert!(joint.is_joint());
    /// let both = Configuration::from_parts([NodeId(1)], [], [NodeId(1)]);
    /// assert_eq!(both, Err(ConfigurationError::Duplicate(NodeId(1))));
    /// ```
    pub fn from_parts(
        voters: impl IntoIterator<Item = NodeId>,
        outgoing: impl IntoIterator<Item = NodeId>,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Result<Self, ConfigurationError> {
        let (voters, outgoing, learners) = (set(voters)?, set(outgoing)?, set(learners)?);
        if voters.is_empty() {
            return Err(ConfigurationError::NoVoters);
        }
        let configuration = Self { voters, outgoing, learners, details: None };
        match configuration.learners.iter().find(|node| configuration.is_voter(**node)) {
            Some(node) => Err(ConfigurationError::Duplicate(*node)),
            None => Ok(configuration),
        }
    }

    /// The same members and a witness, with which the cluster starts. [`Change::witness`] adds one
    /// later. Witnesses must not be a majority.
    ///
    /// # Errors
    /// If the node is a member already.
    ///
    /// ```
    /// use squall_raft::membership::Configuration;
    /// use squall_raft::types::NodeId;
    ///
    /// let members =
    ///     Configuration::of_voters([1, 2].map(NodeId)).unwrap().with_witness(NodeId(3)).unwrap();
    /// assert!(members.is_voter(NodeId(3)) && members.is_witness(NodeId(3)));
    /// ```
    pub fn with_witness(mut self, node: NodeId) -> Result<Self, ConfigurationError> {
        if self.contains(node) {
            return Err(ConfigurationError::Duplicate(node));
        }
        self.voters.insert(self.voters.partition_point(|known| *known < node), node);
        self.describe(Detail {
            node,
            incarnation: Incarnation::default(),
            is_witness: true,
            address: None,
        });
        Ok(self)
    }

    /// The members whose votes and acknowledgements count.
    #[must_use]
    pub fn voters(&self) -> &[NodeId] {
        &self.voters
    }

    /// The voters of the old configuration while it is being replaced; otherwise empty.
    #[must_use]
    pub fn outgoing(&self) -> &[NodeId] {
        &self.outgoing
    }

    /// The members that receive the log but do not count towards a quorum.
    #[must_use]
    pub fn learners(&self) -> &[NodeId] {
        &self.learners
    }

    /// True if two majorities are needed.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// True if the node's vote counts.
    #[must_use]
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.binary_search(&node).is_ok() || self.outgoing.binary_search(&node).is_ok()
    }

    /// True if the node is a member.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.is_voter(node) || self.learners.binary_search(&node).is_ok()
    }

    /// The incarnation of a member. It is 0 for those that the cluster started with, and for nodes
    /// that are not members.
    #[must_use]
    pub fn incarnation(&self, node: NodeId) -> Incarnation {
        self.detail(node).map_or_else(Incarnation::default, |detail| detail.incarnation)
    }

    /// True if the node is a member that keeps no state machine.
    #[inline]
    #[must_use]
    pub fn is_witness(&self, node: NodeId) -> bool {
        self.detail(node).is_some_and(|detail| detail.is_witness)
    }

    /// The address of a member, if a change has named one.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<&str> {
        self.detail(node)?.address.as_deref()
    }

    /// Returns whether each majority has a member with a state machine. Otherwise, the state could
    /// be behind what is committed, and the log that witnesses keep is short.
    pub(crate) fn can_serve(&self) -> bool {
        self.voters.iter().filter(|node| self.is_witness(**node)).count() * 2 <= self.voters.len()
    }

    /// Returns whether a member is a witness.
    pub(crate) fn has_witnesses(&self) -> bool {
        self.details().is_some_and(|details| details.members.iter().any(|detail| detail.is_witness))
    }

    /// True if a release that knows only roles can read it.
    pub(crate) const fn has_only_roles(&self) -> bool {
        self.details.is_none()
    }

    pub(crate) fn details(&self) -> Option<&Details> {
        self.details.as_deref()
    }

    #[inline]
    fn detail(&self, node: NodeId) -> Option<&Detail> {
        self.details()?.members.iter().find(|detail| detail.node == node)
    }

    /// The highest incarnation that any node has had.
    #[must_use]
    pub fn latest_incarnation(&self) -> Incarnation {
        self.details().map_or(Incarnation(0), |details| details.latest)
    }

    /// Adds the details of the members from a log or a peer. Returns `None` if they do not fit the
    /// roles.
    pub(crate) fn with_details(self, details: Details) -> Option<Self> {
        let is_right =
            |detail: &Detail| self.contains(detail.node) && detail.incarnation <= details.latest;
        let ascends = details.members.windows(2).all(|pair| pair[0].node < pair[1].node);
        let is_right = ascends && details.members.iter().all(is_right);
        is_right.then(|| Self {
            details: (details != Details::default()).then(|| details.into()),
            ..self
        })
    }

    /// Returns whether the roles are the same, and the details as well if there are any here.
    fn expects(&self, other: &Self) -> bool {
        let same_roles = (&self.voters, &self.outgoing, &self.learners)
            == (&other.voters, &other.outgoing, &other.learners);
        same_roles && (self.has_only_roles() || self.details == other.details)
    }

    /// Returns whether a member of another configuration has no vote here, or has it in another
    /// incarnation.
    pub(crate) fn lacks_voter(&self, node: NodeId, of: &Self) -> bool {
        !self.is_voter(node) || self.incarnation(node) != of.incarnation(node)
    }

    /// The next step of a change. New voters become learners first.
    pub(crate) fn step_towards(&self, to: &Self) -> Self {
        let newcomers: Vec<NodeId> =
            to.voters.iter().copied().filter(|node| self.lacks_voter(*node, to)).collect();
        let learns = |node: &NodeId| {
            self.contains(*node) && self.incarnation(*node) == to.incarnation(*node)
        };
        if self.is_joint() {
            self.without_outgoing()
        } else if let Some(renewed) =
            self.voters.iter().find(|node| to.contains(**node) && self.lacks_voter(**node, to))
        {
            // Each voter that begins a new incarnation loses its vote in a step of its own, so that
            // quorums overlap.
            self.with_learners(&[*renewed], to)
        } else if newcomers.iter().all(learns) {
            self.towards(to)
        } else {
            self.with_learners(&newcomers, to)
        }
    }

    /// The next step towards another configuration: that one if at most one voter differs, or both
    /// sets of voters.
    ///
    /// Two sets of voters have no place for a voter that shall become a learner. The next leader
    /// would take it for one that leaves. So such voters lose their votes last, each in a step of
    /// its own.
    pub(crate) fn towards(&self, to: &Self) -> Self {
        let lacks = |one: &[NodeId], other: &[NodeId]| {
            one.iter().filter(|node| !other.contains(node)).count()
        };
        if lacks(&self.voters, &to.voters) + lacks(&to.voters, &self.voters) <= 1 {
            return to.clone();
        }

        let mut later: Vec<NodeId> =
            to.learners.iter().copied().filter(|node| self.voters.contains(node)).collect();
        if later.is_empty() {
            let joint = Self { outgoing: self.voters.clone(), details: None, ..to.clone() };
            return joint.with_details_of(to, self);
        }

        if later.len() == lacks(&self.voters, &to.voters) && lacks(&to.voters, &self.voters) == 0 {
            later.pop();
        }
        let voters: BTreeSet<NodeId> = to.voters.iter().chain(&later).copied().collect();
        let learners = to.learners.iter().copied().filter(|node| !later.contains(node)).collect();
        let first = Self {
            voters: voters.into_iter().collect(),
            outgoing: Vec::new(),
            learners,
            details: None,
        };
        self.towards(&first.with_details_of(to, self))
    }

    /// The configuration after a joint one.
    pub(crate) fn without_outgoing(&self) -> Self {
        let next = Self { outgoing: Vec::new(), ..self.clone() };
        next.with_details_of(self, self)
    }

    /// The same voters, but those that begin a new incarnation, and more learners as another
    /// configuration describes them.
    fn with_learners(&self, more: &[NodeId], to: &Self) -> Self {
        let voters: Vec<NodeId> =
            self.voters.iter().copied().filter(|node| !more.contains(node)).collect();
        let learners: BTreeSet<NodeId> = self.learners.iter().chain(more).copied().collect();
        let next = Self { voters, learners: learners.into_iter().collect(), ..self.clone() };
        let mut next = next.with_details_of(self, self);
        more.iter()
            .filter_map(|node| to.detail(*node))
            .for_each(|detail| next.describe(detail.clone()));
        next
    }

    /// Takes what two configurations tell about the members. The first one has the word.
    fn with_details_of(mut self, first: &Self, second: &Self) -> Self {
        let known = |node: NodeId| first.detail(node).or_else(|| second.detail(node)).cloned();
        let details = Details {
            latest: first.latest_incarnation().max(second.latest_incarnation()),
            members: self.members().into_iter().filter_map(known).collect(),
        };
        self.details = (details != Details::default()).then(|| details.into());
        self
    }

    /// Replaces the facts about a member.
    fn describe(&mut self, detail: Detail) {
        let Details { latest, members } = &mut **self.details.get_or_insert_default();
        *latest = detail.incarnation.max(*latest);
        members.retain(|known| known.node != detail.node);
        let at = members.partition_point(|known| known.node < detail.node);
        members.insert(at, detail);
    }

    /// All members, each once, in ascending order.
    #[must_use]
    pub fn members(&self) -> Vec<NodeId> {
        let all: BTreeSet<NodeId> =
            [&self.voters, &self.outgoing, &self.learners].into_iter().flatten().copied().collect();
        all.into_iter().collect()
    }
}

/// The nodes in ascending order, if each is listed once.
fn set(listed: impl IntoIterator<Item = NodeId>) -> Result<Vec<NodeId>, ConfigurationError> {
    let mut nodes: Vec<NodeId> = listed.into_iter().collect();
    nodes.sort_unstable();
    match nodes.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(ConfigurationError::Duplicate(pair[0])),
        None => Ok(nodes),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    prop_compose! {
        /// Each of six nodes has a vote, the log only, or neither. There is at least one voter.
        fn members()(
            places in prop::collection::vec(0..3_u8, 5), voter in 1..=6_u64
        ) -> Configuration {
            let others: Vec<(NodeId, u8)> =
                (1..=6).filter(|node| *node != voter).map(NodeId).zip(places).collect();
            let of = |place: u8| others.iter()
                .filter(move |(_, has)| *has == place).map(|(node, _)| *node);
            Configuration::from_parts(of(0).chain([NodeId(voter)]), [], of(1)).expect("members")
        }
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        /// If a leader is lost on the way, the next one ends a joint step and goes no further.
        #[test]
        fn whoever_stays_a_member_is_one_all_the_way(from in members(), to in members()) {
            let stays: Vec<NodeId> =
                from.members().into_iter().filter(|node| to.contains(*node)).collect();
            let mut now = from;
            for _ in 0..12 {
                if now == to {
                    return Ok(());
                }
                let next = now.towards(&to);
                now = if next.is_joint() { next.without_outgoing() } else { next };
                prop_assert!(
                    stays.iter().all(|node| now.contains(*node)), "{now:?} lacks one of {stays:?}"
                );
            }
            prop_assert!(false, "found no end of the steps to {to:?}");
        }
    }

    #[test]
    fn a_member_listed_twice_is_refused() {
        let two = Configuration::of_voters([1, 2].map(NodeId)).expect("two voters");
        assert_eq!(two.with_witness(NodeId(2)), Err(ConfigurationError::Duplicate(NodeId(2))));
        let refused = Configuration::of_voters([1, 2, 1].map(NodeId));
        assert_eq!(refused, Err(ConfigurationError::Duplicate(NodeId(1))));
        assert_eq!(Configuration::of_voters([]), Err(ConfigurationError::NoVoters));
    }
}
