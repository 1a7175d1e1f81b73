//! The driver's interface to the machine that it runs on.
//!
//! In production it consists of tokio and real files ([`super::native`]). In a simulator, clocks
//! run wrong, streams break and disks forget. Nothing else in the driver touches the outside, so a
//! simulator tests the same code that serves in production.
//!
//! Futures of an `Env` are polled by any task of the server and may be dropped at any time.
//! Read next: [`super::limits`].

pub(super) mod denial;
pub(super) mod os;
pub(super) mod peers_file;
pub(super) mod rights;
pub(super) mod tasks;

use std::future::Future;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

use self::peers_file::PeersPlace;
use self::rights::Role;
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::store::log_store::{LogOp, LogReply};
use crate::types::{ClusterId, LocalTime};

/// Tasks, time, byte streams, one disk and randomness.
pub trait Env: Clone + Send + Sync + 'static {
    /// A connection: reliable, ordered bytes until it breaks.
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;
    /// A listener for incoming connections.
    type Listener: Listener<Stream = Self::Stream>;
    /// A spawned task.
    type Task: Task;

    /// The node's monotonic clock.
    fn now(&self) -> LocalTime;

    /// The time since 1970. It only dates a restore. The default is the clock of the operating
    /// system.
    fn wall_time(&self) -> Duration {
        os::wall_time()
    }

    /// Ends when the clock shows at least `at`. Polling it often is cheap. Dropping it cancels the
    /// alarm.
    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static;

    /// Like [`Self::sleep_until`], for a caller of a server. That caller may run where there are no
    /// timers.
    fn pause_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        self.sleep_until(at)
    }

    /// Runs a future in the background until it ends or is aborted.
    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Self::Task;

    /// Runs a piece of work that may take seconds: the node's state machine applies the commands at
    /// these indexes. Must return at once, and before the work begins. By default the work is a
    /// task, which is enough for commands that take no time.
    fn work(&self, commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        let _ = commands;
        self.spawn(async move { work() });
    }

    /// Like [`Self::work`], for rare work that does not need the state machine. Commands must not
    /// wait for it.
    fn work_apart(&self, work: impl FnOnce() + Send + 'static) {
        self.spawn(async move { work() });
    }

    /// Listens for connections at an address.
    ///
    /// # Errors
    /// For example if the address is in use.
    fn listen(&self, address: &str) -> impl Future<Output = io::Result<Self::Listener>> + Send;

    /// The addresses behind a name, the best first. Each is dialled separately and has its own time
    /// limit. By default there are no names, and an address stands for itself.
    ///
    /// # Errors
    /// If the name cannot be looked up.
    fn addresses(&self, name: &str) -> impl Future<Output = io::Result<Vec<String>>> + Send {
        std::future::ready(Ok(vec![name.to_owned()]))
    }

    /// Connects to an address. The driver sets a deadline.
    ///
    /// # Errors
    /// If nobody answers there.
    fn dial(&self, address: &str) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// Runs the network's own handshake on an accepted connection, such as that of TLS. Returns
    /// `None` if the connection was not meant for Raft. The driver gives each call a task and a
    /// deadline. By default there is no such handshake.
    ///
    /// # Errors
    /// If the connection is refused.
    fn admit(
        &self,
        accepted: Self::Stream,
    ) -> impl Future<Output = io::Result<Option<Self::Stream>>> + Send {
        std::future::ready(Ok(Some(accepted)))
    }

    /// The rights of the other side of a connection. By default it has all.
    fn role(&self, _connection: &Self::Stream) -> Role {
        Role::Member
    }

    /// The address of the other side of a connection, for log lines.
    fn remote(&self, _connection: &Self::Stream) -> Option<String> {
        None
    }

    /// The time after which a handshake gives up its connection slot if no other slot is free. By
    /// default it keeps the slot until its deadline.
    fn crowded_handshake_ns(&self) -> Option<u64> {
        None
    }

    /// The reason why the certificates of this side need an operator, if there is one. A handle
    /// asks once a second.
    fn certificate_problem(&self) -> impl Future<Output = Option<String>> + Send {
        std::future::ready(None)
    }

    /// Carries out one operation on the node's folder. The driver starts one after the other.
    fn disk(&self, op: DiskOp) -> impl Future<Output = Result<DiskReply, DiskError>> + Send;

    /// A second queue to the same folder, if there is one. The driver then reads and writes
    /// snapshots there, so that the log does not wait for them. No file is used in both queues.
    fn disk_beside(&self) -> Option<Self> {
        None
    }

    /// Returns whether log and vote are in a [`LogStore`](super::stores::LogStore), and not in the
    /// folder. An environment around another one must pass on this method and the next three.
    fn has_log_store(&self) -> bool {
        false
    }

    /// [Runs](LogOp::run) an operation on that store. The driver starts one after the other.
    fn log_store(&self, _op: LogOp) -> impl Future<Output = io::Result<LogReply>> + Send {
        std::future::ready(Err(io::ErrorKind::Unsupported.into()))
    }

    /// Called when a server starts. A snapshot store must hold no snapshots of other clusters.
    fn serve_cluster(&self, _cluster: ClusterId) {}

    /// The reason why a snapshot store cannot be used, if there is one. The driver asks after a
    /// disk operation has failed, and then halts the node. Must not wait.
    fn snapshot_store_failure(&self) -> Option<String> {
        None
    }

    /// A simulator's file `peers`.
    #[doc(hidden)]
    fn peers_place(&self) -> Option<Arc<dyn PeersPlace>> {
        None
    }

    /// Gives a simulator the cause of a failed join. The released `BuildError` has only a text.
    #[doc(hidden)]
    fn join_failed(&self, _cause: JoinFailure) {}

    /// Measures the folder and its volume. `None` if the size is unknown, or if a user's store has
    /// the log or the snapshots.
    fn disk_usage(&self) -> impl Future<Output = Option<DiskUsage>> + Send {
        std::future::ready(None)
    }

    /// Details about this disk for operators, after a node has halted. Must not wait.
    fn about_disk(&self) -> AboutDisk {
        AboutDisk::default()
    }

    /// Called when the server has ended. Frees everything that the server reserved here, and its
    /// folder as soon as the operation in flight has ended. Must not wait.
    fn release(&self) {}

    /// Called when a server starts. Reserves this many of the files and connections that this
    /// environment may open, for the server's disk and its peers.
    fn keep_descriptors(&self, _count: usize) {}

    /// Returns whether a client may keep this connection. If not, the files and connections that
    /// may still be opened are reserved for others.
    fn has_room_for_client(&self, _connection: &Self::Stream) -> bool {
        true
    }

    /// Tells a simulator that the present task calls `apply` with this command.
    #[doc(hidden)]
    fn submits(&self, _command: &bytes::Bytes) {}

    /// 64 random bits.
    fn entropy(&self) -> u64;
}

/// The bytes of a node's files, and the room beside them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskUsage {
    /// The free bytes of the volume.
    pub free: u64,
    /// The bytes of all files of the node.
    pub used: u64,
    /// The part of those in its longest whole snapshot.
    pub snapshot: u64,
    /// The part that is reserved for the next snapshot, or holds its beginning.
    pub reserved: u64,
}

impl DiskUsage {
    /// The bytes of the volume that no other program uses.
    #[must_use]
    pub const fn capacity(&self) -> u64 {
        self.free.saturating_add(self.used)
    }
}

/// A description of a disk for operators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AboutDisk {
    /// The folder of the disk, if it is in a file system.
    pub folder: Option<PathBuf>,
    /// The operating system's error of the last operation that failed.
    pub failure: Option<String>,
}

/// A listener for incoming connections.
pub trait Listener: Send + 'static {
    /// See [`Env::Stream`].
    type Stream;

    /// The next connection.
    ///
    /// # Errors
    /// If this connection failed. The next one may succeed.
    fn accept(&mut self) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// The address at which it listens, with the port that was chosen if 0 was asked for.
    fn address(&self) -> String;
}

/// A handle to a task. Dropping it does not end the task.
pub trait Task: Send + 'static {
    /// Ends the task soon, by dropping its future. No effect if it has ended.
    fn abort(&self);
}

/// See [`Env::join_failed`].
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JoinFailure {
    /// The node has not caught up in time.
    Lagging,
    /// Its program cannot read the cluster's data.
    TooOld,
}
