//! Many runs: a scenario over seeds, several scenarios over several workers, and the sums of their results.
//!
//! The result of a seed depends neither on the number of workers nor on other runs. Not here: one run ([`crate::run`]);
//! records of failures ([`crate::seeds`]).

pub mod cause;
#[cfg(feature = "cli")]
pub(crate) mod chance;
pub mod exploration;
pub mod findings;
#[cfg(feature = "mutants")]
pub mod hunt;
#[cfg(feature = "cli")]
pub(crate) mod in_order;
pub mod pairs;
pub mod shard;
pub mod sweep;
pub mod tally;
pub mod turns;
pub(crate) mod vacuity;

pub(crate) use squall_core::campaign::system;
pub use squall_core::campaign::{crashpoints, determinism, meter, panics, single, verdict};
