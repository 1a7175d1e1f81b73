//! The other end of a connection, controlled by hand: sends any bytes that a test needs.

use bytes::BytesMut;
use squall_raft::node::request::Request;
use squall_raft::server::codec::{self, Incoming, Limits, Receiver};
use squall_raft::server::wire::Hello;
use squall_raft::types::{BootNumber, NodeId, Peer};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::kit::{CLUSTER, in_time};

pub struct Raw<T = TcpStream> {
    pub stream: T,
    receiver: Receiver,
}

/// The handshake of node 2 or of a client with node 1.
pub fn hello(from: Option<u64>) -> Hello {
    let boot = BootNumber(u32::from(from.is_some()));
    Hello { cluster: CLUSTER, from: from.map(member), to: NodeId(1), boot }
}

pub fn member(node: u64) -> Peer {
    Peer { node: NodeId(node), ..Peer::default() }
}

pub fn hello_bytes(hello: &Hello) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    codec::encode_hello(hello, &mut bytes);
    bytes.to_vec()
}

pub fn request_bytes(id: u64, request: &Request) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    codec::encode_request(id, request, &Limits::default(), &mut bytes).expect("a short request");
    bytes.to_vec()
}

impl Raw {
    pub async fn connect(address: &str) -> Self {
        Self::on(
            in_time("a connection", TcpStream::connect(address))
                .await
                .expect("a server that listens"),
        )
    }

    /// Connects and does the handshake as a member or a client.
    pub async fn greet(address: &str, from: Option<u64>) -> Self {
        let mut raw = Self::connect(address).await;
        raw.say(&hello_bytes(&hello(from))).await;
        let Some(Incoming::Hello(answer)) = raw.hear().await else {
            panic!("found no greeting, expected one")
        };
        assert_eq!(
            (answer.cluster, answer.from, answer.to),
            (CLUSTER, Some(member(1)), NodeId(from.unwrap_or(0)))
        );
        raw
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> Raw<T> {
    pub fn on(stream: T) -> Self {
        Self { stream, receiver: Receiver::new(Limits::default()) }
    }

    /// Sends bytes. The other end may have closed the connection already; the test notices that
    /// when it reads.
    pub async fn say(&mut self, bytes: &[u8]) {
        let _ = in_time("that bytes are taken", self.stream.write_all(bytes)).await;
    }

    /// The next message; `None` if the other end closed the connection.
    pub async fn hear(&mut self) -> Option<Incoming> {
        in_time("a word", async {
            loop {
                if let Some(incoming) = self.receiver.next().expect("frames of ours") {
                    return Some(incoming);
                }
                if !matches!(
                    self.stream.read_buf(self.receiver.buffer()).await, Ok(read) if read > 0
                ) {
                    return None;
                }
            }
        })
        .await
    }

    /// Reads until the other end closes the connection.
    pub async fn hear_the_end(&mut self) {
        while self.hear().await.is_some() {}
    }

    /// Ends the stream in this direction.
    pub async fn finish(&mut self) {
        let _ = self.stream.shutdown().await;
    }
}
