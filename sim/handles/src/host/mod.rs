//! The operating system of a simulated process: tasks, timers, TCP and a disk, over the inputs and
//! effects of the world.
//!
//! A process owns a [`Runtime`]. It passes each input on, and then calls [`Runtime::run`]. Its
//! tasks see a [`Sim`]. A run has one thread. The locks and atomics here exist only because an
//! `Env` must be `Sync`.
//!
//! Not here: the programs that run on it. Read next: the modules in the order of their declaration.

mod env;

mod tasks;

mod directory;

mod packet;

mod stream;

mod sockets;

mod disk;

mod stores;

#[cfg(test)]
mod tests;

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use squall_raft::process::{Boot, DiskError, DiskOp, DiskReply, OpId};
use squall_raft::types::{LocalTime, NodeId};
use tokio::sync::oneshot;

pub use self::directory::{Balancing, Directory};
pub use self::disk::OwnStores;
pub use self::env::Sim;
pub use self::packet::Packet;
use self::sockets::{Port, Sockets};
use self::stream::End;
use self::tasks::{Executor, TaskRequest};
use super::Own;
use crate::entropy::v1::mix;

/// A time that never comes.
const NEVER: u64 = u64::MAX;

const MS: u64 = 1_000_000;

type OnSubmit = Box<dyn Fn(&bytes::Bytes) + Send + Sync>;

type DiskResult = Result<DiskReply, DiskError>;

/// An output of a process.
pub enum Out {
    /// A packet for another machine.
    Send { to: NodeId, packet: Packet },
    /// An operation for the machine's disk.
    Disk { op: OpId, what: DiskOp },
    /// A value of [`Sim::emit`].
    Own(Own),
}

/// An output that waits until the tasks are idle.
enum Queued {
    /// All writes to a connection until then become one packet.
    Flush(End),
    Disk(DiskOp, oneshot::Sender<DiskResult>),
    Own(Own),
}

/// The purpose of a draw. Each one has its own sequence, so that one more poll changes no member's
/// id.
#[derive(Clone, Copy)]
enum Draw {
    Entropy,
    Schedule,
    Work,
    Network,
    Disk,
}

/// The part of a runtime that its tasks share.
struct Host {
    me: NodeId,
    boot: Boot,
    directory: Directory,
    now_ns: AtomicU64,
    draws: [AtomicU64; Draw::Disk as usize + 1],
    /// Identifies the waker of the task that is being polled.
    polled: AtomicUsize,
    /// The earliest time for which that task waits.
    alarm_ns: AtomicU64,
    /// True if `orders` is not empty. It saves a lock after each poll.
    has_orders: AtomicBool,
    /// `None` once the process has ended.
    orders: Mutex<Option<Vec<TaskRequest>>>,
    spawned: AtomicU64,
    outputs: Mutex<Vec<Queued>>,
    ports: Mutex<Vec<Port>>,
    on_submit: OnceLock<OnSubmit>,
}

impl Host {
    fn now_ns(&self) -> u64 {
        self.now_ns.load(Relaxed)
    }

    fn draw(&self, purpose: Draw) -> u64 {
        mix(self.boot.entropy, count(&self.draws[purpose as usize]), 0, 0, purpose as u64)
    }

    fn queue(&self, output: Queued) {
        lock(&self.outputs).push(output);
    }
}

/// One boot of a machine. Dropping it kills the process: the tasks are dropped, and nothing that
/// they do then leaves it.
pub struct Runtime {
    host: Arc<Host>,
    executor: Executor,
    sockets: Sockets,
    disk_ops: u64,
    /// The disk operations in flight.
    at_disk: Vec<(OpId, oneshot::Sender<DiskResult>)>,
    /// Spare memory for the outputs.
    outputs: Vec<Queued>,
}

impl Runtime {
    /// A process without tasks on the machine `me`.
    #[must_use]
    pub fn new(me: NodeId, boot: Boot, directory: Directory) -> Self {
        directory.set_refusing(me, false);
        let host = Arc::new(Host {
            me,
            boot,
            directory,
            now_ns: boot.now.0.into(),
            draws: Default::default(),
            polled: 0.into(),
            alarm_ns: NEVER.into(),
            has_orders: false.into(),
            orders: Some(Vec::new()).into(),
            spawned: 0.into(),
            outputs: Mutex::default(),
            ports: Mutex::default(),
            on_submit: OnceLock::new(),
        });
        let (executor, sockets, disk_ops, at_disk, outputs) = Default::default();
        Self { host, executor, sockets, disk_ops, at_disk, outputs }
    }

    /// Lets TCP wait for a round trip before it retransmits.
    pub(crate) const fn expect_round_trip(&mut self, span_ns: u64) {
        self.sockets.round_trip_ns = span_ns;
    }

    /// The environment of its tasks.
    #[must_use]
    pub fn env(&self) -> Sim {
        Sim::new(Arc::clone(&self.host))
    }

    /// Adds a task that need not be `Send`. It begins in the next [`Self::run`].
    pub fn spawn_local(&mut self, future: impl Future<Output = ()> + 'static) {
        self.executor.add(count(&self.host.spawned), Box::pin(future));
    }

    /// Takes a packet from the network.
    pub fn packet(&mut self, from: NodeId, packet: Packet) {
        assert_eq!(from, packet.to.other().machine());
        self.sockets.receive(&self.host, packet);
    }

    /// Handles the result of a disk operation.
    pub fn disk_done(&mut self, op: OpId, result: DiskResult) {
        let at = self
            .at_disk
            .iter()
            .position(|(begun, _)| *begun == op)
            .expect("a disk ends only operations of this boot");
        let (_, done) = self.at_disk.swap_remove(at);
        // The task may have ended.
        drop(done.send(result));
    }

    /// Runs the tasks until each one waits, and hands their outputs over in order.
    ///
    /// # Panics
    /// If a task panics, or the tasks never wait.
    pub fn run(&mut self, now: LocalTime, out: &mut dyn FnMut(Out)) {
        self.host.now_ns.store(now.0, Relaxed);
        self.sockets.send_due(&self.host, out);
        self.executor.run(&self.host);
        std::mem::swap(&mut self.outputs, &mut lock(&self.host.outputs));
        for output in self.outputs.drain(..) {
            match output {
                Queued::Flush(end) => self.sockets.flush(&self.host, end, out),
                Queued::Disk(what, done) => {
                    self.disk_ops += 1;
                    let op = OpId { boot: self.host.boot.number, seq: self.disk_ops };
                    self.at_disk.push((op, done));
                    out(Out::Disk { op, what });
                }
                Queued::Own(own) => out(Out::Own(own)),
            }
        }
    }

    /// The time of the next [`Self::run`], unless an input comes first.
    #[must_use]
    pub fn deadline(&self) -> Option<LocalTime> {
        Some(LocalTime(self.sockets.deadline_ns(self.executor.deadline_ns())))
            .filter(|at| at.0 != NEVER)
    }
}

impl Drop for Runtime {
    fn drop(&mut self) {
        // The kernel refuses packets for a killed process. A machine without power is silent.
        self.host
            .directory
            .set_refusing(self.host.me, self.host.draw(Draw::Network).is_multiple_of(2));
        // Tasks and outputs refer to the host, so they would keep each other alive.
        let orders = lock(&self.host.orders).take();
        drop((orders, std::mem::take(&mut self.executor)));
        self.outputs = std::mem::take(&mut lock(&self.host.outputs));
    }
}

/// Adds one to a counter, and returns the sum. One thread needs no `fetch_add`, which is slow.
fn count(counter: &AtomicU64) -> u64 {
    let next = counter.load(Relaxed) + 1;
    counter.store(next, Relaxed);
    next
}

/// A drawn position in a list that is not empty.
fn position(bits: u64, len: usize) -> usize {
    usize::try_from(crate::entropy::v1::below(bits, len as u64)).unwrap_or(0)
}

/// A panic ends the run, but the destructors of its tasks still need the locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
