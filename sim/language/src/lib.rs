//! The language of the storm: a `scenario` as people write it, and the `plan` that a seed draws
//! from it.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones. It knows no world
//! and no run.

// Items are hidden only in the docs of this crate, so that `squall-sim` can show them and
// `missing_docs` still applies.
#[cfg_attr(doc, doc(hidden))]
pub mod scenario;

#[cfg_attr(doc, doc(hidden))]
pub mod plan;

#[cfg_attr(doc, doc(hidden))]
pub mod extras;

#[doc(hidden)]
pub mod erased;

mod deprecated;

use squall_entropy as entropy;
