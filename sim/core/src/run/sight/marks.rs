//! Detects the situations that scenarios ask for: `sometimes` marks.
//!
//! Marks depend on events and never on the plan: a planned fault that hits no node leaves no mark.
//! Not here: the meaning of each mark ([`Mark::describe`]), and the marks that only one system has.

use std::collections::BTreeMap;

use squall_raft::observation::RoleKind;

use super::cluster::Cluster;
use crate::plan::Plan;
use crate::scenario::Mark;

/// The marks of one run.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Marks {
    counts: BTreeMap<Mark, u64>,
    election_min_ns: u64,
    election_max_ns: u64,
    nodes: Vec<NodeMarks>,
    /// The priority of each node, beginning with node 1. Empty if all are equal.
    priorities: Vec<u64>,
    /// The last leader of the highest term.
    last_leader: Option<(u64, u64)>,
    leaders: u64,
    /// Terms in which a node campaigned or led: `(campaigned, elected)`.
    terms: BTreeMap<u64, (bool, bool)>,
    /// The highest number of a sent message that arrived, by link.
    arrived: Vec<u64>,
    faults_begun: bool,
}

/// The way in which a fault ended a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum End {
    /// It was killed.
    Killed,
    /// Its machine lost power.
    LostPower {
        /// The number of unsynced bytes that were lost.
        bytes: u64,
    },
}

/// The record of one node.
#[derive(Clone, Debug, Default)]
struct NodeMarks {
    paused_at_ns: Option<u64>,
    sync_began_ns: Option<u64>,
}

impl Marks {
    pub fn new(plan: &Plan) -> Self {
        let (nodes, timeout) = (plan.nodes, plan.engine.election_timeout);
        let links = usize::try_from((nodes + 1) * (nodes + 1)).unwrap_or_default();
        Self {
            counts: BTreeMap::new(),
            election_min_ns: timeout.low.0,
            election_max_ns: timeout.high.0,
            nodes: (0..=nodes).map(|_| NodeMarks::default()).collect(),
            priorities: plan.priorities.clone(),
            last_leader: None,
            leaders: 0,
            terms: BTreeMap::new(),
            arrived: vec![0; links],
            faults_begun: false,
        }
    }

    /// The number of times that each mark was reached.
    pub const fn counts(&self) -> &BTreeMap<Mark, u64> {
        &self.counts
    }

    /// The number of elections that a leader won.
    pub const fn leaders(&self) -> u64 {
        self.leaders
    }

    pub fn hit(&mut self, mark: Mark) {
        *self.counts.entry(mark).or_default() += 1;
    }

    #[inline]
    pub fn hit_if(&mut self, holds: bool, mark: Mark) {
        if holds {
            self.hit(mark);
        }
    }

    /// Adds the marks that are known only at the end of a run.
    pub fn finish(&mut self) {
        let split = self.split_votes();
        if split > 0 {
            *self.counts.entry(Mark::SplitVote).or_default() += split as u64;
        }
    }

    fn split_votes(&self) -> usize {
        self.terms
            .values()
            .rev()
            .skip(1)
            .filter(|(campaigned, elected)| *campaigned && !elected)
            .count()
    }

    /// True if a mark would count if the run ended now.
    pub fn has_reached(&self, mark: Mark) -> bool {
        self.counts.contains_key(&mark) || mark == Mark::SplitVote && self.split_votes() > 0
    }

    /// Records that a fault began that does not concern a clock.
    pub fn fault_began(&mut self) {
        self.faults_begun = true;
    }

    fn link(&self, from: u64, to: u64) -> usize {
        usize::try_from(from).unwrap_or_default() * self.nodes.len()
            + usize::try_from(to).unwrap_or_default()
    }

    fn node(&mut self, node: u64) -> Option<&mut NodeMarks> {
        self.nodes.get_mut(usize::try_from(node).ok()?)
    }

    pub fn delivered(&mut self, from: u64, to: u64, sent: u64, copy: bool) {
        self.hit_if(copy, Mark::MessageDuplicated);
        // The outside of a run with handles has no place here.
        let link = if to < self.nodes.len() as u64 { self.link(from, to) } else { usize::MAX };
        let overtaken = match self.arrived.get_mut(link) {
            Some(arrived) if !copy && sent < *arrived => true,
            Some(arrived) => {
                *arrived = (*arrived).max(sent);
                false
            }
            None => false,
        };
        self.hit_if(overtaken, Mark::MessageReordered);
    }

    /// Records the end of a process. The cluster still shows the state before it.
    pub fn crashed(&mut self, node: u64, how: Option<End>, cluster: &Cluster) {
        let leads = cluster.leader() == Some(node);
        let running = cluster.get(node).is_some_and(|view| view.running);
        let reads = how.is_some() && cluster.get(node).is_some_and(|view| view.up && !view.running);
        self.hit_if(reads, Mark::CrashedWhileRecovering);
        match how {
            None => {}
            Some(End::Killed) => self.hit_if(leads, Mark::LeaderKilled),
            Some(End::LostPower { bytes: lost_bytes }) => {
                self.hit_if(leads, Mark::LeaderPowerLost);
                self.hit_if(running && !leads, Mark::FollowerPowerLost);
                self.hit_if(lost_bytes > 0, Mark::UnsyncedBytesLost);
            }
        }
        if let Some(marks) = self.node(node) {
            (marks.paused_at_ns, marks.sync_began_ns) = (None, None);
        }
    }

    pub fn paused(&mut self, node: u64, at_ns: u64) {
        if let Some(marks) = self.node(node) {
            marks.paused_at_ns = Some(at_ns);
        }
    }

    pub fn resumed(&mut self, node: u64, at_ns: u64) {
        let max_ns = self.election_max_ns;
        let long = self
            .node(node)
            .and_then(|marks| marks.paused_at_ns.take())
            .is_some_and(|since| at_ns - since > max_ns);
        self.hit_if(long, Mark::PausedLongerThanElection);
    }

    pub fn sync_began(&mut self, node: u64, at_ns: u64) {
        if let Some(marks) = self.node(node) {
            marks.sync_began_ns = Some(at_ns);
        }
    }

    pub fn sync_ended(&mut self, node: u64, at_ns: u64) {
        let min_ns = self.election_min_ns;
        let slow = self
            .node(node)
            .and_then(|marks| marks.sync_began_ns.take())
            .is_some_and(|since| at_ns - since > min_ns);
        self.hit_if(slow, Mark::FsyncSlowerThanElection);
    }

    /// Records a node's new role. The cluster still shows the previous one.
    pub fn role_changed(&mut self, node: u64, term: u64, role: RoleKind, cluster: &Cluster) {
        let before = cluster.get(node).map_or(RoleKind::Follower, |view| view.role);
        match role {
            RoleKind::Follower => {
                self.hit_if(before == RoleKind::Candidate, Mark::CandidateLost);
                self.hit_if(before == RoleKind::PreCandidate, Mark::PreCandidateGaveWay);
            }
            RoleKind::PreCandidate => {}
            RoleKind::Candidate => {
                self.hit_if(term > 1, Mark::TermRose);
                self.terms.entry(term).or_default().0 = true;
            }
            RoleKind::Leader => self.became_leader(node, term, cluster),
        }
    }

    fn became_leader(&mut self, node: u64, term: u64, cluster: &Cluster) {
        self.leaders += 1;
        self.terms.entry(term).or_default().1 = true;
        self.judge_priorities(node, cluster);
        let other_leads = cluster.leaders().any(|leader| leader != node);
        self.hit_if(other_leads, Mark::TwoLeadersAtOnce);
        if let Some((last_term, _)) = self.last_leader
            && term > last_term
        {
            self.hit(Mark::LeaderChanged);
            self.hit_if(!self.faults_begun, Mark::ElectionWithoutFault);
        }
        self.last_leader = self.last_leader.max(Some((term, node)));
    }

    fn judge_priorities(&mut self, elected: u64, cluster: &Cluster) {
        let of = |node: u64| {
            usize::try_from(node)
                .ok()
                .and_then(|node| self.priorities.get(node.wrapping_sub(1)))
                .copied()
        };
        let Some(own) = of(elected) else {
            return;
        };
        let is_up =
            |node: &u64| cluster.get(*node).is_some_and(|view| view.running && !view.paused);
        let before_lower =
            cluster.ids().filter(is_up).any(|node| of(node).is_some_and(|other| other < own));
        let before_higher = cluster.ids().any(|node| of(node).is_some_and(|other| other > own));
        self.hit_if(before_lower, Mark::FavouriteElected);
        self.hit_if(before_higher, Mark::UnderdogElected);
    }
}
