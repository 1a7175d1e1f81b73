//! A follower is ready to lead if it has stored and applied what its leader had a moment ago. It
//! can then answer clients at once.
//!
//! The leader sees what a follower has stored, but must ask what it has applied. The question is a
//! heartbeat outside of any replication session. The follower answers it when it has applied the
//! heartbeat's commit index. A follower of an older release answers at once, so it counts as ready.
//!
//! Under steady writes, a distant follower never has the last entry. So the goal stays for the
//! shortest election timeout.
//! Not here: what a leader does with a follower that is ready ([`super::handover`]).

use super::role::Role;
use super::{Core, Output};
use crate::message::{Body, Envelope};
use crate::types::{IoId, LocalTime, LogIndex, NodeId};

/// The session in the envelope of a question, and of its answer.
pub(super) const QUESTION: u32 = u32::MAX;

/// The state of a leader that asks whether a successor is ready, and of a follower that is asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Readiness {
    /// The last entry that this node has applied; `None` if its driver does not tell.
    applied: Option<LogIndex>,
    /// The leader's latest question, while its entry is not applied here.
    question: Option<(Envelope, LogIndex)>,
    goal: Option<Goal>,
}

/// The point that a leader's followers must reach.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Goal {
    since: LocalTime,
    stored: LogIndex,
    applied: LogIndex,
    /// The followers that were asked, each with a round in which that happened.
    asked: Vec<(NodeId, u64)>,
    answered: Vec<NodeId>,
}

/// The leader's side.
impl Core {
    /// Asks those of the candidates that have stored the goal, once in each round.
    pub(super) fn ask_if_ready(
        &mut self,
        now: LocalTime,
        candidates: &[NodeId],
        out: &mut impl Output,
    ) {
        let Role::Leader(leader) = &self.role else { return };
        let span_ns = self.config.timing.election_timeout_min_ns;
        let mut goal = self
            .readiness
            .goal
            .take()
            .filter(|goal| goal.since.is_within_ns(span_ns, now))
            .unwrap_or_else(|| {
                let applied = self.readiness.applied.unwrap_or_default();
                Goal {
                    since: now,
                    stored: self.commit,
                    applied,
                    asked: Vec::new(),
                    answered: Vec::new(),
                }
            });

        goal.asked.retain(|(_, round)| *round == leader.round);
        for node in candidates {
            let is_open = goal.applied > LogIndex(0) && !goal.answered.contains(node);
            let has_stored =
                leader.progress(*node).is_some_and(|progress| progress.matched >= goal.stored);
            if is_open && has_stored && !goal.asked.contains(&(*node, leader.round)) {
                goal.asked.push((*node, leader.round));
                self.send(
                    *node,
                    QUESTION,
                    leader.round,
                    Body::Heartbeat { commit: goal.applied },
                    IoId::NOTHING,
                    out,
                );
            }
        }
        self.readiness.goal = Some(goal);
    }

    /// Notes a follower's answer. One to an earlier question may name an earlier entry.
    #[cold]
    pub(super) fn on_ready(
        &mut self,
        now: LocalTime,
        answer: Envelope,
        applied: LogIndex,
        out: &mut impl Output,
    ) {
        let from = answer.from.node;
        self.acknowledge_round(now, from, answer.round, out);
        if let Some(goal) = self
            .readiness
            .goal
            .as_mut()
            .filter(|goal| applied >= goal.applied && !goal.answered.contains(&from))
        {
            goal.answered.push(from);
            self.continue_transfer(now, out);
        }
    }

    /// Returns whether a follower has stored the goal.
    pub(super) fn has_stored_goal(&self, node: NodeId) -> bool {
        let (Role::Leader(leader), Some(goal)) = (&self.role, &self.readiness.goal) else {
            return false;
        };
        leader.progress(node).is_some_and(|progress| progress.matched >= goal.stored)
    }

    /// Returns whether a follower has stored and applied the goal.
    pub(super) fn is_ready(&self, node: NodeId) -> bool {
        let has_applied =
            |goal: &Goal| goal.applied == LogIndex(0) || goal.answered.contains(&node);
        self.has_stored_goal(node) && self.readiness.goal.as_ref().is_some_and(has_applied)
    }
}

/// The follower's side.
#[doc(hidden)]
impl Core {
    /// Notes the last entry that the state machine has applied. Without this, a leadership transfer
    /// waits only for the successor's log.
    #[inline]
    pub fn note_applied(&mut self, applied: LogIndex, out: &mut impl Output) {
        self.readiness.applied = Some(applied);
        if self.readiness.question.is_some() {
            self.answer_if_applied(out);
        }
    }

    #[cold]
    fn answer_if_applied(&mut self, out: &mut impl Output) {
        let applied = self.readiness.applied;
        if let Some((asked, index)) = self
            .readiness
            .question
            .take_if(|(_, index)| applied.is_none_or(|applied| *index <= applied))
            && asked.term == self.hard.term
        {
            self.answer(
                asked,
                Body::HeartbeatAck { tail: index, matched: LogIndex(0) },
                IoId::NOTHING,
                out,
            );
        }
    }

    /// Takes a question. It gets only one answer, because the ordinary heartbeat of its round is
    /// answered as well, and a short queue would always drop the last of three.
    #[cold]
    pub(super) fn on_question(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        index: LogIndex,
        out: &mut impl Output,
    ) {
        if self.take_heartbeat(now, &asked, index, out).is_some() {
            self.readiness.question = Some((asked, index));
            self.answer_if_applied(out);
        }
    }
}
