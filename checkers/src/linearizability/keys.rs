//! Groups operations by object: keys get numbers, and each key has the positions of its operations.
//!
//! Not here: the use of the operations on one key (`partition`).

use super::partition::position;
use crate::intern::{Index, hash_of};
use crate::mutants::mutant;
use crate::sort::Swaps;
use std::borrow::Cow;
use std::hash::Hash;

/// Keys in the order in which they first occurred.
#[derive(Debug)]
pub(super) struct Keys<K> {
    keys: Vec<K>,
    index: Index,
}

impl<K> Default for Keys<K> {
    fn default() -> Self {
        Self { keys: Vec::new(), index: Index::default() }
    }
}

impl<K: Clone + Eq + Hash> Keys<K> {
    /// Returns the number of a key; the next number if the key is new.
    pub(super) fn number(&mut self, key: Cow<'_, K>) -> usize {
        let Self { keys, index } = self;
        let is_one = mutant!(KeysAreOne);
        let hash = if is_one { 0 } else { hash_of(&*key) };
        let number =
            index.find(hash, |known| is_one || keys[known as usize] == *key).unwrap_or_else(|| {
                let new = position(keys.len());
                index.insert(hash, new, &|known| hash_of(&keys[known as usize]));
                keys.push(key.into_owned());
                new
            });
        number as usize
    }

    /// Returns the keys by number.
    pub(super) fn into_vec(self) -> Vec<K> {
        self.keys
    }
}

/// The operations on one key. There is at least one.
#[derive(Debug, Default)]
pub(crate) struct OfKey {
    /// Their positions in the history.
    pub places: Vec<u32>,
    /// The number of those that did not fail.
    pub judged: usize,
}

/// Groups the operations of a history, one after the other.
pub(super) struct Grouping<K> {
    keys: Keys<K>,
    groups: Vec<OfKey>,
    next_place: u32,
}

impl<K: Clone + Ord + Hash> Grouping<K> {
    pub(super) fn new() -> Self {
        Self { keys: Keys::default(), groups: Vec::new(), next_place: 0 }
    }

    pub(super) fn add(&mut self, key: Cow<'_, K>, has_failed: bool) {
        let number = self.keys.number(key);
        if number == self.groups.len() {
            self.groups.push(OfKey::default());
        }
        let group = &mut self.groups[number];
        group.places.push(self.next_place);
        group.judged += usize::from(!has_failed);
        self.next_place += 1;
    }

    /// Returns the groups, with keys in ascending order.
    pub(super) fn sorted(mut self) -> Vec<OfKey> {
        let keys = self.keys.into_vec();
        Swaps::by(keys.len(), &|one, other| keys[one].cmp(&keys[other])).apply(&mut self.groups);
        self.groups
    }
}
