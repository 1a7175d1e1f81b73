//! Answers on their way to clients, and the limits on their size.
//!
//! A query is answered when its client's connection can take the answer, not as soon as the node
//! could answer it. So a client that asks much and reads slowly has only one long answer in memory.
//! All long answers together have a limit as well. An answer that finds no room waits in line, and
//! is not in memory meanwhile.
//!
//! Answers to commands are made when the commands are applied, even if the client does not read
//! them. Those of one client may take a quarter of their room. An answer without room is replaced
//! by `Reply::Unknown`, and the client may ask again with the same number.
//!
//! Answers to queries and answers to commands have half of the room each. In one common room, a
//! query could wait for ever for the room of answers that are queued behind it.
//!
//! Not here: the requests of clients ([`crate::server::requests::connection`]).

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::mpsc::OwnedPermit;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::fence::Fence;
use crate::node::request::Reply;
use crate::process::RequestId;
use crate::server::limits::Limits;
use crate::server::stats::{Counters, add};

/// An answer for a client.
#[derive(Debug)]
pub(in crate::server) enum Answer {
    /// A finished reply. A long one holds its room.
    Reply(Reply, Option<Taken>),
    /// A query that the node answers as soon as the client's connection can take the answer.
    Query(RequestId, Bytes),
}

/// An answer under the id that the client chose for its request.
pub(in crate::server) type Numbered = (u64, Answer);

/// The destination of an answer.
pub(in crate::server) enum ReplyTo {
    /// A client's connection: the request's id, a place in the connection's queue, and the client's
    /// share of the room.
    Session(u64, OwnedPermit<Numbered>, Arc<Semaphore>),
    /// A caller in this process.
    Caller(oneshot::Sender<Answer>),
    /// A caller in this process whose request only this member may append.
    Fenced(Fence, oneshot::Sender<Answer>),
}

impl ReplyTo {
    /// Sends the reply to a request.
    pub(in crate::server) fn send_reply(self, reply: Reply, room: &Room, counters: &Counters) {
        let answer = match &self {
            Self::Session(_, _, share) => room.admit(reply, share, counters),
            Self::Caller(_) | Self::Fenced(..) => Answer::Reply(reply, None),
        };
        self.send(answer);
    }

    pub(in crate::server) fn send(self, answer: Answer) {
        match self {
            Self::Session(id, place, _) => {
                place.send((id, answer));
            }
            // A caller that has gone needs no answer.
            Self::Caller(caller) | Self::Fenced(_, caller) => drop(caller.send(answer)),
        }
    }
}

/// The room of a long answer until it is sent, both in the total of all clients and in the client's
/// share.
#[derive(Debug)]
pub(in crate::server) struct Taken {
    _among_all: OwnedSemaphorePermit,
    _of_client: Option<OwnedSemaphorePermit>,
}

/// Room for the long answers of all clients, in bytes.
pub(in crate::server) struct Room {
    queries: Arc<Semaphore>,
    commands: Arc<Semaphore>,
    /// The size of each half.
    bytes_max: usize,
    /// Longest answer that needs no room, because each client has a buffer for it.
    short_bytes: usize,
}

impl Room {
    pub(in crate::server) fn new(limits: &Limits) -> Self {
        let bytes_max = limits.answers_bytes_max.div_ceil(2);
        let half = || Arc::new(Semaphore::new(bytes_max));
        Self { queries: half(), commands: half(), bytes_max, short_bytes: limits.write_bytes }
    }

    /// The room that a long answer needs; `None` for a short one. An answer that is longer than its
    /// half needs all of it.
    pub(in crate::server) fn needed(&self, reply: &Reply) -> Option<u32> {
        let bytes = bytes_of(reply);
        (bytes > self.short_bytes)
            .then(|| u32::try_from(bytes.min(self.bytes_max)).unwrap_or(u32::MAX))
    }

    /// The share of the room for one client's answers to commands.
    pub(in crate::server) fn share(&self) -> Arc<Semaphore> {
        Arc::new(Semaphore::new(self.share_bytes()))
    }

    fn share_bytes(&self) -> usize {
        (self.bytes_max / 4).max(1)
    }

    pub(in crate::server) fn try_take(&self, bytes: u32) -> Option<Taken> {
        let among_all = Arc::clone(&self.queries).try_acquire_many_owned(bytes).ok()?;
        Some(Taken { _among_all: among_all, _of_client: None })
    }

    /// Waits in line for room. The semaphore is never closed.
    pub(in crate::server) async fn take(&self, bytes: u32) -> Option<Taken> {
        let among_all = Arc::clone(&self.queries).acquire_many_owned(bytes).await.ok()?;
        Some(Taken { _among_all: among_all, _of_client: None })
    }

    /// Returns the reply with its room, or `Reply::Unknown` if there is no room for it.
    fn admit(&self, reply: Reply, share: &Arc<Semaphore>, counters: &Counters) -> Answer {
        let Some(bytes) = self.needed(&reply) else { return Answer::Reply(reply, None) };
        let of_client = bytes.min(u32::try_from(self.share_bytes()).unwrap_or(u32::MAX));
        let of_client = Arc::clone(share).try_acquire_many_owned(of_client).ok();
        match of_client
            .as_ref()
            .and_then(|_| Arc::clone(&self.commands).try_acquire_many_owned(bytes).ok())
        {
            Some(among_all) => {
                Answer::Reply(reply, Some(Taken { _among_all: among_all, _of_client: of_client }))
            }
            None => {
                add(&counters.answers_without_room, 1);
                Answer::Reply(Reply::Unknown, None)
            }
        }
    }
}

/// The length of the state machine's output in bytes.
pub(in crate::server) const fn bytes_of(reply: &Reply) -> usize {
    match reply {
        Reply::Applied { output, .. }
        | Reply::Answered { output, .. }
        | Reply::SnapshotBytes(output) => output.len(),
        _ => 0,
    }
}

/// A reply that is about to be sent.
pub(in crate::server) struct Ready {
    pub(in crate::server) id: u64,
    pub(in crate::server) reply: Reply,
    pub(in crate::server) room: Option<Taken>,
    /// The query that the reply answers, if it answers one.
    pub(in crate::server) query: Option<(RequestId, Bytes)>,
}
