//! Members ask each other for their versions and the fingerprints of their states.

use super::{Raft, Replicated};
use crate::server::env::Env;

pub(super) fn gate<M: Replicated>(_machine: &M::Inner) -> fn(&[u8]) -> bool {
    M::can_read
}

/// Begins the survey of a member that has joined.
pub(super) async fn begin<M: Replicated, E: Env>(_raft: Raft<M, E>) {}
