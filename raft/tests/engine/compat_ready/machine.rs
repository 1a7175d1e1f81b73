//! One machine of the cluster: a node, its disk, and a state machine.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use squall_raft::compat::ready::{Batch, MemStorage, RawNode, Snapshot};
use squall_raft::entry::{Entry, Payload};
use squall_raft::membership::Configuration;
use squall_raft::process::RequestId;
use squall_raft::types::{LogIndex, NodeId};

/// A state that depends on all applied entries and their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub applied: u64,
    pub digest: u64,
}

impl State {
    pub fn apply(&mut self, entry: &Entry) {
        assert_eq!(
            entry.id.index,
            LogIndex(self.applied + 1),
            "each entry is handed out once, in order"
        );
        self.applied += 1;
        self.digest = (self.digest ^ entry.payload.digest() ^ entry.id.term.0)
            .wrapping_mul(0x100_0000_01b3)
            .rotate_left(7);
    }

    /// Long enough for several messages.
    pub fn save(self) -> Bytes {
        self.digest.to_le_bytes().repeat(100).into()
    }

    pub fn restore(snapshot: &Snapshot) -> Self {
        let digest = snapshot.state.first_chunk().expect("the bytes of `save`");
        let state = Self { applied: snapshot.last.index.0, digest: u64::from_le_bytes(*digest) };
        assert_eq!(state.save(), snapshot.state, "every part is in its place");
        state
    }
}

/// A crash loses `node`, the open requests and the unwritten batches.
pub struct Machine {
    pub node: Option<RawNode>,
    pub disk: MemStorage,
    /// Batches on their way to the disk; empty if the machine syncs each one at once.
    pub writing: VecDeque<Batch>,
    pub state: State,
    /// True if the state machine has its own disk. Otherwise it is empty at each start.
    pub keeps_state: bool,
    pub syncs_at_once: bool,
    /// For each open read: the number of entries that it must see.
    pub reads: BTreeMap<Bytes, u64>,
    /// Open changes and leadership transfers.
    pub requests: BTreeSet<RequestId>,
    /// True if it is not started again for now.
    pub is_away: bool,
}

impl Machine {
    pub fn new(node: RawNode, keeps_state: bool, syncs_at_once: bool) -> Self {
        Self {
            node: Some(node),
            disk: MemStorage::default(),
            writing: VecDeque::new(),
            state: State::default(),
            keeps_state,
            syncs_at_once,
            reads: BTreeMap::new(),
            requests: BTreeSet::new(),
            is_away: false,
        }
    }

    /// Persists a batch, and restores the state machine if the batch says so. Returns whether it
    /// did.
    pub fn save(&mut self, batch: &Batch) -> bool {
        self.disk.save(batch);
        if let Some(snapshot) = batch.restore() {
            assert!(snapshot.last.index.0 > self.state.applied, "nothing applied is taken back");
            self.state = State::restore(snapshot);
        }
        batch.restore().is_some()
    }

    /// The members by the disk alone: those of the last entry that names any, of the snapshot, or
    /// of the start.
    pub fn members_on_disk(&self, first: &Configuration) -> Configuration {
        let log = self
            .disk
            .entries(self.disk.first_index(), self.disk.last_index().next())
            .expect("a log without holes");
        let named = log.iter().rev().find_map(|entry| match &entry.payload {
            Payload::Configuration(members) => Some((entry.id.index, (**members).clone())),
            _ => None,
        });
        let saved =
            self.disk.snapshot().map(|snapshot| (snapshot.last.index, snapshot.members.clone()));
        named
            .into_iter()
            .chain(saved)
            .max_by_key(|(index, _)| *index)
            .map_or_else(|| first.clone(), |(_, members)| members)
    }

    pub fn leads(&self) -> bool {
        let node = self.node.as_ref();
        node.is_some_and(|node| node.core().leader() == Some(node.core().identity().0))
    }

    pub fn id(at: usize) -> NodeId {
        NodeId(at as u64 + 1)
    }
}
