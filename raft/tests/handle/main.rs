//! The typed handle, on a network and disks in memory unless a test needs real ones.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

mod admin;
mod calls;
mod founding;
mod health;
mod joining;
mod mistakes;
mod routine;
mod services;
mod setup;
mod told;
mod values;
mod versions;
