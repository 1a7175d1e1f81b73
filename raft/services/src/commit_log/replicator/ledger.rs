//! A replicator's log, and its knowledge of which records it has. All decisions are here, and none
//! of them waits for a network.
//!
//! Each record has a *tag*: its origin, and its number there. The tag travels and is stored with
//! the record, and a log takes each tag once. So records do not loop, whoever follows whom. Each
//! start draws a new origin, so a server that was restored from a backup gives no tag twice.
//!
//! The known tags are a note of the log. A start adds those of the records after the note. A cursor
//! only saves work: a lost or wrong one costs a second transfer, and no second copy.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::files::Disk;

use super::ReplicatorError;
use crate::commit_log::local::Tag;
use crate::commit_log::{Log, LogError, Record, decode, encode};
use crate::mutants::mutant;

/// The note is written again after this many bytes of records were appended or received. A start
/// reads at most as many.
const NOTE_AFTER_BYTES: usize = 16 << 20;

/// A record counts towards that with this many bytes more than it has.
const RECORD_BYTES: usize = 32;

/// The limits of one batch.
pub(super) const BATCH_BYTES: u64 = 1 << 20;
const BATCH_RECORDS: usize = 8_192;

pub(super) struct Ledger {
    pub log: Log<AnyDisk>,
    note: Note,
    /// The tag of the next record of this server's own.
    next: Tag,
    unnoted_bytes: usize,
}

pub(super) struct AnyDisk(pub Box<dyn Disk + Send>);

impl Disk for AnyDisk {
    fn execute(&mut self, op: &DiskOp) -> Result<DiskReply, DiskError> {
        self.0.execute(op)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Note {
    name: String,
    seen: Seen,
    sources: BTreeMap<String, Followed>,
}

/// A server that is followed.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Followed {
    pub address: String,
    pub cursor: Cursor,
    pub missed: u64,
    /// The identity of its log, as in [`Batch`].
    #[serde(default)]
    log: Option<u64>,
}

/// A place in another server's log.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    pub offset: u64,
    /// The tag of the record before that offset. A log with another one there was replaced.
    behind: Option<Tag>,
}

/// The answer to a [`Cursor`].
#[derive(Serialize, Deserialize)]
pub(super) struct Batch {
    pub from: u64,
    pub records: Vec<(Tag, Bytes)>,
    /// The end of the source's log.
    pub end: u64,
    /// The identity of that log. Older releases tell none.
    #[serde(default)]
    log: Option<u64>,
}

/// A set of tags, as runs of numbers: the first tag of each run, and its last number.
#[derive(Default, Serialize, Deserialize)]
struct Seen(BTreeMap<Tag, u64>);

impl Seen {
    fn contains(&self, tag @ (origin, number): Tag) -> bool {
        self.0.range((origin, 0)..=tag).next_back().is_some_and(|(_, last)| number <= *last)
    }

    fn insert(&mut self, tag @ (origin, number): Tag) {
        match self
            .0
            .range_mut((origin, 0)..=tag)
            .next_back()
            .filter(|(_, last)| number <= last.saturating_add(1))
        {
            Some((_, last)) => *last = number.max(*last),
            None => drop(self.0.insert(tag, number)),
        }
    }
}

impl Ledger {
    pub fn open(mut log: Log<AnyDisk>, name: &str, origin: u64) -> Result<Self, ReplicatorError> {
        let (bytes, noted) = log.note();
        let note = if bytes.is_empty() {
            Some(Note { name: name.to_owned(), ..Note::default() })
        } else {
            decode(&bytes)
        };
        let unknown = || {
            ReplicatorError::Settings(
                "found the log of a later release's replicator, expected one of this".to_owned(),
            )
        };
        let mut note = note.ok_or_else(unknown)?;
        if note.name != name {
            return Err(ReplicatorError::Settings(format!(
                "found the log of the server {:?}, expected that of {name:?}",
                note.name
            )));
        }

        let mut from = noted.max(log.lowest());
        while from < log.next() && !mutant!(ReplicatorForgetsItsTail) {
            from = match log.read_batch(from, BATCH_RECORDS, BATCH_BYTES) {
                Err(LogError::Damaged(damage)) if log.options().accepts_damage => {
                    damage.records.end.max(from + 1)
                }
                records => {
                    let records = records?;
                    records.iter().for_each(|record| note.seen.insert(log.tag_of(record)));
                    from + records.len() as u64
                }
            };
        }

        let mut ledger = Self { log, note, next: (origin, 0), unnoted_bytes: 0 };
        ledger.write_note()?;
        Ok(ledger)
    }

    pub fn write_note(&mut self) -> Result<(), LogError> {
        self.unnoted_bytes = 0;
        self.log.set_note(encode(&self.note, Vec::new()).into())
    }

    pub const fn sources(&self) -> &BTreeMap<String, Followed> {
        &self.note.sources
    }

    /// Follows a server at an address, or no longer. A known server keeps its cursor.
    pub fn follow(&mut self, name: &str, address: Option<&str>) -> Result<(), LogError> {
        let before = self.note.sources.clone();
        match address {
            Some(address) => {
                self.note.sources.entry(name.to_owned()).or_default().address = address.to_owned()
            }
            None => drop(self.note.sources.remove(name)),
        }
        self.write_note().inspect_err(|_| self.note.sources = before)
    }

    /// Appends records of this server's own.
    pub fn append(&mut self, records: Vec<Bytes>) -> Result<Range<u64>, LogError> {
        let (origin, first) = self.next;
        let offsets =
            self.add(&Vec::from_iter((first..).map(|number| (origin, number)).zip(records)))?;
        self.next.1 += offsets.end - offsets.start;
        Ok(offsets)
    }

    /// Appends the records that the log has never had. They are durable before anybody can read
    /// them.
    fn add(&mut self, records: &[(Tag, Bytes)]) -> Result<Range<u64>, LogError> {
        // The note comes first, so that an error never follows an append that has taken effect.
        if self.unnoted_bytes >= NOTE_AFTER_BYTES {
            self.write_note()?;
        }
        let new = records.iter().filter(|(tag, _)| !self.note.seen.contains(*tag));
        let offsets =
            self.log.append_tagged(new.map(|(tag, payload)| (Some(*tag), &payload[..])))?;
        self.log.sync()?;
        for (tag, payload) in records {
            self.note.seen.insert(*tag);
            self.unnoted_bytes += payload.len() + RECORD_BYTES;
        }
        Ok(offsets)
    }

    /// Durably copies the batch with which a source has answered the cursor `asked`. Returns the
    /// cursor to ask with next. A server that has left meanwhile adds nothing.
    pub fn copy(
        &mut self,
        name: &str,
        asked: Cursor,
        Batch { from, records, log, .. }: &Batch,
    ) -> Result<Cursor, LogError> {
        let Some(mut source) = self.note.sources.get(name).cloned() else {
            return Ok(Cursor::default());
        };
        // The work of an aborted task is still done. So its batch may come after `leave` and `join`
        // have reset the cursor, and all records before the batch would count as missed.
        if asked != source.cursor {
            return Ok(source.cursor);
        }

        // A log from a backup has the same identity, and begins with a known record.
        let went_back = *from < source.cursor.offset
            && records.first().is_none_or(|(tag, _)| !self.note.seen.contains(*tag));
        if went_back || source.log.zip(*log).is_some_and(|(before, now)| before != now) {
            source.cursor = Cursor::default();
        }
        self.add(records)?;
        let Cursor { offset, behind } = source.cursor;
        if *from > offset {
            tracing::warn!(target: "squall", "the server {name:?} has removed its records \
                                              {offset}..{from} before they were copied");
            source.missed = source.missed.saturating_add(from - offset);
        }
        let behind = records.last().map(|(tag, _)| *tag).or(behind.filter(|_| *from == offset));
        let cursor = Cursor { offset: from.saturating_add(records.len() as u64), behind };
        self.note.sources.insert(name.to_owned(), Followed { cursor, log: *log, ..source });
        Ok(cursor)
    }

    /// The batch after a follower's cursor. It begins at the lowest record if the cursor does not
    /// fit this log.
    pub fn serve(&mut self, Cursor { offset, behind }: Cursor) -> Result<Batch, LogError> {
        let (lowest, end) = (self.log.lowest(), self.log.next());
        let before = if lowest < offset && offset <= end {
            self.log.read_batch(offset - 1, 1, 0)?.pop()
        } else {
            None
        };
        let from = if before.is_some_and(|record| Some(self.log.tag_of(&record)) == behind) {
            offset
        } else {
            lowest
        };
        let records = self
            .read(from)?
            .into_iter()
            .map(|record| (self.log.tag_of(&record), record.payload))
            .collect();
        Ok(Batch { from, records, end, log: Some(self.log.identity()) })
    }

    pub fn read(&mut self, from: u64) -> Result<Vec<Record>, LogError> {
        self.log.read_batch(from, BATCH_RECORDS, BATCH_BYTES)
    }

    pub fn truncate(&mut self, lowest: u64) -> Result<(), LogError> {
        // A start could no longer read the tags of the removed records.
        self.write_note()?;
        self.log.truncate(lowest)
    }
}
