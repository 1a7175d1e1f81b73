//! A store in memory. Its log and its snapshot count as durable, and its state machine does not.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::rc::Rc;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};

use crate::cluster::{Types, pass};

type Stored<T = ()> = Result<T, StorageError<u64>>;

/// Commands have no effect, so this is all that a state machine has.
type State = SnapshotMeta<u64, EmptyNode>;

#[derive(Clone, Default)]
pub struct Store(pub Rc<RefCell<Content>>);

#[derive(Clone, Default)]
pub struct Content {
    vote: Option<Vote<u64>>,
    committed: Option<LogId<u64>>,
    pub purged: Option<LogId<u64>>,
    pub log: BTreeMap<u64, Entry<Types>>,
    pub snapshot: Option<State>,
    state: State,
    /// The entries that an append has replaced without a truncation.
    pub overwritten: Vec<Entry<Types>>,
    /// The milliseconds that a purge takes.
    pub purge_ms: u64,
    /// The same for the installation of a snapshot.
    pub install_ms: u64,
    /// The same for saving the commit index.
    pub commit_ms: u64,
    /// The length of a snapshot that is sent. Each byte is a chunk.
    pub snapshot_bytes: usize,
    /// The bytes of the last snapshot that was installed.
    pub installed: Vec<u8>,
}

impl Store {
    /// The store that a restart would find now.
    pub fn after_crash(&self) -> Self {
        let content = self.0.borrow().clone();
        Self(Rc::new(RefCell::new(Content {
            state: content.snapshot.clone().unwrap_or_default(),
            ..content
        })))
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.0.borrow().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let Content { purged, log, .. } = &*self.0.borrow();
        Ok(LogState {
            last_purged_log_id: *purged,
            last_log_id: log.values().last().map(|entry| entry.log_id).or(*purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored {
        self.0.borrow_mut().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.0.borrow().vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Stored {
        let ms = self.0.borrow().commit_ms;
        pass(ms).await;
        self.0.borrow_mut().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        Ok(self.0.borrow().committed)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Types>,
    ) -> Stored {
        let Content { log, overwritten, .. } = &mut *self.0.borrow_mut();
        overwritten
            .extend(entries.into_iter().filter_map(|entry| log.insert(entry.log_id.index, entry)));
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Stored {
        self.0.borrow_mut().log.retain(|index, _| *index < first.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Stored {
        let ms = self.0.borrow().purge_ms;
        pass(ms).await;
        self.0.borrow_mut().purged = Some(last);
        self.0.borrow_mut().log.retain(|index, _| *index > last.index);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let state = self.0.borrow().state.clone();
        Ok((state.last_log_id, state.last_membership))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Stored<Vec<()>> {
        let state = &mut self.0.borrow_mut().state;
        let apply = |entry: Entry<Types>| {
            state.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(members) = entry.payload {
                state.last_membership = StoredMembership::new(state.last_log_id, members);
            }
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &State, data: Box<Cursor<Vec<u8>>>) -> Stored {
        self.0.borrow_mut().installed = data.into_inner();
        let ms = self.0.borrow().install_ms;
        pass(ms).await;
        self.0.borrow_mut().state = meta.clone();
        self.build_snapshot().await.map(drop)
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        let snapshot = Cursor::new(vec![0; self.0.borrow().snapshot_bytes]).into();
        Ok(self.0.borrow().snapshot.clone().map(|meta| Snapshot { meta, snapshot }))
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let Content { snapshot, state, .. } = &mut *self.0.borrow_mut();
        state.snapshot_id = format!("{:?}", state.last_log_id);
        Ok(Snapshot { meta: snapshot.insert(state.clone()).clone(), snapshot: Box::default() })
    }
}
