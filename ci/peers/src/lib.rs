//! Squall and raft-rs as three nodes in one process, without links, clocks and disks.
//!
//! Not here: the measurements (`benches/peers`), and the engines in the simulator (`ci/engines`).

pub mod trio;
