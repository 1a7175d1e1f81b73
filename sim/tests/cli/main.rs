//! The `squall` binary from outside: arguments and files as input; exit code, messages and JSON as
//! output.
//!
//! Not here: campaigns in the library (`campaign.rs`). Read next: [`support`].

// With planted nondeterminism, every run of the command fails, as it should.
#![cfg(not(feature = "unordered"))]
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod admin_requests;
mod bad_input;
mod binary;
mod bystanders;
mod campaigns;
mod check;
mod handles;
mod hunt;
#[cfg(feature = "mutants")]
mod hunts;
mod interrupt;
mod lost_output;
#[cfg(programs)]
mod programs;
mod readme;
mod records;
mod revive;
mod run;
mod shrinking;
mod states;
mod support;
mod traces;
mod wal;
