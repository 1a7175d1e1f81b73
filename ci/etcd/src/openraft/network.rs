//! The connections of openraft's members. Appends are pipelined through `stream_append`, on
//! connections that stay open.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendError, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, VoteOf};
use openraft::{BasicNode, RaftNetworkFactory, Snapshot};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use squall_raft::server::network::{Accept, Connection, Network};

use super::frames::{self, BATCH_MAX, Reader, Writer};
use super::{Raft, Types};

type Append = AppendEntriesRequest<Types>;
/// An [`AppendResult`] on the wire.
type Appended = Result<Option<LogIdOf<Types>>, StreamAppendError<Types>>;
type Response<T> = Result<T, RPCError<Types>>;

/// The first value on a connection.
#[derive(Serialize, Deserialize)]
pub enum Opening {
    Appends,
    /// The commands of a client follow.
    Writes,
    Vote(VoteRequest<Types>),
    Snapshot(VoteOf<Types>, SnapshotMetaOf<Types>, Vec<u8>),
}

impl Opening {
    pub async fn dial(self, network: &dyn Network, address: &str) -> io::Result<(Reader, Writer)> {
        let (reader, mut writer) = frames::split(network.dial(address).await?);
        writer.send([self]).await?;
        Ok((reader, writer))
    }
}

pub async fn accept_all(mut listener: Box<dyn Accept>, raft: Raft) {
    while let Ok(connection) = listener.accept().await {
        tokio::spawn(serve(connection, raft.clone()));
    }
}

async fn serve(connection: Connection, raft: Raft) -> crate::Result<()> {
    let (mut reader, mut writer) = frames::split(connection);
    match reader.receive().await? {
        Opening::Appends => {
            let responses = raft.stream_append(reader.receive_all());
            let responses = responses.map(|it| it.expect("the member runs").map_err(Into::into));
            writer.send_all::<Appended>(responses.boxed()).await?;
        }
        Opening::Writes => {
            let write = |command| raft.client_write(command).map(|written| written.is_ok());
            writer.send_all(reader.receive_all().map(write).buffered(BATCH_MAX).boxed()).await?;
        }
        Opening::Vote(request) => writer.send([raft.vote(request).await?]).await?,
        Opening::Snapshot(vote, meta, snapshot) => {
            let response = raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?;
            writer.send([response]).await?;
        }
    }
    Ok(())
}

pub struct Dialer(pub Arc<dyn Network>);

impl RaftNetworkFactory<Types> for Dialer {
    type Network = Link;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Link {
        Link { network: Arc::clone(&self.0), address: node.addr.clone(), pipeline: None.into() }
    }
}

/// The way to one other member.
pub struct Link {
    network: Arc<dyn Network>,
    address: String,
    /// The lock only makes it `Sync`.
    pipeline: tokio::sync::Mutex<Option<Pipeline>>,
}

/// A connection for appends.
struct Pipeline {
    reader: Reader,
    writer: Writer,
    /// The appends without a success so far. A follower hangs up after it has rejected one.
    open: usize,
}

impl Pipeline {
    /// Sends appends until there is a response. `None` if all have one.
    async fn next(
        &mut self,
        batches: &mut (impl Stream<Item = Vec<Append>> + Unpin),
    ) -> io::Result<Option<AppendResult<Types>>> {
        loop {
            tokio::select! {
                biased;
                response = self.reader.receive::<Appended>(), if self.open > 0 => {
                    self.open -= usize::from(matches!(response, Ok(Ok(_))));
                    return Ok(Some(response?.map_err(Into::into)));
                }
                Some(batch) = batches.next() => {
                    self.open += batch.len();
                    self.writer.send(batch).await?;
                }
                else => return Ok(None),
            }
        }
    }
}

impl Link {
    async fn call<T: DeserializeOwned>(&self, opening: Opening) -> Result<T, Unreachable<Types>> {
        let call = async { opening.dial(&self.network, &self.address).await?.0.receive().await };
        call.await.map_err(|error| Unreachable::new(&error))
    }

    async fn idle_pipeline(&mut self) -> io::Result<&mut Pipeline> {
        let place = self.pipeline.get_mut();
        if let Some(idle) = place.take().filter(|pipeline| pipeline.open == 0) {
            return Ok(place.insert(idle));
        }
        let (reader, writer) = Opening::Appends.dial(&self.network, &self.address).await?;
        Ok(place.insert(Pipeline { reader, writer, open: 0 }))
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Vec<u8>;

    fn stream_append<'s, S: Stream<Item = Append> + Send + Unpin + 'static>(
        &'s mut self,
        appends: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Response<BoxStream<'s, Response<AppendResult<Types>>>>> {
        let failed = |error: io::Error| RPCError::from(Unreachable::new(&error));
        Box::pin(async move {
            let state = (self.idle_pipeline().await.map_err(failed)?, appends.ready_chunks(4));
            let responses = stream::unfold(state, move |(pipeline, mut batches)| async move {
                let response = pipeline.next(&mut batches).await.map_err(failed).transpose()?;
                Some((response, (pipeline, batches)))
            });
            Ok(responses.boxed())
        })
    }

    async fn append_entries(
        &mut self,
        append: Append,
        option: RPCOption,
    ) -> Response<AppendResult<Types>> {
        let mut responses = self.stream_append(stream::iter([append]), option).await?;
        responses.next().await.expect("each append has a response")
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Response<VoteResponse<Types>> {
        Ok(self.call(Opening::Vote(request)).await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        Snapshot { meta, snapshot }: SnapshotOf<Types, Vec<u8>>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Ok(self.call(Opening::Snapshot(vote, meta, snapshot)).await?)
    }
}
