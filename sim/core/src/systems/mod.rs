//! Our engine's bare nodes as a system under test ([`engine`]), and the checks for any Raft
//! ([`raft`]).
//!
//! Not here: the trait that systems implement ([`crate::system`]). Handles are in `squall-handles`,
//! and users' systems in `squall-harness`.

pub mod engine;
#[doc(hidden)]
pub mod raft;
