//! openraft's log store and state machine, on the node's journal. Each write is durable before
//! openraft hears that it is done.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::rc::Rc;
use std::time::Duration;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot,
    StorageError, StoredMembership, Vote,
};
use squall_sim::protocol::{Answer, tasks};
use tokio::sync::oneshot;

use crate::state::{Entry, Meta, Record, State, entry};
use crate::{Types, encoded, io};

type Stored<T = ()> = Result<T, StorageError<u64>>;

#[derive(Clone, Default)]
pub struct Storage {
    pub state: Rc<RefCell<State>>,
    /// One sender for each record that is not durable yet.
    pub unwritten: Rc<RefCell<VecDeque<oneshot::Sender<()>>>>,
}

impl Storage {
    /// Begins a write. The future ends when it is durable.
    fn write(&self, record: &Record) -> impl Future<Output = ()> + use<> {
        let (sender, receiver) = oneshot::channel();
        self.unwritten.borrow_mut().push_back(sender);
        io(|io| io.write(&encoded(record).into()));
        async { receiver.await.expect("a sender is kept until it sends") }
    }

    /// The same, for a change that readers see at once.
    fn change(&self, record: Record) -> impl Future<Output = ()> + use<> {
        let written = self.write(&record);
        self.state.borrow_mut().take(record);
        written
    }

    /// A snapshot counts only when it is durable.
    async fn save_snapshot(&self, meta: Meta, data: Vec<u8>) {
        let record = Record::Snapshot(meta, data);
        work().await;
        self.write(&record).await;
        self.state.borrow_mut().take(record);
    }
}

/// Takes the time of one job of the state machine.
async fn work() {
    let span = io(|io| io.apply_time());
    if !span.is_zero() {
        tasks::sleep(span).await;
    }
}

impl RaftLogReader<Types> for Storage {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Stored<Vec<Entry>> {
        // Some reads miss the cache, and other tasks continue meanwhile.
        if io(|io| io.random().is_multiple_of(64)) {
            tasks::sleep(Duration::from_micros(io(|io| io.random()) % 2_000)).await;
        }
        Ok(self.state.borrow().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Storage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let state = self.state.borrow();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored {
        let written = self.change(Record::Vote(*vote));
        io(|io| self.state.borrow().report_role(true, io));
        written.await;
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.state.borrow().vote)
    }

    /// By the documentation, only a state machine that is durable itself may do without it.
    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Stored {
        io(|io| io.raft().committed(committed.map_or(0, |id| id.index)));
        if io(|io| !io.settings().database || io.switch("save_committed")) {
            self.change(Record::Committed(committed)).await;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        Ok(self.state.borrow().committed)
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Types>,
    ) -> Stored {
        let entries = Vec::from_iter(entries);
        let has_members =
            entries.iter().any(|entry| matches!(entry.payload, EntryPayload::Membership(_)));
        let ids = io(|io| {
            Vec::from_iter(
                entries
                    .iter()
                    .map(|new| entry(Some(new.log_id), io))
                    .filter(|(index, _)| *index > 0),
            )
        });

        let written = self.change(Record::Append(entries));
        io(|io| ids.iter().for_each(|&(index, term)| io.raft().appended(index, term)));
        if has_members {
            io(|io| self.state.borrow().report_members(io));
        }
        tasks::spawn(async move {
            written.await;
            if let Some(&(index, term)) = ids.last() {
                io(|io| io.raft().stored(index, term));
            }
            flushed.log_io_completed(Ok(()));
        });
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Stored {
        let written = self.change(Record::Truncate(first.index));
        io(|io| io.raft().truncated(first.index.saturating_sub(1)));
        io(|io| self.state.borrow().report_members(io));
        written.await;
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Stored {
        let (index, term) = io(|io| entry(Some(last), io));
        io(|io| io.raft().purged(index, term));
        self.change(Record::Purge(last)).await;
        Ok(())
    }
}

impl RaftStateMachine<Types> for Storage {
    type SnapshotBuilder = Builder;

    async fn applied_state(
        &mut self,
    ) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let state = self.state.borrow();
        Ok((state.applied, state.members.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry>>(&mut self, entries: I) -> Stored<Vec<Answer>> {
        let (entries, mut answers) = (Vec::from_iter(entries), Vec::new());
        if io(|io| io.settings().database) {
            self.write(&Record::Applied(entries.clone())).await;
        }
        for entry in entries {
            work().await;
            answers.push(self.state.borrow_mut().apply(&entry));
            if entry.log_id.index > 0 {
                io(|io| {
                    io.raft().applied(entry.log_id.index, self.state.borrow().replica.digest())
                });
            }
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (state, snapshot_id) = (self.state.borrow(), format!("{:x}", io(|io| io.random())));
        let meta = Meta {
            last_log_id: state.applied,
            last_membership: state.members.clone(),
            snapshot_id,
        };
        Builder(self.clone(), meta, encoded(&state.replica))
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, data: Box<Cursor<Vec<u8>>>) -> Stored {
        self.save_snapshot(meta.clone(), data.into_inner()).await;
        io(|io| self.state.borrow().report_restored(meta.last_log_id, io));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(self
            .state
            .borrow()
            .snapshot
            .clone()
            .map(|(meta, data)| Snapshot { meta, snapshot: Cursor::new(data).into() }))
    }
}

/// A copy of the state that becomes a snapshot.
pub struct Builder(Storage, Meta, Vec<u8>);

impl RaftSnapshotBuilder<Types> for Builder {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let Self(storage, meta, data) = self;
        storage.save_snapshot(meta.clone(), data.clone()).await;
        io(|io| io.raft().snapshot_taken(meta.last_log_id.map_or(0, |id| id.index)));
        Ok(Snapshot { meta: meta.clone(), snapshot: Cursor::new(data.clone()).into() })
    }
}
