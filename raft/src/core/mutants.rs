//! The behaviour of mutants that does not fit into one line; compiled only with the feature
//! `mutants`.
//!
//! Mutants of one line stand in the code that they change.
//! Not here: their catalogue (`sim/docs/mutants.md`).

use super::membership::Members;
use super::role::Leader;
use super::{Core, Output, quorum};
use crate::entry::{Entries, Entry};
use crate::log_view::View;
use crate::membership::Configuration;
use crate::message::{Body, Envelope};
use crate::mutants::Mutant;
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

impl Members {
    /// `StartWithOldestMembers`: the first members that the log names.
    pub(super) fn oldest(mut self) -> Self {
        if let Some((first, _)) = self.before.get(1) {
            self.truncate(*first);
        }
        self
    }
}

impl Core {
    pub(crate) const fn config(&self) -> &crate::Config {
        &self.config
    }

    /// Returns whether this mutant is active.
    pub fn has_bug(&self, bug: Mutant) -> bool {
        self.config.bug == Some(bug)
    }

    /// `OnlyKnownVotersVote`: votes only as a voter, and for voters, by its own log.
    pub(super) fn knows_voters(&self, candidate: NodeId) -> bool {
        let votes = |node| self.membership().is_voter(node);
        votes(self.config.me.node) && votes(candidate)
    }

    /// Lets the active mutant handle a message. True if it did, and the regular code must not.
    pub(super) fn mishandles(
        &mut self,
        now: LocalTime,
        envelope: &Envelope,
        body: &Body,
        out: &mut impl Output,
    ) -> bool {
        match (self.config.bug, body) {
            (Some(Mutant::OldVotesCount), Body::Vote { granted })
                if envelope.term < self.hard.term =>
            {
                self.on_vote(now, envelope.from.node, *granted, out);
                true
            }
            (Some(Mutant::HeartbeatAckTermIgnored), Body::HeartbeatAck { .. }) => {
                envelope.term > self.hard.term
            }
            (Some(Mutant::PurgedAppendTruncates), Body::Append { prev, .. })
                if prev.index < self.log.head().index =>
            {
                self.truncate(self.log.head().index, out);
                false
            }
            (
                Some(Mutant::PreVoteIgnoresTerms),
                Body::RequestPreVote { .. } | Body::PreVote { .. },
            ) => envelope.term != self.hard.term,
            _ => false,
        }
    }

    /// `AppendSkipsEntry`: fills a batch that was cut short with later entries that still fit.
    pub(super) fn with_smaller(&self, batch: View<Entries>) -> View<Entries> {
        let View::Ready(entries) = batch else { return batch };
        let limits = self.config.limits;
        let mut bytes: u64 = entries.iter().map(|entry| entry.payload.len_bytes()).sum();
        let mut run = entries.to_vec();
        let following =
            entries.last().map_or(u64::MAX, |entry| entry.id.index.0 + 2)..=self.log.last().index.0;
        for index in following.map(LogIndex) {
            let View::Ready(payload) = self.log.payload(index) else { break };
            if bytes + payload.len_bytes() <= limits.append_bytes_max
                && run.len() < limits.append_entries_max as usize
            {
                bytes += payload.len_bytes();
                let term = self.log.term_at(index).unwrap_or_default();
                run.push(Entry { id: LogId { term, index }, payload: payload.clone() });
            }
        }
        View::Ready(run.into())
    }

    /// `StalePayloads`: remembers the payloads that are about to be truncated.
    pub(super) fn remember_after(&mut self, last: LogIndex) {
        let removed = (last.0 + 1..=self.log.last().index.0).map(LogIndex);
        let payloads = removed.filter_map(|index| match self.log.payload(index) {
            View::Ready(payload) => Some((index, payload.clone())),
            _ => None,
        });
        self.remembered.extend(payloads);
    }

    /// `StalePayloads`: entries with the payloads that stood in their places before.
    pub(super) fn as_remembered(&mut self, entries: &Entries) -> Entries {
        if self.remembered.is_empty() {
            return Entries::clone(entries);
        }
        let mut payload = |entry: &Entry| {
            self.remembered.remove(&entry.id.index).unwrap_or_else(|| entry.payload.clone())
        };
        entries.iter().map(|entry| Entry { id: entry.id, payload: payload(entry) }).collect()
    }

    /// `HalfCommits` and `LeaderCountsUnsynced`: the index that the mutant takes for replicated.
    pub(super) fn median(&self, leader: &Leader) -> LogIndex {
        let me = self.config.me.node;
        let own = if self.config.bug == Some(Mutant::LeaderCountsUnsynced) {
            self.log.last().index
        } else {
            self.io.log.index
        };
        let reached = |node: &_| {
            if *node == me {
                own
            } else {
                leader.progress(*node).map_or(LogIndex(0), |progress| progress.matched)
            }
        };

        let mut sorted: Vec<LogIndex> = self.membership().voters().iter().map(reached).collect();
        sorted.sort_unstable();
        let skipped = usize::from(!mutant!(self.config, HalfCommits));
        sorted.get((sorted.len() - skipped) / 2).copied().unwrap_or(self.commit)
    }

    /// `LearnersCommit` and `RemovedLeaderCounts`: the index that is replicated if members without
    /// a vote count as well.
    pub(super) fn replicated_with_strangers(&self, leader: &Leader) -> Option<LogIndex> {
        let (me, members) = (self.config.me.node, self.membership());
        let strangers = match self.config.bug {
            Some(Mutant::LearnersCommit) => members.learners(),
            Some(Mutant::RemovedLeaderCounts) if !members.is_voter(me) => &[me],
            _ => return None,
        };

        let reached = |node: &_| {
            if *node == me {
                self.io.log.index
            } else {
                leader.progress(*node).map_or(LogIndex(0), |progress| progress.matched)
            }
        };

        let sets =
            [members.voters(), members.outgoing()].into_iter().filter(|voters| !voters.is_empty());
        let replicated = sets.map(|voters| {
            let mut sorted: Vec<LogIndex> = voters.iter().chain(strangers).map(reached).collect();
            sorted.sort_unstable();
            sorted.get(sorted.len() - quorum::majority(voters.len())).copied().unwrap_or_default()
        });
        replicated.min()
    }

    /// `SnapshotHasOldMembers`: the members at an index, if the last change of them is as good as
    /// none.
    pub(crate) fn members_before_last_change(&self, index: LogIndex) -> &Configuration {
        let since = self.members.since;
        self.members_at(if since <= index { LogIndex(since.0.saturating_sub(1)) } else { index })
    }

    /// `RequestsDelayElection`: a client's request postpones the next election.
    pub(super) fn starve(&mut self, now: LocalTime) {
        let election_at = self.draw_election_deadline(now);
        self.postpone_election(election_at);
    }
}
