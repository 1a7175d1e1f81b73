//! The simulated world, single runs in it, and the engine's bare nodes as a system under test.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones. It is optimised,
//! because campaigns spend their time here. Generic code is compiled by the crate that names its
//! types, so each bundled system leaves as a trait object. The generic entries to a run have
//! `#[inline(never)]`: a caller with the same types then reuses the code of this crate.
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
pub mod clock;

mod events;

#[cfg_attr(doc, doc(hidden))]
pub mod network;

#[cfg_attr(doc, doc(hidden))]
pub mod disk;

#[cfg_attr(doc, doc(hidden))]
pub mod world;

#[cfg_attr(doc, doc(hidden))]
pub mod arena;

#[cfg_attr(doc, doc(hidden))]
pub mod run;

#[cfg_attr(doc, doc(hidden))]
pub mod fault_model;

#[cfg_attr(doc, doc(hidden))]
pub mod system;

#[cfg_attr(doc, doc(hidden))]
pub mod systems;

#[cfg_attr(doc, doc(hidden))]
pub mod runner;

#[cfg_attr(doc, doc(hidden))]
pub mod story;

mod deprecated;

use squall_entropy as entropy;
use squall_language::{extras, plan, scenario};
