//! Clients at the limits of the history and of the quota.

use squall_raft::Status;
use squall_services::objects::{Error, Keys, Op, Settings, Txn};
use squall_sim::Context;

use super::{Ended, Store, millis, upgraded};

/// A deletion that is larger than the history ends no watch of other keys, and no watch of its own
/// keys misses it.
pub async fn sweep(store: Store, cx: Context) -> Ended {
    let (id, default) = (cx.draw().unique(), Settings::default());
    let key = |name: &str| format!("s/{id}/{name}");
    let before = upgraded(&store).await;
    store.set_history(default.history_revisions, 4_000).await?;

    let filled = store
        .txn((0..17).map(|at| Op::put(key(&format!("old/{at}")), "")).fold(Txn::new(), Txn::then))
        .await?
        .revision;
    let [mut other, mut hit] = ["other", "old/3"].map(|name| store.watch(key(name), filled.next()));

    // All three share a request, so the first two have reached a member then.
    store.watch(key("old/0"), filled).next().await?;
    cx.sleep(millis(&cx, 0, 400)).await;
    let (deleted, put) =
        tokio::join!(biased; store.delete(Keys::prefix(key("old/"))), store.put(key("other"), ""));
    let (_, put, _) = (deleted?, put?, store.put(key("old/3"), "").await?);
    let _owed = cx.owe("an event or an error of a watch beside a large deletion");
    assert!(
        !hit.next().await.is_ok_and(|change| !change.events[0].is_deletion()),
        "a watch misses a large deletion"
    );

    match other.next().await {
        Err(error @ Error::Compacted { .. }) => {
            // A member that has loaded a snapshot knows no earlier events.
            let loaded = |all: Vec<Status>| {
                Vec::from_iter(all.iter().map(|it| (it.id, it.start, it.snapshot)))
            };
            let is_excused =
                before.is_none() || before.map(loaded) != upgraded(&store).await.map(loaded);
            assert!(is_excused, "a large deletion ends a watch of another key: {error}");
        }
        next => assert_eq!(next?.revision, put, "a watch misses an event beside a large deletion"),
    }
    store.delete(Keys::prefix(key(""))).await?;
    store.set_history(default.history_revisions, default.history_bytes).await
}

/// A full store takes a transaction that makes it smaller.
pub async fn fill(store: Store, cx: Context) -> Ended {
    let [job, done] = ["job", "done"].map(|name| format!("q/{}/{name}", cx.draw().unique()));
    let exchange = async {
        let is_upgraded = upgraded(&store).await.is_some();
        store.put(&job, "a long value").await?;
        store.set_quota(1).await?;
        let exchanged = store.txn(Txn::new().then(Op::delete(&job)).then(Op::put(&done, ""))).await;
        assert!(
            !(is_upgraded && matches!(exchanged, Err(Error::Quota { .. }))),
            "a full store refuses to get smaller"
        );
        store.delete(&done).await
    };
    let exchanged = exchange.await;
    store.set_quota(Settings::default().quota_bytes).await.and(exchanged.map(drop))
}
