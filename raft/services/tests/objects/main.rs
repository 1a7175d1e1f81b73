//! The object store on real handles, with a network and disks in memory.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod keys;
mod leases;
mod setup;
mod state;
mod tables;
mod watches;
