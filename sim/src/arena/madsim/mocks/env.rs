//! The [`Env`] of a client among mock members: madsim's tasks and time, and connections in memory.
//!
//! Not here: what the members answer ([`super::cluster`]).

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::BytesMut;
use madsim::time::{TimeHandle, sleep};
use squall_raft::process::{DiskError, DiskOp, DiskReply};
use squall_raft::server::codec::{self, Incoming, Limits, Receiver};
use squall_raft::server::env::{Env, Listener};
use squall_raft::server::wire::Hello;
use squall_raft::types::{LocalTime, NodeId, Peer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

use super::super::env::Spawned;
use super::super::shared::lock;
use super::cluster::{MockCluster, Reaction};

/// The time that a member takes for all that it has read.
const LATENCY: Duration = Duration::from_millis(1);

/// The bytes that a connection holds.
const BUFFER_BYTES: usize = 1 << 16;

/// A member's address is its id.
#[derive(Clone)]
pub(super) struct MockEnv(Arc<Mutex<MockCluster>>);

impl MockEnv {
    pub fn new(cluster: MockCluster) -> Self {
        Self(Arc::new(Mutex::new(cluster)))
    }

    pub fn cluster(&self) -> MutexGuard<'_, MockCluster> {
        lock(&self.0)
    }

    /// Serves a connection until either side hangs up.
    async fn serve(self, member: NodeId, mut stream: DuplexStream) -> Option<()> {
        let limits = Limits::default();
        let (mut receiver, mut due, mut late) = (Receiver::new(limits), BytesMut::new(), BytesMut::new());
        while stream.read_buf(receiver.buffer()).await.ok()? > 0 {
            sleep(LATENCY).await;
            while let Some(incoming) = receiver.next().ok()? {
                match incoming {
                    Incoming::Hello(hello) => {
                        codec::encode_welcome(&Hello { from: Some(Peer { node: member, ..Peer::default() }), ..hello }, &mut due);
                    }
                    Incoming::Request { id, request } => match self.cluster().react(member, request) {
                        Reaction::Answer(reply) => {
                            codec::encode_reply(id, &reply, &limits, &mut due).ok()?;
                            due.unsplit(late.split());
                        }
                        Reaction::LateAnswer(reply) => codec::encode_reply(id, &reply, &limits, &mut late).ok()?,
                        Reaction::Silence => {}
                        Reaction::HangUp => return None,
                    },
                    _ => codec::encode_ping(&mut due),
                }
            }
            stream.write_all_buf(&mut due).await.ok()?;
        }
        None
    }
}

impl Env for MockEnv {
    type Stream = DuplexStream;
    type Listener = NoListener;
    type Task = Spawned;

    fn now(&self) -> LocalTime {
        LocalTime(u64::try_from(TimeHandle::current().elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn sleep_until(&self, at: LocalTime) -> impl Future<Output = ()> + Send + 'static {
        sleep(Duration::from_nanos(at.0.saturating_sub(self.now().0)))
    }

    fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Spawned {
        let future: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(future);
        Spawned(madsim::task::spawn(future))
    }

    async fn listen(&self, _address: &str) -> io::Result<NoListener> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn dial(&self, address: &str) -> io::Result<DuplexStream> {
        let member = NodeId(address.parse().map_err(io::Error::other)?);
        if member == self.cluster().down {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let (here, there) = duplex(BUFFER_BYTES);
        let serving = self.clone().serve(member, there);
        self.spawn(async move { _ = serving.await });
        Ok(here)
    }

    async fn disk(&self, _op: DiskOp) -> Result<DiskReply, DiskError> {
        Err(DiskError::Io)
    }

    fn entropy(&self) -> u64 {
        self.cluster().draw()
    }
}

/// A client listens nowhere.
pub(super) enum NoListener {}

impl Listener for NoListener {
    type Stream = DuplexStream;

    async fn accept(&mut self) -> io::Result<DuplexStream> {
        match *self {}
    }

    fn address(&self) -> String {
        match *self {}
    }
}
