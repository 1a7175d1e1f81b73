//! Three processes of the program `etcd` with its defaults, and a gRPC client of their leader.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use h2::client::SendRequest;
use prost::Message;

use crate::{Processes, Result, free_addresses};

/// The writers that share a connection.
const WRITERS_PER_CONNECTION: u64 = 64;

#[derive(Clone, Message)]
struct Put {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, Message)]
struct Status {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Clone, Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member: u64,
}

#[derive(Clone)]
pub struct Client(Vec<SendRequest<Bytes>>);

impl Client {
    pub async fn put(&self, writer: u64, key: u64, value: &str) -> Result<()> {
        let connection = &self.0[usize::try_from(writer / WRITERS_PER_CONNECTION)? % self.0.len()];
        call(connection, "KV/Put", &Put { key: key.to_string().into(), value: value.into() }).await.map(drop)
    }
}

async fn connect(address: &str) -> Result<SendRequest<Bytes>> {
    let stream = tokio::net::TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (requests, connection) = h2::client::handshake(stream).await?;
    tokio::spawn(connection);
    Ok(requests)
}

/// Calls a method, and returns the bytes of its answer.
async fn call(connection: &SendRequest<Bytes>, method: &str, request: &impl Message) -> Result<Vec<u8>> {
    let head = http::Request::post(format!("http://etcd/etcdserverpb.{method}"));
    let head = head.header("content-type", "application/grpc").header("te", "trailers").body(())?;
    // A message is a flag for compression, its length, and its bytes.
    let mut body = vec![0];
    body.put_u32(request.encoded_len().try_into()?);
    request.encode(&mut body)?;
    let (response, mut sending) = connection.clone().ready().await?.send_request(head, false)?;
    sending.send_data(body.into(), true)?;
    let (mut response, mut answer) = (response.await?.into_body(), Vec::new());
    while let Some(data) = response.data().await.transpose()? {
        response.flow_control().release_capacity(data.len())?;
        answer.extend(data);
    }
    match response.trailers().await? {
        Some(trailers) if trailers.get("grpc-status").is_some_and(|status| status == "0") => Ok(answer.split_off(5)),
        other => Err(format!("{method}: found {other:?}, expected the status 0").into()),
    }
}

async fn leads(address: &str) -> Result<bool> {
    let status = Status::decode(&call(&connect(address).await?, "Maintenance/Status", &()).await?[..])?;
    Ok(status.header.is_some_and(|header| header.member == status.leader))
}

pub async fn start(place: &Path) -> Result<(Processes, Client)> {
    std::fs::create_dir_all(place)?;
    let (addresses, mut processes) = (free_addresses(6)?, Processes(Vec::new()));
    let (of_clients, of_peers) = addresses.split_at(3);
    let members = Vec::from_iter(of_peers.iter().enumerate().map(|(at, peer)| format!("n{at}=http://{peer}"))).join(",");
    for (at, (client, peer)) in of_clients.iter().zip(of_peers).enumerate() {
        let (client, peer, mut command) = (format!("http://{client}"), format!("http://{peer}"), Command::new("etcd"));
        command.args(["--name", &format!("n{at}"), "--initial-cluster", &members, "--data-dir"]).arg(place.join(at.to_string()));
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        let started = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        processes.0.push(started.map_err(|error| format!("etcd: {error}; Debian has it in the package etcd-server"))?);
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
