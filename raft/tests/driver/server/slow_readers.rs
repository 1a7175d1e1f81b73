//! Clients that request much and read nothing cost only the memory of a few answers, and do not
//! affect other clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::Server;
use squall_raft::server::codec::Incoming;
use squall_raft::server::native::Native;

use crate::kit::{
    HOUR, MS, Setup, ask, client_env, connect, folder, in_time, no_task_is_left, register, until,
};
use crate::server::raw::{Raw, request_bytes};

/// Longer than an answer that fits into a client's own buffer, so it counts towards the shared
/// limit.
const LONG: usize = 100 << 10;
const CLIENTS: usize = 8;
/// More than a connection can buffer.
const QUESTIONS: u64 = 200;

/// Returns answers of the requested length, and counts their bytes while they are in memory.
#[derive(Clone, Default)]
struct Counting {
    now: Arc<AtomicUsize>,
    most: Arc<AtomicUsize>,
}

struct Counted {
    bytes: Vec<u8>,
    now: Arc<AtomicUsize>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.now.fetch_sub(self.bytes.len(), Ordering::SeqCst);
    }
}

impl StateMachine for Counting {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.query(command)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        let bytes = vec![7; usize::from_le_bytes(query.try_into().expect("a length"))];
        let now = self.now.fetch_add(bytes.len(), Ordering::SeqCst) + bytes.len();
        self.most.fetch_max(now, Ordering::SeqCst);
        Bytes::from_owner(Counted { bytes, now: Arc::clone(&self.now) })
    }

    fn digest(&self) -> u64 {
        0
    }
}

fn query(len: usize) -> Request {
    Request::Query { query: Bytes::copy_from_slice(&len.to_le_bytes()) }
}

fn len(reply: &Reply) -> usize {
    match reply {
        Reply::Answered { output, .. } | Reply::Applied { output, .. } => output.len(),
        other => panic!("found {other:?}, expected an answer"),
    }
}

async fn start(setup: &Setup, test: &str) -> (Server<AnyMachine, Native>, Counting) {
    let counting = Counting::default();
    (
        Setup { machine: AnyMachine::new(counting.clone()), ..setup.clone() }
            .start(&folder(test))
            .await,
        counting,
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_that_nobody_reads_take_no_more_memory_than_there_is_for_them() {
    let mut setup = Setup::single();
    setup.limits.answers_bytes_max = 1 << 20;
    // No connection is closed for slow reading.
    setup.limits.write_ns = HOUR;
    setup.limits.drain_ns = 500 * MS;
    let (server, machine) = start(&setup, "slow-readers").await;
    let client = connect(&client_env(&folder("slow-readers-client")), 1, server.address());
    register(&client).await;
    let mut deaf = Vec::new();
    for _ in 0..CLIENTS {
        let mut raw = Raw::greet(server.address(), None).await;
        let questions: Vec<u8> =
            (0..QUESTIONS).flat_map(|id| request_bytes(id, &query(LONG))).collect();
        raw.say(&questions).await;
        deaf.push(raw);
    }
    until("that all questions are taken", || {
        server.stats().frames_received > CLIENTS as u64 * QUESTIONS
    })
    .await;
    // A client with small answers is served as usual.
    for asked in 0..100 {
        assert_eq!(len(&ask(&client, &query(asked)).await), asked);
    }
    // Each of the two threads may hold one answer when it finds that there is no room for it.
    let most = machine.most.load(Ordering::SeqCst);
    assert!(
        most <= setup.limits.answers_bytes_max + 3 * LONG,
        "{most} bytes of answers were in memory"
    );

    // A client that reads gets all its answers. Afterwards there is room for others again.
    let mut reader = deaf.pop().expect("several");
    drop(deaf);
    for _ in 0..QUESTIONS {
        let Some(Incoming::Reply { reply, .. }) = reader.hear().await else {
            panic!("found an end, expected an answer")
        };
        assert_eq!(len(&reply), LONG);
    }
    assert_eq!(len(&ask(&client, &query(3 << 20)).await), 3 << 20, "longer than all the room");
    drop((client, reader));
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

/// Answers to commands are produced when the commands are applied. If there is no room, the client
/// gets `Unknown` and asks again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_to_commands_that_find_no_room_can_be_had_later() {
    let mut setup = Setup::single();
    setup.limits.answers_bytes_max = 1 << 20;
    setup.limits.write_ns = HOUR;
    setup.limits.drain_ns = 500 * MS;

    let (server, _) = start(&setup, "unread-commands").await;
    let client = connect(&client_env(&folder("slow-commands-client")), 1, server.address());
    let session = register(&client).await;
    let command = |sequence| {
        let command = Bytes::copy_from_slice(&LONG.to_le_bytes());
        Request::Command { session, sequence, first_outstanding: 1, command }
    };
    let mut deaf = Raw::greet(server.address(), None).await;

    // No more commands than the session remembers.
    for sequence in 1..=120 {
        deaf.say(&request_bytes(sequence, &command(sequence))).await;
    }
    until("an answer without room", || server.stats().answers_without_room > 0).await;

    let mut unknown = Vec::new();
    for _ in 1..=120 {
        let Some(Incoming::Reply { id, reply }) = deaf.hear().await else {
            panic!("found an end, expected an answer")
        };
        match reply {
            Reply::Unknown => unknown.push(id),
            reply => assert_eq!(len(&reply), LONG),
        }
    }

    assert_eq!(unknown.len() as u64, server.stats().answers_without_room);
    for sequence in unknown {
        // An answer may arrive before the server has freed its room.
        let answer = async {
            loop {
                match ask(&client, &command(sequence)).await {
                    Reply::Unknown => {}
                    reply => return reply,
                }
            }
        };
        assert_eq!(len(&in_time("room for an answer", answer).await), LONG);
    }

    drop((client, deaf));
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}
