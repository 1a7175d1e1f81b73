//! A client's connection to one server. Requests go out, and answers come back in any order.
//!
//! It connects when it is created. When the connection breaks or the server falls silent, it
//! connects again, with growing pauses. A request without an answer was either never sent, or its
//! effect is unknown ([`Unanswered`]). The caller decides which member to ask next, and whether to
//! repeat a request under the same session and sequence number.
//!
//! Not here: the detection of a dead server (`pulse`). The other end: `requests/connection.rs`.

pub(super) mod probe;
mod pulse;

use std::io::{self, ErrorKind};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use bytes::BytesMut;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{Semaphore, mpsc, oneshot};

use self::pulse::{Beat, Pulse};
use super::connecting::backoff::Backoff;
use super::connecting::cluster_pin::ClusterPin;
use super::connecting::dialling::{self, Handshake, Trouble};
use super::env::tasks::lock;
use super::env::{Env, Task as _};
use super::network::Denial;
use super::wire::Hello;
use super::wire::codec::{self, Incoming, Receiver};
use crate::node::request::{Refused, Reply, Request};
use crate::scale::Scale;
use crate::server::env::tasks::{let_others_run, time_limit};
use crate::server::outstanding::Outstanding;
use crate::types::{BootNumber, ClusterId, NodeId};

/// Additional time for each KiB of a write: a rate of one megabyte per second.
const WRITE_NS_PER_KIB: u64 = 1_000_000;

/// The connections that are made through a load balancer to reach one member: at first, and while
/// that member is missing.
const BALANCER_TRIES: (usize, usize) = (48, 6);

/// The pauses between dials grow this many times longer if the server is full, because each dial
/// costs it a handshake.
const FULL_REDIAL_FACTOR: u64 = 8;

/// The connection broke, or there was none. It is unknown whether the request had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the connection was lost before an answer came")]
pub struct Lost;

/// Why a request has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Unanswered {
    /// The request had no effect and never will have.
    #[error("the request was never sent")]
    NeverSent,
    /// The request may have taken effect, or may still do so.
    #[error("the request was sent and no answer came")]
    Unknown,
}

/// The target of a client's connection, and its limits. The times that a caller passes here do not
/// grow with the election timeout.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster that must answer.
    pub cluster: ClusterId,
    /// The member that must answer.
    pub node: NodeId,
    /// Its address.
    pub address: String,
    /// Sizes of frames.
    pub codec: codec::Limits,
    /// Requests that may wait for an answer. Further ones wait until one of these has ended.
    /// Default 256.
    pub requests_max: usize,
    /// Time limit for each of these: the lookup of the name, connecting to an address, the
    /// handshake there, and a write. A write has a millisecond more for each KiB. Default 1 s.
    #[doc(alias = "timeout")]
    pub patience_ns: u64,
    /// Something is sent at least this often. Default 10 s.
    pub keepalive_ns: u64,
    /// Pause after the first failed dial, and the longest one. Default 10 ms and 1 s.
    pub redial_ns: (u64, u64),
    /// A server that has not answered a ping for this long is disconnected, and its open requests
    /// are lost. Servers of release 0.1.0 do not answer pings and may be silent for ever. Default 3
    /// s.
    pub silence_ns: u64,
}

impl Options {
    /// The defaults.
    #[must_use]
    pub fn new(cluster: ClusterId, node: NodeId, address: impl Into<String>) -> Self {
        Self {
            cluster,
            node,
            address: address.into(),
            codec: codec::Limits::default(),
            requests_max: 256,
            patience_ns: 1_000_000_000,
            keepalive_ns: 10_000_000_000,
            redial_ns: (10_000_000, 1_000_000_000),
            silence_ns: 3_000_000_000,
        }
    }
}

/// A client of one server. Dropping it ends its tasks.
pub struct Client<E: Env> {
    env: E,
    requests: mpsc::Sender<Question>,
    /// Places for the requests that wait for an answer.
    places: Arc<Semaphore>,
    trouble: Arc<Mutex<Option<Trouble>>>,
    /// True if a request was not sent since [`Self::was_missed`].
    missed: AtomicBool,
    /// The lock only makes the client `Sync`.
    task: Mutex<E::Task>,
}

/// A request that is not sent yet. The connection takes it to send it, and a caller that gives up
/// takes it back.
type Offer = Arc<Mutex<Option<Request>>>;

struct Question {
    offer: Offer,
    /// Dropped if there will be no answer.
    answer: oneshot::Sender<Reply>,
}

/// The answer that an earlier attempt may still get.
pub(super) type Pending = Option<oneshot::Receiver<Reply>>;

/// Requests that were sent and are not answered. `None` once the connection is over.
type OpenRequests = Arc<Mutex<Option<Outstanding<oneshot::Sender<Reply>>>>>;

impl<E: Env> Drop for Client<E> {
    fn drop(&mut self) {
        lock(&self.task).abort();
    }
}

impl<E: Env> Client<E> {
    /// Begins to connect. Requests that are made meanwhile wait for the connection.
    #[must_use]
    pub fn new(env: E, options: Options) -> Self {
        Self::bound(env, options, ClusterPin::with_fixed_options().into())
    }

    /// Like [`Self::new`], for one of several connections to a cluster.
    #[inline(never)]
    pub(super) fn bound(env: E, mut options: Options, cluster_pin: Arc<ClusterPin>) -> Self {
        options.requests_max = options.requests_max.clamp(1, Semaphore::MAX_PERMITS);
        let (requests, questions) = mpsc::channel(options.requests_max);
        let places = Arc::new(Semaphore::new(options.requests_max));
        let trouble = Arc::default();
        let connector = Connector {
            env: env.clone(),
            options,
            cluster_pin,
            places: Arc::clone(&places),
            questions,
            trouble: Arc::clone(&trouble),
            scale: Scale::default(),
        };
        let task = Mutex::new(env.spawn(connector.stay_connected()));
        Self { env, requests, places, trouble, missed: false.into(), task }
    }

    /// Sends a request, and waits for the answer as long as the server is there.
    ///
    /// # Errors
    /// If there is no connection, or it ends before the answer comes.
    pub async fn call(&self, request: Request) -> Result<Reply, Lost> {
        self.offer(&Arc::new(Mutex::new(Some(request))), &mut None).await.ok_or(Lost)
    }

    /// Sends a request, and waits for the answer for at most `patience_ns`.
    ///
    /// # Errors
    /// If no answer has come in time. The error says whether the request was sent.
    pub async fn ask(&self, request: Request, patience_ns: u64) -> Result<Reply, Unanswered> {
        self.ask_or_wait(request, patience_ns, &mut None).await
    }

    /// Like [`Self::ask`], but leaves a request without an answer in `pending`. The next call with
    /// it waits for that answer and sends no copy, unless the connection has ended.
    pub(super) async fn ask_or_wait(
        &self,
        request: Request,
        patience_ns: u64,
        pending: &mut Pending,
    ) -> Result<Reply, Unanswered> {
        if let Some(mut earlier) = pending.take() {
            match earlier.try_recv() {
                Ok(reply) => return Ok(reply),
                Err(TryRecvError::Empty) => *pending = Some(earlier),
                Err(TryRecvError::Closed) => {}
            }
        }

        let offer = Arc::new(Mutex::new(pending.is_none().then_some(request)));
        let deadline = self.env.now().plus_ns(patience_ns);
        let answer = tokio::select! {
            biased;
            answer = self.offer(&offer, pending) => answer,
            () = self.env.sleep_until(deadline) => None,
        };
        if answer.is_none() && lock(&offer).take().is_some() {
            *pending = None;
            self.missed.store(true, Relaxed);
            return Err(Unanswered::NeverSent);
        }
        answer.ok_or(Unanswered::Unknown)
    }

    /// The reason why the last attempt to connect failed; `None` if it did not fail.
    #[must_use]
    pub fn trouble(&self) -> Option<Trouble> {
        lock(&self.trouble).clone()
    }

    /// Returns whether a request could not be sent since the last call.
    pub(super) fn was_missed(&self) -> bool {
        self.missed.swap(false, Relaxed)
    }

    async fn offer(&self, offer: &Offer, pending: &mut Pending) -> Option<Reply> {
        let _place = self.places.acquire().await.ok()?;
        if pending.is_none() {
            let (answer, answered) = oneshot::channel();
            self.requests.send(Question { offer: Arc::clone(offer), answer }).await.ok()?;
            *pending = Some(answered);
        }
        let answer = pending.as_mut()?.await.ok();
        *pending = None;
        answer
    }
}

struct Connector<E: Env> {
    env: E,
    options: Options,
    cluster_pin: Arc<ClusterPin>,
    questions: mpsc::Receiver<Question>,
    places: Arc<Semaphore>,
    trouble: Arc<Mutex<Option<Trouble>>>,
    /// The scale of the times in `options`, for the present dial or connection.
    scale: Scale,
}

/// Aborts the reader when the connection ends.
struct Reading<T: super::env::Task>(T);

impl<T: super::env::Task> Drop for Reading<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl<E: Env> Connector<E> {
    async fn stay_connected(mut self) {
        let (min_ns, max_ns) = self.options.redial_ns;
        let full_max_ns = if self.cluster_pin.has_fixed_options {
            max_ns
        } else {
            max_ns.saturating_mul(FULL_REDIAL_FACTOR)
        };
        let seed = self.env.entropy();
        let [mut backoff, mut full_backoff] =
            [max_ns, full_max_ns].map(|max_ns| Backoff::new(min_ns, max_ns, seed));
        let mut has_timed_out = false;
        loop {
            self.rescale(if has_timed_out {
                self.cluster_pin.pace.after_timeout()
            } else {
                self.cluster_pin.pace.of_attempts()
            });
            let timeout_at = self.env.now().plus_ns(self.patience_ns());
            let connected = self.connect().await;
            has_timed_out = self.env.now() >= timeout_at;
            let is_full = matches!(connected, Err(Trouble::Full { .. }));

            match connected {
                Ok((stream, receiver)) => {
                    *lock(&self.trouble) = None;
                    let since = self.env.now();
                    self.rescale(self.cluster_pin.pace.of_attempts());
                    self.serve(stream, receiver).await;
                    if self.env.now() >= since.plus_ns(max_ns) {
                        backoff.reset();
                        full_backoff.reset();
                    }
                }
                Err(trouble) => self.note(trouble),
            }

            let pause_ns =
                if is_full { full_backoff.next_delay_ns() } else { backoff.next_delay_ns() };
            self.refuse_while(self.env.sleep_until(self.env.now().plus_ns(pause_ns))).await;
        }
    }

    fn rescale(&mut self, scale: Scale) {
        if !self.cluster_pin.has_fixed_options {
            self.scale = scale;
        }
    }

    fn patience_ns(&self) -> u64 {
        self.scale.ns(self.options.patience_ns)
    }

    /// Notes why there is no connection, and logs it if the kind of reason has changed.
    fn note(&self, trouble: Trouble) {
        let mut known = lock(&self.trouble);
        let kind = |trouble: &Trouble| (std::mem::discriminant(trouble), trouble.denial());
        if known.as_ref().map(kind) != Some(kind(&trouble)) && !self.cluster_pin.is_quiet {
            tracing::warn!(
                target: "squall", member = %self.options.node, %trouble, "cannot reach a member"
            );
        }
        *known = Some(trouble);
    }

    /// Drops all requests while there is no connection, so that their callers try another server at
    /// once.
    async fn refuse_while(&mut self, pause: impl Future<Output = ()>) {
        let mut pause = std::pin::pin!(pause);
        loop {
            tokio::select! {
                biased;
                question = self.questions.recv() => match question {
                    Some(unsent) => drop(unsent),
                    None => return,
                },
                () = &mut pause => return,
            }
        }
    }

    /// Connects to the member at its own address, or else through an entrance.
    async fn connect(&self) -> Result<(E::Stream, Receiver), Trouble> {
        let mut direct = std::pin::pin!(self.reach(&self.options.address));
        let Some(entrances) = &self.cluster_pin.entrances else { return direct.await };
        let mut entered = std::pin::pin!(self.enter(entrances));
        let later = async {
            self.env.sleep_until(self.env.now().plus_ns(dialling::HEAD_START_MAX_NS)).await;
            entered.as_mut().await
        };
        let first = tokio::select! {
            biased;
            direct = &mut direct => direct.map_err(Some),
            entered = later => match entered {
                Some(result) => return result,
                None => Err(None),
            },
        };

        match first {
            Ok(connection) => Ok(connection),
            Err(Some(trouble)) => entered.await.unwrap_or(Err(trouble)),
            Err(None) => direct.await,
        }
    }

    /// Dials each entrance again and again, as long as other members answer there. `None` if this
    /// one never does.
    async fn enter(
        &self,
        entrances: &tokio::sync::Mutex<Vec<String>>,
    ) -> Option<Result<(E::Stream, Receiver), Trouble>> {
        let tries = if lock(&self.trouble).is_none() { BALANCER_TRIES.0 } else { BALANCER_TRIES.1 };
        let entrances = entrances.lock().await;
        let until = self.env.now().plus_ns(self.patience_ns());
        for entrance in entrances.iter() {
            for _ in 0..tries {
                match self.reach(entrance).await {
                    reached @ (Ok(_) | Err(Trouble::Full { .. })) => return Some(reached),
                    Err(Trouble::Stranger { .. } | Trouble::HungUp { .. })
                        if self.env.now() < until => {}
                    Err(_) => break,
                }
            }
        }
        None
    }

    async fn reach(&self, name: &str) -> Result<(E::Stream, Receiver), Trouble> {
        let (Options { cluster, node, codec, .. }, cluster_pin) =
            (&self.options, &*self.cluster_pin);
        let greet = move |stream| async move {
            let began = self.env.now();
            let handshake = handshake_within(cluster_pin, stream, *cluster, *node, *codec).await;
            if let Handshake::Right((_, receiver)) = &handshake {
                let took_ns = self.env.now().0.saturating_sub(began.0);
                cluster_pin
                    .pace
                    .note_handshake(receiver.abilities().told.election_timeout_ns, took_ns);
            }
            handshake
        };
        dialling::reach(&self.env, name, self.patience_ns(), greet).await
    }

    /// Sends requests until the connection is over.
    async fn serve(&mut self, stream: E::Stream, receiver: Receiver) {
        let (read_half, mut write_half) = tokio::io::split(stream);
        let open: OpenRequests = Arc::new(Mutex::new(Some(Outstanding::default())));
        let heard = Arc::new(ServerSigns {
            answers_pings: receiver.abilities().answers_pings.into(),
            anything: false.into(),
        });
        let (over, mut reader_ended) = oneshot::channel::<()>();
        let reading = read(read_half, receiver, Arc::clone(&open), Arc::clone(&heard));
        let _reading = Reading(self.env.spawn(async move {
            reading.await;
            drop(over);
        }));
        let mut next_id = 0;
        let mut bytes = BytesMut::new();
        let mut pulse =
            Pulse::new(self.options.keepalive_ns, self.scale.ns(self.options.silence_ns));
        let next_beat = |pulse: &Pulse| {
            self.env.sleep_until(self.env.now().plus_ns(pulse.pause_ns(heard.answers_pings())))
        };
        let mut beat = std::pin::pin!(next_beat(&pulse));
        loop {
            tokio::select! {
                biased;
                _ = &mut reader_ended => break,
                // Before the requests, so that a busy client still checks the server.
                () = &mut beat => {
                    let owes = lock(&open).as_ref().is_some_and(|open| !open.is_empty());
                    match pulse.beat(
                        heard.answers_pings(), heard.anything.swap(false, Relaxed), owes
                    ) {
                        Beat::Nothing => {}
                        Beat::Ping => codec::encode_ping(&mut bytes),
                        Beat::Over => break,
                    }
                    beat.set(next_beat(&pulse));
                }
                question = self.questions.recv() => match question {
                    Some(question) => self.ask(question, &mut next_id, &open, &mut bytes),
                    None => break,
                },
            }

            // Callers that got their answers together are about to ask again. The runtime would run
            // this task after each of them, so each request would take a write of its own.
            let callers = self.options.requests_max - self.places.available_permits();
            if callers > 1 {
                let_others_run().await;
            }
            while let Ok(question) = self.questions.try_recv() {
                self.ask(question, &mut next_id, &open, &mut bytes);
            }
            match self.send(&mut write_half, &mut bytes).await {
                Ok(()) => {}
                Err(ErrorKind::TimedOut) => break,
                // A server that hung up may have sent answers before.
                Err(_) => {
                    let too_long = self.env.sleep_until(self.env.now().plus_ns(self.patience_ns()));
                    let rest = async {
                        tokio::select! { biased; _ = reader_ended => {}, () = too_long => {} }
                    };
                    self.refuse_while(rest).await;
                    break;
                }
            }
        }
        // Dropping these senders tells the waiting callers that no answer will come.
        drop(lock(&open).take());
    }

    async fn send(
        &self,
        stream: &mut (impl AsyncWrite + Unpin),
        bytes: &mut BytesMut,
    ) -> Result<(), ErrorKind> {
        let kib = bytes.len() as u64 / 1024;
        let patience_ns = self.patience_ns().saturating_add(kib.saturating_mul(WRITE_NS_PER_KIB));
        let deadline = self.env.now().plus_ns(patience_ns);
        let sent = async {
            stream.write_all_buf(bytes).await?;
            stream.flush().await
        };
        tokio::select! {
            biased;
            sent = sent => sent.map_err(|error: io::Error| error.kind()),
            () = time_limit(&self.env, deadline) => Err(ErrorKind::TimedOut),
        }
    }

    fn ask(
        &self,
        Question { offer, answer }: Question,
        next_id: &mut u64,
        open: &OpenRequests,
        bytes: &mut BytesMut,
    ) {
        if answer.is_closed() {
            return;
        }
        let Some(request) = lock(&offer).take() else { return };

        *next_id += 1;
        if codec::encode_request(*next_id, &request, &self.options.codec, bytes).is_err() {
            // The request is longer than any server accepts, so it certainly had no effect.
            drop(answer.send(Reply::Refused(Refused::TooLarge)));
            return;
        }

        if let Some(open) = &mut *lock(open) {
            if open.len() >= self.options.requests_max {
                // Callers that gave up have freed their places for others. Their entries here must
                // not pile up.
                open.retain(|answer| !answer.is_closed());
            }
            open.push(*next_id, answer);
        }
    }
}

/// The reader's knowledge about the server.
struct ServerSigns {
    answers_pings: AtomicBool,
    /// True if anything has arrived since the last beat.
    anything: AtomicBool,
}

impl ServerSigns {
    fn answers_pings(&self) -> bool {
        self.answers_pings.load(Relaxed)
    }
}

/// Sends a client's handshake for a member, and checks which member answers.
pub(super) async fn do_handshake<T>(
    stream: T,
    cluster: ClusterId,
    node: NodeId,
    limits: codec::Limits,
) -> Handshake<(T, Receiver)>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    handshake_within(&ClusterPin::of_member(Scale::default()), stream, cluster, node, limits).await
}

async fn handshake_within<T>(
    cluster_pin: &ClusterPin,
    mut stream: T,
    cluster: ClusterId,
    node: NodeId,
    limits: codec::Limits,
) -> Handshake<(T, Receiver)>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    let mut bytes = BytesMut::new();
    codec::encode_client_hello(
        &Hello { cluster, from: None, to: node, boot: BootNumber(0) },
        cluster_pin.is_privileged,
        &mut bytes,
    );

    let said = async {
        stream.write_all(&bytes).await?;
        stream.flush().await
    };
    if let Err(error) = said.await {
        return Handshake::failed(&error);
    }

    let mut receiver = Receiver::new(limits);
    let found = loop {
        match receiver.next() {
            Ok(Some(Incoming::Hello(Hello {
                cluster: theirs, from: Some(peer), boot, ..
            }))) => {
                let told = &receiver.abilities().told;
                if theirs != cluster || peer.node != node {
                    break format!("member {} of cluster {}", peer.node, theirs.0);
                } else if told.is_starting {
                    return Handshake::End;
                } else if cluster_pin.admits(node, boot, told) {
                    return if told.is_full {
                        Handshake::Full
                    } else {
                        Handshake::Right((stream, receiver))
                    };
                }
                break "a node that runs on a copy of the folder".to_owned();
            }
            Ok(None) => {}
            Ok(Some(_)) | Err(_) => {
                break "somebody who does not greet as a member does".to_owned();
            }
        }
        let received = receiver.buffer();
        match stream.read_buf(received).await {
            Ok(0) => return Handshake::End,
            Ok(_) => {}
            Err(error) => return Handshake::failed(&error),
        }
        if let Some(cause) = Denial::in_answer(received) {
            return Handshake::Denied(cause);
        }
    };
    Handshake::Wrong(format!("found {found}, expected member {node} of cluster {}", cluster.0))
}

async fn read(
    mut stream: impl AsyncRead + Unpin,
    mut receiver: Receiver,
    open: OpenRequests,
    heard: Arc<ServerSigns>,
) {
    loop {
        match receiver.next() {
            Ok(Some(Incoming::Reply { id, reply })) => {
                let answer = lock(&open).as_mut().and_then(|open| open.remove(id));
                if let Some(answer) = answer {
                    // The caller may have given up.
                    drop(answer.send(reply));
                }
            }
            Ok(Some(Incoming::Ping)) => heard.answers_pings.store(true, Relaxed),
            Ok(None) => match stream.read_buf(receiver.buffer()).await {
                Ok(read) if read > 0 => heard.anything.store(true, Relaxed),
                _ => return,
            },
            Ok(Some(_)) | Err(_) => return,
        }
    }
}
