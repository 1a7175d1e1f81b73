//! The tasks of a replicator: one for each server that it follows, one that listens, and one for
//! each follower.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use squall_raft::server::backoff::Backoff;
use squall_raft::server::env::{Env, Listener as _, Task as _};
use tokio::sync::{Semaphore, oneshot, watch};

use super::ReplicatorError;
use super::ledger::{BATCH_BYTES, Batch, Ledger};
use super::wire::{Pull, in_time, receive, send};
use crate::commit_log::LogError;
use crate::lock;

/// The least and the greatest pause before a source is dialled again.
const REDIAL_NS: (u64, u64) = (20_000_000, 2_000_000_000);

/// A source without new records answers after this time, so that its follower notices a dead
/// connection.
const IDLE_NS: u64 = 2_000_000_000;

/// Each follower takes the memory of one batch. Further ones wait for a place.
const FOLLOWERS_MAX: usize = 512;

const PULL_BYTES_MAX: u64 = 1_024;

/// The state that the handles and the tasks of a replicator share.
pub(super) struct Shared<E: Env> {
    pub env: E,
    pub name: String,
    /// Only the environment's thread for work takes this lock. `None` once the replicator is
    /// closed.
    pub ledger: Mutex<Option<Ledger>>,
    /// The end of the durable records. `None` once the replicator is closed.
    pub durable: watch::Sender<Option<u64>>,
    pub following: Mutex<BTreeMap<String, Following<E>>>,
}

/// The task that follows one server. It ends when this value is dropped.
pub(super) struct Following<E: Env> {
    task: E::Task,
    /// The number of records that are left, or the last trouble; `None` before the first answer.
    pub lag: Option<Result<u64, String>>,
}

impl<E: Env> Drop for Following<E> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl<E: Env> Shared<E> {
    /// Has the thread for work use the ledger, after all earlier work. The work is done even if the
    /// future is dropped.
    pub fn with<T, F>(
        self: &Arc<Self>,
        work: F,
    ) -> impl Future<Output = Result<T, ReplicatorError>> + use<T, F, E>
    where
        T: Send + 'static,
        F: FnOnce(&mut Ledger) -> Result<T, LogError> + Send + 'static,
    {
        self.queue(|ledger| ledger.as_mut().map(work))
    }

    /// Ends the tasks, and frees the folder.
    pub fn close(self: &Arc<Self>) -> impl Future<Output = Result<(), ReplicatorError>> + use<E> {
        self.queue(|ledger| Some(ledger.take().map_or(Ok(()), |mut ledger| ledger.write_note())))
    }

    fn queue<T, F>(
        self: &Arc<Self>,
        work: F,
    ) -> impl Future<Output = Result<T, ReplicatorError>> + use<T, F, E>
    where
        T: Send + 'static,
        F: FnOnce(&mut Option<Ledger>) -> Option<Result<T, LogError>> + Send + 'static,
    {
        let (shared, (sender, result)) = (Arc::clone(self), oneshot::channel());
        self.env.work(0..0, move || {
            let ledger = &mut *lock(&shared.ledger);
            let done = work(ledger);
            let end = ledger.as_ref().map(|ledger| ledger.log.durable());
            shared.durable.send_if_modified(|known| std::mem::replace(known, end) != end);
            drop(sender.send(done));
        });
        async { Ok(result.await.ok().flatten().ok_or(ReplicatorError::Closed)??) }
    }

    /// Waits until the record at an offset is durable, or the replicator is closed.
    pub async fn wait_for(&self, offset: u64) {
        drop(self.durable.subscribe().wait_for(|end| end.is_none_or(|end| end > offset)).await);
    }

    /// Runs a task until the replicator is closed.
    pub fn spawn(self: &Arc<Self>, task: impl Future<Output: Send> + Send + 'static) -> E::Task {
        let shared = Arc::clone(self);
        self.env.spawn(async move {
            tokio::select! {
                biased;
                () = shared.wait_for(u64::MAX) => {}
                _ = task => {}
            }
        })
    }

    /// Begins the task that follows a server, in place of an earlier one.
    pub fn begin_following(self: &Arc<Self>, name: &str, address: &str) {
        let following = &mut *lock(&self.following);
        let task = self.spawn(Arc::clone(self).follow(name.to_owned(), address.to_owned()));
        following.insert(name.to_owned(), Following { task, lag: None });
    }

    async fn follow(self: Arc<Self>, name: String, address: String) {
        let mut backoff = Backoff::new(REDIAL_NS.0, REDIAL_NS.1, self.env.entropy());
        loop {
            let Err(trouble) = self.copy(&name, &address, &mut backoff).await;
            if self.note(&name, Err(trouble.clone())) {
                tracing::warn!(
                    target: "squall", "cannot copy from the server {name:?} at {address}: {trouble}"
                );
            }
            self.env.sleep_until(self.env.now().plus_ns(backoff.next_delay_ns())).await;
        }
    }

    /// Returns whether the lag has changed.
    fn note(&self, name: &str, lag: Result<u64, String>) -> bool {
        lock(&self.following)
            .get_mut(name)
            .is_some_and(|following| following.lag.replace(lag.clone()) != Some(lag))
    }

    /// Copies over one connection, until there is trouble.
    async fn copy(
        self: &Arc<Self>,
        name: &str,
        address: &str,
        backoff: &mut Backoff,
    ) -> Result<Infallible, String> {
        let (env, mut connection, source) = (&self.env, self.dial(address).await?, name.to_owned());
        let known = self.with(move |it| {
            Ok((it.sources().get(&source).cloned(), it.log.options().record_limit()))
        });
        let (source, record_limit) = known.await.map_err(|error| error.to_string())?;
        let mut cursor = source.unwrap_or_default().cursor;
        loop {
            send(env, &mut connection, &Pull { name: name.to_owned(), cursor }).await?;
            let batch = receive::<Result<Batch, String>, E>(
                env,
                &mut connection,
                record_limit + 2 * BATCH_BYTES,
            )
            .await??;
            let (source, end) = (name.to_owned(), batch.end);
            cursor = self
                .with(move |ledger| ledger.copy(&source, cursor, &batch))
                .await
                .map_err(|error| error.to_string())?;
            self.note(name, Ok(end.saturating_sub(cursor.offset)));
            backoff.reset();
        }
    }

    async fn dial(&self, address: &str) -> Result<E::Stream, String> {
        let mut trouble = "found no address for the name".to_owned();
        for address in in_time(&self.env, self.env.addresses(address)).await? {
            match in_time(&self.env, self.env.dial(&address)).await {
                Ok(connection) => return Ok(connection),
                Err(why) => trouble = why,
            }
        }
        Err(trouble)
    }

    /// The fields of a tuple are dropped in their order. So the address is free when the receiver
    /// is gone.
    pub async fn listen(self: Arc<Self>, mut listener: (E::Listener, watch::Receiver<()>)) {
        let places = Arc::new(Semaphore::new(FOLLOWERS_MAX));
        while let Ok(place) = Arc::clone(&places).acquire_owned().await {
            let shared = Arc::clone(&self);
            match listener.0.accept().await {
                Ok(accepted) => {
                    drop(self.spawn(async move { (shared.serve(accepted).await, place) }))
                }
                // The process may have too many open files.
                Err(_) => self.env.sleep_until(self.env.now().plus_ns(REDIAL_NS.0)).await,
            }
        }
    }

    async fn serve(self: Arc<Self>, accepted: E::Stream) -> Result<(), String> {
        let env = &self.env;
        let Some(mut connection) = in_time(env, env.admit(accepted)).await? else { return Ok(()) };
        let mut sent_to = None;
        loop {
            let Pull { name, cursor } = receive(env, &mut connection, PULL_BYTES_MAX).await?;
            // The first answer comes at once, because the cursor may not fit this log.
            if let Some(offset) = sent_to {
                tokio::select! {
                    biased;
                    () = self.wait_for(offset) => {}
                    () = env.sleep_until(env.now().plus_ns(IDLE_NS)) => {}
                }
            }

            let batch = if name == self.name {
                self.with(move |ledger| ledger.serve(cursor))
                    .await
                    .map_err(|error| format!("at that server: {error}"))
            } else {
                Err(format!("found the server {:?}, expected {name:?}", self.name))
            };
            send(env, &mut connection, &batch).await?;
            sent_to = Some(batch.map(|batch| batch.from + batch.records.len() as u64)?);
        }
    }
}
