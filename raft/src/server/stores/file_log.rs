//! The built-in log as the [`Storage`] of a [`RawNode`](crate::compat::ready::RawNode).
//!
//! Two files are stored beside the segments: `settings` and `snapshot`. Each is replaced as a
//! whole. The log begins before the settings are written, so settings without a log prove that it
//! was lost.

use std::io::{self, ErrorKind};
use std::path::Path;

use bytes::Bytes;

use crate::compat::ready::{MemStorage, Snapshot, Start, Storage};
use crate::config::Config;
use crate::entry::{Entry, HardState, Persist};
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::server::files::{Disk as _, Files, Folder};
use crate::store::blocking::BlockingWal;
use crate::store::snapshot::{Records, SnapshotHeader, put_record};
use crate::store::wal::{BATCH_BYTES, Wal};
use crate::store::{Options, Recovered, StoreError};
use crate::types::{BootNumber, IoId, LogId, LogIndex, Term};

const SETTINGS: &str = "settings";
const SNAPSHOT: &str = "snapshot";
/// The next content of one of them, while it is written.
const NEXT: &str = "next";

/// The maximum number of bytes of a snapshot's state in one record.
const RECORD_BYTES: usize = 1 << 20;

/// A durable [`Storage`] in a folder, on the log that a server uses. Calls block until the disk is
/// done.
///
/// Queries are answered from memory, where the payloads are shared with the node. After a failed or
/// refused change, all calls fail until the folder is opened again.
#[derive(Debug)]
pub struct FileLog(Option<Open>);

#[derive(Debug)]
struct Open {
    files: Files,
    boot: BootNumber,
    /// `None` before the first start.
    wal: Option<BlockingWal>,
    content: MemStorage,
}

impl FileLog {
    /// Locks a folder and reads it. A missing one is made.
    ///
    /// # Errors
    /// If the folder is in use, or a part of it is lost or damaged.
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        let path = path.as_ref();
        let Folder { boot, files } = Folder::open(path).map_err(io::Error::other)?;
        let mut open = Open { files, boot, wal: None, content: MemStorage::default() };
        open.load().map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", path.display()))
        })?;
        Ok(Self(Some(open)))
    }

    fn content(&self) -> io::Result<&MemStorage> {
        self.0.as_ref().map(|open| &open.content).ok_or_else(closed)
    }

    /// Makes a change, first in memory, where it is checked, and then on the disk.
    fn change(&mut self, change: impl FnOnce(&mut Open) -> io::Result<()>) -> io::Result<()> {
        change(self.0.as_mut().ok_or_else(closed)?).inspect_err(|_| self.0 = None)
    }
}

impl Storage for FileLog {
    fn initial_state(&self) -> io::Result<(Option<Start>, HardState)> {
        self.content()?.initial_state()
    }

    fn first_index(&self) -> io::Result<LogIndex> {
        Ok(self.content()?.first_index())
    }

    fn last_index(&self) -> io::Result<LogIndex> {
        Ok(self.content()?.last_index())
    }

    fn term(&self, index: LogIndex) -> io::Result<Option<Term>> {
        Ok(self.content()?.term(index))
    }

    fn entries(&self, low: LogIndex, high: LogIndex) -> io::Result<Option<Vec<Entry>>> {
        Ok(self.content()?.entries(low, high))
    }

    fn snapshot(&self) -> io::Result<Option<Snapshot>> {
        Ok(self.content()?.snapshot().cloned())
    }

    fn save_start(&mut self, start: &Start) -> io::Result<()> {
        self.change(|open| {
            open.content.save_start(start)?;
            if open.wal.is_none() {
                let found = open.boot_wal(&Config { initialize: true, ..start.config.clone() })?;
                if found.hard_state != HardState::default() || found.log.last().index > LogIndex(0)
                {
                    return Err(invalid(format!(
                        "found a log without the file `{SETTINGS}`, expected both or neither"
                    )));
                }
            }
            open.replace(SETTINGS, [start.encode()].into_iter())
        })
    }

    fn save_state(&mut self, state: HardState) -> io::Result<()> {
        self.change(|open| {
            open.content.save_state(state)?;
            open.write(|wal, id| wal.persist(id, Persist::HardState(state)))
        })
    }

    fn save_entries(&mut self, entries: &[Entry]) -> io::Result<()> {
        self.change(|open| {
            open.content.save_entries(entries)?;
            // A frame has a limit, and the log does not split a value.
            let mut bytes = 0;
            let ends_batch = |entry: &Entry| {
                bytes =
                    if bytes >= BATCH_BYTES { 0 } else { bytes } + entry.payload.len_bytes() + 64;
                bytes >= BATCH_BYTES
            };
            let mut batches = entries.split_inclusive(ends_batch);
            batches.try_for_each(|batch| {
                open.write(|wal, id| wal.persist(id, Persist::Append(batch.into())))
            })
        })
    }

    fn truncate(&mut self, last: LogIndex) -> io::Result<()> {
        self.change(|open| {
            open.content.truncate(last)?;
            let last = open.content.last_index();
            open.write(|wal, id| wal.persist(id, Persist::Truncate { last }))
        })
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot) -> io::Result<()> {
        self.change(|open| {
            open.content.save_snapshot(snapshot)?;
            let cluster = open.content.initial_state()?.0.ok_or_else(not_started)?.config.cluster;
            let Snapshot { last, hash, members, state } = snapshot;
            let header =
                SnapshotHeader { cluster, last: *last, hash: *hash, members: members.clone() }
                    .encode();
            // An empty record marks the end.
            let contents =
                [&header[..]].into_iter().chain(state.chunks(RECORD_BYTES)).chain([&[][..]]);
            let record = |content| {
                let mut record = Vec::new();
                put_record(content, &mut record);
                record.into()
            };
            open.replace(SNAPSHOT, contents.map(record))
        })
    }

    fn compact(&mut self, head: LogId) -> io::Result<()> {
        self.change(|open| {
            let is_new = head.index >= open.content.first_index();
            open.content.compact(head)?;
            if is_new { open.write(|wal, id| wal.purge(id, head)) } else { Ok(()) }
        })
    }

    fn close(&mut self) -> io::Result<()> {
        self.0 = None;
        Ok(())
    }
}

impl Open {
    fn load(&mut self) -> io::Result<()> {
        let Some(settings) = self.read(SETTINGS)? else { return Ok(()) };
        let start =
            Start::decode(&settings).map_err(|error| invalid(format!("{SETTINGS}: {error}")))?;
        let found = self.boot_wal(&Config { initialize: false, ..start.config.clone() })?;
        let entries = found
            .whole_entries()
            .map_err(|id| invalid(format!("found entry {id} damaged, expected it intact")))?;
        self.content.save_start(&start)?;
        self.content.save_state(found.hard_state)?;

        if let Some(file) = self.read(SNAPSHOT)? {
            let damaged = || {
                invalid(format!(
                    "{SNAPSHOT}: found a damaged file or one of another cluster, expected this \
                     node's"
                ))
            };
            self.content
                .save_snapshot(&decode_snapshot(file, &start.config).ok_or_else(damaged)?)?;
        }
        self.content.compact(found.purged)?;
        self.content.save_entries(&entries)
    }

    fn boot_wal(&mut self, config: &Config) -> io::Result<Recovered> {
        // The node needs all payloads.
        let options = Options { cache_bytes: u64::MAX / 4, ..Options::from(config) };
        let booted = BlockingWal::boot(options, self.boot, &mut |op| self.files.execute(op));
        let (wal, found) = booted.map_err(|error| self.explain(error))?;
        self.wal = Some(wal);
        Ok(found)
    }

    fn write(&mut self, what: impl FnOnce(&mut Wal, IoId)) -> io::Result<()> {
        let written = self
            .wal
            .as_mut()
            .ok_or_else(not_started)?
            .write(&mut |op| self.files.execute(op), what);
        written.map_err(|error| self.explain(error))
    }

    fn read(&mut self, name: &str) -> io::Result<Option<Bytes>> {
        match self.files.execute(&DiskOp::Read { file: name.into(), offset: 0, len: u64::MAX }) {
            Ok(DiskReply::Bytes(bytes)) => Ok(Some(bytes)),
            Err(DiskError::NotFound) => Ok(None),
            Ok(_) => Err(io::Error::other(StoreError::UnexpectedReply { doing: "reading a file" })),
            Err(error) => Err(self.explain(StoreError::Disk { doing: "reading a file", error })),
        }
    }

    /// Replaces a file as a whole: after a power loss it is the old one or the new one.
    fn replace(&mut self, name: &str, pieces: impl Iterator<Item = Bytes>) -> io::Result<()> {
        // A crash may have left one. If it stays, the next operation fails.
        let _ = self.files.execute(&DiskOp::Remove { file: NEXT.into() });
        let mut end = 0;
        let writes = pieces.map(|bytes| {
            end += bytes.len() as u64;
            DiskOp::Write { file: NEXT.into(), offset: end - bytes.len() as u64, bytes }
        });
        let last = [
            DiskOp::Sync { file: NEXT.into() },
            DiskOp::Rename { from: NEXT.into(), to: name.into() },
            DiskOp::SyncDir,
        ];
        let mut ops = [DiskOp::Create { file: NEXT.into() }].into_iter().chain(writes).chain(last);
        let replaced = ops.try_for_each(|op| self.files.execute(&op).map(drop));
        replaced
            .map_err(|error| self.explain(StoreError::Disk { doing: "replacing a file", error }))
    }

    /// Adds the operating system's message to a failure of the disk.
    fn explain(&self, error: StoreError) -> io::Error {
        match (&error, self.files.last_failure()) {
            (StoreError::Disk { .. }, Some(failure)) => io::Error::other(failure.to_string()),
            _ => io::Error::new(ErrorKind::InvalidData, error),
        }
    }
}

fn decode_snapshot(file: Bytes, config: &Config) -> Option<Snapshot> {
    let (mut records, mut state) = (Records::default(), Vec::new());
    records.add_shared(file);
    let SnapshotHeader { cluster, last, hash, members } =
        SnapshotHeader::decode(&records.take_record().ok()??).ok()?;
    loop {
        let record = records.take_record().ok()??;
        if record.is_empty() {
            return (cluster == config.cluster).then(|| Snapshot {
                last,
                hash,
                members,
                state: state.into(),
            });
        }
        state.extend_from_slice(&record);
    }
}

fn invalid(finding: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, finding)
}

fn closed() -> io::Error {
    io::Error::other("found the log closed, or a change has failed before; expected an open one")
}

fn not_started() -> io::Error {
    invalid(
        "found no start of a node in the storage, expected one before any other change".to_owned(),
    )
}
