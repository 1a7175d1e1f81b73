//! Typed tables.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_services::objects::{
    Commit, Condition, Error, Index, Keys, Object, ObjectEvent, Revision, Table,
};

use super::setup::{Cluster, single};
use crate::{LONG, soon};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Task {
    id: String,
    name: String,
    labels: Vec<String>,
}

impl Object for Task {
    const TABLE: &'static str = "tasks";
    const INDEXES: &'static [Index<Self>] = &[
        Index::unique("name", |task| vec![task.name.clone()]),
        Index::new("label", |task| task.labels.clone()),
    ];

    fn id(&self) -> String {
        self.id.clone()
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Counter(u64);

impl Object for Counter {
    const TABLE: &'static str = "counters";

    fn id(&self) -> String {
        "only".to_owned()
    }
}

fn task(id: &str, name: &str, labels: &[&str]) -> Task {
    Task {
        id: id.to_owned(),
        name: name.to_owned(),
        labels: labels.iter().map(|label| (*label).to_owned()).collect(),
    }
}

async fn ids(tasks: &Table<Task>, index: &str, value: &str) -> String {
    tasks.find(index, value).await.unwrap().into_iter().map(|task| task.object.id).collect()
}

#[tokio::test]
async fn objects_are_created_updated_found_watched_and_removed() {
    let store = single().await;
    let tasks = store.table::<Task>();
    let mut watch = tasks.watch(Revision(1));
    let (a, b) = (task("a", "one", &["x", "xy", "x"]), task("b", "two", &["xy"]));
    let first =
        store.commit(Commit::new().create(&a).create(&b).create(&Counter(0))).await.unwrap();
    assert_eq!([ids(&tasks, "label", "x").await, ids(&tasks, "label", "xy").await], ["a", "ab"]);

    // The two swap their unique names.
    let (new_a, new_b) = (task("a", "two", &["z"]), task("b", "one", &["xy"]));
    let second =
        store.commit(Commit::new().update(&new_a, first).update(&new_b, first)).await.unwrap();
    assert_eq!([ids(&tasks, "name", "one").await, ids(&tasks, "label", "xy").await], ["b", "b"]);
    assert_eq!(
        tasks.get("a").await.unwrap().map(|a| (a.object, a.version)),
        Some((new_a.clone(), second))
    );
    assert_eq!(tasks.list().await.map(|(all, revision)| (all.len(), revision)), Ok((2, second)));

    store
        .commit(Commit::new().remove::<Task>("a").remove_version::<Task>("b", second))
        .await
        .unwrap();
    assert_eq!(store.count(Keys::all()).await, Ok(1), "no index entry is left");
    let expected = [
        [ObjectEvent::Created(a.clone()), ObjectEvent::Created(b.clone())],
        [
            ObjectEvent::Updated { old: a, new: new_a.clone() },
            ObjectEvent::Updated { old: b, new: new_b.clone() },
        ],
        [ObjectEvent::Removed(new_a), ObjectEvent::Removed(new_b)],
    ];
    for events in expected {
        assert_eq!(*soon(watch.next()).await.unwrap().events, events);
    }
}

#[tokio::test]
async fn each_mistake_has_its_error_and_its_commit_changes_nothing() {
    let store = single().await;
    let tasks = store.table::<Task>();
    let version = tasks.create(&task("a", "one", &[])).await.unwrap();
    let said = async |commit: Commit| {
        store.commit(commit.create(&Counter(0))).await.unwrap_err().to_string()
    };
    let new = Commit::new;
    assert_eq!(
        said(new().create(&task("a", "", &[]))).await,
        "found `a` in the table tasks, expected a new id"
    );
    assert_eq!(said(new().remove::<Task>("b")).await, "found no `b` in the table tasks");
    assert_eq!(
        said(new().update(&task("a", "", &[]), Revision(1))).await,
        "found version 2 of `a` in the table tasks, expected version 1; read it again"
    );
    assert!(
        said(new().create(&task("b", "one", &[])))
            .await
            .starts_with("found `a` with `one` in the unique index name")
    );
    let twins = new().create(&task("b", "twin", &[])).create(&task("c", "twin", &[]));
    assert!(said(twins).await.starts_with("found `b` with `twin`"));
    assert!(said(new().create(&Counter(1))).await.starts_with("found two changes of the key"));
    assert!(
        said(new().create(&task("b", &"x".repeat(5_000), &[]))).await.contains("bytes in a key")
    );
    assert_eq!(
        tasks.find("nmae", "").await.unwrap_err().to_string(),
        "found no index nmae of the table tasks, expected one of [name, label]"
    );
    assert_eq!(store.usage().await.unwrap().revision, version);

    store.put("table\0tasks\0\0bad", "text").await.unwrap();
    assert!(matches!(tasks.get("bad").await, Err(Error::Encoding { id, .. }) if id == "bad"));
}

#[tokio::test]
async fn updates_at_the_same_time_lose_nothing() {
    let counters = single().await.table::<Counter>();
    let add = |_| {
        let counters = counters.clone();
        tokio::spawn(async move {
            loop {
                let seen = counters.wait_for("only").await.unwrap();
                match counters.update(&Counter(seen.object.0 + 1), seen.version).await {
                    Err(Error::Stale { .. }) => {}
                    other => return other,
                }
            }
        })
    };

    let adders = Vec::from_iter((0..12).map(add));
    tokio::task::yield_now().await;
    counters.create(&Counter(0)).await.unwrap();
    for adder in adders {
        soon(adder).await.unwrap().unwrap();
    }
    assert_eq!(counters.get("only").await.unwrap().unwrap().object, Counter(12));
}

#[tokio::test]
async fn a_commit_that_depends_on_a_lock_fails_once_that_is_lost() {
    let store = single().await;
    let lease = store.grant(LONG).await.unwrap().id();
    let held = Commit::new()
        .when(Condition::modified("lock", store.put_with_lease("lock", "", lease).await.unwrap()));
    let version = store.commit(held.clone().create(&Counter(0))).await.unwrap();
    assert!(matches!(
        store.commit(held.clone().create(&Counter(0))).await,
        Err(Error::Exists { .. })
    ));
    store.revoke(lease).await.unwrap();
    for commit in
        [held.clone().update(&Counter(1), version), held.clone().create(&Counter(1)), held]
    {
        assert_eq!(soon(store.commit(commit)).await, Err(Error::Unmet));
    }
    assert_eq!(store.table::<Counter>().get("only").await.unwrap().unwrap().version, version);
}

#[tokio::test]
async fn a_view_has_several_tables_at_one_revision() {
    let store = single().await;
    let version = store
        .commit(Commit::new().create(&task("a", "one", &[])).create(&Counter(1)))
        .await
        .unwrap();
    let view = store.view().await.unwrap();
    let later =
        store.commit(Commit::new().remove::<Task>("a").update(&Counter(0), version)).await.unwrap();
    assert_eq!(
        (view.revision(), view.get("only").await.unwrap().map(|it| it.object)),
        (version, Some(Counter(1)))
    );
    assert_eq!(
        [view.list::<Task>().await, view.find("name", "one").await].map(|all| all.unwrap().len()),
        [1, 1]
    );
    store.compact(later).await.unwrap();
    assert!(matches!(view.list::<Task>().await, Err(Error::Compacted { .. })));
}

#[tokio::test]
async fn a_member_reads_its_own_copy_without_a_quorum() {
    let mut cluster = Cluster::of(3).await;
    let stores = [cluster.at(0), cluster.outside().await];
    stores[0].table().create(&task("a", "one", &[])).await.unwrap();
    cluster.members[0].as_ref().unwrap().barrier().await.unwrap();
    cluster.stop(1).await;
    cluster.stop(2).await;
    for store in stores {
        assert_eq!(ids(&store.local().table(), "name", "one").await, "a");
        assert_eq!(store.local().view().await.unwrap().list::<Task>().await.unwrap().len(), 1);
        assert!(store.within(Duration::from_millis(200)).table::<Task>().list().await.is_err());
    }
}
