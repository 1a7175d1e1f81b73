//! The test of a [`LogStore`].

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;

use super::{ContractError, compare, require, sample, step};
use crate::server::stores::{LogBatch, LogStore};

/// An index that needs more than 32 bits.
const FAR: u64 = 5 << 32;

/// The batches: a name, the records that are kept, and the number and the length of the new ones.
const SCRIPT: [(&str, Range<u64>, u64, usize); 14] = [
    ("the first state", 1..1, 0, 0),
    ("the first record", 1..2, 1, 40),
    ("a vote without records", 1..2, 0, 0),
    ("many records", 1..301, 299, 60),
    ("a truncation", 1..250, 0, 0),
    ("shorter records in the place of truncated ones", 1..260, 10, 30),
    ("a purge", 100..260, 0, 0),
    ("long records", 100..262, 2, 1_200_000),
    ("a truncation of all records", 100..100, 0, 0),
    ("records after that truncation", 100..103, 3, 50),
    ("a purge of all records", 103..103, 0, 0),
    ("records after that purge", 103..105, 2, 50),
    ("a purge beyond the last record", FAR - 2..FAR - 2, 0, 0),
    ("records after a gap", FAR - 2..FAR + 3, 5, 50),
];

/// Tests a [`LogStore`] against its contract: appends, truncations, purges, limits of reads, and
/// the content after it is opened again. It cannot tell whether a store syncs, nor in which order.
///
/// `open` must return the same store each time, which is empty at first. The one before is dropped
/// by then. The test leaves data in it.
///
/// # Errors
/// The first wrong answer, error or panic of the store.
pub fn check_log_store<L: LogStore>(
    mut open: impl FnMut() -> io::Result<L>,
) -> Result<(), ContractError> {
    let mut model = Model::default();
    let mut store = step("opening an empty store", &mut open)?;
    step("in an empty store", || model.compare(&mut store))?;
    for (number, (name, kept, count, len)) in SCRIPT.into_iter().enumerate() {
        let records = (kept.end - count..kept.end)
            .map(|index| sample(&format!("{index} of batch {number} "), len))
            .collect();

        // States become longer and shorter.
        let batch = LogBatch {
            records,
            state: sample(&format!("state {number} "), 100 + number % 3 * 3_000),
            kept,
        };
        step(&format!("writing {name}"), || store.write(&batch))?;
        model.write(&batch);
        step(&format!("after {name}"), || model.compare(&mut store))?;

        // A truncation and the batch after it also meet in one opening, where a cache may be stale.
        if !name.starts_with("a truncation of") && name != "many records" {
            drop(store);
            store = step(&format!("opening it again after {name}"), &mut open)?;
            step(&format!("opened again after {name}"), || model.compare(&mut store))?;
        }
    }
    Ok(())
}

#[derive(Default)]
struct Model {
    state: Option<Bytes>,
    records: BTreeMap<u64, Bytes>,
    kept: Range<u64>,
}

impl Model {
    fn write(&mut self, batch: &LogBatch) {
        self.records.extend(batch.records().map(|(index, record)| (index, record.clone())));
        (self.state, self.kept) = (Some(batch.state().clone()), batch.kept());
    }

    fn compare(&self, store: &mut impl LogStore) -> io::Result<()> {
        compare("the state", store.state()?.as_ref(), self.state.as_ref())?;
        let Range { start, end } = self.kept;
        if start == end {
            return Ok(());
        }

        let mut next = start;
        while next < end {
            next += self.read(store, next..end, u64::MAX)?;
        }

        let middle = start.midpoint(end);
        for (indexes, bytes_max) in [
            (middle..middle + 1, u64::MAX),
            (end - 1..end, 1),
            (start..end, 1),
            (start..end, 1_000),
        ] {
            self.read(store, indexes, bytes_max)?;
        }
        Ok(())
    }

    /// Compares one read. Returns the number of its records.
    fn read(
        &self,
        store: &mut impl LogStore,
        indexes: Range<u64>,
        bytes_max: u64,
    ) -> io::Result<u64> {
        let records = store.read(indexes.clone(), bytes_max)?;
        let (count, most) = (records.len() as u64, indexes.end - indexes.start);
        require((1..=most).contains(&count), || {
            format!("read of {indexes:?}: found {count} records, expected 1 to {most}")
        })?;
        let bytes: u64 = records.iter().rev().skip(1).map(|record| record.len() as u64).sum();
        require(bytes < bytes_max, || {
            format!(
                "read of {indexes:?}: found {bytes} bytes before the last record, expected fewer \
                 than {bytes_max}"
            )
        })?;
        for (index, record) in indexes.zip(&records) {
            compare(&format!("record {index}"), Some(record), self.records.get(&index))?;
        }
        Ok(count)
    }
}
