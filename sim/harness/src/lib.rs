//! A user's code as a system under test: a state machine on our engine ([`application`]), or a
//! [`protocol`] of its own.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones. Only the feature
//! `harness` compiles it.
//! Not here: the test target that runs these systems, which is in `squall-sim`.
#![allow(
    rustdoc::private_intra_doc_links,
    reason = "no page shows the inner modules, whose readers see private items too"
)]
#![expect(
    clippy::disallowed_macros,
    reason = "for a few variables of a thread; clippy takes it only here, and tidy checks all files"
)]

// Items are hidden only in the docs of this crate, so that `squall-sim` can show them and
// `missing_docs` still applies.
#[cfg_attr(doc, doc(hidden))]
pub mod application;

#[cfg_attr(doc, doc(hidden))]
pub mod protocol;

mod guard;

use squall_core::{arena, disk, network, run, runner, system, systems, world};
use squall_entropy as entropy;
use squall_handles as handle;
use squall_language::{extras, plan, scenario};

/// Returns whether this crate was compiled without optimisation. The runs of a user's system spend
/// most of their time in it.
#[doc(hidden)]
#[must_use]
pub fn is_unoptimised() -> bool {
    option_env!("SQUALL_OPT_LEVEL") == Some("0")
}
