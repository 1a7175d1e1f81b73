//! The distributed log on volumes with a size.

use std::time::Duration;

use squall_raft::server::files::Disk as _;
use squall_raft::server::handle::Replicated as _;
use squall_raft::server::network::MemNetwork;
use squall_raft::server::stores::MemDisk;
use squall_raft::status::ProblemKind;
use squall_raft::{Raft, StateMachine as _};
use squall_services::commit_log::{Answer, Command, CommitLog, DistributedLog, Error, LogOptions};
use squall_sim::Volume;

use super::has_problem;
use crate::{LONG, until};

const RECORD: [u8; 8 << 10] = [1; _];

async fn start(
    network: &MemNetwork,
    at: usize,
    disk: &MemDisk,
    volume: &Volume,
) -> Raft<CommitLog> {
    let machine =
        CommitLog::open_on(volume.clone(), LogOptions::new().segment_bytes(32 << 10)).unwrap();
    let builder = Raft::builder_with("", CommitLog::NAME, machine).in_memory(
        network,
        &format!("n{at}:1"),
        disk.clone(),
    );
    let builder = builder
        .join("n0:1")
        .at_new_address(true)
        .election_timeout(Duration::from_millis(500))
        .join_within(LONG);
    let builder = builder.tune(|config| {
        (config.snapshots.trailing_entries, config.limits.append_bytes_max) = (5, 50_000)
    });
    builder.snapshot_every(20).start().await.unwrap().within(LONG)
}

/// Members on volumes of this many KiB, and a client of the last one. The first one leads.
async fn cluster(sizes: &[u64]) -> (Vec<(Raft<CommitLog>, Volume)>, DistributedLog) {
    let (network, mut members) = (MemNetwork::new(), Vec::new());
    for (at, size) in sizes.iter().enumerate() {
        let volume = Volume::new();
        volume.set_capacity(Some(size << 10));
        members.push((start(&network, at, &MemDisk::new(), &volume).await, volume));
    }
    let log = DistributedLog::at(&members[sizes.len() - 1].0).unwrap();
    (members, log)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_leader_hands_over_lags_and_catches_up_after_a_truncation() {
    let (members, log) = cluster(&[512, 99_999, 99_999]).await;
    until(async || log.append(RECORD).await.is_ok_and(|offset| offset > 120)).await;
    until(async || has_problem(&members[0].0, ProblemKind::Space)).await;
    log.truncate(115).await.unwrap();
    until(async || !has_problem(&members[0].0, ProblemKind::Space)).await;
    assert_eq!(members[0].0.read(CommitLog::usage).await.unwrap().offsets.start, 115);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_majority_refuses_appends_and_nothing_else() {
    let (_members, log) = cluster(&[99_999, 512, 512]).await;
    until(async || log.append(RECORD).await == Err(Error::Full)).await;
    assert_eq!(log.read(0).await.unwrap(), RECORD[..]);
    let mut backup = log.cluster().backup().await.unwrap();
    while backup.next().await.unwrap().is_some() {}
    log.retain(Some(64 << 10)).await.unwrap();
    until(async || log.append(RECORD).await.is_ok_and(|offset| offset > 200)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_bounds_empty_records_too() {
    let (members, log) = cluster(&[99_999]).await;
    log.retain(Some(1_000)).await.unwrap();
    for _ in 0..20 {
        log.append_batch(&[""; 5_000]).await.unwrap();
    }
    until(async || {
        log.append("").await.is_ok()
            && members[0].1.room().is_some_and(|(free, all)| all - free < 300_000)
    })
    .await;
}

/// Its lengths have each form that CBOR knows.
fn batch(number: u8) -> [Vec<u8>; 7] {
    [0, 23, 24, 255, 256, 65_535, 65_536].map(|len| vec![number; len])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_missed_little_gets_only_that() {
    let (network, disk, volume) = (MemNetwork::new(), MemDisk::new(), Volume::new());
    let first = start(&network, 0, &MemDisk::new(), &Volume::new()).await;
    let second = start(&network, 1, &MemDisk::new(), &Volume::new()).await;
    let (third, log) =
        (start(&network, 2, &disk, &volume).await, DistributedLog::at(&first).unwrap());
    for number in 0..60 {
        log.append_batch(&batch(number)).await.unwrap();
    }
    third.read(CommitLog::usage).await.unwrap();
    third.snapshot().await.unwrap();
    third.shutdown().await.unwrap();

    log.truncate(9).await.unwrap();
    log.append_batch(&batch(60)).await.unwrap();
    let has_purged =
        |member: &Raft<CommitLog>| member.status().first_index > third.status().last_index.next();
    until(async || log.append("").await.is_ok() && has_purged(&first) && has_purged(&second)).await;

    let volume = volume.after_power_loss(1);
    volume.fill(1 << 20);
    let (third, usage) = (start(&network, 2, &disk, &volume).await, log.usage().await.unwrap());
    assert_eq!(third.read(CommitLog::usage).await.unwrap(), usage);
    assert!(
        third.stats().bytes_received < usage.bytes / 3,
        "{} of {}",
        third.stats().bytes_received,
        usage.bytes
    );
    third.shutdown().await.unwrap();

    let own = CommitLog::open_on(volume.after_power_loss(2), LogOptions::new()).unwrap();
    for number in 2..=60 {
        let read = CommitLog::encode(Command::Read { from: 7 * u64::from(number), records_max: 7 })
            .unwrap();
        assert!(matches!(
            CommitLog::decode(own.query(&read)),
            Ok(Ok(Answer::Records(records, _))) if records == batch(number)
        ));
    }
}

/// The next leader may still have the entries, so the old state machine continues beside the
/// records of a snapshot.
#[test]
fn an_abandoned_snapshot_changes_no_answer() {
    let [mut leader, mut follower] =
        [(); 2].map(|()| CommitLog::open_on(Volume::new(), LogOptions::new()).unwrap());
    let round = |number: u8| {
        let read = Command::Read { from: 7 * u64::from(number), records_max: 99 };
        [
            Command::Append(batch(number).map(Into::into).into()),
            read,
            Command::Retain(Some(1_300_000)),
        ]
    };
    let steps = Vec::from_iter(
        (0..14).flat_map(round).flat_map(CommitLog::encode).map(|it| (leader.apply(&it), it)),
    );
    let (early, late) = steps.split_at(30);
    assert!(early.iter().all(|(answer, command)| follower.apply(command) == answer));
    follower.persist(&Vec::new);

    let mut restored = follower.fresh();
    std::iter::successors(leader.save(None), |part| leader.save(Some(part.next.as_ref()?)))
        .for_each(|part| restored.restore(&part.bytes).unwrap());
    assert_eq!(restored.digest(), leader.digest());
    assert!(late.iter().all(|(answer, command)| follower.apply(command) == answer));
}

/// A leader of an older release refuses no append.
#[test]
fn a_full_member_answers_as_any_other_and_replays_the_same() {
    let open = |volume: &Volume| {
        CommitLog::open_on(volume.clone(), LogOptions::new().segment_bytes(32 << 10)).unwrap()
    };
    let (volume, mut roomy) = (Volume::new(), open(&Volume::new()));
    volume.set_capacity(Some(256 << 10));
    let append = |len: usize| Command::Append(vec![vec![7; len * 1_777 % 9_000].into()]);
    let cuts =
        [Command::Truncate(3), Command::Retain(Some(300_000)), Command::Retain(Some(20_000))];
    let commands = (0..90)
        .map(append)
        .chain(cuts)
        .chain([Command::Read { from: 88, records_max: 9 }])
        .map(CommitLog::encode);
    let steps = Vec::from_iter(commands.flatten().map(|command| (roomy.apply(&command), command)));
    let play = |log: &mut CommitLog, range: std::ops::Range<usize>| {
        steps[range].iter().for_each(|(answer, command)| assert_eq!(log.apply(command), answer))
    };
    let mut full = open(&volume);
    play(&mut full, 0..20);
    full.persist(&|| b"early".into());
    play(&mut full, 20..90);
    full.persist(&|| b"without room".into());
    play(&mut full, 90..94);

    let mut full = open(&volume.after_power_loss(1));
    assert_eq!(full.persisted().unwrap(), "early");
    play(&mut full, 20..94);
    full.persist(&|| b"late".into());
    assert_eq!(full.persisted().unwrap(), "late");
}
