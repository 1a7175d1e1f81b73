//! Three members of openraft in this process, with its defaults. Their logs are in memory, and they
//! call each other directly.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError, RemoteError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    Config, EmptyNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftNetwork,
    RaftNetworkFactory, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError,
    StoredMembership, Vote,
};

openraft::declare_raft_types!(pub Types: D = (u64, String), R = (), Node = EmptyNode);

pub type Raft = openraft::Raft<Types>;
type Stored<T = ()> = Result<T, StorageError<u64>>;
type Answer<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;
type Meta = SnapshotMeta<u64, EmptyNode>;

/// Returns the members, of which the first one leads.
pub async fn start() -> crate::Result<Vec<Raft>> {
    let (link, mut members) = (Link::default(), Vec::new());
    for id in 0..3 {
        let (log, machine) = (Shared::<Log>::default(), Shared::<Machine>::default());
        members.push(Raft::new(id, Config::default().into(), link.clone(), log, machine).await?);
    }
    link.members.get_or_init(|| members.clone());
    members[0].initialize(BTreeSet::from_iter(0..3)).await?;
    members[0].wait(None).current_leader(0, "the first election").await?;
    Ok(members)
}

#[derive(Clone, Default)]
struct Link {
    members: Arc<OnceLock<Vec<Raft>>>,
    to: u64,
}

impl Link {
    fn receiver(&self) -> &Raft {
        &self.members.wait()[usize::try_from(self.to).unwrap_or(usize::MAX)]
    }
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Self {
        Self { to, ..self.clone() }
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        Ok(self
            .receiver()
            .append_entries(request)
            .await
            .map_err(|error| RemoteError::new(self.to, error))?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        Ok(self.receiver().vote(request).await.map_err(|error| RemoteError::new(self.to, error))?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        Ok(self
            .receiver()
            .install_snapshot(request)
            .await
            .map_err(|error| RemoteError::new(self.to, error))?)
    }
}

#[derive(Default)]
struct Shared<T>(Arc<Mutex<T>>);

impl<T> Shared<T> {
    fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().expect("no task has panicked")
    }
}

#[derive(Default)]
struct Log {
    vote: Option<Vote<u64>>,
    purged: Option<LogId<u64>>,
    entries: VecDeque<Entry<Types>>,
}

impl Log {
    /// The number of entries before an index.
    fn before(&self, index: u64) -> usize {
        let first = self.entries.front().map_or(0, |entry| entry.log_id.index);
        usize::try_from(index.saturating_sub(first)).unwrap_or(usize::MAX).min(self.entries.len())
    }
}

impl RaftLogReader<Types> for Shared<Log> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        let log = self.lock();
        let from = if let std::ops::Bound::Included(from) = range.start_bound() {
            log.before(*from)
        } else {
            0
        };
        let entries =
            log.entries.range(from..).skip_while(|entry| !range.contains(&entry.log_id.index));
        Ok(entries.take_while(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Shared<Log> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let Log { purged, entries, .. } = &*self.lock();
        Ok(LogState {
            last_purged_log_id: *purged,
            last_log_id: entries.back().map(|entry| entry.log_id).or(*purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        Self(Arc::clone(&self.0))
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored {
        self.lock().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.lock().vote)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Types>,
    ) -> Stored {
        self.lock().entries.extend(entries);
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Stored {
        let log = &mut *self.lock();
        log.entries.truncate(log.before(first.index));
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Stored {
        let log = &mut *self.lock();
        log.purged = Some(last);
        log.entries.drain(..log.before(last.index + 1));
        Ok(())
    }
}

#[derive(Default)]
struct Machine {
    map: BTreeMap<u64, String>,
    applied: Meta,
    snapshot: Option<(Meta, Vec<u8>)>,
}

impl Machine {
    fn snapshot(&self) -> Option<Snapshot<Types>> {
        self.snapshot
            .clone()
            .map(|(meta, bytes)| Snapshot { meta, snapshot: Cursor::new(bytes).into() })
    }
}

impl RaftSnapshotBuilder<Types> for Shared<Machine> {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let (machine, mut bytes) = (&mut *self.lock(), Vec::new());
        ciborium::into_writer(&machine.map, &mut bytes).expect("a plain map");
        machine.snapshot = Some((
            Meta {
                snapshot_id: format!("{:?}", machine.applied.last_log_id),
                ..machine.applied.clone()
            },
            bytes,
        ));
        Ok(machine.snapshot().expect("it was just taken"))
    }
}

impl RaftStateMachine<Types> for Shared<Machine> {
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let applied = self.lock().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        entries: I,
    ) -> Stored<Vec<()>> {
        let Machine { map, applied, .. } = &mut *self.lock();
        let apply = |Entry { log_id, payload }| {
            applied.last_log_id = Some(log_id);
            match payload {
                EntryPayload::<Types>::Normal((key, value)) => drop(map.insert(key, value)),
                EntryPayload::Membership(members) => {
                    applied.last_membership = StoredMembership::new(Some(log_id), members)
                }
                EntryPayload::Blank => {}
            }
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        Self(Arc::clone(&self.0))
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, bytes: Box<Cursor<Vec<u8>>>) -> Stored {
        let bytes = bytes.into_inner();
        let map = ciborium::from_reader(&bytes[..]).expect("the bytes of a map");
        *self.lock() =
            Machine { map, applied: meta.clone(), snapshot: Some((meta.clone(), bytes)) };
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(self.lock().snapshot())
    }
}
