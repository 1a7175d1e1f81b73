//! A node whose log and vote are in a user's store. Snapshots and identity files stay in its
//! folder.
//!
//! Not here: the store's contract and the bytes in it ([`crate::store::log_store`]).

use std::io;

use super::{Node, NodeConfig};
use crate::applier::StateMachine;
use crate::process::{Boot, Effects, OpId, Process as _};
use crate::store::Options;
use crate::store::log_store::{LogOp, LogReply};
use crate::store::wal::Wal;
use crate::types::LocalTime;

impl<S: StateMachine> Node<S> {
    /// Boots a node that keeps its log in a [`LogStore`](crate::store::log_store::LogStore). The
    /// driver must ask for [operations](Self::take_log_op) after each input.
    pub fn boot_with_log_store(
        mut config: NodeConfig<S>,
        boot: Boot,
        out: &mut Effects<Self>,
    ) -> Self {
        // The log does not fill this folder, so room for a snapshot and a segment is not set aside
        // there.
        config.raft.log.preallocate = false;
        let store = Wal::boot_outside(Options::from(&config.raft), boot.number, out);
        // The first operation of the built-in log is dropped with it.
        Self { store, ..Self::boot(config, boot, &mut Effects::default()) }
    }

    /// Takes the next operation for the log store. The driver must run them in this order. At most
    /// two are in flight.
    pub fn take_log_op(&mut self) -> Option<(OpId, LogOp)> {
        self.store.take_log_op()
    }

    /// Handles the completion of an operation of the log store. An error halts the node.
    pub fn log_done(
        &mut self,
        now: LocalTime,
        op: OpId,
        result: io::Result<LogReply>,
        out: &mut Effects<Self>,
    ) {
        let event = self.store.log_done(op, result, out);
        self.on_store_event(now, event, out);
    }

    /// The failure or the content of the log store that has halted the node, for operators.
    #[must_use]
    pub fn log_store_failure(&self) -> Option<&str> {
        self.store.stop().map(|stop| &*stop.cause)
    }
}
