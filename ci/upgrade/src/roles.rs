//! A member and a client. Each runs until its standard input ends, so that none outlives the test.
//!
//! Not here: the test that starts them ([`crate::cluster`]).

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::config::Snapshots;
use squall_raft::server::limits::Limits;
use squall_raft::{
    ClusterClient, ClusterId, Config, Configuration, Folder, Native, NodeConfig, NodeId, Server,
    ServerConfig,
};
use tokio::sync::oneshot;

use crate::{NODES, Outcome};

pub const CLUSTER: ClusterId = ClusterId(0x75_7067_7261_6465);

/// The longest wait for anything, even on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The entries between two snapshots.
pub const SNAPSHOT_ENTRIES: u64 = 40;

fn end_of_input() -> oneshot::Receiver<()> {
    let (ended, end) = oneshot::channel();
    std::thread::spawn(|| {
        // An error ends the input too.
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        ended.send(())
    });
    end
}

/// Runs a member. Its segments are short and its snapshots frequent, so that each release reads
/// those of the other.
pub async fn serve(
    initialize: bool,
    me: NodeId,
    folder: &Path,
    peers: BTreeMap<NodeId, String>,
) -> Outcome<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let mut raft =
        Config { initialize, ..Config::new(CLUSTER, me, Configuration::of_voters(NODES)?) };
    raft.snapshots =
        Snapshots { entries: SNAPSHOT_ENTRIES, trailing_entries: 5, ..Snapshots::default() };
    raft.log.segment_bytes = 64 << 10;

    let Folder { boot, files } = Folder::open(folder)?;
    let (limits, listen) =
        (Limits::for_config(&raft), peers.get(&me).ok_or("found no address of this node")?.clone());
    let config = ServerConfig {
        limits,
        boot,
        listen,
        peers,
        node: NodeConfig { raft, machine: Kv::default() },
    };

    let server = Server::start(Native::new(files), config, ()).await?;
    tokio::select! {
        biased;
        () = server.until_halted() => return Err("the member has halted".into()),
        _ = end_of_input() => {}
    }
    server.shutdown().await;
    Ok(())
}

/// Appends the numbers from 1 on to a key, and prints each when it is acknowledged. It reads all of
/// them back after each write.
pub async fn write(key: &str, addresses: &BTreeMap<NodeId, String>) -> Outcome<()> {
    let client = ClusterClient::new(Native::without_disk(), CLUSTER, addresses).within(TIMEOUT);
    let (mut end, mut written) = (end_of_input(), 0);
    while end.try_recv().is_err() {
        written += 1;
        client
            .command(
                Operation::Append {
                    key: key.to_owned().into(),
                    value: format!("{written} ").into(),
                }
                .encode(),
            )
            .await?;

        println!("{written}");
        let found = count(&client.query(get(key)).await?)?;
        if found != written {
            return Err(format!(
                "found {found} writes of `{key}`, expected the {written} that were acknowledged"
            )
            .into());
        }
    }
    Ok(())
}

/// The query for a client's key.
pub fn get(key: &str) -> Vec<u8> {
    Operation::Get { key: key.to_owned().into() }.encode().into()
}

/// Counts the writes in the answer to [`get`]. It is an error if one is missing, repeated or out of
/// order.
pub fn count(answer: &[u8]) -> Outcome<u64> {
    let Some(Answer::Value(value)) = Answer::decode(&answer.to_vec().into()) else {
        return Err("found an answer without a value".into());
    };
    let mut count = 0;
    for number in std::str::from_utf8(&value.unwrap_or_default())?.split_whitespace() {
        count += 1;
        if number.parse() != Ok(count) {
            return Err(format!("found write {number}, expected write {count}").into());
        }
    }
    Ok(count)
}
