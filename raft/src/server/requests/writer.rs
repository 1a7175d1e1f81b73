//! The task that writes responses to a client's connection.
//!
//! Not here: the limits on their memory ([`crate::server::queues::answers`]).

use std::sync::Arc;

use bytes::BytesMut;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc::{self};
use tokio::sync::{Notify, OwnedSemaphorePermit};

use crate::applier::StateMachine;
use crate::node::request::{Refused, Reply};
use crate::server::env::Env;
use crate::server::env::tasks::time_limit;
use crate::server::queues::answers::{Numbered, Ready};
use crate::server::queues::due::Due;
use crate::server::shared_node::SharedNode;
use crate::server::stats::add;
use crate::server::wire::codec;

/// Sends a client its answers, and answers its pings.
///
/// Ends when the reader has ended and every request has its answer, or when an answer cannot be
/// sent. It holds the client's place until then. Otherwise clients that ask and hang up could leave
/// more behind than the limit on clients allows.
pub(super) async fn send_all<S, E>(
    shared: Arc<SharedNode<S, E>>,
    _place: OwnedSemaphorePermit,
    stream: impl AsyncWrite + Unpin,
    answers: mpsc::Receiver<Numbered>,
    pinged: Arc<Notify>,
    is_older: bool,
) where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let mut speaker =
        Speaker { shared: &shared, stream, pinged: &pinged, is_older, bytes: BytesMut::new() };
    let mut due = Due::new(answers);
    loop {
        let is_query = tokio::select! {
            biased;
            is_query = due.wait() => match is_query {
                Some(is_query) => is_query,
                None => return,
            },
            () = pinged.notified() => {
                if speaker.ping().await {
                    continue;
                }
                return;
            }
        };

        // While a command takes its time, the client hears that the server is alive.
        let turn = if is_query { speaker.wait_for(shared.turn()).await } else { None };
        if is_query && turn.is_none() {
            return;
        }

        let mut batch = shared.answer(&mut due, turn).await;
        let Some(last) = batch.pop() else { continue };
        batch.iter_mut().for_each(|ready| speaker.encode(ready));
        if !speaker.finish(last).await {
            return;
        }
    }
}

/// The sending end of a client's connection.
struct Speaker<'a, S: StateMachine, E: Env, T> {
    shared: &'a SharedNode<S, E>,
    stream: T,
    /// Notified when the client has pinged. Pings that arrive together have one answer. Any other
    /// answer also shows that the server is alive.
    pinged: &'a Notify,
    /// True if the client knows only the first encoding of values.
    is_older: bool,
    bytes: BytesMut,
}

impl<S, E, T> Speaker<'_, S, E, T>
where
    S: StateMachine + Send + 'static,
    E: Env,
    T: AsyncWrite + Unpin,
{
    /// Sends the encoded answers, and after them the last answer of a batch. That one may be long.
    /// If there is no room for it, it waits, and is not in memory meanwhile.
    async fn finish(&mut self, mut last: Ready) -> bool {
        let room = &self.shared.room;
        if let (Some(bytes), Some((ticket, query))) = (room.needed(&last.reply), &last.query) {
            last.room = room.try_take(bytes);
            if last.room.is_none() {
                last.reply = Reply::Unknown;
                last.room = self.wait_for(self.shared.room.take(bytes)).await;
                if last.room.is_none() {
                    return false;
                }
                // The new answer may be longer than the one that the room was taken for. The
                // difference is not counted.
                let Some(turn) = self.wait_for(self.shared.turn()).await else { return false };
                last.reply = self.shared.answer_one(&turn, *ticket, query).await;
            }
        }

        self.encode(&mut last);
        last.reply = Reply::Unknown;
        let sent = self.send().await;
        if last.room.is_some() {
            // An idle client keeps no more than a buffer for short answers.
            self.bytes = BytesMut::new();
        }
        sent
    }

    /// Waits in a line, and answers the client's pings meanwhile. `None` if the client does not
    /// take even those answers.
    ///
    /// The wait ends even in the middle of such an answer, whose rest goes out with the next one.
    /// Otherwise a client that reads nothing would keep the place from all others.
    async fn wait_for<W>(&mut self, place: impl Future<Output = Option<W>>) -> Option<W> {
        let answer_pings = async {
            self.pinged.notified().await;
            while self.ping().await {
                self.pinged.notified().await;
            }
        };
        tokio::select! {
            biased;
            place = place => place,
            () = answer_pings => None,
        }
    }

    async fn ping(&mut self) -> bool {
        let before = self.bytes.len();
        codec::encode_ping(&mut self.bytes);
        self.count_frame(before);
        self.send().await
    }

    /// Counts the frame that was encoded after this many bytes.
    fn count_frame(&self, before: usize) {
        add(&self.shared.counters.frames_sent, 1);
        add(&self.shared.counters.bytes_sent, (self.bytes.len() - before) as u64);
    }

    /// Writes the encoded bytes to the stream. Returns false if the client does not take them in
    /// time.
    async fn send(&mut self) -> bool {
        let (env, limits, counters) =
            (&self.shared.env, &self.shared.limits, &self.shared.counters);
        let deadline = env.now().plus_ns(limits.write_deadline_ns(self.bytes.len()));
        let (stream, bytes) = (&mut self.stream, &mut self.bytes);
        let sent = async {
            stream.write_all_buf(bytes).await?;
            stream.flush().await
        };
        tokio::select! {
            biased;
            sent = sent => sent.is_ok(),
            () = time_limit(env, deadline) => {
                add(&counters.write_timeouts, 1);
                false
            }
        }
    }

    fn encode(&mut self, Ready { id, reply, .. }: &mut Ready) {
        let (before, gate, limits) =
            (self.bytes.len(), self.shared.profile.gate.as_ref(), &self.shared.limits.codec);
        if let (Reply::Applied { output, .. } | Reply::Answered { output, .. }, Some(gate), true) =
            (&mut *reply, gate, self.is_older)
        {
            gate.for_older_client(output);
        }

        if let Err(too_long) = codec::encode_reply(*id, reply, limits, &mut self.bytes) {
            add(&self.shared.counters.dropped_too_long, 1);
            // The client must not wait for it. Only a query is sure to have had no effect.
            let short = match (
                &*reply,
                gate.and_then(|gate| {
                    gate.no_answer(&format!("its answer is too long for a {too_long}"))
                }),
            ) {
                (Reply::Answered { .. }, _) => Reply::Refused(Refused::TooLarge),
                (&Reply::Applied { index, .. }, Some(output)) => Reply::Applied { index, output },
                _ => Reply::Unknown,
            };
            let _short = codec::encode_reply(*id, &short, limits, &mut self.bytes);
        }
        self.count_frame(before);
    }
}
