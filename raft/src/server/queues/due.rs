//! The answers that are due to one client, in their order.
//!
//! Not here: answering the queries among them (`shared_node/querying.rs`), and sending
//! ([`super::answers`]).

use std::collections::VecDeque;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::answers::{Answer, Numbered, Ready};
use crate::node::request::Reply;
use crate::process::RequestId;

/// The longest queries that are taken from the channel ahead of their answers, in total. Each frees
/// a place for another request.
const AHEAD_BYTES: usize = 64 << 10;

/// The receiving end of a client's answers, which can look ahead.
pub(in crate::server) struct Due {
    channel: mpsc::Receiver<Numbered>,
    ahead: VecDeque<Numbered>,
}

impl Due {
    pub(in crate::server) const fn new(channel: mpsc::Receiver<Numbered>) -> Self {
        Self { channel, ahead: VecDeque::new() }
    }

    /// Waits for the next answer, and returns whether it is a query. `None` if there will be no
    /// further answer.
    pub(in crate::server) async fn wait(&mut self) -> Option<bool> {
        if self.ahead.is_empty() {
            let next = self.channel.recv().await?;
            self.ahead.push_back(next);
        }
        self.ahead.front().map(|(_, answer)| matches!(answer, Answer::Query(..)))
    }

    /// The answer at a position. All earlier ones must have been looked at.
    fn look_at(&mut self, position: usize) -> Option<&Answer> {
        if position == self.ahead.len() {
            self.ahead.extend(self.channel.try_recv().ok());
        }
        self.ahead.get(position).map(|(_, answer)| answer)
    }

    /// Takes the next answer if it is a finished reply.
    pub(in crate::server) fn take_reply(&mut self) -> Option<Ready> {
        self.look_at(0)?;
        match self.ahead.pop_front_if(|(_, answer)| matches!(answer, Answer::Reply(..)))? {
            (id, Answer::Reply(reply, room)) => Some(Ready { id, reply, room, query: None }),
            (_, Answer::Query(..)) => None,
        }
    }

    /// The queries that come next. They stay until they are [taken](Self::take_query).
    pub(in crate::server) fn queries(&mut self, count_max: usize) -> Vec<(RequestId, Bytes)> {
        let (mut queries, mut bytes) = (Vec::new(), 0);
        while queries.len() < count_max
            && bytes < AHEAD_BYTES
            && let Some(Answer::Query(ticket, query)) = self.look_at(queries.len())
        {
            bytes += query.len();
            queries.push((*ticket, query.clone()));
        }
        queries
    }

    /// Takes the next one of the [queries](Self::queries), which has got this reply.
    pub(in crate::server) fn take_query(&mut self, reply: Reply) -> Option<Ready> {
        match self.ahead.pop_front_if(|(_, answer)| matches!(answer, Answer::Query(..)))? {
            (id, Answer::Query(ticket, query)) => {
                Some(Ready { id, reply, room: None, query: Some((ticket, query)) })
            }
            (_, Answer::Reply(..)) => None,
        }
    }
}
