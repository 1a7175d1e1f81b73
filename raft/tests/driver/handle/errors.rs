//! The failures that programs tell apart.

use std::sync::Arc;

use squall_raft::membership::{Change, ChangeError};
use squall_raft::node::request::Refused;
use squall_raft::server::HaltCause;
use squall_raft::server::cluster::Campaign;
use squall_raft::server::stores::{MemLog, MemSnapshots};
use squall_raft::{Failure, Raft};
use tokio::sync::Mutex;

use crate::handle::health::Gated;
use crate::handle::hosts::{LONG, Notes, SHORT, hosts, write};
use crate::kit::{in_time, until};
use crate::stores::watched::Watched;

#[tokio::test]
async fn each_refusal_has_its_variant() {
    let [a, b] = hosts();
    let a = a
        .steady()
        .tune(|config| config.limits.command_bytes_max = 1_000)
        .start()
        .await
        .unwrap()
        .within(LONG);
    let b = b.builder::<Notes>().join("a:1").learner().start().await.unwrap().within(LONG);
    assert!(matches!(b.verify_leader().await, Err(Failure::Refused(Refused::NotLeader { .. }))));
    assert_eq!(
        (a.campaign().await, a.status().is_leader()),
        (Err(Failure::Refused(Refused::MayNotCampaign)), true)
    );
    assert_eq!(a.campaign_unless_leader().await, Ok(Campaign::IsLeader));
    assert_eq!(b.campaign_unless_leader().await, Err(Failure::Refused(Refused::MayNotCampaign)));
    assert_eq!(
        a.change(Change::default().learner(b.id())).await,
        Err(Failure::Change(ChangeError::Nothing))
    );
    assert!(matches!(a.remove("z:1").await, Err(Failure::UnknownMember(_))));
    assert_eq!(a.apply("x".repeat(1_000)).await, Err(Failure::Refused(Refused::TooLarge)));

    a.shutdown().await.unwrap();
    assert_eq!(a.apply("late".into()).await, Err(Failure::Stopped));
    until("that it is missed", || !b.client().unwrap().troubles().is_empty()).await;
    let leaderless = b.within(SHORT).apply("alone".into()).await.unwrap_err();
    assert!(matches!(leaderless, Failure::OutOfTime(_)) && !leaderless.is_busy(), "{leaderless}");
}

#[tokio::test]
async fn a_leader_without_room_is_told_from_none() {
    let ([host], gate) = (hosts(), Arc::new(Mutex::new(())));
    let builder = host.steady().log_store(Gated(MemLog::new(), Arc::clone(&gate))).tune(|config| {
        (config.limits.command_bytes_max, config.limits.uncommitted_bytes_max) = (1_000, 1_000);
    });
    let raft = builder.start().await.unwrap().within(LONG);
    write(&raft, "session").await;
    let _closed = gate.lock().await;
    for raft in [raft.within(SHORT), raft.within(SHORT).without_forwarding()] {
        in_time("a full queue", async {
            while !raft.apply("x".repeat(600)).await.unwrap_err().is_busy() {}
        })
        .await;
    }
}

pub async fn cause_of_halt<M: squall_raft::Machine>(raft: &Raft<M>) -> HaltCause {
    match in_time("a halt", raft.ended()).await {
        Failure::Halted(halted) => halted.cause(),
        other => panic!("{other}"),
    }
}

#[tokio::test]
async fn a_halt_names_the_store_that_has_failed() {
    let ([a, b], log, snapshots) =
        (hosts(), Watched::<MemLog>::default(), Watched::<MemSnapshots>::default());
    let a = a.steady().log_store(log.clone()).start().await.unwrap().within(LONG);
    log.notes().fails = "write";
    a.apply("lost".into()).await.unwrap_err();
    assert_eq!(cause_of_halt(&a).await, HaltCause::Log);
    assert!(matches!(
        a.ended().await,
        Failure::Halted(halted) if halted.append_failed() && !halted.vote_failed()
    ));

    let b = b.steady().snapshot_store(snapshots.clone()).start().await.unwrap().within(LONG);
    write(&b, "one").await;
    snapshots.notes().panics = "publish";
    b.snapshot().await.unwrap_err();
    assert_eq!(cause_of_halt(&b).await, HaltCause::Snapshot);
}

#[tokio::test]
async fn a_failed_vote_is_told_from_a_failed_append() {
    let ([a, b], log) = (hosts(), Watched::<MemLog>::default());
    let (a, network) = (a.start_steady().await, a.network);
    let b = b
        .steady()
        .tune(|config| config.elections.pre_vote = false)
        .log_store(log.clone())
        .join("a:1")
        .start()
        .await
        .unwrap();
    write(&a, "one").await;
    while a.hand_over_to(a.id()).await.is_err() {}
    network.disconnect("a:1", "b:1");
    let term = b.status().term;
    until("that it campaigns", || b.status().term > term.next()).await;

    log.notes().fails = "write";
    assert_eq!(cause_of_halt(&b).await, HaltCause::Log);
    assert!(matches!(
        b.ended().await,
        Failure::Halted(halted) if halted.vote_failed() && !halted.append_failed()
    ));
}
