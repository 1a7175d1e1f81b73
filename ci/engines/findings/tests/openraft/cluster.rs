//! Nodes on tokio's paused clock, which call each other directly. A test says which calls are lost.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::Cursor;
use std::rc::Rc;
use std::sync::Once;
use std::time::Duration;

use openraft::error::{
    Infallible, InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{AnyError, Config, EmptyNode, Raft, RaftNetwork, RaftNetworkFactory};

use crate::store::Store;

openraft::declare_raft_types!(pub Types: D = (), R = (), Node = EmptyNode);

thread_local!(static PANICS: RefCell<String> = RefCell::default());

/// Returns whether a task of this test has panicked with these words.
pub fn has_panicked(words: &str) -> bool {
    PANICS.with_borrow(|said| said.contains(words))
}

/// Lets milliseconds pass.
pub async fn pass(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

#[derive(Clone, Copy)]
pub struct Call {
    pub from: u64,
    pub to: u64,
    /// The index of its last entry, if it has entries.
    pub last: Option<u64>,
}

pub struct Cluster {
    nodes: RefCell<Vec<(Raft<Types>, Store)>>,
    pub is_lost: Cell<fn(Call) -> bool>,
    /// If it is set, a lost call fails at once with `Unreachable`. Otherwise it times out.
    pub refuses: Cell<bool>,
}

/// Runs a test with voters from 1 on, of which node 1 leads. They campaign only on request, and
/// keep some entries that a snapshot covers.
pub fn with_cluster(voters: u64, kept: u64, test: impl AsyncFnOnce(Rc<Cluster>)) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            PANICS.with_borrow_mut(|said| *said += &info.to_string());
            print(info);
        }));
    });

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    tokio::task::LocalSet::new().block_on(&runtime, async {
        let cluster = Rc::new(Cluster {
            nodes: RefCell::default(),
            is_lost: Cell::new(|_| false),
            refuses: Cell::new(false),
        });
        for id in 1..=voters {
            let config = Config {
                enable_elect: false,
                max_in_snapshot_log_to_keep: kept,
                snapshot_max_chunk_size: 1,
                ..Config::default()
            };
            let store = Store::default();
            let raft = Raft::new(
                id,
                config.into(),
                Link(Rc::clone(&cluster), id, 0),
                store.clone(),
                store.clone(),
            )
            .await
            .unwrap();
            cluster.nodes.borrow_mut().push((raft, store));
        }
        cluster.node(1).initialize(BTreeSet::from_iter(1..=voters)).await.unwrap();
        pass(1_000).await;
        tokio::time::timeout(Duration::from_secs(600), test(cluster))
            .await
            .expect("a test that ends");
    });
}

impl Cluster {
    pub fn node(&self, id: u64) -> Raft<Types> {
        self.nodes.borrow()[id as usize - 1].0.clone()
    }

    pub fn store(&self, id: u64) -> Store {
        self.nodes.borrow()[id as usize - 1].1.clone()
    }

    pub fn leads(&self, id: u64) -> bool {
        self.node(id).metrics().borrow().state.is_leader()
    }
}

/// The calls from one node to another.
pub struct Link(pub Rc<Cluster>, pub u64, pub u64);

impl Link {
    async fn receiver(&self, last: Option<u64>) -> Result<Raft<Types>, Unreachable> {
        let Self(cluster, from, to) = self;
        pass(1).await;
        match cluster.is_lost.get()(Call { from: *from, to: *to, last }) {
            false => Ok(cluster.node(*to)),
            true if cluster.refuses.get() => Err(Unreachable::new(&AnyError::error("refused"))),
            true => std::future::pending().await,
        }
    }
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Self {
        Self(Rc::clone(&self.0), self.1, to)
    }
}

type Answer<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let receiver =
            self.receiver(request.entries.last().map(|entry| entry.log_id.index)).await?;
        Ok(receiver
            .append_entries(request)
            .await
            .map_err(|error| RemoteError::new(self.2, error))?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        Ok(self
            .receiver(None)
            .await?
            .vote(request)
            .await
            .map_err(|error| RemoteError::new(self.2, error))?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        Ok(self
            .receiver(None)
            .await?
            .install_snapshot(request)
            .await
            .map_err(|error| RemoteError::new(self.2, error))?)
    }
}
