//! Ceilings on what a command and a query cost, in counts that need no clock. The benches of
//! `ci/etcd` have the times.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use densa_alloc::CountingAllocator;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::node::Node;
use squall_raft::process::Input;
use squall_raft::server::network::Standard;
use squall_raft::server::tap::Tap;
use squall_raft::types::LocalTime;
use squall_raft::{Applying, ClusterClient, Machine, StateMachine};
use tokio::task::JoinSet;

use crate::handle::hosts::{LONG, Notes, hosts, three};
use crate::kit::until;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator::system();

static PASSES: AtomicUsize = AtomicUsize::new(0);

/// A command that counts its encodings and decodings.
struct Counted;

impl Serialize for Counted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bool(PASSES.fetch_add(1, SeqCst) < usize::MAX)
    }
}

impl<'de> Deserialize<'de> for Counted {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        PASSES.fetch_add(1, SeqCst);
        bool::deserialize(deserializer).map(|_| Self)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Sink;

impl Machine for Sink {
    type Command = Counted;
    type Answer = ();

    fn apply(&mut self, _: Counted, _: &Applying) {}
}

/// The caller encodes it. The leader's gate and each member decode it. Only the gate measures it.
#[tokio::test]
async fn a_command_passes_through_cbor_six_times_at_three_members() {
    let (rafts, mut least) = (three::<Sink>(&hosts::<3>()).await, usize::MAX);
    // A command that meets an election is sent again, so the cheapest one counts.
    for _ in 0..10 {
        let leader = rafts.iter().find(|raft| raft.status().is_leader()).unwrap_or(&rafts[0]);
        let (before, index) = (PASSES.load(SeqCst), leader.apply(Counted).await.unwrap().index);
        for raft in &rafts {
            raft.wait_applied(index).await.unwrap();
        }
        least = least.min(PASSES.load(SeqCst) - before);
    }
    assert_eq!(least, 6);
}

#[derive(Clone, Default)]
struct Counts {
    /// How often the state machine comes back from its thread.
    trips: Arc<AtomicUsize>,
    /// How often the node gets requests.
    requests: Arc<AtomicUsize>,
}

impl<S: StateMachine> Tap<S> for Counts {
    fn applied(&mut self, _: LocalTime) {
        self.trips.fetch_add(1, SeqCst);
    }

    fn input(&mut self, _: LocalTime, input: &Input<Node<S>>) {
        self.requests
            .fetch_add(matches!(input, Input::Request { .. } | Input::Requests(_)).into(), SeqCst);
    }
}

/// The runtime has one thread, so all queries are sent before the member reads the first one.
#[tokio::test]
async fn the_queries_of_a_client_travel_to_the_state_machine_together() {
    let ([host], counts) = (hosts(), Counts::default());
    let _raft = host.steady().tap(counts.clone()).start().await.unwrap().within(LONG);
    let client = host.client().await;
    let count = || {
        let client = client.clone();
        async move { client.read::<Notes>("count".to_owned()).await.unwrap().0 }
    };
    count().await;
    let before = counts.trips.load(SeqCst);
    assert_eq!(JoinSet::from_iter((0..200).map(|_| count())).join_all().await, [0; 200]);
    let trips = counts.trips.load(SeqCst) - before;
    assert!((1..=40).contains(&trips), "200 queries take {trips} trips");
}

/// The tasks are all ready at once, and the runtime has one thread.
#[tokio::test]
async fn the_calls_at_a_handle_reach_the_node_and_the_state_machine_together() {
    let ([host], counts) = (hosts(), Counts::default());
    let raft = host.steady().tap(counts.clone()).start().await.unwrap().within(LONG);
    let each = |_| {
        let raft = raft.clone();
        async move { raft.read(|_: &Notes| ()).await.unwrap() }
    };
    let before = counts.trips.load(SeqCst);
    JoinSet::from_iter((0..200).map(each)).join_all().await;
    // A read ends before the state machine is back.
    until("a trip", || counts.trips.load(SeqCst) > before).await;
    let trips = counts.trips.load(SeqCst) - before;
    assert!((1..=20).contains(&trips), "200 reads take {trips} trips");

    let each = |number: u32| {
        let raft = raft.clone();
        async move { raft.apply(number.to_string()).await.unwrap() }
    };
    each(0).await;
    let before = counts.requests.load(SeqCst);
    JoinSet::from_iter((0..60).map(each)).join_all().await;
    let inputs = counts.requests.load(SeqCst) - before;
    assert!((1..=20).contains(&inputs), "60 commands take {inputs} inputs");
}

#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl Machine for Sum {
    type Command = u64;
    type Answer = ();
    const IS_QUICK: bool = true;

    fn apply(&mut self, add: u64, _: &Applying) {
        self.0 += add;
    }
}

/// Returns the allocations and the wake-ups for 100 commands, at all members and the client.
///
/// The runtime must poll its main future after each task. This future is always ready, so its polls
/// count those of the tasks. A wait for another thread shows as a flood of them.
async fn costs(client: &ClusterClient<Standard>, writers: u64) -> [u64; 2] {
    const COMMANDS: u64 = 10;
    let write = |client: ClusterClient<Standard>| async move {
        for _ in 0..COMMANDS {
            client.apply::<Sum>(1).await.unwrap();
        }
    };
    let tasks = JoinSet::from_iter((0..writers).map(|_| write(client.clone())));
    let allocations = || densa_alloc::thread_stats().allocs + densa_alloc::thread_stats().reallocs;

    let (before, mut wake_ups, mut ended) = (allocations(), 0, pin!(tasks.join_all()));
    poll_fn(|context| {
        wake_ups += 1;
        context.waker().wake_by_ref();
        ended.as_mut().poll(context)
    })
    .await;
    [allocations() - before, wake_ups].map(|count| count * 100 / (writers * COMMANDS))
}

#[test]
fn a_quick_command_takes_few_allocations_and_wake_ups() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.event_interval(1).enable_all().build().unwrap().block_on(async {
        let hosts = hosts::<3>();
        let (rafts, remote) = (three::<Sum>(&hosts).await, hosts[0].client().await);

        let mut excesses = Vec::new();
        for (is_remote, writers, ceilings) in [
            (false, 1, [2_690, 1_270]),
            (false, 64, [560, 180]),
            (true, 1, [3_190, 1_670]),
            (true, 64, [930, 180]),
        ] {
            // Heartbeats and upkeep add to some rounds, and a lucky order of tasks saves in others.
            // So the median counts. An election or a stall spoils all rounds for some seconds.
            let mut median = [0; 2];
            let holds =
                |counts: [u64; 2]| (0..2).all(|at| (100..=ceilings[at]).contains(&counts[at]));
            for _ in 0..150 {
                let leader = rafts.iter().find(|it| it.status().is_leader()).unwrap_or(&rafts[0]);
                let client = if is_remote { &remote } else { leader.client().unwrap() };
                let mut rounds = [[0; 2]; 7];
                for round in &mut rounds {
                    *round = costs(client, writers).await;
                }
                median = [0, 1].map(|at| *rounds.map(|it| it[at]).select_nth_unstable(3).1);
                if holds(median) {
                    break;
                }
                tokio::time::sleep(std::time::Duration::from_millis(200)).await;
            }

            if !holds(median) {
                excesses.push(format!(
                    "100 commands of {writers} writers (remote: {is_remote}) take {median:?} \
                     allocations and wake-ups, expected at most {ceilings:?}"
                ));
            }
        }
        assert!(excesses.is_empty(), "{excesses:#?}");
    });
}
