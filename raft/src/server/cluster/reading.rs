//! Ways to read: at the leader, by its lease, or at any member.
//!
//! Not here: what each of them relies on ([`crate::node::request`]).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::member::Link;
use super::{Attempts, ClientState, ClusterClient, Failure};
use crate::node::request::{Refused, Reply, Request};
use crate::server::client::Unanswered;
use crate::server::env::Env;
use crate::server::env::tasks::{Boxed, lock};
use crate::types::{LocalTime, LogIndex};

/// The pause after all members have been asked in vain.
pub(super) const PAUSE_NS: u64 = 50_000_000;

/// The way in which queries are answered. Each answer reflects every command that was answered
/// before, to any client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reading {
    /// The leader first asks the others whether it still leads ([`Request::Query`]).
    #[default]
    Round,
    /// The leader relies on clocks ([`Request::LeaseQuery`]).
    Lease,
    /// The members answer in turn, and ask their leader ([`Request::FollowerQuery`]).
    AnyMember,
}

impl Reading {
    pub(super) const fn request(self, query: Bytes) -> Request {
        match self {
            Self::Round => Request::Query { query },
            Self::Lease => Request::LeaseQuery { query },
            Self::AnyMember => Request::FollowerQuery { query },
        }
    }
}

impl<E: Env> ClusterClient<E> {
    /// The same client with another way to read. All members must run a release that knows it.
    #[must_use]
    pub fn reading(&self, reading: Reading) -> Self {
        Self { reading, ..self.clone() }
    }

    /// Asks any member for the state that it has now, which may be old. Returns the last entry that
    /// is in it, too: a later answer with a lower index would go back in time. The client of a
    /// member asks that member first.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`] if no member answers in time, and [`Failure::NoMember`].
    pub async fn local_query(&self, query: impl Into<Bytes>) -> Result<(LogIndex, Bytes), Failure> {
        let is_within = lock(&self.shared.members)
            .first()
            .is_some_and(|first| matches!(first.link, Link::Local(..)));
        let answer = self
            .query_members(
                if is_within { 0 } else { self.shared.next_turn() },
                LogIndex(0),
                query.into(),
                self.deadline(),
            )
            .await;
        answer.map(|(_, applied, output)| (applied, output))
    }

    /// Asks one member after the other, until one has applied an entry. Returns its turn, too.
    #[inline(never)]
    pub(super) fn query_members(
        &self,
        first: usize,
        index: LogIndex,
        query: Bytes,
        until: LocalTime,
    ) -> Boxed<'_, Result<(usize, LogIndex, Bytes), Failure>> {
        Box::pin(async move {
            let (shared, earlier) = (&*self.shared, &mut Attempts::new());
            let mut timeout_ns = shared.attempt_ns();
            for asked in 1_usize.. {
                let turn = first.wrapping_add(asked - 1);
                match shared
                    .ask_member(
                        turn,
                        timeout_ns,
                        until,
                        Request::LocalQuery { query: query.clone() },
                        earlier,
                    )
                    .await
                {
                    Ok(Reply::Answered { applied, output }) if applied >= index => {
                        return Ok((turn, applied, output));
                    }
                    Ok(Reply::Refused(Refused::TooLarge)) => {
                        return Err(Failure::Refused(Refused::TooLarge));
                    }
                    // All members may be busy with the same slow command.
                    Err(Unanswered::Unknown) => {
                        timeout_ns = timeout_ns.saturating_add(timeout_ns / 4)
                    }
                    _ => {}
                }
                let has_asked_all = asked.is_multiple_of(lock(&shared.members).len());
                if has_asked_all && shared.env.now() < until {
                    shared.env.sleep_until(shared.env.now().plus_ns(PAUSE_NS).min(until)).await;
                }
                if shared.env.now() >= until || shared.is_nobody_there() {
                    break;
                }
            }
            Err(shared.no_answer())
        })
    }
}

impl<E: Env> ClientState<E> {
    /// The failure of a read that no member has answered.
    pub(super) fn no_answer(&self) -> Failure {
        if self.is_replaced() {
            Failure::NoMember(self.standing())
        } else {
            Failure::OutOfTime(self.standing())
        }
    }

    /// The turn of the member that gets the next query.
    pub(super) fn next_turn(&self) -> usize {
        self.turn.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends a query to the member whose turn it is. Members that cannot be reached have no turn,
    /// unless none can be reached.
    pub(super) async fn ask_member(
        &self,
        turn: usize,
        timeout_ns: u64,
        until: LocalTime,
        request: Request,
        earlier: &mut Attempts,
    ) -> Result<Reply, Unanswered> {
        let member = {
            let members = lock(&self.members);
            let mut able = Vec::from_iter(
                members.iter().filter(|member| member.trouble().is_none() && !member.is_gone()),
            );
            if able.is_empty() {
                able.extend(members.iter());
            }
            turn.checked_rem(able.len())
                .map(|at| Arc::clone(able[at]))
                .ok_or(Unanswered::NeverSent)?
        };
        member.ask(request, timeout_ns.min(until.0.saturating_sub(self.env.now().0)), earlier).await
    }
}
