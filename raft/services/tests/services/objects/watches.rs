//! Watches through failures, with slow readers, and with large transactions.

use squall_services::objects::{Error, Keys, Op, Revision, Settings, Txn, Watch};

use super::setup::{Cluster, single};
use crate::soon;

/// The next change as a text.
async fn next(watch: &mut Watch) -> String {
    let change = soon(watch.next()).await.unwrap();
    let events = change.events.iter().map(|event| match event.is_deletion() {
        true => format!("-{}", event.item.key.escape_ascii()),
        false => format!("{}={}", event.item.key.escape_ascii(), event.item.value.escape_ascii()),
    });
    format!("{}: {}", change.revision, Vec::from_iter(events).join(" "))
}

#[tokio::test]
async fn a_watch_misses_nothing_while_each_member_restarts_and_gets_a_snapshot() {
    let mut cluster = Cluster::of(3).await;
    let store = cluster.outside().await;
    let follow = async |mut watch: Watch| {
        for round in 0..180 {
            assert_eq!(next(&mut watch).await, format!("{}: a={round} b={round}", round + 2));
        }
    };
    let reader = tokio::spawn(follow(store.watch(Keys::between("a", "c"), Revision(0))));
    for turn in 0..3 {
        let leader = cluster.leader().await;
        cluster.stop(leader).await;
        for round in turn * 60..(turn + 1) * 60 {
            let puts = ["a", "c", "b"].map(|key| Op::put(key, round.to_string()));
            store.txn(puts.into_iter().fold(Txn::new(), Txn::then)).await.unwrap();
        }
        cluster.start(leader).await;
    }

    reader.await.unwrap();
    for at in 0..3 {
        follow(cluster.at(at).watch(Keys::between("a", "c"), Revision(2))).await;
    }
}

#[tokio::test]
async fn a_slow_watch_delays_nobody_and_is_told_when_it_is_too_old() {
    let store = single().await;
    store.configure(Settings::default().with_history(20, 1 << 20)).await.unwrap();
    let [mut slow, mut quick, mut quiet] =
        ["a", "a", "quiet"].map(|key| store.watch(key, Revision(2)));
    let mut future = store.watch("a", Revision(50));
    for round in 2..100 {
        store.put("a", "").await.unwrap();
        assert_eq!(next(&mut quick).await, format!("{round}: a="));
        if round >= 50 {
            assert_eq!(next(&mut future).await, format!("{round}: a="));
        }
    }
    assert_eq!(next(&mut slow).await, "2: a=");
    let too_old =
        Err(Error::Compacted { found: Revision(3), oldest: Revision(79), newest: Revision(99) });
    assert_eq!([soon(slow.next()).await, soon(slow.next()).await], [too_old.clone(), too_old]);
    store.put("quiet", "").await.unwrap();
    assert_eq!(next(&mut quiet).await, "100: quiet=");

    let mut oldest = store.watch_with_previous("a", Revision(80));
    assert_eq!(
        soon(oldest.next()).await.unwrap().events[0].previous.as_ref().unwrap().modified,
        Revision(79)
    );
}

#[tokio::test]
async fn a_revision_that_is_longer_than_many_pages_comes_whole() {
    let store = single().await;
    let key = |number: usize| format!("{number:05}");
    for thousand in 0..10 {
        store
            .txn(
                (0..1_000)
                    .map(|at| Op::put(key(thousand * 1_000 + at), ""))
                    .fold(Txn::new(), Txn::then),
            )
            .await
            .unwrap();
    }

    store.delete(Keys::all()).await.unwrap();
    store.put(key(1), "again").await.unwrap();
    // The pages of these end in the middle of the revision, with and without events after that.
    for (first, end) in [(0, 10_000), (0, 2), (1, 9_000)] {
        let mut watch = store.watch(Keys::between(key(first), key(end)), Revision(12));
        let deleted = Vec::from_iter((first..end).map(|number| format!("-{}", key(number))));
        assert_eq!(next(&mut watch).await, format!("12: {}", deleted.join(" ")));
        assert_eq!(next(&mut watch).await, "13: 00001=again");
    }
    assert_eq!(next(&mut store.watch(key(9_999), Revision(12))).await, "12: -09999");
}

#[tokio::test]
async fn thousands_of_watches_of_one_client_all_get_their_events() {
    let cluster = Cluster::of(1).await;
    let store = cluster.outside().await;
    let mut watches = Vec::from_iter(
        (0..3_000).map(|number| store.watch((number % 1_500).to_string(), Revision(2))),
    );
    for first in [0, 750] {
        store
            .txn(
                (first..first + 750)
                    .map(|number| Op::put(number.to_string(), ""))
                    .fold(Txn::new(), Txn::then),
            )
            .await
            .unwrap();
    }

    for (number, watch) in watches.iter_mut().enumerate() {
        assert_eq!(next(watch).await, format!("{}: {}=", 2 + number % 1_500 / 750, number % 1_500));
    }
    assert!(matches!(
        store.watch([0; 5_000], Revision(1)).next().await,
        Err(Error::TooLarge { .. })
    ));
}

#[tokio::test]
async fn a_deletion_that_is_larger_than_the_history_ends_only_its_own_watches() {
    let store = single().await;
    store.set_history(100, 100_000).await.unwrap();
    let key = |folder: &str, at: u32| Op::put(format!("{folder}/{at}"), "");
    for folder in ["a", "z"] {
        store.txn((0..1_000).map(|at| key(folder, at)).fold(Txn::new(), Txn::then)).await.unwrap();
    }

    let from = store.put("m", "before").await.unwrap();
    store
        .txn(Txn::new().then(Op::delete(Keys::prefix("a"))).then(Op::delete(Keys::prefix("z"))))
        .await
        .unwrap();
    assert_eq!(store.put("m", "after").await, store.usage().await.map(|usage| usage.oldest));

    let mut watch = store.watch(Keys::prefix("m"), from);
    assert_eq!([next(&mut watch).await, next(&mut watch).await], ["4: m=before", "6: m=after"]);
    for keys in ["z/777".into(), Keys::prefix("a/9"), Keys::all()] {
        assert!(matches!(store.watch(keys, from).next().await, Err(Error::Compacted { .. })));
    }
}

#[tokio::test]
async fn idle_watches_are_not_sent_again_for_each_write() {
    let cluster = Cluster::of(1).await;
    let (store, received) =
        (cluster.outside().await, || cluster.members[0].as_ref().unwrap().stats().bytes_received);
    let mut watches = Vec::from_iter(
        (0..1_000).map(|number| store.watch(Keys::prefix(format!("{number}/")), Revision(2))),
    );
    let mut counts = Vec::new();
    for (number, watch) in watches.iter_mut().enumerate().take(20) {
        let revision = store.put(format!("{number}/key"), "").await.unwrap();
        assert_eq!(next(watch).await, format!("{revision}: {number}/key="));
        counts.push(received());
    }
    assert!(counts[19] < 4 * counts[0], "{counts:?}");
}
