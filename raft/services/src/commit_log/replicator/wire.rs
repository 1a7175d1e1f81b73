//! The messages between replicators. Each is a block with a version and a checksum, around a value
//! in CBOR.
//!
//! A follower sends a [`Pull`], and the source answers with a batch or with the reason why there is
//! none.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use squall_raft::server::env::Env;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::ledger::Cursor;
use crate::commit_log::local::{seal, unseal};
use crate::commit_log::{decode, encode};

const MAGIC: &[u8; 8] = b"SQUALREP";

/// The magic, the version and the length of a block.
const HEAD_BYTES: usize = 16;

/// A connection counts as broken if this many bytes take longer than the timeout.
const STEP_BYTES: usize = 32 << 10;
const TIMEOUT_NS: u64 = 10_000_000_000;

#[derive(Serialize, Deserialize)]
pub(super) struct Pull {
    /// The name of the server that the follower expects.
    pub name: String,
    pub cursor: Cursor,
}

/// Waits for one step of a connection.
pub(super) async fn in_time<T>(
    env: &impl Env,
    step: impl Future<Output = std::io::Result<T>>,
) -> Result<T, String> {
    tokio::select! {
        biased;
        done = step => done.map_err(|error| match error.kind() {
            std::io::ErrorKind::UnexpectedEof =>
                "found a closed connection, expected a replicator's message".to_owned(),
            _ => error.to_string(),
        }),
        () = env.sleep_until(env.now().plus_ns(TIMEOUT_NS)) =>
            Err("found no answer in time".to_owned()),
    }
}

pub(super) async fn send<E: Env>(
    env: &E,
    connection: &mut E::Stream,
    message: &(impl Serialize + Sync),
) -> Result<(), String> {
    for step in seal(MAGIC, [], &encode(message, Vec::new())).chunks(STEP_BYTES) {
        in_time(env, connection.write_all(step)).await?;
    }
    in_time(env, connection.flush()).await
}

pub(super) async fn receive<T: DeserializeOwned, E: Env>(
    env: &E,
    connection: &mut E::Stream,
    bytes_max: u64,
) -> Result<T, String> {
    let mut head = [0; HEAD_BYTES];
    in_time(env, connection.read_exact(&mut head)).await?;
    if !head.starts_with(MAGIC) {
        return Err(format!("found `{}`, expected a replicator's message", head.escape_ascii()));
    }

    let [.., a, b, c, d] = head;
    let (mut block, len) = (head.to_vec(), u32::from_le_bytes([a, b, c, d]) as usize);
    if len as u64 > bytes_max {
        return Err(format!(
            "found a message of {len} bytes, expected at most {bytes_max}; see `record_bytes_max`"
        ));
    }

    for begin in (HEAD_BYTES..len).step_by(STEP_BYTES) {
        block.resize(len.min(begin + STEP_BYTES), 0);
        in_time(env, connection.read_exact(&mut block[begin..])).await?;
    }
    let message = unseal(MAGIC, &block).and_then(|([], value)| decode(value));
    message.ok_or_else(|| "found a message that is damaged or of a later release".to_owned())
}
