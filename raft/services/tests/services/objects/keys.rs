//! Ranges, transactions, compaction and limits.

use squall_raft::Failure;
use squall_services::objects::limits::{KEY_BYTES_MAX, TXN_OPS_MAX, VALUE_BYTES_MAX};
use squall_services::objects::{
    Condition, Error, Keys, LeaseId, Op, Outcome, Part, Range, Revision, Settings, Txn,
};

use super::setup::{Cluster, single};

fn bytes(count: u64) -> Vec<u8> {
    vec![b'x'; count.try_into().unwrap()]
}

#[tokio::test]
async fn a_transaction_is_one_revision_and_old_revisions_stay_until_they_are_compacted() {
    let store = single().await;
    assert_eq!(store.put("a", "1").await, Ok(Revision(2)));
    let txn = Txn::new()
        .when(Condition::absent("b"))
        .then(Op::put("b", "2"))
        .then(Op::delete("a"))
        .then(Op::range(Keys::all()));
    let txn = txn.otherwise(Op::range("b")).with_previous();
    let done = store.txn(txn.clone()).await.unwrap();
    let [Outcome::Put(None), Outcome::Deleted { count: 1, previous, .. }, Outcome::Found(found)] =
        &done.outcomes[..]
    else {
        panic!("{done:?}");
    };
    assert_eq!(
        (done.revision, &previous[0].value[..], found.items.len()),
        (Revision(3), &b"1"[..], 1)
    );
    let again = store.txn(txn).await.unwrap();
    assert_eq!((again.succeeded, again.revision), (false, Revision(3)));
    assert_eq!(store.delete("a").await, Ok(0));

    let at = async |revision| {
        store.range(Range::new(Keys::all()).at(Revision(revision))).await.map(|found| found.items)
    };
    assert_eq!(at(2).await.unwrap()[0].key, "a");
    assert_eq!(at(4).await, Err(Error::FutureRevision { found: Revision(4), newest: Revision(3) }));
    store.compact(Revision(3)).await.unwrap();
    assert_eq!(
        at(2).await,
        Err(Error::Compacted { found: Revision(2), oldest: Revision(3), newest: Revision(3) })
    );
    assert_eq!(at(3).await.unwrap()[0].key, "b");
    assert_eq!(store.count(Keys::between("z", "a")).await, Ok(0));
}

#[tokio::test]
async fn a_range_that_is_longer_than_an_answer_comes_whole() {
    let store = single().await;
    let longest = |last| [bytes(KEY_BYTES_MAX - 1), vec![last]].concat();
    for last in 0..10 {
        store.put(longest(last), bytes(VALUE_BYTES_MAX)).await.unwrap();
    }

    let lasts = async |range: Range| {
        let found = store.range(range).await.unwrap();
        (Vec::from_iter(found.items.iter().map(|item| *item.key.last().unwrap())), found.more)
    };
    assert_eq!(lasts(Range::new(Keys::all())).await, (Vec::from_iter(0..10), false));
    assert_eq!(
        lasts(Range::new(Keys::prefix("x")).reversed().limit(9)).await,
        (Vec::from_iter((1..10).rev()), true)
    );

    let refused = store.txn(Txn::new().then(Op::delete(Keys::all())).with_previous()).await;
    assert!(matches!(refused, Err(Error::TooLarge { part: Part::Answer, .. })), "{refused:?}");
    assert_eq!(store.delete(Keys::all()).await, Ok(10));
}

#[tokio::test]
async fn each_bad_request_has_its_error_and_changes_nothing() {
    let store = single().await;
    let said = async |ops: Vec<Op>| {
        let txn = ops.into_iter().fold(Txn::new().then(Op::put("first", "")), Txn::then);
        store.txn(txn).await.unwrap_err().to_string()
    };
    assert_eq!(said(vec![Op::put("", "")]).await, "found an empty key, expected at least one byte");
    assert_eq!(
        said(vec![Op::put(bytes(KEY_BYTES_MAX + 1), "")]).await,
        "found 4097 bytes in a key, expected at most 4096"
    );
    let value = Op::put("a", bytes(VALUE_BYTES_MAX + 1));
    assert_eq!(said(vec![value]).await, "found 524289 bytes in a value, expected at most 524288");
    let values = ["a", "b"].map(|key| Op::put(key, bytes(VALUE_BYTES_MAX)));
    assert_eq!(
        said(values.into()).await,
        "found 1049351 bytes in a transaction, expected at most 983040"
    );
    assert!(
        said((0..TXN_OPS_MAX).map(|_| Op::range("a")).collect())
            .await
            .starts_with("found 1025 conditions or operations")
    );
    assert!(
        said(vec![Op::delete(Keys::prefix("f"))])
            .await
            .starts_with("found two changes of the key `first`")
    );
    assert!(
        said(vec![Op::put_with_lease("a", "", LeaseId(7))]).await.starts_with("found no lease 7")
    );
    assert!(
        said(vec![Op::range(Range::new("a").at(Revision(9)))])
            .await
            .starts_with("found revision 9, expected at most")
    );
    assert_eq!(store.usage().await.map(|usage| (usage.revision, usage.keys)), Ok((Revision(1), 0)));

    // The engine takes the largest transaction.
    let put = |key: u64| Op::put(format!("{key:04}"), bytes(700));
    store.txn((0..TXN_OPS_MAX).map(put).fold(Txn::new(), Txn::then)).await.unwrap();
}

#[tokio::test]
async fn a_full_store_reads_and_deletes_and_its_history_is_bounded() {
    let store = single().await;
    store.configure(Settings::default().with_quota(1_000).with_history(5, 10_000)).await.unwrap();
    store.put("a", bytes(500)).await.unwrap();
    assert_eq!(store.put("b", bytes(500)).await, Err(Error::Quota { needed: 1_514, quota: 1_000 }));

    for _ in 0..20 {
        store.put("a", bytes(500)).await.unwrap();
    }
    let usage = store.usage().await.unwrap();
    assert_eq!(
        (usage.revision, usage.oldest, usage.bytes, usage.history_bytes),
        (Revision(22), Revision(17), 757, 6 * 757)
    );

    store.configure(usage.settings.with_history(5, 2_000)).await.unwrap();
    assert_eq!(
        store.usage().await.map(|usage| (usage.oldest, usage.history_bytes)),
        Ok((Revision(21), 2 * 757))
    );
    store.delete("a").await.unwrap();
    store.put("b", bytes(500)).await.unwrap();
}

#[tokio::test]
async fn a_store_within_a_member_says_when_that_has_ended() {
    let mut cluster = Cluster::of(1).await;
    let store = cluster.at(0);
    let mut watch = store.watch("a", Revision(1));
    cluster.stop(0).await;
    assert_eq!(store.put("a", "").await, Err(Failure::Stopped.into()));
    assert_eq!(crate::soon(watch.next()).await, Err(Failure::Stopped.into()));
}

#[tokio::test]
async fn deletions_make_room_within_their_transaction_and_each_limit_is_set_alone() {
    let store = single().await;
    store.put("job", bytes(500)).await.unwrap();
    store.set_history(5, 10_000).await.unwrap();
    store.set_quota(759).await.unwrap();
    assert_eq!(
        store.usage().await.unwrap().settings,
        Settings::default().with_quota(759).with_history(5, 10_000)
    );
    let exchange = |count| {
        Txn::new()
            .then(Op::delete("job"))
            .then(Op::delete(Keys::prefix("j")))
            .then(Op::put("end", bytes(count)))
    };
    assert_eq!(store.txn(exchange(501)).await, Err(Error::Quota { needed: 760, quota: 759 }));
    store.txn(exchange(500)).await.unwrap();
}
