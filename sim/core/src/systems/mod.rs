//! The systems that a run can test: our engine ([`squall`]), a user's application on it, and a user's protocol. `raft` has the checks
//! for any Raft.
//!
//! Not here: the trait that they implement ([`crate::system`]).

#[cfg(feature = "harness")]
pub mod application;
#[cfg(feature = "harness")]
mod guard;
#[cfg(feature = "harness")]
pub mod protocol;
pub(crate) mod raft;
pub mod squall;

pub use self::squall::key_value;
