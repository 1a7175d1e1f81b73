//! The cluster as an observer sees it from outside: which nodes lead, follow, are down or paused.
//!
//! Fault targets and marks depend on it. Not here: invariants (`squall_checkers::raft`). Read next:
//! [`crate::run::faults`].

use squall_raft::observation::RoleKind;

use crate::scenario::Target;

/// One node as seen from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeView {
    /// The process runs, paused or not.
    pub up: bool,
    /// The node has read its disk and takes part.
    pub running: bool,
    /// The process is paused.
    pub paused: bool,
    /// Its term, as last observed.
    pub term: u64,
    /// Its role, as last observed.
    pub role: RoleKind,
}

/// All nodes; the first has number 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    nodes: Vec<NodeView>,
    /// The nodes that no quorum needs. The run sets them before a fault begins.
    pub(crate) spare: Vec<u64>,
    /// False while the system has named no role.
    pub(crate) has_roles: bool,
}

impl Cluster {
    /// A cluster of nodes that were never started.
    #[must_use]
    pub fn new(nodes: u64) -> Self {
        let down = NodeView {
            up: false,
            running: false,
            paused: false,
            term: 0,
            role: RoleKind::Follower,
        };
        Self { nodes: (0..nodes).map(|_| down).collect(), spare: Vec::new(), has_roles: true }
    }

    /// All node numbers.
    pub fn ids(&self) -> impl Iterator<Item = u64> + use<> {
        1..=self.nodes.len() as u64
    }

    /// A node; `None` if there is no such number.
    #[must_use]
    pub fn get(&self, node: u64) -> Option<&NodeView> {
        self.nodes.get(usize::try_from(node.checked_sub(1)?).ok()?)
    }

    fn get_mut(&mut self, node: u64) -> Option<&mut NodeView> {
        self.nodes.get_mut(usize::try_from(node.checked_sub(1)?).ok()?)
    }

    /// The running leader of the highest term.
    #[must_use]
    pub fn leader(&self) -> Option<u64> {
        self.leaders().max_by_key(|node| self.get(*node).map_or(0, |view| view.term))
    }

    /// Every running node that believes it is the leader.
    pub fn leaders(&self) -> impl Iterator<Item = u64> + '_ {
        self.ids().filter(|node| {
            self.get(*node).is_some_and(|view| view.running && view.role == RoleKind::Leader)
        })
    }

    /// Records that a process started or ended.
    pub fn set_up(&mut self, node: u64, up: bool) {
        if let Some(view) = self.get_mut(node) {
            *view = NodeView {
                up,
                running: false,
                paused: false,
                term: view.term,
                role: RoleKind::Follower,
            };
        }
    }

    /// Records that a process was paused or continues.
    pub fn set_paused(&mut self, node: u64, paused: bool) {
        if let Some(view) = self.get_mut(node) {
            view.paused = paused;
        }
    }

    /// Records that a node has read its disk and takes part.
    pub fn came_up(&mut self, node: u64, term: u64) {
        if let Some(view) = self.get_mut(node) {
            (view.running, view.term) = (true, term);
        }
    }

    /// Records the term of a node.
    pub fn set_term(&mut self, node: u64, term: u64) {
        if let Some(view) = self.get_mut(node) {
            view.term = term;
        }
    }

    /// Records the role of a node.
    pub fn set_role(&mut self, node: u64, role: RoleKind) {
        self.has_roles = true;
        if let Some(view) = self.get_mut(node) {
            view.role = role;
        }
    }

    /// True if a target can mean this node now.
    #[must_use]
    pub fn fits(&self, target: &Target, node: u64) -> bool {
        let Some(view) = self.get(node) else {
            return false;
        };
        #[deny(clippy::wildcard_enum_match_arm)]
        match target {
            Target::Node(wanted) => *wanted == node,
            Target::Leader | Target::Candidate | Target::Follower if !self.has_roles => {
                view.running
            }
            Target::Leader => self.leader() == Some(node),
            Target::Candidate => {
                view.running && matches!(view.role, RoleKind::PreCandidate | RoleKind::Candidate)
            }
            Target::Follower => view.running && view.role == RoleKind::Follower,
            Target::Any => view.up,
            Target::Spare => view.up && self.spare.contains(&node),
            Target::All | Target::Others => true,
            Target::As(_, inner) | Target::With(_, inner) => self.fits(inner, node),
            Target::Each(items) => items.iter().any(|item| self.fits(item, node)),
            // These are replaced by a node's number before targets are resolved.
            Target::Met | Target::Same(_) | Target::InTurn => false,
            Target::Not(inner) => view.up && !self.fits(inner, node),
            _ => unreachable!("clippy demands an arm for each variant"),
        }
    }
}
