//! The parts that all tests of the driver share. [`Setup`] starts each server.
//!
//! Each pair of a state machine and an environment compiles the driver again. So all servers have
//! an `AnyMachine`, and a test that must watch its connections brings a `Network` instead of an
//! `Env`.

mod log;
mod places;
mod requests;
mod setup;
mod waiting;

pub use self::log::Log;
pub use self::places::{addresses, folder, test_name, unused_path};
pub use self::requests::{ask, client_env, connect, get, put, read, register, value, write};
pub use self::setup::{CLUSTER, HOUR, MS, Setup, committed, leader, leads};
pub use self::waiting::{GLANCE, TIMEOUT, eventually, in_time, no_task_is_left, until};
