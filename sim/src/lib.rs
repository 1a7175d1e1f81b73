//! Runs clusters under simulated clocks, networks and disks, and checks every run. One seed decides everything that happens.
//!
//! | to test | begin with | feature |
//! | --- | --- | --- |
//! | your state machine, on Squall's engine | `Storm` | `harness` |
//! | a protocol of your own | the module `protocol` | `harness` |
//! | single seeds, from your own code | [`judge`], as below | |
//!
//! ```
//! use squall_sim::run::subject::KvSubject;
//! use squall_sim::{How, Plan, Scenario, judge};
//!
//! let text = r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], faults: [(when: At("1s"), what: Kill(Leader))])"#;
//! let scenario = Scenario::parse("crash.ron", text)?;
//! let judged = judge(Plan::draw("crash", &scenario, 7).into(), &KvSubject, How::default())?;
//! assert_eq!(judged.failure, None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A seed and a [`scenario`] make a [`plan`]. A [`run`] carries the plan out in an [`arena`], such as the [`world`]. A [`campaign`]
//! has many runs. The package's `README.md` is the guide, and its folder `docs` has the reference.

pub mod scenario;

pub mod campaign;

pub mod seeds;

#[cfg(feature = "cli")]
mod shrink;

pub mod page;

#[cfg(feature = "cli")]
pub mod cli;

#[cfg(feature = "harness")]
mod harness;

#[cfg(feature = "harness")]
pub mod protocol;

pub use campaign::single::{How, Judged, judge};
pub use disk::Volume;
#[cfg(feature = "harness")]
pub use harness::{Draw, Storm, Testable, subject_main};
pub use plan::Plan;
pub use run::clients::subject::{Ask, Subject};
pub use scenario::Scenario;
#[cfg(feature = "cli")]
use squall_core::story;
use squall_core::system;
pub use squall_core::{arena, clock, disk, network, run, world};
pub use squall_entropy as entropy;
use squall_language::extras;
pub use squall_language::plan;
