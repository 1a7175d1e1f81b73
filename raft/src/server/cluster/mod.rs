//! A client of the whole cluster. It finds the leader, and retries requests so that each command is
//! applied exactly once.
//!
//! ```
//! # use std::time::Duration;
//! # use squall_raft::applier::kv::{Answer, Kv, Operation};
//! # use squall_raft::config::Config;
//! # use squall_raft::membership::Configuration;
//! # use squall_raft::node::NodeConfig;
//! # use squall_raft::server::files::Folder;
//! # use squall_raft::server::limits::Limits;
//! # use squall_raft::server::{Server, ServerConfig};
//! use std::collections::BTreeMap;
//!
//! use squall_raft::server::cluster::ClusterClient;
//! use squall_raft::server::native::Native;
//! use squall_raft::types::{ClusterId, NodeId};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = std::env::temp_dir().join(format!("squall-doc-cluster-{}", std::process::id()));
//! # let opened = Folder::open(&folder)?;
//! # let me = NodeId(1);
//! # let raft = Config {
//! #     initialize: true, ..Config::new(ClusterId(7), me, Configuration::of_voters([me])?)
//! # };
//! # let config = ServerConfig {
//! #     limits: Limits::for_config(&raft),
//! #     boot: opened.boot,
//! #     listen: "127.0.0.1:0".into(),
//! #     peers: BTreeMap::new(),
//! #     node: NodeConfig { raft, machine: Kv::default() },
//! # };
//! # let server = Server::start(Native::new(opened.files), config, ()).await?;
//! # let addresses = BTreeMap::from([(me, server.address().to_owned())]);
//! // Where each member listens, as in the `peers` of their configuration.
//! let client = ClusterClient::new(Native::without_disk(), ClusterId(7), &addresses);
//! let put = Operation::Put { key: "sea".into(), value: "calm".into() };
//! client.command(put.encode()).await?;
//! let get = Operation::Get { key: "sea".into() };
//! let answer = client.within(Duration::from_secs(2)).query(get.encode()).await?;
//! assert_eq!(Answer::decode(&answer), Some(Answer::Value(Some("calm".into()))));
//! # server.shutdown().await;
//! # std::fs::remove_dir_all(&folder)?;
//! # Ok(())
//! # }
//! ```
//!
//! The future of a command or query may be dropped at any time. A command that was given up, by a
//! drop or at its deadline, may still take effect. If commands are sent one after the other, it
//! does so before the next one or never.
//!
//! Not here: connections ([`super::client`]). Read next: `route` for the choice of a member,
//! `retry` for the meaning of answers, `window` for the numbers of commands.

mod admin;

mod retry;

mod fenced;

mod following;

mod member;

mod reading;

mod route;

mod wait_applied;

mod window;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use thiserror::Error;
use tokio::sync::{Notify, Semaphore, oneshot};

pub use self::admin::{Campaign, Snapshot, Who};
pub use self::following::Addresses;
pub(super) use self::member::LocalReply;
use self::member::{Attempts, Link, Member};
pub use self::reading::Reading;
use self::retry::{Retry, Verdict};
use self::route::{Next, Route};
use self::wait_applied::LastApplied;
use self::window::{NoNumber, Number, Window};
use super::Halted;
use super::client::Options;
use super::connecting::cluster_pin::ClusterPin;
use super::connecting::dialling::Trouble;
use super::env::Env;
use super::env::tasks::{Boxed, lock};
use super::pace::Pace;
use super::queues::fence::Fence;
use crate::core::handover::HandoverError;
use crate::membership::ChangeError;
use crate::node::request::{Refused, Reply, Request};
use crate::types::{ClusterId, LocalTime, LogIndex, NodeId};

/// Commands in flight at the same time. More commands wait. The value is half of a session's window
/// of sequence numbers, so that a slow command seldom delays the others.
const COMMANDS_MAX: usize = 64;

/// The maximum number of sessions of a client that [connects](ClusterClient::connect). It opens
/// another one only while all others are full.
const SESSIONS_MAX: usize = 8;

/// Time limit for a request, unless [`ClusterClient::within`] sets another one.
const TIMEOUT_NS: u64 = 10_000_000_000;

/// The [`Standing`] of a leader without room for a request.
const BUSY: &str = "refuses (Busy)";

/// The reason why a request has no answer. A command may have taken effect only after
/// [`Self::Unknown`], and has done so after [`Self::Answer`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Failure {
    /// No member accepts the request, and it had no effect.
    #[error("the request was refused: {0}")]
    Refused(Refused),
    /// Time ran out, and the request had no effect.
    #[doc(alias = "Timeout")]
    #[error("found no leader in time, and the request had no effect; {0}")]
    OutOfTime(Standing),
    /// Time ran out, or the session expired, while an answer was missing. The request may have
    /// taken effect.
    #[error("nobody can tell whether the request took effect; {0}")]
    Unknown(Standing),
    /// Other members or programs answer at all addresses, so waiting does not help. The request had
    /// no effect.
    #[error("found no member of the cluster, and the request had no effect; {0}")]
    NoMember(Standing),
    /// The membership change was refused.
    #[error("the members stay as they are: {0}")]
    Change(ChangeError),
    /// The leadership transfer has failed.
    #[error("the leader stays: {0}")]
    Handover(HandoverError),
    /// The call names a node that is not a member. It had no effect.
    #[error("{0}")]
    UnknownMember(String),
    /// The node that the call needs is not at its address. It had no effect.
    #[error("{0}")]
    Address(String),
    /// The command cannot be encoded, or the state machine does not answer it as a query. It had no
    /// effect.
    #[error("{0}")]
    Invalid(String),
    /// The command took effect, and its answer cannot be encoded or decoded.
    #[error("the command took effect, but {0}")]
    Answer(String),
    /// This member was shut down. The call had no effect.
    #[error("this member was shut down, and the request had no effect")]
    Stopped,
    /// This member was removed from the cluster. The call had no effect.
    #[error(
        "this member was removed from the cluster; if `squallctl status` shows a leader among the \
         others, move its folder aside, and it joins as a new member"
    )]
    Removed,
    /// This member has halted, and only a new start helps. The call had no effect.
    #[error("{0}")]
    Halted(Box<Halted>),
}

impl Failure {
    /// Returns whether nobody can tell if the call took effect. To repeat it as a new call may then
    /// carry it out twice.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }

    /// Returns whether this is [`Self::OutOfTime`], and the leader's last answer was that it had no
    /// room. After any other `OutOfTime` of a command, no leader has answered.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        matches!(
            self, Self::OutOfTime(Standing(members)) if members.values().any(|said| said == BUSY)
        )
    }
}

/// The reason why each member gave no answer, as last known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing(pub BTreeMap<NodeId, String>);

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (node, said) in &self.0 {
            write!(f, "{separator}member {node}: {said}")?;
            separator = "; ";
        }
        if self.0.is_empty() { f.write_str("no address was given") } else { Ok(()) }
    }
}

/// A client of a cluster. Clones are cheap, and share the connections, the session and the
/// knowledge about the leader.
///
/// # Example
///
/// The client retries by itself. Its caller must still tell a command that has failed from one
/// whose outcome is unknown. `Counter` is the cluster's [`Machine`](crate::Machine).
///
/// ```no_run
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(u64);
/// # impl squall_raft::Machine for Counter {
/// #     type Command = u64;
/// #     type Answer = u64;
/// #     fn apply(&mut self, add: u64, _: &squall_raft::Applying) -> u64 { self.0 += add; self.0 }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use squall_raft::{ClusterClient, Native};
///
/// let client = ClusterClient::connect(Native::without_disk(), "10.0.0.1:7000").await?;
///
/// match client.apply::<Counter>(5).await {
///     Ok(done) => println!("the counter is {}", done.answer),
///     // Another call could add 5 twice.
///     Err(failure) if failure.is_unknown() => eprintln!("perhaps added: {failure}"),
///     Err(failure) => return Err(failure.into()),
/// }
/// # Ok(())
/// # }
/// ```
pub struct ClusterClient<E: Env> {
    shared: Arc<ClientState<E>>,
    /// `None` for the default.
    timeout: Option<Duration>,
    reading: Reading,
    fence: Option<Fence>,
}

impl<E: Env> Clone for ClusterClient<E> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), ..*self }
    }
}

struct ClientState<E: Env> {
    env: E,
    cluster_pin: Arc<ClusterPin>,
    /// The members, in the order of the route. None is ever removed. This lock is taken after the
    /// route's.
    members: Mutex<Vec<Arc<Member<E>>>>,
    /// The member in this process. It stays here while the route lacks it, as during its join.
    own: Option<Arc<Member<E>>>,
    route: Mutex<Route>,
    /// Notified when the route has changed.
    rerouted: Notify,
    sessions: Vec<Session>,
    /// A counter that spreads queries over the members, and commands over full sessions.
    turn: AtomicUsize,
    last_applied: LastApplied,
    name_tag: OnceLock<[u8; 4]>,
}

/// A session, which is opened when it is needed, and its commands in flight.
struct Session {
    window: Mutex<Window>,
    /// Notified when a full window may have room again.
    ended: Notify,
    places: Semaphore,
    /// Held by the task that opens the session.
    opening: tokio::sync::Mutex<()>,
}

impl<E: Env> ClusterClient<E> {
    /// Begins to connect to these members, in tasks of `env`. With
    /// [`Native`](super::native::Native), call it inside of a runtime.
    #[must_use]
    pub fn new(env: E, cluster: ClusterId, addresses: &BTreeMap<NodeId, String>) -> Self {
        let connections =
            addresses.iter().map(|(node, address)| Options::new(cluster, *node, address.as_str()));
        Self::bound(env, ClusterPin::default(), connections.collect())
    }

    /// Like [`Self::new`], with options for each connection.
    #[must_use]
    pub fn with_connections(env: E, connections: impl IntoIterator<Item = Options>) -> Self {
        Self::bound(env, ClusterPin::with_fixed_options(), connections.into_iter().collect())
    }

    /// A client of one member, with a connection of its own. It has this client's pace, and its
    /// right to a reserved place.
    #[doc(hidden)]
    #[must_use]
    pub fn of_one(&self, node: NodeId, address: &str) -> Self {
        let cluster_pin = ClusterPin::new(
            Pace::known(self.pace().of_limits()),
            self.shared.cluster_pin.is_privileged,
        );
        Self::bound(
            self.env().clone(),
            cluster_pin,
            vec![Options::new(self.cluster(), node, address)],
        )
    }

    /// Lets the default times of code on top of this client grow as its own do.
    #[doc(hidden)]
    #[must_use]
    pub fn pace(&self) -> &Pace {
        &self.shared.cluster_pin.pace
    }

    fn bound(env: E, cluster_pin: ClusterPin, connections: Vec<Options>) -> Self {
        let cluster_pin = Arc::new(cluster_pin);
        let members = connections
            .into_iter()
            .map(|options| Member::connect(&env, options, &cluster_pin))
            .collect();
        Self::of_members(env, cluster_pin, members, 1)
    }

    #[inline(never)]
    fn of_members(
        env: E,
        cluster_pin: Arc<ClusterPin>,
        members: Vec<Arc<Member<E>>>,
        sessions: usize,
    ) -> Self {
        let session = |_| Session {
            window: Mutex::default(),
            ended: Notify::new(),
            places: Semaphore::new(COMMANDS_MAX),
            opening: tokio::sync::Mutex::default(),
        };
        let route = Route::new(members.iter().map(|member| member.options.node), || env.entropy());
        let shared = ClientState {
            env,
            cluster_pin,
            own: members.iter().find(|member| matches!(member.link, Link::Local(..))).cloned(),
            members: Mutex::new(members),
            route: Mutex::new(route),
            rerouted: Notify::new(),
            sessions: (0..sessions).map(session).collect(),
            turn: AtomicUsize::new(0),
            last_applied: LastApplied::default(),
            name_tag: OnceLock::new(),
        };
        Self { shared: Arc::new(shared), timeout: None, reading: Reading::default(), fence: None }
    }

    /// The first bytes of typed commands, if the cluster knows their state machine by a former
    /// name.
    pub(in crate::server) fn name_tag(&self) -> &OnceLock<[u8; 4]> {
        &self.shared.name_tag
    }

    /// The same client with another time limit. Each request has an answer or fails within this
    /// time. Default 10 s, or ten longest election timeouts if that is more.
    #[doc(alias = "timeout")]
    #[must_use]
    pub fn within(&self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self.clone() }
    }

    /// Commits and applies a command exactly once, and returns the state machine's answer.
    ///
    /// # Errors
    /// See [`Failure`], which says whether the command may have taken effect.
    pub async fn command(&self, command: impl Into<Bytes>) -> Result<Bytes, Failure> {
        self.command_at(command).await.map(|(_, output)| output)
    }

    /// As [`Self::command`]. Returns the index of the command's entry in the log, too: a [local
    /// query](Self::local_query) reflects the command if its index is at least as high.
    ///
    /// # Errors
    /// See [`Failure`].
    pub async fn command_at(
        &self,
        command: impl Into<Bytes>,
    ) -> Result<(LogIndex, Bytes), Failure> {
        self.command_since(command.into(), self.env().now()).await
    }

    #[inline(never)]
    fn command_since(
        &self,
        command: Bytes,
        began: LocalTime,
    ) -> Boxed<'_, Result<(LogIndex, Bytes), Failure>> {
        Box::pin(async move {
            let (shared, at) = (&self.shared, self.shared.free_session());
            let own = &shared.sessions[at];
            // The semaphore is never closed.
            let _place = match own.places.try_acquire() {
                Ok(place) => Ok(place),
                Err(_) => shared.in_time(self.deadline_since(began), own.places.acquire()).await?,
            };

            // Retries keep the sequence number, so that members recognise a duplicate. This loop
            // takes a new number only if the last one has certainly had no effect.
            loop {
                let until = self.deadline_since(began);
                let begun = lock(&own.window).begin();
                let held = match begun {
                    Ok(number) => Held { session: own, number },
                    Err(_) => match Box::pin(shared.number(at, self.fence, until)).await {
                        Err(Failure::OutOfTime(_)) if self.deadline_since(began) > until => {
                            continue;
                        }
                        held => held?,
                    },
                };

                let Number { session, sequence } = held.number;
                let request = || {
                    let first_outstanding = lock(&own.window).first_awaited(held.number);
                    Request::Command {
                        session,
                        sequence,
                        first_outstanding,
                        command: command.clone(),
                    }
                };

                match shared.propose(self.fence, self.deadline_since(began), &request).await? {
                    Verdict::Reopen => lock(&own.window).close(session),
                    Verdict::Done(Reply::Applied { index, output }) => return Ok((index, output)),
                    // No member gives such an answer to a command. The command may have taken
                    // effect, so it is not repeated.
                    Verdict::Done(_) => return Err(Failure::Unknown(shared.standing())),
                    _ => {}
                }
            }
        })
    }

    /// Asks the state machine for its present state. That includes every command that has been
    /// answered, to any client.
    ///
    /// # Errors
    /// See [`Failure`].
    pub async fn query(&self, query: impl Into<Bytes>) -> Result<Bytes, Failure> {
        self.query_at(query).await.map(|(_, output)| output)
    }

    /// As [`Self::query`]. Returns the last entry that the state includes, too.
    ///
    /// # Errors
    /// See [`Failure`].
    pub async fn query_at(&self, query: impl Into<Bytes>) -> Result<(LogIndex, Bytes), Failure> {
        self.query_since(query.into(), self.env().now()).await
    }

    #[inline(never)]
    fn query_since(
        &self,
        query: Bytes,
        began: LocalTime,
    ) -> Boxed<'_, Result<(LogIndex, Bytes), Failure>> {
        Box::pin(async move {
            let request = || self.reading.request(query.clone());
            let earlier = &mut Attempts::new();

            // Members take turns with the first attempt. Any further one goes to the leader.
            if self.reading == Reading::AnyMember {
                let (turn, timeout_ns) = (self.shared.next_turn(), self.shared.attempt_ns());
                let until = self.deadline_since(began);
                let answer = self.shared.ask_member(turn, timeout_ns, until, request(), earlier);
                if let Ok(Reply::Answered { applied, output }) = answer.await {
                    return Ok((applied, output));
                }
            }

            loop {
                let until = self.deadline_since(began);
                let answer = self.shared.ask(until, &request, earlier).await;
                match answer {
                    Ok(Verdict::Done(Reply::Answered { applied, output })) => {
                        return Ok((applied, output));
                    }
                    Err(Failure::OutOfTime(_) | Failure::Unknown(_))
                        if self.deadline_since(began) > until => {}
                    // After an unanswered attempt, a refusal counts as `Unknown`. A query has no
                    // effect, so it can start afresh and report the refusal.
                    Err(Failure::Unknown(_))
                        if self.shared.env.now() < until && !self.shared.is_nobody_there() => {}
                    Err(Failure::Unknown(standing)) => return Err(Failure::OutOfTime(standing)),
                    Err(failure) => return Err(failure),
                    Ok(_) => {}
                }
            }
        })
    }

    /// The id of the cluster. A client never turns to another one.
    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        lock(&self.shared.members).first().map(|member| member.options.cluster).unwrap_or_default()
    }

    /// The member that answered last, or that is said to lead, if there is one.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        lock(&self.shared.route).leader()
    }

    /// Members that cannot be connected to at present, and the reason: a wrong address, another
    /// cluster, or a server that is down.
    #[must_use]
    pub fn troubles(&self) -> BTreeMap<NodeId, Trouble> {
        lock(&self.shared.members)
            .iter()
            .filter_map(|member| Some((member.options.node, member.trouble()?)))
            .collect()
    }

    /// The environment of the client, for the clock and the tasks of code on top of it.
    #[must_use]
    pub fn env(&self) -> &E {
        &self.shared.env
    }

    pub(super) fn deadline(&self) -> LocalTime {
        self.deadline_since(self.shared.env.now())
    }

    /// The default deadline moves if a new client learns the election timeout during a call.
    fn deadline_since(&self, began: LocalTime) -> LocalTime {
        began.plus_ns(match self.timeout {
            Some(timeout) => u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX),
            None => self.pace().of_limits().ns(TIMEOUT_NS),
        })
    }
}

/// A number that is awaited as long as this value lives.
struct Held<'a> {
    session: &'a Session,
    number: Number,
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        if lock(&self.session.window).end(self.number) {
            self.session.ended.notify_waiters();
        }
    }
}

impl<E: Env> ClientState<E> {
    /// The time limit of a first attempt.
    fn attempt_ns(&self) -> u64 {
        Retry::default().timeout_ns(&self.cluster_pin.pace)
    }

    /// The position of the first session with a free place. While all are full, they take turns.
    fn free_session(&self) -> usize {
        let has_place =
            |session: &Session| self.sessions.len() == 1 || session.places.available_permits() > 0;
        self.sessions
            .iter()
            .position(has_place)
            .unwrap_or_else(|| self.next_turn() % self.sessions.len())
    }

    /// Takes a number for a command. Opens the session first if it is not open.
    async fn number(
        self: &Arc<Self>,
        at: usize,
        fence: Option<Fence>,
        until: LocalTime,
    ) -> Result<Held<'_>, Failure> {
        let session = &self.sessions[at];
        loop {
            let ended = session.ended.notified();
            let begun = lock(&session.window).begin();
            match begun {
                Ok(number) => return Ok(Held { session, number }),
                Err(NoNumber::Full) => self.in_time(until, ended).await?,
                Err(NoNumber::NoSession) => {
                    // A task opens the session. If the first caller did, and its future were not
                    // polled, all other callers would wait.
                    let (this, (mut caller, opened)) = (Arc::clone(self), oneshot::channel());
                    self.env.spawn(async move {
                        let result = tokio::select! {
                            biased;
                            () = caller.closed() => return,
                            result = this.open_session(&this.sessions[at], fence, until) => result,
                        };
                        drop(caller.send(result));
                    });
                    opened.await.unwrap_or_else(|_| Err(Failure::OutOfTime(self.standing())))?;
                }
            }
        }
    }

    /// Opens a session for all callers. If the first caller gives up, the next one opens it.
    async fn open_session(
        &self,
        session: &Session,
        fence: Option<Fence>,
        until: LocalTime,
    ) -> Result<(), Failure> {
        let _opening = self.in_time(until, session.opening.lock()).await?;
        while !lock(&session.window).is_open() {
            match self.propose(fence, until, &|| Request::Register).await {
                Ok(Verdict::Done(Reply::Registered { session: id })) => {
                    lock(&session.window).open(id)
                }
                // An unused session counts as no effect.
                Err(Failure::Unknown(standing)) => return Err(Failure::OutOfTime(standing)),
                Err(failure) => return Err(failure),
                Ok(_) => {}
            }
        }
        Ok(())
    }

    /// Asks one member after the other until one has an answer, or until the request needs another
    /// number.
    async fn ask(
        &self,
        until: LocalTime,
        request: &(dyn Fn() -> Request + Sync),
        earlier: &mut Attempts,
    ) -> Result<Verdict, Failure> {
        self.ask_with(&mut Retry::default(), until, request, earlier).await
    }

    /// Like [`Self::ask`], with the memory of earlier attempts.
    async fn ask_with(
        &self,
        retry: &mut Retry,
        until: LocalTime,
        request: &(dyn Fn() -> Request + Sync),
        earlier: &mut Attempts,
    ) -> Result<Verdict, Failure> {
        loop {
            // This comes before the look at the route, so that no change in between is missed.
            let rerouted = self.rerouted.notified();
            let now = self.env.now();
            if now >= until {
                let standing = self.standing();
                let is_unknown = retry.is_uncertain() && !mutant!(TimeoutMeansNoEffect);
                return Err(if is_unknown {
                    Failure::Unknown(standing)
                } else {
                    Failure::OutOfTime(standing)
                });
            }

            let next = lock(&self.route).next(now);
            let at = match next {
                Next::Ask(at) => at,
                Next::Wait(_) if self.is_nobody_there() => {
                    let standing = self.standing();
                    return Err(if retry.is_uncertain() {
                        Failure::Unknown(standing)
                    } else {
                        Failure::NoMember(standing)
                    });
                }
                Next::Wait(at) => {
                    tokio::select! {
                        biased;
                        () = rerouted => {}
                        () = self.env.sleep_until(at.min(until)) => {}
                    }
                    continue;
                }
            };

            let timeout_ns = retry.timeout_ns(&self.cluster_pin.pace).min(until.0 - now.0);
            let member = Arc::clone(&lock(&self.members)[at]);
            retry.asked = at;
            let answer = member.ask(request(), timeout_ns, earlier).await;
            let answered_at = self.env.now();
            retry.measure(&self.cluster_pin.pace, now, answered_at, &answer);
            if lock(&self.route).on_response(at, now, answered_at, &answer) {
                self.rerouted.notify_waiters();
            }

            if let Ok(Reply::Refused(Refused::NotLeader { leader: Some(leader) })) = answer {
                // Rare steps are boxed, so that the future of each call stays small.
                Box::pin(self.find(leader, &member, until)).await;
            }

            let is_unknown = matches!(answer, Ok(Reply::Unknown));
            match retry.on_response(answer) {
                Verdict::Again => {
                    if let Some(pause_ns) = retry.pause_ns().filter(|_| is_unknown) {
                        self.env.sleep_until(self.env.now().plus_ns(pause_ns).min(until)).await;
                    }
                }
                Verdict::Refused(refused) => return Err(Failure::Refused(refused)),
                Verdict::Unknown => return Err(Failure::Unknown(self.standing())),
                verdict => return Ok(verdict),
            }
        }
    }

    /// Connects to a leader that has joined later, at its address in the log of the member that has
    /// named it.
    async fn find(&self, leader: NodeId, asked: &Member<E>, until: LocalTime) {
        let is_known = || self.present().iter().any(|member| member.options.node == leader);
        if is_known() {
            return;
        }
        let timeout_ns = self.attempt_ns().min(until.0.saturating_sub(self.env.now().0));
        let answer = asked.ask(Request::Members, timeout_ns, &mut Attempts::new()).await;
        let Ok(Reply::Members { members, .. }) = answer else { return };
        if let Some(address) = members.address(leader).filter(|_| !is_known()) {
            self.know(leader, address);
        }
    }

    /// Waits for a future until the deadline. Nothing was sent yet, so a timeout means that there
    /// was no effect.
    async fn in_time<T>(
        &self,
        until: LocalTime,
        future: impl Future<Output = T>,
    ) -> Result<T, Failure> {
        tokio::select! {
            biased;
            ended = future => Ok(ended),
            () = self.env.sleep_until(until) => Err(Failure::OutOfTime(self.standing())),
        }
    }

    /// Returns whether another member or program answers at every address, or denies the handshake.
    fn is_nobody_there(&self) -> bool {
        lock(&self.members).iter().all(|member| {
            member.is_gone()
                || matches!(
                    member.trouble(),
                    Some(Trouble::Stranger { .. } | Trouble::Denied { .. })
                )
        })
    }

    #[inline(never)]
    fn standing(&self) -> Standing {
        let route = lock(&self.route);
        let said = |at: usize, member: &Member<E>| match (member.trouble(), route.refusal(at)) {
            (Some(trouble), _) => trouble.to_string(),
            (None, Some(Refused::NotLeader { leader: Some(leader) })) if !route.knows(leader) => {
                format!("follows member {leader}, expected its address, too")
            }
            (None, Some(Refused::NotLeader { leader: Some(leader) })) => {
                format!("follows member {leader}")
            }
            (None, Some(Refused::NotLeader { leader: None })) => "knows no leader".to_owned(),
            (None, Some(Refused::Busy)) => BUSY.to_owned(),
            (None, Some(refused)) => format!("refuses ({refused:?})"),
            (None, None) => "has not answered in time, or was not asked".to_owned(),
        };

        let members = lock(&self.members);
        Standing(
            members
                .iter()
                .enumerate()
                .filter(|(_, member)| !member.is_gone())
                .map(|(at, member)| (member.options.node, said(at, member)))
                .collect(),
        )
    }
}
