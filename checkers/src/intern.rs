//! Gives things numbers, in a table with a fixed hash, so that two runs are equal.
//!
//! The hash does not withstand an adversary. It only has to be fast and the same everywhere.
//! Equality is always tested on the things themselves.
//! Not here: the things that get numbers (`linearizability`, `lookup`).

use std::hash::{Hash, Hasher};

/// An odd number without a pattern (2^64 divided by the golden ratio).
const ODD: u64 = 0x9e37_79b9_7f4a_7c15;

/// Spreads a number over all bits.
pub(crate) fn mix(number: u64) -> u64 {
    let mixed = (number ^ (number >> 32)).wrapping_mul(ODD);
    mixed ^ (mixed >> 29)
}

/// A hasher that multiplies and rotates, eight bytes at a time.
#[derive(Default)]
struct Fixed(u64);

impl Fixed {
    fn add(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_mul(ODD);
    }

    /// Adds the first bytes in four rows, which a processor hashes at the same time. Returns the
    /// last ones, fewer than 32.
    fn add_blocks<'b>(&mut self, bytes: &'b [u8]) -> &'b [u8] {
        let blocks = bytes.chunks_exact(32);
        let rest = blocks.remainder();
        let mut rows = [1, 2, 3, 4].map(Self);
        for block in blocks {
            for (row, word) in rows.iter_mut().zip(block.chunks_exact(8)) {
                row.add(word_of(word));
            }
        }
        rows.iter().for_each(|row| self.add(row.0));
        rest
    }
}

fn word_of(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes.try_into().expect("chunks have eight bytes"))
}

impl Hasher for Fixed {
    fn finish(&self) -> u64 {
        mix(self.0)
    }

    fn write(&mut self, bytes: &[u8]) {
        let bytes = if bytes.len() < 64 { bytes } else { self.add_blocks(bytes) };
        let mut chunks = bytes.chunks_exact(8);
        for chunk in &mut chunks {
            self.add(word_of(chunk));
        }
        let mut last = [0; 8];
        last[..chunks.remainder().len()].copy_from_slice(chunks.remainder());
        self.add(u64::from_le_bytes(last));
    }

    fn write_u8(&mut self, number: u8) {
        self.add(number.into());
    }

    fn write_u32(&mut self, number: u32) {
        self.add(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        self.add(number);
    }

    fn write_usize(&mut self, number: usize) {
        self.add(number as u64);
    }
}

/// The hash of a thing; equal for equal things.
pub(crate) fn hash_of(thing: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = Fixed::default();
    thing.hash(&mut hasher);
    hasher.finish()
}

/// Positions of things in a list of the caller, found by hash.
#[derive(Debug, Clone, Default)]
pub(crate) struct Index {
    /// 0 for an empty cell, else the upper half of the hash and the position plus one.
    cells: Vec<u64>,
    count: usize,
}

impl Index {
    const LEAST: usize = 16;

    /// An index that can take this many things without growing.
    pub(crate) fn with_capacity(count: usize) -> Self {
        let cells = (count * 3 / 2 + 1).next_power_of_two().max(Self::LEAST);
        Self { cells: vec![0; cells], count: 0 }
    }

    /// Finds the position of the thing that has this hash and for which `is_it` is true.
    pub(crate) fn find(&self, hash: u64, mut is_it: impl FnMut(u32) -> bool) -> Option<u32> {
        if self.cells.is_empty() {
            return None;
        }
        let mask = self.cells.len() - 1;
        let mut at = low(hash) & mask;
        while self.cells[at] != 0 {
            let (tag, place) = (
                self.cells[at] >> 32,
                u32::try_from((self.cells[at] & LOW) - 1).unwrap_or(u32::MAX),
            );
            if tag == hash >> 32 && is_it(place) {
                return Some(place);
            }
            at = (at + 1) & mask;
        }
        None
    }

    /// Adds the position of a new thing. `hash_at` returns the hash of the thing at any position.
    pub(crate) fn insert(&mut self, hash: u64, place: u32, hash_at: &dyn Fn(u32) -> u64) {
        if self.cells.len() * 2 <= self.count * 3 {
            let cells = (self.cells.len() * 2).max(Self::LEAST);
            let old = std::mem::replace(&mut self.cells, vec![0; cells]);
            for cell in old.into_iter().filter(|cell| *cell != 0) {
                let place = u32::try_from((cell & LOW) - 1).unwrap_or(u32::MAX);
                self.put(hash_at(place), place);
            }
        }
        self.count += 1;
        self.put(hash, place);
    }

    fn put(&mut self, hash: u64, place: u32) {
        let mask = self.cells.len() - 1;
        let mut at = low(hash) & mask;
        while self.cells[at] != 0 {
            at = (at + 1) & mask;
        }
        self.cells[at] = (hash >> 32 << 32) | (u64::from(place) + 1);
    }

    /// Memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.cells.len() * 8
    }
}

const LOW: u64 = 0xffff_ffff;

/// The part of a hash that chooses a cell.
fn low(hash: u64) -> usize {
    (hash & LOW) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_inserted_is_found_also_after_growing() {
        let words: Vec<String> = (0..1000).map(|number| format!("word {number}")).collect();
        let mut index = Index::default();
        for (place, word) in (0..).zip(&words) {
            let hash = hash_of(word);
            assert_eq!(index.find(hash, |other| words[other as usize] == *word), None);
            index.insert(hash, place, &|other| hash_of(&words[other as usize]));
        }
        for (place, word) in (0..).zip(&words) {
            assert_eq!(
                index.find(hash_of(word), |other| words[other as usize] == *word),
                Some(place)
            );
        }
    }

    #[test]
    fn equal_hashes_are_told_apart_by_the_things() {
        let mut index = Index::with_capacity(4);
        index.insert(7, 0, &|_| 7);
        index.insert(7, 1, &|_| 7);
        assert_eq!(index.find(7, |place| place == 1), Some(1));
        assert_eq!(index.find(7, |place| place == 2), None);
    }
}
