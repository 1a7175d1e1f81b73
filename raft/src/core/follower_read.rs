//! Linearizable reads at followers (thesis, §6.4). The follower asks its leader for the *read
//! index*, applies its log up to there, and answers itself. So readers can be spread over all
//! members.
//!
//! ```text
//!  follower                                    leader
//!    | -- RequestReadIndex 7 ------------------->| notes the index, and waits for a heartbeat round that begins now
//!    |<------------------- ReadIndex 7: 1,204 -- |
//!    | applies 1,204, answers the readers of question 7
//! ```
//!
//! Readers that come while a question is in flight share the next one. A question is repeated if it
//! has no answer when the leader is heard again after a heartbeat interval. Each question has its
//! own number, which begins with the number of the boot. So an answer never serves readers that
//! came after the question.
//!
//! Another leader may have other entries at the same index. So readers are refused when the
//! leadership that they asked is over.
//! Not here: the round ([`super::read`]); waiting until the index is applied ([`crate::node`]).

use std::collections::VecDeque;
use std::mem::take;

use super::role::Role;
use super::{Core, Effect, Output, RequestError};
use crate::limit::Limit;
use crate::message::{Body, Envelope};
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::{BootNumber, IoId, LocalTime, LogIndex, NodeId, Term};

/// The reads for which a follower asks its leader, and the questions that a leader was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Asked {
    /// The number of the latest question.
    number: u64,
    /// The time at which it was sent last.
    at: LocalTime,
    /// The leadership that was asked.
    of: (Term, NodeId),
    /// The reads that it serves. If there is none, nobody waits.
    reads: Vec<RequestId>,
    /// Reads that came later. They need another question.
    next: Vec<RequestId>,
    /// Questions of followers that wait for a round of this leadership, in the order of their
    /// rounds.
    pub(super) questions: VecDeque<Question>,
}

/// A follower's question that waits for a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Question {
    asked: Envelope,
    number: u64,
    /// The round that must be confirmed.
    pub(super) round: u64,
    index: LogIndex,
}

impl Asked {
    pub(super) fn new(boot: BootNumber) -> Self {
        let number = u64::from(boot.0) << 32;
        Self {
            number,
            at: LocalTime(0),
            of: (Term(0), NodeId(0)),
            reads: Vec::new(),
            next: Vec::new(),
            questions: VecDeque::new(),
        }
    }
}

impl Core {
    /// Serves a read at this node, whatever its role is.
    pub(super) fn on_follower_read(
        &mut self,
        now: LocalTime,
        ticket: RequestId,
        out: &mut impl Output,
    ) {
        let leader = self.leader().filter(|leader| *leader != self.config.me.node);
        let Some(leader) = leader else { return self.on_read(now, ticket, out) };
        if self.disk_is_stalled(now) {
            // The leader will stop sending entries, so the read might wait for ever.
            return out.push(Effect::Refused {
                ticket,
                why: RequestError::NotLeader { leader: Some(leader) },
            });
        }

        if self.asked.reads.len() + self.asked.next.len()
            >= self.config.limits.pending_reads_max as usize
        {
            self.note_bound(Limit::PendingReads, out);
            out.push(Effect::Observe(Observation::Busy));
            out.push(Effect::Refused { ticket, why: RequestError::Busy });
            return;
        }

        self.bound.release(Limit::PendingReads);
        self.asked.next.push(ticket);
        if self.asked.reads.is_empty() {
            self.ask_for_index(now, leader, out);
        }
    }

    /// Asks for all reads that wait.
    fn ask_for_index(&mut self, now: LocalTime, leader: NodeId, out: &mut impl Output) {
        self.asked.reads = take(&mut self.asked.next);
        self.asked.number += 1;
        self.asked.of = (self.hard.term, leader);
        self.send_question(now, leader, out);
    }

    fn send_question(&mut self, now: LocalTime, leader: NodeId, out: &mut impl Output) {
        self.asked.at = now;
        self.send(
            leader,
            0,
            0,
            Body::RequestReadIndex { number: self.asked.number },
            IoId::NOTHING,
            out,
        );
    }

    /// Repeats a question that may be lost. The leader has just been heard. The reads of another
    /// leadership are refused instead.
    pub(super) fn repeat_question(
        &mut self,
        now: LocalTime,
        leader: NodeId,
        out: &mut impl Output,
    ) {
        let is_open = !self.asked.reads.is_empty() && self.asked.of == (self.hard.term, leader);
        if is_open && !self.asked.at.is_within_ns(self.config.timing.heartbeat_interval_ns, now) {
            self.send_question(now, leader, out);
        }
    }

    /// The leader's side.
    pub(super) fn on_request_read_index(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        number: u64,
        out: &mut impl Output,
    ) {
        if self.is_witness() {
            // It commits nothing, and counts its time in office by rounds. The reads wait for its
            // successor.
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        if self.asked.questions.len() >= self.config.limits.pending_reads_max as usize {
            // The follower asks again.
            return self.note_bound(Limit::PendingReads, out);
        }
        let is_idle = leader.reads.is_empty() && self.asked.questions.is_empty();
        let index = self.commit.max(leader.term_start);
        self.asked.questions.push_back(Question { asked, number, round: leader.round + 1, index });
        if is_idle {
            self.start_round(now, out);
        }
    }

    /// Answers the followers whose round a quorum has confirmed.
    pub(super) fn answer_questions(&mut self, confirmed: u64, out: &mut impl Output) {
        while let Some(question) =
            self.asked.questions.pop_front_if(|question| question.round <= confirmed)
        {
            let Question { asked, number, index, .. } = question;
            self.answer(asked, Body::ReadIndex { number, index }, IoId::NOTHING, out);
        }
    }

    /// The follower's side.
    pub(super) fn on_read_index(
        &mut self,
        now: LocalTime,
        number: u64,
        index: LogIndex,
        out: &mut impl Output,
    ) {
        if number != self.asked.number {
            return;
        }
        if !self.asked.reads.is_empty() {
            out.push(Effect::Observe(Observation::ReadAtFollower { index }));
        }
        for ticket in take(&mut self.asked.reads) {
            out.push(Effect::ReadReady { ticket, index });
        }
        if !self.asked.next.is_empty() {
            self.ask_for_index(now, self.asked.of.1, out);
        }
    }

    /// Refuses the reads that wait if the leadership that was asked is over.
    #[inline]
    pub(super) fn refuse_reads_of_another_leadership(&mut self, out: &mut impl Output) {
        if !self.asked.reads.is_empty() {
            self.refuse_reads_unless_led(out);
        }
    }

    #[cold]
    fn refuse_reads_unless_led(&mut self, out: &mut impl Output) {
        let leader = self.leader();
        if Some(self.asked.of) != leader.map(|leader| (self.hard.term, leader)) {
            for ticket in take(&mut self.asked.reads).into_iter().chain(take(&mut self.asked.next))
            {
                out.push(Effect::Refused { ticket, why: RequestError::NotLeader { leader } });
            }
        }
    }
}
