//! A member's knowledge of the objects that each index lacks.
//!
//! It is derived from the [lists](super::layout) of the present objects, so it covers the writes of
//! any client and any release.
//! Not here: the client that asks for it ([`super::unindexed`]).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::layout::{lacks, prefix_of, split};
use crate::mutants::mutant;
use crate::objects::error::Error;
use crate::objects::item::{Item, Revision};
use crate::objects::keys::{Keys, copy};
use crate::objects::machine::Objects;

/// The maximum number of keys in one answer.
pub(super) const KEYS_MAX: usize = 400;

/// The keys of a table's objects, by the prefixes of the indexes that their writers knew.
type Groups = BTreeMap<BTreeSet<Bytes>, BTreeSet<Bytes>>;

/// The groups of each table, by the prefix of its objects.
#[derive(Debug, Default)]
pub(in crate::objects) struct Coverage(BTreeMap<Bytes, Groups>);

impl Coverage {
    /// Notes a put or a deletion of any key.
    pub fn note(&mut self, Item { key, value, .. }: &Item) {
        let Some(table) = prefix_of(key).filter(|prefix| prefix.ends_with(b"\0\0")) else { return };
        let groups = self.0.entry(key.slice_ref(table)).or_default();
        groups.retain(|_, keys| !(keys.remove(key) && keys.is_empty()));
        if let Ok((list, _)) = split(value) {
            groups
                .entry(list.iter().filter_map(|entry| prefix_of(entry)).map(copy).collect())
                .or_default()
                .insert(key.clone());
        } else if groups.is_empty() {
            self.0.remove(table);
        }
    }
}

impl Objects {
    /// The first keys in a range of one table whose objects an index lacks at a revision.
    pub(in crate::objects) fn unindexed(
        &self,
        index: &[u8],
        keys: &Keys,
        revision: Revision,
    ) -> Result<Vec<Bytes>, Error> {
        self.history.keeps(revision)?;
        let was_lacking = |key: &&Bytes| {
            self.history.get_at(key, revision).is_some_and(|item| lacks(&item.value, index))
        };
        let changed = self.history.chunks.from((revision.next(), 0)).map(|version| &version.0.key);
        let changed = changed.filter(|key| keys.contains(key) && !mutant!(ViewTrustsALaterIndex));
        let mut found = BTreeSet::from_iter(changed.filter(was_lacking));
        let groups = prefix_of(keys.first())
            .and_then(|table| self.coverage.0.get(table))
            .into_iter()
            .flatten();
        for (_, lacking) in groups.filter(|(indexes, _)| !indexes.contains(index)) {
            found
                .extend(lacking.range::<[u8], _>(keys.bounds()).filter(was_lacking).take(KEYS_MAX));
        }
        Ok(found.into_iter().take(KEYS_MAX).cloned().collect())
    }
}
