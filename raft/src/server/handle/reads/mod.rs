//! Reads at a handle: the member makes sure that its state is recent enough, and lends it to a
//! closure.
//!
//! Not here: the loan (`server/shared_node/applying.rs`), and what each kind of read relies on
//! ([`crate::node::request`]).

pub(super) mod queue;

use std::panic::resume_unwind;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::driver::{Read, Value, downcast};
use super::untyped::Inner;
use super::{Raft, Replicated, Untyped};
use crate::node::request::{Refused, Reply, Request};
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::server::queues::answers::{Answer, ReplyTo};
use crate::types::LogIndex;

/// The pause before a read is tried again, for example during an election. It is short beside an
/// election timeout, and long enough not to spin.
const PAUSE_NS: u64 = 10_000_000;

/// How recent the state of a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Consistency {
    /// It reflects every command that was answered before, at any member. The leader asks a quorum
    /// for that.
    #[default]
    Linearizable,
    /// The same, but a leader relies on clocks and asks nobody. Do not use it on machines that may
    /// be paused: see [`Config::clock_drift_ppm`](crate::Config::clock_drift_ppm).
    Lease,
    /// The state includes the entry with this index, such as that of an [earlier
    /// command](super::Done::index). It needs no leader.
    AtLeast(LogIndex),
    /// The state is this member's present state, which may be stale. It needs no leader.
    Local,
}

impl<M: Replicated, E: Env> Raft<M, E> {
    /// Calls a closure with a state that reflects every command that was answered before, at any
    /// member.
    ///
    /// The closure runs on the thread of the state machine. Commands wait for it, but elections and
    /// replication do not.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`] without a leader and a quorum, or the reason why this member has
    /// ended.
    pub async fn read<R: Send + 'static>(
        &self,
        read: impl FnOnce(&M::State) -> R + Send + 'static,
    ) -> Result<R, Failure> {
        self.read_with(Consistency::Linearizable, read).await
    }

    /// Like [`Self::read`], with another consistency.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_with<R, F>(&self, consistency: Consistency, read: F) -> Result<R, Failure>
    where
        R: Send + 'static,
        F: FnOnce(&M::State) -> R + Send + 'static,
    {
        let read: Read = Box::new(|machine| Some(Box::new(read(M::state(downcast(machine)?)?))));
        let value = self.untyped.read(consistency, read).await?;
        Ok(*value.downcast().expect("the closure above has made the value"))
    }

    /// Waits until the leader has applied every command that it had accepted before this call, and
    /// this member has, too.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn barrier(&self) -> Result<(), Failure> {
        self.untyped.barrier().await
    }

    /// Checks with a quorum that this member leads.
    ///
    /// # Errors
    /// [`Refused::NotLeader`] with the leader, if this member knows it.
    pub async fn verify_leader(&self) -> Result<(), Failure> {
        self.untyped.verify_leader().await
    }
}

impl<E: Env> Inner<E> {
    /// Takes the waiting reads to the state machine until none is left.
    async fn serve_reads(self: Arc<Self>) {
        while self.reads.keeps_task() {
            let Ok(shared) = self.running() else {
                self.reads.clear();
                continue;
            };
            let turn = shared.turns().acquire().await;
            match shared.read_in_background(self.reads.all()) {
                Ok(lent) => drop(lent.await),
                Err(_) if self.is_witness() => self.reads.clear(),
                // The node reads its disk, or has halted.
                Err(_) => {
                    drop(turn);
                    self.pause(PAUSE_NS / 10).await;
                }
            }
        }
    }

    fn is_witness(&self) -> bool {
        self.status().member(self.id).is_some_and(|me| me.kind == crate::status::Kind::Witness)
    }
}

impl<E: Env> Untyped<E> {
    #[inline(never)]
    pub fn read(&self, consistency: Consistency, read: Read) -> Boxed<'_, Result<Value, Failure>> {
        let work = async move {
            self.catch_up(consistency).await?;

            let mut ticket = self.inner.reads.push(read);
            if self.inner.reads.needs_task() {
                self.inner.env.spawn(Arc::clone(&self.inner).serve_reads());
            }

            match (&mut ticket.outcome).await {
                Ok(Ok(Some(value))) => Ok(value),
                Ok(Err(panic)) => resume_unwind(panic),
                Ok(Ok(None)) | Err(_) => Err(match self.inner.running() {
                    Err(failure) => failure,
                    Ok(_) if self.inner.is_witness() => Failure::Invalid(
                        "found a witness, expected a member with a state to read".to_owned(),
                    ),
                    Ok(_) => Failure::Stopped,
                }),
            }
        };
        Box::pin(self.in_time(work))
    }

    /// Waits until the state is recent enough and decoded.
    pub async fn wait_for_state(&self, consistency: Consistency) -> Result<(), Failure> {
        let has_state = self.inner.hooks.has_state;
        self.read(
            consistency,
            Box::new(move |machine| has_state(machine).then(|| Box::new(()) as _)),
        )
        .await
        .map(drop)
    }

    #[inline(never)]
    fn barrier(&self) -> Boxed<'_, Result<(), Failure>> {
        Box::pin(self.in_time(async {
            self.client()?.barrier().await?;
            self.catch_up(Consistency::Linearizable).await
        }))
    }

    #[inline(never)]
    fn verify_leader(&self) -> Boxed<'_, Result<(), Failure>> {
        Box::pin(self.in_time(async {
            self.confirm(Request::Query { query: Bytes::new() }).await?.map_err(Failure::Refused)
        }))
    }

    /// Waits until the state is recent enough.
    async fn catch_up(&self, consistency: Consistency) -> Result<(), Failure> {
        loop {
            let request = match consistency {
                Consistency::Local => {
                    return self.inner.hub.until(|view| view.is_running.then_some(())).await;
                }
                Consistency::AtLeast(index) => {
                    return self
                        .inner
                        .hub
                        .until(|view| (view.applied >= index).then_some(()))
                        .await;
                }
                Consistency::Lease
                    if mutant!(LeaseReadWithoutLease)
                        && self.inner.hub.view()?.leadership.is_leader =>
                {
                    return Ok(());
                }
                Consistency::Lease if self.inner.hub.view()?.leadership.is_leader => {
                    Request::LeaseQuery { query: Bytes::new() }
                }
                Consistency::Lease | Consistency::Linearizable => {
                    Request::FollowerQuery { query: Bytes::new() }
                }
            };

            if self.confirm(request).await?.is_ok() {
                return Ok(());
            }
            self.inner.pause(PAUSE_NS).await;
        }
    }

    /// Waits until the node has applied the read index of a query. The query itself is empty, and
    /// never runs.
    async fn confirm(&self, query: Request) -> Result<Result<(), Refused>, Failure> {
        let (shared, (caller, answer)) = (self.inner.running()?, oneshot::channel());
        shared.request(query, ReplyTo::Caller(caller));
        Ok(match answer.await {
            Ok(Answer::Query(..)) => Ok(()),
            Ok(Answer::Reply(Reply::Refused(refused), _)) => Err(refused),
            Ok(Answer::Reply(..)) | Err(_) => Err(Refused::NotReady),
        })
    }
}
