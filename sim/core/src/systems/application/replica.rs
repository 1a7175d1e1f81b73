//! A user's state machine in a node.

use std::sync::Arc;

use bytes::Bytes;
use squall_raft::Applying;
use squall_raft::applier::StateMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};

use super::typed::place;
use crate::campaign::panics;
use crate::systems::guard::Guard;

const MILLION: u64 = 1_000_000;

/// The methods of a [`StateMachine`] as a trait object.
pub trait Erased: Send {
    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes;
    fn query(&self, query: &[u8]) -> Bytes;
    fn failure(&self) -> Option<&str>;
    fn digest(&self) -> u64;
    fn save(&self, from: Option<&[u8]>) -> Option<Part>;
    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError>;
    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>);
    fn persisted(&self) -> Option<Bytes>;
    fn has_light_snapshots(&self) -> bool;
    fn wants_snapshot(&self) -> bool;
    fn copy(&self) -> Box<dyn Erased>;
    fn view(&self) -> Box<dyn Erased>;
    fn fresh(&self) -> Box<dyn Erased>;

    /// As [`Subject::after_crash`](crate::run::subject::Subject::after_crash).
    fn after_crash(&self) -> Option<Box<dyn Erased>> {
        None
    }
}

impl<S: StateMachine + Send + 'static> Erased for S {
    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        StateMachine::apply_at(self, at, command)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        StateMachine::query(self, query)
    }

    fn failure(&self) -> Option<&str> {
        StateMachine::failure(self)
    }

    fn digest(&self) -> u64 {
        StateMachine::digest(self)
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        StateMachine::save(self, from)
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        StateMachine::restore(self, part)
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        StateMachine::persist(self, note);
    }

    fn persisted(&self) -> Option<Bytes> {
        StateMachine::persisted(self)
    }

    fn has_light_snapshots(&self) -> bool {
        StateMachine::has_light_snapshots(self)
    }

    fn wants_snapshot(&self) -> bool {
        StateMachine::wants_snapshot(self)
    }

    fn copy(&self) -> Box<dyn Erased> {
        Box::new(self.clone())
    }

    fn view(&self) -> Box<dyn Erased> {
        Box::new(StateMachine::view(self))
    }

    fn fresh(&self) -> Box<dyn Erased> {
        Box::new(StateMachine::fresh(self))
    }
}

/// The state machine of a node: the adapter that a handle uses in production, around the user's type.
pub(super) struct Replica {
    pub inner: Box<dyn Erased>,
    pub guard: Arc<Guard>,
    /// As in [`Subject::refusing_snapshots`](crate::run::subject::Subject::refusing_snapshots).
    pub refused_ppm: u64,
}

impl Replica {
    pub fn beside(&self, inner: Box<dyn Erased>) -> Self {
        Self { inner, guard: Arc::clone(&self.guard), refused_ppm: self.refused_ppm }
    }

    /// Ends the run where a server would halt.
    fn checked<T>(&self, result: T) -> T {
        self.inner.failure().map_or(result, |why| panics::raise(format!("{} halts its member: {why}", self.guard.name)))
    }
}

impl Clone for Replica {
    fn clone(&self) -> Self {
        self.beside(self.guard.call("while its state is encoded", || self.inner.copy()))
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
