//! A deterministic executor for a node that is written with `async`.
//!
//! The node keeps its [`Tasks`], and calls [`Tasks::run`] at the end of each method of
//! [`Protocol`]. Inside a task, the functions of this module replace a runtime. They panic anywhere
//! else.
//!
//! The seed picks the next one of the tasks that are ready, whatever the order in which they were
//! woken. Sleeps end one at a time, and only while no task is ready. So a `select!` of a sleep and
//! a channel has no choice to make.
//!
//! ```
//! # use squall_harness as squall_sim;
//! use squall_sim::protocol::tasks::{self, Tasks};
//! use squall_sim::protocol::{Io, Protocol, Request};
//! use std::time::Duration;
//!
//! #[derive(Debug)]
//! struct Slow(Tasks);
//!
//! impl Protocol for Slow {
//!     type Message = ();
//!     type Record = ();
//!
//!     fn start(_: Vec<()>, io: &mut Io<'_, Self>) -> Self {
//!         Self(Tasks::new(io))
//!     }
//!
//!     fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
//!         self.0.spawn(async move {
//!             tasks::sleep(Duration::from_millis(5)).await;
//!             tasks::with_io::<Self, _>(|io| io.refuse(request.id));
//!         });
//!         self.0.run(io);
//!     }
//!
//!     fn timer(&mut self, io: &mut Io<'_, Self>) {
//!         self.0.run(io);
//!     }
//! }
//! ```

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{self, Poll, Wake, Waker};
use std::time::Duration;

use super::erased::Context;
use super::{Io, Protocol};

/// The maximum number of polls in one call. Tasks that need more are taken for a busy loop.
const POLLS_MAX: u32 = 1_000_000;

thread_local! {
    static CURRENT: RefCell<Option<Rc<Executor>>> = const { RefCell::new(None) };
}

/// The tasks of one node. They use the node's timer, and end with its process.
pub struct Tasks(Rc<Executor>);

type Task = (Pin<Box<dyn Future<Output = ()>>>, Waker);

struct Executor {
    /// The node's context during a call, and a copy without effects at other times.
    context: RefCell<Context>,
    tasks: RefCell<BTreeMap<u64, Task>>,
    /// The number of tasks and sleeps so far.
    count: Cell<u64>,
    queues: Shared,
}

/// The part that wakers and sleeps refer to. Those must be `Send`.
#[derive(Clone, Debug, Default)]
struct Shared(Arc<Mutex<Queues>>);

#[derive(Debug, Default)]
struct Queues {
    ready: BTreeSet<u64>,
    /// The sleeps that have not ended, by their times and numbers.
    sleeps: BTreeMap<(Duration, u64), Waker>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Queues> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct TaskWaker(u64, Shared);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.1.lock().ready.insert(self.0);
    }
}

impl Tasks {
    /// An executor without tasks.
    #[must_use]
    pub fn new<P: Protocol>(io: &Io<'_, P>) -> Self {
        let context = io.context.clone().into();
        Self(Rc::new(Executor {
            context,
            tasks: RefCell::default(),
            count: Cell::new(0),
            queues: Shared::default(),
        }))
    }

    /// Adds a task, which begins in the next [`Self::run`].
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.0.spawn(Box::pin(task));
    }

    /// Runs the tasks until each one waits, and sets the node's timer for the next sleep.
    ///
    /// # Panics
    /// If a task panics, or the tasks never wait.
    pub fn run<P: Protocol>(&self, io: &mut Io<'_, P>) {
        let (now, _entered) = (io.now(), Entered::new(&self.0));
        std::mem::swap(io.context, &mut self.0.context.borrow_mut());
        let is_idle = (0..POLLS_MAX).any(|_| !self.0.poll_one() && !self.0.end_sleep(now));
        assert!(
            is_idle,
            "found tasks that wake each other {POLLS_MAX} times at one instant, expected them to \
             wait"
        );
        std::mem::swap(io.context, &mut self.0.context.borrow_mut());
        if let Some((until, _)) = self.0.queues.lock().sleeps.keys().next() {
            io.wake_after(*until - now);
        }
    }
}

impl Drop for Tasks {
    /// The destructors in a task may use the runtime. Nothing that they do leaves the node, which
    /// has crashed.
    fn drop(&mut self) {
        let _entered = Entered::new(&self.0);
        while !self.0.tasks.take().is_empty() {}
        let _wakers = std::mem::take(&mut self.0.queues.lock().sleeps);
    }
}

impl fmt::Debug for Tasks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} tasks", self.0.tasks.borrow().len())
    }
}

/// Makes an executor the current one, until this is dropped.
struct Entered(Option<Rc<Executor>>);

impl Entered {
    fn new(executor: &Rc<Executor>) -> Self {
        Self(CURRENT.replace(Some(Rc::clone(executor))))
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

impl Executor {
    #[track_caller]
    fn current() -> Rc<Self> {
        CURRENT.with_borrow(Clone::clone).expect(
            "found a function of `tasks` outside of a task, expected it inside `Tasks::spawn`",
        )
    }

    fn next_number(&self) -> u64 {
        self.count.replace(self.count.get() + 1)
    }

    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()>>>) {
        let number = self.next_number();
        self.tasks
            .borrow_mut()
            .insert(number, (future, Arc::new(TaskWaker(number, self.queues.clone())).into()));
        self.queues.lock().ready.insert(number);
    }

    /// Returns whether a task was ready.
    fn poll_one(&self) -> bool {
        let mut queues = self.queues.lock();
        let place = match queues.ready.len() {
            0 | 1 => 0,
            ready => {
                usize::try_from(self.context.borrow_mut().random() % ready as u64).unwrap_or(0)
            }
        };
        let Some(&number) = queues.ready.iter().nth(place) else { return false };

        queues.ready.remove(&number);
        drop(queues);
        let task = self.tasks.borrow_mut().remove(&number);
        if let Some((mut future, waker)) = task
            && future.as_mut().poll(&mut task::Context::from_waker(&waker)).is_pending()
        {
            self.tasks.borrow_mut().insert(number, (future, waker));
        }
        true
    }

    /// Returns whether a sleep was due.
    fn end_sleep(&self, now: Duration) -> bool {
        let due = self
            .queues
            .lock()
            .sleeps
            .first_entry()
            .filter(|first| first.key().0 <= now)
            .map(|first| first.remove());
        due.map(Waker::wake).is_some()
    }
}

/// Adds a task to the present node.
#[track_caller]
pub fn spawn(task: impl Future<Output = ()> + 'static) {
    Executor::current().spawn(Box::pin(task));
}

/// Lends the present node's [`Io`]. `P` must be the node's protocol.
///
/// # Panics
/// If `act` calls it again, or sleeps.
#[track_caller]
pub fn with_io<P: Protocol, T>(act: impl FnOnce(&mut Io<'_, P>) -> T) -> T {
    act(&mut Io::new(&mut Executor::current().context.borrow_mut()))
}

/// Waits for some time on the node's clock.
#[track_caller]
pub fn sleep(span: Duration) -> Sleep {
    let executor = Executor::current();
    let key = (
        Duration::from_nanos(executor.context.borrow().now.0).saturating_add(span),
        executor.next_number(),
    );
    executor.queues.lock().sleeps.insert(key, Waker::noop().clone());
    Sleep { key, queues: executor.queues.clone() }
}

/// The future of [`sleep`].
#[derive(Debug)]
#[must_use = "it waits only if it is awaited"]
pub struct Sleep {
    key: (Duration, u64),
    queues: Shared,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut task::Context<'_>) -> Poll<()> {
        let before = self
            .queues
            .lock()
            .sleeps
            .get_mut(&self.key)
            .map(|waker| std::mem::replace(waker, context.waker().clone()));
        if before.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        let _waker = self.queues.lock().sleeps.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::process::Boot;
    use squall_raft::types::{BootNumber, LocalTime};

    use super::*;
    use crate::plan::Plan;
    use crate::scenario::Scenario;

    impl Protocol for Tasks {
        type Message = ();
        type Record = ();

        fn start(_: Vec<()>, io: &mut Io<'_, Self>) -> Self {
            Self::new(io)
        }

        fn request(&mut self, _: crate::protocol::Request, _: &mut Io<'_, Self>) {}
    }

    /// The order in which four tasks begin. Each one then sleeps for as many seconds as its number
    /// says.
    fn order(entropy: u64) -> Vec<u64> {
        let scenario =
            Scenario::parse("", r#"Scenario(nodes: 1, safety: "1s", clients: [Kv()])"#).unwrap();
        let boot = Boot { now: LocalTime(0), entropy, number: BootNumber(1) };
        let mut context = Context::new(1, [1].into(), Plan::draw("", &scenario, 1).into(), boot);
        let (io, seen) = (&mut Io::<Tasks>::new(&mut context), Rc::new(RefCell::new(Vec::new())));
        let tasks = Tasks::new(io);
        for (number, seen) in (1..=4).map(|number| (number, Rc::clone(&seen))) {
            tasks.spawn(async move {
                seen.borrow_mut().push(number);
                drop(sleep(Duration::from_millis(1)));
                sleep(Duration::from_secs(number)).await;
                spawn(async move { seen.borrow_mut().push(number) });
            });
        }

        tasks.run(io);
        let began = seen.take();
        assert_eq!(
            io.context.wake_at,
            Some(LocalTime(1_000_000_000)),
            "a dropped sleep sets no timer"
        );

        io.context.now = LocalTime(3_000_000_000);
        tasks.run(io);
        drop(tasks);
        assert_eq!(Rc::into_inner(seen).expect("a crash drops the last task").take(), [1, 2, 3]);
        began
    }

    #[test]
    fn the_seed_orders_ready_tasks_and_time_orders_sleeps() {
        assert_eq!(order(1), order(1));
        assert!((2..9).any(|entropy| order(entropy) != order(1)));
    }
}
