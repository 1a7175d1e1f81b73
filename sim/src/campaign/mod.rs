//! Many runs: a scenario over seeds, several scenarios over several workers, and the sums of their results.
//!
//! The result of a seed depends neither on the number of workers nor on other runs. Not here: one run ([`crate::run`]);
//! records of failures ([`crate::seeds`]).

pub(crate) mod apart;
pub mod cause;
pub mod crashpoints;
pub mod determinism;
pub mod exploration;
pub mod findings;
#[cfg(feature = "mutants")]
pub mod hunt;
pub mod meter;
pub mod pairs;
pub mod panics;
#[cfg(feature = "cli")]
pub(crate) mod probes;
pub mod shard;
pub mod single;
pub mod sweep;
pub(crate) mod system;
pub mod tally;
pub mod turns;
pub(crate) mod vacuity;
pub mod verdict;
