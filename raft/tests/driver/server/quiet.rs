//! Quiet connections: kept while both ends live, closed when one end is gone, and then made again.
//!
//! The test controls the clock, and the runtime has one thread. When the test looks at the server,
//! all possible work is done, so the results do not depend on the machine's load.

use squall_raft::server::codec::{self, Incoming};
use squall_raft::server::frame::{self, Kind};
use squall_raft::server::{Shutdown, wire::Hello};
use squall_raft::types::{BootNumber, ClusterId, NodeId};
use tokio::io::DuplexStream;

use crate::kit::{CLUSTER, Setup, folder, in_time, no_task_is_left, until};
use crate::server::piped::{Outside, start_on_a_clock};
use crate::server::raw::{Raw, hello, hello_bytes, member};

const PIPE_BYTES: usize = 4 << 10;

/// A ping follows a silence of this length, or of at most twice this length if something was sent
/// in between.
const KEEPALIVE: u64 = 100;
/// The silence after which a connection is closed.
const IDLE: u64 = 250;

fn ping() -> bytes::BytesMut {
    let mut bytes = bytes::BytesMut::new();
    codec::encode_ping(&mut bytes);
    bytes
}

/// Node 2's handshake when node 1 dials it.
fn answer() -> Hello {
    Hello { cluster: CLUSTER, from: Some(member(2)), to: NodeId(1), boot: BootNumber(1) }
}

async fn next_dial(outside: &mut Outside) -> Raw<DuplexStream> {
    let mut raw =
        Raw::on(in_time("a dial", outside.dialled.recv()).await.expect("a server that dials"));
    assert!(matches!(raw.hear().await, Some(Incoming::Hello(Hello { to: NodeId(2), .. }))));
    raw
}

/// The server under test is node 2, a learner with nothing to send. The test plays node 1 and sends
/// only pings.
#[tokio::test(flavor = "current_thread")]
async fn pings_keep_a_quiet_connection_and_silence_ends_it() {
    let mut setup = Setup::learner(&["node 1".to_owned(), "node 2".to_owned()]);
    setup.limits.keepalive_ns = KEEPALIVE;
    setup.limits.idle_ns = IDLE;
    let (server, mut outside, clock) = start_on_a_clock(&setup, &folder("quiet"), PIPE_BYTES).await;
    outside.refuse_dials().await;

    let mut raw = Raw::on(outside.dial());
    let greeting = Hello { from: Some(member(1)), to: NodeId(2), ..hello(None) };
    raw.say(&hello_bytes(&greeting)).await;
    assert!(matches!(raw.hear().await, Some(Incoming::Hello(_))));

    until("that it is in use", || server.stats().connections == 1).await;
    for _ in 0..10 {
        let before = server.stats().bytes_received;
        clock.pass(KEEPALIVE).await;
        clock.pass(KEEPALIVE).await;
        assert_eq!(raw.hear().await, Some(Incoming::Ping));
        raw.say(&ping()).await;
        until("that the ping is heard", || server.stats().bytes_received > before).await;
    }

    assert_eq!(server.stats().idle_closed, 0);
    // Node 1 falls silent.
    for _ in 0..3 {
        clock.pass(KEEPALIVE).await;
    }

    while let Some(said) = raw.hear().await {
        assert_eq!(said, Incoming::Ping);
    }
    assert_eq!((server.stats().idle_closed, server.stats().connections), (1, 1));
    end(server.shutdown()).await;
}

/// A frame that claims to be long swallows all pings after it. So its connection ends, although
/// bytes arrive all the time.
#[tokio::test(flavor = "current_thread")]
async fn a_frame_that_never_ends_is_no_sign_of_life() {
    let mut setup = Setup::learner(&["node 1".to_owned(), "node 2".to_owned()]);
    (setup.limits.keepalive_ns, setup.limits.idle_ns) = (KEEPALIVE, IDLE);
    (setup.limits.write_ns, setup.limits.write_ns_per_kib) = (KEEPALIVE, 1);
    let (server, mut outside, clock) =
        start_on_a_clock(&setup, &folder("endless"), PIPE_BYTES).await;
    outside.refuse_dials().await;

    let mut raw = Raw::on(outside.dial());
    let greeting = Hello { from: Some(member(1)), to: NodeId(2), ..hello(None) };
    raw.say(&hello_bytes(&greeting)).await;
    assert!(matches!(raw.hear().await, Some(Incoming::Hello(_))));

    let mut long = bytes::BytesMut::new();
    frame::encode(Kind::Part, &mut long, 60_000, |_| ());
    raw.say(&long[..100]).await;
    let mut beats = 0;
    while server.stats().idle_closed == 0 {
        beats += 1;
        assert!(beats < 20, "the connection is still open");
        let before = server.stats().bytes_received;
        raw.say(&ping()).await;
        until("that the ping arrives", || {
            server.stats().bytes_received > before || server.stats().idle_closed > 0
        })
        .await;
        clock.pass(KEEPALIVE).await;
    }
    assert!(beats > 3, "an honest frame may take a while");
    end(server.shutdown()).await;
}

async fn end(shutdown: impl Future<Output = Shutdown>) {
    assert_eq!(in_time("a shutdown", shutdown).await, Shutdown { drained: true, tasks_left: 0 });
    no_task_is_left().await;
}

/// When a long-lived connection breaks, the server redials at once. When a connection breaks
/// immediately, a pause follows. The first such pause is short again.
#[tokio::test(flavor = "current_thread")]
async fn a_connection_that_was_there_for_long_is_made_again_at_once() {
    let setup = Setup::with_learner("node 2");
    let (min, max) = (setup.limits.redial_min_ns, setup.limits.redial_max_ns);
    let (server, mut outside, clock) = start_on_a_clock(&setup, &folder("again"), PIPE_BYTES).await;

    // The pauses grow to their maximum.
    for dial in 0..8 {
        let raw = next_dial(&mut outside).await;
        drop(raw);
        until("a failed dial", || server.stats().dial_failures > dial).await;
        clock.pass(max).await;
    }

    for connections in 1..=3 {
        let mut raw = next_dial(&mut outside).await;
        raw.say(&hello_bytes(&answer())).await;
        until("that it is in use", || server.stats().connections == 2 * connections - 1).await;
        clock.pass(max).await;
        drop(raw);
        // The clock does not advance here, so this dial had no pause.
        let mut raw = next_dial(&mut outside).await;
        raw.say(&hello_bytes(&answer())).await;
        until("that it is in use", || server.stats().connections == 2 * connections).await;
        drop(raw);
        until("that its reader is gone", || server.live_tasks() == 5).await;
        assert!(outside.dialled.try_recv().is_err(), "dialled without a pause");
        // The pause is drawn between the shortest one and twice that.
        clock.pass(2 * min).await;
    }
    drop(outside);
    end(server.shutdown()).await;
}

/// An address may be wrong or taken over by another process. The answer must come from the expected
/// member.
#[tokio::test(flavor = "current_thread")]
async fn nobody_else_at_the_address_of_a_peer_is_believed() {
    let setup = Setup::with_learner("node 2");
    let (server, mut outside, clock) =
        start_on_a_clock(&setup, &folder("somebody-else"), PIPE_BYTES).await;
    let wrong = [
        Hello { cluster: ClusterId(CLUSTER.0 + 1), ..answer() },
        Hello { from: Some(member(3)), ..answer() },
        Hello { from: Some(member(1)), ..answer() },
        Hello { from: None, ..answer() },
        Hello { to: NodeId(2), ..answer() },
    ];

    for (refused, greeting) in (1..).zip(wrong) {
        let mut raw = next_dial(&mut outside).await;
        raw.say(&hello_bytes(&greeting)).await;
        assert_eq!(raw.hear().await, None, "{greeting:?}");
        assert_eq!(
            (server.stats().strangers_refused, server.stats().connections),
            (refused, 0),
            "{greeting:?}"
        );
        until("a failed dial", || server.stats().dial_failures == refused).await;
        clock.pass(setup.limits.redial_max_ns).await;
    }

    let mut raw = next_dial(&mut outside).await;
    raw.say(&hello_bytes(&answer())).await;
    until("that the right one is", || server.stats().connections == 1).await;
    drop(raw);
    end(server.shutdown()).await;
}

/// While the member with the smaller id dials, the other member's connection waits for the outcome.
/// That wait is limited.
#[tokio::test(flavor = "current_thread")]
async fn who_takes_a_dial_and_says_nothing_has_little_time() {
    let setup = Setup::with_learner("node 2");
    let (server, mut outside, clock) =
        start_on_a_clock(&setup, &folder("mute-peer"), PIPE_BYTES).await;
    let mut mute = next_dial(&mut outside).await;
    let mut waiting = Vec::new();
    for boot in 1..=3 {
        let mut raw = Raw::on(outside.dial());
        raw.say(&hello_bytes(&Hello { boot: BootNumber(boot), ..hello(Some(2)) })).await;
        assert!(matches!(raw.hear().await, Some(Incoming::Hello(_))));
        waiting.push(raw);
    }

    let mut newest = waiting.pop().expect("three");
    // The peer made each new connection because it had lost the previous one.
    for mut older in waiting {
        assert_eq!(older.hear().await, None);
    }
    clock.pass(setup.limits.handshake_ns - 1).await;
    assert_eq!((server.stats().dial_failures, server.stats().connections), (0, 0));

    clock.pass(1).await;
    assert_eq!(mute.hear().await, None);
    until("that the other's is in use", || server.stats().connections == 1).await;
    assert_eq!(server.stats().dial_failures, 1);

    clock.pass(setup.limits.keepalive_ns).await;
    assert!(newest.hear().await.is_some(), "a ping, or what a leader says");
    drop(newest);
    end(server.shutdown()).await;
}

#[tokio::test(flavor = "current_thread")]
async fn a_client_that_pings_stays() {
    let mut setup = Setup::with_learner("node 2");
    setup.limits.session_idle_ns = IDLE;
    let (server, mut outside, clock) =
        start_on_a_clock(&setup, &folder("pinging"), PIPE_BYTES).await;
    outside.refuse_dials().await;

    let mut raw = Raw::on(outside.dial());
    raw.say(&hello_bytes(&hello(None))).await;
    assert!(matches!(raw.hear().await, Some(Incoming::Hello(_))));
    until("a session", || server.stats().sessions == 1).await;
    for _ in 0..10 {
        let before = server.stats().frames_received;
        clock.pass(IDLE - 1).await;
        raw.say(&ping()).await;
        until("that the ping is heard", || server.stats().frames_received > before).await;
    }

    assert_eq!(server.stats().idle_closed, 0);
    clock.pass(IDLE).await;
    assert_eq!(
        server.stats().idle_closed,
        0,
        "after such a jump of its clock, the server first reads what may have come"
    );

    clock.pass(IDLE / 8).await;
    // The server answered its pings.
    while let Some(said) = raw.hear().await {
        assert_eq!(said, Incoming::Ping);
    }
    assert_eq!(server.stats().idle_closed, 1);
    end(server.shutdown()).await;
}
