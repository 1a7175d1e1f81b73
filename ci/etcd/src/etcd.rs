//! Processes of the program `etcd` with its defaults, and a gRPC client of their leader.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use prost::Message;

use crate::messages::{Status, WatchCreate, WatchRequest, WatchResponse};
use crate::{Processes, Result, free_addresses};

/// The callers that share a connection.
const CALLERS_PER_CONNECTION: u64 = 64;

/// The windows of HTTP/2 are so large that they delay nothing.
const WINDOW_BYTES: u32 = 16 << 20;

#[derive(Clone)]
pub struct Client(Vec<SendRequest<Bytes>>);

impl Client {
    fn connection(&self, caller: u64) -> &SendRequest<Bytes> {
        &self.0[usize::try_from(caller / CALLERS_PER_CONNECTION).unwrap_or(0) % self.0.len()]
    }

    pub async fn call<A: Message + Default>(
        &self,
        caller: u64,
        method: &str,
        request: &impl Message,
    ) -> Result<A> {
        call(self.connection(caller), method, request).await
    }

    /// Begins watches on one stream, as etcd's own client does, and waits until they exist.
    pub async fn watch(&self, caller: u64, create: &WatchCreate, count: usize) -> Result<Answers> {
        let requests = vec![WatchRequest { create: Some(create.clone()) }; count];
        let mut answers = send(self.connection(caller), "Watch/Watch", &requests, false).await?;
        for _ in 0..count {
            answers.next::<WatchResponse>().await?;
        }
        Ok(answers)
    }
}

/// The answers of one call.
pub struct Answers {
    stream: RecvStream,
    bytes: BytesMut,
    _open: SendStream<Bytes>,
}

impl Answers {
    /// A message is a flag for compression, its length, and its bytes.
    pub async fn next<A: Message + Default>(&mut self) -> Result<A> {
        loop {
            let length = self.bytes.get(1..5).map(|mut length| length.get_u32() as usize);
            if let Some(length) = length.filter(|length| self.bytes.len() >= 5 + length) {
                return Ok(A::decode(self.bytes.split_to(5 + length).split_off(5).freeze())?);
            }
            let Some(data) = self.stream.data().await.transpose()? else {
                return Err(refusal(&self.stream.trailers().await?.unwrap_or_default())
                    .unwrap_or("found no answer")
                    .into());
            };
            self.stream.flow_control().release_capacity(data.len())?;
            self.bytes.put(data);
        }
    }
}

fn refusal(headers: &http::HeaderMap) -> Option<&str> {
    headers.get("grpc-message")?.to_str().ok().filter(|message| !message.is_empty())
}

async fn connect(address: &str) -> Result<SendRequest<Bytes>> {
    let stream = tokio::net::TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (requests, connection) = h2::client::Builder::new()
        .initial_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .handshake(stream)
        .await?;
    tokio::spawn(connection);
    Ok(requests)
}

async fn send(
    connection: &SendRequest<Bytes>,
    method: &str,
    requests: &[impl Message],
    is_all: bool,
) -> Result<Answers> {
    let head = http::Request::post(format!("http://etcd/etcdserverpb.{method}"));
    let head = head.header("content-type", "application/grpc").header("te", "trailers").body(())?;
    let mut body = Vec::new();
    for request in requests {
        body.put_u8(0);
        body.put_u32(request.encoded_len().try_into()?);
        request.encode(&mut body)?;
    }
    let (response, mut sending) = connection.clone().ready().await?.send_request(head, false)?;
    sending.send_data(body.into(), is_all)?;
    let response = response.await?;
    if let Some(refusal) = refusal(response.headers()) {
        return Err(refusal.into());
    }
    Ok(Answers { stream: response.into_body(), bytes: BytesMut::new(), _open: sending })
}

async fn call<A: Message + Default>(
    connection: &SendRequest<Bytes>,
    method: &str,
    request: &impl Message,
) -> Result<A> {
    let mut answers = send(connection, method, std::slice::from_ref(request), true).await?;
    let answer = answers.next().await?;
    // A stream that is dropped before its end is reset, which would cost etcd time.
    answers.stream.trailers().await?;
    Ok(answer)
}

async fn leads(address: &str) -> Result<bool> {
    let status: Status = call(&connect(address).await?, "Maintenance/Status", &()).await?;
    Ok(status.header.is_some_and(|header| header.member == status.leader))
}

pub async fn start(place: &Path, members: usize) -> Result<(Processes, Client)> {
    std::fs::create_dir_all(place)?;
    let (addresses, mut processes) = (free_addresses(2 * members)?, Processes(Vec::new()));
    let (of_clients, of_peers) = addresses.split_at(members);
    let members = Vec::from_iter(
        of_peers.iter().enumerate().map(|(at, peer)| format!("n{at}=http://{peer}")),
    )
    .join(",");

    for (at, (client, peer)) in of_clients.iter().zip(of_peers).enumerate() {
        let (client, peer, mut command) =
            (format!("http://{client}"), format!("http://{peer}"), Command::new("etcd"));
        command
            .args(["--name", &format!("n{at}"), "--initial-cluster", &members, "--data-dir"])
            .arg(place.join(at.to_string()));
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        let started = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        processes.0.push(
            started.map_err(|error| {
                format!("etcd: {error}; Debian has it in the package etcd-server")
            })?,
        );
    }

    for address in of_clients.iter().cycle().take(300) {
        tokio::time::sleep(Duration::from_millis(100)).await;
        if leads(address).await.unwrap_or(false) {
            let mut connections = Vec::new();
            for _ in 0..4 {
                connections.push(connect(address).await?);
            }
            return Ok((processes, Client(connections)));
        }
    }
    Err("found no leader of etcd within 30 s".into())
}
