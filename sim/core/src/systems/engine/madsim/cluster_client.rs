//! Tests the cluster client while leaders change: each command is executed once, or its outcome is
//! reported as unknown.
//!
//! Every command adds a unique amount and returns the sum. At the end the state machine lists all
//! amounts in the order in which it added them. The list shows commands that were executed twice,
//! and settles the commands with an unknown outcome.
//!
//! Not here: the choice of the node to ask (`squall_raft::server::cluster`).

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use squall_checkers::history::{History, Operation, Outcome};
use squall_checkers::linearizability::{self, Verdict};
use squall_checkers::model::counter::{Action, Counter, Input, Output};
use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::node::{Node, NodeConfig};
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::server::cluster::{ClusterClient, Failure};
use squall_raft::server::env::Env as _;
use squall_raft::types::{ClusterId, NodeId};

use super::Madsim;
use super::env::{self, SimEnv};
use super::shared::lock;
use crate::arena::Arena;
use crate::disk::DiskWeather;
use crate::entropy::Entropy;
use crate::entropy::v1::{between, mix};
use crate::network::LinkWeather;
use crate::world::{Observer, Settings, Step, WorldEvent};

const MS: u64 = 1_000_000;
const NODES: u64 = 5;
const CLUSTER: ClusterId = ClusterId(7);
const WORKERS: u64 = 6;
const FAULTS: u64 = 12;
const SEEDS: u64 = 5;

/// The query for all added amounts, instead of the sum.
const ALL: &[u8] = b"all";

/// A state machine that holds a sum, to which commands add.
#[derive(Clone, Default)]
struct Sum {
    sum: i64,
    added: Vec<i64>,
}

impl StateMachine for Sum {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        let amount = number(command);
        self.sum += amount;
        self.added.push(amount);
        self.query(&[])
    }

    fn query(&self, query: &[u8]) -> Bytes {
        if query == ALL {
            self.added.iter().flat_map(|amount| amount.to_le_bytes()).collect()
        } else {
            Bytes::copy_from_slice(&self.sum.to_le_bytes())
        }
    }

    fn digest(&self) -> u64 {
        self.sum.cast_unsigned()
    }
}

fn number(bytes: &[u8]) -> i64 {
    i64::from_le_bytes(bytes.try_into().expect("eight bytes"))
}

/// State that the workers share.
#[derive(Default)]
struct Records {
    operations: Mutex<Vec<Operation<Input, Output>>>,
    /// All amounts in order, once all workers have stopped.
    added: Mutex<Option<Vec<i64>>>,
    stop: AtomicBool,
    working: AtomicU64,
}

impl Records {
    fn add(&self, operation: Operation<Input, Output>) {
        let mut operations = lock(&self.operations);
        let id = operations.len() as u64;
        operations.push(Operation { id, ..operation });
    }
}

async fn work(client: ClusterClient<SimEnv>, env: SimEnv, worker: u64, records: Arc<Records>) {
    while !records.stop.load(Relaxed) {
        let draw = env.entropy();
        let amount = (draw >> 16).cast_signed();
        // Some requests are given up early, by their deadline or by the caller.
        let timeout_ns =
            if draw.is_multiple_of(4) { between(draw >> 2, MS, 300 * MS) } else { 60_000 * MS };
        let client = client.within(Duration::from_nanos(timeout_ns));
        let drops = draw.is_multiple_of(8);
        let dropped_at = env.now().plus_ns(if drops { timeout_ns / 2 } else { u64::MAX });
        let invoked_at = env.shared.now_ns();
        let action = if draw.is_multiple_of(3) { Action::Read } else { Action::Add { amount } };
        let asked = async {
            match &action {
                Action::Read => client.query(Bytes::new()).await,
                Action::Add { amount } => client.command(amount.to_le_bytes().to_vec()).await,
            }
        };
        let outcome = tokio::select! {
            biased;
            answer = asked => match answer {
                Ok(bytes) => Outcome::Ok(Output::Sum(number(&bytes))),
                Err(Failure::Unknown(_)) => Outcome::Unknown,
                Err(Failure::OutOfTime(_)) => Outcome::Fail,
                Err(failure) => panic!("{failure}"),
            },
            () = env.sleep_until(dropped_at) => Outcome::Unknown,
        };

        let (returned_at, input) = (env.shared.now_ns(), Input { key: Bytes::new(), action });
        records.add(Operation { id: 0, client: worker, input, outcome, invoked_at, returned_at });
        env.sleep_until(env.now().plus_ns(between(draw >> 8, MS, 20 * MS))).await;
    }

    if records.working.fetch_sub(1, Relaxed) == 1 {
        let all = client.query(ALL).await.expect("a leader: the storm is over");
        *lock(&records.added) = Some(all.chunks_exact(8).map(number).collect());
    }
}

/// Observations of the engine.
#[derive(Default)]
struct Seen {
    leader: Option<NodeId>,
    leaders: u64,
    repetitions: u64,
}

impl Observer<Node<Sum>> for Seen {
    fn event(&mut self, _: u64, _: u64, event: WorldEvent<'_, Node<Sum>>) {
        let WorldEvent::Observed { node, observation } = event else { return };
        match observation {
            Observation::RoleChanged { role: RoleKind::Leader, .. } => {
                self.leader = Some(node);
                self.leaders += 1;
            }
            Observation::SessionDeduplicated { .. } => self.repetitions += 1,
            _ => {}
        }
    }
}

struct Storm {
    arena: Madsim<Sum>,
    seen: Seen,
    seed: u64,
}

impl Storm {
    fn begin(seed: u64) -> Self {
        let members =
            Configuration::of_voters((1..=NODES).map(NodeId)).expect("members that differ");
        let node = |id| {
            let mut raft = Config { initialize: true, ..Config::new(CLUSTER, id, members.clone()) };
            raft.log.segment_bytes = 1 << 20;
            // With such a low limit a repeated registration evicts an older session, and its stored
            // answers are dropped early.
            raft.limits.sessions_max = 2;
            (id, NodeConfig { raft, machine: Sum::default() })
        };

        let settings = Settings {
            links: LinkWeather::calm(MS, 10 * MS),
            client_links: LinkWeather::calm(MS, 10 * MS),
            disks: DiskWeather::fixed(10_000, 50_000, MS),
            clients: 0,
        };
        let mut arena =
            Madsim::new(Entropy::new(seed), (1..=NODES).map(NodeId).map(node).collect(), settings);
        let mut seen = Seen::default();
        (1..=NODES).for_each(|id| assert!(arena.start(NodeId(id), &mut seen)));
        Self { arena, seen, seed }
    }

    fn pass(&mut self, span_ns: u64) {
        self.arena.wake_at(self.arena.now() + span_ns, 0, &mut self.seen);
        while !matches!(self.arena.step(&mut self.seen), Step::External { .. }) {}
    }

    fn spawn_workers(&self) -> Arc<Records> {
        let records = Arc::new(Records { working: AtomicU64::new(WORKERS), ..Records::default() });
        let machine = self.arena.hosts.len();
        let env = SimEnv::of_clients(&self.arena.shared, machine);
        let addresses: BTreeMap<NodeId, String> =
            (0..machine).map(|at| (self.arena.hosts[at].id, env::address(at))).collect();
        let clients =
            self.arena.runtime.handle().get_node(self.arena.clients).expect("the clients' machine");
        let of_workers = Arc::clone(&records);
        clients.spawn(async move {
            // Two clients, each shared by several workers, so that each has several commands in
            // flight.
            let clients = [(); 2].map(|()| ClusterClient::new(env.clone(), CLUSTER, &addresses));
            for worker in 0..WORKERS {
                let client = clients[usize::from(worker % 2 == 0)].clone();
                drop(env.spawn(work(client, env.clone(), worker, Arc::clone(&of_workers))));
            }
        });
        records
    }

    /// Injects a drawn fault at the leader and clears it some time later.
    fn fault(&mut self, number: u64) {
        let seed = self.seed;
        let draw = |field| mix(seed, number, 0, 0, field);
        let (kind, lasts_ns) = (draw(1) % 5, between(draw(2), 50 * MS, 1_500 * MS));
        let Some(leader) = self.seen.leader else { return self.pass(lasts_ns) };

        let others: Vec<NodeId> = (1..=NODES).map(NodeId).filter(|node| *node != leader).collect();
        let (at, clients) = (self.arena.position(leader).expect("a node"), self.arena.hosts.len());
        match kind {
            0 | 1 => assert!(self.arena.kill(leader, &mut self.seen)),
            2 => assert!(self.arena.pause(leader, &mut self.seen)),
            3 => others.iter().for_each(|other| self.cut(leader, *other, true)),
            _ => assert!(self.arena.shared.reset(at, clients) > 0 || self.seen.leaders > 0),
        }

        self.pass(lasts_ns);
        match kind {
            0 | 1 => assert!(self.arena.start(leader, &mut self.seen)),
            2 => assert!(self.arena.resume(leader, &mut self.seen)),
            3 => others.iter().for_each(|other| self.cut(leader, *other, false)),
            _ => {}
        }
        self.pass(between(draw(3), 100 * MS, 1_000 * MS));
    }

    fn cut(&mut self, one: NodeId, other: NodeId, cut: bool) {
        for (from, to) in [(one, other), (other, one)] {
            assert!(self.arena.set_cut(from, to, cut, &mut self.seen));
        }
    }
}

/// Settles unknown outcomes by the list of added amounts. Such an operation took effect at its
/// place in the list, or never.
fn settle(
    operations: Vec<Operation<Input, Output>>,
    added: &[i64],
    end: u64,
) -> Vec<Operation<Input, Output>> {
    let mut sum = 0;
    let mut sums = BTreeMap::new();
    for amount in added {
        sum += amount;
        assert_eq!(sums.insert(*amount, sum), None, "{amount} was added twice");
    }

    let settle =
        |operation: Operation<Input, Output>| match (&operation.outcome, &operation.input.action) {
            (Outcome::Unknown, Action::Add { amount }) => match sums.get(amount) {
                Some(sum) => Operation {
                    outcome: Outcome::Ok(Output::Sum(*sum)),
                    returned_at: end,
                    ..operation
                },
                None => Operation { outcome: Outcome::Fail, ..operation },
            },
            (Outcome::Fail, Action::Add { amount }) => {
                assert!(
                    !sums.contains_key(amount),
                    "{amount} was added, and its client was told that it was not"
                );
                operation
            }
            _ => operation,
        };
    operations.into_iter().map(settle).collect()
}

#[test]
fn every_command_is_carried_out_once_whoever_leads() {
    let (mut leaders, mut repetitions, mut unknown, mut answered) = (0, 0, 0, 0);
    let seeds = squall_effort::pick(1, SEEDS);
    for seed in 1..=seeds {
        let mut storm = Storm::begin(seed);
        let records = storm.spawn_workers();
        (0..FAULTS).for_each(|number| storm.fault(number));
        records.stop.store(true, Relaxed);
        while lock(&records.added).is_none() {
            assert!(
                storm.arena.now() < 300_000 * MS,
                "seed {seed}: found clients that wait, expected an answer for each"
            );
            storm.pass(100 * MS);
        }

        let operations = std::mem::take(&mut *lock(&records.operations));
        unknown +=
            operations.iter().filter(|operation| operation.outcome == Outcome::Unknown).count();
        answered +=
            operations.iter().filter(|operation| operation.outcome.output().is_some()).count();

        let added = lock(&records.added).take().unwrap_or_default();
        let history =
            History::new(settle(operations, &added, storm.arena.now())).expect("a history");
        let verdict =
            linearizability::check(&Counter, &history, linearizability::Limits::default());
        assert!(matches!(verdict, Verdict::Ok(_)), "seed {seed}: {verdict:?}");
        leaders += storm.seen.leaders;
        repetitions += storm.seen.repetitions;
    }

    println!(
        "{answered} answered, {unknown} unknown, {leaders} leaders, {repetitions} repetitions"
    );
    assert!(
        leaders > 5 * seeds && repetitions > 5 * seeds,
        "{leaders} leaders, {repetitions} repetitions"
    );

    let (least_answered, least_unknown) = squall_effort::pick((100, 0), (1_000, 50));
    assert!(
        answered > least_answered && unknown > least_unknown,
        "{answered} answered, {unknown} unknown"
    );
}
