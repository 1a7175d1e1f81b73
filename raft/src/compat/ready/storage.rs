//! The data that a node persists, the receipts for it, and a storage in memory from which a node
//! can be restarted.

use std::sync::Arc;

use super::Snapshot;
use crate::config::Config;
use crate::core::{Core, Restored};
use crate::entry::{Entries, Entry, HardState, Persist};
use crate::log_view::{LogView, View};
use crate::types::{BootNumber, LogId, LogIndex, NodeId, Term};

/// One change to persist. The content of a storage is the result of all changes in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// The first write of every boot: the settings and the number of starts. With it, a node can be
    /// restarted without being configured again.
    Start {
        /// The settings.
        config: Box<Config>,
        /// Counts from 1.
        boot: BootNumber,
    },
    /// Term and vote, which replace the earlier ones.
    HardState(HardState),
    /// New entries after the log's end.
    Entries(Entries),
    /// All entries after `last` are removed.
    Truncate {
        /// The log's new last index.
        last: LogIndex,
    },
}

impl From<Persist> for Write {
    fn from(what: Persist) -> Self {
        match what {
            Persist::HardState(hard_state) => Self::HardState(hard_state),
            Persist::Append(entries) => Self::Entries(entries),
            Persist::Truncate { last } => Self::Truncate { last },
        }
    }
}

/// Data that become durable together. Persist them in this order, sync, then call
/// [`Batch::persisted`]:
///
/// 1. the [writes](Batch::writes), in order;
/// 2. the [snapshot](Batch::snapshot), which is rare;
/// 3. the [log's head](Batch::log_head), which comes with it.
///
/// A state machine must have installed the snapshot to [restore](Batch::restore) by then, too.
/// Committed entries come out again when the batch is confirmed.
///
/// If the data cannot be made durable, drop the node. Messages that depend on them are then never
/// sent.
#[derive(Debug)]
#[must_use = "nothing that depends on it will ever be sent"]
pub struct Batch {
    content: Content,
    receipt: Persisted,
}

/// The data in a batch.
#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    pub writes: Vec<Write>,
    /// A snapshot to persist, and the log's new head.
    pub snapshot: Option<(Arc<Snapshot>, LogId)>,
    /// A snapshot for the state machine.
    pub restore: Option<Arc<Snapshot>>,
}

/// The receipt for a durable batch. There is one per batch, and it cannot be made by hand.
#[derive(Debug)]
#[must_use = "the node must be told: RawNode::persisted"]
pub struct Persisted {
    node: NodeId,
    boot: BootNumber,
    number: u64,
}

impl Batch {
    pub(super) const fn new(core: &Core, number: u64, content: Content) -> Self {
        let (node, boot) = core.identity();
        Self { content, receipt: Persisted { node, boot, number } }
    }

    /// The writes, in order.
    #[must_use]
    pub fn writes(&self) -> &[Write] {
        &self.content.writes
    }

    /// A snapshot to persist. It replaces the one before.
    #[must_use]
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.content.snapshot.as_ref().map(|(snapshot, _)| &**snapshot)
    }

    /// The last entry before the log's new beginning. It comes with a snapshot. Entries up to it
    /// are removed after the snapshot, or after the sync. A log that ends before it begins anew
    /// there.
    #[must_use]
    pub fn log_head(&self) -> Option<LogId> {
        self.content.snapshot.as_ref().map(|(_, head)| *head)
    }

    /// A snapshot that replaces the state machine's whole state, because the log no longer has the
    /// entries that the state machine lacks. It comes from a leader, or at a restart from the
    /// storage.
    #[must_use]
    pub fn restore(&self) -> Option<&Snapshot> {
        self.content.restore.as_deref()
    }

    /// The term and vote that it ends with, if it has any.
    #[must_use]
    pub fn hard_state(&self) -> Option<HardState> {
        self.writes()
            .iter()
            .rev()
            .find_map(|write| if let Write::HardState(state) = write { Some(*state) } else { None })
    }

    pub(super) fn into_parts(self) -> (Vec<Write>, Persisted) {
        (self.content.writes, self.receipt)
    }

    /// Confirms that the whole batch is durable, and returns its receipt.
    pub fn persisted(self) -> Persisted {
        self.receipt
    }
}

impl Persisted {
    pub(super) fn is_of(&self, core: &Core) -> bool {
        core.identity() == (self.node, self.boot)
    }

    pub(super) const fn number(&self) -> u64 {
        self.number
    }
}

/// A storage in memory, with the usual queries.
///
/// A node is restarted from it. A caller with a disk uses another [`Storage`](super::Storage), or
/// reads its writes back into this one.
#[derive(Clone, Debug, Default)]
pub struct MemStorage {
    start: Option<(Config, BootNumber)>,
    hard_state: HardState,
    pub(super) snapshot: Option<Arc<Snapshot>>,
    pub(super) log: LogView,
}

impl MemStorage {
    /// Persists a batch.
    ///
    /// # Panics
    /// If it does not follow the earlier ones.
    pub fn save(&mut self, batch: &Batch) {
        batch.writes().iter().for_each(|write| self.write(write));
        if let Some((snapshot, head)) = &batch.content.snapshot {
            self.write_snapshot(snapshot.clone(), *head);
        }
    }

    /// Applies a snapshot, and removes the log's entries up to `head`. A log that ends before
    /// `head` begins anew there. So a caller that reads its disk back begins with the snapshot. It
    /// continues with the entries after `head`, and leaves out earlier ones that a crash has kept.
    pub fn write_snapshot(&mut self, snapshot: impl Into<Arc<Snapshot>>, head: LogId) {
        self.snapshot = Some(snapshot.into());
        self.log.purge(head);
    }

    /// Applies a write. [`Self::save`] applies all that a batch has.
    ///
    /// # Panics
    /// If the write does not follow the earlier ones.
    pub fn write(&mut self, write: &Write) {
        match write {
            Write::Start { config, boot } => self.start = Some(((**config).clone(), *boot)),
            Write::HardState(hard_state) => self.hard_state = *hard_state,
            Write::Entries(entries) => entries.iter().for_each(|entry| _ = self.log.append(entry)),
            Write::Truncate { last } => self.log.truncate(*last),
        }
    }

    /// Term and vote.
    #[must_use]
    pub const fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The newest snapshot.
    #[must_use]
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_deref()
    }

    /// Index of the first entry that is kept.
    #[must_use]
    pub const fn first_index(&self) -> LogIndex {
        self.log.head().index.next()
    }

    /// Index of the last entry, which may be in the snapshot only; 0 if there is none.
    #[must_use]
    pub const fn last_index(&self) -> LogIndex {
        self.log.last().index
    }

    /// The term of the entry at an index; 0 for index 0, `None` after the end. The last removed
    /// entry still has one.
    #[must_use]
    pub fn term(&self, index: LogIndex) -> Option<Term> {
        self.log.term_at(index)
    }

    /// The entries from `low` up to, but not including, `high`; `None` if not all of them are
    /// there.
    #[must_use]
    pub fn entries(&self, low: LogIndex, high: LogIndex) -> Option<Vec<Entry>> {
        let entry = |index| {
            let (id, payload) =
                (self.log.id_at(LogIndex(index))?, self.log.payload(LogIndex(index)));
            if let View::Ready(payload) = payload {
                Some(Entry { id, payload: payload.clone() })
            } else {
                None
            }
        };
        (low.0..high.0).map(entry).collect()
    }

    pub(super) fn start(&self) -> Option<(&Config, BootNumber)> {
        self.start.as_ref().map(|(config, boot)| (config, *boot))
    }

    pub(super) fn restored(&self) -> (Restored, Option<Arc<Snapshot>>) {
        (Restored { hard_state: self.hard_state, log: self.log.clone() }, self.snapshot.clone())
    }
}
