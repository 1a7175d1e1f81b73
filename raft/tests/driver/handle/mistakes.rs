//! Wrong settings, folders and addresses.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, BuildError, Builder, ClusterId, Machine, Raft};
use tokio::io::AsyncWriteExt as _;

use crate::handle::hosts::{LONG, Notes, SHORT, assert_says, hosts, members, notes, write};
use crate::kit::{until, unused_path};

#[derive(Default, Serialize, Deserialize)]
struct Other;

impl Machine for Other {
    type Command = ();
    type Answer = ();
    fn apply(&mut self, (): (), _: &Applying) {}
}

async fn refusal<M: Machine>(builder: Builder<M>) -> BuildError {
    builder.start().await.unwrap_err()
}

#[tokio::test]
async fn wrong_settings_are_named_before_a_folder_is_made() {
    let path = unused_path("settings");
    let builder = || Raft::<Notes>::builder(&path);
    for (builder, words) in [
        (builder().listen("7000"), "listen: found `7000`, expected a host and a port"),
        (builder().join("http://a:1"), "join: found `http://a:1`"),
        (builder().advertise("0.0.0.0:7000"), "advertise: found `0.0.0.0:7000`"),
        (builder().election_timeout(Duration::ZERO), "engine.timing.heartbeat_interval: found 0"),
        (builder().tune_limits(|limits| limits.sessions_max = 0), "server.sessions_max: found 0"),
        (Raft::builder(""), "found an empty path"),
    ] {
        assert_says(format!("{:?}", refusal(builder).await), words);
    }
    assert!(!path.exists());
}

#[tokio::test]
async fn without_tls_a_member_listens_on_loopback_only() {
    let network = squall_raft::server::network::MemNetwork::new();
    let path = unused_path("loopback");
    let at =
        |address: &str| Raft::<Notes>::builder(&path).network(network.at(address)).listen(address);
    assert_says(
        refusal(at("10.0.0.4:7000")).await,
        "expected a loopback address, `tls`, or `trust_the_network`",
    );
    assert_says(refusal(at("0.0.0.0:7000").trust_the_network()).await, "expected `advertise`");
    assert_eq!(
        at("10.0.0.4:7000").trust_the_network().start().await.unwrap().address(),
        "10.0.0.4:7000"
    );
}

#[tokio::test]
async fn a_join_address_of_nobody_or_of_another_cluster_disturbs_nobody() {
    let [a, b, c] = hosts();
    let (first, other) = tokio::join!(a.start::<Notes>(&[]), c.start::<Notes>(&[]));
    assert_says(
        refusal(b.builder::<Notes>().join("z:1").join_within(SHORT)).await,
        "cannot connect to z:1",
    );
    assert_says(
        refusal(b.builder::<Other>().join("a:1")).await,
        "a:1: found a cluster of the state machine Notes, expected one of Other",
    );
    assert_says(
        refusal(b.builder::<Notes>().join("a:1").cluster(ClusterId(7))).await,
        "expected one of cluster 7",
    );
    assert_says(
        refusal(b.builder::<Notes>().join("a:1,c:1")).await,
        "c:1: found a member of cluster",
    );
    assert_says(
        refusal(b.builder::<Notes>().join("a:1").advertise("c:1")).await,
        "expected the address of this node",
    );

    drop(b.start::<Notes>(&["a:1"]).await);
    assert_says(refusal(b.builder::<Notes>().join("c:1")).await, "to which this folder belongs");
    let _second = b.start::<Notes>(&["a:1"]).await;
    assert_eq!(
        [members(&first).await, members(&other).await],
        ["voter a:1, voter b:1", "voter c:1"]
    );
}

#[tokio::test]
async fn another_program_at_the_join_address_is_named() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
            open.push(stream);
        }
    });
    assert_says(
        refusal(Raft::<Notes>::builder(unused_path("http")).join(address).join_within(SHORT)).await,
        "found another program",
    );
}

#[tokio::test]
async fn a_folder_that_contradicts_the_settings_loses_nothing() {
    let path = unused_path("contradicted");
    let raft = Raft::<Notes>::builder(&path).start().await.unwrap().within(LONG);
    write(&raft, "one").await;
    assert_says(
        refusal(Raft::<Notes>::builder(&path)).await,
        "found it locked by a running server",
    );
    until("that it has written its peers", || path.join("peers").exists()).await;
    raft.shutdown().await.unwrap();
    assert_says(
        refusal(Raft::<Other>::builder(&path)).await,
        "found the folder of the state machine Notes, expected one of Other",
    );
    assert_says(
        refusal(Raft::<Notes>::builder(&path).cluster(ClusterId(7))).await,
        "expected one of cluster 7",
    );

    let (log, aside) = (path.join("log"), path.join("aside"));
    std::fs::rename(&log, &aside).unwrap();
    assert_says(refusal(Raft::<Notes>::builder(&path)).await, "mount the log's volume");
    for file in ["member", "member-joined"] {
        std::fs::copy(aside.join(file), log.join(file)).unwrap();
    }
    assert!(
        matches!(refusal(Raft::<Notes>::builder(&path)).await, BuildError::Halted(_)),
        "its log is missing"
    );
    std::fs::write(log.join("member"), "garbage").unwrap();
    assert_says(refusal(Raft::<Notes>::builder(&path)).await, "member: found it damaged");

    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(&aside, &log).unwrap();
    assert_eq!(
        notes(&Raft::<Notes>::builder(&path).start().await.unwrap().within(LONG)).await,
        "one"
    );
}
