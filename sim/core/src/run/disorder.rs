//! Planted nondeterminism: an iteration over a hash set where clients are started. Comparisons of
//! two runs must find it.
//!
//! The feature `unordered` always plants it. With the feature `mutants`, the program does so if
//! `SQUALL_UNORDERED` is set.

#[cfg(any(feature = "mutants", feature = "unordered"))]
use std::sync::atomic::{AtomicBool, Ordering};

#[cfg(any(feature = "mutants", feature = "unordered"))]
static IS_PLANTED: AtomicBool = AtomicBool::new(cfg!(feature = "unordered"));

/// Plants it in all later runs of this process.
#[cfg(feature = "mutants")]
pub fn plant() {
    IS_PLANTED.store(true, Ordering::Relaxed);
}

/// The order in which clients set their first alarms.
pub(super) fn start_order(clients: usize) -> Vec<usize> {
    #[cfg(any(feature = "mutants", feature = "unordered"))]
    if IS_PLANTED.load(Ordering::Relaxed) {
        return another_order(clients);
    }
    (0..clients).collect()
}

/// The order of a hash set, but not the one of the last run. Two sets of five clients agree once in
/// 120 times.
#[cfg(any(feature = "mutants", feature = "unordered"))]
fn another_order(clients: usize) -> Vec<usize> {
    static LAST: std::sync::Mutex<Vec<usize>> = std::sync::Mutex::new(Vec::new());
    #[expect(clippy::disallowed_types, reason = "the planted nondeterminism that must be found")]
    let set: std::collections::HashSet<usize> = (0..clients).collect();
    let mut order: Vec<usize> = set.into_iter().collect();
    let mut last = LAST.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    if order == *last {
        order.reverse();
    }
    last.clone_from(&order);
    order
}
