//! Answers to queries, which take turns with commands at the state machine.
//!
//! Consensus has to wait while the node answers. So the node's lock is held for one answer at a time, and slow queries pause now and
//! then. Not here: the way of an answer to its client ([`crate::server::requests::answers`]), the commands ([`super::applying`]).

use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::{SemaphorePermit, oneshot};

use super::SharedNode;
use super::applying::words_of;
use crate::applier::StateMachine;
use crate::node::request::{Refused, Reply, Request};
use crate::process::{Effect, RequestId};
use crate::server::env::Env;
use crate::server::requests::answers::{Answer, Numbered, Ready, ReplyTo, bytes_of};

/// The approximate length of an answer without the state machine's output.
const FRAME_BYTES: usize = 32;

/// The queries of all clients together may take so long without a pause.
const QUERIES_NS: u64 = 10_000_000;

/// The time after which a client's turn ends. Commands and pings wait for it. A short turn would starve queries between slow commands.
const TURN_NS: u64 = 100_000_000;

/// The pause. A mere yield is not enough: the node's lock is not fair, and a busy runtime seldom checks its timers.
const PAUSE_NS: u64 = 100_000;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Waits until the state machine can answer queries, and keeps it from applying commands meanwhile.
    pub(in crate::server) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.turns.acquire().await.ok()
    }

    /// Sends the node a request from within this process. A query comes back when it may be answered.
    async fn ask(&self, request: Request) -> Answer {
        let (caller, answer) = oneshot::channel();
        self.request(request, ReplyTo::Caller(caller));
        answer.await.unwrap_or(Answer::Reply(Reply::Unknown, None))
    }

    /// Like [`Self::ask`], but answers a query, too.
    pub(in crate::server) async fn call(&self, request: Request) -> Reply {
        match self.ask(request).await {
            Answer::Reply(reply, _) => reply,
            Answer::Query(id, query) => match self.turn().await {
                Some(turn) => self.answer_one(&turn, id, &query).await,
                None => Reply::Unknown,
            },
        }
    }

    /// The next answers for one client, as many as are handed to its stream at once: `first`, and then those that `next`
    /// returns. Only the last one may be long. Queries are answered during a turn, and the first one that has none is returned.
    pub(in crate::server) async fn answer(
        &self,
        first: Numbered,
        turn: Option<SemaphorePermit<'_>>,
        mut next: impl FnMut() -> Option<Numbered>,
    ) -> (Vec<Ready>, Option<Numbered>) {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let until = turn.is_some().then(|| self.env.now().plus_ns(TURN_NS));
        let mut waiting = Some(first);
        while let Some((id, answer)) = waiting {
            let ready = match (answer, &turn) {
                (Answer::Reply(reply, room), _) => Ready { id, reply, room, query: None },
                (query @ Answer::Query(..), None) => return (batch, Some((id, query))),
                (Answer::Query(ticket, query), Some(turn)) => {
                    let reply = self.answer_one(turn, ticket, &query).await;
                    Ready { id, reply, room: None, query: Some((ticket, query)) }
                }
            };
            bytes += FRAME_BYTES + bytes_of(&ready.reply);
            batch.push(ready);
            let has_time = until.is_none_or(|until| self.env.now() < until);
            waiting = if bytes < self.limits.write_bytes && has_time { next() } else { None };
        }
        (batch, None)
    }

    /// Answers a query that the node has released for an answer. The turn lasts through a pause. Otherwise another client's query
    /// would fill the pause, or a slow command would come between any two queries.
    pub(in crate::server) async fn answer_one(&self, _turn: &SemaphorePermit<'_>, to: RequestId, query: &Bytes) -> Reply {
        if self.profile.has_slow_queries {
            let query = query.clone();
            if let Ok(read) = self.read_beside(query, |machine, query| machine.query(&query)) {
                let reply = match read.await {
                    _ if self.halted().is_some() => Reply::Refused(Refused::NotReady),
                    Ok((applied, Ok(output))) => Reply::Answered { applied, output },
                    Ok((applied, Err(panic))) => {
                        let why = format!("the query panicked: {}", words_of(&*panic));
                        let output = self.profile.gate.as_ref().and_then(|gate| gate.no_answer(&why));
                        output.map_or(Reply::Refused(Refused::Unreadable), |output| Reply::Answered { applied, output })
                    }
                    Err(_) => Reply::Refused(Refused::NotReady),
                };
                let effect = Effect::Reply { to, reply: reply.clone() };
                self.state().tap.effect(self.env.now(), &effect);
                return reply;
            }
        }
        if self.queried_ns.load(Ordering::Relaxed) >= QUERIES_NS {
            self.queried_ns.store(0, Ordering::Relaxed);
            self.env.pause_until(self.env.now().plus_ns(PAUSE_NS)).await;
        }
        // Before the lock, as in `handle`.
        let _told = self.tell_of_panic();
        let state = &mut *self.state();
        if state.halted.is_some() {
            return Reply::Refused(Refused::NotReady);
        }
        let began = self.env.now();
        let effect = Effect::Reply { to, reply: state.node.answer(query) };
        let now = self.env.now();
        self.queried_ns.fetch_add(now.0.saturating_sub(began.0), Ordering::Relaxed);
        state.tap.effect(now, &effect);
        let Effect::Reply { reply, .. } = effect else { unreachable!("it was made above") };
        reply
    }
}
