//! Clients of one server, and their requests.

use std::path::Path;

use bytes::Bytes;
use squall_raft::applier::kv::{Answer, Operation};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::client::{Client, Options};
use squall_raft::server::env::Env;
use squall_raft::server::files::Folder;
use squall_raft::server::native::Native;
use squall_raft::types::{NodeId, SessionId};

use super::{CLUSTER, GLANCE, in_time};

/// The environment of a client.
pub fn client_env(folder: &Path) -> Native {
    Native::new(Folder::open(&folder.join("client")).expect("a folder that nobody uses").files)
}

pub fn connect<E: Env>(env: &E, node: u64, address: &str) -> Client<E> {
    Client::new(env.clone(), Options::new(CLUSTER, NodeId(node), address))
}

/// Asks until there is a final answer.
pub async fn ask<E: Env>(client: &Client<E>, request: &Request) -> Reply {
    in_time("an answer", async {
        loop {
            match client.call(request.clone()).await {
                Ok(Reply::Refused(Refused::NotLeader { .. } | Refused::NotReady)) | Err(_) => {
                    tokio::time::sleep(GLANCE).await
                }
                Ok(reply) => return reply,
            }
        }
    })
    .await
}

pub async fn register<E: Env>(client: &Client<E>) -> SessionId {
    match ask(client, &Request::Register).await {
        Reply::Registered { session } => session,
        reply => panic!("found {reply:?}, expected a session"),
    }
}

pub fn put(session: SessionId, sequence: u64, key: &'static str, value: &[u8]) -> Request {
    let command = Operation::Put {
        key: Bytes::from_static(key.as_bytes()),
        value: Bytes::copy_from_slice(value),
    }
    .encode();
    Request::Command { session, sequence, first_outstanding: sequence, command }
}

pub fn get(key: &'static str) -> Request {
    Request::Query { query: Operation::Get { key: Bytes::from_static(key.as_bytes()) }.encode() }
}

/// The value that a reply carries.
pub fn value(reply: &Reply) -> Option<Bytes> {
    let Reply::Answered { output, .. } = reply else { panic!("found {reply:?}, expected a value") };
    match Answer::decode(output) {
        Some(Answer::Value(value)) => value,
        answer => panic!("found {answer:?}, expected a value"),
    }
}

pub async fn write<E: Env>(
    client: &Client<E>,
    session: SessionId,
    sequence: u64,
    key: &'static str,
    value: &[u8],
) {
    let reply = ask(client, &put(session, sequence, key, value)).await;
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
}

pub async fn read<E: Env>(client: &Client<E>, key: &'static str) -> Option<Bytes> {
    value(&ask(client, &get(key)).await)
}
