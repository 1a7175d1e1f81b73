//! The second arena: the production driver on madsim's executor and TCP, with our disks and clocks.
//!
//! The driver's tasks run inside madsim's executor, and the run stays outside. The run injects
//! faults between two steps. A step runs the executor until the journal has an urgent entry.
//! Entries are emitted in order and with their times, so observers see the same events here as in
//! the world.
//!
//! Streams cannot express loss, duplication and reordering of messages, or a link that is faster
//! than the network. Requests for these are counted, never silently skipped.
//!
//! Not here: other runs, threads and the watchdog ([`crate::runner`]). Read next: `shared`, `env`,
//! `stream`.

mod alarms;
mod audit;
#[cfg(test)]
mod cluster_client;
mod cluster_gateway;
mod control;
#[cfg(test)]
mod defences;
mod dials;
mod disk_ops;
mod emit;
mod env;
mod gateway;
#[cfg(test)]
mod halt;
mod journal;
mod limits;
mod names;
mod shared;
mod stream;
mod tap;
mod transport;
#[cfg(test)]
mod visitors;
mod wire;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use madsim::runtime::Runtime;
use madsim::task::AbortHandle;
use squall_checkers::violation::{Need, Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::node::request::{Reply, Request};
use squall_raft::node::{Node, NodeConfig};
use squall_raft::server::Server;
use squall_raft::types::{BootNumber, LocalTime, NodeId};

use self::alarms::Bell;
use self::cluster_gateway::ClusterGateway;
use self::dials::Dials;
use self::env::SimEnv;
use self::gateway::Gateway;
use self::limits::SESSION_IDLE_NS;
use self::shared::{Machine, Shared, lock};
use self::transport::Transport;
use crate::arena::{Arena, DriverLimits, Traffic, Watch};
use crate::disk::device::Device;
use crate::disk::{Disk, DiskFault, DiskWeather, FaultOutcome};
use crate::entropy::v1::mix;
use crate::entropy::{Entropy, Owner};
use crate::network::{LinkFaults, LinkWeather};
use crate::scenario::Capability;
use crate::world::trace::Trace;
use crate::world::{
    ClientId, Counters, Observer, RequestHandle, Settings, Status, Step, WorldEvent,
};

pub(crate) const PROVIDES: &[Need] = &Need::ALL;

pub(crate) const CANNOT: &[Capability] = &[
    Capability::Loss,
    Capability::Duplication,
    Capability::Reordering,
    Capability::MessageKinds,
    Capability::Bandwidth,
    Capability::DiskReordering,
    Capability::DiskOps,
    Capability::Suspend,
];

/// A client notices the end of a connection within this time.
const NOTICE_NS: u64 = 100_000_000;

/// The purpose of a draw.
#[derive(Clone, Copy)]
#[repr(u64)]
enum Field {
    Device = 1,
    BootEntropy = 2,
    ClockOrigin = 3,
    Stop = 4,
}

/// The time that madsim needs to drop killed tasks: it drops each one only when its turn comes.
const BURIAL: Duration = Duration::from_millis(2);

/// The tenths of a second in which a node must answer when a run is over.
const TIMEOUT: u32 = 50;

/// A server, once it has started.
type Slot<M> = Arc<Mutex<Option<Server<M, SimEnv>>>>;

/// One node's machine as the run sees it.
struct Host<M: StateMachine + Send + 'static> {
    id: NodeId,
    config: NodeConfig<M>,
    status: Status,
    /// True if this boot runs an older release's network format.
    is_older: bool,
    boot: BootNumber,
    /// The time of its last start.
    started_ns: u64,
    clock_offset_ns: u64,
    madsim: madsim::task::NodeId,
    server: Slot<M>,
    persisted: tap::Persisted<M>,
}

/// A cluster of production drivers on madsim.
pub struct Madsim<M: StateMachine + Send + 'static> {
    hosts: Vec<Host<M>>,
    driver: Option<DriverLimits>,
    shared: Arc<Shared>,
    gateways: Vec<Gateway>,
    /// Opened by the first request of a client that uses it.
    cluster: Option<ClusterGateway>,
    /// Empty. Kept to reuse its allocation.
    space: Vec<(u64, journal::Entry)>,
    /// Answers and wake-ups that the run has not taken yet.
    steps: VecDeque<Step<Reply>>,
    cuts: BTreeMap<(usize, usize), u32>,
    base: LinkWeather,
    /// The conditions of links that have differed from `base`, by sender and receiver.
    weather: BTreeMap<(usize, usize), LinkWeather>,
    transport: Transport,
    violation: Option<Box<Violation>>,
    trace: Trace,
    counters: Counters,
    /// The traffic of servers that have ended.
    traffic: Traffic,
    inexpressible: BTreeMap<&'static str, u64>,
    boot_key: u64,
    /// True if the run has ended without any fault in force.
    is_at_rest: bool,
    timekeeper: AbortHandle,
    clients: madsim::task::NodeId,
    runtime: Runtime,
}

impl<M: StateMachine + Send + 'static> Drop for Madsim<M> {
    fn drop(&mut self) {
        // Tasks that are pending when the runtime is dropped are never freed.
        for host in &self.hosts {
            drop(lock(&host.server).take());
            self.runtime.handle().kill(host.madsim);
        }
        self.gateways.clear();
        self.cluster = None;
        self.runtime.handle().kill(self.clients);
        self.timekeeper.abort();
        if !std::thread::panicking() {
            self.runtime.block_on(async { madsim::time::sleep(BURIAL).await });
        }
    }
}

impl<M: StateMachine + Send + 'static> Madsim<M> {
    fn build(entropy: Entropy, nodes: Vec<(NodeId, NodeConfig<M>)>, settings: Settings) -> Self {
        let base = settings.links;
        let runtime = Runtime::with_seed_and_config(entropy.key(Owner::Executor, 0), config(&base));
        let disk_key = entropy.key(Owner::Disk, 0);

        // One machine more than there are nodes: all clients live on the last one.
        let machines = (0..=nodes.len() as u64)
            .map(|at| {
                Machine::new(Device::new(
                    mix(disk_key, at, 0, 0, Field::Device as u64),
                    settings.disks,
                ))
            })
            .collect();

        let dial_ns_max =
            nodes.iter().map(|(_, config)| gateway::dial_ns_max(&config.raft)).max().unwrap_or(0);
        let shared =
            Arc::new(Shared::new(madsim_time(&runtime), machines, Dials::new(dial_ns_max)));
        let machine = |at: usize| runtime.create_node().ip(env::ip(at)).build();
        let hosts: Vec<Host<M>> = nodes
            .into_iter()
            .enumerate()
            .map(|(at, (id, config))| Host {
                id,
                config,
                status: Status::Down,
                is_older: false,
                boot: BootNumber(0),
                started_ns: 0,
                clock_offset_ns: 0,
                madsim: machine(at).id(),
                server: Arc::default(),
                persisted: Arc::default(),
            })
            .collect();

        let clients = machine(hosts.len());
        let env = SimEnv::of_clients(&shared, hosts.len());
        let gateways = hosts
            .iter()
            .enumerate()
            .map(|(at, host)| Gateway::open(&runtime, &clients, &env, at, &host.config.raft))
            .collect();
        let keeper = Arc::clone(&shared);
        let timekeeper =
            runtime.block_on(async { madsim::task::spawn(keeper.keep_time()).abort_handle() });
        let mut arena = Self {
            hosts,
            driver: None,
            shared,
            gateways,
            cluster: None,
            space: Vec::new(),
            steps: VecDeque::new(),
            cuts: BTreeMap::new(),
            base,
            weather: BTreeMap::new(),
            transport: Transport::default(),
            violation: None,
            trace: Trace::default(),
            counters: Counters::default(),
            traffic: Traffic::default(),
            inexpressible: BTreeMap::new(),
            boot_key: entropy.key(Owner::Boot, 0),
            is_at_rest: false,
            timekeeper,
            clients: clients.id(),
            runtime,
        };
        arena.note_inexpressible(&base);
        arena
    }

    fn position(&self, node: NodeId) -> Option<usize> {
        self.hosts.iter().position(|host| host.id == node)
    }

    /// Lets time pass, and at least a millisecond. Its events stay in the journal.
    fn wait(&self, span_ns: u64) {
        self.runtime
            .block_on(async move { madsim::time::sleep(Duration::from_nanos(span_ns)).await });
    }

    /// Lets every node answer what it was asked, unless a fault is in its way. Then all of them
    /// know each other's release, too.
    fn await_answers(&mut self) {
        let lost = |gateways: &[Gateway]| gateways.iter().map(Gateway::lost).sum::<u64>();
        let lost_before = lost(&self.gateways);
        // A client may not have noticed yet that a node has just been restarted.
        let is_calm =
            self.hosts.iter().all(|host| host.started_ns + NOTICE_NS < self.shared.now_ns());
        if self.hosts.iter().any(|host| host.status != Status::Up)
            || self.cuts.values().any(|cuts| *cuts > 0)
        {
            return;
        }

        let is_at_rest = self.is_at_rest;
        let unanswered = |gateway: &Gateway| {
            gateway.unanswered() + if is_at_rest { gateway.unanswered_requests() } else { 0 }
        };
        let open =
            |gateways: &[Gateway]| gateways.iter().position(|gateway| unanswered(gateway) > 0);
        for _ in 0..TIMEOUT {
            if open(&self.gateways).is_none() {
                break;
            }
            self.wait(100_000_000);
        }

        // A node that was started with a damaged disk may have halted meanwhile.
        if self
            .hosts
            .iter()
            .any(|host| lock(&host.server).as_ref().is_none_or(|server| server.halted().is_some()))
        {
            return;
        }

        if let Some(at) = open(&self.gateways) {
            let (node, count) = (self.hosts[at].id, unanswered(&self.gateways[at]));
            let found = format!(
                "node {node} leaves {count} requests without an answer, though nothing is in its \
                 way"
            );
            self.violation.get_or_insert_with(|| Violation::new(Property::Liveness, found));
        }

        let lost = lost(&self.gateways) - lost_before;
        if lost > 0 && is_calm {
            let found = format!(
                "found {lost} requests that lost their connection, though nothing is in its way"
            );
            self.violation.get_or_insert_with(|| Violation::new(Property::Liveness, found));
        }

        // A removed node no longer hears the members, so it does not learn of their upgrades.
        let knows_older = |host: &&Host<M>| {
            let is_member = |node: &Node<M>| {
                node.core().is_some_and(|core| core.membership().contains(host.id))
            };
            lock(&host.server).as_ref().is_some_and(|server| {
                server.look(|node| node.knows_older_release() && is_member(node))
            })
        };

        let is_older = self.hosts.iter().any(|host| host.is_older);
        if let Some(host) = self.hosts.iter().find(knows_older).filter(|_| !is_older) {
            let found = format!(
                "node {} does without what older releases lack, though all members are upgraded",
                host.id
            );
            self.violation.get_or_insert_with(|| Violation::new(Property::Liveness, found));
        }
    }

    /// Judges the servers while no task can run. The next request or ping would push forgotten work
    /// along.
    fn audit_servers(&mut self) {
        for host in self.hosts.iter().filter(|host| host.status == Status::Up) {
            if let Some(Err(error)) = lock(&host.server).as_ref().map(Server::audit) {
                self.violation.get_or_insert_with(|| {
                    Violation::new(Property::Bounded, format!("node {}: {error}", host.id))
                });
            }
        }
    }

    /// Lets a cluster without faults rest for longer than any connection may be silent, and judges
    /// its servers.
    fn audit_rest(&self) -> Option<Box<Violation>> {
        // Not the server's count of clients: a removed member connects as one, when it looks for a
        // leader.
        let look = |(at, host): (usize, &Host<M>)| {
            let server = lock(&host.server);
            server.as_ref().map(|server| {
                (server.stats().connections + self.shared.dials().count(at), server.live_tasks())
            })
        };

        let timeout_ns = self
            .hosts
            .iter()
            .map(|host| host.config.raft.timing.election_timeout_max_ns)
            .max()
            .unwrap_or(0);

        // Nodes that have just restarted are still being dialled.
        self.wait(timeout_ns.saturating_mul(3).saturating_add(gateway::REDIAL_MAX_NS));
        let before: Vec<_> = self.hosts.iter().enumerate().map(look).collect();
        self.wait(timeout_ns.saturating_mul(3).max(SESSION_IDLE_NS + SESSION_IDLE_NS / 4));
        self.hosts.iter().enumerate().zip(before).find_map(|((at, host), before)| {
            let (connections, tasks) = look((at, host))?;
            audit::rest(host.id, connections - before?.0, tasks, self.hosts.len())
        })
    }

    /// Counts the weather that streams cannot express.
    fn note_inexpressible(&mut self, weather: &LinkWeather) {
        let slowest_ns = self.base.latency_max_ns;
        let kinds = [
            (Capability::Loss.name(), weather.loss_ppm > 0),
            (Capability::Duplication.name(), weather.duplicate_ppm > 0),
            (Capability::Reordering.name(), weather.reorder_ppm > 0),
            ("faster_link", weather.latency_max_ns < slowest_ns),
        ];
        for (kind, _) in kinds.into_iter().filter(|(_, asked)| *asked) {
            *self.inexpressible.entry(kind).or_default() += 1;
        }
    }
}

fn config(base: &LinkWeather) -> madsim::Config {
    let latency = Duration::from_nanos(base.latency_min_ns)
        ..Duration::from_nanos(base.latency_max_ns.saturating_add(1));
    let mut config = madsim::Config::default();
    config.net.send_latency = latency;
    config
}

fn madsim_time(runtime: &Runtime) -> madsim::time::TimeHandle {
    runtime.block_on(async { madsim::time::TimeHandle::current() })
}

impl<M: StateMachine + Send + 'static> Arena<Node<M>> for Madsim<M> {
    const PROVIDES: &'static [Need] = PROVIDES;
    const HAS_CLUSTER_CLIENT: bool = true;
    const CANNOT: &'static [Capability] = CANNOT;

    fn new(entropy: Entropy, nodes: Vec<(NodeId, NodeConfig<M>)>, settings: Settings) -> Self {
        Self::build(entropy, nodes, settings)
    }

    fn step(&mut self, observer: &mut impl Observer<Node<M>>) -> Step<Reply> {
        self.read_journal(observer);
        if let Some(step) = self.steps.pop_front() {
            return step;
        }
        let shared = Arc::clone(&self.shared);
        self.runtime.block_on(async move { shared.until_urgent().await });
        self.audit_servers();
        self.read_journal(observer);
        self.steps.pop_front().unwrap_or(Step::Internal)
    }

    fn watched(&mut self, watch: Watch) {
        self.shared.journal().watch = watch;
    }

    fn limit_driver(&mut self, limits: DriverLimits) {
        self.driver = Some(limits);
    }

    fn came_to_rest(&mut self) {
        self.is_at_rest = true;
    }

    fn violation(&mut self) -> Option<Box<Violation>> {
        self.violation.take()
    }

    fn final_violation(&mut self) -> Option<Box<Violation>> {
        self.await_answers();
        if self.is_at_rest && self.violation.is_none() {
            self.violation = self.audit_rest();
        }
        (0..self.hosts.len()).for_each(|at| self.audit_counters(at));
        if self.is_at_rest && self.violation.is_none() {
            self.violation = self.audit_names();
        }
        self.hosts.iter().for_each(|host| drop(lock(&host.server).take()));
        self.violation.take()
    }

    fn now(&self) -> u64 {
        self.shared.now_ns()
    }

    fn events(&self) -> u64 {
        self.trace.events()
    }

    fn hash(&self) -> u64 {
        self.trace.hash()
    }

    fn blocks(&self) -> Vec<u64> {
        self.trace.blocks().iter().copied().collect()
    }

    fn counters(&self) -> Counters {
        self.counters
    }

    fn traffic(&self) -> Traffic {
        let mut sum = self.traffic;
        for host in &self.hosts {
            if let Some(server) = &*lock(&host.server) {
                sum += audit::traffic(&server.stats());
            }
        }
        sum
    }

    fn inexpressible(&self) -> BTreeMap<&'static str, u64> {
        self.inexpressible.clone()
    }

    fn node_ids(&self) -> impl Iterator<Item = NodeId> {
        self.hosts.iter().map(|host| host.id)
    }

    fn with_process<R>(&self, node: NodeId, look: impl FnOnce(&Node<M>) -> R) -> Option<R> {
        let host = &self.hosts[self.position(node)?];
        // Without waiting: nobody else would end the work of a state machine.
        lock(&host.server).as_ref().map(|server| server.look(look))
    }

    fn take_persisted(&self, node: NodeId) -> Option<Node<M>> {
        lock(&self.hosts[self.position(node)?].persisted).take()
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        self.position(node).map(|at| self.hosts[at].status)
    }

    fn local_now(&self, node: NodeId) -> Option<LocalTime> {
        self.position(node).map(|at| self.shared.local_now(at))
    }

    fn reconfigure(
        &mut self,
        node: NodeId,
        change: impl FnOnce(&mut NodeConfig<M>),
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        let Some(at) = self.position(node) else { return false };
        change(&mut self.hosts[at].config);
        self.trace.emit_slowly(self.shared.now_ns(), observer, WorldEvent::Reconfigured { node });
        true
    }

    fn start(&mut self, node: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.start_host(node, observer)
    }

    fn kill(&mut self, node: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.kill_host(node, observer)
    }

    fn power_loss(&mut self, node: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.power_loss_of_host(node, observer)
    }

    fn pause(&mut self, node: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.pause_host(node, observer)
    }

    fn resume(&mut self, node: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.resume_host(node, observer)
    }

    fn set_cut(
        &mut self,
        from: NodeId,
        to: NodeId,
        cut: bool,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.cut_link(from, to, cut, observer)
    }

    fn reset(&mut self, one: NodeId, other: NodeId, observer: &mut impl Observer<Node<M>>) -> bool {
        self.reset_connections(one, other, observer)
    }

    fn set_link_weather(
        &mut self,
        from: NodeId,
        to: NodeId,
        weather: LinkWeather,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.change_link(from, to, weather, observer)
    }

    fn set_link_faults(
        &mut self,
        from: NodeId,
        to: NodeId,
        faults: LinkFaults,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.change_link_faults(from, to, &faults, observer)
    }

    fn set_client_weather(
        &mut self,
        client: ClientId,
        weather: LinkWeather,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.read_journal(observer);
        self.trace.emit_slowly(
            self.shared.now_ns(),
            observer,
            WorldEvent::ClientWeatherSet { client, weather },
        );
        true
    }

    fn set_disk_weather(
        &mut self,
        node: NodeId,
        weather: DiskWeather,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.change_disk(node, weather, observer)
    }

    fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        observer: &mut impl Observer<Node<M>>,
    ) -> Option<FaultOutcome> {
        self.inflict_on_disk(node, id, fault, allowed, observer)
    }

    fn relieve(&mut self, node: NodeId, id: u32, observer: &mut impl Observer<Node<M>>) -> bool {
        self.relieve_disk(node, id, observer)
    }

    fn put_folder(&mut self, node: NodeId, folder: Disk) -> bool {
        let Some(at) = self.position(node).filter(|at| self.hosts[*at].status == Status::Down)
        else {
            return false;
        };
        self.shared.machine(at).device.put_folder(folder);
        true
    }

    fn with_disk<R>(&self, node: NodeId, look: impl FnOnce(&Disk) -> R) -> Option<R> {
        let at = self.position(node)?;
        Some(look(self.shared.machine(at).device.disk()))
    }

    fn set_clock_rate(
        &mut self,
        node: NodeId,
        rate_ppm: u32,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.change_clock_rate(node, rate_ppm, observer)
    }

    fn shift_clock(
        &mut self,
        node: NodeId,
        by_ns: u64,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.jump_clock(node, by_ns, observer)
    }

    fn set_clock_offset(
        &mut self,
        node: NodeId,
        offset_ns: u64,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.change_clock_offset(node, offset_ns, observer)
    }

    fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: Request,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.ask(client, handle, to, request, observer)
    }

    fn request_of_cluster(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        request: Request,
        timeout_ns: u64,
        observer: &mut impl Observer<Node<M>>,
    ) -> bool {
        self.ask_cluster((client, handle), request, timeout_ns, observer)
    }

    fn wake_at(&mut self, at_ns: u64, token: u64, observer: &mut impl Observer<Node<M>>) {
        self.read_journal(observer);
        let now_ns = self.shared.now_ns();
        let at_ns = at_ns.max(now_ns);
        self.trace.emit_slowly(now_ns, observer, WorldEvent::WakeSet { at_ns, token });
        self.shared.set_alarm(at_ns, Bell::Run { token });
    }
}
