//! Membership changes (thesis, chapter 4): whoever decides before a change and whoever decides
//! after it have somebody in common.
//!
//! Three rules ensure that, and each one is judged by itself, because it takes rare faults until a
//! broken one loses data:
//!
//! * a leader begins a step only when it has committed an entry of its own term, so that it knows
//!   of all steps before;
//! * and when the step before is committed;
//! * any two quorums, one of the members before the step and one of those after it, share a member.
//!
//! A member that begins a new incarnation counts as another member, because it has forgotten its
//! votes. So no incarnation may be given twice, though its member has left.
//!
//! A node that removes the end of its log acts by the members that the rest names.
//! Not here: what a removed leader may do ([`super::stability`]).

use std::collections::BTreeSet;

use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::{Incarnation, NodeId};

use super::{At, Check, Fact};

/// A member in one of its incarnations.
type MemberId = (NodeId, Incarnation);

/// The members that each node knows.
#[derive(Clone, Debug)]
pub struct Changes {
    nodes: Vec<Known>,
}

#[derive(Clone, Debug)]
struct Known {
    leads: bool,
    /// The steps since the members were noted, if they were noted in the present role. Entries that
    /// were removed before it may have named others, and several steps may come between two looks.
    steps: Option<u32>,
    /// True if the node has committed anything in its present role.
    has_committed: bool,
    committed: u64,
    members: Configuration,
    /// The members that the log names, with the indexes of their entries, as far as the judge has
    /// seen them. A step with several entries shows only the last ones.
    named: Vec<(u64, Option<Configuration>)>,
    /// The last index after which the log was cut in this step.
    cut: Option<u64>,
}

impl Check<Fact<'_>, ()> for Changes {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(&mut self, At { node, .. }: At, fact: Fact<'_>, (): &()) -> Option<Box<Violation>> {
        match fact {
            Fact::Observed(observation) => return self.observed(node, observation),
            Fact::Members(members) => return self.know_members(node, members),
            Fact::Saved(header)
                if self
                    .members_at(node, header.last.index.0)
                    .is_some_and(|named| *named != header.members) =>
            {
                let what = format!(
                    "has a snapshot up to {} that names other members than its log",
                    header.last
                );
                return super::broken(Property::ElectionSafety, node, &what);
            }
            _ => {}
        }
        None
    }
}

impl Changes {
    pub fn new(nodes: u64) -> Self {
        let members =
            Configuration::of_voters((1..=nodes.max(1)).map(NodeId)).expect("a cluster has nodes");
        let known = Known {
            leads: false,
            steps: None,
            has_committed: false,
            committed: 0,
            members,
            named: Vec::new(),
            cut: None,
        };
        Self { nodes: (0..nodes).map(|_| known.clone()).collect() }
    }

    fn of(&mut self, node: u64) -> Option<&mut Known> {
        self.nodes.get_mut(super::position(node))
    }

    /// Judges what a node reports.
    fn observed(&mut self, node: u64, observation: &Observation) -> Option<Box<Violation>> {
        let known = self.of(node)?;
        match *observation {
            Observation::RoleChanged { role, .. } => {
                (known.leads, known.steps, known.has_committed) =
                    (role == RoleKind::Leader, None, false);
            }
            Observation::Committed { index, .. } => {
                (known.committed, known.has_committed) = (index.0, true)
            }
            Observation::Truncated { last, .. } => {
                known.named.retain(|(index, _)| *index <= last.0);
                known.cut = Some(last.0);
            }
            Observation::Recovered { .. } => {
                (known.leads, known.committed, known.cut) = (false, 0, None);
                known.named.clear();
            }
            // The snapshot names the members.
            Observation::LogReplaced { .. } => known.named.clear(),
            Observation::MembersChanged { index, .. } => {
                let before = known.named.last().map(|(index, _)| *index);
                known.named.push((index.0, None));
                known.cut = None;
                known.steps = known.steps.map(|steps| steps + 1);
                if known.leads && !known.has_committed {
                    let found = format!(
                        "node {node} changes the members at index {index}, and has committed \
                         nothing in its term"
                    );
                    return Some(Violation::new(Property::ElectionSafety, found));
                }
                return before.filter(
                    |before| known.leads && *before > known.committed
                ).map(|before| {
                    let found = format!(
                        "node {node} changes the members at index {index}, and its change at index \
                         {before} is not committed"
                    );
                    Violation::new(Property::ElectionSafety, found)
                });
            }
            _ => {}
        }
        None
    }

    /// The members that a node acts by. Until they change, only their roles are known.
    pub fn members(&self, node: u64) -> Option<&Configuration> {
        self.nodes.get(super::position(node)).map(|known| &known.members)
    }

    /// The members that a node's log names at an index, if the judge has seen them.
    pub fn members_at(&self, node: u64, index: u64) -> Option<&Configuration> {
        let named = &self.nodes.get(super::position(node))?.named;
        named.iter().rfind(|(since, _)| *since <= index)?.1.as_ref()
    }

    /// Judges the next members of a leader, and notes those of any node.
    fn know_members(&mut self, node: u64, members: &Configuration) -> Option<Box<Violation>> {
        let known = self.of(node)?;
        let (steps, cut) = (known.steps.replace(0), known.cut.take());
        match (known.named.last_mut(), cut) {
            (Some((index, Some(named))), Some(last)) if named != members => {
                let found = format!(
                    "node {node} has truncated its log after index {last}, and does not act by the \
                     members that index {index} names"
                );
                return Some(Violation::new(Property::ElectionSafety, found));
            }
            (Some((_, named)), None) => _ = named.get_or_insert_with(|| members.clone()),
            _ => {}
        }

        if known.members == *members {
            return None;
        }
        let before = std::mem::replace(&mut known.members, members.clone());
        let is_one_step = known.leads && steps == Some(1);
        let (latest, later) = (before.latest_incarnation(), members.latest_incarnation());
        if is_one_step && later < latest {
            let found = format!(
                "node {node} forgets that incarnation {latest} was given, as the latest one it \
                 knows {later}"
            );
            return Some(Violation::new(Property::ElectionSafety, found));
        }

        let apart = if is_one_step { apart(&before, members) } else { None };
        apart.map(|(one, other)| {
            let found = format!(
                "node {node} changes the members so that {one:?} could decide by the old ones, and \
                 {other:?} by the new ones"
            );
            Violation::new(Property::ElectionSafety, found)
        })
    }
}

/// A quorum of the one configuration and one of the other that have no member in common.
fn apart(before: &Configuration, after: &Configuration) -> Option<(Vec<u64>, Vec<u64>)> {
    let [old, new] = [before, after].map(sets);
    let all: Vec<MemberId> = old
        .iter()
        .chain(&new)
        .flatten()
        .copied()
        .collect::<BTreeSet<MemberId>>()
        .into_iter()
        .collect();

    let chosen = |choice: u64| {
        (0..)
            .zip(&all)
            .filter(move |(bit, _)| choice >> bit & 1 == 1)
            .map(|(_, life)| *life)
            .collect()
    };

    let decides = |sets: &[Vec<MemberId>], nodes: &BTreeSet<MemberId>| {
        sets.iter()
            .all(|set| set.iter().filter(|life| nodes.contains(life)).count() * 2 > set.len())
    };
    let every = (1_u64 << all.len()) - 1;
    (0..=every).find_map(|choice| {
        let (one, other): (BTreeSet<MemberId>, BTreeSet<MemberId>) =
            (chosen(choice), chosen(every & !choice));
        let ids = |nodes: &BTreeSet<MemberId>| nodes.iter().map(|(node, _)| node.0).collect();
        (decides(&old, &one) && decides(&new, &other)).then(|| (ids(&one), ids(&other)))
    })
}

/// The sets of voters of which each needs a majority.
fn sets(members: &Configuration) -> Vec<Vec<MemberId>> {
    let lives =
        |nodes: &[NodeId]| nodes.iter().map(|node| (*node, members.incarnation(*node))).collect();
    [members.voters(), members.outgoing()]
        .into_iter()
        .filter(|set| !set.is_empty())
        .map(lives)
        .collect()
}

#[cfg(test)]
mod tests {
    use squall_raft::membership::Change;
    use squall_raft::types::{LogIndex, Term};

    use super::*;

    fn voters(ids: &[u64]) -> Configuration {
        Configuration::of_voters(ids.iter().copied().map(NodeId)).expect("voters")
    }

    fn leader() -> Changes {
        let mut changes = Changes::new(4);
        assert_eq!(
            changes
                .observed(1, &Observation::RoleChanged { term: Term(1), role: RoleKind::Leader }),
            None
        );
        assert_eq!(changes.know_members(1, &voters(&[1, 2, 3, 4])), None);
        assert_eq!(
            changes.observed(1, &Observation::Committed { term: Term(1), index: LogIndex(1) }),
            None
        );
        changes
    }

    fn step(changes: &mut Changes, node: u64, members: &Configuration) -> Option<Box<Violation>> {
        let changed =
            Observation::MembersChanged { index: LogIndex(5), is_joint: members.is_joint() };
        changes.observed(node, &changed).or_else(|| changes.know_members(node, members))
    }

    #[test]
    fn quorums_of_neighbours_overlap() {
        let joint = Configuration::from_parts([1, 2, 5].map(NodeId), [1, 2, 3, 4].map(NodeId), [])
            .expect("two sets");
        for (members, holds) in [
            (voters(&[1, 2, 3]), true),
            (joint, true),
            (voters(&[1, 2, 5]), false),
            (voters(&[5, 6]), false),
        ] {
            assert_eq!(step(&mut leader(), 1, &members).is_none(), holds, "{members:?}");
            assert_eq!(
                step(&mut Changes::new(4), 1, &members),
                None,
                "a follower takes several steps at once"
            );
        }

        let renewed = |ids: &[u64]| {
            let change =
                ids.iter().fold(Change::default(), |change, node| change.renewed(NodeId(*node)));
            change.apply_to(&voters(&[1, 2, 3, 4])).expect("members")
        };
        assert!(
            step(&mut leader(), 1, &renewed(&[3, 4])).is_some(),
            "they have forgotten their votes"
        );
    }

    #[test]
    fn an_incarnation_stays_given_when_its_member_leaves() {
        let renewed =
            Change::default().renewed(NodeId(4)).apply_to(&voters(&[1, 2, 3, 4])).expect("members");
        let left = Change::default().without(NodeId(4)).apply_to(&renewed).expect("members");
        for (next, holds) in [(left, true), (voters(&[1, 2, 3]), false)] {
            let mut changes = leader();
            assert_eq!(step(&mut changes, 1, &renewed), None);
            assert_eq!(
                changes.observed(1, &Observation::Committed { term: Term(1), index: LogIndex(5) }),
                None
            );
            assert_eq!(step(&mut changes, 1, &next).is_none(), holds, "{next:?}");
        }
    }

    #[test]
    fn the_rest_of_a_log_names_the_members() {
        let cut = |last| Observation::Truncated { last: LogIndex(last), from: LogIndex(last + 1) };
        let mut changes = Changes::new(4);
        for (index, members) in [(5, voters(&[1, 2, 3])), (8, voters(&[1, 2]))] {
            assert_eq!(
                changes.observed(
                    2,
                    &Observation::MembersChanged { index: LogIndex(index), is_joint: false }
                ),
                None
            );
            assert_eq!(changes.know_members(2, &members), None);
        }

        changes.observed(2, &cut(7));
        assert!(changes.clone().know_members(2, &voters(&[1, 2])).is_some());
        assert_eq!(changes.know_members(2, &voters(&[1, 2, 3])), None);
        changes.observed(2, &cut(4));
        assert_eq!(
            changes.know_members(2, &voters(&[1, 2, 3, 4])),
            None,
            "the judge has not seen them"
        );
    }

    #[test]
    fn a_step_waits_for_the_one_before() {
        let mut changes = leader();
        let changed =
            |index| Observation::MembersChanged { index: LogIndex(index), is_joint: false };
        assert_eq!(changes.observed(1, &changed(5)), None);
        assert!(changes.clone().observed(1, &changed(6)).is_some());
        assert_eq!(
            changes.observed(1, &Observation::Committed { term: Term(1), index: LogIndex(5) }),
            None
        );
        assert_eq!(changes.observed(1, &changed(6)), None);
        assert_eq!(
            changes.observed(1, &Observation::Committed { term: Term(1), index: LogIndex(6) }),
            None
        );
        assert_eq!(
            changes
                .observed(1, &Observation::RoleChanged { term: Term(2), role: RoleKind::Leader }),
            None
        );
        assert!(changes.observed(1, &changed(7)).is_some(), "it may not know of all steps");
    }
}
