//! The watches of a client that have all events so far.
//!
//! They share one position, so a write of another key moves them all at once. They are sorted by
//! their *stems*: the prefix that all keys of a watch share. So a changed key finds its watches
//! without a look at the others.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use super::item::Revision;
use super::keys::{Keys, shared_length};
use super::pages::Want;
use super::pump::Readers;
use crate::mutants::mutant;

#[derive(Default)]
pub(super) struct Quiet {
    by_stem: BTreeMap<Bytes, Vec<(Want, Readers)>>,
    pub count: usize,
    /// No watch has an event between its own position and this revision.
    pub next: Revision,
}

impl Quiet {
    /// Adds a watch that is at the beginning of a revision.
    pub fn add(&mut self, want: Want, readers: Readers) {
        if self.count == 0 || want.from.0 < self.next || mutant!(QuietWatchesFollowTheNewest) {
            self.next = want.from.0;
        }
        self.count += 1;
        self.by_stem
            .entry(want.keys.stem())
            .or_insert_with(|| Vec::with_capacity(1))
            .push((want, readers));
    }

    /// Takes out the watches that concern any of these keys.
    pub fn take(&mut self, touched: &Keys) -> Vec<(Want, Readers)> {
        let mut taken = Vec::new();
        for stem in self.stems(touched) {
            let Some(watches) = self.by_stem.get_mut(&stem) else { continue };
            taken.extend(watches.extract_if(.., |(want, _)| want.keys.overlaps(touched)));
            if watches.is_empty() {
                self.by_stem.remove(&stem);
            }
        }
        taken.iter_mut().for_each(|(want, _)| want.from = want.from.max((self.next, 0)));
        self.count -= taken.len();
        taken
    }

    /// Removes the watches that were dropped.
    pub fn sweep(&mut self) {
        self.by_stem
            .values_mut()
            .for_each(|watches| watches.retain_mut(|(_, readers)| readers.sweep()));
        self.by_stem.retain(|_, watches| !watches.is_empty());
        self.count = self.by_stem.values().map(Vec::len).sum();
    }

    /// The stems among some keys, and those that are a prefix of the first key.
    fn stems(&self, keys: &Keys) -> Vec<Bytes> {
        let mut stems = Vec::from_iter(
            self.by_stem.range::<[u8], _>(keys.bounds()).map(|(stem, _)| stem.clone()),
        );
        let (first, mut end) = (keys.first(), Bound::Excluded(&keys.first()[..]));
        while let Some((stem, _)) =
            self.by_stem.range::<[u8], _>((Bound::Unbounded, end)).next_back()
            && !mutant!(QuietPrefixIsNotWoken)
        {
            end = if first.starts_with(stem) {
                stems.push(stem.clone());
                Bound::Excluded(stem)
            } else {
                Bound::Included(&first[..shared_length(first, stem)])
            };
        }
        stems
    }
}
