//! Three real processes on loopback. One of them is killed under writes.
//!
//! `cargo run --release --features server --example three_nodes` does the following:
//!
//! 1. It starts three servers as child processes, with files in a temporary folder, and writes to
//!    them.
//! 2. It kills the leader with SIGKILL during writes, and restarts it from its folder.
//! 3. It kills a third node, so that every quorum needs the restarted one.
//! 4. It reads every acknowledged value back linearizably, from another node than the one that was
//!    killed first.
//!
//! It exits with 1 if a value is missing or there is no progress.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real processes, on the clock on the wall"
)]

use std::collections::BTreeMap;
use std::error::Error;
use std::io::Read as _;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::server::limits::Limits;
use squall_raft::{
    ClusterClient, ClusterId, Config, Configuration, Folder, Native, NodeConfig, NodeId, Server,
    ServerConfig, Tracing,
};

const CLUSTER: ClusterId = ClusterId(0x51_7561_6c6c);
const NODES: [u64; 3] = [1, 2, 3];
const WRITERS: usize = 16;
/// The duration of the writes before, between and after the events.
const STRETCH: Duration = Duration::from_secs(2);
/// A request without an answer for this long is a failure.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The modes of a child: a server that creates its log, and one that must find its log.
const BEGIN: &str = "begin";
const SERVE: &str = "serve";

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let outcome = match arguments.as_slice() {
        [] => orchestrate().await,
        [mode, id, folder, addresses @ ..] if mode == BEGIN || mode == SERVE => {
            serve(mode == BEGIN, id, Path::new(folder), addresses).await
        }
        _ => Err("expected no arguments: the example starts its servers itself".into()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("three_nodes: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs one server until its standard input ends, so that no child outlives its parent.
async fn serve(initialize: bool, id: &str, folder: &Path, addresses: &[String]) -> Outcome<()> {
    let me = NodeId(id.parse()?);
    let addresses: BTreeMap<NodeId, String> =
        NODES.map(NodeId).into_iter().zip(addresses.iter().cloned()).collect();
    let opened = Folder::open(folder)?;
    let raft = Config {
        initialize,
        ..Config::new(CLUSTER, me, Configuration::of_voters(NODES.map(NodeId))?)
    };
    let config = ServerConfig {
        limits: Limits::for_config(&raft),
        boot: opened.boot,
        listen: addresses.get(&me).ok_or("no address of this node")?.clone(),
        peers: addresses,
        node: NodeConfig { raft, machine: Kv::default() },
    };
    let server = Server::start(Native::new(opened.files), config, Tracing { node: me }).await?;
    // A thread of the runtime would keep the process alive after a halt.
    let (ended, parent) = tokio::sync::oneshot::channel();
    std::thread::spawn(|| ended.send(std::io::stdin().read_to_end(&mut Vec::new())));
    tokio::select! {
        biased;
        _ = parent => {}
        () = server.until_halted() => return Err(
            server.why_halted().map_or("halted".to_owned(), |why| why.to_string()).into()
        ),
    }
    let shutdown = server.shutdown().await;
    if shutdown.tasks_left > 0 {
        return Err(format!(
            "found {} tasks after the shutdown, expected none",
            shutdown.tasks_left
        )
        .into());
    }
    Ok(())
}

/// The children, and the data that is needed to restart them.
struct Cluster {
    folder: PathBuf,
    addresses: BTreeMap<NodeId, String>,
    children: BTreeMap<u64, Child>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.children.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

impl Cluster {
    fn start() -> Outcome<Self> {
        let folder =
            std::env::temp_dir().join(format!("squall-three-nodes-{}", std::process::id()));
        // All ports are bound at once, so that they differ. Another program may still take one
        // before the server does. The server then reports an error.
        let ports: Vec<TcpListener> =
            NODES.iter().map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
        let address =
            |(id, port): (u64, &TcpListener)| Ok((NodeId(id), port.local_addr()?.to_string()));
        let addresses = NODES.into_iter().zip(&ports).map(address).collect::<Outcome<_>>()?;
        drop(ports);
        let mut cluster = Self { folder, addresses, children: BTreeMap::new() };
        for id in NODES {
            cluster.spawn(BEGIN, id)?;
        }
        Ok(cluster)
    }

    fn spawn(&mut self, mode: &str, id: u64) -> Outcome<()> {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .arg(mode)
            .arg(id.to_string())
            .arg(self.folder.join(format!("node-{id}")))
            .args(self.addresses.values());
        self.children.insert(id, command.stdin(Stdio::piped()).spawn()?);
        Ok(())
    }

    fn kill(&mut self, id: u64) -> Outcome<()> {
        let mut child = self.children.remove(&id).ok_or("no such child")?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }
}

/// The state that the writers share.
struct Writers {
    client: ClusterClient<Native>,
    acknowledged: Mutex<Vec<(Bytes, Bytes)>>,
    stop: AtomicBool,
}

impl Writers {
    async fn write(self: Arc<Self>, writer: usize) -> Outcome<()> {
        let names = (1..).map(|number| format!("w{writer}-{number}"));
        for name in names.take_while(|_| !self.stop.load(Ordering::Relaxed)) {
            let (key, value) = (Bytes::from(name.clone()), Bytes::from(format!("value of {name}")));
            self.client
                .command(Operation::Put { key: key.clone(), value: value.clone() }.encode())
                .await?;
            self.acknowledged.lock().map_err(|_| "a writer panicked")?.push((key, value));
        }
        Ok(())
    }

    fn count(&self) -> usize {
        self.acknowledged.lock().map_or(0, |acknowledged| acknowledged.len())
    }

    async fn read(&self, key: Bytes) -> Outcome<Option<Answer>> {
        Ok(Answer::decode(&self.client.query(Operation::Get { key }.encode()).await?))
    }

    /// The node that answers queries.
    async fn leader(&self) -> Outcome<u64> {
        self.read(Bytes::from_static(b"nothing")).await?;
        Ok(self.client.leader().ok_or("found an answer and no leader")?.0)
    }

    /// Reads every acknowledged value from the leader.
    async fn read_back(&self, acknowledged: &[(Bytes, Bytes)]) -> Outcome<()> {
        for (key, value) in acknowledged {
            let found = self.read(key.clone()).await?;
            if found != Some(Answer::Value(Some(value.clone()))) {
                return Err(format!(
                    "found {found:?} at {key:?}, expected {value:?}, which was acknowledged"
                )
                .into());
            }
        }
        Ok(())
    }
}

async fn orchestrate() -> Outcome<()> {
    let mut cluster = Cluster::start()?;
    let client =
        ClusterClient::new(Native::without_disk(), CLUSTER, &cluster.addresses).within(TIMEOUT);
    let writers =
        Arc::new(Writers { client, acknowledged: Mutex::default(), stop: AtomicBool::new(false) });
    let first = writers.leader().await?;
    println!("node {first} leads");

    let tasks: Vec<_> =
        (0..WRITERS).map(|writer| tokio::spawn(Arc::clone(&writers).write(writer))).collect();
    let (before, since) = (writers.count(), Instant::now());
    tokio::time::sleep(STRETCH).await;
    let rate = (writers.count() - before) as u128 * 1_000_000 / since.elapsed().as_micros().max(1);
    println!(
        "{rate} writes per second acknowledged by {WRITERS} writers, each synced on a majority"
    );

    cluster.kill(first)?;
    let after_kill = writers.count();
    println!("node {first} was killed under writes, {after_kill} of which had been acknowledged");
    tokio::time::sleep(STRETCH).await;
    cluster.spawn(SERVE, first)?;
    tokio::time::sleep(STRETCH).await;
    if writers.count() == after_kill {
        return Err("found no write acknowledged after the leader was killed, expected some".into());
    }

    // Without the third node, every quorum needs the restarted one.
    let second = writers.leader().await?;
    let third =
        NODES.into_iter().find(|id| *id != first && *id != second).ok_or("no third node")?;
    cluster.kill(third)?;
    println!(
        "node {first} was started from its folder; node {third} was killed, so that every quorum \
         needs node {first}"
    );
    tokio::time::sleep(STRETCH).await;
    writers.stop.store(true, Ordering::Relaxed);
    for task in tasks {
        task.await??;
    }

    // The reads must come from another node than the leader that was killed.
    if writers.leader().await? == first {
        cluster.spawn(SERVE, third)?;
        cluster.kill(first)?;
    }
    let reader = writers.leader().await?;
    let acknowledged = writers.acknowledged.lock().map_err(|_| "a writer panicked")?.clone();
    writers.read_back(&acknowledged).await?;
    println!("all {} acknowledged values were read back from node {reader}", acknowledged.len());
    if reader == first {
        return Err(format!(
            "found node {first} leading again, expected another node to answer the reads"
        )
        .into());
    }
    Ok(())
}
