//! Clients that wait for an answer: to a proposal, to a forwarded command, or to a query that needs
//! a newer state.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use crate::process::RequestId;
use crate::types::{LocalTime, LogId, LogIndex, SessionId, Term};

/// All clients that wait for an answer.
#[derive(Clone, Debug, Default)]
pub(super) struct Waiting {
    /// Proposals in the order of their indexes.
    proposals: VecDeque<(LogId, RequestId)>,
    /// Queries that are not confirmed yet.
    queries: BTreeMap<RequestId, Bytes>,
    /// Confirmed queries that wait for an index to be applied. Indexes never fall within one
    /// leadership.
    confirmed: VecDeque<(LogIndex, RequestId, Bytes)>,
    /// The number of waiting queries that were confirmed in a leadership that is over.
    outlived: usize,
    /// Commands of the present input that may be forwarded, in order.
    offered: VecDeque<(LocalTime, SessionId, u64, RequestId)>,
    /// Forwarded commands by the numbers that identify them in the log. A command that was
    /// requested twice is there twice.
    forwards: BTreeSet<(SessionId, u64, RequestId)>,
    /// The forwarded commands in the order of their arrival, with the time. Some are already
    /// settled.
    forwarded: VecDeque<(LocalTime, SessionId, u64, RequestId)>,
}

impl Waiting {
    pub fn add_proposal(&mut self, id: LogId, ticket: RequestId) {
        self.proposals.push_back((id, ticket));
    }

    /// Takes out the client that proposed the entry that was just applied.
    pub fn take_proposal(&mut self, id: LogId) -> Option<RequestId> {
        self.proposals.pop_front_if(|(proposed, _)| *proposed == id).map(|(_, ticket)| ticket)
    }

    /// Takes out a client whose proposal belongs to another term than the one that this node leads.
    pub fn take_proposal_not_of(&mut self, leads: Option<Term>) -> Option<(LogId, RequestId)> {
        self.proposals.pop_front_if(|(proposed, _)| Some(proposed.term) != leads)
    }

    /// Notes a client whose command may be forwarded.
    pub fn offer(&mut self, now: LocalTime, session: SessionId, sequence: u64, ticket: RequestId) {
        self.offered.push_back((now, session, sequence, ticket));
    }

    /// Notes that a command was forwarded. Commands that were offered before it were not forwarded
    /// and never will be, so they are dropped.
    pub fn add_forward(&mut self, ticket: RequestId) {
        while let Some((at, session, sequence, offered)) = self.offered.pop_front() {
            if offered == ticket {
                self.forwards.insert((session, sequence, ticket));
                self.forwarded.push_back((at, session, sequence, ticket));
                return;
            }
        }
    }

    /// Drops the remaining offers, because their commands were decided here.
    pub fn withdraw_offers(&mut self) {
        self.offered.clear();
    }

    /// The number of commands that were forwarded and are not settled, or may still be forwarded.
    pub fn forwards(&self) -> usize {
        self.forwards.len() + self.offered.len()
    }

    /// Takes out a client that waits for this forwarded command.
    pub fn take_forward(&mut self, session: SessionId, sequence: u64) -> Option<RequestId> {
        let of_command =
            (session, sequence, RequestId(0))..=(session, sequence, RequestId(u64::MAX));
        let found = *self.forwards.range(of_command).next()?;
        self.forwards.remove(&found);
        Some(found.2)
    }

    /// Takes out a client whose command was forwarded so long ago that it may be lost.
    pub fn take_forward_before(&mut self, now: LocalTime, span_ns: u64) -> Option<RequestId> {
        while let Some((_, session, sequence, ticket)) =
            self.forwarded.pop_front_if(|(at, ..)| !at.is_within_ns(span_ns, now))
        {
            if self.forwards.remove(&(session, sequence, ticket)) {
                return Some(ticket);
            }
        }
        None
    }

    /// The number of clients that wait.
    pub fn open(&self) -> usize {
        self.writes() + self.reads()
    }

    /// The number of clients that wait for a command.
    pub fn writes(&self) -> usize {
        self.proposals.len() + self.forwards()
    }

    /// The number of clients that wait for a query.
    pub fn reads(&self) -> usize {
        self.queries.len() + self.confirmed.len()
    }

    /// True if no client needs a check after each input, as on nearly all followers.
    #[inline]
    pub fn is_idle(&self) -> bool {
        self.proposals.len() | self.confirmed.len() | self.forwarded.len() == 0
    }

    pub fn add_query(&mut self, ticket: RequestId, query: Bytes) {
        self.queries.insert(ticket, query);
    }

    pub fn confirm_query(&mut self, ticket: RequestId, index: LogIndex) {
        if let Some(query) = self.queries.remove(&ticket) {
            self.confirmed.push_back((index, ticket, query));
        }
    }

    pub fn forget_query(&mut self, ticket: RequestId) {
        self.queries.remove(&ticket);
    }

    /// Notes the end of the leadership in which the queries so far were confirmed.
    pub fn leadership_ended(&mut self) {
        self.outlived = self.confirmed.len();
    }

    /// Takes out a query that was confirmed but not answered, after the end of a leadership. Its
    /// index may then be truncated, and queries that this node confirms in a later leadership would
    /// wait behind it.
    pub fn take_outlived(&mut self) -> Option<RequestId> {
        self.outlived = self.outlived.checked_sub(1)?;
        self.confirmed.pop_front().map(|(_, ticket, _)| ticket)
    }

    /// Takes out a query whose index is applied.
    pub fn take_query(&mut self, applied: LogIndex) -> Option<(RequestId, Bytes)> {
        let (_, ticket, query) = self.confirmed.pop_front_if(|(index, ..)| *index <= applied)?;
        self.outlived = self.outlived.saturating_sub(1);
        Some((ticket, query))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_passed_on_is_settled_once_or_given_up() {
        let mut waiting = Waiting::default();
        let (session, mut at) = (SessionId(4), LocalTime(0));
        for ticket in 1..=3 {
            at = at.plus_ns(10);
            waiting.offer(at, session, 7, RequestId(ticket));
        }
        waiting.offer(at, session, 8, RequestId(4));

        // The third command gets a place in this node's log.
        [1, 2, 4].into_iter().for_each(|ticket| waiting.add_forward(RequestId(ticket)));
        waiting.offer(at, session, 9, RequestId(5));
        waiting.withdraw_offers();
        assert_eq!(waiting.forwards(), 3);
        assert_eq!(waiting.take_forward(session, 7), Some(RequestId(1)));
        assert_eq!(
            waiting.take_forward_before(LocalTime(29), 10),
            None,
            "what came first is settled"
        );
        assert_eq!(waiting.take_forward_before(LocalTime(30), 10), Some(RequestId(2)));
        assert_eq!(waiting.take_forward(session, 7), None);
        assert_eq!(waiting.take_forward_before(LocalTime(40), 10), Some(RequestId(4)));
        assert_eq!((waiting.take_forward_before(LocalTime(99), 10), waiting.forwards()), (None, 0));
    }

    /// The first query is confirmed at index 9, which is then truncated. A later leadership of the
    /// node confirms the second at 5.
    #[test]
    fn no_query_waits_behind_one_of_a_leadership_that_is_over() {
        let mut waiting = Waiting::default();
        let confirm = |waiting: &mut Waiting, ticket: u64, index: u64| {
            waiting.add_query(RequestId(ticket), Bytes::new());
            waiting.confirm_query(RequestId(ticket), LogIndex(index));
        };
        confirm(&mut waiting, 1, 9);
        assert_eq!(waiting.take_query(LogIndex(4)), None);
        assert_eq!(waiting.take_outlived(), None, "the leadership goes on");
        waiting.leadership_ended();
        confirm(&mut waiting, 2, 5);
        assert_eq!(waiting.take_outlived(), Some(RequestId(1)));
        assert_eq!(waiting.take_outlived(), None);
        assert_eq!(waiting.take_query(LogIndex(5)), Some((RequestId(2), Bytes::new())));
    }
}
