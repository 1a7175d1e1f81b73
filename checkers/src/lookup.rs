//! A map for values that are only looked up by key.
//!
//! A B-tree is much code, which is compiled again for each pair of types. This map is a list with
//! an [`Index`].
//! Not here: removal and iteration.

use crate::intern::{Index, hash_of};
use std::borrow::Borrow;
use std::hash::Hash;

/// Values by key.
#[derive(Debug, Clone)]
pub(crate) struct Lookup<K, V> {
    entries: Vec<(K, V)>,
    index: Index,
}

impl<K, V> Default for Lookup<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new(), index: Index::default() }
    }
}

impl<K: Eq + Hash, V> Lookup<K, V> {
    /// Returns the value of a key.
    pub(crate) fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        if self.entries.is_empty() {
            return None;
        }
        let place = self
            .index
            .find(hash_of(key), |place| self.entries[place as usize].0.borrow() == key)?;
        Some(&self.entries[place as usize].1)
    }

    /// Returns the value of a key. A new key gets the value `first`.
    pub(crate) fn or_insert(&mut self, key: K, first: V) -> &mut V {
        let Self { entries, index } = self;
        let hash = hash_of(&key);
        let place =
            index.find(hash, |place| entries[place as usize].0 == key).unwrap_or_else(|| {
                let place =
                    u32::try_from(entries.len()).expect("memory ends before the numbers do");
                index.insert(hash, place, &|place| hash_of(&entries[place as usize].0));
                entries.push((key, first));
                place
            });
        &mut entries[place as usize].1
    }

    /// Returns the number of keys.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }
}
