//! Calls between nodes, as pairs of messages. A call takes its first answer. Its request may be
//! carried out late, or twice.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use openraft::error::{
    InstallSnapshotError, PayloadTooLarge, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{
    AnyError, AsyncRuntime, EmptyNode, LogIdOptionExt, MessageSummary, RaftNetwork,
    RaftNetworkFactory,
};
use serde::Serialize;
use tokio::sync::oneshot;

use crate::runtime::Runtime;
use crate::{Raft, Types, io, may_trigger};

/// A request or an answer, with the drawn number of its call.
#[derive(Clone)]
pub struct Letter(pub u64, pub Body);

#[derive(Clone, Serialize)]
pub enum Body {
    Append(AppendEntriesRequest<Types>),
    Appended(Rc<AppendEntriesResponse<u64>>),
    RequestVote(VoteRequest<u64>),
    Vote(VoteResponse<u64>),
    Snapshot(InstallSnapshotRequest<Types>),
    SnapshotAck(Result<openraft::Vote<u64>, InstallSnapshotError>),
    /// openraft 0.9 leaves reads at followers and leadership transfers to the application, which
    /// needs the following messages for them.
    RequestReadIndex,
    ReadIndex(Option<u64>),
    TakeOver,
}

impl Body {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Append(request) if request.entries.is_empty() => "heartbeat",
            Self::Append(_) => "append",
            Self::Appended(answer) if answer.is_success() => "appended",
            Self::Appended(_) => "rejected",
            Self::RequestVote(_) => "request-vote",
            Self::Vote(_) => "vote",
            Self::Snapshot(_) => "snapshot",
            Self::SnapshotAck(_) => "snapshot-ack",
            Self::RequestReadIndex => "request-read-index",
            Self::ReadIndex(_) => "read-index",
            Self::TakeOver => "take-over",
        }
    }

    /// Carries a request out, and returns its answer if it has one.
    pub async fn serve(self, raft: Raft) -> Option<Self> {
        Some(match self {
            Self::Append(request) => {
                Self::Appended(raft.append_entries(request).await.ok()?.into())
            }
            Self::RequestVote(request) => Self::Vote(raft.vote(request).await.ok()?),
            Self::Snapshot(request) => {
                Self::SnapshotAck(match raft.install_snapshot(request).await {
                    Ok(answer) => Ok(answer.vote),
                    Err(error) => Err(error.into_api_error()?),
                })
            }
            Self::RequestReadIndex => Self::ReadIndex(
                raft.get_read_log_id().await.ok().and_then(|(read, _)| read.index()),
            ),
            Self::TakeOver if raft.metrics().borrow().state.is_leader() => return None,
            Self::TakeOver => return raft.trigger().elect().await.ok().and(None),
            Self::Appended(_) | Self::Vote(_) | Self::SnapshotAck(_) | Self::ReadIndex(_) => {
                return None;
            }
        })
    }
}

impl fmt::Debug for Letter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.1.kind())?;
        match &self.1 {
            Body::Append(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }) => {
                let (first, commit) =
                    (prev_log_id.next_index(), leader_commit.index().unwrap_or(0));
                write!(
                    f,
                    " T{} {first}..{} commit {commit}",
                    vote.leader_id.term,
                    first + entries.len() as u64
                )
            }
            Body::Appended(answer) => write!(f, " {answer}"),
            Body::RequestVote(request) => write!(f, " {request}"),
            Body::Vote(answer) => write!(f, " {answer} {}", answer.vote_granted),
            Body::Snapshot(InstallSnapshotRequest { vote, meta, offset, done, .. }) => {
                write!(
                    f,
                    " {vote} up to {} offset {offset} done {done}",
                    meta.last_log_id.summary()
                )
            }
            Body::SnapshotAck(Ok(vote)) => write!(f, " {vote}"),
            Body::SnapshotAck(Err(error)) => write!(f, " {error}"),
            Body::ReadIndex(index) => write!(f, " {index:?}"),
            Body::RequestReadIndex | Body::TakeOver => Ok(()),
        }
    }
}

/// The calls of one node that have no answer yet.
#[derive(Clone, Default)]
pub struct Calls(Rc<RefCell<BTreeMap<u64, oneshot::Sender<Body>>>>);

impl Calls {
    /// Waits for ever if a message is lost. openraft has a timeout around each call.
    pub async fn call(&self, to: u64, request: Body) -> Body {
        let (number, (sender, receiver)) = (io(|io| io.random()), oneshot::channel());
        self.0.borrow_mut().insert(number, sender);
        io(|io| io.send(to, Letter(number, request)));
        receiver.await.expect("a sender is kept until it sends")
    }

    pub fn take(&self, number: u64) -> Option<oneshot::Sender<Body>> {
        self.0.borrow_mut().remove(&number)
    }
}

impl RaftNetworkFactory<Types> for Calls {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        Peer(target, self.clone())
    }
}

pub struct Peer(u64, Calls);

impl Peer {
    /// Some transports give up before openraft's timeout, and make it back off.
    async fn call(&self, request: Body, option: RPCOption) -> Result<Body, Unreachable> {
        let call = self.1.call(self.0, request);
        if !io(|io| may_trigger("unreachable", io) && io.random().is_multiple_of(4)) {
            return Ok(call.await);
        }
        Runtime::timeout(option.soft_ttl(), call)
            .await
            .map_err(|error| Unreachable::new(&AnyError::error(error)))
    }
}

type Answer<T, E = openraft::error::Infallible> =
    Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let entries = request.entries.len() as u64;
        if entries > 1 && crate::size(&request) > io(|io| io.settings().limits.append_bytes_max) {
            return Err(PayloadTooLarge::new_entries_hint(entries / 2).into());
        }
        let Body::Appended(answer) = self.call(Body::Append(request), option).await? else {
            unreachable!()
        };
        // The type is not `Clone`.
        Ok(crate::decoded(&crate::encoded(&answer)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        option: RPCOption,
    ) -> Answer<VoteResponse<u64>> {
        let Body::Vote(answer) = self.call(Body::RequestVote(request), option).await? else {
            unreachable!()
        };
        Ok(answer)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        option: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        let Body::SnapshotAck(answer) = self.call(Body::Snapshot(request), option).await? else {
            unreachable!()
        };
        Ok(InstallSnapshotResponse {
            vote: answer.map_err(|error| RemoteError::new(self.0, RaftError::APIError(error)))?,
        })
    }
}
