//! A storm for the handle: nodes found a cluster, join at the same time, crash behind each of their writes, and lose their disks.
//!
//! Each node is started again with the same settings, as a service manager does. It writes and reads through its own handle. A
//! run demands one cluster, a linearizable history, no false alarm, voters that never become fewer, and in the end exactly one
//! voter at each address.
//!
//! The faults are drawn here, or come from the general scenarios ([`scenarios`]).
//! `SQUALL_SEED=B SQUALL_SEEDS=N` runs the seeds B to B+N-1.

mod env;
mod scenarios;

use core::net::SocketAddr;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use madsim::net::NetSim;
use madsim::runtime::{Handle, NodeHandle, Runtime};
use madsim::time::{TimeHandle, sleep};
use serde::{Deserialize, Serialize};
use squall_checkers::model::kv::{Input, Kv, Output};
use squall_checkers::{History, Limits, Operation, Outcome, Verdict, check};
use squall_raft::observation::Observation;
use squall_raft::server::env::Env as _;
use squall_raft::status::{Kind, ProblemKind, Status};
use squall_raft::{Applying, BuildError, ClusterId, Raft};

use self::env::{Hardware, Machine};
use squall_core::systems::squall::settings::address;
use squall_sim::arena::madsim::shared::lock;
use squall_sim::campaign::turns::Turns;
use squall_sim::entropy::v1::{between, mix};
use squall_sim::plan::Plan;
use squall_sim::run::faults::actions::Order;

/// More operations than a founding or a join needs. Seeds one after the other crash behind each of them.
const START_OPS: u64 = 48;

const FAULTS: u64 = 6;

/// The time in which a cluster without faults must have all its members.
const SETTLE: Duration = Duration::from_secs(60);

#[derive(Default, Serialize, Deserialize)]
struct Texts(BTreeMap<u64, String>);

impl squall_raft::Machine for Texts {
    type Command = (u64, String);
    type Answer = ();

    fn apply(&mut self, (key, text): (u64, String), _: &Applying) {
        self.0.entry(key).or_default().push_str(&text);
    }
}

/// All that the nodes of a run tell.
#[derive(Default)]
struct Told {
    operations: Vec<Operation<Input, Output>>,
    clock: u64,
    clusters: BTreeSet<ClusterId>,
    /// For each node that serves: the addresses of the voters at its last read, if there are no other members.
    voters: BTreeMap<usize, Vec<String>>,
    /// True once each machine has had a voter.
    was_whole: bool,
    errors: Vec<String>,
    /// Observations that the triggers have not seen yet, each behind its machine.
    observed: Vec<(usize, Observation)>,
    /// The next order for each machine.
    orders: BTreeMap<usize, Order>,
    /// The faults of a scenario that took effect, by kind.
    faults: BTreeMap<&'static str, u64>,
}

impl Told {
    fn count(&mut self, fault: &'static str) {
        *self.faults.entry(fault).or_default() += 1;
    }

    /// Returns whether each node has read, and knows exactly one voter at each address.
    fn is_whole(&mut self, nodes: usize) -> bool {
        let expected = Vec::from_iter((0..nodes).map(address));
        self.voters.values_mut().for_each(|voters| voters.sort());
        let is_whole = self.voters.len() == nodes && self.voters.values().all(|voters| *voters == expected);
        self.was_whole |= is_whole;
        is_whole
    }

    /// Notes an operation. Its outcome stays unknown if its node crashes.
    fn begin(&mut self, input: impl FnOnce(u64) -> Input) -> usize {
        self.clock += 1;
        let (id, invoked_at) = (self.operations.len() as u64, self.clock);
        self.operations.push(Operation {
            id,
            client: id,
            input: input(id),
            outcome: Outcome::Unknown,
            invoked_at,
            returned_at: u64::MAX,
        });
        self.operations.len() - 1
    }

    fn end(&mut self, at: usize, result: Result<Output, squall_raft::Failure>) {
        self.clock += 1;
        let failed = |failure: squall_raft::Failure| if failure.is_unknown() { Outcome::Unknown } else { Outcome::Fail };
        (self.operations[at].outcome, self.operations[at].returned_at) = (result.map_or_else(failed, Outcome::Ok), self.clock);
    }
}

/// One boot of a node.
async fn serve(at: usize, list: Vec<String>, machine: Machine, told: Arc<Mutex<Told>>) {
    let builder = Raft::<Texts>::builder("").listen(address(at)).trust_the_network().join(list).snapshot_every(12);
    let builder = builder.join_within(Duration::from_secs(5)).tune(|config| {
        (config.snapshots.trailing_entries, config.log.segment_bytes, config.log.zero_ahead_bytes) = (4, 16 << 10, 0);
    });
    let boot = lock(&machine.hardware).boot;
    let raft = match builder.start_erased_in(machine.clone(), boot, Box::new(scenarios::Watcher(at, Arc::clone(&told)))).await {
        Ok(raft) => raft.within(Duration::from_secs(2)),
        Err(BuildError::Join(_)) => return machine.crashed.notify_one(),
        Err(BuildError::Removed) => return join_anew(at, &machine, &told),
        Err(other) => return lock(&told).errors.push(format!("machine {at}: {other}")),
    };
    lock(&told).clusters.insert(raft.status().cluster);
    madsim::task::spawn(scenarios::take_orders(at, raft.clone(), Arc::clone(&told)));
    while raft.client().is_ok() {
        let key = machine.entropy() % 3;
        let name = Bytes::from(key.to_string());
        let write = lock(&told).begin(|id| Input::Append { key: name.clone(), value: format!("{id},").into() });
        let written = raft.apply((key, format!("{write},"))).await;
        lock(&told).end(write, written.map(|_| Output::Done));

        let read = lock(&told).begin(|_| Input::Get { key: name });
        let text = raft.read(move |texts| texts.0.get(&key).cloned()).await;
        let Status { members, problems, .. } = raft.status();
        let is_false = |kind| matches!(kind, ProblemKind::Diverged | ProblemKind::Split | ProblemKind::Upgrade);
        let alarms = problems.iter().filter(|problem| is_false(problem.kind));
        lock(&told).errors.extend(alarms.map(|problem| format!("machine {at}: {}", problem.text)));
        let is_well = text.is_ok() && members.iter().all(|member| member.kind == Kind::Voter);
        lock(&told).end(read, text.map(|text| Output::Value(text.map(Bytes::from))));
        let voters = members.into_iter().filter_map(|member| member.address).filter(|_| is_well);
        lock(&told).voters.insert(at, voters.collect());
        sleep(Duration::from_millis(between(machine.entropy(), 20, 300))).await;
    }
    match raft.ended().await {
        squall_raft::Failure::Removed => join_anew(at, &machine, &told),
        ended => lock(&told).errors.push(format!("machine {at}: {ended}")),
    }
}

/// Gives a removed member an empty disk, as its operator would. A silent voter may lose its place only while the cluster grows,
/// because each later node has a predecessor at its own address.
fn join_anew(at: usize, machine: &Machine, told: &Mutex<Told>) {
    if lock(told).was_whole {
        return lock(told).errors.push(format!("machine {at}: found it removed, expected that only lost disks are replaced"));
    }
    lock(&machine.hardware).empty();
    machine.crashed.notify_one();
}

struct Host {
    at: usize,
    node: NodeHandle,
    machine: Machine,
    list: Vec<String>,
    told: Arc<Mutex<Told>>,
}

impl Host {
    /// Kills the process, and keeps it from starting.
    fn hold_down(&self) {
        lock(&self.machine.hardware).is_held_down = true;
        Handle::current().kill(self.node.id());
        self.machine.crashed.notify_waiters();
    }

    /// Kills the process, and empties its disk. The next start crashes after so many operations.
    async fn lose_disk(&self, crashes_after: Option<u64>) {
        let was_held_down = lock(&self.machine.hardware).is_held_down;
        self.hold_down();
        lock(&self.told).voters.clear();
        sleep(Duration::from_millis(2)).await;
        let hardware = &mut *lock(&self.machine.hardware);
        hardware.empty();
        (hardware.crashes_after, hardware.is_held_down) = (crashes_after, was_held_down);
    }

    /// Starts the node again after each crash, for ever.
    async fn supervise(self: Arc<Self>) {
        let runtime = Handle::current();
        loop {
            while lock(&self.machine.hardware).is_held_down {
                sleep(Duration::from_millis(2)).await;
            }
            {
                let hardware = &mut *lock(&self.machine.hardware);
                hardware.boot.0 += 1;
                hardware.device.begin_boot(hardware.boot.0);
            }
            runtime.restart(self.node.id());
            let node = runtime.get_node(self.node.id()).expect("the machine exists");
            node.spawn(serve(self.at, self.list.clone(), self.machine.clone(), Arc::clone(&self.told)));
            self.machine.crashed.notified().await;
            runtime.kill(self.node.id());
            lock(&self.told).voters.remove(&self.at);
            let loses_power = self.machine.entropy().is_multiple_of(2);
            {
                let hardware = &mut *lock(&self.machine.hardware);
                hardware.crashes_after = None;
                loses_power.then(|| hardware.device.lose_power());
            }
            sleep(Duration::from_millis(between(self.machine.entropy(), 5, 400))).await;
        }
    }
}

/// Waits until the cluster is whole.
async fn settle(hosts: &[Arc<Host>]) -> Result<(), String> {
    let told = &hosts[0].told;
    lock(told).voters.clear();
    for _ in 0..SETTLE.as_millis() / 100 {
        sleep(Duration::from_millis(100)).await;
        let told = &mut *lock(told);
        if let Some(error) = told.errors.pop() {
            return Err(error);
        }
        if told.is_whole(hosts.len()) {
            return Ok(());
        }
    }
    Err(format!("found the voters {:?}, expected one at each address", lock(told).voters))
}

/// Runs the faults of a plan, or drawn ones.
async fn storm(seed: u64, plan: Option<Plan>, told: Arc<Mutex<Told>>) -> Result<(), String> {
    let draw = |what: u64, n: u64| mix(seed, what, n, 0, 0);
    let drawn = if draw(0, 0).is_multiple_of(2) { 3 } else { 5 };
    let count = plan.as_ref().map_or(drawn, |plan| usize::try_from(plan.nodes).expect("a few"));
    let host = |at: usize| {
        let hardware = Hardware::new(draw(1, at as u64), draw(2, at as u64).is_multiple_of(3));
        let ip = address(at).parse::<SocketAddr>().expect("an address").ip();
        let machine = Machine { hardware: Arc::new(Mutex::new(hardware)), crashed: Arc::default(), time: TimeHandle::current() };
        lock(&machine.hardware).crashes_after = Some(seed.wrapping_add(17 * at as u64) % START_OPS);
        // The first three have one list. The others know two members.
        let list = Vec::from_iter((0..count.min(3)).filter(|member| at < 3 || *member != at % 3).map(address));
        Arc::new(Host { at, node: Handle::current().create_node().ip(ip).build(), machine, list, told: Arc::clone(&told) })
    };
    let hosts = Vec::from_iter((0..count).map(host));
    let supervisors = Vec::from_iter(hosts.iter().map(|host| madsim::task::spawn(Arc::clone(host).supervise())));
    let faults = async {
        if let Some(plan) = &plan {
            return scenarios::run(plan, &hosts).await;
        }
        for fault in 1..=FAULTS {
            let (victim, network) = (&hosts[usize::try_from(draw(3, fault) % count as u64).expect("a few")], NetSim::current());
            match draw(4, fault) % 3 {
                0 => {
                    network.clog_node(victim.node.id());
                    sleep(Duration::from_millis(between(draw(5, fault), 100, 2_000))).await;
                    network.unclog_node(victim.node.id());
                }
                1 => lock(&victim.machine.hardware).crashes_after = Some(draw(5, fault) % START_OPS),
                // A cluster survives only a loss that leaves it a quorum.
                _ => {
                    settle(&hosts).await?;
                    victim.lose_disk(Some(draw(5, fault) % START_OPS)).await;
                }
            }
            sleep(Duration::from_millis(between(draw(6, fault), 0, 1_000))).await;
        }
        settle(&hosts).await
    };
    let ended = faults.await;
    // Tasks that are pending when the runtime is dropped are never freed.
    supervisors.iter().for_each(madsim::task::JoinHandle::abort);
    hosts.iter().for_each(|host| Handle::current().kill(host.node.id()));
    sleep(squall_sim::arena::madsim::BURIAL).await;
    ended
}

/// Runs one seed, and returns all that its nodes have told.
fn run(seed: u64, plan: Option<Plan>) -> Result<Told, String> {
    let mut config = madsim::Config::default();
    config.net.send_latency = Duration::from_micros(200)..Duration::from_millis(5);
    let told = Arc::<Mutex<Told>>::default();
    Runtime::with_seed_and_config(seed, config).block_on(storm(seed, plan, Arc::clone(&told)))?;
    let told = std::mem::take(&mut *lock(&told));
    if told.clusters.len() != 1 {
        return Err(format!("found the clusters {:?}, expected one", told.clusters));
    }
    match check(&Kv, &History::new(told.operations.clone()).map_err(|error| error.to_string())?, Limits::default()) {
        Verdict::Ok(_) => Ok(told),
        other => Err(format!("found {other:?}, expected a linearizable history")),
    }
}

/// Runs the seeds that the environment names, or so many. Returns the kinds of a scenario's faults that took effect.
fn run_seeds(count: u64, plan: impl Fn(u64) -> Option<Plan>) -> BTreeSet<&'static str> {
    let number = |name: &str| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    let (base, count) = number("SQUALL_SEED").map_or((0, count), |base| (base, number("SQUALL_SEEDS").unwrap_or(1)));
    let again = |seed, why| panic!("{why}\nagain: SQUALL_SEED={seed} cargo test --lib madsim::joins");
    let told =
        (0..count).map(|at| base.wrapping_add(at)).map(|seed| run(seed, plan(seed)).unwrap_or_else(|why| again(seed, why)));
    told.flat_map(|told| told.faults.into_keys()).collect()
}

#[test]
fn nodes_found_join_crash_and_lose_their_disks() {
    assert!(run_seeds(START_OPS, |_| None).is_empty(), "no scenario has added faults");
}

#[test]
fn handles_outlast_the_general_scenarios() {
    let turns = Turns::bundled(1);
    let kinds = run_seeds(2 * START_OPS, |seed| Some(turns.plan(seed)));
    let is_chosen = std::env::var_os("SQUALL_SEED").is_some();
    assert!(is_chosen || kinds == ["crash", "cut", "lost disk", "order", "pause", "stall"].into(), "{kinds:?}");
}

/// In this run, a member gets its removal together with a later change, so its log never tells it.
#[test]
fn a_member_whose_log_has_passed_its_removal_learns_of_it() {
    assert_eq!(run(2687, Some(Turns::bundled(1).plan(2687))).err(), None);
}

#[test]
fn one_seed_decides_a_run_of_handles() {
    let history = || run(7, Some(Turns::bundled(1).plan(0))).map(|told| told.operations);
    assert_eq!(history().expect("it passes"), history().expect("it passes"));
}
