//! Alternatives to a real folder for a node's data: real servers on them, their contracts, and
//! stores that fail.

mod cluster;
mod contracts;
mod file_log;
mod log_store;
mod mem_disk;
mod member;
mod snapshot_store;
pub mod watched;
