//! The phases of a run: faults happen ([`safety`]), the healed cluster must make progress
//! ([`liveness`]), the run is judged ([`finish`]).
//!
//! Not here: the faults themselves ([`super::faults`]).

pub mod clique;
pub mod finish;
pub(super) mod liveness;
mod safety;
pub(super) mod supervisor;
