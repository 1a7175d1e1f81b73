//! The other members and their room, as one of them sees them.
//!
//! A command that frees room would wait for ever after one that most members cannot take. So each
//! member announces its *credit*, and a leader proposes no more than a quorum has promised. Members
//! of older releases tell none, and count as having room.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::server::env::{Env, Task as _};
use squall_raft::status::Kind;
use squall_raft::{ClusterClient, NodeId, Status};
use tokio::sync::Notify;

use crate::lock;

/// The query whose answer is a [`Standing`]. It is not a command, because its answer differs from
/// member to member.
pub(crate) const STANDING: &[u8] = b"STANDING1";

/// The beginning of that answer. The commit log had it first.
const STAMP: &[u8] = b"LOG1";

const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE_NS: u64 = 500_000_000;

/// A leader asks again after this many bytes at the latest, because other programs may fill a disk.
const UNASKED_BYTES_MAX: u64 = 1 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) struct Standing {
    pub credit: u64,
    /// The lowest offset of a commit log. The truncation up to there is committed.
    pub lowest: u64,
}

impl Standing {
    pub fn encode(&self) -> Bytes {
        let mut bytes = STAMP.to_vec();
        ciborium::into_writer(self, &mut bytes).expect("numbers can be encoded");
        bytes.into()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        ciborium::from_reader(bytes.strip_prefix(STAMP)?).ok()
    }
}

/// The bytes of commands that this member may still propose.
#[derive(Default)]
pub(crate) struct Budget {
    account: Mutex<Account>,
    runs_low: Notify,
}

#[derive(Default)]
struct Account {
    spent: u64,
    /// The value of `spent` at the last call for new answers.
    asked_at: u64,
    /// The value up to which each member that answers has room.
    ceilings: BTreeMap<NodeId, u64>,
    /// The other voters, and the number of them that a commit needs.
    voters: Vec<NodeId>,
    needed: usize,
    lowest: u64,
}

impl Account {
    /// The value up to which this many other voters have room. Silence alone refuses nothing.
    fn ceiling(&self, count: usize) -> u64 {
        let told = || self.voters.iter().filter_map(|voter| self.ceilings.get(voter).copied());
        let shared =
            told().filter(|ceiling| told().filter(|other| other >= ceiling).count() >= count);
        shared.max().or(told().min()).unwrap_or(u64::MAX)
    }
}

impl Budget {
    pub fn spend(&self, bytes: u64) -> bool {
        let account = &mut *lock(&self.account);
        let left = account.ceiling(account.needed).saturating_sub(account.spent);
        account.spent += if left > 0 { bytes } else { 0 };
        if account.spent - account.asked_at >= (left / 4).min(UNASKED_BYTES_MAX) {
            account.asked_at = account.spent;
            self.runs_low.notify_waiters();
        }
        left > 0
    }

    /// The voter with the most room, if a quorum has room without this member.
    pub fn successor(&self) -> Option<NodeId> {
        let Account { spent, ceilings, voters, needed, .. } = &*lock(&self.account);
        let roomy = || voters.iter().copied().filter(|voter| ceilings.get(voter) > Some(spent));
        roomy().max_by_key(|voter| ceilings[voter]).filter(|_| roomy().count() > *needed)
    }

    /// No member needs the records before this offset any more.
    #[cfg(feature = "commit-log")]
    pub fn lowest(&self) -> u64 {
        lock(&self.account).lowest
    }

    async fn keep_asking<E: Env>(self: Arc<Self>, id: NodeId, client: ClusterClient<E>) {
        let mut before = lock(&self.account).spent;
        loop {
            let (runs_low, spent) = (self.runs_low.notified(), lock(&self.account).spent);
            let answer = client.local_query(STANDING).await;
            // The appends since the last question may not have reached that member yet.
            self.on_response(
                id,
                std::mem::replace(&mut before, spent),
                answer.ok().map(|(_, bytes)| bytes),
            );
            tokio::select! {
                biased;
                () = runs_low => {}
                () = client.env().sleep_until(client.env().now().plus_ns(PAUSE_NS)) => {}
            }
        }
    }

    fn on_response(&self, id: NodeId, spent: u64, answer: Option<Bytes>) {
        let account = &mut *lock(&self.account);
        account.ceilings.remove(&id);
        if let Some(answer) = answer {
            let Standing { credit, lowest } =
                Standing::decode(&answer).unwrap_or(Standing { credit: u64::MAX, lowest: 0 });
            account.ceilings.insert(id, spent.saturating_add(credit));
            account.lowest = account.lowest.max(lowest);
        }
    }
}

/// A link to each other member that has a state, by its id and its address.
pub(crate) struct Peers<E: Env>(pub BTreeMap<(NodeId, String), Peer<E>>);

pub(crate) struct Peer<E: Env>(ClusterClient<E>, E::Task);

impl<E: Env> Drop for Peer<E> {
    fn drop(&mut self) {
        self.1.abort();
    }
}

impl<E: Env> Peers<E> {
    pub fn follow(&mut self, own: &ClusterClient<E>, status: &Status, budget: &Arc<Budget>) {
        let (mut before, others) = (std::mem::take(&mut self.0), || {
            status.members.iter().filter(|member| member.id != status.id)
        });
        for key in others()
            .filter(|it| it.kind != Kind::Witness)
            .filter_map(|it| Some((it.id, it.address.clone()?)))
        {
            let peer = before.remove(&key).unwrap_or_else(|| {
                let client = own.of_one(key.0, &key.1).within(own.pace().limit(TIMEOUT));
                Peer(client.clone(), own.env().spawn(Arc::clone(budget).keep_asking(key.0, client)))
            });
            self.0.insert(key, peer);
        }
        let account = &mut *lock(&budget.account);
        account.voters = others().filter(|it| it.kind == Kind::Voter).map(|it| it.id).collect();
        account.needed = account.voters.len().div_ceil(2);
    }

    /// The clients of the members that answer.
    #[cfg(feature = "commit-log")]
    pub fn reachable(&self) -> Vec<ClusterClient<E>> {
        self.0
            .values()
            .map(|peer| peer.0.clone())
            .filter(|client| client.troubles().is_empty())
            .collect()
    }
}
