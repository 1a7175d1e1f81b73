//! Decides at which entry the members compare their states, and what their fingerprints mean.
//!
//! The leader names an entry a little ahead, and each member takes its sample when it gets there.
//! Nothing is written to the log.
//! Not here: the fingerprint of a value (`handle/encoding`).

use std::collections::{BTreeMap, VecDeque};

use crate::status::{Kind, Status};
use crate::types::{LogIndex, NodeId};

/// The rounds in which all members learn of an entry.
const ROUNDS_AHEAD: usize = 3;

/// The rounds for which a leader keeps an entry. The members reach it, take their samples, and
/// report them.
const ROUNDS_KEPT: usize = ROUNDS_AHEAD + 4;

/// A leader's choice of entries.
#[derive(Debug, Default)]
pub(super) struct Planner {
    /// The applied index in the last rounds, the latest first.
    applied: VecDeque<LogIndex>,
    /// The chosen entry, and the rounds since the choice.
    chosen: Option<(LogIndex, usize)>,
}

impl Planner {
    /// The entry to compare after this round. `has_rested` is false while the last sample's cost is
    /// not made up for.
    pub fn next(&mut self, applied: LogIndex, has_rested: bool) -> Option<LogIndex> {
        self.applied.push_front(applied);
        let pace = applied.0.saturating_sub(self.applied.back()?.0);
        self.applied.truncate(ROUNDS_AHEAD);
        let ahead = LogIndex(applied.0.saturating_add(pace));
        // An entry that was chosen during a burst is out of reach afterwards.
        let is_kept = |at, age| age < if at > ahead { ROUNDS_AHEAD } else { ROUNDS_KEPT };
        match &mut self.chosen {
            Some((at, age)) if !has_rested || is_kept(*at, *age) || *at == applied => {
                *age = age.saturating_add(1)
            }
            chosen => *chosen = Some((ahead, 1)),
        }
        self.chosen.map(|(at, _)| at)
    }
}

/// The results of one member's comparisons.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Each member that differed in its last comparison, with its start and the entry.
    differing: BTreeMap<NodeId, (Option<u64>, LogIndex)>,
    problem: Option<String>,
}

impl Findings {
    /// Compares the samples of a round. A difference stays until that member agrees, starts again
    /// or leaves.
    pub fn compare(&mut self, own: &Status, others: &[Status]) {
        let has_restarted =
            |id, start| others.iter().any(|other| other.id == id && other.start != start);
        self.differing
            .retain(|id, (start, _)| own.member(*id).is_some() && !has_restarted(*id, *start));
        if let Some((at, ours)) = own.gossip.sample {
            let mut groups = BTreeMap::from([(ours, vec![own.id])]);
            let (before, mut is_whole) = (Vec::from_iter(self.differing.keys().copied()), true);
            for other in others
                .iter()
                .filter(|other| other.version == own.version && own.member(other.id).is_some())
            {
                let Some((_, theirs)) = other.gossip.sample.filter(|(index, _)| *index == at)
                else {
                    is_whole = false;
                    continue;
                };
                groups.entry(theirs).or_default().push(other.id);
                self.differing.remove(&other.id);
                self.differing.extend((theirs != ours).then_some((other.id, (other.start, at))));
            }
            // A sample that is late must not take the majority out of a text that is still true.
            if groups.len() > 1 && (is_whole || self.differing.keys().ne(&before)) {
                let members =
                    own.members.iter().filter(|member| member.kind != Kind::Witness).count();
                self.problem = Some(describe(at, groups.into_values().collect(), members));
            }
        }
        self.problem.take_if(|_| self.differing.is_empty() && !mutant!(DivergenceAlarmStays));
    }

    pub fn differing(&self) -> BTreeMap<NodeId, LogIndex> {
        self.differing.iter().map(|(id, (_, at))| (*id, *at)).collect()
    }

    pub fn problem(&self) -> Option<String> {
        self.problem.clone()
    }
}

/// Describes a divergence. Members that have seen the same groups produce the same text.
fn describe(at: LogIndex, mut groups: Vec<Vec<NodeId>>, members: usize) -> String {
    let has_majority = groups.extract_if(.., |group| 2 * group.len() > members).count() > 0;
    let mut odd = groups.concat();
    odd.sort_unstable();
    let odd = Vec::from_iter(odd.iter().map(|id| format!("node {id}"))).join(" and ");
    let found = if has_majority {
        format!("the state of {odd} differs from that of the majority")
    } else {
        format!("the states of {odd} are not the same, and no majority agrees")
    };
    format!(
        "replicas differ at entry {at}: {found}; `apply` must be deterministic, and keep the \
         effects of older versions"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::Configuration;
    use crate::status::{Gossip, Member};

    fn status(id: u64, at: u64, fingerprint: u64) -> Status {
        let members =
            Member::all_of(&Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters"));
        let gossip = Gossip { sample: Some((LogIndex(at), fingerprint)), ..Gossip::default() };
        Status { id: NodeId(id), members, gossip, ..Status::default() }
    }

    #[test]
    fn the_entry_is_ahead_of_a_busy_cluster_and_at_the_end_of_an_idle_one() {
        let mut planner = Planner::default();
        let mut chosen = Vec::from_iter(
            (1..40).filter_map(|round| planner.next(LogIndex(10 * round.min(20)), true)),
        );
        chosen.dedup();
        assert_eq!(chosen, [10, 110, 180, 210, 200].map(LogIndex));
        assert!(
            (201..260).all(|applied| planner.next(LogIndex(applied), false) == Some(LogIndex(200)))
        );
        assert_eq!(planner.next(LogIndex(260), true), Some(LogIndex(263)));
    }

    #[test]
    fn an_entry_that_a_burst_has_put_out_of_reach_is_given_up_early() {
        let mut planner = Planner::default();
        let chosen = [0, 0, 0, 0, 0, 0, 0, 60, 60, 60, 60]
            .map(|applied| planner.next(LogIndex(applied), true));
        assert_eq!(chosen[7..], [120, 120, 120, 60].map(|at| Some(LogIndex(at))));
    }

    #[test]
    fn only_samples_of_one_entry_and_one_version_are_compared() {
        let mut findings = Findings::default();
        findings.compare(
            &status(1, 5, 7),
            &[status(2, 6, 8), Status { version: Some(2), ..status(3, 5, 8) }],
        );
        assert_eq!(findings.problem(), None);
    }

    #[test]
    fn a_majority_names_the_odd_member_until_that_one_agrees() {
        let mut findings = Findings::default();
        let mut problem = |at, others: &[Status]| {
            findings.compare(&status(1, at, 7), others);
            findings.problem().unwrap_or_default()
        };
        assert!(
            problem(5, &[status(2, 5, 8)])
                .contains("node 1 and node 2 are not the same, and no majority")
        );
        assert!(problem(5, &[status(2, 5, 8), status(3, 5, 8)]).contains("of node 1 differs"));
        assert!(problem(6, &[status(2, 6, 8), status(3, 6, 7)]).contains("of node 2 differs"));
        assert!(
            problem(7, &[status(2, 7, 8), status(3, 6, 7)]).contains("of node 2 differs"),
            "one sample is late"
        );
        assert!(problem(8, &[status(3, 8, 7)]).contains("of node 2 differs"), "it is silent");
        assert_eq!(problem(9, &[status(2, 9, 7)]), "");
    }
}
