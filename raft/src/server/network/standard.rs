//! An [`Env`] of tokio, a folder and any network.
//!
//! Not here: the clock, the tasks and the disk ([`Native`]).

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::{Accept, Connection, Identity, Network, Role};
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::server::env::{AboutDisk, DiskUsage, Env, Listener};
use crate::server::native::Native;
use crate::store::log_store::{LogOp, LogReply};
use crate::types::{ClusterId, LocalTime};

/// See [`Env::crowded_handshake_ns`]. With 64 places, a server then gets through 640 stalled
/// connections a second.
const CROWDED_HANDSHAKE_NS: u64 = 100_000_000;

/// An environment whose connections come from a [`Network`], and whose clock, tasks and disk come
/// from a [`Native`].
#[derive(Clone)]
pub struct Standard {
    native: Native,
    network: Arc<dyn Network>,
}

impl Standard {
    /// Joins the two. The network looks names up, so [`Native::with_names`] has no effect here.
    #[must_use]
    pub fn new(native: Native, network: impl Network) -> Self {
        Self { native, network: Arc::new(network) }
    }
}

impl fmt::Debug for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Standard").field("native", &self.native).finish_non_exhaustive()
    }
}

impl Env for Standard {
    type Stream = Connection;
    type Listener = Box<dyn Accept>;
    type Task = <Native as Env>::Task;

    fn now(&self) -> LocalTime {
        self.native.now()
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        self.native.sleep_until(at)
    }

    fn pause_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        self.native.pause_until(at)
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Self::Task {
        self.native.spawn(future)
    }

    fn work(&self, commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        self.native.work(commands, work);
    }

    fn work_apart(&self, work: impl FnOnce() + Send + 'static) {
        self.native.work_apart(work);
    }

    async fn listen(&self, address: &str) -> io::Result<Self::Listener> {
        self.network.listen(address).await
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<String>> {
        self.network.addresses(name).await
    }

    async fn dial(&self, address: &str) -> io::Result<Connection> {
        self.network.dial(address).await
    }

    async fn admit(&self, accepted: Connection) -> io::Result<Option<Connection>> {
        self.network.admit(accepted).await
    }

    fn role(&self, connection: &Connection) -> Role {
        connection.identity().map_or(Role::Member, Identity::role)
    }

    fn remote(&self, connection: &Connection) -> Option<String> {
        connection.remote().map(str::to_owned)
    }

    fn crowded_handshake_ns(&self) -> Option<u64> {
        Some(CROWDED_HANDSHAKE_NS)
    }

    async fn certificate_problem(&self) -> Option<String> {
        self.network.certificate_problem().await.unwrap_or_else(|error| Some(error.to_string()))
    }

    fn disk(&self, op: DiskOp) -> impl Future<Output = Result<DiskReply, DiskError>> + Send {
        self.native.disk(op)
    }

    fn disk_beside(&self) -> Option<Self> {
        Some(Self { native: self.native.disk_beside()?, network: Arc::clone(&self.network) })
    }

    fn has_log_store(&self) -> bool {
        self.native.has_log_store()
    }

    fn log_store(&self, op: LogOp) -> impl Future<Output = io::Result<LogReply>> + Send {
        self.native.log_store(op)
    }

    fn serve_cluster(&self, cluster: ClusterId) {
        self.native.serve_cluster(cluster);
    }

    fn snapshot_store_failure(&self) -> Option<String> {
        self.native.snapshot_store_failure()
    }

    async fn disk_usage(&self) -> Option<DiskUsage> {
        self.native.disk_usage().await
    }

    fn about_disk(&self) -> AboutDisk {
        self.native.about_disk()
    }

    fn release(&self) {
        self.native.release();
    }

    fn keep_descriptors(&self, count: usize) {
        self.native.keep_descriptors(count);
    }

    fn has_room_for_client(&self, connection: &Connection) -> bool {
        connection.has_room()
    }

    fn entropy(&self) -> u64 {
        self.native.entropy()
    }
}

impl Listener for Box<dyn Accept> {
    type Stream = Connection;

    fn accept(&mut self) -> impl Future<Output = io::Result<Connection>> + Send {
        Accept::accept(self.as_mut())
    }

    fn address(&self) -> String {
        Accept::address(self.as_ref())
    }
}
