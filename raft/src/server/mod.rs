//! The driver: the sockets, files, timers and tasks around one [`Node`].
//!
//! ```text
//!  peers  ==stream==> reader ---\                  /--> lanes --> writer ==stream==> peers
//!  clients =stream==> reader  ---> shared node (a lock) -> answers --> writer ==stream=> clients
//!  alarm  ---------------------/   node.handle(..)   \--> queue --> disk task ==> files
//!            <-------------------- completions ------------------/
//! ```
//!
//! It makes no decision that the state machines could make. It runs on any [`env::Env`]: tokio in
//! production, a simulator in tests. The simulator also injects faults into the driver itself.
//!
//! Most programs need only [`handle`]. [`Server`] is the layer below it.

// Each module uses only those that are declared after it. `cargo tidy` checks that.

mod compiled;

// The path of a command: from a handle or a client, into a server, through its node, and to the
// peers.

pub mod handle;

pub mod cluster;

mod listener;

mod requests;

mod peers;

mod shared_node;

mod queues;

pub mod client;

// The parts of a machine that can be replaced.

pub mod network;

pub mod native;

pub mod stores;

pub mod limits;

pub mod files;

// Connections, the bytes on them, and the interface to any machine.

mod connecting;

#[doc(hidden)]
pub mod wire;

pub mod env;

// Plain values.

#[doc(hidden)]
pub mod pace;

pub mod stats;

pub mod tap;

mod halted;

mod outstanding;

#[cfg(feature = "mutants")]
#[doc(hidden)]
pub mod mutants;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};

use thiserror::Error;
use tokio::sync::{Notify, Semaphore};

pub use self::connecting::{backoff, dialling, names};
use self::env::tasks::{Tasks, within};
use self::env::{Env, Listener as _};
#[doc(hidden)]
pub use self::halted::TooNew;
pub use self::halted::{HaltCause, Halted};
use self::limits::places::Places;
use self::limits::{Limits, LimitsError};
use self::listener::Acceptor;
use self::peers::diagnosis::Diagnosis;
use self::peers::roster::Roster;
pub use self::queues::breaker;
use self::shared_node::disk::run_disk;
use self::shared_node::profile::Profile;
use self::shared_node::{Parts, SharedNode};
use self::stats::Stats;
use self::tap::Tap;
#[doc(inline)]
pub use self::wire::DecodeError;
use self::wire::Hello;
#[doc(hidden)]
pub use self::wire::{codec, frame};
use crate::applier::StateMachine;
use crate::config::{ConfigError, Timing};
use crate::limit::Bound;
use crate::node::request::{Reply, Request};
use crate::node::{Node, NodeConfig};
use crate::process::Boot;
use crate::status::Status;
use crate::types::{BootNumber, NodeId};

/// The longest time that a start waits for an address in use.
const LISTEN_NS: u64 = 1_000_000_000;

/// The settings of a server.
#[derive(Clone, Debug)]
pub struct ServerConfig<S> {
    /// The node: identity, members, timings, limits, and the state machine before the first entry.
    pub node: NodeConfig<S>,
    /// Larger than the boot number of every earlier start on this folder. [`files::Folder`] counts
    /// the boots.
    pub boot: BootNumber,
    /// The address at which peers and clients connect.
    pub listen: String,
    /// The addresses of the other members. Nodes that join later are named here as well, or get
    /// their address from the change that lets them join
    /// ([`Change::at`](crate::membership::Change::at)).
    pub peers: BTreeMap<NodeId, String>,
    /// The driver's limits.
    pub limits: Limits,
}

/// Why a server did not start.
#[derive(Debug, Error)]
pub enum StartError {
    /// The engine refuses its settings.
    #[error("engine.{0}")]
    Config(#[from] ConfigError),
    /// The driver refuses its limits.
    #[error(transparent)]
    Limits(#[from] LimitsError),
    /// A member has no address.
    #[error("found no address of member {0}, expected one for each member but this node")]
    NoAddress(NodeId),
    /// The server cannot listen on its address.
    #[error("cannot listen on {address}: {error}")]
    Listen {
        /// The address.
        address: String,
        /// The system's error.
        error: io::Error,
    },
}

/// The result of a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shutdown {
    /// True if every accepted request was answered in time, and each answer was handed to its
    /// stream or the stream failed.
    pub drained: bool,
    /// Tasks that had not ended at the deadline. A state machine that its thread has not dropped
    /// yet counts as one.
    pub tasks_left: usize,
}

/// A running server. [`Self::shutdown`] ends it gracefully. Dropping it ends it at once: the node
/// does nothing more. Another server may then be started on the same folder and address. That start
/// waits for the disk operation in flight. A command that is being applied runs to its end, and
/// only a shutdown waits for it.
pub struct Server<S: StateMachine + Send + 'static, E: Env> {
    shared: Arc<SharedNode<S, E>>,
    /// Tasks for the listener, the handshakes and the requests of clients.
    entrance: Arc<Tasks<E>>,
    /// Tasks that send answers to clients.
    answers: Arc<Tasks<E>>,
    /// Tasks for the peers, the node's alarm and the diagnosis of a missing leader.
    core: Arc<Tasks<E>>,
    /// The disk's task. A shutdown tells it to stop and does not abort it.
    disk: Arc<Tasks<E>>,
    /// The tasks own it.
    roster: Weak<Roster<S, E>>,
    address: String,
    timing: Timing,
}

impl<S: StateMachine + Send + 'static, E: Env> Drop for Server<S, E> {
    fn drop(&mut self) {
        self.shared.end();
        for tasks in self.all_tasks() {
            tasks.abort_all();
        }
        self.shared.env.release();
    }
}

impl<S: StateMachine + Send + 'static, E: Env> Server<S, E> {
    /// Listens, boots the node on what its disk holds, and connects to its peers.
    ///
    /// # Errors
    /// If the settings contradict each other, or the server cannot listen on its address.
    pub async fn start(
        env: E,
        config: ServerConfig<S>,
        tap: impl Tap<S>,
    ) -> Result<Self, StartError> {
        let raft = &config.node.raft;
        config.limits.validate_with(raft)?;
        if let Some(missing) = raft
            .membership
            .members()
            .iter()
            .find(|id| **id != raft.me.node && !config.peers.contains_key(id))
        {
            return Err(StartError::NoAddress(*missing));
        }
        let listener = listen_at(&env, &config.listen).await?;
        Ok(Self::boot(env, config, listener, Profile::default(), Box::new(tap)))
    }

    /// Boots the node with settings that were checked.
    #[inline(never)]
    fn boot(
        env: E,
        config: ServerConfig<S>,
        listener: E::Listener,
        profile: Profile,
        tap: Box<dyn Tap<S>>,
    ) -> Self {
        let ServerConfig { mut node, boot: number, peers, limits, .. } = config;
        limits.fit_pipelines(&mut node.raft.limits);
        let me = node.raft.me;
        env.keep_descriptors(limits.descriptors_kept(peers.len()));
        let address = listener.address();

        let [entrance, answers, core, disk] =
            std::array::from_fn(|_| Arc::new(Tasks::new(env.clone())));
        let cluster = node.raft.cluster;
        let timing = node.raft.timing;
        let diagnosis = Diagnosis { cluster, timing };
        let boot = Boot { now: env.now(), entropy: env.entropy(), number };
        let profile = Profile { scale: crate::scale::Scale::of(&timing), ..profile };
        let parts = Parts { env, limits, peers, profile, config: node, boot, tap };
        let (shared, queues) = SharedNode::boot(parts);

        for (at, queue) in queues.into_iter().enumerate() {
            disk.spawn(run_disk(Arc::clone(&shared), at, queue));
        }
        if shared.env.has_log_store() {
            let ops = shared.state().open_log_queue();
            disk.spawn(Arc::clone(&shared).run_log_store(ops));
        }
        core.spawn(Arc::clone(&shared).keep_time());
        let hello = Hello { cluster, from: Some(me), to: me.node, boot: number };
        let roster = Arc::new(Roster::new(Arc::clone(&shared), Arc::clone(&core), hello));
        shared.peers.keys().for_each(|id| roster.meet(*id));
        let followed = Arc::clone(&roster);
        core.spawn(async move {
            _ = tokio::join!(diagnosis.watch(&followed), followed.follow_members(diagnosis))
        });
        let acceptor = Acceptor {
            shared: Arc::clone(&shared),
            roster: Arc::clone(&roster),
            entrance: Arc::clone(&entrance),
            answers: Arc::clone(&answers),
            unidentified: Arc::new(Semaphore::new(limits.strangers_max)),
            places: Places::new(limits.sessions_max),
            limit_reached: Notify::new(),
            crowded: Notify::new(),
            failures: network::failures::Failures::default(),
        };
        entrance.spawn(listener::listen(Arc::new(acceptor), listener));
        Self {
            shared,
            entrance,
            answers,
            core,
            disk,
            roster: Arc::downgrade(&roster),
            address,
            timing,
        }
    }

    /// The address at which it listens, with the port that was chosen if 0 was asked for.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The server's status: its role, its log, and the other members as it sees them.
    #[must_use]
    pub fn status(&self) -> Status {
        self.shared.status()
    }

    /// The counters since the start.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.shared.counters.read()
    }

    /// How often each of the engine's limits was hit since the start.
    #[must_use]
    pub fn bound(&self) -> Bound {
        self.shared.look(Node::bound)
    }

    /// The number of tasks that have not ended.
    #[must_use]
    pub fn live_tasks(&self) -> usize {
        self.all_tasks().into_iter().map(|tasks| tasks.live()).sum()
    }

    /// Checks that the server has left no work undone. This holds only while none of its tasks can
    /// run, as in a simulator.
    ///
    /// # Errors
    /// The first such work, in words.
    #[doc(hidden)]
    pub fn audit(&self) -> Result<(), String> {
        self.shared.audit()?;
        self.roster.upgrade().map_or(Ok(()), |roster| roster.audit())
    }

    fn all_tasks(&self) -> [&Arc<Tasks<E>>; 4] {
        [&self.entrance, &self.answers, &self.core, &self.disk]
    }

    /// Gives read access to the node, which handles nothing meanwhile. Waits first for the commands
    /// that are being applied.
    pub fn inspect<R>(&self, look: impl FnOnce(&Node<S>) -> R) -> R {
        self.shared.inspect(look)
    }

    /// Like [`Self::inspect`], but never waits. While commands are applied, the node has no
    /// [applier](Node::applier).
    pub fn look<R>(&self, look: impl FnOnce(&Node<S>) -> R) -> R {
        self.shared.look(look)
    }

    /// Sends the node a request from within this process.
    pub async fn call(&self, request: Request) -> Reply {
        self.shared.call(request).await
    }

    /// The reason why the node has halted, such as a failed disk; `None` if it runs.
    #[must_use]
    pub fn halted(&self) -> Option<&'static str> {
        self.shared.halted()
    }

    /// Like [`Self::halted`], with file, offset, cause and the next command to run. The text is
    /// meant for operators.
    #[must_use]
    pub fn why_halted(&self) -> Option<Halted> {
        self.shared.why_halted()
    }

    /// Waits until the node has halted. After that only a new start helps.
    pub async fn until_halted(&self) {
        self.shared.until_halted().await;
    }

    /// Stops the server: it accepts no more requests, answers the accepted ones, and ends all
    /// tasks. If no task is left, the state machine is dropped too. A leader transfers leadership
    /// as a part of the first step, so that the others need no election timeout.
    ///
    /// Each of these three steps may take [`Limits::drain_ns`], even if a client, a peer or the
    /// disk is slow. A request without an answer by then is answered [`Reply::Unknown`].
    pub async fn shutdown(self) -> Shutdown {
        let (env, limits) = (&self.shared.env.clone(), self.shared.limits);
        self.shared.stop_requests();
        let answered = self.drain().await;
        self.shared.give_up_requests();
        self.entrance.abort_all();

        let handed_over = async {
            self.entrance.all_ended().await;
            self.answers.all_ended().await;
        };
        let drained = within(env, limits.drain_ns, handed_over).await && answered;
        for tasks in [&self.entrance, &self.answers, &self.core] {
            tasks.abort_all();
        }

        // An operation that has begun continues even if nobody waits for it. The folder is not free
        // until it has ended.
        self.shared.disk_stops.iter().for_each(Notify::notify_one);
        let (all_tasks, node) = (self.all_tasks().map(Arc::clone), Arc::downgrade(&self.shared));
        let ended = async {
            for tasks in &all_tasks {
                tasks.all_ended().await;
            }
            // The next start may open the same database as this state machine.
            let dropped = self.shared.until_dropped();
            drop(self);
            dropped.await;
        };

        if within(env, limits.drain_ns, ended).await {
            return Shutdown { drained, tasks_left: 0 };
        }
        let live: usize = all_tasks.iter().map(|tasks| tasks.live()).sum();
        let has_machine = live == 0 || node.upgrade().is_some_and(|node| node.applies());
        Shutdown { drained, tasks_left: live + usize::from(has_machine) }
    }

    /// Answers the accepted requests, and transfers leadership. Returns whether all were answered
    /// in time.
    async fn drain(&self) -> bool {
        let (shared, env) = (&self.shared, &self.shared.env);
        let in_order = async {
            // A change may wait for ever, and the cluster takes no commands while this node leads.
            within(env, self.timing.election_timeout_min_ns, shared.all_answered()).await;
            shared.clients_answered().await;
            shared.hand_over(self.timing.election_timeout_max_ns).await;
            shared.all_answered().await;
        };
        within(env, shared.limits.drain_ns, in_order).await
            || within(env, 0, shared.all_answered()).await
    }
}

/// Listens, and tries again while the address is in use. A server that was dropped a moment ago may
/// still hold the address, until the runtime ends its tasks.
async fn listen_at<E: Env>(env: &E, address: &str) -> Result<E::Listener, StartError> {
    let until = env.now().plus_ns(LISTEN_NS);
    loop {
        match env.listen(address).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && env.now() < until => {
                env.sleep_until(env.now().plus_ns(LISTEN_NS / 100)).await;
            }
            other => {
                return other
                    .map_err(|error| StartError::Listen { address: address.to_owned(), error });
            }
        }
    }
}

impl Limits {
    /// Checks these limits, the engine's settings, and the relations between both.
    fn validate_with(&self, config: &crate::Config) -> Result<(), StartError> {
        config.validate()?;
        self.validate()?;
        self.codec.validate()?;
        Ok(self.codec.carry(&config.limits)?)
    }
}

/// The manual's programs must compile.
#[cfg(doctest)]
#[doc = include_str!("../../docs/server.md")]
#[doc = include_str!("../../docs/bytes-and-databases.md")]
#[doc = include_str!("../../docs/members.md")]
#[doc = include_str!("../../docs/witnesses-and-leases.md")]
struct Manual;
