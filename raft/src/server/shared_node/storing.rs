//! The task that runs a node's operations on a user's log store, and the halt after a user's store
//! has failed.
//!
//! Not here: the thread on which a store works ([`crate::server::native::disk_thread`]).

use std::sync::Arc;

use tokio::sync::mpsc;

use super::{NodeState, SharedNode};
use crate::applier::StateMachine;
use crate::node::HaltReason;
use crate::process::OpId;
use crate::server::env::Env;
use crate::store::log_store::LogOp;

/// The maximum number of operations that a node has in flight at its log store: a write and a read.
const LOG_OPS: usize = 2;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Runs the operations of the log store, one after the other. The server may stop it between
    /// two of them.
    pub(in crate::server) async fn run_log_store(
        self: Arc<Self>,
        mut ops: mpsc::Receiver<(OpId, LogOp)>,
    ) {
        let mut stops = std::pin::pin!(self.disk_stops[2].notified());
        loop {
            let next = tokio::select! {
                biased;
                () = &mut stops => None,
                next = ops.recv() => next,
            };
            let Some((op, what)) = next else { return };
            let result = self.env.log_store(what).await;
            // Before the lock, as in `handle`.
            let _told = self.report_panic();
            let state = &mut *self.state();
            if state.halted.is_some() {
                return;
            }
            let now = self.env.now();
            state.tap.stored(now);
            state.node.log_done(now, op, result, &mut state.effects);
            self.carry_out(now, state);
        }
    }

    /// Halts the node if its snapshot store cannot be used any more.
    #[cold]
    pub(in crate::server) fn check_snapshot_store(&self) {
        if self.env.snapshot_store_failure().is_some() {
            let state = &mut *self.state();
            if state.halted.is_none() {
                self.halt(state, HaltReason::SnapshotStore);
            }
        }
    }
}

impl<S: StateMachine> NodeState<S> {
    /// Makes the queue to the log store.
    pub(in crate::server) fn open_log_queue(&mut self) -> mpsc::Receiver<(OpId, LogOp)> {
        let (queue, ops) = mpsc::channel(LOG_OPS);
        self.log_queue = Some(queue);
        self.queue_log_ops();
        ops
    }

    /// Passes the node's new operations to the log store, if there is one.
    #[inline]
    pub(super) fn queue_log_ops(&mut self) {
        let Some(queue) = &self.log_queue else { return };
        // The queue has room for all of them, until a shutdown closes it.
        while let Ok(place) = queue.try_reserve()
            && let Some(op) = self.node.take_log_op()
        {
            place.send(op);
        }
    }
}
