//! Copies the content of a [`LogStore`] into a built-in log.
//!
//! Not here: snapshots and the folders (`server/stores/export.rs`).

use std::io;

use super::format::{State, decode_records};
use super::{LogStore, Stop};
use crate::entry::Persist;
use crate::store::Options;
use crate::store::blocking::BlockingWal;
use crate::store::revival::Execute;
use crate::store::snapshot::SnapshotHeader;
use crate::types::BootNumber;

const BATCH_BYTES: u64 = 1 << 20;

/// A built-in log that has none of the store's content yet.
pub(crate) struct Export<'a> {
    store: &'a mut dyn LogStore,
    state: State,
    wal: BlockingWal,
}

impl<'a> Export<'a> {
    /// Begins the log in an empty folder.
    pub fn begin(
        store: &'a mut dyn LogStore,
        boot: BootNumber,
        new: &mut Execute<'_>,
    ) -> io::Result<Self> {
        let state = store.state()?.ok_or_else(|| {
            io::Error::other("found an empty log store, expected that of a member")
        })?;
        let state = State::decode(&state).map_err(invalid)?;
        let options = Options { initialize: true, ..Options::new(state.owner) };
        Ok(Self {
            store,
            state,
            wal: BlockingWal::boot(options, boot, new).map_err(io::Error::other)?.0,
        })
    }

    /// Writes the vote and all entries. They are durable on return.
    pub fn finish(self, new: &mut Execute<'_>) -> io::Result<()> {
        let Self { store, state, mut wal } = self;
        if state.purged.index.0 > 0 {
            // The trailing entries stay, so an older snapshot can stand in for a damaged one.
            let header = SnapshotHeader {
                last: state.purged,
                ..SnapshotHeader::decode(&state.snapshot).map_err(io::Error::other)?
            };
            wal.write(new, |wal, id| wal.publish(id, header.last, header.encode().into()))
                .map_err(io::Error::other)?;
        }

        wal.persist(Persist::HardState(state.hard_state), new).map_err(io::Error::other)?;
        let mut unread = state.kept();
        while !unread.is_empty() {
            let entries = decode_records(unread.clone(), &store.read(unread.clone(), BATCH_BYTES)?)
                .map_err(invalid)?;
            unread.start += entries.len() as u64;
            wal.persist(Persist::Append(entries.into()), new).map_err(io::Error::other)?;
        }
        Ok(())
    }
}

fn invalid(stop: Stop) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, stop.cause)
}
