//! Records of failed runs: files in `seeds/` that say what happened and how to see it again.
//!
//! ```text
//!            a person decides               it passes now
//!   New ------------------------> Open(why) ------------> Fixed
//!    |                                                      ^
//!    +------------------------------------------------------+
//! ```
//!
//! A new record fails the test suite until a person has looked at it. An open one must still
//! violate the same property. A fixed one must pass. A record whose trace has changed is also tried
//! with other seeds (`retry`). Only the build that wrote a trace hash compares it (same sources:
//! [`FINGERPRINT`]). Not here: running ([`crate::campaign`]). Read next: [`record`], [`replay`].

pub mod folder;
pub mod record;
pub mod replay;
pub(crate) mod retry;

/// A hash over the sources of raft, sim and checkers and `Cargo.lock`; profile and features do not
/// count.
pub const FINGERPRINT: &str = env!("SQUALL_FINGERPRINT");
