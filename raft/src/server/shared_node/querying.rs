//! Answers to queries, which take turns with commands at the state machine.
//!
//! Consensus has to wait while the node answers. So the node's lock is held for one answer at a
//! time, and slow queries pause now and then. Not here: the way of an answer to its client
//! ([`crate::server::queues::answers`]), the commands ([`super::applying`]).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::{SemaphorePermit, oneshot};

use super::SharedNode;
use crate::applier::StateMachine;
use crate::node::request::{Refused, Reply, Request};
use crate::node::words_of;
use crate::process::{Effect, RequestId};
use crate::server::env::Env;
use crate::server::queues::answers::{Answer, Ready, ReplyTo, bytes_of};
use crate::server::queues::due::Due;
use crate::types::LocalTime;

/// The approximate length of an answer without the state machine's output.
const FRAME_BYTES: usize = 32;

/// The maximum number of queries of one client that travel to the thread of the state machine
/// together.
const QUERIES_PER_TRIP: usize = 64;

/// The queries of all clients together may take so long without a pause.
const QUERIES_NS: u64 = 10_000_000;

/// The time after which a client's turn ends. Commands and pings wait for it. A short turn would
/// starve queries between slow commands.
const TURN_NS: u64 = 100_000_000;

/// The pause. A mere yield is not enough: the node's lock is not fair, and a busy runtime seldom
/// checks its timers.
const PAUSE_NS: u64 = 100_000;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Waits until the state machine can answer queries, and keeps it from applying commands
    /// meanwhile.
    pub(in crate::server) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.turns.acquire().await.ok()
    }

    /// Sends the node a request from within this process. A query comes back when it may be
    /// answered.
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

    /// The next answers for one client, as many as are handed to its stream at once. Only the last
    /// one may be long. Queries are answered during a turn. Without one, the batch ends before the
    /// first query.
    pub(in crate::server) async fn answer(
        &self,
        due: &mut Due,
        turn: Option<SemaphorePermit<'_>>,
    ) -> Vec<Ready> {
        let until =
            if turn.is_some() { self.env.now().plus_ns(TURN_NS) } else { LocalTime(u64::MAX) };
        let (mut batch, mut bytes) = (Vec::<Ready>::new(), 0);
        while bytes < self.limits.write_bytes
            && (batch.is_empty() || turn.is_none() || self.env.now() < until)
        {
            let before = batch.len();
            if let Some(ready) = due.take_reply() {
                batch.push(ready);
            } else if let Some(turn) = &turn {
                let queries =
                    due.queries(if self.profile.has_slow_queries { QUERIES_PER_TRIP } else { 1 });
                let replies =
                    self.answer_some(turn, queries, self.limits.write_bytes - bytes, until).await;
                batch.extend(replies.into_iter().filter_map(|reply| due.take_query(reply)));
            }
            if batch.len() == before {
                break;
            }
            bytes += batch[before..].iter().map(|ready| length(&ready.reply)).sum::<usize>();
        }
        batch
    }

    /// Answers a query that the node has released for an answer.
    pub(in crate::server) async fn answer_one(
        &self,
        turn: &SemaphorePermit<'_>,
        to: RequestId,
        query: &Bytes,
    ) -> Reply {
        let replies = self.answer_some(turn, vec![(to, query.clone())], 0, LocalTime(0)).await;
        replies.into_iter().next().unwrap_or(Reply::Unknown)
    }

    /// Answers the first query, and further ones until the answers fill `room_bytes` or the time is
    /// over. Slow queries travel to the thread of the state machine together.
    async fn answer_some(
        &self,
        turn: &SemaphorePermit<'_>,
        queries: Vec<(RequestId, Bytes)>,
        room_bytes: usize,
        until: LocalTime,
    ) -> Vec<Reply> {
        let Some((to, first)) = queries.first().cloned() else { return Vec::new() };
        let tickets = Vec::from_iter(queries.iter().map(|(ticket, _)| *ticket));
        let trip = Trip { queries, room_bytes, until, env: self.env.clone() };
        let Some(Ok(read)) = self
            .profile
            .has_slow_queries
            .then(|| self.read_in_background(trip, |machine, trip| trip.run(machine)))
        else {
            return vec![self.answer_here(turn, to, &first).await];
        };

        let replies = match read.await {
            Ok((applied, Ok(outputs))) if self.halted().is_none() => {
                let reply = |output: Result<Bytes, String>| match output
                    .or_else(|why| self.no_answer(&why).ok_or(()))
                {
                    Ok(output) => Reply::Answered { applied, output },
                    Err(()) => Reply::Refused(Refused::Unreadable),
                };
                outputs.into_iter().map(reply).collect()
            }
            _ => vec![Reply::Refused(Refused::NotReady)],
        };

        let (state, now) = (&mut *self.state(), self.env.now());
        for (to, reply) in tickets.into_iter().zip(&replies) {
            state.tap.effect(now, &Effect::Reply { to, reply: reply.clone() });
        }
        replies
    }

    fn no_answer(&self, panic: &str) -> Option<Bytes> {
        self.profile.gate.as_ref()?.no_answer(&format!("the query panicked: {panic}"))
    }

    /// Answers a query under the node's lock. The turn lasts through a pause. Otherwise another
    /// client's query would fill the pause, or a slow command would come between any two queries.
    async fn answer_here(
        &self,
        _turn: &SemaphorePermit<'_>,
        to: RequestId,
        query: &Bytes,
    ) -> Reply {
        if self.queried_ns.load(Ordering::Relaxed) >= QUERIES_NS {
            self.queried_ns.store(0, Ordering::Relaxed);
            self.env.pause_until(self.env.now().plus_ns(PAUSE_NS)).await;
        }

        // Before the lock, as in `handle`.
        let _told = self.report_panic();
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

/// The approximate length of a reply in a stream.
const fn length(reply: &Reply) -> usize {
    FRAME_BYTES + bytes_of(reply)
}

/// Queries on their way to the thread of the state machine.
struct Trip<E> {
    queries: Vec<(RequestId, Bytes)>,
    room_bytes: usize,
    until: LocalTime,
    env: E,
}

impl<E: Env> Trip<E> {
    /// Returns the output of each query that was answered, or the message of its panic.
    fn run(mut self, machine: &impl StateMachine) -> Vec<Result<Bytes, String>> {
        let mut outputs = Vec::with_capacity(self.queries.len());
        for (_, query) in &self.queries {
            let output = catch_unwind(AssertUnwindSafe(|| machine.query(query)))
                .map_err(|panic| words_of(&*panic));
            let bytes = output.as_ref().map_or(usize::MAX, |output| FRAME_BYTES + output.len());
            self.room_bytes = self.room_bytes.saturating_sub(bytes);
            outputs.push(output);
            if self.room_bytes == 0 || self.env.now() >= self.until {
                break;
            }
        }
        outputs
    }
}
