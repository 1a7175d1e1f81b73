//! The client library against servers that fail, lie or stay silent. The test plays the server.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::client::{Client, Lost, Options};
use squall_raft::server::codec::{self, Incoming, Limits};
use squall_raft::server::native::Native;
use squall_raft::server::wire::Hello;
use squall_raft::types::{BootNumber, ClusterId, NodeId};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::kit::{CLUSTER, HOUR, MS, in_time, no_task_is_left};
use crate::server::piped;
use crate::server::raw::{Raw, hello_bytes, member};

/// The handshake that node 1 sends to a client.
pub const GREETING: Hello = Hello {
    cluster: CLUSTER,
    from: Some(squall_raft::types::Peer { node: NodeId(1), incarnation: INCARNATION }),
    to: NodeId(0),
    boot: BootNumber(1),
};
const INCARNATION: squall_raft::types::Incarnation = squall_raft::types::Incarnation(0);

/// The test in the role of node 1.
pub struct Pretender {
    listener: TcpListener,
}

impl Pretender {
    pub async fn begin() -> Self {
        Self { listener: TcpListener::bind("127.0.0.1:0").await.expect("a free port") }
    }

    pub fn options(&self) -> Options {
        Options::new(
            CLUSTER,
            NodeId(1),
            self.listener.local_addr().expect("an address").to_string(),
        )
    }

    fn client(&self) -> Client<Native> {
        self.client_with(|_| ())
    }

    pub fn client_with(&self, change: impl FnOnce(&mut Options)) -> Client<Native> {
        let mut options = self.options();
        change(&mut options);
        Client::new(Native::without_disk(), options)
    }

    /// Accepts the client's next connection and checks which node it wants to reach.
    pub async fn accept(&self) -> Raw {
        let (stream, _) = in_time("a dial", self.listener.accept()).await.expect("a connection");
        let mut raw = Raw::on(stream);
        let Some(Incoming::Hello(hello)) = raw.hear().await else {
            panic!("found no greeting, expected one")
        };
        assert_eq!(
            hello,
            Hello { cluster: CLUSTER, from: None, to: NodeId(1), boot: BootNumber(0) }
        );
        raw
    }

    pub async fn welcome(&self) -> Raw {
        let mut raw = self.accept().await;
        raw.say(&hello_bytes(&GREETING)).await;
        raw
    }
}

pub fn question(number: u8) -> Request {
    Request::Query { query: Bytes::from(vec![number]) }
}

pub async fn hear_request(raw: &mut Raw<impl AsyncRead + AsyncWrite + Unpin>) -> (u64, Request) {
    match raw.hear().await {
        Some(Incoming::Request { id, request }) => (id, request),
        other => panic!("found {other:?}, expected a request"),
    }
}

pub async fn reply(raw: &mut Raw<impl AsyncRead + AsyncWrite + Unpin>, id: u64, reply: &Reply) {
    let mut bytes = BytesMut::new();
    codec::encode_reply(id, reply, &Limits::default(), &mut bytes).expect("a short reply");
    raw.say(&bytes).await;
}

fn spawn(client: &Arc<Client<Native>>, number: u8) -> JoinHandle<Result<Reply, Lost>> {
    let client = Arc::clone(client);
    tokio::spawn(async move { client.call(question(number)).await })
}

#[tokio::test]
async fn what_was_asked_over_a_broken_connection_is_lost_and_the_next_one_serves() {
    let pretender = Pretender::begin().await;
    let client = Arc::new(pretender.client());
    for round in 0..3 {
        let mut raw = pretender.welcome().await;
        // Requests fail at once while there is no connection, so this retries until there is one.
        let asking = tokio::spawn({
            let client = Arc::clone(&client);
            async move {
                loop {
                    match client.call(question(round)).await {
                        Err(Lost) => tokio::time::sleep(Duration::from_millis(1)).await,
                        Ok(reply) => return reply,
                    }
                }
            }
        });

        let (id, request) = hear_request(&mut raw).await;
        assert_eq!(request, question(round));
        reply(&mut raw, id, &Reply::Forgotten).await;
        assert_eq!(in_time("an answer", asking).await.unwrap(), Reply::Forgotten);

        let lost = spawn(&client, round);
        hear_request(&mut raw).await;
        drop(raw);
        assert_eq!(in_time("the loss", lost).await.unwrap(), Err(Lost));
    }
    drop(client);
    no_task_is_left().await;
}

#[tokio::test]
async fn nobody_else_at_the_address_is_believed() {
    let pretender = Pretender::begin().await;
    for wrong in [
        hello_bytes(&Hello { cluster: ClusterId(CLUSTER.0 + 1), ..GREETING }),
        hello_bytes(&Hello { from: Some(member(2)), ..GREETING }),
        hello_bytes(&Hello { from: None, ..GREETING }),
        b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec(),
        {
            let mut bytes = BytesMut::new();
            codec::encode_ping(&mut bytes);
            bytes.to_vec()
        },
    ] {
        let client = Arc::new(pretender.client());
        let asked = spawn(&client, 1);
        let mut raw = pretender.accept().await;
        raw.say(&wrong).await;
        assert_eq!(raw.hear().await, None, "the request is not for whoever said {wrong:02x?}");
        assert_eq!(in_time("the loss", asked).await.unwrap(), Err(Lost));
        drop(client);
    }
    no_task_is_left().await;
}

#[tokio::test]
async fn garbage_from_a_server_is_the_end_of_its_connection() {
    let pretender = Pretender::begin().await;
    for garbage in [vec![0xa5; 50], hello_bytes(&GREETING)] {
        let client = Arc::new(pretender.client());
        let asked = spawn(&client, 1);
        let mut raw = pretender.welcome().await;
        let (id, _) = hear_request(&mut raw).await;
        // A reply without a waiting request does not close the connection.
        reply(&mut raw, id + 1_000, &Reply::Forgotten).await;
        raw.say(&garbage).await;
        assert_eq!(in_time("the loss", asked).await.unwrap(), Err(Lost));
        assert_eq!(raw.hear().await, None);
    }
    no_task_is_left().await;
}

#[tokio::test]
async fn what_no_server_would_take_is_refused_before_it_is_sent() {
    let pretender = Pretender::begin().await;
    let client = Arc::new(pretender.client());
    let large = Request::Query {
        query: Bytes::from(vec![0; Limits::default().message_bytes_max as usize]),
    };
    let refused = tokio::spawn({
        let client = Arc::clone(&client);
        async move { client.call(large).await }
    });
    let mut raw = pretender.welcome().await;
    assert_eq!(in_time("an answer", refused).await.unwrap(), Ok(Reply::Refused(Refused::TooLarge)));

    let asked = spawn(&client, 1);
    let (id, _) = hear_request(&mut raw).await;
    reply(&mut raw, id, &Reply::Forgotten).await;
    assert_eq!(in_time("an answer", asked).await.unwrap(), Ok(Reply::Forgotten));
    drop((client, raw));
    no_task_is_left().await;
}

/// The server never answers. Callers wait, or give up and make room for others. Requests do not
/// pile up.
#[tokio::test]
async fn no_more_requests_wait_than_may() {
    let pretender = Pretender::begin().await;
    let client = Arc::new(pretender.client_with(|options| options.requests_max = 4));
    let mut asked: Vec<_> = (0..12).map(|number| spawn(&client, number)).collect();
    let mut raw = pretender.welcome().await;
    let mut ids = Vec::new();
    for _ in 0..4 {
        ids.push(hear_request(&mut raw).await.0);
    }

    let more = tokio::time::timeout(Duration::from_millis(100), raw.hear()).await;
    assert!(more.is_err(), "found {more:?}, expected that the others wait");
    // A reply makes room for one request.
    reply(&mut raw, ids[0], &Reply::Forgotten).await;
    hear_request(&mut raw).await;

    // A caller that gives up makes room too.
    asked.retain(|caller| !caller.is_finished());
    for caller in asked {
        caller.abort();
    }

    let asked: Vec<_> = (20..24).map(|number| spawn(&client, number)).collect();
    let mut answered = 0;
    while answered < 4 {
        let (id, request) = hear_request(&mut raw).await;
        if (20..24).any(|number| request == question(number)) {
            reply(&mut raw, id, &Reply::Forgotten).await;
            answered += 1;
        }
    }

    for caller in asked {
        assert_eq!(in_time("an answer", caller).await.unwrap(), Ok(Reply::Forgotten));
    }
    drop((client, raw));
    no_task_is_left().await;
}

#[tokio::test]
async fn a_dropped_client_leaves_no_task_whatever_it_was_doing() {
    let pretender = Pretender::begin().await;
    // The states covered: never polled, connecting, in the handshake, serving, and between two
    // connection attempts.
    drop(pretender.client());
    no_task_is_left().await;

    let client = pretender.client();
    let greeting = pretender.accept().await;
    drop(client);
    no_task_is_left().await;
    drop(greeting);

    let client = Arc::new(pretender.client());
    let asked = spawn(&client, 1);
    let mut serving = pretender.welcome().await;
    hear_request(&mut serving).await;
    asked.abort();
    assert!(asked.await.unwrap_err().is_cancelled());

    drop(client);
    no_task_is_left().await;
    assert_eq!(serving.hear().await, None);
    let client = pretender.client();
    drop(pretender.accept().await);
    assert_eq!(in_time("the loss", client.call(question(1))).await, Err(Lost));
    drop(client);
    no_task_is_left().await;
}

/// The server reads no request. The test controls the clock, and a write has a millisecond more for
/// each KiB.
#[tokio::test(flavor = "current_thread")]
async fn a_write_that_takes_too_long_ends_the_connection() {
    let (env, mut dialled, clock) = piped::for_a_client(1 << 10);
    let options = Options {
        keepalive_ns: HOUR,
        silence_ns: HOUR,
        ..Options::new(CLUSTER, NodeId(1), "node 1")
    };
    let client = Arc::new(Client::new(env, options.clone()));
    for kib in [2_u16, 50] {
        let mut raw = Raw::on(in_time("a dial", dialled.recv()).await.expect("a pipe"));
        assert!(matches!(raw.hear().await, Some(Incoming::Hello(_))));
        raw.say(&hello_bytes(&GREETING)).await;
        let (client, query) = (Arc::clone(&client), vec![7; usize::from(kib) << 10].into());
        let asking = tokio::spawn(async move { client.call(Request::Query { query }).await });
        clock.pass(0).await;
        clock.pass(options.patience_ns + u64::from(kib) * MS - 1).await;
        assert!(!asking.is_finished(), "{kib} KiB have time left");
        clock.pass(1).await;
        assert!(asking.is_finished(), "{kib} KiB have no time left");
        assert_eq!(asking.await.expect("no panic"), Err(Lost));
        assert_eq!(raw.hear().await, None, "the rest of the request is never sent");
        clock.pass(options.redial_ns.1).await;
    }
    drop(client);
    no_task_is_left().await;
}
