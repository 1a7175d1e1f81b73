//! The one state machine of all servers. Its behaviour is a value, because each further type would compile the driver again.

use std::sync::Arc;

use bytes::Bytes;
use squall_raft::StateMachine;
use squall_raft::applier::kv::Kv;
use squall_raft::applier::snapshot::{Part, RestoreError};

/// The answers of a test's own state machine. It has no snapshots, and runs beside the node.
pub trait Behaviour: Send + Sync + 'static {
    fn apply(&self, command: &[u8]) -> Bytes {
        self.query(command)
    }

    fn query(&self, query: &[u8]) -> Bytes;
}

/// A key-value store, unless it has another behaviour.
#[derive(Clone, Default)]
pub struct Machine {
    kv: Kv,
    other: Option<Arc<dyn Behaviour>>,
}

impl Machine {
    pub fn with(behaviour: impl Behaviour) -> Self {
        Self { kv: Kv::default(), other: Some(Arc::new(behaviour)) }
    }
}

impl StateMachine for Machine {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.other.as_ref().map_or_else(|| self.kv.apply(command), |other| other.apply(command))
    }

    fn query(&self, query: &[u8]) -> Bytes {
        self.other.as_ref().map_or_else(|| self.kv.query(query), |other| other.query(query))
    }

    fn digest(&self) -> u64 {
        self.kv.digest()
    }

    fn is_quick(&self) -> bool {
        self.other.is_none() && self.kv.is_quick()
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        self.kv.save(from).filter(|_| self.other.is_none())
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.kv.restore(part)
    }

    fn fresh(&self) -> Self {
        Self { kv: self.kv.fresh(), other: self.other.clone() }
    }
}
