//! The object store on real handles, with a network and disks in memory.

mod indexes;
mod keys;
mod leases;
mod room;
pub mod setup;
mod state;
mod tables;
mod watches;
