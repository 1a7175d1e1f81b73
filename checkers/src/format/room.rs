//! Estimates the memory that the operations of a text take, before any is read.

use super::error::{Misplaced, Place, Wrong};
use super::{Format, ReadOptions};

/// Smaller texts are not checked, because their operations take little memory in any case.
const SMALL_BYTES: usize = 1 << 20;

/// The memory per operation beside the operation itself: its line, its witness and two short values
/// on the heap.
const BESIDE_BYTES: usize = size_of::<usize>() + size_of::<Option<u64>>() + 64;

/// Returns the approximate number of operations, or 0 for a small text. It is an error if they
/// exceed the memory that the options allow. Each takes `each_bytes` in the types of its model.
pub(super) fn operations(
    text: &str,
    format: Format,
    each_bytes: usize,
    options: &ReadOptions,
) -> Result<usize, Misplaced> {
    if text.len() < SMALL_BYTES {
        return Ok(0);
    }
    let invocations = || text.matches("invoke").count();
    let count = match format {
        Format::Jsonl => Some(text.matches("\"t0\"").count())
            .filter(|count| 0 < *count)
            .unwrap_or_else(invocations),
        Format::Edn | Format::JepsenLog => invocations(),
    };
    let each = each_bytes + BESIDE_BYTES;
    let bytes = text.len().saturating_add(count.saturating_mul(each)) as u64;
    if bytes <= options.memory_bytes {
        return Ok(count);
    }
    Err(too_large(&format!("{count} operations, which take {}", mib(bytes)), options.memory_bytes))
}

/// The error for a file that does not fit.
pub(super) fn too_large(found: &str, memory_bytes: u64) -> Misplaced {
    let expected = format!("at most {}, unless more is allowed (--read-memory)", mib(memory_bytes));
    Wrong::new(found, expected).at(Place::line(1))
}

/// Formats a size in whole MiB, rounded up.
pub(super) fn mib(bytes: u64) -> String {
    format!("{} MiB", bytes.div_ceil(1 << 20))
}
