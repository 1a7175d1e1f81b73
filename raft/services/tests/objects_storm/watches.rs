//! Watches yield each event once and in order, with whole revisions, or an error.

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_raft::Failure;
use squall_services::objects::{
    Error, Event, Found, Item, Keys, Op, Outcome, Revision, Txn, Watch,
};
use squall_sim::{Context, Sim};

use super::{Ended, Store, millis, one_in};

const KEYS: [&str; 6] = ["w/a", "w/a/1", "w/a/2", "w/b/1", "w/b/2", "w/c"];

/// A copy of some keys that only the events of a watch change.
struct Mirror {
    keys: Keys,
    watch: Watch<Sim>,
    with_previous: bool,
    items: BTreeMap<Bytes, Item>,
    revision: Revision,
}

impl Mirror {
    fn new(store: &Store, keys: Keys, found: &Found, with_previous: bool) -> Self {
        let watch = if with_previous { Store::watch_with_previous } else { Store::watch }(
            store,
            keys.clone(),
            found.revision.next(),
        );
        Self { items: among(&keys, found), keys, watch, with_previous, revision: found.revision }
    }

    async fn step(&mut self) -> Ended {
        let change = self.watch.next().await.inspect_err(|error| {
            assert!(
                !matches!(error, Error::Compacted { found, oldest, .. } if found >= oldest),
                "a watch ends early: {error}"
            );
        })?;
        assert!(
            self.revision < change.revision,
            "a watch yields revision {} after {}",
            change.revision,
            self.revision
        );
        assert!(!change.events.is_empty(), "a watch yields no events");

        self.revision = change.revision;
        for event @ Event { item, previous, .. } in &*change.events {
            let before = if event.is_deletion() {
                self.items.remove(&item.key)
            } else {
                self.items.insert(item.key.clone(), item.clone())
            };
            let next = before
                .as_ref()
                .map_or((change.revision, 1), |before| (before.created, before.version + 1));
            let follows = if event.is_deletion() {
                before.is_some()
            } else {
                (item.created, item.version) == next
            };
            assert!(
                self.keys.contains(&item.key) && item.modified == change.revision,
                "a watch yields the foreign {event:?}"
            );
            assert!(
                follows && previous.as_ref() == before.as_ref().filter(|_| self.with_previous),
                "a watch yields {event:?} after {before:?}"
            );
        }
        Ok(())
    }

    /// Reads up to a revision that has changed one of the keys.
    async fn reach(&mut self, cx: &Context, found: &Found) -> Ended {
        let _owed = cx.owe("an event or an error of a watch");
        while self.revision < found.revision {
            self.step().await?;
        }
        let is_right = self.revision == found.revision && self.items == among(&self.keys, found);
        assert!(
            is_right,
            "a watch of {:?} at revision {} differs from a read at {}",
            self.keys, self.revision, found.revision
        );
        Ok(())
    }
}

fn among(keys: &Keys, found: &Found) -> BTreeMap<Bytes, Item> {
    found
        .items
        .iter()
        .filter(|item| keys.contains(&item.key))
        .map(|item| (item.key.clone(), item.clone()))
        .collect()
}

/// Makes changes, and returns the keys with a prefix afterwards.
async fn change(
    store: &Store,
    ops: impl IntoIterator<Item = Op>,
    prefix: &str,
) -> Result<Found, Error> {
    let txn = ops.into_iter().fold(Txn::new(), Txn::then).then(Op::range(Keys::prefix(prefix)));
    let Some(Outcome::Found(found)) = store.txn(txn).await?.outcomes.pop() else {
        panic!("a range has no outcome")
    };
    Ok(found)
}

/// Watches come and go while this client and others write. Some are read late.
pub async fn follow(store: Store, cx: Context) -> Ended {
    let (mut draw, mut mirrors, mut found) =
        (cx.draw(), Vec::new(), store.range(Keys::prefix("w/")).await?);
    // Many quiet watches share their requests.
    let _idle = Vec::from_iter(
        (0..draw.pick(&[0, 9])).map(|at| store.watch(format!("w/a/{at}x"), found.revision.next())),
    );

    for _ in 0..draw.between(1, 4) {
        for _ in 0..2 {
            let (key, other) = (draw.pick(&KEYS), draw.pick(&KEYS));
            let keys = draw.pick(&[
                key.into(),
                Keys::prefix(&key[..3]),
                Keys::between(key.min(other), key.max(other)),
            ]);
            mirrors.push(Mirror::new(&store, keys, &found, draw.any()));
        }

        mirrors.retain(|_| !one_in(&cx, 8));
        cx.sleep(millis(&cx, 0, 200)).await;
        let (key, other) = (draw.pick(&KEYS), draw.pick(&KEYS));
        let further =
            (other != key).then(|| if draw.any() { Op::delete(other) } else { Op::put(other, "") });
        found = match change(&store, further.into_iter().chain([Op::put(key, "")]), "w/").await {
            Err(Error::Cluster(_)) => return outlive(&store, &cx, mirrors).await,
            found => found?,
        };
        for mirror in mirrors
            .iter_mut()
            .filter(|mirror| mirror.keys.contains(key.as_bytes()) && !one_in(&cx, 4))
        {
            mirror.reach(&cx, &found).await?;
        }
    }
    Ok(())
}

/// The watches of a cluster that was replaced must end.
async fn outlive(store: &Store, cx: &Context, mirrors: Vec<Mirror>) -> Ended {
    let _owed = cx.owe("the end of a watch whose cluster was replaced");
    let is_replaced = async {
        while let Err(Error::Cluster(Failure::NoMember(_))) = store.usage().await {
            cx.sleep(millis(cx, 500, 1_000)).await;
        }
    };
    let read = async {
        for mut mirror in mirrors {
            while mirror.step().await.is_ok() {}
        }
    };
    tokio::select! {
        biased;
        () = is_replaced => Ok(()),
        () = read => Ok(()),
    }
}

/// A revision that is longer than a page. It is costly, so a run has at most one.
pub async fn bulk(store: Store, cx: Context) -> Ended {
    if cx.local::<std::sync::OnceLock<()>>().set(()).is_err() {
        return Ok(());
    }
    // A page counts the key of each deletion, and that of its previous item.
    let puts = (0..34).map(|at| Op::put(format!("x/{at:04000}"), ""));
    store.txn(puts.fold(Txn::new(), Txn::then)).await?;
    let mut mirror =
        Mirror::new(&store, Keys::prefix("x/"), &store.range(Keys::prefix("x/")).await?, true);
    mirror.reach(&cx, &change(&store, [Op::delete(Keys::prefix("x/"))], "x/").await?).await?;
    store.compact(store.put("x", "").await?).await
}
