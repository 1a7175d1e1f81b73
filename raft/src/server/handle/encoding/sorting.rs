//! Gives equal hash maps and hash sets equal bytes, for a simulator whose runs must repeat. A
//! server does not pay for that.
//!
//! The sorted order is one that such a collection could have had by chance, so readers see nothing
//! new.

use std::sync::atomic::{AtomicBool, Ordering};

use super::walk::Order;

static SORTS: AtomicBool = AtomicBool::new(false);

/// Sorts from now on, in the whole process.
pub fn sort_hashed() {
    SORTS.store(true, Ordering::Relaxed);
}

/// Returns whether a collection or an iterator has a random order. Serde shows a set as it shows a
/// `Vec`, so only the name tells.
#[must_use]
pub fn is_hashed<I>() -> bool {
    names_hashed(rust_name::<I>())
}

/// The compiler's name of a type.
#[must_use]
#[inline(always)]
#[expect(clippy::disallowed_methods, reason = "a test fails if a compiler has other names")]
pub fn rust_name<T: ?Sized>() -> &'static str {
    std::any::type_name::<T>()
}

fn names_hashed(name: &str) -> bool {
    let source =
        name.split('<').find(|path| !path.contains("::iter::adapters::")).unwrap_or_default();
    ["std::collections::hash", "hashbrown::"]
        .iter()
        .any(|path| source.trim_start_matches('&').starts_with(path))
}

pub(super) fn of<I>() -> Order {
    if SORTS.load(Ordering::Relaxed) && is_hashed::<I>() { Order::Sorted } else { Order::Any }
}

/// The order of a map that is written entry by entry, if this process sorts.
#[inline]
pub(super) fn of_entries(owner: &str, len: Option<usize>) -> Option<MapOrder> {
    SORTS.load(Ordering::Relaxed).then(|| MapOrder::new(owner, len))
}

/// Finds out whether a map that is written entry by entry may have a random order. Any other one
/// must keep its order.
#[derive(Clone, Copy, Debug)]
pub struct MapOrder {
    /// True if serde may have merged a collection into this map: by `flatten`, or after an internal
    /// tag.
    is_merged: bool,
    may_be_hashed: bool,
}

impl MapOrder {
    /// Begins a map of a value whose type has the name `owner`.
    #[must_use]
    pub fn new(owner: &str, len: Option<usize>) -> Self {
        let is_wrapper = |path: &str| {
            ["alloc::", "core::", "std::sync::"].iter().any(|start| path.starts_with(start))
        };
        let path = owner
            .split(['<', '>'])
            .map(|path| path.trim_start_matches('&'))
            .find(|path| !is_wrapper(path))
            .unwrap_or_default();
        let may_be_hashed =
            ["::HashMap", "::GenericHashMap", "::DashMap"].iter().any(|name| path.ends_with(name));
        Self { is_merged: len.is_none(), may_be_hashed }
    }

    /// Notes the name of a key's type. A tag is a `str`.
    ///
    /// Serde hides the type of a merged collection. But one that uses `collect_map`, as a `HashMap`
    /// does, has references as keys.
    pub fn note_key(&mut self, key: &str) {
        self.is_merged |= key == "str";
        self.may_be_hashed |=
            self.is_merged && (key.starts_with('&') || key.starts_with("serde_with::"));
    }

    /// Returns whether the entries must be sorted.
    #[must_use]
    pub const fn may_be_hashed(self) -> bool {
        self.may_be_hashed
    }
}

/// Sorts the entries between these offsets, which end with the bytes.
#[cold]
pub(super) fn sort(bytes: &mut [u8], bounds: &[usize]) {
    let mut entries = Vec::from_iter(bounds.windows(2).map(|entry| &bytes[entry[0]..entry[1]]));
    entries.sort_unstable();
    let sorted = entries.concat();
    bytes[bounds[0]..][..sorted.len()].copy_from_slice(&sorted);
}
