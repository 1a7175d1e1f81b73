//! A mock client. It keeps to the protocol, but it neither asks again nor pings by itself.

use bytes::BytesMut;
use squall_raft::node::request::{Reply, Request};
use squall_raft::server::codec::{self, Incoming, Limits, Receiver};
use squall_raft::server::env::Env as _;
use squall_raft::server::wire::Hello;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use super::env::MockEnv;

/// One connection. Each method returns `None` if the server has closed it.
pub(super) struct Caller {
    stream: DuplexStream,
    receiver: Receiver,
}

impl Caller {
    pub async fn connect(env: &MockEnv, address: &str, hello: &Hello) -> Option<Self> {
        let mut caller = Self {
            stream: env.dial(address).await.ok()?,
            receiver: Receiver::new(Limits::default()),
        };
        caller.say(|bytes| codec::encode_hello(hello, bytes)).await?;
        Some(caller)
    }

    /// Sends requests at once. Their ids are their positions.
    pub async fn ask(&mut self, requests: &[Request]) -> Option<()> {
        self.say(|bytes| {
            for (id, request) in (0..).zip(requests) {
                codec::encode_request(id, request, &Limits::default(), bytes)
                    .expect("a short request");
            }
        })
        .await
    }

    pub async fn ping(&mut self) -> Option<()> {
        self.say(codec::encode_ping).await
    }

    /// The next reply, with the position of its request.
    pub async fn reply(&mut self) -> Option<(usize, Reply)> {
        loop {
            match self.receiver.next().ok()? {
                Some(Incoming::Reply { id, reply }) => {
                    return Some((usize::try_from(id).ok()?, reply));
                }
                Some(_) => {}
                None => {
                    _ = self
                        .stream
                        .read_buf(self.receiver.buffer())
                        .await
                        .ok()
                        .filter(|len| *len > 0)?
                }
            }
        }
    }

    async fn say(&mut self, encode: impl FnOnce(&mut BytesMut)) -> Option<()> {
        let mut bytes = BytesMut::new();
        encode(&mut bytes);
        self.stream.write_all_buf(&mut bytes).await.ok()
    }
}
