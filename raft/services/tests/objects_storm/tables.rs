//! Four releases of one type share a table. Each index equals a scan, and no write is lost.

use bytes::Bytes;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use squall_services::objects::{
    Commit, Condition, Error, Index, Keys, Object, ObjectEvent, Op, Revision, Txn, Versioned,
};
use squall_sim::Context;

use super::{Ended, Store, millis, one_in};

const IDS: [&str; 4] = ["a", "b", "c", "d"];
const BAYS: [&str; 3] = ["east", "west", "we"];

/// The first release has no index.
#[derive(Serialize, Deserialize)]
struct Plain {
    id: String,
    bay: Option<String>,
    /// True if its last writer had the unique index.
    is_checked: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Buoy<const IS_UNIQUE: bool = false> {
    id: String,
    bay: Option<String>,
    is_checked: bool,
    #[serde(default)]
    depth: u64,
}

impl Object for Plain {
    const TABLE: &'static str = "buoys";

    fn id(&self) -> String {
        self.id.clone()
    }
}

impl<const IS_UNIQUE: bool> Object for Buoy<IS_UNIQUE> {
    const TABLE: &'static str = "buoys";
    const INDEXES: &'static [Index<Self>] =
        &[if IS_UNIQUE { Index::unique("bay", Self::bays) } else { Index::new("bay", Self::bays) }];

    fn id(&self) -> String {
        self.id.clone()
    }
}

impl<const IS_UNIQUE: bool> Buoy<IS_UNIQUE> {
    fn bays(&self) -> Vec<String> {
        self.bay.iter().cloned().collect()
    }
}

/// Makes one or two changes at once.
pub async fn write(store: Store, cx: Context) -> Ended {
    let bay = (!one_in(&cx, 5)).then(|| cx.draw().pick(&BAYS).to_owned());
    let one = async || match change(&store, &cx, bay.clone()).await {
        Err(
            Error::Stale { .. }
            | Error::Exists { .. }
            | Error::NotFound { .. }
            | Error::Taken { .. },
        ) => Ok(()),
        other => other,
    };
    let (first, second) =
        tokio::join!(biased; one(), async { if one_in(&cx, 2) { one().await } else { Ok(()) } });
    first.and(second)
}

async fn change(store: &Store, cx: &Context, bay: Option<String>) -> Ended {
    let (table, id, depth) =
        (store.table::<Buoy>(), cx.draw().pick(&IDS).to_owned(), cx.draw().unique());
    let (before, _) = table.list().await?;
    let old = before.iter().find(|old| old.object.id == id);
    let (plain, mut new) = (
        Plain { id: id.clone(), bay: bay.clone(), is_checked: false },
        Buoy { id: id.clone(), bay: bay.clone(), is_checked: false, depth },
    );
    let commit = match cx.draw().between(0, 11) {
        0 => return table.remove(&id).await.map(drop),
        1 => return write_as_released(store, &plain).await,
        2 if one_in(cx, 2) => return build::<true>(store, cx).await,
        2 => return build::<false>(store, cx).await,
        3 | 4 => {
            new.depth = old.map_or(0, |old| old.object.depth);
            saving(&plain, old)
        }
        5 | 6 => saving(&new, old),
        _ => {
            new.is_checked = true;
            saving(&Buoy::<true> { id, bay, is_checked: true, depth }, old)
        }
    };

    let _owed = cx.owe("the end of a commit, and its event");
    let revision = store.commit(commit).await?;
    if new.is_checked && new.bay.is_some() && old.is_none_or(|old| old.object.bay != new.bay) {
        let rival = table
            .list()
            .await?
            .0
            .into_iter()
            .find(|other| other.object.bay == new.bay && before.contains(other));
        assert!(rival.is_none(), "a unique index accepts {new:?} beside {rival:?}");
    }

    let expected = match old {
        Some(old) => ObjectEvent::Updated { old: old.object.clone(), new },
        None => ObjectEvent::Created(new),
    };
    assert_eq!(
        *table.watch(revision).next().await?.events,
        [expected],
        "a commit has another effect"
    );
    Ok(())
}

fn saving(object: &impl Object, old: Option<&Versioned<Buoy>>) -> Commit {
    old.map_or_else(
        || Commit::new().create(object),
        |old| Commit::new().update(object, old.version),
    )
}

/// The transaction of a client of version 1 whose type has no index.
async fn write_as_released(store: &Store, object: &Plain) -> Ended {
    let (key, mut value) = (format!("table\0buoys\0\0{}", object.id), Vec::new());
    ciborium::into_writer(&(Vec::<Bytes>::new(), object), &mut value).expect("it has only texts");
    let old = store.get(&key).await?;
    let (entries, _): (Vec<Bytes>, IgnoredAny) =
        ciborium::from_reader(old.as_ref().map_or(&value[..], |old| &old.value))
            .expect("version 1 reads each object");
    let txn = Txn::new()
        .when(Condition::modified(&key, old.map_or(Revision(0), |old| old.modified)))
        .then(Op::put(key, value));
    store.txn(entries.iter().map(Op::delete).fold(txn, Txn::then)).await.map(drop)
}

/// A build may be dropped at any moment. After a whole one, only the writes of others leave work.
async fn build<const IS_UNIQUE: bool>(store: &Store, cx: &Context) -> Ended {
    let table = store.table::<Buoy<IS_UNIQUE>>();
    let (before, _) = table.list().await?;
    tokio::select! {
        biased;
        () = cx.sleep(millis(cx, 0, 300)) => return Ok(()),
        built = table.build_indexes() => built?,
    };

    let entries = store.range(Keys::prefix("table\0buoys\0bay\0")).await?.items;
    for same in
        table.list().await?.0.iter().filter(|it| it.object.bay.is_some() && before.contains(it))
    {
        assert!(
            entries.iter().any(|entry| entry.value == same.object.id),
            "a build leaves {same:?} without an entry"
        );
    }
    Ok(())
}

/// Compares searches with scans, while others write.
pub async fn find(store: Store, cx: Context) -> Ended {
    let store = if one_in(&cx, 3) { store.local() } else { store };
    for _ in 0..2 {
        let (view, bay) = (store.view().await?, cx.draw().pick(&BAYS));
        let mut scan = view.list::<Buoy>().await?;
        scan.retain(|it| it.object.bay.as_deref() == Some(bay));
        assert!(
            scan.iter().filter(|it| it.object.is_checked).count() <= 1,
            "a unique index has accepted {scan:?}"
        );
        let later = store.table::<Buoy>().find("bay", bay).await?;
        let is_right = |it: &Versioned<Buoy>| {
            scan.contains(it) || it.version > view.revision() && it.object.bays() == [bay]
        };
        assert!(later.iter().all(is_right), "an index has {later:?} after the scan {scan:?}");
        cx.sleep(millis(&cx, 0, 100)).await;
        assert_eq!(view.find::<Buoy>("bay", bay).await?, scan, "an index differs from a scan");
    }
    Ok(())
}

/// A read has each earlier write, a wait ends with its key, and local reads never go back.
pub async fn read(store: Store, cx: Context) -> Ended {
    let (key, local, _owed) =
        (format!("k/{}", cx.draw().unique()), store.local(), cx.owe("a key that was put"));
    let put = async {
        let revision = store.put(&key, "").await?;
        assert_eq!(
            store.get(&key).await?.map(|item| item.modified),
            Some(revision),
            "a read lacks an earlier write"
        );
        Ok(revision)
    };
    let (item, revision) = tokio::try_join!(biased; local.wait_for(&key), put)?;
    assert_eq!(item.modified, revision, "a wait ends with another item");
    store.delete(&key).await?;
    assert!(local.usage().await?.revision <= local.usage().await?.revision, "local reads go back");
    Ok(())
}
