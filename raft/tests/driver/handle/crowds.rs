//! Members whose limits are reached, and the dials of their clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use squall_raft::server::dialling::Trouble;
use squall_raft::server::limits::Limits;
use squall_raft::server::network::{Accept, Connection, Network, Operation, Standard};
use squall_raft::status::ProblemKind;
use squall_raft::{ClusterClient, Native, Raft, Status};

use crate::handle::hosts::{Host, LIST, LONG, Notes, SHORT, assert_says, hosts, notes, write};
use crate::kit::until;

async fn start(host: &Host, tune: fn(&mut Limits)) -> Raft<Notes> {
    host.builder().join(LIST).tune_limits(tune).start().await.unwrap().within(LONG)
}

fn is_full(status: &Status) -> bool {
    status.problems.iter().any(|problem| problem.kind == ProblemKind::Connections)
}

#[tokio::test]
async fn a_cluster_forms_with_queues_of_one() {
    let tune = |limits: &mut Limits| {
        (limits.control_messages_max, limits.bulk_messages_max, limits.batch_requests_max) =
            (1, 1, 1);
        (limits.sessions_max, limits.session_requests_max, limits.strangers_max) = (1, 1, 1);
    };
    let [a, b, c] = hosts();
    let all: [_; 3] = tokio::join!(start(&a, tune), start(&b, tune), start(&c, tune)).into();
    write(&all[0], "one").await;
    for raft in &all {
        assert_eq!(notes(raft).await, "one");
    }
}

#[tokio::test]
async fn clients_shut_out_neither_members_nor_operators() {
    let tune = |limits: &mut Limits| limits.sessions_max = 1;
    let [a, b, c, d] = hosts();
    let all: [_; 3] = tokio::join!(start(&a, tune), start(&b, tune), start(&c, tune)).into();
    assert!(!all.iter().any(|raft| is_full(&raft.status())), "members are no clients");
    let first = a.client().await;
    first.members().await.unwrap();
    while first.statuses().await.iter().any(|(.., status)| status.is_err()) {
        tokio::time::sleep(SHORT).await;
    }

    let refused = a.client().await;
    until("three refusals", || {
        refused.troubles().values().filter(|it| matches!(it, Trouble::Full { .. })).count() == 3
    })
    .await;
    assert_says(
        refused.within(SHORT).barrier().await.unwrap_err(),
        "a:1 has reached its limit of clients",
    );

    assert_eq!(write(&start(&d, tune).await, "joined").await, 1);
    let env = Standard::new(Native::without_disk(), a.network.at("operator:1"));
    let operator = ClusterClient::connect_as_operator(env, LIST).await.unwrap().within(LONG);
    assert!(operator.backup().await.unwrap().next().await.unwrap().is_some());
    assert!(is_full(&operator.status("a:1").await.unwrap()));

    drop(first);
    refused.barrier().await.unwrap();
    drop(refused);
    until("that the problem ends", || !is_full(&all[0].status())).await;
}

/// Counts the dials of `a:1`.
struct Counted(Arc<dyn Network>, Arc<AtomicUsize>);

impl Network for Counted {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.0.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        self.1.fetch_add((address == "a:1").into(), Relaxed);
        self.0.dial(address)
    }
}

#[tokio::test]
async fn an_idle_client_looks_ever_more_rarely_for_a_member_that_is_down() {
    let ([a, b], dials) = (hosts(), Arc::<AtomicUsize>::default());
    let _leader = a.start_steady().await;
    drop(b.builder::<Notes>().join("a:1").learner().start().await.unwrap());
    let env = Standard::new(
        Native::without_disk(),
        Counted(a.network.at("client:1"), Arc::clone(&dials)),
    );
    let client = ClusterClient::connect(env, "a:1").await.unwrap().within(LONG);
    while client.status("a:1").await.is_err() {
        tokio::time::sleep(SHORT).await;
    }

    dials.store(0, Relaxed);
    tokio::time::sleep(Duration::from_millis(6_500)).await;
    assert!(
        dials.load(Relaxed) <= 4,
        "found {dials:?} looks, expected those after 1, 2, 4 and perhaps 8 s"
    );
}
