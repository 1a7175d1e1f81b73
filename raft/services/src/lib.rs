//! Two replicated services on [`squall_raft::Raft`], each behind a feature: an object store, and a commit log.
//!
//! Both use only the public interface of the engine, as a user's own service does.

#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(feature = "commit-log")]
pub mod commit_log;

#[cfg(feature = "objects")]
pub mod objects;

#[cfg(any(feature = "commit-log", feature = "objects"))]
#[allow(dead_code)]
mod mutants;
