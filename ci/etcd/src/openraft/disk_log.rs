//! A log of openraft in `raft-log`, the store by its author. Appends do not wait for their sync.
//!
//! By default that store waits 1 ms for more appends, and without a wait it syncs each one alone.
//! So the group commit is here: all appends during one sync share the next one, as in Squall.

use std::io;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, EntryPayloadOf, LogIdOf, VoteOf};
use openraft::{Entry, EntryPayload, LogState, RaftLogReader};
use raft_log::api::raft_log_writer::RaftLogWriter as _;
use raft_log::codeq::{Decode, Encode};
use raft_log::{Callback, Config, RaftLog};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{mpsc, oneshot};

use super::{Types, half_open, lock};

type Log = Arc<Mutex<RaftLog<Records>>>;

#[derive(Clone)]
pub struct DiskLog {
    log: Log,
    unsynced: mpsc::UnboundedSender<IOFlushed<Types>>,
}

impl DiskLog {
    pub fn open(folder: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(folder)?;
        let mut config = Config::new(folder.display());
        config.wal.flush_batch_wait = Some(Duration::ZERO);
        let log = Arc::new(Mutex::new(RaftLog::open(config.into())?));

        let (unsynced, mut appends) = mpsc::unbounded_channel();
        let this = Self { log: Arc::clone(&log), unsynced };
        tokio::spawn(async move {
            let mut group = Vec::new();
            while appends.recv_many(&mut group, usize::MAX).await > 0 {
                sync(&log, std::mem::take(&mut group)).await.expect("the disk works");
            }
        });
        Ok(this)
    }
}

async fn sync(log: &Log, group: Vec<IOFlushed<Types>>) -> io::Result<()> {
    let (done, result) = oneshot::channel();
    lock(log).flush(true, Some(Synced { group, done }))?;
    result.await.map_err(io::Error::other)?
}

/// The store's thread reports a sync directly to openraft.
struct Synced {
    group: Vec<IOFlushed<Types>>,
    done: oneshot::Sender<io::Result<()>>,
}

impl Callback for Synced {
    fn send(self, result: io::Result<()>) {
        if result.is_ok() {
            self.group.into_iter().for_each(|append| append.io_completed(Ok(())));
        }
        drop(self.done.send(result));
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Records;

impl raft_log::Types for Records {
    type LogId = Stored<LogIdOf<Types>>;
    type LogPayload = Stored<EntryPayloadOf<Types>>;
    type Vote = Stored<VoteOf<Types>>;
    type UserData = String;
    type Callback = Synced;

    fn log_index(id: &Self::LogId) -> u64 {
        id.0.index
    }

    fn payload_size(payload: &Self::LogPayload) -> u64 {
        if let EntryPayload::Normal(command) = &payload.0 { command.0.len() as u64 } else { 0 }
    }
}

/// A value of at most [`STORED_BYTES_MAX`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stored<T>(T);

const STORED_BYTES_MAX: usize = 512;

impl<T: Serialize> Encode for Stored<T> {
    fn encode<W: io::Write>(&self, mut file: W) -> io::Result<usize> {
        let mut buffer = [0; STORED_BYTES_MAX];
        let bytes = postcard::to_slice(&self.0, &mut buffer).map_err(io::Error::other)?;
        file.write_all(bytes).map(|()| bytes.len())
    }
}

impl<T: DeserializeOwned> Decode for Stored<T> {
    fn decode<R: io::Read>(file: R) -> io::Result<Self> {
        let mut buffer = [0; STORED_BYTES_MAX];
        Ok(Self(postcard::from_io((file, &mut buffer)).map_err(io::Error::other)?.0))
    }
}

impl RaftLogReader<Types> for DiskLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        let (log, range) = (lock(&self.log), half_open(&range));
        let entry = |(Stored(log_id), Stored(payload))| Entry { log_id, payload };
        log.read(range.start, range.end).map(|record| record.map(entry)).collect()
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(lock(&self.log).log_state().vote().map(|vote| vote.0))
    }
}

impl RaftLogStorage<Types> for DiskLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let log = lock(&self.log);
        Ok(LogState {
            last_purged_log_id: log.log_state().purged().map(|id| id.0),
            last_log_id: log.log_state().last().map(|id| id.0),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        lock(&self.log).save_vote(Stored(*vote))?;
        sync(&self.log, Vec::new()).await
    }

    async fn append<I: IntoIterator<Item = EntryOf<Types>> + Send>(
        &mut self,
        entries: I,
        flushed: IOFlushed<Types>,
    ) -> io::Result<()> {
        let record = |Entry { log_id, payload }| (Stored(log_id), Stored(payload));
        lock(&self.log).append(entries.into_iter().map(record))?;
        self.unsynced.send(flushed).map_err(|_| io::Error::other("a sync has failed"))
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        lock(&self.log).truncate(last.map_or(0, |last| last.index + 1)).map(drop)
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        lock(&self.log).purge(Stored(last)).map(drop)
    }
}
