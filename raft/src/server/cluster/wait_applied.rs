//! Reads that wait until a member has applied an entry. Streams follow the end of the log with
//! them.
//!
//! One task of the client asks one member for the next entry, however many callers wait. So they
//! take no places from other requests, and a caller that is not polled delays nobody. The task
//! stays with a member as long as that one applies new entries.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::sync::Notify;

use super::reading::PAUSE_NS;
use super::{Attempts, ClientState, ClusterClient, Failure};
use crate::node::request::{Reply, Request};
use crate::server::env::Env;
use crate::server::env::tasks::{Boxed, lock};
use crate::server::queues::progress::Progress;
use crate::types::{LocalTime, LogIndex};

/// The last entry that any member is known to have applied.
#[derive(Default)]
pub(super) struct LastApplied {
    applied: Progress,
    /// The turn of the member that is asked.
    turn: AtomicUsize,
    /// The number of callers that wait, and whether the task runs.
    waiting: Mutex<(usize, bool)>,
    /// Notified when only strangers answer, as after a restore.
    deserted: Notify,
    /// True if only members of other clusters have answered the last search for the members.
    pub sees_successor: AtomicBool,
}

/// A caller counts as waiting as long as this value lives.
struct Waiter<'a>(&'a LastApplied);

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        lock(&self.0.waiting).0 -= 1;
    }
}

impl<E: Env> ClusterClient<E> {
    /// Waits until any member has applied the entry with an index, and returns the last one that it
    /// has applied. It needs no leader. All members must run a release that knows it.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`] at the time limit, also if the cluster is well and nobody has written
    /// that entry. [`Failure::NoMember`] if another cluster has taken its place.
    pub async fn wait_applied(&self, index: LogIndex) -> Result<LogIndex, Failure> {
        self.wait_applied_until(index, self.deadline()).await
    }

    /// Like [`Self::local_query`], at a state that includes the entry with an index. It
    /// [waits](Self::wait_applied) for that entry.
    ///
    /// # Errors
    /// As [`Self::wait_applied`].
    pub async fn query_at_least(
        &self,
        index: LogIndex,
        query: impl Into<Bytes>,
    ) -> Result<(LogIndex, Bytes), Failure> {
        let until = self.deadline();
        self.wait_applied_until(index, until).await?;
        let last_applied = &self.shared.last_applied;
        let (turn, applied, output) = self
            .query_members(last_applied.turn.load(Ordering::Relaxed), index, query.into(), until)
            .await?;
        last_applied.turn.store(turn, Ordering::Relaxed);
        last_applied.applied.reach(applied);
        Ok((applied, output))
    }

    #[inline(never)]
    fn wait_applied_until(
        &self,
        index: LogIndex,
        until: LocalTime,
    ) -> Boxed<'_, Result<LogIndex, Failure>> {
        Box::pin(async move {
            let (shared, last_applied) = (&self.shared, &self.shared.last_applied);
            if last_applied.applied.index() < index {
                let is_running = {
                    let (callers, is_running) = &mut *lock(&last_applied.waiting);
                    *callers += 1;
                    std::mem::replace(is_running, true)
                };
                let _waiter = Waiter(last_applied);
                if !is_running {
                    shared.env.spawn(Arc::clone(shared).follow_last_applied());
                }
                tokio::select! {
                    biased;
                    reached = shared.in_time(until, last_applied.applied.wait_for(index)) =>
                        reached?,
                    () = last_applied.deserted.notified() =>
                        return Err(Failure::NoMember(shared.standing())),
                }
            }
            Ok(last_applied.applied.index())
        })
    }
}

impl<E: Env> ClientState<E> {
    /// Returns whether another cluster has taken the place of this one. A restored one may have
    /// fewer members.
    pub(super) fn is_replaced(&self) -> bool {
        self.is_nobody_there()
            || self.last_applied.sees_successor.load(Ordering::Relaxed)
                && self.present().iter().all(|member| member.trouble().is_some())
    }

    async fn follow_last_applied(self: Arc<Self>) {
        let is_needed = || {
            let (callers, is_running) = &mut *lock(&self.last_applied.waiting);
            *is_running = *callers > 0;
            *is_running
        };
        while is_needed() {
            let (index, turn, began) = (
                self.last_applied.applied.index().next(),
                self.last_applied.turn.load(Ordering::Relaxed),
                self.env.now(),
            );
            let (request, timeout_ns) = (Request::WaitApplied { index }, self.attempt_ns());
            match self
                .ask_member(turn, timeout_ns, LocalTime(u64::MAX), request, &mut Attempts::new())
                .await
            {
                Ok(Reply::Answered { applied, .. }) if applied >= index => {
                    self.last_applied.applied.reach(applied)
                }
                // The member may be cut off from the others.
                _ => {
                    self.last_applied.turn.store(turn.wrapping_add(1), Ordering::Relaxed);
                    if self.is_replaced() {
                        self.last_applied.deserted.notify_waiters();
                    }
                    self.env.sleep_until(began.plus_ns(PAUSE_NS)).await;
                }
            }
        }
    }
}
