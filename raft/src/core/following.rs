//! Log replication (paper, §5.3), the follower's side: accepting a leader and its appends.
//!
//! Entries that are already in the log stay, and conflicting ones are replaced. Only entries that
//! were compared with the leader's log are acknowledged.
//! Not here: the leader's side ([`super::replication`]).

use super::replication::refuse;
use super::role::{Gap, Role};
use super::{Core, Effect, Output};
use crate::entry::{Entries, Persist};
use crate::message::{Body, Envelope};
use crate::observation::{Observation, Refusal};
use crate::types::{IoId, LocalTime, LogId, LogIndex, NodeId};

impl Core {
    /// Accepts the sender as the leader of the present term; false if the term has another leader.
    pub(super) fn follow(&mut self, now: LocalTime, leader: NodeId, out: &mut impl Output) -> bool {
        match &mut self.role {
            Role::Follower(follower) if follower.leader.is_none_or(|known| known == leader) => {
                (follower.leader, follower.heard_at) = (Some(leader), now);
                self.is_outside_replication = false;
                let election_at = self.draw_election_deadline(now);
                self.postpone_election(election_at);
                true
            }
            Role::PreCandidate(_) | Role::Candidate(_) => {
                self.become_follower(now, Some(leader), out);
                self.is_outside_replication = false;
                true
            }
            // Two leaders in one term: the sender breaks the protocol.
            Role::Follower(_) | Role::Leader(_) => {
                refuse(Refusal::Malformed, out);
                false
            }
        }
    }

    pub(super) fn on_append(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        prev: LogId,
        entries: Entries,
        commit: LogIndex,
        out: &mut impl Output,
    ) {
        if !self.follow(now, asked.from.node, out) {
            return;
        }
        self.is_outside_replication = asked.session == 0;

        let (prev, entries) = self.without_purged(prev, entries);
        if !self.log.holds(prev) {
            // The hint lets the leader skip all entries of a conflicting term in one round trip.
            if self.is_reported(asked.session, prev.index) {
                return;
            }
            let hint = self.log.last_not_above(LogId {
                term: prev.term,
                index: prev.index.min(self.log.last().index),
            });
            self.answer(asked, Body::Rejected { prev: prev.index, hint }, IoId::NOTHING, out);
            return;
        }

        // A new term is written before its entries, and the answer waits for both. A node that kept
        // the entries but forgot the term would follow an older leader. That leader could replace
        // entries that this acknowledgement helped to commit.
        self.persist_hard_state_if_changed(out);
        #[cfg(feature = "mutants")]
        let before = self.everything_so_far();

        let end = entries.last().map_or(prev.index, |entry| entry.id.index);
        self.take_entries(entries, out);
        if let Role::Follower(follower) = &mut self.role {
            follower.tail = follower.tail.max(end);
            follower.gap = None;
        }
        self.follow_commit(commit, end, out);

        // An append without new entries waits too, because it may repeat one whose fsync is in
        // flight.
        let after = self.everything_so_far();
        mutant!(
            self.config,
            DuplicateAckBeforeFsync,
            after = if after == before { IoId::NOTHING } else { after }
        );
        self.answer(asked, Body::Appended { matched: self.vouched(end) }, after, out);
    }

    /// Leaves out entries that this node has purged. They are committed, so the leader has the same
    /// ones.
    fn without_purged(&self, prev: LogId, entries: Entries) -> (LogId, Entries) {
        let head = self.log.head();
        if prev.index >= head.index {
            return (prev, entries); // The common case.
        }
        let purged = entries.iter().take_while(|entry| entry.id.index <= head.index).count();
        (head, entries[purged..].into())
    }

    /// True if the leader was already told that entries before this index are missing.
    fn is_reported(&mut self, session: u32, prev: LogIndex) -> bool {
        let is_missing = prev > self.log.last().index;
        match &mut self.role {
            Role::Follower(follower) if is_missing => {
                !Gap::must_be_told(&mut follower.gap, session, prev)
            }
            _ => false,
        }
    }

    /// Adds new entries and replaces conflicting ones. Entries that are already there stay, because
    /// a late and shorter append must not erase the entries after it.
    fn take_entries(&mut self, entries: Entries, out: &mut impl Output) {
        mutant!(self.config, TruncateWithoutConflict, {
            if let Some(first) = entries.first() {
                if first.id.index <= self.log.last().index {
                    self.truncate(first.id.index.prev(), out);
                }
                self.append_entries(entries, out);
                return;
            }
        });

        let known = entries.iter().take_while(|entry| self.log.holds(entry.id)).count();
        let Some(first) = entries.get(known) else {
            return;
        };

        let last = self.log.last().index;
        if first.id.index <= last {
            assert!(
                first.id.index > self.commit,
                "what contradicts the committed has been refused"
            );
            self.note_conflict(first.id.index, out);
            self.truncate(first.id.index.prev(), out);
        }
        let new = if known == 0 { entries } else { entries[known..].into() };
        self.append_entries(new, out);
    }

    #[cold]
    pub(super) fn truncate(&mut self, last: LogIndex, out: &mut impl Output) {
        let (from, was_damaged) = (self.log.last().index, self.log.is_damaged());
        self.members.truncate(last);
        mutant!(self.config, StalePayloads, self.remember_after(last));
        self.log.truncate(last);

        // Pending writes may have covered entries that are now removed. They prove only that the
        // rest of the log is durable.
        let end = self.log.last();
        for (_, mark) in &mut self.io.marks {
            *mark = if mark.index > last { end } else { *mark };
        }

        if self.io.log.index > last {
            self.io.log = end;
        }

        // Only a faulty leader replaces entries that it has sent itself. Its next heartbeat must
        // not commit the removed ones.
        if let Role::Follower(follower) = &mut self.role {
            follower.tail = follower.tail.min(last);
        }
        out.push(Effect::Observe(Observation::Truncated { last, from }));
        if was_damaged && !self.log.is_damaged() && end.index > LogIndex(0) {
            self.report_repair(end, out);
        }
        self.persist(Persist::Truncate { last }, out);
    }

    /// Commits the entries that the leader has committed, up to the end of this append. Later
    /// entries may be a deposed leader's: if this log has a stale entry 5, an append of entry 4
    /// with the commit index 5 must not commit it.
    fn follow_commit(&mut self, commit: LogIndex, covered: LogIndex, out: &mut impl Output) {
        mutant!(self.config, CommitUnmatchedTail, covered = self.log.last().index);
        self.commit_to(commit.min(covered), out);
    }

    /// Handles a heartbeat without answering it. Returns the last entry that is known to be equal
    /// to the leader's, or `None` if the sender is refused.
    pub(super) fn take_heartbeat(
        &mut self,
        now: LocalTime,
        asked: &Envelope,
        commit: LogIndex,
        out: &mut impl Output,
    ) -> Option<LogIndex> {
        if !self.follow(now, asked.from.node, out) {
            return None;
        }
        let (last, term) = (self.log.last(), self.hard.term);
        let Role::Follower(follower) = &mut self.role else { return None };

        // The leader's `matched` is not enough, because this disk may have lost entries that it had
        // acknowledged. Only the leader makes entries of its term, so a log that ends in one
        // matches the leader's. Any other log matches only as far as appends have shown since this
        // node started.
        let equal = if last.term == term { last.index } else { LogIndex(0) };
        (follower.tail, follower.round) =
            (follower.tail.max(equal), asked.round.max(follower.round));

        let tail = follower.tail;
        self.follow_commit(commit, tail, out);
        self.losses.acknowledged = self.losses.acknowledged.max(LogId { term, index: commit });
        if commit > last.index {
            self.know_own_past(LogId { term, index: commit }, out);
        }
        Some(tail)
    }

    pub(super) fn on_heartbeat(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        commit: LogIndex,
        out: &mut impl Output,
    ) {
        let Some(tail) = self.take_heartbeat(now, &asked, commit, out) else { return };
        // A node that forgot this term would follow an older leader, which could replace entries
        // that are durable now.
        let term_is_durable = self.term_is_durable();
        mutant!(self.config, AckBeforeTermFsync, term_is_durable = true);
        let matched =
            if term_is_durable { self.vouched(tail.min(self.io.log.index)) } else { LogIndex(0) };
        self.answer(asked, Body::HeartbeatAck { tail, matched }, IoId::NOTHING, out);
        self.repeat_question(now, asked.from.node, out);
        if self.log.is_damaged() {
            self.request_repair(now, Some(asked), out);
        }
        if self.lacks.is_some() || self.log.is_damaged() {
            self.ask_for_snapshot(asked, out);
        }
    }
}
