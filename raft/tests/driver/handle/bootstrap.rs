//! One deployment has one cluster: shared names, load balancers, lists that differ, copied folders
//! and reused addresses.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use squall_raft::server::handle::restore;
use squall_raft::server::network::{Accept, Connection, MemNetwork, Network, Operation, Standard};
use squall_raft::server::stores::MemSnapshots;
use squall_raft::status::ProblemKind;
use squall_raft::{Builder, ClusterClient, ClusterId, Folder, Native, Raft};

use crate::handle::hosts::{
    Host, LIST, LONG, Notes, SHORT, THREE_VOTERS, assert_says, hosts, members, notes, three, write,
};
use crate::kit::{until, unused_path};

/// Longer than a bootstrapper waits for a call, and than a client needs to look at its addresses
/// again.
const A_WHILE: Duration = Duration::from_secs(3);

/// `name:1` resolves to all of `behind`, and `balancer:1` passes each connection to the next of
/// them. `www.a:1` is `a:1`.
#[derive(Clone)]
struct Service {
    network: MemNetwork,
    at: String,
    behind: Arc<Mutex<Vec<&'static str>>>,
    turn: Arc<AtomicUsize>,
}

fn service(host: &Host, behind: &[&'static str]) -> Service {
    Service {
        network: host.network.clone(),
        at: host.address.clone(),
        behind: Arc::new(behind.to_vec().into()),
        turn: Arc::default(),
    }
}

/// A listener with the address that its settings name.
struct Bound(Box<dyn Accept>, String);

impl Accept for Bound {
    fn accept(&mut self) -> Operation<'_, Connection> {
        self.0.accept()
    }

    fn address(&self) -> String {
        self.1.clone()
    }
}

impl Network for Service {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(async move {
            Ok(
                Box::new(Bound(
                    self.network.at(&self.at).listen(address).await?,
                    address.to_owned(),
                )) as _,
            )
        })
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        let behind = self.behind.lock().unwrap();
        let next = || behind[self.turn.fetch_add(1, Ordering::Relaxed) % behind.len()];
        let (from, to) =
            if address == "balancer:1" { ("proxy:9", next()) } else { (&*self.at, address) };
        Box::pin(async move { self.network.at(from).dial(to).await })
    }

    fn addresses<'a>(&'a self, name: &'a str) -> Operation<'a, Vec<String>> {
        let all = if name == "name:1" {
            self.behind.lock().unwrap().clone()
        } else {
            vec![name.trim_start_matches("www.")]
        };
        Box::pin(async move {
            if all.is_empty() {
                Err(ErrorKind::NotFound.into())
            } else {
                Ok(all.into_iter().map(str::to_owned).collect())
            }
        })
    }
}

fn node(host: &Host, behind: &[&'static str], list: &str) -> Builder<Notes> {
    host.builder().network(service(host, behind)).join(list)
}

async fn started(builder: Builder<Notes>) -> Raft<Notes> {
    Box::pin(builder.start()).await.unwrap().within(LONG)
}

async fn refusal(builder: Builder<Notes>) -> String {
    Box::pin(builder.join_within(A_WHILE).start()).await.unwrap_err().to_string()
}

/// The refusal of a node, beside others that do not start either.
async fn refusal_beside(builder: Builder<Notes>, [one, other]: [Builder<Notes>; 2]) -> String {
    tokio::select! {
        biased;
        raft = started(one) => panic!("{raft:?} has started"),
        raft = started(other) => panic!("{raft:?} has started"),
        refusal = refusal(builder) => refusal,
    }
}

fn outside(host: &Host) -> Standard {
    Standard::new(Native::without_disk(), service(host, &LIST))
}

#[tokio::test]
async fn a_shared_name_or_a_balancer_founds_nothing_without_the_number_of_nodes() {
    let case = |list, behind: &'static [&'static str], listen| async move {
        let [a, b, c] = hosts();
        let refusal = refusal_beside(
            node(&a, behind, list).listen(listen),
            [node(&b, &LIST, list), node(&c, &LIST, list)],
        )
        .await;
        assert_says(refusal, "give their number with `Builder::expect_nodes`");
    };
    tokio::join!(
        case("name:1", &LIST, "a:1"),
        case("name:1", &["a:1"], "a:1"),
        case("balancer:1", &LIST, "a:1"),
        case("balancer:1", &["a:1"], "0.0.0.0:1")
    );
}

#[tokio::test]
async fn a_name_that_resolves_late_and_in_part_and_a_number_found_one_cluster() {
    let hosts = hosts::<3>();
    for written in 1..=2 {
        let services = hosts.each_ref().map(|host| service(host, &[]));
        let start = |at: usize| {
            started(
                hosts[at]
                    .builder()
                    .network(services[at].clone())
                    .listen("0.0.0.0:1")
                    .join("name:1")
                    .expect_nodes(3),
            )
        };

        let resolve = async {
            for step in 0..3 {
                tokio::time::sleep(2 * SHORT).await;
                (0..3)
                    .for_each(|at| services[at].behind.lock().unwrap().push(LIST[(at + step) % 3]));
            }
        };
        let (a, _b, c, ()) = tokio::join!(start(0), start(1), start(2), resolve);
        assert_eq!((members(&a).await.as_str(), write(&c, "one").await), (THREE_VOTERS, written));
    }
}

#[tokio::test]
async fn a_node_joins_by_a_name_whose_first_address_is_its_own() {
    let [a, b] = hosts();
    let first = a.start::<Notes>(&[]).await;
    let _second = started(node(&b, &["b:1", "a:1"], "name:1")).await;
    assert_eq!(members(&first).await, "voter a:1, voter b:1");
}

#[tokio::test]
async fn nodes_start_through_a_balancer_and_a_client_needs_nothing_else() {
    let [a, b, c, d] = hosts();
    let start = |host| started(node(host, &LIST, "balancer:1").expect_nodes(3));
    let _rafts = tokio::join!(start(&a), start(&b), start(&c));
    d.network.isolate("d:1");
    let client = ClusterClient::connect(outside(&d), "balancer:1").await.unwrap().within(LONG);
    for written in 1..=3 {
        assert_eq!(client.apply::<Notes>("one".into()).await.unwrap().answer.0, written);
        drop(client.hand_over().await);
    }
    let mut addresses =
        Vec::from_iter(client.statuses().await.into_iter().map(|(_, address, _)| address));
    addresses.sort();
    assert_eq!(addresses, LIST);
}

#[tokio::test]
async fn lists_that_overlap_and_differ_found_nothing() {
    let [a, b, c] = hosts();
    let refusal = refusal_beside(
        node(&a, &[], "a:1,b:1"),
        [node(&b, &[], "a:1,b:1,c:1"), node(&c, &[], "b:1,c:1")],
    )
    .await;
    assert_says(refusal, "b:1: found a list that reaches other nodes");
}

#[tokio::test]
async fn a_list_may_spell_each_node_twice_and_leave_the_founding_to_one() {
    let [a, b, c] = hosts();
    let start = |host, bootstraps| {
        node(host, &[], "a:1,b:1,c:1,www.a:1,www.b:1,www.c:1").may_found(bootstraps)
    };
    assert_says(
        refusal_beside(start(&a, false), [start(&b, false), start(&c, false)]).await,
        "forbid this node to bootstrap",
    );
    let rafts = tokio::join!(
        started(start(&a, false)),
        started(start(&b, true)),
        started(start(&c, false))
    );
    assert_eq!(members(&rafts.0).await, THREE_VOTERS);
}

#[tokio::test]
async fn a_founder_that_restarts_still_waits_for_most_of_its_list() {
    let [a, b] = hosts();
    let bootstrapper = || node(&a, &[], "a:1,b:1");
    assert_says(refusal(bootstrapper()).await, "podManagementPolicy: Parallel");
    let has_founded = async {
        while ClusterClient::connect(outside(&a), "a:1").await.is_err() {
            tokio::time::sleep(SHORT).await;
        }
    };
    tokio::select! {
        biased;
        rafts = async {
            tokio::join!(started(bootstrapper()), started(node(&b, &[], "a:1,b:1").learner()))
        } => panic!("{rafts:?}"),
        () = has_founded => {}
    }
    assert_says(refusal(bootstrapper()).await, "has not joined");
}

#[tokio::test]
async fn another_deployment_at_the_address_of_a_member_does_not_join() {
    let mut hosts = hosts::<5>();
    let [a, _b, c] = three::<Notes>(&hosts).await;
    write(&a, "production").await;
    c.shutdown().await.unwrap();
    hosts[2].wipe();
    let staging = |at: usize| node(&hosts[at], &[], "c:1,d:1,e:1");
    let patient = |at| staging(at).election_timeout(LONG / 10);
    assert_says(
        refusal_beside(patient(2), [patient(3), patient(4)]).await,
        "expects a member here",
    );
    let start = |at| started(staging(at).cluster(ClusterId(7)));
    let rafts = tokio::join!(start(2), start(3), start(4));
    assert_eq!((notes(&rafts.0).await.as_str(), members(&a).await.as_str()), ("", THREE_VOTERS));

    let crossed = ClusterClient::connect(outside(&hosts[0]), "c:1,a:1,b:1").await;
    assert_says(crossed.err().unwrap(), "give the addresses of one cluster only");
    let statuses = ClusterClient::statuses_at(outside(&hosts[0]), "name:1").await;
    assert_eq!(
        Vec::from_iter(statuses.into_iter().map(|(_, status)| status.unwrap().cluster.0 == 7)),
        [false, false, true]
    );
}

#[tokio::test]
async fn members_with_the_data_start_beside_a_first_node_that_has_begun_empty() {
    let [mut a, b, c] = hosts();
    let start = |host: &Host| node(host, &[], "a:1").cluster(ClusterId(7));
    let (first, second, third) =
        (started(start(&a)).await, started(start(&b)).await, started(start(&c)).await);
    write(&first, "one").await;
    drop(first);
    a.wipe();

    // The members call it, and they have its list.
    let first =
        started(start(&a).tune_limits(|limits| limits.redial_max_ns = 20_000_000_000)).await;
    assert_eq!([notes(&first).await, notes(&second).await, notes(&third).await], ["one"; 3]);

    drop((first, second, third));
    a.wipe();
    let (empty, second, _third) =
        (started(start(&a)).await, started(start(&b)).await, started(start(&c)).await);
    assert_eq!([notes(&second).await, notes(&empty).await], ["one", ""]);

    let is_split =
        || second.status().problems.iter().any(|problem| problem.kind == ProblemKind::Split);
    until("that the status names the split", is_split).await;
    drop(empty);
    until("that the problem ends", || !is_split()).await;
}

#[tokio::test]
async fn an_empty_node_does_not_take_the_id_of_a_cluster_without_a_quorum() {
    let [a, mut b] = hosts();
    let survivor = a.start::<Notes>(&[]).await;
    drop(b.start::<Notes>(&["a:1"]).await);
    b.wipe();
    assert_says(refusal(node(&b, &[], "a:1")).await, "squallctl wal revive");
    survivor.shutdown().await.unwrap();
    assert_ne!(b.start::<Notes>(&[]).await.status().cluster, survivor.status().cluster);
}

#[tokio::test]
async fn a_client_does_not_follow_into_a_cluster_that_was_founded_anew() {
    let [mut a] = hosts();
    let first = started(a.builder().cluster(ClusterId(7))).await;
    let client = a.client().await;
    client.apply::<Notes>("old".into()).await.unwrap();
    first.shutdown().await.unwrap();
    a.wipe();
    let second = started(a.builder().cluster(ClusterId(7))).await;
    write(&second, "new").await;
    tokio::time::sleep(A_WHILE).await;
    client.within(A_WHILE).apply::<Notes>("lost".into()).await.unwrap_err();
    assert_eq!(notes(&second).await, "new");
}

/// Restores a backup with the note `one`.
async fn restored(path: &Path) {
    let [a] = hosts();
    let raft = a.start::<Notes>(&[]).await;
    write(&raft, "one").await;
    let (mut backup, mut bytes) = (raft.client().unwrap().backup().await.unwrap(), Vec::new());
    while let Some(piece) = backup.next().await.unwrap() {
        bytes.extend(piece);
    }
    restore(&bytes[..], Folder::open(path).unwrap()).unwrap();
}

async fn two_copies(name: &str) -> [PathBuf; 2] {
    let paths = ["a", "b"].map(|node| unused_path(&format!("{name}-{node}")));
    restored(&paths[0]).await;
    assert!(std::process::Command::new("cp").arg("-R").args(&paths).status().unwrap().success());
    paths
}

fn in_folder(host: &Host, path: &Path) -> Builder<Notes> {
    Raft::builder(path)
        .network(host.network.at(&host.address))
        .listen(&host.address)
        .join_within(LONG)
}

#[tokio::test]
async fn a_copy_of_a_restored_folder_does_not_start_even_while_the_first_is_down() {
    let (hosts, paths) = (hosts::<2>(), two_copies("copy").await);
    let copy = |at: usize| in_folder(&hosts[at], &paths[at]).join("a:1,b:1");
    let first = started(copy(0)).await;
    assert_says(refusal(copy(1)).await, "a:1: found a cluster that runs on a copy of this folder");
    write(&first, "two").await;
    first.shutdown().await.unwrap();
    assert_says(refusal(copy(1)).await, "this folder has met a copy of itself");
    assert_eq!(notes(&started(copy(0)).await).await, "one two");
}

#[tokio::test]
async fn restores_on_two_machines_that_start_together_make_no_two_clusters() {
    let (hosts, paths) = (hosts::<2>(), ["each-a", "each-b"].map(unused_path));
    tokio::join!(restored(&paths[0]), restored(&paths[1]));
    let start = |at: usize| in_folder(&hosts[at], &paths[at]).join("a:1,b:1").start();
    let (a, b) = tokio::join!(start(0), start(1));
    assert_says(a.and(b).unwrap_err(), "keep ");
}

#[tokio::test]
async fn copies_that_meet_later_halt_and_keep_their_data() {
    let ([a, b], paths) = (hosts(), two_copies("later").await);
    a.network.disconnect("a:1", "b:1");
    // Only one of them knows the other's address.
    let (first, second) = (
        started(in_folder(&a, &paths[0]).join("a:1,b:1")).await,
        started(in_folder(&b, &paths[1])).await,
    );
    assert!(
        ClusterClient::connect(
            Standard::new(Native::without_disk(), a.network.at("z:1")),
            "a:1,b:1"
        )
        .await
        .is_err()
    );

    tokio::join!(write(&first, "a"), write(&second, "b"));
    a.network.connect_all();
    for raft in [first, second] {
        assert_says(
            tokio::time::timeout(LONG, raft.ended()).await.unwrap(),
            "a copy of this folder",
        );
        raft.shutdown().await.unwrap_err();
    }

    let (_kept, joined) = tokio::join!(
        started(in_folder(&b, &paths[1]).join("a:1,b:1")),
        started(node(&a, &[], "a:1,b:1"))
    );
    assert_eq!(notes(&joined).await, "one b");
    assert_eq!(notes(&started(in_folder(&hosts::<1>()[0], &paths[0])).await).await, "one a");
}

#[tokio::test]
async fn a_client_does_not_move_to_a_copy() {
    let ([a], paths) = (hosts(), two_copies("client").await);
    let first = started(in_folder(&a, &paths[0])).await;
    let client = a.client().await;
    client.apply::<Notes>("two".into()).await.unwrap();
    first.shutdown().await.unwrap();
    let second = started(in_folder(&a, &paths[1])).await;
    until("that the client names the copy", || {
        client.troubles().values().any(|why| why.to_string().contains("a copy"))
    })
    .await;
    second.shutdown().await.unwrap();
    let _again = started(in_folder(&a, &paths[0])).await;
    until("that the client is back", || client.troubles().is_empty()).await;
    assert_eq!(client.apply::<Notes>("three".into()).await.unwrap().answer.0, 3);
}

#[tokio::test]
async fn the_rest_of_a_restore_or_of_a_member_founds_no_empty_cluster() {
    let ([mut a], path, store) = (hosts(), unused_path("interrupted"), MemSnapshots::new());
    restored(&path.join("unfinished")).await;
    assert_says(refusal(in_folder(&a, &path)).await, "found the subfolder `unfinished` and no log");

    let raft = started(a.builder().snapshot_store(store.clone())).await;
    raft.snapshot().await.unwrap();
    raft.shutdown().await.unwrap();
    a.wipe();
    assert_says(refusal(a.builder().snapshot_store(store)).await, "in the snapshot store");
}
