//! A handle without the type of its state machine. The tasks and futures of a handle depend on the
//! environment only.
//!
//! Not here: the reason for the boxed futures (`server/compiled.rs`).

use std::any::Any;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bytes::Bytes;

use super::driver::{AnyNode, AnyServer, downcast};
use super::events::{Ending, Hub};
use super::reads::queue::ReadQueue;
use super::survey::{Board, Surveyed};
use super::{Raft, Replicated, Space};
use crate::applier::{Epoch, StateMachine as _};
use crate::scale::Scale;
use crate::server::cluster::{ClusterClient, Failure, Standing};
use crate::server::env::tasks::{Boxed, lock};
use crate::server::env::{Env, Task as _};
use crate::server::stats::Stats;
use crate::status::Status;
use crate::types::{LogIndex, NodeId, Term};

/// The content of a [`Raft`], whose methods of the same names have the docs.
#[derive(Clone)]
pub(super) struct Untyped<E: Env> {
    pub inner: Arc<Inner<E>>,
    /// The member's client, with this handle's time limit and fence.
    pub client: ClusterClient<E>,
    /// `None` in the handle of [`Replicated::tend`]. The lock only makes it `Sync`.
    pub _owner: Option<Arc<Mutex<Owner<E>>>>,
}

/// The parts of a [`Replicated`] that the handle's tasks need.
pub(super) struct Hooks<E: Env> {
    /// `None` for a state machine of bytes.
    pub board: Option<Arc<Board>>,
    pub can_read: fn(&[u8]) -> bool,
    /// Decodes the state if it comes from a snapshot. Returns false if the state machine has
    /// failed.
    pub has_state: fn(&dyn Any) -> bool,
    pub surveyed: fn(&dyn Any) -> Option<&dyn Surveyed>,
    pub after_restore: fn(&dyn Any, &Epoch) -> Option<Bytes>,
    pub space: Option<Arc<dyn Space>>,
    pub tend: fn(Untyped<E>) -> Boxed<'static, ()>,
}

impl<E: Env> Hooks<E> {
    #[inline(never)]
    pub fn of<M: Replicated>(machine: &M::Inner) -> Self {
        Self {
            board: M::surveyed(machine).map(Surveyed::board).cloned(),
            can_read: M::can_read,
            has_state: |machine| downcast(machine).and_then(M::state).is_some(),
            surveyed: |machine| M::surveyed(downcast(machine)?),
            after_restore: |machine, epoch| downcast::<M::Inner>(machine)?.after_restore(epoch),
            space: M::space(machine),
            tend: |raft| Box::pin(M::tend(raft.typed())),
        }
    }
}

/// The state that the handles and the upkeep of a member share.
pub(super) struct Inner<E: Env> {
    pub env: E,
    pub id: NodeId,
    pub address: String,
    pub scale: Scale,
    /// `None` from the beginning of a shutdown.
    pub server: Mutex<Option<Box<dyn AnyServer>>>,
    /// Weak, because a shutdown waits until the state machine is dropped.
    pub shared: Weak<dyn AnyNode>,
    /// Held during a shutdown.
    pub stopping: tokio::sync::Mutex<()>,
    /// The figures at the beginning of the shutdown.
    pub last: Mutex<(Status, Stats)>,
    pub client: ClusterClient<E>,
    pub hooks: Hooks<E>,
    pub hub: Arc<Hub>,
    pub reads: ReadQueue,
    pub has_joined: AtomicBool,
    #[cfg(feature = "metrics")]
    pub apply_seconds: ::metrics::Histogram,
}

/// Ends the member when the last handle is dropped.
pub(super) struct Owner<E: Env> {
    pub inner: Arc<Inner<E>>,
    pub maintenance: E::Task,
}

impl<E: Env> Drop for Owner<E> {
    fn drop(&mut self) {
        self.maintenance.abort();
        drop(self.inner.take_server(Failure::Stopped));
        self.inner.hub.end(Failure::Stopped);
        self.inner.client.close();
    }
}

impl<E: Env> Untyped<E> {
    pub const fn typed<M: Replicated>(self) -> Raft<M, E> {
        Raft { untyped: self, types: PhantomData }
    }

    pub fn within(&self, limit: Duration) -> Self {
        Self { client: self.client.within(limit), ..self.clone() }
    }

    pub fn fenced(&self, term: Option<Term>) -> Self {
        Self { client: self.client.fenced(term), ..self.clone() }
    }

    pub fn client(&self) -> Result<&ClusterClient<E>, Failure> {
        self.inner.hub.ensure_open().map(|()| &self.client)
    }

    #[inline(never)]
    pub fn shutdown(&self) -> Boxed<'_, Result<(), Failure>> {
        Box::pin(async move {
            self.inner.stop(Failure::Stopped).await;
            self.inner.client.close();
            match self.inner.hub.view() {
                Err(halted @ Failure::Halted(_)) => Err(halted),
                _ => Ok(()),
            }
        })
    }

    #[inline(never)]
    pub fn wait_for_leader(&self) -> Boxed<'_, Result<NodeId, Failure>> {
        Box::pin(self.in_time(self.inner.hub.until(|view| view.leadership.leader)))
    }

    #[inline(never)]
    pub fn wait_applied(&self, index: LogIndex) -> Boxed<'_, Result<LogIndex, Failure>> {
        Box::pin(
            self.in_time(
                self.inner
                    .hub
                    .until(move |view| Some(view.applied).filter(|applied| *applied >= index)),
            ),
        )
    }

    /// Waits for work at this member until the time limit. That work has no effect.
    pub async fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let until = self.client.deadline();
        tokio::select! {
            biased;
            result = work => result,
            () = self.inner.env.sleep_until(until) => Err(
                Failure::OutOfTime(
                    Standing([(self.inner.id, self.inner.status().to_string())].into())
                )
            ),
        }
    }
}

impl<E: Env> Inner<E> {
    /// The node, or the reason why the member has ended.
    pub fn running(&self) -> Result<Arc<dyn AnyNode>, Failure> {
        self.hub.ensure_open().and_then(|()| self.shared.upgrade().ok_or(Failure::Stopped))
    }

    #[inline(never)]
    pub fn status(&self) -> Status {
        let status = lock(&self.server)
            .as_ref()
            .map_or_else(|| lock(&self.last).0.clone(), |server| server.status());
        Status { is_removed: status.is_removed || self.hub.is_removed(), ..status }
    }

    pub fn stats(&self) -> Stats {
        lock(&self.server).as_ref().map_or_else(|| lock(&self.last).1, |server| server.stats())
    }

    pub fn has_joined(&self) -> bool {
        self.has_joined.load(Ordering::Acquire)
    }

    pub fn is_address_in_log(&self) -> bool {
        self.running().is_ok_and(|shared| shared.has_address_in_log(&self.address))
    }

    pub fn learn_address(&self, member: NodeId, address: &str) {
        self.shared.upgrade().iter().for_each(|shared| shared.learn_address(member, address));
    }

    pub fn pause(&self, span_ns: u64) -> impl Future<Output = ()> + use<E> {
        let env = self.env.clone();
        async move { env.sleep_until(env.now().plus_ns(span_ns)).await }
    }

    /// Ends the member for its callers, and returns its server if that still runs.
    fn take_server(&self, why: Failure) -> Option<Box<dyn AnyServer>> {
        self.hub.close(why);
        let server = &mut *lock(&self.server);
        *lock(&self.last) = server.as_ref().map(|server| {
            (Status { role: None, leader: None, ..server.status() }, server.stats())
        })?;
        server.take()
    }

    pub async fn stop(&self, why: Failure) {
        let _stopping = self.stopping.lock().await;
        let _ending = Ending(&self.hub);
        if let Some(server) = self.take_server(why) {
            server.shutdown().await;
        }
    }
}
