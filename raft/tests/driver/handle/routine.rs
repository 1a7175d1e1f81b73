//! Routine work: machines are replaced, members leave, and operators call and take backups under
//! any settings.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::server::handle::restore;
use squall_raft::server::network::Standard;
use squall_raft::server::stores::{MemLog, MemSnapshots};
use squall_raft::{Applying, BuildError, Builder, ClusterClient, Failure, Folder, Machine, Raft};

use crate::handle::hosts::{
    Host, LIST, LONG, Notes, SHORT, THREE_VOTERS, assert_says, hosts, members, notes, three, write,
};
use crate::kit::{until, unused_path};

const SIX: [&str; 6] = ["a:1", "b:1", "c:1", "d:1", "e:1", "f:1"];

async fn started<M: Machine>(builder: Builder<M>) -> Raft<M> {
    builder.start().await.unwrap().within(LONG)
}

/// Starts a bootstrapper, and lets the other hosts join it.
async fn cluster<M: Machine>(
    hosts: &[Host],
    set: impl Fn(Builder<M>) -> Builder<M>,
) -> Vec<Raft<M>> {
    let mut rafts = Vec::new();
    for host in hosts {
        rafts.push(started(set(host.builder()).join(rafts.first().map(Raft::address))).await);
    }
    rafts
}

fn short_log<M: Machine>(builder: Builder<M>) -> Builder<M> {
    builder.tune(|config| config.snapshots.trailing_entries = 0)
}

async fn download(client: &ClusterClient<Standard>) -> Result<Vec<u8>, Failure> {
    let (mut backup, mut bytes) = (client.backup().await?, Vec::new());
    while let Some(piece) = backup.next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes)
}

/// The reason why a member ends, during its start or afterwards.
async fn end_of(builder: Builder<Notes>) -> Failure {
    match builder.start().await {
        Ok(raft) => tokio::time::timeout(LONG, raft.ended()).await.unwrap(),
        Err(BuildError::Removed) => Failure::Removed,
        Err(BuildError::Halted(halted)) => Failure::Halted(halted),
        Err(other) => panic!("{other}"),
    }
}

#[tokio::test]
async fn each_machine_stops_and_a_new_one_starts_at_once() {
    let hosts = hosts::<6>();
    let mut rafts = Vec::from(three::<Notes>(&hosts).await);
    for new in 3..6 {
        write(&rafts.remove(0), SIX[new]).await;
        rafts.push(hosts[new].start(&SIX[new - 2..=new]).await);
        assert_eq!(
            members(&rafts[0]).await,
            format!("voter {}", SIX[new - 2..=new].join(", voter "))
        );
    }
    assert_eq!(notes(&rafts[2]).await, "d:1 e:1 f:1");
}

#[tokio::test]
async fn each_new_machine_starts_before_an_old_one_stops() {
    let hosts = hosts::<6>();
    let mut rafts = Vec::from(three::<Notes>(&hosts).await);
    for new in 3..6 {
        rafts.push(hosts[new].start(&SIX[new - 3..=new]).await);
        rafts.remove(0).shutdown().await.unwrap();
        assert_eq!(
            members(&rafts[0]).await,
            format!("voter {}", SIX[new - 3..=new].join(", voter "))
        );
    }
}

#[tokio::test]
async fn two_machines_of_five_are_replaced_at_once() {
    let hosts = hosts::<7>();
    let rafts = cluster::<Notes>(&hosts[..5], |builder| builder).await.split_off(2);
    let list = ["c:1", "d:1", "e:1", "f:1", "g:1"];
    let _new = tokio::join!(hosts[5].start::<Notes>(&list), hosts[6].start::<Notes>(&list));
    assert_eq!(members(&rafts[0]).await, format!("voter {}", list.join(", voter ")));
}

#[tokio::test]
async fn one_address_is_enough_to_replace_a_voter_and_the_learner_of_a_failed_join() {
    let hosts = hosts::<5>();
    let [a, _b, c] = three::<Notes>(&hosts).await;
    drop(started(hosts[3].builder::<Notes>().join("a:1").learner()).await);
    // The join waits for the voter only, so the learner must fall silent first.
    tokio::time::sleep(SHORT).await;
    drop(c);
    let _new = hosts[4].start::<Notes>(&["a:1"]).await;
    assert_eq!(members(&a).await, "voter a:1, voter b:1, voter e:1");
}

#[tokio::test]
async fn a_cluster_grows_while_a_member_restarts() {
    let hosts = hosts::<4>();
    let [a, _b, c] = three::<Notes>(&hosts).await;
    drop(c);
    let restart = async {
        until("that the new node is a learner", || a.status().members.len() == 4).await;
        tokio::time::sleep(5 * SHORT).await;
        hosts[2].start::<Notes>(&LIST).await
    };
    let _both = tokio::join!(hosts[3].start::<Notes>(&SIX[..4]), restart);
    assert_eq!(members(&a).await, format!("{THREE_VOTERS}, voter d:1"));
}

#[tokio::test]
async fn a_wiped_member_takes_its_place_under_another_spelling() {
    let start = |name: &str| {
        Raft::<Notes>::builder(unused_path(&format!("spelt-{name}"))).join_within(LONG)
    };
    let a = started(start("a")).await;
    let (_b, c) =
        (started(start("b").join(a.address())).await, started(start("c").join(a.address())).await);
    c.shutdown().await.unwrap();
    let (before, name) = (members(&a).await, c.address().replace("127.0.0.1", "localhost"));
    let _again = started(start("d").listen(c.address()).advertise(&name).join(a.address())).await;
    let after = members(&a).await;
    assert!(after.len() == before.len() && after.ends_with(&format!("voter {name}")), "{after}");
}

#[tokio::test]
async fn a_join_without_a_quorum_names_the_remedy_and_later_finds_a_member_that_has_moved() {
    let mut hosts = hosts::<3>();
    let mut rafts = cluster::<Notes>(&hosts[..2], |builder| builder).await;
    // This start leaves a folder with the present addresses, and no member knows the node.
    let unasked = hosts[2]
        .builder::<Notes>()
        .join("a:1")
        .wait_until_added()
        .join_within(5 * SHORT)
        .start()
        .await;

    assert_says(unasked.unwrap_err(), "nobody has added it");
    drop(rafts.pop());
    until("that the leader steps down", || rafts[0].status().leader.is_none()).await;
    let failed =
        hosts[2].builder::<Notes>().join("a:1").join_within(SHORT).start().await.unwrap_err();
    assert_says(failed, "`squallctl wal revive`");

    drop(rafts);
    hosts[..2].iter_mut().for_each(|host| host.address = host.address.replace(":1", ":2"));
    let start = |at: usize| hosts[at].start::<Notes>(&["a:2", "b:2"]);
    let moved = tokio::join!(start(0), start(1), start(2));
    assert_eq!(members(&moved.2).await, "voter a:2, voter b:2, voter c:1");
}

#[tokio::test]
async fn a_node_that_was_removed_before_its_join_was_complete_joins_at_its_next_start() {
    let hosts = hosts::<4>();
    let [a, _b, c] = three::<Notes>(&hosts).await;
    drop(c);
    let remove = async {
        until("that the new node is a learner", || a.status().members.len() == 4).await;
        a.remove("d:1").await.unwrap();
    };
    tokio::select! {
        biased;
        _ = hosts[3].builder::<Notes>().join("a:1").start() => {}
        () = remove => {}
    }
    let _both = (hosts[2].start::<Notes>(&LIST).await, hosts[3].start::<Notes>(&LIST).await);
    assert_eq!(members(&a).await, format!("{THREE_VOTERS}, voter d:1"));
}

#[tokio::test]
async fn members_learn_of_a_removal_that_no_log_has_any_more() {
    let hosts = hosts::<5>();
    let mut rafts = cluster::<Notes>(&hosts, short_log).await;
    rafts[0].add_learner("d:1").await.unwrap();
    rafts[3].barrier().await.unwrap();
    for _ in 2..5 {
        let gone = rafts.pop().unwrap().id();
        rafts[0].remove(gone).await.unwrap();
    }

    for raft in rafts {
        raft.snapshot().await.unwrap();
    }
    let _rest = (hosts[0].start::<Notes>(&[]).await, hosts[1].start::<Notes>(&[]).await);
    for host in &hosts[2..4] {
        assert_eq!(end_of(host.builder()).await, Failure::Removed);
    }

    let stays = started(hosts[4].builder::<Notes>().keep_running_when_removed()).await;
    until("that it knows of its removal", || stays.status().is_removed).await;
    assert_eq!(write(&stays, "passed on").await, 1);
}

#[tokio::test]
async fn a_service_that_exits_when_it_has_ended_has_handed_over() {
    let [a, b] = hosts();
    let first = started(a.builder::<Notes>().election_timeout(Duration::from_secs(1))).await;
    let second = started(b.builder::<Notes>().election_timeout(LONG).join("a:1")).await;
    let term = second.status().term;
    tokio::select! {
        biased;
        _ = first.shutdown() => {}
        _ = first.ended() => panic!("it has ended before its shutdown"),
    }
    assert_eq!(first.ended().await, Failure::Stopped);
    until("that the other member was told to take over", || second.status().term > term).await;
}

/// Makes each call of an operator, at each member and from outside.
async fn operate(set: impl Fn(Builder<Notes>) -> Builder<Notes>) {
    let hosts = hosts::<4>();
    let rafts = cluster(&hosts[..3], &set).await;
    let _spare = started(set(hosts[3].builder()).join("c:1").learner()).await;
    for _ in 0..12 {
        write(&rafts[1], &"x".repeat(30_000)).await;
    }

    let outside = hosts[2].client().await;
    for (at, client) in
        rafts.iter().map(|raft| raft.client().unwrap()).chain([&outside]).enumerate()
    {
        let next = &rafts[(at + 1) % 3];
        // A busy machine may cause an election at any time.
        let is_named = async || {
            client.hand_over_to(next.address()).await.is_ok()
                && client.verify_leader().await == Ok(next.id())
        };
        assert!(is_named().await || is_named().await || is_named().await);
        client.barrier().await.unwrap();
        assert_eq!(client.members().await.unwrap().len(), 4);
        client.add("d:1").await.unwrap();
        client.add_learner("d:1").await.unwrap();
        client.snapshot("b:1").await.unwrap();
        assert!(download(client).await.unwrap().len() > 360_000);
    }

    outside.replace("a:1", "d:1").await.unwrap();
    rafts[2].remove("b:1").await.unwrap();
    assert_eq!(members(&rafts[2]).await, "voter c:1, voter d:1");
}

#[tokio::test]
async fn operators_call_when_followers_forward() {
    operate(|builder| builder.tune(|config| config.forward_proposals = true)).await;
}

#[tokio::test]
async fn operators_call_under_other_rules_for_elections() {
    operate(|builder| {
        builder.tune(|config| {
            (config.elections.pre_vote, config.elections.check_quorum, config.elections.priority) =
                (false, false, 0)
        })
    })
    .await;
}

#[tokio::test]
async fn operators_call_with_other_stores_and_frequent_snapshots() {
    operate(|builder| {
        short_log(builder)
            .snapshot_every(5)
            .log_store(MemLog::new())
            .snapshot_store(MemSnapshots::new())
    })
    .await;
}

#[tokio::test]
async fn operators_call_under_tight_limits() {
    operate(|builder| {
        let builder = builder.tune_limits(|limits| {
            (limits.codec.message_bytes_max, limits.session_requests_max) = (200_000, 1)
        });
        builder.keep_running_when_removed().tune(|config| {
            (config.forward_proposals, config.session_expiry_ns) = (true, 60_000_000_000);
            let limits = &mut config.limits;
            (
                limits.sessions_max,
                limits.session_answers_max,
                limits.forwards_max,
                limits.pending_reads_max,
            ) = (1, 1, 1, 1);
            (limits.command_bytes_max, limits.append_bytes_max, limits.append_entries_max) =
                (40_000, 40_000, 1);
            limits.log_cache_bytes_max = 0;
        })
    })
    .await;
}

/// The time limit of the calls that must outlast a slow state.
const LIMIT: Duration = Duration::from_secs(3);

/// True if the next encoding or decoding of a [`Slow`] takes longer than that.
static IS_SLOW: [AtomicBool; 2] = [const { AtomicBool::new(false) }; 2];

/// `N` is the step that is slow: 0 for encoding, and 1 for decoding.
#[derive(Default)]
struct Slow<const N: usize>;

impl<const N: usize> Slow<N> {
    #[expect(clippy::disallowed_methods, reason = "it stands for the work on a large state")]
    fn work(step: usize) {
        if step == N && IS_SLOW[N].swap(false, Ordering::AcqRel) {
            std::thread::sleep(LIMIT * 4);
        }
    }
}

impl<const N: usize> Serialize for Slow<N> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Self::work(0);
        to.serialize_u8(0)
    }
}

impl<'de, const N: usize> Deserialize<'de> for Slow<N> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        u8::deserialize(from).inspect(|_| Self::work(1)).map(|_| Self)
    }
}

impl<const N: usize> Machine for Slow<N> {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _: &Applying) {}
}

#[tokio::test]
async fn a_backup_and_a_join_wait_while_the_leader_encodes() {
    let [a, b] = hosts();
    let first = a.start::<Slow<0>>(&[]).await;
    first.apply(()).await.unwrap();
    let client = a.client().await.within(LIMIT);
    IS_SLOW[0].store(true, Ordering::Release);
    let join = async {
        until("that the leader encodes", || !IS_SLOW[0].load(Ordering::Acquire)).await;
        started(b.builder::<Slow<0>>().join("a:1").join_within(LIMIT)).await
    };
    tokio::join!(download(&client), join).0.unwrap();
}

#[tokio::test]
async fn a_join_waits_while_its_node_decodes() {
    let [a, b] = hosts();
    let first = started(short_log(a.builder::<Slow<1>>())).await;
    first.apply(()).await.unwrap();
    first.snapshot().await.unwrap();
    IS_SLOW[1].store(true, Ordering::Release);
    started(b.builder::<Slow<1>>().join("a:1").join_within(LIMIT)).await;
    assert!(!IS_SLOW[1].load(Ordering::Acquire), "it has got a snapshot");
}

#[tokio::test]
async fn a_backup_comes_from_another_member_if_the_leader_refuses() {
    let ([a, b], lost) = (hosts(), unused_path("lost-store"));
    let store = squall_raft::server::stores::FolderSnapshots::new(&lost).unwrap();
    let first = started(a.builder::<Notes>().snapshot_store(store)).await;
    std::fs::remove_dir_all(lost).unwrap();
    assert!(matches!(download(first.client().unwrap()).await, Err(Failure::Refused(_))));
    let _second = started(b.builder::<Notes>().join("a:1").learner()).await;
    write(&first, "the last note").await;
    assert_says(
        String::from_utf8_lossy(&download(first.client().unwrap()).await.unwrap()),
        "the last note",
    );
}

#[derive(Default, Serialize, Deserialize)]
struct Release<const V: u32>(String);

impl<const V: u32> Machine for Release<V> {
    type Command = String;
    type Answer = ();
    const VERSION: u32 = V;

    fn apply(&mut self, note: String, _: &Applying) {
        self.0 = note;
    }
}

#[tokio::test]
async fn a_backup_during_an_upgrade_is_one_that_the_older_version_reads() {
    let (hosts, path) = (hosts::<2>(), unused_path("half-upgraded"));
    let first = hosts[0].start::<Release<1>>(&[]).await;
    let _old = started(hosts[1].builder::<Release<1>>().join("a:1").learner()).await;
    first.apply("kept".into()).await.unwrap();
    first.shutdown().await.unwrap();
    let upgraded = hosts[0].start::<Release<2>>(&[]).await;
    restore(&download(upgraded.client().unwrap()).await.unwrap()[..], Folder::open(&path).unwrap())
        .unwrap();
    let restored = started(Raft::<Release<1>>::builder(path).join_within(LONG)).await;
    assert_eq!(restored.read(|release| release.0.clone()).await.unwrap(), "kept");
}

#[tokio::test]
async fn a_service_with_stores_of_its_own_starts_from_its_backup() {
    let ([host], old_log, old_snapshots) = (hosts(), MemLog::new(), MemSnapshots::new());
    let old = started(
        host.builder::<Notes>().log_store(old_log.clone()).snapshot_store(old_snapshots.clone()),
    )
    .await;
    write(&old, "one").await;

    let backup = download(old.client().unwrap()).await.unwrap();
    old.shutdown().await.unwrap();
    for (has_log, has_snapshots) in [(true, true), (true, false), (false, true)] {
        let (path, log, snapshots) =
            (unused_path("own-stores"), MemLog::new(), MemSnapshots::new());
        restore(&backup[..], Folder::open(&path).unwrap()).unwrap();
        let builder = |log: &MemLog, snapshots: &MemSnapshots| {
            let builder = Raft::<Notes>::builder(&path).join_within(LONG);
            let builder = if has_log { builder.log_store(log.clone()) } else { builder };
            if has_snapshots { builder.snapshot_store(snapshots.clone()) } else { builder }
        };
        assert_says(
            builder(&old_log, &old_snapshots).start().await.unwrap_err(),
            "store, expected an empty one",
        );
        for count in [2, 3] {
            let raft = started(builder(&log, &snapshots)).await;
            assert_eq!(write(&raft, "more").await, count);
            raft.shutdown().await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_handle_that_has_lost_its_log_is_told_remedies_that_it_has() {
    let [host] = hosts();
    let builder = || host.builder::<Notes>().log_store(MemLog::new());
    started(builder()).await.shutdown().await.unwrap();
    let said = end_of(builder()).await.to_string();
    assert!(
        said.contains("`squallctl status`") && said.contains("aside") && !said.contains("renewed"),
        "{said}"
    );
}
