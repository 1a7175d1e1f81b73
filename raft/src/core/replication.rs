//! Log replication (paper, §5.3), the leader's side: proposals, and the pipelines to the followers.
//!
//! A leader sends entries before its own disk has written them, and counts itself only afterwards.
//! Not here: the follower's checks ([`super::following`]); the commit rule ([`super::commit`]); the
//! progress of one follower ([`super::progress`]).

use std::iter::once;
use std::mem::take;

use bytes::Bytes;

use super::inflight::{Room, Sent};
use super::progress::Progress;
use super::role::{Follower, Role};
use super::{Core, Effect, Output, Proposal, RequestError};
use crate::entry::{Entries, Entry, Payload, Persist};
use crate::limit::Limit;
use crate::log_view::View;
use crate::message::{Body, Envelope};
use crate::observation::{Observation, Refusal};
use crate::types::{IoId, LocalTime, LogId, LogIndex, NodeId};

/// Consecutive entries for an append.
struct EntryRun {
    /// Index of the first entry. For an empty run, the index that it would have.
    from: LogIndex,
    entries: Entries,
    /// Total length of the payloads.
    bytes: u64,
}

impl EntryRun {
    fn of(from: LogIndex, entries: Entries) -> Self {
        let bytes = entries.iter().map(|entry| entry.payload.len_bytes()).sum();
        Self { from, entries, bytes }
    }
}

impl Core {
    /// Decides on each proposal in turn. Those that are admitted share one write and one append per
    /// follower.
    pub(super) fn on_propose(&mut self, proposals: &mut [Proposal], out: &mut impl Output) {
        let mut admitted = 0;
        for at in 0..proposals.len() {
            if self.decide(&proposals[at], out) {
                if at > admitted {
                    // The proposals in between have their outcome, so their order does not matter.
                    proposals.swap(admitted, at);
                }
                admitted += 1;
            }
        }

        let admitted = &mut proposals[..admitted];
        if admitted.is_empty() {
            return;
        }

        let entries = self.append_as_leader(
            admitted.iter_mut().map(|proposal| Payload::Command(take(&mut proposal.command))),
            out,
        );
        if let [first, .., last] = &*entries {
            out.push(Effect::Observe(Observation::Batched {
                first: first.id.index,
                last: last.id.index,
            }));
        }

        for (proposal, entry) in admitted.iter().zip(entries.iter()) {
            out.push(Effect::Proposed { ticket: proposal.ticket, id: entry.id });
        }
        self.replicate_run(Some(entries), out);
    }

    /// True if a proposal gets a place in the log. Otherwise its outcome has been reported.
    fn decide(&mut self, proposal: &Proposal, out: &mut impl Output) -> bool {
        let Proposal { ticket, ref command, may_forward } = *proposal;
        if may_forward && self.forward(command, out) {
            out.push(Effect::Forwarded { ticket });
            return false;
        }
        let admitted = self.admit(command.len() as u64, out);
        if let Err(why) = admitted {
            if why == RequestError::Busy {
                out.push(Effect::Observe(Observation::Busy));
            }
            out.push(Effect::Refused { ticket, why });
        }
        admitted.is_ok()
    }

    /// Forwards a command to the leader, if this node follows one; false if the command must be
    /// decided here.
    ///
    /// The command is sent once and not repeated. Its client may repeat it, and the session
    /// recognises the duplicate.
    fn forward(&self, command: &Bytes, out: &mut impl Output) -> bool {
        let Role::Follower(Follower { leader: Some(leader), .. }) = &self.role else {
            return false;
        };
        let fits = command.len() as u64 <= self.config.limits.command_bytes_max;

        // A node answers a forwarded command when it applies it. A removed node never does, even if
        // it has missed its removal.
        let forwards = self.config.forward_proposals && fits && !self.is_outside_replication;
        if forwards {
            let body = Body::Forward { command: command.clone() };
            self.send(*leader, 0, 0, body, IoId::NOTHING, out);
        }
        forwards
    }

    /// Handles a command that a follower forwarded. If it is not admitted, it is dropped without an
    /// answer, because a duplicate may already be in the log.
    pub(super) fn on_forward(&mut self, command: Bytes, out: &mut impl Output) {
        match self.admit(command.len() as u64, out) {
            Ok(()) => {
                let entries = self.append_as_leader(once(Payload::Command(command)), out);
                self.replicate_run(Some(entries), out);
            }
            // Never forwarded again: two nodes that take each other for the leader would send it
            // back and forth.
            Err(RequestError::NotLeader { .. }) => refuse(Refusal::NotLeader, out),
            Err(RequestError::Busy) => out.push(Effect::Observe(Observation::Busy)),
            Err(_) => refuse(Refusal::Malformed, out),
        }
    }

    /// Checks the limits before a command gets a place in the log.
    fn admit(&mut self, bytes: u64, out: &mut impl Output) -> Result<(), RequestError> {
        let hint = self.leader();
        let limits = self.config.limits;
        let holds_back = self.holds_commands_back();
        let Role::Leader(leader) = &mut self.role else {
            return Err(RequestError::NotLeader { leader: hint });
        };
        if bytes > limits.command_bytes_max {
            self.note_bound(Limit::CommandBytes, out);
            return Err(RequestError::TooLarge);
        }
        if holds_back {
            return Err(RequestError::Busy);
        }

        let uncommitted_bytes = leader.uncommitted_bytes.saturating_add(bytes);
        let is_full =
            uncommitted_bytes.saturating_add(self.unapplied_bytes) > limits.uncommitted_bytes_max;
        if is_full || !self.io.admit(bytes, limits.uncommitted_bytes_max) {
            self.note_bound(Limit::UncommittedBytes, out);
            return Err(RequestError::Busy);
        }

        leader.uncommitted_bytes = uncommitted_bytes;
        self.bound.release(Limit::CommandBytes);
        self.bound.release(Limit::UncommittedBytes);
        Ok(())
    }

    /// Appends payloads as one run of entries. The log, the disk and all followers share this
    /// single allocation.
    pub(super) fn append_as_leader(
        &mut self,
        payloads: impl ExactSizeIterator<Item = Payload>,
        out: &mut impl Output,
    ) -> Entries {
        let (term, first) = (self.hard.term, self.log.last().index.next());
        let id = |at: usize| LogId { term, index: LogIndex(first.0 + at as u64) };
        let mut entries = payloads.enumerate().map(|(at, payload)| Entry { id: id(at), payload });
        let entries = match entries.len() {
            // The common case. Moving an array is cheaper than a loop that must handle any number
            // of entries.
            1 => entries.next().map_or_else(Entries::default, |entry| Entries::from([entry])),
            _ => entries.collect(),
        };
        self.append_entries(entries.clone(), out);
        entries
    }

    pub(super) fn append_entries(&mut self, entries: Entries, out: &mut impl Output) {
        let batch = &entries;
        mutant!(self.config, StalePayloads, batch = &self.as_remembered(batch));
        self.log.append_batch(batch, |entry, hash| {
            out.push(Effect::Observe(Observation::Appended { id: entry.id, hash }));
            if let Payload::Configuration(next) = &entry.payload {
                self.members.note(entry.id.index, next, out);
            }
        });
        self.persist(Persist::Append(entries), out);
    }

    /// Sends every follower the entries that it may be sent.
    pub(super) fn replicate(&mut self, out: &mut impl Output) {
        self.replicate_run(None, out);
    }

    /// Like [`Self::replicate`], but starts with a run of entries that is already in memory.
    /// Followers at the same index share one run.
    fn replicate_run(&mut self, appended: Option<Entries>, out: &mut impl Output) {
        let mut run = appended
            .and_then(|entries| Some(EntryRun::of(entries.first()?.id.index, entries)))
            .filter(|run| self.fits(run));
        self.with_followers(|core, round, followers| {
            for (node, progress) in followers {
                core.send_entries(*node, progress, round, &mut run, out);
            }
        });
    }

    /// Sends one follower the entries that it may be sent. Its acknowledgement makes room for no
    /// other follower.
    fn replicate_to(&mut self, node: NodeId, out: &mut impl Output) {
        self.with_followers(|core, round, followers| {
            if let Some((_, progress)) = followers.iter_mut().find(|(id, _)| *id == node) {
                core.send_entries(node, progress, round, &mut None, out);
            }
        });
    }

    /// Lends out the progress of all followers, so that `work` can change it and use the rest of
    /// the core.
    fn with_followers(&mut self, work: impl FnOnce(&mut Self, u64, &mut [(NodeId, Progress)])) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let (round, mut followers) = (leader.round, take(&mut leader.followers));
        work(self, round, &mut followers);
        if let Role::Leader(leader) = &mut self.role {
            leader.followers = followers;
        }
    }

    /// Sends a follower the entries that it may be sent. `run` is the run that was sent last, to be
    /// shared if it fits.
    fn send_entries(
        &mut self,
        to: NodeId,
        progress: &mut Progress,
        round: u64,
        run: &mut Option<EntryRun>,
        out: &mut impl Output,
    ) {
        // The next entry is purged. A probe at the head shows whether the follower really needs a
        // snapshot.
        let head = self.log.head().index;
        if progress.next <= head {
            match progress.snapshot() {
                Some(_) => progress.feed_snapshot(self.snapshot_for(to)),
                None => progress.probe_behind(head),
            }
        }

        if progress.snapshot().is_some()
            && self.has_snapshot_for(to)
            && let Some((last, offset)) = progress.take_wanted_part()
        {
            out.push(Effect::ReadPart { to, last, offset });
        }

        // Appends are pipelined: the leader fills the follower's window without waiting for
        // answers.
        let (last, room) = (self.log.last().index, self.room());
        let mut cut_by = progress.bound[1];
        while progress.may_send(last, room) {
            let run = match &mut *run {
                Some(run) if run.from == progress.next => run,
                run => {
                    match self.batch_from(progress.next) {
                        View::Ready(entries) => run.insert(EntryRun::of(progress.next, entries)),
                        View::Pending => {
                            // This follower waits for the payload.
                            self.fetch(progress.next, out);
                            break;
                        }
                        View::Damaged(_) => break,
                    }
                }
            };
            cut_by = self.cut_by(&run.entries);
            self.send_append(to, progress, round, run, out);
        }
        self.note_pipeline(progress, [progress.held_back_by(last, room), cut_by], out);
    }

    /// True if one append may carry the run: it is within the limits, or it has a single entry.
    fn fits(&self, run: &EntryRun) -> bool {
        let limits = &self.config.limits;
        let is_within_limits = run.entries.len() <= limits.append_entries_max as usize
            && run.bytes <= limits.append_bytes_max;
        run.entries.len() == 1 || is_within_limits
    }

    pub(super) const fn room(&self) -> Room {
        let limits = &self.config.limits;
        Room { appends_max: limits.inflight_appends_max, bytes_max: limits.inflight_bytes_max }
    }

    /// The limit that ended a batch before the end of the log, if any.
    fn cut_by(&self, entries: &Entries) -> Option<Limit> {
        let end = entries.last()?.id.index;
        if end == self.log.last().index {
            None
        } else if entries.len() >= self.config.limits.append_entries_max as usize {
            Some(Limit::AppendEntries)
        } else {
            // If the next payload is not in memory, the batch ended because of that, and not by a
            // limit.
            matches!(self.log.payload(end.next()), View::Ready(_)).then_some(Limit::AppendBytes)
        }
    }

    /// Counts the limits that begin to delay a follower.
    fn note_pipeline(
        &mut self,
        progress: &mut Progress,
        bound: [Option<Limit>; 2],
        out: &mut impl Output,
    ) {
        if bound == progress.bound {
            return; // The common case, mostly without any limit.
        }
        for (limit, before) in bound.into_iter().zip(progress.bound) {
            if let Some(limit) = limit.filter(|limit| Some(*limit) != before) {
                // The limit may already delay another follower, and counts again for this one.
                self.bound.release(limit);
                self.note_bound(limit, out);
            }
        }
        progress.bound = bound;
    }

    pub(super) fn batch_from(&self, next: LogIndex) -> View<Entries> {
        let limits = self.config.limits;
        let run = self.log.entries(next, limits.append_bytes_max, limits.append_entries_max);
        mutant!(self.config, AppendSkipsEntry, run = self.with_smaller(run));
        run
    }

    fn send_append(
        &self,
        to: NodeId,
        progress: &mut Progress,
        round: u64,
        run: &EntryRun,
        out: &mut impl Output,
    ) {
        let prev = run.from.prev();
        let prev = LogId { term: self.log.term_at(prev).unwrap_or_default(), index: prev };
        progress.sent(Sent {
            end: run.entries.last().map_or(prev.index, |entry| entry.id.index),
            bytes: run.bytes,
        });
        let body = Body::Append { prev, entries: run.entries.clone(), commit: self.commit };
        self.send(to, progress.session, round, body, IoId::NOTHING, out);
    }

    pub(super) fn on_appended(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        matched: LogIndex,
        out: &mut impl Output,
    ) {
        self.note_matched(answer, matched, out);
        self.acknowledge_round(now, answer.from.node, answer.round, out);
        self.replicate_to(answer.from.node, out);
        self.continue_transfer(now, out);
    }

    /// Notes an acknowledgement, which is true in every session of its term, unless the follower
    /// has lost entries since. Impossible ones are refused earlier ([`super::validation`]).
    fn note_matched(&mut self, answer: Envelope, matched: LogIndex, out: &mut impl Output) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress_mut(answer.from.node) else { return };
        if progress.precedes_loss(answer.session) {
            return;
        }

        // An acknowledgement that matches nothing new can still be the answer to a probe or a
        // snapshot, but only within the same session.
        let is_awaited = matched == progress.next.prev()
            || progress.snapshot().is_some_and(|last| last.index == matched);
        let answers_probe = answer.session == progress.session && is_awaited;
        if matched > progress.matched || answers_probe {
            progress.appended(matched);
            if matched > self.commit {
                self.advance_commit(out);
            }
        }
    }

    #[cold]
    pub(super) fn on_rejected(
        &mut self,
        answer: Envelope,
        prev: LogIndex,
        hint: LogId,
        out: &mut impl Output,
    ) {
        let snapshot = self.snapshot_for(answer.from.node);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress_mut(answer.from.node) else { return };

        // Each purge restarts a probe at the head, in a new session. If purges come faster than a
        // round trip, every rejection is of an older session, and no snapshot would ever be sent.
        let head = self.log.head().index;
        let lacks_head = progress.is_probing_at(head) && progress.matched < prev && prev < head;
        let is_news = progress.session == answer.session && progress.rejection_is_news(prev);
        if !is_news && !lacks_head {
            refuse(Refusal::StaleSession, out);
            return;
        }
        if prev == LogIndex(0) {
            refuse(Refusal::Malformed, out); // Each log begins there.
            return;
        }

        // The follower rejects an entry that it has acknowledged. Its disk has lost the entry, or
        // the acknowledgement came from the earlier process of a renewed member. If `matched`
        // stayed, the leader would never send the entry again.
        let has_lost = prev <= progress.matched;
        mutant!(
            self.config,
            MatchNeverLowered,
            has_lost = has_lost && !self.members.current.is_voter(answer.from.node)
        );

        if has_lost {
            let acknowledged = progress.forget_matched();
            out.push(Effect::Observe(Observation::FollowerLostEntries {
                follower: answer.from.node,
                acknowledged,
            }));
        }

        let is_purged = prev <= head;
        mutant!(self.config, SnapshotNeverSent, is_purged = false);
        if is_purged {
            // The follower lacks entries that are purged here.
            progress.feed_snapshot(snapshot);
            self.replicate(out);
            return;
        }

        // Up to its hint, the follower has no entry of a later term than the hint's. So the next
        // probe skips all such entries of this log.
        let bound =
            LogId { term: hint.term, index: hint.index.min(prev.prev()).min(progress.next.prev()) };
        let agreed_at_most = self.log.last_not_above(bound).index;
        mutant!(
            self.config,
            BoundedBacktracking,
            agreed_at_most =
                if prev.0 - agreed_at_most.0 > 50 { self.log.last().index } else { agreed_at_most }
        );
        progress.probe_behind(agreed_at_most);
        mutant!(self.config, RejectionAcknowledges, progress.matched = progress.next.prev());
        self.replicate(out);
    }

    /// Returns whether an answer to a heartbeat matches nothing new, and comes from a follower that
    /// a snapshot must still repair.
    fn repairs(&mut self, follower: NodeId, matched: LogIndex) -> bool {
        let Role::Leader(leader) = &mut self.role else { return false };
        leader
            .progress_mut(follower)
            .is_some_and(|progress| progress.continues_repair() && matched <= progress.matched)
            && self.has_snapshot_for(follower)
    }

    pub(super) fn on_heartbeat_ack(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        tail: LogIndex,
        matched: LogIndex,
        out: &mut impl Output,
    ) {
        if tail > self.log.last().index {
            refuse(Refusal::Malformed, out);
            return;
        }

        let repairs = self.repairs(answer.from.node, matched);
        if matched.0 > 0 && !repairs {
            self.note_matched(answer, matched, out);
        }
        let Role::Leader(leader) = &mut self.role else {
            return;
        };

        if !repairs && let Some(progress) = leader.progress_mut(answer.from.node) {
            progress.end_repair_if_over();
        }

        self.check_for_lost_appends(now, answer, tail, out);
        self.acknowledge_round(now, answer.from.node, answer.round, out);
        // This sends something if a probe is due, if the answer made room in a pipeline, or if a
        // missing payload has been read back.
        self.replicate(out);
    }

    /// Sends an empty append if a follower's log ends before entries that were sent to it.
    ///
    /// Those entries may be lost, or the heartbeat may have overtaken them. The empty append
    /// travels after them, so only a real loss makes the follower reject it.
    fn check_for_lost_appends(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        tail: LogIndex,
        out: &mut impl Output,
    ) {
        let Role::Leader(leader) = &mut self.role else { return };
        let round = leader.round;
        let Some(progress) = leader.progress_mut(answer.from.node) else { return };
        if progress.session != answer.session {
            return;
        }
        mutant!(self.config, OvertakenAppendsResent, {
            progress.heartbeat_answered(answer.round, tail);
            if progress.session != answer.session {
                return;
            }
        });

        // Half an interval, because two answers may arrive closer together than their heartbeats
        // left.
        let interval_ns = self.config.timing.heartbeat_interval_ns / 2;
        if let Some(missing) = progress.compare_tail(answer.round, tail, now, interval_ns)
            && progress.next > self.log.head().index
        {
            // The term of a purged entry is unknown. A follower that lacks it also lacks the head.
            let index = missing.max(self.log.head().index);
            let prev = LogId { term: self.log.term_at(index).unwrap_or_default(), index };
            let check = Body::Append { prev, entries: Entries::default(), commit: self.commit };
            self.send(answer.from.node, answer.session, round, check, IoId::NOTHING, out);
        }
    }
}

#[cold]
pub(super) fn refuse(reason: Refusal, out: &mut impl Output) {
    out.push(Effect::Observe(Observation::Refused { reason }));
}
