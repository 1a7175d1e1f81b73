//! A cluster of cores that is driven by hand: every message, sync and timer needs a command.
//!
//! A *story* is a file of such commands ([`interpreter`]). Random schedules consist of the same
//! commands, so a failing one can be kept as a story. Not here: simulated time and random faults
//! (`squall-sim`). Read next, in the order of declaration: from the disk up.

pub mod disk;

pub mod event;

pub mod invariants;

pub mod cluster;

pub mod interpreter;

mod commands;

mod expectations;

mod render;

mod goldens;
