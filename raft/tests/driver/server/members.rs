//! Members that join and leave while clients write.

use squall_raft::applier::Applier;
use squall_raft::applier::kv::Operation;
use squall_raft::membership::{Change, ChangeError, Configuration};
use squall_raft::node::request::{Reply, Request};
use squall_raft::types::NodeId;

use crate::kit::{
    HOUR, Setup, addresses, ask, client_env, connect, folder, in_time, leader, no_task_is_left,
    read, register, until, value, write,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_is_replaced() {
    let (folder, addresses) = (folder("members"), addresses::<4>());
    let mut servers = Vec::new();
    for id in 1..=4 {
        let mut setup = Setup::voter(id, &addresses);
        setup.raft.membership =
            Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
        servers.push(setup.start(&folder.join(format!("node-{id}"))).await);
    }
    until("a leader", || leader(&servers[0]).is_some()).await;
    let first = leader(&servers[0]).expect("there was one a moment ago");
    let env = client_env(&folder);
    let client = |node: NodeId| {
        connect(&env, node.0, &addresses[usize::try_from(node.0).expect("up to 4") - 1])
    };
    let to_leader = client(first);
    let session = register(&to_leader).await;
    write(&to_leader, session, 1, "k", b"one").await;

    let gone = (1..=3).map(NodeId).find(|node| *node != first).expect("two others");
    let change = Change::default().voter(NodeId(4)).without(gone);
    let reply = in_time("another member", to_leader.call(Request::Change(change))).await;
    assert!(matches!(reply, Ok(Reply::Changed { .. })), "{reply:?}");
    let left = servers.remove(usize::try_from(gone.0).expect("up to 3") - 1);
    left.shutdown().await;
    write(&to_leader, session, 2, "k", b"two").await;
    assert_eq!(read(&to_leader, "k").await.as_deref(), Some(&b"two"[..]));
    let new = servers.last().expect("node 4");
    let applied = |at: usize| servers[at].inspect(|node| node.applier().map(Applier::digest));
    until("that node 4 has everything", || applied(0) == applied(2)).await;
    let voters = new.inspect(|node| node.core().expect("it runs").membership().voters().to_vec());
    assert!(
        voters.len() == 3 && voters.contains(&NodeId(4)) && !voters.contains(&gone),
        "{voters:?}"
    );
    drop((client, to_leader));
    for server in servers {
        server.shutdown().await;
    }
    no_task_is_left().await;
}

/// The settings of the first members do not name the new one. Its address comes with the change.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_member_is_found_by_the_address_in_the_log() {
    let (folder, addresses) = (folder("addresses"), addresses::<3>());
    let two = Configuration::of_voters([1, 2].map(NodeId)).expect("two voters");
    let mut servers = Vec::new();
    for id in 1..=3 {
        let mut setup = Setup::voter(id, &addresses);
        setup.raft.membership = two.clone();
        if id < 3 {
            setup.peers.remove(&NodeId(3));
        }
        servers.push(setup.start(&folder.join(format!("node-{id}"))).await);
    }
    until("a leader", || leader(&servers[0]).is_some()).await;
    let first = leader(&servers[0]).expect("there was one a moment ago");
    let env = client_env(&folder);
    let to_leader =
        connect(&env, first.0, &addresses[usize::try_from(first.0).expect("up to 2") - 1]);
    let session = register(&to_leader).await;
    write(&to_leader, session, 1, "k", b"one").await;

    for change in [Change::default().voter(NodeId(3)), Change::default().learner(NodeId(3))] {
        assert_eq!(
            ask(&to_leader, &Request::Change(change)).await,
            Reply::NotChanged(ChangeError::NoAddress(NodeId(3)))
        );
    }
    let change = Change::default().voter(NodeId(3)).at(NodeId(3), addresses[2].as_str());
    let reply = in_time("another member", to_leader.call(Request::Change(change))).await;
    assert!(matches!(reply, Ok(Reply::Changed { .. })), "{reply:?}");
    let applied = |at: usize| servers[at].inspect(|node| node.applier().map(Applier::digest));
    until("that node 3 has everything", || applied(0) == applied(2)).await;

    // It serves reads as well, and tells who is there.
    let to_new = connect(&env, 3, &addresses[2]);
    let query = Operation::Get { key: "k".into() }.encode();
    let reply = ask(&to_new, &Request::FollowerQuery { query }).await;
    assert_eq!(value(&reply).as_deref(), Some(&b"one"[..]));
    let Reply::Members { members, .. } = ask(&to_new, &Request::Members).await else {
        panic!("expected the members")
    };
    assert_eq!(members.address(NodeId(3)), Some(addresses[2].as_str()));
    drop((to_leader, to_new));
    for server in servers {
        server.shutdown().await;
    }
    no_task_is_left().await;
}

/// Only the new member can bring the entry that names it, because the other one is gone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_has_missed_a_change_lets_the_new_member_in() {
    let (folder, addresses) = (folder("missed-change"), addresses::<4>());
    let start = async |id: u64| {
        let mut setup = Setup::voter(id, &addresses);
        setup.raft.membership =
            Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
        setup.peers.retain(|peer, _| peer.0 < 4);
        setup.start(&folder.join(format!("node-{id}"))).await
    };
    let (one, two, new) = (start(1).await, start(2).await, start(4).await);
    until("a leader", || leader(&one).is_some()).await;
    let (first, other, gone) =
        if leader(&one) == Some(NodeId(1)) { (one, two, NodeId(2)) } else { (two, one, NodeId(1)) };
    let change = Request::Change(
        Change::default().voter(NodeId(4)).at(NodeId(4), addresses[3].as_str()).without(gone),
    );
    while !matches!(
        in_time("another member", first.call(change.clone())).await,
        Reply::Changed { .. }
    ) {
        tokio::task::yield_now().await;
    }
    first.shutdown().await;
    other.shutdown().await;

    let late = start(3).await;
    until("that the new member leads", || leader(&late) == Some(NodeId(4))).await;
    late.shutdown().await;
    new.shutdown().await;
    no_task_is_left().await;
}

/// Clients have this number in a handshake too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_the_number_0_is_told_what_its_peers_know() {
    let (folder, addresses) = (folder("member-0"), addresses::<2>());
    let mut servers = Vec::new();
    for (id, address) in (0..).map(NodeId).zip(&addresses) {
        let mut setup = Setup { listen: address.clone(), ..Setup::voter(1, &addresses) };
        setup.raft.me.node = id;
        setup.raft.membership =
            Configuration::from_parts([NodeId(0)], [], [NodeId(1)]).expect("two members");
        setup.peers = (0..).map(NodeId).zip(addresses.iter().cloned()).collect();
        servers.push(setup.start(&folder.join(format!("node-{id}"))).await);
    }
    until("a commit", || servers[1].look(|node| node.applied().0 > 0)).await;
    let reply =
        in_time("a change", servers[0].call(Request::Change(Change::default().without(NodeId(1)))))
            .await;
    assert!(matches!(reply, Reply::Changed { .. }), "{reply:?}");
}

/// The others' election timers are an hour long, so only a leadership transfer can give them a
/// leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_hands_over_when_it_is_shut_down() {
    let (folder, addresses) = (folder("shutdown-hands-over"), addresses::<4>());
    let mut servers = Vec::new();
    for id in 1..=3 {
        let mut setup = Setup::voter(id, &addresses[..3]);
        setup.limits.drain_ns = HOUR;
        if id > 1 {
            let timing = &mut setup.raft.timing;
            (
                timing.election_timeout_min_ns,
                timing.election_timeout_max_ns,
                timing.disk_stall_ns,
            ) = (HOUR - 1, HOUR, HOUR);
        }
        servers.push(setup.start(&folder.join(format!("node-{id}"))).await);
    }

    until("a commit", || servers.iter().all(|server| server.look(|node| node.applied().0 > 0)))
        .await;
    // This change waits for ever.
    let to_leader = connect(&client_env(&folder), 1, &addresses[0]);
    let join =
        Request::Change(Change::default().voter(NodeId(4)).at(NodeId(4), addresses[3].as_str()));
    let first = servers.remove(0);
    let stop = async {
        until("a learner", || {
            first.look(|node| node.core().is_some_and(|core| core.membership().contains(NodeId(4))))
        })
        .await;
        in_time("a shutdown", first.shutdown()).await
    };

    let (reply, shutdown) = tokio::join!(to_leader.call(join), stop);
    assert!(matches!(reply, Ok(Reply::Unknown)) && shutdown.drained, "{reply:?}, {shutdown:?}");
    until("another leader", || leader(&servers[0]).is_some_and(|leader| leader != NodeId(1))).await;
}
