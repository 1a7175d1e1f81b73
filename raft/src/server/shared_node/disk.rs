//! The task that carries out the node's disk operations.
//!
//! Not here: a user's log store ([`super::storing`]).

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use super::{DiskQueue, SharedNode};
use crate::applier::StateMachine;
use crate::process::{DiskError, DiskOp, DiskReply, Input, OpId};
use crate::server::env::Env;

/// Carries out the disk operations of one queue, one after the other. The server may stop it
/// between two operations.
///
/// The next operation begins before the node handles the previous result. So the disk already reads
/// the next piece of a recovery meanwhile.
pub(in crate::server) async fn run_disk<S, E>(
    shared: Arc<SharedNode<S, E>>,
    at: usize,
    (env, mut ops): DiskQueue<E>,
) where
    S: StateMachine + Send + 'static,
    E: Env,
{
    let mut stops = std::pin::pin!(shared.disk_stops[at].notified());
    let mut begun = None;
    loop {
        let in_flight = if let Some(begun) = begun.take() {
            begun
        } else {
            let next = tokio::select! {
                biased;
                () = &mut stops => None,
                next = ops.recv() => next,
            };
            let Some((op, what)) = next else { return };
            mutant!(shared, SyncReportedEarly, {
                if what.is_sync() {
                    shared.handle(Input::DiskDone { op, result: Ok(DiskReply::Done) });
                    let _ = env.disk(what).await;
                    continue;
                }
            });
            Begun::begin(op, execute(&env, what)).await
        };

        let (op, result) = in_flight.end().await;
        if result.is_err() {
            shared.check_snapshot_store();
        }

        let is_stopped =
            poll_fn(|context| Poll::Ready(stops.as_mut().poll(context).is_ready())).await;
        let looks_ahead = !is_stopped;
        mutant!(shared, SyncReportedEarly, looks_ahead = false);
        if looks_ahead && let Ok((next, what)) = ops.try_recv() {
            begun = Some(Begun::begin(next, execute(&env, what)).await);
        }
        shared.handle(Input::DiskDone { op, result });
        if is_stopped {
            return;
        }
    }
}

async fn execute<E: Env>(env: &E, what: DiskOp) -> Result<DiskReply, DiskError> {
    if crate::node::is_pause(&what) {
        Ok(DiskReply::Bytes(bytes::Bytes::new()))
    } else {
        env.disk(what).await
    }
}

/// A disk operation in flight.
struct Begun<F> {
    op: OpId,
    future: Pin<Box<F>>,
    /// The result, if the operation ended at the first poll.
    ended: Option<DiskResult>,
}

type DiskResult = Result<DiskReply, DiskError>;

impl<F: Future<Output = DiskResult>> Begun<F> {
    /// Polls the operation once, because a future does nothing before. Does not wait for its end.
    async fn begin(op: OpId, future: F) -> Self {
        let mut future = Box::pin(future);
        let ended = poll_fn(|context| {
            Poll::Ready(match future.as_mut().poll(context) {
                Poll::Ready(result) => Some(result),
                Poll::Pending => None,
            })
        });
        let ended = ended.await;
        Self { op, future, ended }
    }

    async fn end(self) -> (OpId, DiskResult) {
        let result = if let Some(result) = self.ended { result } else { self.future.await };
        (self.op, result)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::types::BootNumber;

    /// `begin` polls an operation once, and `end` waits for the rest.
    #[tokio::test]
    async fn an_operation_is_under_way_before_anybody_waits_for_its_end() {
        let steps = Cell::new(0);
        let op = OpId { boot: BootNumber(1), seq: 1 };
        for polls in [1, 2] {
            steps.set(0);
            let future = poll_fn(|context| {
                steps.set(steps.get() + 1);
                context.waker().wake_by_ref();
                if steps.get() == polls { Poll::Ready(Ok(DiskReply::Done)) } else { Poll::Pending }
            });
            let begun = Begun::begin(op, future).await;
            assert_eq!(steps.get(), 1);
            assert_eq!(begun.end().await, (op, Ok(DiskReply::Done)));
            assert_eq!(steps.get(), polls);
        }
    }
}
