//! [`Env`] in production: tokio's tasks, time and TCP, and a real folder.
//!
//! Not here: the tasks that use it. Read next: [`super::Server`].

pub(super) mod disk_thread;

pub(super) mod descriptors;

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

use self::descriptors::Kept;
use self::disk_thread::DiskThread;
use super::connecting::dialling;
use super::connecting::names::Names;
use super::env::tasks::{Boxed, lock};
use super::env::{AboutDisk, DiskUsage, Env, Listener, Task, os};
use super::files::Files;
use super::files::work_thread::WorkThread;
use super::stores::{LogOp, LogReply, LogStore, MemDisk, SnapshotStore};
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::types::{ClusterId, LocalTime};

/// The system's send buffer for one connection. Control messages wait for no more than these bytes
/// of bulk.
const SEND_BUFFER_BYTES: u32 = 256 << 10;

/// Connections that have arrived and are not accepted yet.
const BACKLOG: u32 = 1_024;

/// Longer than any wait for a deadline. Its sum with the present time must not overflow.
const FAR: Duration = Duration::from_secs(86_400 * 365);

/// The time limit for connecting to one address, if the caller sets no deadline.
const DIAL_NS: u64 = 10_000_000_000;

/// An environment of tokio and a folder.
#[derive(Clone, Debug)]
pub struct Native {
    /// [`running`] when this environment was made.
    origin: Duration,
    names: Arc<Names>,
    disk: Option<DiskThread>,
    /// For snapshots.
    disk_beside: Option<DiskThread>,
    kept: Arc<Mutex<Option<Kept>>>,
    worker: WorkThread,
    /// The runtime of the first task.
    runtime: Arc<OnceLock<Handle>>,
}

/// The time since this machine was started. It continues while the machine is suspended, so a
/// leader that was suspended knows that its lease has ended. A hypervisor that pauses the machine
/// may stop it, and the machine cannot tell.
#[cfg(target_os = "linux")]
fn running() -> Duration {
    let now = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let (seconds, nanos) = (u64::try_from(now.tv_sec), u32::try_from(now.tv_nsec));
    Duration::new(seconds.unwrap_or_default(), nanos.unwrap_or_default())
}

/// The time since the first call.
#[cfg(not(target_os = "linux"))]
fn running() -> Duration {
    static FIRST: std::sync::OnceLock<tokio::time::Instant> = std::sync::OnceLock::new();
    FIRST.get_or_init(tokio::time::Instant::now).elapsed()
}

impl Native {
    /// An environment with these files as its disk. Its clock begins now.
    #[must_use]
    pub fn new(files: Files) -> Self {
        let disk_beside = files.beside().ok().map(DiskThread::new);
        Self { disk: Some(DiskThread::new(files)), disk_beside, ..Self::without_disk() }
    }

    /// An environment whose disk is a folder in memory.
    #[must_use]
    pub fn in_memory(disk: MemDisk) -> Self {
        let disk_beside = Some(DiskThread::in_memory(disk.clone()));
        Self { disk: Some(DiskThread::in_memory(disk)), disk_beside, ..Self::without_disk() }
    }

    /// Keeps log and vote in a store. The environment needs a disk all the same, which always
    /// belongs to this store. The store is dropped when the server has ended.
    #[must_use]
    pub fn with_log_store(self, store: impl LogStore) -> Self {
        if let Some(disk) = &self.disk {
            disk.stores().give_log(Box::new(store));
        }
        self
    }

    /// Keeps snapshots in a store. The environment needs a disk all the same. The store is dropped
    /// when the server has ended.
    #[must_use]
    pub fn with_snapshot_store(self, store: impl SnapshotStore) -> Self {
        if let Some(disk) = self.disk_of_snapshots() {
            disk.stores().give_snapshots(Box::new(store));
        }
        self
    }

    fn disk_of_snapshots(&self) -> Option<&DiskThread> {
        self.disk_beside.as_ref().or(self.disk.as_ref())
    }

    /// An environment for clients, which store nothing: every disk operation fails.
    #[must_use]
    pub fn without_disk() -> Self {
        Self {
            origin: running(),
            names: Names::system(),
            disk: None,
            disk_beside: None,
            kept: Arc::default(),
            worker: WorkThread::default(),
            runtime: Arc::default(),
        }
    }

    /// Uses these lookups of names instead of the system's.
    #[must_use]
    pub fn with_names(self, names: Arc<Names>) -> Self {
        Self { names, ..self }
    }

    /// The runtime for a new task. A server's tasks all belong to its own, because its callers may
    /// have none, or one that ends soon. A client has no disk, and may outlive its first runtime,
    /// so it prefers that of its caller.
    fn runtime(&self) -> Handle {
        let first = self.runtime.get_or_init(Handle::current);
        if self.disk.is_some() {
            first.clone()
        } else {
            Handle::try_current().unwrap_or_else(|_| first.clone())
        }
    }

    /// Takes a box, because tokio generates much code for each type of future.
    fn spawn_boxed(&self, future: Boxed<'static, ()>) -> AbortHandle {
        self.runtime().spawn(future).abort_handle()
    }

    async fn look_up(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        match name.parse() {
            Ok(address) => Ok(vec![address]),
            Err(_) => self.names.addresses(name).await,
        }
    }
}

impl Env for Native {
    type Stream = TcpStream;
    type Listener = TcpListener;
    type Task = AbortHandle;

    fn now(&self) -> LocalTime {
        LocalTime(
            u64::try_from(running().saturating_sub(self.origin).as_nanos()).unwrap_or(u64::MAX),
        )
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        let left = Duration::from_nanos(at.0.saturating_sub(self.now().0));
        // The caller may run on a plain thread.
        let _entered =
            self.runtime.get().filter(|_| Handle::try_current().is_err()).map(Handle::enter);
        tokio::time::sleep(left.min(FAR))
    }

    fn pause_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        let _entered = self.runtime.get().map(Handle::enter);
        self.sleep_until(at)
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.spawn_boxed(Box::pin(future))
    }

    fn work(&self, _commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        self.worker.begin(&|| self.runtime(), Box::new(work));
    }

    fn work_apart(&self, work: impl FnOnce() + Send + 'static) {
        WorkThread::default().begin(&|| self.runtime(), Box::new(work));
    }

    async fn listen(&self, address: &str) -> io::Result<TcpListener> {
        let at = self.look_up(address).await?[0];
        // Accepted connections inherit the settings of this socket.
        let socket = socket_for(at)?;
        socket.set_reuseaddr(true)?;
        socket.bind(at)?;
        socket.listen(BACKLOG)
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<String>> {
        Ok(self.look_up(name).await?.iter().map(ToString::to_string).collect())
    }

    async fn dial(&self, address: &str) -> io::Result<TcpStream> {
        match address.parse() {
            Ok(at) => connect(at).await,
            Err(_) => dialling::connect(self, self.addresses(address).await?, DIAL_NS).await,
        }
    }

    fn remote(&self, connection: &TcpStream) -> Option<String> {
        connection.peer_addr().ok().map(|address| address.to_string())
    }

    async fn disk(&self, op: DiskOp) -> Result<DiskReply, DiskError> {
        match self
            .disk_of_snapshots()
            .filter(|disk| disk.stores().takes(&op))
            .or(self.disk.as_ref())
        {
            Some(disk) => disk.execute(op).await,
            None => Err(DiskError::Io),
        }
    }

    fn disk_beside(&self) -> Option<Self> {
        Some(Self { disk: Some(self.disk_beside.clone()?), ..self.clone() })
    }

    fn has_log_store(&self) -> bool {
        self.disk.as_ref().is_some_and(|disk| disk.stores().has_log())
    }

    async fn log_store(&self, op: LogOp) -> io::Result<LogReply> {
        self.disk.as_ref().ok_or(io::ErrorKind::Unsupported)?.run(op).await
    }

    fn serve_cluster(&self, cluster: ClusterId) {
        self.disk_of_snapshots().into_iter().for_each(|disk| disk.stores().serve(cluster));
    }

    fn snapshot_store_failure(&self) -> Option<String> {
        self.disk_of_snapshots()?.stores().failure()
    }

    async fn disk_usage(&self) -> Option<DiskUsage> {
        // In the queue of snapshots, no large file changes during the measurement.
        self.disk_of_snapshots()
            .filter(|disk| !self.has_log_store() && !disk.stores().takes(&DiskOp::List))?
            .usage()
            .await
    }

    fn about_disk(&self) -> AboutDisk {
        self.disk.as_ref().map(DiskThread::about).unwrap_or_default()
    }

    fn release(&self) {
        self.disk.iter().chain(&self.disk_beside).for_each(DiskThread::release);
        lock(&self.kept).take();
    }

    fn keep_descriptors(&self, count: usize) {
        *lock(&self.kept) = Some(Kept::new(count));
    }

    fn has_room_for_client(&self, connection: &TcpStream) -> bool {
        descriptors::has_room_for_client(connection)
    }

    fn entropy(&self) -> u64 {
        os::entropy()
    }
}

async fn connect(at: SocketAddr) -> io::Result<TcpStream> {
    let stream = socket_for(at)?.connect(at).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn socket_for(at: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if at.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
    Ok(socket)
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&mut self) -> io::Result<TcpStream> {
        let (stream, _) = Self::accept(self).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    fn address(&self) -> String {
        self.local_addr().map_or_else(|error| error.to_string(), |address| address.to_string())
    }
}

impl Task for AbortHandle {
    fn abort(&self) {
        Self::abort(self);
    }
}
