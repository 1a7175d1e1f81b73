//! A cluster whose members can be stopped and started again.

use std::time::Duration;

use squall_raft::server::network::{MemNetwork, Standard};
use squall_raft::server::stores::MemDisk;
use squall_raft::{ClusterClient, Native, Raft};
use squall_services::objects::{Objects, Store};

use crate::LONG;

pub struct Cluster {
    pub network: MemNetwork,
    pub list: Vec<String>,
    disks: Vec<MemDisk>,
    pub members: Vec<Option<Raft<Objects>>>,
}

impl Cluster {
    pub async fn of(count: usize) -> Self {
        let (list, disks) = (0..count).map(|at| (format!("n{at}:1"), MemDisk::new())).unzip();
        let mut cluster = Self { network: MemNetwork::new(), list, disks, members: Vec::new() };
        for start in Vec::from_iter((0..count).map(|at| tokio::spawn(cluster.starting(at)))) {
            cluster.members.push(Some(start.await.unwrap()));
        }
        cluster
    }

    /// Snapshots are frequent, and no entries trail them.
    fn starting(&self, at: usize) -> impl Future<Output = Raft<Objects>> + use<> {
        let builder = Raft::builder("")
            .in_memory(&self.network, &self.list[at], self.disks[at].clone())
            .join(&self.list);
        let builder = builder
            .join_within(LONG)
            .snapshot_every(50)
            .tune(|config| config.snapshots.trailing_entries = 0);
        async { builder.start().await.unwrap().within(LONG) }
    }

    pub async fn start(&mut self, at: usize) {
        self.members[at] = Some(self.starting(at).await);
    }

    pub async fn stop(&mut self, at: usize) {
        self.members[at].take().unwrap().shutdown().await.unwrap();
    }

    pub async fn leader(&self) -> usize {
        loop {
            let leads = |member: &Option<Raft<_>>| {
                member.as_ref().is_some_and(|member| member.status().is_leader())
            };
            match self.members.iter().position(leads) {
                Some(leader) => return leader,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    }

    pub fn at(&self, at: usize) -> Store {
        Store::at(self.members[at].as_ref().unwrap()).unwrap()
    }

    pub async fn outside(&self) -> Store {
        let env = Standard::new(Native::without_disk(), self.network.at("client:1"));
        Store::over(ClusterClient::connect(env, &self.list).await.unwrap()).within(LONG)
    }
}

/// A store of one member.
pub async fn single() -> Store {
    let (_, members) = Raft::cluster_in_memory(1).await.unwrap();
    Store::at(&members[0]).unwrap().within(LONG)
}
