//! The engine's demands for progress: while faults happen ([`outages`]), after the healing
//! ([`demands`]), and at the end ([`silence`]).
//!
//! Not here: the healing, and the choice of the nodes that must make progress
//! (`run::phases::liveness`).

pub(super) mod demands;
pub(super) mod outages;
pub(super) mod silence;
