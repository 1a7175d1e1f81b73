//! Commands and reads.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::node::request::Refused;
use squall_raft::server::stores::{MemLog, MemSnapshots};
use squall_raft::{Applying, Consistency, Failure, Machine, Raft, Snapshot, StateMachine as _};

use crate::handle::health::Gated;
use crate::handle::hosts::{LONG, Notes, SHORT, assert_says, hosts, notes, three, write};
use crate::kit::{in_time, until, unused_path};

#[tokio::test]
async fn three_nodes_start_in_one_line_and_go_on_without_one() {
    let (network, rafts) = Raft::<Notes>::cluster_in_memory(3).await.unwrap();
    let rafts = Vec::from_iter(rafts.iter().map(|raft| raft.within(LONG)));
    for (raft, count) in rafts.iter().zip(1..) {
        let done = raft.apply(count.to_string()).await.unwrap();
        assert_eq!(done.answer.0, count);
        assert!((1..=done.index.0).contains(&done.answer.1) && done.answer.2 > 0, "{done:?}");
    }
    network.isolate(rafts[0].address());
    assert_eq!(write(&rafts[1], "4").await, 4);
    assert_eq!(notes(&rafts[2]).await, "1 2 3 4");
    assert!(matches!(rafts[0].within(SHORT).read(|_| ()).await, Err(Failure::OutOfTime(_))));
    assert!(rafts[0].read_with(Consistency::Local, |notes| notes.0.len()).await.unwrap() < 4);
    network.connect_all();
    assert_eq!(rafts[0].read_with(Consistency::Lease, |notes| notes.0.len()).await, Ok(4));
}

#[tokio::test(flavor = "multi_thread")]
async fn many_commands_take_effect_once_while_the_leader_changes() {
    let rafts = three::<Notes>(&hosts::<3>()).await;
    // Each writer continues until the leader has changed, so the change meets commands in flight.
    let has_changed = Arc::new(AtomicBool::new(false));
    let writers = Vec::from_iter((0..300).map(|writer| {
        let (raft, has_changed) = (rafts[writer % 2].clone(), Arc::clone(&has_changed));
        tokio::spawn(async move {
            let mut counts = vec![write(&raft, "x").await];
            while !has_changed.load(Ordering::SeqCst) {
                counts.push(write(&raft, "x").await);
            }
            counts.push(write(&raft, "y").await);
            counts
        })
    }));

    let mut counts = vec![write(&rafts[2], "under the first leader").await];
    let leader = async || rafts[2].client().unwrap().verify_leader().await.unwrap();
    let first = leader().await;

    // A leadership transfer may run out of time on a busy machine.
    in_time("another leader", async {
        while leader().await == first {
            drop(rafts[2].hand_over().await);
        }
    })
    .await;

    has_changed.store(true, Ordering::SeqCst);
    for writer in writers {
        counts.extend(writer.await.unwrap());
    }
    counts.sort_unstable();
    assert_eq!(counts, Vec::from_iter(1..=rafts[2].read(|notes| notes.0.len()).await.unwrap()));
}

#[tokio::test]
async fn a_command_without_a_quorum_is_unknown_and_never_called_a_failure() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    for raft in &rafts {
        write(raft, "first").await;
    }
    hosts[0].network.disconnect_all();
    let ask = |at: usize| rafts[at].within(SHORT);
    let (a, b, c) = (ask(0), ask(1), ask(2));
    let failures = tokio::join!(a.apply("0".into()), b.apply("1".into()), c.apply("2".into()));
    hosts[0].network.connect_all();
    rafts[0].barrier().await.unwrap();
    let notes = notes(&rafts[0]).await;
    for (at, failure) in <[_; 3]>::from(failures).map(Result::unwrap_err).iter().enumerate() {
        assert!(failure.is_unknown() || !notes.contains(&at.to_string()), "{failure}: {notes}");
    }
}

#[tokio::test]
async fn a_barrier_waits_for_a_command_that_is_accepted_and_not_yet_committed() {
    let ([a, b], gate) = (hosts(), Arc::new(tokio::sync::Mutex::new(())));
    let a = a
        .steady()
        .log_store(Gated(MemLog::new(), Arc::clone(&gate)))
        .start()
        .await
        .unwrap()
        .within(LONG);

    let b = b.builder::<Notes>().join("a:1").learner().start().await.unwrap().within(LONG);
    write(&a, "first").await;
    let closed = gate.lock().await;
    in_time("an entry", async {
        while !a.within(SHORT).apply("slow".into()).await.unwrap_err().is_unknown() {}
    })
    .await;
    assert!(matches!(b.within(SHORT).barrier().await, Err(Failure::OutOfTime(_))));

    drop(closed);
    b.barrier().await.unwrap();
    assert_eq!(
        b.read_with(Consistency::Local, |notes| notes.0.join(" ")).await.unwrap(),
        "first slow"
    );
}

#[tokio::test]
async fn a_read_waits_for_an_index_and_only_the_leader_is_verified() {
    let rafts = three::<Notes>(&hosts::<3>()).await;
    let index = rafts[0].apply("one".into()).await.unwrap().index;
    for raft in &rafts {
        assert_eq!(raft.read_with(Consistency::AtLeast(index), |notes| notes.0.len()).await, Ok(1));
        assert!(raft.wait_applied(index).await.unwrap() >= index);
    }

    let far = Consistency::AtLeast(squall_raft::LogIndex(index.0 + 1_000));
    assert!(matches!(
        rafts[0].within(SHORT).read_with(far, |_| ()).await,
        Err(Failure::OutOfTime(_))
    ));

    // A busy machine may cause an election at any time.
    loop {
        let verdicts = <[_; 3]>::from(tokio::join!(
            rafts[0].verify_leader(),
            rafts[1].verify_leader(),
            rafts[2].verify_leader()
        ));
        let Some(leader) = verdicts.iter().position(Result::is_ok) else { continue };
        let follows =
            Err(Failure::Refused(Refused::NotLeader { leader: Some(rafts[leader].id()) }));
        if verdicts.iter().filter(|verdict| **verdict == follows).count() == 2 {
            break;
        }
    }
}

#[tokio::test]
async fn a_client_outside_applies_and_reads_with_types() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    let client = hosts[1].client().await;
    assert_eq!(client.apply::<Notes>("one".into()).await.unwrap().answer.0, 1);
    assert_eq!(client.read::<Notes>("count".into()).await, Ok((1, 0, 0)));
    assert!(client.read_local::<Notes>("count".into()).await.unwrap().answer.0 <= 1);
    assert_says(
        client.read::<Notes>("other".into()).await.unwrap_err(),
        "found no answer in `Machine::query` of Notes",
    );

    client.barrier().await.unwrap();
    assert!(
        rafts
            .iter()
            .map(Raft::id)
            .collect::<Vec<_>>()
            .contains(&client.verify_leader().await.unwrap())
    );

    assert_eq!(
        client.command("no command of Notes").await,
        Err(Failure::Refused(Refused::Unreadable))
    );
    assert_eq!(notes(&rafts[0]).await, "one");
}

#[tokio::test]
async fn a_read_that_panics_or_is_dropped_harms_nobody() {
    let [host] = hosts();
    let raft = host.start::<Notes>(&[]).await;
    let reader = raft.clone();
    assert!(
        tokio::spawn(async move { reader.read(|notes| notes.0[7].clone()).await })
            .await
            .unwrap_err()
            .is_panic()
    );

    let gate = Arc::new(Barrier::new(2));
    let (inside, (began, has_begun)) = (Arc::clone(&gate), tokio::sync::oneshot::channel());
    tokio::select! {
        biased;
        _ = has_begun => {}
        _ = raft.read(move |_| (began.send(()), inside.wait())) =>
            unreachable!("it waits at the gate"),
    }

    let open = tokio::task::spawn_blocking(move || gate.wait());
    assert_eq!((write(&raft, "one").await, notes(&raft).await.as_str()), (1, "one"));
    open.await.unwrap();
}

/// Encoding and decoding it waits until the test lets it continue.
#[derive(Default)]
struct Slow(u64);

static GATE: std::sync::RwLock<()> = std::sync::RwLock::new(());
static WAITING: AtomicUsize = AtomicUsize::new(0);

fn pass_gate() {
    WAITING.fetch_add(1, Ordering::SeqCst);
    drop(GATE.read());
}

impl Serialize for Slow {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        pass_gate();
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Slow {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        u64::deserialize(deserializer).inspect(|_| pass_gate()).map(Self)
    }
}

impl Machine for Slow {
    type Command = ();
    type Answer = ();
    fn apply(&mut self, (): (), _: &Applying) {
        self.0 += 1;
    }
}

/// Runs work that stops at the gate. This runtime has one thread, and the node's lock is taken
/// meanwhile. So the test would hang if the work held either.
async fn beside_the_node<T>(raft: &Raft<Slow>, work: impl Future<Output = T>) -> T {
    let (closed, before) = (GATE.write(), WAITING.load(Ordering::SeqCst));
    let watch = async {
        until("that the work has begun", || WAITING.load(Ordering::SeqCst) > before).await;
        raft.wait_for_leader().await.unwrap();
        assert!(raft.status().role.is_some());
        drop(closed);
    };
    tokio::join!(work, watch).0
}

#[tokio::test]
async fn a_slow_read_save_or_restore_keeps_no_member_from_its_work() {
    let [a, b] = hosts();
    let first = a
        .builder::<Slow>()
        .tune(|config| config.snapshots.trailing_entries = 0)
        .start()
        .await
        .unwrap()
        .within(LONG);
    first.apply(()).await.unwrap();
    beside_the_node(&first, first.read(|_| pass_gate())).await.unwrap();
    assert!(matches!(beside_the_node(&first, first.snapshot()).await, Ok(Snapshot::Taken(_))));
    assert!(matches!(first.snapshot().await, Ok(Snapshot::NothingNew(_))));
    let second = beside_the_node(&first, b.start::<Slow>(&["a:1"])).await;
    assert_eq!(second.read(|slow| slow.0).await, Ok(1));
}

#[tokio::test]
async fn snapshots_are_taken_by_entries_and_by_time_and_a_restart_reads_them() {
    let path = unused_path("snapshots");
    let raft = Raft::<Notes>::builder(&path).snapshot_every(5).start().await.unwrap().within(LONG);
    let long = "x".repeat(40_000);
    for _ in 0..6 {
        write(&raft, &long).await;
    }
    until("that it takes a snapshot", || raft.status().snapshot.index.0 > 0).await;
    raft.shutdown().await.unwrap();

    let builder = Raft::<Notes>::builder(&path).snapshot_interval(Duration::from_millis(20));
    let again = builder.start().await.unwrap().within(LONG);
    let index = again.apply("last".into()).await.unwrap().index;
    until("that it takes another one", || again.status().snapshot.index >= index).await;
    drop(again);

    let again = Raft::<Notes>::builder(&path).start().await.unwrap().within(LONG);
    assert_eq!(
        (again.id(), again.read(|notes| notes.0.concat().len()).await),
        (raft.id(), Ok(240_004))
    );
}

#[tokio::test]
async fn calls_after_a_shutdown_say_so_and_a_second_shutdown_is_fine() {
    let rafts = three::<Notes>(&hosts::<3>()).await;
    rafts[1].hand_over_to(rafts[0].id()).await.unwrap();
    let clone = rafts[0].clone();
    assert_eq!(
        tokio::join!(rafts[0].shutdown(), clone.shutdown(), clone.ended()),
        (Ok(()), Ok(()), Failure::Stopped)
    );
    assert_eq!(clone.apply("late".into()).await, Err(Failure::Stopped));
    assert_eq!(clone.read(|_| ()).await, Err(Failure::Stopped));
    assert_eq!(clone.members().await, Err(Failure::Stopped));
    assert_eq!(clone.status().role, None);
    assert_eq!(write(&rafts[1], "one").await, 1);
}

#[tokio::test]
async fn a_state_machine_of_bytes_runs_on_stores_of_its_own() {
    let ([host], log, snapshots) = (hosts(), MemLog::new(), MemSnapshots::new());
    let start = || {
        let builder = Raft::builder_for("", "kv", Kv::default()).in_memory(
            &host.network,
            &host.address,
            host.disk.clone(),
        );
        builder.log_store(log.clone()).snapshot_store(snapshots.clone()).start()
    };

    let raft = start().await.unwrap().within(LONG);
    raft.apply(Operation::Put { key: "sea".into(), value: "calm".into() }.encode()).await.unwrap();
    raft.snapshot().await.unwrap();
    raft.shutdown().await.unwrap();

    let raft = start().await.unwrap().within(LONG);
    let answer =
        raft.read(|kv| kv.query(&Operation::Get { key: "sea".into() }.encode())).await.unwrap();
    assert_eq!(Answer::decode(&answer), Some(Answer::Value(Some(Bytes::from("calm")))));
}
