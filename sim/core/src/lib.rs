//! The simulated world, the systems under test, and single runs of them.
//!
//! This crate is an inner part of `squall-sim`, whose paths are the public ones. It is optimised, because campaigns spend their
//! time here. Generic code is compiled by the crate that names its types, so each bundled system leaves as a trait object.
#![cfg_attr(
    feature = "harness",
    expect(
        clippy::disallowed_macros,
        reason = "for `protocol::tasks`; clippy takes it only here, and tidy checks all other files"
    )
)]

pub mod clock;

mod events;

pub mod network;

pub mod disk;

pub mod world;

pub mod arena;

pub mod run;

pub mod system;

pub mod systems;

pub mod campaign;

pub mod story;

mod deprecated;

use squall_entropy as entropy;
use squall_language::{extras, plan, scenario};
#[cfg(feature = "harness")]
use systems::protocol;
