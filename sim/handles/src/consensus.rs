//! Raft's checks for each cluster of a run, and the durability of promises. Violations name
//! machines, and votes name members.
//!
//! A log may be in a store of the user's, so no shadow follows its bytes. Instead, each start must
//! bring back all that the member has promised before. Not here: the rules themselves
//! ([`crate::systems::raft`]).

use squall_checkers::raft::Observation as Seen;
use squall_checkers::violation::{Evidence, Property, Violation};
use squall_raft::observation::Observation;
use squall_raft::types::{ClusterId, LogId, NodeId};

use super::report::Report;
use super::roster::Seat;
use crate::fault_model::checks::damaged_disk;
use crate::run::sight::{Sight, position};
use crate::system::{At, Check};
use crate::systems::engine::checks::{Changes, Fact};
use crate::systems::raft::{AnyRaft, role_of};

#[derive(Clone)]
pub(super) struct Consensus {
    clusters: Vec<Cluster>,
    /// The folder of each machine. It is `None` until a node boots with the present folder.
    folders: Vec<Option<Folder>>,
    changes: Changes,
}

#[derive(Clone)]
struct Cluster {
    /// The id and the origin.
    name: (ClusterId, Option<u64>),
    raft: AnyRaft,
    /// The end of the log that a restore or a revival has brought along. No member has appended
    /// those entries.
    inherited: Option<u64>,
}

/// The promises of one folder.
#[derive(Clone, Default)]
struct Folder {
    /// The place of its cluster, and its member.
    member: (usize, NodeId),
    term: u64,
    vote: Option<(u64, NodeId)>,
    index: u64,
    /// The report of the last promise.
    promised_at: Option<At>,
}

impl Consensus {
    pub fn new(machines: u64) -> Self {
        Self {
            clusters: Vec::new(),
            folders: (0..=machines).map(|_| None).collect(),
            changes: Changes::new(machines),
        }
    }

    /// Judges a report. The seat does not reflect it yet.
    pub fn reported(
        &mut self,
        at @ At { node, .. }: At,
        report: &Report,
        seat: &Seat,
        sight: &mut Sight,
    ) {
        if let Report::Is { cluster, id, origin } = *report {
            return self.boots(at, (cluster, origin), id, sight);
        }
        let Some(folder) = &mut self.folders[position(node)] else { return };

        let cluster = &mut self.clusters[folder.member.0];
        match *report {
            Report::Node(ref observation) => {
                sight.found_by("changes", self.changes.judge(at, Fact::Observed(observation), &()));
                sight.found_by("promises", folder.observed(at, observation, seat, cluster, sight));
                cluster.observed(at, observation, seat, sight);
            }
            Report::Members(ref members, _) => {
                sight.found_by("changes", self.changes.judge(at, Fact::Members(members), &()))
            }
            Report::Voted { term, candidate } => {
                (folder.term, folder.vote, folder.promised_at) =
                    (folder.term.max(term), Some((term, candidate)), Some(at));
                cluster.see(at, &Seen::VoteSent { node, term, candidate: candidate.0 }, sight);
            }
            // The log that an earlier term's acknowledgement refers to may have been cut since.
            Report::Promised { term, index } if term == seat.term => {
                (folder.term, folder.index, folder.promised_at) =
                    (term, folder.index.max(index), Some(at));
            }
            _ => {}
        }
    }

    fn boots(&mut self, at: At, name: (ClusterId, Option<u64>), id: NodeId, sight: &mut Sight) {
        let place =
            self.clusters.iter().position(|cluster| cluster.name == name).unwrap_or_else(|| {
                self.clusters.push(Cluster {
                    name,
                    raft: AnyRaft::new(self.folders.len() as u64 - 1, false),
                    inherited: None,
                });
                self.clusters.len() - 1
            });

        if let Some(folder) =
            self.folders[position(at.node)].as_ref().filter(|folder| folder.member != (place, id))
        {
            let ((cluster, _), before) = (self.clusters[folder.member.0].name, folder.member.1);
            let found = format!(
                "starts as member {id} of cluster {}, and its folder was that of {before} in \
                 {cluster}",
                name.0
            );
            sight.found_by("promises", Some(folder.broken(at, &found)));
            self.vacate(at.node);
        }
        self.folders[position(at.node)]
            .get_or_insert(Folder { member: (place, id), ..Folder::default() });
    }

    /// Notes the end of a process. Returns whether its log had entries that it had not promised.
    pub fn ended(&mut self, at: At, seat: &Seat, sight: &mut Sight) -> bool {
        let Some(folder) = &self.folders[position(at.node)] else { return false };
        self.clusters[folder.member.0].see(at, &Seen::Stopped { node: at.node }, sight);
        seat.last > folder.index
    }

    /// Forgets the promises of a machine that gets another folder.
    pub fn vacate(&mut self, machine: u64) {
        if let Some(folder) = self.folders[position(machine)].take() {
            self.clusters[folder.member.0].raft.checks.raft.begin_anew(machine);
        }
    }
}

impl Cluster {
    /// Returns whether any member ever had a log with this end.
    fn knows(&self, last: LogId, hash: u64) -> bool {
        self.inherited.is_none_or(|inherited| last.index.0 <= inherited)
            || self.raft.checks.raft.has_seen(last.index.0, hash)
    }

    fn observed(
        &mut self,
        at @ At { node, .. }: At,
        observation: &Observation,
        seat: &Seat,
        sight: &mut Sight,
    ) {
        let seen = match *observation {
            Observation::Recovered { term, vote, last, hash, .. } => {
                let (term, vote, last_index) = (term.0, vote.map(|vote| vote.0), last.index.0);
                self.inherited.get_or_insert(last_index);
                if self.knows(last, hash) {
                    Seen::Started { node, boot: 0, term, vote, last_index, last_hash: hash }
                } else {
                    Seen::StartedDamaged { node, boot: 0, term, vote, last_index }
                }
            }
            // The checker takes an unknown log only at a start.
            Observation::LogReplaced { last, hash } if Some(last.index.0) <= self.inherited => {
                Seen::Started {
                    node,
                    boot: 0,
                    term: seat.term,
                    vote: None,
                    last_index: last.index.0,
                    last_hash: hash,
                }
            }
            Observation::LogReplaced { last, hash } => {
                Seen::Replace { node, index: last.index.0, hash }
            }
            Observation::TermAdopted { term } => Seen::Term { node, term: term.0 },
            Observation::RoleChanged { term, role } => {
                Seen::Role { node, term: term.0, role: role_of(role) }
            }
            Observation::Voted { term, candidate } => {
                Seen::Vote { node, term: term.0, candidate: candidate.0 }
            }
            Observation::Appended { id, hash } => {
                Seen::Append { node, index: id.index.0, term: id.term.0, hash }
            }
            Observation::Repaired { id, hash } => {
                Seen::Repaired { node, index: id.index.0, term: id.term.0, hash }
            }
            Observation::Truncated { last, .. } => Seen::Truncate { node, last_index: last.0 },
            Observation::Committed { term, index } => {
                Seen::Commit { node, term: term.0, index: index.0 }
            }
            Observation::Applied { index, digest, .. }
            | Observation::Restored { index, digest } => {
                Seen::Apply { node, index: index.0, digest }
            }
            _ => return,
        };

        self.see(at, &seen, sight);
        if let Observation::Applied { index, command: Some((session, sequence)), .. } = *observation
        {
            self.see(
                at,
                &Seen::SessionApply { node, index: index.0, session: session.0, sequence },
                sight,
            );
        }
    }

    #[inline(never)] // Each call site would get a copy of the checker.
    fn see(&mut self, at: At, seen: &Seen, sight: &mut Sight) {
        self.raft.see(at, seen, sight);
    }
}

impl Folder {
    /// Judges a report about the folder's content.
    fn observed(
        &mut self,
        at: At,
        observation: &Observation,
        seat: &Seat,
        cluster: &Cluster,
        sight: &Sight,
    ) -> Option<Box<Violation>> {
        match *observation {
            Observation::Truncated { last, .. } => self.index = self.index.min(last.0),
            Observation::LogReplaced { .. } => self.index = self.index.min(seat.commit),
            Observation::RotFound { id } => {
                return sight.disks.found_rot(at.node, at.ns, id.index.0).judge().err();
            }
            Observation::StateLost { .. } => {
                return sight.disks.gave_up(at.node, at.ns, "its state is lost").judge().err();
            }
            Observation::Recovered { term, vote, last, hash, .. } => {
                let (index, raft) = (last.index.0, &cluster.raft);
                // A leader's snapshot can be durable before the node reports it, and replaces a
                // longer log that contradicts it.
                let gave_way = index <= raft.checks.raft.last_committed()
                    && raft.logs.contradicts(at.node, index, hash);
                let found = match self.vote {
                    _ if term.0 < self.term => {
                        format!("starts in term {term}, and has promised term {}", self.term)
                    }
                    Some((voted_in, candidate))
                        if voted_in == term.0 && vote != Some(candidate) =>
                    {
                        format!("starts without its vote for member {candidate} in term {term}")
                    }
                    _ if index < self.index && !gave_way => {
                        format!(
                            "starts with a log up to index {index}, and has promised it up to \
                             index {}",
                            self.index
                        )
                    }
                    _ if !cluster.knows(last, hash) && !damaged_disk(sight, at.node) => {
                        format!("starts with a log up to index {index} that no member has written")
                    }
                    _ => {
                        self.index = self.index.min(index);
                        return None;
                    }
                };
                return Some(self.broken(at, &found));
            }
            _ => {}
        }
        None
    }

    fn broken(&self, At { node, .. }: At, found: &str) -> Box<Violation> {
        let promise = |at: At| Evidence {
            event: at.event,
            at_ns: at.ns,
            node,
            what: format!("node {node} made its last promise"),
        };
        Violation::new(Property::AcknowledgedDurable, format!("node {node} {found}"))
            .because(self.promised_at.map(promise))
    }
}
