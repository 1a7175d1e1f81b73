//! A leader sends its heartbeats while many slow queries wait.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::Incoming;
use tokio::sync::watch;

use crate::kit::{HOUR, MS, Setup, committed, folder, until};
use crate::server::piped;
use crate::server::raw::{Raw, hello, hello_bytes, request_bytes};

const QUERIES: u64 = 64;
const QUERY_NS: u64 = 5 * MS;

/// Each query moves the server's clock. Its answer is the number of heartbeats so far.
#[derive(Clone)]
struct Slow {
    clock: watch::Sender<u64>,
    heartbeats: Arc<OnceLock<Arc<AtomicU64>>>,
}

impl StateMachine for Slow {
    fn apply(&mut self, _: &[u8]) -> Bytes {
        Bytes::new()
    }

    fn query(&self, _: &[u8]) -> Bytes {
        self.clock.send_modify(|now| *now += QUERY_NS);
        self.heartbeats.get().expect("a server that runs").load(Ordering::SeqCst).to_string().into()
    }

    fn digest(&self) -> u64 {
        0
    }
}

#[tokio::test(flavor = "current_thread")]
async fn heartbeats_go_on_between_slow_queries_of_one_client() {
    heartbeats_go_on(1).await;
}

#[tokio::test(flavor = "current_thread")]
async fn heartbeats_go_on_between_slow_queries_of_many_clients() {
    heartbeats_go_on(QUERIES).await;
}

async fn heartbeats_go_on(count: u64) {
    let mut setup = Setup::with_learner("node 2");
    (setup.limits.handshake_ns, setup.limits.write_ns, setup.raft.timing.disk_stall_ns) =
        (HOUR, HOUR, HOUR);
    let (clock, shown) = watch::channel(0);
    let machine = Slow { clock: clock.clone(), heartbeats: Arc::default() };
    setup.machine = AnyMachine::new(machine.clone());
    let (server, outside) =
        piped::start_with(&setup, &folder(&format!("slow-queries-{count}")), 1 << 20, Some(shown))
            .await;
    machine.heartbeats.get_or_init(|| Arc::clone(&outside.heartbeats));
    until("that the node runs", || server.look(|node| node.core().is_some())).await;
    clock.send_modify(|now| *now += setup.raft.timing.election_timeout_max_ns);
    until("a leader", || committed(&server) > 0).await;

    let mut clients = Vec::from_iter((0..count).map(|_| Raw::on(outside.dial())));
    for client in &mut clients {
        client.say(&hello_bytes(&hello(None))).await;
        assert!(matches!(client.hear().await, Some(Incoming::Hello(_))));
    }
    let query = |id| request_bytes(id, &Request::LocalQuery { query: Bytes::new() });
    for client in &mut clients {
        client.say(&Vec::from_iter((0..QUERIES / count).flat_map(query))).await;
    }
    let answers = tokio::spawn(async move {
        let mut seen = Vec::new();
        for client in &mut clients {
            for _ in 0..QUERIES / count {
                match client.hear().await {
                    Some(Incoming::Reply { reply: Reply::Answered { output, .. }, .. }) => {
                        seen.push(output)
                    }
                    other => panic!("found {other:?}, expected an answer"),
                }
            }
        }
        seen.sort();
        seen
    });
    until("all answers", || {
        clock.send_modify(|now| *now += MS);
        answers.is_finished()
    })
    .await;

    let seen = answers.await.expect("no panic");
    let silent_ns =
        seen.chunk_by(Bytes::eq).map(|same| same.len() as u64 * QUERY_NS).max().unwrap_or(0);
    assert!(
        silent_ns < setup.raft.timing.election_timeout_min_ns,
        "found {silent_ns} ns of queries without a heartbeat"
    );
}
