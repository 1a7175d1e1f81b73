//! Servers that fall silent without closing the connection: stopped processes, pulled cables,
//! firewalls that drop packets. Also: whether an unanswered request was sent.
//!
//! The test plays the server, or a client of an earlier release.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use squall_raft::node::request::Reply;
use squall_raft::server::client::{Client, Lost, Options, Unanswered};
use squall_raft::server::codec::{self, Incoming};
use squall_raft::server::native::Native;
use squall_raft::types::NodeId;

use crate::kit::{CLUSTER, HOUR, MS, Setup, folder, get, in_time, no_task_is_left};
use crate::server::client::{GREETING, Pretender, hear_request, question, reply};
use crate::server::raw::{Raw, hello_bytes};

fn ping() -> BytesMut {
    let mut bytes = BytesMut::new();
    codec::encode_ping(&mut bytes);
    bytes
}

fn welcome() -> BytesMut {
    let mut bytes = BytesMut::new();
    codec::encode_welcome(&GREETING, &mut bytes);
    bytes
}

/// Without pings, callers would wait for ever, because the connection stays open.
#[tokio::test]
async fn a_server_that_falls_silent_is_given_up() {
    let pretender = Pretender::begin().await;
    let client = Arc::new(pretender.client_with(|options| options.silence_ns = 200 * MS));
    let asked = tokio::spawn({
        let client = Arc::clone(&client);
        async move { (client.call(question(1)).await, client.ask(question(2), HOUR).await) }
    });
    let mut raw = pretender.accept().await;
    raw.say(&welcome()).await;

    let (id, _) = hear_request(&mut raw).await;
    // The answer takes longer than the allowed silence, but the server answers pings meanwhile.
    for _ in 0..20 {
        assert_eq!(raw.hear().await, Some(Incoming::Ping));
        raw.say(&ping()).await;
    }
    reply(&mut raw, id, &Reply::Forgotten).await;
    while !matches!(raw.hear().await, Some(Incoming::Request { .. })) {}

    let (answered, given_up) = in_time("the end of the connection", asked).await.unwrap();
    assert_eq!((answered, given_up), (Ok(Reply::Forgotten), Err(Unanswered::Unknown)));
    drop((client, raw));
    no_task_is_left().await;
}

/// Servers of release 0.1.0 do not announce pings in their handshake and never answer any. They may
/// take any time to answer.
#[tokio::test]
async fn a_server_of_an_earlier_release_is_not_taken_for_dead() {
    let pretender = Pretender::begin().await;
    let client = pretender
        .client_with(|options| (options.keepalive_ns, options.silence_ns) = (5 * MS, 10 * MS));
    let asked = tokio::spawn(async move { client.call(question(1)).await });
    let mut raw = pretender.accept().await;
    raw.say(&hello_bytes(&GREETING)).await;
    let (id, _) = hear_request(&mut raw).await;
    for _ in 0..50 {
        assert_eq!(raw.hear().await, Some(Incoming::Ping));
    }
    reply(&mut raw, id, &Reply::Forgotten).await;
    assert_eq!(in_time("an answer", asked).await.unwrap(), Ok(Reply::Forgotten));
    drop(raw);
    no_task_is_left().await;
}

/// Clients of release 0.1.0 send a ping after ten quiet seconds and ignore the reply. In a
/// handshake they read only the server's identity.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_of_an_earlier_release_is_served() {
    let server = Setup::single().start(&folder("earlier-client").join("node")).await;
    let mut raw = Raw::greet(server.address(), None).await;
    for id in 1..=50 {
        raw.say(&ping()).await;
        assert_eq!(raw.hear().await, Some(Incoming::Ping));
        raw.say(&crate::server::raw::request_bytes(id, &get("key"))).await;
        assert!(matches!(raw.hear().await, Some(Incoming::Reply { id: found, .. }) if found == id));
    }
    drop(raw);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

#[tokio::test]
async fn what_was_never_sent_is_told_from_what_may_have_happened() {
    let pretender = Pretender::begin().await;
    let client = Arc::new(pretender.client_with(|options| options.patience_ns = HOUR));
    // The server has not sent its handshake yet.
    assert_eq!(client.ask(question(1), 20 * MS).await, Err(Unanswered::NeverSent));
    let mut raw = pretender.welcome().await;
    let asked = tokio::spawn({
        let client = Arc::clone(&client);
        async move { client.ask(question(2), 50 * MS).await }
    });
    // A request that was given up is not sent later.
    assert_eq!(hear_request(&mut raw).await.1, question(2));
    assert_eq!(in_time("the end of its patience", asked).await.unwrap(), Err(Unanswered::Unknown));
    drop((client, raw, pretender));

    let [nobody] = crate::kit::addresses();
    let client: Client<Native> =
        Client::new(Native::without_disk(), Options::new(CLUSTER, NodeId(1), nobody));
    for _ in 0..10 {
        assert_eq!(
            in_time("a loss", client.ask(question(1), HOUR)).await,
            Err(Unanswered::NeverSent)
        );
        assert_eq!(in_time("a loss", client.call(question(1))).await, Err(Lost));
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    drop(client);
    no_task_is_left().await;
}
