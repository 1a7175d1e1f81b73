//! Backups beside other backups and new snapshots.

use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::client::{Client, Options};
use squall_raft::server::handle::restore;
use squall_raft::server::network::Standard;
use squall_raft::server::stores::{MemSnapshots, SnapshotStore as _};
use squall_raft::{Folder, Native};

use crate::handle::hosts::{LONG, hosts, write};
use crate::kit::{in_time, until, unused_path};

#[tokio::test]
async fn overlapping_backups_outlast_new_snapshots_and_then_free_their_room() {
    let ([host], store) = (hosts(), MemSnapshots::new());
    let raft = host.steady().snapshot_store(store.clone()).start().await.unwrap().within(LONG);
    for _ in 0..2 {
        write(&raft, &"x".repeat(700_000)).await;
    }

    let client = host.client().await;
    for (mut backup, name) in
        [(client.backup().await.unwrap(), "earlier"), (client.backup().await.unwrap(), "later")]
    {
        let mut bytes = Vec::new();
        while let Some(piece) = backup.next().await.unwrap() {
            bytes.extend_from_slice(&piece);
            write(&raft, "more").await;
            raft.snapshot().await.unwrap();
        }
        assert_eq!(
            restore(&bytes[..], Folder::open(&unused_path(name)).unwrap()).unwrap().index,
            backup.index()
        );
    }
    until("that one snapshot is left", || store.clone().list().unwrap().len() == 1).await;
}

#[tokio::test]
async fn only_the_first_read_of_a_replaced_snapshot_gets_the_newest_one() {
    let ([host], store) = (hosts(), MemSnapshots::new());
    let raft = host.steady().snapshot_store(store.clone()).start().await.unwrap().within(LONG);
    let take = async || {
        write(&raft, "more").await;
        raft.snapshot().await.unwrap();
        raft.status().snapshot
    };
    let (replaced, newest) = (take().await, take().await);
    until("that one snapshot is left", || store.clone().list().unwrap().len() == 1).await;

    let env = Standard::new(Native::without_disk(), host.network.at("client:1"));
    let client = Client::new(env, Options::new(raft.status().cluster, raft.id(), "a:1"));
    let read = async |last, offset| {
        in_time("a piece", client.call(Request::ReadSnapshot { last, offset })).await.unwrap()
    };
    let expected = read(newest, 0).await;
    assert!(matches!(expected, Reply::SnapshotBytes(_)));
    assert_eq!(
        [read(replaced, 0).await, read(replaced, 1).await],
        [expected, Reply::Refused(Refused::NoSnapshot)]
    );
}
