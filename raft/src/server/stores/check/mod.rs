//! Tests of a user's stores against their contracts. Each runs a fixed script beside a model.
//!
//! Not here: crashes. No test within a process can tell whether a store syncs.

mod log;
mod snapshots;

use std::io;

use bytes::Bytes;
use thiserror::Error;

pub use self::log::check_log_store;
pub use self::snapshots::check_snapshot_store;
use crate::store::log_store::without_panic;

/// The first point at which a store has broken its contract.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{step}: {finding}")]
#[non_exhaustive]
pub struct ContractError {
    /// The step of the test.
    pub step: String,
    /// The store's error, or its answer and the expected one.
    pub finding: String,
}

/// Runs one step. A panic of the store is a finding, too.
fn step<T>(name: &str, work: impl FnOnce() -> io::Result<T>) -> Result<T, ContractError> {
    let result = without_panic(work).and_then(|result| result);
    result.map_err(|error| ContractError { step: name.to_owned(), finding: error.to_string() })
}

/// Compares the bytes that a store has returned with those that it was given.
fn compare(what: &str, found: Option<&Bytes>, expected: Option<&Bytes>) -> io::Result<()> {
    let describe = |bytes: Option<&Bytes>| match bytes {
        Some(bytes) => format!(
            "{} bytes that begin with {:?}",
            bytes.len(),
            bytes.slice(..bytes.len().min(24))
        ),
        None => "none".to_owned(),
    };
    require(found == expected, || {
        format!("{what}: found {}, expected {}", describe(found), describe(expected))
    })
}

fn require(holds: bool, finding: impl FnOnce() -> String) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(finding())) }
}

/// Bytes that begin with a label. They are no text, and have no short period.
fn sample(label: &str, len: usize) -> Bytes {
    let unit: Vec<u8> = label.bytes().chain(0..=255).chain([0]).collect();
    Bytes::from(unit.repeat(len.div_ceil(unit.len()))).slice(..len)
}
