//! The core's invariants between two inputs, for simulators and tests.
//!
//! Most of them say that no work is left undone. The next heartbeat would do it, so clients would
//! only see a slower cluster.
//! Not here: the rest of a node ([`crate::node`]).

use super::progress::Progress;
use super::role::{Leader, Role};
use super::{Core, quorum};
use crate::entry::Payload;
use crate::log_view::View;
use crate::types::{LogId, LogIndex, NodeId};

/// Ends an audit with a message, unless a condition holds.
macro_rules! ensure {
    ($holds:expr, $($found:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err(format!($($found)+));
        }
    };
}
pub(crate) use ensure;

impl Core {
    /// Returns the first broken invariant in words. Its cost grows with each entry.
    pub(crate) fn audit(&self) -> Result<(), String> {
        self.log.audit()?;
        ensure!(
            self.log.last().term <= self.hard.term,
            "found entry {} at a node of term {}",
            self.log.last(),
            self.hard.term
        );
        self.audit_writes()?;
        self.audit_members()?;

        match &self.role {
            Role::Leader(leader) => self.audit_leader(leader),
            Role::PreCandidate(_) | Role::Candidate(_) => {
                ensure!(
                    self.members.may_need(self.config.me.node, self.commit),
                    "found a candidate without a vote"
                );
                ensure!(
                    !self.log.has_lost_members(),
                    "found a candidate that may not know its members"
                );
                ensure!(!self.lacks_state(), "found a candidate that has lost its state");
                Ok(())
            }
            Role::Follower(follower) => {
                let (tail, last) = (follower.tail, self.log.last());
                ensure!(
                    tail <= last.index,
                    "found a log that ends at {last}, and counts as the leader's up to index {tail}"
                );
                Ok(())
            }
        }
    }

    /// The last value of [`Self::note_unapplied`].
    pub(crate) const fn unapplied_bytes(&self) -> u64 {
        self.unapplied_bytes
    }

    /// The entry for which the state machine waits, if the disk has lost it.
    pub(crate) const fn lacks(&self) -> Option<LogId> {
        self.lacks
    }

    fn audit_writes(&self) -> Result<(), String> {
        let head = self.log.head().index;
        for end in self.io.marks.iter().map(|(_, end)| *end).chain([self.io.log]) {
            ensure!(
                end.index < head || self.log.holds(end),
                "found a write that vouches for {end}, which is not in the log"
            );
        }

        let unsynced = self.io.log.index.max(head).0 + 1..=self.log.last().index.0;
        let unsynced: u64 = unsynced.map(|index| self.log.payload_bytes(LogIndex(index))).sum();
        let (found, most) = (
            self.log.cached_bytes(),
            self.config.limits.log_cache_bytes_max.saturating_add(unsynced),
        );

        // A starting node evicts at its first input.
        ensure!(
            found <= most || self.io.last.seq == 0,
            "found {found} payload bytes in memory, expected at most {most}"
        );
        Ok(())
    }

    fn audit_members(&self) -> Result<(), String> {
        let (since, last) = (self.members.since, self.log.last());
        ensure!(
            since <= last.index,
            "found the members of index {since} in force, and the log ends at {last}"
        );
        ensure!(
            !self.members.keeps_purged(self.log.head().index),
            "found members in memory that only purged entries name"
        );

        // The members before a snapshot are forgotten.
        let from = self.members.before.first().map_or(since, |(since, _)| *since);
        for index in (from.max(self.log.head().index.next()).0..=last.index.0).map(LogIndex) {
            if let View::Ready(Payload::Configuration(named)) = self.log.payload(index) {
                ensure!(
                    **named == *self.members_at(index),
                    "found other members in force than index {index} names"
                );
            }
        }
        Ok(())
    }

    fn audit_leader(&self, leader: &Leader) -> Result<(), String> {
        let (me, members) = (self.config.me.node, self.membership());
        ensure!(!self.log.is_damaged(), "found a leader with a damaged log");
        for node in members.members() {
            ensure!(
                node == me || leader.progress(node).is_some(),
                "found a leader that does not feed member {node}"
            );
        }

        leader
            .followers
            .iter()
            .try_for_each(|(node, progress)| self.audit_progress(*node, progress))?;
        if let Some(to) = leader.handover.map(|handover| handover.to) {
            let can_lead = to != me && members.is_voter(to) && !members.is_witness(to);
            ensure!(
                can_lead || !members.is_voter(me),
                "found a leadership transfer to node {to}, which cannot take over"
            );
        }

        let may_continue =
            self.commit == self.log.last().index && leader.handover.is_none() && !self.is_witness();
        ensure!(
            !(may_continue && members.is_joint()),
            "found a leader that does not finish a membership change"
        );

        let rounds = [
            leader.reads.front().map(|read| read.round),
            self.asked.questions.front().map(|question| question.round),
        ];
        if let Some(round) = rounds.into_iter().flatten().min() {
            ensure!(
                round <= leader.round,
                "found reads that wait for round {round}, and no round for them under way"
            );
            ensure!(
                round > leader.round_confirmed,
                "found reads that wait for round {round}, which is confirmed"
            );
        }

        let (found, most) = (
            leader.reads.len().max(self.asked.questions.len()),
            self.config.limits.pending_reads_max,
        );
        ensure!(found <= most as usize, "found {found} reads that wait, expected at most {most}");
        self.audit_commit(leader)
    }

    fn audit_commit(&self, leader: &Leader) -> Result<(), String> {
        let (found, expected) = (leader.uncommitted_bytes, self.uncommitted_bytes());
        ensure!(
            found == expected,
            "found a count of {found} uncommitted bytes at a leader, expected {expected}"
        );

        // A new leader may inherit more.
        let most = self.config.limits.uncommitted_bytes_max;
        ensure!(
            found <= most || self.commit < leader.term_start,
            "found {found} uncommitted bytes, expected at most {most}"
        );

        // New members count from the next acknowledgement on.
        if self.members.since <= self.commit {
            let next = self.commit.next().max(leader.term_start);
            let others = leader.followers.iter().map(|(node, progress)| (*node, progress.matched));
            let all = others.chain([(self.config.me.node, self.io.log.index)]);
            let holders: Vec<NodeId> =
                all.filter(|(_, matched)| *matched >= next).map(|(node, _)| node).collect();
            ensure!(
                !quorum::elects(self.membership(), &holders),
                "found index {next} durable on a quorum, and not committed"
            );
        }
        Ok(())
    }

    fn audit_progress(&self, node: NodeId, progress: &Progress) -> Result<(), String> {
        let (matched, next, last) = (progress.matched, progress.next, self.log.last().index);
        ensure!(
            matched < next && next <= last.next(),
            "found node {node} matched at {matched} with next index {next} of {last}"
        );
        if let Some(inflight) = progress.inflight() {
            let (found, expected) = inflight.bytes_counted_and_summed();
            ensure!(
                found == expected,
                "found a count of {found} bytes in flight to node {node}, expected {expected}"
            );
            ensure!(
                inflight.ends().all(|end| end > matched),
                "found acknowledged appends in flight to node {node}"
            );
        }

        let is_at_hand = next > self.log.head().index
            && next <= last
            && matches!(self.log.payload(next), View::Ready(_));
        ensure!(
            !(is_at_hand && progress.may_send(last, self.room())),
            "found index {next} unsent, and node {node} has room for it"
        );
        Ok(())
    }
}
