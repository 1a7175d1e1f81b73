//! Three members of openraft, in processes of their own or in this one.
//!
//! They have the handle's state machine, its streams and its schedule of snapshots. Commands and
//! messages are encoded by postcard. A member is never restarted, so it reads no files at its
//! start.

mod client;
mod disk_log;
mod frames;
mod machine;
mod memory_log;
mod network;

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use openraft::storage::RaftLogStorage;
use openraft::{BasicNode, Config, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use squall_raft::server::network::{MemNetwork, Network, Tcp};

pub use self::client::Client;
use self::disk_log::DiskLog;
use self::machine::Machine;
use self::memory_log::MemoryLog;
use crate::{Processes, Result, start_members};

openraft::declare_raft_types!(pub Types: D = Command, R = (), Node = BasicNode);

pub type Raft = openraft::Raft<Types, Machine>;

/// An encoded key and value. openraft clones each entry several times, and clones of these bytes
/// are cheap.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(Bytes);

impl Command {
    pub fn encode(put: &(u64, String)) -> Result<Self> {
        Ok(Self(postcard::to_extend(put, Vec::with_capacity(put.1.len() + 16))?.into()))
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// Starts three members in this process, and returns their leader.
pub async fn start_in_memory() -> Result<Raft> {
    let (network, addresses) = (MemNetwork::new(), ["a", "b", "c"]);
    let start = |address| {
        let (log, machine) = (MemoryLog::default(), Machine::default());
        start_member(network.at(address), log, machine, address, &addresses)
    };
    start("c").await?;
    start("b").await?;
    start("a").await
}

/// Starts three processes, and connects to their leader.
pub async fn start(place: &Path) -> Result<(Processes, Client)> {
    let (processes, addresses) = start_members(place, "openraft-member")?;
    for _ in 0..300 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        if let Ok(client) = Client::connect(&addresses[0]).await
            && client.write(Command::encode(&Default::default())?).await.is_ok()
        {
            return Ok((processes, client));
        }
    }
    Err("found no leader of openraft within 30 s".into())
}

/// Runs one of those processes.
pub async fn serve(folder: &str, address: &str, list: &str) -> Result<()> {
    let (folder, addresses) = (Path::new(folder), Vec::from_iter(list.split(',')));
    let (log, machine) = (DiskLog::open(&folder.join("log"))?, Machine::in_folder(folder));
    start_member(Arc::new(Tcp::default()), log, machine, address, &addresses).await?;
    std::future::pending().await
}

/// The member at the first address becomes the leader.
async fn start_member(
    network: Arc<dyn Network>,
    log: impl RaftLogStorage<Types>,
    machine: Machine,
    address: &str,
    addresses: &[&str],
) -> Result<Raft> {
    let config = Config {
        // These are the handle's defaults. Its own would take ten times as many snapshots.
        snapshot_policy: SnapshotPolicy::LogsSinceLast(50_000),
        max_in_snapshot_log_to_keep: 10_000,
        // The client knows only the first member, so a stall must not cause an election.
        election_timeout_min: 2_000,
        election_timeout_max: 3_000,
        ..Config::default()
    };
    let id = addresses.iter().position(|it| *it == address).ok_or("found no own address")? as u64;

    let listener = network.listen(address).await?;
    let raft = Raft::new(id, config.into(), network::Dialer(network), log, machine).await?;
    tokio::spawn(network::accept_all(listener, raft.clone()));

    if id == 0 {
        let members = BTreeMap::from_iter((0..).zip(addresses.iter().map(BasicNode::new)));
        raft.initialize(members).await?;
        raft.wait(None).applied_index_at_least(Some(1), "the first election").await?;
    }
    Ok(raft)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no task has panicked")
}

/// The indexes that openraft asks a log for.
fn half_open(range: &impl std::ops::RangeBounds<u64>) -> std::ops::Range<u64> {
    use std::ops::Bound::{Excluded, Included, Unbounded};

    let start = match range.start_bound() {
        Included(start) => *start,
        Excluded(before) => before + 1,
        Unbounded => 0,
    };
    let end = match range.end_bound() {
        Included(last) => last + 1,
        Excluded(end) => *end,
        Unbounded => u64::MAX,
    };
    start..end.max(start)
}
