//! The calls of operators, at a member and from outside.

use squall_raft::membership::{Change, ChangeError};
use squall_raft::node::request::Refused;
use squall_raft::server::handle::restore;
use squall_raft::{BuildError, Failure, Folder, Raft, Snapshot};

use crate::handle::hosts::{
    LIST, LONG, Notes, SHORT, THREE_VOTERS, assert_says, hosts, members, notes, three, write,
};
use crate::kit::{in_time, until, unused_path};

/// Repeats an order for a node that is starting, and may not have opened its port yet.
async fn once_it_listens<T>(order: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
    for _ in 0..500 {
        match order().await {
            Err(Failure::Address(why)) if why.contains("cannot connect") => {
                tokio::time::sleep(std::time::Duration::from_millis(20)).await
            }
            answer => return answer,
        }
    }
    order().await
}

#[tokio::test]
async fn an_operator_adds_demotes_promotes_and_replaces() {
    let hosts = hosts::<5>();
    let rafts = three::<Notes>(&hosts).await;
    let client = hosts[0].client().await;
    let wait = |at: usize| hosts[at].builder::<Notes>().wait_until_added().start();
    let (fourth, id) =
        tokio::join!(biased; wait(3), once_it_listens(async || client.add_learner("d:1").await));
    assert_eq!(id, Ok(fourth.as_ref().unwrap().id()));
    assert_eq!(members(&rafts[0]).await, format!("{THREE_VOTERS}, learner d:1"));
    assert_eq!(rafts[1].add("d:1").await, id);
    assert_eq!(rafts[1].add("d:1").await, Err(Failure::Change(ChangeError::Nothing)));

    let (_fifth, replaced) = tokio::join!(
        biased; wait(4), once_it_listens(async || rafts[2].replace("a:1", "e:1").await)
    );
    replaced.unwrap();
    rafts[1].change(Change::default().learner(rafts[1].id())).await.unwrap();
    drop(rafts);

    let (second, _third) =
        (hosts[1].start::<Notes>(&LIST).await, hosts[2].start::<Notes>(&LIST).await);
    assert_eq!(
        members(&second).await,
        "learner b:1, voter c:1, voter d:1, voter e:1",
        "a restart changes no role"
    );
}

#[tokio::test]
async fn a_removed_member_stops_and_does_not_come_back_by_a_restart() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    rafts[0].hand_over_to("c:1").await.unwrap();
    assert_eq!(rafts[0].remove("c:1").await, Ok(rafts[2].id()));
    assert_eq!(rafts[2].ended().await, Failure::Removed);
    assert_eq!(rafts[2].apply("late".into()).await, Err(Failure::Removed));
    rafts[2].shutdown().await.unwrap();
    match hosts[2].builder::<Notes>().join(LIST).start().await {
        // It does not know yet that its removal is committed.
        Ok(again) => assert_eq!(again.ended().await, Failure::Removed),
        Err(error) => assert!(matches!(error, BuildError::Removed), "{error}"),
    }
    assert_eq!(members(&rafts[1]).await, "voter a:1, voter b:1");
}

#[tokio::test]
async fn a_member_that_leaves_may_keep_running_and_passes_calls_on() {
    let [a, b] = hosts();
    let a = a.start_steady().await;
    let b = b
        .builder::<Notes>()
        .join("a:1")
        .learner()
        .keep_running_when_removed()
        .start()
        .await
        .unwrap()
        .within(LONG);
    assert_eq!(b.remove(b.id()).await, Ok(b.id()));
    until("that it knows of its removal", || b.status().is_removed).await;
    assert!(tokio::time::timeout(SHORT, b.ended()).await.is_err());
    assert_eq!((write(&b, "one").await, members(&b).await.as_str()), (1, "voter a:1"));
    assert_eq!(notes(&a).await, "one");
}

#[tokio::test]
async fn each_mistake_of_an_operator_has_its_error() {
    let hosts = hosts::<4>();
    let [a, b, c] = three::<Notes>(&hosts).await;
    let _other = hosts[3].start::<Notes>(&[]).await;
    assert_says(a.remove("z:1").await.unwrap_err(), "found no member z:1, expected one of");
    assert_says(a.add("z:1").await.unwrap_err(), "cannot connect to z:1");
    assert_says(a.add("d:1").await.unwrap_err(), "d:1: found a member of cluster");

    let silent = c.id();
    drop(c);
    let is_missed = |raft: &Raft<Notes>| {
        raft.status().member(silent).unwrap().last_contact.is_some_and(|span| span.as_secs() >= 1)
    };
    until("that the leader misses it", || [&a, &b].into_iter().any(is_missed)).await;

    // An election on a busy machine hides the answer.
    let definite = async {
        loop {
            match a.remove("b:1").await.unwrap_err() {
                Failure::Unknown(_) => {}
                refusal => return refusal,
            }
        }
    };

    let refusal = in_time("a refusal", definite).await;
    assert!(matches!(refusal, Failure::Change(ChangeError::Silent(_))), "{refusal}");
    assert!(matches!(a.hand_over_to(silent).await, Err(Failure::Handover(_))));
    assert_eq!(members(&b).await, THREE_VOTERS);
}

#[tokio::test]
async fn the_leadership_is_handed_over_and_orders_reach_one_member() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    let client = hosts[0].client().await;
    for raft in &rafts {
        assert_eq!(client.hand_over_to(raft.address()).await, Ok(raft.id()));
    }
    client.hand_over().await.unwrap();
    assert!(matches!(client.snapshot("b:1").await, Ok(Snapshot::Taken(_))));
    assert_eq!(
        rafts.each_ref().map(|raft| raft.status().snapshot.index.0 > 0),
        [false, true, false]
    );
    while rafts[0].campaign().await != Err(Failure::Refused(Refused::MayNotCampaign)) {
        rafts[0].barrier().await.unwrap();
    }
}

#[tokio::test]
async fn a_backup_of_a_running_cluster_begins_a_new_one() {
    let hosts = hosts::<3>();
    let rafts = three::<Notes>(&hosts).await;
    write(&rafts[0], &"x".repeat(700_000)).await;
    let (client, mut bytes) = (hosts[1].client().await, Vec::new());
    let mut backup = client.backup().await.unwrap();
    write(&rafts[0], "too late").await;
    while let Some(piece) = backup.next().await.unwrap() {
        bytes.extend_from_slice(&piece);
    }
    let into = |name: &str| Folder::open(&unused_path(name)).unwrap();
    assert_says(
        restore(&bytes[..bytes.len() - 1], into("cut")).unwrap_err(),
        "found a damaged or incomplete backup",
    );
    assert_says(restore(&b"a letter"[..], into("letter")).unwrap_err(), "found no backup");

    let path = unused_path("restored");
    let restored = restore(&bytes[..], Folder::open(&path).unwrap()).unwrap();
    assert_eq!(
        (restored.index, restored.cluster == rafts[0].status().cluster),
        (backup.index(), false)
    );
    assert_says(
        restore(&bytes[..], Folder::open(&path).unwrap()).unwrap_err(),
        "expected an empty folder",
    );
    let first = Raft::<Notes>::builder(&path).start().await.unwrap().within(LONG);
    let second = Raft::<Notes>::builder(unused_path("beside"))
        .join(first.address())
        .join_within(LONG)
        .start()
        .await
        .unwrap()
        .within(LONG);
    assert_eq!((write(&second, "").await, notes(&second).await.len()), (2, 700_001));
}
