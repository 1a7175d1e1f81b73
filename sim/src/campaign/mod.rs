//! Many runs: a scenario over seeds, several scenarios over several workers, and the sums of their
//! results.
//!
//! The result of a seed depends neither on the number of workers nor on other runs. Begin with
//! [`sweep::Sweep`].

mod bundled;
#[doc(hidden)]
pub mod cause;
#[cfg(feature = "cli")]
pub(crate) mod chance;
#[doc(hidden)]
pub mod exploration;
#[doc(hidden)]
pub mod findings;
#[cfg(feature = "mutants")]
#[doc(hidden)]
pub mod hunt;
#[cfg(feature = "cli")]
pub(crate) mod in_order;
#[doc(hidden)]
pub mod pairs;
#[doc(hidden)]
pub mod shard;
pub mod sweep;
pub mod tally;
#[doc(hidden)]
pub mod turns;
pub(crate) mod vacuity;

pub(crate) use squall_core::runner::system;
#[doc(hidden)]
pub use squall_core::runner::{crashpoints, determinism, meter, panics, single};

#[doc(hidden)]
pub use self::bundled::key_value;

/// The verdict on a run or a scenario.
pub mod verdict {
    #[doc(hidden)]
    pub use squall_core::runner::verdict::*;
    #[doc(inline)]
    pub use squall_core::runner::verdict::{Failure, Verdict};
}
