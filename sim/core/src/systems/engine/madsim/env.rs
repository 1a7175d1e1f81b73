//! The driver's [`Env`] in this arena: madsim's executor and TCP, clocks and disks of our own.
//!
//! Not here: the faults of a machine ([`super::Madsim`]).

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use madsim::net::{TcpListener, TcpStream};
use madsim::task::JoinHandle;
use squall_raft::node::duration_ns;
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::server::env::{self, Env};
use squall_raft::types::{BootNumber, ClusterId, LocalTime, NodeId};
use tokio::sync::{Mutex, MutexGuard};

use super::alarms::{AlarmId, Bell};
use super::journal::Entry;
use super::shared::Shared;
use super::stream::Stream;
use crate::disk::device::Completed;
use crate::entropy::v1::{between, mix};
pub(super) use crate::systems::engine::settings::address;

/// The shortest sleep that madsim allows. A shorter latency of the disk is added to the next
/// operation.
const SLEEP_MIN_NS: u64 = 1_000_000;

/// One in this many operations in the queue of snapshots is late.
const LATE_ONE_IN: u64 = 8;

/// The longest delay of such an operation.
const LATE_NS_MAX: u64 = 10_000_000;

fn machine_at(ip: std::net::IpAddr) -> usize {
    match ip {
        std::net::IpAddr::V4(ip) => usize::from(ip.octets()[3]).saturating_sub(1),
        std::net::IpAddr::V6(_) => usize::MAX,
    }
}

fn machine_of(address: &str) -> usize {
    address.parse().map_or(usize::MAX, |address: SocketAddr| machine_at(address.ip()))
}

/// The address behind a name of [`crate::systems::engine::settings::name`]. An address stands for
/// itself.
fn resolve(name: &str) -> &str {
    name.split_once('@').map_or(name, |(_, address)| address)
}

/// One boot of one machine.
#[derive(Clone)]
pub(super) struct SimEnv {
    pub(super) shared: Arc<Shared>,
    /// The position of the machine.
    pub(super) machine: usize,
    pub(super) boot: BootNumber,
    /// The shortest and the longest duration of a command in a cluster.
    pub(super) apply_time: (ClusterId, (u64, u64)),
    pub(super) queue: Queue,
}

/// A queue to a machine's disk. If there are two, they take turns at the one device.
#[derive(Clone)]
pub(super) enum Queue {
    Only,
    OfLog(Arc<Mutex<()>>),
    OfSnapshots(Arc<Mutex<()>>),
}

impl SimEnv {
    /// The machine of the clients.
    pub(super) fn of_clients(shared: &Arc<Shared>, machine: usize) -> Self {
        Self {
            shared: Arc::clone(shared),
            machine,
            boot: BootNumber(0),
            apply_time: Default::default(),
            queue: Queue::Only,
        }
    }

    fn node(&self) -> NodeId {
        NodeId(self.machine as u64 + 1)
    }

    fn stream(&self, inner: TcpStream) -> io::Result<Stream> {
        let there = machine_at(inner.peer_addr()?.ip());
        Ok(Stream::new(inner, Arc::clone(&self.shared), self.machine, there, self.entropy()))
    }
}

impl Env for SimEnv {
    type Stream = Stream;
    type Listener = Incoming;
    type Task = Spawned;

    fn now(&self) -> LocalTime {
        self.shared.local_now(self.machine)
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        Sleep { shared: Arc::clone(&self.shared), machine: self.machine, until: at, alarm: None }
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Spawned {
        // Boxed, so that the executor's code for a task is compiled once and not for each future.
        let future: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(future);
        Spawned(madsim::task::spawn(future))
    }

    fn work(&self, commands: Range<u64>, work: impl FnOnce() + Send + 'static) {
        let (cluster, range_ns) = self.apply_time;
        let took_ns = commands.map(|index| duration_ns(range_ns, cluster.0, index)).sum();
        let end = self.sleep_until(self.now().plus_ns(took_ns));
        let (shared, machine) = (Arc::clone(&self.shared), self.machine);
        shared.machine(machine).applies = true;
        self.spawn(async move {
            end.await;
            shared.machine(machine).applies = false;
            work();
        });
    }

    async fn listen(&self, address: &str) -> io::Result<Incoming> {
        let listener = TcpListener::bind(address).await?;
        Ok(Incoming { env: self.clone(), listener, attempts: 0 })
    }

    async fn addresses(&self, name: &str) -> io::Result<Vec<String>> {
        let address = resolve(name);
        self.shared
            .machine(self.machine)
            .dialled
            .entry(machine_of(address))
            .or_insert_with(|| name.to_owned());
        Ok(vec![address.to_owned()])
    }

    async fn dial(&self, address: &str) -> io::Result<Stream> {
        let is_client = self.shared.is_of_clients(self.machine);
        let there = machine_of(address);
        if is_client {
            let verdict = self.shared.dials().begin(there, self.shared.now_ns());
            self.shared.judge(verdict);
        }
        let stream = self.stream(TcpStream::connect(address).await?)?;
        if is_client {
            self.shared.dials().succeed(there);
        }
        Ok(stream)
    }

    async fn disk(&self, what: DiskOp) -> Result<DiskReply, DiskError> {
        let _turn = self.take_turn(&what).await;
        let done_ns = self.issue(what);
        // Shorter operations are done at once, and the next one starts later by the same time.
        if done_ns >= self.shared.now_ns() + SLEEP_MIN_NS {
            self.shared.sleep_until(done_ns).await;
        }
        self.while_stalled().await;
        self.complete()
    }

    fn disk_beside(&self) -> Option<Self> {
        let Queue::OfLog(turns) = &self.queue else { return None };
        Some(Self { queue: Queue::OfSnapshots(Arc::clone(turns)), ..self.clone() })
    }

    fn entropy(&self) -> u64 {
        let mut machine = self.shared.machine(self.machine);
        machine.entropy_draws += 1;
        mix(machine.entropy_key, machine.entropy_draws, 0, 0, 0)
    }
}

/// The disk.
impl SimEnv {
    /// Waits until the device is free for this queue. Some operations on snapshots are late, so
    /// that the log overtakes them.
    async fn take_turn(&self, what: &DiskOp) -> Option<MutexGuard<'_, ()>> {
        let (Queue::OfLog(turns) | Queue::OfSnapshots(turns)) = &self.queue else { return None };
        let is_of_snapshots = matches!(self.queue, Queue::OfSnapshots(_));
        let verdict = self.shared.machine(self.machine).pending_ops.enqueue(
            self.node(),
            what,
            is_of_snapshots,
        );
        self.shared.judge(verdict);
        if is_of_snapshots && self.entropy().is_multiple_of(LATE_ONE_IN) {
            self.shared
                .sleep_until(
                    self.shared.now_ns() + between(self.entropy(), SLEEP_MIN_NS, LATE_NS_MAX),
                )
                .await;
        }
        Some(turns.lock().await)
    }

    /// Issues a disk operation. Returns the time of its completion.
    fn issue(&self, what: DiskOp) -> u64 {
        let mut machine = self.shared.machine(self.machine);
        let verdict = machine.pending_ops.begin(self.node(), &what);
        self.shared.judge(verdict);
        machine.disk_ops += 1;
        let op = OpId { boot: self.boot, seq: machine.disk_ops };
        machine.device.issue(op, what);
        let (latency_ns, _) = machine.device.head_latency().unwrap_or_default();
        machine.disk_busy_ns =
            machine.disk_busy_ns.max(self.shared.now_ns()).saturating_add(latency_ns);
        machine.disk_busy_ns
    }

    /// Waits until the disk is not stalled.
    async fn while_stalled(&self) {
        std::future::poll_fn(|cx| {
            let mut machine = self.shared.machine(self.machine);
            if !machine.device.is_stalled() {
                return Poll::Ready(());
            }
            machine.disk_waker = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    fn complete(&self) -> Result<DiskReply, DiskError> {
        let mut machine = self.shared.machine(self.machine);
        let Completed { issued, result, touch } = machine.device.complete().ok_or(DiskError::Io)?;
        machine.pending_ops.end(&result);
        let (op, what) = (issued.op, issued.what);
        let is_sync = what.is_sync();
        let disk =
            (is_sync && self.shared.journal().watch.disks).then(|| machine.device.disk().clone());
        drop(machine);
        if let Some(touch) = touch {
            self.shared.write(Entry::DiskTouched { node: self.node(), op, touch });
        }
        self.shared.write(Entry::DiskDone {
            node: self.node(),
            op,
            what,
            result: result.clone(),
            disk,
        });
        result
    }
}

/// Sleeps until a machine's clock shows a time.
struct Sleep {
    shared: Arc<Shared>,
    machine: usize,
    until: LocalTime,
    alarm: Option<AlarmId>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let end_ns = self.shared.clock(self.machine).world(self.until);
        if end_ns <= self.shared.now_ns() {
            return Poll::Ready(());
        }
        if let Some(alarm) = self.alarm
            && self.shared.alarms().rewake(alarm, cx.waker())
        {
            return Poll::Pending;
        }
        let bell =
            Bell::Task { machine: self.machine, local: self.until, waker: cx.waker().clone() };
        self.alarm = Some(self.shared.set_alarm(end_ns, bell));
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(alarm) = self.alarm {
            self.shared.alarms().cancel(alarm);
        }
    }
}

/// On a machine with flaky sockets, one of this many attempts to accept a connection fails. The
/// connection waits for the next one.
const ACCEPTS_PER_ERROR: u64 = 8;

/// The listener of a machine.
pub(super) struct Incoming {
    env: SimEnv,
    listener: TcpListener,
    attempts: u64,
}

impl env::Listener for Incoming {
    type Stream = Stream;

    async fn accept(&mut self) -> io::Result<Stream> {
        self.attempts += 1;
        if self.attempts.is_multiple_of(ACCEPTS_PER_ERROR)
            && self.env.shared.machine(self.env.machine).has_flaky_sockets
        {
            return Err(io::Error::other("too many open files"));
        }
        let (stream, _) = self.listener.accept().await?;
        self.env.stream(stream)
    }

    fn address(&self) -> String {
        address(self.env.machine)
    }
}

/// A machine's address without the port.
pub(super) fn ip(machine: usize) -> std::net::IpAddr {
    address(machine).parse::<SocketAddr>().expect("a cluster has a handful of machines").ip()
}

/// A task of madsim.
pub struct Spawned(pub JoinHandle<()>);

impl env::Task for Spawned {
    fn abort(&self) {
        self.0.abort();
    }
}
