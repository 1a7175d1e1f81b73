//! The log lines for people who run a server: which node leads, which one cannot be reached, and
//! why there is no leader.

use std::time::Duration;

use squall_raft::config::Timing;
use squall_raft::membership::Change;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::limits::Limits;
use squall_raft::types::NodeId;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::kit::{Log, Setup, addresses, folder, in_time, leads, put, until};

/// A listener that forwards its connections to another address and delays every byte in both
/// directions.
async fn distant(address: String, delay: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let here = listener.local_addr().expect("an address").to_string();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let Ok(far) = TcpStream::connect(&address).await else { continue };
            let ((near_out, near_in), (far_out, far_in)) = (near.into_split(), far.into_split());
            tokio::spawn(carry(near_out, far_in, delay));
            tokio::spawn(carry(far_out, near_in, delay));
        }
    });
    here
}

async fn carry(
    mut from: impl AsyncReadExt + Unpin + Send + 'static,
    mut to: impl AsyncWriteExt + Unpin,
    delay: Duration,
) {
    let (sent, mut in_flight) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut bytes = [0; 4_096];
        while let Ok(read @ 1..) = from.read(&mut bytes).await {
            if sent.send((Instant::now() + delay, bytes[..read].to_vec())).is_err() {
                return;
            }
        }
    });
    while let Some((at, bytes)) = in_flight.recv().await {
        tokio::time::sleep_until(at).await;
        if to.write_all(&bytes).await.is_err() {
            return;
        }
    }
}

#[tokio::test]
async fn members_too_far_apart_for_their_timings_say_so() {
    let log = Log::listen();
    let folder = folder("distant");
    let here = addresses::<3>();
    let mut there = Vec::new();
    for address in &here {
        // Far beyond the longest election timeout. Otherwise a stall of this thread lets an answer
        // count as in time.
        there.push(distant(address.clone(), Duration::from_millis(500)).await);
    }

    let mut servers = Vec::new();
    for (me, listen) in (1..).zip(&here) {
        let mut setup = Setup::voter(me, &there);
        setup.listen.clone_from(listen);
        setup.raft.timing = Timing::default();
        setup.limits = Limits { handshake_ns: 750_000_000, ..Limits::for_config(&setup.raft) };
        servers.push(setup.start(&folder.join(me.to_string())).await);
    }

    log.until(&[
        "WARN",
        "no leader for",
        "node 2 answers after 1",
        "`timing.election_timeout_min_ns` at 150 ms",
    ])
    .await;
    assert_eq!(log.count(&["leads term"]), 0);
}

#[tokio::test]
async fn leaders_and_members_that_cannot_be_reached_are_told_once() {
    let log = Log::listen();
    let folder = folder("told-once");
    let addresses = addresses::<3>();
    let start =
        async |me: u64| Setup::voter(me, &addresses).start(&folder.join(me.to_string())).await;
    let (one, two) = (start(1).await, start(2).await);
    log.until(&["WARN", "node=1", "node 3 cannot be reached", "cannot connect to", &addresses[2]])
        .await;
    log.until(&["INFO", "node=2", "leads term"]).await;
    until("several more attempts", || one.stats().dial_failures > 8).await;
    assert_eq!(log.count(&["node=1", "node 3 cannot be reached"]), 1);

    let three = start(3).await;
    log.until(&["INFO", "node=1", "node 3 is reached again"]).await;
    let leader = one.inspect(|node| node.core().and_then(|core| core.leader())).expect("a leader");
    leads(&three, leader.0).await;
    drop((one, two, three));
}

#[tokio::test]
async fn a_server_whose_log_is_damaged_names_the_place_and_the_next_command() {
    let log = Log::listen();
    let folder = folder("damaged");
    let server = Setup::single().start(&folder).await;
    leads(&server, 1).await;
    assert_eq!(server.why_halted(), None);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    let segments = std::fs::read_dir(folder.join("log"))
        .expect("a log")
        .map(|entry| entry.expect("a file").path());
    let segment = segments.max().expect("a segment");
    let mut bytes = std::fs::read(&segment).expect("a file");
    bytes[..8].fill(0xff);
    std::fs::write(&segment, bytes).expect("a file");

    let server = Setup::single().start(&folder).await;
    in_time("that it halts", server.until_halted()).await;
    let why = server.why_halted().expect("a reason").to_string();
    let name = segment.file_name().expect("a name").to_string_lossy().into_owned();
    let place = folder.join("log").canonicalize().expect("a folder").display().to_string();
    for part in [
        &format!("{name}: damaged at byte 0"),
        &place,
        &format!("run `squallctl wal inspect '{place}'`"),
    ] {
        assert!(why.contains(part), "found {why:?}, expected {part:?}");
    }
    assert_eq!(
        format!("{:?}", server.why_halted()),
        format!("Some({why})"),
        "a `main` prints its error so"
    );
    log.until(&["ERROR", &why]).await;
}

#[tokio::test]
async fn a_start_reports_a_damaged_entry() {
    let (log, folder) = (Log::listen(), folder("damaged-entry"));
    let server = Setup::single().start(&folder).await;
    leads(&server, 1).await;
    let Reply::Registered { session } = server.call(Request::Register).await else {
        panic!("no session")
    };
    for (sequence, value) in [(1, b"rotten"), (2, b"intact")] {
        assert!(matches!(
            server.call(put(session, sequence, "key", value)).await,
            Reply::Applied { .. }
        ));
    }

    in_time("a shutdown", server.shutdown()).await;
    for file in std::fs::read_dir(folder.join("log"))
        .expect("a log")
        .map(|entry| entry.expect("a file").path())
    {
        let mut bytes = std::fs::read(&file).expect("a file");
        if let Some(at) = bytes.windows(6).position(|found| found == b"rotten") {
            bytes[at] ^= 1;
            std::fs::write(&file, bytes).expect("a file");
        }
    }
    let _server = Setup::single().start(&folder).await;
    log.until(&["ERROR", "an entry of the log is damaged on the disk"]).await;
}

/// Node 2 has a wrong address of node 1, so only node 1 can dial.
#[tokio::test]
async fn a_wrong_address_in_the_log_is_reported_and_hides_no_right_one() {
    let (log, folder, [one, two, nobody]) =
        (Log::listen(), folder("wrong-address"), addresses::<3>());
    let first = Setup { listen: one, ..Setup::with_learner(&two) }.start(&folder.join("one")).await;
    let learner = Setup::learner(&[nobody.clone(), two]);
    let second = learner.start(&folder.join("two")).await;
    until("a commit", || second.look(|node| node.applied().0 > 0)).await;
    let reply = in_time(
        "a change",
        first.call(Request::Change(Change::default().at(NodeId(2), nobody.as_str()))),
    )
    .await;
    assert!(matches!(reply, Reply::Changed { .. }), "{reply:?}");
    log.until(&["WARN", &format!("the log names {nobody} as the address of node 2")]).await;
    second.shutdown().await;
    let second = learner.start(&folder.join("two")).await;
    until("that node 2 is reached again", || second.look(|node| node.applied().0 > 1)).await;
}

#[tokio::test]
async fn a_removed_member_says_so_and_is_dialled_no_more() {
    let (log, folder, both) = (Log::listen(), folder("removed"), addresses::<2>());
    let mut setup = Setup { listen: both[0].clone(), ..Setup::with_learner(&both[1]) };
    setup.limits.redial_max_ns = setup.limits.redial_min_ns;
    let first = setup.start(&folder.join("one")).await;
    let second = Setup::learner(&both).start(&folder.join("two")).await;
    until("a commit", || second.look(|node| node.applied().0 > 0)).await;
    let reply =
        in_time("a change", first.call(Request::Change(Change::default().without(NodeId(2)))))
            .await;
    assert!(matches!(reply, Reply::Changed { .. }), "{reply:?}");
    log.until(&["WARN", "node 2 was removed from the cluster"]).await;
    let before = first.stats().dial_failures;
    second.shutdown().await;
    tokio::time::sleep(Duration::from_nanos(20 * setup.limits.redial_max_ns)).await;
    assert_eq!((first.stats().dial_failures, log.count(&["was removed"])), (before, 1));
}
