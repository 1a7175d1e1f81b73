//! The language of the storm: a [`scenario`] as people write it, and the [`plan`] that a seed draws from it.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones. It knows no world and no run.

pub mod scenario;

pub mod plan;

pub mod extras;

mod deprecated;

use squall_entropy as entropy;
