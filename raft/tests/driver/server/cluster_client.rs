//! The cluster client against real servers that restart, and against wrong addresses.
//!
//! Not here: frequent leader changes (`squall-sim` runs the same client under faults).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use squall_raft::applier::kv::{Answer, Operation};
use squall_raft::membership::{Change, Configuration};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::server::cluster::{ClusterClient, Failure, Reading};
use squall_raft::server::dialling::Trouble;
use squall_raft::server::names::Names;
use squall_raft::server::native::Native;
use squall_raft::types::{ClusterId, NodeId, SessionId};
use tokio::net::TcpListener;

use crate::kit::{
    CLUSTER, Setup, addresses, folder, in_time, leader, leads, no_task_is_left, until,
};
use crate::server::client::{Pretender, hear_request, reply};
use crate::server::cluster::Cluster;

/// An environment in which every name lookup fails.
fn env() -> Native {
    Native::without_disk()
        .with_names(Names::new(|_| std::future::ready(Err(std::io::ErrorKind::NotFound.into()))))
}

fn client<const N: usize>(addresses: &[String; N]) -> ClusterClient<Native> {
    let addresses: BTreeMap<NodeId, String> =
        (1..).map(NodeId).zip(addresses.iter().cloned()).collect();
    // With this long timeout, a command can only fail early because the client has recognised that
    // waiting is useless.
    ClusterClient::new(env(), CLUSTER, &addresses).within(Duration::from_secs(3_600))
}

/// Appends `name;` to the value, so that the value shows how often the command took effect.
fn append(name: &str) -> Bytes {
    Operation::Append { key: Bytes::from_static(b"key"), value: Bytes::from(format!("{name};")) }
        .encode()
}

async fn names(client: &ClusterClient<Native>) -> Vec<String> {
    let get = Operation::Get { key: Bytes::from_static(b"key") }.encode();
    let answer = in_time("an answer", client.query(get)).await.expect("a leader");
    let Some(Answer::Value(value)) = Answer::decode(&answer) else {
        panic!("found {answer:?}, expected a value")
    };
    let value = String::from_utf8(value.unwrap_or_default().into()).expect("text");
    let mut names: Vec<String> = value.split_terminator(';').map(str::to_owned).collect();
    names.sort_unstable();
    names
}

/// Each answer has all commands that were answered before, whichever member it comes from, and also
/// while one is down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_way_to_read_shows_what_was_written() {
    let mut cluster = Cluster::start(&folder("readings")).await;
    let client = client(&cluster.addresses);
    for round in 0..12 {
        if round == 6 {
            cluster.shut_down(2).await;
        }
        in_time("a command", client.command(append(&format!("{round:02}"))))
            .await
            .expect("a leader");
        for reading in [
            Reading::Round,
            Reading::Lease,
            Reading::AnyMember,
            Reading::AnyMember,
            Reading::AnyMember,
        ] {
            assert_eq!(names(&client.reading(reading)).await.len(), round + 1, "{reading:?}");
        }
    }

    let get = Operation::Get { key: Bytes::from_static(b"key") }.encode();
    let mut applied: Vec<u64> = Vec::new();
    for _ in 0..2 {
        applied.push(
            in_time("an answer", client.local_query(get.clone())).await.expect("two members").0.0,
        );
    }

    assert!(applied.iter().all(|index| *index > 12), "{applied:?}");
    cluster.boot(2).await;
    drop(client);
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_is_survived_and_each_command_is_carried_out_once() {
    let mut cluster = Cluster::start(&folder("rolling")).await;
    let client = client(&cluster.addresses);
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let workers: Vec<_> = (0..4)
        .map(|worker| {
            let (client, stopped) = (client.clone(), stopped.clone());
            tokio::spawn(async move {
                let mut done = Vec::new();
                while !*stopped.borrow() {
                    let name = format!("{worker}-{:06}", done.len());
                    let answer =
                        client.command(append(&name)).await.expect("an answer, whoever leads");
                    assert_eq!(Answer::decode(&answer), Some(Answer::Done));
                    done.push(name);
                }
                done
            })
        })
        .collect();

    for at in 0..3 {
        let before = names(&client).await.len();
        until("progress", || !workers.iter().any(tokio::task::JoinHandle::is_finished)).await;
        cluster.shut_down(at).await;
        while names(&client).await.len() < before + 10 {}
        cluster.boot(at).await;
    }

    stop.send_replace(true);
    let mut done = Vec::new();
    for worker in workers {
        done.extend(in_time("the last answer", worker).await.expect("no panic"));
    }
    done.sort_unstable();
    assert_eq!(names(&client).await, done);
    drop(client);
    cluster.end().await;
}

/// A caller that gives up leaves no gap that blocks later commands, and no command that takes
/// effect twice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_may_be_dropped_at_any_point() {
    let server = Setup::single().start(&folder("dropped-commands").join("node")).await;
    let client = client(&[server.address().to_owned()]);
    let mut certain = Vec::new();
    for round in 0..300_u64 {
        let (name, of_task) = (format!("{round:03}"), client.clone());
        let command = append(&name);
        let task = tokio::spawn(async move { of_task.command(command).await });
        if round % 3 == 0 {
            in_time("an answer", task).await.unwrap().expect("a leader");
            certain.push(name);
        } else {
            tokio::time::sleep(Duration::from_micros(round * 7)).await;
            task.abort();
        }
    }

    let names = names(&client).await;
    assert!(names.windows(2).all(|pair| pair[0] < pair[1]), "one was carried out twice: {names:?}");
    assert!(certain.iter().all(|name| names.contains(name)));
    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_addresses_keep_nobody_from_the_right_one_and_are_named() {
    let [nobody, learner] = addresses();
    let setup = Setup::with_learner(&learner);
    let server = setup.start(&folder("wrong-addresses").join("node")).await;
    leads(&server, 1).await;

    let mute = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let [server_at, mute_at] =
        [server.address().to_owned(), mute.local_addr().unwrap().to_string()];
    let client =
        client(&[server_at.clone(), server_at, nobody, "unknown:7000".to_owned(), mute_at]);
    in_time("an answer", client.command(append("name"))).await.expect("a leader");
    assert_eq!(client.leader(), Some(NodeId(1)));

    until("that all is known", || client.troubles().len() == 4).await;
    let troubles: Vec<(NodeId, Trouble)> = client.troubles().into_iter().collect();
    assert!(
        matches!(
            &troubles[..],
            [
                (NodeId(2), Trouble::Stranger { .. }),
                (NodeId(3), Trouble::Connect { .. }),
                (NodeId(4), Trouble::Name { .. }),
                (NodeId(5), Trouble::Silent { .. })
            ]
        ),
        "{troubles:?}"
    );

    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_cluster_is_named_at_once() {
    let server = Setup::single().start(&folder("another-cluster").join("node")).await;
    let addresses = BTreeMap::from([(NodeId(1), server.address().to_owned())]);
    let client =
        ClusterClient::new(env(), ClusterId(8), &addresses).within(Duration::from_secs(3_600));
    let failure = in_time("a failure", client.command(append("name"))).await.unwrap_err();
    assert!(matches!(failure, Failure::NoMember(_)), "{failure:?}");

    let expected = format!(
        "{}: found member 1 of cluster {}, expected member 1 of cluster 8",
        server.address(),
        CLUSTER.0
    );
    assert!(failure.to_string().ends_with(&expected), "{failure}");

    let nobody = ClusterClient::new(env(), CLUSTER, &BTreeMap::new());
    let failure = nobody.query(append("name")).await.unwrap_err();
    assert!(failure.to_string().ends_with("no address was given"), "{failure}");
    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_failure_says_about_the_effect_is_true() {
    let soon = Duration::from_millis(300);
    let [nobody] = addresses();
    let failure = client(&[nobody]).within(soon).command(append("name")).await.unwrap_err();
    assert!(matches!(failure, Failure::OutOfTime(_)), "{failure:?}");

    let mut setup = Setup::single();
    setup.raft.limits.command_bytes_max = 100;
    let server = setup.start(&folder("failures").join("node")).await;
    let client = client(&[server.address().to_owned()]);
    let failure = in_time("a refusal", client.command(vec![0; 101])).await.unwrap_err();
    assert_eq!(failure, Failure::Refused(Refused::TooLarge));
    in_time("an answer", client.command(append("name")))
        .await
        .expect("the refusal holds nobody up");
    let failure = client.within(Duration::ZERO).command(append("never sent")).await.unwrap_err();
    assert!(matches!(failure, Failure::OutOfTime(_)), "{failure:?}");
    drop(client);
    assert_eq!(in_time("a shutdown", server.shutdown()).await.tasks_left, 0);

    // The pretender accepts the first command of a session and never answers.
    let pretender = Pretender::begin().await;
    let client = ClusterClient::with_connections(env(), [pretender.options()]).within(soon);
    let asked = tokio::spawn(async move { client.command(append("name")).await });
    let mut raw = pretender.welcome().await;
    let (id, request) = hear_request(&mut raw).await;
    assert_eq!(request, Request::Register);
    reply(&mut raw, id, &Reply::Registered { session: SessionId(1) }).await;
    let failure = in_time("a failure", asked).await.unwrap().unwrap_err();
    assert!(matches!(failure, Failure::Unknown(_)), "{failure:?}");
    drop(raw);
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_without_an_answer_stays_unknown_if_a_stranger_takes_the_address() {
    let pretender = Pretender::begin().await;
    let client = ClusterClient::with_connections(env(), [pretender.options()])
        .within(Duration::from_secs(3_600));
    let asked = tokio::spawn(async move { client.command(append("name")).await });
    let mut raw = pretender.welcome().await;
    let (id, _) = hear_request(&mut raw).await;
    reply(&mut raw, id, &Reply::Registered { session: SessionId(1) }).await;
    hear_request(&mut raw).await;
    drop(raw);

    let answer_as_stranger = async {
        loop {
            reply(&mut pretender.accept().await, 1, &Reply::Unknown).await;
        }
    };
    let failure = tokio::select! {
        biased;
        ended = in_time("a failure", asked) => ended.unwrap().unwrap_err(),
        never = answer_as_stranger => never,
    };
    assert!(matches!(failure, Failure::Unknown(_)), "{failure:?}");
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_has_joined_later_is_found_by_its_address_in_the_log() {
    let (folder, addresses) = (folder("later-leader"), addresses::<2>());
    let mut servers = Vec::new();
    for id in 1..=2 {
        let mut setup = Setup::voter(id, &addresses);
        setup.raft.membership = Configuration::of_voters([NodeId(1)]).expect("a voter");
        servers.push(setup.start(&folder.join(format!("node-{id}"))).await);
    }

    let client = client(&[addresses[0].clone()]);
    let put = || Operation::Put { key: "k".into(), value: "v".into() }.encode();
    in_time("an answer", client.command(put())).await.expect("a leader");
    let change =
        Change::default().voter(NodeId(2)).at(NodeId(2), addresses[1].as_str()).learner(NodeId(1));
    in_time("a change", servers[0].call(Request::Change(change))).await;
    until("that the new member leads", || leader(&servers[0]) == Some(NodeId(2))).await;
    in_time("an answer", client.command(put())).await.expect("the new leader");
    drop(client);
    for server in servers {
        server.shutdown().await;
    }
    no_task_is_left().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_query_waits_for_a_member() {
    let addresses = addresses::<1>();
    let client = client(&addresses);
    let start = async {
        tokio::time::sleep(Duration::from_millis(1_200)).await;
        Setup::voter(1, &addresses).start(&folder("late-member")).await
    };
    let (answer, server) = tokio::join!(
        in_time("an answer", client.local_query(Operation::Get { key: "k".into() }.encode())),
        start
    );
    assert!(answer.is_ok(), "{answer:?}");
    server.shutdown().await;
}
