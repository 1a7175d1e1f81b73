//! The typed handle, on a network and disks in memory unless a test needs real ones.

mod admin;
mod backups;
mod bootstrap;
mod callers;
mod calls;
mod changes;
mod clock;
mod costs;
mod crowds;
mod errors;
mod fences;
mod folder;
mod health;
pub mod hosts;
mod joining;
mod mistakes;
mod quick;
mod routine;
mod services;
mod told;
mod values;
mod versions;
