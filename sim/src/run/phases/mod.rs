//! The phases of a run: faults happen ([`safety`]), the healed cluster must make progress ([`liveness`]), the
//! run is judged ([`finish`]).
//!
//! Not here: the faults themselves ([`super::faults`]).

pub mod clique;
pub mod finish;
pub(in crate::run) mod liveness;
mod members;
pub(in crate::run) mod orders;
pub(in crate::run) mod renewal;
pub(in crate::run) mod safety;
mod silence;
pub(in crate::run) mod slips;
mod standing;
pub(in crate::run) mod supervisor;
