//! A client that remembers revisions and lease ids, also those of a cluster that was replaced.

use std::sync::Mutex;

use squall_services::objects::{LeaseId, Revision};
use squall_sim::Context;

use super::released::NO_EPOCH;
use super::{Ended, Store, millis, one_in};

const KEY: &str = "resumed";

#[derive(Clone, Copy, Default)]
struct Memory {
    /// The highest revision of a put, and its value.
    put: Option<(Revision, u64)>,
    /// The same for a put that is further back, and may be in a backup.
    saved: Option<(Revision, u64)>,
    lease: Option<LeaseId>,
}

/// Numbers only rise. A reader that resumes gets the events that it has missed, or an error.
pub async fn resume(store: Store, cx: Context) -> Ended {
    let (memory, value) = (cx.local::<Mutex<Memory>>(), cx.draw().unique());
    let before = *memory.lock().expect("a panic ends the run");
    if store.get(NO_EPOCH).await?.is_some() {
        return Ok(());
    }

    let (revision, lease) =
        (store.put(KEY, value.to_string()).await?, store.grant(millis(&cx, 100, 500)).await?.id());
    assert!(before.lease < Some(lease), "lease {lease} is granted after {:?}", before.lease);
    {
        let memory = &mut *memory.lock().expect("a panic ends the run");
        let saved = memory.saved.filter(|_| !one_in(&cx, 20)).or(Some((revision, value)));
        *memory = Memory {
            saved,
            put: memory.put.max(Some((revision, value))),
            lease: memory.lease.max(Some(lease)),
        };
    }

    assert!(
        before.put < Some((revision, 0)),
        "revision {revision} is given after {:?}",
        before.put
    );

    let Some((seen, value)) = cx.draw().pick(&[before.put, before.saved]) else { return Ok(()) };
    let _owed = cx.owe("an event or an error of a resumed watch");
    let first = store.watch(KEY, seen).next().await?;
    assert!(revision.0 - seen.0 < 100_000, "a watch from {seen} goes on across a restore");
    assert!(
        first.revision == seen && first.events[0].item.value == value.to_string(),
        "a watch from {seen} begins with {first:?}"
    );
    Ok(())
}
