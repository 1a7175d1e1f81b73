//! The answers to clients: when a command is applied, a read is confirmed, or a leadership is over.
//!
//! Not here: who waits for what (`waiting`).

use bytes::Bytes;

use super::request::{Refused, Reply};
use super::{Effects, Node, Running};
use crate::applier::{Outcome, StateMachine};
use crate::core::role::Role;
use crate::entry::Payload;
use crate::log_view::View;
use crate::observation::Observation;
use crate::process::{Effect, RequestId};
use crate::types::{LocalTime, LogId, LogIndex};

impl<S: StateMachine> Running<S> {
    /// Reports a repetition to observers, and answers the client that proposed the entry.
    pub(super) fn report(&mut self, id: LogId, outcome: Outcome, out: &mut Effects<Node<S>>) {
        let index = id.index;
        if let Outcome::Repeated { session, sequence, .. }
        | Outcome::SessionExpired { session, sequence } = &outcome
        {
            out.observe(Observation::SessionDeduplicated {
                index,
                session: *session,
                sequence: *sequence,
            });
        }
        self.settle_forwards(index, &outcome, out);
        if let Some(ticket) = self.waiting.take_proposal(id) {
            out.push(Effect::Reply { to: ticket, reply: Reply::from_outcome(index, outcome) });
        }
    }

    /// Answers the clients whose forwarded command this node has now applied.
    ///
    /// The leader never rejects a forwarded command, because a duplicate may already be in its log.
    /// So a command is forwarded once, and its outcome is unknown if it does not come back in the
    /// log.
    pub(super) fn settle_forwards(
        &mut self,
        index: LogIndex,
        outcome: &Outcome,
        out: &mut Effects<Node<S>>,
    ) {
        if self.waiting.forwards() == 0 {
            return;
        }
        let (Outcome::Applied { session, sequence, .. }
        | Outcome::Repeated { session, sequence, .. }
        | Outcome::SessionExpired { session, sequence }) = *outcome
        else {
            return;
        };
        while let Some(ticket) = self.waiting.take_forward(session, sequence) {
            out.observe(Observation::ForwardSettled { index });
            out.push(Effect::Reply {
                to: ticket,
                reply: Reply::from_outcome(index, outcome.clone()),
            });
        }
    }

    /// Gives up forwarded commands that did not come back in time. They may be lost, or may still
    /// take effect. Two of the longest election timeouts are enough for a working leader, and for
    /// the next one if the leader fails.
    pub(super) fn expire_forwards(
        &mut self,
        now: LocalTime,
        election_timeout_max_ns: u64,
        out: &mut Effects<Node<S>>,
    ) {
        while let Some(ticket) =
            self.waiting.take_forward_before(now, election_timeout_max_ns.saturating_mul(2))
        {
            out.push(Effect::Reply { to: ticket, reply: Reply::Unknown });
        }
    }

    pub(super) fn abandon_forwards(&mut self, out: &mut Effects<Node<S>>) {
        while let Some(ticket) = self.waiting.take_forward_before(LocalTime(u64::MAX), 0) {
            out.push(Effect::Reply { to: ticket, reply: Reply::Unknown });
        }
    }

    pub(super) fn answer_queries(
        &mut self,
        mut answerable: Option<&mut Vec<(RequestId, Bytes)>>,
        out: &mut Effects<Node<S>>,
    ) {
        let applied = self.seat.applied();
        mutant!(self.core.config(), ReadBeforeApply, applied = self.core.commit_index());
        while let Some((ticket, query)) = self.waiting.take_query(applied) {
            match &mut answerable {
                Some(answerable) => answerable.push((ticket, query)),
                None => out.push(Effect::Reply { to: ticket, reply: self.answer(&query) }),
            }
        }
    }

    pub(super) fn answer(&self, query: &[u8]) -> Reply {
        let Some(applier) = self.seat.here() else { return Reply::Refused(Refused::Busy) };
        if applier.witness().is_some() {
            let leader =
                self.core.leader().filter(|_| !matches!(self.core.role(), Role::Leader(_)));
            return Reply::Refused(Refused::NotLeader { leader });
        }
        Reply::Answered { applied: applier.applied(), output: applier.machine().query(query) }
    }

    /// Answers the clients of a leadership that is over. The outcome of its proposals is unknown,
    /// and its reads must go to the next leader.
    pub(super) fn answer_after_stepping_down(&mut self, out: &mut Effects<Node<S>>) {
        let leads = match self.core.role() {
            Role::Leader(_) => Some(self.core.hard_state().term),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => None,
        };
        while let Some((id, ticket)) = self.waiting.take_proposal_not_of(leads) {
            // A leader that removes itself steps down as soon as that is committed, and may not
            // have applied it yet.
            let (log, index) = (self.core.log(), id.index);
            let is_change = log.holds(id)
                && matches!(log.payload(index), View::Ready(Payload::Configuration(_)));
            let reply = if is_change && index <= self.core.commit_index() {
                Reply::Changed { index }
            } else {
                Reply::Unknown
            };
            out.push(Effect::Reply { to: ticket, reply });
        }

        if self.core.leader().is_none() {
            self.waiting.leadership_ended();
        }
        while let Some(ticket) = self.waiting.take_outlived() {
            let why = Refused::NotLeader { leader: self.core.leader() };
            out.push(Effect::Reply { to: ticket, reply: Reply::Refused(why) });
        }
    }
}
