//! The executor and its timers.
//!
//! The ready tasks are a set of bits, from which the seed picks the next one. So the order of wakes
//! decides nothing, which matters because tokio's `watch` draws that order from the operating
//! system.
//!
//! Each task has one alarm: the earliest sleep of its last poll. So a sleep needs no entry in a
//! queue, and no destructor.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Wake, Waker};

use squall_raft::server::env;

use super::{Draw, Host, NEVER, count, lock, position};

/// The maximum number of polls at one instant. Tasks that need more are taken for a busy loop.
const POLLS_MAX: u32 = 1_000_000;

/// The tasks in one word of the set of ready ones.
const WORD: usize = 64;

type LocalFuture = Pin<Box<dyn Future<Output = ()>>>;
type SendFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A task's request to the executor, with the number of the task that it concerns.
pub(super) enum TaskRequest {
    Spawn(u64, SendFuture),
    Abort(u64),
}

#[derive(Default)]
pub(super) struct Executor {
    slots: Vec<Slot>,
    /// The alarm of each slot.
    alarms_ns: Vec<u64>,
    /// The earliest of them after the last run.
    deadline_ns: u64,
    /// One bit for each slot.
    ready: Vec<Arc<AtomicU64>>,
    /// Spare memory for the orders.
    orders: Vec<TaskRequest>,
}

/// The place of a task. Later tasks reuse it with its waker, because a needless poll does no harm.
struct Slot {
    number: u64,
    future: Option<LocalFuture>,
    waker: Waker,
}

struct ReadyBit(Arc<AtomicU64>, u64);

impl Wake for ReadyBit {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.0.store(self.0.load(Relaxed) | self.1, Relaxed);
    }
}

impl Executor {
    pub(super) fn add(&mut self, number: u64, future: LocalFuture) {
        let at =
            self.slots.iter().position(|slot| slot.future.is_none()).unwrap_or_else(|| self.grow());
        let slot = &mut self.slots[at];
        (slot.number, slot.future) = (number, Some(future));
        slot.waker.wake_by_ref();
    }

    fn grow(&mut self) -> usize {
        let at = self.slots.len();
        self.ready.resize_with(at / WORD + 1, Arc::default);
        let waker = Arc::new(ReadyBit(Arc::clone(&self.ready[at / WORD]), 1 << (at % WORD))).into();
        self.slots.push(Slot { number: 0, future: None, waker });
        self.alarms_ns.push(NEVER);
        at
    }

    pub(super) const fn deadline_ns(&self) -> u64 {
        self.deadline_ns
    }

    /// Polls the tasks until none is ready.
    pub(super) fn run(&mut self, host: &Host) {
        let now_ns = host.now_ns();
        if self.deadline_ns <= now_ns {
            let due =
                self.slots.iter().zip(&self.alarms_ns).filter(|(_, alarm_ns)| **alarm_ns <= now_ns);
            due.for_each(|(slot, _)| slot.waker.wake_by_ref());
        }
        let is_idle = (0..POLLS_MAX).any(|_| {
            self.take_orders(host);
            self.pick(host).map(|at| self.poll(host, at)).is_none()
        });
        assert!(
            is_idle,
            "found tasks that wake each other {POLLS_MAX} times at one instant, expected them to \
             wait"
        );
        self.deadline_ns = self.alarms_ns.iter().copied().fold(NEVER, u64::min);
    }

    fn take_orders(&mut self, host: &Host) {
        while host.has_orders.load(Relaxed) {
            host.has_orders.store(false, Relaxed);
            let mut orders =
                lock(&host.orders).replace(std::mem::take(&mut self.orders)).unwrap_or_default();
            for order in orders.drain(..) {
                match order {
                    TaskRequest::Spawn(number, future) => self.add(number, future),
                    TaskRequest::Abort(number) => {
                        self.slots
                            .iter()
                            .position(|slot| slot.number == number)
                            .into_iter()
                            .for_each(|at| self.end(at));
                    }
                }
            }
            self.orders = orders;
        }
    }

    /// Takes a drawn task out of the ready ones.
    fn pick(&self, host: &Host) -> Option<usize> {
        let (nth, word) =
            self.ready.iter().enumerate().find(|(_, word)| word.load(Relaxed) != 0)?;
        let ready = word.load(Relaxed);
        let skipped = if ready.is_power_of_two() {
            0
        } else {
            position(host.draw(Draw::Schedule), ready.count_ones() as usize)
        };
        let bit = (0..skipped).fold(ready, |rest, _| rest & (rest - 1)).trailing_zeros();
        word.store(ready & !(1 << bit), Relaxed);
        Some(nth * WORD + bit as usize)
    }

    fn poll(&mut self, host: &Host, at: usize) {
        let Slot { future: Some(future), waker, .. } = &mut self.slots[at] else { return };
        host.polled.store(waker.data().addr(), Relaxed);
        host.alarm_ns.store(NEVER, Relaxed);
        match future.as_mut().poll(&mut Context::from_waker(waker)) {
            Poll::Ready(()) => self.end(at),
            Poll::Pending => self.alarms_ns[at] = host.alarm_ns.load(Relaxed),
        }
    }

    fn end(&mut self, at: usize) {
        (self.slots[at].future, self.alarms_ns[at]) = (None, NEVER);
    }
}

impl Host {
    pub(super) fn spawn(self: &Arc<Self>, future: SendFuture) -> Task {
        let number = count(&self.spawned);
        self.order(TaskRequest::Spawn(number, future));
        Task { host: Arc::clone(self), number }
    }

    fn order(&self, order: TaskRequest) {
        if let Some(orders) = &mut *lock(&self.orders) {
            orders.push(order);
            self.has_orders.store(true, Relaxed);
        }
    }

    pub(super) fn sleep_until(self: &Arc<Self>, until_ns: u64) -> Sleep {
        Sleep { host: Arc::clone(self), until_ns }
    }

    pub(super) fn sleep(self: &Arc<Self>, span_ns: u64) -> Sleep {
        self.sleep_until(self.now_ns().saturating_add(span_ns))
    }
}

/// A spawned task.
pub struct Task {
    host: Arc<Host>,
    number: u64,
}

impl env::Task for Task {
    fn abort(&self) {
        self.host.order(TaskRequest::Abort(self.number));
    }
}

/// Waits until the machine's clock shows a time.
pub(super) struct Sleep {
    host: Arc<Host>,
    until_ns: u64,
}

impl Sleep {
    /// A combinator with wakers of its own polls only the futures that were woken. So a further
    /// task wakes this one.
    #[cold]
    fn wake_later(&self, waker: Waker) {
        let sleep = self.host.sleep_until(self.until_ns);
        self.host.spawn(Box::pin(async move {
            sleep.await;
            waker.wake();
        }));
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let host = &self.host;
        if self.until_ns <= host.now_ns() {
            return Poll::Ready(());
        }
        if context.waker().data().addr() == host.polled.load(Relaxed) {
            host.alarm_ns.store(host.alarm_ns.load(Relaxed).min(self.until_ns), Relaxed);
        } else {
            self.wake_later(context.waker().clone());
        }
        Poll::Pending
    }
}
