//! Translates the reports of Raft nodes for checks, marks and triggers, and counts each quorum
//! again.
//!
//! Reports have no content of entries. So the hash of a log covers its terms, and different
//! commands show in the digests of states.

use std::collections::BTreeMap;

use squall_checkers::raft::{Observation as Seen, Role};
use squall_checkers::violation::{Evidence, Property, Violation};
use squall_raft::observation::RoleKind;

use super::reports::{Entry, Fact, Members, Nodes};
use crate::entropy::v1::mix;
use crate::run::sight::{Sight, position};
use crate::scenario::{Event, Mark};
use crate::system::At;
use crate::systems::raft::AnyRaft;

#[derive(Clone)]
pub(crate) struct RaftJudge {
    any: AnyRaft,
    nodes: Vec<Known>,
    /// Each entry that any node has appended.
    entries: BTreeMap<Entry, Written>,
    /// The votes for each term and candidate.
    votes: BTreeMap<(u64, u64), Nodes>,
    /// The nodes that were a quorum on their own at any time.
    pub were_alone: Nodes,
    /// The highest commit index so far.
    pub commit: u64,
    /// The time at which any node last applied an entry.
    pub applied_at_ns: u64,
}

/// One node, by its reports.
#[derive(Clone, Default)]
pub(crate) struct Known {
    has_recovered: bool,
    pub term: u64,
    /// The term of each entry, also of those that were purged.
    pub log: Vec<u64>,
    pub commit: u64,
    /// The end of the last snapshot that it has restored. The report of an earlier commit may
    /// follow it.
    restored: u64,
    pub applied: u64,
    pub digest: u64,
    pub members: Members,
    /// The end of its log when it took these members.
    members_since: u64,
}

#[derive(Clone, Copy)]
struct Written {
    hash: u64,
    before: Entry,
    /// The nodes whose present disks have ever had it.
    stored: Nodes,
}

type Outcome = Result<(), (&'static str, Property, String)>;

impl Known {
    fn entry(&self, index: u64) -> Entry {
        Entry { index, term: self.log.get(position(index)).copied().unwrap_or(0) }
    }
}

impl RaftJudge {
    pub fn new(nodes: u64) -> Self {
        let members = Members {
            voters: (1..=nodes).fold(Nodes::default(), Nodes::with),
            ..Members::default()
        };
        let (any, nodes) = (
            AnyRaft::new(nodes, false),
            (0..nodes).map(|_| Known { members, ..Known::default() }).collect(),
        );
        Self {
            any,
            nodes,
            entries: BTreeMap::new(),
            votes: BTreeMap::new(),
            were_alone: Nodes::default(),
            commit: 0,
            applied_at_ns: 0,
        }
    }

    pub fn node(&self, node: u64) -> &Known {
        &self.nodes[position(node)]
    }

    /// Notes the end of a process. It will come back with the members that it knew last.
    pub fn stopped(&mut self, at: At, sight: &mut Sight) {
        let Known { members, members_since, .. } = *self.node(at.node);
        self.nodes[position(at.node)] = Known { members, members_since, ..Known::default() };
        self.any.see(at, &Seen::Stopped { node: at.node }, sight);
    }

    /// Returns whether a leader's members are committed, and every node but one has them on its
    /// disk.
    pub fn have_all_but(&self, left_out: u64, leader: u64) -> bool {
        let own = self.node(leader);
        let stored = self
            .entries
            .get(&own.entry(own.members_since))
            .map(|written| written.stored)
            .unwrap_or_default();
        let has_them = |node| stored.has(node) && self.node(node).members == own.members;
        own.commit >= own.members_since
            && (1..=self.nodes.len() as u64).filter(|node| *node != left_out).all(has_them)
    }

    /// Notes that a node has an empty disk.
    pub fn lost_disk(&mut self, node: u64) {
        self.entries.values_mut().for_each(|written| written.stored = written.stored.without(node));
    }

    pub fn reported(&mut self, at: At, fact: Fact, sight: &mut Sight) {
        if let (Err((check, property, found)), true) =
            (self.follow(at, fact, sight), sight.watch.checks)
        {
            let evidence = Evidence {
                event: at.event,
                at_ns: at.ns,
                node: at.node,
                what: format!("node {} {fact}", at.node),
            };
            sight.found_by(
                check,
                Some(
                    Violation::new(property, format!("node {} {found}", at.node))
                        .because([evidence]),
                ),
            );
        }
    }

    fn follow(&mut self, at @ At { node, .. }: At, fact: Fact, sight: &mut Sight) -> Outcome {
        let own = &mut self.nodes[position(node)];
        if std::mem::replace(&mut own.has_recovered, true) == matches!(fact, Fact::Recovered { .. })
        {
            return Err((
                "reports",
                Property::Recoverability,
                format!("{fact}, expected `recovered` as its first report, and once"),
            ));
        }

        let mut reached = |mark, event| {
            sight.marked(mark);
            sight.happened(event, node);
        };
        match fact {
            Fact::Recovered { term, last } => {
                own.term = term;
                let last_hash = self.take_log(node, last)?;
                self.stored(node, last);
                self.any.see(
                    at,
                    &Seen::Started {
                        node,
                        boot: 0,
                        term,
                        vote: None,
                        last_index: last.index,
                        last_hash,
                    },
                    sight,
                );
            }
            Fact::Role(role, term) => self.became(at, role, term, sight)?,
            Fact::Voted { term, candidate } => {
                let votes = self.votes.entry((term, candidate)).or_default();
                *votes = votes.with(node);
                self.any.see(at, &Seen::Vote { node, term, candidate }, sight);
                sight.happened(Event::Vote, node);
            }
            Fact::Appended(entry @ Entry { index, term }) => {
                let before = own.entry(index.saturating_sub(1));
                self.truncate(at, before.index, sight);
                let hash = mix(
                    self.entries.get(&before).map_or(0, |written| written.hash),
                    index,
                    term,
                    0,
                    0,
                );
                self.entries.entry(entry).or_insert(Written {
                    hash,
                    before,
                    stored: Nodes::default(),
                });
                self.nodes[position(node)].log.push(term);
                self.any.see(at, &Seen::Append { node, index, term, hash }, sight);
                sight.happened(Event::Append, node);
            }
            Fact::Truncated(last_index) => self.truncate(at, last_index, sight),
            Fact::Stored(last) => self.stored(node, last),
            Fact::Committed(index) if index <= own.restored && own.commit == own.restored => {}
            Fact::Committed(index) => self.commits(at, index, sight)?,
            Fact::Applied { index, digest } => self.applies(at, index, digest, sight),
            Fact::SnapshotTaken(_) => reached(Mark::SnapshotTaken, Event::SnapshotTaken),
            Fact::Purged(last) => {
                reached(Mark::LogPurged, Event::Purge);
                self.cover(at, last, sight)?;
            }
            Fact::Restored { last: Entry { index: 0, .. }, .. } => {}
            Fact::Restored { last, digest } => {
                own.restored = last.index;
                let commit = own.commit.max(last.index);
                self.cover(at, last, sight)?;
                if commit > self.node(node).commit {
                    self.commits(at, commit, sight)?;
                }
                if (last.index, digest) != (self.node(node).applied, self.node(node).digest) {
                    self.applies(at, last.index, digest, sight);
                }
            }
            Fact::Members(members) if members == own.members => {}
            Fact::Members(members) => {
                (own.members, own.members_since) = (members, own.log.len() as u64);
                let alone = members
                    .voters
                    .iter()
                    .filter(|voter| members.is_quorum(Nodes::default().with(*voter)));
                self.were_alone = alone.fold(self.were_alone, Nodes::with);
                reached(
                    if members.is_joint() { Mark::TwoSetsOfVoters } else { Mark::MembersChanged },
                    Event::MembersChanged,
                );
            }
        }
        Ok(())
    }

    fn became(
        &mut self,
        at @ At { node, .. }: At,
        kind: RoleKind,
        term: u64,
        sight: &mut Sight,
    ) -> Outcome {
        let own = &mut self.nodes[position(node)];
        if std::mem::replace(&mut own.term, term) < term {
            sight.happened(Event::TermAdopted, node);
        }

        let role = crate::systems::raft::role_of(kind);
        self.any.see(at, &Seen::Role { node, term, role }, sight);
        sight.became(node, term, kind);
        if role != Role::Leader {
            return Ok(());
        }

        // A leader that takes up its term again after a restart may have other members by then. It
        // is judged only once.
        let votes = self
            .votes
            .insert((term, node), (1..8).fold(Nodes::default(), Nodes::with))
            .unwrap_or_default();
        if own.members.is_quorum(votes) {
            return Ok(());
        }

        let found = format!(
            "leads term {term} with the votes of the nodes {votes}, expected a quorum of {}",
            own.members
        );
        Err(("quorums", Property::ElectionSafety, found))
    }

    fn commits(&mut self, at @ At { node, .. }: At, index: u64, sight: &mut Sight) -> Outcome {
        let own = &mut self.nodes[position(node)];
        own.commit = index;
        self.any.see(at, &Seen::Commit { node, term: own.term, index }, sight);
        sight.happened(Event::Commit, node);
        if index <= self.commit {
            return Ok(());
        }

        self.commit = index;
        let stored =
            self.entries.get(&own.entry(index)).map(|written| written.stored).unwrap_or_default();
        if own.members.is_quorum(stored) {
            return Ok(());
        }

        let found = format!(
            "commits index {index}, which the nodes {stored} have stored, expected a quorum of {}",
            own.members
        );
        Err(("quorums", Property::AcknowledgedDurable, found))
    }

    fn applies(&mut self, at @ At { node, .. }: At, index: u64, digest: u64, sight: &mut Sight) {
        let own = &mut self.nodes[position(node)];
        (own.applied, own.digest, self.applied_at_ns) = (index, digest, at.ns);
        if sight.applied_last.is_none_or(|(.., highest)| highest < index) {
            sight.applied_last = Some((at.ns, node, index));
        }
        self.any.see(at, &Seen::Apply { node, index, digest }, sight);
        sight.happened(Event::Apply, node);
    }

    fn truncate(&mut self, at @ At { node, .. }: At, last_index: u64, sight: &mut Sight) {
        let log = &mut self.nodes[position(node)].log;
        if last_index < log.len() as u64 {
            log.truncate(position(last_index + 1));
            self.any.see(at, &Seen::Truncate { node, last_index }, sight);
            sight.happened(Event::Truncate, node);
        }
    }

    fn stored(&mut self, node: u64, mut entry: Entry) {
        while let Some(written) =
            self.entries.get_mut(&entry).filter(|written| !written.stored.has(node))
        {
            (written.stored, entry) = (written.stored.with(node), written.before);
        }
    }

    /// Replaces the log of a node that lacks the last entry of a snapshot.
    fn cover(&mut self, at @ At { node, .. }: At, last: Entry, sight: &mut Sight) -> Outcome {
        if last.index > 0 && self.node(node).entry(last.index) != last {
            let hash = self.take_log(node, last)?;
            self.any.see(at, &Seen::Replace { node, index: last.index, hash }, sight);
            sight.happened(Event::LogReplaced, node);
        }
        Ok(())
    }

    /// Gives a node the log that ends with an entry, and returns its hash.
    fn take_log(
        &mut self,
        node: u64,
        last: Entry,
    ) -> Result<u64, (&'static str, Property, String)> {
        let chain =
            std::iter::successors(Some(last), |entry| Some(self.entries.get(entry)?.before));
        let log = &mut self.nodes[position(node)].log;
        *log = chain.take_while(|entry| entry.index > 0).map(|entry| entry.term).collect();
        log.reverse();
        let hash =
            self.entries.get(&last).map(|written| written.hash).or((last.index == 0).then_some(0));
        hash.ok_or_else(|| {
            (
                "reports",
                Property::LogMatching,
                format!("has a log up to {last}, which no node has reported as appended"),
            )
        })
    }
}
