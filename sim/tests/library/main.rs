//! The library from outside, with one module per subject.
//!
//! Not here: the `squall` binary (`cli/`), scenarios and records as tests (`scenarios/`,
//! `seeds.rs`).

mod arena_madsim;
mod campaign;
mod clone;
mod crashpoints;
mod determinism;
mod disk_conformance;
mod driver;
mod excuses;
mod light_snapshots;
mod link_faults;
mod liveness;
mod operator_errors;
mod panics;
mod plain_tests;
mod records;
mod recoverability;
mod scenario_bundled;
mod scenario_calm;
mod scenario_choices;
mod scenario_errors;
mod scenario_general;
mod scenario_guide;
mod scenario_plan;
mod scenario_tables;
mod scenario_written;
mod verdict_tables;
mod world;

/// The bundled scenarios that have few clients and operations on purpose.
const SPARSE: [&str; 3] = ["general", "idle", "long-faults"];
