//! Both services, from the last release to today and member by member, under clients of both
//! releases.

use std::time::Duration;

use new_services::commit_log::DistributedLog;
use new_services::objects::{Keys, Revision, Store};

use crate::{Outcome, ProblemKind, Site, TIMEOUT, eventually};

/// Starts the member of a builder.
macro_rules! start {
    ($builder:expr, $site:expr, $at:expr) => {{
        let builder = $builder.listen(&$site.list[$at]).join(&$site.list).snapshot_every(20);
        let builder = builder.tune(|config| {
            (config.snapshots.trailing_entries, config.log.segment_bytes) = (0, 4 << 20)
        });
        builder.election_timeout(Duration::from_secs(1)).join_within(TIMEOUT).start()
    }};
}

fn agrees(status: &new::Status) -> bool {
    status.halted.is_none()
        && status
            .problems
            .iter()
            .all(|it| !matches!(it.kind, ProblemKind::Diverged | ProblemKind::Damage))
}

pub async fn commit_log(site: &Site<'_>) -> Outcome {
    println!(
        "members of a commit log get snapshots of the other release, go back to the old one, and \
         restore its backup"
    );
    let folder = |at: usize| site.folder.join(format!("log-{at}"));
    let old = |at| {
        start!(
            old_services::commit_log::CommitLog::builder(folder(at)).expect("a folder"),
            site,
            at
        )
    };
    let new = |at| {
        start!(
            new_services::commit_log::CommitLog::builder(folder(at)).expect("a folder"),
            site,
            at
        )
    };
    let (a, b, c) = tokio::try_join!(old(0), old(1), old(2))?;
    let old_client =
        old_services::commit_log::DistributedLog::connect(&site.list).await?.within(TIMEOUT);
    let client = DistributedLog::connect(&site.list).await?.within(TIMEOUT);
    let work = async || -> Outcome {
        for _ in 0..30 {
            let offset = old_client.append([1; 9_000]).await?;
            assert_eq!(client.read(offset).await?.len(), 9_000);
            assert_eq!(old_client.read(client.append("new").await?).await?, "new");
        }
        Ok(())
    };
    client.retain(Some(700_000)).await?;
    work().await?;
    let (mut backup, mut saved) = (old_client.cluster().backup().await?, Vec::new());
    while let Some(part) = backup.next().await? {
        saved.extend(part);
    }

    a.shutdown().await?;
    work().await?;
    let a = new(0).await?.within(TIMEOUT);
    a.barrier().await?;
    a.hand_over_to(a.id()).await?;
    b.shutdown().await?;
    work().await?;
    let b = old(1).await?.within(TIMEOUT);
    b.barrier().await?;
    c.shutdown().await?;
    let c = new(2).await?;
    work().await?;
    let mut backup = old_client.cluster().backup().await?;
    while backup.next().await?.is_some() {}
    assert!(agrees(&a.status()) && agrees(&c.status()));
    a.shutdown().await?;
    let a = old(0).await?.within(TIMEOUT);
    assert_eq!(a.read(|log| log.usage().offsets).await?, client.usage().await?.offsets);
    tokio::try_join!(a.shutdown(), b.shutdown())?;
    c.shutdown().await?;

    old::server::handle::restore(&saved[..], old::Folder::open(&folder(3))?)?;
    let log = DistributedLog::at(
        &new_services::commit_log::CommitLog::builder(folder(3))?.start().await?,
    )?
    .within(TIMEOUT);
    assert_eq!((log.usage().await?.restored_at, log.read(59).await?), (Some(60), "new".into()));
    Ok(())
}

pub async fn objects(site: &Site<'_>) -> Outcome {
    println!(
        "watches of both releases follow an object store through its upgrade, and a lease ends in \
         it"
    );

    let folder = |at: usize| site.folder.join(format!("objects-{at}"));
    let old =
        |at| start!(old::Raft::<old_services::objects::Objects>::builder(folder(at)), site, at);
    let members = tokio::try_join!(old(0), old(1), old(2))?;
    let old_client = old_services::objects::Store::connect(&site.list).await?.within(TIMEOUT);
    let client = Store::connect(&site.list).await?.within(TIMEOUT);
    let mut old_watch = old_client
        .watch(old_services::objects::Keys::prefix("k"), old_services::objects::Revision(1));
    let (mut watch, mut leased) =
        (client.watch(Keys::prefix("k"), Revision(1)), client.watch("leased", Revision(1)));
    old_client
        .put_with_lease("leased", "", old_client.grant(Duration::from_secs(5)).await?.id())
        .await?;

    let mut work = async || -> Outcome {
        for _ in 0..15 {
            for revision in [old_client.put("k1", "old").await?.0, client.put("k2", "new").await?.0]
            {
                let (old, new) = tokio::time::timeout(TIMEOUT, async {
                    (old_watch.next().await, watch.next().await)
                })
                .await?;
                assert_eq!((old?.revision.0, new?.revision.0), (revision, revision));
            }
        }
        Ok(())
    };

    let mut upgraded = Vec::new();
    for (at, member) in <[_; 3]>::from(members).into_iter().enumerate() {
        work().await?;
        member.shutdown().await?;
        upgraded.push(
            start!(new::Raft::<new_services::objects::Objects>::builder(folder(at)), site, at)
                .await?
                .within(TIMEOUT),
        );
        upgraded[at].barrier().await?;
    }

    eventually("the upgrade ends", || {
        upgraded.iter().map(new::Raft::status).all(|it| it.cluster_version == it.version)
    })
    .await?;
    work().await?;
    while !tokio::time::timeout(TIMEOUT, leased.next()).await??.events[0].is_deletion() {}

    for member in upgraded {
        assert!(agrees(&member.status()));
        member.shutdown().await?;
    }
    Ok(())
}
