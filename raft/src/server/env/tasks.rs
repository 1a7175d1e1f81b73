//! The tasks of one server. They are spawned and counted here, and none outlives the server.
//!
//! Not here: the work of the tasks. Read next: [`crate::server::shared_node`].

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;

use tokio::sync::Notify;

use super::{Env, Task as _};
use crate::types::LocalTime;

/// All tasks of a server that have not ended.
pub(in crate::server) struct Tasks<E: Env> {
    env: E,
    shared: Arc<TaskSet<E::Task>>,
}

struct TaskSet<T> {
    live: Mutex<Live<T>>,
    /// Notified when a task has ended.
    ended: Notify,
}

struct Live<T> {
    next: u64,
    /// `None` while the task is being spawned. A task that has ended has no entry.
    tasks: BTreeMap<u64, Option<T>>,
    /// True if no task may be spawned any more.
    closed: bool,
}

/// A value inside of each task. Its drop marks the task's end.
struct Ended<T> {
    id: u64,
    shared: Arc<TaskSet<T>>,
}

impl<T> Drop for Ended<T> {
    fn drop(&mut self) {
        lock(&self.shared.live).tasks.remove(&self.id);
        self.shared.ended.notify_waiters();
    }
}

/// Aborts a task when it is dropped, for tasks that must not outlive their owner.
pub(in crate::server) struct Owned<E: Env> {
    id: u64,
    shared: Arc<TaskSet<E::Task>>,
}

impl<E: Env> Drop for Owned<E> {
    fn drop(&mut self) {
        if let Some(Some(task)) = lock(&self.shared.live).tasks.get(&self.id) {
            task.abort();
        }
    }
}

impl<E: Env> Tasks<E> {
    pub(in crate::server) fn new(env: E) -> Self {
        let live = Live { next: 0, tasks: BTreeMap::new(), closed: false };
        Self { env, shared: Arc::new(TaskSet { live: Mutex::new(live), ended: Notify::new() }) }
    }

    /// Runs a future until it ends or the server does. Dropping the returned value aborts it.
    #[must_use = "the task ends when this is dropped"]
    pub(in crate::server) fn spawn_owned(
        &self,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> Owned<E> {
        Owned { id: self.spawn(future), shared: Arc::clone(&self.shared) }
    }

    /// Runs a future until it ends or the server does. Returns its number.
    pub(in crate::server) fn spawn(
        &self,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> u64 {
        let id = {
            let mut live = lock(&self.shared.live);
            live.next += 1;
            if live.closed {
                return live.next;
            }
            let id = live.next;
            live.tasks.insert(id, None);
            id
        };

        let ended = Ended { id, shared: Arc::clone(&self.shared) };
        // The two are dropped in this order, even if the task never begins. So the future has
        // released its resources before its end is reported.
        let parts = (future, ended);
        let task = self.env.spawn(async move {
            let (future, _ended) = parts;
            future.await;
        });

        // The task may have ended on another thread by now. Then there is no handle to keep.
        let mut live = lock(&self.shared.live);
        let closed = live.closed;
        if let Some(slot) = live.tasks.get_mut(&id) {
            if closed {
                task.abort();
            }
            *slot = Some(task);
        }
        id
    }

    /// The number of tasks that have not ended.
    pub(in crate::server) fn live(&self) -> usize {
        lock(&self.shared.live).tasks.len()
    }

    /// Aborts all tasks and lets no new one begin.
    pub(in crate::server) fn abort_all(&self) {
        let mut live = lock(&self.shared.live);
        live.closed = true;
        for task in live.tasks.values().flatten() {
            task.abort();
        }
    }

    /// Waits until all have ended.
    pub(in crate::server) async fn all_ended(&self) {
        loop {
            let ended = self.shared.ended.notified();
            let mut ended = std::pin::pin!(ended);
            ended.as_mut().enable();
            if self.live() == 0 {
                return;
            }
            ended.await;
        }
    }
}

/// Locks a mutex even if a thread panicked while holding it. The data stays usable, because every
/// critical section here is a few moves.
pub(in crate::server) fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A future whose code stays with the function that has made it.
pub(in crate::server) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Like [`Env::sleep_until`], but makes its timer at the first poll. That suits the time limit of
/// work that is mostly done at once.
pub(in crate::server) async fn time_limit<E: Env>(env: &E, at: LocalTime) {
    env.sleep_until(at).await;
}

/// Puts the task at the end of the runtime's queue. `yield_now` would also wait for a poll of the
/// sockets, and needs tokio's runtime.
pub(in crate::server) async fn let_others_run() {
    let mut has_yielded = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Returns whether a future ended in time.
pub(in crate::server) async fn within<E: Env>(
    env: &E,
    span_ns: u64,
    future: impl Future<Output = ()>,
) -> bool {
    tokio::select! {
        biased;
        () = future => true,
        () = env.sleep_until(env.now().plus_ns(span_ns)) => false,
    }
}
