//! The same settings for the first start, a restart, a lost disk and a move.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_raft::applier::kv::{Kv, Operation};
use squall_raft::{ClusterClient, Native, NodeId, Raft};

use crate::handle::hosts::{
    LIST, LONG, Notes, SHORT, THREE_VOTERS, assert_says, hosts, members, notes, three, write,
};
use crate::kit::{Setup, until, unused_path};

#[tokio::test]
async fn one_list_in_any_order_founds_one_cluster_and_serves_for_restarts() {
    let [a, b, c] = hosts();
    let start = || async {
        tokio::join!(
            a.start::<Notes>(&LIST),
            b.start::<Notes>(&["b:1", "c:1,a:1"]),
            c.start::<Notes>(&["c:1, b:1, a:1"])
        )
    };
    let first = start().await;
    assert_eq!(members(&first.0).await, THREE_VOTERS);
    write(&first.1, "one").await;
    let ids = [first.0.id(), first.1.id(), first.2.id()];
    drop(first);
    let again = start().await;
    assert_eq!([again.0.id(), again.1.id(), again.2.id()], ids);
    assert_eq!(notes(&again.2).await, "one");
}

#[tokio::test]
async fn a_list_founds_nothing_while_one_of_it_is_silent() {
    let [a, b] = hosts();
    let start = |host: &crate::handle::hosts::Host| {
        host.builder::<Notes>().join(LIST).join_within(Duration::from_millis(1_500)).start()
    };
    let (first, second) = tokio::join!(start(&a), start(&b));
    assert_says(first.unwrap_err(), "cannot connect to c:1");
    assert_says(second.unwrap_err(), "found no cluster in time");
}

#[tokio::test]
async fn nodes_join_at_the_same_time_through_any_member() {
    let [a, b, c, d, e] = hosts();
    let first = a
        .builder::<Notes>()
        .tune(|config| config.snapshots.trailing_entries = 0)
        .start()
        .await
        .unwrap()
        .within(LONG);

    write(&first, "one").await;
    first.snapshot().await.unwrap();
    let _second = b.start::<Notes>(&["a:1"]).await;
    let others = tokio::join!(
        c.start::<Notes>(&["b:1"]),
        d.start::<Notes>(&["a:1"]),
        e.builder::<Notes>().join("b:1").learner().start()
    );
    assert_eq!(members(&first).await, format!("{THREE_VOTERS}, voter d:1, learner e:1"));
    assert_eq!(notes(&others.2.unwrap().within(LONG)).await, "one");
}

#[tokio::test]
async fn each_member_may_lose_its_disk_and_a_client_follows() {
    let mut hosts = hosts::<3>();
    let mut rafts = three::<Notes>(&hosts).await.map(Some);
    let client = hosts[0].client().await;
    for at in 0..3 {
        client.apply::<Notes>(at.to_string()).await.unwrap();
        let old = rafts[at].take().unwrap().id();
        hosts[at].wipe();
        let new = rafts[at].insert(hosts[at].start(&LIST).await);
        assert_ne!(new.id(), old);
        assert_eq!(members(new).await, THREE_VOTERS);
    }
    assert_eq!(client.read::<Notes>("count".into()).await, Ok((3, 0, 0)));
}

#[tokio::test]
async fn a_founder_that_has_lost_its_disk_founds_no_second_cluster() {
    let [mut a, b, c] = hosts();
    // The members dial it within this time also on a busy machine.
    let patient = |host: &crate::handle::hosts::Host| {
        host.builder::<Notes>().tune_limits(|limits| limits.redial_max_ns = 20_000_000_000).start()
    };
    let bootstrapper = a.start::<Notes>(&[]).await;
    let others = (b.start::<Notes>(&["a:1"]).await, c.start::<Notes>(&["a:1"]).await);
    write(&bootstrapper, "one").await;
    drop(bootstrapper);
    a.wipe();
    let again = patient(&a).await.unwrap().within(LONG);
    assert_eq!(notes(&again).await, "one");
    assert_eq!(members(&others.0).await, THREE_VOTERS);
}

#[tokio::test]
async fn a_start_that_is_given_up_at_any_moment_goes_on_at_the_next_one() {
    let [a, b] = hosts();
    let first = a.start::<Notes>(&[]).await;
    write(&first, "one").await;
    let mut given_up = 0;
    let second = loop {
        // Each start is polled once more than the one before.
        let (mut start, mut polls) = (Box::pin(b.builder::<Notes>().join("a:1").start()), 0);
        let limited = std::future::poll_fn(|context| {
            polls += 1;
            if polls > given_up {
                std::task::Poll::Ready(None)
            } else {
                start.as_mut().poll(context).map(Some)
            }
        });
        match limited.await {
            Some(started) => break started.unwrap().within(LONG),
            None => given_up += 1,
        }
    };

    assert!(given_up > 10, "{given_up}");
    assert_eq!(
        (members(&first).await.as_str(), notes(&second).await.as_str()),
        ("voter a:1, voter b:1", "one")
    );
}

#[tokio::test]
async fn all_members_move_at_once() {
    let mut hosts = hosts::<3>();
    write(&three::<Notes>(&hosts).await[0], "one").await;
    hosts.iter_mut().for_each(|host| host.address = host.address.replace(":1", ":2"));
    let start = |at: usize| hosts[at].start::<Notes>(&["a:2"]);
    let moved = tokio::join!(start(0), start(1), start(2));
    for raft in [&moved.0, &moved.1, &moved.2] {
        write(raft, "more").await;
    }
    let knows_all = |raft: &Raft<Notes>| {
        raft.status().members.iter().all(|member| member.address.as_ref().unwrap().ends_with(":2"))
    };
    until("that all know the new addresses", || {
        [&moved.0, &moved.1, &moved.2].into_iter().all(knows_all)
    })
    .await;
}

#[tokio::test]
async fn an_operator_edits_the_addresses_in_a_file() {
    let network = squall_raft::server::network::MemNetwork::new();
    let paths = [unused_path("peers-a"), unused_path("peers-b")];
    let start = |at: usize, address: &str| {
        Raft::<Notes>::builder(&paths[at]).network(network.at(address)).listen(address)
    };
    let a = start(0, "a:1").start().await.unwrap();
    let b = start(1, "b:1").join("a:1").join_within(LONG).start().await.unwrap();
    let text = || std::fs::read_to_string(paths[0].join("peers")).unwrap_or_default();
    until("that the file names both", || text().contains(&format!("{} b:1\n", b.id()))).await;
    assert_eq!(tokio::join!(a.shutdown(), b.shutdown()), (Ok(()), Ok(())));

    let (a, _b) = (start(0, "a:2").start().await.unwrap(), start(1, "b:2").start().await.unwrap());
    assert!(a.within(SHORT).barrier().await.is_err());
    until("that the file is written", || text().contains("a:2")).await;
    std::fs::write(paths[0].join("peers"), text().replace("b:1", "b:2")).unwrap();
    assert_eq!(members(&a.within(LONG)).await, "voter a:2, voter b:2");
    a.shutdown().await.unwrap();

    std::fs::write(paths[0].join("peers"), "# mine\nb:2\n").unwrap();
    assert_says(
        start(0, "a:2").start().await.unwrap_err(),
        "peers:2: found `b:2`, expected the id and the address",
    );
}

#[tokio::test]
async fn a_handle_adopts_the_folder_of_a_server() {
    let (path, setup) = (unused_path("adopted"), Setup::single());
    let server = setup.start(&path).await;
    let client = ClusterClient::connect(Native::without_disk(), server.address())
        .await
        .unwrap()
        .within(LONG);
    client
        .command(Operation::Put { key: "sea".into(), value: "calm".into() }.encode())
        .await
        .unwrap();
    let digest =
        server.inspect(|node| squall_raft::StateMachine::digest(node.applier().unwrap().machine()));
    server.shutdown().await;

    let builder = || Raft::builder_for(&path, "kv", Kv::default());
    assert_says(
        builder().start().await.unwrap_err(),
        "`Builder::adopt` takes over the folder of a `Server`",
    );
    builder().adopt(&setup.raft, &BTreeMap::new()).start().await.unwrap().shutdown().await.unwrap();
    let adopted = builder().start().await.unwrap().within(LONG);
    assert_eq!(
        (adopted.id(), adopted.read(squall_raft::StateMachine::digest).await),
        (NodeId(1), Ok(digest))
    );
}
