//! Queries of the cluster client among members that answer late or cannot be reached. The test
//! plays them and moves the clock.

use bytes::Bytes;
use squall_raft::node::request::Reply;
use squall_raft::server::client::Options;
use squall_raft::server::cluster::{ClusterClient, Reading};
use squall_raft::server::codec::Incoming;
use squall_raft::types::{LogIndex, NodeId};
use tokio::io::DuplexStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use crate::kit::{CLUSTER, HOUR, MS, in_time};
use crate::server::client::{GREETING, hear_request, reply};
use crate::server::piped::{self, Clock, Piped};
use crate::server::raw::{Raw, hello_bytes};

/// Each way to read. `None` is the local query.
const WAYS: [Option<Reading>; 4] =
    [Some(Reading::Round), Some(Reading::Lease), Some(Reading::AnyMember), None];

const ANSWER: Reply = Reply::Answered { applied: LogIndex(1), output: Bytes::new() };

/// A client that never pings, the connections that it dials, and its clock.
fn client(members: u64) -> (ClusterClient<Piped>, UnboundedReceiver<DuplexStream>, Clock) {
    let (env, dialled, clock) = piped::for_a_client(1 << 16);
    let options = |node| Options {
        keepalive_ns: HOUR,
        silence_ns: HOUR,
        ..Options::new(CLUSTER, NodeId(node), "a member")
    };
    (ClusterClient::with_connections(env, (1..=members).map(options)), dialled, clock)
}

/// Accepts the next connection. Only member 1 answers the handshake.
async fn accept(dialled: &mut UnboundedReceiver<DuplexStream>) -> (NodeId, Raw<DuplexStream>) {
    let mut raw = Raw::on(in_time("a dial", dialled.recv()).await.expect("a pipe"));
    let Some(Incoming::Hello(hello)) = raw.hear().await else {
        panic!("found no greeting, expected one")
    };
    if hello.to == NodeId(1) {
        raw.say(&hello_bytes(&GREETING)).await;
    }
    (hello.to, raw)
}

/// Begins a query. The task returns whether it has succeeded.
fn read(client: &ClusterClient<Piped>, way: Option<Reading>) -> JoinHandle<bool> {
    let client = client.clone();
    tokio::spawn(async move {
        match way {
            Some(reading) => client.reading(reading).query("query").await.is_ok(),
            None => client.local_query("query").await.is_ok(),
        }
    })
}

async fn pass_ms(clock: &Clock, ms: u64) {
    for _ in 0..ms / 10 {
        clock.pass(10 * MS).await;
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_late_answer_to_a_query_counts_and_the_member_gets_no_copy() {
    for way in WAYS {
        let (client, mut dialled, clock) = client(1);
        let (_, mut raw) = accept(&mut dialled).await;
        let asked = read(&client, way);
        let (id, _) = hear_request(&mut raw).await;
        pass_ms(&clock, 5_000).await;
        reply(&mut raw, id, &ANSWER).await;
        pass_ms(&clock, 5_100).await;
        assert!(in_time("the end of the query", asked).await.expect("no panic"), "{way:?}");
        drop(client);
        assert_eq!(raw.hear().await, None, "{way:?}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_query_that_was_waited_for_is_repeated_on_the_next_connection() {
    for way in WAYS {
        let (client, mut dialled, clock) = client(1);
        let (_, mut raw) = accept(&mut dialled).await;
        let asked = read(&client, way);
        hear_request(&mut raw).await;
        pass_ms(&clock, 700).await;
        drop(raw);
        pass_ms(&clock, 500).await;
        let (_, mut raw) = accept(&mut dialled).await;
        pass_ms(&clock, 100).await;
        let (id, _) = hear_request(&mut raw).await;
        reply(&mut raw, id, &ANSWER).await;
        pass_ms(&clock, 1_000).await;
        assert!(in_time("the end of the query", asked).await.expect("no panic"), "{way:?}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_member_that_cannot_be_reached_has_no_turn() {
    let (client, mut dialled, clock) = client(2);
    let mut connections = [accept(&mut dialled).await, accept(&mut dialled).await];
    connections.sort_by_key(|(node, _)| *node);
    let [(_, mut raw), _silent] = connections;

    // The first handshake of member 2 has failed by then, and a query would wait for the second
    // one.
    pass_ms(&clock, 1_100).await;
    assert_eq!(Vec::from_iter(client.troubles().into_keys()), [NodeId(2)]);

    let member = tokio::spawn(async move {
        while let Some(Incoming::Request { id, .. }) = raw.hear().await {
            reply(&mut raw, id, &ANSWER).await;
        }
    });
    for way in [None, None, Some(Reading::AnyMember), Some(Reading::AnyMember)] {
        let asked = read(&client, way);
        clock.pass(0).await;
        assert!(
            asked.is_finished(),
            "found a query that waits, expected the answer of member 1: {way:?}"
        );
        assert!(asked.await.expect("no panic"));
    }
    member.abort();
}
