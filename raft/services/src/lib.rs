//! Two replicated services on [`squall_raft::Raft`], each behind a feature: an object store, and a
//! commit log.
//!
//! | feature | a member | its client |
//! | --- | --- | --- |
//! | `objects` | `Raft<objects::Objects>` | `objects::Store` |
//! | `commit-log` | `Raft<commit_log::CommitLog>` | `commit_log::DistributedLog` |
//!
//! The page of each module is its manual. Both use only the public interface of the engine, as a
//! user's own service does.

#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(feature = "commit-log")]
pub mod commit_log;

#[cfg(feature = "objects")]
pub mod objects;

#[cfg(any(feature = "commit-log", feature = "objects"))]
mod compiled;

#[cfg(any(feature = "commit-log", feature = "objects"))]
mod link;

#[cfg(any(feature = "commit-log", feature = "objects"))]
mod mutants;

#[cfg(any(feature = "commit-log", feature = "objects"))]
mod peers;

/// Takes a lock although a thread has panicked with it. That panic has ended its member or
/// replicator already.
#[cfg(any(feature = "commit-log", feature = "objects"))]
fn lock<T: ?Sized>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
