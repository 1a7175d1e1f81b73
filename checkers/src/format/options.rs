//! The options for reading a file.

use super::room::{mib, too_large};
use super::{Format, FormatError};

/// The options for reading a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadOptions {
    /// The format; guessed if it is not given.
    pub format: Option<Format>,
    /// The meaning of a failed compare-and-set, in formats that have a line per invocation and
    /// return.
    pub failed_cas: FailedCas,
    /// The source of the order of events, in formats that have a line per invocation and return.
    pub order: Order,
    /// The maximum memory for the operations. Files that need more are refused.
    pub memory_bytes: u64,
}

impl Default for ReadOptions {
    fn default() -> Self {
        Self {
            format: None,
            failed_cas: FailedCas::default(),
            order: Order::default(),
            memory_bytes: 4 << 30,
        }
    }
}

impl ReadOptions {
    /// Refuses a file before it is read, if its length alone exceeds the memory.
    ///
    /// # Errors
    ///
    /// [`FormatError`] names the option that allows more.
    pub fn admit(&self, file: &str, length_bytes: u64) -> Result<(), FormatError> {
        if length_bytes <= self.memory_bytes {
            return Ok(());
        }
        Err(too_large(&format!("a file of {}", mib(length_bytes)), self.memory_bytes).in_file(file))
    }
}

/// The meaning of a compare-and-set that ended in `:fail`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FailedCas {
    /// It had no effect, for any reason: a lost race, no leader, another value.
    #[default]
    DidNotHappen,
    /// The client saw another value than the expected one. This does not apply to a return that has
    /// an error, or another value than the invocation. Choose it only if the client reports all
    /// other failures in another way.
    SawAnotherValue,
}

/// The source of the order of events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Order {
    /// The order of the lines. The times must agree with it, up to the precision of clocks.
    #[default]
    OfLines,
    /// The times. Some recorders write an operation only after its return, or a file for each
    /// client.
    OfTimes,
}
