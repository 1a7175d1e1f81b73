//! A server whose connections are pipes in memory. A test chooses their capacity, so a writer waits
//! until the test reads.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use squall_raft::applier::erased::AnyMachine;
use squall_raft::message::{Body, Message};
use squall_raft::node::Node;
use squall_raft::process::{DiskError, DiskOp, DiskReply, Effect, Input};
use squall_raft::server::Server;
use squall_raft::server::env::{Env, Listener};
use squall_raft::server::files::Folder;
use squall_raft::server::native::Native;
use squall_raft::server::tap::Tap;
use squall_raft::types::LocalTime;
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;

use crate::kit::Setup;

/// An environment in which the server dials the test, and the test dials the server.
#[derive(Clone)]
pub struct Piped {
    native: Native,
    pipe_bytes: usize,
    dialled: mpsc::UnboundedSender<DuplexStream>,
    /// Replaces the machine's clock.
    clock: Option<watch::Receiver<u64>>,
    disk_fails: Arc<AtomicBool>,
    disk_ops: Arc<UnderWay>,
    knocked: Arc<std::sync::Mutex<Option<Knocks>>>,
}

/// The test's side of the environment.
pub struct Outside {
    pipe_bytes: usize,
    /// The connections that the server dials. No dial is answered once this is dropped.
    pub dialled: mpsc::UnboundedReceiver<DuplexStream>,
    /// Closed as soon as the server stops listening.
    pub listener: mpsc::UnboundedSender<DuplexStream>,
    /// The number of heartbeats that the node has sent.
    pub heartbeats: Arc<AtomicU64>,
    /// Once set, every disk operation fails.
    pub disk_fails: Arc<AtomicBool>,
    pub disk_ops: Arc<UnderWay>,
}

/// Disk operations that were started and whose results the node has not processed yet.
#[derive(Default)]
pub struct UnderWay {
    now: AtomicU64,
    pub most: AtomicU64,
}

impl Outside {
    /// Lets all dials of the server fail. One that came before would wait for its handshake, and
    /// keep the peer's connection out.
    pub async fn refuse_dials(&mut self) {
        self.dialled.close();
        while self.dialled.recv().await.is_some() {}
    }

    /// Dials the server.
    pub fn dial(&self) -> DuplexStream {
        let (ours, theirs) = tokio::io::duplex(self.pipe_bytes);
        self.listener.send(theirs).expect("a server that listens");
        ours
    }
}

/// A clock that stands still unless the test moves it.
pub struct Clock(watch::Sender<u64>);

impl Clock {
    /// Advances the server's clock. On a single-threaded runtime, all work that becomes due is done
    /// on return.
    pub async fn pass(&self, ns: u64) {
        self.0.send_modify(|now| *now += ns);
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
    }
}

/// Like [`start`], with a clock that the test controls.
pub async fn start_on_a_clock(
    setup: &Setup,
    folder: &Path,
    pipe_bytes: usize,
) -> (Server<AnyMachine, Piped>, Outside, Clock) {
    let (clock, shown) = watch::channel(0);
    let (server, outside) = start_with(setup, folder, pipe_bytes, Some(shown)).await;
    (server, outside, Clock(clock))
}

/// The environment of a client, the connections that it dials, and its clock.
pub fn for_a_client(pipe_bytes: usize) -> (Piped, mpsc::UnboundedReceiver<DuplexStream>, Clock) {
    let (clock, shown) = watch::channel(0);
    let (dials, dialled) = mpsc::unbounded_channel();
    let (native, disk_fails, knocked) = (Native::without_disk(), Arc::default(), Arc::default());
    (
        Piped {
            native,
            pipe_bytes,
            dialled: dials,
            clock: Some(shown),
            disk_fails,
            disk_ops: Arc::default(),
            knocked,
        },
        dialled,
        Clock(clock),
    )
}

/// Starts a server. On a single-threaded runtime, none of its tasks has run yet on return.
pub async fn start(
    setup: &Setup,
    folder: &Path,
    pipe_bytes: usize,
) -> (Server<AnyMachine, Piped>, Outside) {
    start_with(setup, folder, pipe_bytes, None).await
}

/// Starts a server on the given clock, or on that of the machine.
pub async fn start_with(
    setup: &Setup,
    folder: &Path,
    pipe_bytes: usize,
    clock: Option<watch::Receiver<u64>>,
) -> (Server<AnyMachine, Piped>, Outside) {
    let Folder { boot, files } =
        Folder::open(&folder.join("node")).expect("a folder that nobody uses");
    let (dials, dialled) = mpsc::unbounded_channel();
    let (listener, knocks) = mpsc::unbounded_channel();
    let heartbeats = Arc::new(AtomicU64::new(0));
    let knocked = Arc::new(std::sync::Mutex::new(Some(Knocks(knocks))));
    let disk_fails = Arc::new(AtomicBool::new(false));
    let disk_ops = Arc::<UnderWay>::default();
    let tap = Counting { heartbeats: Arc::clone(&heartbeats), disk_ops: Arc::clone(&disk_ops) };
    let env = Piped {
        native: Native::new(files),
        pipe_bytes,
        dialled: dials,
        clock,
        disk_fails: Arc::clone(&disk_fails),
        disk_ops: Arc::clone(&disk_ops),
        knocked,
    };
    let server = Server::start(env, setup.config(boot), tap).await.expect("a start");
    (server, Outside { pipe_bytes, dialled, listener, heartbeats, disk_fails, disk_ops })
}

pub struct Knocks(mpsc::UnboundedReceiver<DuplexStream>);

impl Listener for Knocks {
    type Stream = DuplexStream;

    async fn accept(&mut self) -> io::Result<DuplexStream> {
        match self.0.recv().await {
            Some(stream) => Ok(stream),
            None => std::future::pending().await,
        }
    }

    fn address(&self) -> String {
        "nowhere".to_owned()
    }
}

impl Env for Piped {
    type Stream = DuplexStream;
    type Listener = Knocks;
    type Task = AbortHandle;

    fn now(&self) -> LocalTime {
        self.clock.as_ref().map_or_else(|| self.native.now(), |clock| LocalTime(*clock.borrow()))
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        let (clock, native) = (self.clock.clone(), self.native.clone());
        async move {
            match clock {
                None => native.sleep_until(at).await,
                Some(mut clock) => {
                    if clock.wait_for(|now| *now >= at.0).await.is_err() {
                        // The test has dropped the clock, so time stands still.
                        std::future::pending().await
                    }
                }
            }
        }
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.native.spawn(future)
    }

    fn work(&self, commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        self.native.work(commands, work);
    }

    async fn listen(&self, _address: &str) -> io::Result<Knocks> {
        self.knocked
            .lock()
            .expect("no test panics here")
            .take()
            .ok_or_else(|| io::ErrorKind::AddrInUse.into())
    }

    async fn dial(&self, _address: &str) -> io::Result<DuplexStream> {
        let (ours, theirs) = tokio::io::duplex(self.pipe_bytes);
        self.dialled.send(theirs).map_err(|_| io::Error::from(io::ErrorKind::ConnectionRefused))?;
        Ok(ours)
    }

    async fn disk(&self, op: DiskOp) -> Result<DiskReply, DiskError> {
        self.disk_ops
            .most
            .fetch_max(self.disk_ops.now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
        if self.disk_fails.load(Ordering::SeqCst) {
            return Err(DiskError::Io);
        }
        self.native.disk(op).await
    }

    fn entropy(&self) -> u64 {
        self.native.entropy()
    }
}

/// Counts the heartbeats that the node has sent, and the disk operations that it has processed.
struct Counting {
    heartbeats: Arc<AtomicU64>,
    disk_ops: Arc<UnderWay>,
}

impl Tap<AnyMachine> for Counting {
    fn input(&mut self, _now: LocalTime, input: &Input<Node<AnyMachine>>) {
        if matches!(input, Input::DiskDone { .. }) {
            self.disk_ops.now.fetch_sub(1, Ordering::SeqCst);
        }
    }

    fn effect(&mut self, _now: LocalTime, effect: &Effect<Node<AnyMachine>>) {
        if matches!(
            effect,
            Effect::Send { message: Message { body: Body::Heartbeat { .. }, .. }, .. }
        ) {
            self.heartbeats.fetch_add(1, Ordering::SeqCst);
        }
    }
}
