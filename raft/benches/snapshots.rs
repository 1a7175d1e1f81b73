//! Snapshots of a large state, beside a copy of a file of that size.
//!
//! ```text
//! cargo bench -p squall-raft --features server --bench snapshots [-- MIB]
//! ```
//!
//! A leader holds a state of 1,024 MiB, or as many as the argument says. It takes a snapshot and
//! sends it to a learner with an empty log. Then it takes another one while a client writes. Not
//! here: the log (`store/`).

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "a bench measures time")]

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::applier::{Applier, StateMachine};
use squall_raft::node::NodeConfig;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::limits::Limits;
use squall_raft::types::SessionId;
use squall_raft::{ClusterId, Config, Configuration, Folder, Native, NodeId, Server, ServerConfig};

/// Parts of a snapshot are as long as a MiB. The system's allocator returns such memory each time,
/// and gets it back empty.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const MIB: usize = 1 << 20;

/// The length of a part of a snapshot.
const BLOCK_BYTES: usize = 64 << 10;

/// The number of different blocks.
const KINDS: u8 = 251;

/// A number of blocks that share the memory of equal ones. So only the engine's work is measured,
/// and not the time in which the system finds memory for the state. Commands change nothing.
#[derive(Clone)]
struct Blocks {
    kinds: Arc<[Bytes]>,
    /// The kind of each block.
    state: Arc<Vec<u8>>,
}

impl Blocks {
    fn new(count: usize) -> Self {
        let kinds = (0..KINDS).map(|kind| vec![kind; BLOCK_BYTES].into()).collect();
        Self { kinds, state: Arc::new((0..KINDS).cycle().take(count).collect()) }
    }
}

impl StateMachine for Blocks {
    fn apply(&mut self, _: &[u8]) -> Bytes {
        Bytes::new()
    }

    fn query(&self, _: &[u8]) -> Bytes {
        Bytes::new()
    }

    fn digest(&self) -> u64 {
        self.state
            .iter()
            .fold(0, |digest, kind| digest.wrapping_mul(31).wrapping_add(u64::from(*kind)))
    }

    fn is_quick(&self) -> bool {
        true
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let at = from.and_then(|from| from.try_into().ok()).map_or(0, usize::from_le_bytes);
        let next =
            (at + 1 < self.state.len()).then(|| Bytes::copy_from_slice(&(at + 1).to_le_bytes()));
        Some(Part { bytes: self.kinds[usize::from(*self.state.get(at)?)].clone(), next })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        let kind = part.first().copied().unwrap_or_default();
        if self.kinds.get(usize::from(kind)).is_none_or(|block| block != part) {
            return Err(RestoreError::new("a block that no leader has"));
        }
        Arc::make_mut(&mut self.state).push(kind);
        Ok(())
    }
}

async fn start(
    folder: &Path,
    place: usize,
    addresses: &[String; 2],
    machine: Blocks,
) -> Server<Blocks, Native> {
    let node = place as u64 + 1;
    let opened = Folder::open(&folder.join(node.to_string())).expect("a folder");
    let members = Configuration::from_parts([NodeId(1)], [], [NodeId(2)]).expect("two members");
    let mut raft = Config { initialize: true, ..Config::new(ClusterId(1), NodeId(node), members) };
    raft.snapshots.trailing_entries = 0;
    let config = ServerConfig {
        boot: opened.boot,
        limits: Limits::for_config(&raft),
        listen: addresses[place].clone(),
        peers: (1..).map(NodeId).zip(addresses.iter().cloned()).collect::<BTreeMap<_, _>>(),
        node: NodeConfig { raft, machine },
    };
    Server::start(Native::new(opened.files), config, ()).await.expect("a start")
}

async fn session(server: &Server<Blocks, Native>) -> SessionId {
    loop {
        match server.call(Request::Register).await {
            Reply::Registered { session } => return session,
            _ => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}

/// The times that commands take, one after the other, until `ends` holds.
async fn write(server: &Server<Blocks, Native>, ends: impl Fn() -> bool) -> Vec<Duration> {
    let session = session(server).await;
    let mut times = Vec::new();
    while !ends() {
        let sequence = times.len() as u64 + 1;
        let command = Bytes::from_static(&[7; 100]);
        let began = Instant::now();
        let reply = server
            .call(Request::Command { session, sequence, first_outstanding: sequence, command })
            .await;
        assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
        times.push(began.elapsed());
    }
    times.sort_unstable();
    times
}

async fn take(server: &Server<Blocks, Native>) -> Duration {
    let began = Instant::now();
    let reply = server.call(Request::Snapshot).await;
    assert!(matches!(reply, Reply::SnapshotTaken { .. }), "{reply:?}");
    began.elapsed()
}

fn print(what: &str, took: Duration, mib: usize) {
    println!(
        "{what:<34} {:>6} ms {:>6} MiB/s",
        took.as_millis(),
        mib as u128 * 1_000 / took.as_millis().max(1)
    );
}

fn print_commits(when: &str, times: &[Duration]) {
    let at = |percent: usize| times[(times.len() - 1) * percent / 100].as_micros();
    println!(
        "commits {when:<26} 50 % in {} us, 99 % in {} us, all in {} us",
        at(50),
        at(99),
        at(100)
    );
}

/// Copies and syncs a file, with a certain way to copy.
fn copy(folder: &Path, mib: usize, copy: impl FnOnce(&Path, &Path) -> io::Result<()>) -> Duration {
    let (from, to) = (folder.join("from"), folder.join("to"));
    fs::write(&from, vec![7; mib * MIB]).expect("a file");
    let began = Instant::now();
    copy(&from, &to).expect("a copy");
    fs::File::open(&to).and_then(|file| file.sync_all()).expect("a synced file");
    let took = began.elapsed();
    fs::remove_file(from).and_then(|()| fs::remove_file(to)).expect("files");
    took
}

/// Sends a file to a thread that writes it, as between two machines.
fn copy_by_socket(from: &Path, to: &Path) -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut sender = TcpStream::connect(listener.local_addr()?)?;
    let (mut receiver, _) = listener.accept()?;
    thread::scope(|scope| {
        scope.spawn(move || io::copy(&mut fs::File::open(from)?, &mut sender));
        io::copy(&mut receiver, &mut fs::File::create(to)?).map(drop)
    })
}

#[tokio::main]
async fn main() {
    let mib = std::env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(1_024);
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("bench_snapshots");
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    print("a copy of a file", copy(&folder, mib, |from, to| fs::copy(from, to).map(drop)), mib);
    print("a copy through a socket", copy(&folder, mib, copy_by_socket), mib);

    let ports = [0; 2].map(|_| TcpListener::bind("127.0.0.1:0").expect("a port"));
    let addresses = ports.map(|port| port.local_addr().expect("an address").to_string());
    let leader = start(&folder, 0, &addresses, Blocks::new(mib * MIB / BLOCK_BYTES)).await;
    let began = Instant::now();
    print_commits(
        "without a snapshot",
        &write(&leader, || began.elapsed() > Duration::from_secs(3)).await,
    );

    print("a snapshot is taken", take(&leader).await, mib);

    let applied = |server: &Server<Blocks, Native>| {
        server.inspect(|node| node.applier().map(Applier::applied))
    };
    let began = Instant::now();
    let learner = start(&folder, 1, &addresses, Blocks::new(0)).await;
    while applied(&learner) < applied(&leader) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    print("a snapshot is sent and restored", began.elapsed(), mib);
    assert_eq!(
        leader.inspect(|node| node.applier().map(Applier::digest)),
        learner.inspect(|node| node.applier().map(Applier::digest))
    );
    drop(learner);

    write(&leader, || true).await;
    let is_done = AtomicBool::new(false);
    let taken = async {
        let took = take(&leader).await;
        is_done.store(true, Ordering::Relaxed);
        took
    };
    let (took, times) = tokio::join!(taken, write(&leader, || is_done.load(Ordering::Relaxed)));
    print("a snapshot is taken meanwhile", took, mib);
    print_commits("meanwhile", &times);
    drop(leader);
    fs::remove_dir_all(folder).expect("a folder");
}
