//! The start of a handle: it opens the folder, finds the cluster, boots a server, and joins.
//!
//! A node's record is durable before its log begins, and its log before it asks to join. So a crash
//! at any moment leaves either an empty folder, or a node that the next start continues.
//!
//! Not here: the search for the cluster ([`super::bootstrap::discovery`]), the changes of a join
//! ([`self::join`]).

pub(super) mod epoch;
pub(super) mod join;
pub(super) mod replacement;

use core::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use self::join::Join;
use super::bootstrap::decision::digest;
use super::bootstrap::discovery::{Known, Outcome, Search, draw, draw_id};
use super::bootstrap::responder::Responder;
use super::bootstrap::split_detection;
use super::builder::{Parts, Place, Settings};
use super::driver::{AnyNode, Launch, Launcher, launcher};
use super::events::Hub;
use super::maintenance::{Maintenance, surplus};
use super::record::{self, Content, Record};
use super::untyped::{Hooks, Inner, Owner, Untyped};
use super::{BuildError, Builder, Consistency, Raft, Replicated, Role, health, nanos, survey};
use crate::applier::erased::AnyMachine;
use crate::config::Config;
use crate::membership::is_address;
use crate::scale::Scale;
use crate::server::client::Options;
use crate::server::client::probe::{Card, Sighting};
use crate::server::cluster::{ClusterClient, Failure};
use crate::server::connecting::cluster_pin::DRAWN_DIGITS;
use crate::server::env::tasks::{Boxed, lock};
use crate::server::env::{Env, Listener as _};
use crate::server::files::{Folder, PeersFile};
use crate::server::limits::Limits;
use crate::server::listen_at;
use crate::server::native::Native;
use crate::server::network::{Standard, Tcp};
use crate::server::shared_node::profile::Profile;
use crate::server::stores::move_restored;
use crate::server::tap::Tap;
use crate::server::wire::{Introduction, MEMBERS_MAX};
use crate::types::{BootNumber, ClusterId, NodeId};

/// The default time limit of a join without progress. It leaves room for several elections.
const JOIN_WITHIN: Duration = Duration::from_secs(30);

/// The entries and the bytes of commands between two snapshots.
const SNAPSHOT_AFTER: (u64, u64) = (50_000, 64 << 20);

/// The entries that trail a snapshot may take 1/32 of the volume, so that the snapshots have room.
/// See [`Machine::new_space`](super::Machine::new_space).
const TRAILING_PART: u64 = 32;

/// The shortest time limit for a handshake, because TLS takes several round trips.
const HANDSHAKE_NS: u64 = 1_000_000_000;

impl<M: Replicated> Builder<M> {
    /// Starts the member on the present tokio runtime.
    ///
    /// A first start returns when the node is a member and has caught up. A restart returns when
    /// the node has read its folder; it does not wait for a leader. The future may be dropped at
    /// any time.
    ///
    /// # Errors
    /// See [`BuildError`].
    pub async fn start(self) -> Result<Raft<M>, BuildError> {
        let Self { machine, tap, launcher: tapped, parts, mut settings, .. } = self;
        let launcher = tapped.unwrap_or(|machine, _| launcher(AnyMachine::new(machine), None));
        let (env, boot, file) = parts.open(&mut settings).await?;
        start(env, boot, settings, file, Hooks::of::<M>(&machine), launcher(machine, tap))
            .await
            .map(Untyped::typed)
    }

    /// Like [`Self::start`], in another environment, such as a simulator's. Its disk and its
    /// network replace the folder, the network and the stores of this builder. `boot` must be
    /// larger than at each earlier start on that disk.
    ///
    /// # Errors
    /// See [`BuildError`].
    pub async fn start_in<E: Env>(
        self,
        env: E,
        boot: BootNumber,
    ) -> Result<Raft<M, E>, BuildError> {
        let Self { machine, tap, settings, .. } = self;
        settings.check()?;
        start(env, boot, settings, None, Hooks::of::<M>(&machine), launcher(machine, tap))
            .await
            .map(Untyped::typed)
    }

    /// Like [`Self::start_in`], but all state machines share one driver for each environment. That
    /// method cannot do so, because the builder may hold a tap for its own type of state machine.
    /// This tap replaces that one.
    #[doc(hidden)]
    pub async fn start_erased_in<E: Env>(
        self,
        env: E,
        boot: BootNumber,
        tap: Box<dyn Tap<AnyMachine>>,
    ) -> Result<Raft<M, E>, BuildError> {
        let Self { machine, settings, wrappers, .. } = self;
        settings.check()?;
        let hooks = Hooks::of::<M>(&machine);
        let machine =
            wrappers.into_iter().fold(AnyMachine::new(machine), |machine, wrap| wrap(machine));
        let file = env.peers_place().map(PeersFile::at).transpose().map_err(BuildError::Folder)?;
        start(env, boot, settings, file, hooks, launcher(machine, Some(tap)))
            .await
            .map(Untyped::typed)
    }
}

/// An environment, the number of this start on its disk, and the file `peers` of a real folder.
type Opened = (Standard, BootNumber, Option<PeersFile>);

impl Parts {
    /// Checks the settings, and makes the environment.
    #[inline(never)]
    fn open(self, settings: &mut Settings) -> Boxed<'_, Result<Opened, BuildError>> {
        Box::pin(async move {
            settings.check()?;

            let Parts { place, network, mut log, mut snapshots, .. } = self;
            let (mut native, boot, file) = match place {
                Place::Memory(disk) => (Native::in_memory(disk.clone()), disk.next_boot(), None),
                Place::Folder(path) if path.as_os_str().is_empty() => {
                    return Err(BuildError::Settings(
                        "folder: found an empty path, expected the folder of this member"
                            .to_owned(),
                    ));
                }
                Place::Folder(path) => {
                    check_finished(&path)?;
                    let folder = Folder::open(&path)
                        .map_err(|error| BuildError::Folder(error.to_string()))?;
                    let Folder { boot, files } = move_restored(folder, &mut log, &mut snapshots)
                        .await
                        .map_err(BuildError::Folder)?;
                    let path = std::path::absolute(&path).unwrap_or(path);
                    let native = Native::new(files);
                    (native, boot, Some(PeersFile::open(&path).map_err(BuildError::Folder)?))
                }
            };

            if let Some(store) = log {
                native = native.with_log_store(store);
            }
            if let Some(store) = snapshots {
                native = native.with_snapshot_store(store);
            }

            let network = network.unwrap_or_else(|| Arc::new(Tcp::default()));
            #[cfg(feature = "tls")]
            let network = match self.tls {
                Some(tls) if tls.role() != crate::server::network::Role::Member => {
                    let found = format!(
                        "tls: found a certificate of the {} {}, expected one of a member",
                        tls.role(),
                        tls.name()
                    );
                    return Err(BuildError::Settings(found));
                }
                Some(tls) => {
                    settings.is_loopback_only = false;
                    settings.name.get_or_insert_with(|| tls.name().to_owned());
                    tls.over(network)
                }
                None => network,
            };

            // No former peer can know a port that the operating system is about to choose.
            settings.may_be_expected &= !settings.listen.ends_with(":0");
            Ok((Standard::new(native, network), boot, file))
        })
    }
}

/// Refuses the folder of an interrupted `squallctl restore` or `wal revive`. They write into a
/// subfolder, and move the log up last.
fn check_finished(folder: &Path) -> Result<(), BuildError> {
    let has_log = folder
        .join("log")
        .read_dir()
        .is_ok_and(|files| files.flatten().any(|file| file.file_name() != "lost+found"));
    if has_log || !folder.join("unfinished").is_dir() {
        return Ok(());
    }
    Err(BuildError::Contradiction(format!(
        "{}: found the subfolder `unfinished` and no log, expected a whole folder; let `squallctl \
         restore` or `squallctl wal revive` finish, or if it was interrupted, move this folder \
         aside and run it again",
        folder.display()
    )))
}

impl Settings {
    /// Returns whether the node may bootstrap a cluster.
    pub(super) fn bootstraps(&self) -> bool {
        (self.may_found || mutant!(ForbiddenBootstrap)) && self.role == Role::Voter
    }

    /// Describes the state machine of a folder or a cluster, unless it is this node's.
    pub(super) fn foreign_machine(&self, found: &str) -> Option<String> {
        let advice = match &self.former_machine {
            _ if found == self.machine => return None,
            Some(former) if found == former => return None,
            Some(former) => format!(
                " or {former}; if this is the same type with a flattened field, add \
                 `#[serde(expecting = \"struct {found}\")]`"
            ),
            None => String::new(),
        };
        Some(format!("the state machine {found}, expected one of {}{advice}", self.machine))
    }

    /// Finds the mistakes that need no folder and no network.
    fn check(&self) -> Result<(), BuildError> {
        let listen = self
            .listen
            .strip_suffix(":0")
            .map_or_else(|| self.listen.clone(), |host| format!("{host}:1"));
        // Only `advertise` must be an address that others can dial as it stands.
        let named = [("listen", &listen, false)]
            .into_iter()
            .chain(self.advertise.iter().map(|address| ("advertise", address, true)))
            .chain(self.list.iter().map(|address| ("join", address, false)));

        for (setting, address, needs_host) in named {
            let is_nowhere =
                needs_host && address.parse().is_ok_and(|at: SocketAddr| at.ip().is_unspecified());
            if !is_address(address) || address.contains('/') || is_nowhere {
                let found = address.escape_debug();
                return Err(BuildError::Settings(format!(
                    "{setting}: found `{found}`, expected a host and a port such as 10.0.0.4:7000"
                )));
            }
        }

        let most = if self.list.is_empty() { 1 } else { MEMBERS_MAX };
        if let Some(nodes) = self.expected.filter(|nodes| !(1..=most).contains(nodes)) {
            return Err(BuildError::Settings(format!(
                "expect_nodes: found {nodes}, expected 1, or up to {MEMBERS_MAX} with `join`"
            )));
        }
        if let Some(voters) = self.voters.filter(|voters| !(1..=MEMBERS_MAX).contains(voters)) {
            return Err(BuildError::Settings(format!(
                "voters: found {voters}, expected 1 to {MEMBERS_MAX}"
            )));
        }
        if self.snapshot_interval.is_some_and(|interval| interval.is_zero()) {
            return Err(BuildError::Settings(
                "snapshot_interval: found 0, expected a time".to_owned(),
            ));
        }

        let (config, limits) = self
            .for_engine(&Record::of_bootstrapper(ClusterId(1), NodeId(1), String::new()), false);
        Ok(limits.validate_with(&config)?)
    }

    fn for_engine(&self, record: &Record, initialize: bool) -> (Config, Limits) {
        let mut config = Config::new(record.cluster, record.me.node, record.first.clone());
        (config.snapshots.entries, config.snapshots.bytes) = SNAPSHOT_AFTER;
        self.config.iter().for_each(|change| change(&mut config));
        let config = Config {
            cluster: record.cluster,
            me: record.me,
            membership: record.first.clone(),
            initialize,
            ..config
        };

        let mut limits = Limits::for_config(&config);
        limits.handshake_ns = limits.handshake_ns.max(HANDSHAKE_NS);
        self.limits.iter().for_each(|change| change(&mut limits));
        (config, limits)
    }

    /// Adapts the settings of a `Machine` to the size of its volume. Returns the limit in bytes for
    /// the entries that trail a snapshot.
    async fn fit_to_volume<E: Env>(&mut self, env: &E, hooks: &Hooks<E>) -> Option<u64> {
        let space = hooks.space.clone().filter(|_| hooks.board.is_some())?;
        let disk = env.disk_usage().await?;
        self.config.push(Box::new(move |config| space.fit(&disk, config)));
        Some(disk.capacity() / TRAILING_PART)
    }

    /// The address at which the others reach a node that listens at `bound`; `None` if that is all
    /// interfaces.
    fn own_address(&self, bound: &str) -> Result<Option<String>, BuildError> {
        let host = bound.parse().ok().map(|at: SocketAddr| at.ip());
        if self.is_loopback_only && host.is_some_and(|host| !host.is_loopback()) {
            return Err(BuildError::Settings(format!(
                "listen: found {}, where anybody could read, write and change the members; \
                 expected a loopback address, `tls`, or `trust_the_network`",
                self.listen
            )));
        }
        let named = if self.listen.ends_with(":0") { bound } else { &self.listen };
        Ok(self
            .advertise
            .clone()
            .or_else(|| host.is_none_or(|host| !host.is_unspecified()).then(|| named.to_owned())))
    }

    /// The record of a folder that was used before, if it fits the settings. An adopted folder gets
    /// its record now.
    async fn record_of<E: Env>(
        &self,
        env: &E,
        content: &mut Content,
    ) -> Result<Option<Record>, BuildError> {
        let folder = record::path_of(env, "");
        let record = match (content.record.take(), &self.adopts) {
            (Some(record), _) => record,
            (None, _) if !content.was_used => return Ok(None),
            (None, Some((Config { cluster, me, membership, .. }, peers))) => {
                content.is_adopted = true;
                Record {
                    cluster: *cluster,
                    me: *me,
                    machine: self.machine.clone(),
                    first: membership.clone(),
                    peers: peers.clone(),
                    origin: None,
                    voters: 0,
                    is_restored: false,
                }
            }
            (None, None) => {
                return Err(BuildError::Contradiction(format!(
                    "{folder}: found a log without the file `member`, expected an empty folder or \
                     one of a handle; `Builder::adopt` takes over the folder of a `Server`; after \
                     an interrupted restore, repeat it in a new folder"
                )));
            }
        };

        let found = match self.cluster {
            Some(cluster) if cluster != record.cluster => {
                format!(
                    "cluster {}, expected one of cluster {cluster}; a restored or revived cluster \
                     has a new id, which `Builder::cluster` needs on all nodes",
                    record.cluster
                )
            }
            _ if let Some(foreign) = self.foreign_machine(&record.machine) => foreign,
            _ => return Ok(Some(record)),
        };
        Err(BuildError::Contradiction(format!("{folder}: found the folder of {found}")))
    }
}

/// Finds out who the node is, and makes that durable.
async fn prepare<E: Env>(
    env: &E,
    settings: &Settings,
    listener: &mut E::Listener,
    (known, content): (Option<Record>, &Content),
    file: Option<&PeersFile>,
    told: Introduction,
) -> Result<Outcome, BuildError> {
    let node = known.as_ref().map_or_else(|| draw_id(env), |record| record.me.node);
    let cluster = known.as_ref().map(|record| record.cluster);
    let given = settings.own_address(&listener.address())?;
    let yields = if known.is_some() { content.has_met_copy } else { !settings.bootstraps() };
    let (config, limits) =
        settings.for_engine(&Record::of_bootstrapper(ClusterId(1), node, String::new()), false);
    let scale = Scale::of(&config.timing);

    // Nodes that start together ask each other, so each must answer while it asks.
    let told = Introduction {
        address: given.clone(),
        is_starting: true,
        yields,
        election_timeout_ns: scale.to_announce(),
        ..told
    };
    let responder =
        Responder::new(Card { cluster, node, told, ..Card::default() }, settings.cluster);

    let known = known.map(|record| Known {
        has_peers: !record.peers.is_empty() || file.is_some_and(|file| file.addresses().len() > 1),
        is_new_cluster: record.is_bootstrapper() && !content.has_joined,
        has_met_copy: content.has_met_copy && !mutant!(CopyForgotten),
        record,
    });

    // An empty folder may be a lost disk. The former peers then still dial this address, and three
    // of their attempts must pass before the node may bootstrap another cluster.
    let quiet_ns =
        if settings.may_be_expected { limits.redial_max_ns.saturating_mul(3) } else { 0 };
    let within_ns = join_within_ns(settings, scale.max(Scale(limits.redial_max_ns)));
    let search = Search {
        env,
        responder: &responder,
        settings,
        given,
        bound: listener.address(),
        quiet_until: env.now().plus_ns(quiet_ns),
        no_bootstrap: file.filter(|file| !file.addresses().is_empty()).map(|file| {
            format!(
                "found {} of a former member, but no log and no other member; mount the log's \
                 volume, or remove that file to bootstrap a new, empty cluster",
                file.path().display()
            )
        }),
        until: env.now().plus_ns(within_ns),
        // One question must not outlast a limit that the user has set.
        scale: scale.min(Scale(within_ns)),
    };

    let work = async {
        let mut outcome = search.run(known.as_ref()).await?;
        let record = &mut outcome.record;

        // Each copy of a restored folder draws another origin here, so that two clusters
        // from one backup can be told apart.
        let needs_origin = record.is_bootstrapper() && record.origin.is_none() && !content.was_used;
        if needs_origin {
            (record.origin, record.is_restored) = (Some(draw(env, DRAWN_DIGITS)), known.is_some());
        }

        if known.is_none() {
            lock(&responder.answer).cluster = Some(record.cluster);
            record.write(env).await?;
        } else if needs_origin {
            record.replace(env).await?;
        }
        Ok(outcome)
    };
    responder.during(env, listener, work).await
}

fn join_within_ns(settings: &Settings, scale: Scale) -> u64 {
    nanos(settings.join_within.unwrap_or(if settings.role == Role::Added {
        Duration::MAX
    } else {
        scale.time(JOIN_WITHIN)
    }))
}

#[inline(never)]
fn start<E: Env>(
    env: E,
    boot: BootNumber,
    mut settings: Settings,
    file: Option<PeersFile>,
    hooks: Hooks<E>,
    launcher: Launcher<E>,
) -> Boxed<'static, Result<Untyped<E>, BuildError>> {
    Box::pin(async move {
        // 1. Find the node's identity: in its folder, or by discovery.
        let mut content = record::open(&env).await?;
        let known = settings.record_of(&env, &mut content).await?;
        let mut listener = listen_at(&env, &settings.listen).await?;
        let told = Introduction {
            start: Some(env.entropy()),
            list: Some(digest(settings.list.iter().cloned())),
            ..Introduction::default()
        };
        let Outcome { record, address, seen, voters } =
            prepare(&env, &settings, &mut listener, (known, &content), file.as_ref(), told.clone())
                .await?;
        if content.is_adopted {
            record.write(&env).await?;
            record::note_joined(&env).await?;
        }

        // 2. Boot the server. It reads its log in the background.
        let trailing_bytes = settings.fit_to_volume(&env, &hooks).await;
        let (raft, limits) = settings.for_engine(&record, !content.was_used);
        let id = record.me.node;
        let hub = Arc::new(Hub::default());
        let silence = Duration::from_nanos(raft.timing.election_timeout_max_ns);
        let has_default_schedule = !settings.has_own_schedule
            && (raft.snapshots.entries, raft.snapshots.bytes) == SNAPSHOT_AFTER;
        let profile = Profile {
            name: settings.name.clone(),
            machine: Some(record.machine.clone()),
            address: Some(address.clone()),
            origin: record.origin,
            list: told.list,
            start: told.start,
            voters: settings.voters,
            gate: Some(survey::gate(&hooks, env.clone())),
            space: hooks.space.clone(),
            trailing_bytes,
            awaits_epoch: Arc::new(AtomicBool::new(record.is_restored && !content.has_joined)),
            snapshots_in_proportion: has_default_schedule,
            ..Profile::default()
        };

        // A renamed state machine keeps the name by which its cluster knows it.
        let is_renamed = record.machine != settings.machine;
        if is_renamed && let Some(board) = &hooks.board {
            board.use_name(&record.machine);
        }

        let (peers, scale) = (record.peers.clone(), Scale::of(&raft.timing));
        let server = launcher(Launch {
            env: env.clone(),
            raft,
            boot,
            peers,
            limits,
            listener,
            profile,
            hub: Arc::clone(&hub),
        });

        // 3. Give it a client, through which all calls of the handle go.
        let shared = server.node();
        let options =
            Options { codec: limits.codec, ..Options::new(record.cluster, id, address.as_str()) };
        let inner = Arc::new(Inner {
            client: own_client(env.clone(), options, scale, Weak::clone(&shared)),
            last: Mutex::new((server.status(), server.stats())),
            server: Mutex::new(Some(server)),
            stopping: tokio::sync::Mutex::default(),
            reads: Default::default(),
            has_joined: AtomicBool::new(content.has_joined || content.is_adopted),
            env: env.clone(),
            #[cfg(feature = "metrics")]
            apply_seconds: metrics::histogram!("squall_apply_seconds", "node" => id.to_string()),
            shared,
            hooks,
            hub,
            id,
            address,
            scale,
        });

        if is_renamed && let Some(board) = &inner.hooks.board {
            inner.client.name_tag().get_or_init(|| board.name_tag());
        }
        if !inner.has_joined() {
            record.peers.iter().for_each(|(node, address)| inner.client.know(*node, address));
        }
        // The operator may have corrected addresses in the file `peers`.
        let edited =
            file.iter().flat_map(|file| file.addresses().clone()).filter(|_| content.was_used);
        edited.for_each(|(node, address)| inner.learn_address(node, &address));

        let owner = Owner {
            maintenance: spawn_maintenance(&inner, &settings, file),
            inner: Arc::clone(&inner),
        };
        let raft = Untyped {
            client: inner.client.clone(),
            inner,
            _owner: Some(Arc::new(Mutex::new(owner))),
        };

        // 4. Become a member, unless an earlier start has done that.
        let join = Join {
            list: &settings.list,
            role: settings.role,
            voters,
            within_ns: join_within_ns(&settings, scale),
            silence,
        };
        become_member(&raft, &seen, join).await?;

        tracing::info!(
            target: "squall",
            node = id.0,
            "serves cluster {} at {}",
            record.cluster,
            raft.inner.address
        );
        Ok(raft)
    })
}

/// Starts the background work of a handle as one task, which ends with the handle's last clone.
fn spawn_maintenance<E: Env>(
    inner: &Arc<Inner<E>>,
    settings: &Settings,
    file: Option<PeersFile>,
) -> E::Task {
    let Settings { snapshot_interval, stops_when_removed, scrub_rate, .. } = *settings;
    let list = settings.list.clone();
    let maintenance =
        Maintenance { list: list.clone(), file, snapshot_interval, stops_when_removed };

    let member = Arc::clone(inner);
    inner.env.spawn(async move {
        tokio::join!(
            biased;
            maintenance.run(Arc::clone(&member)),
            health::watch(&member),
            split_detection::watch(&member, &list),
            health::folder::watch(&member, scrub_rate),
            surplus::watch(&member),
        );
    })
}

/// Makes a node whose server has booted a working member.
async fn become_member<E: Env>(
    raft: &Untyped<E>,
    seen: &[Sighting],
    join: Join<'_>,
) -> Result<(), BuildError> {
    // This waits until the disk is read, and decodes the state.
    match raft.within(Duration::MAX).wait_for_state(Consistency::Local).await {
        Err(Failure::Halted(halted)) => return Err(BuildError::Halted(halted)),
        Err(Failure::Removed) => return Err(BuildError::Removed),
        _ => raft.client.follow(&raft.inner.status()),
    }

    let status = raft.inner.status();
    if let Some(objection) = split_detection::objection(&status, seen) {
        drop(raft.shutdown().await);
        return Err(BuildError::Contradiction(objection));
    }

    split_detection::members_among(&status, seen)
        .for_each(|(node, address)| raft.inner.learn_address(node, address));
    survey::begin(Arc::clone(&raft.inner)).await;

    if !raft.inner.has_joined() {
        raft.begin_epoch(join.within_ns).await?;
        raft.join(join).await?;
        record::note_joined(&raft.inner.env).await?;
        raft.inner.has_joined.store(true, Ordering::Release);
        raft.client.follow(&raft.inner.status());
    }

    // The task must not keep the member alive after the user has dropped the last handle.
    raft.inner.env.spawn(health::tend(Untyped { _owner: None, ..raft.clone() }));
    Ok(())
}

/// A client that reaches its own member by a call. It must not keep the state machine from being
/// dropped at a shutdown.
fn own_client<E: Env>(
    env: E,
    options: Options,
    scale: Scale,
    shared: Weak<dyn AnyNode>,
) -> ClusterClient<E> {
    ClusterClient::within_member(
        env,
        options,
        scale,
        Box::new(move |request, fence| Some(shared.upgrade()?.submit(request, fence))),
    )
}
