//! Three members go through restarts, a truncation, purges and the transfer of a snapshot, on each
//! kind of store.

use squall_raft::node::request::Request;
use squall_raft::server::stores::{LogStore as _, MemLog, SnapshotStore as _};
use squall_raft::status::Breaker;

use crate::kit::{in_time, leader, until};
use crate::stores::member::{Member, Running, halt_of, has, snapshot, span, write};
use crate::stores::watched::Watched;

struct Cluster {
    members: [Member; 3],
    servers: [Option<Running>; 3],
    /// The keys up to here were acknowledged.
    keys: u32,
}

impl Cluster {
    async fn start(with_stores: fn(Member) -> Member) -> Self {
        let mut members = Member::voters().map(with_stores);
        for Member { raft, .. } in &mut members {
            // A leader without followers keeps appending, entries are read back, and a snapshot has
            // several parts.
            raft.elections.check_quorum = false;
            raft.limits.log_cache_bytes_max = 4_000;
            raft.limits.append_bytes_max = 8_000;
        }
        let mut cluster = Self { members, servers: [None, None, None], keys: 0 };
        cluster.up(&[0, 1, 2]).await;
        cluster.write(10).await;
        cluster.agree().await;
        cluster.members.iter_mut().for_each(|member| member.raft.initialize = false);
        cluster
    }

    async fn up(&mut self, members: &[usize]) {
        for at in members {
            self.servers[*at] = Some(self.members[*at].start().await);
        }
    }

    /// Ends servers at once, as a crash does.
    fn down(&mut self, members: &[usize]) {
        members.iter().for_each(|at| self.servers[*at] = None);
    }

    fn server(&self, at: usize) -> &Running {
        self.servers[at].as_ref().expect("it runs")
    }

    async fn write(&mut self, count: u32) {
        write(&self.members[0].client(), self.keys..self.keys + count).await;
        self.keys += count;
    }

    async fn agree(&self) {
        for server in self.servers.iter().flatten() {
            has(server, 0..self.keys).await;
        }
    }

    fn leads(&self, at: usize) -> bool {
        leader(self.server(at)) == Some(self.members[at].raft.me.node)
    }

    /// Ends all members but a leader. Returns that one and the others.
    async fn isolate_leader(&mut self) -> (usize, [usize; 2]) {
        loop {
            until("a leader", || (0..3).any(|at| self.leads(at))).await;
            let leader = (0..3).find(|at| self.leads(*at)).unwrap_or(0);
            let others = [(leader + 1) % 3, (leader + 2) % 3];
            self.down(&others);
            if self.leads(leader) {
                return (leader, others);
            }
            self.up(&others).await;
        }
    }

    /// Lets a leader store an entry that the next leader replaces. Returns the first one.
    async fn replace_an_entry(&mut self) -> usize {
        let (leader, others) = self.isolate_leader().await;
        let server = self.server(leader);
        let last = span(server).1;
        let is_durable = || {
            server.look(|node| node.core().is_some_and(|core| core.durable_log().index.0 > last))
        };
        tokio::select! {
            biased;
            reply = server.call(Request::Register) => panic!("found {reply:?} without a quorum"),
            () = until("a durable entry", is_durable) => {}
        }
        self.down(&[leader]);
        self.up(&others).await;
        self.write(10).await;
        self.up(&[leader]).await;
        self.agree().await;
        leader
    }

    /// Purges the entries that the first member lacks, so that it needs a snapshot.
    async fn transfer_a_snapshot(&mut self) {
        self.down(&[0]);
        self.write(10).await;
        let lacked = span(self.server(1)).1.max(span(self.server(2)).1);
        in_time("purges", async {
            while [1, 2].iter().any(|at| span(self.server(*at)).0 < lacked) {
                self.write(1).await;
                self.agree().await;
                snapshot(self.server(1)).await;
                snapshot(self.server(2)).await;
            }
        })
        .await;

        // Appends from before the purge wait in a queue until its breaker opens. They would make
        // the snapshot needless.
        let first = self.members[0].raft.me.node;
        for server in self.servers.iter().flatten() {
            until("an open breaker", || {
                server.status().member(first).unwrap().breaker == Some(Breaker::Open)
            })
            .await;
        }

        self.up(&[0]).await;
        self.write(3).await;
        self.agree().await;
        assert!(
            span(self.server(0)).0 >= lacked,
            "the log of the first member begins behind the snapshot"
        );
    }

    async fn restart_all(&mut self) {
        self.down(&[0, 1, 2]);
        self.up(&[0, 1, 2]).await;
        self.write(1).await;
        self.agree().await;
    }

    /// Returns the member whose entry was replaced.
    async fn go_through_everything(&mut self) -> &Member {
        self.restart_all().await;
        let truncated = self.replace_an_entry().await;
        self.restart_all().await;
        self.transfer_a_snapshot().await;
        self.restart_all().await;
        &self.members[truncated]
    }
}

#[tokio::test]
async fn a_cluster_on_log_stores_loses_nothing() {
    let mut cluster = Cluster::start(Member::with_log).await;
    assert!(cluster.go_through_everything().await.log().notes().truncations > 0);
    for member in &cluster.members {
        assert!(
            member.log().inner.first_and_last().is_some_and(|(first, _)| first > 30),
            "the store was purged"
        );
        let files = member.files();
        assert!(
            files.iter().any(|file| file.starts_with("snap-"))
                && !files.iter().any(|file| file.starts_with("wal-")),
            "{files:?}"
        );
    }
}

#[tokio::test]
async fn a_cluster_on_log_stores_and_snapshot_stores_loses_nothing() {
    let mut cluster = Cluster::start(|member| member.with_log().with_snapshots()).await;
    assert!(cluster.go_through_everything().await.log().notes().truncations > 0);
    for member in &cluster.members {
        assert_eq!(member.files(), ["identity-a", "identity-b", "log-store.v1"]);
        until("one snapshot", || member.snapshots().inner.clone().list().unwrap().len() == 1).await;
    }
}

#[tokio::test]
async fn a_cluster_on_snapshot_stores_and_the_built_in_log_loses_nothing() {
    let mut cluster = Cluster::start(Member::with_snapshots).await;
    cluster.go_through_everything().await;
    for member in &cluster.members {
        assert!(
            member.snapshots().count("publish") > 0
                && !member.files().iter().any(|file| file.starts_with("snap-"))
        );
    }
}

#[tokio::test]
async fn a_cluster_in_memory_loses_nothing_and_reserves_no_memory() {
    let mut cluster = Cluster::start(|member| member).await;
    cluster.go_through_everything().await;
    for member in &cluster.members {
        assert!(member.disk.used_bytes() < member.raft.log.segment_bytes / 16, "{:?}", member.disk);
    }
}

#[tokio::test]
async fn the_others_refuse_a_member_whose_log_store_is_an_older_copy() {
    let mut cluster = Cluster::start(Member::with_log).await;
    let mut backup = Watched::<MemLog>::default();
    cluster.members[0].log().notes().batches.iter().for_each(|batch| backup.write(batch).unwrap());

    // One lost batch is forgiven.
    let copied = backup.notes().batches.len();
    while cluster.members[0].log().notes().batches.len() < copied + 3 {
        cluster.write(1).await;
        cluster.agree().await;
    }

    // The member tells its position when it starts. The second member must hear it, because the
    // third is down.
    cluster.down(&[0, 1, 2]);
    cluster.up(&[0, 1]).await;
    cluster.write(1).await;
    cluster.down(&[0]);

    let halted =
        halt_of(Member { log: Some(backup), ..cluster.members[0].clone() }.start().await).await;
    assert!(
        halted.reason.starts_with("another member has seen this member further on"),
        "{halted}"
    );
}
