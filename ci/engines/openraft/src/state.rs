//! The log and the state machine in memory, the records that change them, and their reports.
//!
//! Not here: openraft's calls, which make these records (`storage`).

use std::collections::BTreeMap;

use openraft::{EmptyNode, EntryPayload, LeaderId, LogId, StoredMembership, Vote};
use serde::{Deserialize, Serialize};
use squall_sim::protocol::{Answer, Io, Replica, RoleKind};

use crate::{Node, Types, decoded};

pub type Entry = openraft::Entry<Types>;
pub type Meta = openraft::SnapshotMeta<u64, EmptyNode>;

#[derive(Serialize, Deserialize)]
pub enum Record {
    Vote(Vote<u64>),
    Committed(Option<LogId<u64>>),
    Append(Vec<Entry>),
    Truncate(u64),
    Purge(LogId<u64>),
    Snapshot(Meta, Vec<u8>),
    /// Only a state machine that is a `database` writes it.
    Applied(Vec<Entry>),
}

#[derive(Default)]
pub struct State {
    pub vote: Option<Vote<u64>>,
    pub committed: Option<LogId<u64>>,
    pub purged: Option<LogId<u64>>,
    pub log: BTreeMap<u64, Entry>,
    pub snapshot: Option<(Meta, Vec<u8>)>,
    pub applied: Option<LogId<u64>>,
    /// The members at `applied`.
    pub members: StoredMembership<u64, EmptyNode>,
    pub replica: Replica,
}

/// The term that the checks see. In openraft, a term may have a leader for each id, in the order of
/// the ids. So the last digit is the rank of the id.
pub fn term(leader: LeaderId<u64>, io: &Io<'_, Node>) -> u64 {
    leader.term * 10 + io.ids().iter().filter(|id| **id < leader.node_id).count() as u64
}

/// The index and the term that the checks see. They take the entry 0, which names the first
/// members, for the empty log.
pub fn entry(id: Option<LogId<u64>>, io: &Io<'_, Node>) -> (u64, u64) {
    id.map_or((0, 0), |id| (id.index, term(id.leader_id, io)))
}

impl State {
    pub fn take(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Committed(id) => self.committed = id,
            Record::Append(entries) => {
                self.log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)))
            }
            Record::Truncate(first) => _ = self.log.split_off(&first),
            Record::Purge(last) => {
                (self.purged, self.log) = (Some(last), self.log.split_off(&(last.index + 1)))
            }
            // A snapshot of the leader may have overtaken one that was being built.
            Record::Snapshot(meta, _)
                if self
                    .snapshot
                    .as_ref()
                    .is_some_and(|(own, _)| own.last_log_id > meta.last_log_id) => {}
            Record::Snapshot(meta, data) => {
                if meta.last_log_id > self.applied {
                    (self.applied, self.members, self.replica) =
                        (meta.last_log_id, meta.last_membership.clone(), decoded(&data));
                }
                self.snapshot = Some((meta, data));
            }
            Record::Applied(entries) => entries.iter().for_each(|entry| _ = self.apply(entry)),
        }
    }

    pub fn apply(&mut self, entry: &Entry) -> Answer {
        self.applied = Some(entry.log_id);
        match &entry.payload {
            EntryPayload::Normal(request) => return self.replica.apply(request),
            EntryPayload::Membership(members) => {
                self.members = StoredMembership::new(self.applied, members.clone())
            }
            EntryPayload::Blank => {}
        }
        Answer::Done
    }

    pub fn last(&self) -> Option<LogId<u64>> {
        self.log.values().next_back().map(|entry| entry.log_id).or(self.purged)
    }

    /// Reports the role that the vote gives this node, unless it has stepped down.
    pub fn report_role(&self, is_active: bool, io: &mut Io<'_, Node>) {
        let Some(vote) = self.vote else { return };
        let (term, is_own) =
            (term(vote.leader_id, io), is_active && vote.leader_id.node_id == io.me());
        let role = if vote.committed { RoleKind::Leader } else { RoleKind::Candidate };
        io.raft().voted(term, vote.leader_id.node_id);
        io.raft().role(if is_own { role } else { RoleKind::Follower }, term);
    }

    /// Reports the newest members in the log or in the state machine.
    pub fn report_members(&self, io: &mut Io<'_, Node>) {
        let mut unapplied = self.log.range(self.applied.map_or(0, |id| id.index + 1)..).rev();
        let newest =
            unapplied.find_map(|(_, entry)| openraft::entry::RaftPayload::get_membership(entry));
        let members = newest.unwrap_or(self.members.membership());
        let mut sets =
            members.get_joint_config().iter().rev().map(|set| Vec::from_iter(set.iter().copied()));
        if let Some(voters) = sets.next() {
            io.raft().members(
                &voters,
                &sets.next().unwrap_or_default(),
                &Vec::from_iter(members.learner_ids()),
            );
        }
    }

    pub fn report_restored(&self, last: Option<LogId<u64>>, io: &mut Io<'_, Node>) {
        if let (index @ 1.., term) = entry(last, io) {
            io.raft().stored(index, term);
            io.raft().restored(index, term, self.replica.digest());
        }
        self.report_members(io);
    }
}
