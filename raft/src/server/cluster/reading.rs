//! Ways to read: at the leader, by its lease, or at any member.
//!
//! Not here: what each of them relies on ([`crate::node::request`]).

use bytes::Bytes;

use super::errand::Errand;
use super::{ClientState, ClusterClient, Failure};
use crate::node::request::{Reply, Request};
use crate::server::env::Env;
use crate::types::{LocalTime, LogIndex};

/// The way in which queries are answered. Each answer reflects every command that was answered before, to any client.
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

    /// Asks any member for the state that it has now, which may be old. Returns the last entry that is in it, too: a later answer with a
    /// lower index would go back in time.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`] if no member answers.
    pub async fn local_query(&self, query: impl Into<Bytes>) -> Result<(LogIndex, Bytes), Failure> {
        let (query, until) = (query.into(), self.deadline());
        for turn in (self.shared.next_turn()..).take(self.shared.members.len()) {
            if let Some(answer) = self.shared.ask_member(turn, until, Request::LocalQuery { query: query.clone() }).await {
                return Ok(answer);
            }
        }
        Err(Failure::OutOfTime(self.shared.standing()))
    }
}

impl<E: Env> ClientState<E> {
    /// The position of the member that gets the next query.
    pub(super) fn next_turn(&self) -> usize {
        self.turn.fetch_add(1, std::sync::atomic::Ordering::Relaxed) % self.members.len().max(1)
    }

    /// Sends a query to one member. `None` if that member cannot answer now.
    pub(super) async fn ask_member(&self, turn: usize, until: LocalTime, request: Request) -> Option<(LogIndex, Bytes)> {
        let (_, member) = self.members.get(turn.checked_rem(self.members.len())?)?;
        let left_ns = until.0.saturating_sub(self.env.now().0);
        match member.ask(request, Errand::default().patience_ns().min(left_ns)).await {
            Ok(Reply::Answered { applied, output }) => Some((applied, output)),
            _ => None,
        }
    }
}
