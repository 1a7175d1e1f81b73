//! A state machine, and nodes that can be started again.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::server::network::{MemNetwork, Standard};
use squall_raft::server::stores::MemDisk;
use squall_raft::{Applying, Builder, ClusterClient, Machine, Native, Raft};

use crate::kit::HOUR;

/// Long enough for a very busy machine.
pub const LONG: Duration = Duration::from_secs(90);

/// For calls that must run out of time.
pub const SHORT: Duration = Duration::from_millis(300);

/// Keeps each command. Its answer is the number of commands, and the place of the last one.
#[derive(Default, Serialize, Deserialize)]
pub struct Notes(pub Vec<String>);

impl Machine for Notes {
    type Command = String;
    type Answer = (usize, u64, u64);

    fn apply(&mut self, note: String, at: &Applying) -> Self::Answer {
        self.0.push(note);
        (self.0.len(), at.index.0, at.term.0)
    }

    fn query(&self, query: String) -> Option<Self::Answer> {
        (query == "count").then_some((self.0.len(), 0, 0))
    }
}

/// An address and a disk.
#[derive(Clone)]
pub struct Host {
    pub network: MemNetwork,
    pub address: String,
    pub disk: MemDisk,
}

impl Host {
    pub fn builder<M: Machine>(&self) -> Builder<M> {
        Raft::builder("")
            .in_memory(&self.network, &self.address, self.disk.clone())
            .join_within(LONG)
    }

    pub async fn start<M: Machine>(&self, list: &[&str]) -> Raft<M> {
        self.builder().join(list).start().await.unwrap().within(LONG)
    }

    /// An only voter with these settings keeps its leadership, however slow its disk or the machine
    /// is.
    pub fn steady(&self) -> Builder<Notes> {
        self.builder().tune(|config| {
            (config.elections.check_quorum, config.timing.disk_stall_ns) = (false, HOUR)
        })
    }

    pub async fn start_steady(&self) -> Raft<Notes> {
        self.steady().start().await.unwrap().within(LONG)
    }

    pub fn wipe(&mut self) {
        self.disk = MemDisk::new();
    }

    pub async fn client(&self) -> ClusterClient<Standard> {
        let env = Standard::new(Native::without_disk(), self.network.at("client:1"));
        ClusterClient::connect(env, &self.address).await.unwrap().within(LONG)
    }
}

pub const LIST: [&str; 3] = ["a:1", "b:1", "c:1"];

/// Hosts at `a:1`, `b:1` and so on.
pub fn hosts<const N: usize>() -> [Host; N] {
    let (network, mut names) = (MemNetwork::new(), 'a'..='z');
    [(); N].map(|()| Host {
        network: network.clone(),
        address: format!("{}:1", names.next().unwrap()),
        disk: MemDisk::new(),
    })
}

/// Starts the first three hosts with the same list.
pub async fn three<M: Machine>(hosts: &[Host]) -> [Raft<M>; 3] {
    tokio::join!(hosts[0].start(&LIST), hosts[1].start(&LIST), hosts[2].start(&LIST)).into()
}

pub async fn write(raft: &Raft<Notes>, note: &str) -> usize {
    raft.apply(note.to_owned()).await.unwrap().answer.0
}

pub async fn notes(raft: &Raft<Notes>) -> String {
    raft.read(|notes| notes.0.join(" ")).await.unwrap()
}

/// The members as the leader sees them, without their ids.
pub async fn members<M: Machine>(raft: &Raft<M>) -> String {
    let mut members = Vec::from_iter(
        raft.members()
            .await
            .unwrap()
            .into_iter()
            .map(|member| (member.address.unwrap(), member.kind)),
    );
    members.sort_by(|one, other| one.0.cmp(&other.0));
    Vec::from_iter(members.iter().map(|(address, kind)| format!("{kind} {address}"))).join(", ")
}

pub const THREE_VOTERS: &str = "voter a:1, voter b:1, voter c:1";

#[track_caller]
pub fn assert_says(found: impl ToString, expected: &str) {
    let found = found.to_string();
    assert!(found.contains(expected), "found `{found}`, expected `{expected}` in it");
}
