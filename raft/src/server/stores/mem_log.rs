//! A log store in memory.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use super::{LogBatch, LogStore};
use crate::server::env::tasks::lock;

/// A [`LogStore`] in memory. Clones share the content, so a server can be started again from it.
#[derive(Clone, Debug, Default)]
pub struct MemLog(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    state: Option<Bytes>,
    records: BTreeMap<u64, Bytes>,
}

impl MemLog {
    /// An empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The indexes of the first and the last record; `None` if there is none.
    #[must_use]
    pub fn first_and_last(&self) -> Option<(u64, u64)> {
        let records = &lock(&self.0).records;
        Some((*records.first_key_value()?.0, *records.last_key_value()?.0))
    }
}

impl LogStore for MemLog {
    fn state(&mut self) -> io::Result<Option<Bytes>> {
        Ok(lock(&self.0).state.clone())
    }

    fn read(&mut self, indexes: Range<u64>, bytes_max: u64) -> io::Result<Vec<Bytes>> {
        let content = lock(&self.0);
        let (mut records, mut bytes) = (Vec::new(), 0);
        for record in indexes.map_while(|index| content.records.get(&index)) {
            records.push(record.clone());
            bytes += record.len() as u64;
            if bytes >= bytes_max {
                break;
            }
        }
        Ok(records)
    }

    fn write(&mut self, batch: &LogBatch) -> io::Result<()> {
        let Content { state, records } = &mut *lock(&self.0);
        records.extend(batch.records().map(|(index, record)| (index, record.clone())));
        *state = Some(batch.state().clone());
        *records = records.split_off(&batch.kept().start);
        records.split_off(&batch.kept().end);
        Ok(())
    }
}
