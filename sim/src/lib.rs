//! Runs clusters under simulated clocks, networks and disks, and checks every run. One seed decides
//! everything that happens.
//!
//! | to test | begin with | feature |
//! | --- | --- | --- |
//! | your state machine, on Squall's engine | `Storm` | `harness` |
//! | a protocol of your own | the module `protocol` | `harness` |
//! | executables, unchanged | `Programs` | `harness` |
//! | single seeds, from your own code | [`judge`], as below | |
//!
//! ```
//! use squall_sim::run::subject::KvSubject;
//! use squall_sim::{How, Plan, Scenario, judge};
//!
//! let text =
//!     r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], faults: [(when: At("1s"), what: Kill(Leader))])"#;
//! let scenario = Scenario::parse("crash.ron", text)?;
//! let judged = judge(Plan::draw("crash", &scenario, 7).into(), &KvSubject, How::default())?;
//! assert_eq!(judged.failure, None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A seed and a [`scenario`] make a [`plan`]. A [`run`] carries the plan out in an [`arena`]. A
//! [`campaign`] has many runs. The package's `README.md` is the guide, and its folder `docs` has
//! the reference.

// The docs show what the guides use, and the types in its signatures. All other paths stay, because
// they were released.
pub mod scenario;

pub mod plan;

pub mod arena;

pub mod run;

pub mod campaign;

#[doc(hidden)]
pub mod seeds;

#[cfg(feature = "cli")]
mod shrink;

#[cfg(feature = "cli")]
mod programs;

#[doc(hidden)]
pub mod page;

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;

#[cfg(feature = "harness")]
mod harness;

#[cfg(feature = "harness")]
pub mod protocol;

#[cfg(feature = "harness")]
#[doc(inline)]
pub use harness::{Context, Draw, Held, Owed, Programs, Sim, Storm, Testable, subject_main};
#[doc(inline)]
pub use squall_core::disk::Volume;
#[doc(inline)]
pub use squall_core::run::subject::{Ask, Subject};
#[doc(inline)]
pub use squall_core::runner::single::{How, Judged, judge};
#[cfg(feature = "cli")]
use squall_core::story;
use squall_core::system;
#[doc(hidden)]
pub use squall_core::{clock, disk, network, world};
#[doc(hidden)]
pub use squall_entropy as entropy;
use squall_language::extras;
#[doc(inline)]
pub use squall_language::plan::Plan;
#[doc(inline)]
pub use squall_language::scenario::Scenario;
