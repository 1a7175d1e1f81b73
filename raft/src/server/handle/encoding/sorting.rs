//! Gives equal hash maps and hash sets equal bytes, for a simulator whose runs must repeat. A server does not pay for that.
//!
//! The sorted order is one that such a collection could have had by chance, so readers see nothing new.

use std::sync::atomic::{AtomicBool, Ordering};

use super::walk::Order;

static SORTS: AtomicBool = AtomicBool::new(false);

/// Sorts from now on, in the whole process.
pub fn sort_hashed() {
    SORTS.store(true, Ordering::Relaxed);
}

/// Returns whether a collection or an iterator has a random order. Serde shows a set as it shows a `Vec`, so only the name tells.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "a test fails if a compiler has other names")]
pub fn is_hashed<I>() -> bool {
    names_hashed(std::any::type_name::<I>())
}

fn names_hashed(name: &str) -> bool {
    let source = name.split('<').find(|path| !path.contains("::iter::adapters::")).unwrap_or_default();
    ["std::collections::hash", "hashbrown::"].iter().any(|path| source.trim_start_matches('&').starts_with(path))
}

pub(super) fn of<I>() -> Order {
    if SORTS.load(Ordering::Relaxed) && is_hashed::<I>() { Order::Sorted } else { Order::Any }
}

/// Serde hides the type of a map that is flattened, or that shares its entries with a tag.
#[inline]
pub(super) fn of_unknown_map() -> Order {
    if SORTS.load(Ordering::Relaxed) { Order::Sorted } else { Order::Any }
}

/// Sorts the entries between these offsets, which end with the bytes.
#[cold]
pub(super) fn sort(bytes: &mut [u8], bounds: &[usize]) {
    let mut entries = Vec::from_iter(bounds.windows(2).map(|entry| &bytes[entry[0]..entry[1]]));
    entries.sort_unstable();
    let sorted = entries.concat();
    bytes[bounds[0]..][..sorted.len()].copy_from_slice(&sorted);
}
