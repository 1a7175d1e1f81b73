//! Shared parts of the tests: members that can be started again, stores that a test watches or breaks, and waiting.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::node::request::{Reply, Request};
use squall_raft::process::{DiskOp, DiskReply};
use squall_raft::server::Halted;
use squall_raft::server::files::Disk as _;
use squall_raft::server::limits::Limits;
use squall_raft::server::stores::{LogBatch, LogStore, MemDisk, MemLog, MemSnapshots, SnapshotSink, SnapshotStore};
use squall_raft::types::{BootNumber, LogId};
use squall_raft::{ClusterClient, ClusterId, Config, Configuration, Native, NodeConfig, NodeId, Server, ServerConfig};

pub const CLUSTER: ClusterId = ClusterId(7);

/// The longest wait for an expected event, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(120);

pub type Running = Server<Kv, Native>;

/// An unused path that only this test uses.
pub fn folder(test: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("stores").join(test);
    if let Err(error) = std::fs::remove_dir_all(&path) {
        assert_eq!(error.kind(), io::ErrorKind::NotFound, "{}: {error}", path.display());
    }
    path
}

pub async fn in_time<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.unwrap_or_else(|_| panic!("found no end of the wait, expected {what}"))
}

pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    in_time(what, async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
    })
    .await;
}

/// A free address below the ports that the system gives out, so that it is still free at a restart.
fn address() -> String {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    #[expect(clippy::disallowed_methods, reason = "two runs of the tests on one machine need different ports")]
    let first = 10_000 + std::process::id() % 200 * 100;
    let mut all = std::iter::repeat_with(|| format!("127.0.0.1:{}", first + GIVEN.fetch_add(1, Ordering::Relaxed))).take(1_000);
    all.find(|address| TcpListener::bind(address).is_ok()).expect("a free port")
}

/// A store that notes its calls, and fails on demand.
#[derive(Clone, Default)]
pub struct Watched<S> {
    pub inner: S,
    notes: Arc<Mutex<Notes>>,
}

pub type Garble = fn(&mut Vec<Bytes>);

#[derive(Default)]
pub struct Notes {
    /// The name of the method that fails.
    pub fails: &'static str,
    /// The name of the method that panics.
    pub panics: &'static str,
    /// Changes the records of each read.
    pub garbles: Option<Garble>,
    pub calls: Vec<&'static str>,
    pub batches: Vec<LogBatch>,
    pub kept: Range<u64>,
    pub truncations: u32,
}

impl<S> Watched<S> {
    pub fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().expect("no panic under the lock")
    }

    pub fn count(&self, method: &str) -> usize {
        self.notes().calls.iter().filter(|call| **call == method).count()
    }

    fn call(&self, method: &'static str) -> io::Result<()> {
        self.notes().calls.push(method);
        let panics = self.notes().panics == method;
        assert!(!panics, "a bug in {method}");
        if self.notes().fails == method { Err(io::Error::other(format!("no luck in {method}"))) } else { Ok(()) }
    }
}

impl LogStore for Watched<MemLog> {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        self.call("state")?;
        self.inner.state()
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        self.call("read")?;
        let kept = self.notes().kept.clone();
        assert!(kept.start <= indexes.start && indexes.start < indexes.end && indexes.end <= kept.end, "{indexes:?} of {kept:?}");
        let mut records = self.inner.read(indexes, bytes_max)?;
        self.notes().garbles.into_iter().for_each(|garble| garble(&mut records));
        Ok(records)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        self.call("write")?;
        let before = self.notes().kept.clone();
        // A store without transactions relies on this.
        assert!(batch.records().next().is_none_or(|(first, _)| first == before.end), "{batch:?} behind {before:?}");
        self.inner.write(batch)?;
        let notes = &mut *self.notes();
        notes.truncations += u32::from(batch.kept().end < before.end);
        notes.kept = batch.kept();
        notes.batches.push(batch.clone());
        Ok(())
    }
}

impl SnapshotStore for Watched<MemSnapshots> {
    fn create(&mut self, last: LogId) -> io::Result<Box<dyn SnapshotSink>> {
        self.call("create")?;
        Ok(Box::new(Watched { inner: self.inner.create(last)?, notes: Arc::clone(&self.notes) }))
    }

    fn list(&mut self) -> io::Result<Vec<(LogId, u64)>> {
        self.call("list")?;
        self.inner.list()
    }

    fn open(&mut self, last: LogId, offset: u64) -> io::Result<Box<dyn Read + Send>> {
        self.call("open")?;
        self.inner.open(last, offset)
    }

    fn remove(&mut self, last: LogId) -> io::Result<()> {
        self.call("remove")?;
        self.inner.remove(last)
    }
}

impl io::Write for Watched<Box<dyn SnapshotSink>> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.call("write")?;
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl SnapshotSink for Watched<Box<dyn SnapshotSink>> {
    fn publish(self: Box<Self>) -> io::Result<()> {
        self.call("publish")?;
        self.inner.publish()
    }

    fn cancel(self: Box<Self>) {
        self.notes().calls.push("cancel");
    }
}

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
    /// Voters with the built-in log in memory. They take snapshots only on request, and then purge all that they may.
    pub fn voters<const N: usize>() -> [Self; N] {
        let peers: BTreeMap<NodeId, String> = (1..).take(N).map(|id| (NodeId(id), address())).collect();
        std::array::from_fn(|at| {
            let voters = Configuration::of_voters(peers.keys().copied()).expect("members that differ");
            let mut raft = Config { initialize: true, ..Config::new(CLUSTER, NodeId(at as u64 + 1), voters) };
            raft.snapshots.trailing_entries = 0;
            raft.timing.election_timeout_min_ns = 400_000_000;
            raft.timing.election_timeout_max_ns = 800_000_000;
            raft.timing.disk_stall_ns = 60_000_000_000;
            Self { raft, peers: peers.clone(), disk: MemDisk::new(), log: None, snapshots: None }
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
        let (listen, peers) = (self.peers[&self.raft.me.node].clone(), self.peers.clone());
        let (limits, node) = (Limits::for_config(&self.raft), NodeConfig { raft: self.raft.clone(), machine: Kv::default() });
        let config = ServerConfig { node, boot, listen, peers, limits };
        in_time("a free port", async {
            loop {
                if let Ok(server) = Server::start(env.clone(), config.clone(), ()).await {
                    return server;
                }
                tokio::time::sleep(Duration::from_millis(3)).await;
            }
        })
        .await
    }

    /// Starts a server that must halt, and checks that it leaves the folder and the log store alone.
    pub async fn refusal(&self) -> Halted {
        let content = || (self.files(), self.log.clone().map(|log| log.count("write")));
        let before = content();
        let halted = halt_of(self.start().await).await;
        assert_eq!(content(), before, "{halted}");
        halted
    }

    pub fn files(&self) -> Vec<String> {
        let Ok(DiskReply::Files(files)) = self.disk.clone().execute(&DiskOp::List) else { panic!("a listing") };
        files.iter().map(|(file, _)| file.to_string()).collect()
    }

    pub fn client(&self) -> ClusterClient<Native> {
        ClusterClient::new(Native::without_disk(), self.raft.cluster, &self.peers).within(PATIENCE)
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
                tokio::time::sleep(Duration::from_millis(3)).await;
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
    server.look(|node| node.core().map(|core| (core.log().head().index.0, core.log().last().index.0))).unwrap_or_default()
}
