//! The library's own copy of each service for the standard environment, so that a user's crate
//! generates none.
//!
//! It works as `server/compiled.rs` of the engine does: other crates reuse the instances of
//! functions with `#[inline(never)]`.

#![expect(dead_code, reason = "the code behind a static is generated although nothing reads it")]

use std::pin::Pin;

/// A future whose code stays with the function that has made it.
pub(crate) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

type Calls = fn() -> Boxed<'static, Option<()>>;

#[cfg(feature = "objects")]
static OBJECTS: Calls = || {
    Box::pin(async {
        let store =
            crate::objects::Store::at(&squall_raft::Raft::builder("").start().await.ok()?).ok()?;
        store.wait_for("").await.ok().map(drop)
    })
};

#[cfg(feature = "commit-log")]
static COMMIT_LOG: Calls = || {
    Box::pin(async {
        let builder = crate::commit_log::CommitLog::builder("").ok()?;
        let log = crate::commit_log::DistributedLog::at(&builder.start().await.ok()?).ok()?;
        log.follow(log.append("").await.ok()?).next().await.ok().map(drop)
    })
};
