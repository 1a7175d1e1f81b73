//! A lock has one holder. No lease ends early, and each one ends within the manual's bound.

use std::cell::Cell;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_raft::Failure;
use squall_services::objects::{
    Command, Commit, Condition, Error, Lease, Object, Objects, Op, Relation, Revision, Target, Txn,
};
use squall_sim::Context;

use super::{Ended, Store, millis, one_in, upgraded};

const LOCK: &str = "lock";

/// A write that takes longer has met an election, a restart or another outage.
const QUICK: Duration = Duration::from_millis(100);

/// The manual's delays: once for each lease, and for each restart or election.
const DELAY_ONCE: Duration = Duration::from_millis(1_700);
const DELAY_EACH: Duration = Duration::from_millis(700);

/// The holder with this token believes that it has the lock.
#[derive(Debug, PartialEq, PartialOrd)]
pub struct Acts(Revision);

/// The token of the last holder that has written.
#[derive(Serialize, Deserialize)]
struct Fenced(Revision);

impl Object for Fenced {
    const TABLE: &'static str = "fenced";

    fn id(&self) -> String {
        LOCK.to_owned()
    }
}

/// Takes the lock as the manual does, and works while `keep_alive` has not returned.
pub async fn lock(store: Store, cx: Context) -> Ended {
    let (began, lease) = (cx.now(), store.grant(millis(&cx, 750, 1_000)).await?);
    if one_in(&cx, 5) {
        return hold_in_vain(&store, &cx, lease, began).await;
    }

    let (token, quick, leader) =
        (Cell::new(None), Cell::new(Duration::ZERO), store.cluster().leader());
    let work = async {
        while cx.now() < began + lease.ttl() * 3 / 2 {
            let take = Txn::new().when(Condition::absent(LOCK)).then(Op::put_with_lease(
                LOCK,
                "",
                lease.id(),
            ));
            let taken = store.txn(take).await?;
            assert!(
                !taken.succeeded || token.replace(Some(taken.revision)).is_none(),
                "a holder's lock is free"
            );
            // This is the time up to which all writes were quick.
            quick.update(|until| {
                Some(cx.now() - began).filter(|now| *now < until + QUICK * 3 / 2).unwrap_or(until)
            });
            cx.sleep(QUICK).await;
        }
        Ended::Ok(())
    };

    let act = async {
        loop {
            token.get().into_iter().for_each(|token| cx.tell(Acts(token)));
            cx.sleep(QUICK / 2).await;
        }
    };
    tokio::select! {
        biased;
        lost = store.keep_alive(lease) => {
            assert_eq!(
                lost, Error::LeaseLost(lease.id()), "a lease ends before its holder is told"
            );
            let is_calm = cx.now() - began < quick.get() + QUICK * 3 / 2
                && leader == store.cluster().leader();
            assert!(
                !is_calm || store.usage().await.is_err(),
                "a lease is lost although the cluster answers all the time"
            );
        }
        () = act => {}
        worked = work => worked?,
    }

    let Some(token) = token.get() else { return Ok(()) };
    write_fenced(&store, &cx, token).await?;
    if one_in(&cx, 4) {
        return Ok(());
    }

    store
        .revoke(lease.id())
        .await
        .map(drop)
        .or_else(|error| if error == Error::NoLease(lease.id()) { Ok(()) } else { Err(error) })?;
    assert!(
        !write_fenced(&store, &cx, token).await?,
        "a commit takes effect after its lock was released"
    );
    Ok(())
}

/// A holder whose renewals all fail is told exactly one time to live after it has sent the grant.
async fn hold_in_vain(store: &Store, cx: &Context, lease: Lease, sent: Duration) -> Ended {
    let (hasty, end) = (store.within(Duration::ZERO), sent + lease.ttl());
    tokio::select! {
        biased;
        lost = hasty.keep_alive(lease) =>
            assert!(cx.now() >= end, "a holder gives up early: {lost}"),
        () = cx.sleep(end.saturating_sub(cx.now()) + Duration::from_millis(1)) =>
            panic!("a holder is told late"),
    }
    Ok(())
}

/// Returns whether the write has taken effect.
async fn write_fenced(store: &Store, cx: &Context, token: Revision) -> Result<bool, Error> {
    let (_owed, last) = (cx.owe("the end of a commit"), store.table::<Fenced>().get(LOCK).await?);
    let commit = Commit::new().when(Condition::new(LOCK, Relation::Equal, Target::Created(token)));
    let commit = match &last {
        Some(last) => commit.update(&Fenced(token), last.version),
        None => commit.create(&Fenced(token)),
    };
    match store.commit(commit).await {
        Err(Error::Unmet) => return Ok(false),
        written => written?,
    };
    assert!(
        last.is_none_or(|last| last.object.0 <= token),
        "a former holder writes behind its successor"
    );
    Ok(true)
}

/// Leaves a lease alone, and looks at its key until that is gone.
pub async fn abandon(store: Store, cx: Context) -> Ended {
    let (key, must_end) = (format!("l/{}", cx.draw().unique()), upgraded(&store).await.is_some());
    let ttl = if one_in(&cx, 2) { millis(&cx, 100, 1_500) } else { millis(&cx, 4_000, 6_000) };
    let (mut sent, lease) = (cx.now(), store.grant(ttl).await?.id());
    let lives = async {
        store.put_with_lease(&key, "", lease).await?;
        if one_in(&cx, 3) {
            cx.sleep(millis(&cx, 0, 700)).await;
            (sent, _) = (cx.now(), store.renew(lease).await?);
            // The id is the stamp of the grant. A deposed leader may send its timer at any time.
            store.cluster().apply::<Objects>(Command::Expire(vec![lease.0])).await?;
        }
        wait_for_end(&store, &cx, &key, (sent, ttl), must_end).await
    };

    match lives.await {
        Ok(()) | Err(Error::NoLease(_)) => {
            assert!(cx.now() - sent >= ttl, "a lease of {ttl:?} ends after {:?}", cx.now() - sent)
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// A lease of a day costs an idle store fewer and fewer entries.
pub async fn idle(store: Store, cx: Context) -> Ended {
    let Some(began) = store.get("began").await? else {
        store.grant(Duration::from_secs(86_400)).await?;
        return store.put("began", cx.now().as_secs().to_le_bytes()).await.map(drop);
    };
    let seconds = cx
        .now()
        .as_secs()
        .saturating_sub(u64::from_le_bytes(began.value[..].try_into().expect("it is a number")));
    let entries = store.cluster().read_local::<Objects>(Command::Usage).await?.index.0;
    let is_idle = store.usage().await?.revision == Revision(2) && seconds > 30;
    assert!(
        !is_idle || entries < 25 + seconds,
        "an idle lease has written {entries} entries in {seconds} s"
    );

    // A run must end with a write.
    if seconds > 38 { store.put("end", "").await.map(drop) } else { Ok(()) }
}

/// Only the time between two quick writes counts against the bound, because the cluster had a
/// quorum then.
async fn wait_for_end(
    store: &Store,
    cx: &Context,
    key: &str,
    (sent, ttl): (Duration, Duration),
    must_end: bool,
) -> Ended {
    // A sixteenth is the manual's margin, and another one is the drift of the clocks.
    let (mut served, mut allowed) = (Duration::ZERO, ttl + ttl / 8 + DELAY_ONCE);
    let mut leader = store.cluster().leader();
    let probe = Txn::new().when(Condition::exists(key)).then(Op::delete("l/none"));

    // A leadership transfer loses only a look and a commit. Beside the first ones, the grace of a
    // new leader may come late.
    let mut handovers = [DELAY_EACH; 2].into_iter();
    while must_end || cx.now() - sent < ttl {
        let began = cx.now();
        // One probe comes right before the time to live is over.
        let last = (sent + ttl).checked_sub(began + QUICK / 4).filter(|left| !left.is_zero());
        cx.sleep(last.unwrap_or(Duration::MAX).min(2 * QUICK)).await;

        let asked = cx.now();
        let probed = store.txn(probe.clone()).await;
        let is_transferred = std::mem::replace(&mut leader, store.cluster().leader()) != leader;
        match probed {
            Ok(probed) if !probed.succeeded => break,
            Ok(_) if cx.now() - began < 3 * QUICK && cx.now() - asked < QUICK => {
                served += cx.now() - began;
                allowed += if is_transferred {
                    handovers.next().unwrap_or(QUICK * 3 / 2)
                } else {
                    Duration::ZERO
                };
            }
            Ok(_) | Err(Error::Cluster(Failure::OutOfTime(_) | Failure::Unknown(_))) => {
                allowed += DELAY_EACH
            }
            Err(error) => return Err(error),
        }

        assert!(
            served <= allowed,
            "a lease of {ttl:?} lives after {served:?} with a quorum, expected at most {allowed:?}"
        );
    }
    Ok(())
}
