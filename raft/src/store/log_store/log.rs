//! An open log in a [`LogStore`](super::LogStore): its queue, the batch in flight, and the entries
//! to read back.
//!
//! A truncation or a purge is a batch of its own. So no batch replaces a record that the state
//! before it counts, and a crash in the middle of a batch loses nothing. The store gets its calls
//! in their order, so a read finds all that was handed out before it.
//!
//! Not here: the ids of operations ([`crate::store::wal`]).

use std::collections::VecDeque;
use std::io;

use super::format::{State, decode_records, encode_record};
use super::{Answer, Call, LogBatch, LogOp, LogReply, Stop};
use crate::entry::{Persist, StoredEntry};
use crate::store::fetch::WANTED_MAX;
use crate::store::wal::{BATCH_BYTES, Item};
use crate::store::{StoreError, StoreEvent};
use crate::types::{IoId, LogIndex};

#[derive(Clone, Debug)]
pub(in crate::store) struct OutsideLog {
    /// The state after the last batch that was handed out.
    state: State,
    pub queue: VecDeque<(IoId, Item)>,
    /// The last id in the batch in flight.
    writing: Option<IoId>,
    wanted: VecDeque<LogIndex>,
    /// The first index of the read in flight, and the index after the log at that time.
    reading: Option<(u64, u64)>,
    /// The bytes of all records of this boot.
    pub written_bytes: u64,
}

impl OutsideLog {
    pub(super) const fn new(state: State) -> Self {
        Self {
            state,
            queue: VecDeque::new(),
            writing: None,
            wanted: VecDeque::new(),
            reading: None,
            written_bytes: 0,
        }
    }

    /// The number of durable batches since the log began.
    pub const fn batches(&self) -> u64 {
        self.state.batches - self.writing.is_some() as u64
    }

    /// Requests an entry.
    pub fn want(&mut self, index: LogIndex) {
        let is_noted =
            self.wanted.contains(&index) || self.reading.is_some_and(|(first, _)| first == index.0);
        if !is_noted && self.wanted.len() < WANTED_MAX {
            self.wanted.push_back(index);
        }
    }

    /// The next batch, if values wait and none is in flight.
    pub fn next_write(&mut self) -> Option<LogOp> {
        if self.writing.is_some() {
            return None;
        }
        let is_alone = |item: &Item| {
            matches!(item, Item::Purge { .. } | Item::Persist(Persist::Truncate { .. }))
        };
        let (state, mut records, before) = (&mut self.state, Vec::new(), self.written_bytes);
        while let Some((id, item)) =
            self.queue.pop_front_if(|(_, item)| self.writing.is_none() || !is_alone(item))
        {
            self.writing = Some(id);
            match &item {
                Item::Persist(Persist::HardState(hard_state)) => state.hard_state = *hard_state,
                Item::Persist(Persist::Append(entries)) => {
                    for entry in entries.iter() {
                        assert_eq!(entry.id.index, state.last.next(), "entries follow each other");
                        state.last = entry.id.index;
                        let record = encode_record(entry);
                        self.written_bytes += record.len() as u64;
                        records.push(record);
                    }
                }
                Item::Persist(Persist::Truncate { last }) => {
                    state.last = state.last.min(*last).max(state.purged.index)
                }
                Item::Purge { through, snapshot } if through.index >= state.purged.index => {
                    (state.purged, state.last, state.snapshot) =
                        (*through, state.last.max(through.index), snapshot.clone());
                }
                Item::Purge { .. } => {}
            }
            if is_alone(&item) || self.written_bytes - before >= BATCH_BYTES {
                break;
            }
        }

        self.writing?;
        state.batches += 1;
        Some(LogOp(Call::Write(LogBatch { records, state: state.encode(), kept: state.kept() })))
    }

    /// The next read, if a request waits and none is in flight.
    pub fn next_read(&mut self) -> Option<LogOp> {
        let kept = self.state.kept();
        while self.reading.is_none() {
            let LogIndex(first) = self.wanted.pop_front()?;
            // An entry may have been purged or truncated after the request.
            if kept.contains(&first) {
                self.reading = Some((first, kept.end));
                return Some(LogOp::read(first..kept.end));
            }
        }
        None
    }

    /// Handles the completion of the batch in flight.
    pub fn written(&mut self, result: io::Result<LogReply>) -> Result<StoreEvent, Stop> {
        let doing = "writing a batch";
        match (result.map_err(|error| Stop::failed(doing, &error))?.0, self.writing.take()) {
            (Answer::Written, Some(id)) => Ok(StoreEvent::Durable(id)),
            _ => Err(StoreError::UnexpectedReply { doing }.into()),
        }
    }

    /// Handles the completion of the read in flight.
    pub fn read(&mut self, result: io::Result<LogReply>) -> Result<StoreEvent, Stop> {
        let doing = "reading an entry back";
        let (Answer::Records(records), Some((first, end))) =
            (result.map_err(|error| Stop::failed(doing, &error))?.0, self.reading.take())
        else {
            return Err(StoreError::UnexpectedReply { doing }.into());
        };
        let entries = decode_records(first..end, &records)?.into_iter();
        Ok(StoreEvent::Fetched(
            entries
                .map(|entry| StoredEntry { id: entry.id, payload: Some(entry.payload) })
                .collect(),
        ))
    }
}
