//! A client's connection: its requests go to the node, and the answers come back in any order.
//!
//! A place for the answer is reserved before the next request is read. So a client that sends
//! requests and reads no answers is not read any more, and no queue grows. Requests that arrive
//! together are handed to the node together.
//!
//! Not here: how answers are sent ([`crate::server::queues::answers`]), how the state machine
//! treats sessions ([`crate::applier`]). The other end: [`crate::server::client`].

use std::sync::Arc;

use tokio::io::AsyncReadExt as _;
use tokio::sync::mpsc::error::SendError;
use tokio::sync::mpsc::{self, OwnedPermit};
use tokio::sync::{Notify, OwnedSemaphorePermit};

use crate::applier::StateMachine;
use crate::node::request::{Refused, Reply};
use crate::server::env::Env;
use crate::server::env::tasks::Tasks;
use crate::server::peers::handshake::Identified;
use crate::server::queues::answers::{Answer, Numbered, ReplyTo};
use crate::server::shared_node::SharedNode;
use crate::server::stats::add;
use crate::server::wire::codec::Incoming;
use crate::types::LocalTime;

type AnswerPlace = OwnedPermit<Numbered>;

/// Serves a client until it hangs up, falls silent, violates the protocol, or does not take its
/// answers.
pub(in crate::server) async fn serve<S, E>(
    shared: Arc<SharedNode<S, E>>,
    tasks: Arc<Tasks<E>>,
    place: OwnedSemaphorePermit,
    identified: Identified<E>,
) where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let Identified { stream, mut receiver, .. } = identified;
    let role = shared.env.role(&stream);
    let (mut read_half, write_half) = tokio::io::split(stream);
    let (answers, waiting) = mpsc::channel(shared.limits.session_requests_max);
    let (share, pinged) = (shared.room.share(), Arc::new(Notify::new()));
    let is_older = !receiver.abilities().reads_second_format;

    // Not owned by the reader: after it has ended, the accepted requests are still answered.
    tasks.spawn(super::writer::send_all(
        Arc::clone(&shared),
        place,
        write_half,
        waiting,
        Arc::clone(&pinged),
        is_older,
    ));

    let (env, idle_ns) = (shared.env.clone(), shared.limits.session_idle_ns);
    let mut idle = Idle::new(env.now(), idle_ns);
    let mut silence = std::pin::pin!(env.sleep_until(idle.doubted_at()));
    loop {
        match receiver.next() {
            Ok(Some(Incoming::Request { id, request })) => {
                add(&shared.counters.frames_received, 1);
                let Ok(place) = place_for_answer(&shared, &answers, &pinged).await else {
                    return;
                };
                let reply_to = ReplyTo::Session(id, place, Arc::clone(&share));
                if role.may_send(&request) {
                    shared.accept(request, reply_to);
                } else {
                    reply_to.send(Answer::Reply(Reply::Refused(Refused::NotAllowed), None));
                }
            }
            Ok(Some(Incoming::Ping)) => {
                add(&shared.counters.frames_received, 1);
                pinged.notify_one();
            }
            Ok(None) => {
                shared.serve_accepted();
                let read = tokio::select! {
                    biased;
                    // No answer can be sent any more. A client that pings would wait for its
                    // answers for ever.
                    () = answers.closed() => return,
                    read = read_half.read_buf(receiver.buffer()) => read.unwrap_or(0),
                    () = &mut silence => {
                        let now = env.now();
                        let Some(again) = idle.look(now) else {
                            add(&shared.counters.idle_closed, 1);
                            shared.log_silent_client(now, now.0.saturating_sub(idle.heard.0));
                            return;
                        };
                        silence.set(env.sleep_until(again));
                        continue;
                    }
                };
                if read == 0 {
                    add(&shared.counters.cut_off, u64::from(receiver.end().is_err()));
                    return;
                }
                idle = Idle::new(env.now(), idle_ns);
                add(&shared.counters.bytes_received, read as u64);
            }
            Ok(Some(_)) | Err(_) => {
                shared.serve_accepted();
                add(&shared.counters.malformed, 1);
                return;
            }
        }
    }
}

/// Reserves a place for one more answer. If none is free, the accepted requests are served first,
/// because only their answers free a place.
///
/// The client's pings are not read meanwhile. So it gets their answers unasked, or it would take
/// the server for dead.
async fn place_for_answer<S, E>(
    shared: &SharedNode<S, E>,
    answers: &mpsc::Sender<Numbered>,
    pinged: &Notify,
) -> Result<AnswerPlace, SendError<()>>
where
    S: StateMachine + Send + 'static,
    E: Env,
{
    if let Ok(place) = answers.clone().try_reserve_owned() {
        return Ok(place);
    }
    shared.serve_accepted();
    loop {
        tokio::select! {
            biased;
            place = answers.clone().reserve_owned() => return place,
            () = shared.env.sleep_until(shared.env.now().plus_ns(shared.limits.keepalive_ns)) =>
                pinged.notify_one(),
        }
    }
}

/// The time in which a client has sent nothing.
///
/// It ends only after a second look. A process that was stopped may see its timers before the bytes
/// that came meanwhile.
struct Idle {
    heard: LocalTime,
    limit_ns: u64,
    is_doubted: bool,
}

impl Idle {
    const fn new(heard: LocalTime, limit_ns: u64) -> Self {
        Self { heard, limit_ns, is_doubted: false }
    }

    /// The least time between the two looks.
    const fn grace_ns(&self) -> u64 {
        self.limit_ns / 8
    }

    fn doubted_at(&self) -> LocalTime {
        self.heard.plus_ns(self.limit_ns - self.grace_ns())
    }

    /// Returns when to look again, or `None` if the connection is over.
    fn look(&mut self, now: LocalTime) -> Option<LocalTime> {
        if now < self.doubted_at() {
            return Some(self.doubted_at());
        }
        let was_doubted = std::mem::replace(&mut self.is_doubted, true);
        (!was_doubted).then(|| now.plus_ns(self.grace_ns()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_client_is_given_up_at_the_limit() {
        let mut idle = Idle::new(LocalTime(100), 800);
        assert_eq!(idle.look(LocalTime(799)), Some(LocalTime(800)));
        assert_eq!(idle.look(LocalTime(800)), Some(LocalTime(900)));
        assert_eq!(idle.look(LocalTime(900)), None);
    }

    #[test]
    fn a_process_that_was_stopped_reads_before_it_gives_up() {
        let mut idle = Idle::new(LocalTime(100), 800);
        assert_eq!(idle.look(LocalTime(5_000)), Some(LocalTime(5_100)));
        assert_eq!(idle.look(LocalTime(5_100)), None);
    }
}
