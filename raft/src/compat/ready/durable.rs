//! The interface of a storage from which a [`RawNode`] is restarted.
//!
//! Not here: the one on a disk (`server::stores::FileLog`).

use std::io::{self, ErrorKind};
use std::sync::Arc;

use super::{Batch, MemStorage, RawNode, RestartError, Snapshot, Start, Write};
use crate::entry::{Entry, HardState};
use crate::types::{LogId, LogIndex, Term};

/// A storage for one [`RawNode`]. Each change is durable when its call returns.
///
/// # Errors
/// Any call may fail. After a change has failed, drop the node, and restart it from a storage that
/// was opened again.
pub trait Storage {
    /// The last start, if there was one, and term and vote.
    fn initial_state(&self) -> io::Result<(Option<Start>, HardState)>;

    /// Index of the first entry that is kept.
    fn first_index(&self) -> io::Result<LogIndex>;

    /// Index of the last entry, which may be in the snapshot only; 0 if there is none.
    fn last_index(&self) -> io::Result<LogIndex>;

    /// The term of the entry at an index; 0 for index 0, `None` if it is not kept. The last removed
    /// entry still has one.
    fn term(&self, index: LogIndex) -> io::Result<Option<Term>>;

    /// The entries from `low` up to, but not including, `high`; `None` if not all of them are
    /// there.
    fn entries(&self, low: LogIndex, high: LogIndex) -> io::Result<Option<Vec<Entry>>>;

    /// The newest snapshot.
    fn snapshot(&self) -> io::Result<Option<Snapshot>>;

    /// Replaces the last start. [`Start::encode`] makes bytes of it.
    fn save_start(&mut self, start: &Start) -> io::Result<()>;

    /// Replaces term and vote.
    fn save_state(&mut self, state: HardState) -> io::Result<()>;

    /// Adds entries after the last one.
    fn save_entries(&mut self, entries: &[Entry]) -> io::Result<()>;

    /// Removes the entries after `last`.
    fn truncate(&mut self, last: LogIndex) -> io::Result<()>;

    /// Replaces the snapshot, atomically.
    fn save_snapshot(&mut self, snapshot: &Snapshot) -> io::Result<()>;

    /// Removes the entries up to `head`, which the snapshot covers. A log that ends before `head`
    /// begins anew there.
    fn compact(&mut self, head: LogId) -> io::Result<()>;

    /// Frees files and locks. Later calls may fail.
    fn close(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Persists a batch by the calls above, in the order that it needs.
    fn save_batch(&mut self, batch: &Batch) -> io::Result<()> {
        for run in batch
            .writes()
            .chunk_by(|one, next| matches!((one, next), (Write::Entries(_), Write::Entries(_))))
        {
            match &run[0] {
                Write::Start { config, boot } => {
                    self.save_start(&Start { config: (**config).clone(), boot: *boot })?
                }
                Write::HardState(state) => self.save_state(*state)?,
                Write::Truncate { last } => self.truncate(*last)?,
                Write::Entries(_) => {
                    let entries = run.iter().flat_map(|write| {
                        if let Write::Entries(entries) = write { &**entries } else { &[] }
                    });
                    self.save_entries(&entries.cloned().collect::<Vec<_>>())?;
                }
            }
        }
        batch.snapshot().map_or(Ok(()), |snapshot| self.save_snapshot(snapshot))?;
        batch.log_head().map_or(Ok(()), |head| self.compact(head))
    }
}

impl RawNode {
    /// Like [`Self::restart`], from any storage. The node reads all entries, and keeps them in
    /// memory until they are compacted.
    ///
    /// # Errors
    /// [`NotFound`](ErrorKind::NotFound) if the storage holds no node. Another error if it fails,
    /// or its answers contradict each other.
    pub fn restart_from(
        storage: &(impl Storage + ?Sized),
        applied: LogIndex,
        entropy: u64,
    ) -> io::Result<Self> {
        let (start, hard_state) = storage.initial_state()?;
        let start =
            start.ok_or_else(|| io::Error::new(ErrorKind::NotFound, RestartError::NeverStarted))?;
        let (first, last) = (storage.first_index()?, storage.last_index()?);
        let index = LogIndex(first.0.saturating_sub(1));
        let term = storage.term(index)?.ok_or_else(|| {
            invalid(format!("found no term at index {index}, expected that of the head"))
        })?;
        let entries = storage.entries(first, LogIndex(last.0.saturating_add(1)))?;
        let mut copy = MemStorage::default();
        copy.save_start(&start)?;
        copy.save_state(hard_state)?;
        storage.snapshot()?.map_or(Ok(()), |snapshot| copy.save_snapshot(&snapshot))?;
        copy.compact(LogId { term, index })?;
        copy.save_entries(&entries.unwrap_or_default())?;
        if copy.last_index() != last {
            return Err(invalid(format!(
                "found entries up to index {}, expected all up to {last}",
                copy.last_index()
            )));
        }
        Self::restart(&copy, applied, entropy)
            .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
    }
}

/// A change that does not follow the earlier ones is refused, and changes nothing.
impl Storage for MemStorage {
    fn initial_state(&self) -> io::Result<(Option<Start>, HardState)> {
        Ok((
            self.start().map(|(config, boot)| Start { config: config.clone(), boot }),
            self.hard_state(),
        ))
    }

    fn first_index(&self) -> io::Result<LogIndex> {
        Ok(self.first_index())
    }

    fn last_index(&self) -> io::Result<LogIndex> {
        Ok(self.last_index())
    }

    fn term(&self, index: LogIndex) -> io::Result<Option<Term>> {
        Ok(self.term(index))
    }

    fn entries(&self, low: LogIndex, high: LogIndex) -> io::Result<Option<Vec<Entry>>> {
        Ok(self.entries(low, high))
    }

    fn snapshot(&self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshot().cloned())
    }

    fn save_start(&mut self, Start { config, boot }: &Start) -> io::Result<()> {
        if let Some((known, last)) = self.start().filter(|(known, last)| {
            (known.cluster, known.me) != (config.cluster, config.me) || boot <= last
        }) {
            return Err(invalid(format!(
                "found start {boot} of node {} of cluster {}, expected a later one than {last} of \
                 node {} of cluster {}: a storage that is in use needs `RawNode::restart_from`",
                config.me.node, config.cluster, known.me.node, known.cluster
            )));
        }
        self.write(&Write::Start { config: Box::new(config.clone()), boot: *boot });
        Ok(())
    }

    fn save_state(&mut self, state: HardState) -> io::Result<()> {
        self.write(&Write::HardState(state));
        Ok(())
    }

    fn save_entries(&mut self, entries: &[Entry]) -> io::Result<()> {
        let mut last = self.log.last();
        for Entry { id, .. } in entries {
            if id.index != last.index.next() || id.term < last.term {
                return Err(invalid(format!("found entry {id}, expected one that follows {last}")));
            }
            last = *id;
        }
        entries.iter().for_each(|entry| _ = self.log.append(entry));
        Ok(())
    }

    fn truncate(&mut self, last: LogIndex) -> io::Result<()> {
        self.write(&Write::Truncate { last });
        Ok(())
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot) -> io::Result<()> {
        let (found, head) = (snapshot.last, self.log.head());
        if found.index < head.index {
            return Err(invalid(format!(
                "found a snapshot up to {found}, expected one that covers the removed entries up \
                 to {head}"
            )));
        }
        self.snapshot = Some(Arc::new(snapshot.clone()));
        Ok(())
    }

    fn compact(&mut self, head: LogId) -> io::Result<()> {
        if head.index > self.snapshot.as_ref().map_or(LogIndex(0), |snapshot| snapshot.last.index) {
            return Err(invalid(format!(
                "found no snapshot that covers {head}, expected one for the entries up to there"
            )));
        }
        if let Some(found) = self.log.id_at(head.index).filter(|found| *found != head) {
            return Err(invalid(format!(
                "found entry {found} in the log, expected {head} as its new head"
            )));
        }
        self.log.purge(head);
        Ok(())
    }
}

fn invalid(finding: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, finding)
}
