//! Members whose data outlives their servers, and the keys that tests write to them.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::kv::{Answer, Operation};
use squall_raft::node::request::{Reply, Request};
use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::server::Halted;
use squall_raft::server::files::Disk as _;
use squall_raft::server::stores::{LogStore, MemDisk, MemLog, MemSnapshots, SnapshotStore};
use squall_raft::types::BootNumber;
use squall_raft::{ClusterClient, Config, Native, NodeId, Server};

use crate::kit::{GLANCE, Setup, TIMEOUT, addresses, in_time};
use crate::stores::watched::Watched;

pub type Running = Server<AnyMachine, Native>;

/// The settings and the data of one node.
#[derive(Clone)]
pub struct Member {
    pub raft: Config,
    pub peers: BTreeMap<NodeId, String>,
    pub disk: MemDisk,
    pub log: Option<Watched<MemLog>>,
    pub snapshots: Option<Watched<MemSnapshots>>,
}

impl Member {
    /// Voters with the built-in log in memory. They take snapshots only on request, and then purge
    /// all that they may.
    pub fn voters<const N: usize>() -> [Self; N] {
        let addresses = addresses::<N>();
        std::array::from_fn(|at| {
            let Setup { mut raft, peers, .. } = Setup::quick_voter(at as u64 + 1, &addresses);
            raft.snapshots.trailing_entries = 0;
            Self { raft, peers, disk: MemDisk::new(), log: None, snapshots: None }
        })
    }

    pub fn single() -> Self {
        let [member] = Self::voters();
        member
    }

    pub fn with_log(self) -> Self {
        Self { log: Some(Watched::default()), ..self }
    }

    pub fn with_snapshots(self) -> Self {
        Self { snapshots: Some(Watched::default()), ..self }
    }

    pub fn log(&self) -> &Watched<MemLog> {
        self.log.as_ref().expect("a log store")
    }

    pub fn snapshots(&self) -> &Watched<MemSnapshots> {
        self.snapshots.as_ref().expect("a snapshot store")
    }

    pub fn env(&self) -> Native {
        let mut env = Native::in_memory(self.disk.clone());
        if let Some(log) = self.log.clone() {
            env = env.with_log_store(Box::new(log) as Box<dyn LogStore>);
        }
        if let Some(snapshots) = self.snapshots.clone() {
            env = env.with_snapshot_store(Box::new(snapshots) as Box<dyn SnapshotStore>);
        }
        env
    }

    pub async fn start(&self) -> Running {
        self.start_in(self.env(), self.disk.next_boot()).await
    }

    pub async fn start_in(&self, env: Native, boot: BootNumber) -> Running {
        Setup::of(self.raft.clone(), self.peers.clone()).start_in(env, boot).await
    }

    /// Starts a server that must halt, and checks that it leaves the folder and the log store
    /// alone.
    pub async fn refusal(&self) -> Halted {
        let content = || (self.files(), self.log.clone().map(|log| log.count("write")));
        let before = content();
        let halted = halt_of(self.start().await).await;
        assert_eq!(content(), before, "{halted}");
        halted
    }

    pub fn files(&self) -> Vec<String> {
        let Ok(DiskReply::Files(files)) = self.disk.clone().execute(&DiskOp::List) else {
            panic!("a listing")
        };
        files.iter().map(|(file, _)| file.to_string()).collect()
    }

    pub fn client(&self) -> ClusterClient<Native> {
        ClusterClient::new(Native::without_disk(), self.raft.cluster, &self.peers).within(TIMEOUT)
    }

    /// Starts the only member, writes these keys, and ends it.
    pub async fn fill(&self, keys: Range<u32>) {
        let server = self.start().await;
        write(&self.client(), keys).await;
        server.shutdown().await;
    }
}

pub async fn halt_of(server: Running) -> Halted {
    in_time("a halt", server.until_halted()).await;
    let halted = server.why_halted().expect("it has halted");
    server.shutdown().await;
    halted
}

fn value(key: u32) -> Bytes {
    format!("{key:0>1000}").into()
}

pub fn put(key: u32) -> Bytes {
    Operation::Put { key: key.to_string().into(), value: value(key) }.encode()
}

pub async fn write(client: &ClusterClient<Native>, keys: Range<u32>) {
    for key in keys {
        client.command(put(key)).await.expect("a write");
    }
}

/// Waits until the state machine of this very server has these keys.
pub async fn has(server: &Running, keys: Range<u32>) {
    for key in keys {
        let query = Operation::Get { key: key.to_string().into() }.encode();
        let expected = Some(Answer::Value(Some(value(key))));
        in_time(&format!("key {key}"), async {
            while !matches!(server.call(Request::LocalQuery { query: query.clone() }).await,
                Reply::Answered { output, .. } if Answer::decode(&output) == expected)
            {
                assert_eq!(server.why_halted(), None);
                tokio::time::sleep(GLANCE).await;
            }
        })
        .await;
    }
}

pub async fn snapshot(server: &Running) {
    let reply = in_time("a snapshot", server.call(Request::Snapshot)).await;
    assert!(matches!(reply, Reply::SnapshotTaken { .. } | Reply::NothingNew { .. }), "{reply:?}");
}

/// The last purged index and the last index of a server's log; zeros while it starts.
pub fn span(server: &Running) -> (u64, u64) {
    server
        .look(|node| node.core().map(|core| (core.log().head().index.0, core.log().last().index.0)))
        .unwrap_or_default()
}
