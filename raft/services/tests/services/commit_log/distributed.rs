//! The distributed log on real handles and folders, with a network in memory.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use squall_raft::server::handle::{Builder, restore};
use squall_raft::server::network::{MemNetwork, Standard};
use squall_raft::status::ProblemKind;
use squall_raft::{ClusterClient, Failure, Folder, Native, Raft};
use squall_services::commit_log::{
    BATCH_BYTES_MAX, CommitLog, DistributedLog, Error, Log, LogError, RECORD_BYTES_MAX,
};

use super::{files, flip, folder, has_problem, record};
use crate::{LONG, soon, until};

struct Cluster {
    folder: PathBuf,
    network: MemNetwork,
    list: Vec<String>,
    members: Vec<Raft<CommitLog>>,
}

impl Cluster {
    /// A cluster, and a client outside of it.
    async fn of(name: &str, count: usize) -> (Self, DistributedLog) {
        let list = Vec::from_iter((0..count).map(|at| format!("n{at}:1")));
        let mut cluster =
            Self { folder: folder(name), network: MemNetwork::new(), list, members: Vec::new() };
        for start in Vec::from_iter((0..count).map(|at| tokio::spawn(cluster.builder(at).start())))
        {
            cluster.members.push(start.await.unwrap().unwrap().within(LONG));
        }
        let env = Standard::new(Native::without_disk(), cluster.network.at("client:1"));
        let log = DistributedLog::over(ClusterClient::connect(env, &cluster.list).await.unwrap())
            .within(LONG);
        (cluster, log)
    }

    fn builder(&self, at: usize) -> Builder<CommitLog> {
        let (builder, address) =
            (CommitLog::builder(self.folder.join(at.to_string())).unwrap(), format!("n{at}:1"));
        let builder = builder
            .network(self.network.at(&address))
            .listen(address)
            .join(&self.list)
            .join_within(LONG);
        builder.snapshot_every(50).tune(|config| {
            (config.snapshots.trailing_entries, config.log.segment_bytes) = (0, 1 << 20)
        })
    }

    /// Starts a member again, and waits until it has caught up.
    async fn start(&mut self, at: usize) {
        self.members[at] = self.builder(at).start().await.unwrap().within(LONG);
        self.members[at].barrier().await.unwrap();
    }

    fn segments(&self, at: usize) -> Vec<PathBuf> {
        files(&self.folder.join(format!("{at}/records/log")), ".segment")
    }
}

async fn append(log: &DistributedLog, offsets: Range<u64>) {
    for offset in offsets {
        assert_eq!(log.append(record(offset)).await, Ok(offset));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_misses_nothing_while_each_member_restarts_and_gets_a_snapshot() {
    let (mut cluster, log) = Cluster::of("consumer", 3).await;
    let mut consumer = log.follow(0);
    let consumed = tokio::spawn(async move {
        for offset in 0..360 {
            let next = consumer.next().await.unwrap();
            assert_eq!((next.offset, next.payload), (offset, record(offset).into()));
        }
    });
    for (at, first) in [0, 120, 240].into_iter().enumerate() {
        cluster.members[at].shutdown().await.unwrap();
        append(&log, first..first + 120).await;
        cluster.start(at).await;
    }
    soon(consumed).await.unwrap();
    cluster.network.disconnect_all();
    assert_eq!(
        DistributedLog::at(&cluster.members[2]).unwrap().read_relaxed(359).await.unwrap(),
        record(359)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_copies_no_records_and_old_ones_go_on_request_or_by_size() {
    let (mut cluster, log) = Cluster::of("retention", 1).await;
    for _ in 0..20 {
        log.append(vec![7; 1_000_000]).await.unwrap();
    }
    append(&log, 20..110).await;
    assert_eq!((cluster.members[0].status().snapshot.index.0, cluster.segments(0).len()), (0, 2));
    assert_eq!(log.truncate(20).await.unwrap().bytes, 9_000);
    until(async || cluster.segments(0).len() == 1).await;

    assert_eq!(log.retain(Some(1_000)).await.unwrap().offsets, 100..110);
    cluster.members[0].shutdown().await.unwrap();
    cluster.start(0).await;
    append(&log, 110..115).await;
    assert_eq!(
        log.follow(100).next().await,
        Err(Error::OutOfRange { offset: 100, range: 105..115 })
    );
    assert_eq!(log.read_batch(105, 99).await.unwrap().len(), 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_bad_request_has_its_error_and_changes_nothing() {
    let (cluster, log) = Cluster::of("mistakes", 1).await;
    assert_eq!(
        log.append(vec![0; 1_000_001]).await,
        Err(Error::TooLarge { bytes: 1_000_001, limit: RECORD_BYTES_MAX })
    );
    let (most, more) = (vec![0; 519_992], vec![0; 519_993]);
    assert_eq!(
        log.append_batch(&[&most, &more]).await,
        Err(Error::BatchTooLarge { bytes: 1_040_001, limit: BATCH_BYTES_MAX })
    );
    assert_eq!(log.append_batch(&[&most, &most]).await, Ok(0..2));
    let beyond = |offset| Some(Error::OutOfRange { offset, range: 0..2 });
    assert_eq!(
        (log.read(2).await.err(), log.read_relaxed(u64::MAX).await.err()),
        (beyond(2), beyond(u64::MAX))
    );
    assert_eq!(
        (log.truncate(3).await.err(), log.follow(3).next().await.err()),
        (beyond(3), beyond(3))
    );
    assert!(matches!(log.cluster().command("no command").await, Err(Failure::Refused(_))));
    assert!(
        CommitLog::builder(cluster.folder.join("0")).err().unwrap().to_string().contains("in use")
    );

    let mut consumer = DistributedLog::at(&cluster.members[0]).unwrap().follow(2);
    let (next, stopped) = tokio::join!(soon(consumer.next()), cluster.members[0].shutdown());
    assert_eq!((next, stopped), (Err(Failure::Stopped.into()), Ok(())));
    for folder in ["0", "0/records"] {
        assert!(
            matches!(Log::open(cluster.folder.join(folder)), Err(LogError::NotALog { .. })),
            "{folder}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_joins_and_the_leader_leaves() {
    let (cluster, log) = Cluster::of("servers", 3).await;
    append(&log, 0..120).await;
    let learner = cluster.builder(3).learner().start().await.unwrap().within(LONG);
    assert_eq!(learner.read(CommitLog::usage).await.unwrap().offsets, 0..120);
    let leader = log.servers().await.unwrap().into_iter().find(|server| server.is_leader).unwrap();
    assert_eq!(log.leave(leader.address.as_str()).await, Ok(leader.id));
    append(&log, 120..121).await;
    let servers = log.servers().await.unwrap();
    assert_eq!(servers.len(), 3);
    assert!(
        servers
            .iter()
            .all(|server| server.id != leader.id && server.is_voter == (server.address != "n3:1"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_at_each_member_is_repaired_and_stops_no_backup_or_join() {
    let (mut cluster, log) = Cluster::of("damage", 3).await;
    append(&log, 0..120).await;
    for at in 0..3 {
        cluster.members[at].barrier().await.unwrap();
        cluster.members[at].snapshot().await.unwrap();
        flip(&cluster.segments(at).pop().unwrap(), &record(7 + at as u64));
    }
    cluster.members[0].shutdown().await.unwrap();
    cluster.start(0).await;
    until(async || {
        (0..3).all(|at| {
            !files(&cluster.folder.join(format!("{at}/records/log")), ".patch").is_empty()
        })
    })
    .await;
    until(async || backup(&log).await.is_ok()).await;
    cluster.members.push(cluster.builder(3).learner().start().await.unwrap());
    until(async || {
        (0..4).all(|at| files(&cluster.folder.join(format!("{at}/log")), ".data").is_empty())
    })
    .await;

    cluster.network.disconnect_all();
    for member in &cluster.members {
        for offset in 6..11 {
            assert_eq!(
                DistributedLog::at(member)
                    .unwrap()
                    .within(LONG)
                    .read_relaxed(offset)
                    .await
                    .unwrap(),
                record(offset)
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_files_come_back_from_the_others() {
    let (mut cluster, log) = Cluster::of("lost", 3).await;
    append(&log, 0..120).await;
    for at in 0..2 {
        cluster.members[at].barrier().await.unwrap();
        cluster.members[at].shutdown().await.unwrap();
        match at {
            0 => std::fs::remove_dir_all(cluster.folder.join("0/records")).unwrap(),
            _ => [cluster.segments(at).swap_remove(0), cluster.folder.join("1/records/boot")]
                .map(std::fs::remove_file)
                .into_iter()
                .for_each(Result::unwrap),
        }
        cluster.start(at).await;
        until(async || cluster.members[at].snapshot().await.is_ok()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_member_tells_its_damage_and_truncates_it_away() {
    let (mut cluster, log) = Cluster::of("alone", 1).await;
    append(&log, 0..120).await;
    flip(&cluster.segments(0)[0], &record(7));
    until(async || has_problem(&cluster.members[0], ProblemKind::Damage)).await;
    assert!(matches!(log.read(7).await, Err(Error::Unreadable(why)) if why.contains(".segment")));
    assert_eq!(log.read(8).await.unwrap(), record(8));
    assert_eq!(log.truncate(8).await.unwrap().bytes, 11_200);
    until(async || !has_problem(&cluster.members[0], ProblemKind::Damage)).await;
    cluster.members[0].shutdown().await.unwrap();
    cluster.start(0).await;
    assert_eq!(log.read_batch(8, 999).await.unwrap().len(), 112);
}

async fn backup(log: &DistributedLog) -> Result<Vec<u8>, Failure> {
    let (mut backup, mut bytes) = (log.cluster().backup().await?, Vec::new());
    while let Some(part) = backup.next().await? {
        bytes.extend(part);
    }
    Ok(bytes)
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_of_the_time_before_a_restore_get_an_error() {
    let (mut cluster, log) = Cluster::of("restore", 3).await;
    for fill in 0..5 {
        log.append(vec![fill; 400_000]).await.unwrap();
    }
    let saved = backup(&log).await;
    append(&log, 5..9).await;
    // A consumer asks again after each time limit, and only then concludes that its cluster is
    // gone.
    let (mut running, folder) =
        (log.within(Duration::from_secs(1)).follow(9), cluster.folder.join("0"));
    for member in &cluster.members {
        member.shutdown().await.unwrap();
    }
    cluster.list.truncate(1);
    std::fs::remove_dir_all(&folder).unwrap();
    restore(&saved.unwrap()[..], Folder::open(&folder).unwrap()).unwrap();
    cluster.start(0).await;

    let log = DistributedLog::at(&cluster.members[0]).unwrap();
    append(&log, 5..12).await;
    assert!(matches!(soon(running.next()).await, Err(Error::Cluster(Failure::NoMember(_)))));
    assert!(matches!(
        log.resume(running.position()).next().await,
        Err(Error::Restored { restored_at: Some(5), .. })
    ));
    assert_eq!(log.resume(log.position(4)).next().await.unwrap().payload, vec![4; 400_000]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_reads_its_own_copy_and_appends_nothing_without_forwarding() {
    let (cluster, log) = Cluster::of("own", 1).await;
    append(&log, 0..1).await;
    let learner = cluster.builder(1).learner().start().await.unwrap().within(LONG);
    let own = DistributedLog::at(&learner.without_forwarding()).unwrap();
    assert!(matches!(own.append("").await, Err(Error::Cluster(Failure::Refused(_)))));
    cluster.members[0].shutdown().await.unwrap();
    assert_eq!(own.read_relaxed(0).await.unwrap(), record(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncation_within_a_segment_without_any_file_halts_nobody() {
    let (cluster, log) = Cluster::of("deleted", 1).await;
    for _ in 0..20 {
        log.append(vec![7; 1_000_000]).await.unwrap();
    }
    let oldest = cluster.segments(0).swap_remove(0);
    ["lengths", "index", "segment"]
        .iter()
        .for_each(|kind| std::fs::remove_file(oldest.with_extension(kind)).unwrap());
    assert_eq!(log.truncate(2).await.unwrap().bytes, 18_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_member_writes_its_removed_files_anew_and_names_a_damaged_list() {
    let (mut cluster, log) = Cluster::of("removed", 1).await;
    append(&log, 0..5).await;
    cluster.members[0].snapshot().await.unwrap();
    let records = cluster.folder.join("0/records/log");
    let needed =
        [".segment", "state.0", "state.1", "current"].map(|end| files(&records, end).remove(0));
    needed.iter().for_each(|file| std::fs::remove_file(file).unwrap());
    until(async || needed.iter().all(|file| file.exists())).await;

    append(&log, 5..10).await;
    cluster.members[0].snapshot().await.unwrap();
    cluster.members[0].shutdown().await.unwrap();
    cluster.start(0).await;
    assert_eq!(log.read_batch(0, 99).await.unwrap().len(), 10);

    needed[1..3].iter().for_each(|file| std::fs::write(file, "rot").unwrap());
    until(async || has_problem(&cluster.members[0], ProblemKind::Damage)).await;
}
