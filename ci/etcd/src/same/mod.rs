//! Sends the same random requests to etcd and to the object store, and compares answers, revisions
//! and the events of watches.
//!
//! `SQUALL_SEED` repeats the requests, and `SQUALL_REQUESTS` sets their number.

mod draw;
mod translate;

use std::collections::BTreeMap;
use std::time::Duration;

use squall_raft::Raft;
use squall_services::objects::{Error, Keys, LeaseId, Revision, Store, Watch};

use self::draw::Draw;
use crate::Result;
use crate::etcd::{self, Answers};
use crate::messages::{Done, Event, Grant, Number, TxnResponse, WatchCreate, WatchResponse};

/// No lease expires during the test.
const TTL: Duration = Duration::from_secs(100_000);

/// The time after which an event counts as missing.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Both {
    theirs: etcd::Client,
    ours: Store,
    draw: Draw,
    /// All events so far. Both have told them.
    events: Vec<Event>,
    /// The number of answers of each kind.
    seen: BTreeMap<String, u64>,
}

#[tokio::test]
async fn etcd_and_the_store_give_the_same_answers() -> Result<()> {
    let number = |name| std::env::var(name).ok().map(|number| number.parse::<u64>()).transpose();
    let seed = number("SQUALL_SEED")?.unwrap_or_else(|| std::process::id().into());
    println!("again: SQUALL_SEED={seed} cargo test -p squall-etcd");
    let place = std::env::temp_dir().join(format!("squall-etcd-{}", std::process::id()));
    let (processes, theirs) = etcd::start(&place, 1).await?;
    let (_network, members) = Raft::cluster_in_memory(1).await?;
    let ours = Store::at(&members[0])?.within(TIMEOUT);
    let mut both =
        Both { theirs, ours, draw: Draw::new(seed), events: Vec::new(), seen: BTreeMap::new() };
    let compared = both.run(number("SQUALL_REQUESTS")?.unwrap_or(5_000)).await;
    drop(processes);
    std::fs::remove_dir_all(place)?;
    println!("{:#?}", both.seen);
    compared
}

impl Both {
    async fn run(&mut self, requests: u64) -> Result<()> {
        let mut watches = self.watch(&Keys::all(), Revision(1), true).await?;
        for _ in 0..requests {
            match self.draw.below(100) {
                0..2 => self.compact().await?,
                2..5 => self.grant().await?,
                5..8 => self.revoke().await?,
                8 => self.watch_the_past().await?,
                _ => self.transact().await?,
            }
            let revision = self.ours.usage().await?.revision.0;
            if std::mem::replace(&mut self.draw.revision, revision) != revision {
                self.events.extend(same_events(&mut watches, revision).await?);
            }
        }

        let kinds = [
            "txn: then",
            "txn: else",
            "txn: compacted",
            "txn: future",
            "txn: duplicate",
            "txn: no lease",
            "watch: events",
        ];
        kinds.iter().for_each(|kind| assert!(self.seen.contains_key(*kind), "found no `{kind}`"));
        Ok(())
    }

    /// Compares two answers, of which errors only have to be of the same kind.
    #[track_caller]
    fn compare<T: PartialEq + std::fmt::Debug>(
        &mut self,
        what: &str,
        asked: &dyn std::fmt::Debug,
        theirs: Result<T>,
        ours: std::result::Result<T, Error>,
    ) {
        let theirs = theirs.map_err(|error| translate::their_error(&error.to_string()));
        let ours = ours.map_err(|error| translate::our_error(&error));
        assert_eq!(theirs, ours, "etcd and the store differ at {what} {asked:?}");
        self.count(what, ours.as_ref().err().map_or("done", String::as_str));
    }

    fn count(&mut self, what: &str, kind: &str) {
        *self.seen.entry(format!("{what}: {kind}")).or_default() += 1;
    }

    async fn transact(&mut self) -> Result<()> {
        let txn = self.draw.txn();
        let theirs = self.theirs.call(0, "KV/Txn", &translate::txn(&txn)).await;
        let theirs = theirs.map(|answer: TxnResponse| translate::their_answer(&txn, answer));
        let ours = self.ours.txn(txn.clone()).await;
        ours.iter()
            .for_each(|done| self.count("txn", if done.succeeded { "then" } else { "else" }));
        self.compare("txn", &txn, theirs, ours.map(|done| translate::our_answer(&done)));
        Ok(())
    }

    async fn compact(&mut self) -> Result<()> {
        let oldest = self.draw.some_revision();
        let theirs = self
            .theirs
            .call(0, "KV/Compact", &Number { number: oldest.0 })
            .await
            .map(|Done { .. }| ());
        let ours = self.ours.compact(oldest).await;
        self.draw.compacted = if ours.is_ok() { oldest.0 } else { self.draw.compacted };
        self.compare("compact", &oldest, theirs, ours);
        Ok(())
    }

    /// Etcd lets its client choose the id, so both have the same.
    async fn grant(&mut self) -> Result<()> {
        let LeaseId(id) = self.ours.grant(TTL).await?.id();
        self.draw.last_lease = id;
        self.theirs
            .call(0, "Lease/LeaseGrant", &Grant { seconds: TTL.as_secs(), id })
            .await
            .map(|Done { .. }| ())
    }

    async fn revoke(&mut self) -> Result<()> {
        let lease = self.draw.lease();
        let theirs = self.theirs.call(0, "Lease/LeaseRevoke", &Number { number: lease.0 }).await;
        let theirs = theirs.map(|Done { header }| Revision(header.unwrap_or_default().revision));
        let ours = self.ours.revoke(lease).await;
        self.compare("revoke", &lease, theirs, ours);
        Ok(())
    }

    async fn watch(
        &self,
        keys: &Keys,
        from: Revision,
        with_previous: bool,
    ) -> Result<(Answers, Watch)> {
        let (key, end) = translate::keys(keys);
        let theirs =
            self.theirs.watch(0, &WatchCreate { key, end, from: from.0, with_previous }, 1).await?;
        let watch = if with_previous { Store::watch_with_previous } else { Store::watch };
        Ok((theirs, watch(&self.ours, keys.clone(), from)))
    }

    async fn watch_the_past(&mut self) -> Result<()> {
        let (keys, from, with_previous) =
            (self.draw.keys(true), self.draw.some_revision(), self.draw.below(2) == 0);
        // Etcd 3.4 loses the deletions and the previous items of the compacted revision itself, and
        // refuses an empty range.
        if from.0 == self.draw.compacted
            || matches!(&keys, Keys::Between(first, end) if first >= end)
        {
            return Ok(());
        }

        let mut watches = self.watch(&keys, from, with_previous).await?;
        let mut items = self.events.iter().filter_map(|event| event.item.as_ref());
        if from.0 < self.draw.compacted {
            let theirs = watches.0.next::<WatchResponse>().await?.compacted;
            assert!(matches!(
                watches.1.next().await,
                Err(Error::Compacted { oldest, .. }) if oldest.0 == theirs
            ));
            self.count("watch", "compacted");
        } else if let Some(last) =
            items.rfind(|item| item.modified >= from.0 && keys.contains(&item.key))
        {
            same_events(&mut watches, last.modified).await?;
            self.count("watch", "events");
        }
        Ok(())
    }
}

/// Reads both watches up to a revision that has an event for them.
async fn same_events((theirs, ours): &mut (Answers, Watch), last: u64) -> Result<Vec<Event>> {
    let is_short = |events: &[Event]| {
        events.last().and_then(|event| event.item.as_ref()).is_none_or(|item| item.modified < last)
    };
    let (mut their_events, mut our_events) = (Vec::new(), Vec::new());
    while is_short(&their_events) {
        their_events
            .extend(tokio::time::timeout(TIMEOUT, theirs.next::<WatchResponse>()).await??.events);
    }
    while is_short(&our_events) {
        our_events.extend(
            tokio::time::timeout(TIMEOUT, ours.next()).await??.events.iter().map(translate::event),
        );
    }
    assert_eq!(their_events, our_events, "etcd and the store differ at {ours:?}");
    Ok(our_events)
}
