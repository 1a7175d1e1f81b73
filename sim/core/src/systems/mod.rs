//! The systems that a run can test: our engine as bare nodes ([`squall`]) or as handles ([`handle`]), a user's application on it, and a
//! user's protocol. `raft` has the checks for any Raft.
//!
//! Not here: the trait that they implement ([`crate::system`]).

#[cfg(feature = "harness")]
pub mod application;
mod bundled;
#[cfg(feature = "harness")]
mod guard;
pub mod handle;
#[cfg(feature = "harness")]
pub mod protocol;
pub(crate) mod raft;
pub mod squall;

pub use self::bundled::key_value;
