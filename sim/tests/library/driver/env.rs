//! The [`Env`] of a test: madsim's tasks and time, connections in memory, and a disk.
//!
//! Unlike madsim's TCP, these connections hold few bytes. So a writer waits for a slow reader, or
//! for a narrow link.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use madsim::task::JoinHandle;
use madsim::time::{TimeHandle, sleep};
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::env::{Env, Listener, Task};
use squall_raft::store::format::SegmentId;
use squall_raft::types::{LocalTime, NodeId};
use tokio::io::{
    AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf, duplex, split,
};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::lock;
use squall_sim::disk::{Disk, Stamp};
use squall_sim::entropy::v1::mix;

/// The time of a disk operation, and of a step on a narrow link.
pub(super) const STEP: Duration = Duration::from_millis(1);

/// The bytes that a narrow link carries in a step. That is twice the rate which the driver's
/// deadlines expect.
const STEP_BYTES: usize = 2 << 10;

/// The bytes that a wide connection holds.
const BUFFER_BYTES: usize = 1 << 16;

/// The address of a member.
pub(super) fn address(member: NodeId) -> String {
    format!("member{member}:1")
}

/// One machine. The name `one.two:1` has the addresses `one:1` and `two:1`.
#[derive(Clone)]
pub(super) struct MockEnv {
    network: Arc<Mutex<Network>>,
    storage: Arc<Mutex<Storage>>,
}

#[derive(Default)]
struct Storage {
    disk: Disk,
    fails_batches: bool,
}

#[derive(Default)]
struct Network {
    listeners: BTreeMap<String, UnboundedSender<DuplexStream>>,
    is_narrow: bool,
    key: u64,
    draws: u64,
}

impl MockEnv {
    pub fn new(key: u64) -> Self {
        Self {
            network: Arc::new(Mutex::new(Network { key, ..Network::default() })),
            storage: Arc::default(),
        }
    }

    /// Another machine on the same network, with an empty disk.
    pub fn with_disk(&self) -> Self {
        Self { storage: Arc::default(), ..self.clone() }
    }

    /// Lets the log's batches fail from now on.
    pub fn break_log(&self) {
        lock(&self.storage).fails_batches = true;
    }

    /// Makes all later connections narrow.
    pub fn narrow_links(&self) {
        lock(&self.network).is_narrow = true;
    }

    /// Serves each connection to an address in a task of its own.
    pub fn serve<F: Future + Send + 'static>(
        &self,
        address: &str,
        serve: impl Fn(DuplexStream) -> F + Send + 'static,
    ) {
        let (mut incoming, env) = (self.bind(address), self.clone());
        self.spawn(async move {
            while let Ok(stream) = incoming.accept().await {
                let serving = serve(stream);
                env.spawn(async move { _ = serving.await });
            }
        });
    }

    fn bind(&self, address: &str) -> Incoming {
        let (sender, streams) = unbounded_channel();
        lock(&self.network).listeners.insert(address.to_owned(), sender);
        Incoming { address: address.to_owned(), streams }
    }

    /// The two ends of a new connection.
    fn link(&self) -> (DuplexStream, DuplexStream) {
        if !lock(&self.network).is_narrow {
            return duplex(BUFFER_BYTES);
        }
        let ((here, near), (there, far)) = (duplex(STEP_BYTES), duplex(STEP_BYTES));
        let (near, far) = (split(near), split(far));
        self.spawn(async move {
            // The connection ends as a whole.
            tokio::select! {
                biased;
                _ = relay(near.0, far.1) => {}
                _ = relay(far.0, near.1) => {}
            }
        });
        (here, there)
    }
}

/// One direction of a narrow link.
async fn relay(
    mut from: ReadHalf<DuplexStream>,
    mut to: WriteHalf<DuplexStream>,
) -> io::Result<()> {
    let mut bytes = [0; STEP_BYTES];
    while let len @ 1.. = from.read(&mut bytes).await? {
        sleep(STEP).await;
        to.write_all(&bytes[..len]).await?;
    }
    Ok(())
}

impl Env for MockEnv {
    type Stream = DuplexStream;
    type Listener = Incoming;
    type Task = Spawned;

    fn now(&self) -> LocalTime {
        LocalTime(u64::try_from(TimeHandle::current().elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        sleep(Duration::from_nanos(at.0.saturating_sub(self.now().0)))
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Spawned {
        let future: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(future);
        Spawned(madsim::task::spawn(future))
    }

    async fn listen(&self, address: &str) -> io::Result<Incoming> {
        Ok(self.bind(address))
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<String>> {
        let (hosts, port) = name.split_once(':').ok_or(io::ErrorKind::InvalidInput)?;
        Ok(hosts.split('.').map(|host| format!("{host}:{port}")).collect())
    }

    async fn dial(&self, address: &str) -> io::Result<DuplexStream> {
        let listener = lock(&self.network)
            .listeners
            .get(address)
            .cloned()
            .ok_or(io::ErrorKind::ConnectionRefused)?;
        let (here, there) = self.link();
        listener.send(there).map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(here)
    }

    async fn disk(&self, op: DiskOp) -> Result<DiskReply, DiskError> {
        sleep(STEP).await;
        let mut storage = lock(&self.storage);
        match &op {
            DiskOp::WriteSync { file, .. }
                if storage.fails_batches && SegmentId::parse(file).is_some() =>
            {
                Err(DiskError::Io)
            }
            _ => storage.disk.execute(&op, Stamp::default()),
        }
    }

    fn entropy(&self) -> u64 {
        let mut network = lock(&self.network);
        network.draws += 1;
        mix(network.key, network.draws, 1, 0, 0)
    }
}

/// The connections to an address.
pub(super) struct Incoming {
    address: String,
    streams: UnboundedReceiver<DuplexStream>,
}

impl Listener for Incoming {
    type Stream = DuplexStream;

    async fn accept(&mut self) -> io::Result<DuplexStream> {
        self.streams.recv().await.ok_or(io::ErrorKind::AddrInUse.into())
    }

    fn address(&self) -> String {
        self.address.clone()
    }
}

/// A task of madsim.
pub struct Spawned(JoinHandle<()>);

impl Task for Spawned {
    fn abort(&self) {
        self.0.abort();
    }
}
