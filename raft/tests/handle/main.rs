//! The typed handle, on a network and disks in memory unless a test needs real ones.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

mod admin;
mod calls;
mod joining;
mod mistakes;
mod services;
mod setup;
mod told;
mod versions;
