//! The reports of a Raft node about itself. Not here: their judge (`judge`).

use std::fmt;

use squall_raft::membership::Configuration;
use squall_raft::observation::RoleKind;
use squall_raft::types::NodeId;

use crate::protocol::erased::{Context, Report, Wish};
use crate::system::Gist;

/// Tells the checks what a Raft node does, in the order in which it does it.
///
/// The first entry of a log has the index 1. A role, a vote, a commit index and members may be
/// reported again and again: only changes count.
pub struct Reports<'a>(pub(in crate::protocol) &'a mut Context);

impl Reports<'_> {
    /// The node has read its journal. This must be its first report. An empty log ends with the
    /// index 0.
    pub fn recovered(&mut self, term: u64, last_index: u64, last_term: u64) {
        self.add(Fact::Recovered { term, last: Entry { index: last_index, term: last_term } });
    }

    /// The node has this role in this term.
    pub fn role(&mut self, role: RoleKind, term: u64) {
        self.add(Fact::Role(role, term));
    }

    /// The node has voted for this id. A candidate reports its own vote too.
    #[track_caller]
    pub fn voted(&mut self, term: u64, candidate: u64) {
        self.add(Fact::Voted { term, candidate: self.0.number(candidate) });
    }

    /// The log in memory ends with this new entry. It replaces the entries from its index on.
    pub fn appended(&mut self, index: u64, term: u64) {
        self.add(Fact::Appended(Entry { index, term }));
    }

    /// The log has lost all entries after this index.
    pub fn truncated(&mut self, last_index: u64) {
        self.add(Fact::Truncated(last_index));
    }

    /// The log, or a snapshot, is durable up to this entry. Report it before the engine hears of
    /// it.
    pub fn stored(&mut self, index: u64, term: u64) {
        self.add(Fact::Stored(Entry { index, term }));
    }

    /// The node has this commit index.
    pub fn committed(&mut self, index: u64) {
        self.add(Fact::Committed(index));
    }

    /// The node has applied the entries up to this index, also those without a command. Equal
    /// states must have equal digests.
    pub fn applied(&mut self, index: u64, digest: u64) {
        self.add(Fact::Applied { index, digest });
    }

    /// The node has made a snapshot up to this index.
    pub fn snapshot_taken(&mut self, index: u64) {
        self.add(Fact::SnapshotTaken(index));
    }

    /// The log begins after this entry. If it did not have the entry, it is empty now.
    pub fn purged(&mut self, index: u64, term: u64) {
        self.add(Fact::Purged(Entry { index, term }));
    }

    /// The state machine has the state of a snapshot up to this entry, from a leader or from the
    /// journal.
    pub fn restored(&mut self, index: u64, term: u64, digest: u64) {
        self.add(Fact::Restored { last: Entry { index, term }, digest });
    }

    /// The node counts quorums by these ids. `outgoing` is the second set of voters during a joint
    /// change. At first all nodes vote.
    ///
    /// # Panics
    /// If there is no voter, an id is unknown, or a learner is a voter too.
    #[track_caller]
    pub fn members(&mut self, voters: &[u64], outgoing: &[u64], learners: &[u64]) {
        let set =
            |ids: &[u64]| ids.iter().fold(Nodes::default(), |set, id| set.with(self.0.number(*id)));
        let is_valid = !voters.is_empty()
            && learners.iter().all(|id| !voters.contains(id) && !outgoing.contains(id));
        assert!(
            is_valid,
            "found the voters {voters:?}, {outgoing:?} and the learners {learners:?}, expected \
             voters that are no learners"
        );
        self.add(Fact::Members(Members {
            voters: set(voters),
            outgoing: set(outgoing),
            learners: set(learners),
        }));
    }

    fn add(&mut self, fact: Fact) {
        let [role, vote, commit, members] = &mut self.0.reported;
        let before = match fact {
            Fact::Role(..) => role.replace(fact),
            Fact::Voted { .. } => vote.replace(fact),
            Fact::Committed(_) => commit.replace(fact).or(Some(Fact::Committed(0))),
            Fact::Members(_) => members.replace(fact),
            _ => None,
        };
        self.0.wishes.extend((before != Some(fact)).then_some(Wish::Report(Report::Raft(fact))));
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    pub index: u64,
    pub term: u64,
}

/// A set of nodes, with a bit for each number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Nodes(u8);

impl Nodes {
    pub const fn with(self, node: u64) -> Self {
        Self(self.0 | 1 << node)
    }

    pub const fn without(self, node: u64) -> Self {
        Self(self.0 & !(1 << node))
    }

    pub const fn has(self, node: u64) -> bool {
        self.0 >> node & 1 == 1
    }

    pub fn iter(self) -> impl Iterator<Item = u64> {
        (1..8).filter(move |node| self.has(*node))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Members {
    pub voters: Nodes,
    pub outgoing: Nodes,
    pub learners: Nodes,
}

impl Members {
    pub const fn has(self, node: u64) -> bool {
        self.voters.has(node) || self.outgoing.has(node) || self.learners.has(node)
    }

    pub const fn is_joint(self) -> bool {
        self.outgoing.0 != 0
    }

    pub fn is_quorum(self, nodes: Nodes) -> bool {
        [self.voters, self.outgoing]
            .iter()
            .all(|set| set.0 == 0 || (set.0 & nodes.0).count_ones() * 2 > set.0.count_ones())
    }

    pub fn configuration(self) -> Configuration {
        let [voters, outgoing, learners] =
            [self.voters, self.outgoing, self.learners].map(|set| set.iter().map(NodeId));
        Configuration::from_parts(voters, outgoing, learners).expect("the report was checked")
    }
}

/// One report. Nodes are named by their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    Recovered { term: u64, last: Entry },
    Role(RoleKind, u64),
    Voted { term: u64, candidate: u64 },
    Appended(Entry),
    Truncated(u64),
    Stored(Entry),
    Committed(u64),
    Applied { index: u64, digest: u64 },
    SnapshotTaken(u64),
    Purged(Entry),
    Restored { last: Entry, digest: u64 },
    Members(Members),
}

impl Fact {
    pub const fn gist(self) -> Gist {
        match self {
            Self::Recovered { term, last } => Gist::Recovered(term, (last.term, last.index)),
            Self::Role(role, term) => Gist::Role(role, term),
            Self::Appended(entry) => Gist::Appended(entry.term, entry.index),
            Self::Truncated(index) => Gist::Truncated(index),
            Self::Committed(index) => Gist::Committed(index),
            Self::Purged(entry) => Gist::Purged(entry.index),
            Self::Stored(_) | Self::Applied { .. } => Gist::Routine,
            Self::Voted { .. }
            | Self::SnapshotTaken(_)
            | Self::Restored { .. }
            | Self::Members(_) => Gist::Rare,
        }
    }

    /// The facts that come with each entry, as numbers for the trace hash. They are too many to be
    /// formatted.
    pub const fn numbers(self) -> Option<[u64; 3]> {
        match self {
            Self::Appended(Entry { index, term }) => Some([1, index, term]),
            Self::Stored(Entry { index, term }) => Some([2, index, term]),
            Self::Committed(index) => Some([3, index, 0]),
            Self::Applied { index, digest } => Some([4, index, digest]),
            _ => None,
        }
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Recovered { term, last } => write!(f, "recovered term {term}, log up to {last}"),
            Self::Role(role, term) => write!(f, "is {role} of term {term}"),
            Self::Voted { term, candidate } => write!(f, "votes for n{candidate} in term {term}"),
            Self::Appended(entry) => write!(f, "appends {entry}"),
            Self::Truncated(index) => write!(f, "truncates its log after index {index}"),
            Self::Stored(entry) => write!(f, "has stored its log up to {entry}"),
            Self::Committed(index) => write!(f, "commits up to {index}"),
            Self::Applied { index, digest } => write!(f, "applies up to {index} ({digest:016x})"),
            Self::SnapshotTaken(index) => write!(f, "takes a snapshot up to {index}"),
            Self::Purged(entry) => write!(f, "purges its log up to {entry}"),
            Self::Restored { last, digest } => {
                write!(f, "restores a snapshot up to {last} ({digest:016x})")
            }
            Self::Members(members) => {
                write!(f, "has {members}, and the learners {}", members.learners)
            }
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.index)
    }
}

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the voters {}", self.voters)?;
        if self.is_joint() { write!(f, " (jointly with {})", self.outgoing) } else { Ok(()) }
    }
}
