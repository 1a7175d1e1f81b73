//! A user's state machine in a node.

use std::sync::Arc;

use bytes::Bytes;
use squall_raft::Applying;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};

use super::typed::place;
use crate::runner::panics;
use crate::systems::guard::Guard;

const MILLION: u64 = 1_000_000;

/// The state machine of a node: the adapter that a handle uses in production, around the user's type.
pub(super) struct Replica {
    pub inner: AnyMachine,
    pub guard: Arc<Guard>,
    /// As in [`Subject::refusing_snapshots`](crate::run::subject::Subject::refusing_snapshots).
    pub refused_ppm: u64,
}

impl Replica {
    pub fn beside(&self, inner: AnyMachine) -> Self {
        Self { inner, guard: Arc::clone(&self.guard), refused_ppm: self.refused_ppm }
    }

    /// Ends the run where a server would halt.
    fn checked<T>(&self, result: T) -> T {
        self.inner.failure().map_or(result, |why| panics::raise(format!("{} halts its member: {why}", self.guard.name)))
    }
}

impl Clone for Replica {
    fn clone(&self) -> Self {
        self.beside(self.guard.call("while its state is encoded", || self.inner.clone()))
    }
}

impl StateMachine for Replica {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        StateMachine::apply_at(self, &Applying::default(), command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        let answer = self.guard.call("in `apply`", || self.inner.apply_at(&place(at.index), command));
        self.checked(answer)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        self.checked(self.guard.call("in `query`", || self.inner.query(query)))
    }

    fn digest(&self) -> u64 {
        self.inner.digest()
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        if self.refused_ppm == MILLION || from.is_some() && self.inner.digest() % MILLION < self.refused_ppm {
            return None;
        }
        // A server would drop the snapshot, and its log would grow for ever.
        let refused = || panics::raise(format!("the state of {} cannot be encoded and decoded again", self.guard.name));
        self.guard.call("while a snapshot is saved", || self.inner.save(from)).or_else(refused)
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.guard.call("while a snapshot is restored", || self.inner.restore(part))
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        self.guard.call("in `persist`", || self.inner.persist(note));
        self.checked(());
    }

    fn persisted(&self) -> Option<Bytes> {
        self.guard.call("at its start", || self.inner.persisted())
    }

    fn has_light_snapshots(&self) -> bool {
        self.guard.call("at its start", || self.inner.has_light_snapshots())
    }

    fn wants_snapshot(&self) -> bool {
        self.inner.wants_snapshot()
    }

    fn view(&self) -> Self {
        self.checked(self.beside(self.guard.call("while its state is encoded", || self.inner.view())))
    }

    fn fresh(&self) -> Self {
        self.beside(self.inner.fresh())
    }
}
