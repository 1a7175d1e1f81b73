//! The log and the state machine in memory, and the records from which a start builds them again.

use bytes::Bytes;
use protobuf::Message as _;
use raft::prelude::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};
use serde::{Deserialize, Serialize};
use squall_sim::protocol::Replica;

/// One atomic write: the hard state, a snapshot, and entries. The log is purged up to the index
/// beside the snapshot.
#[derive(Serialize, Deserialize)]
pub struct Record(Bytes, Option<(Bytes, u64)>, Vec<Bytes>);

/// A leader's snapshot replaces the log up to this index.
pub const WHOLE_LOG: u64 = u64::MAX;

#[derive(Default)]
pub struct Storage {
    pub hard: HardState,
    /// The index and the term of the entry before the first one.
    pub head: (u64, u64),
    entries: Vec<Entry>,
    pub applied: u64,
    /// The members at `applied`.
    pub members: ConfState,
    pub replica: Replica,
}

fn encoded(message: &impl protobuf::Message) -> Bytes {
    message.write_to_bytes().expect("it has no required field").into()
}

impl Storage {
    pub fn recover(voters: &[u64], records: Vec<Record>) -> Self {
        let (mut storage, mut newest) =
            (Self { members: (voters.to_vec(), []).into(), ..Self::default() }, None);
        for Record(hard, snapshot, entries) in records {
            storage.hard = HardState::parse_from_bytes(&hard).expect("a hard state");
            if let Some((bytes, up_to)) = snapshot {
                storage.purge(
                    newest
                        .insert(Snapshot::parse_from_carllerche_bytes(&bytes).expect("a snapshot")),
                    up_to,
                );
            }
            storage.append(
                entries
                    .iter()
                    .map(|bytes| Entry::parse_from_carllerche_bytes(bytes).expect("an entry"))
                    .collect(),
            );
        }

        if let Some(snapshot) = newest {
            storage.restore(&snapshot);
        }
        storage
    }

    /// Changes the log in memory, and returns the record that makes the change durable.
    pub fn write(&mut self, snapshot: Option<(&Snapshot, u64)>, entries: Vec<Entry>) -> Record {
        let snapshot = snapshot.inspect(|(snapshot, up_to)| self.purge(snapshot, *up_to));
        let snapshot = snapshot.map(|(snapshot, up_to)| (encoded(snapshot), up_to));
        let record = Record(encoded(&self.hard), snapshot, entries.iter().map(encoded).collect());
        self.append(entries);
        record
    }

    pub fn restore(&mut self, snapshot: &Snapshot) {
        (self.applied, self.members) =
            (snapshot.get_metadata().index, snapshot.get_metadata().get_conf_state().clone());
        self.replica = postcard::from_bytes(&snapshot.data).expect("a state");
    }

    /// The index and the term of the last entry.
    pub fn last(&self) -> (u64, u64) {
        self.entries.last().map_or(self.head, |entry| (entry.index, entry.term))
    }

    fn append(&mut self, entries: Vec<Entry>) {
        if let Some(first) = entries.first() {
            self.entries.truncate(self.place(first.index));
        }
        self.entries.extend(entries);
    }

    fn purge(&mut self, snapshot: &Snapshot, up_to: u64) {
        let last = snapshot.get_metadata();
        if up_to == WHOLE_LOG {
            (self.head, self.entries) = ((last.index, last.term), Vec::new());
        } else if up_to > self.head.0 {
            let purged = self.entries.drain(..=self.place(up_to)).next_back();
            self.head = purged.map_or(self.head, |entry| (entry.index, entry.term));
        }
    }

    fn place(&self, index: u64) -> usize {
        (index - self.head.0 - 1) as usize
    }
}

impl raft::Storage for Storage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard.clone(), self.members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.head.0 {
            return Err(StorageError::Compacted.into());
        }
        let (mut size, max_size) = (0, max_size.into().unwrap_or(u64::MAX));
        let fits = |entry: &&Entry| {
            size += u64::from(entry.compute_size());
            entry.index == low || size <= max_size
        };
        Ok(self.entries[self.place(low)..self.place(high)]
            .iter()
            .take_while(fits)
            .cloned()
            .collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match index.checked_sub(self.head.0) {
            None => Err(StorageError::Compacted.into()),
            Some(0) => Ok(self.head.1),
            Some(_) => {
                Ok(self.entries.get(self.place(index)).ok_or(StorageError::Unavailable)?.term)
            }
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.head.0 + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last().0)
    }

    /// The snapshot is a fresh one, because a follower refuses one whose members lack it.
    fn snapshot(&self, request_index: u64, _: u64) -> raft::Result<Snapshot> {
        if self.applied < request_index.max(self.head.0) {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        let mut snapshot = Snapshot {
            data: postcard::to_stdvec(&self.replica).expect("a state").into(),
            ..Snapshot::default()
        };
        let last = snapshot.mut_metadata();
        (last.index, last.term) = (self.applied, self.term(self.applied)?);
        last.set_conf_state(self.members.clone());
        Ok(snapshot)
    }
}
