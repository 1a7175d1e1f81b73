//! The store's data: revisions, items, and the events that change them.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::limits::ITEM_BYTES;

/// The number of a state of the store. An empty store has revision 1, and each change adds one. It
/// jumps at a restore.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Revision(pub u64);

impl Revision {
    /// The revision after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a lease. No id is used twice, also after a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LeaseId(pub u64);

impl fmt::Display for LeaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A key with its value at some revision.
// A snapshot repeats the names of the fields for each item, so they are short there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Item {
    /// The key.
    #[serde(rename = "k")]
    pub key: Bytes,
    /// The value.
    #[serde(rename = "v")]
    pub value: Bytes,
    /// The revision that created the key, after its last deletion.
    #[serde(rename = "c")]
    pub created: Revision,
    /// The revision that changed it last.
    #[serde(rename = "m")]
    pub modified: Revision,
    /// The number of puts since it was created. It is 0 in the event of a deletion.
    #[serde(rename = "n")]
    pub version: u64,
    /// The lease whose end deletes the key.
    #[serde(rename = "l", default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseId>,
}

impl Item {
    /// The bytes with which the item counts against limits.
    pub(super) const fn bytes(&self) -> u64 {
        bytes_of(self.key.len() + self.value.len())
    }

    pub(super) const fn is_deletion(&self) -> bool {
        self.version == 0
    }
}

/// The size at which an item counts, if its key and value have this length together.
pub(super) const fn bytes_of(length: usize) -> u64 {
    length as u64 + ITEM_BYTES
}

/// A put or a deletion of one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Event {
    /// The item afterwards. That of a deletion has only its key and [`Item::modified`].
    #[serde(rename = "i")]
    pub item: Item,
    /// The item before, if there was one and the watch [asks for
    /// it](super::Store::watch_with_previous).
    #[serde(rename = "p", default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<Item>,
}

impl Event {
    /// Returns whether the key was deleted, by a request or by the end of its lease.
    #[must_use]
    pub const fn is_deletion(&self) -> bool {
        self.item.is_deletion()
    }
}

/// All events of one revision that concern a watch, in the order of their transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change<T = Event> {
    /// The revision.
    pub revision: Revision,
    /// At least one event.
    pub events: Arc<[T]>,
}
