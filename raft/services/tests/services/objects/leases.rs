//! Leases on the real clock. A busy machine only makes them later, and these tests ask that they
//! are not early.

use std::time::Duration;

use squall_raft::server::env::Env as _;
use squall_services::objects::{Error, Keys};

use super::setup::{Cluster, single};
use crate::{LONG, soon};

#[tokio::test]
async fn a_lease_ends_after_its_last_renewal_although_the_leader_changes() {
    const TTL: Duration = Duration::from_secs(2);
    let mut cluster = Cluster::of(3).await;
    let store = cluster.outside().await;
    let now = || store.cluster().env().now();
    let (lease, mut sent, revision) = loop {
        let (sent, lease) = (now(), store.grant(TTL).await.unwrap().id());
        if let Ok(revision) = store.put_with_lease("held", "", lease).await {
            break (lease, sent, revision);
        }
    };
    let mut watch = store.watch("held", revision.next());
    let ended = async {
        assert!(soon(watch.next()).await.unwrap().events[0].is_deletion());
        now()
    };
    let renewals = async {
        for _ in 0..2 {
            tokio::time::sleep(TTL / 2).await;
            let sending = now();
            sent = store.renew(lease).await.map_or(sent, |_| sending);
            let leader = cluster.leader().await;
            cluster.stop(leader).await;
            cluster.start(leader).await;
        }
    };

    let (ended, ()) = tokio::join!(ended, renewals);
    assert!(Duration::from_nanos(ended.0 - sent.0) >= TTL);
    assert_eq!(store.renew(lease).await, Err(Error::NoLease(lease)));
}

#[tokio::test]
async fn a_revocation_deletes_the_keys_that_still_have_the_lease() {
    let store = single().await;
    let lease = store.grant(LONG).await.unwrap().id();
    for key in ["a", "b", "c"] {
        store.put_with_lease(key, "", lease).await.unwrap();
    }
    let last = store.put("b", "free").await.unwrap();
    assert_eq!(store.lease(lease).await.unwrap().keys, ["a", "c"]);
    assert_eq!(store.revoke(lease).await, Ok(last.next()));
    assert_eq!(store.count(Keys::all()).await, Ok(1));
    assert_eq!(store.revoke(lease).await, Err(Error::NoLease(lease)));
    assert_eq!(store.grant(Duration::ZERO).await, Err(Error::Ttl(Duration::ZERO)));
    assert_eq!(store.grant(Duration::MAX).await, Err(Error::Ttl(Duration::MAX)));
}

#[tokio::test]
async fn a_holder_without_a_cluster_is_told_that_its_lease_is_lost() {
    let mut cluster = Cluster::of(1).await;
    let store = cluster.outside().await;
    let lease = store.grant(Duration::from_millis(300)).await.unwrap();
    cluster.stop(0).await;
    assert_eq!(soon(store.keep_alive(lease)).await, Error::LeaseLost(lease.id()));

    // The lease ends after the restart.
    cluster.start(0).await;
    while store.lease(lease.id()).await.is_ok() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(store.lease(lease.id()).await, Err(Error::NoLease(lease.id())));
}
