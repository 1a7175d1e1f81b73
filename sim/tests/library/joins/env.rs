//! A machine for a handle: madsim's time and TCP, a simulated disk, perhaps a log store, and a crash behind a chosen write.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use madsim::net::{TcpListener, TcpStream};
use madsim::time::TimeHandle;
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::server::env::{Env, Listener};
use squall_raft::server::stores::{LogOp, LogReply, MemLog};
use squall_raft::types::{BootNumber, LocalTime};
use tokio::sync::Notify;

use squall_sim::arena::madsim::env::Spawned;
use squall_sim::arena::madsim::shared::lock;
use squall_sim::disk::DiskWeather;
use squall_sim::disk::device::Device;
use squall_sim::entropy::v1::{between, mix};

/// The parts of a machine that outlast its boots.
pub(super) struct Hardware {
    pub device: Device,
    /// `None` if the log lies in the folder.
    pub log: Option<MemLog>,
    pub boot: BootNumber,
    /// The operations of the disk and the log store that are left before the machine crashes.
    pub crashes_after: Option<u64>,
    /// True while a fault keeps the process from starting.
    pub is_held_down: bool,
    /// The least and the greatest duration of an operation.
    pub latency_ns: (u64, u64),
    pub is_stalled: bool,
    key: u64,
    draws: u64,
}

impl Hardware {
    pub fn new(key: u64, has_log_store: bool) -> Self {
        let device = Device::new(key, DiskWeather::fixed(0, 0, 0));
        let (log, boot, latency_ns) = (has_log_store.then(MemLog::new), BootNumber(0), (0, 3_000_000));
        Self { device, log, boot, crashes_after: None, is_held_down: false, latency_ns, is_stalled: false, key, draws: 0 }
    }

    /// Replaces the disk and the log store by empty ones.
    pub fn empty(&mut self) {
        let Self { device, log, boot, .. } = Self::new(mix(self.key, self.draws, 1, 0, 0), self.log.is_some());
        (self.device, self.log, self.boot) = (device, log, boot);
    }
}

#[derive(Clone)]
pub(super) struct Machine {
    pub hardware: Arc<Mutex<Hardware>>,
    /// Notified when the machine must crash.
    pub crashed: Arc<Notify>,
    pub time: TimeHandle,
}

impl Machine {
    /// Lets an operation take its time. It never ends if the machine crashes before it.
    async fn operate(&self) {
        let (low, high) = lock(&self.hardware).latency_ns;
        self.time.sleep(Duration::from_nanos(between(self.entropy(), low, high))).await;
        while lock(&self.hardware).is_stalled {
            self.time.sleep(Duration::from_millis(5)).await;
        }
        let left = lock(&self.hardware).crashes_after;
        if left == Some(0) {
            self.crashed.notify_one();
            std::future::pending::<()>().await;
        }
        lock(&self.hardware).crashes_after = left.map(|left| left - 1);
    }
}

impl Env for Machine {
    type Stream = TcpStream;
    type Listener = Incoming;
    type Task = Spawned;

    fn now(&self) -> LocalTime {
        LocalTime(u64::try_from(self.time.elapsed().as_nanos()).expect("a run is short"))
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        self.time.sleep(Duration::from_nanos(at.0.saturating_sub(self.now().0)))
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Spawned {
        let future: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(future);
        Spawned(madsim::task::spawn(future))
    }

    async fn listen(&self, address: &str) -> io::Result<Incoming> {
        Ok(Incoming(TcpListener::bind(address).await?, address.to_owned()))
    }

    async fn dial(&self, address: &str) -> io::Result<TcpStream> {
        TcpStream::connect(address).await
    }

    async fn disk(&self, op: DiskOp) -> Result<DiskReply, DiskError> {
        self.operate().await;
        let hardware = &mut *lock(&self.hardware);
        hardware.device.issue(OpId { boot: hardware.boot, seq: hardware.draws }, op);
        hardware.device.complete().expect("it was just issued").result
    }

    fn has_log_store(&self) -> bool {
        lock(&self.hardware).log.is_some()
    }

    async fn log_store(&self, op: LogOp) -> io::Result<LogReply> {
        self.operate().await;
        op.run(lock(&self.hardware).log.as_mut().expect("it has a log store"))
    }

    fn entropy(&self) -> u64 {
        let hardware = &mut *lock(&self.hardware);
        hardware.draws += 1;
        mix(hardware.key, hardware.draws, 0, 0, 0)
    }
}

pub(super) struct Incoming(TcpListener, String);

impl Listener for Incoming {
    type Stream = TcpStream;

    async fn accept(&mut self) -> io::Result<TcpStream> {
        Ok(self.0.accept().await?.0)
    }

    fn address(&self) -> String {
        self.1.clone()
    }
}
