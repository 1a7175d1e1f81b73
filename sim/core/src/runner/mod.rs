//! One plan, judged or looked into. Campaigns, replays and shrinking are made of these steps.
//!
//! Read next: [`system`], the trait object by which the program reaches them; [`single`], the
//! verdict of a seed.

#[doc(hidden)]
pub mod apart;
pub mod cpu;
pub mod crashpoints;
pub mod determinism;
pub mod meter;
pub mod panics;
pub mod probes;
pub mod single;
pub mod system;
pub mod verdict;
