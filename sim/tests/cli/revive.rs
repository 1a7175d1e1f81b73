//! `squall wal revive`: a new cluster begins with the folder of the last member, on golden logs and
//! with real servers.
//!
//! Not here: logs after a power loss (`raft/tests/engine/store/revival.rs`).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};
use squall_raft::applier::Applier;
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::membership::Change;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::limits::Limits;
use squall_raft::store::snapshot::{SnapshotHeader, file_name, put_record};
use squall_raft::types::{LogId, LogIndex, SessionId};
use squall_raft::{
    ClusterId, Config, Configuration, Folder as Opened, Native, NodeConfig, NodeId, Server,
    ServerConfig,
};

use crate::support::{Folder, Said};
use crate::wal::{SEGMENTS, change, look};

const DO_IT: &str = "--unsafe-new-cluster";

/// The owner of the golden logs.
const GOLDEN: ClusterId = ClusterId(0x5175_616c_6c00_0007);

/// A server's folder, `node`, with a golden log and a snapshot of the same cluster.
fn node(test: &str, golden: &str) -> Folder {
    let folder = crate::wal::node(test, golden);
    let last = LogId::new(1, 4);
    let members = Configuration::of_voters([1, 2, 3].map(NodeId)).unwrap();
    let header = SnapshotHeader { cluster: GOLDEN, last, hash: 0, members };
    let mut snapshot = Vec::new();
    // The last record of a snapshot begins with 3.
    [header.encode(), vec![3; 9]].iter().for_each(|record| put_record(record, &mut snapshot));
    folder.write(&format!("node/log/{}", file_name(last)), snapshot);
    folder
}

/// Revives `node` as cluster 99 in the folder `new`.
fn revive(folder: &Folder, more: &[&str]) -> Said {
    let arguments = ["wal", "revive", "node", "--out", "new", "--cluster", "99", DO_IT];
    folder.squall(&[&arguments[..], more].concat())
}

/// The last records of the new log: kinds, indexes and terms.
fn records(folder: &Folder) -> Vec<(String, u64, u64)> {
    let said = folder.squall(&["wal", "inspect", "new", "--records", "--json"]);
    assert_eq!(said.code, 0, "{said:?}");
    let frames = said.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let records = frames.flat_map(|frame| frame["records"].as_array().cloned().unwrap_or_default());
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    records
        .map(|one| {
            (one["kind"].as_str().unwrap().to_owned(), number(&one["index"]), number(&one["term"]))
        })
        .collect()
}

#[test]
fn without_the_flag_it_only_tells_what_would_happen() {
    let folder = node("revive-dry", "wal-v1-torn-tail");
    let said = look(&folder, &["revive", "node", "--out", "new"]);
    assert_eq!(said.code, 0, "{said:?}");
    for part in [
        "node/log: node 2 (incarnation 1) of cluster 5869704807643611143\n",
        "its last members: voters ",
        "everything up to entry 8 of term 3\n",
        "which of the entries 5 to 8 were committed",
        "is lost, even if clients were told",
        "WARNING: ",
    ] {
        assert!(said.out.contains(part), "{part}: {}", said.out);
    }

    assert!(said.err.contains("nothing was written") && said.err.contains(DO_IT), "{said:?}");
    assert!(!folder.path("new").exists());
    let (_, command) = said.err.trim_end().split_once("does it: squall ").unwrap();
    let pasted: Vec<_> = command.split(' ').collect();
    assert_eq!(folder.squall(&pasted).code, 0, "{command}");
    assert_eq!(folder.list("new"), ["boot", "log"]);
}

#[test]
fn the_new_log_has_every_entry_and_one_member() {
    for golden in ["wal-v1-segments", "wal-v1-preallocated", "wal-v1-torn-tail"] {
        let folder = node("revive-golden", golden);
        let said = look(
            &folder,
            &["revive", "node/log", "--out", "new", "--cluster", "99", DO_IT, "--json"],
        );
        assert_eq!((said.code, said.err.as_str()), (0, ""), "{said:?}");
        let found = said.json();
        assert_eq!(found["from"], json!({ "cluster": GOLDEN.0, "node": 2, "incarnation": 1 }));
        assert_eq!(
            (&found["committed"]["index"], &found["last"]),
            (&json!(4), &json!({ "index": 8, "term": 3 }))
        );
        let last = json!({ "index": 9, "term": 4 });
        assert_eq!(
            found["written"],
            json!({ "folder": "new", "cluster": 99, "node": 2, "last": last })
        );

        let said = folder.squall(&["wal", "inspect", "new", "--json"]);
        let new = said.json();
        assert_eq!(
            (said.code, &new["identity"]),
            (0, &json!({ "cluster": 99, "node": 2, "incarnation": 0 })),
            "{said:?}"
        );
        assert_eq!(
            (&new["boot"]["purged"]["index"], &new["boot"]["entries"]),
            (&json!(4), &json!(5))
        );
        let records = records(&folder);
        assert_eq!(records[..2], [("purge".to_owned(), 4, 1), ("hard_state".to_owned(), 2, 4)]);
        assert_eq!(records.last(), Some(&("configuration".to_owned(), 9, 4)));
    }
}

#[test]
fn the_id_of_a_new_cluster_is_drawn() {
    let folder = node("revive-drawn", "wal-v1-segments");
    let ids = ["one", "two"].map(|out| {
        let said = folder.squall(&["wal", "revive", "node", "--out", out, DO_IT, "--json"]);
        said.json()["written"]["cluster"].as_u64().unwrap()
    });
    assert!(ids[0] != ids[1] && !ids.contains(&GOLDEN.0), "{ids:?}");
}

#[test]
fn what_is_no_log_of_a_member_is_refused() {
    let folder = node("revive-refusals", "wal-v1-segments");
    folder.write("node/other/PG_VERSION", "17");
    folder.write("node/other/base-1.dat", "rows");
    fs::create_dir_all(folder.path("node/empty")).unwrap();
    for (dir, code, expected) in [
        ("nowhere", 2, "nowhere: "),
        ("node/lock", 2, "found a file, expected a folder"),
        ("node/empty", 17, "node/empty: found no log, expected that of a member"),
        ("node/other", 17, "node/other: found no log, expected that of a member"),
    ] {
        let said = look(&folder, &["revive", dir, "--out", "new", DO_IT]);
        assert!(said.code == code && said.only_line().contains(expected), "{dir}: {said:?}");
        assert!(!folder.path("new").exists(), "{dir}");
    }
}

#[test]
fn a_new_folder_that_is_in_use_is_refused() {
    let folder = node("revive-out", "wal-v1-segments");
    folder.write("used/notes", "precious");
    folder.write("interrupted/unfinished/lock", "");
    fs::create_dir_all(folder.path("free/lost+found")).unwrap();
    for (out, expected) in [
        ("interrupted", "interrupted: found files in it, expected a new or empty folder"),
        ("used", "used: found files in it, expected a new or empty folder"),
        ("used/notes", "used/notes: found a file, expected a new or empty folder"),
        ("node", "node: found files in it, expected a new or empty folder"),
        ("node/new", "node/new: found a place in the old folder, expected a new or empty folder"),
        (
            "node/log/a/b",
            "node/log/a/b: found a place in the old folder, expected a new or empty folder",
        ),
    ] {
        let said = look(&folder, &["revive", "node", "--out", out, DO_IT]);
        assert_eq!((said.code, said.only_line()), (2, expected));
    }

    assert_eq!(folder.list("used"), ["notes"]);
    folder.write("other/log/notes", "precious");
    let said = folder.squall(&["wal", "revive", "node", "--out", "missing/../other", DO_IT]);
    assert_eq!(
        (said.code, folder.list("other"), folder.read("other/log/notes")),
        (2, vec!["log".into()], "precious".into())
    );
    assert_eq!(
        look(&folder, &["revive", "node", "--out", "free", DO_IT]).code,
        0,
        "the root of a volume is empty"
    );
}

#[test]
fn the_new_cluster_needs_another_id() {
    let folder = node("revive-id", "wal-v1-segments");
    let said = look(
        &folder,
        &["revive", "node", "--out", "new", "--cluster", "5869704807643611143", DO_IT],
    );
    assert!(
        said.code == 2 && said.only_line().contains("expected another id than the old one"),
        "{said:?}"
    );
    assert!(!folder.path("new").exists());
}

#[test]
fn a_folder_in_use_is_refused() {
    let folder = node("revive-running", "wal-v1-segments");
    let lock = File::options().write(true).open(folder.path("node/lock")).unwrap();
    lock.try_lock().unwrap();
    for dir in ["node", "node/log"] {
        let said = look(&folder, &["revive", dir, "--out", "new", DO_IT]);
        assert_eq!(
            (said.code, said.only_line()),
            (2, format!("{dir}: found a server running here, expected none").as_str())
        );
    }
}

#[test]
fn a_damaged_log_is_refused_with_what_helps() {
    // Identifiers are damaged, which a repair can cut off.
    let folder = node("revive-damaged", "wal-v1-preallocated");
    change(&folder, 2, 512 + 20, 1);
    let said = look(&folder, &["revive", "node", "--out", "new", DO_IT]);
    assert!(
        said.code == 17
            && said.err.contains(SEGMENTS[2])
            && said.err.contains("squall wal repair node"),
        "{said:?}"
    );
    assert_eq!(
        folder.squall(&["wal", "repair", "node", "--yes", "--discard-acknowledged"]).code,
        0
    );
    assert_eq!(revive(&folder, &[]).code, 0);

    // The content of entry 6 is damaged. Only another member had it.
    let folder = node("revive-payload", "wal-v1-damaged-payload");
    let said = look(&folder, &["revive", "node", "--out", "new", DO_IT]);
    assert!(said.code == 17 && said.err.contains("found entry 6 of term 3 damaged"), "{said:?}");
    assert!(
        said.err.contains("--discard-acknowledged") && !folder.path("new").exists(),
        "{said:?}"
    );
    let said = revive(&folder, &["--discard-acknowledged"]);
    assert!(said.code == 0 && said.out.contains("everything up to entry 5 of term"), "{said:?}");
    assert_eq!(records(&folder).last(), Some(&("configuration".to_owned(), 6, 4)));

    // The entries before the log's head are only in the snapshot.
    let folder = node("revive-headless", "wal-v1-segments");
    fs::remove_file(folder.path("node/log/snap-0000000000000004-0000000000000001.data")).unwrap();
    let said = look(&folder, &["revive", "node", "--out", "new", DO_IT]);
    assert!(
        said.code == 17 && said.err.contains("found no whole snapshot up to 4 or later"),
        "{said:?}"
    );
}

/// A limit on the length of files simulates a full disk.
#[test]
fn nothing_is_left_of_a_folder_that_could_not_be_written() {
    let folder = node("revive-full", "wal-v1-segments");
    let limited =
        format!("trap '' XFSZ; ulimit -f 1; exec \"$0\" wal revive node --out new {DO_IT}");
    let program = folder.command(&[]).get_program().to_owned();
    let mut shell = std::process::Command::new("sh");
    let said = Said::new(
        &shell.current_dir(folder.path("")).args(["-c", &limited]).arg(program).output().unwrap(),
    );
    assert!(said.code == 2 && said.only_line().contains("new/unfinished/log/"), "{said:?}");
    assert!(!folder.path("new").exists());
}

const OLD: ClusterId = ClusterId(7);
const NEW: ClusterId = ClusterId(99);
const MS: u64 = 1_000_000;

type Peers = BTreeMap<NodeId, String>;

fn addresses() -> Peers {
    // Bound at the same time, so that they differ.
    let ports = [1, 2, 3].map(|id| (NodeId(id), TcpListener::bind("127.0.0.1:0").unwrap()));
    ports.into_iter().map(|(node, port)| (node, port.local_addr().unwrap().to_string())).collect()
}

/// A server that takes a snapshot every `entries` entries, and keeps no entry that one covers.
async fn start(
    cluster: ClusterId,
    me: u64,
    voters: &[u64],
    peers: &Peers,
    folder: &Path,
    entries: u64,
) -> Server<Kv, Native> {
    let members = Configuration::of_voters(voters.iter().copied().map(NodeId)).unwrap();
    let mut raft =
        Config { initialize: !folder.exists(), ..Config::new(cluster, NodeId(me), members) };
    (raft.snapshots.entries, raft.snapshots.trailing_entries) = (entries, 0);

    // No leader changes on a busy machine.
    raft.timing.election_timeout_min_ns = 1_000 * MS;
    raft.timing.election_timeout_max_ns = 2_000 * MS;
    raft.timing.disk_stall_ns = 10_000 * MS;

    let Opened { boot, files } = Opened::open(folder).unwrap();
    let config = ServerConfig {
        limits: Limits::for_config(&raft),
        boot,
        listen: peers[&NodeId(me)].clone(),
        peers: peers.clone(),
        node: NodeConfig { raft, machine: Kv::default() },
    };
    Server::start(Native::new(files), config, ()).await.unwrap()
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    for _ in 0..12_000 {
        if holds() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("found no end of it, expected {what}");
}

/// Asks the servers in turn until one does it.
async fn ask(servers: &[Server<Kv, Native>], request: Request) -> Reply {
    for turn in 0..12_000 {
        match servers[turn % servers.len()].call(request.clone()).await {
            Reply::Refused(_) | Reply::Unknown => {
                tokio::time::sleep(Duration::from_millis(10)).await
            }
            reply => return reply,
        }
    }
    panic!("found no answer to {request:?}");
}

fn append(session: SessionId, sequence: u64) -> Request {
    let command =
        Operation::Append { key: "k".into(), value: format!("{sequence},").into() }.encode();
    Request::Command { session, sequence, first_outstanding: sequence, command }
}

async fn value(servers: &[Server<Kv, Native>]) -> Bytes {
    let Reply::Answered { output, .. } =
        ask(servers, Request::Query { query: Operation::Get { key: "k".into() }.encode() }).await
    else {
        panic!("expected a value")
    };
    let Some(Answer::Value(Some(value))) = Answer::decode(&output) else {
        panic!("found {output:?}, expected a value")
    };
    value
}

fn state(server: &Server<Kv, Native>) -> Option<(LogIndex, u64)> {
    server
        .inspect(|node| node.applier().map(|applier| (applier.applied(), Applier::digest(applier))))
}

/// Two of three members are lost. The third one continues as a new cluster, and gets a new member.
/// One of the lost members returns after that.
async fn a_cluster_is_revived(test: &str, snapshot_entries: u64) {
    let (folder, peers) = (Folder::new(test), addresses());
    let path = |node: &str| folder.path(node);
    let mut servers = Vec::new();
    for (me, name) in [(1, "lost"), (2, "node"), (3, "returns")] {
        servers.push(start(OLD, me, &[1, 2, 3], &peers, &path(name), snapshot_entries).await);
    }
    let Reply::Registered { session } = ask(&servers, Request::Register).await else {
        panic!("expected a session")
    };
    for sequence in 1..=20 {
        assert!(matches!(ask(&servers, append(session, sequence)).await, Reply::Applied { .. }));
    }
    until("that all have everything", || {
        state(&servers[0]) == state(&servers[1]) && state(&servers[1]) == state(&servers[2])
    })
    .await;
    let (before, written) = (state(&servers[1]), value(&servers).await);
    for server in servers {
        server.shutdown().await;
    }
    fs::remove_dir_all(path("lost")).unwrap();

    let said = revive(&folder, &[]);
    assert!(said.code == 0 && said.out.contains("the only member of cluster 99"), "{said:?}");
    let snapshots = folder.list("new/log").iter().filter(|name| name.starts_with("snap-")).count();
    assert_eq!(snapshots, usize::from(snapshot_entries > 0));

    // The old cluster's settings do not fit the new folder.
    let wrong = start(OLD, 2, &[1, 2, 3], &peers, &path("new"), 0).await;
    until("that the old settings are refused", || wrong.halted().is_some()).await;
    let why = wrong.why_halted().unwrap().to_string();
    assert!(why.contains("found a log of cluster 99, expected cluster 7"), "{why}");
    wrong.shutdown().await;

    // Even with the old members in its settings, the survivor leads alone.
    let mut servers = vec![start(NEW, 2, &[1, 2, 3], &peers, &path("new"), snapshot_entries).await];
    assert_eq!(value(&servers).await, written);
    assert!(state(&servers[0]).map(|(applied, _)| applied) > before.map(|(applied, _)| applied));
    assert!(matches!(ask(&servers, append(session, 20)).await, Reply::Applied { .. }));
    assert_eq!(value(&servers).await, written, "the session knows that this command was applied");
    ask(&servers, append(session, 21)).await;

    servers.push(start(NEW, 1, &[2], &peers, &path("joins"), snapshot_entries).await);
    let joined = ask(&servers[..1], Request::Change(Change::default().voter(NodeId(1)))).await;
    assert!(matches!(joined, Reply::Changed { .. }), "{joined:?}");
    until("that the new member has everything", || state(&servers[0]) == state(&servers[1])).await;

    let term = |server: &Server<Kv, Native>| {
        server.inspect(|node| node.core().map(|core| core.hard_state().term))
    };
    let before = term(&servers[0]);
    let old = start(OLD, 3, &[1, 2, 3], &peers, &path("returns"), snapshot_entries).await;
    until("that the old member is refused", || {
        servers.iter().all(|server| server.stats().strangers_refused > 2)
    })
    .await;
    assert_eq!(
        (old.inspect(|node| node.core().and_then(|core| core.leader())), term(&servers[0])),
        (None, before)
    );
    ask(&servers, append(session, 22)).await;
    assert_eq!(value(&servers).await, [&written[..], b"21,22,"].concat());
    old.shutdown().await;
    for server in servers {
        server.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_without_snapshots_goes_on_with_its_last_member() {
    a_cluster_is_revived("revive-whole-log", 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_with_snapshots_goes_on_with_its_last_member() {
    a_cluster_is_revived("revive-snapshots", 7).await;
}
