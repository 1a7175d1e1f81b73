//! The store with its default settings on small volumes.

use std::time::Duration;

use squall_raft::Raft;
use squall_raft::server::network::MemNetwork;
use squall_raft::server::stores::MemDisk;
use squall_raft::status::ProblemKind;
use squall_services::objects::{Error, Keys, Objects, Store};

use crate::{LONG, until};

const VALUE_BYTES: usize = 200_000;

fn volume(mib: u64) -> MemDisk {
    let disk = MemDisk::new();
    disk.set_capacity(Some(mib << 20));
    disk
}

/// A member on each disk, and a client of the last one. The first one leads.
async fn cluster(disks: &[MemDisk]) -> (Vec<Raft<Objects>>, Store) {
    let (network, mut members) = (MemNetwork::new(), Vec::new());
    for (at, disk) in disks.iter().enumerate() {
        let builder =
            Raft::builder("").in_memory(&network, &format!("n{at}:1"), disk.clone()).join("n0:1");
        let builder = builder
            .at_new_address(true)
            .election_timeout(Duration::from_millis(500))
            .join_within(LONG);
        members.push(builder.start().await.unwrap().within(LONG));
    }
    let store = Store::at(&members[disks.len() - 1]).unwrap();
    (members, store)
}

fn is_full(member: &Raft<Objects>) -> bool {
    assert_eq!(member.status().halted, None);
    member.status().problems.iter().any(|problem| problem.kind == ProblemKind::Space)
}

/// Puts a value under one of this many keys. Returns false if there is no room.
async fn put(store: &Store, keys: u64) -> bool {
    let key = store.usage().await.unwrap().revision.0 % keys;
    // On a busy machine, an attempt may time out before its repetition is refused.
    let put = store.put(format!("k{key}"), vec![7; VALUE_BYTES]).await;
    put.inspect_err(|error| assert!(*error == Error::Full || error.is_unknown(), "{error}")).is_ok()
}

async fn put_all(store: &Store, count: usize, keys: u64) {
    for _ in 0..count {
        until(async || put(store, keys).await).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_store_refuses_puts_restarts_and_continues_with_a_shorter_history() {
    let disks = [volume(32)];
    let (members, store) = cluster(&disks).await;
    let lease = store.grant(LONG * 9).await.unwrap();
    put_all(&store, 45, 10).await;
    until(async || !put(&store, 10).await && is_full(&members[0])).await;
    members[0].shutdown().await.unwrap();

    let (members, store) = cluster(&disks).await;
    until(async || !put(&store, 10).await && store.grant(LONG).await == Err(Error::Full)).await;
    store.renew(lease.id()).await.unwrap();
    assert_eq!(store.delete("k1").await, Ok(1));
    store.set_history(10, 1 << 20).await.unwrap();
    put_all(&store, 200, 10).await;
    until(async || !is_full(&members[0])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_majority_gets_room_by_a_deletion_and_a_compaction() {
    let (members, store) = cluster(&[volume(9_999), volume(24), volume(24)]).await;
    until(async || !put(&store, u64::MAX).await && members[1..].iter().all(is_full)).await;
    store.delete(Keys::prefix("k")).await.unwrap();
    store.compact(store.usage().await.unwrap().revision).await.unwrap();
    put_all(&store, 20, u64::MAX).await;
    until(async || !members.iter().any(is_full)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_leader_steps_aside_lags_and_catches_up_on_a_larger_volume() {
    let disks = [volume(16), volume(9_999), volume(9_999)];
    let (members, store) = cluster(&disks).await;
    put_all(&store, 100, 10).await;
    until(async || is_full(&members[0])).await;
    disks[0].set_capacity(Some(99 << 20));
    assert_eq!(members[0].read(Objects::usage).await.unwrap(), store.usage().await.unwrap());
    until(async || !is_full(&members[0])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_follower_gets_a_snapshot_that_fits_although_it_refuses_the_entries_after_it() {
    let (members, store) = cluster(&[volume(16), volume(64), volume(64)]).await;
    put_all(&store, 70, 1).await;
    store.compact(store.usage().await.unwrap().revision).await.unwrap();
    for member in &members[1..] {
        member.barrier().await.unwrap();
        member.snapshot().await.unwrap();
    }
    assert_eq!(members[0].read(Objects::usage).await.unwrap(), store.usage().await.unwrap());
}
