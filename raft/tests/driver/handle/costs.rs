//! Ceilings on what a command and a query cost, in counts that need no clock. The benches of
//! `ci/etcd` have the times.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::node::Node;
use squall_raft::process::Input;
use squall_raft::server::tap::Tap;
use squall_raft::types::LocalTime;
use squall_raft::{Applying, Machine, StateMachine};
use tokio::task::JoinSet;

use crate::handle::hosts::{LONG, Notes, hosts, three};
use crate::kit::until;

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

/// The caller encodes it. The leader's gate and each member decode it, and measure it for unknown
/// fields.
#[tokio::test]
async fn a_command_passes_through_cbor_nine_times_at_three_members() {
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
    assert_eq!(least, 9);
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
