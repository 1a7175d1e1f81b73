//! Linearizable reads without a log entry (thesis, §6.4). A heartbeat round that began after the
//! read had arrived proves that no other node led at that moment.
//!
//! Rounds are numbered by the leader and echoed in every answer, appends included, so an answer can
//! only confirm what was asked before it. Reads that arrive while a round is in flight share the
//! next one.
//!
//! Not here: waiting until the index is applied ([`crate::node`]).

use super::role::{PendingRead, Role};
use super::{Core, Effect, Output, RequestError, quorum};
use crate::limit::Limit;
use crate::message::Body;
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::{IoId, LocalTime, NodeId};

impl Core {
    pub(super) fn on_read(&mut self, now: LocalTime, ticket: RequestId, out: &mut impl Output) {
        let (hint, is_witness) = (self.leader(), self.is_witness());
        mutant!(self.config, RequestsDelayElection, self.starve(now));
        let Role::Leader(leader) = &mut self.role else {
            out.push(Effect::Refused { ticket, why: RequestError::NotLeader { leader: hint } });
            return;
        };
        if is_witness {
            out.push(Effect::Refused { ticket, why: RequestError::Busy });
            return;
        }

        // A new leader's commit index may be outdated: A commits a write, answers its client, and
        // crashes before B learns of the commit. B has the entry, but could answer a read without
        // it. All such entries precede the first one of this term, so the read waits for that.
        let index = self.commit.max(leader.term_start);
        mutant!(self.config, ReadBeforeFirstCommit, index = self.commit);
        mutant!(self.config, OnlyVoterReadsEarly, {
            if self.members.current.voters().len() == 1 {
                out.push(Effect::ReadReady { ticket, index: self.commit });
                return;
            }
        });
        mutant!(self.config, ReadWithoutQuorum, {
            out.push(Effect::ReadReady { ticket, index: self.commit });
            return;
        });

        if leader.reads.len() >= self.config.limits.pending_reads_max as usize {
            self.note_bound(Limit::PendingReads, out);
            out.push(Effect::Observe(Observation::Busy));
            out.push(Effect::Refused { ticket, why: RequestError::Busy });
            return;
        }

        self.bound.release(Limit::PendingReads);

        // The round in flight proves nothing for this read. Followers may have answered it, and
        // then elected a leader that completed a write before the read arrived.
        let idle = leader.reads.is_empty() && self.asked.questions.is_empty();
        leader.reads.push_back(PendingRead { ticket, round: leader.round + 1, index });
        if idle {
            self.start_round(now, out);
        }
    }

    /// Sends a heartbeat round to all followers, unless the leader steps down because its disk is
    /// stalled.
    pub(super) fn start_round(&mut self, now: LocalTime, out: &mut impl Output) {
        if self.gives_way(now, out) {
            return;
        }
        let replicated = self.replicated_without_witnesses();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };

        self.members.renew_goal(now, self.commit, self.config.timing.election_timeout_min_ns);
        leader.round += 1;
        leader.heartbeat_at = now.plus_ns(self.config.timing.heartbeat_interval_ns);
        let round = leader.round;
        leader.lease.asked(round, now);

        let mut targets = std::mem::take(&mut leader.followers);
        for (node, progress) in &mut targets {
            if progress.counts_heartbeat(now, self.config.timing.heartbeat_interval_ns) {
                progress.heartbeat_sent(round);
            }

            // A heartbeat has no `prev` to compare. After `matched`, the follower may hold entries
            // of a deposed leader, which it must not commit.
            let mut commit = self.commit.min(progress.matched);

            // A witness purges its log by the commit index of its session, so that index must not
            // cover entries that the replicas lack. It learns the real one outside of the session.
            if commit > replicated && self.may_be_witness(*node) {
                self.send(*node, 0, round, Body::Heartbeat { commit }, IoId::NOTHING, out);
                commit = replicated;
            }

            mutant!(self.config, CommitUnmatchedTail | HeartbeatOvercommits, commit = self.commit);
            let heartbeat = Body::Heartbeat { commit };
            self.send(*node, progress.session, round, heartbeat, IoId::NOTHING, out);
        }

        if let Role::Leader(leader) = &mut self.role {
            leader.followers = targets;
        }

        // Steady reads postpone the heartbeat timer for ever, so a transfer cannot rely on it.
        self.continue_transfer(now, out);
        self.confirm_rounds(now, out);
    }

    /// Notes that the heartbeat of a round leaves before earlier messages, so that its answer says
    /// nothing about them.
    pub(crate) fn heartbeat_overtakes(&mut self, to: NodeId, round: u64) {
        if let Role::Leader(leader) = &mut self.role
            && let Some(progress) = leader.progress_mut(to)
        {
            progress.heartbeat_overtakes(round);
        }
    }

    /// Notes that a follower answered a round.
    pub(super) fn acknowledge_round(
        &mut self,
        now: LocalTime,
        from: NodeId,
        round: u64,
        out: &mut impl Output,
    ) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let sent = leader.round;
        mutant!(self.config, OldAckConfirmsRead, round = sent);
        if let Some(progress) = leader.progress_mut(from)
            && round > progress.round_acked
            && round <= sent
        {
            progress.round_acked = round;
            progress.heard_at = now;
            self.confirm_rounds(now, out);
        }
    }

    fn confirm_rounds(&mut self, now: LocalTime, out: &mut impl Output) {
        let me = self.config.me.node;
        let Role::Leader(leader) = &self.role else {
            return;
        };

        let confirmed = quorum::reached_beyond(self.membership(), leader.round_confirmed, |node| {
            if node == me {
                leader.round
            } else {
                leader.progress(node).map_or(0, |progress| progress.round_acked)
            }
        });

        let (Some(confirmed), Role::Leader(leader)) = (confirmed, &mut self.role) else { return };
        leader.round_confirmed = confirmed;
        leader.lease.confirmed(confirmed);

        let mut served = None;
        while let Some(read) = leader.reads.pop_front_if(|read| read.round <= confirmed) {
            mutant!(self.config, OnlyLastReadAnswered, {
                if leader.reads.front().is_some_and(|next| next.round <= confirmed) {
                    continue;
                }
            });
            out.push(Effect::ReadReady { ticket: read.ticket, index: read.index });
            served = Some(read.index);
        }

        // Reads that arrived during the confirmed round need another one.
        let rounds = [
            leader.reads.front().map(|read| read.round),
            self.asked.questions.back().map(|question| question.round),
        ];
        let more_wait = rounds.into_iter().flatten().any(|round| round > leader.round);

        if let Some(index) = served {
            out.push(Effect::Observe(Observation::ReadsServed { round: confirmed, index }));
        }
        self.answer_questions(confirmed, out);
        if more_wait {
            self.start_round(now, out);
        }
    }

    /// Refuses the waiting reads of a leader that steps down. Another leader must serve them.
    pub(super) fn refuse_reads(&mut self, out: &mut impl Output) {
        if let Role::Leader(leader) = &mut self.role {
            for read in leader.reads.drain(..) {
                out.push(Effect::Refused {
                    ticket: read.ticket,
                    why: RequestError::NotLeader { leader: None },
                });
            }
        }
    }
}
