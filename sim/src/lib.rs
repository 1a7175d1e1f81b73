//! Worlds in which consensus systems run under simulated clocks, networks and disks.
//!
//! One seed decides everything that happens in a run. A seed and a [`scenario`] make a [`plan`]. A [`run`] carries the plan out
//! in an [`arena`], under all checkers. The first arena is the [`world`], a loop of discrete events.

pub mod entropy;

pub mod scenario;

pub mod plan;

pub mod clock;

mod events;

pub mod network;

pub mod disk;

pub mod world;

pub mod arena;

pub mod run;

mod system;

mod systems;

pub mod campaign;

pub mod seeds;

pub mod page;

#[cfg(feature = "cli")]
pub mod cli;

#[cfg(feature = "harness")]
mod harness;

mod deprecated;

pub use campaign::single::{How, Judged, judge};
#[cfg(feature = "harness")]
pub use harness::{Draw, Storm, subject_main};
pub use plan::Plan;
pub use run::clients::subject::{Ask, Subject};
pub use scenario::Scenario;
#[cfg(feature = "harness")]
pub use systems::protocol;
