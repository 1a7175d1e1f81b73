//! Servers on snapshot stores: retention, damage, stores that fail or belong to others, and a
//! shared one.

use std::io::{self, Read as _, Write as _};

use squall_raft::membership::Change;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::stores::{
    DiscardSnapshots, FolderSnapshots, MemSnapshots, SharedSnapshots, SnapshotStore, open_snapshot,
};
use squall_raft::types::LogId;
use squall_raft::{ClusterId, Configuration, NodeId};

use crate::kit::{CLUSTER, until, unused_path};
use crate::stores::member::{Member, Running, halt_of, has, snapshot, span, write};

fn lasts(store: &(impl SnapshotStore + Clone)) -> Vec<LogId> {
    store.clone().list().unwrap().into_iter().map(|(last, _)| last).collect()
}

/// Replaces a snapshot by a changed copy.
fn change(store: &mut impl SnapshotStore, last: LogId, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = Vec::new();
    store.open(last, 0).unwrap().read_to_end(&mut bytes).unwrap();
    change(&mut bytes);
    let mut sink = store.create(last).unwrap();
    sink.write_all(&bytes).unwrap();
    sink.publish().unwrap();
}

async fn start_on(member: &Member, store: impl SnapshotStore) -> Running {
    member.start_in(member.env().with_snapshot_store(store), member.disk.next_boot()).await
}

/// Asks for a change until it shows. The answer may come much later.
async fn change_members(servers: &[&Running], change: Change, shows: impl FnMut() -> bool) {
    let ask = async {
        for server in servers.iter().cycle() {
            server.call(Request::Change(change.clone())).await;
            tokio::time::sleep(std::time::Duration::from_millis(3)).await;
        }
    };
    tokio::select! {
        biased;
        () = until("a change of the members", shows) => {}
        () = ask => {}
    }
}

/// Returns whether a server knows of a voter, and of no change in flight.
fn votes(server: &Running, voter: u64) -> bool {
    let is_settled =
        |members: &Configuration| members.is_voter(NodeId(voter)) && !members.is_joint();
    server.look(|node| node.core().is_some_and(|core| is_settled(core.membership())))
}

/// Writes five keys, takes a snapshot, and ends the server when its purge is durable.
async fn save(member: &Member, server: Running, first: u32) {
    write(&member.client(), first..first + 5).await;
    snapshot(&server).await;
    write(&member.client(), first..first + 1).await;
    server.shutdown().await;
}

#[tokio::test]
async fn a_folder_retains_the_newest_snapshots_and_a_node_restarts_from_it() {
    let (mut member, path) = (Member::single(), unused_path("retained"));
    member.raft.snapshots.retained = 2;
    let (store, mut taken) = (FolderSnapshots::new(&path).unwrap(), Vec::new());
    let server = start_on(&member, store.clone()).await;
    for first in [0, 5, 10] {
        write(&member.client(), first..first + 5).await;
        snapshot(&server).await;
        taken.insert(0, lasts(&store)[0]);
    }
    write(&member.client(), 15..16).await;
    until("two snapshots", || lasts(&store) == taken[..2]).await;
    server.shutdown().await;

    let server = start_on(&member, FolderSnapshots::new(&path).unwrap()).await;
    has(&server, 0..16).await;
    assert_eq!(span(&server).0, taken[0].index.0);
}

#[tokio::test]
async fn checksums_are_verified_when_a_snapshot_is_opened() {
    let member = Member::single().with_snapshots();
    save(&member, member.start().await, 0).await;
    let store = &mut member.snapshots().inner.clone();
    let (last, len) = store.list().unwrap()[0];
    let (header, mut bytes) = open_snapshot(store, last).unwrap();
    assert_eq!(
        (header.cluster, header.last, io::copy(&mut bytes, &mut io::sink()).unwrap()),
        (CLUSTER, last, len)
    );

    let flip = |bytes: &mut Vec<u8>| bytes[3_000] ^= 1;
    change(store, last, flip);
    assert_eq!(
        open_snapshot(store, last).err().map(|error| error.kind()),
        Some(io::ErrorKind::InvalidData)
    );
    assert_eq!(
        halt_of(member.start().await).await.reason,
        "the head of the log was purged, and no whole snapshot covers it"
    );

    change(store, last, flip);
    has(&member.start().await, 0..5).await;
    change(store, last, |bytes| bytes.truncate(bytes.len() - 1));
    assert!(open_snapshot(store, last).is_err(), "it is cut short");
}

#[tokio::test]
async fn a_store_that_fails_costs_only_the_snapshot() {
    let member = Member::single().with_snapshots();
    let server = member.start().await;
    write(&member.client(), 0..5).await;
    for method in ["create", "write", "publish"] {
        member.snapshots().notes().fails = method;
        assert_eq!(
            server.call(Request::Snapshot).await,
            Reply::Refused(Refused::NoSnapshot),
            "{method}"
        );
        assert_eq!(
            (lasts(&member.snapshots().inner), span(&server).0),
            (Vec::new(), 0),
            "{method}"
        );
    }

    assert_eq!(member.snapshots().count("cancel"), 1, "after the write");
    member.snapshots().notes().fails = "";
    save(&member, server, 5).await;
    has(&member.start().await, 0..10).await;
}

#[tokio::test]
async fn a_store_that_panics_or_cannot_be_listed_halts_the_node_with_the_cause() {
    let member = Member::single().with_log().with_snapshots();
    let server = member.start().await;
    write(&member.client(), 0..5).await;
    member.snapshots().notes().panics = "publish";
    assert_eq!(server.call(Request::Snapshot).await, Reply::Unknown);
    let halted = halt_of(server).await.to_string();
    assert_eq!(
        halted,
        "node 1 has halted: the snapshot store cannot be used: it panicked: a bug in publish"
    );

    member.snapshots().notes().fails = "list";
    assert_eq!(member.refusal().await.store.as_deref(), Some("no luck in list"));
    member.snapshots().notes().fails = "";
    has(&member.start().await, 0..5).await;
}

#[tokio::test]
async fn snapshots_of_another_cluster_or_in_the_folder_are_refused_and_kept() {
    let owner = Member::single().with_snapshots();
    save(&owner, owner.start().await, 0).await;
    let mut other = Member::single();
    other.raft.cluster = ClusterId(8);
    other.fill(0..10).await;
    let halted = Member { snapshots: owner.snapshots.clone(), ..other.clone() }.refusal().await;
    assert!(halted.to_string().contains("found a snapshot of cluster 7"), "{halted}");
    has(&owner.start().await, 0..5).await;

    save(&other, other.start().await, 10).await;
    let halted = other.clone().with_snapshots().refusal().await;
    assert!(
        halted.to_string().contains("expected no snapshot beside a snapshot store"),
        "{halted}"
    );
    has(&other.start().await, 0..15).await;
}

#[tokio::test]
async fn a_store_that_discards_lets_the_log_be_purged() {
    let member = Member::single().with_log();
    save(&member, start_on(&member, DiscardSnapshots).await, 0).await;
    assert!(member.log().notes().kept.start > 5);
    let halted = halt_of(start_on(&member, DiscardSnapshots).await).await;
    assert_eq!(halted.reason, "the head of the log was purged, and no whole snapshot covers it");
    assert_eq!(halted.cause(), squall_raft::server::HaltCause::Snapshot);
}

#[tokio::test]
async fn a_new_node_restores_from_a_shared_store_without_the_leader() {
    for with_stores in [|member| member, Member::with_log] {
        let [mut leader, mut new] = Member::voters().map(with_stores);
        leader.raft.membership = Configuration::of_voters([NodeId(1)]).unwrap();
        new.raft.membership = leader.raft.membership.clone();
        let (shared, of_leader, of_new) =
            (MemSnapshots::new(), MemSnapshots::new(), MemSnapshots::new());
        let store = |own: &MemSnapshots| SharedSnapshots::new(own.clone(), shared.clone());
        save(&leader, start_on(&leader, store(&of_leader)).await, 0).await;
        let last = lasts(&shared)[0];
        // A newer copy is damaged.
        shared.clone().create(LogId::new(99, 99)).unwrap().publish().unwrap();

        let joiner = start_on(&new, store(&of_new)).await;
        until("the state of the snapshot", || joiner.look(|node| node.applied()) == last.index)
            .await;
        assert_eq!(lasts(&of_new), [last]);

        let server = start_on(&leader, store(&of_leader)).await;
        change_members(&[&server], Change::default().voter(NodeId(2)), || votes(&server, 2)).await;
        write(&leader.client(), 5..10).await;
        has(&joiner, 0..10).await;
        drop(joiner);
        has(&start_on(&new, store(&of_new)).await, 0..10).await;

        let mut stranger = with_stores(Member::single());
        stranger.raft.cluster = ClusterId(8);
        let (own, before) = (MemSnapshots::new(), lasts(&shared));
        let _server = start_on(&stranger, store(&own)).await;
        write(&stranger.client(), 0..1).await;
        assert_eq!(
            (lasts(&own), lasts(&shared)),
            (Vec::new(), before),
            "another cluster takes nothing"
        );
    }
}

#[test]
fn a_folder_loses_its_unfinished_snapshots_and_no_other_files() {
    let (path, last) = (unused_path("unfinished"), LogId::new(1, 2));
    let mut sink = FolderSnapshots::new(&path).unwrap().create(last).unwrap();
    sink.write_all(b"half").unwrap();
    std::fs::write(path.join("notes-1"), "mine").unwrap();
    assert_eq!(lasts(&FolderSnapshots::new(&path).unwrap()), []);
    assert_eq!(std::fs::read_dir(&path).unwrap().count(), 1);
    assert!(sink.publish().unwrap_err().to_string().contains("cannot be renamed"));
    assert!(
        FolderSnapshots::new(path.join("notes-1"))
            .unwrap_err()
            .to_string()
            .contains("notes-1: cannot be made")
    );
}

#[tokio::test]
async fn a_renewed_member_starts_from_a_shared_snapshot_of_its_earlier_incarnation() {
    let members: [Member; 3] = Member::voters().map(Member::with_log);
    let shared = MemSnapshots::new();
    let start = async |member: &Member| {
        start_on(member, SharedSnapshots::new(MemSnapshots::new(), shared.clone())).await
    };
    let [first, second, third] =
        [start(&members[0]).await, start(&members[1]).await, start(&members[2]).await];
    let client = members[0].client();
    write(&client, 0..5).await;
    has(&third, 0..5).await;
    snapshot(&third).await;
    drop(third);

    let incarnation =
        || first.look(|node| node.core().unwrap().membership().incarnation(NodeId(3)));
    let members_before = first.look(|node| node.core().unwrap().membership().clone());
    let renewal = Change::default().renewed(NodeId(3)).only_if(members_before);
    change_members(&[&first, &second], renewal, || incarnation().0 > 0).await;
    let mut renewed = Member { disk: Default::default(), ..members[2].clone() }.with_log();
    renewed.raft.me.incarnation = incarnation();
    let third = start(&renewed).await;
    write(&client, 5..10).await;
    has(&third, 0..10).await;
    assert_eq!(span(&third).0, lasts(&shared)[0].index.0, "no other member has a snapshot");
    change_members(&[&first, &second, &third], Change::default().voter(NodeId(3)), || {
        votes(&third, 3)
    })
    .await;
    drop(second);
    write(&client, 10..11).await;
}
