//! The role in which a node has given each answer. Wrong answers of different roles are different
//! causes.

use squall_raft::observation::RoleKind;

use super::cluster::Cluster;
use super::position;
use crate::system::Answerer;

#[derive(Clone, Copy, Debug, Default)]
struct NodeAnswers {
    /// Set from a node's election until its next commit.
    is_new: bool,
    /// The last term in which it has led, and the same before its last start.
    led: Option<u64>,
    led_before: Option<u64>,
    /// Its role at its last answer.
    last: Option<Answerer>,
}

#[derive(Clone, Debug)]
pub(crate) struct Answerers {
    nodes: Vec<NodeAnswers>,
    /// The highest term that has had a leader.
    newest: Option<u64>,
    /// A system that reports no commits has no new leaders.
    has_commits: bool,
    /// The arrival of each answer whose role differs from that of the answer before.
    arrivals: Vec<(u64, Option<Answerer>)>,
}

impl Answerers {
    pub fn new(nodes: u64) -> Self {
        let nodes = (0..nodes).map(|_| NodeAnswers::default()).collect();
        Self { nodes, newest: None, has_commits: false, arrivals: Vec::new() }
    }

    pub fn started(&mut self, node: u64) {
        if let Some(its) = self.nodes.get_mut(position(node)) {
            its.led_before = its.led;
        }
    }

    pub fn elected(&mut self, node: u64, term: u64) {
        self.newest = self.newest.max(Some(term));
        if let Some(its) = self.nodes.get_mut(position(node)) {
            (its.is_new, its.led) = (true, Some(term));
        }
    }

    pub fn committed(&mut self, node: u64) {
        self.has_commits = true;
        if let Some(its) = self.nodes.get_mut(position(node)) {
            its.is_new = false;
        }
    }

    pub fn answered(&mut self, node: u64, cluster: &Cluster) {
        let Some((view, its)) = cluster.get(node).zip(self.nodes.get_mut(position(node))) else {
            return;
        };
        its.last = self.newest.map(|newest| match view.role {
            RoleKind::Leader if view.term < newest => Answerer::FormerLeader,
            RoleKind::Leader if its.led_before == Some(view.term) => Answerer::RestartedLeader,
            RoleKind::Leader if its.is_new && self.has_commits => Answerer::NewLeader,
            RoleKind::Leader => Answerer::Leader,
            _ => Answerer::Follower,
        });
    }

    /// Notes an answer at its client. It gets the role of its node's last answer, which is rarely a
    /// later one.
    pub fn arrived(&mut self, from: u64, at_ns: u64) {
        let answerer = self.nodes.get(position(from)).and_then(|its| its.last);
        if self.arrivals.last().is_none_or(|(_, last)| *last != answerer) {
            self.arrivals.push((at_ns, answerer));
        }
    }

    /// The role of the node whose answer arrived last, up to this time. `None` if the system has
    /// named no leader.
    pub fn at(&self, at_ns: u64) -> Option<Answerer> {
        self.arrivals.iter().rfind(|(arrived_ns, _)| *arrived_ns <= at_ns)?.1
    }
}

#[cfg(test)]
mod tests {
    use super::Answerer::{Follower, FormerLeader, Leader, NewLeader, RestartedLeader};
    use super::*;

    #[test]
    fn each_answer_has_the_role_of_its_node() {
        let (mut all, mut cluster) = (Answerers::new(3), Cluster::new(3));
        let answers =
            [(3, None), (1, Some(1)), (1, None), (2, Some(2)), (1, None), (3, None), (2, Some(2))];
        for (at_ns, (node, elected_in)) in (0..).zip(answers) {
            if let Some(term) = elected_in {
                all.started(node);
                cluster.set_term(node, term);
                cluster.set_role(node, RoleKind::Leader);
                all.elected(node, term);
            }
            all.answered(node, &cluster);
            all.committed(node);
            all.arrived(node, at_ns);
        }

        let roles =
            [NewLeader, Leader, NewLeader, FormerLeader, Follower, RestartedLeader].map(Some);
        assert_eq!((all.at(0), [1, 2, 3, 4, 5, 6].map(|at_ns| all.at(at_ns))), (None, roles));
    }
}
