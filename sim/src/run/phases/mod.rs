//! The phases of a run: faults happen ([`safety`]), the healed cluster must make progress ([`liveness`]), the
//! run is judged ([`finish`]).
//!
//! Not here: the faults themselves ([`super::faults`]).

pub mod clique;
pub mod finish;
mod liveness;
pub(super) mod safety;
pub(super) mod supervisor;
